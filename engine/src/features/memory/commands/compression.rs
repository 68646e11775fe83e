//! The section `compression` of INFO.

use crate::config::Config;
use crate::data::keyspace::Keyspace;
use crate::store::CompressionReport;
use reprise_base::info::{Fields, Value};
use reprise_base::info_fields;

pub(crate) fn info(keyspace: &Keyspace, config: &Config, out: &mut Fields) {
    let CompressionReport {
        totals,
        waiting,
        dictionaries,
        overhead_bytes,
        counts,
        ..
    } = keyspace.store.compression_report();
    let ratio = match totals.compressed_bytes {
        0 => 1.0,
        bytes => totals.original_bytes as f64 / bytes as f64,
    };
    let saved = (totals.original_bytes - totals.compressed_bytes).saturating_sub(overhead_bytes);
    info_fields!(out;
        "compression_enabled": config.value_compression;
        "compressed_values": totals.values;
        "compressed_original_bytes": totals.original_bytes;
        "compressed_bytes": totals.compressed_bytes;
        "compression_ratio": Value::Fixed(ratio, 2);
        "compression_saved_bytes": saved;
        "compression_overhead_bytes": overhead_bytes;
        "compression_pending_values": waiting;
        "compression_dictionaries": dictionaries;
        "total_values_compressed": counts.compressed;
        "total_values_incompressible": counts.incompressible;
        "total_values_expanded": counts.expanded;
        "total_compressed_hits": counts.hits;
        "total_dictionaries_trained": counts.trained;
    );
}
