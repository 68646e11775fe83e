//! The connections for forwarded commands: how each is prepared for its clients, and those that are idle.

use alloc::boxed::Box;
use alloc::string::ToString;
use alloc::vec::Vec;

use crate::acl::Acl;
use crate::changes::{Author, Protocol};
use crate::client::{Session, alert};
use crate::config::Config;
use crate::face::{ConnId, Now};
use crate::features::peers::state::calls::{Calls, Greeting, Peer};
use crate::features::peers::state::connection_pool::{ConnectionPool, Idle};
use crate::value::number::ItoaBuffer;

/// A connection that was not used for this many microseconds is closed.
const IDLE_US: u64 = 30_000_000;

/// What a connection has in common with the client that it works for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Identity {
    /// The user; in a cluster, only if that has not all rights.
    user: Option<Box<[u8]>>,
    db: usize,
    pub resp3: bool,
    /// CLIENT NO-TOUCH, in a cluster.
    no_touch: bool,
}

impl Identity {
    pub(crate) fn of(acl: &Acl, session: &Session) -> Identity {
        Identity {
            user: (session.is(alert::LIMITED)).then(|| acl.name(session.user).into()),
            db: session.db,
            resp3: session.out.resp3,
            no_touch: session.no_touch,
        }
    }

    /// The identity of a client of a member of a group.
    pub(crate) fn in_group(acl: &Acl, session: &Session) -> Identity {
        Identity {
            user: Some(acl.name(session.user).into()),
            db: session.db,
            resp3: session.out.resp3,
            no_touch: false,
        }
    }

    fn greeting(&self, config: &Config) -> Greeting {
        let mut greeting = Greeting::of_node(config);
        if config.declares_group() {
            let protocol: &[u8] = if self.resp3 { b"RESP3" } else { b"RESP2" };
            let (db, user) = (self.db.to_string(), self.user.as_deref().unwrap_or(b""));
            greeting.demand(&[b"GROUP", b"FORWARD", protocol, db.as_bytes(), user]);
            return greeting;
        }
        greeting.propose(&[b"CLIENT", b"FORWARD", b"OFF"]);
        if self.resp3 {
            greeting.demand(&[b"HELLO", b"3"]);
        }
        if self.db != 0 {
            greeting.demand(&[b"SELECT", self.db.to_string().as_bytes()]);
        }
        if self.no_touch {
            greeting.propose(&[b"CLIENT", b"NO-TOUCH", b"ON"]);
        }
        if let Some(user) = &self.user {
            greeting.demand(&[b"CLUSTER", b"PEER", b"USER", user]);
        }
        greeting
    }
}

/// A connection that is in use.
#[derive(Debug)]
pub(crate) struct Lease {
    pub call: ConnId,
    peer: Peer,
    identity: Identity,
}

impl Lease {
    /// Whether it leads to this node, and has the [`Identity`] of this client.
    pub(crate) fn fits(&self, peer: &Peer, identity: &Identity) -> bool {
        self.peer == *peer && self.identity == *identity
    }

    /// Whether it has the [`Identity`] of this client.
    pub(super) fn serves(&self, identity: &Identity) -> bool {
        self.identity == *identity
    }
}

/// How a command uses its connection.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sharing {
    Alone,
    /// Commands of other clients may follow.
    First,
    /// It follows one.
    Later,
}

/// Tells a node of the cluster whose commands come next on a connection.
pub(crate) fn introduce(calls: &mut Calls, call: ConnId, author: &Author, sharing: Sharing) {
    let protocol: &[u8] = match author.protocol {
        Protocol::Memcached => b"MEMCACHED",
        Protocol::Resp | Protocol::Replication => b"RESP",
    };
    let words: [&[u8]; _] = [
        b"CLUSTER",
        b"AUTHOR",
        &ItoaBuffer::new(author.id.cast_signed()),
        protocol,
        &author.address,
        &author.name,
        &author.user,
        match sharing {
            Sharing::Alone => b"ALONE",
            Sharing::First | Sharing::Later => b"SHARED",
        },
    ];
    calls.hint(call, usize::from(sharing == Sharing::Later), &words);
}

/// The connections that are idle.
#[derive(Debug, Default)]
pub(crate) struct Pool(ConnectionPool<(Peer, Identity)>);

impl Pool {
    /// An idle connection, or a new one.
    pub(crate) fn lease(
        &mut self,
        calls: &mut Calls,
        config: &Config,
        peer: Peer,
        identity: &Identity,
    ) -> Lease {
        let key = (peer, identity.clone());
        let idle = self.0.take_latest(&key);
        let (peer, identity) = key;
        let call = match idle {
            Some(idle) => idle.conn,
            None => calls.open(peer.clone(), identity.greeting(config)),
        };
        Lease {
            call,
            peer,
            identity,
        }
    }

    /// Keeps a connection whose replies have all been read.
    pub(crate) fn give_back(&mut self, lease: Lease, now: Now) {
        let key = (lease.peer, lease.identity);
        self.0.put(key, lease.call, (), now.mono_us + IDLE_US);
    }

    /// Closes those of these connections that are idle and have ended.
    pub(crate) fn drop_ended(&mut self, calls: &mut Calls, woken: &[ConnId]) {
        let ended: Vec<ConnId> = woken
            .iter()
            .copied()
            .filter(|call| calls.has_ended(*call))
            .collect();
        if !ended.is_empty() {
            self.drop_where(calls, |idle| ended.contains(&idle.conn));
        }
    }

    /// Closes the connections that have been idle for long.
    pub(crate) fn drop_idle(&mut self, calls: &mut Calls, now: Now) {
        self.drop_where(calls, |idle| idle.until_us < now.mono_us);
    }

    fn drop_where(&mut self, calls: &mut Calls, is_meant: impl Fn(&Idle<()>) -> bool) {
        for idle in self.0.take_where(is_meant) {
            calls.close(idle.conn);
        }
    }
}
