//! Whom a sentinel without a password of its own may trust.
//!
//! Whoever can change a sentinel can make it send `auth-pass` to any address, and have the replicas follow any server.

use super::Sentinel;
use core::net::IpAddr;

impl Sentinel {
    /// Whether a primary is watched with a password, and this address is none of the servers and sentinels of such a primary.
    /// Those addresses are safe to trust: they come from the file, or from servers that asked for the password.
    pub fn is_stranger(&self, ip: IpAddr) -> bool {
        let mut protected = (self.groups.iter())
            .filter(|(_, group)| !group.auth_pass.is_empty())
            .peekable();
        let is_there = |id| {
            let known = (self.instances.get(&id)).and_then(|i| i.address.ip.parse::<IpAddr>().ok());
            known.is_some_and(|known| known.to_canonical() == ip.to_canonical())
        };
        protected.peek().is_some()
            && !protected
                .flat_map(|(id, _)| self.members(*id))
                .any(is_there)
    }
}
