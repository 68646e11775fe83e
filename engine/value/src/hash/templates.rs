//! Templates: field names that many small hashes have in common, stored once.
//!
//! Hashes are often records with the same fields in the same order. Such a hash keeps only its values, and points to a
//! template with the names. Adding or removing a field gives it its own names back, until it is offered here again.
//!
//! The table has a fixed size, and a template stays in it for as long as a hash uses it. So templates take about a
//! megabyte at most, which is not counted for any key.

use crate::pack::Pack;
use alloc::rc::Rc;
use alloc::vec::Vec;
use xxhash_rust::xxh3::xxh3_64;

/// Number of slots, and how many of them are searched for a sequence of names.
const SLOTS: usize = 512;
const WAYS: usize = 4;

/// Names become a template when they are seen for this many times.
pub(super) const SIGHTINGS: u8 = 16;

/// Fewer bytes of names would rarely make an allocation smaller.
const MIN_BYTES: usize = 16;
const MAX_BYTES: usize = 2048;
const MAX_FIELDS: usize = 128;

/// The templates, and the names that may become one.
#[derive(Default)]
pub struct Templates {
    /// Empty until the first hash is offered.
    slots: Vec<Slot>,
}

#[derive(Clone, Default)]
struct Slot {
    fingerprint: u64,
    /// How often the names were seen, while they are no template.
    sightings: u8,
    template: Option<Rc<Pack>>,
}

impl Slot {
    fn is_in_use(&self) -> bool {
        (self.template.as_ref()).is_some_and(|template| Rc::strong_count(template) > 1)
    }
}

impl Templates {
    /// The template for a pack of fields and values, if its names are common enough.
    pub(super) fn of(&mut self, pairs: &Pack) -> Option<Rc<Pack>> {
        let fingerprint = fingerprint(pairs)?;
        if self.slots.is_empty() {
            self.slots.resize(SLOTS, Slot::default());
        }
        let first = (fingerprint >> 32) as usize % (SLOTS / WAYS) * WAYS;
        let slots = &mut self.slots[first..first + WAYS];
        let Some(at) = (slots.iter()).position(|slot| slot.fingerprint == fingerprint) else {
            let free = slots.iter_mut().filter(|slot| !slot.is_in_use());
            *free.min_by_key(|slot| slot.sightings)? = Slot {
                fingerprint,
                sightings: 1,
                template: None,
            };
            return None;
        };
        let slot = &mut slots[at];
        if slot.template.is_none() {
            slot.sightings += 1;
            if slot.sightings == SIGHTINGS {
                slot.sightings = 0;
                slot.template = Some(Rc::new(pairs.every_other(0)));
            }
        }
        let template = slot.template.as_ref()?;
        (template.slices().eq(pairs.column(0, 2))).then(|| Rc::clone(template))
    }
}

/// A hash of the names in their order; `None` if they are too short or too long for a template. It needs no secret key:
/// names whose fingerprints collide are merely not shared.
fn fingerprint(pairs: &Pack) -> Option<u64> {
    if pairs.len() > 2 * MAX_FIELDS {
        return None;
    }
    let (mut fingerprint, mut bytes) = (0u64, 0);
    for name in pairs.column(0, 2) {
        fingerprint = fingerprint.rotate_left(5).wrapping_mul(3) ^ xxh3_64(name);
        bytes += name.len();
    }
    (MIN_BYTES..=MAX_BYTES)
        .contains(&bytes)
        .then_some(fingerprint)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::element::Element;
    use alloc::format;

    fn pairs(names: &[&str]) -> Pack {
        let texts = names.iter().flat_map(|name| [name.as_bytes(), b"value"]);
        Pack::of(0, texts.map(Element::of_text))
    }

    fn offer(templates: &mut Templates, pairs: &Pack, times: u8) -> Option<Rc<Pack>> {
        (0..times).map(|_| templates.of(pairs)).last()?
    }

    #[test]
    fn only_common_names_in_the_same_order_are_shared() {
        let mut templates = Templates::default();
        let user = pairs(&["first_name", "last_name"]);
        assert!(offer(&mut templates, &user, SIGHTINGS - 1).is_none());
        let template = templates.of(&user).unwrap();
        assert!(Rc::ptr_eq(&template, &templates.of(&user).unwrap()));
        assert!(templates.of(&pairs(&["last_name", "first_name"])).is_none());
        for names in [&["a", "b"][..], &[&"x".repeat(MAX_BYTES)]] {
            assert!(offer(&mut templates, &pairs(names), SIGHTINGS).is_none());
        }
    }

    #[test]
    fn names_with_the_fingerprint_of_others_keep_to_themselves() {
        let mut templates = Templates::default();
        let user = pairs(&["first_name", "last_name"]);
        offer(&mut templates, &user, SIGHTINGS).unwrap();
        let other = Rc::new(pairs(&["first_name", "surname"]).every_other(0));
        let slot = (templates.slots.iter_mut()).find(|slot| slot.template.is_some());
        slot.unwrap().template = Some(other);
        assert!(templates.of(&user).is_none());
    }

    #[test]
    fn templates_in_use_are_bounded_and_unused_ones_give_way() {
        let mut templates = Templates::default();
        let mut fill = |name: &str| -> Vec<Rc<Pack>> {
            let kinds = (0..8 * SLOTS).map(|n| pairs(&[&format!("{name} number {n:08}")]));
            kinds
                .filter_map(|pairs| offer(&mut templates, &pairs, SIGHTINGS))
                .collect()
        };
        let used = fill("old");
        assert_eq!(used.len(), SLOTS);
        assert_eq!(fill("refused").len(), 0);
        drop(used);
        assert_eq!(fill("new").len(), SLOTS);
    }
}
