//! An account's deposit and spending restrictions.

pub use fen_json::agreement_reply::{DepositResponse, HoldResponse, RuleResponse};

use crate::order::{CommandError, CommandOutcome, change_agreement};
use crate::{calendar, interest};
use fen_book::agreement::command::AgreementAction;
use fen_book::{AccountId, AccountWithReservations, TransferId};
use fen_connection::{Connection, ConnectionError, report_query};
use fen_terms::Day;

/// The spending rule and holds of an account.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct SpendingRestrictions {
    /// The spending rule. Without one, funds may be spent on anything.
    pub rule: Option<RuleResponse>,
    /// The holds, ordered by reference.
    pub holds: Vec<HoldResponse>,
    /// The state of the account's holder, unless it is `active`.
    pub customer_state: Option<String>,
}

impl SpendingRestrictions {
    /// Returns what a customer's account can pay now: its balance and overdraft limit, less its reservations and holds.
    pub fn available_amount(&self, position: &AccountWithReservations) -> u128 {
        let account = &position.account;
        let funds = account.credits_posted.get().saturating_add(position.limit.get());
        let spent = account.debits_posted.get().saturating_add(account.debits_pending.get());
        let held = self.holds.iter().map(|hold| hold.held_minor_units().unwrap_or(u128::MAX));
        funds.saturating_sub(held.fold(spent, u128::saturating_add))
    }
}

/// Returns the account's current or most recent deposit.
///
/// # Errors
/// Returns the same errors as [`Connection::read`].
pub fn latest_deposit(
    connection: &dyn Connection,
    account: AccountId,
) -> Result<Option<DepositResponse>, ConnectionError> {
    Ok(connection.run_report(report_query::Deposits(vec![account]))?.pop().flatten())
}

/// Returns the account's spending rule and holds.
///
/// # Errors
/// Returns the same errors as [`Connection::read`].
pub fn spending_restrictions(
    connection: &dyn Connection,
    account: AccountId,
) -> Result<SpendingRestrictions, ConnectionError> {
    let agreement = connection.run_report(report_query::Rules(vec![account]))?.pop().flatten();
    Ok(agreement.map_or_else(SpendingRestrictions::default, |agreement| SpendingRestrictions {
        rule: agreement.rule,
        holds: agreement.holds,
        customer_state: agreement.customer.map(|record| record.state).filter(|state| state != "active"),
    }))
}

/// Starts paying interest on an account, by default from the business date. In a new ledger the default is today.
pub fn open_deposit(
    books: &dyn Connection,
    account: u128,
    product_id: u128,
    renews: bool,
    mut on: Option<Day>,
) -> Result<CommandOutcome, CommandError> {
    if on.is_none() && books.day_end_status()?.business_date.is_none() {
        on = Day::from_number(calendar::today().get());
    }
    change_agreement(books, account, on, AgreementAction::OpenDeposit { product_id, renews })
}

/// Changes a transfer's value date, with the correction to the interest that is already posted.
pub fn set_value_date(
    books: &dyn Connection,
    account: AccountId,
    transfer_id: TransferId,
    value_on: Day,
) -> Result<CommandOutcome, CommandError> {
    // If interest depends on the total balance, the correction needs the account's history. Without one, the ledger
    // calculates it or rejects the change.
    let correction = interest::value_date_correction(books, account, transfer_id, value_on).ok();
    change_agreement(
        books,
        account.get(),
        None,
        AgreementAction::ValueTransfer { transfer_id, value_on, correction },
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::Timestamp;
    use fen_ledger::Ledger;
    use serde_json::{Value, json};

    /// Runs savings through three product versions. The transfer of 5 January is booked on that day, or on 10 May and
    /// then given its value date. Returns the status of that change, and the balance in July.
    fn run_savings(terms: &Value, last_version: &Value, amount: i64, is_late: bool) -> (String, i128) {
        let ledger = Ledger::in_memory(Timestamp::new(1_000));
        let books: &dyn Connection = &ledger;
        let run = |order: Value| {
            let reply = books.execute_line(&order.to_string()).unwrap();
            assert!(reply.contains(r#""status":"created""#), "{order}: {reply}");
        };
        let put_product = |rates: [&str; 2], other: &Value| {
            let mut product = json!({"op": "put_deposit_product", "id": 202, "ledger": 978, "posting": {"every": "month"},
                "tiers": [{"annual_rate": rates[0]}, {"above": "5000.00", "annual_rate": rates[1]}]});
            for fields in [terms, other] {
                product.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
            }
            run(product);
        };
        let pay = |id: u32, amount: i64| {
            let (debit, credit) = if amount > 0 { (1, 2) } else { (2, 1) };
            run(json!({"op": "create_transfers", "events": [{"id": id, "debit_account_id": debit,
                "credit_account_id": credit, "amount": amount.abs(), "ledger": 978, "code": 1}]}));
        };
        let close = |through: &str| run(json!({"op": "day_end", "through": through}));
        for id in [1, 2] {
            run(json!({"op": "create_accounts", "events": [{"id": id, "ledger": 978, "code": 1}]}));
        }
        put_product(["1", "2"], &json!({}));
        close("2025-12-31");
        run(json!({"op": "open_deposit", "account_id": 2, "product_id": 202}));
        pay(76, 800_000);
        close("2026-01-04");
        if !is_late {
            pay(77, amount);
        }
        close("2026-03-04");
        put_product(["4", "6"], &json!({}));
        close("2026-05-02");
        put_product(["3", "9"], last_version);
        close("2026-05-09");
        if is_late {
            pay(77, amount);
        }
        let (account, on) = (AccountId::new(2), Day::parse("2026-01-05").unwrap());
        let status = set_value_date(books, account, TransferId::new(77), on).unwrap().status;
        close("2026-07-01");
        let account = books.account(account).unwrap().unwrap();
        (status, account.credits_posted.get().cast_signed() - account.debits_posted.get().cast_signed())
    }

    #[test]
    fn backdated_transfer_earns_what_its_punctual_twin_earns() {
        let variants = [
            json!({"tier_rule": "by_parts"}),
            json!({}),
            json!({"compounding": "none"}),
            json!({"change_rule": "rate_of_posting_day"}),
            json!({"posting": {"every": "quarter"}}),
        ];
        for (terms, amount) in variants.iter().flat_map(|terms| [(terms, 10_000_000), (terms, -500_000)]) {
            let [(_, punctual), (status, late)] =
                [false, true].map(|is_late| run_savings(terms, &json!({}), amount, is_late));
            assert_eq!((status.as_str(), late), ("created", punctual), "{terms}, {amount}");
        }
    }

    #[test]
    fn backdating_is_rejected_if_versions_differ_in_more_than_rates() {
        let (status, _) = run_savings(&json!({}), &json!({"whole_units": true}), 10_000_000, true);
        assert_eq!(status, "interest_is_posted");
    }
}
