//! Microloan workload: borrowers with one deposit account and one loan each, and the amounts that they owe.
//!
//! The loans belong to a small unsecured product: 1,000 to 30,000 yuan, repaid in 5, 10 or 20 monthly
//! instalments of equal principal, at 0.02 to 0.05 % per day on the outstanding balance. Loan `n` is a pure
//! function of its number. All loans are disbursed in March 2026, so each first instalment falls due in April
//! after exactly 31 days.
//!
//! **Invariants.** Amounts owed are calculated here with one division per component, without the ledger's
//! schedules, so that the check is independent of the code under test.

mod check;
mod stream;

pub use check::ExpectedLoanTotals;
pub use stream::{BorrowerAction, BorrowerCommands, BorrowerRange};

use crate::workload::{CNY_LEDGER, WorkloadRng, batches_of};
use fen_book::loan::order::{LoanAction, Opening};
use fen_book::loan::product::{Product, SpecifiedTerms};
use fen_ledger::{Account, AccountFlags, AccountId, Amount, Code, LoanNumber, ProductNumber};
use fen_terms::{Amortisation, Day, Money, Percent, Period, PeriodUnit, Rate, Rounding, RoundingMode};

/// Days from disbursement to the first due date. March has 31 days, and none of April's 30 due dates is
/// shifted.
const FIRST_PERIOD_DAYS: u64 = 31;

/// Number of days over which disbursements are spread. The same number of loans then falls due on each of as
/// many days.
pub const DISBURSEMENT_SPREAD_DAYS: u64 = 30;

/// The chart-of-accounts code of a borrower's deposit account. Borrowers' transfers use the same code.
const DEPOSIT_ACCOUNT_CODE: Code = Code::new(2);

/// One borrower in this many has no funds when the instalment falls due.
const UNFUNDED_ONE_IN: u64 = 100;

/// The generated borrowers of a loan benchmark. Each one's account and loans are derived from the borrower's number.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Borrowers {
    /// The workload seed. Must not be zero.
    pub seed: u64,
    /// The offset of the borrower numbers, so that different runs use different borrowers.
    pub number_offset: u64,
    /// The number of borrowers.
    pub count: u64,
    /// Whether end-of-day processing collects instalments from the accounts. Otherwise the borrowers repay
    /// explicitly.
    pub auto_debit: bool,
}

/// The principal, instalment count and interest rate of a generated loan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BorrowerLoanTerms {
    /// The principal, in fen.
    pub principal: u64,
    /// The number of equal-principal instalments.
    pub periods: u16,
    /// The daily rate in basis points: 2 to 5, which is 0.02 to 0.05 %.
    pub daily_rate_bps: u64,
}

/// The principal and interest due in a loan's first instalment, in fen (0.01 yuan).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FirstInstalment {
    /// The principal repaid by the first instalment.
    pub principal: u64,
    /// The interest for the first period.
    pub interest: u64,
}

impl FirstInstalment {
    /// Returns principal plus interest.
    pub const fn total(self) -> u64 {
        self.principal + self.interest
    }
}

/// Divides and rounds half up to the nearest integer.
const fn div_round_half_up(numerator: u64, denominator: u64) -> u64 {
    (numerator * 2 + denominator) / (denominator * 2)
}

impl BorrowerLoanTerms {
    /// Returns the amount owed on the first due date.
    pub fn first_instalment(self) -> FirstInstalment {
        let principal = div_round_half_up(self.principal, u64::from(self.periods));
        let interest = div_round_half_up(self.principal * self.daily_rate_bps * FIRST_PERIOD_DAYS, 10_000);
        FirstInstalment { principal, interest }
    }

    /// Returns the action that disburses a loan with these terms to the borrower's account.
    pub(crate) fn disbursement_to(self, account_id: AccountId) -> LoanAction {
        let rate =
            Rate::daily(Percent::new(self.daily_rate_bps, 100).expect("a rate in basis points is valid"));
        let terms =
            SpecifiedTerms { periods: Some(self.periods), rate: Some(rate), ..SpecifiedTerms::default() };
        let amount = Amount::new(u128::from(self.principal));
        LoanAction::Disburse(Box::new(Opening {
            product_id: PRODUCT_ID,
            account_id,
            amount,
            terms,
            ..Opening::default()
        }))
    }
}

impl Borrowers {
    /// Returns the terms of a borrower's first loan.
    pub fn first_loan_terms(&self, number: u64) -> BorrowerLoanTerms {
        self.loan_terms_for_round(number, 0)
    }

    /// Returns the terms of the loan that a borrower takes after `round` earlier loans.
    pub fn loan_terms_for_round(&self, number: u64, round: u64) -> BorrowerLoanTerms {
        let mut random = WorkloadRng::for_item(self.seed ^ (round << 32), number);
        let principal = 100_000 + random.next_below(2_900_001);
        let periods = [5, 10, 20][usize::try_from(random.next_below(3)).unwrap_or(0)];
        BorrowerLoanTerms { principal, periods, daily_rate_bps: 2 + random.next_below(4) }
    }

    /// Returns whether the borrower has spent the entire loan by the first due date.
    pub const fn is_unfunded(number: u64) -> bool {
        number % UNFUNDED_ONE_IN == 7
    }

    /// Returns the zero-based day of March on which a borrower's loan is disbursed.
    pub const fn disbursement_day(number: u64) -> u64 {
        number % DISBURSEMENT_SPREAD_DAYS
    }

    /// Returns the number of first loans disbursed on a zero-based day of March.
    pub const fn loans_disbursed_on_day(&self, day: u64) -> u64 {
        (self.count + DISBURSEMENT_SPREAD_DAYS - 1 - day) / DISBURSEMENT_SPREAD_DAYS
    }

    /// Builds the microloan product under which all borrowers' loans are disbursed.
    pub fn loan_product(&self) -> Product {
        let percent = |numerator| Percent::new(numerator, 100);
        let terms = SpecifiedTerms {
            period: Some(Period { unit: PeriodUnit::Month, every: 1 }),
            amortisation: Some(Amortisation::EqualPrincipal),
            rounding: Some(Rounding { mode: RoundingMode::HalfUp, to: Money::new(1), instalment_to: None }),
            ..SpecifiedTerms::default()
        };
        Product {
            id: PRODUCT_ID.get(),
            ledger: CNY_LEDGER,
            terms,
            penalty_multiple: Percent::new(3, 2),
            collects: self.auto_debit,
            rate: fen_book::loan::product::Band { min: percent(2), max: percent(5) },
            ..Product::default()
        }
    }

    /// Returns the id of a borrower's deposit account.
    pub fn account_id(&self, number: u64) -> AccountId {
        AccountId::new(customer_id_prefix(self.number_offset + number) | 1)
    }

    /// Returns the id of the loan that a borrower takes after `round` earlier loans.
    pub fn loan_id(&self, number: u64, round: u64) -> LoanNumber {
        LoanNumber(customer_id_prefix(self.number_offset + number) | u128::from(2 + round))
    }

    /// Returns the deposit accounts in chunks that each fit into one command.
    pub fn account_batches(&self) -> impl Iterator<Item = Vec<Account>> + use<> {
        let (borrowers, flags) = (*self, AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
        let template =
            Account { ledger: CNY_LEDGER, code: DEPOSIT_ACCOUNT_CODE, flags, ..Account::default() };
        let account = move |number| Account { id: borrowers.account_id(number), ..template };
        batches_of(self.count, fen_ledger::EVENTS_MAX).map(move |numbers| numbers.map(account).collect())
    }
}

/// The id of the loan product.
pub const PRODUCT_ID: ProductNumber = ProductNumber(101);

/// Returns a customer's id prefix, distributed like a hash. The lower 64 bits number the customer's accounts
/// and loans.
fn customer_id_prefix(number: u64) -> u128 {
    u128::from((number + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15)) << 64
}

/// Returns the date for a zero-based day of March 2026. Day 31 is 1 April.
pub fn day_from_march_offset(march_offset: u64) -> Day {
    let first = Day::from_ymd(2026, 3, 1).expect("2026-03-01 is a valid date");
    first.plus_days(i64::try_from(march_offset).unwrap_or(0)).expect("the date is in range")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_interest_matches_published_example() {
        // 2,500 yuan over 31 days at 0.05 % a day: 38.75.
        let terms = BorrowerLoanTerms { principal: 250_000, periods: 5, daily_rate_bps: 5 };
        assert_eq!(terms.first_instalment(), FirstInstalment { principal: 50_000, interest: 3_875 });
    }

    #[test]
    fn loans_are_spread_evenly_over_the_disbursement_days() {
        let borrowers = Borrowers { seed: 7, number_offset: 0, count: 1_000, auto_debit: true };
        assert_eq!(
            (0..DISBURSEMENT_SPREAD_DAYS).map(|day| borrowers.loans_disbursed_on_day(day)).sum::<u64>(),
            1_000
        );
        assert_eq!(borrowers.first_loan_terms(3), borrowers.first_loan_terms(3));
        for number in 0..1_000 {
            let terms = borrowers.first_loan_terms(number);
            assert!(
                terms.first_instalment().total() < terms.principal,
                "the disbursed amount covers the first instalment"
            );
        }
        assert_eq!(day_from_march_offset(31), Day::from_ymd(2026, 4, 1).unwrap());
    }
}
