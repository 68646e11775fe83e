//! D3: data is the same after an orderly restart.

use super::{Invariant, Violation, difference};
use crate::probe::DumpedKey;
use crate::time::Micros;

/// Compares the dumps before and after the restart. Keys that have expired since may be missing, or lack a field.
pub(crate) fn compare(
    node: u16,
    at: Micros,
    unix_ms: u64,
    before: &[DumpedKey],
    after: &[DumpedKey],
) -> Option<Violation> {
    let has_expired = |key: &DumpedKey| key.expires_ms.is_some_and(|expires| expires <= unix_ms);
    let expired = Vec::from_iter(
        before
            .iter()
            .filter(|key| has_expired(key))
            .map(|key| (key.db, &key.key)),
    );
    let alive = |key: &&DumpedKey| !has_expired(key) && !expired.contains(&(key.db, &key.key));
    let [before, after] =
        [before, after].map(|dump| dump.iter().filter(alive).cloned().collect::<Vec<_>>());
    if before == after {
        return None;
    }
    let keys = difference::describe([&before, &after], ["before", "after"]);
    let text = format!("an orderly restart of n{node} changed {keys}");
    Some(Violation::new(Invariant::CleanRestart, at, text))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(name: &str, digest: u8, expires_ms: Option<u64>) -> DumpedKey {
        DumpedKey {
            db: 0,
            key: name.into(),
            digest: [digest; 20],
            expires_ms,
        }
    }

    #[test]
    fn only_expired_keys_may_be_missing() {
        let before = [
            key("a", 1, None),
            key("b", 2, Some(50)),
            key("c", 3, Some(500)),
        ];
        let check = |after: &[DumpedKey]| compare(0, 0, 100, &before, after);
        assert_eq!(check(&before), None);
        assert_eq!(check(&[before[0].clone(), before[2].clone()]), None);
        assert!(check(&[before[0].clone()]).is_some());
        assert!(check(&[key("a", 9, None), before[2].clone()]).is_some());
        assert!(check(&[before[0].clone(), key("c", 3, Some(501))]).is_some());
        assert!(check(&[before[0].clone(), before[2].clone(), key("d", 4, None)]).is_some());
    }
}
