//! The queries of collections: work lists, single cases, and the figures of portfolio reports.
//!
//! A list is one scan of the loan records that keeps only the best candidates for the page. Amounts that need
//! a schedule are calculated for that page alone.

use super::lending::{AllLoans, LoanLocation, OpenLoanListEntry};
use super::measures::{CountAndAmountTally, Measure, MonthlyLoanTotals, ReportingMonth, month_start};
use super::register::{CollectionCaseRegister, PromiseState, PromiseToPay};
use crate::quantity::{AccountId, LedgerCode};
use crate::{LoanNumber, ProductNumber};
use core::fmt;
use core::str::FromStr;
use fen_loans::money::Money;
use fen_loans::performance::LoanPortfolioStatus;
use fen_terms::Day;
use std::collections::BTreeMap;

/// A selection of loans. `None` selects all.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct LoanFilter {
    /// The products whose loans are selected.
    pub product_ids: Option<Vec<ProductNumber>>,
    /// The officer whose loans are selected. An empty text selects the loans that have no officer.
    pub officer: Option<String>,
    /// The branch whose loans are selected. An empty text selects the loans that have no branch.
    pub branch: Option<String>,
}

/// The order of a work list.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub enum WorkListSortOrder {
    /// Sorts the loans with the most days past due first.
    #[default]
    DaysPastDue,
    /// Sorts the loans with the largest outstanding principal first.
    Amount,
}

impl WorkListSortOrder {
    /// All variants.
    pub const ALL: [Self; 2] = [Self::DaysPastDue, Self::Amount];

    /// Returns the name used in APIs.
    pub const fn name(self) -> &'static str {
        match self {
            Self::DaysPastDue => "days",
            Self::Amount => "amount",
        }
    }
}

fen_terms::named! {
    /// The breakdown of a report. Currencies are always kept apart.
    #[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
    pub enum GroupBy {
        /// The report has no breakdown.
        #[default]
        Total = "total",
        /// The report is broken down by product.
        Product = "product",
        /// The report is broken down by loan officer.
        Officer = "officer",
        /// The report is broken down by branch.
        Branch = "branch",
    }
}

/// A position in a list, which is sorted by ascending cursor. It is the same on every shard.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct ListCursor {
    sort_key: i64,
    loan_id: LoanNumber,
}

impl ListCursor {
    /// Returns a loan's position in a list by earliest date.
    pub fn by_date(day: Day, loan_id: LoanNumber) -> Self {
        Self { sort_key: day.number().into(), loan_id }
    }

    /// Returns a loan's position in a list by largest amount.
    pub fn by_amount(amount: i128, loan_id: LoanNumber) -> Self {
        Self { sort_key: i64::try_from(amount).unwrap_or(i64::MAX).saturating_neg(), loan_id }
    }
}

impl fmt::Display for ListCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "c{}.{}", self.sort_key, self.loan_id)
    }
}

/// The text is not a [`ListCursor`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("is not the `next` cursor of a previous page")]
#[non_exhaustive]
pub struct ParseCursorError;

impl FromStr for ListCursor {
    type Err = ParseCursorError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parts = text.strip_prefix('c').and_then(|rest| rest.split_once('.'));
        let cursor = parts
            .and_then(|(rank, id)| Some(Self { sort_key: rank.parse().ok()?, loan_id: id.parse().ok()? }));
        cursor.ok_or(ParseCursorError)
    }
}

/// The overdue loans that a work list includes, and their order.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OverdueLoanSelection {
    /// The minimum days past due. A loan that is not past due is never included.
    pub days_past_due_min: u32,
    /// The maximum days past due.
    pub days_past_due_max: u32,
    /// The minimum outstanding principal, in minor units.
    pub principal_min: u64,
    /// Whether the list has the written-off and charged-off loans that are still owed, instead of the open ones.
    pub is_written_off: bool,
    /// The sort order of the work list.
    pub sort: WorkListSortOrder,
}

/// A loan as a collector sees it, as of the business date.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoanCollectionCase {
    /// The loan's id.
    pub loan_id: LoanNumber,
    /// The borrower's account.
    pub account_id: AccountId,
    /// The loan's product.
    pub product_id: ProductNumber,
    /// The loan's currency.
    pub ledger: LedgerCode,
    /// The loan officer, or an empty text.
    pub officer: String,
    /// The loan's branch, or an empty text.
    pub branch: String,
    /// The due date of the oldest past-due instalment.
    pub overdue_since: Option<Day>,
    /// The loan's days past due, counted from `overdue_since`.
    pub days_past_due: u32,
    /// The past-due amount, with fees and penalties. After a write-off or charge-off, all that is still owed.
    pub overdue: Money,
    /// The outstanding principal.
    pub principal: Money,
    /// The date and unpaid amount of the next instalment that is not past due.
    pub next_due: Option<(Day, Money)>,
    /// The date of the last reminder.
    pub reminded_on: Option<Day>,
    /// The number of reminders.
    pub reminder_count: u32,
    /// The most recent promises to pay, oldest first.
    pub promises: Vec<PromiseToPay>,
}

/// One page of a list of collection cases.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CollectionCasePage {
    /// The number of loans on all pages.
    pub total: u64,
    /// The loans on this page.
    pub cases: Vec<LoanCollectionCase>,
    /// The cursor of the next page, unless this is the last.
    pub next: Option<ListCursor>,
}

/// One total of a report.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CollectionsReportTotal {
    /// The currency of the total.
    pub ledger: LedgerCode,
    /// The product's id, the officer or the branch. Empty for no breakdown and for unassigned loans.
    pub group: String,
    /// The last day of the month, or `None` for the current month to date.
    pub month_end: Option<Day>,
    /// The measure that the amounts are totals of.
    pub measure: Measure,
    /// The bucket, transition or vintage; see [`Measure`].
    pub measure_bucket: i32,
    /// The number of loans and their total amount.
    pub tally: CountAndAmountTally,
}

/// Read access to the collections of a book.
#[derive(Clone, Copy)]
pub struct CollectionsView<'a> {
    pub(crate) register: &'a CollectionCaseRegister,
    pub(crate) loans: AllLoans<'a>,
}

/// A [`LoanFilter`] that is prepared for a scan.
struct ScanFilter<'a> {
    product_ids: Option<&'a [ProductNumber]>,
    /// Whether each team is selected, unless all are.
    is_team_selected: Option<Vec<bool>>,
}

impl ScanFilter<'_> {
    fn matches_product(&self, product: ProductNumber) -> bool {
        self.product_ids.is_none_or(|ids| ids.contains(&product))
    }

    fn matches_team(&self, team: u16) -> bool {
        self.is_team_selected.as_ref().is_none_or(|teams| teams.get(usize::from(team)) == Some(&true))
    }
}

impl<'a> CollectionsView<'a> {
    /// Returns the collection case register, for a digest.
    pub fn register(self) -> &'a CollectionCaseRegister {
        self.register
    }

    fn prepare_scan_filter(self, filter: &LoanFilter) -> ScanFilter<'_> {
        let is_selected = |team: u16| {
            let (officer, branch) = self.register.officer_and_branch(team);
            filter.officer.as_deref().is_none_or(|wanted| wanted.to_lowercase() == officer.to_lowercase())
                && filter
                    .branch
                    .as_deref()
                    .is_none_or(|wanted| wanted.to_lowercase() == branch.to_lowercase())
        };
        let has_team_filter = filter.officer.is_some() || filter.branch.is_some();
        ScanFilter {
            product_ids: filter.product_ids.as_deref(),
            is_team_selected: has_team_filter
                .then(|| self.register.team_numbers().map(is_selected).collect()),
        }
    }

    #[inline]
    fn is_selected(self, selection: &ScanFilter<'_>, loan: LoanLocation) -> bool {
        (selection.product_ids.is_none() || selection.matches_product(self.loans.product_id(loan)))
            && (selection.is_team_selected.is_none()
                || selection.matches_team(self.register.case_record(loan).team_number))
    }

    /// Returns the case of a loan, if the loan exists.
    pub fn case(self, loan_id: LoanNumber) -> Option<LoanCollectionCase> {
        self.collection_case_at(self.loans.find(loan_id)?)
    }

    fn collection_case_at(self, found: LoanLocation) -> Option<LoanCollectionCase> {
        let (today, (loan_id, _)) = (self.loans.loans.today(), self.loans.id_and_principal(found));
        let (mut loan, record) = (self.loans.performance(found)?, self.register.case_record(found));
        if let Some((since, owed)) = loan.recoverable {
            (loan.overdue_since, loan.overdue, loan.principal) =
                (Some(since), owed, loan.principal.min(owed));
        } else if loan.portfolio_status != LoanPortfolioStatus::Open {
            loan.principal = Money::ZERO;
        }
        let (officer, branch) = self.register.officer_and_branch(record.team_number);
        let product_id = self.loans.product_id(found);
        let mut promises = self.register.promises.get(&loan_id).cloned().unwrap_or_default();
        if let LoanLocation::InstalmentLoan(slot) = found {
            self.loans.evaluate_promises(slot, &mut promises);
        } else if let Some(open) = promises.last_mut().filter(|last| last.state == PromiseState::Open) {
            open.update_amount_paid(loan.total_paid);
        }
        Some(LoanCollectionCase {
            loan_id,
            account_id: self.loans.accounts.get(self.loans.account_slot(found)).id,
            product_id,
            ledger: self.loans.loans.product(product_id)?.ledger,
            officer: officer.to_owned(),
            branch: branch.to_owned(),
            overdue_since: loan.overdue_since,
            days_past_due: loan.days_past_due(today),
            overdue: loan.overdue,
            principal: loan.principal,
            next_due: loan.next_due,
            reminded_on: Day::from_number(record.reminded_on).filter(|_| record.reminder_count > 0),
            reminder_count: record.reminder_count.into(),
            promises,
        })
    }

    /// Returns up to `limit` overdue loans that follow a cursor.
    pub fn overdue_work_list(
        self,
        filter: &LoanFilter,
        overdue: OverdueLoanSelection,
        (after, limit): (Option<ListCursor>, usize),
    ) -> CollectionCasePage {
        let today = self.loans.loans.today();
        let days_min = overdue.days_past_due_min.max(u32::from(!overdue.is_written_off));
        let days = i64::from(days_min)..=i64::from(overdue.days_past_due_max);
        self.select_case_page(filter, overdue.is_written_off, after, limit, |loan| {
            let OpenLoanListEntry { id, principal, oldest_unpaid_due_date: since, .. } = loan;
            let is_listed = days.contains(&i64::from(since.days_until(today)))
                && principal.get() >= i128::from(overdue.principal_min);
            is_listed.then(|| match overdue.sort {
                WorkListSortOrder::DaysPastDue => ListCursor::by_date(since, id),
                WorkListSortOrder::Amount => ListCursor::by_amount(principal.get(), id),
            })
        })
    }

    /// Returns up to `limit` loans that follow a cursor and have an instalment due on the business date or
    /// within `days` after it, earliest first.
    pub fn list_loans_falling_due(
        self,
        filter: &LoanFilter,
        days: u32,
        (after, limit): (Option<ListCursor>, usize),
    ) -> CollectionCasePage {
        let today = self.loans.loans.today();
        let last = today.plus_days(days.into()).unwrap_or(Day::MAX);
        self.select_case_page(filter, false, after, limit, |loan| {
            let mut due_on = loan.oldest_unpaid_due_date;
            // A takings loan's sales may already have covered its next minimum.
            if due_on < today || matches!(loan.location, LoanLocation::TakingsLoan(_)) {
                due_on =
                    self.loans.performance(loan.location)?.next_due.filter(|(_, due)| due.is_positive())?.0;
            }
            (due_on <= last).then(|| ListCursor::by_date(due_on, loan.id))
        })
    }

    fn select_case_page(
        self,
        filter: &LoanFilter,
        is_written_off: bool,
        after: Option<ListCursor>,
        limit: usize,
        position: impl Fn(OpenLoanListEntry) -> Option<ListCursor>,
    ) -> CollectionCasePage {
        let selection = self.prepare_scan_filter(filter);
        let (mut total, mut remaining) = (0_u64, 0_usize);
        // Whenever there are more than two pages of candidates, keep the best page. The first cursor that was
        // dropped becomes the bound that later candidates must precede.
        let (mut candidates, mut bound) = (Vec::<(ListCursor, LoanLocation)>::new(), None::<ListCursor>);
        let consider = |open: OpenLoanListEntry| {
            let loan = open.location;
            let Some(cursor) = self.is_selected(&selection, loan).then(|| position(open)).flatten() else {
                return;
            };
            total = total.saturating_add(1);
            if after.is_some_and(|after| cursor <= after) {
                return;
            }
            remaining = remaining.saturating_add(1);
            if bound.is_none_or(|bound| cursor < bound) {
                candidates.push((cursor, loan));
                if candidates.len() > limit.saturating_mul(2) {
                    bound = Some(candidates.select_nth_unstable(limit).1.0);
                    candidates.truncate(limit);
                }
            }
        };
        if is_written_off {
            self.loans.for_each_recoverable(consider);
        } else {
            self.loans.for_each_open(consider);
        }
        candidates.sort_unstable();
        candidates.truncate(limit);
        CollectionCasePage {
            total,
            cases: candidates.iter().filter_map(|(_, loan)| self.collection_case_at(*loan)).collect(),
            next: candidates.last().map(|(cursor, _)| *cursor).filter(|_| remaining > limit),
        }
    }

    /// Returns the totals of the month-ends from `first` to `last`, and of the current month to date if
    /// `with_current` is set, ordered by currency, group and month. Only the current month reads loans.
    pub fn monthly_report_totals(
        self,
        (filter, by): (&LoanFilter, GroupBy),
        (first, last): (Day, Day),
        with_current: bool,
    ) -> Vec<CollectionsReportTotal> {
        let selection = self.prepare_scan_filter(filter);
        let mut sums: BTreeMap<(LedgerCode, String, Day, Measure, i32), CountAndAmountTally> =
            BTreeMap::new();
        let mut add = |month_end: Day,
                       (product, team, measure, measure_bucket): (ProductNumber, u16, Measure, i32),
                       tally| {
            let is_selected = selection.matches_product(product) && selection.matches_team(team);
            let Some(terms) = self.loans.loans.product(product).filter(|_| is_selected) else { return };
            let group = match by {
                GroupBy::Total => String::new(),
                GroupBy::Product => product.to_string(),
                GroupBy::Officer => self.register.officer_and_branch(team).0.to_owned(),
                GroupBy::Branch => self.register.officer_and_branch(team).1.to_owned(),
            };
            sums.entry((terms.ledger, group, month_end, measure, measure_bucket)).or_default().add(tally);
        };
        let is_wanted = |day: &Day| (first..=last).contains(day);
        for total in self.register.month_end_totals.values().skip(self.register.inherited_total_count) {
            let month_end = Day::from_number(total.month_end).filter(is_wanted);
            if let (Some(month_end), Some(measure)) = (month_end, Measure::from_number(total.measure)) {
                let tally = CountAndAmountTally { loans: total.loan_count, amount: total.amount };
                add(month_end, (total.product, total.team_number, measure, total.measure_bucket), tally);
            }
        }
        let (closing, current) = self.unstored_monthly_totals(&selection, with_current);
        if let Some((month_end, tallies)) = closing.filter(|(month_end, _)| is_wanted(month_end)) {
            for (key, tally) in tallies {
                add(month_end, key, tally);
            }
        }
        // The largest date stands for the current month, which sorts last.
        for (key, tally) in current {
            add(Day::MAX, key, tally);
        }
        let sums = sums.into_iter().filter(|(_, tally)| *tally != CountAndAmountTally::default());
        sums.map(|((ledger, group, day, measure, measure_bucket), tally)| CollectionsReportTotal {
            ledger,
            group,
            month_end: Some(day).filter(|day| *day != Day::MAX),
            measure,
            measure_bucket,
            tally,
        })
        .collect()
    }

    /// Calculates the totals that are not stored yet: those of a month-end that day-end is still recording,
    /// and optionally those of the current month.
    fn unstored_monthly_totals(
        self,
        selection: &ScanFilter<'_>,
        with_current: bool,
    ) -> (Option<(Day, MonthlyLoanTotals)>, MonthlyLoanTotals) {
        let (book, today, mut current) = (self.loans, self.loans.loans.today(), MonthlyLoanTotals::new());
        let (mut pass, mut measured) = (self.register.month_end_in_progress.clone(), BTreeMap::new());
        if let Some(pass) = &mut pass {
            let (slots, first) = (
                self.register.loan_slots_for_month_end(book.loans, pass.month.began_at),
                pass.next_loan_slot,
            );
            for slot in slots.filter(|slot| *slot >= first) {
                let loan = LoanLocation::InstalmentLoan(slot);
                if self.is_selected(selection, loan) {
                    measured.extend(
                        pass.add_loan_to_totals(book, slot, &self.register.figures(slot))
                            .map(|now| (slot, now)),
                    );
                }
            }
        }
        let month = ReportingMonth {
            first_day: month_start(today),
            end_day_exclusive: today,
            began_at: self.register.last_month_ended_at,
        };
        let scheduled = self
            .register
            .loan_slots_for_month_end(book.loans, month.began_at)
            .map(LoanLocation::InstalmentLoan);
        let loans = scheduled.chain(book.served_takings_loans().map(LoanLocation::TakingsLoan));
        for loan in loans.take_while(|_| with_current).filter(|loan| self.is_selected(selection, *loan)) {
            match loan {
                LoanLocation::InstalmentLoan(slot) => {
                    let before = measured.get(&slot).copied().unwrap_or_else(|| self.register.figures(slot));
                    month.add_scheduled_loan_to_totals(book, slot, &before, &mut current);
                }
                LoanLocation::TakingsLoan(key) => {
                    let before = self.register.takings_loan_cases.get(&key).copied().unwrap_or_default();
                    month.add_takings_loan_to_totals(book.microfinance.loan(key), &before, &mut current);
                }
            }
        }
        (pass.map(|pass| (pass.month_end(), pass.tallies)), current)
    }
}
