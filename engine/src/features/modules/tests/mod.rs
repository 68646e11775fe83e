//! Tests of search and time series.

pub(crate) mod search;
pub(crate) mod time_series;
