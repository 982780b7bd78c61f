//! The state of collections and its checkpoint form. Case records and monthly totals are paged, so that a
//! checkpoint copies only what changed. A book that uses none of this stores and hashes nothing.

use super::lending::{AllLoans, LoanLocation};
use super::measures::{
    CollectionCaseRecord, CountAndAmountTally, LoanFigures, Measure, MonthlyLoanTotals, ReportingMonth,
    TakingsLoanCaseRecord,
};
use super::order::{CollectionAction, CollectionCaseOperation, Label, is_valid_label};
use crate::behaviour::Behaviour;
use crate::codec::{Field, FieldReader, FieldWriter, Format};
use crate::cow::{CowMap, CowSet};
use crate::error::RestoreError;
use crate::index::to_usize;
use crate::layout;
use crate::loan::register::LoanSlot;
use crate::microfinance::register::TakingsLoanKey;
use crate::pages::{AnyTieredTable, LoadedPage, PageCopy, PagedTable, TieredTable, per_page};
use crate::quantity::{AccountId, Amount, Timestamp};
use crate::retirement::first_hashed_page;
use crate::status::agreement::AgreementStatus as Status;
use crate::tables::{Table, TablePage};
use crate::{LoanNumber, ProductNumber};
use fen_loans::money::Money;
use fen_terms::{Day, named};
use std::collections::BTreeMap;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The number of promises that a loan keeps. The change feed has the older ones.
const PROMISES_PER_LOAN_MAX: usize = 12;

/// How far ahead a promise may be due, in days.
const PROMISE_DAYS_MAX: i32 = 366;

/// The first byte of the stored state. It is not zero, so that the state differs from page padding.
const FORMAT_VERSION: u8 = 1;

named! {
    /// The state of a promise to pay.
    PromiseState {
        /// The day of the promise is not closed yet.
        Open = 1, "open";
        /// The promised amount was paid in time, or the loan was repaid.
        Kept = 2, "kept";
        /// Less than the promised amount was paid in time.
        Broken = 3, "broken";
        /// A newer promise was made before the day of this one was closed.
        Replaced = 4, "replaced";
    }
}

/// A borrower's promise to pay.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PromiseToPay {
    /// The promise's idempotency key.
    pub id: u128,
    /// The business date on which the promise was recorded.
    pub made_on: Day,
    /// The last day for the promised payment.
    pub due_on: Day,
    /// The amount promised.
    pub amount: Money,
    /// The amount paid since the promise, while it was open.
    pub paid: Money,
    /// Whether the promise is open, kept, broken or replaced.
    pub state: PromiseState,
    /// Everything that the borrower had paid before the promise.
    pub(super) total_paid_before_promise: Money,
}

impl PromiseToPay {
    /// Updates the amount paid, from everything that the borrower has paid on the loan.
    pub(super) fn update_amount_paid(&mut self, paid_in_total: Money) {
        self.paid = (paid_in_total - self.total_paid_before_promise).clamp_to_non_negative();
    }
}

/// One total of a recorded month.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub(super) struct MonthEndTotalRecord {
    pub(super) product: ProductNumber,
    pub(super) amount: i128,
    pub(super) loan_count: i64,
    /// The day number of the month's last day.
    pub(super) month_end: i32,
    pub(super) measure_bucket: i32,
    pub(super) team_number: u16,
    pub(super) measure: u16,
    pub(super) padding: [u8; 12],
}

type CollectionCaseTable = TieredTable<CollectionCaseRecord, { per_page::<CollectionCaseRecord>() }>;
type MonthEndTotalTable = PagedTable<MonthEndTotalRecord, { per_page::<MonthEndTotalRecord>() }>;

/// A month-end that is being recorded.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct MonthEndPass {
    pub(super) month: ReportingMonth,
    /// When the month ended. Later events belong to the next month.
    pub(super) ended_at: Timestamp,
    /// The first loan that the pass has not reached.
    pub(super) next_loan_slot: LoanSlot,
    pub(super) tallies: MonthlyLoanTotals,
}

/// The collection cases and recorded month-ends of a book.
#[derive(Clone, Default)]
pub struct CollectionCaseRegister {
    /// The case records, by loan slot. The table may be shorter than the loan register.
    pub(super) records: CollectionCaseTable,
    /// The case records of takings loans, by location.
    pub(super) takings_loan_cases: CowMap<TakingsLoanKey, TakingsLoanCaseRecord>,
    /// The forgiven principal at the last month-end, for the loans that have any.
    forgiven: CowMap<LoanSlot, Money>,
    /// The totals of the recorded months, oldest first.
    pub(super) month_end_totals: MonthEndTotalTable,
    /// The number of totals that were inherited in a shard split. The parent reports them.
    pub(super) inherited_total_count: usize,
    /// The combinations of officer and branch. A team's number is its index plus one.
    teams: Vec<(String, String)>,
    team_numbers: BTreeMap<(String, String), u16>,
    /// Each loan's promises, oldest first. Only the last can be open.
    pub(super) promises: CowMap<LoanNumber, Vec<PromiseToPay>>,
    /// The open promises by due date. Derived from `promises`.
    pub(super) open_promises: CowSet<(Day, LoanNumber)>,
    /// The day after the next month-end to record.
    pub(super) next_month_start: Option<Day>,
    /// When the last recorded month ended.
    pub(super) last_month_ended_at: Option<Timestamp>,
    pub(super) month_end_in_progress: Option<MonthEndPass>,
}

/// The pages of a checkpoint that hold [`CollectionCaseRegister`].
#[derive(Default)]
pub(crate) struct CollectionTables {
    encoded_register: Vec<u8>,
    records: CollectionCaseTable,
    month_end_totals: MonthEndTotalTable,
}

impl CollectionTables {
    pub(crate) fn tiered_table(&mut self) -> (Table, &mut dyn AnyTieredTable) {
        (Table::CollectionCases, &mut self.records)
    }

    pub(crate) fn restore_cases(&mut self, page: LoadedPage<'_>) {
        self.records.restore_loaded_page(page);
    }

    /// Restores a page of one of the two tables other than the case records.
    pub(crate) fn restore_page(&mut self, table: Table, bytes: &[u8]) {
        if table == Table::MonthEndTotals {
            self.month_end_totals.restore_page(bytes);
        } else {
            self.encoded_register.extend_from_slice(bytes);
        }
    }
}

impl CollectionCaseRegister {
    /// Returns the case record of a loan.
    #[inline]
    pub(super) fn case_record(&self, loan: LoanLocation) -> CollectionCaseRecord {
        match loan {
            LoanLocation::InstalmentLoan(slot) if to_usize(slot) < self.records.len() => {
                self.records.read(to_usize(slot))
            }
            LoanLocation::InstalmentLoan(_) => CollectionCaseRecord::default(),
            LoanLocation::TakingsLoan(key) => {
                self.takings_loan_cases.get(&key).map_or_default(|record| record.case)
            }
        }
    }

    pub(super) fn store_case_record(&mut self, loan: LoanLocation, record: CollectionCaseRecord) {
        match loan {
            LoanLocation::InstalmentLoan(slot) => {
                while self.records.len() <= to_usize(slot) {
                    self.records.push(CollectionCaseRecord::default());
                }
                *self.records.get_mut(to_usize(slot)) = record;
            }
            LoanLocation::TakingsLoan(key) => self.takings_loan_cases.entry(key).or_default().case = record,
        }
    }

    /// Returns a scheduled loan's figures at the last month-end.
    pub(super) fn figures(&self, slot: LoanSlot) -> LoanFigures {
        let forgiven = self.forgiven.get(&slot).copied().unwrap_or_default();
        LoanFigures { case: self.case_record(LoanLocation::InstalmentLoan(slot)), forgiven }
    }

    pub(super) fn store_figures(&mut self, slot: LoanSlot, figures: LoanFigures) {
        self.store_case_record(LoanLocation::InstalmentLoan(slot), figures.case);
        if figures.forgiven.is_positive() {
            self.forgiven.insert(slot, figures.forgiven);
        } else if self.forgiven.contains_key(&slot) {
            self.forgiven.remove(&slot);
        }
    }

    /// Returns a team's officer and branch.
    pub(super) fn officer_and_branch(&self, number: u16) -> (&str, &str) {
        let team = usize::from(number).checked_sub(1).and_then(|index| self.teams.get(index));
        team.map_or(("", ""), |(officer, branch)| (officer.as_str(), branch.as_str()))
    }

    /// Returns the numbers of all teams, including zero.
    pub(super) fn team_numbers(&self) -> impl Iterator<Item = u16> + use<> {
        0..=u16::try_from(self.teams.len()).unwrap_or(u16::MAX)
    }

    /// Returns a team's number, and adds the team if it is new. Returns `None` if there are too many.
    fn intern_team(&mut self, team: (String, String)) -> Option<u16> {
        if team.0.is_empty() && team.1.is_empty() {
            return Some(0);
        }
        if let Some(number) = self.team_numbers.get(&team) {
            return Some(*number);
        }
        let number = u16::try_from(self.teams.len()).ok()?.checked_add(1)?;
        self.teams.push(team.clone());
        self.team_numbers.insert(team, number);
        Some(number)
    }

    /// Applies an operation on a loan of an account.
    pub(crate) fn apply(
        &mut self,
        book: AllLoans<'_>,
        account_id: AccountId,
        order: &CollectionCaseOperation,
    ) -> Status {
        let Some(account) = book.accounts.slot_of(account_id) else { return Status::AccountNotFound };
        let Some(loan) = book.find(order.loan_id).filter(|loan| book.account_slot(*loan) == account) else {
            return Status::AccountHasNoSuchLoan;
        };
        let (mut record, today) = (self.case_record(loan), book.loans.today());
        match &order.act {
            CollectionAction::Assign { officer, branch } => {
                let current = self.officer_and_branch(record.team_number);
                let team = (officer.as_deref().unwrap_or(current.0), branch.as_deref().unwrap_or(current.1));
                if !is_valid_label(team.0) || !is_valid_label(team.1) {
                    return Status::OfficerOrBranchIsInvalid;
                }
                if team == current {
                    return Status::Exists;
                }
                let team = (team.0.to_owned(), team.1.to_owned());
                let Some(number) = self.intern_team(team) else { return Status::TooManyOfficers };
                record.team_number = number;
            }
            CollectionAction::Promise { id, amount, due_on } => {
                return self.record_promise_to_pay(book, loan, *id, *amount, *due_on);
            }
            CollectionAction::Remind => {
                if record.reminder_count > 0 && record.reminded_on == today.number() {
                    return Status::Exists;
                }
                if book.oldest_unpaid_due_date(loan).is_none() {
                    return Status::LoanHasNothingToCollect;
                }
                record.reminded_on = today.number();
                record.reminder_count = record.reminder_count.saturating_add(1);
            }
        }
        self.store_case_record(loan, record);
        Status::Created
    }

    fn record_promise_to_pay(
        &mut self,
        book: AllLoans<'_>,
        loan: LoanLocation,
        id: u128,
        amount: Amount,
        due_on: Day,
    ) -> Status {
        let ((loan_id, _), today) = (book.id_and_principal(loan), book.loans.today());
        if id == 0 {
            return Status::IdMustNotBeZero;
        }
        let Some(amount) = Money::from_amount(amount).filter(|amount| amount.is_positive()) else {
            return Status::PromisedAmountOutOfRange;
        };
        if let Some(earlier) = self.promises.get(&loan_id).into_iter().flatten().find(|other| other.id == id)
        {
            let is_same = (earlier.amount, earlier.due_on) == (amount, due_on);
            return if is_same { Status::Exists } else { Status::ExistsWithDifferentPromise };
        }
        if !(0..=PROMISE_DAYS_MAX).contains(&today.days_until(due_on)) {
            return Status::PromisedDateOutOfRange;
        }
        let is_owed = book.oldest_unpaid_due_date(loan).is_some() || book.is_recoverable(loan);
        let Some(loan) = book.performance(loan).filter(|_| is_owed) else {
            return Status::LoanHasNothingToCollect;
        };
        let next_due = loan.next_due.map_or(Money::ZERO, |(_, due)| due);
        let debt = loan.recoverable.map_or(loan.principal + loan.overdue + next_due, |(_, owed)| owed);
        // The margin is for rounded amounts, and for the interest and penalties until the promised day.
        if amount > debt + debt && book.loans.behaviour.bases_promises_on_debt() {
            return Status::PromisedAmountOutOfRange;
        }
        let promises = self.promises.entry(loan_id).or_default();
        if let Some(open) = promises.last_mut().filter(|last| last.state == PromiseState::Open) {
            open.update_amount_paid(loan.received());
            open.state = if open.paid >= open.amount { PromiseState::Kept } else { PromiseState::Replaced };
            self.open_promises.remove(&(open.due_on, loan_id));
        }
        if promises.len() == PROMISES_PER_LOAN_MAX {
            promises.remove(0);
        }
        let (paid, state) = (Money::ZERO, PromiseState::Open);
        promises.push(PromiseToPay {
            id,
            made_on: today,
            due_on,
            amount,
            paid,
            state,
            total_paid_before_promise: loan.received(),
        });
        self.open_promises.insert((due_on, loan_id));
        Status::Created
    }

    /// Drops the promises of the scheduled loans that moved to another shard in a split. The recorded monthly
    /// totals cannot be divided, so they stay with the parent shard.
    pub(crate) fn drop_promises_of_moved_loans(&mut self, book: AllLoans<'_>, is_parent: bool) {
        let is_kept =
            |id: &LoanNumber| book.loans.holds(*id) || book.microfinance.takings_loans_by_id.contains_key(id);
        self.promises.make_mut().retain(|loan_id, _| is_kept(loan_id));
        self.open_promises.retain(|(_, loan_id)| is_kept(loan_id));
        if !is_parent {
            self.inherited_total_count = self.month_end_totals.len();
            if let Some(pass) = &mut self.month_end_in_progress {
                pass.tallies.clear();
            }
        }
    }

    pub(crate) fn freeze(&mut self) {
        self.records.freeze();
        self.month_end_totals.freeze();
    }

    pub(crate) fn has_frozen(&self) -> bool {
        self.records.has_frozen_pages() || self.month_end_totals.has_frozen()
    }

    pub(crate) fn take_frozen(&mut self, pages_max: usize, pages: &mut Vec<TablePage>) {
        let to_page = |table| move |copy: PageCopy| TablePage { table, page: copy.page, bytes: copy.bytes };
        self.records.take_frozen_pages(Table::CollectionCases, pages_max, pages);
        let remaining = pages_max.saturating_sub(pages.len());
        pages.extend(
            self.month_end_totals.take_frozen(remaining).into_iter().map(to_page(Table::MonthEndTotals)),
        );
    }

    /// Passes the complete state to a callback as bytes. Equal books produce equal bytes on every replica.
    pub fn visit_state_bytes(&self, sink: &mut dyn FnMut(&[u8])) {
        sink(&self.to_bytes());
        self.records.visit_content_bytes(first_hashed_page(Behaviour::NEWEST), sink);
        self.month_end_totals.values().for_each(|total| sink(total.as_bytes()));
    }

    /// Encodes everything except the paged tables.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        if self.records.is_empty()
            && self.takings_loan_cases.is_empty()
            && self.promises.is_empty()
            && self.next_month_start.is_none()
        {
            return Vec::new();
        }
        let mut writer = FieldWriter::default();
        writer.u8(FORMAT_VERSION);
        for count in [self.records.len(), self.month_end_totals.len(), self.inherited_total_count] {
            writer.u64(u64::try_from(count).unwrap_or(u64::MAX));
        }
        writer.put(&self.teams);
        writer.put(&self.promises);
        writer.put(&self.takings_loan_cases);
        writer.put(&self.next_month_start);
        writer.put(&self.last_month_ended_at);
        writer.put(&self.month_end_in_progress);
        if !self.forgiven.is_empty() {
            writer.put(&self.forgiven);
        }
        writer.bytes
    }

    /// Rebuilds the state from a checkpoint.
    pub(crate) fn restore(tables: CollectionTables) -> Result<Self, RestoreError> {
        Self::read(tables).ok_or(RestoreError::CorruptCollections)
    }

    fn read(tables: CollectionTables) -> Option<Self> {
        let CollectionTables { encoded_register, mut records, mut month_end_totals } = tables;
        let mut reader = FieldReader::new(&encoded_register);
        if reader.has_only_zeros() {
            return (records.restore_len(0) && month_end_totals.restore_len(0)).then(Self::default);
        }
        reader.u8().filter(|format| *format == FORMAT_VERSION)?;
        let mut count = || usize::try_from(reader.u64()?).ok();
        let (record_count, total_count, inherited_total_count) = (count()?, count()?, count()?);
        let teams: Vec<(String, String)> =
            reader.list(usize::MAX, |reader| Some((Label::read(reader)?, Label::read(reader)?)))?;
        let promises: CowMap<LoanNumber, Vec<PromiseToPay>> = reader.map(|reader| {
            Some((reader.get()?, reader.list(PROMISES_PER_LOAN_MAX, FieldReader::get::<PromiseToPay>)?))
        })?;
        let open_promises = promises.iter().filter_map(|(loan_id, promises)| {
            let open = promises.last().filter(|last| last.state == PromiseState::Open)?;
            Some((open.due_on, *loan_id))
        });
        let open_promises = open_promises.collect();
        let (takings_loan_cases, next_month_start, last_month_ended_at, month_end_in_progress) =
            reader.get()?;
        let forgiven = if reader.has_only_zeros() { CowMap::default() } else { reader.get()? };
        let is_complete = reader.has_only_zeros()
            && records.restore_len(record_count)
            && month_end_totals.restore_len(total_count);
        let team_numbers = teams.iter().cloned().zip(1..=u16::MAX).collect();
        is_complete.then_some(Self {
            records,
            takings_loan_cases,
            forgiven,
            month_end_totals,
            inherited_total_count,
            teams,
            team_numbers,
            promises,
            open_promises,
            next_month_start,
            last_month_ended_at,
            month_end_in_progress,
        })
    }
}

layout!(numbered PromiseState, Measure);
layout!(PromiseToPay { id, made_on, due_on, amount, paid, total_paid_before_promise, state });
layout!(TakingsLoanCaseRecord { case, repaid_plus_overdue });
layout!(MonthEndPass { month, ended_at, next_loan_slot, tallies });
layout!(ReportingMonth { first_day, end_day_exclusive, began_at });
layout!(CountAndAmountTally { loans, amount });

impl Field for CollectionCaseRecord {
    fn write(&self, writer: &mut FieldWriter) {
        writer.list(self.as_bytes(), FieldWriter::put);
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        Self::read_from_bytes(&reader.get::<Vec<u8>>()?).ok()
    }
}
