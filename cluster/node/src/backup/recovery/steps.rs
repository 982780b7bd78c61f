//! Derives from the other shards' logs what a lost shard did after its own log ends.
//!
//! | another shard's log has | so the lost shard had |
//! |---|---|
//! | `in`, accepted | sent the transfer |
//! | `end` | posted or voided its reservation |
//! | `decide`, accepted | received the transfer |
//! | `ended` | posted or voided the leg of that shard's reservation |
//! | a committed transaction | posted its side |
//! | an event whose id has its home on the lost shard | registered that id |
//! | a payment for one of its receivables | ordered that payment at a day-end |
//!
//! Each of these entries has a later log time than the lost shard's step that caused it, so earlier entries can be
//! ignored.

use crate::directory::Directory;
use fen_base::entry_batch::{self, PackedCommand};
use fen_base::peer_request::split_outcomes;
use fen_book::home::{Home, home, transfer_id_home};
use fen_book::id_homes::IdRegistration;
use fen_book::reversal::reversed_payment_id;
use fen_book::{AccountId, Amount, CreateTransferStatus, EVENTS_MAX, Transfer, TransferId};
use fen_raft::{EntryBatch, GroupId, LogPosition, ResponseRecipient, StateMachine as _};
use fen_shard::ShardMachine;
use fen_shard::books::ShardLedger;
use fen_shard::cross_shard_transfer::decisions::decode_decisions;
use fen_shard::cross_shard_transfer::steps::{self, LegDecision, LegEnd};
use fen_shard::cross_shard_transfer::table::{CrossShardStage, CrossShardTransfer};
use fen_shard::id_registrations::registrations_of_command;
use fen_shard::kind;
use fen_shard::slot_check::unwrap_command;
use fen_shard::transaction::{Step, Transaction, decode_steps};
use std::io;
use std::sync::Arc;
use zerocopy::{FromBytes, IntoBytes};

/// A cross-shard step that the lost shard took. `pair` holds the source and target shards, which identify the
/// clearing account.
#[derive(Debug)]
pub(super) enum LostShardStep {
    /// The lost shard received a transfer. `amount` is `None` if the source shard is still waiting for the decision.
    ReceivedTransfer { pair: (u32, u32), transfer: Transfer, amount: Option<Amount> },
    /// The lost shard posted or voided the leg of another shard's reservation, or that shard is still waiting for it to.
    PostedOrVoidedIncomingLeg { pair: (u32, u32), end: LegEnd, is_awaited: bool },
    /// The lost shard sent a transfer, of which the target shard accepted `amount`. If the transfer reverses a posted
    /// cross-shard reservation, `reversed_post` is the target shard's record of that post.
    SentTransfer { target: u32, transfer: Transfer, amount: Amount, reversed_post: Option<Transfer> },
    /// The lost shard posted or voided a reservation, if the id belongs to one of its own.
    PostedOrVoidedReservation(LegEnd),
    /// A transaction has committed, so the lost shard's claim must be posted, if it still has one.
    CommittedChain(Transaction),
    /// The lost shard decided this loan event. Legs that it cannot post again follow as chain events.
    PostedLoanEvent(Transaction),
    /// A committed transaction had this one event on the lost shard.
    PostedChainEvent(Transaction),
    /// The lost shard changed lending state or id markers that this command restores.
    ChangedState(PackedCommand),
    /// A day-end, possibly the lost shard's, ordered a payment. Unless another shard has posted it, the lost shard decides it.
    OrderedDayEndPayment { payment: Transfer, is_posted: bool },
}

pub(super) struct LostShardStepCollector {
    cluster_directory: Arc<Directory>,
    lost_shard: u32,
    after_log_time: u64,
    /// The steps with their log times.
    steps: Vec<(u64, LostShardStep)>,
    /// The day-end payments in the log that is being replayed, with their log times.
    day_end_payments: Vec<(u64, Transfer)>,
    /// The ids that the other shards' events have registered on the lost shard.
    registrations: Vec<IdRegistration>,
}

/// Decodes records from unaligned bytes.
fn decode_unaligned_records<T: FromBytes>(bytes: &[u8]) -> Vec<T> {
    bytes.chunks_exact(size_of::<T>()).filter_map(|record| T::read_from_bytes(record).ok()).collect()
}

/// Returns the payments of a command that a day-end has ordered. Recourse need not involve the debtor's shard at all.
fn day_end_payments_in(command: &PackedCommand) -> impl Iterator<Item = Transfer> {
    let transfers = match unwrap_command(command) {
        (kind::RESERVE_ON_SOURCE, body) => decode_unaligned_records(body),
        (kind::APPLY_LEG_ON_TARGET, body) => {
            decode_unaligned_records(body.get(steps::STEP_HEADER_BYTES..).unwrap_or_default())
        }
        _ => Vec::new(),
    };
    transfers.into_iter().filter(steps::pays_due_receivable)
}

fn is_accepted(decision: &LegDecision) -> bool {
    decision.status() == Some(CreateTransferStatus::Created)
}

pub(super) fn has_posted(books: &ShardLedger, id: TransferId) -> io::Result<bool> {
    Ok(books
        .shard()
        .find_record(id)
        .map_err(io::Error::other)?
        .is_some_and(|record| record.is_money_transfer()))
}

/// Returns the post of a cross-shard reservation that an incoming transfer reverses, if any.
fn find_reversed_post(books: &ShardLedger, transfer: &Transfer) -> io::Result<Option<Transfer>> {
    let Some(payment) = reversed_payment_id(transfer) else { return Ok(None) };
    let record = books.shard().find_record(payment).map_err(io::Error::other)?;
    Ok(record.filter(|record| steps::reverses_cross_shard_post(transfer, record)))
}

/// Applies an entry of a shard's log, and records the steps that it proves of other shards that are lost.
pub(super) fn apply_and_collect(
    collectors: &mut [&mut LostShardStepCollector],
    machine: &mut ShardMachine,
    position: LogPosition,
    batch: &EntryBatch,
) -> io::Result<()> {
    let time = entry_batch::entry_batch_log_time(&batch.body);
    let mut concerned: Vec<_> =
        collectors.iter_mut().filter(|collector| time > collector.after_log_time).collect();
    if concerned.is_empty() {
        return machine.apply(position, batch, ResponseRecipient::Discard).map(drop);
    }
    let commands = entry_batch::unpack_entry_batch(batch.body.clone()).map_err(io::Error::other)?;
    for collector in &mut concerned {
        for command in &commands {
            collector.inspect_before(machine.books(), command, time);
        }
    }
    let responses = split_outcomes(machine.apply(position, batch, ResponseRecipient::Client)?.0);
    for (command, response) in commands.iter().zip(responses.unwrap_or_default()) {
        let response = response.unwrap_or_default();
        for collector in &mut concerned {
            collector.inspect_after(machine.books(), (command, &response), time)?;
        }
    }
    Ok(())
}

impl LostShardStepCollector {
    pub(super) fn lost_shard(&self) -> u32 {
        self.lost_shard
    }

    pub(super) fn new(cluster_directory: Arc<Directory>, lost_shard: u32, after_log_time: u64) -> Self {
        Self {
            cluster_directory,
            lost_shard,
            after_log_time,
            steps: Vec::new(),
            day_end_payments: Vec::new(),
            registrations: Vec::new(),
        }
    }

    /// Returns whether the lost shard serves an account, which was on shard `then` when the transfer started.
    fn is_on_lost_shard(&self, account: AccountId, then: u32) -> bool {
        match home(account) {
            Home::Slot(slot) => self.cluster_directory.shard_of_slot(slot) == Some(GroupId(self.lost_shard)),
            Home::Everywhere | Home::Inherited => then == self.lost_shard,
        }
    }

    /// Inspects a command before it is applied, because it removes the open transfers that it refers to.
    fn inspect_before(&mut self, books: &ShardLedger, command: &PackedCommand, time: u64) {
        self.add_steps_from_outcomes(books, command, time);
        self.day_end_payments.extend(day_end_payments_in(command).map(|payment| (time, payment)));
        let (number, body) = unwrap_command(command);
        let (directory, lost) = (&self.cluster_directory, Some(GroupId(self.lost_shard)));
        let events = registrations_of_command(number, body).into_iter();
        self.registrations
            .extend(events.filter(|event| directory.shard_of_slot(transfer_id_home(event.id)) == lost));
    }

    fn inspect_after(
        &mut self,
        books: &ShardLedger,
        (command, response): (&PackedCommand, &[u8]),
        time: u64,
    ) -> io::Result<()> {
        let body = command.body.get(steps::STEP_HEADER_BYTES..).unwrap_or_default();
        if unwrap_command(command).0 == kind::TRANSACTION_STEPS {
            for (step, transaction) in self.steps_with_lost_shard(command) {
                if books.commit_time(transaction.attempt)?.is_some() {
                    self.add_committed_chain(transaction, time);
                } else if matches!(step, Step::Release { .. }) && transaction.decider == self.lost_shard {
                    // A late `Decide` must not credit the funds that were released.
                    let mut body = Vec::new();
                    transaction.encode(Step::Abort, &mut body);
                    let abort = PackedCommand { kind: kind::TRANSACTION_STEPS, body: body.into() };
                    self.steps.push((time, LostShardStep::ChangedState(abort)));
                }
            }
        } else if command.kind == kind::END_LEG_ON_TARGET {
            self.steps.extend(
                decode_unaligned_records::<LegEnd>(body)
                    .into_iter()
                    .map(|end| (time, LostShardStep::PostedOrVoidedReservation(end))),
            );
        } else if [kind::APPLY_LEG_ON_TARGET, kind::ABANDON_LEG_ON_TARGET].contains(&command.kind) {
            let (source, target) = steps::decode_source_and_target(&command.body);
            let requested = decode_unaligned_records::<Transfer>(body);
            // A step that was skipped or sent to the wrong shard has no decisions.
            let decisions = decode_decisions(response, requested.iter()).unwrap_or_default();
            for (transfer, decision) in requested.into_iter().zip(decisions) {
                if is_accepted(&decision) && self.is_on_lost_shard(transfer.debit_account_id, source) {
                    let (amount, reversed_post) = (decision.amount, find_reversed_post(books, &transfer)?);
                    self.steps.push((
                        time,
                        LostShardStep::SentTransfer { target, transfer, amount, reversed_post },
                    ));
                }
            }
        }
        Ok(())
    }

    /// Returns a command's steps after the first round, of the transactions in which the lost shard takes part.
    fn steps_with_lost_shard(&self, command: &PackedCommand) -> Vec<(Step, Transaction)> {
        let (number, body) = unwrap_command(command);
        let mut steps =
            (number == kind::TRANSACTION_STEPS).then(|| decode_steps(body)).flatten().unwrap_or_default();
        steps.retain(|(_, transaction)| transaction.participants().contains(&self.lost_shard));
        steps
    }

    fn add_committed_chain(&mut self, transaction: Transaction, time: u64) {
        let own = transaction.events.iter().filter(|event| event.side(self.lost_shard).is_some());
        let events: Vec<_> =
            own.map(|event| Transaction { events: vec![*event], loan: None, ..transaction }).collect();
        if transaction.loan.is_some() && transaction.decider == self.lost_shard {
            self.steps.push((time, LostShardStep::PostedLoanEvent(transaction.clone())));
        }
        self.steps.push((time, LostShardStep::CommittedChain(transaction)));
        self.steps.extend(events.into_iter().map(|event| (time, LostShardStep::PostedChainEvent(event))));
    }

    fn add_steps_from_outcomes(&mut self, books: &ShardLedger, command: &PackedCommand, time: u64) {
        let open = |id: TransferId| books.cross_shard_transfers().get(id);
        if [kind::DECIDE_ON_SOURCE, kind::ACCEPT_RANGES_ON_SOURCE].contains(&command.kind) {
            let decisions = if command.kind == kind::DECIDE_ON_SOURCE {
                decode_unaligned_records(&command.body)
            } else {
                books.cross_shard_transfers().expand_ranges(&decode_unaligned_records(&command.body))
            };
            for decision in decisions.into_iter().filter(is_accepted) {
                if let Some(open) = open(decision.transfer_id)
                    .filter(|open| open.stage() == CrossShardStage::AwaitingTargetDecision)
                {
                    self.add_next_step(books, &open, Some(decision.amount), time);
                }
            }
        } else if command.kind == kind::RECORD_LEG_END_ON_SOURCE {
            for open in decode_unaligned_records::<TransferId>(&command.body).into_iter().filter_map(open) {
                if open.stage() != CrossShardStage::AwaitingTargetDecision {
                    self.add_next_step(books, &open, None, time);
                }
            }
        }
    }

    /// Adds what a shard's final ledger shows: the steps that it is still waiting for, which the lost shard may have taken
    /// and spent the money of, and the outcomes of the day-end payments in its log.
    pub(super) fn add_final_steps(&mut self, books: &ShardLedger) -> io::Result<()> {
        for open in books.cross_shard_transfers().by_id() {
            self.add_next_step(books, &open, None, u64::MAX);
        }
        for (time, payment) in self.day_end_payments.drain(..) {
            let is_posted = has_posted(books, payment.id)?;
            self.steps.push((time, LostShardStep::OrderedDayEndPayment { payment, is_posted }));
        }
        Ok(())
    }

    /// Records the step that an open transfer needs next from the lost shard, if any.
    fn add_next_step(
        &mut self,
        books: &ShardLedger,
        open: &CrossShardTransfer,
        amount: Option<Amount>,
        time: u64,
    ) {
        let (pair, transfer) = ((open.source_shard(books.number()), open.target_shard), open.transfer);
        let is_awaited = time == u64::MAX;
        let step = match open.stage() {
            CrossShardStage::AwaitingTargetDecision => {
                LostShardStep::ReceivedTransfer { pair, transfer, amount }
            }
            CrossShardStage::Posting => LostShardStep::PostedOrVoidedIncomingLeg {
                pair,
                end: LegEnd::post(transfer.id, open.posted_amount_or_initiator),
                is_awaited,
            },
            CrossShardStage::Voiding => {
                LostShardStep::PostedOrVoidedIncomingLeg { pair, end: LegEnd::void(transfer.id), is_awaited }
            }
            CrossShardStage::ReservedOnBothShards => return,
        };
        if self.is_on_lost_shard(transfer.credit_account_id, open.target_shard) {
            self.steps.push((time, step));
        }
    }

    /// Returns the steps in the order in which to repeat them: credits first, because debits may depend on them. The
    /// lending commands go in between, because they can release holds and have no suspense account to fall back on.
    pub(super) fn finish(mut self, lending_commands: Vec<PackedCommand>) -> Vec<LostShardStep> {
        self.steps.extend(
            lending_commands.into_iter().map(|command| (u64::MAX, LostShardStep::ChangedState(command))),
        );
        let lost_shard = self.lost_shard;
        let phase = |step: &LostShardStep| match step {
            LostShardStep::CommittedChain(_) => 0,
            LostShardStep::PostedChainEvent(one) if one.events[0].payer_shard != lost_shard => 1,
            LostShardStep::PostedLoanEvent(_)
            | LostShardStep::ReceivedTransfer { .. }
            | LostShardStep::PostedOrVoidedIncomingLeg { .. } => 1,
            LostShardStep::ChangedState(_) => 2,
            LostShardStep::SentTransfer { .. }
            | LostShardStep::PostedOrVoidedReservation(_)
            | LostShardStep::PostedChainEvent(_) => 3,
            LostShardStep::OrderedDayEndPayment { .. } => 4,
        };
        self.steps.sort_by_key(|(time, step)| (phase(step), *time));
        // Markers come last, because one for an event that had lost its id must not reject the winner.
        let markers = self.registrations.chunks(EVENTS_MAX).map(|chunk| {
            let body = chunk.as_bytes().to_vec().into();
            LostShardStep::ChangedState(PackedCommand { kind: kind::REGISTER_IDS, body })
        });
        self.steps.into_iter().map(|(_, step)| step).chain(markers).collect()
    }
}
