//! Each kind of source with each kind of target, while clients write until they are refused.

use super::{Form, Move, Site, assert_same};
use reprise_tests::cluster::Client;
use reprise_tests::wait::{SOON, pass, until};
use reprise_tests::{Value, oracle, peers, subject};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

/// In three shards of a cluster.
const TAGS: [&str; 3] = ["{a}", "{b}", "{c}"];

/// The elements that a large list begins with.
const FILLED: u64 = 600;

/// Writes to the keys with one tag, and counts the rounds that were acknowledged.
struct Writer {
    tag: &'static str,
    rounds: AtomicU64,
}

impl Writer {
    fn prepare(&self, client: &mut Client) {
        let script = "for i = 1, ARGV[1] do redis.call('rpush', KEYS[1], redis.sha1hex(i)) \
                      redis.call('xadd', KEYS[2], '*', 'f', redis.sha1hex(i)) redis.call('set', KEYS[1] .. i % 100, i) end \
                      return redis.call('xgroup', 'create', KEYS[2], 'g', 0)";
        let (list, stream) = (format!("{}list", self.tag), format!("{}stream", self.tag));
        let reply = client.cmd(&["EVAL", script, "2", &list, &stream, &FILLED.to_string()]);
        assert!(reply.is_ok(), "{reply:?}");
    }

    /// `~` is the tag, and `^` is too in a cluster. Elsewhere that is nothing, so that commands span the target's slots.
    fn lines(&self, n: u64, is_cluster: bool) -> Vec<String> {
        let (name, m) = (&self.tag[1..2], n % 50);
        let mut lines = vec![
            format!("MSET ^x{name}{m} {n} ^y{name}{m} {n}"),
            format!("RENAME ^x{name}{m} ^z{name}{m}"),
            format!("SADD ^set{name} {m}"),
            format!("SUNIONSTORE ^union{name} ^set{name} ^none"),
            format!("SET ~brief{m} {n} PX 20"),
            format!("SET ~saved{m} {n} EX 3600"),
            format!("PERSIST ~saved{}", (n + 25) % 50),
            format!("DEL ~list{}", n % 90),
            format!("XADD ~stream * n {n}"),
            "XREADGROUP GROUP g c COUNT 1 STREAMS ~stream >".into(),
            "PUBLISH news 1".into(),
        ];
        if !is_cluster {
            lines.extend([format!("SET ^ever{name}{n} 1")]);
        }
        let tagged = |line: &String| {
            line.replace('^', if is_cluster { "~" } else { "" })
                .replace('~', self.tag)
        };
        lines.iter().map(tagged).collect()
    }

    /// Returns the reply that has refused it.
    fn run(&self, mut client: Client, is_cluster: bool, stop: &AtomicBool) -> Option<Value> {
        let (tag, mut run) = (self.tag, |line: &str| {
            client.cmd(&Vec::from_iter(line.split(' ')))
        });
        while !stop.load(Ordering::Relaxed) {
            let n = self.rounds.load(Ordering::Relaxed);
            // The counter and the list are written all the time, but not so fast that a slow machine could not follow.
            pass(Duration::from_millis(2));
            let lines = n.is_multiple_of(5).then(|| self.lines(n / 5, is_cluster));
            if let Some(error) = lines
                .unwrap_or_default()
                .iter()
                .map(|line| run(line))
                .find(Value::is_error)
            {
                return Some(error);
            }
            let lines = [
                "MULTI".into(),
                format!("INCR {tag}count"),
                format!("RPUSH {tag}list {n}"),
                "EXEC".into(),
            ];
            if let Some(error) = lines
                .map(|line| run(&line))
                .into_iter()
                .find(Value::is_error)
            {
                return Some(error);
            }
            self.rounds.store(n + 1, Ordering::Relaxed);
        }
        None
    }

    fn check(&self, source: &mut Client, target: &mut Client) {
        let key = |name: &str| format!("{}{name}", self.tag);
        let rounds = self.rounds.load(Ordering::Relaxed);
        assert_eq!(
            target.cmd(&["GET", &key("count")]).text(),
            rounds.to_string()
        );
        let pushed = target.cmd(&["LRANGE", &key("list"), &FILLED.to_string(), "-1"]);
        let expected = (0..rounds).map(|n| Value::bulk(n.to_string()));
        assert_eq!(pushed.items(), Vec::from_iter(expected));
        let pending = ["XPENDING", &key("stream"), "g"];
        assert_eq!(target.cmd(&pending), source.cmd(&pending));
    }
}

/// Moves under load. `meanwhile` is called when the tool follows the changes. Returns what the tool has said.
pub(super) fn move_under_load(
    source: &Site,
    target: &Site,
    meanwhile: impl FnOnce(&mut Move),
) -> String {
    let writers = TAGS.map(|tag| Writer {
        tag,
        rounds: AtomicU64::new(0),
    });
    (writers.iter()).for_each(|writer| writer.prepare(&mut source.client()));
    let go_on = || {
        let rounds = || writers.iter().map(|it| it.rounds.load(Ordering::Relaxed));
        let before = Vec::from_iter(rounds());
        until(SOON, "more writes", || {
            rounds().zip(&before).all(|(now, then)| now > then + 30)
        });
    };
    let (stop, is_cluster) = (&AtomicBool::new(false), source.form == Form::Cluster);
    let said = thread::scope(|threads| {
        let _stop = StopOnDrop(stop);
        let running = writers.each_ref().map(|writer| {
            let client = source.client();
            threads.spawn(move || writer.run(client, is_cluster, stop))
        });
        let mut tool = Move::following(&source.url(), &target.url());
        meanwhile(&mut tool);
        go_on();
        let said = tool.succeeds();
        for writer in running {
            let refusal = writer.join().unwrap().unwrap().text();
            assert!(refusal.contains("NOREPLICAS"), "{refusal}");
        }
        said
    });
    (writers.iter()).for_each(|writer| writer.check(&mut source.client(), &mut target.client()));
    let lasting = |site: &Site| {
        let mut content = site.content();
        content.retain(|(_, key), _| !key[3.min(key.len())..].starts_with(b"brief"));
        content
    };
    assert_same(&lasting(source), &lasting(target));
    assert!(target.client().cmd(&["SET", "new", "1"]).is_ok());
    said
}

/// Ends the writers if the test fails.
struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

fn moves(source: Option<Site>, target: Form) -> Option<Site> {
    let (source, target) = (source?, Site::of_reprise(target)?);
    move_under_load(&source, &target, |_| {});
    Some(source)
}

#[test]
fn an_old_redis_moves_into_a_cluster() {
    moves(Site::start(Form::Server, oracle), Form::Cluster);
}

#[test]
fn a_new_redis_moves_into_a_group() {
    moves(Site::start(Form::Server, peers::redis), Form::Group);
}

#[test]
fn a_cluster_of_redis_moves_into_a_server() {
    moves(Site::start(Form::Cluster, peers::redis), Form::Server);
}

#[test]
fn a_valkey_moves_into_a_server() {
    moves(Site::start(Form::Server, peers::valkey), Form::Server);
}

#[test]
fn a_cluster_of_valkey_moves_into_a_cluster() {
    moves(Site::start(Form::Cluster, peers::valkey), Form::Cluster);
}

#[test]
fn a_cluster_moves_into_a_group() {
    moves(Site::of_reprise(Form::Cluster), Form::Group);
}

#[test]
fn a_server_moves_into_a_server_and_stays_sealed_after_a_restart() {
    let Some(mut source) = moves(Site::start(Form::Server, || Some(subject())), Form::Server)
    else {
        return;
    };
    let server = &mut source.servers.nodes[0];
    server.kill();
    server.restart();
    assert!(server.run("SET late 1").text().starts_with("NOREPLICAS"));
}

#[test]
fn a_group_grows_into_a_cluster_and_its_next_leader_refuses_writes_too() {
    let Some(source) = moves(Site::of_reprise(Form::Group), Form::Cluster) else {
        return;
    };
    let next = source.entry();
    next.ok(&format!("GROUP HANDOVER {}", super::address(next)));
    until(SOON, "it leads", || {
        crate::group::info(next, "group_state") == "leader"
    });
    assert!(next.run("SET late 1").text().starts_with("NOREPLICAS"));
}
