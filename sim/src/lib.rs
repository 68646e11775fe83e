//! Reprise's simulator: whole worlds of servers, clients, a network, disks and clocks, drawn from one seed, with
//! faults.
//!
//! The engine is a state machine without I/O, so a world needs no sockets, files, clocks or threads: it calls the
//! engine as the production runtime does. One seed always gives the same run. `docs/internals/simulation.md` explains
//! how to use it.
//!
//! The modules, in reading order:
//!
//! | module | content |
//! |---|---|
//! | [`rng`], [`time`] | one root seed with a stream for each concern; the event queue; clocks that drift, jump and
//! stop |
//! | [`network`] | connections that carry bytes: split anywhere, delayed, throttled, stalled, reset, half-open |
//! | `disk` | a page cache and a platter, and what a crash leaves of their difference |
//! | [`node`], `probe` | a server: the engine, run as the runtime runs it, and the state that checkers may read |
//! | [`workload`], `client`, `operator` | what clients and operators send |
//! | `acl_client` | a user whose ACL rules change while nodes crash |
//! | `script_debug_client` | a client that debugs scripts with `SCRIPT DEBUG YES` |
//! | [`apps`] | a bank, a queue, a cache and other applications, with invariants of their own |
//! | `history`, `model`, [`checkers`] | what clients saw, a model of the commands, and the invariants |
//! | `bus`, `bus_damage` | the packets of the cluster bus, as checkers read them and as faults change them |
//! | [`faults`], [`layout`], [`plan`], [`scenario`] | a whole world as plain data, drawn from a seed |
//! | [`fault_kind`], [`switches`] | the faults and invariants that a run can leave out |
//! | [`resharding`], `varied` | kinds of worlds that build on those |
//! | [`group`], [`aim`] | worlds with a group, and faults that wait for its elections and changes |
//! | `elections` | short worlds that aim at the rules which make a group safe |
//! | `members` | nodes of a cluster that are reset, or change their addresses |
//! | `more_clients`, `tuning` | further clients, settings and orders, for worlds of any kind |
//! | [`blunders`] | any orders to any nodes |
//! | [`world`] | runs a plan: chaos, recovery, audit, restart |
//! | [`story`] | what happened in a run, as events that can be filtered and printed |
//! | `full_load` | a world of its own: one server that gets as many requests as it can take |
//! | [`marks`] | rare events that the tests must reach |
//! | [`planted`] | bugs that the tests must find |
//! | [`fleet`], [`swarm`] | run many worlds: a range of seeds, or all kinds for a time |
//! | [`shrink`], [`scenario_file`] | reduce a failing world, and keep it as a file |
//! | [`toy`] | a small server with optional bugs, which tests the simulator itself |

mod acl_client;
pub mod aim;
pub mod apps;
pub mod blunders;
mod bus;
mod bus_damage;
pub mod checkers;
mod client;
pub(crate) mod disk;
mod elections;
pub mod fault_kind;
pub mod faults;
pub mod fleet;
mod full_load;
mod grammar;
pub mod group;
mod history;
pub mod layout;
pub mod marks;
pub(crate) mod members;
mod model;
mod more_clients;
pub mod network;
pub mod node;
mod operator;
pub mod panics;
mod plain_bus;
pub mod plan;
pub mod planted;
mod probe;
pub mod resharding;
pub mod resp;
pub mod rng;
pub mod scenario;
pub mod scenario_file;
mod script_debug_client;
mod shards;
mod shared;
pub mod shrink;
mod small_set;
pub mod story;
pub mod swarm;
pub mod switches;
pub mod time;
pub mod toy;
mod tuning;
mod varied;
pub mod workload;
pub mod world;
