//! The way to the cluster, and the first word with it.

use crate::config::RelayConfig;
use crate::error::RelayError;
use fen_api::{Client, ClientOptions, ClientSecurity, Token};
use std::time::Duration;

/// What does not answer within this is told.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// Whether anybody is there at all is known sooner.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(3_500);

/// A client that has been heard, and the source of the cluster's events.
pub(crate) async fn connect(config: &RelayConfig) -> Result<(Client, String), RelayError> {
    let token = match &config.token {
        Some(file) => {
            Some(Token::in_file(file).map_err(|error| RelayError::usage(format!("token: {error}")))?)
        }
        None => Token::from_environment().map_err(RelayError::usage)?,
    };
    let security = config.certificates.as_deref().map(|dir| match &token {
        Some(_) => ClientSecurity::for_token(dir, fen_net::NODES_NAME),
        None => ClientSecurity::in_folder(dir, fen_net::NODES_NAME),
    });
    let security =
        security.transpose().map_err(|error| RelayError::usage(format!("certificates: {error}")))?;
    let options = ClientOptions { patience: REQUEST_TIMEOUT, attempt: REQUEST_TIMEOUT, security };
    let client = Client::bearing(token, &config.cluster, options)?.reaching_somebody_within(CONNECT_TIMEOUT);
    let cluster_id = client.status().await?.cluster_id;
    let source = config.source.clone().unwrap_or_else(|| format!("urn:fen:cluster:{cluster_id}"));
    Ok((client, source))
}
