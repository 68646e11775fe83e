//! Decoding requests and encoding replies (RESP2 and RESP3); no knowledge of commands.

pub mod command_error;
mod constant;
mod decode;
mod error;
mod line;
mod lines;
mod number_line;
mod output;
mod push;
mod reply;
mod request;
mod user_data;
mod words;

pub use constant::ConstantReply;
pub use decode::FILE_NOTES;
pub use decode::{Arg, Decoded, INLINE_MAX, Limits, Partial, ProtocolError, decode};
pub use error::{c_string, error_text, shown};
pub use line::{field_name_byte, list_value};
pub use line::{is_host, is_node_address, is_one_line, is_plain_name, one_line};
pub use lines::{lines, wide_encoding};
pub use output::{Output, ReplyLimit};
pub use push::Push;
pub use reply::{InvalidReply, RawReply, ReplyFramer, ReplyHead};
pub use request::{
    command_len, encode_command, word_positions, write_command, write_header, write_word,
};
pub use user_data::{unmarked, user_data, user_error};
pub use words::{quote, split_words, split_words_until, word};
