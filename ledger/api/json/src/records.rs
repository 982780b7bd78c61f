//! Parsers for the records in commands: accounts, transfers, limit changes, and the posting or voiding of
//! pending chains.

use crate::fields::read_fields;
use crate::{
    FieldError, FieldPath, Json, expect_list, parse_integer, parse_minor_units, parse_string, require_field,
};
use fen_book::{
    Account, AccountFlags, AccountOpening, Amount, ChainEnd, LimitChange, Transfer, TransferFlags,
};
use fen_ledger::amounts::omitted_amount;

/// An event of `create_accounts`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CreateAccountEvent {
    /// An account without a limit or an opening balance.
    Plain(Account),
    /// An account with a limit, an opening balance, or both.
    WithLimitOrBalance(AccountOpening),
}

impl CreateAccountEvent {
    /// Converts the event to an opening, for a batch in which other events have a limit or an opening
    /// balance.
    pub fn into_opening(self) -> AccountOpening {
        match self {
            Self::Plain(account) => AccountOpening { account, ..AccountOpening::default() },
            Self::WithLimitOrBalance(opening) => opening,
        }
    }
}

/// Parses an event of `create_accounts`.
pub fn parse_account_event(json: &Json, path: &FieldPath) -> Result<CreateAccountEvent, FieldError> {
    let (mut opening, mut is_plain) = (AccountOpening::default(), true);
    read_fields!(json, path, {
        "id" => opening.account.id,
        "debits_pending" => opening.account.debits_pending,
        "debits_posted" => opening.account.debits_posted,
        "credits_pending" => opening.account.credits_pending,
        "credits_posted" => opening.account.credits_posted,
        "user_data_128" => opening.account.user_data_128,
        "user_data_64" => opening.account.user_data_64,
        "user_data_32" => opening.account.user_data_32,
        "ledger" => opening.account.ledger,
        "code" => opening.account.code,
        "flags" => opening.account.flags by |json, at| {
            parse_flags(json, at, AccountFlags::NONE, &AccountFlags::NAMES, AccountFlags::with)?
        },
        "timestamp" => opening.account.timestamp,
        "limit" => opening.limit by |json, at| {
            is_plain = false;
            Amount::new(parse_integer(json, at)?)
        },
        "opening_balance" => opening by |json, at| {
            is_plain = false;
            parse_opening_balance(json, at, opening)?
        },
    });
    Ok(if is_plain {
        CreateAccountEvent::Plain(opening.account)
    } else {
        CreateAccountEvent::WithLimitOrBalance(opening)
    })
}

fn parse_opening_balance(
    json: &Json,
    path: &FieldPath,
    mut opening: AccountOpening,
) -> Result<AccountOpening, FieldError> {
    let (mut side, mut amount) = (None, None);
    read_fields!(json, path, {
        "side" => side by |json, at| Some(parse_string(json, at)?),
        "amount" => amount by |json, at| Some(Amount::new(parse_integer(json, at)?)),
        "contra_account_id" => opening.contra_account_id,
        "transfer_id" => opening.transfer_id,
    });
    let balance = match require_field(side, path, "side")? {
        "debit" => &mut opening.opening_debit,
        "credit" => &mut opening.opening_credit,
        _ => return Err(path.field("side").field_error("must be debit or credit")),
    };
    *balance = require_field(amount, path, "amount")?;
    Ok(opening)
}

/// Parses an event of `create_transfers`.
pub fn parse_transfer(json: &Json, path: &FieldPath) -> Result<Transfer, FieldError> {
    let (mut transfer, mut amount) = (Transfer::default(), None);
    read_fields!(json, path, {
        "id" => transfer.id,
        "debit_account_id" => transfer.debit_account_id,
        "credit_account_id" => transfer.credit_account_id,
        "amount" => amount by |json, at| Some(Amount::new(parse_minor_units(json, at)?)),
        "pending_id" => transfer.pending_id,
        "user_data_128" => transfer.user_data_128,
        "user_data_64" => transfer.user_data_64,
        "user_data_32" => transfer.user_data_32,
        "timeout" => transfer.timeout,
        "ledger" => transfer.ledger,
        "code" => transfer.code,
        "flags" => transfer.flags by |json, at| {
            parse_flags(json, at, TransferFlags::NONE, &TransferFlags::NAMES, TransferFlags::with)?
        },
        "timestamp" => transfer.timestamp,
    });
    transfer.amount = require_field(amount.or_else(|| omitted_amount(transfer.flags)), path, "amount")?;
    Ok(transfer)
}

/// Parses an event of `set_limits`.
pub fn parse_limit_change(json: &Json, path: &FieldPath) -> Result<LimitChange, FieldError> {
    let (mut change, mut limit) = (LimitChange::default(), None);
    read_fields!(json, path, {
        "account_id" => change.account_id,
        "limit" => limit by |json, at| Some(Amount::new(parse_integer(json, at)?)),
    });
    change.limit = require_field(limit, path, "limit")?;
    Ok(change)
}

/// Parses an event of `post_pending_chains` or `void_pending_chains`.
pub fn parse_chain_resolution(
    json: &Json,
    path: &FieldPath,
    flags: TransferFlags,
) -> Result<ChainEnd, FieldError> {
    let mut end = ChainEnd { flags, ..ChainEnd::default() };
    read_fields!(json, path, { "id" => end.id, "pending_id" => end.pending_id, });
    Ok(end)
}

/// Parses a list of flag names into a bit set. Duplicate names are allowed.
fn parse_flags<F: Copy>(
    json: &Json,
    path: &FieldPath,
    none: F,
    names: &[(&'static str, F)],
    with: impl Fn(F, F) -> F,
) -> Result<F, FieldError> {
    let mut bits = none;
    for (index, value) in expect_list(json, path)?.iter().enumerate() {
        let at = path.element(index);
        let name = parse_string(value, &at)?;
        let Some((_, flag)) = names.iter().find(|(known, _)| *known == name) else {
            let known: Vec<&str> = names.iter().map(|(known, _)| *known).collect();
            return Err(
                at.field_error(format!("is not a valid flag here; expected one of {}", known.join(", ")))
            );
        };
        bits = with(bits, *flag);
    }
    Ok(bits)
}
