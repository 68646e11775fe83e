//! FT.INFO. In a cluster, a shard's part is an array of bulk strings:
//!
//! ```text
//! figures  reason of the last failure  its key  word …     the words are those of the definition
//! figures  a u64 LE for each; then in RESP, for each field with failures: its number, their count, the last reason and key
//! ```

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::string::ToString;
use alloc::vec::Vec;

use bytes::Bytes;
use reprise_base::resp::{Output, RawReply, write_command};
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::pace::Pace;
use reprise_keyspace::module::query::{self, Reply, Scope};

use crate::catalog::{self, Entry, unknown_index};
use crate::query::View;
use crate::saved;
use crate::schema::{Definition, Field, FieldKind, KeyType};
use crate::vector::InfoValue;

/// All of an index, as a share.
const WHOLE: u64 = 1 << 32;

/// What shards add up.
#[derive(Clone, Copy)]
enum Figure {
    Parts,
    Documents,
    Numbers,
    Terms,
    Records,
    Failures,
    Unscanned,
    Unlinked,
    Uses,
    Bytes,
    PostingBytes,
    TagBytes,
    VectorBytes,
    DocumentBytes,
    /// Shards on which its build waits for memory.
    Stalled,
    /// Shards that have had a query in each dialect.
    Dialect1,
    Dialect2,
    Dialect3,
    Dialect4,
}

const FIGURES: usize = Figure::Dialect4 as usize + 1;

const DIALECTS: [Figure; 4] = [
    Figure::Dialect1,
    Figure::Dialect2,
    Figure::Dialect3,
    Figure::Dialect4,
];

#[derive(Default)]
struct Report {
    figures: [u64; FIGURES],
    /// The reason and the key; empty if there is none.
    last_failure: [Vec<u8>; 2],
    /// By the number of a field: its failures, and the same.
    of_fields: BTreeMap<usize, (u64, [Vec<u8>; 2])>,
}

/// `FT.INFO index`. <https://redis.io/commands/ft.info/>
pub(crate) fn info(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let scope = Scope::take(d);
    let entry = catalog::of(d).and_then(|catalog| catalog.find(args[1]));
    let entry = entry.ok_or_else(|| unknown_index(args[1]))?;
    let (mut report, cursors) = (Report::of(entry), Cursors::of(d, &entry.name));
    report.figures[Figure::Stalled as usize] = catalog::is_stalled(d, entry).into();
    let view = View::new(entry.index.clone(), scope, d.due_before());
    let write = async move |_: &_, out: &mut Output, pace: &mut Pace| {
        report.figures[Figure::Documents as usize] = count(&view, pace).await;
        match view.scope.is_part {
            true => report.write_part(view.index.definition(), out),
            false => report.write(view.index.definition(), cursors, &view.scope, out),
        }
        view.end(pace).await;
        Ok(())
    };
    query::reply(d, |_| false, write)
}

/// The number of documents that a query could find.
async fn count(view: &View, pace: &mut Pace) -> u64 {
    if view.shows_all() {
        return view.index.len() as u64;
    }
    let mut count = 0;
    for page in view.index.documents.pages() {
        let mut units = 1;
        for (id, _) in page {
            (count, units) = (count + u64::from(view.shows(id)), units + 3);
        }
        pace.spend(units).await;
    }
    count
}

/// See [`query::Merge`].
pub(crate) fn merge(
    d: &mut Data<'_>,
    args: &[&[u8]],
    parts: Vec<Bytes>,
    mut out: Output,
    _: Pace,
) -> Reply {
    const INVALID: CommandError = CommandError::fixed("ERR A node's reply is not valid");
    let name = catalog::of(d).and_then(|it| Some(&it.find(args[1])?.name[..]));
    let cursors = Cursors::of(d, name.unwrap_or(args[1]));
    let scope = Scope::take(d);
    Box::pin(async move {
        let (mut report, mut definition) = (Report::default(), Vec::new());
        for part in &parts {
            definition = report.add_part(part).ok_or(INVALID)?;
        }
        report.write(&Definition::parse(&definition)?, cursors, &scope, &mut out);
        Ok(out)
    })
}

/// Cursors stay on the node that a client has asked.
#[derive(Clone, Copy)]
struct Cursors {
    all: usize,
    limit: u64,
    of_index: usize,
}

impl Cursors {
    fn of(d: &Data<'_>, index: &[u8]) -> Cursors {
        let cursors = catalog::of(d).map(|catalog| &catalog.cursors);
        Cursors {
            all: cursors.map_or(0, |it| it.len()),
            limit: d.config.search_index_cursor_limit,
            of_index: cursors.map_or(0, |it| it.of_index(index)),
        }
    }
}

/// Writes the pairs of a map, and counts them.
struct Pairs {
    out: Output,
    len: usize,
}

impl Pairs {
    /// Writes a map with the pairs that `write` adds.
    fn map(out: &mut Output, write: impl FnOnce(&mut Pairs)) {
        let pairs = Pairs::collect(out, write);
        out.map(pairs.len);
        out.append(pairs.out);
    }

    fn collect(like: &Output, write: impl FnOnce(&mut Pairs)) -> Pairs {
        let (out, len) = (like.blank(), 0);
        let mut pairs = Pairs { out, len };
        write(&mut pairs);
        pairs
    }

    /// Begins a pair, whose value has to follow.
    fn key(&mut self, name: &str) -> &mut Output {
        self.len += 1;
        self.out.simple(name);
        &mut self.out
    }
}

fn write_flags(out: &mut Output, flags: &[(bool, &str)]) {
    (flags.iter().filter(|it| it.0)).for_each(|(_, word)| out.simple(word));
}

fn count_flags(flags: &[(bool, &str)]) -> usize {
    flags.iter().filter(|it| it.0).count()
}

impl Report {
    fn of(entry: &Entry) -> Report {
        let (index, mut report) = (&entry.index, Report::default());
        let it = index.statistics();
        let unscanned = ((1.0 - entry.progress()) * WHOLE as f64) as usize;
        for (figure, value) in [
            (Figure::Parts, 1),
            (Figure::Numbers, index.documents.end()),
            (Figure::Terms, it.terms),
            (Figure::Records, it.records),
            (Figure::Failures, index.failures().count as usize),
            (Figure::Unscanned, unscanned),
            (Figure::Unlinked, entry.unlinked()),
            (Figure::Uses, entry.uses.get() as usize),
            (Figure::Bytes, entry.accounted()),
            (
                Figure::PostingBytes,
                it.text_bytes + it.tag_bytes + it.number_bytes,
            ),
            (Figure::TagBytes, it.tag_bytes),
            (Figure::VectorBytes, it.vector_bytes),
            (Figure::DocumentBytes, it.document_bytes),
        ] {
            report.figures[figure as usize] = value as u64;
        }
        for (figure, is_used) in DIALECTS.into_iter().zip(&entry.dialects) {
            report.figures[figure as usize] = is_used.get().into();
        }
        for (field, failures) in &index.failures().of_fields {
            let (reason, key) = failures.last.clone().unwrap_or_default();
            report
                .of_fields
                .insert(*field, (failures.count, [reason.into(), key]));
        }
        let last = index.failures().last.clone();
        let of_graph = |why| {
            (
                alloc::format!("A saved graph was built again: {why}"),
                Vec::new(),
            )
        };
        if let Some((reason, key)) = last.or(entry.graph_error.map(of_graph)) {
            report.last_failure = [reason.into(), key];
        }
        report
    }

    fn write_part(&self, definition: &Definition, out: &mut Output) {
        let (mut figures, words) = (
            self.figures.map(u64::to_le_bytes).concat(),
            definition.words(),
        );
        for (field, (count, [reason, key])) in &self.of_fields {
            let (field, count) = (field.to_string(), count.to_string());
            write_command(
                &mut figures,
                &[field.as_bytes(), count.as_bytes(), reason, key],
            );
        }
        out.array(3 + words.len());
        out.bulk(&figures);
        (self.last_failure.iter().chain(&words)).for_each(|word| out.bulk(word));
    }

    /// Returns the words of its definition.
    fn add_part<'a>(&mut self, part: &'a [u8]) -> Option<Vec<&'a [u8]>> {
        let words = RawReply(part).array()?.into_iter().map(RawReply::bulk);
        let [figures, reason, key, definition @ ..] = &words.collect::<Option<Vec<_>>>()?[..]
        else {
            return None;
        };
        for (sum, figure) in self.figures.iter_mut().zip(figures.as_chunks().0) {
            *sum = sum.saturating_add(u64::from_le_bytes(*figure));
        }
        for words in saved::split(
            figures
                .get(FIGURES * size_of::<u64>()..)
                .unwrap_or_default(),
        )? {
            let [field, count, reason, key] = words[..] else {
                return None;
            };
            let (sum, last) = self.of_fields.entry(saved::number(field)?).or_default();
            *sum = sum.saturating_add(saved::number(count)? as u64);
            *last = [reason, key].map(Vec::from);
        }
        if !reason.is_empty() {
            self.last_failure = [reason.to_vec(), key.to_vec()];
        }
        Some(definition.to_vec())
    }

    fn write(&self, definition: &Definition, cursors: Cursors, scope: &Scope, out: &mut Output) {
        Pairs::map(out, |pairs| {
            pairs.key("index_name").bulk(&definition.name);
            write_options(pairs.key("index_options"), definition);
            let out = pairs.key("index_definition");
            let rule = Pairs::collect(out, |it| write_rule(it, definition));
            // Its history of a chat asks for RESP3, and fails on a map here.
            match memchr::memmem::find(&scope.library, b"langchain-redis") {
                Some(_) => out.array(2 * rule.len),
                None => out.map(rule.len),
            }
            out.append(rule.out);
            let out = pairs.key("attributes");
            out.array(definition.fields.len());
            (definition.fields.iter())
                .for_each(|field| write_attribute(out, field, definition.key_type));
            self.write_figures(pairs);
            // There is no garbage to collect.
            Pairs::map(pairs.key("gc_stats"), |it| {
                let names = "bytes_collected total_ms_run total_cycles average_cycle_time_ms last_run_time_ms \
                    gc_numeric_trees_missed gc_blocks_denied";
                names.split(' ').for_each(|name| it.key(name).double(0.0));
            });
            Pairs::map(pairs.key("cursor_stats"), |it| {
                it.key("global_idle").int(cursors.all as i64);
                it.key("global_total").int(cursors.all as i64);
                it.key("index_capacity").int(cursors.limit as i64);
                it.key("index_total").int(cursors.of_index as i64);
            });
            if let Some(words) = definition.stop_words.own() {
                let out = pairs.key("stopwords_list");
                out.array(words.len());
                words.iter().for_each(|word| out.bulk(word));
            }
            Pairs::map(pairs.key("dialect_stats"), |it| {
                for (number, figure) in (1..).zip(DIALECTS) {
                    (it.key(&alloc::format!("dialect_{number}"))).int(self.get(figure).min(1));
                }
            });
            Pairs::map(pairs.key("Index Errors"), |it| {
                write_failures(
                    it,
                    self.figures[Figure::Failures as usize],
                    &self.last_failure,
                );
                it.key("background indexing status")
                    .simple(match self.get(Figure::Stalled) {
                        0 => "OK",
                        _ => "OOM failure",
                    });
            });
            self.write_field_statistics(pairs.key("field statistics"), definition);
        });
    }

    fn write_field_statistics(&self, out: &mut Output, definition: &Definition) {
        let none = Default::default();
        out.array(definition.fields.len());
        for (at, field) in definition.fields.iter().enumerate() {
            let (count, last) = self.of_fields.get(&at).unwrap_or(&none);
            Pairs::map(out, |pairs| {
                pairs.key("identifier").bulk(&field.locator.text);
                pairs.key("attribute").bulk(&field.name);
                Pairs::map(pairs.key("Index Errors"), |it| {
                    write_failures(it, *count, last)
                });
            });
        }
    }

    fn get(&self, figure: Figure) -> i64 {
        self.figures[figure as usize] as i64
    }

    fn write_figures(&self, pairs: &mut Pairs) {
        let ratio = |a, b| self.get(a) as f64 / self.get(b).max(1) as f64;
        let megabytes = |figure| self.get(figure) as f64 / f64::from(1 << 20);
        for (name, figure) in [
            ("num_docs", Figure::Documents),
            ("max_doc_id", Figure::Numbers),
            ("num_terms", Figure::Terms),
            ("num_records", Figure::Records),
        ] {
            pairs.key(name).int(self.get(figure));
        }
        // The zeros are for clients that expect these names: such parts do not exist, or are counted with the documents.
        for (name, value) in [
            ("inverted_sz_mb", megabytes(Figure::PostingBytes)),
            ("vector_index_sz_mb", megabytes(Figure::VectorBytes)),
            ("total_inverted_index_blocks", 0.0),
            ("offset_vectors_sz_mb", 0.0),
            ("doc_table_size_mb", megabytes(Figure::DocumentBytes)),
            ("sortable_values_size_mb", 0.0),
            ("key_table_size_mb", 0.0),
            ("tag_overhead_sz_mb", megabytes(Figure::TagBytes)),
            ("text_overhead_sz_mb", 0.0),
            ("total_index_memory_sz_mb", megabytes(Figure::Bytes)),
            ("geoshapes_sz_mb", 0.0),
            (
                "records_per_doc_avg",
                ratio(Figure::Records, Figure::Documents),
            ),
            (
                "bytes_per_record_avg",
                ratio(Figure::PostingBytes, Figure::Records),
            ),
            ("offsets_per_term_avg", 0.0),
            ("offset_bits_per_record_avg", 0.0),
            ("total_indexing_time", 0.0),
        ] {
            pairs.key(name).double(value);
        }
        let unscanned = ratio(Figure::Unscanned, Figure::Parts) / WHOLE as f64;
        (pairs.key("hash_indexing_failures")).int(self.get(Figure::Failures));
        pairs.key("indexing").int((unscanned > 0.0).into());
        pairs.key("percent_indexed").double(1.0 - unscanned);
        pairs
            .key("unlinked_vectors")
            .int(self.get(Figure::Unlinked));
        (pairs.key("number_of_uses")).int(ratio(Figure::Uses, Figure::Parts) as i64);
        pairs.key("cleaning").int(0);
    }
}

fn write_failures(pairs: &mut Pairs, count: u64, last: &[Vec<u8>; 2]) {
    pairs.key("indexing failures").int(count as i64);
    for (name, text) in ["last indexing error", "last indexing error key"]
        .into_iter()
        .zip(last)
    {
        pairs
            .key(name)
            .bulk(if text.is_empty() { b"N/A" } else { text });
    }
}

fn write_options(out: &mut Output, it: &Definition) {
    let options = [
        (it.no_frequencies, "NOFREQS"),
        (it.no_field_flags, "NOFIELDS"),
        (it.no_offsets, "NOOFFSETS"),
        (it.no_highlights || it.no_offsets, "NOHL"),
        (it.max_text_fields, "MAXTEXTFIELDS"),
    ];
    out.array(count_flags(&options));
    write_flags(out, &options);
}

fn write_rule(pairs: &mut Pairs, it: &Definition) {
    pairs.key("key_type").simple(it.key_type.name());
    let out = pairs.key("prefixes");
    out.array(it.prefixes.len());
    it.prefixes.iter().for_each(|prefix| out.bulk(prefix));
    if let Some(filter) = &it.filter {
        pairs.key("filter").bulk(filter);
    }
    if it.language != Default::default() {
        pairs.key("default_language").simple(it.language.name());
    }
    pairs.key("default_score").double(it.score);
    for (name, locator) in [
        ("language_field", &it.language_field),
        ("score_field", &it.score_field),
        ("payload_field", &it.payload_field),
    ] {
        if let Some(locator) = locator {
            pairs.key(name).bulk(&locator.text);
        }
    }
    pairs.key("indexes_all").simple("false");
}

/// Libraries read these by their positions.
fn write_attribute(out: &mut Output, field: &Field, key_type: KeyType) {
    let kind = &field.kind;
    let mut pairs = Pairs::collect(out, |pairs| {
        pairs.key("identifier").bulk(&field.locator.text);
        pairs.key("attribute").bulk(&field.name);
        pairs.key("type").simple(kind.name());
        match kind {
            FieldKind::Text { weight, .. } => pairs.key("WEIGHT").double(*weight),
            FieldKind::Tag { separator, .. } => pairs.key("SEPARATOR").bulk(separator.as_slice()),
            FieldKind::Numeric | FieldKind::Geo => {}
            FieldKind::Shape(surface) => pairs.key("coord_system").simple(surface.name()),
            FieldKind::Vector(options) => {
                for (name, value) in options.info() {
                    match value {
                        InfoValue::Text(text) => pairs.key(name).simple(text),
                        InfoValue::Integer(number) => pairs.key(name).int(number as i64),
                    }
                }
            }
        }
    });
    let is_case_sensitive = matches!(
        kind,
        FieldKind::Tag {
            is_case_sensitive: true,
            ..
        }
    );
    let is_unstemmed = matches!(
        kind,
        FieldKind::Text {
            is_stemmed: false,
            ..
        }
    );
    let is_raw = field.is_unnormalized
        || *kind == FieldKind::Numeric
        || is_case_sensitive
        || key_type == KeyType::Json;
    let flags = [
        (is_case_sensitive, "CASESENSITIVE"),
        (field.is_sortable, "SORTABLE"),
        (field.is_sortable && is_raw, "UNF"),
        (is_unstemmed, "NOSTEM"),
        (!field.is_indexed, "NOINDEX"),
        (field.has_suffix_trie, "WITHSUFFIXTRIE"),
        (field.indexes_empty, "INDEXEMPTY"),
        (field.indexes_missing, "INDEXMISSING"),
    ];
    if out.resp3 {
        pairs.key("flags").array(count_flags(&flags));
        out.map(pairs.len);
    } else {
        out.array(2 * pairs.len + count_flags(&flags));
    }
    out.append(pairs.out);
    write_flags(out, &flags);
}
