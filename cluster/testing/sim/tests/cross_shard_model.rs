//! Checks a model of the cross-shard transfer protocol exhaustively. The protocol is described in
//! `cluster/src/shard/cross_shard_transfer.rs`.
//!
//! The model follows one payment or reservation through `out`, `in`, `abandon`, `decide`, `end` and `ended`.
//! Applying a command is atomic, because Raft is assumed to be correct. The environment may:
//!
//! - deliver any request that was ever sent, any number of times and in any order, and lose any response;
//! - replace the source's leader at any time, which loses the driver's queue and responses;
//! - split the source or the target, or abandon the split;
//! - make the target reject or abandon the transfer, or hold its id for an undecided payment of its own;
//! - retry the client's request, and post, void or expire a reservation.
//!
//! Termination is checked as a safety property: from every reachable state, a run without further faults
//! closes the transfer. Each [`Mutation`] removes one rule of the protocol, and the checker must find the
//! violation. Not modelled: amounts, several concurrent transfers, and the code itself, which the simulator runs.

use stateright::{Checker, Model, Property};

const SOURCE_SHARD: usize = 0;
const TARGET_SHARD: usize = 1;
/// The shard that a split creates.
const SPLIT_CHILD_SHARD: usize = 2;
const SHARDS: [usize; 3] = [SOURCE_SHARD, TARGET_SHARD, SPLIT_CHILD_SHARD];

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Stage {
    Out,
    Reserved,
    Posting,
    Voiding,
}

/// The record under the leg's id.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Leg {
    Burned,
    Pending,
    Posted,
    Voided,
}

/// An undecided payment by another customer of the target that has the same id.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum CompetingTransferState {
    Uncontested,
    Contested,
}

/// The replicated state of a shard.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, Debug)]
struct Shard {
    row: Option<Stage>,
    is_id_used: bool,
    is_reserved: bool,
    debits: u8,
    leg: Option<Leg>,
    credits: u8,
    id_holder: Option<CompetingTransferState>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Command {
    In,
    Abandon,
    Decide { accepted: bool },
    End { posts: bool },
    Ended,
}

const COMMANDS: [Command; 7] = [
    Command::In,
    Command::Abandon,
    Command::Decide { accepted: false },
    Command::Decide { accepted: true },
    Command::End { posts: false },
    Command::End { posts: true },
    Command::Ended,
];

/// The response of a shard that does not serve the payee.
struct ShardNotServingPayee;

/// The volatile state of a leader's driver.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, Debug)]
struct Driver {
    /// The stage that the last scan found.
    scanned: Option<Stage>,
    /// The command that it retries until there is a response.
    current: Option<Command>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum SplitPhase {
    NotStarted,
    /// The moving customer is frozen, and the child has a copy.
    Released,
    TakenOver,
    /// The parent has closed, and the directory names the child.
    Complete,
    Abandoned,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct State {
    shards: [Shard; 3],
    drivers: [Driver; 3],
    /// For each shard, which of [`COMMANDS`] were ever sent to it.
    sent: [[bool; COMMANDS.len()]; 3],
    split: SplitPhase,
    /// Whether a shard has ever rejected the transfer, and whether one has ever accepted it.
    decisions: [bool; 2],
}

#[derive(Clone, Copy, PartialEq, Debug)]
enum Action {
    Submit,
    Resolve {
        posts: bool,
    },
    Expire,
    Scan(usize),
    /// A driver sends its command and receives the response. The payee's account accepts credits or not.
    Exchange {
        shard: usize,
        accepts: bool,
    },
    /// A driver sends its command, which is delayed or lost.
    Send(usize),
    /// A delayed or duplicated command arrives, and its response is lost.
    Deliver {
        shard: usize,
        command: Command,
        accepts: bool,
    },
    /// The payment keeps failing an assertion on the target.
    GiveUp(usize),
    ReplaceLeader(usize),
    AdvanceSplit,
    AbandonSplit,
}

/// A rule that is removed from the protocol.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Mutation {
    RejectionDoesNotBurnId,
    DuplicateIsCredited,
    AbandonIgnoresCredit,
    DecisionIgnoresStage,
    NewLeaderDoesNotRescan,
    AbandonedSplitDoesNotRescan,
    SplitDoesNotFreeze,
    SplitFreesContestedId,
}

#[derive(Clone, Copy)]
struct Protocol {
    is_reservation: bool,
    /// The shard whose customer moves to the child.
    parent: usize,
    mutation: Option<Mutation>,
}

impl Protocol {
    fn has_mutation(self, mutation: Mutation) -> bool {
        self.mutation == Some(mutation)
    }

    /// Returns the shard that the directory names for the customer who started on `origin`.
    fn route(self, state: &State, origin: usize) -> usize {
        if origin == self.parent && state.split == SplitPhase::Complete { SPLIT_CHILD_SHARD } else { origin }
    }

    /// Returns the shard with the authoritative state of the customer who started on `origin`.
    fn owner(self, state: &State, origin: usize) -> usize {
        if origin == self.parent && state.split == SplitPhase::TakenOver {
            SPLIT_CHILD_SHARD
        } else {
            self.route(state, origin)
        }
    }

    fn accepts_writes(self, state: &State, shard: usize, origin: usize) -> bool {
        let is_frozen = origin == self.parent && state.split == SplitPhase::Released;
        shard == self.owner(state, origin) && (!is_frozen || self.has_mutation(Mutation::SplitDoesNotFreeze))
    }

    /// Applies a command. Returns the driver's next command, if there is one.
    fn apply(
        self,
        state: &mut State,
        shard: usize,
        command: Command,
        accepts: bool,
    ) -> Result<Option<Command>, ShardNotServingPayee> {
        let serves_payer = self.accepts_writes(state, shard, SOURCE_SHARD);
        let serves_payee = self.accepts_writes(state, shard, TARGET_SHARD);
        let ledger = &mut state.shards[shard];
        match command {
            Command::In | Command::Abandon | Command::End { .. } if !serves_payee => {
                Err(ShardNotServingPayee)
            }
            Command::In | Command::Abandon => {
                let accepted = self.decide_credit_leg(ledger, command, accepts);
                state.decisions[usize::from(accepted)] = true;
                Ok(Some(Command::Decide { accepted }))
            }
            Command::End { posts } => {
                if ledger.leg == Some(Leg::Pending) {
                    ledger.leg = Some(if posts { Leg::Posted } else { Leg::Voided });
                    ledger.credits += u8::from(posts);
                }
                Ok(Some(Command::Ended))
            }
            Command::Decide { accepted } => {
                let is_undecided = ledger.row == Some(Stage::Out)
                    || (ledger.row.is_some() && self.has_mutation(Mutation::DecisionIgnoresStage));
                if serves_payer && is_undecided {
                    self.record_decision(ledger, accepted);
                }
                Ok(None)
            }
            Command::Ended => {
                ledger.row = ledger.row.filter(|stage| !matches!(stage, Stage::Posting | Stage::Voiding));
                Ok(None)
            }
        }
    }

    /// Returns whether the target accepts the transfer.
    fn decide_credit_leg(self, ledger: &mut Shard, command: Command, accepts: bool) -> bool {
        if ledger.id_holder.is_some() {
            ledger.id_holder = Some(CompetingTransferState::Contested);
            return false;
        }
        let is_in = command == Command::In;
        if let Some(leg) = ledger.leg {
            ledger.credits +=
                u8::from(is_in && ledger.credits == 1 && self.has_mutation(Mutation::DuplicateIsCredited));
            return leg != Leg::Burned && (is_in || !self.has_mutation(Mutation::AbandonIgnoresCredit));
        }
        if is_in && accepts {
            ledger.leg = Some(if self.is_reservation { Leg::Pending } else { Leg::Posted });
            ledger.credits += u8::from(!self.is_reservation);
        } else if !self.has_mutation(Mutation::RejectionDoesNotBurnId) {
            ledger.leg = Some(Leg::Burned);
        }
        is_in && accepts
    }

    fn record_decision(self, ledger: &mut Shard, accepted: bool) {
        if accepted && self.is_reservation {
            ledger.row = Some(if ledger.is_reserved { Stage::Reserved } else { Stage::Voiding });
        } else {
            ledger.debits += u8::from(accepted);
            (ledger.row, ledger.is_reserved) = (None, false);
        }
    }

    /// Sends a driver's command, and returns it with its destination.
    fn send(self, state: &mut State, shard: usize) -> Option<(usize, Command)> {
        let command = state.drivers[shard].current?;
        let is_local = matches!(command, Command::Decide { .. } | Command::Ended);
        let destination = if is_local { shard } else { self.route(state, TARGET_SHARD) };
        state.sent[destination][COMMANDS.iter().position(|known| *known == command)?] = true;
        Some((destination, command))
    }

    fn scan(self, state: &mut State, shard: usize) {
        let (row, driver) = (state.shards[shard].row, state.drivers[shard]);
        if driver.current.is_some() || driver.scanned == row {
            return;
        }
        let current = row.and_then(|stage| match stage {
            Stage::Out => Some(Command::In),
            Stage::Reserved => None,
            Stage::Posting | Stage::Voiding => Some(Command::End { posts: stage == Stage::Posting }),
        });
        let current = current.filter(|_| self.accepts_writes(state, shard, SOURCE_SHARD));
        state.drivers[shard] = Driver { scanned: row, current };
    }

    fn advance_split(self, state: &mut State) {
        match state.split {
            SplitPhase::NotStarted => {
                state.shards[SPLIT_CHILD_SHARD] = state.shards[self.parent];
                state.split = SplitPhase::Released;
            }
            SplitPhase::Released => {
                // The other customer stays with the parent, so the child drops their payment.
                let child = &mut state.shards[SPLIT_CHILD_SHARD];
                if child.id_holder.take() == Some(CompetingTransferState::Contested)
                    && !self.has_mutation(Mutation::SplitFreesContestedId)
                {
                    child.leg = Some(Leg::Burned);
                }
                (state.split, state.drivers[SPLIT_CHILD_SHARD]) = (SplitPhase::TakenOver, Driver::default());
            }
            SplitPhase::TakenOver => {
                (state.split, state.shards[self.parent].row) = (SplitPhase::Complete, None);
            }
            SplitPhase::Complete | SplitPhase::Abandoned => {}
        }
    }

    /// Applies a client's command or an expiry on the payer's shard.
    fn apply_on_source(self, state: &mut State, action: Action) {
        let shard = if action == Action::Expire {
            self.owner(state, SOURCE_SHARD)
        } else {
            self.route(state, SOURCE_SHARD)
        };
        if !self.accepts_writes(state, shard, SOURCE_SHARD) {
            return;
        }
        let ledger = &mut state.shards[shard];
        let is_reserved_on_both_sides = ledger.row == Some(Stage::Reserved);
        if action == Action::Submit && !ledger.is_id_used {
            (ledger.row, ledger.is_id_used, ledger.is_reserved) = (Some(Stage::Out), true, true);
        } else if action == Action::Expire && self.is_reservation {
            ledger.is_reserved = false;
            ledger.row = if is_reserved_on_both_sides { Some(Stage::Voiding) } else { ledger.row };
        } else if let Action::Resolve { posts } = action
            && is_reserved_on_both_sides
        {
            ledger.debits += u8::from(posts);
            (ledger.row, ledger.is_reserved) =
                (Some(if posts { Stage::Posting } else { Stage::Voiding }), false);
        }
    }

    fn step(self, state: &mut State, action: Action) {
        match action {
            Action::Submit | Action::Resolve { .. } | Action::Expire => self.apply_on_source(state, action),
            Action::Scan(shard) => self.scan(state, shard),
            Action::Exchange { shard, accepts } => {
                if let Some((destination, command)) = self.send(state, shard)
                    && let Ok(next) = self.apply(state, destination, command, accepts)
                {
                    state.drivers[shard].current = next;
                }
            }
            Action::Send(shard) => _ = self.send(state, shard),
            Action::Deliver { shard, command, accepts } => _ = self.apply(state, shard, command, accepts),
            Action::GiveUp(shard) => state.drivers[shard].current = Some(Command::Abandon),
            Action::ReplaceLeader(shard) => {
                let scanned = state.drivers[shard]
                    .scanned
                    .filter(|_| self.has_mutation(Mutation::NewLeaderDoesNotRescan));
                state.drivers[shard] = Driver { scanned, current: None };
            }
            Action::AdvanceSplit => self.advance_split(state),
            Action::AbandonSplit => {
                (state.split, state.shards[SPLIT_CHILD_SHARD]) = (SplitPhase::Abandoned, Shard::default());
                if !self.has_mutation(Mutation::AbandonedSplitDoesNotRescan) {
                    state.drivers[self.parent].scanned = None;
                }
            }
        }
    }

    /// Returns the authoritative states of the payer's and the payee's shard.
    fn payer_and_payee_shards(self, state: &State) -> (Shard, Shard) {
        (state.shards[self.owner(state, SOURCE_SHARD)], state.shards[self.owner(state, TARGET_SHARD)])
    }

    /// A credit is always covered by a debit or reserved funds, a debit by a credit or a pending leg, and the
    /// two sides of a closed transfer agree.
    fn conserves_money(self, state: &State) -> bool {
        let (payer, payee) = self.payer_and_payee_shards(state);
        let is_pending = payee.leg == Some(Leg::Pending);
        payee.credits <= payer.debits + u8::from(payer.is_reserved)
            && payer.debits <= payee.credits + u8::from(is_pending)
            && (payer.row.is_some() || (payer.debits == payee.credits && !payer.is_reserved && !is_pending))
    }

    /// Returns whether a run without faults closes the transfer.
    fn terminates(self, mut state: State) -> bool {
        while matches!(state.split, SplitPhase::Released | SplitPhase::TakenOver) {
            self.advance_split(&mut state);
        }
        let shard = self.owner(&state, SOURCE_SHARD);
        let round =
            [Action::Scan(shard), Action::Exchange { shard, accepts: true }, Action::Resolve { posts: true }];
        round.into_iter().cycle().take(8 * round.len()).any(|action| {
            self.step(&mut state, action);
            state.shards[shard].row.is_none()
        })
    }
}

impl Model for Protocol {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let (shards, drivers, sent, decisions) = Default::default();
        let empty = State { shards, drivers, sent, split: SplitPhase::NotStarted, decisions };
        let mut with_held_id = empty;
        with_held_id.shards[TARGET_SHARD].id_holder = Some(CompetingTransferState::Uncontested);
        // A reservation's leg has a derived id.
        if self.is_reservation { vec![empty] } else { vec![empty, with_held_id] }
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        actions.extend([Action::Submit, Action::Expire, Action::AdvanceSplit]);
        actions.extend([false, true].map(|posts| Action::Resolve { posts }));
        if state.split == SplitPhase::Released {
            actions.push(Action::AbandonSplit);
        }
        for shard in SHARDS {
            actions.extend([Action::Scan(shard), Action::ReplaceLeader(shard)]);
            if let Some(command) = state.drivers[shard].current {
                actions.push(Action::Send(shard));
                actions.extend([false, true].map(|accepts| Action::Exchange { shard, accepts }));
                actions.extend((command == Command::In).then_some(Action::GiveUp(shard)));
            }
            for (command, _) in COMMANDS.into_iter().zip(state.sent[shard]).filter(|(_, is_sent)| *is_sent) {
                actions.push(Action::Deliver { shard, command, accepts: true });
                actions.extend((command == Command::In).then_some(Action::Deliver {
                    shard,
                    command,
                    accepts: false,
                }));
            }
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut next = *state;
        self.step(&mut next, action);
        (next != *state).then_some(next)
    }

    /// Stops exploring once a mutation has posted twice.
    fn within_boundary(&self, state: &State) -> bool {
        state.shards.iter().all(|shard| shard.debits.max(shard.credits) <= 2)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::<Self>::always("conservation", |model, state| model.conserves_money(state)),
            Property::<Self>::always("at most once", |model, state| {
                let (payer, payee) = model.payer_and_payee_shards(state);
                payer.debits <= 1 && payee.credits <= 1
            }),
            Property::<Self>::always("final decisions", |_, state| state.decisions != [true, true]),
            Property::<Self>::always("termination", |model, state| model.terminates(*state)),
            Property::<Self>::sometimes("posted by the child", |model, state| {
                let (payer, payee) = model.payer_and_payee_shards(state);
                state.sent[SPLIT_CHILD_SHARD].contains(&true) && payer.row.is_none() && payee.credits == 1
            }),
            Property::<Self>::sometimes("rejected", |model, state| {
                state.decisions[0] && model.payer_and_payee_shards(state).0.row.is_none()
            }),
        ]
    }
}

#[test]
fn protocol_is_safe_and_terminates() {
    for (is_reservation, parent) in
        [(false, SOURCE_SHARD), (false, TARGET_SHARD), (true, SOURCE_SHARD), (true, TARGET_SHARD)]
    {
        let checker = Protocol { is_reservation, parent, mutation: None }.checker().spawn_bfs().join();
        println!("reservation: {is_reservation}, parent: {parent}, states: {}", checker.unique_state_count());
        checker.assert_properties();
    }
}

#[test]
fn checker_finds_each_mutation() {
    for (mutation, is_reservation, parent, violated) in [
        (Mutation::RejectionDoesNotBurnId, false, TARGET_SHARD, "conservation"),
        (Mutation::DuplicateIsCredited, false, TARGET_SHARD, "at most once"),
        (Mutation::AbandonIgnoresCredit, false, TARGET_SHARD, "final decisions"),
        (Mutation::DecisionIgnoresStage, true, TARGET_SHARD, "conservation"),
        (Mutation::NewLeaderDoesNotRescan, false, TARGET_SHARD, "termination"),
        (Mutation::AbandonedSplitDoesNotRescan, false, SOURCE_SHARD, "termination"),
        (Mutation::SplitDoesNotFreeze, false, TARGET_SHARD, "conservation"),
        (Mutation::SplitFreesContestedId, false, TARGET_SHARD, "conservation"),
    ] {
        let checker =
            Protocol { is_reservation, parent, mutation: Some(mutation) }.checker().spawn_bfs().join();
        assert!(checker.discovery(violated).is_some(), "{mutation:?} must violate {violated}");
    }
}
