//! Serves reads from a consistent cut; see `gateway/snapshot_read.rs`.

use super::{ShardReader, encode_protobuf};
use crate::ShardMachine;
use crate::books::cut::ConsistentReadContent;
use bytes::Bytes;
use fen_base::error::ServeError;
use fen_base::peer_request::cut::{CutRequest, InFlightTransfers, ShardStateAtCut};
use std::io;
use std::time::Duration;
use tokio::sync::oneshot;

/// How long a read waits for the first log entry after its cut.
const CUT_LOG_ENTRY_TIMEOUT: Duration = Duration::from_mins(1);

impl ShardReader<'_> {
    /// Waits until the replica has applied exactly the entries of a cut, and reads its state then. Returns `Busy` if it
    /// then serves other slots than the gateway expects.
    pub(super) async fn read_at_consistent_cut(
        &self,
        request: CutRequest,
        content: ConsistentReadContent,
    ) -> Result<Bytes, ServeError> {
        if request.log_time == CutRequest::CURRENT_STATE {
            let part =
                self.read_state(move |machine| machine.books().state_at_cut(&request, content)).await?;
            return part.as_ref().map(encode_protobuf).ok_or(ServeError::Busy);
        }
        // The cut must include every write that was acknowledged before the request.
        self.read_state(|_machine| ()).await?;
        let (log_time, (sender, receiver)) = (request.log_time, oneshot::channel());
        let read = Box::new(move |machine: &ShardMachine| {
            // Skip the scan if the caller has gone.
            if !sender.is_closed() {
                drop(sender.send(machine.books().state_at_cut(&request, content)));
            }
        });
        self.proposer.group().read_local(move |machine| machine.read_at_log_time(log_time, read)).await?;
        let Ok(Ok(part)) = tokio::time::timeout(CUT_LOG_ENTRY_TIMEOUT, receiver).await else {
            return Ok(encode_protobuf(&ShardStateAtCut { is_missed: true, ..ShardStateAtCut::default() }));
        };
        part.as_ref().map(encode_protobuf).ok_or(ServeError::Busy)
    }

    /// Returns the payees' side of other shards' transfers as of a cut.
    pub(super) async fn read_payee_sides_at_cut(
        &self,
        request: InFlightTransfers,
    ) -> Result<Bytes, ServeError> {
        let InFlightTransfers { clock, transfers } = request;
        let sides = self.read_state(move |machine| {
            let sides = transfers.iter().map(|transfer| machine.books().with_payee_amounts(transfer, clock));
            sides.collect::<io::Result<Vec<_>>>()
        });
        let transfers = sides.await?.map_err(ServeError::unreadable)?;
        Ok(encode_protobuf(&InFlightTransfers { clock, transfers }))
    }
}
