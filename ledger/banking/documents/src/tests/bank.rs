//! Runs generated loan events on an embedded ledger, and records the money that they move from its journal.

use super::scenario::{LoanHarness, Operation, Setup};
use super::steps::{Kind, Step};
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::status::LoanStatus;
use fen_book::loan::view::LoanView;
use fen_book::{
    AccountId, Behaviour, BusinessDate, QueryFilter, Timestamp, Transfer, TransferFlags, TransferId,
};
use fen_connection::Connection;
use fen_ledger::Ledger;
use fen_terms::Day;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

pub(super) const LOAN: u128 = 5;
pub(super) const BORROWER: AccountId = AccountId::new(1);

/// A balance that covers any generated event.
pub(super) const AMPLE_BALANCE: i128 = 100_000_000_000;

/// A chain of transfers that changed the borrower's balance.
pub(super) struct Movement {
    /// The id of the chain's first transfer.
    pub(super) id: TransferId,
    /// The amount credited, or negative if it was debited.
    pub(super) amount: i128,
    pub(super) postings: usize,
    /// The business date, unless day-end or the ledger's first loan event moved the money.
    pub(super) on: Option<Day>,
}

pub(super) struct TestBank {
    pub(super) ledger: Ledger,
    /// The product, date and event count from which events are generated. They run on `ledger`, not on its own book.
    scenario: LoanHarness,
    /// The balance that the borrower keeps between events.
    kept: i128,
    journal_end: Timestamp,
    pub(super) movements: Vec<Movement>,
    /// The amounts of the disbursements that were not reversed, by event id.
    pub(super) draws: BTreeMap<u128, i128>,
    pub(super) reversed: BTreeSet<u128>,
    /// The commands so far, for failure messages.
    pub(super) log: Vec<String>,
}

impl TestBank {
    pub(super) fn disburse(setup: &Setup, kept: i128) -> Self {
        let mut bank = Self {
            ledger: Ledger::in_memory(Timestamp::new(1_700_000_000_000_000_000)),
            scenario: LoanHarness::new(setup, Behaviour::NEWEST),
            kept,
            journal_end: Timestamp::ZERO,
            movements: Vec::new(),
            draws: BTreeMap::new(),
            reversed: BTreeSet::new(),
            log: vec![format!("{setup:?}")],
        };
        let borrower =
            json!({"id": "1", "ledger": 156, "code": 1, "flags": ["debits_must_not_exceed_credits"]});
        let cash = json!({"id": "2", "ledger": 156, "code": 2});
        assert!(bank.execute(&json!({"op": "create_accounts", "events": [borrower, cash]})));
        let product = LoanCommand::PutProduct(Box::new(bank.scenario.product.clone()));
        bank.connection().execute_loan_command(&product).unwrap();
        let (amount, options) = (Some(setup.amount), setup.terms.clone());
        assert!(bank.submit(&Operation { op: "disburse", amount, on: setup.starts_on, options }, None));
        bank.set_balance(kept);
        bank
    }

    pub(super) fn connection(&self) -> &dyn Connection {
        &self.ledger
    }

    pub(super) fn view(&self) -> LoanView {
        self.ledger.lookup_loans(&[LOAN]).unwrap().remove(0).unwrap()
    }

    pub(super) fn balance(&self) -> i128 {
        let account = self.connection().account(BORROWER).unwrap().unwrap();
        account.credits_posted.get().cast_signed() - account.debits_posted.get().cast_signed()
    }

    pub(super) fn step(&mut self, step: &Step) {
        if let Kind::Wait(days) = step.kind {
            self.wait(days);
        } else if let Some(operation) = step.operation(&self.scenario, &self.view()) {
            self.set_balance(AMPLE_BALANCE);
            self.submit(&operation, Some(self.scenario.today));
            self.set_balance(self.kept);
        }
    }

    /// Prepays an amount today. Returns whether the ledger accepted it.
    pub(super) fn prepay(&mut self, amount: i128) -> bool {
        let on = self.scenario.today;
        self.submit(&Operation { op: "prepay", amount: Some(amount), on, options: Vec::new() }, Some(on))
    }

    /// Pays an amount of a written-off loan today. Returns whether the ledger accepted it.
    pub(super) fn recover(&mut self, amount: i128) -> bool {
        let on = self.scenario.today;
        self.submit(&Operation { op: "recover", amount: Some(amount), on, options: Vec::new() }, Some(on))
    }

    /// Closes a number of business days.
    pub(super) fn wait(&mut self, days: i64) {
        let through = self.scenario.today.plus_days(days - 1).unwrap();
        self.log.push(format!("day-end {through}"));
        let command = LoanCommand::DayEnd { through: BusinessDate::new(through.number()), loans_max: 0 };
        while matches!(self.connection().execute_loan_command(&command).unwrap(), LoanReply::DayEnd(reply) if !reply.is_done)
        {
        }
        self.scenario.today = through.plus_days(1).unwrap();
        self.read_journal(None);
    }

    /// Pays cash in or out until the borrower has this balance.
    pub(super) fn set_balance(&mut self, balance: i128) {
        let change = balance - self.balance();
        if change != 0 {
            let (debit, credit) = if change > 0 { ("2", "1") } else { ("1", "2") };
            let transfer = json!({"id": 1_000 + self.movements.len(), "debit_account_id": debit,
                "credit_account_id": credit, "amount": change.abs().to_string(), "ledger": 156, "code": 1});
            assert!(
                self.execute(&json!({"op": "create_transfers", "events": [transfer]})),
                "{:#?}",
                self.log
            );
            self.read_journal(Some(self.scenario.today));
        }
    }

    /// Executes a command and returns whether it was accepted.
    fn execute(&mut self, line: &Value) -> bool {
        let reply = self.connection().execute_line(&line.to_string()).unwrap();
        let is_created = reply.contains(&format!("\"{}\"", LoanStatus::Created.name()));
        self.log.push(format!("{line} {is_created}").replace('"', ""));
        is_created
    }

    fn submit(&mut self, operation: &Operation, booked_on: Option<Day>) -> bool {
        self.scenario.events += 1;
        let (id, on) = (u128::from(self.scenario.events), operation.on.to_string());
        let mut line = json!({"op": operation.op, "id": id.to_string(), "loan_id": LOAN.to_string(), "effective_on": on});
        for (key, value) in &operation.options {
            line[*key] = if value == "yes" { json!(true) } else { json!(value) };
        }
        if let Some(amount) = operation.amount {
            line["amount"] = json!(amount.to_string());
        }
        if operation.op == "disburse" {
            (line["product_id"], line["account_id"]) =
                (json!(self.scenario.product.id.to_string()), json!(1));
        }
        let is_created = self.execute(&line);
        self.read_journal(booked_on);
        if is_created && operation.op == "disburse" {
            self.draws.insert(id, operation.amount.unwrap());
        } else if is_created && operation.op == "reverse" {
            let event: u128 = operation.option("event_id").unwrap().parse().unwrap();
            self.draws.remove(&event);
            self.reversed.insert(event);
        }
        is_created
    }

    /// Records the new chains that changed the borrower's balance.
    fn read_journal(&mut self, on: Option<Day>) {
        let timestamp_min = Timestamp::new(self.journal_end.get() + 1);
        let filter = QueryFilter { timestamp_min, limit: 8_000, ..QueryFilter::default() };
        let transfers = self.ledger.query_transfers(&filter).unwrap();
        assert!(transfers.len() < 8_000, "the query must return all new transfers");
        self.journal_end = transfers.last().map_or(self.journal_end, |last| last.timestamp);
        let credited = |transfer: &Transfer| {
            let sign = i128::from(transfer.credit_account_id == BORROWER)
                - i128::from(transfer.debit_account_id == BORROWER);
            sign * transfer.amount.get().cast_signed()
        };
        for chain in transfers.split_inclusive(|transfer| !transfer.flags.contains(TransferFlags::LINKED)) {
            let amounts: Vec<i128> = chain.iter().map(credited).filter(|amount| *amount != 0).collect();
            if !amounts.is_empty() {
                self.movements.push(Movement {
                    id: chain[0].id,
                    amount: amounts.iter().sum(),
                    postings: amounts.len(),
                    on,
                });
            }
        }
    }
}
