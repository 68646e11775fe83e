//! Parses a command's syntax line into the argument tree of COMMAND DOCS.
//!
//! ```text
//! key                    a value; its type follows from its name, or is given: key=string
//! EX                     a literal word (without lower-case letters)
//! ""                     an empty literal
//! EX seconds             a value after a literal word; several values after one word form a block
//! [x]                    optional
//! a | b                  alternatives; in < > if one of them is required
//! x [x ...]              may be repeated; x y [x y ...] repeats a block of both
//! [condition: NX | XX]   alternatives, a block or a value with a name; otherwise the names of the parts are joined
//! GET@6.2.0  x!2.8.12    the versions that introduced and deprecated an argument
//! key2=key#0             the key specification that describes an argument
//! ```
//!
//! Otherwise keys are numbered in order of appearance, like the command's key specifications. The notation is only for
//! the rows of the command table, and a test parses all of them. Invalid syntax yields fewer arguments, but never a panic.

use alloc::borrow::ToOwned;
use alloc::string::String;
use alloc::vec::Vec;

/// An argument of a command, with the fields of COMMAND DOCS.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Argument {
    /// The argument's name, in lower case.
    pub name: String,
    /// The name that it has in the command's syntax, if that is another.
    pub display: Option<String>,
    /// The argument's type.
    pub kind: ArgumentKind,
    /// The literal word before the value; for a `PureToken`, the argument itself.
    pub token: Option<&'static str>,
    /// For keys, and patterns of keys: which of the command's key specifications describes it.
    pub key_spec_index: Option<usize>,
    /// The version that introduced it, if later than the command.
    pub since: Option<&'static str>,
    /// The version that deprecated it.
    pub deprecated_since: Option<&'static str>,
    /// Flag `optional`.
    pub optional: bool,
    /// Flag `multiple`: may be repeated.
    pub multiple: bool,
    /// Flag `multiple_token`: the token is repeated, too.
    pub multiple_token: bool,
    /// The arguments of a block, or the alternatives of a `OneOf`.
    pub arguments: Vec<Argument>,
}

/// Argument types, in alphabetical order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ArgumentKind {
    /// Several arguments that belong together.
    Block,
    /// A floating-point number.
    Double,
    /// A whole number.
    Integer,
    /// The name of a key.
    Key,
    /// A choice among several alternatives.
    OneOf,
    /// A glob-style pattern.
    Pattern,
    /// A literal word.
    PureToken,
    /// Any bytes.
    String,
    /// A Unix time.
    UnixTime,
}

impl ArgumentKind {
    /// The name in COMMAND DOCS.
    pub fn name(self) -> &'static str {
        match self {
            ArgumentKind::Block => "block",
            ArgumentKind::Double => "double",
            ArgumentKind::Integer => "integer",
            ArgumentKind::Key => "key",
            ArgumentKind::OneOf => "oneof",
            ArgumentKind::Pattern => "pattern",
            ArgumentKind::PureToken => "pure-token",
            ArgumentKind::String => "string",
            ArgumentKind::UnixTime => "unix-time",
        }
    }

    /// Whether COMMAND DOCS has a text for it as it appears in the command's syntax.
    pub(crate) fn has_display_text(self) -> bool {
        !matches!(self, ArgumentKind::Block | ArgumentKind::OneOf)
    }

    fn of_value(name: &str) -> ArgumentKind {
        match name {
            "key" | "source" | "destination" | "newkey" => ArgumentKind::Key,
            "pattern" => ArgumentKind::Pattern,
            "unix-time-seconds" | "unix-time-milliseconds" => ArgumentKind::UnixTime,
            "client-id" | "config-epoch" | "count" | "cursor" | "db" | "decrement"
            | "destination-db" | "end" | "end-slot" | "frequency" | "increment" | "index"
            | "index1" | "index2" | "milliseconds" | "numreplicas" | "offset" | "port"
            | "protover" | "seconds" | "slot" | "start" | "start-slot" | "timeout" | "ttl"
            | "version" => ArgumentKind::Integer,
            _ => ArgumentKind::String,
        }
    }

    fn named(name: &str) -> Option<ArgumentKind> {
        use ArgumentKind::*;
        [
            Block, Double, Integer, Key, OneOf, Pattern, PureToken, String, UnixTime,
        ]
        .into_iter()
        .find(|kind| kind.name() == name)
    }
}

/// Parses a syntax line.
pub fn arguments(syntax: &'static str) -> Vec<Argument> {
    let mut words = Tokenizer { rest: syntax };
    let sequence = words
        .alternatives(None)
        .into_iter()
        .next()
        .unwrap_or_default();
    let mut found = assemble(sequence);
    number_keys(&mut found, &mut 0);
    found
}

/// A piece of a sequence, before literal words are joined with the values after them.
enum Piece {
    Value(Argument),
    Word(Argument),
    /// `[… ...]`: repeats this many of the pieces before it; `from_word`: including a literal word.
    Repeat {
        pieces: usize,
        from_word: bool,
    },
    /// An optional or required group, already parsed.
    Group(Argument),
}

/// The name and version that open a group: `[condition@2.6.12: …]`.
type Title = (&'static str, Option<&'static str>);

struct Tokenizer {
    rest: &'static str,
}

impl Tokenizer {
    /// The next bracket, bar or word.
    fn next(&mut self) -> Option<&'static str> {
        let text = self.rest.trim_start();
        let first = text.chars().next()?;
        let end = match first {
            '[' | ']' | '<' | '>' | '|' => first.len_utf8(),
            _ => text
                .find([' ', '[', ']', '<', '>', '|'])
                .unwrap_or(text.len()),
        };
        let (word, rest) = text.split_at(end);
        self.rest = rest;
        Some(word)
    }

    /// Parses sequences separated by `|`, up to the closing bracket or the end.
    fn alternatives(&mut self, title: Option<&mut Option<Title>>) -> Vec<Vec<Piece>> {
        let mut all = Vec::new();
        let mut sequence = Vec::new();
        let mut title = title;
        while let Some(word) = self.next() {
            match word {
                "]" | ">" => break,
                "|" => all.push(core::mem::take(&mut sequence)),
                "[" | "<" => sequence.push(self.group(word == "[")),
                "..." => {
                    // The brackets contain a copy of the pieces that are repeated.
                    let from_word = matches!(sequence.first(), Some(Piece::Word(_)));
                    let pieces = sequence.len();
                    sequence = Vec::from([Piece::Repeat { pieces, from_word }]);
                }
                _ => match (word.strip_suffix(':'), title.take()) {
                    (Some(name), Some(slot)) => *slot = Some(split_versions(name)),
                    _ => sequence.push(parse_word(word)),
                },
            }
        }
        all.push(sequence);
        all
    }

    fn group(&mut self, optional: bool) -> Piece {
        let mut title = None;
        let mut alternatives = self.alternatives(Some(&mut title));
        if let [sequence] = alternatives.as_mut_slice()
            && let [Piece::Repeat { .. }] = sequence.as_slice()
        {
            return sequence.remove(0);
        }
        let choice = alternatives.len() > 1;
        let parts = alternatives.into_iter().flat_map(|sequence| {
            let parts = assemble(sequence);
            if choice {
                Vec::from([combine(parts)])
            } else {
                parts
            }
        });
        let parts: Vec<Argument> = parts.collect();
        let mut group = match choice {
            true => container(ArgumentKind::OneOf, parts),
            false => combine(parts),
        };
        if let Some((name, since)) = title {
            let old_name = core::mem::replace(&mut group.name, name.to_owned());
            if group.kind.has_display_text() && group.kind != ArgumentKind::PureToken {
                group.display = Some(old_name);
            }
            group.since = since.or(group.since);
        }
        group.optional |= optional;
        Piece::Group(group)
    }
}

/// Splits off `@version`.
fn split_versions(word: &'static str) -> Title {
    match word.split_once('@') {
        Some((name, since)) => (name, Some(since)),
        None => (word, None),
    }
}

/// Parses one word or value.
fn parse_word(text: &'static str) -> Piece {
    let (text, since) = split_versions(text);
    let (text, deprecated_since) = match text.split_once('!') {
        Some((text, version)) => (text, Some(version)),
        None => (text, None),
    };
    let (text, key_spec_index) = match text.split_once('#') {
        Some((text, index)) => (text, index.parse().ok()),
        None => (text, None),
    };
    let (name, given) = match text.split_once('=') {
        Some((name, kind)) if !name.is_empty() => (name, ArgumentKind::named(kind)),
        _ => (text, None),
    };
    let is_word = !name.bytes().any(|b| b.is_ascii_lowercase());
    let kind = if is_word {
        ArgumentKind::PureToken
    } else {
        given.unwrap_or(ArgumentKind::of_value(name))
    };
    let (token, name) = match name {
        r#""""# => ("", "empty-string"),
        name => (name, name),
    };
    let argument = Argument {
        token: is_word.then_some(token),
        key_spec_index,
        since,
        deprecated_since,
        ..argument(name.to_ascii_lowercase(), kind)
    };
    if is_word {
        Piece::Word(argument)
    } else {
        Piece::Value(argument)
    }
}

fn argument(name: String, kind: ArgumentKind) -> Argument {
    Argument {
        name,
        display: None,
        kind,
        token: None,
        key_spec_index: None,
        since: None,
        deprecated_since: None,
        optional: false,
        multiple: false,
        multiple_token: false,
        arguments: Vec::new(),
    }
}

fn container(kind: ArgumentKind, parts: Vec<Argument>) -> Argument {
    let mut name = String::new();
    for part in &parts {
        if !name.is_empty() {
            name.push('_');
        }
        name.push_str(&part.name);
    }
    Argument {
        arguments: parts,
        ..argument(name, kind)
    }
}

/// Combines a sequence into one argument: a block, unless it has only one.
fn combine(mut parts: Vec<Argument>) -> Argument {
    match parts.pop() {
        Some(only) if parts.is_empty() => only,
        Some(last) => {
            parts.push(last);
            container(ArgumentKind::Block, parts)
        }
        None => container(ArgumentKind::Block, parts),
    }
}

/// Joins literal words with the values after them, and applies repetitions.
fn assemble(pieces: Vec<Piece>) -> Vec<Argument> {
    let mut done: Vec<Argument> = Vec::new();
    // The word whose values are being collected, and the index in `done` of the first.
    let mut word: Option<(Argument, usize)> = None;
    for piece in pieces {
        match piece {
            Piece::Value(value) | Piece::Group(value) => done.push(value),
            Piece::Word(next) => {
                close_word(&mut done, word.take());
                word = Some((next, done.len()));
            }
            Piece::Repeat {
                from_word: true, ..
            } => {
                close_word(&mut done, word.take());
                if let Some(last) = done.last_mut() {
                    last.multiple = true;
                    last.multiple_token = true;
                }
            }
            Piece::Repeat {
                pieces,
                from_word: false,
            } => {
                let repeated = done.split_off(done.len().saturating_sub(pieces));
                done.push(Argument {
                    multiple: true,
                    ..combine(repeated)
                });
            }
        }
    }
    close_word(&mut done, word);
    done
}

/// Puts a word before the values collected since.
fn close_word(done: &mut Vec<Argument>, word: Option<(Argument, usize)>) {
    let Some((word, start)) = word else { return };
    let values = done.split_off(start.min(done.len()));
    if values.is_empty() {
        done.push(word);
        return;
    }
    let plain = values.len() == 1 && values.iter().all(|v| v.token.is_none() && !v.optional);
    let mut argument = if plain {
        combine(values)
    } else {
        container(ArgumentKind::Block, values)
    };
    argument.token = word.token;
    argument.since = word.since.or(argument.since);
    done.push(argument);
}

fn number_keys(arguments: &mut [Argument], next: &mut usize) {
    for argument in arguments {
        if argument.kind == ArgumentKind::Key && argument.key_spec_index.is_none() {
            argument.key_spec_index = Some(*next);
        }
        if let Some(index) = argument.key_spec_index {
            *next = (*next).max(index.saturating_add(1));
        }
        number_keys(&mut argument.arguments, next);
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;
    use alloc::string::ToString;

    use super::*;

    /// A compact notation for a tree: `name/display:type=TOKEN#key@since{flags}(parts)`.
    fn picture(arguments: &[Argument]) -> String {
        let each = arguments.iter().map(|a| {
            let display = a.display.as_ref().map(|text| format!("/{text}"));
            let mut text = format!(
                "{}{}:{}",
                a.name,
                display.unwrap_or_default(),
                a.kind.name()
            );
            if let Some(token) = a.token {
                text += &format!("={token}");
            }
            if let Some(index) = a.key_spec_index {
                text += &format!("#{index}");
            }
            if let Some(since) = a.since {
                text += &format!("@{since}");
            }
            if let Some(version) = a.deprecated_since {
                text += &format!("!{version}");
            }
            let flags = [
                (a.optional, "optional"),
                (a.multiple, "multiple"),
                (a.multiple_token, "multiple_token"),
            ];
            let flags: Vec<&str> = flags
                .iter()
                .filter(|(on, _)| *on)
                .map(|(_, name)| *name)
                .collect();
            if !flags.is_empty() {
                text += &format!("{{{}}}", flags.join(","));
            }
            if !a.arguments.is_empty() {
                text += &format!("({})", picture(&a.arguments));
            }
            text
        });
        each.collect::<Vec<String>>().join(" ")
    }

    fn of(command: &str) -> String {
        picture(&arguments(super::super::all()[command].syntax))
    }

    // The expected trees are the replies of Redis 8.0.6 to COMMAND DOCS, in this notation.

    #[test]
    fn parses_values_repetitions_and_pairs() {
        assert_eq!(of("GET"), "key:key#0");
        assert_eq!(of("RENAME"), "key:key#0 newkey:key#1");
        assert_eq!(of("DEL"), "key:key#0{multiple}");
        assert_eq!(of("MSET"), "data:block{multiple}(key:key#0 value:string)");
        assert_eq!(
            of("HSET"),
            "key:key#0 data:block{multiple}(field:string value:string)"
        );
        assert_eq!(
            of("HINCRBYFLOAT"),
            "key:key#0 field:string increment:double"
        );
        assert_eq!(of("INFO"), "section:string{optional,multiple}");
        assert_eq!(of("CLUSTER KEYSLOT"), "key:string");
    }

    #[test]
    fn parses_choices() {
        assert_eq!(
            of("SET"),
            "key:key#0 value:string \
             condition:oneof@2.6.12{optional}(nx:pure-token=NX xx:pure-token=XX \
             ifeq-value:string=IFEQ@8.4.0 ifne-value:string=IFNE@8.4.0 \
             ifdeq-digest:integer=IFDEQ@8.4.0 ifdne-digest:integer=IFDNE@8.4.0) \
             get:pure-token=GET@6.2.0{optional} \
             expiration:oneof{optional}(seconds:integer=EX@2.6.12 milliseconds:integer=PX@2.6.12 \
             unix-time-seconds:unix-time=EXAT@6.2.0 unix-time-milliseconds:unix-time=PXAT@6.2.0 \
             keepttl:pure-token=KEEPTTL@6.0.0)"
        );
        assert_eq!(
            of("CLUSTER SETSLOT"),
            "slot:integer subcommand:oneof(importing/node-id:string=IMPORTING migrating/node-id:string=MIGRATING \
             node/node-id:string=NODE stable:pure-token=STABLE) timeout:integer=TIMEOUT{optional}"
        );
        assert_eq!(
            of("COMMAND LIST"),
            "filterby:oneof=FILTERBY{optional}(module-name:string=MODULE category:string=ACLCAT \
             pattern:pattern=PATTERN)"
        );
    }

    #[test]
    fn parses_blocks() {
        assert_eq!(
            of("HELLO"),
            "arguments:block{optional}(protover:integer auth:block=AUTH{optional}\
             (username:string password:string) clientname:string=SETNAME{optional})"
        );
        assert_eq!(
            of("REPLICAOF"),
            "args:oneof(host-port:block(host:string port:integer) no-one:block(no:pure-token=NO one:pure-token=ONE))"
        );
        assert_eq!(
            of("SORT_RO"),
            "key:key#0 by-pattern/pattern:pattern=BY#1{optional} \
             limit:block=LIMIT{optional}(offset:integer count:integer) \
             get-pattern/pattern:pattern=GET#1{optional,multiple,multiple_token} \
             order:oneof{optional}(asc:pure-token=ASC desc:pure-token=DESC) sorting:pure-token=ALPHA{optional}"
        );
        assert_eq!(
            of("MIGRATE"),
            "host:string port:integer key-selector:oneof(key:key#0 empty-string:pure-token=) \
             destination-db:integer timeout:integer copy:pure-token=COPY@3.0.0{optional} \
             replace:pure-token=REPLACE@3.0.0{optional} authentication:oneof{optional}(\
             auth/password:string=AUTH@4.0.7 auth2:block=AUTH2@6.0.0(username:string password:string)) \
             keys/key:key=KEYS#1@3.0.6{optional,multiple}"
        );
        assert_eq!(
            of("FAILOVER"),
            "target:block=TO{optional}(host:string port:integer force:pure-token=FORCE{optional}) \
             abort:pure-token=ABORT{optional} milliseconds:integer=TIMEOUT{optional}"
        );
        assert_eq!(
            of("CLIENT TRACKING"),
            "status:oneof(on:pure-token=ON off:pure-token=OFF) client-id:integer=REDIRECT{optional} \
             prefix:string=PREFIX{optional,multiple,multiple_token} bcast:pure-token=BCAST{optional} \
             optin:pure-token=OPTIN{optional} optout:pure-token=OPTOUT{optional} noloop:pure-token=NOLOOP{optional}"
        );
    }

    #[test]
    fn rows_with_syntax_have_arguments() {
        for (name, row) in super::super::all() {
            assert_eq!(
                arguments(row.syntax).is_empty(),
                row.syntax.is_empty(),
                "{name}"
            );
            let open = row.syntax.matches(['[', '<']).count();
            assert_eq!(
                open,
                row.syntax.matches([']', '>']).count(),
                "brackets of {name}"
            );
        }
    }

    #[test]
    fn invalid_syntax_does_not_panic() {
        for text in [
            "[",
            "]",
            "<",
            "...",
            "[...]",
            "| |",
            "A [A ...",
            "x [x y z ...]",
            ":",
            "@",
            "=",
            "!",
            "[: @:]",
        ] {
            let _ = picture(&arguments(text)).to_string();
        }
    }
}
