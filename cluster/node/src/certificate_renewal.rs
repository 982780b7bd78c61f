//! Renews certificates while the node runs. The files are reread, and changes apply to all new connections.
//! Open connections stay up unless the remote certificate is revoked, either by the file named in the
//! configuration or by the list stored in the cluster (`fen cluster revoke --endpoint`).

use crate::router::ShardRouter;
use fen_base::config::Config;
use fen_base::error::NodeError;
use fen_net::{Credentials, NetError, NodeId, PemBundle, certificate_names, node_name};
use std::time::Duration;
use tokio::sync::watch;

/// Interval at which the files are reread.
const CERTIFICATE_POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Polls the files until the node stops.
pub async fn watch_certificate_files(
    mut settings: watch::Receiver<Config>,
    credentials: Option<Credentials>,
    router: ShardRouter,
) {
    let Some(credentials) = credentials else { return };
    warn_if_ca_key_present(&settings.borrow());
    let mut last_warning = String::new();
    loop {
        // Wake immediately if the configuration was reloaded.
        if let Ok(Err(_stopped)) = tokio::time::timeout(CERTIFICATE_POLL_INTERVAL, settings.changed()).await {
            return;
        }
        let config = settings.borrow_and_update().clone();
        let (credentials, directory) = (credentials.clone(), router.directory());
        // Read on a blocking thread, so that a hung disk blocks no other task.
        let reload = tokio::task::spawn_blocking(move || {
            reload_credentials(&config, &credentials, directory.access_control.revocation_lists_pem())
        });
        match reload.await {
            Ok(Ok(is_new)) => {
                if is_new {
                    tracing::info!("certificates reloaded; the changes are now in effect");
                }
                last_warning.clear();
            }
            Ok(Err(error)) => {
                let reason = error.to_string();
                if reason != last_warning {
                    tracing::warn!(%reason, "the changed certificates are unusable; the previous ones remain in effect");
                    last_warning = reason;
                }
            }
            Err(_stopping) => return,
        }
    }
}

/// Reloads the credentials. `revocation_lists` is the revocation list stored in the cluster, applied in addition to
/// the configured file.
fn reload_credentials(
    config: &Config,
    credentials: &Credentials,
    revocation_lists: &str,
) -> Result<bool, NodeError> {
    let pem = config.read_tls_credentials()?;
    let own_name = node_name(NodeId(config.node_id));
    if let Some(pem) = &pem
        && !certificate_names(&pem.certificate_chain).contains(&own_name)
    {
        // Peers would reject the node, at the latest after its next restart.
        return Err(NetError::Rejected(format!(
            "the certificate was not issued for this node's name, {own_name}"
        ))
        .into());
    }
    match pem {
        Some(pem) if revocation_lists.is_empty() => Ok(credentials.renew(pem)?),
        Some(pem) => {
            let revocation_lists = format!("{}\n{revocation_lists}", pem.revocation_lists);
            Ok(credentials.renew(PemBundle { revocation_lists, ..pem })?)
        }
        None => Ok(false),
    }
}

/// Warns if the CA key is on this node. Its holder can issue node and client certificates, so it must not be
/// stored with customer funds.
fn warn_if_ca_key_present(config: &Config) {
    let key = config.security.ca_certificate_path.as_ref().map(|ca_path| ca_path.with_extension("key"));
    if let Some(key) = key.filter(|key| !config.peer_address.ip().is_loopback() && key.exists()) {
        tracing::warn!(key = %key.display(), "the CA private key is stored on this node: move it to a machine that runs no node, and \
             delete it here");
    }
}
