//! Descriptions of the bank's postings to interest-bearing accounts, and the names of the related control
//! accounts.

use fen_book::deposit::product::DepositRole;
use fen_book::deposit::{ACCRUED_CODE, CHARGES_CODE, INTEREST_CODE, PENALTY_CODE, SWEEP_CODE, TAX_CODE};
use fen_book::loan::bank_days::explicit_value_date;
use fen_book::loan::sale::is_sale_result_account;
use fen_book::microfinance::{
    CROSS_SHARD_GUARANTEE_PAYMENT_CODE, CROSS_SHARD_REFUND_CODE, PROVISION_CODE, TAKINGS_DISBURSEMENT_CODE,
    TAKINGS_REFUND_CODE, TAKINGS_REPAYMENT_CODE, TAKINGS_SHARE_CODE, TAKINGS_WRITE_OFF_CODE,
};
use fen_book::receivables::{
    CLAIM_DUE_PAYMENT_CODE, DISCOUNT_CODE, RECOURSE_CODE, is_discount_income_account,
};
use fen_book::restriction::RULE_REMAINDER_TRANSFER_CODE;
use fen_book::{AccountId, Transfer};

/// The descriptions of the bank's own postings, by transfer code.
const POSTING_DESCRIPTIONS: [(u16, &str); 16] = [
    (INTEREST_CODE, "interest"),
    (TAX_CODE, "tax on interest"),
    (PENALTY_CODE, "penalty for early withdrawal"),
    (ACCRUED_CODE, "interest accrued"),
    (CHARGES_CODE, "account charges"),
    (SWEEP_CODE, "swept"),
    (RULE_REMAINDER_TRANSFER_CODE, "rest under a spending rule"),
    (DISCOUNT_CODE, "earned on a receivable"),
    (TAKINGS_DISBURSEMENT_CODE, "takings loan disbursed"),
    (TAKINGS_SHARE_CODE, "loan repayment from sale"),
    (TAKINGS_REFUND_CODE, "loan repayment refunded"),
    (TAKINGS_REPAYMENT_CODE, "takings loan repayment"),
    (TAKINGS_WRITE_OFF_CODE, "takings loan written off"),
    (PROVISION_CODE, "provision adjusted"),
    (CROSS_SHARD_GUARANTEE_PAYMENT_CODE, "loan guarantee called"),
    (CROSS_SHARD_REFUND_CODE, "loan repayment refunded"),
];

/// Returns the number of a bank account that an import opened through its mapping, or `None` for any other
/// account.
///
/// Such an id contains the ledger number and this number, where a control account's id contains its product
/// and role.
pub fn bank_account(id: AccountId) -> Option<u32> {
    let lower = u64::try_from(id.get() & u128::from(u64::MAX)).ok()?;
    let (ledger, number) = (lower >> 32, u32::try_from(lower & u64::from(u32::MAX)).ok()?);
    let is_bank_account = id.get() >> 64 == u128::from(u64::MAX) && (1..1_000).contains(&ledger);
    (is_bank_account && u16::try_from(number).is_ok()).then_some(number)
}

/// Returns the description of a bank posting to a deposit, or `None` for a client's transfer.
pub(crate) fn deposit_posting(transfer: &Transfer) -> Option<&'static str> {
    let is_bank_posting = transfer.id.get() >> 64 == u128::from(u64::MAX);
    let found = POSTING_DESCRIPTIONS.iter().find(|(code, _)| *code == transfer.code.get() && is_bank_posting);
    found.map(|(_, name)| *name)
}

/// Returns the description of a due payment for a receivable, whose id is in `user_data_128`, or `None` for any
/// other transfer.
pub(crate) fn receivable_posting(transfer: &Transfer) -> Option<&'static str> {
    // Across shards, the payment has an ordinary id and day-end's value date.
    let is_by_day_end =
        transfer.id.get() >> 64 == u128::from(u64::MAX) || explicit_value_date(transfer).is_some();
    match transfer.code.get() {
        CLAIM_DUE_PAYMENT_CODE if is_by_day_end => Some("paid"),
        RECOURSE_CODE if is_by_day_end => Some("paid with recourse"),
        _ => None,
    }
}

/// Returns the role of a deposit product's control account or of the income account for receivables or loan
/// sales. Returns `None` for any other account.
pub fn deposit_role(id: AccountId) -> Option<&'static str> {
    if is_discount_income_account(id) {
        return Some("receivable_income");
    }
    if is_sale_result_account(id) {
        return Some("loan_sale_result");
    }
    let [number, ..] = id.get().to_le_bytes();
    let found = DepositRole::ALL.iter().find(|role| role.number() == number);
    found
        .filter(|_| id.get() >> 64 == u128::from(u64::MAX) && bank_account(id).is_none())
        .map(|role| role.name())
}
