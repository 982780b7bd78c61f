//! A bank with one loan product, and the checks that must hold after every command.

use crate::common::InMemoryCheckpoint;
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::loan::classes::Classes;
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::control::{Role, control_account};
use fen_book::loan::money::Money;
use fen_book::loan::order::{LoanAction, LoanOperation};
use fen_book::loan::product::Product;
use fen_book::microfinance::view::TakingsLoanSummary;
use fen_book::microfinance::{MicrofinanceAction as Action, TakingsTerms};
use fen_book::reversal::reversal_id_after_rejections;
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Behaviour, Book, BusinessDate, Code, Command, CrossShardFacts,
    LedgerCode, LoanNumber, Prefetch, ProductNumber, Reply, Timestamp, Transfer, TransferId,
};
use fen_terms::{Day, Percent};

pub(super) const CASH: u128 = 1;
/// The bank's account with the code of cash. [`CASH`] has an ordinary code, so its payments are sales.
pub(super) const TILL: u128 = 999;
pub(super) const PRODUCT: u128 = 7;
pub(super) const LEDGER: LedgerCode = LedgerCode::new(156);

pub(super) fn percent(text: &str) -> Percent {
    Percent::parse(text).unwrap()
}

/// Returns a day, counted from the bank's first.
pub(super) fn day(offset: i64) -> Day {
    Day::parse("2026-03-02").unwrap().plus_days(offset).unwrap()
}

/// Square's example: 10,000.00 with a fee of 1,400.00, 13 % of sales, and one eighteenth every 60 days.
pub(super) fn square_loans_example_terms() -> TakingsTerms {
    let terms = TakingsTerms {
        amount: Amount::new(1_000_000),
        fee: Amount::new(140_000),
        share: percent("13"),
        final_due_date: day(549),
        minimum: Amount::ZERO,
        period_days: 60,
        yearly_takings: Amount::ZERO,
        year_days: 365,
        sale_transfer_code: 0,
    };
    terms.with_minimum_payment_divisor(18)
}

/// Returns a product that provisions 1, 5, 25, 50 and 100 % by class.
pub(super) fn product() -> Product {
    let classes = Classes { provision: ["1", "5", "25", "50", "100"].map(percent), ..Classes::default() };
    Product { id: PRODUCT, ledger: LEDGER, classes, ..Product::default() }
}

pub(super) fn reversal(sale: &Transfer, rejected: u64) -> Transfer {
    Transfer {
        id: reversal_id_after_rejections(sale.id, rejected),
        debit_account_id: sale.credit_account_id,
        credit_account_id: sale.debit_account_id,
        amount: sale.amount,
        user_data_128: sale.id.get(),
        user_data_64: rejected,
        ledger: LEDGER,
        code: Code::new(1),
        ..Transfer::default()
    }
}

pub(super) struct Bank {
    pub(super) book: Book,
    pub(super) today: i64,
    last_id: u128,
    checkpoint: InMemoryCheckpoint,
}

impl Bank {
    /// Creates a bank with a cash account and the given accounts, which cannot be overdrawn.
    pub(super) fn new(product: Product, accounts: impl IntoIterator<Item = u128>) -> Self {
        Self::with_behaviour(product, accounts, Behaviour::NEWEST)
    }

    pub(super) fn with_behaviour(
        product: Product,
        accounts: impl IntoIterator<Item = u128>,
        behaviour: Behaviour,
    ) -> Self {
        let mut book = Book::new();
        book.set_behaviour_version(behaviour);
        let mut bank = Self { book, today: -1, last_id: 1 << 40, checkpoint: InMemoryCheckpoint::default() };
        bank.open(AccountId::new(CASH), AccountFlags::NONE);
        let till = Account {
            id: AccountId::new(TILL),
            ledger: LEDGER,
            code: Code::new(1_001),
            ..Account::default()
        };
        bank.apply(&Command::CreateAccounts(&[till]));
        for id in accounts {
            bank.open(AccountId::new(id), AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
        }
        bank.apply(&Command::Loans(&LoanCommand::PutProduct(Box::new(product)).encode()));
        assert!(bank.book.loans().product(ProductNumber(PRODUCT)).is_some(), "the product is valid");
        bank.close_days(1);
        bank
    }

    pub(super) fn open(&mut self, id: AccountId, flags: AccountFlags) {
        let account = Account { id, ledger: LEDGER, code: Code::new(1), flags, ..Account::default() };
        self.apply(&Command::CreateAccounts(&[account]));
    }

    /// Applies a command at the earliest possible timestamp, so that it has no unused timestamps.
    pub(super) fn apply(&mut self, command: &Command<'_>) -> Reply {
        self.apply_with_facts(command, &CrossShardFacts::default())
    }

    pub(super) fn apply_with_facts(&mut self, command: &Command<'_>, facts: &CrossShardFacts) -> Reply {
        let timestamp = self.book.clock().get() + u64::try_from(self.book.timestamp_count(command)).unwrap();
        self.book.apply_with_facts(command, Timestamp::new(timestamp), &Prefetch::empty(), facts)
    }

    /// Closes days in chunks of three loans.
    pub(super) fn close_days(&mut self, count: i64) {
        self.today += count;
        let through = BusinessDate::new(day(self.today - 1).number());
        let command = LoanCommand::DayEnd { through, loans_max: 3 }.encode();
        while matches!(self.apply(&Command::Loans(&command)), Reply::Loans(LoanReply::DayEnd(step)) if !step.is_done)
        {
        }
    }

    pub(super) fn next_id(&mut self) -> u128 {
        self.last_id += 1;
        self.last_id
    }

    pub(super) fn transfer(&mut self, from: u128, to: u128, amount: i128) -> Transfer {
        Transfer {
            id: TransferId::new(self.next_id()),
            debit_account_id: AccountId::new(from),
            credit_account_id: AccountId::new(to),
            amount: Amount::new(amount.unsigned_abs()),
            ledger: LEDGER,
            code: Code::new(1),
            ..Transfer::default()
        }
    }

    pub(super) fn post(&mut self, transfers: &[Transfer]) -> Vec<&'static str> {
        let Reply::Transfers(outcomes) = self.apply(&Command::CreateTransfers(transfers)) else {
            panic!("unexpected reply")
        };
        outcomes.iter().map(|outcome| outcome.status.name()).collect()
    }

    /// Makes a payment that must succeed.
    pub(super) fn pay(&mut self, from: u128, to: u128, amount: i128) -> Transfer {
        let transfer = self.transfer(from, to, amount);
        assert_eq!(self.post(&[transfer]), ["created"]);
        transfer
    }

    pub(super) fn submit(&mut self, account: u128, action: Action) -> &'static str {
        self.agree(account, AgreementAction::Microfinance(action))
    }

    pub(super) fn agree(&mut self, account: u128, act: AgreementAction) -> &'static str {
        let account_id = AccountId::new(account);
        let order = AgreementOperation { account_id, effective_on: BusinessDate::default(), act };
        let command = AgreementCommand::Orders(vec![order]);
        assert_eq!(AgreementCommand::decode(&command.encode()).as_ref(), Ok(&command));
        let records = self.book.journal_tail().next_number();
        let Reply::Agreements(outcomes) = self.apply(&Command::Agreements(&command.encode())) else {
            panic!("unexpected reply")
        };
        let status = outcomes[0].status.name();
        assert!(
            status == "created" || self.book.journal_tail().next_number() == records,
            "{status} posted something"
        );
        status
    }

    pub(super) fn disburse(&mut self, account: u128, loan_id: u128, terms: TakingsTerms) -> &'static str {
        self.submit(
            account,
            Action::Disburse { loan_id: LoanNumber(loan_id), product_id: ProductNumber(PRODUCT), terms },
        )
    }

    /// Submits a loan event with a value date, by default the business date.
    pub(super) fn event(&mut self, id: u128, loan: u128, on: Option<i64>, act: LoanAction) -> &'static str {
        let effective_on = on.map_or_else(BusinessDate::default, |on| BusinessDate::from(day(on)));
        let command =
            LoanCommand::Orders(vec![LoanOperation { id, loan_id: LoanNumber(loan), effective_on, act }]);
        let Reply::Loans(LoanReply::Orders(outcomes)) = self.apply(&Command::Loans(&command.encode())) else {
            panic!("unexpected reply")
        };
        outcomes[0].status.name()
    }

    /// Returns an account's credits less its debits.
    pub(super) fn balance(&self, id: u128) -> i128 {
        let account = self.book.account(AccountId::new(id)).unwrap();
        account.credits_posted.get().cast_signed() - account.debits_posted.get().cast_signed()
    }

    /// Returns a control account's debits less its credits.
    pub(super) fn control_account_balance(&self, role: Role) -> i128 {
        -self.balance(control_account(ProductNumber(PRODUCT), role).get())
    }

    pub(super) fn loan(&self, id: u128) -> TakingsLoanSummary {
        self.book.takings_loans().find(|loan| loan.id == LoanNumber(id)).unwrap()
    }

    /// Returns the amount on hold on an account.
    pub(super) fn held(&self, account: u128) -> i128 {
        let slot = self.book.accounts().slot_of(AccountId::new(account)).unwrap();
        let holds =
            self.book.account_restrictions().get(slot).into_iter().flat_map(|account| account.holds.values());
        holds.map(|hold| hold.amount.get().cast_signed()).sum()
    }

    /// Returns each funder's share of an amount, rounded down.
    pub(super) fn funders_shares(&self, amount: Money) -> Vec<i128> {
        let funders = &self.book.loans().product(ProductNumber(PRODUCT)).unwrap().funders;
        let share = |percent: Percent| {
            amount.get() * i128::from(percent.numerator()) / (100 * i128::from(percent.denominator()))
        };
        funders.iter().map(|funder| share(funder.share)).collect()
    }

    /// Checks the audits, and that the portfolio agrees with the control accounts.
    pub(super) fn check(&self) {
        assert_eq!(self.book.loans().audit(self.book.accounts()), Vec::<String>::new());
        assert_eq!(self.book.audit_microfinance(), Vec::<String>::new());
        let portfolio = self.book.portfolio().products.remove(0);
        let funders =
            [Role::Funder0, Role::Funder1, Role::Funder2].map(|role| self.control_account_balance(role));
        assert!(
            portfolio
                .funders
                .iter()
                .map(|(_, stake)| stake.get())
                .eq(funders.into_iter().take(portfolio.funders.len()))
        );
        let of_funders = |amount: fn(&TakingsLoanSummary) -> Money| -> i128 {
            self.book.takings_loans().flat_map(|loan| self.funders_shares(amount(&loan))).sum()
        };
        let principal = self.control_account_balance(Role::Principal) + of_funders(|loan| loan.principal);
        assert_eq!(portfolio.open.principal.get(), principal);
        assert_eq!(portfolio.open.provision.get(), -self.control_account_balance(Role::Provision));
        assert_eq!(
            portfolio.recovered.get() - of_funders(|loan| loan.recovered),
            -self.control_account_balance(Role::Recovery)
        );
        assert!(portfolio.classes.iter().all(|class| class.provision.get() >= 0), "{portfolio:?}");
        let by_class: i128 = portfolio.classes.iter().map(|class| class.provision.get()).sum();
        assert_eq!(by_class, portfolio.open.provision.get());
    }

    /// Checks that every transfer has its own timestamp, and that none is ahead of the clock.
    pub(super) fn check_timestamps(&self) {
        let records = self.book.journal_tail().chunks().flat_map(|chunk| &chunk.records);
        let timestamps = records.filter(|record| record.is_money_transfer()).map(|record| record.timestamp);
        assert!(timestamps.is_sorted_by(|earlier, later| earlier < later));
        assert!(self.book.journal_tail().last_transfer_timestamp() <= self.book.clock());
    }

    /// Returns a second bank in the same state.
    pub(super) fn copy(&mut self) -> Self {
        self.checkpoint.checkpoint(&mut self.book, 64);
        Self {
            book: self.checkpoint.restore(),
            today: self.today,
            last_id: self.last_id,
            checkpoint: self.checkpoint.clone(),
        }
    }

    /// Replaces the book with one that is restored from a checkpoint.
    pub(super) fn restart(&mut self) {
        self.checkpoint.checkpoint(&mut self.book, 64);
        let restored = self.checkpoint.restore();
        assert_eq!(restored.microfinance(), self.book.microfinance());
        self.book = restored;
    }
}
