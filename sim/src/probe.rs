//! The parts of a node's internal state that checkers may read, through [`Node`](crate::node::Node). A checker never
//! changes an engine.

pub(crate) use reprise_engine::probe::{
    Backlog, ClusterProbe, DumpedKey, GroupProbe, GroupView, MemberProbe, ReplicaProbe, Standing,
};
