//! Rows of the command table. Connections, transactions and pub/sub.

use crate::commands::{client, connection};
use crate::executor::table::Handler::{Container, Server};
use crate::executor::table::key::{ACCESS, NOT_KEY, RO};
use crate::executor::table::{Command, at, commands, span, unknown};
use crate::executor::{exec_conditions, transaction};
use crate::features::cluster::commands as cluster;
use crate::features::replication::commands as replication;
use crate::features::{pubsub, tracking};

pub(super) static CONNECTION: &[Command] = &commands! {
    "ping" -1 [FAST NO_STATE ALLOW_SUBSCRIBED ALLOW_SUSPENDED] [FAST CONNECTION] [] ["request_policy:all_shards", "response_policy:all_succeeded" ANY_NODE REPORTS_DISK_ERROR SHOWS] Server(connection::ping)
        => "1.0.0" "connection" "O(1)" "Answers, to show that the server is there." "[message]";
    "echo" 2 [LOADING STALE FAST NO_STATE ALLOW_SUSPENDED] [FAST CONNECTION] [] [ANY_NODE SHOWS] Server(connection::echo)
        => "1.0.0" "connection" "O(1)" "Answers with what it was given." "message";
    "hello" -1 [NOSCRIPT LOADING STALE FAST NO_AUTH ALLOW_BUSY ALLOW_SUSPENDED] [FAST CONNECTION] [] [CHANGES_SESSION] Server(connection::hello)
        => "6.0.0" "connection" "O(1)" "Agrees on a protocol version, and introduces the client."
        "[arguments: protover [auth: AUTH username password] [SETNAME clientname]]"
        changed "6.2.0" "Without a version, it only describes the connection.";
    "auth" -2 [NOSCRIPT LOADING STALE FAST NO_AUTH ALLOW_BUSY ALLOW_SUSPENDED] [FAST CONNECTION] [] [] Server(connection::auth)
        => "1.0.0" "connection" "O(N) with N passwords of the user." "Proves to the server who is on this connection." "[username@6.0.0] password"
        changed "6.0.0" "Takes a user name, too.";
    "quit" -1 [ALLOW_BUSY NOSCRIPT LOADING STALE FAST NO_AUTH UNQUEUED ALLOW_SUBSCRIBED ALLOW_SUSPENDED] [FAST CONNECTION] [] [] Server(connection::quit)
        => "1.0.0" "connection" "O(1)" "Closes this connection once its replies are out." ""
        deprecated "7.2.0" "just closing the connection";
    "reset" 1 [NOSCRIPT LOADING STALE FAST NO_AUTH ALLOW_BUSY UNQUEUED ALLOW_SUBSCRIBED] [FAST CONNECTION] [] [] Server(connection::reset)
        => "6.2.0" "connection" "O(1)" "Brings this connection back to how it began." "";
    "select" 2 [LOADING STALE FAST SELECT NO_STATE ALLOW_SUSPENDED] [FAST CONNECTION] [] [CHANGES_SESSION] Server(connection::select)
        => "1.0.0" "connection" "O(1)" "Chooses the database for this connection." "index";
    "client" -2 [] [SLOW] [] [KEEPS_CACHING] Container => CLIENT
        => "2.4.0" "connection" "O(1) or O(N), by subcommand." "Holds the commands about connections." "";
};

pub(super) static CLIENT: &[Command] = &commands! {
    "client|capa" -3 [NOSCRIPT LOADING STALE] [SLOW CONNECTION] [] [] Server(client::capa)
        => "8.0.0" "connection" "O(1)" "Tells the server what else this client can deal with." "capability [capability ...]";
    "client|import-source" 3 [NOSCRIPT LOADING STALE] [SLOW CONNECTION] [] [] Server(client::import_source)
        => "8.1.0" "connection" "O(1)" "Has this connection see keys that are due, while the server is in import mode." "<enabled: ON | OFF>";
    "client|dirty-reads" 3 [NOSCRIPT LOADING STALE] [SLOW CONNECTION] [] [] Server(replication::dirty_reads)
        => "0.1.0" "connection" "O(1)" "Has this connection's reads not wait for replicas, with min-replicas-to-ack." "<enabled: ON | OFF>";
    "client|forward" 3 [NOSCRIPT LOADING STALE] [SLOW CONNECTION] [] [] Server(cluster::client_forward)
        => "0.1.0" "connection" "O(1)" "Has this connection's commands passed on to the cluster nodes that have their keys." "<enabled: ON | OFF>";
    "client|no-touch" 3 [NOSCRIPT LOADING STALE] [SLOW CONNECTION] [] [CHANGES_SESSION] Server(client::no_touch)
        => "7.2.0" "connection" "O(1)" "Has this connection's reads leave the age of keys alone, or no longer." "<enabled: ON | OFF>";
    "client|caching" 3 [NOSCRIPT LOADING STALE] [SLOW CONNECTION] [] [] Server(tracking::caching)
        => "6.0.0" "connection" "O(1)" "Says whether the keys of the next command are to be tracked." "<mode: YES | NO>";
    "client|getredir" 2 [NOSCRIPT LOADING STALE] [SLOW CONNECTION] [] [OF_GROUP] Server(tracking::getredir)
        => "6.0.0" "connection" "O(1)" "Tells which connection receives this one's invalidation messages." "";
    "client|tracking" -3 [NOSCRIPT LOADING STALE] [SLOW CONNECTION] [] [OF_GROUP CHANGES_SESSION] Server(tracking::tracking)
        => "6.0.0" "connection" "O(1), and more with many prefixes." "Asks to be told when keys that were read change, or no longer."
        "<status: ON | OFF> [REDIRECT client-id] [PREFIX prefix [PREFIX prefix ...]] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]";
    "client|trackinginfo" 2 [NOSCRIPT LOADING STALE] [SLOW CONNECTION] [] [OF_GROUP] Server(tracking::trackinginfo)
        => "6.2.0" "connection" "O(1)" "Tells how this connection tracks keys." "";
    "client|getname" 2 [NOSCRIPT LOADING STALE] [SLOW CONNECTION] [] [OF_GROUP] Server(client::getname)
        => "2.6.9" "connection" "O(1)" "Tells the name that this connection was given." "";
    "client|help" 2 [LOADING STALE] [SLOW CONNECTION] [] [] Server(client::help)
        => "5.0.0" "connection" "O(1)" "Lists the subcommands of CLIENT." "";
    "client|id" 2 [NOSCRIPT LOADING STALE] [SLOW CONNECTION] [] [OF_GROUP] Server(client::id)
        => "5.0.0" "connection" "O(1)" "Tells the number of this connection." "";
    "client|info" 2 [NOSCRIPT LOADING STALE] [SLOW CONNECTION] [] ["nondeterministic_output" OF_GROUP] Server(client::info)
        => "6.2.0" "connection" "O(1)" "Describes this connection in one line." "";
    "client|kill" -3 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS CONNECTION] [] [OF_GROUP] Server(client::kill)
        => "2.4.0" "connection" "O(N) with N connections." "Closes the connections that match."
        "<filter: <old-format: ip:port!2.8.12> | <new-format: [ID@2.8.12 client-id] | [TYPE@2.8.12 <client-type: NORMAL | MASTER@3.2.0 | SLAVE | REPLICA@5.0.0 | PUBSUB>] | [USER username] | [addr: ADDR ip:port] | [laddr: LADDR@6.2.0 ip:port] | [SKIPME <skipme: YES | NO>] | [MAXAGE@7.4.0 maxage=integer]> [new-format ...]>"
        changed "2.8.12" "Filters by name and value."
        changed "2.8.12" "New filter `ID`."
        changed "3.2.0" "`TYPE` knows `master`."
        changed "5.0.0" "`TYPE` knows `replica`, which means the same as `slave`."
        changed "6.2.0" "New filter `LADDR`."
        changed "7.4.0" "New filter `MAXAGE`.";
    "client|list" -2 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS CONNECTION] [] ["nondeterministic_output" SHOWS OF_GROUP] Server(client::list)
        => "2.4.0" "connection" "O(N) with N connections." "Describes every connection, a line each."
        "[TYPE@5.0.0 <client-type: NORMAL | MASTER | REPLICA | PUBSUB>] [ID@6.2.0 client-id [client-id ...]]"
        changed "2.8.12" "New field `id`."
        changed "5.0.0" "New filter `TYPE`."
        changed "6.0.0" "New field `user`."
        changed "6.2.0" "New filter `ID`, and fields `argv-mem`, `tot-mem`, `laddr` and `redir`."
        changed "7.0.0" "New fields `resp`, `multi-mem`, `rbs` and `rbp`."
        changed "7.0.3" "New field `ssub`."
        changed "7.2.0" "New fields `lib-name` and `lib-ver`."
        changed "7.4.0" "New field `watch`."
        changed "8.0.0" "New field `io-thread`.";
    "client|no-evict" 3 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS CONNECTION] [] [CHANGES_SESSION] Server(client::no_evict)
        => "7.0.0" "connection" "O(1)" "Spares this connection when memory for clients runs out, or no longer." "<enabled: ON | OFF>";
    "client|reply" 3 [NOSCRIPT LOADING STALE] [SLOW CONNECTION] [] [] Server(client::reply)
        => "3.2.0" "connection" "O(1)" "Switches the replies to this connection on or off." "<action: ON | OFF | SKIP>";
    "client|setinfo" 4 [NOSCRIPT LOADING STALE ALLOW_SUSPENDED] [SLOW CONNECTION] [] ["request_policy:all_nodes", "response_policy:all_succeeded" CHANGES_SESSION] Server(client::setinfo)
        => "7.2.0" "connection" "O(1)" "Tells the server which library is speaking, and its version." "<attr: LIB-NAME libname | LIB-VER libver>";
    "client|setname" 3 [NOSCRIPT LOADING STALE ALLOW_SUSPENDED] [SLOW CONNECTION] [] ["request_policy:all_nodes", "response_policy:all_succeeded" CHANGES_SESSION] Server(client::setname)
        => "2.6.9" "connection" "O(1)" "Gives this connection a name." "connection-name";
    "client|unblock" -3 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS CONNECTION] [] [OF_GROUP] Server(client::unblock)
        => "5.0.0" "connection" "O(log N) with N connections." "Wakes a client from the command that it is blocked in."
        "client-id [unblock-type: TIMEOUT | ERROR]";
    "client|pause" -3 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS CONNECTION] [] [OF_GROUP] Server(client::pause)
        => "3.0.0" "connection" "O(1)" "Holds back the commands of clients for a time." "timeout [mode@6.2.0: WRITE | ALL]"
        changed "6.2.0" "New modes `WRITE` and `ALL`.";
    "client|unpause" 2 [ADMIN NOSCRIPT LOADING STALE] [ADMIN SLOW DANGEROUS CONNECTION] [] [OF_GROUP] Server(client::unpause)
        => "6.2.0" "connection" "O(N) with N clients held back." "Ends a pause of clients at once." "";
};

pub(super) static TRANSACTION: &[Command] = &commands! {
    "multi" 1 [NOSCRIPT LOADING STALE FAST ALLOW_BUSY UNQUEUED] [FAST TRANSACTION] [] [BEGINS_TRANSACTION] Server(transaction::multi)
        => "1.2.0" "transactions" "O(1)" "Begins a transaction." "";
    "exec" -1 [NOSCRIPT LOADING STALE SKIP_SLOWLOG NO_MANDATORY_KEYS MOVABLE_KEYS EXEC UNQUEUED] [SLOW TRANSACTION] [unknown(RO | ACCESS)] [] Server(transaction::exec), exec_conditions::keys
        => "1.2.0" "transactions" "O(N), the sum of the commands queued." "Runs a transaction. If a condition does not hold, it replies with null instead."
        "[<condition: <ifeq: IFEQ key=key#0 value> | <ifne: IFNE key=key#0 value> | <nx: NX key=key#0> | <xx: XX key=key#0>> [condition ...]]";
    "discard" 1 [NOSCRIPT LOADING STALE FAST ALLOW_BUSY UNQUEUED] [FAST TRANSACTION] [] [] Server(transaction::discard)
        => "2.0.0" "transactions" "O(N) with N commands queued." "Drops a transaction with all that it has queued." "";
    "watch" -2 [NOSCRIPT LOADING STALE FAST ALLOW_BUSY UNQUEUED] [FAST TRANSACTION] [span(1, -1, 1, RO)] [WATCHES] Server(transaction::watch)
        => "2.2.0" "transactions" "O(1) for each key." "Makes the next transaction fail if one of the keys changes before." "key [key ...]";
    "unwatch" 1 [NOSCRIPT LOADING STALE FAST ALLOW_BUSY] [FAST TRANSACTION] [] [ANY_NODE] Server(transaction::unwatch)
        => "2.2.0" "transactions" "O(1)" "Forgets the keys that WATCH named." "";
};

pub(super) static PUBSUB_GROUP: &[Command] = &commands! {
    "publish" 3 [PUBSUB LOADING STALE FAST MAY_REPLICATE] [PUBSUB FAST] [] [ANY_NODE] Server(pubsub::publish)
        => "2.0.0" "pubsub" "O(N+M) with N subscribers of the channel and M patterns of all clients." "Sends a message to all who listen to a channel."
        "channel message";
    "spublish" 3 [PUBSUB LOADING STALE FAST MAY_REPLICATE] [PUBSUB FAST] [at(1, NOT_KEY)] [] Server(pubsub::spublish)
        => "7.0.0" "pubsub" "O(N) with N subscribers of the channel." "Sends a message to all who listen to a sharded channel."
        "shardchannel message";
    "psubscribe" -2 [PUBSUB NOSCRIPT LOADING STALE ALLOW_SUBSCRIBED] [PUBSUB SLOW] [] [SUBSCRIBES_TO_PATTERNS OF_GROUP CHANGES_SESSION] Server(pubsub::psubscribe)
        => "2.0.0" "pubsub" "O(N) with N patterns." "Listens to all channels whose names match patterns." "pattern [pattern ...]";
    "punsubscribe" -1 [PUBSUB NOSCRIPT LOADING STALE ALLOW_SUBSCRIBED] [PUBSUB SLOW] [] [OF_GROUP CHANGES_SESSION] Server(pubsub::punsubscribe)
        => "2.0.0" "pubsub" "O(N) with N patterns." "Ends listening to patterns, or to all of them." "[pattern [pattern ...]]";
    "ssubscribe" -2 [PUBSUB NOSCRIPT LOADING STALE ALLOW_SUBSCRIBED] [PUBSUB SLOW] [span(1, -1, 1, NOT_KEY)] [BOUND_TO_NODE SUBSCRIBES OF_GROUP CHANGES_SESSION] Server(pubsub::ssubscribe)
        => "7.0.0" "pubsub" "O(N) with N channels." "Listens to channels of this part of the cluster." "shardchannel [shardchannel ...]";
    "subscribe" -2 [PUBSUB NOSCRIPT LOADING STALE ALLOW_SUBSCRIBED] [PUBSUB SLOW] [] [SUBSCRIBES OF_GROUP CHANGES_SESSION] Server(pubsub::subscribe)
        => "2.0.0" "pubsub" "O(N) with N channels." "Listens to channels." "channel [channel ...]";
    "sunsubscribe" -1 [PUBSUB NOSCRIPT LOADING STALE ALLOW_SUBSCRIBED] [PUBSUB SLOW] [span(1, -1, 1, NOT_KEY)] [BOUND_TO_NODE OF_GROUP CHANGES_SESSION] Server(pubsub::sunsubscribe)
        => "7.0.0" "pubsub" "O(N) with N channels." "Ends listening to sharded channels, or to all of them." "[shardchannel [shardchannel ...]]";
    "unsubscribe" -1 [PUBSUB NOSCRIPT LOADING STALE ALLOW_SUBSCRIBED] [PUBSUB SLOW] [] [OF_GROUP CHANGES_SESSION] Server(pubsub::unsubscribe)
        => "2.0.0" "pubsub" "O(N) with N channels." "Ends listening to channels, or to all of them." "[channel [channel ...]]";
    "pubsub" -2 [] [SLOW] [] [] Container => PUBSUB
        => "2.8.0" "pubsub" "O(1) or O(N), by subcommand." "Holds the commands that tell of channels and who listens." "";
};

static PUBSUB: &[Command] = &commands! {
    "pubsub|channels" -2 [PUBSUB LOADING STALE] [PUBSUB SLOW] [] [SHOWS OF_GROUP] Server(pubsub::channels)
        => "2.8.0" "pubsub" "O(N) with N channels that somebody listens to." "Lists the channels that somebody listens to." "[pattern]";
    "pubsub|numsub" -2 [PUBSUB LOADING STALE] [PUBSUB SLOW] [] [SHOWS OF_GROUP] Server(pubsub::numsub)
        => "2.8.0" "pubsub" "O(N) with N channels asked for." "Counts who listens to each of some channels." "[channel [channel ...]]";
    "pubsub|numpat" 2 [PUBSUB LOADING STALE] [PUBSUB SLOW] [] [OF_GROUP] Server(pubsub::numpat)
        => "2.8.0" "pubsub" "O(1)" "Counts the patterns that clients listen to." "";
    "pubsub|shardnumsub" -2 [PUBSUB LOADING STALE] [PUBSUB SLOW] [] [OF_GROUP] Server(pubsub::shardnumsub)
        => "7.0.0" "pubsub" "O(N) with N channels asked for." "Counts who listens to each of some sharded channels."
        "[shardchannel [shardchannel ...]]";
    "pubsub|help" 2 [LOADING STALE] [SLOW] [] [] Server(pubsub::help)
        => "6.2.0" "pubsub" "O(1)" "Lists the subcommands of PUBSUB." "";
    "pubsub|shardchannels" -2 [PUBSUB LOADING STALE] [PUBSUB SLOW] [] [OF_GROUP] Server(pubsub::shardchannels)
        => "7.0.0" "pubsub" "O(N) with N sharded channels that somebody listens to." "Lists the sharded channels that somebody listens to."
        "[pattern]";
};
