//! The fixed-size records of a loan, its origination facts and an accepted command. Checkpoints store them
//! page by page.

use super::super::order::OriginationData;
use crate::LoanNumber;
use crate::behaviour::Behaviour;
use crate::pages::{TieredTable, per_page};
use crate::quantity::{AccountSlot, Timestamp};
use fen_loans::compact::CompactLoanState;
use fen_loans::money::Money;
use fen_terms::Day;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The sentinel for an absent day.
const NO_DAY: i32 = i32::MIN;

/// The index of an event's record. Slots are dense and in order of arrival.
pub(crate) type EventSlot = u64;

/// The number of bits in a link to an event: its slot plus one, or zero for none. Records hold the lower 32 bits
/// in one field and the rest in bits that earlier releases left zero.
const EVENT_LINK_BITS: u32 = 38;

/// The number of bits that an event's storage form takes.
const STORAGE_FORM_BITS: u32 = 2;

fn pack_event_link(event: Option<EventSlot>) -> (u32, u8) {
    let link = event.map_or(0, |event| event.saturating_add(1));
    assert!(link >> EVENT_LINK_BITS == 0, "a shard has accepted fewer than 2^38 loan commands");
    let [low @ .., high, _, _, _] = link.to_le_bytes();
    (u32::from_le_bytes(low), high)
}

fn unpack_event_link(low: u32, high: u8) -> Option<EventSlot> {
    ((u64::from(high) << 32) | u64::from(low)).checked_sub(1)
}

/// The record of a loan. Money is in minor units, and days are day numbers.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub(crate) struct LoanRecord {
    pub(crate) id: LoanNumber,
    /// In the compact state, the amount disbursed. For an expanded loan, the subsidy that it may claim.
    principal: u64,
    /// The outstanding principal that counts towards limits. In the compact state, this is all outstanding principal.
    outstanding_principal: u64,
    /// This field and the next three apply in the compact state. See [`CompactLoanState`].
    interest_paid: u64,
    settled_penalty_interest: u64,
    current_penalty_paid: u64,
    overdue_principal_days: u64,
    /// The borrower's account.
    pub(crate) account: AccountSlot,
    /// The number of the loan's agreement.
    pub(crate) agreement_number: u32,
    /// The loan's disbursement date, in the compact state.
    disbursed_on: i32,
    /// The date of the loan's posted position.
    as_of: i32,
    next_processing_day: i32,
    /// The lower part of the link to the loan's last event.
    last_event_link_low: u32,
    /// In the compact state, the number of settled instalments. For an expanded loan, the behaviour version
    /// under which its position is posted, if that is 5 or later.
    settled_count_or_behaviour: u16,
    /// Whether the loan has a compact state. Otherwise it is expanded.
    is_compact: u16,
    /// Whether the loan has moved to another shard. The record here is then frozen.
    has_moved_to_other_shard: u8,
    /// The upper part of the link to the loan's last event.
    last_event_link_high: u8,
    padding: u16,
}

const _: () = assert!(size_of::<LoanRecord>() == 96);

/// The loan records.
pub(crate) type LoanTable = TieredTable<LoanRecord, { per_page::<LoanRecord>() }>;

fn day_from_number(number: i32) -> Day {
    Day::from_number(number).unwrap_or(Day::MIN)
}

fn to_minor_units(money: Money) -> u64 {
    u64::try_from(money.get()).expect("an amount in a record is bounded and never negative")
}

fn to_money(minor_units: u64) -> Money {
    Money::new(i128::from(minor_units))
}

impl LoanRecord {
    /// Creates the record of a loan without events.
    pub(crate) fn new(id: LoanNumber, account: AccountSlot, agreement_number: u32) -> Self {
        Self {
            id,
            account,
            agreement_number,
            as_of: Day::MIN.number(),
            next_processing_day: NO_DAY,
            ..Self::default()
        }
    }

    /// Returns the compact state, if the loan has one.
    pub(crate) fn compact_state(&self) -> Option<CompactLoanState> {
        (self.is_compact != 0).then(|| CompactLoanState {
            disbursed_on: day_from_number(self.disbursed_on),
            disbursed_principal: to_money(self.principal),
            outstanding_principal: to_money(self.outstanding_principal),
            interest_paid: to_money(self.interest_paid),
            settled_penalty_interest: to_money(self.settled_penalty_interest),
            current_penalty_paid: to_money(self.current_penalty_paid),
            overdue_principal_days: u128::from(self.overdue_principal_days),
            settled_instalment_count: self.settled_count_or_behaviour,
            as_of: day_from_number(self.as_of),
        })
    }

    /// Returns whether the loan has a compact state.
    pub(crate) fn is_compact(&self) -> bool {
        self.is_compact != 0
    }

    /// Stores a compact state.
    pub(crate) fn set_compact(&mut self, compact: &CompactLoanState) {
        self.is_compact = 1;
        self.disbursed_on = compact.disbursed_on.number();
        self.principal = to_minor_units(compact.disbursed_principal);
        self.outstanding_principal = to_minor_units(compact.outstanding_principal);
        self.interest_paid = to_minor_units(compact.interest_paid);
        self.settled_penalty_interest = to_minor_units(compact.settled_penalty_interest);
        self.current_penalty_paid = to_minor_units(compact.current_penalty_paid);
        self.overdue_principal_days = u64::try_from(compact.overdue_principal_days)
            .expect("bounded principal implies a bounded `overdue_principal_days`");
        self.settled_count_or_behaviour = compact.settled_instalment_count;
        self.as_of = compact.as_of.number();
    }

    /// Stores the fields that the record holds for an expanded loan.
    pub(crate) fn set_expanded(
        &mut self,
        owed: Money,
        as_of: Day,
        subsidy_allowance: Money,
        behaviour: Behaviour,
    ) {
        let Self {
            id,
            account,
            agreement_number,
            next_processing_day,
            last_event_link_low,
            last_event_link_high,
            has_moved_to_other_shard,
            ..
        } = *self;
        *self = Self {
            id,
            account,
            agreement_number,
            next_processing_day,
            has_moved_to_other_shard,
            ..Self::default()
        };
        (self.last_event_link_low, self.last_event_link_high) = (last_event_link_low, last_event_link_high);
        self.outstanding_principal = to_minor_units(owed.clamp_to_non_negative());
        self.principal = to_minor_units(subsidy_allowance);
        self.as_of = as_of.number();
        self.settled_count_or_behaviour =
            if behaviour.records_posting_behaviour() { behaviour.get() } else { 0 };
    }

    /// Returns the behaviour version under which an expanded loan's position is posted.
    pub(crate) fn behaviour_version(&self) -> Behaviour {
        if self.is_compact == 0 {
            Behaviour::new(self.settled_count_or_behaviour)
        } else {
            Behaviour::default()
        }
    }

    /// Returns the subsidy that the loan may claim, which is zero in the compact state.
    pub(crate) fn subsidy_allowance(&self) -> Money {
        if self.is_compact == 0 { to_money(self.principal) } else { Money::ZERO }
    }

    /// Returns the outstanding principal that counts towards limits, which is zero once the loan has moved to
    /// another shard.
    pub(crate) fn principal_towards_limits(&self) -> Money {
        if self.has_moved_to_other_shard() { Money::ZERO } else { to_money(self.outstanding_principal) }
    }

    /// Returns whether the loan has moved to another shard.
    pub(crate) fn has_moved_to_other_shard(&self) -> bool {
        self.has_moved_to_other_shard != 0
    }

    /// Sets whether the loan has moved to another shard.
    pub(crate) fn mark_moved_to_other_shard(&mut self, has_moved_to_other_shard: bool) {
        self.has_moved_to_other_shard = u8::from(has_moved_to_other_shard);
    }

    /// Returns the slot of the loan's newest event.
    pub(crate) fn last_event_slot(&self) -> Option<EventSlot> {
        unpack_event_link(self.last_event_link_low, self.last_event_link_high)
    }

    /// Sets the slot of the loan's newest event.
    pub(crate) fn set_last_event(&mut self, event: EventSlot) {
        (self.last_event_link_low, self.last_event_link_high) = pack_event_link(Some(event));
    }

    /// Returns the date of the posted position.
    pub(crate) fn position_date(&self) -> Day {
        day_from_number(self.as_of)
    }

    /// Returns the next day on which the loan's position changes automatically on this shard.
    pub(crate) fn next_processing_day(&self) -> Option<Day> {
        Day::from_number(self.next_processing_day).filter(|_| !self.has_moved_to_other_shard())
    }

    /// Sets the next day on which day-end must process the loan.
    pub(crate) fn set_next_processing_day(&mut self, next_processing_day: Option<Day>) {
        self.next_processing_day = next_processing_day.map_or(NO_DAY, Day::number);
    }
}

/// The stored form of a loan's [`OriginationData`].
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub(crate) struct OriginationRecord {
    decision_id: u128,
    collateral: u128,
    model_version: u32,
    score: u32,
    region: u32,
    is_first_time_borrower: u32,
}

/// The origination records, indexed by loan slot.
pub(crate) type OriginationTable = TieredTable<OriginationRecord, { per_page::<OriginationRecord>() }>;

impl From<OriginationData> for OriginationRecord {
    fn from(facts: OriginationData) -> Self {
        let OriginationData { decision, model_version, score, region, is_first_time_borrower, collateral } =
            facts;
        let is_first_time_borrower = u32::from(is_first_time_borrower);
        Self { decision_id: decision, collateral, model_version, score, region, is_first_time_borrower }
    }
}

impl From<OriginationRecord> for OriginationData {
    fn from(record: OriginationRecord) -> Self {
        let OriginationRecord {
            decision_id: decision,
            collateral,
            model_version,
            score,
            region,
            is_first_time_borrower,
        } = record;
        let is_first_time_borrower = is_first_time_borrower != 0;
        Self { decision, model_version, score, region, is_first_time_borrower, collateral }
    }
}

/// The storage form of a command whose remaining fields are in the blob store. The form numbers never change.
pub(crate) const STORAGE_FORM_BLOB: u8 = 0;
/// The storage form of a loan's first draw. Its other fields are in the loan's record, origination data and agreement.
pub(crate) const STORAGE_FORM_FIRST_DRAW: u8 = 1;
/// The storage form of a repayment from the loan's own account.
pub(crate) const STORAGE_FORM_REPAYMENT: u8 = 2;

/// An accepted command, which is an event of its loan.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub(crate) struct EventRecord {
    /// The command's id.
    pub(crate) id: u128,
    /// The time at which the command was accepted.
    pub(crate) timestamp: Timestamp,
    /// The command's amount or, for a command in the blob store, its position there.
    pub(crate) amount: u64,
    /// The loan's slot.
    pub(crate) loan_slot: u32,
    /// The lower part of the link to the loan's previous event.
    previous_event_link_low: u32,
    /// The value date.
    pub(crate) value_date: i32,
    /// The storage form in the lowest bits, and the upper part of the link to the previous event above them.
    storage_form_and_link_high: u8,
    /// For a repayment that specifies how to allocate any excess, the index of that choice plus one.
    pub(crate) advance_payment_rule: u8,
    /// The lowest bit says whether a repayment specifies the account. The other bits hold the command's
    /// behaviour version, if that is 6 or later and newer than the loan's contract.
    pub(crate) flags: u8,
    /// Whether the command was reversed.
    pub(crate) is_reversed: u8,
}

const _: () = assert!(size_of::<EventRecord>() == 48);
const _: () = assert!(Behaviour::NEWEST.get() < 128, "an event stores its behaviour version in seven bits");

impl EventRecord {
    /// Creates the record of a command that follows `previous_event_link_low` in its loan. Its form is [`STORAGE_FORM_BLOB`].
    pub(crate) fn with_previous_event(previous_event_link_low: Option<EventSlot>) -> Self {
        let (previous_event_link_low, high) = pack_event_link(previous_event_link_low);
        Self {
            previous_event_link_low,
            storage_form_and_link_high: high << STORAGE_FORM_BITS,
            ..Self::default()
        }
    }

    /// Returns the slot of the loan's previous event.
    pub(crate) fn previous_slot(&self) -> Option<EventSlot> {
        unpack_event_link(self.previous_event_link_low, self.storage_form_and_link_high >> STORAGE_FORM_BITS)
    }

    /// Returns the storage form.
    pub(crate) fn storage_form(&self) -> u8 {
        self.storage_form_and_link_high & !(u8::MAX << STORAGE_FORM_BITS)
    }

    /// Sets the storage form of a new record.
    pub(crate) fn set_storage_form(&mut self, form: u8) {
        self.storage_form_and_link_high |= form;
    }

    /// Returns whether a repayment specifies the account.
    pub(crate) fn specifies_account(&self) -> bool {
        self.flags & 1 != 0
    }

    /// Returns the stored behaviour version, if any.
    pub(crate) fn behaviour(&self) -> Option<Behaviour> {
        (self.flags > 1).then(|| Behaviour::new(u16::from(self.flags >> 1)))
    }

    /// Stores the behaviour version.
    pub(crate) fn set_behaviour_version(&mut self, behaviour: Behaviour) {
        let [version, _] = behaviour.get().to_le_bytes();
        self.flags |= version << 1;
    }
}

/// The accepted commands in order of arrival.
pub(crate) type EventTable = TieredTable<EventRecord, { per_page::<EventRecord>() }>;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::LoanNumber;

    #[test]
    fn links_address_more_than_four_billion_events() {
        for slot in [0, 7, (1 << 32) - 2, (1 << 32) - 1, 1 << 32, (1 << EVENT_LINK_BITS) - 2] {
            let mut event = EventRecord::with_previous_event(Some(slot));
            event.set_storage_form(STORAGE_FORM_REPAYMENT);
            assert_eq!((event.previous_slot(), event.storage_form()), (Some(slot), STORAGE_FORM_REPAYMENT));
            let mut loan = LoanRecord::new(LoanNumber(1), AccountSlot::ZERO, 0);
            loan.set_last_event(slot);
            loan.mark_moved_to_other_shard(true);
            loan.set_expanded(Money::ZERO, Day::MIN, Money::ZERO, Behaviour::NEWEST);
            assert_eq!((loan.last_event_slot(), loan.has_moved_to_other_shard()), (Some(slot), true));
        }
        assert_eq!(EventRecord::with_previous_event(None), EventRecord::default());
    }
}
