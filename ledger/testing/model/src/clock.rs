//! The model with its own clock, like an in-memory ledger. The clock advances by one nanosecond per event,
//! plus whatever `tick` adds.

use crate::Model;
use fen_book::{Behaviour, Command, Reply, TIMESTAMP_MAX, Timestamp};

/// A model and its clock. Reads through [`Self::model`] see every overdue pending transfer as expired.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ModelLedger {
    model: Model,
    clock: Timestamp,
}

impl ModelLedger {
    /// Creates an empty ledger with the newest behaviour version. Its first event gets the timestamp after
    /// `start`.
    pub fn new(start: Timestamp) -> Self {
        let mut model = Model::new();
        model.apply(&Command::Behave(&Behaviour::NEWEST), start);
        Self { model, clock: start }
    }

    /// Returns the timestamp of the last event or tick.
    pub fn clock(&self) -> Timestamp {
        self.clock
    }

    /// Returns the current state of the model.
    pub fn model(&self) -> &Model {
        &self.model
    }

    /// Executes one command at the next timestamps.
    pub fn apply(&mut self, command: &Command<'_>) -> Reply {
        self.advance_clock(
            u64::try_from(command.timestamp_count()).expect("the timestamp count fits in 64 bits"),
        );
        let reply = self.model.apply(command, self.clock);
        // Readers see the current time, which this command has advanced.
        self.model.apply(&Command::Pulse, self.clock);
        reply
    }

    /// Advances the clock.
    pub fn advance_and_pulse(&mut self, nanoseconds: u64) -> Timestamp {
        self.advance_clock(nanoseconds);
        self.model.apply(&Command::Pulse, self.clock);
        self.clock
    }

    fn advance_clock(&mut self, nanoseconds: u64) {
        let clock = self.clock.get().checked_add(nanoseconds).map(Timestamp::new);
        self.clock = clock
            .filter(|clock| *clock <= TIMESTAMP_MAX)
            .expect("the clock stays within the timestamp range");
    }
}
