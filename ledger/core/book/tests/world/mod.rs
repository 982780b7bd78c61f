//! A test fixture: a book with one product and two borrowers, which is audited and round-tripped through a
//! checkpoint after every command.

#![allow(dead_code, reason = "each test file uses only part of this module")]
#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::common;

use common::{InMemoryCheckpoint, loan_state_bytes};
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::control::{Role, control_account};
use fen_book::loan::money::Money;
use fen_book::loan::order::{LoanAction, LoanOperation, Opening};
use fen_book::loan::product::{Band, Product, SpecifiedTerms};
use fen_book::loan::product_status::ProductStatus;
use fen_book::loan::status::LoanStatus;
use fen_book::loan::view::LoanView;
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Book, BusinessDate, Code, Command, LedgerCode, LoanNumber,
    Prefetch, ProductNumber, Reply, Timestamp, Transfer, TransferId,
};
use fen_terms::{Amortisation, Day, Percent, Period, PeriodUnit, Rate, RoundingMode};

pub(crate) const CNY: LedgerCode = LedgerCode::new(156);
pub(crate) const ANNA: AccountId = AccountId::new(1);
pub(crate) const CASH: AccountId = AccountId::new(3);
pub(crate) const BOB: AccountId = AccountId::new(2);
pub(crate) const MICROLOAN: u128 = 7;

pub(crate) fn date(text: &str) -> BusinessDate {
    BusinessDate::new(Day::parse(text).unwrap().number())
}

pub(crate) fn percent(text: &str) -> Percent {
    Percent::parse(text).unwrap()
}

pub(crate) fn microloan() -> Product {
    Product {
        id: MICROLOAN,
        ledger: CNY,
        terms: SpecifiedTerms {
            period: Some(Period { unit: PeriodUnit::Month, every: 1 }),
            amortisation: Some(Amortisation::EqualPrincipal),
            rounding: Some(fen_terms::Rounding {
                mode: RoundingMode::HalfUp,
                to: fen_terms::Money::new(1),
                instalment_to: None,
            }),
            ..SpecifiedTerms::default()
        },
        amount: Band { min: Some(Money::new(50_000)), max: Some(Money::new(30_000_000)) },
        penalty_multiple: Some(percent("1.5")),
        ..Product::default()
    }
}

pub(crate) struct LoanFixture {
    pub(crate) book: Book,
    pub(crate) checkpoint: InMemoryCheckpoint,
    pub(crate) clock: u64,
    pub(crate) next_id: u128,
}

impl LoanFixture {
    pub(crate) fn new(product: &Product) -> Self {
        let mut world = Self {
            book: Book::new(),
            checkpoint: InMemoryCheckpoint::default(),
            clock: 1_000,
            next_id: 1_000,
        };
        let accounts: Vec<Account> = [ANNA, BOB]
            .into_iter()
            .map(|id| Account {
                id,
                ledger: CNY,
                code: Code::new(1),
                flags: AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS,
                ..Account::default()
            })
            .collect();
        let cash = Account { id: CASH, ledger: CNY, code: Code::new(1), ..Account::default() };
        let accounts: Vec<Account> = accounts.into_iter().chain([cash]).collect();
        world.clock += 3;
        world.book.apply(
            &Command::CreateAccounts(&accounts),
            Timestamp::new(world.clock),
            &Prefetch::empty(),
        );
        assert_eq!(world.put_product(product), ProductStatus::Created);
        world
    }

    pub(crate) fn run(&mut self, command: &LoanCommand) -> LoanReply {
        let body = command.encode();
        assert_eq!(
            LoanCommand::decode(&body).as_ref(),
            Ok(command),
            "commands must round-trip through their encoding"
        );
        let command = Command::Loans(&body);
        self.clock += u64::try_from(command.timestamp_count()).unwrap();
        let Reply::Loans(reply) = self.book.apply(&command, Timestamp::new(self.clock), &Prefetch::empty())
        else {
            panic!("expected a loan reply to a loan command")
        };
        assert_eq!(self.book.loans().audit(self.book.accounts()), Vec::<String>::new());
        self.checkpoint.checkpoint(&mut self.book, 1);
        let restored = self.checkpoint.restore();
        assert_eq!(
            loan_state_bytes(&restored),
            loan_state_bytes(&self.book),
            "a checkpoint must contain the complete loan state"
        );
        assert_eq!(restored.loans().audit(restored.accounts()), Vec::<String>::new());
        reply
    }

    /// Applies an agreement action to Anna's account.
    pub(crate) fn apply_agreement(&mut self, action: AgreementAction) {
        let order =
            AgreementOperation { account_id: ANNA, effective_on: BusinessDate::default(), act: action };
        let body = AgreementCommand::Orders(vec![order]).encode();
        let command = Command::Agreements(&body);
        self.clock += u64::try_from(command.timestamp_count()).unwrap();
        let Reply::Agreements(outcomes) =
            self.book.apply(&command, Timestamp::new(self.clock), &Prefetch::empty())
        else {
            panic!("expected an agreements reply")
        };
        assert_eq!(outcomes[0].status.name(), "created");
    }

    pub(crate) fn put_product(&mut self, product: &Product) -> ProductStatus {
        let reply = self.run(&LoanCommand::PutProduct(Box::new(product.clone())));
        let LoanReply::Product(outcome) = reply else { panic!("expected a product reply, got {reply:?}") };
        outcome.status
    }

    pub(crate) fn submit(&mut self, order: LoanOperation) -> LoanStatus {
        let reply = self.run(&LoanCommand::Orders(vec![order]));
        let LoanReply::Orders(outcomes) = reply else {
            panic!("expected a reply to loan operations, got {reply:?}")
        };
        outcomes[0].status
    }

    pub(crate) fn apply_action(&mut self, on: &str, action: LoanAction) -> LoanStatus {
        self.next_id += 1;
        self.submit(LoanOperation {
            id: self.next_id,
            loan_id: LoanNumber(1),
            effective_on: date(on),
            act: action,
        })
    }

    pub(crate) fn lend(&mut self, on: &str, amount: u128) -> LoanStatus {
        self.apply_action(on, LoanAction::Disburse(Box::new(opening(amount))))
    }

    pub(crate) fn repay(&mut self, on: &str, amount: u128) -> LoanStatus {
        let amount = Amount::new(amount);
        self.apply_action(on, LoanAction::Repay { account_id: AccountId::ZERO, amount, in_advance: None })
    }

    pub(crate) fn day_end(&mut self, through: &str) -> LoanStatus {
        loop {
            let reply = self.run(&LoanCommand::DayEnd { through: date(through), loans_max: 0 });
            let LoanReply::DayEnd(reply) = reply else { panic!("expected a day-end reply, got {reply:?}") };
            if reply.is_done {
                return reply.outcome.status;
            }
        }
    }

    /// Credits Anna with money from the bank's cash account, independently of the loan.
    pub(crate) fn fund_anna(&mut self, amount: u128) {
        self.next_id += 1;
        let transfer = Transfer {
            id: TransferId::new(self.next_id),
            debit_account_id: CASH,
            credit_account_id: ANNA,
            amount: Amount::new(amount),
            ledger: CNY,
            code: Code::new(1),
            ..Transfer::default()
        };
        self.clock += 1;
        let command = [transfer];
        self.book.apply(&Command::CreateTransfers(&command), Timestamp::new(self.clock), &Prefetch::empty());
    }

    /// Returns the loan as a lookup reports it.
    pub(crate) fn view(&self) -> LoanView {
        self.book.loans().view(LoanNumber(1), self.book.accounts()).unwrap()
    }

    pub(crate) fn debit_balance(&self, id: AccountId) -> i128 {
        let account = self.book.account(id).unwrap();
        i128::try_from(account.debits_posted.get()).unwrap()
            - i128::try_from(account.credits_posted.get()).unwrap()
    }

    pub(crate) fn control_balance(&self, role: Role) -> i128 {
        self.debit_balance(control_account(ProductNumber(MICROLOAN), role))
    }
}

pub(crate) fn opening(amount: u128) -> Opening {
    Opening {
        product_id: ProductNumber(MICROLOAN),
        account_id: ANNA,
        amount: Amount::new(amount),
        terms: SpecifiedTerms {
            rate: Some(Rate::daily(percent("0.05"))),
            periods: Some(5),
            ..SpecifiedTerms::default()
        },
        ..Opening::default()
    }
}
