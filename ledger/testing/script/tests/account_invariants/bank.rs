//! A book with a few accounts, driven by transfers, JSON commands and day-ends.

use fen_book::agreement::command::AgreementCommand;
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::reversal::reversal_id;
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Behaviour, Book, BusinessDate, Code, Command,
    CreateTransferStatus, LedgerCode, Prefetch, QueryFilter, Reply, Timestamp, Transfer, TransferId,
};
use fen_json::command::{ExecCommand, parse_command};
use fen_terms::Day;
use serde_json::Value;
use std::collections::BTreeMap;

/// The bank's cash account, which has no balance limit.
pub(super) const CASH_ACCOUNT_ID: u128 = 1;

/// Credits less debits, for each account where they differ.
pub(super) type Balances = BTreeMap<u128, i128>;

pub(super) struct Bank {
    pub(super) book: Book,
    pub(super) today: Day,
    /// Whether one command closes several days.
    pub(super) closes_days_in_one_command: bool,
    clock: u64,
    ledger: LedgerCode,
}

impl Bank {
    pub(super) fn new(today: Day, ledger: u32, behaviour: Behaviour) -> Self {
        let ledger = LedgerCode::new(ledger);
        let mut bank =
            Self { book: Book::new(), today, closes_days_in_one_command: false, clock: 1_000, ledger };
        bank.book.set_behaviour_version(behaviour);
        bank.close_through(today.plus_days(-1).unwrap());
        bank.open(CASH_ACCOUNT_ID, AccountFlags::NONE);
        bank
    }

    fn apply(&mut self, command: &Command<'_>) -> Reply {
        self.clock += u64::try_from(command.timestamp_count()).unwrap();
        self.book.apply(command, Timestamp::new(self.clock), &Prefetch::empty())
    }

    pub(super) fn open(&mut self, id: u128, flags: AccountFlags) {
        let (id, ledger) = (AccountId::new(id), self.ledger);
        let account = Account { id, ledger, flags, code: Code::new(1), ..Account::default() };
        self.apply(&Command::CreateAccounts(&[account]));
    }

    fn post(&mut self, transfer: &Transfer) {
        let Reply::Transfers(outcomes) = self.apply(&Command::CreateTransfers(&[*transfer])) else {
            panic!("expected transfer outcomes")
        };
        assert_eq!(outcomes[0].status, CreateTransferStatus::Created, "{transfer:?}");
    }

    /// Pays an amount from the cash account, or to it if the amount is negative.
    pub(super) fn transfer_from_cash(&mut self, id: u128, account: u128, amount: i128) -> Transfer {
        let (from, to) = if amount < 0 { (account, CASH_ACCOUNT_ID) } else { (CASH_ACCOUNT_ID, account) };
        let transfer = Transfer {
            id: TransferId::new(id),
            debit_account_id: AccountId::new(from),
            credit_account_id: AccountId::new(to),
            amount: Amount::new(amount.unsigned_abs()),
            ledger: self.ledger,
            code: Code::new(1),
            ..Transfer::default()
        };
        self.post(&transfer);
        transfer
    }

    pub(super) fn reverse(&mut self, payment: &Transfer) {
        self.post(&Transfer {
            id: reversal_id(payment.id),
            debit_account_id: payment.credit_account_id,
            credit_account_id: payment.debit_account_id,
            user_data_128: payment.id.get(),
            ..*payment
        });
    }

    /// Executes a JSON command for a deposit or a receivable, and returns its status.
    pub(super) fn try_send(&mut self, line: &Value) -> &'static str {
        let text = line.to_string();
        let parsed = parse_command(&fen_json::parse(&text).unwrap());
        let parsed = parsed.unwrap_or_else(|error| panic!("{text}: {}: {}", error.field, error.reason));
        let command = if let ExecCommand::PutDepositProducts(mut products) = parsed {
            AgreementCommand::PutProduct(Box::new(products.remove(0)))
        } else if let ExecCommand::Agreements(_, operations) = parsed {
            AgreementCommand::Orders(operations)
        } else {
            panic!("not an agreement command: {text}")
        };
        let Reply::Agreements(outcomes) = self.apply(&Command::Agreements(&command.encode())) else {
            panic!("expected agreement outcomes")
        };
        outcomes[0].status.name()
    }

    pub(super) fn send(&mut self, line: &Value) {
        let status = self.try_send(line);
        assert!(matches!(status, "created" | "exists"), "{status}: {line}");
    }

    fn close_through(&mut self, day: Day) {
        let command = LoanCommand::DayEnd { through: BusinessDate::from(day), loans_max: 0 }.encode();
        while matches!(self.apply(&Command::Loans(&command)), Reply::Loans(LoanReply::DayEnd(reply)) if !reply.is_done)
        {
        }
        self.today = day.plus_days(1).unwrap();
    }

    /// Closes business days until `day` is the business date. `before_close` runs before each command.
    pub(super) fn advance_to(&mut self, day: Day, mut before_close: impl FnMut(&Self)) {
        while self.today < day {
            before_close(self);
            self.close_through(if self.closes_days_in_one_command {
                day.plus_days(-1).unwrap()
            } else {
                self.today
            });
        }
    }

    pub(super) fn balance(&self, account: u128) -> i128 {
        self.book.account(AccountId::new(account)).as_ref().map_or(0, net_credit_balance)
    }

    pub(super) fn balances(&self) -> Balances {
        let accounts = self.book.query_accounts(&QueryFilter { limit: 1_000, ..QueryFilter::default() });
        assert!(!accounts.is_empty());
        let balances = accounts.iter().map(|account| (account.id.get(), net_credit_balance(account)));
        balances.filter(|(_, balance)| *balance != 0).collect()
    }
}

pub(super) fn amount_as_i128(amount: Amount) -> i128 {
    i128::try_from(amount.get()).unwrap()
}

fn net_credit_balance(account: &Account) -> i128 {
    amount_as_i128(account.credits_posted) - amount_as_i128(account.debits_posted)
}
