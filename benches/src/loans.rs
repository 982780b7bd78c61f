//! A lending bank in a single in-memory book, shared by the loan benchmarks.
//!
//! Every borrower has a deposit account and one loan: 1,000 to 30,000 yuan in 5, 10 or 20 monthly instalments
//! of equal principal, at 0.02 to 0.05 % a day. Borrower `n` is a pure function of `n`. Full journal chunks
//! are discarded immediately, as if sealed.

use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::agreement::status::AgreementStatus;
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::day_end::DayEndReply;
use fen_book::loan::order::{LoanAction, LoanOperation, Opening};
use fen_book::loan::product::{Product, SpecifiedTerms};
use fen_book::loan::product_status::ProductStatus;
use fen_book::loan::status::LoanStatus;
use fen_book::microfinance::{MicrofinanceAction, TakingsTerms};
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Book, BusinessDate, Code, Command, CreateTransferStatus,
    EVENTS_MAX, LedgerCode, LoanNumber, Prefetch, ProductNumber, Reply, Timestamp, Transfer, TransferId,
};
use fen_terms::{Amortisation, Day, Money, Percent, Period, PeriodUnit, Rate, Rounding, RoundingMode};
use std::ops::Range;

/// Number of loan operations per command: the maximum allowed.
pub const OPERATIONS_PER_COMMAND: u64 = 1_024;

/// One in this many borrowers has spent the loan by the time it falls due.
const DEFAULTER_ONE_IN: u64 = 100;

const CNY_LEDGER: LedgerCode = LedgerCode::new(156);
const DEPOSIT_ACCOUNT_CODE: Code = Code::new(2);
const SHOP_ACCOUNT_ID: AccountId = AccountId::new(1);
const PRODUCT_ID: u128 = 101;

/// The lending bank. See the module documentation.
pub struct LendingBank {
    /// The bank's book.
    pub book: Book,
    clock: u64,
    last_id: u128,
}

/// Returns the date that is a given number of days after 1 March 2026.
pub fn date_after_march_1(days_after_march_1: u64) -> BusinessDate {
    let first = Day::from_ymd(2026, 3, 1).expect("1 March 2026 is a valid date");
    let day = first
        .plus_days(i64::try_from(days_after_march_1).expect("the day offset fits in i64"))
        .expect("the date is in range");
    BusinessDate::from(day)
}

fn customer_base_id(number: u64) -> u128 {
    u128::from((number + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 1) << 64
}

fn pseudo_random(number: u64, bound: u64) -> u64 {
    (number + 1).wrapping_mul(0xd1b5_4a32_d192_ed03).rotate_left(29) % bound
}

fn sample_principal(number: u64) -> u64 {
    100_000 + pseudo_random(number, 2_900_001)
}

fn sample_period_count(number: u64) -> u16 {
    [5, 10, 20][usize::try_from(pseudo_random(number ^ 0xff, 3)).expect("the index is below three")]
}

impl LendingBank {
    /// Creates a bank with one product, whose instalments are either collected at day-end or repaid by the
    /// borrowers.
    pub fn new(auto_debit: bool) -> Self {
        Self::with_product(auto_debit, Percent::new(3, 2))
    }

    /// Creates a bank that neither collects instalments nor charges penalty interest, so that day-end does
    /// not visit its overdue loans daily.
    pub fn without_penalties() -> Self {
        Self::with_product(false, None)
    }

    fn with_product(auto_debit: bool, penalty_multiple: Option<Percent>) -> Self {
        let mut bank = Self { book: Book::new(), clock: 1_000_000_000, last_id: 0 };
        let shop = Account {
            id: SHOP_ACCOUNT_ID,
            ledger: CNY_LEDGER,
            code: DEPOSIT_ACCOUNT_CODE,
            ..Account::default()
        };
        bank.apply(&Command::CreateAccounts(&[shop]));
        let terms = SpecifiedTerms {
            period: Some(Period { unit: PeriodUnit::Month, every: 1 }),
            amortisation: Some(Amortisation::EqualPrincipal),
            rounding: Some(Rounding { mode: RoundingMode::HalfUp, to: Money::new(1), instalment_to: None }),
            ..SpecifiedTerms::default()
        };
        let product = Product {
            id: PRODUCT_ID,
            ledger: CNY_LEDGER,
            terms,
            penalty_multiple,
            collects: auto_debit,
            ..Product::default()
        };
        let LoanReply::Product(outcome) =
            bank.execute_loan_command(&LoanCommand::PutProduct(Box::new(product)).encode())
        else {
            panic!("expected a Product reply")
        };
        assert_eq!(outcome.status, ProductStatus::Created);
        bank
    }

    fn apply(&mut self, command: &Command<'_>) -> Reply {
        self.clock += self.book.timestamp_count(command) as u64;
        let reply = self.book.apply(command, Timestamp::new(self.clock), &Prefetch::empty());
        let full: Vec<u32> = self.book.journal_tail().full_chunks().map(|chunk| chunk.number).collect();
        for number in full {
            self.book.evict_sealed_chunk(number);
        }
        reply
    }

    /// Executes a loan command.
    pub fn execute_loan_command(&mut self, body: &[u8]) -> LoanReply {
        let Reply::Loans(reply) = self.apply(&Command::Loans(body)) else { panic!("expected a Loans reply") };
        reply
    }

    /// Executes loan operations, all of which must succeed.
    pub fn execute_loan_operations(&mut self, body: &[u8]) {
        let LoanReply::Orders(outcomes) = self.execute_loan_command(body) else {
            panic!("expected an Orders reply")
        };
        assert!(
            outcomes.iter().all(|outcome| outcome.status == LoanStatus::Created),
            "all loan operations must succeed"
        );
    }

    /// Opens the borrowers' accounts.
    pub fn open_borrower_accounts(&mut self, numbers: Range<u64>) {
        let account = |number| Account {
            id: AccountId::new(customer_base_id(number) | 1),
            ledger: CNY_LEDGER,
            code: DEPOSIT_ACCOUNT_CODE,
            flags: AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS,
            ..Account::default()
        };
        let accounts: Vec<Account> = numbers.map(account).collect();
        for batch in accounts.chunks(EVENTS_MAX) {
            self.apply(&Command::CreateAccounts(batch));
        }
    }

    /// Encodes a command with one operation for each borrower.
    fn encode_loan_command(
        &mut self,
        numbers: impl Iterator<Item = u64>,
        effective_date: BusinessDate,
        action: impl Fn(u64) -> LoanAction,
    ) -> Vec<u8> {
        let last_id = numbers.map(|number| {
            self.last_id += 1;
            let (id, loan_id) = (self.last_id, customer_base_id(number) | 2);
            LoanOperation {
                id,
                loan_id: LoanNumber(loan_id),
                effective_on: effective_date,
                act: action(number),
            }
        });
        LoanCommand::Orders(last_id.collect()).encode()
    }

    /// Encodes a command that disburses the borrowers' loans.
    pub fn encode_disbursements(
        &mut self,
        numbers: impl Iterator<Item = u64>,
        effective_date: BusinessDate,
    ) -> Vec<u8> {
        self.encode_loan_command(numbers, effective_date, |number| {
            let rate = Percent::new(2 + pseudo_random(number ^ 0xffff, 4), 100)
                .expect("the rate is a valid percentage");
            LoanAction::Disburse(Box::new(Opening {
                product_id: ProductNumber(PRODUCT_ID),
                account_id: AccountId::new(customer_base_id(number) | 1),
                amount: Amount::new(u128::from(sample_principal(number))),
                terms: SpecifiedTerms {
                    periods: Some(sample_period_count(number)),
                    rate: Some(Rate::daily(rate)),
                    ..SpecifiedTerms::default()
                },
                ..Opening::default()
            }))
        })
    }

    /// Encodes a command that repays part of the principal and some interest.
    pub fn encode_repayments(
        &mut self,
        numbers: impl Iterator<Item = u64>,
        effective_date: BusinessDate,
    ) -> Vec<u8> {
        self.encode_loan_command(numbers, effective_date, |number| LoanAction::Repay {
            account_id: AccountId::ZERO,
            amount: Amount::new(u128::from(
                sample_principal(number) / u64::from(sample_period_count(number)),
            )),
            in_advance: None,
        })
    }

    /// Makes the defaulting borrowers spend their entire loans.
    pub fn empty_defaulters_accounts(&mut self, numbers: impl Iterator<Item = u64>) {
        let mut spent = Vec::new();
        for number in numbers.filter(|number| number % DEFAULTER_ONE_IN == 7) {
            self.last_id += 1;
            spent.push(Transfer {
                id: TransferId::new(self.last_id),
                debit_account_id: AccountId::new(customer_base_id(number) | 1),
                credit_account_id: SHOP_ACCOUNT_ID,
                amount: Amount::new(u128::from(sample_principal(number))),
                ledger: CNY_LEDGER,
                code: DEPOSIT_ACCOUNT_CODE,
                ..Transfer::default()
            });
        }
        for batch in spent.chunks(EVENTS_MAX) {
            self.post_transfers(batch);
        }
    }

    /// Posts transfers, all of which must succeed.
    pub fn post_transfers(&mut self, transfers: &[Transfer]) {
        let Reply::Transfers(outcomes) = self.apply(&Command::CreateTransfers(transfers)) else {
            panic!("expected a Transfers reply")
        };
        assert!(outcomes.iter().all(|outcome| outcome.status == CreateTransferStatus::Created));
    }

    /// Returns a sale of 5.00 to 25.00 for each customer.
    pub fn build_sale_transfers(&mut self, numbers: impl Iterator<Item = u64>) -> Vec<Transfer> {
        let sales = numbers.map(|number| {
            self.last_id += 1;
            Transfer {
                id: TransferId::new(self.last_id),
                debit_account_id: SHOP_ACCOUNT_ID,
                credit_account_id: AccountId::new(customer_base_id(number) | 1),
                amount: Amount::new(500 + self.last_id % 2_001),
                ledger: CNY_LEDGER,
                code: DEPOSIT_ACCOUNT_CODE,
                ..Transfer::default()
            }
        });
        sales.collect()
    }

    /// Lends each customer 10,000.00 for a fee of 1,400.00, repaid by 13 % of their sales.
    pub fn disburse_takings_loans(&mut self, numbers: Range<u64>) {
        let terms = TakingsTerms {
            amount: Amount::new(1_000_000),
            fee: Amount::new(140_000),
            share: Percent::new(13, 1).expect("the share is a valid percentage"),
            final_due_date: Day::from_ymd(2027, 9, 1).expect("1 September 2027 is a valid date"),
            minimum: Amount::new(63_333),
            period_days: 60,
            yearly_takings: Amount::ZERO,
            year_days: 365,
            sale_transfer_code: 0,
        };
        for number in numbers {
            let action = MicrofinanceAction::Disburse {
                loan_id: LoanNumber(customer_base_id(number) | 3),
                product_id: ProductNumber(PRODUCT_ID),
                terms,
            };
            let order = AgreementOperation {
                account_id: AccountId::new(customer_base_id(number) | 1),
                effective_on: BusinessDate::default(),
                act: AgreementAction::Microfinance(action),
            };
            let body = AgreementCommand::Orders(vec![order]).encode();
            let Reply::Agreements(outcomes) = self.apply(&Command::Agreements(&body)) else {
                panic!("expected an Agreements reply")
            };
            assert_eq!(outcomes[0].status, AgreementStatus::Created);
        }
    }

    /// Closes the days up to `through` and returns the number of loans that changed.
    pub fn close_days_through(&mut self, through: BusinessDate) -> u64 {
        let body = LoanCommand::DayEnd { through, loans_max: 0 }.encode();
        let mut loans = 0;
        loop {
            let LoanReply::DayEnd(DayEndReply { outcome, is_done, loans: touched, .. }) =
                self.execute_loan_command(&body)
            else {
                panic!("expected a DayEnd reply")
            };
            assert_eq!(outcome.status, LoanStatus::Created);
            loans += u64::from(touched);
            if is_done {
                return loans;
            }
        }
    }

    /// Lends to `borrowers` borrowers, spread evenly over thirty days, and lets the defaulters spend the
    /// money. The business date is then 1 April, and a thirtieth of the loans falls due on each day of April.
    pub fn disburse_loans_over_march(&mut self, borrowers: u64) {
        self.open_borrower_accounts(0..borrowers);
        for day in 0..30 {
            if day > 0 {
                self.close_days_through(date_after_march_1(day - 1));
            }
            let mut numbers = (day..borrowers).step_by(30).peekable();
            let batch_size = usize::try_from(OPERATIONS_PER_COMMAND).expect("the command size fits in usize");
            while numbers.peek().is_some() {
                let batch: Vec<u64> = numbers.by_ref().take(batch_size).collect();
                let body = self.encode_disbursements(batch.iter().copied(), date_after_march_1(day));
                self.execute_loan_operations(&body);
                self.empty_defaulters_accounts(batch.into_iter());
            }
        }
        self.close_days_through(date_after_march_1(30));
    }
}
