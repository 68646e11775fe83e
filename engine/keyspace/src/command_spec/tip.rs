//! The tips for clients that the engine follows, too, when it forwards a command.

/// The command's keys may be in several shards, each of which gets its own.
pub const MULTI_SHARD: &str = "request_policy:multi_shard";
/// The command goes from shard to shard by its cursor, if it is for all shards.
pub const SPECIAL_ROUTE: &str = "request_policy:special";
/// The replies of shards are added up.
pub const SUM: &str = "response_policy:agg_sum";
/// The replies of shards are the same, unless one fails.
pub const ALL_SUCCEEDED: &str = "response_policy:all_succeeded";
