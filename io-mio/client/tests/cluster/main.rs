//! The cluster manager as a program, on clusters of Reprise, Redis and Valkey.

mod create;
mod fix;
mod harness;
mod membership;
mod moves;
mod reports;
mod security;
mod transfer;
