//! Previews a command on a clone of this shard's book. The gateway has authorised it, and has found that it needs no
//! other shard.

use super::{ShardLedger, time};
use fen_api::ErrorCause;
use fen_api::preview::Preview;
use fen_base::error::ServeError;
use fen_book::clearing::is_clearing;
use fen_book::{Command, Timestamp, TransferId};
use fen_json::loan_reply::LoanResponse;

/// Returns the error for a command whose result depends on several shards.
pub fn spans_shards_error(what: &str) -> ServeError {
    ServeError::invalid(
        ErrorCause::SpansShards,
        format!("{what} involves several shards, and cannot be previewed"),
    )
}

impl ShardLedger {
    /// Returns what a command would do if the leader proposed it at this time.
    pub(crate) fn preview_command(
        &self,
        command: &Command<'_>,
        proposed_time_ns: u64,
    ) -> Result<Preview, ServeError> {
        let (number, body) = command.encode();
        if !self.serves_all_customers(number, body).map_err(ServeError::unreadable)?
            || self.must_wait_for_claims(number, body).map_err(ServeError::unreadable)?
        {
            return Err(ServeError::Busy);
        }
        // The shard handles these itself, around the book.
        let is_cross_shard = |id| self.cross_shard_transfers().get(id).is_some() || self.is_payee_leg(id);
        if transfer_ids(command).into_iter().any(is_cross_shard) {
            return Err(spans_shards_error("this payment"));
        }
        let (book, mut slew) = (self.storage.book(), self.clock_slew);
        let now =
            slew.next(book.clock().get(), proposed_time_ns, time::proposal_gap_ns_max(book.behaviour()));
        let preview =
            self.storage.preview(book.clone(), command, Timestamp::new(now), LoanResponse::from_book);
        let mut preview = preview.map_err(ServeError::unreadable)?;
        if preview.accounts.iter().any(|account| is_clearing(account.id)) {
            return Err(spans_shards_error("a payment that this command causes"));
        }
        for account in &mut preview.accounts {
            *account = self.account_view(*account);
        }
        Ok(preview)
    }
}

/// Returns the ids of a command's transfers, and of the reservations that it ends.
fn transfer_ids(command: &Command<'_>) -> Vec<TransferId> {
    if let Command::CreateTransfers(events) | Command::CreateTransfersWithBalances(events) = command {
        events.iter().flat_map(|event| [event.id, event.pending_id]).collect()
    } else if let Command::EndChains(ends) = command {
        ends.iter().map(|end| end.pending_id).collect()
    } else {
        Vec::new()
    }
}
