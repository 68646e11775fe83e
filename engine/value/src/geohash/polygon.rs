//! Polygons as search areas (`BYPOLYGON`), of Valkey 9.
//!
//! Edges are straight lines on a map with longitude and latitude as axes. Distances are measured from the polygon's
//! centre, the mean of its vertices on the globe.

use alloc::vec::Vec;
use smallvec::SmallVec;

use super::{Extent, Position, degrees, distance, radians, ranges_around};

/// A polygon with at least three vertices. Parts that an even number of its loops encloses are outside.
#[derive(Clone, Debug, PartialEq)]
pub struct Polygon {
    vertices: Vec<Position>,
    centre: Position,
}

impl Polygon {
    /// Creates a polygon from its vertices in order; `None` if there are fewer than three.
    pub fn new(vertices: Vec<Position>) -> Option<Polygon> {
        let centre = centre(&vertices);
        (vertices.len() >= 3).then_some(Polygon { vertices, centre })
    }

    /// Distance from the centre in metres; `None` if the position is outside of the polygon.
    pub fn distance(&self, position: Position) -> Option<f64> {
        self.contains(position)
            .then(|| distance(self.centre, position))
    }

    /// Counts the edges that a line from the position to the east crosses: an odd number means inside.
    fn contains(
        &self,
        Position {
            longitude,
            latitude,
        }: Position,
    ) -> bool {
        let ends = self.vertices.iter().cycle().skip(1);
        let crossed = self.vertices.iter().zip(ends).filter(|(a, b)| {
            // Each edge includes its lower end, so that a vertex counts once.
            (a.latitude > latitude) != (b.latitude > latitude) && {
                let part = (latitude - a.latitude) / (b.latitude - a.latitude);
                longitude < a.longitude + (b.longitude - a.longitude) * part
            }
        });
        crossed.count() % 2 == 1
    }

    /// The score ranges that contain the polygon's positions: see [`Area::ranges`](super::Area::ranges).
    pub fn ranges(&self) -> SmallVec<(f64, f64), 9> {
        let bounds = |axis: fn(&Position) -> f64| {
            let values = self.vertices.iter().map(axis);
            let (least, most) = (f64::INFINITY, f64::NEG_INFINITY);
            values.fold((least, most), |(min, max), v| (min.min(v), max.max(v)))
        };
        let wanted = Extent {
            longitude: bounds(|p| p.longitude),
            latitude: bounds(|p| p.latitude),
        };
        let reaches = self.vertices.iter().map(|v| distance(self.centre, *v));
        ranges_around(self.centre, reaches.fold(0.0, f64::max), &wanted)
    }
}

/// The mean of positions on the globe.
fn centre(positions: &[Position]) -> Position {
    let (mut x, mut y, mut z) = (0.0, 0.0, 0.0);
    for p in positions {
        let (longitude, latitude) = (radians(p.longitude), radians(p.latitude));
        x += libm::cos(latitude) * libm::cos(longitude);
        y += libm::cos(latitude) * libm::sin(longitude);
        z += libm::sin(latitude);
    }
    Position {
        longitude: degrees(libm::atan2(y, x)),
        latitude: degrees(libm::atan2(z, libm::sqrt(x * x + y * y))),
    }
}

#[cfg(test)]
mod tests {
    use super::super::encode;
    use super::*;
    use proptest::prelude::*;

    fn at(longitude: f64, latitude: f64) -> Position {
        Position {
            longitude,
            latitude,
        }
    }

    #[test]
    fn positions_between_the_arms_of_a_polygon_are_outside() {
        let u = [
            (0., 0.),
            (9., 0.),
            (9., 9.),
            (6., 9.),
            (6., 3.),
            (3., 3.),
            (3., 9.),
            (0., 9.),
        ];
        let u = Polygon::new(u.map(|(x, y)| at(x, y)).to_vec()).unwrap();
        for (x, y, inside) in [
            (1.5, 6., true),
            (7.5, 6., true),
            (4.5, 1.5, true),
            (4.5, 6., false),
            (-1., 1., false),
            (10., 1., false),
            (4.5, 3.1, false),
        ] {
            assert_eq!(u.contains(at(x, y)), inside, "{x} {y}");
        }
        assert_eq!(Polygon::new(alloc::vec![at(1., 1.), at(2., 2.)]), None);
    }

    proptest! {
        #[test]
        fn ranges_cover_the_polygon(
            corners in proptest::collection::vec((-1.0f64..1.0, -1.0f64..1.0), 3..9),
            middle in (-100.0f64..100.0, -60.0f64..60.0), size in 0.01f64..20.0,
            position in (-1.0f64..1.0, -1.0f64..1.0),
        ) {
            let place = |(x, y): (f64, f64)| at(middle.0 + x * size, middle.1 + y * size);
            let polygon = Polygon::new(corners.into_iter().map(place).collect()).unwrap();
            let score = encode(place(position)) as f64;
            if polygon.distance(super::super::decode(score)).is_some() {
                prop_assert!(polygon.ranges().iter().any(|(min, max)| *min <= score && score < *max));
            }
        }
    }
}
