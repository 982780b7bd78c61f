//! Connects to the cluster and checks that it responds.

use crate::config::RelayConfig;
use crate::error::RelayError;
use fen_api::{Client, ClientOptions, ClientSecurity, Token};
use std::time::Duration;

/// Timeout for a request to the cluster.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// Shorter timeout for reaching any node at all.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(3_500);

/// Connects to the cluster and returns the verified client and the `source` attribute for its events.
pub(crate) async fn connect(config: &RelayConfig) -> Result<(Client, String), RelayError> {
    let token = match &config.token_file {
        Some(file) => {
            Some(Token::from_file(file).map_err(|error| RelayError::usage(format!("token: {error}")))?)
        }
        None => Token::from_environment().map_err(|error| RelayError::usage(error.to_string()))?,
    };
    let security = config
        .certificates
        .as_deref()
        .map(|dir| ClientSecurity::from_tls_directory(dir, fen_net::SHARED_NODE_DNS_NAME, token.is_some()));
    let security =
        security.transpose().map_err(|error| RelayError::usage(format!("certificates: {error}")))?;
    let options = ClientOptions::new(REQUEST_TIMEOUT, REQUEST_TIMEOUT, security);
    let client = Client::with_token(token, &config.cluster_addresses, options)?
        .with_first_contact_timeout(CONNECT_TIMEOUT);
    let cluster_id = client.status().await?.cluster_id;
    let source = config.event_source.clone().unwrap_or_else(|| format!("urn:fen:cluster:{cluster_id}"));
    Ok((client, source))
}
