//! Geospatial positions as scores of a sorted set: 52-bit geohashes as in GEOADD, and the search for positions in an
//! area.
//!
//! ```text
//! cell     each axis halved `step` times: 2 × step bits, y x y x … from the highest bit
//! score    the cell of a position at step 26, as a number below 2^52
//! axes     longitude ±180, latitude ±85.05112878 (the range of Web Mercator maps)
//! ```
//!
//! Members in the same cell are adjacent in the sorted set. An area is searched in the cell around its centre and the
//! eight neighbouring cells, at a step at which these cover it. That gives nine ranges of scores; members outside of
//! the area are skipped.
//!
//! All calculations follow Redis operation by operation, since clients see the rounding. Source: the GEO commands at
//! <https://redis.io/commands/?group=geo>, and the behaviour of Redis 7.0.

mod polygon;

pub use polygon::Polygon;

use super::interleave::{EVEN, gather, spread};
use core::f64::consts::PI;
use smallvec::SmallVec;

/// How often each axis is halved in a score.
const STEP_MAX: u32 = 26;
/// Maximum latitude in degrees.
pub const LATITUDE_MAX: f64 = 85.05112878;
/// Maximum longitude in degrees.
pub const LONGITUDE_MAX: f64 = 180.0;

const LONGITUDES: (f64, f64) = (-LONGITUDE_MAX, LONGITUDE_MAX);
const LATITUDES: (f64, f64) = (-LATITUDE_MAX, LATITUDE_MAX);

/// Quadratic mean radius of the earth in metres.
const EARTH_RADIUS: f64 = 6372797.560856;
/// Half of the equator's length in Web Mercator, in metres.
const MERCATOR_MAX: f64 = 20037726.37;

const ODD: u64 = EVEN << 1;

fn radians(degrees: f64) -> f64 {
    degrees * (PI / 180.0)
}

fn degrees(radians: f64) -> f64 {
    radians / (PI / 180.0)
}

/// A position in degrees.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Position {
    /// Longitude.
    pub longitude: f64,
    /// Latitude.
    pub latitude: f64,
}

/// A cell of the map, from halving each axis `step` times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Cell {
    bits: u64,
    step: u32,
}

/// The minimum and maximum coordinates of a cell.
struct Extent {
    longitude: (f64, f64),
    latitude: (f64, f64),
}

/// Converts a score to an integer exactly as C's cast does on x86-64, even if it is out of range. Such scores cannot
/// come from GEOADD.
fn score_bits(score: f64) -> u64 {
    const HALF: f64 = 9_223_372_036_854_775_808.0;
    let signed = |x: f64| {
        if (-HALF..HALF).contains(&x) {
            x as i64
        } else {
            i64::MIN
        }
    };
    if score < HALF {
        signed(score) as u64
    } else {
        signed(score - HALF) as u64 ^ 1 << 63
    }
}

impl Cell {
    fn of(position: Position, step: u32, longitudes: (f64, f64), latitudes: (f64, f64)) -> Cell {
        let along = |value: f64, (min, max): (f64, f64)| {
            let offset = (value - min) / (max - min);
            (offset * (1u64 << step) as f64) as u32
        };
        let y = along(position.latitude, latitudes);
        let x = along(position.longitude, longitudes);
        Cell {
            bits: spread(y) | spread(x) << 1,
            step,
        }
    }

    fn extent(self) -> Extent {
        let (y, x) = (gather(self.bits), gather(self.bits >> 1));
        let scale = (1u64 << self.step) as f64;
        let along = |n: u32, (min, max): (f64, f64)| {
            let at = |n: u32| min + (f64::from(n) / scale) * (max - min);
            (at(n), at(n.wrapping_add(1)))
        };
        Extent {
            longitude: along(x, LONGITUDES),
            latitude: along(y, LATITUDES),
        }
    }

    /// The neighbouring cell at offset `east` and `north` (−1, 0, 1), wrapping around the map's edges.
    fn neighbour(self, east: i32, north: i32) -> Cell {
        let shift = 64 - self.step * 2;
        let moved = |bits: u64, own: u64, other: u64, by: i32| {
            let ones = other >> shift;
            let bits = match by {
                1 => bits.wrapping_add(ones + 1),
                -1 => (bits | ones).wrapping_sub(ones + 1),
                _ => return bits,
            };
            bits & (own >> shift)
        };
        let x = moved(self.bits & ODD, ODD, EVEN, east);
        let y = moved(self.bits & EVEN, EVEN, ODD, north);
        Cell {
            bits: x | y,
            step: self.step,
        }
    }

    /// The range of scores in the cell: minimum, inclusive, and maximum, exclusive.
    fn scores(self) -> (f64, f64) {
        let align = |bits: u64| (bits << (52 - self.step * 2)) as f64;
        (align(self.bits), align(self.bits.wrapping_add(1)))
    }
}

/// The score of a position, which must be within the map.
pub fn encode(position: Position) -> u64 {
    Cell::of(position, STEP_MAX, LONGITUDES, LATITUDES).bits
}

/// The position for a score: the centre of its cell.
pub fn decode(score: f64) -> Position {
    let cell = Cell {
        bits: score_bits(score),
        step: STEP_MAX,
    };
    let Extent {
        longitude,
        latitude,
    } = cell.extent();
    let centre = |(min, max): (f64, f64), limit: f64| ((min + max) / 2.0).min(limit).max(-limit);
    Position {
        longitude: centre(longitude, LONGITUDE_MAX),
        latitude: centre(latitude, LATITUDE_MAX),
    }
}

/// The standard geohash string (GEOHASH), which uses latitudes of ±90: eleven characters, the last always `0`.
pub fn text(position: Position) -> [u8; 11] {
    const ALPHABET: &[u8; 32] = b"0123456789bcdefghjkmnpqrstuvwxyz";
    let cell = Cell::of(position, STEP_MAX, LONGITUDES, (-90.0, 90.0));
    let mut text = [b'0'; 11];
    for (i, c) in text[..10].iter_mut().enumerate() {
        *c = ALPHABET[(cell.bits >> (52 - (i + 1) * 5) & 31) as usize];
    }
    text
}

fn latitude_distance(a: f64, b: f64) -> f64 {
    EARTH_RADIUS * libm::fabs(radians(b) - radians(a))
}

/// Great-circle distance in metres.
pub fn distance(a: Position, b: Position) -> f64 {
    let (lon_a, lon_b) = (radians(a.longitude), radians(b.longitude));
    let v = libm::sin((lon_b - lon_a) / 2.0);
    if v == 0.0 {
        return latitude_distance(a.latitude, b.latitude);
    }
    let (lat_a, lat_b) = (radians(a.latitude), radians(b.latitude));
    let u = libm::sin((lat_b - lat_a) / 2.0);
    let haversine = u * u + libm::cos(lat_a) * libm::cos(lat_b) * v * v;
    2.0 * EARTH_RADIUS * libm::asin(libm::sqrt(haversine))
}

/// The shape of a search area, in the caller's unit.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Form {
    /// A circle.
    Circle {
        /// The circle's radius.
        radius: f64,
    },
    /// A rectangle around the centre.
    Box {
        /// Extent from east to west.
        width: f64,
        /// Extent from north to south.
        height: f64,
    },
}

/// A search area.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Area {
    /// The centre.
    pub centre: Position,
    /// The shape.
    pub form: Form,
    /// Metres per unit of the shape.
    pub unit: f64,
}

impl Area {
    /// Distance from the centre in metres; `None` if the position is outside of the area.
    pub fn distance(&self, position: Position) -> Option<f64> {
        match self.form {
            Form::Circle { radius } => {
                // No way is shorter than that along a meridian. (The margin is for rounding.)
                let north = latitude_distance(position.latitude, self.centre.latitude);
                if north > radius * self.unit * 1.0001 + 1.0 {
                    return None;
                }
                let away = distance(self.centre, position);
                // As in Redis, the comparison treats NaN as inside.
                let outside = away > radius * self.unit;
                (!outside).then_some(away)
            }
            Form::Box { width, height } => {
                let (width, height) = (width * self.unit, height * self.unit);
                let north = latitude_distance(position.latitude, self.centre.latitude);
                if north > height / 2.0 {
                    return None;
                }
                let same_latitude = Position {
                    latitude: position.latitude,
                    ..self.centre
                };
                if distance(position, same_latitude) > width / 2.0 {
                    return None;
                }
                Some(distance(self.centre, position))
            }
        }
    }

    /// The approximate bounding box of the area.
    fn extent(&self) -> Extent {
        let (width, height) = match self.form {
            Form::Circle { radius } => (radius, radius),
            Form::Box { width, height } => (width / 2.0, height / 2.0),
        };
        let (width, height) = (self.unit * width, self.unit * height);
        let Position {
            longitude,
            latitude,
        } = self.centre;
        let north = degrees(height / EARTH_RADIUS);
        // In degrees, the edge nearer to the pole is longer.
        let widest = if latitude < 0.0 {
            latitude - north
        } else {
            latitude + north
        };
        let east = degrees(width / EARTH_RADIUS / libm::cos(radians(widest)));
        Extent {
            longitude: (longitude - east, longitude + east),
            latitude: (latitude - north, latitude + north),
        }
    }

    /// The score ranges that contain the area's positions: minimum, inclusive, and maximum, exclusive, in search order.
    pub fn ranges(&self) -> SmallVec<(f64, f64), 9> {
        let reach = match self.form {
            Form::Circle { radius } => radius,
            Form::Box { width, height } => {
                libm::sqrt((width / 2.0) * (width / 2.0) + (height / 2.0) * (height / 2.0))
            }
        };
        ranges_around(self.centre, reach * self.unit, &self.extent())
    }
}

/// The number of halvings at which nine cells probably cover everything within `metres` of a place at this latitude.
fn estimated_step(mut metres: f64, latitude: f64) -> u32 {
    if metres == 0.0 {
        return STEP_MAX;
    }
    let mut step = 1i32;
    while metres < MERCATOR_MAX {
        metres *= 2.0;
        step += 1;
    }
    step -= 2;
    // Cells are narrower near the poles.
    if !(-66.0..=66.0).contains(&latitude) {
        step -= 1;
        if !(-80.0..=80.0).contains(&latitude) {
            step -= 1;
        }
    }
    step.clamp(1, STEP_MAX as i32) as u32
}

/// The score ranges of the cells that cover an area, which lies within `metres` of its centre and within `wanted`.
fn ranges_around(centre: Position, metres: f64, wanted: &Extent) -> SmallVec<(f64, f64), 9> {
    let cell_at = |step| Cell::of(centre, step, LONGITUDES, LATITUDES);
    let mut cell = cell_at(estimated_step(metres, centre.latitude));
    let reaches = |east, north| cell.neighbour(east, north).extent();
    let too_small = reaches(0, 1).latitude.1 < wanted.latitude.1
        || reaches(0, -1).latitude.0 > wanted.latitude.0
        || reaches(1, 0).longitude.1 < wanted.longitude.1
        || reaches(-1, 0).longitude.0 > wanted.longitude.0;
    if cell.step > 1 && too_small {
        cell = cell_at(cell.step - 1);
    }
    let here = cell.extent();
    // Whether the centre cell already extends beyond the area on each side, so that the neighbour is not needed.
    let beyond = |east: i32, north: i32| {
        cell.step >= 2
            && ((north < 0 && here.latitude.0 < wanted.latitude.0)
                || (north > 0 && here.latitude.1 > wanted.latitude.1)
                || (east < 0 && here.longitude.0 < wanted.longitude.0)
                || (east > 0 && here.longitude.1 > wanted.longitude.1))
    };
    const ORDER: [(i32, i32); 9] = [
        (0, 0),
        (0, 1),
        (0, -1),
        (1, 0),
        (-1, 0),
        (1, 1),
        (-1, 1),
        (1, -1),
        (-1, -1),
    ];
    let mut ranges = SmallVec::new();
    let mut last = None;
    for (i, (east, north)) in ORDER.into_iter().enumerate() {
        let next = cell.neighbour(east, north);
        // On a coarse map, cells can be their own neighbours. As in Redis, only the previous range is checked for
        // duplicates.
        if beyond(east, north) || last == Some(next) {
            continue;
        }
        ranges.push(next.scores());
        last = (i > 0).then_some(next);
    }
    ranges
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn at(longitude: f64, latitude: f64) -> Position {
        Position {
            longitude,
            latitude,
        }
    }

    /// Values from Redis's documentation and Redis 7.0.15.
    #[test]
    fn positions_and_distances_equal_those_of_redis() {
        let palermo = at(13.361389, 38.115556);
        let catania = at(15.087269, 37.502669);
        assert_eq!(encode(palermo), 3479099956230698);
        assert_eq!(encode(catania), 3479447370796909);
        assert_eq!(&text(decode(3479099956230698.0)), b"sqc8b49rny0");
        assert_eq!(&text(decode(3479447370796909.0)), b"sqdtr74hyu0");
        let away = distance(decode(3479099956230698.0), decode(3479447370796909.0));
        assert!((away - 166274.1516).abs() < 0.0001, "{away}");
    }

    #[test]
    fn any_score_gives_a_position() {
        for score in [
            0.0,
            -1.0,
            -0.5,
            f64::INFINITY,
            f64::NEG_INFINITY,
            1e300,
            -1e300,
            1e19,
            5e18,
        ] {
            let Position {
                longitude,
                latitude,
            } = decode(score);
            assert!((-180.0..=180.0).contains(&longitude), "{score}");
            assert!(
                (-LATITUDE_MAX..=LATITUDE_MAX).contains(&latitude),
                "{score}"
            );
        }
    }

    proptest! {
        #[test]
        fn positions_survive_a_round_trip(longitude in -180.0f64..180.0, latitude in -85.05f64..85.05) {
            let back = decode(encode(at(longitude, latitude)) as f64);
            prop_assert!((back.longitude - longitude).abs() < 1e-5);
            prop_assert!((back.latitude - latitude).abs() < 1e-5);
        }

        /// The ranges contain every position in an area that does not cross the map's edge.
        #[test]
        fn ranges_cover_the_area(
            longitude in -120.0f64..120.0, latitude in -60.0f64..60.0, radius in 1.0f64..1_000_000.0,
            boxed: bool, turn in 0.0f64..6.3, part in 0.0f64..1.0,
        ) {
            let form = if boxed {
                Form::Box { width: radius, height: radius / 3.0 }
            } else {
                Form::Circle { radius }
            };
            let area = Area { centre: at(longitude, latitude), form, unit: 1.0 };
            let reach = degrees(radius * part / EARTH_RADIUS);
            let other = at(longitude + reach * libm::cos(turn), latitude + reach * libm::sin(turn));
            let score = encode(other) as f64;
            if area.distance(decode(score)).is_some() {
                prop_assert!(area.ranges().iter().any(|(min, max)| *min <= score && score < *max));
            }
        }
    }
}
