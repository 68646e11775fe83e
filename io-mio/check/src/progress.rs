//! A progress bar on a terminal.

use indicatif::{ProgressBar, ProgressStyle};
use std::io::{self, IsTerminal, Read};

/// Shorter files are read too quickly for a progress bar.
const LONG: u64 = 64 << 20;

/// A reader that shows its progress if the file is long and the output is a terminal.
pub(crate) struct Progress<R> {
    inner: R,
    bar: Option<ProgressBar>,
}

impl<R: Read> Progress<R> {
    /// Reads `inner`, which has `total` bytes.
    pub(crate) fn new(inner: R, total: u64) -> Progress<R> {
        let bar = (total >= LONG && io::stderr().is_terminal()).then(|| {
            let bar = ProgressBar::new(total);
            let style = "{bar:40} {bytes}/{total_bytes} {binary_bytes_per_sec} {eta}";
            bar.with_style(
                ProgressStyle::with_template(style)
                    .unwrap_or_else(|_| ProgressStyle::default_bar()),
            )
        });
        Progress { inner, bar }
    }
}

impl<R: Read> Read for Progress<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.inner.read(buffer)?;
        if let Some(bar) = &self.bar {
            bar.inc(count as u64);
        }
        Ok(count)
    }
}

impl<R> Drop for Progress<R> {
    fn drop(&mut self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }
}
