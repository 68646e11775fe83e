//! Worlds of undo. Three clients write in ways that commute, and some of them are undone while another goes on. The data must then
//! be that of a second server, which has got only the writes of the rest. Undos are stopped, repeated and taken back, and meanwhile
//! a single server restarts, or the leader of a group is lost.
//!
//! `SEEDS=100..5000 cargo test -p reprise-sim --test undo` runs other seeds.

mod rig;
mod work;

use reprise_sim::resp::Reply;
use reprise_sim::rng::Rng;
use rig::{Client, Rig};
use std::collections::BTreeMap;
use std::ops::Range;
use work::WRITERS;

/// The writer that is never undone.
const SHOP: usize = 2;

const COMMON: &str = "save \"\"\nprotected-mode no\n";
const GROUP: &str = "group 10.0.0.1:6379 10.0.0.2:6379 10.0.0.3:6379\n";

fn items(reply: Reply) -> Vec<Reply> {
    match reply {
        Reply::Array(items) => items,
        other => panic!("{other:?} is no array"),
    }
}

fn text(reply: &Reply) -> String {
    match reply {
        Reply::Bulk(bytes) | Reply::Simple(bytes) => String::from_utf8_lossy(bytes).into(),
        Reply::Int(number) => number.to_string(),
        other => format!("{other:?}"),
    }
}

fn field(map: &Reply, name: &str) -> Reply {
    let pairs = items(map.clone());
    let pair = pairs.chunks(2).find(|pair| text(&pair[0]) == name);
    pair.expect("it has that field")[1].clone()
}

/// Servers, and a connection of each writer to the one that takes writes.
struct Site {
    rig: Rig,
    leader: usize,
    writers: [Client; 3],
    tool: Client,
}

impl Site {
    fn start(servers: usize, directives: &str, rng: &mut Rng) -> Site {
        let seeds = Rng::from_state(rng.next_u64());
        let mut rig = Rig::start(servers, &format!("{COMMON}{directives}"), seeds);
        let tool = rig.connect(0);
        let mut site = Site {
            rig,
            leader: 0,
            writers: [tool; 3],
            tool,
        };
        site.reconnect(servers);
        work::FIRST_DATA
            .lines()
            .for_each(|line| drop(site.ask(line)));
        site
    }

    /// Waits until one of the `servers` takes writes, and all others that run follow it.
    fn reconnect(&mut self, servers: usize) {
        let up = Vec::from_iter((0..servers).filter(|it| self.rig.is_up(*it)));
        let clients = Vec::from_iter(up.iter().map(|it| self.rig.connect(*it)));
        let mut tries = (0..200).filter_map(|_| {
            self.rig.pass(100);
            let mut info = |it: &Client| text(&self.rig.call(*it, &["INFO", "replication"]));
            let infos = Vec::from_iter(clients.iter().map(&mut info));
            let following = infos
                .iter()
                .filter(|it| it.contains("master_link_status:up"));
            let is_leader =
                |it: &String| it.contains("role:master") && !it.contains("group_has_leader:0");
            (following.count() + 1 == up.len()).then(|| infos.iter().position(is_leader))?
        });
        self.leader = up[tries.next().expect("there is a leader")];
        self.tool = self.rig.connect(self.leader);
        self.writers = WRITERS.map(|name| {
            let client = self.rig.connect(self.leader);
            self.rig.call(client, &["CLIENT", "SETNAME", name]);
            client
        });
    }

    fn send(&mut self, client: Client, line: &str) -> Reply {
        let reply = self.rig.call(client, &Vec::from_iter(line.split(' ')));
        assert!(reply.error_code().is_none(), "{line}: {}", describe(&reply));
        reply
    }

    fn ask(&mut self, line: &str) -> Reply {
        self.send(self.tool, line)
    }

    /// Each element, deadline and other value. The order of an object's members is left out.
    fn data(&mut self) -> BTreeMap<String, String> {
        let mut data = BTreeMap::new();
        for key in items(self.ask("KEYS *")).iter().map(text) {
            data.insert(
                format!("{key} expires"),
                text(&self.ask(&format!("PEXPIRETIME {key}"))),
            );
            let mut names = |line: &str| {
                Vec::from_iter(items(self.ask(&format!("{line} {key}"))).iter().map(text))
            };
            let questions = match &key[..] {
                "h" | "loose" => (names("HKEYS").iter())
                    .flat_map(|it| {
                        [
                            format!("HGET {key} {it}"),
                            format!("HPEXPIRETIME {key} FIELDS 1 {it}"),
                        ]
                    })
                    .collect(),
                "s" | "moved" => Vec::from_iter(
                    names("SMEMBERS")
                        .iter()
                        .map(|it| format!("SISMEMBER {key} {it}")),
                ),
                "z" => vec!["ZRANGE z 0 -1 WITHSCORES".into()],
                "raw" | "sums" => vec![format!("TS.RANGE {key} - + LATEST")],
                "j" => self.leaves("$".into()),
                _ if key.ends_with("list") => vec![format!("LRANGE {key} 0 -1")],
                _ => vec![format!("GET {key}")],
            };
            data.extend(
                questions
                    .into_iter()
                    .map(|line| (line.clone(), text(&self.ask(&line)))),
            );
        }
        data
    }

    /// The commands that read the values of the document at a path, other than objects with members.
    fn leaves(&mut self, path: String) -> Vec<String> {
        match items(self.ask(&format!("JSON.OBJKEYS j {path}"))).remove(0) {
            Reply::Array(names) if !names.is_empty() => Vec::from_iter(
                names
                    .iter()
                    .flat_map(|it| self.leaves(format!("{path}.{}", text(it)))),
            ),
            _ => vec![format!("JSON.GET j {path}")],
        }
    }
}

/// What has happened in some worlds, so that the test can tell that it reaches what it is for.
#[derive(Debug, Default)]
struct Reached {
    steps_by_element: u64,
    subtractions: u64,
    stops: u64,
    faults_within_an_undo: u64,
}

struct World<'a> {
    rng: Rng,
    servers: usize,
    site: Site,
    /// All writes so far, each with its writer.
    writes: Vec<(usize, String)>,
    /// How many more times a server is lost. A member that comes back may lack changes in its recording, so a group loses one.
    faults: u64,
    reached: &'a mut Reached,
}

impl World<'_> {
    fn write(&mut self, writer: usize) {
        for line in work::draw(writer, &mut self.rng) {
            println!("{}: {line}", WRITERS[writer]);
            self.site.send(self.site.writers[writer], &line);
            self.writes.push((writer, line));
        }
    }

    /// Returns whether a fault has happened.
    fn risk_fault(&mut self, per_mille: u64) -> bool {
        if self.faults == 0 || !self.rng.chance(per_mille) {
            return false;
        }
        let lost = self.site.leader;
        println!("server {lost} crashes");
        self.faults -= 1;
        self.site.rig.crash(lost);
        if self.servers > 1 {
            self.site.reconnect(self.servers);
        } else {
            // As in the runtime, the next process has a new monotonic clock.
            self.site.rig.now.mono_us = 1;
        }
        if self.servers == 1 || self.rng.chance(500) {
            self.site.rig.boot(lost);
            self.site.reconnect(self.servers);
        }
        true
    }

    /// Makes plans and carries them out until one has nothing to do. Their writes get this label.
    fn undo(&mut self, filter: &str, label: &str) {
        for round in 0.. {
            assert!(round < 8, "the undo does not end");
            let plan = self.site.ask(&format!("UNDO PLAN {filter} LABEL {label}"));
            let id = text(&field(&plan, "plan"));
            let kept = field(&self.site.ask(&format!("UNDO NEXT {id} 0 KEPT")), "items");
            assert!(
                items(kept.clone()).is_empty(),
                "{filter} leaves alone {}",
                describe(&kept)
            );
            let (mut steps, mut cursor) = (Vec::new(), Reply::Int(0));
            while let Reply::Int(at) = cursor {
                let page = self.site.ask(&format!("UNDO NEXT {id} {at}"));
                let all = items(field(&page, "items"));
                steps.extend(all.iter().flat_map(|it| items(field(it, "steps"))));
                cursor = field(&page, "next");
            }
            if steps.is_empty() {
                return;
            }
            self.send_steps(steps, round < 3);
            self.site.ask(&format!("UNDO END {id}"));
        }
    }

    fn send_steps(&mut self, steps: Vec<Reply>, is_disturbed: bool) {
        for step in steps {
            if is_disturbed {
                (0..self.rng.below(2)).for_each(|_| self.write(SHOP));
                if self.rng.chance(40) {
                    return self.reached.stops += 1;
                }
                // The plan has ended with its server. A step that is sent all the same must do no harm.
                self.reached.faults_within_an_undo += u64::from(self.risk_fault(60));
            }
            let words = Vec::from_iter(items(step).into_iter().map(|word| match word {
                Reply::Bulk(bytes) => bytes,
                other => panic!("{other:?} is no word"),
            }));
            let has = |word: &[u8]| u64::from(words.iter().any(|it| it == word));
            self.reached.steps_by_element += has(b"ELEMENTS");
            self.reached.subtractions += has(b"ADD");
            // A client that has missed the reply sends the step again.
            for _ in 0..=u8::from(self.rng.chance(200)) {
                let reply = self.site.rig.call(self.site.tool, &words);
                println!(
                    "{} -> {}",
                    words.join(&b' ').escape_ascii(),
                    describe(&reply)
                );
                let is_unguarded = describe(&reply).contains("has not watched");
                assert!(reply.error_code().is_none() || is_unguarded);
            }
        }
    }

    /// Compares the data with that of a server that has got only the writes of these writers.
    fn check(&mut self, writers: &[usize]) {
        let mut model = Site::start(1, "appendonly no", &mut self.rng);
        for (writer, line) in self.writes.iter().filter(|it| writers.contains(&it.0)) {
            model.send(model.writers[*writer], line);
        }
        let (found, wanted) = (self.site.data(), model.data());
        for name in found.keys().chain(wanted.keys()) {
            assert_eq!(
                found.get(name),
                wanted.get(name),
                "{name}, with the writers {writers:?}"
            );
        }
    }
}

fn describe(reply: &Reply) -> String {
    match reply {
        Reply::Array(all) => format!("[{}]", Vec::from_iter(all.iter().map(describe)).join(" ")),
        Reply::Error(bytes) => String::from_utf8_lossy(bytes).into(),
        other => text(other),
    }
}

fn run(seed: u64, servers: usize, reached: &mut Reached) {
    println!("\nseed {seed}");
    let mut rng = Rng::from_state(seed);
    let group = if servers > 1 { GROUP } else { "" };
    let inputs = rng.pick(&["yes", "no"]);
    let directives =
        format!("{group}appendonly yes\nappendfsync always\nrecord yes\nrecord-inputs {inputs}");
    let mut world = World {
        site: Site::start(servers, &directives, &mut rng),
        rng,
        servers,
        writes: Vec::new(),
        faults: if servers > 1 { 1 } else { 3 },
        reached,
    };
    for _ in 0..world.rng.range(20, 120) {
        let writer = world.rng.below(3) as usize;
        world.write(writer);
        world.risk_fault(4);
    }
    world.undo("CLIENT job SINCE 0", "undo-job");
    world.check(&[1, SHOP]);
    world.risk_fault(400);
    if world.rng.chance(500) {
        world.undo("CLIENT cron SINCE 0", "undo-cron");
        world.check(&[SHOP]);
        world.undo("CLIENT job SINCE 0", "undo-again");
        world.check(&[SHOP]);
    } else {
        world.undo("CLIENT undo-job SINCE 0", "undo-undo");
        world.check(&[0, 1, SHOP]);
        world.undo("CLIENT job SINCE 0", "undo-again");
        world.check(&[1, SHOP]);
    }
}

fn run_all(usual: Range<u64>, servers: usize) {
    let seeds = std::env::var("SEEDS").map_or(usual, |text| {
        let (first, end) = text
            .split_once("..")
            .expect("SEEDS is a range such as 1..100");
        first.parse().unwrap()..end.parse().unwrap()
    });
    let mut reached = Reached::default();
    seeds.for_each(|seed| run(seed, servers, &mut reached));
    let counts = [
        reached.steps_by_element,
        reached.subtractions,
        reached.stops,
        reached.faults_within_an_undo,
    ];
    assert!(!counts.contains(&0), "{reached:?}");
}

#[test]
fn undoing_a_client_gives_the_data_of_a_run_without_it_across_restarts() {
    run_all(0..20, 1);
}

#[test]
fn undoing_a_client_gives_the_data_of_a_run_without_it_across_a_failover() {
    run_all(0..12, 3);
}
