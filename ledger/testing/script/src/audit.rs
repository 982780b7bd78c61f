//! The audit that ends every script section: it totals the accounts of each ledger and compares them with its
//! transfers.

use crate::Subject;
use crate::money::ScriptCurrency;
use fen_book::{Account, QueryFilter, Transfer, TransferFlags};
use num_bigint::BigUint;
use std::collections::BTreeMap;

/// The totals of a ledger's accounts and transfers. They can exceed 2^128 even though no single account does.
#[derive(Default)]
struct AuditedLedgerTotals {
    debits_posted: BigUint,
    credits_posted: BigUint,
    debits_pending: BigUint,
    credits_pending: BigUint,
    transferred: BigUint,
}

/// Returns one line per ledger, or an error if the ledger is inconsistent.
pub(crate) fn audit_ledgers(subject: &mut dyn Subject) -> Result<Vec<String>, String> {
    let everything = QueryFilter { limit: u32::MAX, ..QueryFilter::default() };
    let accounts = subject.query_accounts(&everything);
    let transfers = subject.query_transfers(&everything);
    let mut lines = Vec::new();
    for (ledger, totals) in totals_by_ledger(&accounts, &transfers) {
        let currency = ScriptCurrency::from_ledger(ledger.into());
        let currency_code = currency.name();
        let format_amount = |sum: &BigUint| currency.format_sum(sum);
        let posted_equation = format!(
            "{} = credits {}",
            format_amount(&totals.debits_posted),
            format_amount(&totals.credits_posted)
        );
        let reserved =
            format!("{} = {}", format_amount(&totals.debits_pending), format_amount(&totals.credits_pending));
        if totals.debits_posted != totals.credits_posted {
            return Err(format!(
                "{currency_code}: the ledger does not balance: expected debits {posted_equation}"
            ));
        }
        if totals.debits_pending != totals.credits_pending {
            return Err(format!("{currency_code}: the reservations do not balance: expected {reserved}"));
        }
        if totals.transferred != totals.debits_posted {
            let moved = format_amount(&totals.transferred);
            return Err(format!(
                "{currency_code}: the transfers total {moved}, but the accounts have debits {posted_equation}"
            ));
        }
        let has_no_reservations = totals.debits_pending == BigUint::ZERO;
        let reserved = if has_no_reservations { String::new() } else { format!(", reserved {reserved}") };
        lines.push(format!("audit: {currency_code} debits {posted_equation}{reserved}"));
    }
    if lines.is_empty() {
        lines.push("audit: nothing".to_owned());
    }
    Ok(lines)
}

/// Returns a line confirming that loans match their control accounts, or an error listing the mismatches.
pub(crate) fn audit_loans(subject: &mut dyn Subject) -> Result<String, String> {
    let errors = subject.loan_discrepancies();
    if errors.is_empty() { Ok("audit: loans = control accounts".to_owned()) } else { Err(errors.join("; ")) }
}

fn totals_by_ledger(accounts: &[Account], transfers: &[Transfer]) -> BTreeMap<u32, AuditedLedgerTotals> {
    let mut ledgers: BTreeMap<u32, AuditedLedgerTotals> = BTreeMap::new();
    for account in accounts {
        let totals = ledgers.entry(account.ledger.get()).or_default();
        totals.debits_posted += account.debits_posted.get();
        totals.credits_posted += account.credits_posted.get();
        totals.debits_pending += account.debits_pending.get();
        totals.credits_pending += account.credits_pending.get();
    }
    let only_reserves = TransferFlags::PENDING.with(TransferFlags::VOID_PENDING_TRANSFER);
    for transfer in transfers.iter().filter(|transfer| !transfer.flags.intersects(only_reserves)) {
        ledgers.entry(transfer.ledger.get()).or_default().transferred += transfer.amount.get();
    }
    ledgers
}
