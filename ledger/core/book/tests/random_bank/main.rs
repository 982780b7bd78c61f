//! Sends arbitrary well-formed commands, in any order and with any date, id and amount. The book must reply
//! to each without failing an assertion. Anything a client can send must result in a status, because an
//! assertion that fails after a command is logged halts the bank.
//!
//! Other tests check the amounts (`against_model`, `loan_model`, `deposits`). This one combines all features:
//! backdated operations, ids already used by another kind of command, and accounts that are closed, blocked,
//! dormant or overdrawn.
//!
//! `SEED=7` runs a single scenario; `STORIES=10000` sets the number of scenarios.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod agreements;
mod lending;
mod packing;

use crate::against_model::Rng;
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Behaviour, Book, BusinessDate, Code, Command, LedgerCode,
    LimitChange, Prefetch, Reply, TimeoutSeconds, Timestamp, Transfer, TransferFlags, TransferId,
};
use fen_terms::Day;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// Number of scenarios per run, unless the `STORIES` environment variable overrides it.
const DEFAULT_SCENARIOS: u64 = 60;
const COMMANDS_PER_SCENARIO: usize = 120;

/// The customers' accounts, one of them in another currency, and one account of the bank.
const ACCOUNTS: [u128; 7] = [1, 2, 7 << 64 | 1, 7 << 64 | 2, 8 << 64 | 1, 9 << 64 | 1, 9 << 64 | 2];
const PRODUCTS: [u128; 3] = [101, 102, 103];

/// A bank driven by random commands.
struct Bank {
    book: Book,
    rng: Rng,
    /// All ids sent so far, which later commands refer to or reuse.
    sent_ids: Vec<u128>,
    /// The ids of accepted loan events.
    accepted_loan_event_ids: Vec<u128>,
    /// The replies to all commands so far.
    replies: Vec<Reply>,
    /// Whether each command is printed as it is sent.
    is_verbose: bool,
}

impl Bank {
    fn new(seed: u64, is_verbose: bool) -> Self {
        let mut rng = Rng::new(seed);
        let mut book = Book::new();
        let newest = u64::from(Behaviour::NEWEST.get());
        let version = if rng.once_in(3) { 1 + rng.below(newest) } else { newest };
        book.set_behaviour_version(Behaviour::new(u16::try_from(version).unwrap()));
        let mut bank = Self {
            book,
            rng,
            sent_ids: vec![1],
            accepted_loan_event_ids: vec![1],
            replies: Vec::new(),
            is_verbose,
        };
        bank.open_accounts();
        bank.fund_accounts();
        bank.initialize();
        bank
    }

    fn apply(&mut self, command: &Command<'_>) -> Reply {
        let (kind, body) = command.encode();
        // Mirror the log, which never accepts a command that does not decode.
        assert!(Command::decode(kind, body).is_ok(), "a generated command is well-formed: {command:?}");
        let elapsed_ns = if self.rng.once_in(5) { self.rng.below(5_000_000_000) } else { 0 };
        let timestamp =
            self.book.clock().get() + u64::try_from(command.timestamp_count()).unwrap() + elapsed_ns;
        let reply = self.book.apply(command, Timestamp::new(timestamp), &Prefetch::empty());
        self.trace(&reply);
        self.replies.push(reply.clone());
        reply
    }

    fn open_accounts(&mut self) {
        let flags = [
            AccountFlags::NONE,
            AccountFlags::HISTORY,
            AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS,
            AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS,
            AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS,
        ];
        let mut account = |id: u128| Account {
            id: AccountId::new(id),
            ledger: LedgerCode::new(if id == ACCOUNTS[6] { 840 } else { 156 }),
            code: Code::new(1),
            flags: if id == 1 { AccountFlags::NONE } else { self.rng.choose(&flags) },
            ..Account::default()
        };
        let accounts: Vec<Account> = ACCOUNTS.into_iter().map(&mut account).collect();
        self.apply(&Command::CreateAccounts(&accounts));
    }

    /// Funds the accounts, so that they can make payments.
    fn fund_accounts(&mut self) {
        let funding_transfer = |(id, account): (u128, u128)| Transfer {
            id: TransferId::new(id),
            debit_account_id: AccountId::new(1),
            credit_account_id: AccountId::new(account),
            amount: Amount::new(150_000),
            ledger: LedgerCode::new(156),
            code: Code::new(1),
            ..Transfer::default()
        };
        let transfers: Vec<Transfer> =
            (901..).zip(ACCOUNTS[1..6].iter().copied()).map(funding_transfer).collect();
        self.apply(&Command::CreateTransfers(&transfers));
    }

    /// Sets the business date and registers the initial products.
    fn initialize(&mut self) {
        let through = BusinessDate::new(Day::parse("2025-12-31").unwrap().number());
        self.apply(&Command::Loans(&LoanCommand::DayEnd { through, loans_max: 0 }.encode()));
        for _ in 0..3 {
            self.put_product();
            self.put_deposit_product();
        }
    }

    fn account(&mut self) -> AccountId {
        if self.rng.once_in(50) {
            return AccountId::new(self.rng.choose(&[0, 99, u128::MAX]));
        }
        AccountId::new(self.rng.choose(&ACCOUNTS))
    }

    fn product(&mut self) -> u128 {
        if self.rng.once_in(50) { 999 } else { self.rng.choose(&PRODUCTS) }
    }

    /// Returns a new id most of the time, and occasionally one that is already in use.
    fn id(&mut self) -> u128 {
        if self.rng.once_in(12) {
            return self.random_recent_id();
        }
        let id = u128::try_from(self.sent_ids.len()).unwrap() + 1_000;
        self.sent_ids.push(id);
        id
    }

    fn random_recent_id(&mut self) -> u128 {
        let recent = self.sent_ids.len().saturating_sub(12);
        self.rng.choose(&self.sent_ids[recent..])
    }

    /// Returns a loan event id for a waiver or reversal to refer to.
    fn event(&mut self) -> u128 {
        if self.rng.once_in(12) {
            self.random_recent_id()
        } else {
            self.rng.choose(&self.accepted_loan_event_ids)
        }
    }

    fn amount(&mut self) -> Amount {
        let random = u128::from(1 + self.rng.below(200_000));
        let large = 1_000_000_000_000_000_000;
        Amount::new(
            self.rng.choose(&[
                random, random, random, random, random, random, 1, 7, 100, 5_000, 100_000, 0, large,
            ]),
        )
    }

    /// Returns the business date or an earlier one, and rarely a later one.
    fn day(&mut self) -> Day {
        let first = Day::parse("2026-01-01").unwrap();
        let today = self.book.loans().business_date().and_then(BusinessDate::day).unwrap_or(first);
        let days = i64::try_from(self.rng.below(200)).unwrap();
        let few_days = i64::try_from(self.rng.below(12)).unwrap();
        let offset = self.rng.choose(&[0, 0, -few_days, -few_days, -days, -days, 1, days]);
        today.plus_days(offset).unwrap_or(today)
    }

    fn date(&mut self) -> BusinessDate {
        if self.rng.once_in(3) { BusinessDate::default() } else { BusinessDate::from(self.day()) }
    }

    /// Sends one random command.
    fn step(&mut self) {
        match self.rng.below(20) {
            0 => self.put_product(),
            1..=8 => self.send_loan_commands(),
            9..=10 => self.close_days(),
            11..=14 => self.pay(),
            15 => self.set_limit(),
            16 => self.put_deposit_product(),
            _ => self.apply_random_agreement(),
        }
    }

    fn close_days(&mut self) {
        let days = self.rng.choose(&[1, 1, 2, 7, 31, 45, 100]);
        let today = self.book.loans().business_date().and_then(BusinessDate::day);
        let Some(through) = today.and_then(|day| day.plus_days(days - 1)) else { return };
        let loans_max = self.rng.choose(&[0, 0, 1, 2]);
        let command = LoanCommand::DayEnd { through: BusinessDate::from(through), loans_max };
        self.trace(&command);
        let body = command.encode();
        // An unfinished day-end is completed by the next one, so other commands run between its chunks.
        let chunks = self.rng.choose(&[1, 3, 200]);
        let is_done = |reply| matches!(reply, Reply::Loans(LoanReply::DayEnd(reply)) if reply.is_done);
        let _is_complete = (0..chunks).any(|_| is_done(self.apply(&Command::Loans(&body))));
    }

    fn pay(&mut self) {
        let kinds = [
            TransferFlags::NONE,
            TransferFlags::NONE,
            TransferFlags::NONE,
            TransferFlags::PENDING,
            TransferFlags::PENDING.with(TransferFlags::CLOSING_DEBIT),
            TransferFlags::POST_PENDING_TRANSFER,
            TransferFlags::VOID_PENDING_TRANSFER,
            TransferFlags::BALANCING_DEBIT,
        ];
        let flags = self.rng.choose(&kinds);
        let resolves_pending = flags.contains(TransferFlags::POST_PENDING_TRANSFER)
            || flags.contains(TransferFlags::VOID_PENDING_TRANSFER);
        let transfer = Transfer {
            id: TransferId::new(self.id()),
            debit_account_id: if resolves_pending { AccountId::ZERO } else { self.account() },
            credit_account_id: if resolves_pending { AccountId::ZERO } else { self.account() },
            amount: if resolves_pending { Amount::ZERO } else { self.amount() },
            pending_id: TransferId::new(if resolves_pending { self.random_recent_id() } else { 0 }),
            timeout: TimeoutSeconds::new(if flags == TransferFlags::PENDING {
                self.rng.choose(&[0, 1, 3])
            } else {
                0
            }),
            ledger: LedgerCode::new(if resolves_pending { 0 } else { 156 }),
            code: Code::new(u16::from(!resolves_pending)),
            flags,
            ..Transfer::default()
        };
        self.trace(&transfer);
        self.apply(&Command::CreateTransfers(&[transfer]));
    }

    fn set_limit(&mut self) {
        let change = LimitChange { account_id: self.account(), limit: self.amount() };
        self.trace(&change);
        self.apply(&Command::SetLimits(&[change]));
    }

    fn trace(&self, value: &impl std::fmt::Debug) {
        if self.is_verbose {
            println!("{value:?}");
        }
    }
}

fn run_scenario(seed: u64, is_verbose: bool) {
    let mut bank = Bank::new(seed, is_verbose);
    for _ in 0..COMMANDS_PER_SCENARIO {
        bank.step();
    }
}

fn env_number(name: &str) -> Option<u64> {
    std::env::var(name).ok().map(|text| text.parse().unwrap())
}

#[test]
fn no_client_command_fails_an_assertion() {
    if let Some(seed) = env_number("SEED") {
        return run_scenario(seed, true);
    }
    let scenarios = env_number("STORIES").unwrap_or(DEFAULT_SCENARIOS);
    let fails = |seed: &u64| catch_unwind(AssertUnwindSafe(|| run_scenario(*seed, false))).is_err();
    let failed: Vec<u64> = (0..scenarios).filter(fails).collect();
    assert_eq!(failed, [0; 0], "rerun each failing seed with SEED=...");
}
