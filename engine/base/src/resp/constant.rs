//! Long replies that never change.

use bytes::Bytes;
use core::cell::OnceCell;

use super::Output;

/// A reply that is encoded when it is first needed in a protocol, and sent by reference from then on.
#[derive(Debug, Default)]
pub struct ConstantReply([OnceCell<Bytes>; 2]);

impl ConstantReply {
    /// Appends the reply. `write` must always write the same.
    pub fn reply(&self, out: &mut Output, write: impl FnOnce(&mut Output)) {
        let encoded = self.0[usize::from(out.resp3)].get_or_init(|| {
            let mut own = Output::default();
            own.resp3 = out.resp3;
            write(&mut own);
            own.take_back(0).into()
        });
        out.shared(encoded.clone());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_protocol_has_its_own_encoding() {
        let (constant, mut out, mut writes) = (ConstantReply::default(), Output::default(), 0);
        for resp3 in [false, true, false, true] {
            out.resp3 = resp3;
            constant.reply(&mut out, |out| {
                writes += 1;
                out.null();
            });
        }
        assert_eq!((writes, out.take_back(0)), (2, b"$-1\r\n_\r\n".repeat(2)));
    }
}
