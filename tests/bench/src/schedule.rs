//! Measures servers alternately, so that other work on the machine affects all of them.

use crate::Result;
use crate::machine::Setup;
use crate::report::median;
use crate::server::Spec;

/// Measures each server `--runs` times, alternately. Returns the medians for each server. If a server fails, the error
/// is printed and its result is `None`.
pub fn medians<const N: usize>(
    setup: &Setup,
    mut measure: impl FnMut(&Spec) -> Result<[f64; N]>,
) -> Result<Vec<Option<[f64; N]>>> {
    let mut samples: Vec<Option<Vec<[f64; N]>>> = vec![Some(Vec::new()); setup.servers.len()];
    for _ in 0..setup.runs {
        for (spec, of_server) in setup.servers.iter().zip(&mut samples) {
            let Some(taken) = of_server else { continue };
            match measure(spec) {
                Ok(sample) => taken.push(sample),
                Err(error) => {
                    eprintln!("{}: {error}", spec.name);
                    *of_server = None;
                }
            }
        }
    }
    if samples.iter().all(Option::is_none) {
        return Err("no server could be measured".into());
    }
    let middle = |taken: Vec<[f64; N]>| {
        std::array::from_fn(|at| {
            let values: Vec<f64> = taken.iter().map(|sample| sample[at]).collect();
            median(&values).unwrap_or(f64::NAN)
        })
    };
    Ok(samples.into_iter().map(|taken| taken.map(middle)).collect())
}

/// The figure at this index of each server's [`medians`], unless it is missing.
pub fn column<const N: usize>(found: &[Option<[f64; N]>], at: usize) -> Vec<Option<f64>> {
    let value = |figures: &Option<[f64; N]>| {
        figures
            .map(|figures| figures[at])
            .filter(|value| !value.is_nan())
    };
    found.iter().map(value).collect()
}
