//! A loan's record, the facts kept with it, and the record of an order taken: fixed sizes, page by page in checkpoints.

use super::super::compact::CompactState;
use super::super::money::Money;
use super::super::order::Facts;
use crate::behaviour::Behaviour;
use crate::pages::{PagedTable, per_page};
use crate::quantity::{AccountSlot, Timestamp};
use fen_terms::Day;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// Stands for "no day".
const NO_DAY: i32 = i32::MIN;

/// A loan. Money in minor units, days as numbers.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub(crate) struct LoanRecord {
    pub(crate) id: u128,
    /// In the compact state: paid out. Of a loan that is folded: what it may claim of its subsidy.
    principal: u64,
    /// Principal owed that counts for limits; in the compact state: all that is owed.
    owed: u64,
    /// In the compact state, as the next three: see [`CompactState`].
    interest_paid: u64,
    late_settled: u64,
    late_paid: u64,
    late_days: u64,
    /// The borrower's account.
    pub(crate) account: AccountSlot,
    /// The number of what was agreed.
    pub(crate) agreement: u32,
    /// In the compact state.
    disbursed_on: i32,
    /// The day that the posted position is as of.
    as_of: i32,
    wakes_on: i32,
    /// The slot of its last event, plus one.
    pub(crate) last_event: u32,
    /// In the compact state: how many instalments are settled. Of a loan that is folded: the rules by which its position is
    /// posted, where these are the fifth or later ones.
    settled: u16,
    /// Whether it has a compact state; else it is folded.
    is_compact: u16,
    /// Whether another shard has it now: here it stays as it was.
    has_moved_away: u32,
}

const _: () = assert!(size_of::<LoanRecord>() == 96);

/// The loans' records.
pub(crate) type LoanTable = PagedTable<LoanRecord, { per_page::<LoanRecord>() }>;

fn day(number: i32) -> Day {
    Day::from_number(number).unwrap_or(Day::MIN)
}

fn to_u64(money: Money) -> u64 {
    u64::try_from(money.get()).expect("a record's money is bounded, and never negative")
}

fn to_money(minor_units: u64) -> Money {
    Money::new(i128::from(minor_units))
}

impl LoanRecord {
    /// A loan that nothing has happened to.
    pub(crate) fn new(id: u128, account: AccountSlot, agreement: u32) -> Self {
        Self { id, account, agreement, as_of: Day::MIN.number(), wakes_on: NO_DAY, ..Self::default() }
    }

    /// Its compact state, if it has one.
    pub(crate) fn compact(&self) -> Option<CompactState> {
        (self.is_compact != 0).then(|| CompactState {
            disbursed_on: day(self.disbursed_on),
            principal: to_money(self.principal),
            owed: to_money(self.owed),
            interest_paid: to_money(self.interest_paid),
            settled_penalty_interest: to_money(self.late_settled),
            current_penalty_paid: to_money(self.late_paid),
            overdue_principal_days: u128::from(self.late_days),
            settled: self.settled,
            as_of: day(self.as_of),
        })
    }

    /// Enters a compact state.
    pub(crate) fn set_compact(&mut self, compact: &CompactState) {
        self.is_compact = 1;
        self.disbursed_on = compact.disbursed_on.number();
        self.principal = to_u64(compact.principal);
        self.owed = to_u64(compact.owed);
        self.interest_paid = to_u64(compact.interest_paid);
        self.late_settled = to_u64(compact.settled_penalty_interest);
        self.late_paid = to_u64(compact.current_penalty_paid);
        self.late_days = u64::try_from(compact.overdue_principal_days).expect("bounded principal bears bounded days");
        self.settled = compact.settled;
        self.as_of = compact.as_of.number();
    }

    /// Enters what is kept here of a loan that is folded.
    pub(crate) fn set_folded(&mut self, owed: Money, as_of: Day, subsidy_allowance: Money, behaviour: Behaviour) {
        let Self { id, account, agreement, wakes_on, last_event, has_moved_away, .. } = *self;
        *self = Self { id, account, agreement, wakes_on, last_event, has_moved_away, ..Self::default() };
        self.owed = to_u64(owed.or_zero());
        self.principal = to_u64(subsidy_allowance);
        self.as_of = as_of.number();
        self.settled = if behaviour >= Behaviour::FIFTH { behaviour.get() } else { 0 };
    }

    /// The rules by which the position of a loan that is folded is posted.
    pub(crate) fn behaviour(&self) -> Behaviour {
        if self.is_compact == 0 { Behaviour::new(self.settled) } else { Behaviour::default() }
    }

    /// What it may claim of its subsidy: nothing in the compact state.
    pub(crate) fn subsidy_allowance(&self) -> Money {
        if self.is_compact == 0 { to_money(self.principal) } else { Money::ZERO }
    }

    /// Principal owed, as it counts for limits: nothing once another shard has the loan.
    pub(crate) fn owed(&self) -> Money {
        if self.has_moved_away() { Money::ZERO } else { to_money(self.owed) }
    }

    /// Whether another shard has it.
    pub(crate) fn has_moved_away(&self) -> bool {
        self.has_moved_away != 0
    }

    /// Enters that another shard has it, or that this one has.
    pub(crate) fn set_moved_away(&mut self, has_moved_away: bool) {
        self.has_moved_away = u32::from(has_moved_away);
    }

    /// The day that the posted position is as of.
    pub(crate) fn as_of(&self) -> Day {
        day(self.as_of)
    }

    /// The next day on which its position changes of itself here.
    pub(crate) fn wakes_on(&self) -> Option<Day> {
        Day::from_number(self.wakes_on).filter(|_| !self.has_moved_away())
    }

    /// Enters that day.
    pub(crate) fn set_wakes_on(&mut self, wakes_on: Option<Day>) {
        self.wakes_on = wakes_on.map_or(NO_DAY, Day::number);
    }
}

/// What is kept with a loan: see [`Facts`].
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub(crate) struct FactsRecord {
    decision: u128,
    collateral: u128,
    model_version: u32,
    score: u32,
    region: u32,
    is_first_time_borrower: u32,
}

/// The facts, by the slots of their loans.
pub(crate) type FactsTable = PagedTable<FactsRecord, { per_page::<FactsRecord>() }>;

impl From<Facts> for FactsRecord {
    fn from(facts: Facts) -> Self {
        let Facts { decision, model_version, score, region, is_first_time_borrower, collateral } = facts;
        let is_first_time_borrower = u32::from(is_first_time_borrower);
        Self { decision, collateral, model_version, score, region, is_first_time_borrower }
    }
}

impl From<FactsRecord> for Facts {
    fn from(record: FactsRecord) -> Self {
        let FactsRecord { decision, collateral, model_version, score, region, is_first_time_borrower } =
            record;
        let is_first_time_borrower = is_first_time_borrower != 0;
        Self { decision, model_version, score, region, is_first_time_borrower, collateral }
    }
}

/// Where the fields of an order are, beside those in its record. Numbered for ever.
pub(crate) const FORM_BLOB: u8 = 0;
/// The first draw of a loan: all else is in the loan's record, its facts and its agreement.
pub(crate) const FORM_FIRST_DRAW: u8 = 1;
/// A repayment from the loan's own account.
pub(crate) const FORM_REPAYMENT: u8 = 2;

/// An order that was taken, which is an event of its loan.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub(crate) struct EventRecord {
    /// The order's id.
    pub(crate) id: u128,
    /// When it was taken.
    pub(crate) timestamp: Timestamp,
    /// How much; of an order in the blob store, where it begins there.
    pub(crate) amount: u64,
    /// The loan's slot.
    pub(crate) loan: u32,
    /// The slot of the loan's event before it, plus one.
    pub(crate) previous: u32,
    /// The day it counts from.
    pub(crate) on: i32,
    /// Which form.
    pub(crate) form: u8,
    /// Of a repayment: where the rest goes, if it says so: its place among all choices, plus one.
    pub(crate) in_advance: u8,
    /// Of a repayment: whether it names the account.
    pub(crate) names_account: u8,
    /// Whether it was taken back.
    pub(crate) is_reversed: u8,
}

const _: () = assert!(size_of::<EventRecord>() == 48);

/// The orders, as they came.
pub(crate) type EventTable = PagedTable<EventRecord, { per_page::<EventRecord>() }>;
