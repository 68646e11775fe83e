use alloc::format;
use alloc::string::String;

use proptest::prelude::*;
use reprise_keyspace::data::pace::{Pace, at_once};

use super::*;

/// The first letters of the relations that hold.
fn relations(own: &str, asked: &str, surface: Surface) -> String {
    let [own, asked] = [own, asked].map(|it| Shape::parse(it.as_bytes(), surface).unwrap());
    let holds = |it: &Relation| at_once(it.holds(&own, &asked, &mut Pace::new(10)));
    (Relation::ALL.into_iter().filter(holds))
        .map(|it| &it.name()[..1])
        .collect()
}

#[test]
fn holes_notches_and_outlines_count() {
    const FRAME: &str = "POLYGON ((0 0, 9 0, 9 9, 0 9, 0 0), (3 3, 6 3, 6 6, 3 6, 3 3))";
    const NOTCHED: &str = "polygon((0 0,0 9,3 9,4 2,6 9,9 9,9 0))";
    for (own, asked, expected) in [
        ("POINT(1 1)", FRAME, "WI"),
        ("POINT(0 5)", FRAME, "I"),
        ("POINT(4 4)", FRAME, "D"),
        ("POINT(4 4)", "POINT (4.0 4)", "WCI"),
        (FRAME, FRAME, "WCI"),
        (FRAME, "POINT(3 1)", "CI"),
        ("POLYGON((3 3, 6 3, 6 6, 3 6, 3 3))", FRAME, "I"),
        ("POLYGON((4 4, 5 4, 5 5, 4 4))", FRAME, "D"),
        ("POLYGON((1 1, 8 1, 8 8, 1 8, 1 1))", FRAME, "I"),
        ("POLYGON((0 0, 0 9, 3 6, 3 3, 0 0))", FRAME, "WI"),
        ("POLYGON((0 0, 0 9, 9 9, 9 0, 0 0))", NOTCHED, "CI"),
        ("POLYGON((1 7, 8 7, 8 8, 1 7))", NOTCHED, "I"),
        ("POLYGON((1 1, 8 1, 4 2, 1 1))", NOTCHED, "WI"),
    ] {
        for surface in [Surface::Flat, Surface::Spherical] {
            assert_eq!(
                relations(own, asked, surface),
                expected,
                "{own} {asked} {surface:?}"
            );
        }
    }
}

#[test]
fn edges_on_a_sphere_are_the_shortest_ways() {
    const WIDE: &str = "POLYGON((-60 40, 60 40, 60 50, -60 50, -60 40))";
    const PACIFIC: &str = "POLYGON((170 -10, -170 -10, -170 10, 170 10, 170 -10))";
    for (own, asked, flat, spherical) in [
        ("POINT(0 45)", WIDE, "WI", "D"),
        ("POINT(0 63)", WIDE, "D", "WI"),
        ("POINT(-175 0)", PACIFIC, "D", "WI"),
        ("POINT(0 0)", PACIFIC, "WI", "D"),
        ("POLYGON((-20 -5, 20 -5, 20 5, -20 5))", PACIFIC, "WI", "D"),
    ] {
        let found = [Surface::Flat, Surface::Spherical].map(|it| relations(own, asked, it));
        assert_eq!(found, [flat, spherical], "{own}");
    }
}

#[test]
fn what_is_no_shape_is_refused() {
    for (text, reason) in [
        ("LINESTRING(0 0, 1 1)", "no POINT"),
        ("POINT(0 0, 1 1)", "no POINT"),
        ("POINT(0 0) x", "no POINT"),
        ("POLYGON(())", "no POINT"),
        ("POINT(0 91)", "range"),
        ("POLYGON((0 0))", "area"),
        ("POLYGON((0 0, 0 1, 0 2))", "area"),
        ("POLYGON((0 80, 120 80, -120 80))", "pole"),
    ] {
        let error = Shape::parse(text.as_bytes(), Surface::Spherical).unwrap_err();
        assert!(error.contains(reason), "{text}: {error}");
    }
}

proptest! {
    #[test]
    fn rectangles_relate_as_their_ranges_do(a: [[bool; 2]; 4], b: [[bool; 2]; 4]) {
        let ranges = |bits: [[bool; 2]; 4]| {
            let [x, width, y, height] = bits.map(|[high, low]| 2 * u8::from(high) + u8::from(low));
            [(x, x + width + 1), (y, y + height + 1)]
        };
        let (a, b) = (ranges(a), ranges(b));
        let text = |[(x, right), (y, top)]: [(u8, u8); 2]| format!("POLYGON(({x} {y},{right} {y},{right} {top},{x} {top}))");
        let all = |holds: fn((u8, u8), (u8, u8)) -> bool| holds(a[0], b[0]) && holds(a[1], b[1]);
        let meet = all(|a, b| a.0 <= b.1 && b.0 <= a.1);
        let holding = [all(|a, b| b.0 <= a.0 && a.1 <= b.1), all(|a, b| a.0 <= b.0 && b.1 <= a.1), meet, !meet];
        let expected = String::from_iter("WCID".chars().zip(holding).filter(|it| it.1).map(|it| it.0));
        prop_assert_eq!(relations(&text(a), &text(b), Surface::Flat), expected);
    }
}
