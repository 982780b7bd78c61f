//! Events specified field by field, for the scripts that test the rules in checking order. Fields have the
//! same names as in `fen exec`, and amounts are in minor units.

use crate::names::ScriptNames;
use crate::time;
use fen_book::{
    Account, AccountFlags, AccountOpening, Amount, Code, LedgerCode, TimeoutSeconds, Timestamp, Transfer,
    TransferFlags,
};

/// Resolves symbolic timestamps such as `now`.
pub(crate) struct TimestampResolver<'a> {
    /// The ledger's clock before the event.
    pub(crate) now: Timestamp,
    /// Looks up a record's timestamp by name.
    pub(crate) timestamp_by_name: &'a dyn Fn(&str) -> Option<Timestamp>,
}

/// Sets one field of an account opening, either on the account or on the opening itself.
pub(crate) fn set_account_opening_field(
    opening: &mut AccountOpening,
    field: &str,
    value: &str,
    names: &mut ScriptNames,
    context: &TimestampResolver<'_>,
) -> Result<(), String> {
    match field {
        "limit" => opening.limit = Amount::new(parse_number_or_max(value)?),
        "opening_debit" => opening.opening_debit = Amount::new(parse_number_or_max(value)?),
        "opening_credit" => opening.opening_credit = Amount::new(parse_number_or_max(value)?),
        "contra_account_id" => opening.contra_account_id = names.account_id(value),
        "transfer_id" => opening.transfer_id = names.transfer_id(value),
        "opening_reserved" => opening.reserved[0] = parse_number(value)?,
        _ => set_account_field(&mut opening.account, field, value, names, context)?,
    }
    Ok(())
}

/// Sets one field of an account.
fn set_account_field(
    account: &mut Account,
    field: &str,
    value: &str,
    names: &mut ScriptNames,
    context: &TimestampResolver<'_>,
) -> Result<(), String> {
    match field {
        "id" => account.id = names.account_id(value),
        "debits_pending" => account.debits_pending = Amount::new(parse_number_or_max(value)?),
        "debits_posted" => account.debits_posted = Amount::new(parse_number_or_max(value)?),
        "credits_pending" => account.credits_pending = Amount::new(parse_number_or_max(value)?),
        "credits_posted" => account.credits_posted = Amount::new(parse_number_or_max(value)?),
        "user_data_128" => account.user_data_128 = parse_number(value)?,
        "user_data_64" => account.user_data_64 = parse_number(value)?,
        "user_data_32" => account.user_data_32 = parse_number(value)?,
        "reserved" => account.reserved = parse_number(value)?,
        "ledger" => account.ledger = LedgerCode::new(parse_number(value)?),
        "code" => account.code = Code::new(parse_number(value)?),
        "flags" => {
            let named = |name: &str| AccountFlags::NAMES.iter().find(|(flag, _)| *flag == name);
            let bits = parse_flags(value, |name| named(name).map(|(_, flag)| flag.bits()))?;
            account.flags = AccountFlags::from_bits(bits);
        }
        "timestamp" => account.timestamp = parse_timestamp_expression(value, context)?,
        _ => return Err(format!("an account has no field `{field}`")),
    }
    Ok(())
}

/// Sets one field of a transfer.
pub(crate) fn set_transfer_field(
    transfer: &mut Transfer,
    field: &str,
    value: &str,
    names: &mut ScriptNames,
    context: &TimestampResolver<'_>,
) -> Result<(), String> {
    match field {
        "id" => transfer.id = names.transfer_id(value),
        "debit_account_id" => transfer.debit_account_id = names.account_id(value),
        "credit_account_id" => transfer.credit_account_id = names.account_id(value),
        "amount" => transfer.amount = Amount::new(parse_number_or_max(value)?),
        "pending_id" => transfer.pending_id = names.transfer_id(value),
        "user_data_128" => transfer.user_data_128 = parse_number(value)?,
        "user_data_64" => transfer.user_data_64 = parse_number(value)?,
        "user_data_32" => transfer.user_data_32 = parse_number(value)?,
        "timeout" => transfer.timeout = TimeoutSeconds::new(parse_number(value)?),
        "ledger" => transfer.ledger = LedgerCode::new(parse_number(value)?),
        "code" => transfer.code = Code::new(parse_number(value)?),
        "flags" => {
            let named = |name: &str| TransferFlags::NAMES.iter().find(|(flag, _)| *flag == name);
            let bits = parse_flags(value, |name| named(name).map(|(_, flag)| flag.bits()))?;
            transfer.flags = TransferFlags::from_bits(bits);
        }
        "timestamp" => transfer.timestamp = parse_timestamp_expression(value, context)?,
        _ => return Err(format!("a transfer has no field `{field}`")),
    }
    Ok(())
}

fn parse_number<T: std::str::FromStr>(text: &str) -> Result<T, String> {
    text.parse().map_err(|_| format!("`{text}` is not a number in range"))
}

fn parse_number_or_max(text: &str) -> Result<u128, String> {
    if text == "max" { Ok(u128::MAX) } else { parse_number(text) }
}

/// Parses flags such as "pending|linked" or "none". Unnamed bits are written as in "pending|bit15".
fn parse_flags(text: &str, bits_of: impl Fn(&str) -> Option<u16>) -> Result<u16, String> {
    let mut bits = 0;
    for name in text.split('|').filter(|name| *name != "none") {
        let unnamed = || name.strip_prefix("bit")?.parse().ok().and_then(|bit| 1_u16.checked_shl(bit));
        bits |= bits_of(name).or_else(unnamed).ok_or_else(|| format!("unknown flag `{name}`"))?;
    }
    Ok(bits)
}

/// Parses a timestamp: "0", "now", "now-5", "now+1", a record's name with an optional offset, a day, or a
/// plain number.
fn parse_timestamp_expression(text: &str, context: &TimestampResolver<'_>) -> Result<Timestamp, String> {
    if let Ok(number) = text.parse() {
        return Ok(Timestamp::new(number));
    }
    if let Ok(parsed) = time::parse_timestamp(text) {
        return Ok(parsed);
    }
    let resolve =
        |name: &str| if name == "now" { Some(context.now) } else { (context.timestamp_by_name)(name) };
    let unknown = || format!("`{text}` is not a valid time: expected a day or the name of a record");
    if let Some(base) = resolve(text) {
        return Ok(base);
    }
    let split = text.rfind(['+', '-']).ok_or_else(unknown)?;
    let (name, shift) = text.split_at(split);
    let shift: i64 = parse_number(shift)?;
    let base = resolve(name).ok_or_else(unknown)?;
    Ok(Timestamp::new(base.get().checked_add_signed(shift).ok_or_else(unknown)?))
}
