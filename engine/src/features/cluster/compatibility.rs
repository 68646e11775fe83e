//! `cluster-compatibility-sample-ratio`: before a move to a cluster, INFO's `cluster_incompatible_ops` tells how many
//! commands would fail there.

use crate::client::Session;
use crate::cluster::slot_of;
use crate::config::Config;
use crate::data::keyspace::Keyspace;
use crate::data::stats::Stats;
use crate::executor::state::view::view;
use crate::executor::table::{Command, Index, Properties, flag, key};
use crate::value::number::parse_i64;

view! {
    /// What sampling a command needs.
    pub(crate) struct Sampling {
        reads { config: Config, index: Index }
        writes { keyspace: Keyspace, stats: Stats }
    }
}

/// Counts a command that could not be executed in a cluster, if it belongs to the sample.
#[cold]
pub(crate) fn sample(cx: &mut Sampling<'_>, session: &Session, command: &Command, args: &[&[u8]]) {
    let percent = u64::from(cx.config.cluster_compatibility_sample_ratio);
    if cx.keyspace.random.below(100) < percent && !is_possible(cx.index, session, command, args) {
        cx.stats.cluster_incompatible += 1;
    }
}

fn is_possible(index: &Index, session: &Session, command: &Command, args: &[&[u8]]) -> bool {
    let mut keys = Slots::default();
    match command {
        _ if command.is(flag::SELECT) => {
            return args.get(1).and_then(|word| parse_i64(word)) == Some(0);
        }
        _ if command.has(Properties::DB_OPTION) => {
            let mut options = args.iter().skip(3);
            if options.any(|word| word.eq_ignore_ascii_case(b"db")) {
                return false;
            }
        }
        _ if command.has_key(key::OTHER_DB) || command.has(Properties::SWAPS_DATABASES) => {
            return false;
        }
        _ if command.reads_unnamed_keys() => {
            let mut pairs = args.windows(2).skip(2);
            let is = |word: &[u8], name: &[u8]| word.eq_ignore_ascii_case(name);
            let elsewhere = |pair: &[&[u8]]| {
                (is(pair[0], b"by") || is(pair[0], b"get"))
                    && pair[1].contains(&b'*')
                    && slot_of(pair[1]) != slot_of(args[1])
            };
            if pairs.any(elsewhere) {
                return false;
            }
        }
        _ if command.is(flag::EXEC) => {
            for queued in session.multi.iter().flat_map(|multi| &multi.queue) {
                let command = index.all()[usize::from(queued.number)];
                keys.add(command, queued.args.len(), |i| {
                    queued.args[i].of(&queued.request)
                });
            }
        }
        _ => {}
    }
    keys.add(command, args.len(), |i| args[i]);
    !keys.differ
}

/// Whether all keys so far have the same slot.
#[derive(Default)]
struct Slots {
    first: Option<u16>,
    differ: bool,
}

impl Slots {
    fn add<'a>(&mut self, command: &Command, words: usize, word: impl Fn(usize) -> &'a [u8]) {
        // Contradictory arguments have no keys.
        let _ = command.each_key(words, &word, |i, _| {
            let slot = slot_of(word(i));
            self.differ |= *self.first.get_or_insert(slot) != slot;
        });
    }
}
