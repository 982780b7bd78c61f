//! Command streams for borrowers: loan commands, and transfers for earning income and spending the loan.

use super::{Borrowers, DEPOSIT_ACCOUNT_CODE, DISBURSEMENT_SPREAD_DAYS};
use crate::stream::CommandStream;
use crate::workload::{CNY_LEDGER, WorkloadRng, account_id};
use fen_book::loan::order::{LoanAction, LoanOperation};
use fen_ledger::{AccountId, Amount, Body, BusinessDate, LoanCommand, Transfer, TransferId};

/// The amount of a salary, in fen.
const SALARY_AMOUNT: u64 = 500_000;

/// Maximum amount of a purchase, in fen. Ten times this is less than what remains of the smallest loan after
/// its first instalment, so a borrower who shops always has funds on the due date.
const PURCHASE_AMOUNT_MAX: u64 = 5_000;

/// A loan operation or transfer that the loan workload generates for a borrower.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BorrowerAction {
    /// Disburses a loan: the first or a subsequent one.
    Disburse {
        /// The number of loans that the borrower has taken before this one.
        earlier_loan_count: u64,
    },
    /// Repays exactly the first instalment of the first loan on its due date.
    Repay,
    /// Spends the entire loan, leaving no funds for the first instalment. Only one borrower in a hundred does this.
    SpendLoan,
    /// Receives a salary from an employer.
    ReceiveSalary,
    /// Makes a purchase.
    Shop,
}

impl BorrowerAction {
    const fn event_id_tag(self) -> u128 {
        match self {
            Self::Disburse { .. } => 1,
            Self::Repay => 2,
            Self::SpendLoan => 3,
            Self::ReceiveSalary => 4,
            Self::Shop => 5,
        }
    }

    /// Returns whether the action is a loan command.
    pub const fn is_loan_command(self) -> bool {
        matches!(self, Self::Disburse { .. } | Self::Repay)
    }

    /// Returns whether a borrower performs this action. A borrower who has spent everything gets no further
    /// loan, earns nothing and buys nothing.
    fn applies_to(self, number: u64) -> bool {
        match self {
            Self::Disburse { earlier_loan_count: 0 } | Self::Repay => true,
            Self::SpendLoan => Borrowers::is_unfunded(number),
            Self::Disburse { .. } | Self::ReceiveSalary | Self::Shop => !Borrowers::is_unfunded(number),
        }
    }
}

/// A range of borrower numbers with a start and a step. It wraps around.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BorrowerRange {
    /// The first borrower number.
    pub first: u64,
    /// The step between borrower numbers.
    pub step: u64,
    /// The number of borrowers in the range.
    pub count: u64,
}

impl BorrowerRange {
    /// Selects every borrower.
    pub const fn all(borrowers: &Borrowers) -> Self {
        Self { first: 0, step: 1, count: borrowers.count }
    }

    /// Selects the borrowers whose first loan is disbursed on the given zero-based day of March.
    pub const fn disbursed_on_day(borrowers: &Borrowers, day: u64) -> Self {
        Self { first: day, step: DISBURSEMENT_SPREAD_DAYS, count: borrowers.loans_disbursed_on_day(day) }
    }
}

/// The commands for one action by a range of borrowers, with `batch_size` operations each.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BorrowerCommands {
    /// All borrowers of the run.
    pub borrowers: Borrowers,
    /// The action that each borrower in `range` performs.
    pub action: BorrowerAction,
    /// The borrowers that perform the action.
    pub range: BorrowerRange,
    /// The business date of the operations. A borrower performs the same action at most once a day.
    pub business_date: BusinessDate,
    /// The number of operations per command.
    pub batch_size: u32,
    /// The accounts of employers and shops, as (first account number, number of accounts).
    pub counterparty_range: (u64, u64),
}

impl BorrowerCommands {
    /// Returns the number of commands needed to cover all borrowers in `range`.
    pub fn batch_count(&self) -> u64 {
        self.range.count.div_ceil(u64::from(self.batch_size))
    }

    /// Returns the borrower numbers of a command, in event order.
    pub fn borrower_numbers(&self, batch: u64) -> impl Iterator<Item = u64> + use<> {
        let size = u64::from(self.batch_size);
        let indexes = (batch * size)..((batch + 1) * size).min(self.range.count);
        let (BorrowerRange { first, step, .. }, borrower_count, action) =
            (self.range, self.borrowers.count, self.action);
        let numbers = indexes.map(move |index| (first + index * step) % borrower_count.max(1));
        numbers.filter(move |number| action.applies_to(*number))
    }

    fn event_id(&self, number: u64) -> u128 {
        let day = u128::from(self.business_date.get().unsigned_abs());
        (self.action.event_id_tag() << 96)
            | (day << 64)
            | u128::from(self.borrowers.number_offset + number + 1)
    }

    /// Returns the index of a transfer's employer or shop among the counterparties.
    pub fn counterparty_index(&self, number: u64) -> u64 {
        let (_, count) = self.counterparty_range;
        match self.action {
            BorrowerAction::ReceiveSalary => number % count,
            // Half of all purchases go to a tenth of the shops.
            BorrowerAction::Shop => {
                let mut random = self.borrower_rng(number);
                let hot_count = (count / 10).max(1);
                if random.next_below(2) == 0 {
                    random.next_below(hot_count)
                } else {
                    random.next_below(count)
                }
            }
            BorrowerAction::SpendLoan | BorrowerAction::Disburse { .. } | BorrowerAction::Repay => 0,
        }
    }

    fn borrower_rng(&self, number: u64) -> WorkloadRng {
        let day = u64::from(self.business_date.get().unsigned_abs());
        WorkloadRng::for_item(self.borrowers.seed ^ (day << 40), number)
    }

    /// Returns the amount that the action moves for borrower `number`, in fen.
    pub fn transfer_amount(&self, number: u64) -> u64 {
        match self.action {
            BorrowerAction::ReceiveSalary => SALARY_AMOUNT,
            BorrowerAction::Shop => {
                let mut random = self.borrower_rng(number);
                random.next_u64();
                1 + random.next_below(PURCHASE_AMOUNT_MAX)
            }
            BorrowerAction::Disburse { earlier_loan_count } => {
                self.borrowers.loan_terms_for_round(number, earlier_loan_count).principal
            }
            BorrowerAction::SpendLoan => self.borrowers.first_loan_terms(number).principal,
            BorrowerAction::Repay => self.borrowers.first_loan_terms(number).first_instalment().total(),
        }
    }

    fn build_loan_operation(&self, number: u64) -> LoanOperation {
        let amount = Amount::new(u128::from(self.transfer_amount(number)));
        let (earlier_loan_count, action) = match self.action {
            BorrowerAction::Disburse { earlier_loan_count } => {
                let terms = self.borrowers.loan_terms_for_round(number, earlier_loan_count);
                (earlier_loan_count, terms.disbursement_to(self.borrowers.account_id(number)))
            }
            BorrowerAction::Repay
            | BorrowerAction::SpendLoan
            | BorrowerAction::ReceiveSalary
            | BorrowerAction::Shop => {
                (0, LoanAction::Repay { account_id: AccountId::ZERO, amount, in_advance: None })
            }
        };
        let loan_id = self.borrowers.loan_id(number, earlier_loan_count);
        LoanOperation { id: self.event_id(number), loan_id, effective_on: self.business_date, act: action }
    }

    fn build_transfer(&self, number: u64) -> Transfer {
        let borrower = self.borrowers.account_id(number);
        let counterparty = account_id(self.counterparty_range.0 + self.counterparty_index(number));
        let earns = self.action == BorrowerAction::ReceiveSalary;
        Transfer {
            id: TransferId::new(self.event_id(number)),
            debit_account_id: if earns { counterparty } else { borrower },
            credit_account_id: if earns { borrower } else { counterparty },
            amount: Amount::new(u128::from(self.transfer_amount(number))),
            ledger: CNY_LEDGER,
            code: DEPOSIT_ACCOUNT_CODE,
            ..Transfer::default()
        }
    }
}

impl CommandStream for BorrowerCommands {
    fn body(&self, batch: u64) -> Body {
        let numbers = self.borrower_numbers(batch);
        if !self.action.is_loan_command() {
            return Body::Transfers(numbers.map(|number| self.build_transfer(number)).collect());
        }
        let operations = numbers.map(|number| self.build_loan_operation(number)).collect();
        Body::Loans(LoanCommand::Orders(operations).encode())
    }
}
