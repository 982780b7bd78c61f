//! Registers a loan or deposit product with a compare-and-set on its version number in this shard's catalog.
//!
//! The book treats every definition that differs from the current one as a new version, so a delayed command would
//! reinstate an old definition. A conditional command carries the version number that its sender read, and is rejected
//! if the shard has another one. The number is the shard's own: a split, a restore and a standby copy it with the
//! book, and it need not match the cluster directory's count of versions.
//!
//! ```text
//! body: expected version number u32 (0 for an unknown product), 12 zeros, the book's `PutProduct` command
//! ```

use super::ShardLedger;
use crate::kind;
use bytes::Bytes;
use fen_base::entry_batch::PackedCommand;
use fen_base::error::ServeError;
use fen_base::peer_request::CommandOutcome;
use fen_book::agreement::command::AgreementCommand;
use fen_book::loan::command::LoanCommand;
use std::io;

/// Keeps the book's command aligned.
const HEADER_BYTES: usize = 16;

/// The body of a conditional product command.
pub struct ConditionalProduct<'a> {
    /// The version that the condition requires.
    pub expected_version: u32,
    /// The book's command.
    pub command: &'a [u8],
}

impl<'a> ConditionalProduct<'a> {
    /// Encodes the command for a shard's log.
    pub fn encode(&self) -> PackedCommand {
        let mut body = self.expected_version.to_le_bytes().to_vec();
        body.resize(HEADER_BYTES, 0);
        body.extend_from_slice(self.command);
        PackedCommand { kind: kind::CONDITIONAL_PRODUCT, body: Bytes::from(body) }
    }

    /// Returns `None` if the header is truncated. The book's command is not decoded.
    pub(crate) fn decode(body: &'a [u8]) -> Option<Self> {
        let (header, command) = body.split_at_checked(HEADER_BYTES)?;
        Some(Self { expected_version: u32::from_le_bytes(*header.first_chunk::<4>()?), command })
    }
}

/// Returns the kind number of an encoded loan or agreement command.
pub fn loan_or_agreement_kind(command: &[u8]) -> u16 {
    if AgreementCommand::is_agreement_command(command) { kind::AGREEMENTS } else { kind::LOANS }
}

impl ShardLedger {
    /// Returns the current version number of the product that a command registers. It is 0 if the catalog lacks the
    /// product, or if the command registers none.
    pub fn product_version_number(&self, command: &[u8]) -> u32 {
        let book = self.storage.book();
        if AgreementCommand::is_agreement_command(command) {
            let Ok(AgreementCommand::PutProduct(product)) = AgreementCommand::decode(command) else {
                return 0;
            };
            let current = book.deposit_products().into_iter().find(|(_, current)| current.id == product.id);
            return current.map_or(0, |(version, _)| version);
        }
        let Ok(LoanCommand::PutProduct(product)) = LoanCommand::decode(command) else { return 0 };
        book.loans().product_version(product.number()).unwrap_or(0)
    }

    pub(super) fn apply_conditional_product(
        &mut self,
        proposed_time_ns: u64,
        product: &ConditionalProduct<'_>,
    ) -> io::Result<CommandOutcome> {
        let &ConditionalProduct { expected_version, command } = product;
        if self.product_version_number(command) != expected_version {
            return Ok(Err(ServeError::Busy));
        }
        self.apply(proposed_time_ns, loan_or_agreement_kind(command), command)
    }
}
