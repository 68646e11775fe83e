//! A7: a query finds exactly the keys that match it.
//!
//! The client writes hashes or JSON documents in the slots of all key groups, replaces its index now and then, and asks any node.
//!
//! - Everywhere: each hit matches, none is there twice, and the total is their number.
//! - Outside of a cluster, one script runs the query and scans the keys.
//! - In a cluster that loses nothing, the hits are compared with what the client has written, and its index must exist.
//!
//! That each index equals one that is built afresh is among the engine's own invariants.

mod documents;

use super::connection::{Connection, moved_to};
use super::{AppPlan, Application, Context, Job, TIMEOUT_US, words};
use crate::checkers::{Invariant, Violation};
use crate::network::{EndRef, Host, Notice};
use crate::plan::{Durability, Plan};
use crate::resp::Reply;
use crate::rng::Rng;
use crate::time::{MS, Micros, SEC};
use crate::workload;
use documents::{Document, Form, POINT, Query};
use std::collections::{BTreeMap, BTreeSet};

/// About this many keys exist.
const KEYS: usize = 24;

/// Executes the query in `ARGV`, and reads all documents.
const SCAN: &str = "local scanned = {} \
    for _, key in ipairs(redis.call('KEYS', '{g*}doc:*')) do \
        local is_json = redis.call('TYPE', key).ok == 'ReJSON-RL' \
        local fields = is_json and {'$', redis.call('JSON.GET', key)} or redis.call('HGETALL', key) \
        if #fields > 0 then table.insert(scanned, key) table.insert(scanned, fields) end \
    end \
    return {redis.call(unpack(ARGV)), scanned}";

/// A client that checks that a query finds exactly the keys that match it.
#[derive(Debug)]
pub(super) struct SearchClient {
    form: Form,
    pause_us: u64,
    host: Host,
    nodes: u16,
    groups: u16,
    in_cluster: bool,
    /// Whatever is acknowledged stays.
    is_lossless: bool,
    /// A `MIGRATE` that fails may leave an old copy of a key.
    changes_keys: bool,
    until: Micros,
    rng: Rng,
    /// Where it believes a primary to be.
    primary: u16,
    /// The keys that it may write again, as they were acknowledged. After a write that may still take effect, a key is in doubt.
    written: BTreeMap<String, Document>,
    in_doubt: BTreeSet<String>,
    /// How many names of keys and indexes were used.
    names: u32,
    /// The last index that was acknowledged, and older ones that may exist.
    index: Option<String>,
    old_indexes: Vec<String>,
    request: Option<(Connection, Request)>,
    wake_at: Option<Micros>,
}

#[derive(Debug)]
enum Request {
    Create(String),
    DropOld,
    /// With what the key is afterwards, if it exists. The command is kept for a redirection.
    Write(String, Option<Document>, Vec<String>),
    Search(Query),
    SearchAndScan(Query),
    /// A request whose reply does not matter.
    Other,
}

impl SearchClient {
    pub(crate) fn new(plan: AppPlan, world: &Plan, host: Host, rng: Rng) -> SearchClient {
        let keeps_keys = !world.drops_keys && !world.has_careless_operator();
        SearchClient {
            form: match plan.job {
                Job::SearchJson => Form::Json,
                _ => Form::Hash,
            },
            pause_us: plan.pause_us,
            host,
            nodes: world.servers(),
            groups: world.groups,
            in_cluster: world.layout.is_some(),
            is_lossless: world.kind.moves_slots()
                && world.durability == Durability::All
                && keeps_keys,
            changes_keys: !world.moves_keys(),
            until: world.chaos_until,
            rng,
            primary: 0,
            written: BTreeMap::new(),
            in_doubt: BTreeSet::new(),
            names: 0,
            index: None,
            old_indexes: Vec::new(),
            request: None,
            wake_at: Some(SEC / 2),
        }
    }

    fn begin(&mut self, env: &mut Context<'_>) {
        let (request, command) = match (self.index.clone(), self.rng.below(40)) {
            (None, 20..) | (Some(_), 0) => self.create(),
            (Some(index), 1) => (Request::Other, self.change(&index)),
            (Some(index), 20..) => self.search(&index),
            _ if self.old_indexes.len() > 1 && self.rng.chance(300) => {
                let name = &self.old_indexes[0];
                (Request::DropOld, words(&format!("FT.DROPINDEX {name}")))
            }
            _ => self.write(),
        };
        let node = match request {
            Request::Search(_) | Request::SearchAndScan(_) => self.any_node(),
            _ => self.primary,
        };
        self.send(env, node, request, &command);
    }

    fn send(&mut self, env: &mut Context<'_>, node: u16, request: Request, command: &[String]) {
        let mut connection = Connection::open(env, self.host, node);
        connection.send(env, command);
        self.request = Some((connection, request));
        self.wake_at = Some(env.now + TIMEOUT_US);
    }

    fn new_name(&mut self, prefix: &str) -> String {
        self.names += 1;
        format!("{prefix}{}", self.names)
    }

    fn new_key(&mut self, group: u16) -> String {
        self.new_name(&format!("{}doc:", workload::tag(group)))
    }

    fn create(&mut self) -> (Request, Vec<String>) {
        let prefixes = (0..self.groups).map(|group| format!("{}doc:", workload::tag(group)));
        let (prefixes, count) = (Vec::from_iter(prefixes).join(" "), self.groups);
        let name = self.new_name("docs");
        let (form, schema) = (self.form.name(), self.form.schema());
        let line = format!("FT.CREATE {name} ON {form} PREFIX {count} {prefixes} SCHEMA {schema}");
        self.old_indexes.push(name.clone());
        (Request::Create(name), words(&line))
    }

    /// Changes definitions, but no result.
    fn change(&mut self, index: &str) -> Vec<String> {
        let (name, field) = (self.new_name("other"), self.form.path("text"));
        words(&match self.rng.below(2) {
            0 => format!("FT.ALTER {index} SCHEMA ADD {field} AS {name} TAG"),
            _ => format!("FT.ALIASUPDATE latest {index}"),
        })
    }

    fn write(&mut self) -> (Request, Vec<String>) {
        let at = self.rng.below(KEYS as u64) as usize;
        let old = self.written.keys().nth(at).filter(|_| self.changes_keys);
        let key = old.cloned().unwrap_or_else(|| {
            let group = self.rng.below(self.groups.into()) as u16;
            self.new_key(group)
        });
        let (mut document, ms) = (self.written.remove(&key), self.rng.log_range(1, 3000));
        let new = documents::draw(&mut self.rng);
        let field = self
            .rng
            .pick(&["text", "tags", "number", "flat"])
            .to_string();
        let command = match (&mut document, self.rng.below(8)) {
            (Some(old), 0) if old.len() > 1 => {
                old.remove(&field);
                words(&self.form.delete(&key, &field))
            }
            (Some(_), 1) => {
                document = None;
                words(&format!("DEL {key}"))
            }
            (Some(_), 2) if !self.is_lossless => words(&format!("PEXPIRE {key} {ms}")),
            (Some(_), 3) if !self.is_lossless && self.form == Form::Hash => {
                words(&format!("HPEXPIRE {key} {ms} FIELDS 1 {field}"))
            }
            _ => self.form.store(&key, document.insert(new)),
        };
        self.in_doubt.insert(key.clone());
        (Request::Write(key, document, command.clone()), command)
    }

    fn search(&mut self, index: &str) -> (Request, Vec<String>) {
        let query = Query::draw(&mut self.rng);
        let options = format!("PARAMS 2 point {POINT} LIMIT 0 10000 DIALECT 2");
        let command = [
            vec!["FT.SEARCH".into(), index.into(), query.text()],
            words(&options),
        ]
        .concat();
        if self.in_cluster || self.rng.chance(300) {
            return (Request::Search(query), command);
        }
        let script = ["EVAL_RO", SCAN, "0"].map(String::from);
        (
            Request::SearchAndScan(query),
            [&script[..], &command].concat(),
        )
    }

    fn on_reply(&mut self, env: &mut Context<'_>, node: u16, request: Request, reply: &Reply) {
        let is_error = reply.error_code().is_some();
        let is_unknown = matches!(reply.error_code(), Some(b"SEARCH_INDEX_NOT_FOUND"));
        let is_json_query = self.form == Form::Json
            && matches!(request, Request::Search(_) | Request::SearchAndScan(_));
        let breach = match request {
            Request::Write(key, document, command) if is_error => {
                if let Some(owner) = moved_to(env.net, reply).filter(|owner| *owner != node) {
                    self.primary = owner;
                    let request = Request::Write(key, document, command.clone());
                    return self.send(env, owner, request, &command);
                }
                None
            }
            Request::Write(key, document, _) => {
                self.in_doubt.remove(&key);
                self.written
                    .extend(document.map(|document| (key, document)));
                None
            }
            Request::Create(name) if !is_error => {
                self.old_indexes.pop();
                self.old_indexes.extend(self.index.replace(name));
                None
            }
            Request::DropOld if !is_error || is_unknown => {
                self.old_indexes.remove(0);
                None
            }
            Request::Search(_) | Request::SearchAndScan(_) if is_unknown => {
                // (It may only be a replica that lags.)
                let index = self
                    .index
                    .take_if(|_| self.is_lossless || self.rng.chance(300));
                self.old_indexes.extend(index.clone());
                (self.is_lossless).then(|| format!("the index {index:?} is gone"))
            }
            Request::Search(query) if !is_error => self.judge(env, &query, reply, None),
            Request::SearchAndScan(query) => match reply {
                Reply::Array(both) => self.judge(env, &query, &both[0], both.get(1)),
                _ => None,
            },
            _ => None,
        };
        let backlog = || env.nodes[usize::from(node)].backlog(env.now);
        if is_json_query && !is_error && backlog().is_some_and(|it| it.compressed > 0) {
            env.marks.hit("search.compressed");
        }
        if is_error && !is_unknown {
            self.primary = self.any_node();
        }
        if let Some(text) = breach {
            let text = format!("on n{node}, {text}");
            (env.violations).push(Violation::new(Invariant::ExactSearch, env.now, text));
        }
    }

    /// What is wrong with the reply to a query. `scan` has all documents at that moment.
    fn judge(
        &self,
        env: &mut Context<'_>,
        query: &Query,
        reply: &Reply,
        scan: Option<&Reply>,
    ) -> Option<String> {
        let wrong = |how: String| Some(format!("`{}` {how}", query.text()));
        let Some(mut hits) = hits_of(reply) else {
            return wrong(format!("has a wrong total, or a key twice: {reply:?}"));
        };
        if let Some(hit) = hits
            .iter()
            .find(|(_, it)| it.is_empty() || !query.matches(it))
        {
            return wrong(format!("finds {hit:?}"));
        }
        let mut expected = match scan {
            Some(Reply::Array(pairs)) => {
                env.marks.hit("search.scanned");
                BTreeMap::from_iter(documents::parse(pairs).expect("the script's form"))
            }
            _ if self.is_lossless => {
                env.marks.hit("search.all-shards");
                hits.retain(|key, _| !self.in_doubt.contains(key));
                self.written.clone()
            }
            _ => return None,
        };
        expected.retain(|_, document| query.matches(document));
        let differs = |key: &&String| hits.get(*key) != expected.get(*key);
        let key = hits.keys().chain(expected.keys()).find(differs)?;
        let (found, stored) = (hits.get(key), expected.get(key));
        wrong(format!("finds {found:?} at {key}, and not {stored:?}"))
    }

    fn any_node(&mut self) -> u16 {
        self.rng.below(self.nodes.into()) as u16
    }

    fn pause(&mut self, now: Micros) {
        self.wake_at = Some(now + MS + self.rng.exponential(self.pause_us));
    }
}

/// `None` unless it has all hits, each once.
fn hits_of(reply: &Reply) -> Option<BTreeMap<String, Document>> {
    let Reply::Array(items) = reply else {
        return None;
    };
    let (Reply::Int(total), pairs) = items.split_first()? else {
        return None;
    };
    let hits = BTreeMap::from_iter(documents::parse(pairs)?);
    (hits.len() as i64 == *total && 2 * hits.len() == pairs.len()).then_some(hits)
}

impl Application for SearchClient {
    fn wake_at(&self) -> Option<Micros> {
        self.wake_at
    }

    fn tick(&mut self, env: &mut Context<'_>) {
        self.wake_at = None;
        if let Some((connection, _)) = self.request.take() {
            connection.close(env);
            self.primary = self.any_node();
            self.pause(env.now);
        } else if env.now < self.until {
            self.begin(env);
        }
    }

    fn on_notice(&mut self, env: &mut Context<'_>, end: EndRef, notice: &Notice) {
        let Some((connection, _)) = &mut self.request else {
            return;
        };
        let received = connection.on_notice(env, end, notice);
        if received.replies.is_empty() && !received.is_closed {
            return;
        }
        let (connection, request) = self.request.take().expect("it was there");
        let node = connection.node;
        connection.close(env);
        self.pause(env.now);
        match received.replies.first() {
            Some((reply, _)) => self.on_reply(env, node, request, reply),
            None => self.primary = self.any_node(),
        }
    }
}
