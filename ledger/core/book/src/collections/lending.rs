//! This module gives collections one view of both kinds of loan: those in the loan register, and those repaid from takings.

use crate::accounts::Accounts;
use crate::loan::loans::Loans;
use crate::loan::register::LoanSlot;
use crate::microfinance::register::{MicrofinanceRegister, TakingsLoanKey};
use crate::microfinance::takings::TakingsLoan;
use crate::quantity::AccountSlot;
use crate::{LoanNumber, ProductNumber};
use fen_loans::money::Money;
use fen_loans::performance::{LoanPerformance, LoanPortfolioStatus};
use fen_terms::Day;

/// The location of a loan.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum LoanLocation {
    InstalmentLoan(LoanSlot),
    TakingsLoan(TakingsLoanKey),
}

/// The properties by which a list selects and orders an open loan.
#[derive(Clone, Copy)]
pub(super) struct OpenLoanListEntry {
    pub(super) location: LoanLocation,
    pub(super) id: LoanNumber,
    pub(super) principal: Money,
    pub(super) oldest_unpaid_due_date: Day,
}

/// The loans of a book.
#[derive(Clone, Copy)]
pub(crate) struct AllLoans<'a> {
    pub(crate) loans: &'a Loans,
    pub(crate) microfinance: &'a MicrofinanceRegister,
    pub(crate) accounts: &'a Accounts,
}

impl AllLoans<'_> {
    fn serves_takings_loan(self, key: TakingsLoanKey) -> bool {
        self.accounts.serves(self.accounts.get_copy(key.0).id)
    }

    /// Finds a loan that this book serves.
    pub(super) fn find(self, id: LoanNumber) -> Option<LoanLocation> {
        let takings = || {
            self.microfinance
                .takings_loans_by_id
                .get(&id)
                .copied()
                .filter(|key| self.serves_takings_loan(*key))
        };
        self.loans
            .register
            .slot_of(id)
            .map(LoanLocation::InstalmentLoan)
            .or_else(|| takings().map(LoanLocation::TakingsLoan))
    }

    /// Returns the takings loans that this book serves.
    pub(super) fn served_takings_loans(self) -> impl Iterator<Item = TakingsLoanKey> {
        self.microfinance
            .takings_loans_by_id
            .values()
            .copied()
            .filter(move |key| self.serves_takings_loan(*key))
    }

    /// Visits each open loan that this book serves.
    #[inline]
    pub(super) fn for_each_open(self, mut visit: impl FnMut(OpenLoanListEntry)) {
        self.loans.for_each_open(|slot, id, principal, oldest_unpaid_due_date| {
            visit(OpenLoanListEntry {
                location: LoanLocation::InstalmentLoan(slot),
                id,
                principal,
                oldest_unpaid_due_date,
            });
        });
        for location in self.served_takings_loans().map(LoanLocation::TakingsLoan) {
            if let Some(oldest_unpaid_due_date) = self.oldest_unpaid_due_date(location) {
                let (id, principal) = self.id_and_principal(location);
                visit(OpenLoanListEntry { location, id, principal, oldest_unpaid_due_date });
            }
        }
    }

    /// Visits each loan that was written off or charged off and is still owed. It also reads retired loans.
    pub(super) fn for_each_recoverable(self, mut visit: impl FnMut(OpenLoanListEntry)) {
        let register = &self.loans.register;
        let expanded = register.served_slots().filter(|slot| !register.record(*slot).is_compact());
        let takings = self.served_takings_loans().map(LoanLocation::TakingsLoan);
        for location in expanded.map(LoanLocation::InstalmentLoan).chain(takings) {
            if self.oldest_unpaid_due_date(location).is_none()
                && let Some(loan) = self.performance(location)
                && let Some((oldest_unpaid_due_date, owed)) = loan.recoverable
            {
                let (id, principal) = (self.id_and_principal(location).0, loan.principal.min(owed));
                visit(OpenLoanListEntry { location, id, principal, oldest_unpaid_due_date });
            }
        }
    }

    /// Returns whether a loan that has left the portfolio still takes promises to pay.
    pub(super) fn is_recoverable(self, loan: LoanLocation) -> bool {
        self.loans.behaviour.bases_promises_on_debt()
            && self.performance(loan).is_some_and(|loan| loan.recoverable.is_some())
    }

    /// Returns a loan's id and outstanding principal.
    #[inline]
    pub(super) fn id_and_principal(self, loan: LoanLocation) -> (LoanNumber, Money) {
        match loan {
            LoanLocation::InstalmentLoan(slot) => {
                let record = self.loans.register.record(slot);
                (record.id, record.principal_towards_limits())
            }
            LoanLocation::TakingsLoan(key) => {
                (self.microfinance.loan(key).id, self.microfinance.loan(key).carrying_principal())
            }
        }
    }

    #[inline]
    pub(super) fn product_id(self, loan: LoanLocation) -> ProductNumber {
        match loan {
            LoanLocation::InstalmentLoan(slot) => self.loans.register.agreement(slot).product_id,
            LoanLocation::TakingsLoan(key) => self.microfinance.loan(key).product_id,
        }
    }

    pub(super) fn account_slot(self, loan: LoanLocation) -> AccountSlot {
        match loan {
            LoanLocation::InstalmentLoan(slot) => self.loans.register.account_slot(slot),
            LoanLocation::TakingsLoan((account, _)) => account,
        }
    }

    /// Returns the date of an open loan's oldest unpaid amount.
    #[inline]
    pub(super) fn oldest_unpaid_due_date(self, loan: LoanLocation) -> Option<Day> {
        match loan {
            LoanLocation::InstalmentLoan(slot) => self.loans.oldest_unpaid_due_date(slot),
            LoanLocation::TakingsLoan(key) => {
                let loan = takings_performance(self.microfinance.loan(key), self.loans.today());
                loan.overdue_since.or(loan.next_due.map(|(day, _)| day))
            }
        }
    }

    /// Returns a loan's performance on the business date.
    pub(super) fn performance(self, loan: LoanLocation) -> Option<LoanPerformance> {
        let today = self.loans.today();
        match loan {
            LoanLocation::InstalmentLoan(slot) => self.loans.performance(slot, (today, today), self.accounts),
            LoanLocation::TakingsLoan(key) => Some(takings_performance(self.microfinance.loan(key), today)),
        }
    }
}

/// Returns a takings loan's performance at the start of a day. It has no schedule, so nothing is reported as
/// due.
pub(super) fn takings_performance(loan: &TakingsLoan, as_of: Day) -> LoanPerformance {
    let portfolio_status = match loan.repaid_at_write_off {
        Some(_) => LoanPortfolioStatus::WrittenOff,
        None if loan.amendments.sale.is_some() => LoanPortfolioStatus::Sold,
        None if loan.amount_owed().is_positive() => LoanPortfolioStatus::Open,
        None => LoanPortfolioStatus::Repaid,
    };
    let (overdue, days) =
        if portfolio_status == LoanPortfolioStatus::Open { loan.arrears(as_of) } else { (Money::ZERO, 0) };
    let days_before = |days| as_of.plus_days(i64::from(days).saturating_neg());
    LoanPerformance {
        portfolio_status,
        first_drawn_on: (!loan.amendments.is_cancelled).then_some(loan.disbursed_on),
        drawn: loan.agreed().principal,
        principal: loan.principal_before_write_off(),
        overdue_since: days_before(days).filter(|_| days > 0),
        overdue,
        next_due: loan.next_due_date_and_amount(as_of).filter(|_| loan.amendments.sale.is_none()),
        is_restructured: loan.watched_plan(as_of).is_some(),
        principal_interest_paid: loan.repaid_at_write_off.unwrap_or(loan.repaid),
        total_paid: loan.repaid,
        recovered: Money::ZERO,
        forgiven: loan.amendments.waived_principal,
        recoverable: (portfolio_status == LoanPortfolioStatus::WrittenOff
            && loan.amount_owed().is_positive())
        .then(|| (days_before(loan.arrears(as_of).1).unwrap_or(as_of), loan.amount_owed())),
        due_in_period: Money::ZERO,
        due_after_period: Money::ZERO,
    }
}
