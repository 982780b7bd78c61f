//! Checks, before the first case is decided, that approved loans can be disbursed under a product.

use crate::exit::Failure;
use crate::print;
use fen_connection::Connection;
use fen_credit::Decider;
use fen_ledger::ProductNumber;

/// Rejects a product that does not exist or has a different currency, and a ledger without a business date.
pub(super) fn check_disbursement_product(
    books: &dyn Connection,
    product: ProductNumber,
    decider: &Decider,
) -> Result<(), Failure> {
    let found = books.products(vec![product])?.pop().flatten();
    let Some(ledger) = found.and_then(|found| found.version_and_terms_json["ledger"].as_u64()) else {
        return Err(Failure::not_found(format!(
            "product {} does not exist",
            print::format_id(product.get())
        )));
    };
    let currency = decider.policy().currency;
    if ledger != u64::from(currency.number()) {
        let message = format!(
            "the policy is in {currency}, but product {} is in a different currency",
            print::format_id(product.get())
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
