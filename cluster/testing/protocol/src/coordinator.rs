//! The coordinator of one attempt. It runs in the memory of the payer's leader, and may vanish at any time.

use crate::scenario::{PerHolder, Scenario};
use crate::shard::{Attempt, Command, Outcome, Response, View};
use crate::shortcut::Shortcut;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Coordinator {
    attempt: Attempt,
    /// The commands of the current round that have not responded.
    pub(crate) awaited: PerHolder<Command>,
    pub(crate) views: PerHolder<View>,
}

impl Coordinator {
    pub(crate) fn start(attempt: Attempt, scenario: &Scenario) -> Self {
        let is_foreign = attempt.request.id.home != attempt.request.payer;
        let awaited = if is_foreign && !scenario.takes(Shortcut::NoRegistration) {
            [Some(Command::Register(attempt)), None]
        } else {
            claim_commands(attempt)
        };
        Self { attempt, awaited, views: [None; 2] }
    }

    /// Handles the response to an awaited command, and returns the outcome if the attempt has ended.
    ///
    /// An attempt that changes nothing ends at once. Its holders then recover any claim that is still open.
    pub(crate) fn receive(&mut self, position: usize, response: Response) -> Option<Outcome> {
        self.awaited[position] = None;
        let is_last = self.awaited.iter().all(Option::is_none);
        match response {
            Response::Registered(registration) => {
                self.attempt.registration = Some(registration);
                self.awaited = claim_commands(self.attempt);
            }
            Response::Claimed(view) => {
                self.views[position] = Some(view);
                if is_last {
                    self.awaited[0] = Some(Command::Decide(self.attempt, std::mem::take(&mut self.views)));
                }
            }
            Response::Decided(resolutions) => {
                self.awaited = resolutions.map(|each| each.map(Command::Resolve));
            }
            Response::Finished(outcome) => {
                return (is_last || !outcome.consumes_id()).then_some(outcome);
            }
        }
        None
    }
}

fn claim_commands(attempt: Attempt) -> PerHolder<Command> {
    attempt.request.holders().map(|holder| holder.map(|account| Command::Claim(attempt, account)))
}
