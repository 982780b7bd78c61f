//! Checks, before the first case is decided, that approved loans can be disbursed under a product.

use crate::exit::Failure;
use crate::order::execute;
use crate::print;
use fen_connection::Connection;
use fen_credit::Decider;
use serde_json::json;

/// Rejects a product that does not exist or has a different currency, and a ledger without a business date.
pub(super) fn check(books: &dyn Connection, product: u128, decider: &Decider) -> Result<(), Failure> {
    let command = json!({"op": "lookup_products", "ids": [product.to_string()]});
    let found = execute(books, &command)?.result;
    let Some(ledger) = found["ledger"].as_u64() else {
        return Err(Failure::rejected(format!("product {} does not exist", print::id(product))));
    };
    let currency = decider.policy().currency;
    if ledger != u64::from(currency.number()) {
        let message = format!(
            "the policy is in {currency}, but product {} is in a different currency",
            print::id(product)
        );
        return Err(Failure::rejected(message));
    }
    if books.day_end_status()?.business_date.is_none() {
        let message = "the ledger has no business date yet: disburse a first loan with `fen loan disburse --on \
             DATE`";
        return Err(Failure::usage(message));
    }
    Ok(())
}
