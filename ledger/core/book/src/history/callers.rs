//! Names who asks for commands, in front of what they make; see [`callers`](crate::callers).

use crate::behaviour::Behaviour;
use crate::book::Book;
use crate::callers::{Callers, RecordedCallers, NAME_MAX, CALLER_RECORD_INTERVAL, caller_before};
use crate::non_money::CALLER_CODE;
use crate::quantity::{RecordNumber, Timestamp};

/// The behaviour from which on callers are told.
const SINCE: Behaviour = Behaviour::SECOND;

impl Book {
    /// Who asks for the commands from here on. Longer names than [`NAME_MAX`] bytes are cut off where the log takes them in.
    pub fn asked_by(&mut self, name: &str) {
        assert!(name.len() <= NAME_MAX, "the log takes in names that fit");
        if self.callers.current != name {
            name.clone_into(&mut self.callers.current);
        }
    }

    /// Who asks for the commands that come next.
    pub fn asks(&self) -> &str {
        &self.callers.current
    }

    /// What history has of callers.
    pub fn callers_told(&self) -> &RecordedCallers {
        &self.callers.recorded
    }

    /// From here on callers are told, if these rules say so and those before did not.
    pub(crate) fn start_recording_callers(&mut self, version: Behaviour) {
        if version >= SINCE && self.callers.recorded.since.is_none() {
            let next = self.tail.next_number();
            self.callers.recorded = RecordedCallers { since: Some(next), name: String::new(), told_at: next };
        }
    }

    /// Names the caller in front of what a command makes, where history does not say so nearby.
    #[inline]
    pub(crate) fn record_caller(&mut self) {
        let Callers { current: current_caller, recorded: told } = &self.callers;
        let Some(since) = told.since else { return };
        if *current_caller == told.name {
            let distance = self.tail.next_number().get().saturating_sub(told.told_at.get());
            // Where nobody was ever named, there is nothing to look for. Earlier rules never told it anew that nobody is.
            let is_anonymous = current_caller.is_empty() && (told.told_at == since || self.behaviour() < Behaviour::FIFTH);
            if distance < CALLER_RECORD_INTERVAL || is_anonymous {
                return;
            }
        }
        let name = current_caller.clone();
        self.record_text(CALLER_CODE, &name);
        (self.callers.recorded.name, self.callers.recorded.told_at) = (name, self.tail.next_number());
    }

    /// Who asked for a record of the tail, by the last non-money record before it; `None` where the tail has none.
    pub fn tail_caller_before(&self, number: RecordNumber) -> Option<String> {
        self.tail_caller_named(number, Timestamp::MAX)
    }

    /// The same, of callers who were named before a stamp; see [`caller_before`].
    pub fn tail_caller_named(&self, number: RecordNumber, timestamp: Timestamp) -> Option<String> {
        let tail = self.tail.chunks().rev().flat_map(|chunk| {
            let below =
                usize::try_from(number.get().saturating_sub(chunk.first().get())).unwrap_or(usize::MAX);
            chunk.records.iter().take(below.min(chunk.records.len())).rev()
        });
        caller_before(tail.copied(), timestamp)
    }
}
