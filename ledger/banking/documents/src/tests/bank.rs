//! Runs generated loan events on an embedded ledger, and records the money that they move from its journal.

use super::scenario::{LoanHarness, LoanSetup, Operation};
use super::steps::{LoanStepKind, Rng, Step, random_rate};
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::control::{Role, control_account};
use fen_book::loan::pricing::Repricing;
use fen_book::loan::product::Product;
use fen_book::loan::row::ScheduleRow;
use fen_book::loan::status::LoanStatus;
use fen_book::loan::view::LoanView;
use fen_book::{
    AccountId, Behaviour, BusinessDate, QueryFilter, Timestamp, Transfer, TransferFlags, TransferId,
};
use fen_connection::Connection;
use fen_ledger::{Ledger, LoanNumber};
use fen_terms::{Day, Percent, Rate};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

pub(super) const LOAN_ID: u128 = 5;
pub(super) const BORROWER_ACCOUNT: AccountId = AccountId::new(1);
const CASH_ACCOUNT: AccountId = AccountId::new(2);

/// A balance that covers any generated event.
pub(super) const AMPLE_BALANCE: i128 = 100_000_000_000;

/// A chain of transfers that changed the borrower's balance.
pub(super) struct BalanceMovement {
    /// The id of the chain's first transfer.
    pub(super) id: TransferId,
    /// The amount credited, or negative if it was debited.
    pub(super) amount: i128,
    pub(super) posting_count: usize,
    /// Whether it is a cash payment, as opposed to a posting of the loan.
    pub(super) is_cash: bool,
    /// The business date, unless day-end or the ledger's first loan event moved the money.
    pub(super) business_date: Option<Day>,
}

/// A rate that the loan was given.
struct AgreedRate {
    /// The event, or `None` for a repricing or the initial rate.
    event_id: Option<u128>,
    effective_from: Day,
    percent: Percent,
}

pub(super) struct TestBank {
    pub(super) ledger: Ledger,
    /// The product, date and event count from which events are generated. The events run on `ledger`, not on the
    /// harness's own book.
    scenario: LoanHarness,
    /// The balance that the borrower keeps between events.
    resting_balance: i128,
    journal_end: Timestamp,
    pub(super) movements: Vec<BalanceMovement>,
    /// The business dates on which the test acted, each with the number of movements booked before it.
    pub(super) business_dates: Vec<(Day, usize)>,
    /// The rates that were not reversed, in the order in which they take effect.
    rates: Vec<AgreedRate>,
    /// The amounts of the disbursements that were not reversed, by event id.
    pub(super) disbursements: BTreeMap<u128, i128>,
    pub(super) reversed_event_ids: BTreeSet<u128>,
    /// The commands so far, for failure messages.
    pub(super) command_log: Vec<String>,
}

impl TestBank {
    pub(super) fn with_disbursed_loan(setup: &LoanSetup, resting_balance: i128) -> Self {
        let mut bank = Self {
            ledger: Ledger::in_memory(Timestamp::new(1_700_000_000_000_000_000)),
            scenario: LoanHarness::new(setup, Behaviour::NEWEST),
            resting_balance,
            journal_end: Timestamp::ZERO,
            movements: Vec::new(),
            business_dates: vec![(setup.starts_on, 0)],
            rates: Vec::new(),
            disbursements: BTreeMap::new(),
            reversed_event_ids: BTreeSet::new(),
            command_log: vec![format!("{setup:?}")],
        };
        let borrower =
            json!({"id": "1", "ledger": 156, "code": 1, "flags": ["debits_must_not_exceed_credits"]});
        let cash = json!({"id": "2", "ledger": 156, "code": 2});
        assert!(bank.execute(&json!({"op": "create_accounts", "events": [borrower, cash]})));
        let product = LoanCommand::PutProduct(Box::new(bank.scenario.product.clone()));
        bank.connection().execute_loan_command(&product).unwrap();
        let (amount, options) = (Some(setup.amount), setup.loan_terms.clone());
        assert!(
            bank.submit(&Operation { op: "disburse", amount, effective_on: setup.starts_on, options }, None)
        );
        bank.record_rate(None, Day::MIN, bank.loan_view().rate.percent);
        bank.set_balance(resting_balance);
        bank
    }

    pub(super) fn connection(&self) -> &dyn Connection {
        &self.ledger
    }

    pub(super) fn loan_view(&self) -> LoanView {
        self.ledger.lookup_loans(&[LoanNumber(LOAN_ID)]).unwrap().remove(0).unwrap()
    }

    pub(super) fn borrower_balance(&self) -> i128 {
        self.credit_balance(BORROWER_ACCOUNT)
    }

    /// Returns the debit balance of one of the product's control accounts.
    pub(super) fn control_balance(&self, role: Role) -> i128 {
        -self.credit_balance(control_account(self.product().number(), role))
    }

    fn credit_balance(&self, id: AccountId) -> i128 {
        let account = self.connection().account(id).unwrap().unwrap();
        account.credits_posted.get().cast_signed() - account.debits_posted.get().cast_signed()
    }

    pub(super) fn today(&self) -> Day {
        self.scenario.today
    }

    pub(super) fn product(&self) -> &Product {
        &self.scenario.product
    }

    /// Returns the rate on a day, according to the accepted commands and the repricings so far.
    pub(super) fn rate_on(&self, day: Day) -> Percent {
        self.rates.iter().rfind(|rate| rate.effective_from <= day).unwrap().percent
    }

    /// Returns the date of the last change of the rate.
    pub(super) fn rate_changed_on(&self) -> Option<Day> {
        self.rates
            .windows(2)
            .rfind(|pair| pair[0].percent != pair[1].percent)
            .map(|pair| pair[1].effective_from)
    }

    /// Returns the date of an announced repricing, unless day-end has closed it.
    pub(super) fn pending_repricing_date(&self) -> Option<Day> {
        self.scenario
            .announced_repricings
            .last()
            .map(|change| change.from)
            .filter(|from| *from >= self.today())
    }

    fn record_rate(&mut self, event_id: Option<u128>, effective_from: Day, percent: Percent) {
        let index = self.rates.partition_point(|rate| rate.effective_from <= effective_from);
        self.rates.insert(index, AgreedRate { event_id, effective_from, percent });
    }

    /// Returns the number of days that a step closes, or `None` if it is not a day-end.
    pub(super) fn days_closed_by_step(&self, step: &Step) -> Option<i64> {
        if let LoanStepKind::Wait(days) = step.kind {
            return Some(days);
        }
        (step.kind == LoanStepKind::WaitUntilDue).then(|| {
            let days = |row: &ScheduleRow| self.today().days_until(row.due_on);
            self.loan_view().rows.iter().map(days).find(|days| *days > 0).unwrap_or(1).min(100).into()
        })
    }

    pub(super) fn charges_fee(&self, step: &Step) -> bool {
        let operation = step.operation(&self.scenario, &self.loan_view());
        operation.is_some_and(|operation| operation.op == "charge" && operation.option("kind") == Some("fee"))
    }

    /// Runs a step. Returns `false` if it does not apply to the loan's state, so that no command was sent.
    pub(super) fn run_step(&mut self, step: &Step) -> bool {
        let commands = self.command_log.len();
        if let Some(days) = self.days_closed_by_step(step) {
            self.wait(days);
        } else if step.kind == LoanStepKind::Reprice {
            self.announce_random_rate(&mut Rng(step.seed));
        } else if let Some(operation) = step.operation(&self.scenario, &self.loan_view()) {
            self.set_balance(AMPLE_BALANCE);
            self.submit(&operation, Some(self.scenario.today));
            self.set_balance(self.resting_balance);
        }
        self.command_log.len() > commands
    }

    /// Announces a rate from one of the next days, unless an earlier one is still to come.
    fn announce_random_rate(&mut self, rng: &mut Rng) {
        if self.pending_repricing_date().is_some() {
            return;
        }
        let view = self.loan_view();
        let rate = Rate { percent: Percent::parse(random_rate(rng, &view)).unwrap(), ..view.rate };
        let from = self.today().plus_days(rng.between(0, 20)).unwrap();
        self.scenario.announce_rate_change(Repricing { rate, from });
        let product = self.scenario.book.loans().product(self.product().number()).unwrap().clone();
        let status = self.connection().put_product(product).unwrap().status;
        self.command_log.push(format!("reprice {} from {from}: {status:?}", rate.percent));
    }

    /// Prepays an amount today. Returns whether the ledger accepted it.
    pub(super) fn prepay(&mut self, amount: i128) -> bool {
        let effective_on = self.scenario.today;
        self.submit(
            &Operation { op: "prepay", amount: Some(amount), effective_on, options: Vec::new() },
            Some(effective_on),
        )
    }

    /// Pays an amount of a written-off loan today. Returns whether the ledger accepted it.
    pub(super) fn repay_written_off_loan(&mut self, amount: i128) -> bool {
        let effective_on = self.scenario.today;
        self.submit(
            &Operation { op: "recover", amount: Some(amount), effective_on, options: Vec::new() },
            Some(effective_on),
        )
    }

    /// Closes a number of business days.
    pub(super) fn wait(&mut self, days: i64) {
        let through = self.scenario.today.plus_days(days - 1).unwrap();
        self.command_log.push(format!("day-end {through}"));
        let command = LoanCommand::DayEnd { through: BusinessDate::from(through), loans_max: 0 };
        while matches!(self.connection().execute_loan_command(&command).unwrap(), LoanReply::DayEnd(reply) if !reply.is_done)
        {
        }
        self.scenario.today = through.plus_days(1).unwrap();
        self.record_new_balance_movements(None);
        self.business_dates.push((self.today(), self.movements.len()));
        if let Some(change) = self.scenario.announced_repricings.iter().rfind(|change| change.from <= through)
        {
            let (from, percent) = (change.from, self.loan_view().rate.percent);
            if percent != self.rate_on(through) {
                self.record_rate(None, from, percent);
            }
        }
    }

    /// Closes a number of business days, and repays each amount on its due date, including today's and the last day's.
    pub(super) fn close_days_paying_on_time(&mut self, days: i64) {
        let end = self.today().plus_days(days).unwrap();
        loop {
            let (view, on) = (self.loan_view(), self.today());
            if let Some(repayment) = Step::of(LoanStepKind::RepayDue, 0).operation(&self.scenario, &view) {
                assert!(self.submit(&repayment, Some(on)), "{:#?}", self.command_log);
            }
            if on == end {
                return;
            }
            let next =
                view.rows.iter().map(|row| row.due_on).filter(|due_on| *due_on > on).fold(end, Ord::min);
            self.wait(on.days_until(next).into());
        }
    }

    /// Pays cash in or out until the borrower has this balance.
    pub(super) fn set_balance(&mut self, balance: i128) {
        let change = balance - self.borrower_balance();
        if change != 0 {
            let (debit, credit) = if change > 0 { ("2", "1") } else { ("1", "2") };
            let transfer = json!({"id": 1_000 + self.movements.len(), "debit_account_id": debit,
                "credit_account_id": credit, "amount": change.abs().to_string(), "ledger": 156, "code": 1});
            assert!(
                self.execute(&json!({"op": "create_transfers", "events": [transfer]})),
                "{:#?}",
                self.command_log
            );
            self.record_new_balance_movements(Some(self.scenario.today));
        }
    }

    /// Executes a command and returns whether it was accepted.
    fn execute(&mut self, line: &Value) -> bool {
        let reply = self.connection().execute_line(&line.to_string()).unwrap();
        let is_created = reply.contains(&format!("\"{}\"", LoanStatus::Created.name()));
        self.command_log.push(format!("{line} {is_created}").replace('"', ""));
        is_created
    }

    fn submit(&mut self, operation: &Operation, booked_on: Option<Day>) -> bool {
        self.scenario.event_count += 1;
        let (id, on) = (u128::from(self.scenario.event_count), operation.effective_on.to_string());
        let mut line = json!({"op": operation.op, "id": id.to_string(), "loan_id": LOAN_ID.to_string(), "effective_on": on});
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
        self.record_new_balance_movements(booked_on);
        if is_created && operation.op == "disburse" {
            self.disbursements.insert(id, operation.amount.unwrap());
        } else if is_created && operation.op == "reverse" {
            let event: u128 = operation.option("event_id").unwrap().parse().unwrap();
            self.disbursements.remove(&event);
            self.rates.retain(|rate| rate.event_id != Some(event));
            self.reversed_event_ids.insert(event);
        } else if is_created && let Some(rate) = operation.option("rate") {
            self.record_rate(Some(id), operation.effective_on, Percent::parse(rate).unwrap());
        }
        is_created
    }

    /// Records the new chains that changed the borrower's balance.
    fn record_new_balance_movements(&mut self, business_date: Option<Day>) {
        let timestamp_min = Timestamp::new(self.journal_end.get() + 1);
        let filter = QueryFilter { timestamp_min, limit: 8_000, ..QueryFilter::default() };
        let transfers = self.ledger.query_transfers(&filter).unwrap();
        assert!(transfers.len() < 8_000, "the query must return all new transfers");
        self.journal_end = transfers.last().map_or(self.journal_end, |last| last.timestamp);
        let credited = |transfer: &Transfer| {
            let sign = i128::from(transfer.credit_account_id == BORROWER_ACCOUNT)
                - i128::from(transfer.debit_account_id == BORROWER_ACCOUNT);
            sign * transfer.amount.get().cast_signed()
        };
        for chain in transfers.split_inclusive(|transfer| !transfer.flags.contains(TransferFlags::LINKED)) {
            let amounts: Vec<i128> = chain.iter().map(credited).filter(|amount| *amount != 0).collect();
            if !amounts.is_empty() {
                self.movements.push(BalanceMovement {
                    id: chain[0].id,
                    amount: amounts.iter().sum(),
                    posting_count: amounts.len(),
                    is_cash: [chain[0].debit_account_id, chain[0].credit_account_id].contains(&CASH_ACCOUNT),
                    business_date,
                });
            }
        }
    }
}
