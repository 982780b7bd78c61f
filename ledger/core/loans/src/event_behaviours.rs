//! The behaviour version under which each event of a loan was accepted.
//!
//! A loan is recalculated from all of its events, so a corrected rule can apply to a new event on an existing
//! loan only if the earlier events are still folded under their own rules. The register stores the version
//! with each event. Versions never decrease in arrival order, so this list needs only the changes.

use fen_primitives::behaviour::Behaviour;

/// The versions of a loan's events, each with the sequence number of the first event accepted under it.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct EventBehaviourVersions(Vec<(u64, Behaviour)>);

impl EventBehaviourVersions {
    /// Treats all events as accepted under one version.
    #[inline]
    pub fn uniform(behaviour: Behaviour) -> Self {
        Self(vec![(0, behaviour)])
    }

    /// Records the version of the newest event.
    #[inline]
    pub fn record(&mut self, sequence: u64, behaviour: Behaviour) {
        if behaviour.applies_corrections_to_existing_loans() && behaviour > self.version_of_event(sequence) {
            self.0.push((sequence, behaviour));
        }
    }

    /// Returns the version of an event, or the first version if none was recorded.
    #[inline]
    pub fn version_of_event(&self, sequence: u64) -> Behaviour {
        let entry = self.0.iter().rfind(|(first, _)| *first <= sequence);
        entry.map_or(Behaviour::V1, |(_, behaviour)| *behaviour)
    }
}
