//! Records the caller of each command in the journal, ahead of the command's records. See
//! [`callers`](crate::callers).

use crate::Book;
use crate::behaviour::Behaviour;
use crate::history::callers::{
    CALLER_NAME_BYTES_MAX, CALLER_RECORD_INTERVAL, CallerTrackingState, RecordedCallers, caller_before,
};
use crate::history::non_money::CALLER_RECORD_CODE;
use crate::quantity::{RecordNumber, Timestamp};

/// The first behaviour version that records callers.
const CALLERS_RECORDED_SINCE: Behaviour = Behaviour::V2;

impl Book {
    /// Sets the caller of subsequent commands. Names longer than [`CALLER_NAME_BYTES_MAX`] bytes are truncated when
    /// they are appended to the log.
    pub fn set_caller(&mut self, name: &str) {
        assert!(name.len() <= CALLER_NAME_BYTES_MAX, "the log only accepts names within the length limit");
        if self.callers.current_caller != name {
            name.clone_into(&mut self.callers.current_caller);
        }
    }

    /// Returns the caller of subsequent commands.
    pub fn caller(&self) -> &str {
        &self.callers.current_caller
    }

    /// Returns the state of caller records in the history.
    pub fn recorded_callers(&self) -> &RecordedCallers {
        &self.callers.recorded
    }

    /// Starts recording callers if this behaviour version does so and the previous one did not.
    pub(crate) fn start_recording_callers(&mut self, version: Behaviour) {
        if version >= CALLERS_RECORDED_SINCE && self.callers.recorded.since.is_none() {
            let next = self.journal_tail.next_number();
            self.callers.recorded = RecordedCallers { since: Some(next), name: String::new(), told_at: next };
        }
    }

    /// Writes a caller record ahead of a command's records, unless a recent one already names the same
    /// caller.
    #[inline]
    pub(crate) fn record_caller(&mut self) {
        let CallerTrackingState { current_caller, recorded } = &self.callers;
        let Some(since) = recorded.since else { return };
        if *current_caller == recorded.name {
            let distance = self.journal_tail.next_number().get().saturating_sub(recorded.told_at.get());
            // If no caller was ever named, readers have no caller record to search for, so none is needed. Earlier
            // behaviour versions never repeated the record for an anonymous caller.
            let is_anonymous = current_caller.is_empty()
                && (recorded.told_at == since || !self.behaviour().repeats_anonymous_caller_records());
            if distance < CALLER_RECORD_INTERVAL || is_anonymous {
                return;
            }
        }
        let name = current_caller.clone();
        self.write_text_record(CALLER_RECORD_CODE, &name);
        (self.callers.recorded.name, self.callers.recorded.told_at) = (name, self.journal_tail.next_number());
    }

    /// Returns the caller of a record in the tail, from the last non-money record before it. Returns `None`
    /// if the tail has none.
    pub fn tail_caller_before(&self, number: RecordNumber) -> Option<String> {
        self.tail_caller_before_timestamp(number, Timestamp::MAX)
    }

    /// Returns the caller of a record in the tail, considering only callers recorded before `timestamp`. See
    /// [`caller_before`].
    pub fn tail_caller_before_timestamp(&self, number: RecordNumber, timestamp: Timestamp) -> Option<String> {
        let tail = self.journal_tail.chunks().rev().flat_map(|chunk| {
            let below = usize::try_from(number.get().saturating_sub(chunk.first_record_number().get()))
                .unwrap_or(usize::MAX);
            chunk.records.iter().take(below.min(chunk.records.len())).rev()
        });
        caller_before(tail.copied(), timestamp)
    }
}
