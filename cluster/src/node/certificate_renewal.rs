//! Certificates are renewed while the node runs: their files are read again, and what has changed is taken for all connections that
//! are made from then on. Open ones stay, but for those whose other end is revoked: by the file that the configuration names, or by the list
//! that the cluster was told (`fen cluster revoke --endpoint`).

use crate::config::Config;
use crate::error::NodeError;
use crate::node::router::Router;
use fen_net::{Credentials, NetError, NodeId, Pem, certificate_names, node_name};
use std::time::Duration;
use tokio::sync::watch;

/// Between two looks at the files.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Looks at the files until the node stops.
pub(crate) async fn watch(
    mut settings: watch::Receiver<Config>,
    credentials: Option<Credentials>,
    router: Router,
) {
    let Some(credentials) = credentials else { return };
    warn_if_ca_key_present(&settings.borrow());
    let mut last_warning = String::new();
    loop {
        // At once where the configuration was read again.
        if let Ok(Err(_stopped)) = tokio::time::timeout(POLL_INTERVAL, settings.changed()).await {
            return;
        }
        let config = settings.borrow_and_update().clone();
        let (credentials, directory) = (credentials.clone(), router.directory());
        // A disk that hangs holds nobody else up.
        let reload =
            tokio::task::spawn_blocking(move || renew(&config, &credentials, directory.access.revoked()));
        match reload.await {
            Ok(Ok(is_new)) => {
                if is_new {
                    tracing::info!("certificates were read again: what has changed is in force");
                }
                last_warning.clear();
            }
            Ok(Err(error)) => {
                let reason = error.to_string();
                if reason != last_warning {
                    tracing::warn!(%reason, "changed certificates cannot be used; those of before stay in force");
                    last_warning = reason;
                }
            }
            Err(_stopping) => return,
        }
    }
}

/// `revoked` is what the cluster was told of revoked certificates, beside the file that the configuration names.
fn renew(config: &Config, credentials: &Credentials, revoked: &str) -> Result<bool, NodeError> {
    let pem = config.pem()?;
    let own_name = node_name(NodeId(config.node));
    if let Some(pem) = &pem
        && !certificate_names(&pem.certificate).contains(&own_name)
    {
        // Its peers would turn the node away, at its next start if not before.
        return Err(
            NetError::Rejected(format!("the certificate does not bear this node's name, {own_name}")).into()
        );
    }
    match pem {
        Some(pem) if revoked.is_empty() => Ok(credentials.renew(pem)?),
        Some(pem) => {
            let revoked = format!("{}\n{revoked}", pem.revoked);
            Ok(credentials.renew(Pem { revoked, ..pem })?)
        }
        None => Ok(false),
    }
}

/// Who has the authority's key can name nodes and clients: it has no business where customers' money is.
fn warn_if_ca_key_present(config: &Config) {
    let key = config.security.authority.as_ref().map(|ca_path| ca_path.with_extension("key"));
    if let Some(key) = key.filter(|key| !config.peer_address.ip().is_loopback() && key.exists()) {
        tracing::warn!(key = %key.display(), "the authority's key lies on this node: keep it where no node runs, and delete it here");
    }
}
