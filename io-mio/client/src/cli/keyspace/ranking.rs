//! The keys with the highest scores so far.

/// Scores with a label each, highest first. Of equal scores, the earlier ranks higher.
pub(crate) struct Ranking {
    places: usize,
    entries: Vec<(u64, String)>,
}

impl Ranking {
    /// A ranking that keeps `places` entries.
    pub(crate) fn new(places: usize) -> Ranking {
        let entries = Vec::new();
        Ranking { places, entries }
    }

    /// How many entries it keeps.
    pub(crate) fn places(&self) -> usize {
        self.places
    }

    /// The ranking's entries.
    pub(crate) fn entries(&self) -> &[(u64, String)] {
        &self.entries
    }

    /// Adds an entry if its score earns a place, and returns whether it does.
    pub(crate) fn offer(&mut self, score: u64, label: impl FnOnce() -> String) -> bool {
        let place = self.entries.partition_point(|(other, _)| *other >= score);
        if place < self.places {
            self.entries.insert(place, (score, label()));
            self.entries.truncate(self.places);
        }
        place < self.places
    }
}
