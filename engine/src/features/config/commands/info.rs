//! `CONFIG INFO`.

use alloc::string::ToString;
use alloc::vec::Vec;

use crate::config::{Directive, Kind};
use crate::data::error::Outcome;
use crate::executor::server_state::Server;
use crate::value::glob::glob_match;

/// `CONFIG INFO pattern [pattern …]`, of Valkey 9.2. <https://valkey.io/commands/config-info/>
pub(crate) fn info(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let mut found = Vec::new();
    for directive in Directive::all() {
        let is_hidden = directive.flags().any(|flag| flag == "hidden");
        let matches = |name: &str, pattern: &[u8]| match is_hidden {
            true => pattern.eq_ignore_ascii_case(name.as_bytes()),
            false => glob_match(pattern, name.as_bytes(), true),
        };
        for (name, other) in [
            (directive.name, directive.alias),
            (directive.alias, directive.name),
        ] {
            if !name.is_empty() && args[2..].iter().any(|pattern| matches(name, pattern)) {
                found.push((name, other, directive));
            }
        }
    }
    found.sort_unstable_by_key(|(name, ..)| *name);
    let out = &mut s.session.out;
    out.array(found.len());
    for (name, other, directive) in found {
        let (kind, values): (_, Option<(_, Vec<_>)>) = match directive.kind(&s.state.config) {
            Kind::Switch => ("bool", None),
            Kind::Number(min, max) => (
                "numeric",
                Some(("range", [min.to_string(), max.to_string()].into())),
            ),
            Kind::Text => ("string", None),
            Kind::Choice(words) => (
                "enum",
                Some(("values", words.into_iter().map(str::to_string).collect())),
            ),
            Kind::Special => ("special", None),
        };
        out.map(3 + usize::from(!other.is_empty()) + usize::from(values.is_some()));
        for word in ["name", name, "type", kind, "flags"] {
            out.bulk(word.as_bytes());
        }
        let alias = (name == directive.alias).then_some("alias");
        out.bulks(Vec::from_iter(directive.flags().chain(alias)));
        if !other.is_empty() {
            out.bulk(b"alias");
            out.bulk(other.as_bytes());
        }
        if let Some((field, values)) = values {
            out.bulk(field.as_bytes());
            out.bulks(values);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::testing::{engine, run};

    #[test]
    fn directives_are_described_in_the_order_of_their_names() {
        let e = &mut engine();
        assert_eq!(
            run(e, "CONFIG INFO slave-read-only PORT appendfs* port nothing"),
            "*3 *8 $4 name $11 appendfsync $4 type $4 enum $5 flags *0 $6 values *3 $8 everysec $6 always $2 no \
             *8 $4 name $4 port $4 type $7 numeric $5 flags *0 $5 range *2 $1 0 $5 65535 \
             *8 $4 name $15 slave-read-only $4 type $4 bool $5 flags *1 $5 alias $5 alias $17 replica-read-only"
        );
        assert!(run(e, "CONFIG INFO requirepass").ends_with("string $5 flags *1 $9 sensitive"));
        assert_eq!(run(e, "CONFIG INFO debug-cont*"), "*0");
        assert!(run(e, "CONFIG INFO debug-context").ends_with("hidden"));
    }
}
