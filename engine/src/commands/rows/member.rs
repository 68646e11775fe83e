//! The commands that only members of a group have.

use alloc::vec::Vec;

use super::GROUPS;
use super::sentinel::{SENTINEL as AT_SENTINEL, SENTINEL_MODE};
use crate::executor::table::Handler::{Container, Server};
use crate::executor::table::{Command, Index, commands};
use crate::features::group::commands::sentinel;

impl Index {
    /// Like [`Index::renamed`], for a member. The commands of other servers keep their numbers, so that one can change to
    /// this index while it runs.
    pub(crate) fn of_member(names: &[(Vec<u8>, Vec<u8>)]) -> Index {
        Index::with_names(&[GROUPS, &[OF_MEMBERS]].concat(), names)
    }
}

static OF_MEMBERS: &[Command] = &commands! {
    "sentinel" -2 [] [SLOW] [] [] Container => SENTINEL
        => [as in SENTINEL_MODE];
};

/// Unlike at a sentinel, questions are neither `@admin` nor `@dangerous`: the users that ask here are those of applications.
/// Questions are answered also while data is loaded or a script runs.
static SENTINEL: &[Command] = &commands! {
    "sentinel|ckquorum" 3 [NOSCRIPT LOADING STALE ALLOW_BUSY ALLOW_SUSPENDED] [SLOW] [] [] Server(sentinel::ckquorum)
        => [as in AT_SENTINEL];
    "sentinel|failover" -3 [ADMIN NOSCRIPT NO_MULTI LOADING STALE] [ADMIN SLOW DANGEROUS] [] [NEEDS_LEADER] Server(sentinel::failover)
        => [as in AT_SENTINEL];
    "sentinel|get-master-addr-by-name" 3 [NOSCRIPT LOADING STALE ALLOW_BUSY ALLOW_SUSPENDED] [SLOW] [] [] Server(sentinel::get_master_addr_by_name)
        => [as in AT_SENTINEL];
    "sentinel|get-primary-addr-by-name" 3 [NOSCRIPT LOADING STALE ALLOW_BUSY ALLOW_SUSPENDED] [SLOW] [] [] Server(sentinel::get_master_addr_by_name)
        => [as in AT_SENTINEL];
    "sentinel|help" 2 [LOADING STALE] [SLOW] [] [] Server(sentinel::help)
        => [as in AT_SENTINEL];
    "sentinel|master" 3 [NOSCRIPT LOADING STALE ALLOW_BUSY ALLOW_SUSPENDED] [SLOW] [] [SHOWS] Server(sentinel::master)
        => [as in AT_SENTINEL];
    "sentinel|masters" 2 [NOSCRIPT LOADING STALE ALLOW_BUSY ALLOW_SUSPENDED] [SLOW] [] [SHOWS] Server(sentinel::masters)
        => [as in AT_SENTINEL];
    "sentinel|myid" 2 [NOSCRIPT LOADING STALE ALLOW_BUSY ALLOW_SUSPENDED] [SLOW] [] [] Server(sentinel::myid)
        => [as in AT_SENTINEL];
    "sentinel|primaries" 2 [NOSCRIPT LOADING STALE ALLOW_BUSY ALLOW_SUSPENDED] [SLOW] [] [SHOWS] Server(sentinel::masters)
        => [as in AT_SENTINEL];
    "sentinel|primary" 3 [NOSCRIPT LOADING STALE ALLOW_BUSY ALLOW_SUSPENDED] [SLOW] [] [SHOWS] Server(sentinel::master)
        => [as in AT_SENTINEL];
    "sentinel|replicas" 3 [NOSCRIPT LOADING STALE ALLOW_BUSY ALLOW_SUSPENDED] [SLOW] [] [SHOWS] Server(sentinel::replicas)
        => [as in AT_SENTINEL];
    "sentinel|sentinels" 3 [NOSCRIPT LOADING STALE ALLOW_BUSY ALLOW_SUSPENDED] [SLOW] [] [SHOWS] Server(sentinel::sentinels)
        => [as in AT_SENTINEL];
    "sentinel|slaves" 3 [NOSCRIPT LOADING STALE ALLOW_BUSY ALLOW_SUSPENDED] [SLOW] [] [SHOWS] Server(sentinel::replicas)
        => [as in AT_SENTINEL];
};

#[cfg(test)]
mod tests {
    use crate::commands::catalogue;
    use crate::config::Config;
    use crate::config::file::Loader;

    #[test]
    fn only_the_file_of_a_member_may_rename_its_commands() {
        let load = |lines: &[&str]| {
            let mut loader = Loader::new(Config::default()).with_commands(catalogue());
            for (index, line) in lines.iter().enumerate() {
                let _ = loader.line(index + 1, line.as_bytes())?;
            }
            loader.finish()
        };
        let line = "rename-command sentinel s";
        let refusal = load(&["port 1", line, "port 2"]).err();
        assert_eq!(refusal.and_then(|it| it.line), Some((2, line.into())));
        assert!(load(&[line, "group a:1"]).is_ok());
        assert!(load(&["group a:1", line]).is_ok());
        assert!(load(&["group a:1", "rename-command nosuch s"]).is_err());
    }
}
