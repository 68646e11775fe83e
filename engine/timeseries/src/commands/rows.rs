//! The commands: name, arity, flags, ACL categories, keys, tips and handler; then their documentation.

use reprise_keyspace::command_spec::key::{ACCESS, DELETE, INSERT, RO, RW, UPDATE};
use reprise_keyspace::command_spec::{at, numbered, span};
use reprise_keyspace::module::ModuleCommand;
use reprise_keyspace::module_commands;

use super::{add, create, delete, follow, pivot, query, read, rules};

pub(crate) const COMMANDS: &[ModuleCommand] = module_commands! {
    "ts.add" -4 [WRITE DENYOOM] [WRITE "timeseries"] [at(1, RW | INSERT | UPDATE)] [QUICK] add::add
        => "TS.ADD" "1.0.0" "O(R) with R rules." "Adds a sample to a time series, which is created if it is absent."
        "key timestamp value=double [RETENTION retention=integer] [encoding: ENCODING <enc: COMPRESSED | UNCOMPRESSED>] [CHUNK_SIZE size=integer] [duplicate-policy: DUPLICATE_POLICY <policy: BLOCK | FIRST | LAST | MIN | MAX | SUM>] [ignore: IGNORE max-time-diff=integer max-value-diff=double] [on-duplicate: ON_DUPLICATE <override: BLOCK | FIRST | LAST | MIN | MAX | SUM>] [labels: LABELS label value [label value ...]]";
    "ts.alter" -2 [WRITE DENYOOM] [WRITE "timeseries"] [at(1, RW | UPDATE)] [] create::alter
        => "TS.ALTER" "1.0.0" "O(L) with L labels." "Changes the settings or the labels of a time series."
        "key [RETENTION retention=integer] [CHUNK_SIZE size=integer] [duplicate-policy: DUPLICATE_POLICY <policy: BLOCK | FIRST | LAST | MIN | MAX | SUM>] [ignore: IGNORE max-time-diff=integer max-value-diff=double] [labels: LABELS label value [label value ...]]";
    "ts.create" -2 [WRITE DENYOOM] [WRITE FAST "timeseries"] [at(1, RW | INSERT)] [] create::create
        => "TS.CREATE" "1.0.0" "O(L) with L labels." "Creates a time series."
        "key [RETENTION retention=integer] [encoding: ENCODING <enc: COMPRESSED | UNCOMPRESSED>] [CHUNK_SIZE size=integer] [duplicate-policy: DUPLICATE_POLICY <policy: BLOCK | FIRST | LAST | MIN | MAX | SUM>] [ignore: IGNORE max-time-diff=integer max-value-diff=double] [labels: LABELS label value [label value ...]]";
    "ts.createrule" -5 [WRITE FAST] [WRITE "timeseries"] [at(1, RW | ACCESS | UPDATE), at(2, RW | UPDATE)] [] rules::createrule
        => "TS.CREATERULE" "1.0.0" "O(R) with R rules." "Has the samples of a time series aggregated into another one."
        "source destination <aggregation: AGGREGATION aggregator bucket-duration=integer [alignment=integer]>";
    "ts.decrby" -3 [WRITE DENYOOM] [WRITE "timeseries"] [at(1, RW | ACCESS | UPDATE)] [QUICK] add::decrby
        => "TS.DECRBY" "1.0.0" "O(R) with R rules." "Adds a sample whose value is the last one minus a number."
        "key subtrahend=double [TIMESTAMP timestamp] [RETENTION retention=integer] [encoding: ENCODING <enc: COMPRESSED | UNCOMPRESSED>] [CHUNK_SIZE size=integer] [duplicate-policy: DUPLICATE_POLICY <policy: BLOCK | FIRST | LAST | MIN | MAX | SUM>] [ignore: IGNORE max-time-diff=integer max-value-diff=double] [labels: LABELS label value [label value ...]]";
    "ts.del" 4 [WRITE] [WRITE "timeseries"] [at(1, RW | DELETE)] [] delete::del
        => "TS.DEL" "1.6.0" "O(N) with N samples deleted." "Deletes the samples between two times."
        "key from-timestamp to-timestamp";
    "ts.deleterule" 3 [WRITE] [WRITE FAST "timeseries"] [at(1, RW | UPDATE), at(2, RW | UPDATE)] [] rules::deleterule
        => "TS.DELETERULE" "1.0.0" "O(R) with R rules." "Deletes a compaction rule."
        "source destination";
    "ts.get" -2 [READONLY] [READ FAST "timeseries"] [at(1, RO | ACCESS)] [QUICK] read::get
        => "TS.GET" "1.0.0" "O(1)" "Reads the last sample of a time series."
        "key [LATEST]";
    "ts.incrby" -3 [WRITE DENYOOM] [WRITE "timeseries"] [at(1, RW | ACCESS | UPDATE)] [QUICK] add::incrby
        => "TS.INCRBY" "1.0.0" "O(R) with R rules." "Adds a sample whose value is the last one plus a number."
        "key addend=double [TIMESTAMP timestamp] [RETENTION retention=integer] [encoding: ENCODING <enc: COMPRESSED | UNCOMPRESSED>] [CHUNK_SIZE size=integer] [duplicate-policy: DUPLICATE_POLICY <policy: BLOCK | FIRST | LAST | MIN | MAX | SUM>] [ignore: IGNORE max-time-diff=integer max-value-diff=double] [labels: LABELS label value [label value ...]]";
    "ts.info" -2 [READONLY] [READ FAST "timeseries"] [at(1, RO | ACCESS)] [] read::info
        => "TS.INFO" "1.0.0" "O(1)" "Describes a time series."
        "key [DEBUG]";
    "ts.madd" -4 [WRITE DENYOOM] [WRITE "timeseries"] [span(1, -1, 3, RW | INSERT | UPDATE)] [] add::madd
        => "TS.MADD" "1.0.0" "O(N × R) with N samples and R rules." "Adds samples to time series that exist."
        "key timestamp value=double [key timestamp value=double ...]";
    "ts.mget" -3 [READONLY] [READ "timeseries"] [] [QUERY] query::query
        => "TS.MGET" "1.0.0" "O(N) with N matching series." "Reads the last sample of each time series that has some labels."
        "[LATEST] [labels: WITHLABELS | SELECTED_LABELS label [label ...]] FILTER filter [filter ...]";
    "ts.mrange" -4 [READONLY] [READ "timeseries"] [] [QUERY] query::query
        => "TS.MRANGE" "1.0.0" "O(N + M) with N matching series and M samples in the range." "Reads a range of each time series that has some labels."
        "from-timestamp to-timestamp [LATEST] [FILTER_BY_TS timestamp=integer [timestamp=integer ...]] [filter-by-value: FILTER_BY_VALUE min=double max=double] [labels: WITHLABELS | SELECTED_LABELS label [label ...]] [COUNT count] [ALIGN align] [aggregation: AGGREGATION aggregators bucket-duration=integer [BUCKETTIMESTAMP bucket-timestamp] [EMPTY]] FILTER filter [filter ...] [groupby: GROUPBY label REDUCE reducer] [EXCLUDEEMPTY@8.10.0]";
    "ts.mrevrange" -4 [READONLY] [READ "timeseries"] [] [QUERY] query::query
        => "TS.MREVRANGE" "1.4.0" "O(N + M) with N matching series and M samples in the range." "Reads a range of each time series that has some labels, from its end."
        "from-timestamp to-timestamp [LATEST] [FILTER_BY_TS timestamp=integer [timestamp=integer ...]] [filter-by-value: FILTER_BY_VALUE min=double max=double] [labels: WITHLABELS | SELECTED_LABELS label [label ...]] [COUNT count] [ALIGN align] [aggregation: AGGREGATION aggregators bucket-duration=integer [BUCKETTIMESTAMP bucket-timestamp] [EMPTY]] FILTER filter [filter ...] [groupby: GROUPBY label REDUCE reducer] [EXCLUDEEMPTY@8.10.0]";
    "ts.nrange" -5 [READONLY] [READ "timeseries"] [numbered(1, RO | ACCESS)] [] pivot::nrange
        => "TS.NRANGE" "8.10.0" "O(K × M) with K keys and M rows." "Reads a range of several time series, with a row for each time."
        "numkeys key [key ...] from-timestamp to-timestamp [LATEST] [FILTER_BY_TS timestamp=integer [timestamp=integer ...]] [filter-by-value: FILTER_BY_VALUE min=double max=double] [COUNT count] [ALIGN align] [aggregation: AGGREGATION aggregators [aggregators ...] bucket-duration=integer [BUCKETTIMESTAMP bucket-timestamp] [EMPTY]]";
    "ts.nrevrange" -5 [READONLY] [READ "timeseries"] [numbered(1, RO | ACCESS)] [] pivot::nrevrange
        => "TS.NREVRANGE" "8.10.0" "O(K × M) with K keys and M rows." "Reads a range of several time series from its end, with a row for each time."
        "numkeys key [key ...] from-timestamp to-timestamp [LATEST] [FILTER_BY_TS timestamp=integer [timestamp=integer ...]] [filter-by-value: FILTER_BY_VALUE min=double max=double] [COUNT count] [ALIGN align] [aggregation: AGGREGATION aggregators [aggregators ...] bucket-duration=integer [BUCKETTIMESTAMP bucket-timestamp] [EMPTY]]";
    "ts.queryindex" -2 [READONLY] [READ "timeseries"] [] [QUERY] query::query
        => "TS.QUERYINDEX" "1.0.0" "O(N) with N matching series." "Lists the time series that have some labels."
        "filter [filter ...]";
    "ts.querylabels" -2 [READONLY] [READ "timeseries"] [] [QUERY] query::query
        => "TS.QUERYLABELS" "8.10.0" "O(N) with N matching series." "Lists the names of labels, or the values of one."
        "<subtype: LABELS | VALUES label> [FILTER filter [filter ...]]";
    "ts.range" -4 [READONLY] [READ "timeseries"] [at(1, RO | ACCESS)] [] read::range
        => "TS.RANGE" "1.0.0" "O(log N + M) with N samples in all and M in the range." "Reads the samples between two times, or aggregates them."
        "key from-timestamp to-timestamp [LATEST] [FILTER_BY_TS timestamp=integer [timestamp=integer ...]] [filter-by-value: FILTER_BY_VALUE min=double max=double] [COUNT count] [ALIGN align] [aggregation: AGGREGATION aggregators bucket-duration=integer [BUCKETTIMESTAMP bucket-timestamp] [EMPTY]]";
    "ts.read" -3 [READONLY BLOCKING] [READ "timeseries"] [at(1, RO | ACCESS)] [] follow::read
        => "TS.READ" "8.10.0" "O(log N + M) with N samples in all and M replied." "Reads the samples from a time on, and may wait for them."
        "key timestamp [block: BLOCK milliseconds min-count=integer] [MAX_COUNT max-count=integer]";
    "ts.revrange" -4 [READONLY] [READ "timeseries"] [at(1, RO | ACCESS)] [] read::revrange
        => "TS.REVRANGE" "1.4.0" "O(log N + M) with N samples in all and M in the range." "Reads the samples between two times from the last one, or aggregates them."
        "key from-timestamp to-timestamp [LATEST] [FILTER_BY_TS timestamp=integer [timestamp=integer ...]] [filter-by-value: FILTER_BY_VALUE min=double max=double] [COUNT count] [ALIGN align] [aggregation: AGGREGATION aggregators bucket-duration=integer [BUCKETTIMESTAMP bucket-timestamp] [EMPTY]]";
};
