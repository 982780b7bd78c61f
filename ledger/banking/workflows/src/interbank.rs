//! Recognises the transfers of `fen-interbank`, so that statements can describe them.
//!
//! A bank may use the same codes for its own payments, so the code alone is not enough.

use fen_book::Transfer;
use uuid::{Uuid, Version};

/// The descriptions of payments with other banks, by transfer code.
const INTERBANK_DESCRIPTIONS: [(u16, &str); 6] = [
    (9_730, "payment to another bank"),
    (9_731, "payment from another bank"),
    (9_732, "return to another bank"),
    (9_733, "return from another bank"),
    (9_734, "late debit of a payment to another bank"),
    (9_735, "payment from another bank"),
];
const CARD_DESCRIPTIONS: [(u16, &str); 2] = [(9_702, "card payment"), (9_703, "card refund")];

fn description_by_code(table: &[(u16, &'static str)], transfer: &Transfer) -> Option<&'static str> {
    table.iter().find(|(code, _)| *code == transfer.code.get()).map(|(_, name)| *name)
}

/// Returns the description of a payment with another bank, and its id. A return has the id of the returned payment.
pub fn describe_interbank_payment(transfer: &Transfer) -> Option<(&'static str, Uuid)> {
    let id = Uuid::from_u128(transfer.user_data_128);
    description_by_code(&INTERBANK_DESCRIPTIONS, transfer)
        .filter(|_| id.get_version() == Some(Version::Random))
        .map(|name| (name, id))
}

/// Returns the description of a card payment or refund.
pub fn describe_card_payment(transfer: &Transfer) -> Option<&'static str> {
    let settlement = u128::from(u64::MAX) << 64 | u128::from(transfer.ledger.get()) << 12 | 0x1fc;
    let is_card =
        [transfer.debit_account_id, transfer.credit_account_id].iter().any(|id| id.get() == settlement);
    description_by_code(&CARD_DESCRIPTIONS, transfer).filter(|_| is_card)
}
