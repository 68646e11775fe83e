//! The fuzz target of aggregations.

use alloc::vec::Vec;

use bytes::Bytes;
use reprise_base::resp::{Output, RawReply};
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::pace::{Pace, at_once};

use super::Aggregation;
use super::hybrid::Hybrid;
use super::part::PartWriter;
use super::pipeline::Pipeline;
use crate::expression::Value;
use crate::query::Request;
use crate::schema::Definition;
use crate::words::Words;

/// The words of an FT.AGGREGATE or FT.HYBRID after the index on the first line; then the values of a shard's part.
pub(crate) fn steps(input: &[u8]) {
    let mut pieces = input.splitn(2, |byte| *byte == b'\n');
    let words = Vec::from_iter(
        pieces
            .next()
            .unwrap_or_default()
            .split(|byte| *byte == b' '),
    );
    let (mut part, pace) = (Output::default(), &mut Pace::new(50));
    part.bulks([pieces.next().unwrap_or_default()]);
    let parts = [bytes_of(part)];
    if let Ok(hybrid) = Hybrid::parse(Request::plain(b""), &mut Words(&words), &definition()) {
        check(async |out| hybrid.merge(&parts, out, pace).await);
    }
    if let Ok(aggregation) = parse(words[0], &words[1..]) {
        let own = at_once(own_part(&aggregation, pace));
        check(async |out| {
            aggregation
                .merge(&[own?, parts[0].clone()], out, pace)
                .await
        });
    }
}

/// The part of a shard with a few rows.
async fn own_part(aggregation: &Aggregation, pace: &mut Pace) -> Result<Bytes, CommandError> {
    let values = [
        Value::Missing,
        Value::Null,
        2.0.into(),
        Value::text(b"a,b"),
        f64::NAN.into(),
        Value::text(b"-3"),
    ];
    let (mut pipeline, mut part, mut out) = (
        Pipeline::of_shard(&aggregation.plan, aggregation.settings),
        PartWriter::default(),
        Output::default(),
    );
    for first in 0..7 {
        let row = values
            .iter()
            .cycle()
            .skip(first)
            .take(aggregation.plan.origins.len());
        pipeline.add(&mut row.cloned().collect(), pace).await?;
    }
    pipeline.write(&mut part, pace).await?;
    part.reply(&mut out);
    Ok(bytes_of(out))
}

/// Unless it fails, it writes exactly one reply.
fn check(write: impl AsyncFnOnce(&mut Output) -> Outcome) {
    let mut out = Output::default();
    if at_once(write(&mut out)).is_ok() {
        let reply = bytes_of(out);
        assert_eq!(RawReply::all_in(&reply).next(), Some(RawReply(&reply)));
    }
}

fn definition() -> Definition {
    let words =
        "i SCHEMA t TAG n NUMERIC s TEXT v VECTOR FLAT 6 TYPE UINT8 DIM 2 DISTANCE_METRIC L2";
    Definition::parse(&Vec::from_iter(words.split(' ').map(str::as_bytes))).expect("it is valid")
}

pub(super) fn parse(query: &[u8], words: &[&[u8]]) -> Result<Aggregation, CommandError> {
    Ok(Aggregation::parse(Request::plain(query), &mut Words(words), &definition())?.0)
}

pub(super) fn bytes_of(mut out: Output) -> Bytes {
    out.take_back(0).into()
}
