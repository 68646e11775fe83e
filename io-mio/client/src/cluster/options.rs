//! The `--cluster-*` options.

use std::ffi::OsString;
use std::time::Duration;

/// The options of the cluster manager. The names of the fields are those of the options.
#[derive(Debug, Default, clap::Args)]
#[group(skip)]
#[command(next_help_heading = "Cluster manager", about = None, long_about = None)]
pub(crate) struct Options {
    /// Run a command of the cluster manager; `--cluster help` lists them
    #[arg(long = "cluster", value_name = "COMMAND")]
    pub cluster_command: Option<String>,
    /// Accept the plan of create or reshard without a question, as REDISCLI_CLUSTER_YES=1 does; fix still asks
    #[arg(long)]
    pub(super) cluster_yes: bool,
    /// create: how many replicas each primary gets [default: 0]
    #[arg(long, value_name = "N")]
    pub(super) cluster_replicas: Option<u16>,
    /// check, fix: also look for slots that several primaries claim or have keys of
    #[arg(long)]
    pub(super) cluster_search_multiple_owners: bool,
    /// fix: give the slots of primaries that do not answer to others; the keys of these primaries are lost
    #[arg(long, visible_alias = "cluster-fix-with-unreachable-primaries")]
    pub(super) cluster_fix_with_unreachable_masters: bool,
    /// reshard: the IDs of the primaries that give slots, separated by commas, or "all"; import: host:port of the server to read
    #[arg(long, value_name = "SOURCE")]
    pub(super) cluster_from: Option<String>,
    /// reshard: the ID of the primary that gets the slots
    #[arg(long, value_name = "ID")]
    pub(super) cluster_to: Option<String>,
    /// reshard: how many slots to move
    #[arg(long, value_name = "N")]
    pub(super) cluster_slots: Option<u32>,
    /// reshard, rebalance: move slots key by key with MIGRATE, also between nodes of Reprise
    #[arg(long)]
    pub(super) cluster_by_keys: bool,
    /// How long a MIGRATE may wait for the other node, and a backup for slots to stop moving, in milliseconds [default: 60000]
    #[arg(long, value_name = "MS")]
    cluster_timeout: Option<u32>,
    /// How many keys one MIGRATE moves [default: 10]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    cluster_pipeline: Option<u32>,
    /// reshard, rebalance, fix, import: a key that is moved overwrites one with its name at the destination
    #[arg(long)]
    pub(super) cluster_replace: bool,
    /// rebalance: the shares of primaries, by their IDs or the beginnings of these; 0 empties a node [default: 1 each]
    #[arg(long, value_name = "ID=WEIGHT", num_args = 1..)]
    cluster_weight: Vec<String>,
    /// rebalance: also give slots to primaries that have none
    #[arg(long, visible_alias = "cluster-use-empty-primaries")]
    pub(super) cluster_use_empty_masters: bool,
    /// rebalance: move nothing unless a primary is further than this from its share [default: 2]
    #[arg(long, value_name = "PERCENT")]
    cluster_threshold: Option<f32>,
    /// rebalance: print the moves, and do not make them
    #[arg(long)]
    pub(super) cluster_simulate: bool,
    /// add-node: make the new node a replica
    #[arg(long, visible_alias = "cluster-replica")]
    pub(super) cluster_slave: bool,
    /// add-node: the primary of the new replica [default: one with the fewest replicas]
    #[arg(long, value_name = "ID", visible_alias = "cluster-primary-id")]
    pub(super) cluster_master_id: Option<String>,
    /// call: leave out the replicas
    #[arg(long, visible_alias = "cluster-only-primaries")]
    pub(super) cluster_only_masters: bool,
    /// call: leave out the primaries
    #[arg(long)]
    pub(super) cluster_only_replicas: bool,
    /// import: the user on the source
    #[arg(long, value_name = "NAME")]
    pub(super) cluster_from_user: Option<OsString>,
    /// import: the password on the source
    #[arg(long, value_name = "PASSWORD", allow_hyphen_values = true)]
    pub(super) cluster_from_pass: Option<OsString>,
    /// import: ask for the password on the source
    #[arg(long)]
    pub(super) cluster_from_askpass: bool,
    /// import: use the settings of --tls for the source, too
    #[arg(long)]
    pub(super) cluster_from_tls: bool,
    /// import: leave the keys on the source
    #[arg(long)]
    pub(super) cluster_copy: bool,
}

impl Options {
    /// Whether plans are accepted without a question.
    pub(super) fn accepts_plans(&self) -> bool {
        self.cluster_yes || crate::variables::get("CLUSTER_YES").is_some_and(|yes| yes == "1")
    }

    pub(super) fn migrate_timeout(&self) -> Duration {
        Duration::from_millis(self.cluster_timeout.unwrap_or(60_000).into())
    }

    pub(super) fn keys_at_once(&self) -> u32 {
        self.cluster_pipeline.unwrap_or(10)
    }

    pub(super) fn threshold_percent(&self) -> f32 {
        self.cluster_threshold.unwrap_or(2.0)
    }

    /// The names and the weights, as they were written.
    pub(super) fn weights(&self) -> impl Iterator<Item = (&str, &str)> {
        (self.cluster_weight.iter()).filter_map(|word| word.split_once('='))
    }

    /// The parser gives `--cluster-weight` all words up to the next option, also the address in `a=1 b=2 host:port`.
    pub(super) fn arguments_after_weights(&self) -> impl Iterator<Item = OsString> {
        let words = self.cluster_weight.iter();
        words.filter(|word| !word.contains('=')).map(OsString::from)
    }
}
