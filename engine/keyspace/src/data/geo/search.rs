//! GEOSEARCH, GEOSEARCHSTORE and their older forms.

use alloc::vec::Vec;
use core::ops::Range;

use super::{parse_position, parse_unit, reply_distance, reply_position};
use crate::config::NotifyEvents;
use crate::data::allowance::Allowance;
use crate::data::context::Data;
use crate::data::error::{CommandError, Outcome};
use crate::data::keys::ParsedKeys;
use crate::data::limits::zset_limits;
use crate::data::pace::{Pace, at_once};
use crate::data::string::integer;
use crate::data::{collection, long, zset};
use crate::resp::{Output, shown};
use crate::store::{Collection, Object};
use crate::value::geohash::{Area, Form, Polygon, Position, decode};
use crate::value::hash::Limits;
use crate::value::listpack::Entry;
use crate::value::number::{parse_f64, parse_i64};
use crate::value::zset::{ScoreRange, ZSet};

/// Units of finding a member's distance, and of replying a number with decimals.
const DISTANCE: usize = 10;
const DECIMAL: usize = 8;

const NO_SUCH_MEMBER: CommandError =
    CommandError::fixed("ERR could not decode requested zset member");

/// Parses a radius and its unit.
fn parse_radius(args: &[&[u8]]) -> Result<(Form, f64), CommandError> {
    let radius = parse_f64(args[0]).ok_or(CommandError::fixed("ERR need numeric radius"))?;
    if radius < 0.0 {
        return Err(CommandError::fixed("ERR radius cannot be negative"));
    }
    Ok((Form::Circle { radius }, parse_unit(args[1])?))
}

/// Parses a width, a height and their unit.
fn parse_rectangle(args: &[&[u8]]) -> Result<(Form, f64), CommandError> {
    let width = parse_f64(args[0]).ok_or(CommandError::fixed("ERR need numeric width"))?;
    let height = parse_f64(args[1]).ok_or(CommandError::fixed("ERR need numeric height"))?;
    if width < 0.0 || height < 0.0 {
        return Err(CommandError::fixed(
            "ERR height or width cannot be negative",
        ));
    }
    Ok((Form::Box { width, height }, parse_unit(args[2])?))
}

/// Parses the number of vertices and their positions; returns how many arguments these are, too.
fn parse_polygon(args: &[&[u8]]) -> Result<(Polygon, usize), CommandError> {
    const TOO_FEW: CommandError =
        CommandError::fixed("ERR GEOSEARCH BYPOLYGON must have at least 3 vertices");
    let count = parse_i64(args[0])
        .and_then(|count| i32::try_from(count).ok())
        .ok_or(CommandError::fixed("ERR invalid number of vertices"))?;
    let count = usize::try_from(count).ok().filter(|count| *count >= 3);
    let used = count.ok_or(TOO_FEW)? * 2 + 1;
    let vertices = args.get(1..used).ok_or(TOO_FEW)?;
    let vertices: Result<_, _> = vertices
        .as_chunks::<2>()
        .0
        .iter()
        .map(|pair| parse_position(pair))
        .collect();
    Ok((Polygon::new(vertices?).ok_or(TOO_FEW)?, used))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Order {
    Ascending,
    Descending,
}

/// Which search command is running.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Command {
    /// GEORADIUS, GEORADIUSBYMEMBER.
    Radius,
    /// GEORADIUS_RO, GEORADIUSBYMEMBER_RO.
    RadiusReadOnly,
    Search,
    SearchStore,
}

/// The arguments of a search. `centre` stays `None` if the search is around a member of a key that does not exist.
#[derive(Default)]
struct Search {
    centre: Option<Position>,
    from_member: bool,
    from_position: bool,
    form: Option<(Form, f64)>,
    by_radius: bool,
    by_box: bool,
    polygon: Option<Polygon>,
    vertices: usize,
    with_distance: bool,
    with_hash: bool,
    with_position: bool,
    /// ANY: return the first matches found, not the nearest.
    any: bool,
    order: Option<Order>,
    /// 0: no limit.
    count: usize,
    /// The index of the destination key among the arguments (of GEOSEARCHSTORE, or of the options STORE and STOREDIST).
    store: Option<usize>,
    store_distances: bool,
}

impl Search {
    /// Parses the options, which begin at argument `first`.
    fn options(
        &mut self,
        args: &[&[u8]],
        first: usize,
        command: Command,
        set: Option<&ZSet>,
    ) -> Result<(), CommandError> {
        let searches = matches!(command, Command::Search | Command::SearchStore);
        let mut rest = &args[first..];
        while let [word, tail @ ..] = rest {
            let is = |name: &[u8]| word.eq_ignore_ascii_case(name);
            let next = args.len() - tail.len();
            let used = if is(b"withdist") {
                self.with_distance = true;
                0
            } else if is(b"withhash") {
                self.with_hash = true;
                0
            } else if is(b"withcoord") {
                self.with_position = true;
                0
            } else if is(b"any") {
                self.any = true;
                0
            } else if is(b"asc") {
                self.order = Some(Order::Ascending);
                0
            } else if is(b"desc") {
                self.order = Some(Order::Descending);
                0
            } else if is(b"count") && !tail.is_empty() {
                let count = integer(tail[0])?;
                self.count = usize::try_from(count)
                    .ok()
                    .filter(|count| *count > 0)
                    .ok_or(CommandError::fixed("ERR COUNT must be > 0"))?;
                1
            } else if is(b"store") && !tail.is_empty() && command == Command::Radius {
                (self.store, self.store_distances) = (Some(next), false);
                1
            } else if is(b"storedist") && !tail.is_empty() && command == Command::Radius {
                (self.store, self.store_distances) = (Some(next), true);
                1
            } else if is(b"storedist") && command == Command::SearchStore {
                self.store_distances = true;
                0
            } else if is(b"frommember")
                && !tail.is_empty()
                && searches
                && !self.from_position
                && self.polygon.is_none()
            {
                self.from_member = true;
                if let Some(set) = set {
                    let score = set.score(tail[0]).ok_or(NO_SUCH_MEMBER)?;
                    self.centre = Some(decode(score));
                }
                1
            } else if is(b"fromlonlat")
                && tail.len() >= 2
                && searches
                && !self.from_member
                && self.polygon.is_none()
            {
                self.from_position = true;
                self.centre = Some(parse_position(tail)?);
                2
            } else if is(b"byradius")
                && tail.len() >= 2
                && searches
                && !self.by_box
                && self.polygon.is_none()
            {
                self.by_radius = true;
                self.form = Some(parse_radius(tail)?);
                2
            } else if is(b"bybox")
                && tail.len() >= 3
                && searches
                && !self.by_radius
                && self.polygon.is_none()
            {
                self.by_box = true;
                self.form = Some(parse_rectangle(tail)?);
                3
            } else if is(b"bypolygon") && !tail.is_empty() && searches && !self.is_around_a_place()
            {
                let (polygon, used) = parse_polygon(tail)?;
                (self.polygon, self.vertices) = (Some(polygon), used / 2);
                used
            } else {
                return Err(CommandError::SYNTAX);
            };
            rest = &tail[used..];
        }
        Ok(())
    }

    /// Whether any option was given that BYPOLYGON excludes.
    fn is_around_a_place(&self) -> bool {
        self.from_member || self.from_position || self.by_radius || self.by_box
    }

    /// Refuses missing or contradictory options; `name` is the command's name as the client wrote it.
    fn check(&self, command: Command, name: &[u8]) -> Result<(), CommandError> {
        if self.store.is_some() && (self.with_distance || self.with_hash || self.with_position) {
            return Err(CommandError::fixed(if command == Command::SearchStore {
                "ERR GEOSEARCHSTORE is not compatible with WITHDIST, WITHHASH and WITHCOORD options"
            } else {
                "ERR STORE option in GEORADIUS is not compatible with WITHDIST, WITHHASH and WITHCOORD options"
            }));
        }
        let searches =
            matches!(command, Command::Search | Command::SearchStore) && self.polygon.is_none();
        if searches && !(self.from_member || self.from_position) {
            return Err(CommandError::showing(&[
                b"ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for ",
                shown(name),
            ]));
        }
        if searches && !(self.by_radius || self.by_box) {
            return Err(CommandError::showing(&[
                b"ERR exactly one of BYRADIUS and BYBOX can be specified for ",
                shown(name),
            ]));
        }
        if self.any && self.count == 0 {
            return Err(CommandError::fixed(
                "ERR the ANY argument requires COUNT argument",
            ));
        }
        Ok(())
    }

    /// The area, unless it is a polygon or around a member of a key that does not exist.
    fn area(&self) -> Option<Area> {
        let (centre, (form, unit)) = self.centre.zip(self.form)?;
        Some(Area { centre, form, unit })
    }

    /// The ranks of the members that may match.
    fn candidates(&self, set: &ZSet) -> Vec<Range<usize>> {
        let ranks = |&(min, max): &(f64, f64)| {
            set.score_ranks(&ScoreRange {
                min,
                max,
                above_min: false,
                below_max: true,
            })
        };
        match (&self.polygon, self.area()) {
            (Some(polygon), _) => polygon.ranges().iter().map(ranks).collect(),
            (None, Some(area)) => area.ranges().iter().map(ranks).collect(),
            (None, None) => Vec::new(),
        }
    }

    /// The units of testing one candidate.
    fn units(&self) -> usize {
        DISTANCE + self.vertices / 4
    }

    /// The candidates that match, in the order of the reply.
    async fn run<'s>(
        &self,
        set: &'s ZSet,
        candidates: Vec<Range<usize>>,
        pace: &mut Pace,
    ) -> Vec<Match<'s>> {
        let most = if self.count > 0 {
            self.count
        } else {
            usize::MAX
        };
        let (area, enough) = (self.area(), if self.any { most } else { usize::MAX });
        let tested = enough.min(count_of(&candidates));
        pace.announce(tested.saturating_mul(self.units())).await;
        // To grow the list would copy it within one step.
        let mut points = Vec::with_capacity(tested);
        for (member, score) in candidates
            .into_iter()
            .flat_map(|ranks| set.slice(ranks, false))
        {
            let position = decode(score);
            let distance = match &self.polygon {
                Some(polygon) => polygon.distance(position),
                None => area.as_ref().and_then(|area| area.distance(position)),
            };
            if let Some(distance) = distance {
                let found = points.len();
                points.push(Match {
                    member,
                    score,
                    position,
                    distance,
                    found,
                });
            }
            if points.len() == enough {
                break;
            }
            pace.spend(self.units()).await;
        }
        // COUNT without ANY returns the nearest matches, or with DESC the farthest.
        let nearest = self.count > 0 && !self.any;
        if let Some(order) = self.order.or(nearest.then_some(Order::Ascending)) {
            let compare = |a: &Match<'_>, b: &Match<'_>| {
                let by_distance = match order {
                    Order::Ascending => a.distance.total_cmp(&b.distance),
                    Order::Descending => b.distance.total_cmp(&a.distance),
                };
                by_distance.then(a.found.cmp(&b.found))
            };
            let wanted = 0..most.min(points.len());
            pace.sort(&mut points, wanted, compare).await;
        }
        points.truncate(most);
        points
    }

    /// The distance of a match in the unit of the search.
    fn distance(&self, point: &Match<'_>) -> f64 {
        point.distance / self.form.map_or(1.0, |(_, unit)| unit)
    }

    /// The matches as a sorted set.
    async fn build(
        &self,
        points: Vec<Match<'_>>,
        limits: (&Limits, &mut Allowance),
        pace: &mut Pace,
    ) -> Result<ZSet, CommandError> {
        let mut members = Vec::with_capacity(points.len());
        for point in points {
            let score = if self.store_distances {
                self.distance(&point)
            } else {
                point.score
            };
            members.push((point.member, score));
            pace.spend(2).await;
        }
        zset::sort_members(&mut members, pace).await;
        zset::from_sorted(members.into_iter(), limits, pace).await
    }

    async fn reply(&self, points: Vec<Match<'_>>, out: &mut Output, pace: &mut Pace) {
        let extras = usize::from(self.with_distance)
            + usize::from(self.with_hash)
            + usize::from(self.with_position);
        out.array(points.len());
        for point in &points {
            if extras > 0 {
                out.array(extras + 1);
            }
            match point.member {
                Entry::Int(n) => out.bulk_int(n),
                Entry::Str(bytes) => out.bulk(bytes),
            }
            if self.with_distance {
                reply_distance(out, self.distance(point));
            }
            if self.with_hash {
                // A value beyond 64 bits is replied as x86-64 converts it, as in Redis.
                let fits = (-9.3e18..9_223_372_036_854_775_808.0).contains(&point.score);
                let hash = point.score as i64;
                out.int(if fits { hash } else { i64::MIN });
            }
            if self.with_position {
                reply_position(out, point.position);
            }
            pace.spend_on(3 + extras * 2 * DECIMAL, &point.member.text())
                .await;
        }
    }
}

/// A member within the search area.
struct Match<'a> {
    member: Entry<'a>,
    score: f64,
    position: Position,
    /// The distance from the centre, in metres.
    distance: f64,
    /// How many matches were found before it.
    found: usize,
}

fn count_of(candidates: &[Range<usize>]) -> usize {
    candidates.iter().map(Range::len).sum()
}

/// How the arguments give the centre of the search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CentreSource {
    Member,
    Options,
    Position,
}

fn search(d: &mut Data<'_>, args: &[&[u8]], command: Command, start: CentreSource) -> Outcome {
    let mut s = Search::default();
    let source = if command == Command::SearchStore {
        s.store = Some(1);
        2
    } else {
        1
    };
    let key = d.key(args[source]);
    let found = d.lookup_read(key);
    let limits = zset_limits(d.config, &d.keyspace.store);
    let allowance = d.allowance_to_store();
    let (read_units, write_units) = (d.read_units(), d.write_units());
    let (data, out, db) = (&d.keyspace.store, &mut *d.out, &d.db);
    let set = match found {
        Some(place) => Some(collection::of::<ZSet>(data.entry(*db, place).value())?),
        None => None,
    };
    let options = match start {
        CentreSource::Options => source + 1,
        CentreSource::Position => {
            s.centre = Some(parse_position(&args[2..])?);
            s.form = Some(parse_radius(&args[4..])?);
            6
        }
        CentreSource::Member => {
            if let Some(set) = set {
                let score = set.score(args[2]).ok_or(NO_SUCH_MEMBER)?;
                s.centre = Some(decode(score));
                s.form = Some(parse_radius(&args[3..])?);
            }
            5
        }
    };
    s.options(args, options, command, set)?;
    s.check(command, args[0])?;
    let (empty, is_polygon) = (ZSet::new(), s.polygon.is_some());
    let set = set.unwrap_or(&empty);
    let candidates = s.candidates(set);
    let units = count_of(&candidates).saturating_mul(s.units());
    let Some(destination) = s.store else {
        let reply = async move |set: &ZSet, out: &mut Output, pace: &mut Pace| {
            s.reply(s.run(set, candidates, pace).await, out, pace).await;
        };
        if units > read_units {
            return long::reply_from(d, args[source], reply);
        }
        at_once(reply(set, out, &mut Pace::endless()));
        return Ok(());
    };
    // (The candidates count only if the set is still the same.)
    let build = async move |set: &ZSet, pace: &mut Pace| {
        let mut allowance = allowance;
        s.build(
            s.run(set, candidates, pace).await,
            (&limits, &mut allowance),
            pace,
        )
        .await
    };
    let result = if units <= write_units && d.keyspace.long.prepared.is_none() {
        at_once(build(set, &mut Pace::endless()))?
    } else {
        // The key is looked up and counted again.
        d.stats.hits -= u64::from(found.is_some());
        let is_sorted_set = |value: &Object| ZSet::of(value).is_some();
        let built = long::build(
            d,
            &args[source..=source],
            is_sorted_set,
            async move |values, pace| {
                build(values[0].and_then(ZSet::of).unwrap_or(&empty), pace).await
            },
        );
        let Some(result) = built? else {
            return Ok(());
        };
        result
    };
    let event = match start {
        CentreSource::Options => "geosearchstore",
        _ => "georadiusstore",
    };
    store(d, args[destination], result, event);
    if is_polygon {
        zset::journal_result(d, args[destination]);
    }
    Ok(())
}

/// Stores the result at the destination, or deletes the destination if the result is empty.
fn store(d: &mut Data<'_>, key: &[u8], set: ZSet, event: &'static str) {
    let key = d.key(key);
    let len = set.len();
    if len > 0 {
        collection::put(d, key, set);
        d.count_as(len);
        d.notify(NotifyEvents::ZSET, event, key.bytes);
    } else {
        d.clear_destination(key);
    }
    d.out.int(len as i64);
}

/// The key positions of a command whose options begin at argument `first`.
fn keys(args: &[&[u8]], first: usize) -> Option<ParsedKeys> {
    let mut s = Search::default();
    s.options(args, first, Command::Radius, None).ok()?;
    s.check(Command::Radius, args[0]).ok()?;
    let destination = s
        .store
        .map(|at| (at..at + 1, 1 + usize::from(s.store_distances)));
    Some([(1..2, 0)].into_iter().chain(destination).collect())
}

/// The key positions of GEORADIUS.
pub fn georadius_keys(args: &[&[u8]]) -> Option<ParsedKeys> {
    parse_position(&args[2..])
        .and(parse_radius(&args[4..]))
        .ok()?;
    keys(args, 6)
}

/// The key positions of GEORADIUSBYMEMBER.
pub fn georadiusbymember_keys(args: &[&[u8]]) -> Option<ParsedKeys> {
    keys(args, 5)
}

/// `GEORADIUS key longitude latitude radius M|KM|FT|MI [WITHCOORD] [WITHDIST] [WITHHASH] [COUNT count [ANY]]
/// [ASC|DESC] [STORE key] [STOREDIST key]`. <https://redis.io/commands/georadius/>
pub fn georadius(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    search(d, args, Command::Radius, CentreSource::Position)
}

/// `GEORADIUS_RO`: GEORADIUS without STORE and STOREDIST. <https://redis.io/commands/georadius_ro/>
pub fn georadius_ro(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    search(d, args, Command::RadiusReadOnly, CentreSource::Position)
}

/// `GEORADIUSBYMEMBER key member radius M|KM|FT|MI …`: GEORADIUS around a member.
/// <https://redis.io/commands/georadiusbymember/>
pub fn georadiusbymember(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    search(d, args, Command::Radius, CentreSource::Member)
}

/// `GEORADIUSBYMEMBER_RO`: GEORADIUSBYMEMBER without STORE and STOREDIST.
/// <https://redis.io/commands/georadiusbymember_ro/>
pub fn georadiusbymember_ro(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    search(d, args, Command::RadiusReadOnly, CentreSource::Member)
}

/// `GEOSEARCH key FROMMEMBER member|FROMLONLAT longitude latitude BYRADIUS radius unit|BYBOX width height unit
/// [ASC|DESC] [COUNT count [ANY]] [WITHCOORD] [WITHDIST] [WITHHASH]`, or with Valkey's `BYPOLYGON num-vertices longitude
/// latitude …` instead of FROM… and BY…. <https://redis.io/commands/geosearch/>, <https://valkey.io/commands/geosearch/>
pub fn geosearch(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    search(d, args, Command::Search, CentreSource::Options)
}

/// `GEOSEARCHSTORE destination source … [STOREDIST]`. <https://redis.io/commands/geosearchstore/>
pub fn geosearchstore(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    search(d, args, Command::SearchStore, CentreSource::Options)
}
