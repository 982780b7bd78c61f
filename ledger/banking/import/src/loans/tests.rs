//! Tests migrations against a twin that began in the ledger, and against figures worked out by hand.

use super::{LoanImport, LoanImportMode, LoanImportSummary};
use crate::error::ImportError;
use crate::target::ImportTarget;
use fen_book::loan::control::{Role, control_account};
use fen_book::{AccountId, ProductNumber, Timestamp};
use fen_ledger::Ledger;
use fen_ledger::past::HistorySource as _;
use fen_terms::Day;
use serde_json::{Value, json};
use std::fmt::Write as _;
use std::fs;
use std::sync::Arc;

const MAPPING: &str = r#"
records = "loans"
namespace = "old"
ledger = 156
product = 7
as_of = "2026-03-31"
date_format = "%Y-%m-%d"
account_code = 1
contra = { name = "migration", number = 9, code = 110 }
"#;

const INCOME_ROLES: [Role; 4] =
    [Role::InterestIncome, Role::FeeIncome, Role::PenaltyIncome, Role::ProvisionExpense];
const PAID: &str = "paid";
const BALANCES: &str = "outstanding_principal,overdue_principal,overdue_interest,overdue_fees,overdue_since";
const SCHEDULE: &str = "id,due_on,principal,interest,fees,principal_paid,interest_paid,fees_paid";

struct Bank {
    ledger: Arc<Ledger>,
    target: ImportTarget,
}

impl Bank {
    /// Creates a bank whose product lends for 12 months at 12 %, with these further terms.
    fn new(terms: &Value) -> Self {
        let ledger = Arc::new(Ledger::in_memory(Timestamp::new(1_797_000_000_000_000_000)));
        let bank = Self { target: ImportTarget(Arc::<Ledger>::clone(&ledger)), ledger };
        let mut product = json!({"op": "put_product", "id": "7", "ledger": 156, "periods": 12, "annual_rate": "12",
            "period": {"unit": "month"}, "amortisation": "equal_principal", "interest_accrual": "per_period",
            "day_count": "30/360", "penalty_multiple": "0", "rounding": {"mode": "half_up", "to": "1"}});
        product.as_object_mut().unwrap().extend(terms.as_object().unwrap().clone());
        bank.apply(&product);
        bank.apply(&json!({"op": "create_accounts", "events": [{"id": 2, "ledger": 156, "code": 1}]}));
        bank
    }

    fn send(&self, command: &Value) -> Value {
        serde_json::from_str(&self.target.execute_line(&command.to_string()).unwrap()).unwrap()
    }

    fn apply(&self, command: &Value) {
        let response = self.send(command).to_string();
        assert!(response.contains("\"created\""), "{command}: {response}");
    }

    fn close_through(&self, day: &str) {
        self.apply(&json!({"op": "day_end", "through": day}));
    }

    fn repay(&self, id: u32, amount: i64) {
        self.apply(&json!({"op": "repay", "id": id, "loan_id": 5, "account_id": 2, "amount": amount}));
    }

    fn loan(&self) -> Value {
        self.send(&json!({"op": "lookup_loans", "ids": ["5"]}))["results"][0].take()
    }

    /// Returns an account's debits less its credits.
    fn balance(&self, id: AccountId) -> i128 {
        let account = self.target.accounts(vec![id]).unwrap()[0].unwrap();
        account.debits_posted.get().cast_signed() - account.credits_posted.get().cast_signed()
    }

    fn control(&self, role: Role) -> i128 {
        self.balance(control_account(ProductNumber(7), role))
    }

    fn audit(&self) {
        assert_eq!(self.ledger.look(|book| book.loans().audit(book.accounts())).unwrap(), [""; 0]);
    }

    /// Imports files whose headers are the keys of their columns. The first has the loans.
    fn import(&self, files: &[(&str, &str)], mode: LoanImportMode) -> Result<LoanImportSummary, ImportError> {
        let directory = tempfile::tempdir().unwrap();
        let mut mapping = MAPPING.to_owned();
        for (index, (name, text)) in files.iter().enumerate() {
            fs::write(directory.path().join(name), text).unwrap();
            let table = if index == 0 { String::new() } else { format!("[{name}]\npath = \"{name}\"\n") };
            let keys: Vec<_> =
                text.lines().next().unwrap().split(',').map(|key| format!("{key} = \"{key}\"")).collect();
            writeln!(mapping, "{table}columns = {{ {} }}", keys.join(", ")).unwrap();
        }
        let (loans, map) = ([directory.path().join(files[0].0)], directory.path().join("map.toml"));
        let summary = LoanImport::check(&loans, (&map, &mapping), mode, None)?.run(&self.target);
        self.audit();
        summary
    }

    fn migrate(&self, columns: &str, cells: &str) -> LoanImportSummary {
        self.import(&[("loans", &loan_file(columns, cells))], LoanImportMode::Migrate).unwrap()
    }

    /// Runs the loan from the cut-over to its settlement. Returns what it owes and has earned after each step.
    fn future(&self) -> Vec<Value> {
        let opening = INCOME_ROLES.map(|role| self.control(role));
        let mut states = Vec::new();
        let mut record = || {
            let loan = self.loan();
            let earned: Vec<i128> =
                INCOME_ROLES.iter().zip(opening).map(|(role, before)| self.control(*role) - before).collect();
            let held = [Role::Principal, Role::InterestReceivable, Role::InterestAccrued, Role::Suspense]
                .map(|role| self.control(role));
            states.push(json!([
                loan["owed_today"],
                loan["overdue"],
                loan["days_past_due"],
                loan["state"],
                earned,
                held
            ]));
            self.audit();
            loan
        };
        record();
        self.close_through("2026-04-20");
        let overdue = total(&record()["overdue"]);
        self.repay(801, overdue + 1_000);
        self.close_through("2026-05-03");
        let payoff = minor(&record()["payoff"]);
        self.repay(802, payoff);
        assert_eq!(record()["state"], "closed");
        states
    }
}

fn loan_file(columns: &str, cells: &str) -> String {
    format!("id,account,paid_out_on,principal,{columns}\n5,1,2025-10-15,12000.00,{cells}\n")
}

fn minor(amount: &Value) -> i64 {
    amount.as_str().unwrap().parse().unwrap()
}

fn total(parts: &Value) -> i64 {
    parts.as_object().unwrap().values().map(minor).sum()
}

fn major(minor_units: i64) -> String {
    format!("{}.{:02}", minor_units / 100, minor_units % 100)
}

fn cells(parts: &Value) -> String {
    ["principal", "interest", "fees"].map(|component| major(minor(&parts[component]))).join(",")
}

fn differences(summary: &LoanImportSummary) -> Vec<String> {
    summary
        .differences
        .iter()
        .map(|one| format!("{} {} {}: {}", one.figure, one.stated, one.calculated, one.cause))
        .collect()
}

/// Returns a bank at the cut-over, whose borrower has paid this many instalments on time and 300.00 of the next.
fn twin(terms: &Value, paid_instalments: usize) -> Bank {
    let bank = Bank::new(terms);
    bank.apply(&json!({"op": "create_accounts", "events": [{"id": 1, "ledger": 156, "code": 1}]}));
    bank.apply(&json!({"op": "disburse", "id": 1, "loan_id": 5, "product_id": 7, "account_id": 1, "amount": 1_200_000,
        "effective_on": "2025-10-15"}));
    let eves = ["2025-11-14", "2025-12-14", "2026-01-14", "2026-02-14", "2026-03-14"];
    for (index, (eve, id)) in eves.into_iter().zip(700..).enumerate() {
        bank.close_through(eve);
        let loan = bank.loan();
        let row = loan["instalments"].as_array().unwrap().iter().find(|row| row["due_on"] == loan["as_of"]);
        if let Some(row) = row.filter(|_| index <= paid_instalments) {
            bank.repay(id, if index < paid_instalments { total(&row["outstanding"]) } else { 30_000 });
        }
    }
    bank.close_through("2026-03-31");
    bank
}

#[test]
fn migrated_loan_continues_like_its_twin_and_brings_no_income() {
    for terms in [
        json!({"amortisation": "equal_instalment"}),
        json!({"amortisation": "equal_instalment", "interest_on": "balance", "interest_accrual": "daily"}),
        json!({"interest": "flat", "fees": {"disbursement": {"percent": "2"}, "instalment": {"amount": "500"}}}),
        json!({"amortisation": "bullet"}),
    ] {
        for paid_instalments in [5, 3, 0] {
            let twin = twin(&terms, paid_instalments);
            let loan = twin.loan();
            let rows =
                || loan["instalments"].as_array().unwrap().iter().filter(|row| row["kind"] == "instalment");
            let is_overdue =
                |row: &&Value| total(&row["outstanding"]) > 0 && row["due_on"].as_str() < Some("2026-04-01");
            let since = rows().find(is_overdue).map_or("", |row| row["due_on"].as_str().unwrap());
            let balances = format!(
                "{},{},{since}",
                major(minor(&loan["balances"]["principal"])),
                cells(&loan["overdue"])
            );
            let schedule = rows().fold(SCHEDULE.to_owned(), |text, row| {
                format!(
                    "{text}\n5,{},{},{}",
                    row["due_on"].as_str().unwrap(),
                    cells(&row["due"]),
                    cells(&row["paid"])
                )
            });
            let (by_total, by_balances) =
                (loan_file(PAID, &major(total(&loan["paid"]))), loan_file(BALANCES, &balances));
            let expected = twin.future();
            let by_schedule = [("loans", by_balances.as_str()), ("instalments", schedule.as_str())];
            for files in [&[("loans", by_total.as_str())][..], &by_schedule[..1], &by_schedule] {
                let (bank, case) = (Bank::new(&terms), format!("{terms} {files:?}"));
                let summary = bank.import(files, LoanImportMode::Migrate).unwrap();
                let rejection = summary.rejected.first().map(|loan| loan.status);
                assert_eq!(
                    (summary.created_count, rejection, differences(&summary)),
                    (1, None, vec![]),
                    "{case}"
                );
                assert_eq!(INCOME_ROLES.map(|role| bank.control(role)), [0; 4], "{case}");
                assert_eq!(bank.balance(AccountId::new(1)), 0, "{case}");
                assert_eq!(json!(bank.future()).to_string(), json!(expected).to_string(), "{case}");
            }
        }
    }
}

// In the remaining tests, the instalments due by the cut-over are 1,120, 1,110, 1,100, 1,090 and 1,080.

#[test]
fn late_charges_start_at_the_cut_over() {
    let bank =
        Bank::new(&json!({"penalty_multiple": "1.5", "fees": {"late": {"amount": "2000", "after_days": 5}}}));
    bank.migrate(PAID, "4420.00");
    assert_eq!(
        bank.loan()["overdue"],
        json!({"principal": "100000", "interest": "8000", "fees": "0", "penalties": "0"})
    );
    bank.close_through("2026-04-10");
    assert_eq!(bank.loan()["overdue"]["penalties"], "500", "ten days of 18 % on 1,000.00");
    assert_eq!((bank.control(Role::PenaltyIncome), bank.control(Role::FeeIncome)), (-500, 0));
    let backdated = json!({"op": "repay", "id": 9, "loan_id": 5, "account_id": 2, "amount": 1, "effective_on": "2026-03-31"});
    assert!(bank.send(&backdated).to_string().contains("event_must_not_precede_disbursement"));
}

#[test]
fn prepaid_and_rescheduled_loans_keep_their_own_figures() {
    let instalment = |bank: &Bank, due_on: &str| {
        let loan = bank.loan();
        cells(
            &loan["instalments"].as_array().unwrap().iter().find(|row| row["due_on"] == due_on).unwrap()["due"],
        )
    };
    let bank = Bank::new(&json!({"prepayment": "smaller_instalments"}));
    for cells in ["12000.01,0,0,0,", "8000.00,1000.00,80.00,0,2026-03-16", "900.00,1000.00,0,0,2026-03-15"] {
        assert_eq!(
            bank.migrate(BALANCES, cells).rejected[0].status,
            "balances_do_not_fit_schedule",
            "{cells}"
        );
    }
    bank.migrate(BALANCES, "3500.00,0,0,0,");
    assert_eq!(instalment(&bank, "2026-04-15"), "500.00,35.00,0.00");
    bank.migrate(BALANCES, "6999.98,0,0,0,");
    assert_eq!(
        instalment(&bank, "2026-04-15"),
        "1000.00,70.00,0.00",
        "rounding changes only the last instalment"
    );
    assert_eq!(instalment(&bank, "2026-10-15"), "999.98,10.00,0.00");

    let schedule = "id,due_on,principal,interest\n5,2026-03-20,900.00,41.00\n5,2026-04-20,2000.00,33.00\n";
    let files = [
        ("loans", &loan_file("outstanding_principal,accrued_interest", "2900.00,12.34")[..]),
        ("instalments", schedule),
    ];
    assert_eq!(bank.import(&files, LoanImportMode::Migrate).unwrap().corrected_count, 1);
    assert_eq!(instalment(&bank, "2026-04-20"), "2000.00,33.00,0.00");
    assert_eq!((&bank.loan()["days_past_due"], &bank.loan()["payoff"]), (&json!(12), &json!("295334")));
    assert_eq!((bank.control(Role::InterestAccrued), bank.control(Role::InterestIncome)), (1_234, 0));
    bank.close_through("2026-04-20");
    assert_eq!(bank.control(Role::InterestIncome), -(3_300 - 1_234));
}

#[test]
fn changed_row_is_corrected_until_the_loan_has_another_event() {
    let bank = Bank::new(&json!({"annual_rate": null}));
    let counts = |cells: &str| {
        let summary = bank.migrate("paid,annual_rate", cells);
        [summary.created_count, summary.corrected_count, summary.existing_count, summary.rejected_count]
    };
    let migration_account = AccountId::new(crate::posting::derive_contra_account_id(156, 9));
    assert_eq!(counts("5500.00,12"), [1, 0, 0, 0]);
    let opening_balance = bank.balance(migration_account);
    assert_eq!(counts("5500.00,12"), [0, 0, 1, 0]);
    assert_eq!(counts("1240.00,24"), [0, 1, 0, 0]);
    assert_eq!((bank.control(Role::Principal), &bank.loan()["rate"]), (1_100_000, &json!("24")));
    assert_eq!(counts("5500.00,12"), [0, 1, 0, 0]);
    assert_eq!(
        (bank.balance(migration_account), INCOME_ROLES.map(|role| bank.control(role))),
        (opening_balance, [0; 4])
    );
    bank.repay(9, 100);
    assert_eq!([counts("5500.00,12"), counts("1120.00,12")], [[0, 0, 1, 0], [0, 0, 0, 1]]);
}

#[test]
fn reversal_empties_every_account() {
    let bank = Bank::new(&json!({}));
    bank.close_through("2026-03-31");
    let account = crate::posting::derive_contra_account_id(156, 9).to_string();
    bank.apply(&json!({"op": "create_accounts", "events": [{"id": account, "ledger": 156, "code": 110}]}));
    let mut migration = json!({"op": "migrate_loan", "id": 1, "loan_id": 5, "product_id": 7, "account_id": 2, "amount": 1_200_000,
        "disbursed_on": "2025-10-15", "paid": 112_000, "migration_account_id": 2});
    assert!(bank.send(&migration).to_string().contains("migration_account_must_be_internal"));
    migration["migration_account_id"] = json!(account);
    bank.apply(&migration);
    bank.close_through("2026-04-20");
    bank.apply(&json!({"op": "reverse", "event_id": 1}));
    assert_eq!(Role::ALL.iter().map(|role| bank.control(*role).abs()).sum::<i128>(), 0);
    bank.audit();
}

#[test]
fn dry_run_and_side_by_side_run_name_the_differences() {
    let bank = Bank::new(&json!({}));
    let file =
        loan_file("paid,outstanding_principal", "5500.00,7000.01") + "Total,1,,12000.00,5400.00,7000.01\n";
    let summary = bank.import(&[("loans", &file)], LoanImportMode::DryRun).unwrap();
    let expected = [
        "paid 5400.00 5500.00: the rows do not add up to the control total",
        "outstanding_principal 7000.01 7000.00: rounding",
    ];
    assert_eq!(differences(&summary), expected);
    for file in [file.replace("7000.01", "7000.00"), file.replace("5400", "5500")] {
        bank.import(&[("loans", &file)], LoanImportMode::Migrate).unwrap();
        assert_eq!(bank.loan(), Value::Null, "{file}");
    }
    let twice = loan_file(PAID, "0\n5,1,2025-10-15,12000.00,1120.00");
    assert!(bank.import(&[("loans", &twice)], LoanImportMode::Migrate).is_err());

    bank.migrate(PAID, "5500.00");
    bank.close_through("2026-04-30");
    let later = [(
        "loans",
        "id,outstanding_principal,overdue_principal,overdue_interest\n5,6000.00,0,0\n6,1.00,0,0\n",
    )];
    let on = |day| bank.import(&later, LoanImportMode::SideBySide(Day::parse(day).unwrap()));
    let expected = [
        "outstanding_principal 6000.00 7000.00: a payment is in one system only",
        "overdue_principal 0.00 1000.00: a payment is in one system only",
        "overdue_interest 0.00 70.00: a payment is in one system only",
        "loan_count 1 0: the loan is not in the ledger",
    ];
    assert_eq!(differences(&on("2026-04-30").unwrap()), expected);
    assert!(on("2026-04-29").is_err());
    bank.repay(9, 107_000);
    assert_eq!(on("2026-04-30").unwrap().existing_count, 1);
}

#[test]
fn repeated_import_adds_the_security_that_is_missing() {
    let bank = Bank::new(&json!({}));
    let loans = loan_file(PAID, "5500.00");
    let files = [
        ("loans", loans.as_str()),
        ("guarantors", "id,account,amount\n5,3,400.00\n"),
        ("collateral", "id,item,kind,value\n5,77,Vehicle,2500.00\n"),
    ];
    let rejected = || bank.import(&files, LoanImportMode::Migrate).unwrap().rejected;
    assert_eq!(
        rejected().iter().map(|loan| &loan.subject).collect::<Vec<_>>(),
        ["line 2: loan 5: add_guarantee"]
    );
    let flags = ["debits_must_not_exceed_credits"];
    bank.apply(
        &json!({"op": "create_accounts", "events": [{"id": 3, "ledger": 156, "code": 1, "flags": flags}]}),
    );
    let savings = json!({"id": 9, "debit_account_id": 2, "credit_account_id": 3, "amount": 40_000, "ledger": 156, "code": 1});
    bank.apply(&json!({"op": "create_transfers", "events": [savings]}));
    assert_eq!(rejected().first().map(|loan| loan.status), None);
    let security = bank.send(&json!({"op": "lookup_loan_security", "ids": ["5"]})).to_string();
    assert!(security.contains("\"40000\"") && security.contains("\"250000\""), "{security}");
    let stray = [files[0], ("guarantors", "id,account,amount\n6,3,400.00\n")];
    assert!(bank.import(&stray, LoanImportMode::Migrate).is_err());
}
