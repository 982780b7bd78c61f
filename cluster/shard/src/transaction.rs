//! The transaction that posts a linked chain or a [loan event](loan_event) on several shards: claim, decide, resolve.
//!
//! ```text
//! coordinator --Claim-->   every shard but the decider   checks its side, and reserves it
//!             --Decide-->  the decider                   checks its side, posts it, and stores the outcome
//!             --Commit-->  the other shards              post their sides, or with Release free them
//! ```
//! Each step is a log entry with the whole transaction, and its response is a [`View`]. The [`coordinator`](crate::coordinator) runs in the
//! gateway and keeps nothing on disk. A shard that is left with a claim sends `Abort` to the decider, and follows the response.
//!
//! **Invariants.**
//! - An attempt commits if and only if the decider's history has its commit marker. The first `Decide` or `Abort` writes
//!   that marker or the opposite one, so a late duplicate changes nothing. A split copies markers with the history.
//! - A claim is released only if `Decide` was never sent or the decider has aborted the attempt.
//! - An event that a claim could affect waits: it has no effect, and is sent again. A waiting transaction first releases its
//!   own claims, so there is no deadlock.
//! - A client gets its response after every side is posted, or after the rejected id is consumed on its payer's shard.
//!
//! **Limits.** A claim fixes amounts in advance, so the events that reserve, post, void, balance, close or check a condition must all be on
//! one shard, which then decides. See [`Transaction::new`].

pub mod claims;
pub mod loan_event;
pub(crate) mod order;
#[cfg(test)]
mod tests;

use crate::cross_shard_transfer::steps::mark_cross_shard;
use fen_book::clearing::{clearing_account, incoming_leg, outgoing_reservation};
use fen_book::condition::is_condition;
use fen_book::home::{Slot, SlotRoute, slot_route};
use fen_book::loan::order::LoanOperation;
use fen_book::transfer::EXCHANGE_CODE;
use fen_book::{AccountId, Amount, Code, Transfer, TransferFlags, TransferId};
use loan_event::{LoanEvent, Party};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The maximum number of events in the transactions of one command.
pub const TRANSACTION_EVENTS_MAX: usize = 4_096;

/// The number of a command's events for which a loan event counts at least, because its legs are not known in advance.
const LOAN_EVENT_WEIGHT: usize = 16;
/// Added to the number of a step that is followed by a loan event.
const HAS_LOAN_EVENT: u16 = 0x100;

pub(crate) const BALANCING_FLAGS: TransferFlags =
    TransferFlags::BALANCING_DEBIT.with(TransferFlags::BALANCING_CREDIT);
pub(crate) const CLOSING_FLAGS: TransferFlags =
    TransferFlags::CLOSING_DEBIT.with(TransferFlags::CLOSING_CREDIT);
pub(crate) const RESOLVING_FLAGS: TransferFlags =
    TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER);

/// An event of a chain with the shards of its accounts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct PlacedTransfer {
    /// The event as the client submitted it.
    pub transfer: Transfer,
    /// The amount that all sides assume. It differs from the requested one only for a balancing transfer between shards.
    pub amount: Amount,
    /// The shard that owns the event's id and gives it its timestamp.
    pub payer_shard: u32,
    /// The shard of the credited account.
    pub payee_shard: u32,
    has_payee_code: u32,
    payee_code: u32,
}

/// Returns whether a book rejects a new transfer before it looks for the payee.
fn is_malformed(transfer: &Transfer) -> bool {
    transfer.flags.has_unknown()
        || !transfer.timestamp.is_zero()
        || !transfer.pending_id.is_zero()
        || transfer.ledger.is_zero()
}

impl PlacedTransfer {
    /// Places a client's event.
    pub fn new(mut transfer: Transfer, payer_shard: u32, payee_shard: u32) -> Self {
        if transfer.flags.has_unknown() {
            // Some unknown flags have a meaning between shards. This one has none.
            transfer.flags =
                TransferFlags::from_bits(1 << 12).with(transfer.flags.only(TransferFlags::LINKED));
        }
        let payee_shard = if is_malformed(&transfer) { payer_shard } else { payee_shard };
        let is_unknown = payer_shard != payee_shard && transfer.flags.intersects(BALANCING_FLAGS);
        let amount = if is_unknown { Amount::ZERO } else { transfer.amount };
        Self { transfer, amount, payer_shard, payee_shard, has_payee_code: 0, payee_code: 0 }
    }

    /// Returns whether the event has a side on two shards.
    pub fn is_cross_shard(&self) -> bool {
        self.payer_shard != self.payee_shard
    }

    /// Returns whether the event is an immediate transfer of a fixed amount.
    pub fn is_plain(&self) -> bool {
        self.transfer.flags.without(TransferFlags::LINKED) == TransferFlags::NONE
            && !is_condition(&self.transfer)
    }

    /// Returns the event in the form in which its payer's shard admits and authorises any transfer.
    pub fn to_marked(&self) -> Transfer {
        let is_between = matches!(slot_route(&self.transfer), SlotRoute::Between(..));
        if self.is_cross_shard() || (is_between && is_malformed(&self.transfer)) {
            mark_cross_shard(&self.transfer, self.payee_shard)
        } else {
            self.transfer
        }
    }

    /// Returns the event as a shard's book sees it, if it concerns that shard.
    pub fn side(&self, shard: u32) -> Option<Transfer> {
        match (shard == self.payer_shard, shard == self.payee_shard) {
            (true, true) => Some(self.transfer),
            (true, false) => Some(outgoing_reservation(&self.transfer, self.clearing_account()?)),
            (false, true) => Some(incoming_leg(&self.transfer, self.clearing_account()?)),
            (false, false) => None,
        }
    }

    /// Returns the clearing account of an event between two shards.
    pub fn clearing_account(&self) -> Option<AccountId> {
        clearing_account(self.payer_shard, self.payee_shard, self.transfer.ledger)
    }

    /// Returns the code of the payee's account, once its shard has reported it.
    pub(crate) fn payee_code(&self) -> Option<Code> {
        u16::try_from(self.payee_code).ok().filter(|_| self.has_payee_code != 0).map(Code::new)
    }

    pub(crate) fn set_payee_code(&mut self, code: u16) {
        (self.has_payee_code, self.payee_code) = (1, code.into());
    }

    /// Returns the shards on which the event's effect depends on more than its checks.
    fn shards_that_must_decide(&self) -> impl Iterator<Item = u32> {
        let flags = self.transfer.flags;
        let needs_both = flags.intersects(TransferFlags::PENDING.with(RESOLVING_FLAGS).with(CLOSING_FLAGS));
        let payer =
            (needs_both || flags.contains(TransferFlags::BALANCING_DEBIT) || is_condition(&self.transfer))
                .then_some(self.payer_shard);
        let payee =
            (needs_both || flags.contains(TransferFlags::BALANCING_CREDIT)).then_some(self.payee_shard);
        payer.into_iter().chain(payee)
    }
}

/// One attempt to post a chain or a loan event.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Transaction {
    /// Names the attempt, and is the id of its markers.
    pub attempt: TransferId,
    /// The shard that decides.
    pub decider: u32,
    /// A slot of the decider. After a split, the shard that serves it has the outcome.
    pub decider_slot: Slot,
    /// The chain's events, or the legs that the loan event is assumed to have, in order.
    pub events: Vec<PlacedTransfer>,
    /// The loan event, unless this is a chain.
    pub loan: Option<Box<LoanEvent>>,
}

impl Transaction {
    /// Chooses the decider of a chain, for which `slot_of` returns a slot. Returns `None` if the chain is too long, if two
    /// shards would have to decide, or if it is a currency exchange, whose reversal only one book can check.
    pub fn new(events: Vec<PlacedTransfer>, slot_of: impl FnOnce(u32) -> Option<Slot>) -> Option<Self> {
        let mut required: BTreeSet<u32> =
            events.iter().flat_map(PlacedTransfer::shards_that_must_decide).collect();
        let is_exchange = |event: &PlacedTransfer| {
            event.transfer.code.get() == EXCHANGE_CODE && event.transfer.user_data_128 != 0
        };
        if required.len() > 1 || events.len() > TRANSACTION_EVENTS_MAX || events.iter().any(is_exchange) {
            return None;
        }
        let decider = required.pop_first().or_else(|| order::best_decider(&events))?;
        Some(Self { attempt: TransferId::ZERO, decider, decider_slot: slot_of(decider)?, events, loan: None })
    }

    /// Creates the transaction of a loan event, given the loan's shard and one of its slots.
    pub fn of_loan_event(
        operation: LoanOperation,
        (decider, decider_slot): (u32, Slot),
        party: Option<Party>,
    ) -> Self {
        let loan =
            Some(Box::new(LoanEvent { operation, party, standing: None, remote_usage: BTreeMap::new() }));
        Self { attempt: TransferId::ZERO, decider, decider_slot, events: Vec::new(), loan }
    }

    /// Returns the loan event's account on another shard, if it has one.
    pub fn party(&self) -> Option<Party> {
        self.loan.as_ref()?.party
    }

    /// Returns the id of the loan event, or of the chain's first event.
    pub(crate) fn first_id(&self) -> TransferId {
        self.loan
            .as_ref()
            .map_or_else(|| self.events[0].transfer.id, |loan| TransferId::new(loan.operation.id))
    }

    /// Returns the transaction's share of [`TRANSACTION_EVENTS_MAX`].
    pub(crate) fn weight(&self) -> usize {
        self.events.len().max(if self.loan.is_some() { LOAN_EVENT_WEIGHT } else { 0 })
    }

    /// Replaces the legs of a loan event.
    pub(crate) fn set_legs(&mut self, legs: impl Iterator<Item = Transfer>) {
        let Some(Party { account, shard }) = self.party() else { return };
        let shard_of = |id| if id == account { shard } else { self.decider };
        let place = |leg: Transfer| {
            PlacedTransfer::new(leg, shard_of(leg.debit_account_id), shard_of(leg.credit_account_id))
        };
        self.events = legs.map(place).collect();
    }

    /// Returns the shards that have a side.
    pub fn participants(&self) -> BTreeSet<u32> {
        let of_events = self.events.iter().flat_map(|event| [event.payer_shard, event.payee_shard]);
        of_events.chain([self.decider]).chain(self.party().map(|party| party.shard)).collect()
    }

    /// Returns whether another shard than the decider has a side. If not, the attempt needs no marker.
    pub fn has_claims(&self) -> bool {
        self.events.iter().any(|event| event.is_cross_shard() || event.payer_shard != self.decider)
    }

    /// Returns a shard's side: the events as its book sees them, each with its index in the chain.
    pub fn side(&self, shard: u32) -> impl Iterator<Item = (usize, Transfer)> {
        self.events.iter().enumerate().filter_map(move |(index, event)| Some((index, event.side(shard)?)))
    }

    /// Appends a step of this transaction to a command's body.
    pub fn encode(&self, step: Step, body: &mut Vec<u8>) {
        let (number, consumed) = match step {
            Step::Check => (1, 0),
            Step::Claim => (2, 0),
            Step::Decide => (3, 0),
            Step::Abort => (4, 0),
            Step::Commit => (5, 0),
            Step::Release { consumed } => (6, consumed.map_or(0, |index| index + 1)),
            Step::Repeat => (7, 0),
        };
        let to_u32 = |count: usize| u32::try_from(count).expect("a chain is short");
        let header = StepHeader {
            attempt: self.attempt,
            step: if self.loan.is_some() { number | HAS_LOAN_EVENT } else { number },
            decider_slot: self.decider_slot.number(),
            decider: self.decider,
            consumed: to_u32(consumed),
            event_count: to_u32(self.events.len()),
        };
        body.extend_from_slice(header.as_bytes());
        body.extend_from_slice(self.events.as_bytes());
        if let Some(loan) = &self.loan {
            loan.encode(body);
        }
    }
}

/// What a shard is to do with a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Step {
    /// Checks the side, to find the status of a chain that will be rejected, or the legs of a loan event.
    Check,
    /// Checks and claims the side.
    Claim,
    /// Checks and posts the decider's side, and stores the outcome. Sent only if all other sides are claimed.
    Decide,
    /// Returns the outcome, and first stores `Aborted` if there is none.
    Abort,
    /// Posts the claimed side.
    Commit,
    /// Releases the side, if it is claimed.
    Release {
        /// The rejected event whose id this shard must consume.
        consumed: Option<usize>,
    },
    /// Posts the side on a recovered shard, unless the book rejects it. It is applied offline and never logged.
    Repeat,
}

/// Precedes the events of a step in the log.
#[derive(FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
struct StepHeader {
    attempt: TransferId,
    step: u16,
    decider_slot: u16,
    decider: u32,
    /// One more than the index of the consumed event, or zero.
    consumed: u32,
    event_count: u32,
}

/// Decodes the body of a command, or returns `None` if it is malformed.
pub fn decode_steps(mut body: &[u8]) -> Option<Vec<(Step, Transaction)>> {
    let mut steps = Vec::new();
    while !body.is_empty() {
        let (header, rest) = StepHeader::read_from_prefix(body).ok()?;
        let count = usize::try_from(header.event_count).ok()?;
        let consumed = usize::try_from(header.consumed).ok().filter(|consumed| *consumed <= count)?;
        let step = match header.step & !HAS_LOAN_EVENT {
            1 => Step::Check,
            2 => Step::Claim,
            3 => Step::Decide,
            4 => Step::Abort,
            5 => Step::Commit,
            6 => Step::Release { consumed: consumed.checked_sub(1) },
            7 => Step::Repeat,
            _unknown => return None,
        };
        let records;
        (records, body) = rest.split_at_checked(count.checked_mul(size_of::<PlacedTransfer>())?)?;
        let events: Vec<PlacedTransfer> = crate::command_subjects::iter_packed_records(records).collect();
        let is_placed =
            |event: &PlacedTransfer| !event.is_cross_shard() || event.clearing_account().is_some();
        let mut loan = None;
        if header.step & HAS_LOAN_EVENT != 0 {
            let event;
            (event, body) = LoanEvent::decode(body)?;
            loan = Some(Box::new(event));
        }
        if !(usize::from(loan.is_none())..=TRANSACTION_EVENTS_MAX).contains(&count)
            || !events.iter().all(is_placed)
        {
            return None;
        }
        let (attempt, decider_slot) = (header.attempt, Slot::from_number(header.decider_slot)?);
        steps.push((step, Transaction { attempt, decider: header.decider, decider_slot, events, loan }));
    }
    Some(steps)
}

/// Returns the client's transfers and loan events in the body of a command.
pub fn events_in_steps(body: &[u8]) -> (Vec<Transfer>, Vec<LoanOperation>) {
    let (mut transfers, mut loan_events) = (Vec::new(), Vec::new());
    for (_, transaction) in decode_steps(body).unwrap_or_default() {
        match transaction.loan {
            Some(loan) => loan_events.push(loan.operation),
            None => transfers.extend(transaction.events.iter().map(|event| event.transfer)),
        }
    }
    (transfers, loan_events)
}

/// Returns the loan events that the body of a command may post.
pub(crate) fn decided_loan_events(body: &[u8]) -> Vec<LoanOperation> {
    let decided = decode_steps(body).into_iter().flatten().filter(|(step, _)| *step == Step::Decide);
    decided.filter_map(|(_, transaction)| Some(transaction.loan?.operation)).collect()
}

/// A shard's response to a step. The response to a command is a JSON array of these.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct View {
    /// The result.
    pub verdict: Verdict,
    /// The codes of this shard's payees, by event. A payer's spending rule may need them.
    pub payee_codes: Vec<(usize, u16)>,
    /// The bytes of the standing of a loan event's party, if it is on this shard.
    pub standing: Option<[u128; 2]>,
}

/// The result of a step.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Verdict {
    /// The side has passed its checks.
    Passed,
    /// The side has not.
    Rejected(Rejection),
    /// The result depends on another transaction, or on a payee's code that the step lacks.
    Waits,
    /// Balancing transfers move these amounts, by event, and not the assumed ones.
    OtherAmounts(Vec<(usize, u128)>),
    /// A loan event has the legs with these bytes, and has had no effect.
    Legs(Vec<[u128; 8]>),
    /// The side is posted. These are the timestamps of the events whose payer or loan is on this shard.
    Committed(Vec<(usize, u64)>),
    /// The attempt has no effect on this shard, and never will.
    Aborted,
}

/// The first check that a side fails.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Rejection {
    /// The index of the event in the chain.
    pub event: usize,
    /// The number of its status, which is a loan status for a loan event.
    pub status: u16,
    /// The timestamp of the check, or of the existing record.
    pub timestamp: u64,
    /// The ledger of the event's account on this shard, or zero.
    pub account_ledger: u32,
}
