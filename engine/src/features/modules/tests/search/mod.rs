//! Search in a whole engine.

mod aggregations;
mod catalog;
mod files;
mod hybrid;
mod queries;
mod words;

use super::time_series::{plain, server, talk};
