//! The time-weighted average: the area below the line through the samples, divided by its width.
//!
//! The line goes on to the nearest sample on each side of the bucket, and is cut at the bucket's bounds. Where there is no such
//! sample, it ends with the bucket's own. Samples may come in either order.

use crate::samples::Sample;

/// The state of one bucket.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct TimeWeighted {
    pub area: f64,
    /// The last sample that was added; before the first, the neighbour if [`TimeWeighted::has_neighbour`].
    pub previous: Sample,
    /// The bound at which the samples enter the bucket, and the other one.
    pub near: u64,
    pub far: u64,
    /// Where the line begins and ends.
    pub first_time: u64,
    pub last_time: u64,
    pub has_neighbour: bool,
    pub count: u64,
}

impl TimeWeighted {
    /// Begins a bucket. `neighbour` is the sample that came before it.
    pub(crate) fn begin(&mut self, near: u64, far: u64, neighbour: Option<Sample>) {
        *self = TimeWeighted {
            near,
            far,
            previous: neighbour.unwrap_or_default(),
            has_neighbour: neighbour.is_some(),
            ..TimeWeighted::default()
        };
    }

    pub(crate) fn add(&mut self, sample: Sample) {
        if self.count > 0 {
            self.add_area(self.previous, sample);
        } else if self.has_neighbour {
            self.first_time = self.near;
            self.add_area(on_line(self.previous, sample, self.near), sample);
        } else {
            self.first_time = sample.time;
        }
        (self.previous, self.last_time) = (sample, sample.time);
        self.count = self.count.saturating_add(1);
    }

    /// Ends the bucket with the sample that comes after it.
    pub(crate) fn end(&mut self, neighbour: Sample) {
        self.add_area(on_line(self.previous, neighbour, self.far), self.previous);
        self.last_time = self.far;
    }

    fn add_area(&mut self, one: Sample, other: Sample) {
        self.area += (one.value + other.value) * one.time.abs_diff(other.time) as f64 / 2.0;
    }

    pub(crate) fn result(&self) -> f64 {
        match self.first_time.abs_diff(self.last_time) {
            0 => self.previous.value,
            width => self.area / width as f64,
        }
    }
}

/// The point at a time on the line through two samples.
fn on_line(one: Sample, other: Sample, time: u64) -> Sample {
    let (left, right) = if one.time < other.time {
        (one, other)
    } else {
        (other, one)
    };
    let elapsed = (i128::from(time) - i128::from(left.time)) as f64;
    let rise = elapsed * (right.value - left.value) / (right.time - left.time) as f64;
    Sample {
        time,
        value: left.value + rise,
    }
}

/// The nearest two samples on one side of a time, the nearer first.
pub(crate) type Side = [Option<Sample>; 2];

/// The average from `start` to `end`, where there is no sample. Beyond the series' ends, a sample lasts for half of the
/// distance to its neighbour.
pub(crate) fn between_samples(start: u64, end: u64, before: Side, after: Side) -> f64 {
    match (before, after) {
        ([Some(left), _], [Some(right), _]) => {
            (on_line(left, right, start).value + on_line(left, right, end).value) / 2.0
        }
        (_, [Some(first), Some(second)])
            if first.time.saturating_sub(end) < (second.time - first.time) / 2 =>
        {
            first.value
        }
        ([Some(last), Some(earlier)], _)
            if start.saturating_sub(last.time) < (last.time - earlier.time) / 2 =>
        {
            last.value
        }
        _ => f64::NAN,
    }
}
