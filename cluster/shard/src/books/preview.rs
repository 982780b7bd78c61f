//! Previews a command, or this shard's steps of its transactions, on a copy of this shard's ledger. The gateway has
//! authorised it.
//!
//! A shard keeps nothing between two previews, so a request has all steps so far. Its first line is the command as in
//! [`fen_api::preview`], and each further one a log entry with steps, in base 64. The first line of the response has the
//! effects, and the second the response to the last steps.

use super::ShardLedger;
use crate::cross_shard_transfer::table::CrossShardTable;
use bytes::Bytes;
use data_encoding::BASE64;
use fen_api::ErrorCause;
use fen_api::preview::{Preview, decode_request, decode_response, encode_request, encode_response};
use fen_base::error::{ServeError, malformed_response};
use fen_base::peer_request::ShardQuery;
use fen_book::clearing::{Step, step_id};
use fen_book::{Command, Reply, TransferId};
use fen_json::loan_reply::LoanResponse;
use fen_ledger::Body;

/// Returns the query that previews these steps of a command's transactions or, if there are none, the whole command.
pub fn preview_query(command: &Body, steps: &[Bytes]) -> ShardQuery {
    let lines = [encode_request(command)].into_iter().chain(steps.iter().map(|body| BASE64.encode(body)));
    ShardQuery::Preview(lines.collect::<Vec<_>>().join("\n"))
}

/// Decodes the response to [`preview_query`]. Steps have no reply, like [`Body::Pulse`].
pub fn decode_preview(command: &Body, response: &[u8]) -> Result<(Preview, Bytes), ServeError> {
    let decode = || {
        let (effects, views) = str::from_utf8(response).ok()?.split_once('\n')?;
        Some((decode_response(command, effects)?, Bytes::copy_from_slice(views.as_bytes())))
    };
    decode().ok_or_else(malformed_response)
}

/// Returns the error for a command whose result depends on several shards.
pub fn spans_shards_error(what: &str) -> ServeError {
    ServeError::invalid(
        ErrorCause::SpansShards,
        format!("{what} involves several shards, and cannot be previewed"),
    )
}

impl ShardLedger {
    /// Responds to a [`preview_query`] as if the leader proposed its command or steps at this time.
    pub(crate) fn preview_command(&self, request: &str, now_ns: u64) -> Result<Bytes, ServeError> {
        let mut lines = request.lines();
        let command = lines.next().and_then(decode_request);
        let steps: Option<Vec<_>> = lines.map(|line| BASE64.decode(line.as_bytes()).ok()).collect();
        let (command, steps) =
            command.zip(steps).ok_or_else(|| ServeError::invalid_input("malformed preview request"))?;
        let command = &command.command();
        let (number, body) = command.encode();
        if steps.is_empty()
            && (!self.serves_all_customers(number, body).map_err(ServeError::unreadable)?
                || self.must_wait_for_claims(number, body).map_err(ServeError::unreadable)?)
        {
            return Err(ServeError::Busy);
        }
        // The copy lacks the table of these, and no courier would deliver their steps.
        let is_open = |id| self.cross_shard_transfers().get(id).is_some();
        let is_cross_shard = |id| is_open(id) || is_open(step_id(id, Step::Hold)) || self.is_payee_leg(id);
        if transfer_ids(command).into_iter().any(is_cross_shard) {
            return Err(spans_shards_error("this reservation"));
        }
        let response = self.storage.with_copy(|storage| {
            let copy = Self {
                claims: self.claims.clone(),
                slot_ownership: self.slot_ownership.clone(),
                clock_slew: self.clock_slew,
                ..Self::new(self.shard_number, storage, CrossShardTable::default(), None)
            };
            copy.into_preview(command, &steps, now_ns).map_err(ServeError::unreadable)?
        });
        response.map_err(ServeError::unreadable)?
    }

    fn into_preview(
        mut self,
        command: &Command<'_>,
        steps: &[Vec<u8>],
        now_ns: u64,
    ) -> std::io::Result<Result<Bytes, ServeError>> {
        // The reservations that time has ended are no effect of the command.
        self.timestamp_and_apply(now_ns, &Command::Pulse)?;
        let (start, mut views) = (self.storage.book().preview_start(), Ok(Bytes::new()));
        let reply = if steps.is_empty() { self.timestamp_and_apply(now_ns, command)? } else { Reply::Done };
        for body in steps {
            views = self.apply_transaction_steps(now_ns, body, &fen_book::CrossShardFacts::default())?;
        }
        self.timestamp_and_apply(now_ns, &Command::Pulse)?;
        let mut preview = self.storage.book().effects_since(start, command, LoanResponse::from_book);
        for account in &mut preview.accounts {
            *account = self.account_view(*account);
        }
        let effects = encode_response(&Preview { reply, ..preview });
        Ok(views.map(|views| [effects.as_bytes(), b"\n", &views].concat().into()))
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
