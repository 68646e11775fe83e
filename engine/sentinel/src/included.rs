//! The settings of included files, when the main file is written. One that is unchanged stays there alone, so that a
//! password is not copied and the operator's next edit counts. A changed one is written, even if it is the default again.

use super::Periods;
use super::conf::Line;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::ToString;
use alloc::vec::Vec;
use reprise_base::resp::{split_words, word};
use reprise_config::SentinelLine;
use reprise_config::sentinel_lines::Subject;

/// Of all `lines` of a sentinel, those for a main file whose included files have the lines `included`.
pub fn beside_included(lines: Vec<Line>, included: &[SentinelLine]) -> Vec<Line> {
    let mut theirs: BTreeMap<Subject, Option<&Vec<u8>>> = (included.iter())
        .map(|line| (Subject::of(&line.words), line.words.last()))
        .filter(|(subject, _)| !subject.is_group_state())
        .collect();
    let (mut ours, mut groups) = (Vec::new(), BTreeSet::new());
    for mut line in lines {
        let mut words = split_words(&line.value).unwrap_or_default();
        words.insert(0, line.option.into());
        let subject = Subject::of(&words);
        match theirs.remove(&subject) {
            Some(value) if value == words.last() => continue,
            Some(_) => line.forced = true,
            None => {}
        }
        groups.insert(subject.group);
        ours.push(line);
    }
    // What has no line has its default.
    for (subject, value) in theirs {
        if let Some((option, default)) = default_of(&subject)
            && value != Some(&default)
            && (subject.group.is_none() || groups.contains(&subject.group))
        {
            let words = [subject.group, subject.command, Some(default)];
            let words: Vec<_> = words.iter().flatten().map(|text| word(text)).collect();
            ours.push(Line {
                option,
                value: words.join(&b' '),
                forced: true,
            });
        }
    }
    ours
}

/// The option and the default of a setting that has no line while it has its default.
fn default_of(subject: &Subject) -> Option<(&'static str, Vec<u8>)> {
    let periods = Periods::default();
    let number = |n: u64| n.to_string().into_bytes();
    let defaults = [
        ("announce-ip", Vec::new()),
        ("announce-port", number(0)),
        ("auth-pass", Vec::new()),
        ("auth-user", Vec::new()),
        ("client-reconfig-script", Vec::new()),
        (
            "down-after-milliseconds",
            number(periods.default_down_after),
        ),
        ("failover-timeout", number(periods.default_failover_timeout)),
        ("master-reboot-down-after-period", number(0)),
        ("notification-script", Vec::new()),
        ("parallel-syncs", number(1)),
        (
            "rename-command",
            subject.command.clone().unwrap_or_default(),
        ),
        ("sentinel-pass", Vec::new()),
        ("sentinel-user", Vec::new()),
    ];
    (defaults.into_iter()).find(|(option, _)| option.as_bytes() == subject.option)
}
