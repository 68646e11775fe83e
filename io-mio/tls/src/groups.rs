//! `tls-groups`: the groups for key exchange, by OpenSSL's names, in the order of preference.

use rustls::NamedGroup;
use rustls::crypto::{CryptoProvider, SupportedKxGroup, aws_lc_rs};

const NAMES: [(&str, NamedGroup); 8] = [
    ("prime256v1 secp256r1 P-256", NamedGroup::secp256r1),
    ("secp384r1 P-384", NamedGroup::secp384r1),
    ("secp521r1 P-521", NamedGroup::secp521r1),
    ("X25519", NamedGroup::X25519),
    ("X25519MLKEM768", NamedGroup::X25519MLKEM768),
    ("SecP256r1MLKEM768", NamedGroup::secp256r1MLKEM768),
    ("MLKEM768", NamedGroup::MLKEM768),
    ("MLKEM1024", NamedGroup::MLKEM1024),
];

/// Gives a provider the groups of a list, unless that is empty. A `?` before a name allows that it is unknown.
///
/// # Errors
/// A message for the log.
pub fn keep_groups(provider: &mut CryptoProvider, list: &str) -> Result<(), String> {
    if list.is_empty() {
        return Ok(());
    }
    let supported = [&provider.kx_groups[..], aws_lc_rs::ALL_KX_GROUPS].concat();
    let mut kept: Vec<&dyn SupportedKxGroup> = Vec::new();
    for entry in list.split([':', '/']) {
        let name = entry.trim_start_matches(['*', '?']);
        let is_named =
            |(names, _): &&(&str, _)| names.split(' ').any(|it| it.eq_ignore_ascii_case(name));
        let wanted = NAMES.iter().find(is_named).map(|(_, group)| *group);
        match supported.iter().find(|group| Some(group.name()) == wanted) {
            Some(group) if kept.iter().all(|it| it.name() != group.name()) => kept.push(*group),
            None if !entry.contains('?') => {
                return Err(format!(
                    "Failed to configure tls-groups: '{name}' is not supported"
                ));
            }
            _ => {}
        }
    }
    if kept.is_empty() {
        return Err("Failed to configure tls-groups: none of them is supported".into());
    }
    provider.kx_groups = kept;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_are_kept_by_name_and_in_order() {
        let kept = |list| {
            let mut provider = crate::provider("", "").unwrap();
            keep_groups(&mut provider, list).ok()?;
            Some(Vec::from_iter(
                provider.kx_groups.iter().map(|it| it.name()),
            ))
        };
        assert!(kept("").unwrap().len() > 3);
        let both = [NamedGroup::secp521r1, NamedGroup::X25519];
        assert_eq!(kept("P-521:?X448/*x25519:secp521r1").unwrap(), both);
        assert_eq!(
            ["X25519:X448", "?X448", "X25519:"].map(kept),
            [None, None, None]
        );
    }
}
