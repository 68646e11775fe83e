//! ZRANDMEMBER and ZSCAN.

use alloc::vec::Vec;

use super::{begin_members, reply, reply_member, reply_members};
use crate::data::collection::{Reading, read};
use crate::data::context::Data;
use crate::data::draw::Draw;
use crate::data::error::Outcome;
use crate::data::long;
use crate::data::scan::{scan_collection, split_flag};
use crate::resp::Output;
use crate::value::number::write_f64;
use crate::value::zset::ZSet;

/// `ZRANDMEMBER key [count [WITHSCORES]]`. <https://redis.io/commands/zrandmember/>
pub fn zrandmember(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    if args.len() == 2 {
        let Reading { value, out, random } = read::<ZSet>(d, args[1])?;
        match value.and_then(|set| set.random(random.word())) {
            Some((member, _)) => reply(out, member),
            None => out.null(),
        }
        return Ok(());
    }
    let draw = Draw::parse(d, &args[2..], b"withscores")?;
    let (count, scores) = (draw.count, draw.with_values);
    let (units, mut allowance) = (d.read_units(), d.allowance_to_reply());
    let Reading { value, out, random } = read::<ZSet>(d, args[1])?;
    let Some(set) = value else {
        out.array(0);
        return Ok(());
    };
    let lengths = set.iter().map(|(member, _)| member.text().len());
    draw.take_memory(&mut allowance, (set.len(), set.memory_bytes()), lengths)?;
    if let Some(random) = draw.long(units, (set.len(), set.memory_bytes()), random) {
        begin_members(out, draw.replied(set.len()), scores);
        let view = long::view(d, args[1]);
        return long::reply_from_view(d, view, async move |set: &ZSet, out, pace| {
            let _in_use = allowance;
            let all = (set.slice(0..set.len(), count >= set.len()), set.len());
            let nth = (set.as_pack().is_none()).then_some(|n| set.range(n, 1, false).next());
            let write = |out: &mut Output, pair| reply_member(out, pair, scores);
            draw.in_steps(random, all, nth, (out, pace), write).await;
        });
    }
    let mut chosen = Vec::new();
    if draw.repeats {
        let members = set.as_pack().map(|_| set.iter().collect());
        draw.repeat(
            random,
            members,
            |word| set.random(word),
            |pair| chosen.push(pair),
        );
    } else if count >= set.len() {
        // Redis replies them in reverse order.
        reply_members(out, set.slice(0..set.len(), true), scores);
        return Ok(());
    } else {
        set.sample(count, &mut || random.word(), |member, score| {
            chosen.push((member, score))
        });
    }
    reply_members(out, chosen.into_iter(), scores);
    Ok(())
}

/// `ZSCAN key cursor [MATCH pattern] [COUNT count] [NOSCORES]`. <https://redis.io/commands/zscan/>; NOSCORES is
/// Valkey's: <https://valkey.io/commands/zscan/>
pub fn zscan(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (without_scores, options) = split_flag(&args[3..], b"noscores");
    scan_collection(
        d,
        args,
        &options,
        move |set: &ZSet, cursor, count, found| {
            let mut text = Vec::new();
            set.scan(cursor, count, |member, score| {
                let member = member.text();
                if !found.meets(&member) {
                    return;
                }
                found.reply(&member);
                if !without_scores {
                    text.clear();
                    write_f64(&mut text, score);
                    found.reply(&text);
                }
            })
        },
    )
}
