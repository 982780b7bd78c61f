//! Constructors for the clients of a node's gRPC services.

use crate::MESSAGE_BYTES_MAX;
use crate::token::AuthChannel;
use crate::wire::cluster_client::ClusterClient;
use crate::wire::history_client::HistoryClient;
use crate::wire::ledger_client::LedgerClient;

pub(crate) fn new_ledger_client(channel: AuthChannel) -> LedgerClient<AuthChannel> {
    LedgerClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX)
}

pub(crate) fn new_history_client(channel: AuthChannel) -> HistoryClient<AuthChannel> {
    HistoryClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX)
}

pub(crate) fn new_cluster_client(channel: AuthChannel) -> ClusterClient<AuthChannel> {
    ClusterClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX)
}
