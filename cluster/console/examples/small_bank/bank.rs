//! A small in-memory bank with half a year of history: customers who receive and make payments, and loans of
//! which some are repaid and some are in arrears.

use fen_book::loan::order::{LoanAction, LoanOperation, Opening};
use fen_book::loan::product_status::ProductStatus;
use fen_book::loan::status::LoanStatus;
use fen_book::{
    Account, AccountFlags, AccountId, Amount, BusinessDate, Code, CreateAccountStatus, CreateTransferStatus,
    LedgerCode, Transfer, TransferId,
};
use fen_connection::Connection;
use fen_json::product_values::read_product;
use fen_ledger::{Ledger, LoanNumber, ProductNumber, Timestamp};
use fen_terms::Day;
use serde_json::json;
use std::sync::Arc;

/// The ledger for yuan.
const LEDGER: u32 = 156;
/// Number of customers. They are numbered from 1,001, and each has one account, `customer << 64 | 1`.
pub const CUSTOMERS: u128 = 40;
/// The loan id of customer 1,001. The other customers' loans follow consecutively.
pub const FIRST_LOAN: u128 = 7_000_000;

/// Returns the account of the customer with this zero-based index.
pub fn account(number: u128) -> u128 {
    (1_001 + number) << 64 | 1
}

/// The bank's cash account.
pub const CASH_ACCOUNT: u128 = u128::MAX << 64 | 1;

const IN_MEMORY_EXPECT_MESSAGE: &str = "an in-memory ledger does not fail";

/// Returns the second day of a month of 2026.
fn second_day_of_month(month: u8) -> BusinessDate {
    let day = Day::parse(&format!("2026-{month:02}-02")).expect("the month exists");
    BusinessDate::from(day)
}

/// Returns the amount that a customer borrows.
fn principal(number: u128) -> u128 {
    100_000 + 5_000 * number
}

fn transfer(id: u128, from: u128, to: u128, amount: u128, code: u16) -> Transfer {
    Transfer {
        id: TransferId::new(id),
        debit_account_id: AccountId::new(from),
        credit_account_id: AccountId::new(to),
        amount: Amount::new(amount),
        ledger: LedgerCode::new(LEDGER),
        code: Code::new(code),
        ..Transfer::default()
    }
}

/// Posts one transfer for each customer.
fn post_for_each_customer(connection: &dyn Connection, transfer_of: &dyn Fn(u128) -> Transfer) {
    let transfers: Vec<Transfer> = (0..CUSTOMERS).map(transfer_of).collect();
    for outcome in connection.create_transfers(&transfers).expect(IN_MEMORY_EXPECT_MESSAGE) {
        assert_eq!(outcome.status, CreateTransferStatus::Created);
    }
}

fn open_accounts(connection: &dyn Connection) {
    let open = |id: u128, code: u16, flags: AccountFlags| Account {
        id: AccountId::new(id),
        ledger: LedgerCode::new(LEDGER),
        code: Code::new(code),
        flags,
        ..Account::default()
    };
    let customer = |number| open(account(number), 1, AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
    let mut accounts = vec![open(CASH_ACCOUNT, 2, AccountFlags::default())];
    accounts.extend((0..CUSTOMERS).map(customer));
    for outcome in connection.create_accounts(&accounts).expect(IN_MEMORY_EXPECT_MESSAGE) {
        assert_eq!(outcome.status, CreateAccountStatus::Created);
    }
}

fn disburse_loans(connection: &dyn Connection) {
    let disbursement = |number: u128| LoanOperation {
        id: 1 << 100 | number,
        loan_id: LoanNumber(FIRST_LOAN + number),
        effective_on: second_day_of_month(3),
        act: LoanAction::Disburse(Box::new(Opening {
            product_id: ProductNumber(1),
            account_id: AccountId::new(account(number)),
            amount: Amount::new(principal(number)),
            ..Opening::default()
        })),
    };
    let disbursements: Vec<LoanOperation> = (0..CUSTOMERS).map(disbursement).collect();
    for outcome in connection.apply_loan_events(&disbursements).expect(IN_MEMORY_EXPECT_MESSAGE) {
        assert_eq!(outcome.status, LoanStatus::Created);
    }
}

/// Builds the bank. See the module documentation.
pub fn small_bank() -> Arc<Ledger> {
    // Starts on 2 March 2026.
    let ledger = Arc::new(Ledger::in_memory(Timestamp::new(1_772_409_600_000_000_000)));
    let connection: &dyn Connection = &*ledger;
    // The fields of a product file.
    let terms = json!({"id": "1", "ledger": LEDGER, "annual_rate": "12", "periods": 12,
        "period": {"unit": "month", "every": 1}, "amortisation": "equal_instalment", "auto_debit": true});
    let product = read_product(&terms).expect("the terms are valid");
    assert_eq!(
        connection.put_product(product).expect(IN_MEMORY_EXPECT_MESSAGE).status,
        ProductStatus::Created
    );
    open_accounts(connection);
    disburse_loans(connection);
    // Every fifth customer spends the whole loan and falls into arrears.
    post_for_each_customer(connection, &|number: u128| {
        let amount = if number.is_multiple_of(5) { principal(number) } else { 2_500 };
        let user_data_64 = u64::try_from(number).expect("there are few customers");
        Transfer { user_data_64, ..transfer(2 << 100 | number, account(number), CASH_ACCOUNT, amount, 1) }
    });
    for month in 4..=7_u8 {
        let closed = connection.run_day_end(second_day_of_month(month)).expect(IN_MEMORY_EXPECT_MESSAGE);
        assert_eq!(closed.outcome.status, LoanStatus::Created);
        post_for_each_customer(connection, &|number: u128| {
            let salary = if number.is_multiple_of(5) { 10 } else { 80_000 };
            transfer(u128::from(month - 1) << 100 | number, CASH_ACCOUNT, account(number), salary, 3)
        });
    }
    ledger
}
