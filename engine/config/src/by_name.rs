//! A hash table of the directives' names and aliases, which the compiler fills.

use crate::table::{DIRECTIVES, Directive};

const SLOTS: usize = (4 * DIRECTIVES.len()).next_power_of_two();

/// Each name has the first free slot from that of its hash on.
static TABLE: [Option<&Directive>; SLOTS] = {
    let (mut table, mut at) = ([None; SLOTS], 0);
    while at < 2 * DIRECTIVES.len() {
        let directive = &DIRECTIVES[at / 2];
        let name = [directive.name, directive.alias][at % 2];
        if !name.is_empty() {
            let mut slot = first_slot(name.as_bytes());
            while table[slot].is_some() {
                slot = (slot + 1) % SLOTS;
            }
            table[slot] = Some(directive);
        }
        at += 1;
    }
    table
};

/// FNV-1a, in any case.
const fn first_slot(mut name: &[u8]) -> usize {
    let mut hash: u32 = 0x811c_9dc5;
    while let [byte, rest @ ..] = name {
        hash = (hash ^ byte.to_ascii_lowercase() as u32).wrapping_mul(0x0100_0193);
        name = rest;
    }
    hash as usize % SLOTS
}

pub(crate) fn find(name: &[u8]) -> Option<&'static Directive> {
    let is_it = |it: &str| !it.is_empty() && it.as_bytes().eq_ignore_ascii_case(name);
    let mut candidates = (first_slot(name)..).map_while(|slot| TABLE[slot % SLOTS]);
    candidates.find(|directive| is_it(directive.name) || is_it(directive.alias))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_name_and_alias_is_found_in_any_case() {
        for directive in DIRECTIVES {
            for name in [directive.name, directive.alias] {
                let found = find(&name.as_bytes().to_ascii_uppercase()).map(|it| it.name);
                assert_eq!(found, (!name.is_empty()).then_some(directive.name));
            }
        }
        assert!(find(b"maxmemor").is_none());
    }
}
