//! The filters of CLIENT LIST and CLIENT KILL: Redis's, and those of Valkey 9.

use alloc::string::ToString;
use alloc::vec::Vec;

use crate::acl::UserId;
use crate::client::{Session, alert};
use crate::data::error::CommandError;
use crate::executor::describe::{ClientFacts, address, capabilities};
use crate::face::{Address, Now};
use crate::value::number::parse_i64;

/// All letters of a client's flags in Redis and Valkey.
const FLAGS: &[u8] = b"ABEIMNOPRSTUbcdegiortux";

/// All letters of a client's capabilities.
const CAPABILITIES: &[u8] = b"r";

/// The client types.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Class {
    /// Any other client.
    Normal,
    /// The link to our primary.
    Primary,
    /// A client with subscriptions.
    PubSub,
    /// A replica of this server.
    Replica,
}

impl Class {
    fn parse(word: &[u8]) -> Result<Class, CommandError> {
        match word.to_ascii_lowercase().as_slice() {
            b"normal" => Ok(Class::Normal),
            b"slave" | b"replica" => Ok(Class::Replica),
            b"pubsub" => Ok(Class::PubSub),
            b"master" | b"primary" => Ok(Class::Primary),
            _ => Err(CommandError::showing(&[
                b"ERR Unknown client type '",
                word,
                b"'",
            ])),
        }
    }

    fn of(session: &Session) -> Class {
        if session.is_primary() {
            Class::Primary
        } else if session.is(alert::REPLICA) {
            Class::Replica
        } else if session.is(alert::SUBSCRIBED) {
            Class::PubSub
        } else {
            Class::Normal
        }
    }
}

/// Properties that a client can have. Those that are not set do not matter.
#[derive(Debug, Default)]
struct Properties<'a> {
    addr: Option<&'a [u8]>,
    capa: Option<&'a [u8]>,
    class: Option<Class>,
    db: Option<usize>,
    flags: Option<&'a [u8]>,
    /// The ids of which the client must have one; empty if it does not matter.
    ids: Vec<i64>,
    ip: Option<&'a [u8]>,
    laddr: Option<&'a [u8]>,
    lib_name: Option<&'a [u8]>,
    lib_ver: Option<&'a [u8]>,
    name: Option<&'a [u8]>,
    user: Option<UserId>,
}

impl Properties<'_> {
    /// Whether the client has each property that is set, or with `!has`, none of them.
    fn all_are(&self, has: bool, cx: &ClientFacts<'_>, client: &Session) -> bool {
        let is = |wanted: Option<&[u8]>, text: &dyn Fn() -> Vec<u8>| wanted.map(|w| *w == text());
        // (An empty name is none, which nobody can ask for.)
        let named = |wanted: Option<&[u8]>, name: &[u8]| wanted.map(|w| !w.is_empty() && w == name);
        let has_all = |wanted: Option<&[u8]>, letters: &dyn Fn() -> Vec<u8>| {
            let wanted = wanted?;
            let letters = letters();
            Some(wanted.iter().all(|letter| letters.contains(letter)))
        };
        let flags = || {
            let mut letters = Vec::new();
            cx.write_flags(&mut letters, client);
            letters
        };
        let ip = || match &client.peer {
            Address::Ip(socket) => socket.ip().to_string().into_bytes(),
            Address::Unix(path) => path.as_bytes().to_vec(),
        };
        let fits = |found: Option<bool>| found != Some(!has);
        fits(self.class.map(|class| class == Class::of(client)))
            && fits(self.db.map(|db| db == client.db))
            && fits((self.user).map(|user| user == client.user && !client.is_primary()))
            && fits((!self.ids.is_empty()).then(|| self.ids.contains(&(client.id as i64))))
            && fits(named(self.lib_name, &client.lib_name))
            && fits(named(self.lib_ver, &client.lib_ver))
            && fits(named(self.name, &client.name))
            && fits(has_all(self.capa, &|| capabilities(client).to_vec()))
            && fits(has_all(self.flags, &flags))
            && fits(is(self.addr, &|| address(&client.peer).into_bytes()))
            && fits(is(self.ip, &ip))
            && fits(is(self.laddr, &|| address(&client.local).into_bytes()))
    }
}

/// Which clients CLIENT LIST or CLIENT KILL selects.
#[derive(Debug, Default)]
pub(crate) struct Filter<'a> {
    /// The properties that a client must all have.
    has: Properties<'a>,
    /// The properties that a client must not have: `NOT-…`.
    lacks: Properties<'a>,
    /// The least idle time of a selected client, in seconds.
    idle_s: i64,
    /// The least age of a selected client, in seconds.
    max_age_s: i64,
    /// The client that runs the command is left out.
    pub skip_self: bool,
}

impl<'a> Filter<'a> {
    /// The filter of `CLIENT KILL addr`.
    pub(crate) fn by_address(addr: &'a [u8]) -> Filter<'a> {
        let mut filter = Filter::default();
        filter.has.addr = Some(addr);
        filter
    }

    /// Parses the options of CLIENT KILL, or if not `kills`, of CLIENT LIST.
    ///
    /// # Errors
    /// An option or its value is invalid.
    pub(crate) fn parse(
        cx: &ClientFacts<'_>,
        args: &[&'a [u8]],
        kills: bool,
    ) -> Result<Filter<'a>, CommandError> {
        let mut filter = Filter {
            skip_self: kills,
            ..Filter::default()
        };
        let mut rest = args;
        let mut after_ids = false;
        while let [option, more @ ..] = rest {
            let option = option.to_ascii_lowercase();
            let is_option = filter.parse_option(cx, &option, more, kills)?;
            rest = match is_option {
                Some(rest) => rest,
                None if after_ids && !kills => return Err(INVALID_ID),
                None => return Err(CommandError::SYNTAX),
            };
            after_ids = option.ends_with(b"id");
        }
        Ok(filter)
    }

    /// Parses one option, given in lower case. Returns the words after its value; `None` if there is no such option, or
    /// no value.
    fn parse_option<'b>(
        &mut self,
        cx: &ClientFacts<'_>,
        option: &[u8],
        words: &'b [&'a [u8]],
        kills: bool,
    ) -> Result<Option<&'b [&'a [u8]]>, CommandError> {
        let [value, rest @ ..] = words else {
            return Ok(None);
        };
        match option {
            b"idle" => self.idle_s = seconds(value, "idle")?,
            b"maxage" => self.max_age_s = seconds(value, "maxage")?,
            b"skipme" if value.eq_ignore_ascii_case(b"yes") => self.skip_self = true,
            b"skipme" if value.eq_ignore_ascii_case(b"no") => self.skip_self = false,
            _ => {
                let (properties, name) = match option.strip_prefix(b"not-") {
                    Some(name) => (&mut self.lacks, name),
                    None => (&mut self.has, option),
                };
                if name == b"id" {
                    return parse_ids(&mut properties.ids, words, kills).map(Some);
                }
                if !properties.parse(cx, name, option, value)? {
                    return Ok(None);
                }
            }
        }
        Ok(Some(rest))
    }

    /// Whether a client is selected, apart from [`Filter::skip_self`].
    pub(crate) fn matches(&self, cx: &ClientFacts<'_>, client: &Session, now: Now) -> bool {
        let seconds = |since_ms: u64| (now.mono_ms().saturating_sub(since_ms) / 1000) as i64;
        self.has.all_are(true, cx, client)
            && self.lacks.all_are(false, cx, client)
            && seconds(client.since_ms) >= self.max_age_s
            && seconds(client.active_ms) >= self.idle_s
    }

    /// Whether the filter names clients by something that other servers have, too.
    pub(crate) fn may_mean_servers(&self) -> bool {
        let has = &self.has;
        has.class == Some(Class::Replica)
            || !has.ids.is_empty()
            || has.user.is_some()
            || has.addr.or(has.ip).or(has.flags).is_some()
    }

    /// The IDs that were asked for, in this order; empty if any will do.
    pub(crate) fn ids(&self) -> &[i64] {
        &self.has.ids
    }
}

const INVALID_ID: CommandError = CommandError::fixed("ERR Invalid client ID");

/// Parses one or more client IDs; returns the words after them. CLIENT LIST accepts impossible IDs, which nobody has.
fn parse_ids<'a, 'b>(
    ids: &mut Vec<i64>,
    words: &'b [&'a [u8]],
    kills: bool,
) -> Result<&'b [&'a [u8]], CommandError> {
    let parsed = words.iter().map_while(|word| parse_i64(word));
    let before = ids.len();
    ids.extend(parsed);
    let added = &ids[before..];
    if kills && (added.is_empty() || added.iter().any(|id| *id <= 0)) {
        return Err(CommandError::fixed(
            "ERR client-id should be greater than 0",
        ));
    }
    if added.is_empty() {
        return Err(INVALID_ID);
    }
    Ok(&words[added.len()..])
}

fn seconds(value: &[u8], name: &str) -> Result<i64, CommandError> {
    let seconds = parse_i64(value).ok_or_else(|| not_an_integer(name.as_bytes()))?;
    if seconds <= 0 {
        return Err(CommandError::text(alloc::format!(
            "ERR {name} should be greater than 0"
        )));
    }
    Ok(seconds)
}

fn not_an_integer(name: &[u8]) -> CommandError {
    CommandError::showing(&[b"ERR ", name, b" is not an integer or out of range"])
}

/// Checks that a filter consists of known letters. `what` they are, and the filter's `option`, are for the error.
fn letters<'a>(
    value: &'a [u8],
    known: &[u8],
    what: &[u8],
    option: &[u8],
) -> Result<&'a [u8], CommandError> {
    if value.iter().all(|letter| known.contains(letter)) {
        return Ok(value);
    }
    let filter = match option.starts_with(b"not-") {
        true => option.to_ascii_uppercase(),
        false => b"provided".to_vec(),
    };
    Err(CommandError::showing(&[
        b"ERR Unknown ",
        what,
        b" found in the ",
        &filter,
        b" filter: ",
        value,
    ]))
}

impl<'a> Properties<'a> {
    /// Sets a property by its name; `option` is the whole word, perhaps with `not-`. False if there is no such
    /// property.
    fn parse(
        &mut self,
        cx: &ClientFacts<'_>,
        name: &[u8],
        option: &[u8],
        value: &'a [u8],
    ) -> Result<bool, CommandError> {
        match name {
            b"addr" => self.addr = Some(value),
            b"capa" => self.capa = Some(letters(value, CAPABILITIES, b"capa", option)?),
            b"db" => self.db = Some(database(cx, value, option)?),
            b"flags" => self.flags = Some(letters(value, FLAGS, b"flags", option)?),
            b"ip" => self.ip = Some(value),
            b"laddr" => self.laddr = Some(value),
            b"lib-name" => self.lib_name = Some(value),
            b"lib-ver" => self.lib_ver = Some(value),
            b"name" => self.name = Some(value),
            b"type" => self.class = Some(Class::parse(value)?),
            b"user" => {
                let user = cx.acl.find(value);
                self.user =
                    Some(user.ok_or_else(|| {
                        CommandError::showing(&[b"ERR No such user '", value, b"'"])
                    })?);
            }
            _ => return Ok(false),
        }
        Ok(true)
    }
}

fn database(cx: &ClientFacts<'_>, value: &[u8], option: &[u8]) -> Result<usize, CommandError> {
    let db = parse_i64(value).ok_or_else(|| not_an_integer(&option.to_ascii_uppercase()))?;
    let count = cx.keyspace.store.databases().len();
    let db = usize::try_from(db).ok().filter(|&db| db < count);
    db.ok_or_else(|| {
        CommandError::text(alloc::format!(
            "ERR DB number should be between 0 and {}",
            count - 1
        ))
    })
}
