//! Products in the random commands, to cover their control accounts, which only the bank may post to, and the
//! bank's reserved ids.

use super::random::Scenario;
use fen_book::loan::command::LoanCommand;
use fen_book::loan::product::{Band, Product};
use fen_book::{Command, LedgerCode};

/// The product used in the scenarios.
const PRODUCT: u128 = 7;

/// The generated value that stands for [`BANK_RESERVED_ID`].
pub(crate) const BANK_RESERVED_ID_PLACEHOLDER: u64 = u64::MAX - 1;

/// As an account id, the product's principal control account; as a transfer id, one reserved for the bank.
pub(crate) const BANK_RESERVED_ID: u128 = (u64::MAX as u128) << 64 | PRODUCT << 8;

/// Widens a generated id. The maximum maps to the maximum id, and the value below it to the bank's reserved
/// id.
pub(crate) fn widen_id(generated: u64) -> u128 {
    match generated {
        u64::MAX => u128::MAX,
        BANK_RESERVED_ID_PLACEHOLDER => BANK_RESERVED_ID,
        _ => generated.into(),
    }
}

impl Scenario {
    /// Registers the product's first version, a new version or the same one again, occasionally in another
    /// currency.
    pub(crate) fn put_product(&mut self) {
        let product = Product {
            id: PRODUCT,
            ledger: LedgerCode::new(if self.rng.once_in(8) { 840 } else { 156 }),
            periods: Band { min: None, max: self.rng.choose(&[None, Some(5), Some(6)]) },
            ..Product::default()
        };
        let body = LoanCommand::PutProduct(Box::new(product)).encode();
        self.book_and_model.apply(&Command::Loans(&body));
    }
}
