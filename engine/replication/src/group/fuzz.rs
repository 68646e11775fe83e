//! The fuzz target for the texts of a group. It also feeds a member with
//! whatever texts parse, however little they fit together. None may make it panic.

use super::record::Record;
use super::stamp::{Mark, parse};
use super::status::Status;
use super::{Facts, GroupOrder, GroupSettings, founding};
use crate::{Replication, Settings};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use reprise_base::Now;
use reprise_base::journal::Journal;
use reprise_config::Endpoint;

/// The time between two lines, in microseconds.
const STEP_US: u64 = 150_000;

/// The member at `a:1` of a group with `b:2` and `c:3`. Its disk does everything at once, and it has no links.
struct Server {
    replication: Replication,
    journal: Journal,
    now: Now,
}

/// Parses each line as each kind of text, and returns how many parses succeeded. A member gets them, too.
#[cfg(feature = "verify")]
pub fn round_trips(data: &[u8]) -> usize {
    use super::{
        message::{Answer, Report},
        stamp::Malformed,
    };
    use core::{
        fmt::{Debug, Display},
        str::FromStr,
    };

    /// Whether the text is accepted. If so, it must be the same after it was written and read again.
    fn round_trip<T: FromStr<Err = Malformed> + Display + Debug + PartialEq>(text: &[u8]) -> bool {
        let Ok(value) = parse::<T>(text) else {
            return false;
        };
        assert_eq!(value.to_string().parse(), Ok(value));
        true
    }

    let kinds = [
        round_trip::<Mark>,
        round_trip::<Report>,
        round_trip::<Answer>,
        round_trip::<Status>,
    ];
    play(data);
    let lines = data.split(|&byte| byte == b'\n');
    let accepted = lines.map(|line| kinds.iter().filter(|accepts| accepts(line)).count());
    // A record has several lines.
    accepted.sum::<usize>() + usize::from(round_trip::<Record>(data))
}

/// Returns in how many turns the member has led.
///
/// It starts with the record in these lines, if there is one, and with the data of the first line, if that is a stamp.
/// Each line is a status from the address in it, a mark from its leader, an order such as `add d:4`, or only passes time.
pub(crate) fn play(data: &[u8]) -> usize {
    let lines = || data.split(|&byte| byte == b'\n');
    let mut server = Server::start(parse(data).ok(), lines().next().unwrap_or_default());
    let mut led = 0;
    for line in lines() {
        server.take(line);
        // Standing, saving the term and taking office are turns of their own.
        (0..3).for_each(|_| server.turn());
        led += usize::from(server.replication.group().leads());
        server.now.mono_us += STEP_US;
        server.now.unix_us += STEP_US;
    }
    led
}

fn address(text: &str) -> Endpoint {
    text.parse().expect("it is one")
}

fn order(line: &str) -> Option<GroupOrder> {
    let (verb, rest) = line.split_once(' ').unwrap_or((line, ""));
    Some(match (verb, rest.parse().ok()) {
        ("add", address) => GroupOrder::Add(address?),
        ("remove", address) => GroupOrder::Remove(address?),
        ("handover", address) => GroupOrder::HandOver(address),
        ("recover", _) => GroupOrder::Recover { force: true },
        ("join", _) => GroupOrder::Join,
        _ => return None,
    })
}

impl Server {
    fn start(record: Option<Record>, stamp: &[u8]) -> Server {
        let now = Now::default();
        let mut replication = Replication::new(Settings::default(), [0; 32], now);
        let addresses = Vec::from(["a:1", "b:2", "c:3"].map(address));
        let is_witness = record.as_ref().is_some_and(|record| record.is_witness);
        replication.group.configure(GroupSettings {
            digest: founding::digest(&addresses),
            addresses,
            is_shard: false,
            path: "group.conf".into(),
            timeout_us: 4 * STEP_US,
            command_timeout_us: 8 * STEP_US,
            is_witness,
            may_lead: !is_witness,
            ..GroupSettings::default()
        });
        replication.start_in_group(now);
        replication.apply_mark(stamp);
        replication.group.read = Some((record, Vec::new()));
        Server {
            replication,
            journal: Journal::new(0),
            now,
        }
    }

    fn take(&mut self, line: &[u8]) {
        let (now, group) = (self.now, &mut self.replication.group);
        if let Ok(status) = parse::<Status>(line) {
            let _ = group.hear(now, status.address.as_ref(), line);
        } else if let Some(order) = order(&String::from_utf8_lossy(line)) {
            self.replication.order_group(now, 1, order);
        } else if parse::<Mark>(line).is_ok()
            && (group.member.as_ref()).is_some_and(|member| member.followed().is_some())
        {
            self.replication.apply_mark(line);
        }
    }

    fn turn(&mut self) {
        let (now, replication) = (self.now, &mut self.replication);
        let facts = Facts {
            is_blank: true,
            disk_works: true,
            is_quiet: true,
            ..Facts::default()
        };
        replication.set_synced(Some(self.journal.end()));
        replication.update_group(now, &mut self.journal, facts);
        replication.out.0.clear();
        let group = &mut replication.group;
        let voter = &mut group.member.as_mut().expect("it has started").voter;
        let record = voter.record().clone();
        assert_eq!(record.to_string().parse().as_ref(), Ok(&record));
        voter.on_saved(record);
        if let Some(own) = group.next_status(now) {
            let _ = group.hear(now, Some(&address("a:1")), own.as_bytes());
        }
        let _ = (group.serves_for_us(now), group.leader());
        replication.info_group(now, &mut reprise_base::info::Fields::default());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;
    use proptest::prelude::*;
    use proptest::sample::select;
    use proptest::test_runner::TestRunner;

    /// A replica gets its primary's first mark by the old link, which may be quicker than that one's next status.
    #[test]
    fn a_member_that_has_the_first_mark_still_supports_the_founder() {
        let [a, b, c] = [1, 2, 3].map(|name| format!("{name:016x}"));
        let record = format!("name {a}\nterm 1.{b}\nfloor 0.{:016x}.0\ncomplete yes", 0);
        let stamp = format!("{a} 1.{b}.0 2/{a},{b},{c} = 0 {a}@a:1,{b}@b:2,{c}@c:3");
        let mut server = Server::start(record.parse().ok(), stamp.as_bytes());
        server.turn();
        server.now.mono_us += 10 * STEP_US;
        let founder = format!(
            "process={b};serial=1;sent=0;lease=0;name={b};term=1.{b};offset=0;is=candidate"
        );
        let group = &mut server.replication.group;
        group.hear(server.now, None, founder.as_bytes()).unwrap();
        server.turn();
        let status = server.replication.group.next_status(server.now);
        assert!(status.unwrap().contains(&format!("supports={b}")));
    }

    #[test]
    fn a_member_without_data_keeps_its_name_when_it_is_told_to_join() {
        let mut server = Server::start(None, b"-");
        server.turn();
        let name = |server: &Server| server.replication.group.view(server.now).name;
        let before = name(&server);
        server.take(b"join");
        server.turn();
        assert_eq!(name(&server), before);
    }

    fn name() -> impl Strategy<Value = String> {
        (1..5u64).prop_map(|name| format!("{name:016x}"))
    }

    fn number() -> impl Strategy<Value = u64> {
        select(&[0, 1, 1, 2, 2, 3, (1 << 62) - 1, 1 << 62][..])
    }

    fn term() -> impl Strategy<Value = String> {
        (number(), name()).prop_map(|(number, name)| format!("{number}.{name}"))
    }

    fn place() -> impl Strategy<Value = &'static str> {
        select(&["a:1", "b:2", "c:3", "d:4"][..])
    }

    /// The text of a stamp, whose rosters and seats need not name the same members.
    fn stamp() -> impl Strategy<Value = String> {
        let roster = || {
            prop::collection::btree_set(name(), 1..4).prop_map(|names| {
                format!(
                    "{}/{}",
                    names.len() / 2 + 1,
                    Vec::from_iter(names).join(",")
                )
            })
        };
        let seat = (select(&["", "", "w"][..]), name(), place())
            .prop_map(|(kind, name, place)| format!("{kind}{name}@{place}"));
        let seats = prop::collection::vec(seat, 1..3).prop_map(|seats| seats.join(","));
        let lineage = select(&[(1, 0), (1, 0), (1, 0), (1, 1 << 62), (2, 0u64)][..]);
        let next = prop::option::weighted(0.2, roster().prop_map(|next| format!(" {next}")));
        (lineage, term(), number(), roster(), next, seats).prop_map(
            |((group, generation), term, index, roster, next, seats)| {
                let next = next.unwrap_or_default();
                format!("{group:016x} {term}.{index} {roster}{next} = {generation} {seats}")
            },
        )
    }

    fn status() -> impl Strategy<Value = String> {
        let flags = [
            "leader",
            "candidate",
            "intact",
            "witness",
            "electable",
            "willing",
            "filled",
        ];
        let list = founding::digest(&["a:1", "b:2", "c:3"].map(address));
        let field = |key: &'static str, value: BoxedStrategy<String>| {
            let field = value.prop_map(move |value| format!(";{key}={value}"));
            prop::option::weighted(0.7, field).prop_map(Option::unwrap_or_default)
        };
        let optional = [
            field("address", place().prop_map(String::from).boxed()),
            field("supports", name().boxed()),
            field("stamp", stamp().boxed()),
            field("keep", stamp().boxed()),
            field("list", Just(format!("{list};history={:040}", 0)).boxed()),
        ];
        let flags = prop::sample::subsequence(Vec::from(flags), 0..4);
        (any::<u64>(), number(), name(), term(), flags, optional).prop_map(
            |(process, time, name, term, flags, optional)| {
                let (flags, optional) = (flags.join(","), optional.concat());
                format!(
                    "process={process:016x};serial=1;sent={time};lease={time};name={name};term={term};\
                     offset={time};is={flags}{optional}"
                )
            },
        )
    }

    fn input() -> impl Strategy<Value = String> {
        let verb = select(&["add", "remove", "handover", "recover", "join"][..]);
        let line = prop_oneof![
            6 => status(),
            1 => stamp(),
            1 => select(&["-", "7", "4611686018427387904", ""][..]).prop_map(String::from),
            2 => (verb, place()).prop_map(|(verb, place)| format!("{verb} {place}")),
        ];
        let witness = prop::option::weighted(0.2, stamp().prop_map(|s| format!("witness {s}\n")));
        let lines = prop::collection::vec(line, 0..30);
        (stamp(), term(), witness, lines).prop_map(|(stamp, term, witness, lines)| {
            let (name, witness) = ("0000000000000001", witness.unwrap_or_default());
            let record =
                format!("{witness}name {name}\nterm {term}\nfloor 0.{name}.0\ncomplete yes");
            format!("{stamp}\n{record}\n{}", lines.join("\n"))
        })
    }

    #[test]
    fn no_text_that_parses_makes_a_member_panic() {
        let led = core::cell::Cell::new(0);
        let mut runner = TestRunner::new(ProptestConfig::default());
        let played = runner.run(&input(), |text| {
            led.set(led.get() + play(text.as_bytes()));
            Ok(())
        });
        played.unwrap();
        assert!(led.get() > 100, "it has led in {} turns", led.get());
    }
}
