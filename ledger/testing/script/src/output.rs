//! Formats script output so that a banker can read it.

use crate::money::ScriptCurrency;
use crate::names::ScriptNames;
use crate::time;
use fen_book::{
    Account, AccountFlags, AccountWithReservations, Amount, Balances, CreateTransferStatus, LedgerCode,
    OpenPending, OpeningStatus, TimeoutSeconds, Timestamp, Transfer, TransferFlags,
};

/// Formats a request's name and its result: `rent     refused: exceeds_credits`.
pub(crate) fn format_labelled_line(label: &str, text: &str) -> String {
    format!("{label:<8} {text}")
}

/// Formats a result line for a field-by-field event, whose labels are longer.
pub(crate) fn format_raw_event_result(label: &str, status: &str) -> String {
    format!("{label:<44}  {status}")
}

/// Formats one line of a list, labelled with the name of its transfer.
pub(crate) fn format_list_line(label: &str, text: &str) -> String {
    format!("  {label:<12} {text}")
}

/// Formats the result of a created transfer. `pending` is the pending transfer that it ended.
pub(crate) fn format_created_transfer(
    request: &Transfer,
    stored: &Transfer,
    pending: Option<&Transfer>,
) -> String {
    let currency = ScriptCurrency::from_ledger(stored.ledger);
    if let Some(pending) = pending {
        let released = pending.amount.saturating_sub(stored.amount);
        if stored.flags.contains(TransferFlags::VOID_PENDING_TRANSFER) {
            return format!("voided, released {}", currency.format_amount(pending.amount));
        }
        let posted = format!("posted {}", currency.format_amount(stored.amount));
        return if released.is_zero() {
            posted
        } else {
            format!("{posted}, released {}", currency.format_amount(released))
        };
    }
    let amount = if request.amount == stored.amount {
        String::new()
    } else if request.amount.is_max() {
        format!(" {}", currency.format_amount(stored.amount))
    } else {
        format!(" {} of {}", currency.format_amount(stored.amount), currency.format_amount(request.amount))
    };
    if stored.flags.contains(TransferFlags::PENDING) {
        format!("pending{amount}{}", format_expiry(stored.timestamp, stored.timeout))
    } else {
        format!("posted{amount}")
    }
}

fn format_expiry(timestamp: Timestamp, timeout: TimeoutSeconds) -> String {
    match timestamp.checked_after(timeout) {
        Some(end) if !timeout.is_zero() => format!(" until {}", time::format_timestamp(end)),
        Some(_) | None => String::new(),
    }
}

/// Formats a rejection: `refused: exceeds_credits (available 60.00)`. `debit` and `credit` are the current
/// account states.
pub(crate) fn format_rejection(
    status: CreateTransferStatus,
    debit: Option<&AccountWithReservations>,
    credit: Option<&AccountWithReservations>,
) -> String {
    if status == CreateTransferStatus::Exists {
        return "exists".to_owned();
    }
    let available_amount = if status == CreateTransferStatus::ExceedsCredits {
        debit.and_then(format_available)
    } else if status == CreateTransferStatus::ExceedsDebits {
        credit.and_then(format_available)
    } else {
        None
    };
    available_amount.map_or_else(
        || format!("refused: {status}"),
        |available_amount| format!("refused: {status} (available {available_amount})"),
    )
}

/// Formats why an account was not opened and, if the opening balance was the cause, why it was not posted.
pub(crate) fn format_opening_status(status: OpeningStatus) -> String {
    match status.transfer {
        Some(transfer) => format!("{} ({transfer})", status.account),
        None => status.account.to_string(),
    }
}

/// Formats the available amount of an account with a limit.
fn format_available(position: &AccountWithReservations) -> Option<String> {
    let account = &position.account;
    let currency = ScriptCurrency::from_ledger(account.ledger);
    let remaining = |covered: Amount, posted: Amount, pending: Amount| {
        let covered = Amount::new(covered.get().saturating_add(position.limit.get()));
        let spent = Amount::new(posted.get().saturating_add(pending.get()));
        currency.format_difference(covered, spent)
    };
    if account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS) {
        Some(remaining(account.credits_posted, account.debits_posted, account.debits_pending))
    } else if account.flags.contains(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS) {
        Some(remaining(account.debits_posted, account.credits_posted, account.credits_pending))
    } else {
        None
    }
}

/// Formats balances as the account holder sees them: "posted 75.00  pending 40.00 out". The bank's own assets
/// are counted from the debit side.
pub(crate) fn format_balances(balances: &Balances, currency: ScriptCurrency, asset: bool) -> String {
    let (plus, minus, incoming, outgoing) = if asset {
        (balances.debits_posted, balances.credits_posted, balances.debits_pending, balances.credits_pending)
    } else {
        (balances.credits_posted, balances.debits_posted, balances.credits_pending, balances.debits_pending)
    };
    let pending = match (incoming.is_zero(), outgoing.is_zero()) {
        (true, true) => currency.format_amount(Amount::ZERO),
        (true, false) => format!("{} out", currency.format_amount(outgoing)),
        (false, true) => format!("{} in", currency.format_amount(incoming)),
        (false, false) => {
            format!("{} in, {} out", currency.format_amount(incoming), currency.format_amount(outgoing))
        }
    };
    format!("posted {}  pending {pending}", currency.format_difference(plus, minus))
}

/// Formats a balance line: "Customers:Anna  posted 75.00  pending 0.00  available 75.00".
pub(crate) fn format_balance_line(name: &str, position: &AccountWithReservations) -> String {
    let account = &position.account;
    let currency = ScriptCurrency::from_ledger(account.ledger);
    let mut text = format!("{name}  {}", format_balances(&account.balances(), currency, is_asset(account)));
    if let Some(remaining) = format_available(position) {
        text.push_str("  available ");
        text.push_str(&remaining);
    }
    if !position.limit.is_zero() {
        text.push_str("  limit ");
        text.push_str(&currency.format_amount(position.limit));
    }
    if account.flags.contains(AccountFlags::CLOSED) {
        text.push_str("  closed");
    }
    text
}

/// Formats an account's balances immediately after a transfer: "Anna posted 75.00 pending 40.00 out".
pub(crate) fn format_balance_after_transfer(name: &str, after: &Balances, account: &Account) -> String {
    format!(
        "{name} {}",
        format_balances(after, ScriptCurrency::from_ledger(account.ledger), is_asset(account))
            .replace("  ", " ")
    )
}

/// Formats one of an account's open reservations: "  card-1  40.00 until 2026-03-09".
pub(crate) fn format_reservation_line(
    pending: &OpenPending,
    ledger: LedgerCode,
    names: &ScriptNames,
) -> String {
    let amount = ScriptCurrency::from_ledger(ledger).format_amount(pending.amount);
    let until = if pending.expires_at.is_zero() {
        String::new()
    } else {
        format!(" until {}", time::format_timestamp(pending.expires_at))
    };
    format_list_line(&names.transfer_name(pending.id), &format!("{amount}{until}"))
}

/// Returns whether an account is counted from the debit side.
pub(crate) fn is_asset(account: &Account) -> bool {
    account.flags.contains(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS)
}

/// Formats one line of a statement: "salary  100.00 from Bank:Cash".
pub(crate) fn format_statement_line(transfer: &Transfer, account: &Account, names: &ScriptNames) -> String {
    let amount = ScriptCurrency::from_ledger(transfer.ledger).format_amount(transfer.amount);
    let other = if transfer.debit_account_id == account.id {
        format!("to {}", names.account_name(transfer.credit_account_id))
    } else {
        format!("from {}", names.account_name(transfer.debit_account_id))
    };
    let pending = names.transfer_name(transfer.pending_id);
    let text = if transfer.flags.contains(TransferFlags::PENDING) {
        format!("{amount} {other}, reserved")
    } else if transfer.flags.contains(TransferFlags::POST_PENDING_TRANSFER) {
        format!("{amount} {other}, reserved by {pending}")
    } else if transfer.flags.contains(TransferFlags::VOID_PENDING_TRANSFER) {
        format!("{amount} {other}, reserved by {pending}, voided")
    } else {
        format!("{amount} {other}")
    };
    format_list_line(&names.transfer_name(transfer.id), &text)
}

/// Formats an account's non-zero fields as in `fen exec`, omitting timestamps.
pub(crate) fn format_account_fields(account: &Account) -> String {
    let fields = [
        ("debits_pending", account.debits_pending.get()),
        ("debits_posted", account.debits_posted.get()),
        ("credits_pending", account.credits_pending.get()),
        ("credits_posted", account.credits_posted.get()),
        ("user_data_128", account.user_data_128),
        ("user_data_64", account.user_data_64.into()),
        ("user_data_32", account.user_data_32.into()),
        ("reserved", account.reserved.into()),
        ("ledger", account.ledger.get().into()),
        ("code", account.code.get().into()),
    ];
    let flags = AccountFlags::NAMES.iter().filter(|(_, flag)| account.flags.contains(*flag));
    format!("{}{}", format_non_zero_fields(&fields), format_flag_names(flags.map(|(name, _)| *name)))
}

/// Formats a transfer's non-zero fields as in `fen exec`, omitting timestamps.
pub(crate) fn format_transfer_fields(transfer: &Transfer, names: &ScriptNames) -> String {
    let pending = if transfer.pending_id.is_zero() {
        String::new()
    } else {
        format!(" pending_id={}", names.transfer_name(transfer.pending_id))
    };
    let fields = [
        ("user_data_128", transfer.user_data_128),
        ("user_data_64", transfer.user_data_64.into()),
        ("user_data_32", transfer.user_data_32.into()),
        ("timeout", transfer.timeout.get().into()),
        ("ledger", transfer.ledger.get().into()),
        ("code", transfer.code.get().into()),
    ];
    let flags = TransferFlags::NAMES.iter().filter(|(_, flag)| transfer.flags.contains(*flag));
    format!(
        " debit_account_id={} credit_account_id={} amount={}{pending}{}{}",
        names.account_name(transfer.debit_account_id),
        names.account_name(transfer.credit_account_id),
        transfer.amount,
        format_non_zero_fields(&fields),
        format_flag_names(flags.map(|(name, _)| *name)),
    )
}

fn format_non_zero_fields(fields: &[(&str, u128)]) -> String {
    let non_zero = fields.iter().filter(|(_, value)| *value != 0);
    non_zero.map(|(name, value)| [" ", name, "=", &value.to_string()].concat()).collect()
}

fn format_flag_names<'a>(names: impl Iterator<Item = &'a str>) -> String {
    let names: Vec<_> = names.collect();
    if names.is_empty() { String::new() } else { format!(" flags={}", names.join("|")) }
}
