//! How a connection goes from one pipeline to the next.
//!
//! With a quick command the tool is the limit, and the figures depend on its work for each request. Latency also
//! depends on how requests queue up at the server. So figures are comparable with `redis-benchmark`'s only if the tool
//! makes the same system calls in the same order. These are, for each pipeline, as `strace` shows them:
//!
//! ```text
//! epoll_wait     the socket is writable
//! send           latency begins before this
//! epoll_ctl      DEL, ADD for reading
//! epoll_wait     the socket is readable
//! recv           latency ends before this
//! epoll_ctl      MOD, DEL, ADD for writing
//! ```
//!
//! One `epoll_wait` serves all connections that are ready, to read or to write, in the order in which it reports them.
//!
//! `redis-benchmark` also builds the value of each reply and drops it, which matters for pipelines and long replies.

use super::options::Options;

/// The work that the tool does for a pipeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rhythm {
    /// A pipeline is sent when the poll reports that its socket is writable, and its replies are decoded.
    RedisBenchmark,
    /// One write and one read. All replies that a poll has found are read before the next requests are written;
    /// otherwise the time for writing would count as the latency of the replies that are read later.
    Fast,
}

impl Rhythm {
    /// A fixed rate and a second server have no counterpart to agree with, and gain from a tool that does little.
    pub(crate) fn of(options: &Options) -> Rhythm {
        let load = &options.load;
        match load.fast || load.rate().is_some() || options.comparison.compare.is_some() {
            true => Rhythm::Fast,
            false => Rhythm::RedisBenchmark,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::options::tests::parse;
    use super::*;

    #[test]
    fn closed_loops_on_one_server_follow_redis_benchmark_by_default() {
        for line in ["", "-P 16 --threads 2 -k 0", "--duration 1", "--cluster"] {
            assert_eq!(Rhythm::of(&parse(line)), Rhythm::RedisBenchmark, "{line}");
        }
        for line in ["--fast", "--rate 10", "--compare b:1"] {
            assert_eq!(Rhythm::of(&parse(line)), Rhythm::Fast, "{line}");
        }
    }
}
