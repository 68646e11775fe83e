//! FT.EXPLAIN and FT.EXPLAINCLI: how a query is understood.

use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};

use alloc::vec::Vec;

use super::search::Search;
use crate::catalog;

pub(crate) fn explain(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let text = explanation(d, args)?;
    d.out.bulk(&text);
    Ok(())
}

/// FT.EXPLAINCLI: the explanation of a query, line by line.
pub(crate) fn explain_cli(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let text = explanation(d, args)?;
    let lines = text.split(|byte| *byte == b'\n');
    d.out.array(lines.clone().count());
    lines.for_each(|line| d.out.bulk(line));
    Ok(())
}

fn explanation(d: &mut Data<'_>, args: &[&[u8]]) -> Result<Vec<u8>, CommandError> {
    let definition = catalog::definition(d, args[1])?;
    let query = Search::parse(&args[2..], &definition, d.config)?.into_query();
    query.explain(&definition)
}
