//! How two shapes lie to each other. Each edge of one is compared with each of the other.

use alloc::vec::Vec;

use reprise_keyspace::data::pace::Pace;

use super::{Point, Shape, Surface, dot, turn};

/// Units of work to compare an edge with another or with a point.
const COMPARISON: usize = 3;

/// What a query asks of a document's shape. A point on the outline of a polygon intersects it, but is not within it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Relation {
    Within,
    Contains,
    Intersects,
    Disjoint,
}

impl Relation {
    pub(crate) const ALL: [Relation; 4] = [
        Relation::Within,
        Relation::Contains,
        Relation::Intersects,
        Relation::Disjoint,
    ];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Relation::Within => "WITHIN",
            Relation::Contains => "CONTAINS",
            Relation::Intersects => "INTERSECTS",
            Relation::Disjoint => "DISJOINT",
        }
    }

    pub(crate) async fn holds(self, own: &Shape, asked: &Shape, pace: &mut Pace) -> bool {
        if (own.bounds.iter().zip(asked.bounds)).any(|(a, b)| a.1 < b.0 || b.1 < a.0) {
            return self == Relation::Disjoint;
        }
        match self {
            Relation::Within => own.is_within(asked, pace).await,
            Relation::Contains => asked.is_within(own, pace).await,
            Relation::Intersects => own.intersects(asked, pace).await,
            Relation::Disjoint => !own.intersects(asked, pace).await,
        }
    }
}

/// Where something is in a shape.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    Inside,
    Outline,
    Outside,
}

impl Shape {
    fn is_point(&self) -> bool {
        self.rings[0].len() == 1
    }

    fn first(&self) -> Point {
        self.rings[0][0]
    }

    async fn is_within(&self, other: &Shape, pace: &mut Pace) -> bool {
        if self.is_point() {
            return other.place_of(self.first(), pace).await == Place::Inside;
        }
        !other.is_point()
            && !self.passes(Place::Outside, other, pace).await
            && !other.passes(Place::Inside, self, pace).await
    }

    async fn intersects(&self, other: &Shape, pace: &mut Pace) -> bool {
        if other.place_of(self.first(), pace).await != Place::Outside
            || self.place_of(other.first(), pace).await != Place::Outside
        {
            return true;
        }
        for own in self.edges() {
            for edge in other.edges() {
                if cross(own, edge) || is_on(edge[0], own) || is_on(own[0], edge) {
                    return true;
                }
                pace.spend(COMPARISON).await;
            }
        }
        false
    }

    /// Counts the edges that are due north of the point.
    async fn place_of(&self, point: Point, pace: &mut Pace) -> Place {
        let mut is_inside = self.is_point() && self.first() == point;
        for [a, b] in self.edges() {
            if is_on(point, [a, b]) {
                return Place::Outline;
            }
            let [from, to] = [a, b].map(|it| self.surface.eastward(point, it));
            let is_behind = self.surface == Surface::Spherical && (to - from).abs() > 180.0;
            if (from > 0.0) != (to > 0.0) && !is_behind {
                is_inside ^= (turn(a, b, point) < 0.0) == (to > 0.0);
            }
            pace.spend(COMPARISON).await;
        }
        if is_inside {
            Place::Inside
        } else {
            Place::Outside
        }
    }

    /// Whether a part of this polygon's outline is inside, or outside, of another.
    async fn passes(&self, place: Place, other: &Shape, pace: &mut Pace) -> bool {
        for own in self.edges() {
            // Between two of these, all of the edge is in one place.
            let mut cuts = Vec::from(own);
            for edge in other.edges() {
                if cross(own, edge) {
                    return true;
                }
                cuts.extend(is_on(edge[0], own).then_some(edge[0]));
                pace.spend(COMPARISON).await;
            }
            let distance = |it: &Point| dot(it.minus(own[0]), it.minus(own[0]));
            cuts.sort_by(|a, b| distance(a).total_cmp(&distance(b)));
            cuts.dedup();
            for piece in cuts.array_windows() {
                if other.place_of_piece(*piece, pace).await == place {
                    return true;
                }
            }
        }
        false
    }

    /// A piece of another outline that runs against this one has its inside outside of this polygon.
    async fn place_of_piece(&self, [a, b]: [Point; 2], pace: &mut Pace) -> Place {
        for edge in self.edges() {
            if is_on(a, edge) && is_on(b, edge) {
                let is_along = dot(b.minus(a), edge[1].minus(edge[0])) > 0.0;
                return if is_along {
                    Place::Outline
                } else {
                    Place::Outside
                };
            }
            pace.spend(COMPARISON).await;
        }
        self.place_of(self.surface.middle(a, b), pace).await
    }
}

fn is_on(point: Point, [a, b]: [Point; 2]) -> bool {
    dot(a.minus(point), b.minus(point)) <= 0.0 && turn(a, b, point) == 0.0
}

/// Whether two edges meet in one point that is an end of neither. Opposite signs would mean opposite sides of a sphere.
fn cross([a, b]: [Point; 2], [c, d]: [Point; 2]) -> bool {
    let turns = [[a, b, d], [b, a, c], [c, d, a], [d, c, b]];
    let mut sides = turns
        .into_iter()
        .map(|[a, b, c]| turn(a, b, c).partial_cmp(&0.0));
    let first = sides.next().flatten();
    first.is_some_and(|it| it.is_ne()) && sides.all(|it| it == first)
}
