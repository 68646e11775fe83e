//! Rows of the command table. Clusters.

use crate::executor::table::Handler::{Container, Server};
use crate::executor::table::key::NOT_KEY;
use crate::executor::table::{Command, at, commands};
use crate::features::cluster::commands as cluster;
use crate::features::cluster::commands::{scan as cluster_scan, stats};
use crate::features::forwarding::commands as node_call;
use crate::features::settings::commands::cluster as settings;
use crate::features::slot_moves::commands as cluster_moves;
use crate::features::slot_moves::commands::trim_slots;

pub(super) static CLUSTER_GROUP: &[Command] = &commands! {
    "cluster" -2 [] [SLOW] [] [] Container => CLUSTER
        => "3.0.0" "cluster" "O(1) or O(N), by subcommand." "Holds the commands about the cluster." "";
    "clusterscan" -2 [READONLY] [KEYSPACE READ SLOW] [at(1, NOT_KEY)] ["nondeterministic_output", "request_policy:special", "response_policy:special"] Server(cluster_scan::clusterscan)
        => "9.1.0" "cluster" "O(1) for each call, O(N) for all N keys." "Walks through the keys of a whole cluster, slot by slot."
        "cursor=string [MATCH match-pattern=pattern] [COUNT count=integer] [TYPE type=string] [SLOT slot=integer]";
    "asking" 1 [FAST] [FAST CONNECTION] [] [ASKS] Server(cluster::asking)
        => "3.0.0" "cluster" "O(1)" "Lets the next command reach a slot that this node is still importing." "";
    "readonly" 1 [FAST LOADING STALE] [FAST CONNECTION] [] [] Server(cluster::readonly)
        => "3.0.0" "cluster" "O(1)" "Lets this connection read from a replica that would redirect it." "";
    "readwrite" 1 [FAST LOADING STALE] [FAST CONNECTION] [] [] Server(cluster::readwrite)
        => "3.0.0" "cluster" "O(1)" "Ends what READONLY began." "";
    "trimslots" -5 [WRITE ALL_DBS] [KEYSPACE WRITE SLOW DANGEROUS] [] [TRIMS_SLOTS WRITES_ALL_KEYS] Server(trim_slots::trimslots)
        => "8.4.0" "server" "O(N) with N keys in the slots." "Deletes the keys of slots that this node does not serve."
        "RANGES numranges <range: start-slot end-slot> [range ...]";
};

static CLUSTER: &[Command] = &commands! {
    "cluster|addslots" -3 [NO_ASYNC_LOADING ADMIN STALE] [ADMIN SLOW DANGEROUS] [] [] Server(cluster::addslots)
        => "3.0.0" "cluster" "O(N) with N slots." "Gives this node slots that nobody has." "slot [slot ...]";
    "cluster|addslotsrange" -4 [NO_ASYNC_LOADING ADMIN STALE] [ADMIN SLOW DANGEROUS] [] [] Server(cluster::addslotsrange)
        => "7.0.0" "cluster" "O(N) with N slots in the ranges." "Gives this node ranges of slots that nobody has."
        "<range: start-slot end-slot> [range ...]";
    "cluster|bumpepoch" 2 [NO_ASYNC_LOADING ADMIN STALE] [ADMIN SLOW DANGEROUS] [] ["nondeterministic_output"] Server(cluster::bumpepoch)
        => "3.0.0" "cluster" "O(1)" "Raises this node's configuration epoch above all others." "";
    "cluster|count-failure-reports" 3 [ADMIN STALE] [ADMIN SLOW DANGEROUS] [] ["nondeterministic_output"] Server(cluster::count_failure_reports)
        => "3.0.0" "cluster" "O(N) with N reports." "Counts the nodes that think a node has failed." "node-id";
    "cluster|countkeysinslot" 3 [STALE] [SLOW] [] [READS_SLOT SHOWS] Server(cluster::countkeysinslot)
        => "3.0.0" "cluster" "O(1)" "Counts this node's keys in a slot." "slot";
    "cluster|delslots" -3 [NO_ASYNC_LOADING ADMIN STALE] [ADMIN SLOW DANGEROUS] [] [] Server(cluster::delslots)
        => "3.0.0" "cluster" "O(N) with N slots." "Has this node forget who serves some slots." "slot [slot ...]";
    "cluster|delslotsrange" -4 [NO_ASYNC_LOADING ADMIN STALE] [ADMIN SLOW DANGEROUS] [] [] Server(cluster::delslotsrange)
        => "7.0.0" "cluster" "O(N) with N slots in the ranges." "Has this node forget who serves ranges of slots."
        "<range: start-slot end-slot> [range ...]";
    "cluster|failover" -2 [NO_ASYNC_LOADING ADMIN STALE] [ADMIN SLOW DANGEROUS] [] [] Server(cluster::failover)
        => "3.0.0" "cluster" "O(1)" "Has this replica take the place of its primary." "[options: FORCE | TAKEOVER]";
    "cluster|flushslot" -3 [WRITE ADMIN NO_ASYNC_LOADING ALL_DBS] [KEYSPACE WRITE ADMIN SLOW DANGEROUS] [] [WRITES_ALL_KEYS] Server(cluster::flushslot)
        => "9.0.0" "cluster" "O(N) with N keys in the slot." "Deletes the keys of a slot, in all databases."
        "slot=integer [flush-type: ASYNC | SYNC]";
    "cluster|flushslots" 2 [NO_ASYNC_LOADING ADMIN STALE] [ADMIN SLOW DANGEROUS] [] [] Server(cluster::flushslots)
        => "3.0.0" "cluster" "O(1)" "Takes all slots from this node, which must be empty." "";
    "cluster|forget" 3 [NO_ASYNC_LOADING ADMIN STALE] [ADMIN SLOW DANGEROUS] [] [] Server(cluster::forget)
        => "3.0.0" "cluster" "O(1)" "Strikes a node from this node's list of the cluster." "node-id";
    "cluster|getkeysinslot" 4 [STALE] [SLOW] [] ["nondeterministic_output" READS_SLOT SHOWS READS_ALL_KEYS] Server(cluster::getkeysinslot)
        => "3.0.0" "cluster" "O(N) with N keys asked for." "Lists some of this node's keys in a slot." "slot count";
    "cluster|help" 2 [LOADING STALE] [SLOW] [] [] Server(cluster::help)
        => "5.0.0" "cluster" "O(1)" "Lists the subcommands of CLUSTER." "";
    "cluster|info" 2 [STALE] [SLOW] [] ["nondeterministic_output" SHOWS] Server(cluster::info)
        => "3.0.0" "cluster" "O(1)" "Tells the state of the cluster as this node sees it." "";
    "cluster|keyslot" 3 [STALE] [SLOW] [] [SHOWS] Server(cluster::keyslot)
        => "3.0.0" "cluster" "O(N) with N bytes of key." "Works out the slot of a key." "key=string";
    "cluster|links" 2 [STALE] [SLOW] [] ["nondeterministic_output" SHOWS] Server(cluster::links)
        => "7.0.0" "cluster" "O(N) with N nodes." "Lists the bus connections between this node and its peers." "";
    "cluster|meet" -4 [NO_ASYNC_LOADING ADMIN STALE] [ADMIN SLOW DANGEROUS] [] [] Server(cluster::meet)
        => "3.0.0" "cluster" "O(1)" "Introduces this node to another, and so joins their clusters." "ip port [cluster-bus-port=integer@4.0.0]"
        changed "4.0.0" "Takes the port of the cluster bus, too.";
    "cluster|myshardid" 2 [STALE] [SLOW] [] ["nondeterministic_output"] Server(cluster::myshardid)
        => "7.2.0" "cluster" "O(1)" "Tells the name of this node's shard." "";
    "cluster|myid" 2 [STALE] [SLOW] [] [SHOWS] Server(cluster::myid)
        => "3.0.0" "cluster" "O(1)" "Tells this node's name." "";
    "cluster|nodes" 2 [STALE] [SLOW] [] ["nondeterministic_output" SHOWS] Server(cluster::nodes)
        => "3.0.0" "cluster" "O(N) with N nodes." "Lists the nodes of the cluster as this one sees them." "";
    "cluster|replicas" 3 [ADMIN STALE] [ADMIN SLOW DANGEROUS] [] ["nondeterministic_output"] Server(cluster::replicas)
        => "5.0.0" "cluster" "O(N) with N nodes." "Lists the replicas of a primary." "node-id";
    "cluster|replicate" -3 [NO_ASYNC_LOADING ADMIN STALE] [ADMIN SLOW DANGEROUS] [] [] Server(cluster::replicate)
        => "3.0.0" "cluster" "O(1)" "Makes this node a replica of a primary, or an empty primary." "<args: node-id | <no-one: NO ONE>>";
    "cluster|reset" -2 [ADMIN STALE NOSCRIPT] [ADMIN SLOW DANGEROUS] [] [] Server(cluster::reset)
        => "3.0.0" "cluster" "O(N) with N nodes known; a replica also drops its keys." "Takes this node out of its cluster."
        "[reset-type: HARD | SOFT]";
    "cluster|saveconfig" 2 [NO_ASYNC_LOADING ADMIN STALE] [ADMIN SLOW DANGEROUS] [] [] Server(cluster::saveconfig)
        => "3.0.0" "cluster" "O(1)" "Writes this node's view of the cluster to disk." "";
    "cluster|set-config-epoch" 3 [NO_ASYNC_LOADING ADMIN STALE] [ADMIN SLOW DANGEROUS] [] [] Server(cluster::set_config_epoch)
        => "3.0.0" "cluster" "O(1)" "Gives a new node its first configuration epoch." "config-epoch";
    "cluster|setslot" -4 [NO_ASYNC_LOADING ADMIN STALE] [ADMIN SLOW DANGEROUS] [] [ASSIGNS_SLOT] Server(cluster::setslot)
        => "3.0.0" "cluster" "O(1)" "Says who serves a slot, or between which nodes it moves."
        "slot <subcommand: <importing: IMPORTING node-id> | <migrating: MIGRATING node-id> | <node: NODE node-id> | STABLE> [TIMEOUT timeout=integer]";
    "cluster|shards" 2 [LOADING STALE] [SLOW] [] ["nondeterministic_output" SHOWS] Server(cluster::shards)
        => "7.0.0" "cluster" "O(N) with N nodes." "Lists the shards with their slots and nodes." "";
    "cluster|slaves" 3 [ADMIN STALE] [ADMIN SLOW DANGEROUS] [] ["nondeterministic_output"] Server(cluster::slaves)
        => "3.0.0" "cluster" "O(N) with N nodes." "Lists the replicas of a primary." "node-id"
        deprecated "5.0.0" "`CLUSTER REPLICAS`";
    "cluster|call" -4 [NOSCRIPT NO_MULTI STALE] [SLOW DANGEROUS] [] ["nondeterministic_output"] Server(node_call::in_cluster)
        => "0.1.0" "cluster" "O(1), and that of the command." "Sends another node a command that concerns it, such as INFO."
        "node-id command [arg [arg ...]]";
    "cluster|author" 8 [ADMIN NOSCRIPT NO_MULTI LOADING STALE ALLOW_BUSY ALLOW_SUSPENDED SKIP_SLOWLOG] [ADMIN SLOW DANGEROUS] [] [] Server(node_call::author)
        => "0.2.0" "cluster" "O(1)" "Used between nodes: names the client whose commands are forwarded."
        "id protocol address name user sharing" flag "syscmd";
    "cluster|users" -4 [ADMIN NOSCRIPT NO_MULTI LOADING STALE] [ADMIN SLOW DANGEROUS] [] [FROM_MEMBER] Server(settings::users)
        => "0.2.0" "cluster" "O(N) with N users." "Used between nodes, to exchange the users that commands have set."
        "node-id summary [record]" flag "syscmd";
    "cluster|slot-stats" -4 [STALE] [SLOW] [] ["nondeterministic_output", "request_policy:all_shards"] Server(stats::slot_stats)
        => "8.2.0" "cluster" "O(N) with N slots asked for; O(N) with N keys where they are to be ordered." "Shows how many keys this shard's slots have, and what they use."
        "<filter: slotsrange@[SLOTSRANGE start-slot end-slot] | orderby@[ORDERBY metric=string [LIMIT limit] [order: ASC | DESC]]>";
    "cluster|migrateslots" -4 [NO_ASYNC_LOADING ADMIN STALE NOSCRIPT ALL_DBS] [ADMIN SLOW DANGEROUS] [] [] Server(cluster_moves::migrateslots)
        => "9.0.0" "cluster" "O(N) with N slots in the ranges." "Begins to move slots, with their keys, to other nodes."
        "<migration: SLOTSRANGE <range: start-slot end-slot> [range ...] NODE node-id [auth: AUTH username password]> [migration ...]";
    "cluster|getslotmigrations" 2 [NO_ASYNC_LOADING ADMIN STALE NOSCRIPT] [ADMIN SLOW DANGEROUS] [] ["nondeterministic_output"] Server(cluster_moves::getslotmigrations)
        => "9.0.0" "cluster" "O(N) with N migrations." "Lists the migrations of slots that run, and the last ones that have ended." "";
    "cluster|cancelslotmigrations" 2 [NO_ASYNC_LOADING ADMIN STALE NOSCRIPT ALL_DBS] [ADMIN SLOW DANGEROUS] [] [] Server(cluster_moves::cancelslotmigrations)
        => "9.0.0" "cluster" "O(N) with N migrations." "Stops the migrations of slots that this node has begun." "";
    "cluster|migration" -4 [NO_ASYNC_LOADING ADMIN STALE] [ADMIN SLOW DANGEROUS] [] [CONTROLS_MIGRATION] Server(cluster_moves::migration)
        => "8.4.0" "cluster" "O(N) with N slots in the ranges." "Begins to move slots to this node, or lists or stops migrations."
        "subcommand argument [argument ...]";
    "cluster|drain" -2 [NO_ASYNC_LOADING ADMIN STALE NOSCRIPT ALL_DBS] [ADMIN SLOW DANGEROUS] [] [] Server(cluster_moves::drain)
        => "0.1.0" "cluster" "O(1)" "Has this primary give all its slots to the others." "[CANCEL]";
    "cluster|peer" -4 [NO_ASYNC_LOADING ADMIN STALE NOSCRIPT ALL_DBS] [ADMIN SLOW DANGEROUS] [] [] Server(cluster_moves::peer)
        => "0.1.0" "cluster" "O(N) with N slots." "Used between nodes, for migrations and forwarded commands." "subcommand argument [argument ...]";
    "cluster|syncslots" -3 [NO_ASYNC_LOADING ADMIN STALE] [ADMIN SLOW DANGEROUS] [] [] Server(cluster_moves::syncslots)
        => "9.0.0" "cluster" "O(1)" "Used between nodes of Valkey or Redis. A replica ignores it, and a primary refuses it."
        "subcommand [argument [argument ...]]";
    "cluster|transfer" -3 [WRITE ADMIN NO_ASYNC_LOADING NOSCRIPT ALL_DBS] [WRITE ADMIN SLOW DANGEROUS] [] [TRANSFERS_SLOTS] Server(cluster_moves::transfer)
        => "0.1.0" "cluster" "O(N) with N bytes of keys." "Used between nodes: brings the keys of slots, and hands the slots over."
        "subcommand [argument [argument ...]]";
    "cluster|slots" 2 [LOADING STALE] [SLOW] [] ["nondeterministic_output" SHOWS] Server(cluster::slots)
        => "3.0.0" "cluster" "O(N) with N nodes." "Lists ranges of slots with the nodes that serve them." ""
        deprecated "7.0.0" "`CLUSTER SHARDS`"
        changed "4.0.0" "Shows the IDs of nodes."
        changed "7.0.0" "Shows host names and other addresses of nodes.";
};
