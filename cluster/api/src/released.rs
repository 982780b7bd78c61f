//! Aliases that keep the method names of earlier releases for the programs that use them.

#![allow(missing_docs, reason = "compatibility aliases are documented under their current names")]

use crate::problems::Problem;
use crate::{
    BatchingDelay, Client, ClientError, ClientFuture, ClientOptions, ClientSecurity, ClusterStatus, Token,
    wire,
};
use fen_book::TransferId;
use fen_book::payment_files::{InstructionFilter, Instructions};
use std::path::Path;
use std::time::Duration;

#[doc(hidden)]
impl Client {
    pub fn access<'a>(&'a self, command: &'a str) -> ClientFuture<'a, String> {
        self.send_access_command(command)
    }

    pub async fn asked_by(&self, ids: &[TransferId]) -> Result<Vec<Option<String>>, ClientError> {
        self.requested_by(ids).await
    }

    pub async fn lost(&self, from: &str) -> Result<wire::LostReply, ClientError> {
        self.list_lost_records(from).await
    }

    pub async fn standing(&self, which: InstructionFilter) -> Result<Instructions, ClientError> {
        self.standing_instructions(which).await
    }

    pub fn bearing(
        token: Option<Token>,
        addresses: &[String],
        options: ClientOptions,
    ) -> Result<Self, ClientError> {
        Self::with_token(token, addresses, options)
    }

    pub fn giving_reason(self, reason: &str) -> Result<Self, ClientError> {
        self.with_reason(reason)
    }

    pub fn reaching_somebody_within(self, timeout: Duration) -> Self {
        self.with_unreachable_timeout(timeout)
    }

    pub fn telling_age(self, on_stale_response: fn(Duration)) -> Self {
        self.with_stale_callback(on_stale_response)
    }

    pub fn note_backup(&self, at_ms: u64, is_checked: bool) -> ClientFuture<'_, ()> {
        self.report_backup(at_ms, is_checked)
    }

    pub async fn keep_texts(&self, chunk: &wire::TextsPiece) -> Result<wire::TextsNodes, ClientError> {
        self.store_texts(chunk).await
    }

    pub async fn inclusion_of_order(
        &self,
        shard: u32,
        order: u128,
        size: u64,
        with_caller: bool,
    ) -> Result<wire::InclusionReply, ClientError> {
        self.command_inclusion_proof(shard, order, size, with_caller).await
    }
}

#[doc(hidden)]
impl crate::Network {
    #[must_use]
    pub fn in_order(self) -> Self {
        self.with_sequential_commands()
    }
}

#[doc(hidden)]
impl BatchingDelay {
    pub fn sets_out(&mut self, count: usize, expected: usize) {
        self.record_sent(count, expected);
    }
}

#[doc(hidden)]
impl ClusterStatus {
    pub fn troubles(&self) -> Vec<Problem> {
        self.problems()
    }

    pub fn is_well(&self) -> bool {
        self.is_healthy()
    }

    pub fn spare_nodes(&self) -> Option<usize> {
        self.tolerated_node_failures()
    }

    pub fn commits(&self, group: &wire::GroupStatus) -> bool {
        self.can_commit(group)
    }
}

#[doc(hidden)]
impl ClientSecurity {
    pub fn in_folder(directory: &Path, server_name: &str) -> Result<Self, String> {
        Self::from_directory(directory, server_name).map_err(|error| error.to_string())
    }
}
