//! The points and polygons of GEOSHAPE fields, on a plane or on a sphere.
//!
//! A point is a ray from the origin: through (x, y, 1) for the plane, and of length 1 for the sphere. An edge is then a part
//! of a plane through the origin in both, and one exact test says on which side of it a point is.

mod relate;
#[cfg(test)]
mod tests;
mod wkt;

use alloc::boxed::Box;
use alloc::vec::Vec;

use reprise_value::size_class::size_class;
use robust::{Coord3D, orient3d};

pub(crate) use relate::Relation;

/// Products of three coordinates must stay finite.
const COORDINATE_MAX: f64 = 1e100;

/// What the coordinates of a field mean.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Surface {
    Flat,
    /// Longitudes and latitudes; edges are the shortest ways.
    Spherical,
}

impl Surface {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Surface::Flat => "FLAT",
            Surface::Spherical => "SPHERICAL",
        }
    }

    fn point(self, [x, y]: [f64; 2]) -> Result<Point, &'static str> {
        let ray = match self {
            Surface::Flat if x.abs() <= COORDINATE_MAX && y.abs() <= COORDINATE_MAX => [x, y, 1.0],
            Surface::Spherical if x.abs() <= 180.0 && y.abs() <= 90.0 => {
                let ((sin, cos), (up, out)) =
                    (libm::sincos(x.to_radians()), libm::sincos(y.to_radians()));
                [out * cos, out * sin, up]
            }
            _ => return Err("a coordinate is out of range"),
        };
        Ok(Point { x, ray })
    }

    /// How far `to` is to the east of `from`, on the shorter way.
    fn eastward(self, from: Point, to: Point) -> f64 {
        match to.x - from.x {
            far if self == Surface::Spherical && far.abs() > 180.0 => {
                far - libm::copysign(360.0, far)
            }
            near => near,
        }
    }

    fn middle(self, a: Point, b: Point) -> Point {
        let ray = [0, 1, 2].map(|at| (a.ray[at] + b.ray[at]) / 2.0);
        let (x, length) = match self {
            Surface::Flat => (ray[0], 1.0),
            Surface::Spherical => (
                libm::atan2(ray[1], ray[0]).to_degrees(),
                libm::sqrt(dot(ray, ray)),
            ),
        };
        Point {
            x,
            ray: ray.map(|it| it / length),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
struct Point {
    /// The first coordinate as it was written.
    x: f64,
    ray: [f64; 3],
}

impl Point {
    fn minus(self, other: Point) -> [f64; 3] {
        [0, 1, 2].map(|at| self.ray[at] - other.ray[at])
    }
}

fn dot(a: [f64; 3], b: [f64; 3]) -> f64 {
    a[0] * b[0] + a[1] * b[1] + a[2] * b[2]
}

/// Positive if `c` is to the left of the way from `a` to `b`, and 0 if it is in line. On a plane, twice the area between them.
fn turn(a: Point, b: Point, c: Point) -> f64 {
    // The rays of a meridian are rounded, and so not quite in one plane.
    if a.x == b.x && b.x == c.x {
        return 0.0;
    }
    let [a, b, c, origin] = [a.ray, b.ray, c.ray, [0.0; 3]].map(|[x, y, z]| Coord3D { x, y, z });
    orient3d(a, b, c, origin)
}

/// A point, or a polygon that may have holes.
#[derive(Debug, PartialEq)]
pub(crate) struct Shape {
    surface: Surface,
    /// Each ends with its first point, and has the inside to its left. A point is a ring without edges.
    rings: Box<[Box<[Point]>]>,
    /// For x and y, a range that has the whole shape.
    bounds: [(f64, f64); 2],
}

impl Shape {
    /// From well-known text. That edges do not cross each other is not checked.
    ///
    /// # Errors
    /// Why it is no shape.
    pub(crate) fn parse(text: &[u8], surface: Surface) -> Result<Shape, &'static str> {
        let rings: Box<[_]> = match wkt::parse(text).ok_or("it is no POINT or POLYGON")? {
            wkt::Text::Point(point) => [[surface.point(point)?].into()].into(),
            wkt::Text::Polygon(rings) => (rings.into_iter().enumerate())
                .map(|(at, points)| ring(points, surface, at > 0))
                .collect::<Result<_, _>>()?,
        };
        let range = |of: fn(&Point) -> f64| {
            let widen = |(min, max): (f64, f64), it: f64| (min.min(it), max.max(it));
            (rings.iter().flatten().map(of)).fold((f64::INFINITY, f64::NEG_INFINITY), widen)
        };
        const ANY: (f64, f64) = (f64::NEG_INFINITY, f64::INFINITY);
        // On a sphere, edges bulge towards the poles, and may cross the date line.
        let bounds = match (surface, range(|it| it.x)) {
            (Surface::Flat, x) => [x, range(|it| it.ray[1])],
            (_, (west, east)) if east - west < 180.0 => [(west, east), ANY],
            _ => [ANY; 2],
        };
        Ok(Shape {
            surface,
            rings,
            bounds,
        })
    }

    pub(crate) fn memory(&self) -> usize {
        let rings = self.rings.iter().map(|it| size_class(size_of_val(&**it)));
        size_class(16 + size_of::<Shape>()) + size_of_val(&*self.rings) + rings.sum::<usize>()
    }

    fn edges(&self) -> impl Iterator<Item = [Point; 2]> {
        self.rings
            .iter()
            .flat_map(|ring| ring.array_windows().copied())
    }
}

fn ring(
    points: Vec<[f64; 2]>,
    surface: Surface,
    is_hole: bool,
) -> Result<Box<[Point]>, &'static str> {
    let points = points.into_iter().map(|it| surface.point(it));
    let mut ring = points.collect::<Result<Vec<_>, _>>()?;
    ring.push(ring[0]);
    ring.dedup();
    let edges = ring.array_windows();
    if surface == Surface::Spherical {
        let mut ways = edges.clone().map(|[a, b]| surface.eastward(*a, *b));
        if ways.clone().sum::<f64>().abs() > 180.0 || ways.any(|it| it.abs() == 180.0) {
            return Err("a polygon must not contain a pole");
        }
    }
    let area: f64 = edges.map(|[a, b]| turn(ring[0], *a, *b)).sum();
    if area == 0.0 {
        return Err("a polygon has no area");
    }
    if (area < 0.0) != is_hole {
        ring.reverse();
    }
    Ok(ring.into())
}
