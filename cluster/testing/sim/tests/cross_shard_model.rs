//! Checks a model of the cross-shard transfer protocol exhaustively. The protocol is described in
//! `cluster/shard/src/cross_shard_transfer.rs`.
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
    AwaitingTargetDecision,
    ReservedOnBothShards,
    Posting,
    Voiding,
}

/// The record under the leg's id.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Leg {
    RejectedWithIdConsumed,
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
    outgoing_transfer_stage: Option<Stage>,
    is_transfer_id_used: bool,
    is_amount_reserved: bool,
    posted_debit_count: u8,
    credit_leg: Option<Leg>,
    posted_credit_count: u8,
    competing_transfer: Option<CompetingTransferState>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Command {
    CreditPayee,
    AbandonTransfer,
    RecordDecision { accepted: bool },
    PostOrVoidOnTarget { posts: bool },
    CloseOnSource,
}

const COMMANDS: [Command; 7] = [
    Command::CreditPayee,
    Command::AbandonTransfer,
    Command::RecordDecision { accepted: false },
    Command::RecordDecision { accepted: true },
    Command::PostOrVoidOnTarget { posts: false },
    Command::PostOrVoidOnTarget { posts: true },
    Command::CloseOnSource,
];

/// The response of a shard that does not serve the payee.
struct ShardNotServingPayee;

/// The volatile state of a leader's driver.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, Debug)]
struct Driver {
    /// The stage that the last scan found.
    last_scanned_stage: Option<Stage>,
    /// The command that it retries until there is a response.
    in_flight_command: Option<Command>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum SplitPhase {
    NotStarted,
    /// The moving customer is frozen, and the child has a copy.
    FrozenAndCopied,
    ChildTookOver,
    /// The parent has closed, and the directory names the child.
    Complete,
    Abandoned,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct State {
    shards: [Shard; 3],
    transfer_drivers: [Driver; 3],
    /// For each shard, which of [`COMMANDS`] were ever sent to it.
    commands_sent_by_shard: [[bool; COMMANDS.len()]; 3],
    split_phase: SplitPhase,
    /// Whether a shard has ever rejected the transfer, and whether one has ever accepted it.
    ever_rejected_or_accepted: [bool; 2],
}

#[derive(Clone, Copy, PartialEq, Debug)]
enum Action {
    SubmitTransfer,
    PostOrVoidReservation {
        posts: bool,
    },
    ExpireReservation,
    ScanOpenTransfers(usize),
    /// A driver sends its command and receives the response. The payee's account accepts credits or not.
    SendAndReceiveResponse {
        shard: usize,
        accepts: bool,
    },
    /// A driver sends its command, which is delayed or lost.
    SendWithoutResponse(usize),
    /// A delayed or duplicated command arrives, and its response is lost.
    DeliverDelayedCommand {
        shard: usize,
        command: Command,
        accepts: bool,
    },
    /// The payment keeps failing an assertion on the target.
    AbandonFailingTransfer(usize),
    ReplaceLeader(usize),
    AdvanceSplit,
    AbandonSplit,
}

/// A rule that is removed from the protocol.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Mutation {
    RejectionDoesNotConsumeId,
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
    split_parent_shard: usize,
    injected_mutation: Option<Mutation>,
}

impl Protocol {
    fn has_mutation(self, mutation: Mutation) -> bool {
        self.injected_mutation == Some(mutation)
    }

    /// Returns the shard that the directory names for the customer who started on `origin`.
    fn route(self, state: &State, origin: usize) -> usize {
        if origin == self.split_parent_shard && state.split_phase == SplitPhase::Complete {
            SPLIT_CHILD_SHARD
        } else {
            origin
        }
    }

    /// Returns the shard with the authoritative state of the customer who started on `origin`.
    fn owner(self, state: &State, origin: usize) -> usize {
        if origin == self.split_parent_shard && state.split_phase == SplitPhase::ChildTookOver {
            SPLIT_CHILD_SHARD
        } else {
            self.route(state, origin)
        }
    }

    fn accepts_writes(self, state: &State, shard: usize, origin: usize) -> bool {
        let is_frozen = origin == self.split_parent_shard && state.split_phase == SplitPhase::FrozenAndCopied;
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
            Command::CreditPayee | Command::AbandonTransfer | Command::PostOrVoidOnTarget { .. }
                if !serves_payee =>
            {
                Err(ShardNotServingPayee)
            }
            Command::CreditPayee | Command::AbandonTransfer => {
                let accepted = self.decide_credit_leg(ledger, command, accepts);
                state.ever_rejected_or_accepted[usize::from(accepted)] = true;
                Ok(Some(Command::RecordDecision { accepted }))
            }
            Command::PostOrVoidOnTarget { posts } => {
                if ledger.credit_leg == Some(Leg::Pending) {
                    ledger.credit_leg = Some(if posts { Leg::Posted } else { Leg::Voided });
                    ledger.posted_credit_count += u8::from(posts);
                }
                Ok(Some(Command::CloseOnSource))
            }
            Command::RecordDecision { accepted } => {
                let is_undecided = ledger.outgoing_transfer_stage == Some(Stage::AwaitingTargetDecision)
                    || (ledger.outgoing_transfer_stage.is_some()
                        && self.has_mutation(Mutation::DecisionIgnoresStage));
                if serves_payer && is_undecided {
                    self.record_decision(ledger, accepted);
                }
                Ok(None)
            }
            Command::CloseOnSource => {
                ledger.outgoing_transfer_stage = ledger
                    .outgoing_transfer_stage
                    .filter(|stage| !matches!(stage, Stage::Posting | Stage::Voiding));
                Ok(None)
            }
        }
    }

    /// Returns whether the target accepts the transfer.
    fn decide_credit_leg(self, ledger: &mut Shard, command: Command, accepts: bool) -> bool {
        if ledger.competing_transfer.is_some() {
            ledger.competing_transfer = Some(CompetingTransferState::Contested);
            return false;
        }
        let is_in = command == Command::CreditPayee;
        if let Some(leg) = ledger.credit_leg {
            ledger.posted_credit_count += u8::from(
                is_in && ledger.posted_credit_count == 1 && self.has_mutation(Mutation::DuplicateIsCredited),
            );
            return leg != Leg::RejectedWithIdConsumed
                && (is_in || !self.has_mutation(Mutation::AbandonIgnoresCredit));
        }
        if is_in && accepts {
            ledger.credit_leg = Some(if self.is_reservation { Leg::Pending } else { Leg::Posted });
            ledger.posted_credit_count += u8::from(!self.is_reservation);
        } else if !self.has_mutation(Mutation::RejectionDoesNotConsumeId) {
            ledger.credit_leg = Some(Leg::RejectedWithIdConsumed);
        }
        is_in && accepts
    }

    fn record_decision(self, ledger: &mut Shard, accepted: bool) {
        if accepted && self.is_reservation {
            ledger.outgoing_transfer_stage =
                Some(if ledger.is_amount_reserved { Stage::ReservedOnBothShards } else { Stage::Voiding });
        } else {
            ledger.posted_debit_count += u8::from(accepted);
            (ledger.outgoing_transfer_stage, ledger.is_amount_reserved) = (None, false);
        }
    }

    /// Sends a driver's command, and returns it with its destination.
    fn send(self, state: &mut State, shard: usize) -> Option<(usize, Command)> {
        let command = state.transfer_drivers[shard].in_flight_command?;
        let is_local = matches!(command, Command::RecordDecision { .. } | Command::CloseOnSource);
        let destination = if is_local { shard } else { self.route(state, TARGET_SHARD) };
        state.commands_sent_by_shard[destination][COMMANDS.iter().position(|known| *known == command)?] =
            true;
        Some((destination, command))
    }

    fn scan(self, state: &mut State, shard: usize) {
        let (row, driver) = (state.shards[shard].outgoing_transfer_stage, state.transfer_drivers[shard]);
        if driver.in_flight_command.is_some() || driver.last_scanned_stage == row {
            return;
        }
        let in_flight_command = row.and_then(|stage| match stage {
            Stage::AwaitingTargetDecision => Some(Command::CreditPayee),
            Stage::ReservedOnBothShards => None,
            Stage::Posting | Stage::Voiding => {
                Some(Command::PostOrVoidOnTarget { posts: stage == Stage::Posting })
            }
        });
        let in_flight_command = in_flight_command.filter(|_| self.accepts_writes(state, shard, SOURCE_SHARD));
        state.transfer_drivers[shard] = Driver { last_scanned_stage: row, in_flight_command };
    }

    fn advance_split(self, state: &mut State) {
        match state.split_phase {
            SplitPhase::NotStarted => {
                state.shards[SPLIT_CHILD_SHARD] = state.shards[self.split_parent_shard];
                state.split_phase = SplitPhase::FrozenAndCopied;
            }
            SplitPhase::FrozenAndCopied => {
                // The other customer stays with the parent, so the child drops their payment.
                let child = &mut state.shards[SPLIT_CHILD_SHARD];
                if child.competing_transfer.take() == Some(CompetingTransferState::Contested)
                    && !self.has_mutation(Mutation::SplitFreesContestedId)
                {
                    child.credit_leg = Some(Leg::RejectedWithIdConsumed);
                }
                (state.split_phase, state.transfer_drivers[SPLIT_CHILD_SHARD]) =
                    (SplitPhase::ChildTookOver, Driver::default());
            }
            SplitPhase::ChildTookOver => {
                (state.split_phase, state.shards[self.split_parent_shard].outgoing_transfer_stage) =
                    (SplitPhase::Complete, None);
            }
            SplitPhase::Complete | SplitPhase::Abandoned => {}
        }
    }

    /// Applies a client's command or an expiry on the payer's shard.
    fn apply_on_source(self, state: &mut State, action: Action) {
        let shard = if action == Action::ExpireReservation {
            self.owner(state, SOURCE_SHARD)
        } else {
            self.route(state, SOURCE_SHARD)
        };
        if !self.accepts_writes(state, shard, SOURCE_SHARD) {
            return;
        }
        let ledger = &mut state.shards[shard];
        let is_reserved_on_both_sides = ledger.outgoing_transfer_stage == Some(Stage::ReservedOnBothShards);
        if action == Action::SubmitTransfer && !ledger.is_transfer_id_used {
            (ledger.outgoing_transfer_stage, ledger.is_transfer_id_used, ledger.is_amount_reserved) =
                (Some(Stage::AwaitingTargetDecision), true, true);
        } else if action == Action::ExpireReservation && self.is_reservation {
            ledger.is_amount_reserved = false;
            ledger.outgoing_transfer_stage =
                if is_reserved_on_both_sides { Some(Stage::Voiding) } else { ledger.outgoing_transfer_stage };
        } else if let Action::PostOrVoidReservation { posts } = action
            && is_reserved_on_both_sides
        {
            ledger.posted_debit_count += u8::from(posts);
            (ledger.outgoing_transfer_stage, ledger.is_amount_reserved) =
                (Some(if posts { Stage::Posting } else { Stage::Voiding }), false);
        }
    }

    fn step(self, state: &mut State, action: Action) {
        match action {
            Action::SubmitTransfer | Action::PostOrVoidReservation { .. } | Action::ExpireReservation => {
                self.apply_on_source(state, action);
            }
            Action::ScanOpenTransfers(shard) => self.scan(state, shard),
            Action::SendAndReceiveResponse { shard, accepts } => {
                if let Some((destination, command)) = self.send(state, shard)
                    && let Ok(next) = self.apply(state, destination, command, accepts)
                {
                    state.transfer_drivers[shard].in_flight_command = next;
                }
            }
            Action::SendWithoutResponse(shard) => _ = self.send(state, shard),
            Action::DeliverDelayedCommand { shard, command, accepts } => {
                _ = self.apply(state, shard, command, accepts);
            }
            Action::AbandonFailingTransfer(shard) => {
                state.transfer_drivers[shard].in_flight_command = Some(Command::AbandonTransfer);
            }
            Action::ReplaceLeader(shard) => {
                let last_scanned_stage = state.transfer_drivers[shard]
                    .last_scanned_stage
                    .filter(|_| self.has_mutation(Mutation::NewLeaderDoesNotRescan));
                state.transfer_drivers[shard] = Driver { last_scanned_stage, in_flight_command: None };
            }
            Action::AdvanceSplit => self.advance_split(state),
            Action::AbandonSplit => {
                (state.split_phase, state.shards[SPLIT_CHILD_SHARD]) =
                    (SplitPhase::Abandoned, Shard::default());
                if !self.has_mutation(Mutation::AbandonedSplitDoesNotRescan) {
                    state.transfer_drivers[self.split_parent_shard].last_scanned_stage = None;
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
        let is_pending = payee.credit_leg == Some(Leg::Pending);
        payee.posted_credit_count <= payer.posted_debit_count + u8::from(payer.is_amount_reserved)
            && payer.posted_debit_count <= payee.posted_credit_count + u8::from(is_pending)
            && (payer.outgoing_transfer_stage.is_some()
                || (payer.posted_debit_count == payee.posted_credit_count
                    && !payer.is_amount_reserved
                    && !is_pending))
    }

    /// Returns whether a run without faults closes the transfer.
    fn terminates(self, mut state: State) -> bool {
        while matches!(state.split_phase, SplitPhase::FrozenAndCopied | SplitPhase::ChildTookOver) {
            self.advance_split(&mut state);
        }
        let shard = self.owner(&state, SOURCE_SHARD);
        let round = [
            Action::ScanOpenTransfers(shard),
            Action::SendAndReceiveResponse { shard, accepts: true },
            Action::PostOrVoidReservation { posts: true },
        ];
        round.into_iter().cycle().take(8 * round.len()).any(|action| {
            self.step(&mut state, action);
            state.shards[shard].outgoing_transfer_stage.is_none()
        })
    }
}

impl Model for Protocol {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let (shards, transfer_drivers, commands_sent_by_shard, ever_rejected_or_accepted) =
            Default::default();
        let empty = State {
            shards,
            transfer_drivers,
            commands_sent_by_shard,
            split_phase: SplitPhase::NotStarted,
            ever_rejected_or_accepted,
        };
        let mut with_held_id = empty;
        with_held_id.shards[TARGET_SHARD].competing_transfer = Some(CompetingTransferState::Uncontested);
        // A reservation's leg has a derived id.
        if self.is_reservation { vec![empty] } else { vec![empty, with_held_id] }
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        actions.extend([Action::SubmitTransfer, Action::ExpireReservation, Action::AdvanceSplit]);
        actions.extend([false, true].map(|posts| Action::PostOrVoidReservation { posts }));
        if state.split_phase == SplitPhase::FrozenAndCopied {
            actions.push(Action::AbandonSplit);
        }
        for shard in SHARDS {
            actions.extend([Action::ScanOpenTransfers(shard), Action::ReplaceLeader(shard)]);
            if let Some(command) = state.transfer_drivers[shard].in_flight_command {
                actions.push(Action::SendWithoutResponse(shard));
                actions
                    .extend([false, true].map(|accepts| Action::SendAndReceiveResponse { shard, accepts }));
                actions.extend(
                    (command == Command::CreditPayee).then_some(Action::AbandonFailingTransfer(shard)),
                );
            }
            for (command, _) in
                COMMANDS.into_iter().zip(state.commands_sent_by_shard[shard]).filter(|(_, is_sent)| *is_sent)
            {
                actions.push(Action::DeliverDelayedCommand { shard, command, accepts: true });
                actions.extend((command == Command::CreditPayee).then_some(Action::DeliverDelayedCommand {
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
        state.shards.iter().all(|shard| shard.posted_debit_count.max(shard.posted_credit_count) <= 2)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::<Self>::always("conservation", |model, state| model.conserves_money(state)),
            Property::<Self>::always("at most once", |model, state| {
                let (payer, payee) = model.payer_and_payee_shards(state);
                payer.posted_debit_count <= 1 && payee.posted_credit_count <= 1
            }),
            Property::<Self>::always("final decisions", |_, state| {
                state.ever_rejected_or_accepted != [true, true]
            }),
            Property::<Self>::always("termination", |model, state| model.terminates(*state)),
            Property::<Self>::sometimes("posted by the child", |model, state| {
                let (payer, payee) = model.payer_and_payee_shards(state);
                state.commands_sent_by_shard[SPLIT_CHILD_SHARD].contains(&true)
                    && payer.outgoing_transfer_stage.is_none()
                    && payee.posted_credit_count == 1
            }),
            Property::<Self>::sometimes("rejected", |model, state| {
                state.ever_rejected_or_accepted[0]
                    && model.payer_and_payee_shards(state).0.outgoing_transfer_stage.is_none()
            }),
        ]
    }
}

#[test]
fn protocol_is_safe_and_terminates() {
    for (is_reservation, split_parent_shard) in
        [(false, SOURCE_SHARD), (false, TARGET_SHARD), (true, SOURCE_SHARD), (true, TARGET_SHARD)]
    {
        let checker = Protocol { is_reservation, split_parent_shard, injected_mutation: None }
            .checker()
            .spawn_bfs()
            .join();
        println!(
            "reservation: {is_reservation}, parent: {split_parent_shard}, states: {}",
            checker.unique_state_count()
        );
        checker.assert_properties();
    }
}

#[test]
fn checker_finds_each_mutation() {
    for (mutation, is_reservation, split_parent_shard, violated) in [
        (Mutation::RejectionDoesNotConsumeId, false, TARGET_SHARD, "conservation"),
        (Mutation::DuplicateIsCredited, false, TARGET_SHARD, "at most once"),
        (Mutation::AbandonIgnoresCredit, false, TARGET_SHARD, "final decisions"),
        (Mutation::DecisionIgnoresStage, true, TARGET_SHARD, "conservation"),
        (Mutation::NewLeaderDoesNotRescan, false, TARGET_SHARD, "termination"),
        (Mutation::AbandonedSplitDoesNotRescan, false, SOURCE_SHARD, "termination"),
        (Mutation::SplitDoesNotFreeze, false, TARGET_SHARD, "conservation"),
        (Mutation::SplitFreesContestedId, false, TARGET_SHARD, "conservation"),
    ] {
        let checker = Protocol { is_reservation, split_parent_shard, injected_mutation: Some(mutation) }
            .checker()
            .spawn_bfs()
            .join();
        assert!(checker.discovery(violated).is_some(), "{mutation:?} must violate {violated}");
    }
}
