//! `--intrinsic-latency`: how long the system keeps a busy program from running. No server can answer faster than that.

use crate::cli::failure::Result;
use crate::cli::interrupt::Interrupt;
use crate::cli::output::print_line;
use std::hint::black_box;
use std::time::{Duration, Instant};

/// Times a small, constant piece of work again and again, for `duration` or until Ctrl-C.
pub(crate) fn run(duration: Duration) -> Result {
    let interrupt = Interrupt::catch()?;
    let (start, mut runs, mut worst_us) = (Instant::now(), 0_u64, 0);
    while runs == 0 || (start.elapsed() < duration && !interrupt.is_pending()) {
        let before = Instant::now();
        black_box((0..1_000_u64).fold(runs, |sum, step| black_box(sum ^ step)));
        let took_us = before.elapsed().as_micros();
        runs += 1;
        if took_us > worst_us {
            worst_us = took_us;
            print_line(format!("Max latency so far: {worst_us} microseconds."))?;
        }
    }
    let mean_us = start.elapsed().as_secs_f64() * 1e6 / runs as f64;
    let (mean_ns, ratio) = (mean_us * 1e3, worst_us as f64 / mean_us);
    print_line(format!(
        "\n{runs} total runs (avg latency: {mean_us:.4} microseconds / {mean_ns:.2} nanoseconds per run).\n\
         Worst run took {ratio:.0}x longer than the average latency."
    ))
}
