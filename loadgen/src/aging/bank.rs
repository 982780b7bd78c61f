//! The workload of `fen bench aging`. Loans have 3, 6 or 12 monthly instalments, which day-end collects, and one in
//! a hundred is written off after its first instalment. Every operation is a function of its loan's number.

use super::AgingPlan;
use crate::NoProgress;
use crate::drive::{open_account_batches, send_setup_commands};
use crate::error::LoadResult;
use crate::scenario::lending::{close_days, create_product};
use crate::workload::{CNY_LEDGER, IdScheme, batches_of, build_account};
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::loan::order::{LoanAction, LoanOperation, Opening};
use fen_book::loan::portfolio::Portfolio;
use fen_book::loan::product::{Product, SpecifiedTerms};
use fen_book::loan::status::LoanStatus;
use fen_book::microfinance::MicrofinanceAction;
use fen_book::slots::hash_of;
use fen_book::{Account, AccountFlags, AccountId, Amount, BusinessDate, Transfer, TransferId};
use fen_ledger::{Body, Ledger, LoanNumber, ProductNumber};
use fen_terms::{Amortisation, Percent, Period, PeriodUnit, Rate};

pub(super) const DAYS_PER_YEAR: u64 = 365;

const INSTALMENT_COUNTS: [u16; 3] = [3, 6, 12];
/// The mean term of a loan. Disbursing one loan per borrower over this many days keeps the number of open
/// loans constant.
const MEAN_TERM_DAYS: u64 = 213;
/// Every loan has ended this many days after its disbursement.
const TERM_DAYS_MAX: u64 = 367;
const WRITTEN_OFF_ONE_IN: u64 = 100;
const WRITTEN_OFF_AFTER_DAYS: u64 = 45;
/// The first simulated business date, 5 January 2026, in days since 1970-01-01.
const FIRST_BUSINESS_DATE: i32 = 20_458;
const BATCH_SIZE: usize = 1_024;
const OVERRIDES_PER_BATCH: usize = 32;
const PRODUCT_ID: u128 = 101;
const CASH_ACCOUNT_ID: AccountId = AccountId::new(1);

/// The kind of record that a generated id identifies. It is encoded in the id, so that ids of different kinds
/// never collide.
#[derive(Clone, Copy)]
enum GeneratedIdKind {
    Loan = 1,
    Disbursement = 2,
    WriteOff = 3,
}

/// Generates the loan operations of a simulated microloan bank day by day, and counts them for verification.
#[derive(Default)]
pub(super) struct AgingBank {
    borrowers: u64,
    has_random_ids: bool,
    /// The number of business days closed so far, which is also the zero-based index of the current day.
    closed_day_count: u64,
    pub(super) disbursed_loans: u64,
    written_off_loans: u64,
    /// Messages for the first few unexpected statuses and failed checks.
    pub(super) problems: Vec<String>,
}

fn business_date_of_day(day: u64) -> BusinessDate {
    BusinessDate::new(FIRST_BUSINESS_DATE.saturating_add(i32::try_from(day).unwrap_or(i32::MAX)))
}

impl AgingBank {
    pub(super) fn new(plan: &AgingPlan) -> Self {
        Self { borrowers: plan.loans, has_random_ids: plan.ids == IdScheme::Random, ..Self::default() }
    }

    fn borrower_account_id(&self, number: u64) -> AccountId {
        AccountId::new(u128::from(number % self.borrowers + 1) << 64 | 1)
    }

    /// Returns the number of the first loan that is disbursed on a day.
    fn first_loan_number_of_day(&self, day: u64) -> u64 {
        day * self.borrowers / MEAN_TERM_DAYS
    }

    /// Returns the id of loan `number`, or of an operation on it. Ids ascend with `day`, unless they are random.
    fn generate_id(&self, role: GeneratedIdKind, day: u64, number: u64) -> u128 {
        let id = u128::from(day + 1) << 64 | (role as u128) << 56 | u128::from(number);
        if self.has_random_ids { u128::from(hash_of(id)) << 88 | id } else { id }
    }

    fn record_problem_unless(&mut self, is_met: bool, problem: impl FnOnce() -> String) {
        if !is_met && self.problems.len() < 10 {
            self.problems.push(problem());
        }
    }

    /// Registers the product, and opens the borrowers' accounts with enough money for all interest.
    pub(super) fn open_accounts(&self, ledger: &Ledger) -> LoadResult<()> {
        let cash = Account { id: CASH_ACCOUNT_ID, ..build_account(0) };
        let flags = AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS;
        let account = |number| Account { id: self.borrower_account_id(number), flags, ..cash };
        let accounts = batches_of(self.borrowers, BATCH_SIZE).map(|numbers| numbers.map(account).collect());
        open_account_batches(ledger, std::iter::once(vec![cash]).chain(accounts), &NoProgress)?;
        let deposit = |number: u64| Transfer {
            id: TransferId::new(u128::from(number) + 1),
            debit_account_id: CASH_ACCOUNT_ID,
            credit_account_id: self.borrower_account_id(number),
            amount: Amount::new(1_000_000_000),
            ledger: cash.ledger,
            code: cash.code,
            ..Transfer::default()
        };
        let deposits = batches_of(self.borrowers, BATCH_SIZE).map(|numbers| numbers.map(deposit).collect());
        send_setup_commands(ledger, deposits.map(Body::Transfers), &NoProgress)?;
        let terms = SpecifiedTerms {
            period: Some(Period { unit: PeriodUnit::Month, every: 1 }),
            amortisation: Some(Amortisation::EqualPrincipal),
            rate: Percent::new(4, 100).map(Rate::daily),
            ..SpecifiedTerms::default()
        };
        let product =
            Product { id: PRODUCT_ID, ledger: CNY_LEDGER, terms, collects: true, ..Product::default() };
        create_product(ledger, product)
    }

    fn build_disbursement(&self, day: u64, number: u64) -> LoanOperation {
        let random = hash_of(u128::from(number));
        let opening = Opening {
            product_id: ProductNumber(PRODUCT_ID),
            account_id: self.borrower_account_id(number),
            amount: Amount::new(100_000 + u128::from(random % 2_900_000)),
            terms: SpecifiedTerms {
                periods: Some(INSTALMENT_COUNTS[usize::try_from(number % 3).unwrap_or(0)]),
                ..SpecifiedTerms::default()
            },
            ..Opening::default()
        };
        LoanOperation {
            id: self.generate_id(GeneratedIdKind::Disbursement, day, number),
            loan_id: LoanNumber(self.generate_id(GeneratedIdKind::Loan, day, number)),
            effective_on: business_date_of_day(day),
            act: LoanAction::Disburse(Box::new(opening)),
        }
    }

    /// Submits loan operations, and records a problem if any returns a status other than `expected`.
    fn submit_loan_operations(
        &mut self,
        ledger: &Ledger,
        orders: &[LoanOperation],
        expected: LoanStatus,
    ) -> LoadResult<()> {
        for batch in orders.chunks(BATCH_SIZE) {
            let outcomes = ledger.apply_loan_events(batch)?;
            let other = outcomes.iter().map(|outcome| outcome.status).find(|status| *status != expected);
            let is_met = outcomes.len() == batch.len() && other.is_none();
            self.record_problem_unless(is_met, || {
                format!("a loan operation returned {other:?} instead of {expected:?}")
            });
        }
        Ok(())
    }

    /// Runs one business day. Returns the total of disbursements, write-offs and loans changed by day-end.
    pub(super) fn run_day(&mut self, ledger: &Ledger) -> LoadResult<u64> {
        let day = self.closed_day_count;
        let numbers = self.first_loan_number_of_day(day)..self.first_loan_number_of_day(day + 1);
        let mut orders: Vec<LoanOperation> =
            numbers.clone().map(|number| self.build_disbursement(day, number)).collect();
        let mut operations = numbers.end - numbers.start;
        self.disbursed_loans = numbers.end;
        let mut overrides = Vec::new();
        if let Some(opened) = day.checked_sub(WRITTEN_OFF_AFTER_DAYS) {
            let numbers = self.first_loan_number_of_day(opened)..self.first_loan_number_of_day(opened + 1);
            for number in numbers.filter(|number| number % WRITTEN_OFF_ONE_IN == 7) {
                let (id, loan_id) = (
                    self.generate_id(GeneratedIdKind::WriteOff, day, number),
                    self.generate_id(GeneratedIdKind::Loan, opened, number),
                );
                orders.push(LoanOperation {
                    id,
                    loan_id: LoanNumber(loan_id),
                    effective_on: business_date_of_day(day),
                    act: LoanAction::WriteOff,
                });
                // The borrower has further loans, like any other.
                let allow = MicrofinanceAction::AllowNewLoans { loan_id: LoanNumber(loan_id) };
                overrides.push(AgreementOperation {
                    account_id: self.borrower_account_id(number),
                    effective_on: BusinessDate::default(),
                    act: AgreementAction::Microfinance(allow),
                });
                self.written_off_loans += 1;
                operations += 1;
            }
        }
        self.submit_loan_operations(ledger, &orders, LoanStatus::Created)?;
        for batch in overrides.chunks(OVERRIDES_PER_BATCH) {
            ledger.agreements(&AgreementCommand::Orders(batch.to_vec()))?;
        }
        self.closed_day_count += 1;
        Ok(operations + close_days(ledger, business_date_of_day(day))?.loans_changed)
    }

    /// Checks the ledger against what was sent, and returns its portfolio.
    pub(super) fn verify_ledger(&mut self, ledger: &Ledger) -> LoadResult<Portfolio> {
        let first_day =
            (0..self.closed_day_count).find(|day| self.first_loan_number_of_day(day + 1) > 0).unwrap_or(0);
        let first = self.build_disbursement(first_day, 0);
        let is_known = ledger.lookup_loans(&[first.loan_id])?.iter().all(Option::is_some);
        self.record_problem_unless(is_known, || "the first loan is not found".to_owned());
        self.submit_loan_operations(ledger, &[first], LoanStatus::Exists)?;
        self.problems.extend(ledger.audit()?.faults.into_iter().take(10));
        let portfolio = ledger.portfolio()?;
        let recent = self.disbursed_loans
            - self.first_loan_number_of_day(self.closed_day_count.saturating_sub(TERM_DAYS_MAX));
        let is_complete = portfolio.products.first().is_some_and(|product| {
            product.open.loans + product.closed + product.given_up.loans == self.disbursed_loans
                && product.given_up.loans == self.written_off_loans
                && product.open.loans <= recent
        });
        self.record_problem_unless(is_complete, || {
            "the portfolio does not match the loans that were disbursed".to_owned()
        });
        Ok(portfolio)
    }
}
