mod disk;
mod durability;
mod elections;
mod failover;
mod faults;
mod handovers;
mod known_failures;
mod large;
mod ledger;
mod membership;
mod peers;
mod seeds;
mod settings;
mod slots;
mod texts;
mod world;

use super::*;
