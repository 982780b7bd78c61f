//! Checks the reminders of takings loans. The expected amounts come from the terms and from the money that leaves
//! the borrower's account, by the rules of `docs/takings-loans.md`.

use super::checks::{expect_summary_field, parse_minor_units};
use super::deposits::execute;
use super::steps::Rng;
use crate::{CustomerDocument, DocumentError, DocumentSettings, DocumentSource, Language};
use fen_book::{AccountId, Timestamp};
use fen_connection::Connection;
use fen_ledger::Ledger;
use fen_terms::Day;
use serde_json::json;

const LOAN_ID: u128 = 5;
const SALE_CODE: u16 = 7;

struct TakingsLoanFixture {
    ledger: Ledger,
    today: Day,
    disbursed_on: Day,
    maturity_date: Day,
    period_days: i32,
    minimum_per_period: i128,
    transfer_count: u32,
    /// The account's balance after the last command.
    balance: i128,
    owed: i128,
    /// The unpaid minimums with their due dates, oldest first.
    arrears: Vec<(Day, i128)>,
    /// The repayments that count towards the current period's minimum.
    paid_in_period: i128,
}

impl TakingsLoanFixture {
    /// Disburses a loan with random terms, which the borrower spends at once.
    fn with_random_loan(rng: &mut Rng) -> Self {
        let ledger = Ledger::in_memory(Timestamp::new(1_700_000_000_000_000_000));
        let today = Day::parse("2026-03-02").unwrap();
        let [amount, fee, minimum_per_period] = [(500_000, 900_000), (1, 90_000), (20_000, 200_000)]
            .map(|(low, high)| i128::from(rng.between(low, high)));
        let (period_days, maturity_date) =
            (rng.choose(&[7, 9]), today.plus_days(rng.between(12, 30)).unwrap());
        let accounts = [1, 2].map(|id| json!({"id": id, "ledger": 156, "code": id}));
        execute(&ledger, &json!({"op": "create_accounts", "events": accounts}));
        execute(&ledger, &json!({"op": "put_product", "id": "120", "ledger": 156}));
        ledger.close_day(today.plus_days(-1).unwrap()).unwrap();
        let line = json!({"op": "disburse_takings_loan", "account_id": 1, "loan_id": LOAN_ID.to_string(),
            "product_id": 120, "amount": amount.to_string(), "fee": fee.to_string(), "share": "13",
            "final_on": maturity_date.to_string(), "minimum": minimum_per_period.to_string(), "period_days": period_days,
            "sale_code": SALE_CODE});
        execute(&ledger, &line);
        let mut vendor = Self {
            ledger,
            today,
            disbursed_on: today,
            maturity_date,
            period_days,
            minimum_per_period,
            transfer_count: 0,
            balance: amount,
            owed: amount + fee,
            arrears: Vec::new(),
            paid_in_period: 0,
        };
        vendor.adjust_balance(-amount, 1);
        vendor
    }

    /// Credits the account, or debits it if the amount is negative.
    fn adjust_balance(&mut self, amount: i128, code: u16) {
        self.transfer_count += 1;
        let (debit, credit) = if amount < 0 { (1, 2) } else { (2, 1) };
        let transfer = json!({"id": 100 + self.transfer_count, "debit_account_id": debit, "credit_account_id": credit,
            "amount": amount.abs().to_string(), "ledger": 156, "code": code});
        execute(&self.ledger, &json!({"op": "create_transfers", "events": [transfer]}));
        self.balance += amount;
        self.record_repayment();
    }

    /// Applies the money that the ledger took from the account to the arrears, oldest first.
    fn record_repayment(&mut self) {
        let connection: &dyn Connection = &self.ledger;
        let account = connection.account(AccountId::new(1)).unwrap().unwrap();
        let balance = account.credits_posted.get().cast_signed() - account.debits_posted.get().cast_signed();
        let mut repaid = std::mem::replace(&mut self.balance, balance) - balance;
        self.owed -= repaid;
        for (_, unpaid) in &mut self.arrears {
            let part = repaid.min(*unpaid);
            *unpaid -= part;
            repaid -= part;
        }
        self.arrears.retain(|(_, unpaid)| *unpaid > 0);
        self.paid_in_period += repaid;
    }

    fn close_day(&mut self) {
        self.ledger.close_day(self.today).unwrap();
        self.record_repayment();
        let age = self.disbursed_on.days_until(self.today);
        if age > 0 && age % self.period_days == 0 && self.today <= self.maturity_date {
            let unpaid = self.minimum_per_period - std::mem::take(&mut self.paid_in_period);
            self.arrears.extend((unpaid > 0).then_some((self.today, unpaid)));
        }
        self.today = self.today.plus_days(1).unwrap();
    }

    fn overdue_amount(&self) -> i128 {
        let minimums: i128 = self.arrears.iter().map(|(_, unpaid)| unpaid).sum();
        if self.today > self.maturity_date { self.owed } else { minimums.min(self.owed) }
    }

    fn build_reminder(&self) -> Result<CustomerDocument, DocumentError> {
        let (connection, settings) = (&self.ledger, &DocumentSettings::default());
        DocumentSource {
            connection,
            customers: None,
            payment_files_dir: None,
            settings,
            language: Language::English,
        }
        .build_reminder(LOAN_ID)
    }

    fn check_amounts(&self, seed: u64) {
        let reminder = self.build_reminder();
        if self.overdue_amount() == 0 {
            assert!(matches!(reminder, Err(DocumentError::NothingToReport(_))), "seed {seed}: {reminder:?}");
            return;
        }
        let reminder = reminder.unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        let (text, since) =
            (&reminder.opening_paragraphs[1], self.arrears.first().map_or(self.maturity_date, |(on, _)| *on));
        assert_eq!(parse_minor_units(text), self.overdue_amount(), "seed {seed}: {reminder:?}");
        assert_eq!(
            parse_minor_units(expect_summary_field(&reminder, "Still to pay")),
            self.owed,
            "seed {seed}: {reminder:?}"
        );
        assert!(
            text.contains(&format!(" {} days", since.days_until(self.today))),
            "seed {seed}: {reminder:?}"
        );
    }

    /// Pays in the overdue amount. Day-end must collect all of it if and only if the reminder says so.
    fn check_auto_debit_matches_reminder(&mut self, seed: u64) {
        let hold = |amount: &str| json!({"op": "hold", "account_id": 1, "reference": 1, "amount": amount});
        let reserve = |amount: &str, flags: &[&str]| {
            json!({"op": "create_transfers", "events": [{"id": 9, "debit_account_id": 1, "credit_account_id": 2,
                "amount": amount, "ledger": 156, "code": 1, "flags": flags}]})
        };
        let is_closed = seed % ACCOUNT_STATE_COUNT == 1;
        match seed % ACCOUNT_STATE_COUNT {
            1 => execute(&self.ledger, &reserve("0", &["pending", "closing_debit"])),
            2 => execute(&self.ledger, &json!({"op": "hold", "account_id": 1, "reference": 1})),
            3 => execute(&self.ledger, &hold("1")),
            4 => self.adjust_balance(-1, 1),
            5 => execute(&self.ledger, &reserve("1", &["pending"])),
            6 => {
                self.adjust_balance(500, 1);
                execute(&self.ledger, &hold("500"));
            }
            _ => {}
        }
        let (text, owed) = (self.build_reminder().unwrap().opening_paragraphs.remove(1), self.owed);
        if !is_closed {
            self.adjust_balance(parse_minor_units(&text), 1);
        }
        self.close_day();
        let collected = owed - self.owed;
        assert_eq!(
            text.contains("we collect"),
            collected >= parse_minor_units(&text),
            "seed {seed}: {collected}, {text}"
        );
    }
}

/// The number of account states that [`TakingsLoanFixture::check_auto_debit_matches_reminder`] tests.
const ACCOUNT_STATE_COUNT: u64 = 7;

fn check_reminders(seed: u64) {
    let rng = &mut Rng(seed);
    let mut vendor = TakingsLoanFixture::with_random_loan(rng);
    let days = rng.between(10, 32);
    for _ in 0..days {
        if rng.one_in(4) {
            let sale = i128::from(rng.between(1, 120_000));
            vendor.adjust_balance(sale, SALE_CODE);
            // The rest of the sale is either spent or left for day-end to collect.
            if rng.one_in(2) {
                vendor.adjust_balance(-vendor.balance, 1);
            }
        }
        vendor.close_day();
        vendor.check_amounts(seed);
    }
    if vendor.balance > 0 {
        vendor.adjust_balance(-vendor.balance, 1);
    }
    while vendor.overdue_amount() == 0 && vendor.owed > 0 {
        vendor.close_day();
    }
    if vendor.owed > 0 {
        vendor.check_amounts(seed);
        vendor.check_auto_debit_matches_reminder(seed);
        vendor.check_amounts(seed);
    }
    if vendor.owed > 0 {
        let line = json!({"op": "write_off_takings_loan", "account_id": 1, "loan_id": LOAN_ID.to_string()});
        execute(&vendor.ledger, &line);
        assert!(matches!(vendor.build_reminder(), Err(DocumentError::NothingToReport(_))), "seed {seed}");
    }
}

#[test]
fn takings_reminder_agrees_with_the_account() {
    super::check_seeds(0..ACCOUNT_STATE_COUNT, check_reminders);
}
