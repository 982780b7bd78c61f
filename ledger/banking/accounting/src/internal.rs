//! The general ledger's internal accounts, and the codes that identify them and their transfers.
//!
//! As with loan control accounts, the upper half of their ids is all ones. In a cluster every shard holds its
//! own part of each account, so a transfer between a customer and an internal account stays on the customer's
//! shard. The last byte of the lower half matches no control account role and no clearing account.
//!
//! | account | opened by | code |
//! |---|---|---|
//! | position in a foreign currency | the first rate or exchange | [`POSITION_ACCOUNT_CODE`] |
//! | its base-currency equivalent | the first rate or exchange | [`EQUIVALENT_ACCOUNT_CODE`] |
//! | revaluation gains and losses | the first revaluation | [`REVALUATION_ACCOUNT_CODE`] |
//! | the bank's exchange margin | the first rate or exchange | [`MARGIN_ACCOUNT_CODE`] |
//! | retained earnings, unless the bank already has an account for them | the first year-end close | from the chart |
//! | the offset of a closed control account | the year-end close | [`YEAR_END_CLOSING_CODE`] |
//!
//! Codes from 9,000 up to these belong to control accounts, which only the book itself posts to: loan control
//! accounts by role, and deposit control accounts from 9,050.

use fen_book::home::{Home, home};
use fen_book::loan::codes::CONTROL_CODE;
use fen_book::voucher::{general_ledger_account_id as id, purpose};
use fen_book::{Account, AccountId, Code, LedgerCode, Transfer, TransferId};
use fen_terms::Currency;
use sha2::{Digest, Sha256};

pub use fen_book::voucher::{EQUIVALENT_ACCOUNT_CODE, MARGIN_ACCOUNT_CODE, POSITION_ACCOUNT_CODE};

/// The code of the accounts that offset loan income and expense in a year-end close, and of closing
/// transfers.
pub const YEAR_END_CLOSING_CODE: u16 = fen_book::voucher::YEAR_END_CLOSING_CODE;
/// The code of revaluation transfers.
pub const REVALUATION_TRANSFER_CODE: u16 = fen_book::voucher::REVALUATION_TRANSFER_CODE;
/// The code of currency exchange transfers.
pub const EXCHANGE_TRANSFER_CODE: u16 = fen_book::transfer::EXCHANGE_CODE;
/// The code of the accounts for revaluation gains and losses.
pub const REVALUATION_ACCOUNT_CODE: u16 = 9_912;

const LOW_64_BITS_MASK: u128 = 0xffff_ffff_ffff_ffff;
const INTERNAL_ID_MARKER: u128 = fen_book::voucher::GENERAL_LEDGER_ID_MARKER;

fn build_account(id: AccountId, ledger: u32, code: u16) -> Account {
    Account { id, ledger: LedgerCode::new(ledger), code: Code::new(code), ..Account::default() }
}

/// Returns the position account of a foreign currency. It has a credit balance if the bank holds more of the
/// currency than it owes.
pub fn position_account(foreign: u32) -> Account {
    fen_book::exchange::position_account(foreign.into())
}

/// Returns the account for the cost of a position in the base currency.
pub fn fx_equivalent_account(foreign: u32, base_currency: Currency) -> Account {
    fen_book::exchange::equivalent_account(foreign.into(), base_currency.number().into())
}

/// Returns the account for revaluation gains and losses.
pub fn revaluation_account(base_currency: Currency) -> Account {
    build_account(
        id(purpose::FX_REVALUATION_ACCOUNT, base_currency.number().into()),
        base_currency.number(),
        REVALUATION_ACCOUNT_CODE,
    )
}

/// Returns the account for the bank's exchange margin.
pub fn fx_margin_account(base_currency: Currency) -> Account {
    fen_book::exchange::margin_account(base_currency.number().into())
}

/// Returns the retained earnings account for a bank that has none of its own.
pub fn default_retained_earnings_account(base_currency: Currency, code: u16) -> Account {
    build_account(
        id(purpose::RETAINED_EARNINGS_ACCOUNT, base_currency.number().into()),
        base_currency.number(),
        code,
    )
}

/// Returns whether this is a loan or deposit control account, which only the book itself posts to.
pub fn is_control(account: &Account) -> bool {
    account.id.get() >> 64 == LOW_64_BITS_MASK
        && (CONTROL_CODE..YEAR_END_CLOSING_CODE).contains(&account.code.get())
}

/// Returns the account that offsets a control account in a year-end close.
pub fn closing_account(control: &Account) -> Account {
    let bits = hash_id_parts(&[b"closing account", &control.id.get().to_le_bytes()]) >> 76;
    let account = build_account(
        id(purpose::YEAR_END_CLOSING_ACCOUNT, bits),
        control.ledger.get(),
        YEAR_END_CLOSING_CODE,
    );
    Account { user_data_128: control.id.get(), user_data_64: u64::from(control.code.get()), ..account }
}

/// Returns the id and code of the control account that a closing account offsets.
pub fn control_account_offset_by(account: &Account) -> Option<(AccountId, u16)> {
    let is_closing_id = account.id.get() >> 64 == LOW_64_BITS_MASK
        && account.id.get() & 0xfff == purpose::YEAR_END_CLOSING_ACCOUNT << 8 | INTERNAL_ID_MARKER;
    let code = u16::try_from(account.user_data_64).ok()?;
    (is_closing_id && account.code.get() == YEAR_END_CLOSING_CODE)
        .then(|| (AccountId::new(account.user_data_128), code))
}

/// The kind of an internal general ledger account.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AccountKind {
    /// The position in a foreign currency.
    CurrencyPosition,
    /// The cost of a position in the base currency.
    BaseCurrencyEquivalent,
    /// Revaluation gains and losses.
    Revaluation,
    /// The bank's exchange margin.
    ExchangeMargin,
    /// Retained earnings.
    RetainedEarnings,
    /// The offset of a control account in a year-end close.
    YearEndClosingOffset,
}

impl AccountKind {
    /// Returns the name, which is also the key of its translation. The account's currency, if any, follows it.
    pub const fn name(self) -> &'static str {
        match self {
            Self::CurrencyPosition => "position in",
            Self::BaseCurrencyEquivalent => "cost of the position in",
            Self::Revaluation => "revaluation gains and losses",
            Self::ExchangeMargin => "exchange margin",
            Self::RetainedEarnings => "retained earnings",
            Self::YearEndClosingOffset => "year-end closing account",
        }
    }
}

/// Returns the kind of an internal general ledger account, with the foreign currency's number for a position or
/// its cost. Returns `None` for any other account.
pub fn classify_account(id: AccountId) -> Option<(AccountKind, Option<u32>)> {
    let lower = id.get() & LOW_64_BITS_MASK;
    if id.get() >> 64 != LOW_64_BITS_MASK || lower & 0xff != INTERNAL_ID_MARKER {
        return None;
    }
    let currency = u32::try_from(lower >> 12).ok();
    match lower >> 8 & 0xf {
        purpose::FX_POSITION_ACCOUNT => Some((AccountKind::CurrencyPosition, currency)),
        purpose::FX_EQUIVALENT_ACCOUNT => Some((AccountKind::BaseCurrencyEquivalent, currency)),
        purpose::FX_REVALUATION_ACCOUNT => Some((AccountKind::Revaluation, None)),
        purpose::FX_MARGIN_ACCOUNT => Some((AccountKind::ExchangeMargin, None)),
        purpose::RETAINED_EARNINGS_ACCOUNT => Some((AccountKind::RetainedEarnings, None)),
        purpose::YEAR_END_CLOSING_ACCOUNT => Some((AccountKind::YearEndClosingOffset, None)),
        _ => None,
    }
}

fn hash_id_parts(parts: &[&[u8]]) -> u128 {
    let mut hasher = Sha256::new();
    hasher.update(b"fen general ledger 1");
    for part in parts {
        hasher.update(u64::try_from(part.len()).unwrap_or(u64::MAX).to_le_bytes());
        hasher.update(part);
    }
    let digest: [u8; 32] = hasher.finalize().into();
    let mut first = [0; 16];
    first.copy_from_slice(&digest[..16]);
    u128::from_le_bytes(first)
}

/// Derives a deterministic transfer id from the transfer's purpose. The id is never in the bank's reserved
/// range.
pub fn transfer_id(parts: &[&[u8]]) -> TransferId {
    TransferId::new(hash_id_parts(parts) >> 1)
}

/// Derives a deterministic id for a transfer between two internal accounts. The id routes it to the shard of
/// a customer's account, so that it can be linked with a transfer of that account.
pub fn colocated_transfer_id(customer: AccountId, parts: &[&[u8]]) -> TransferId {
    let upper = hash_id_parts(parts) >> 65;
    let id = customer.get();
    let customer = if id >> 64 == 0 { id & LOW_64_BITS_MASK } else { id >> 64 };
    // Such a transfer is routed like the customer whose number is the XOR of the two halves of its id: see
    // `fen_book::home::slot_route`.
    TransferId::new(upper << 64 | (upper ^ customer))
}

/// Returns the customer's account of a leg, if it has one.
pub(crate) fn customer_account(leg: &Transfer) -> Option<AccountId> {
    [leg.debit_account_id, leg.credit_account_id].into_iter().find(|id| home(*id) != Home::Everywhere)
}

/// Returns an account id that hashes to the slot of a leg. The account need not exist.
pub fn account_in_slot_of(leg: &Transfer) -> AccountId {
    let id = leg.id.get();
    customer_account(leg).unwrap_or(AccountId::new((id >> 64) ^ (id & LOW_64_BITS_MASK)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::ProductNumber;
    use fen_book::clearing;
    use fen_book::home::slot_route;
    use fen_book::loan::control::{Role, control_account};
    use std::collections::BTreeSet;

    #[test]
    fn internal_account_ids_are_distinct() {
        let base_currency = Currency::from_code("CNY").unwrap();
        let control = build_account(control_account(ProductNumber(7), Role::InterestIncome), 156, 9_004);
        let closing = closing_account(&control);
        let all = [
            position_account(840),
            fx_equivalent_account(840, base_currency),
            revaluation_account(base_currency),
            fx_margin_account(base_currency),
            default_retained_earnings_account(base_currency, 1),
            closing,
        ];
        let ids: BTreeSet<u128> = all.iter().map(|account| account.id.get()).collect();
        assert_eq!(ids.len(), all.len());
        for account in &all {
            assert!(!clearing::is_clearing(account.id));
            assert!(account.id.get() & 0xff > 0x80, "the last byte must not be a control account role");
        }
        assert_eq!(
            all.map(|account| control_account_offset_by(&account).is_some()),
            [false, false, false, false, false, true]
        );
        assert_eq!(control_account_offset_by(&closing), Some((control.id, 9_004)));
        assert!(is_control(&control) && !is_control(&closing) && !is_control(&position_account(840)));
        assert_eq!(
            position_account(840).id.get(),
            LOW_64_BITS_MASK << 64 | 0x0034_81fe,
            "ids must never change"
        );
        let kinds = all.map(|account| classify_account(account.id).unwrap());
        assert_eq!(
            kinds[..2],
            [(AccountKind::CurrencyPosition, Some(840)), (AccountKind::BaseCurrencyEquivalent, Some(840))]
        );
        let names = kinds.map(|(kind, _)| kind.name());
        assert_eq!(names[2..5], ["revaluation gains and losses", "exchange margin", "retained earnings"]);
        assert_eq!(classify_account(control.id), None);
    }

    #[test]
    fn internal_transfer_is_routed_to_the_customers_shard() {
        for customer in [1001_u128, 77 << 64 | 5] {
            let transfer = |debit, credit, id| Transfer {
                id,
                debit_account_id: debit,
                credit_account_id: credit,
                ..Transfer::default()
            };
            let (customer, base_currency) = (AccountId::new(customer), Currency::from_code("CNY").unwrap());
            let id = colocated_transfer_id(customer, &[b"leg"]);
            let internal = transfer(
                fx_equivalent_account(840, base_currency).id,
                fx_margin_account(base_currency).id,
                id,
            );
            let customer_transfer =
                transfer(customer, fx_margin_account(base_currency).id, TransferId::new(1));
            assert_eq!(slot_route(&internal), slot_route(&customer_transfer));
        }
    }
}
