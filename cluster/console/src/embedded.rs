//! The console for an embedded ledger: a single user with all permissions, and no nodes.

use crate::host::{AuthenticationError, Credential, Host, User};
use axum::http::Extensions;
use fen_api::node_reports::ClusterReport;
use fen_connection::Connection;
use fen_customers::CustomerFile;
use futures_util::future::BoxFuture;
use std::path::PathBuf;
use std::sync::Arc;

/// The console host for an embedded ledger. See the module documentation.
pub struct EmbeddedHost {
    ledger_connection: Arc<dyn Connection>,
    allows_anonymous_access: bool,
    payment_files_directory: Option<PathBuf>,
    customer_file: Option<Arc<dyn CustomerFile>>,
}

impl EmbeddedHost {
    /// Creates a host that requires a one-time login link, because other users of the machine can also reach
    /// its loopback address.
    pub fn new(ledger_connection: Arc<dyn Connection>) -> Self {
        Self {
            ledger_connection,
            allows_anonymous_access: false,
            payment_files_directory: None,
            customer_file: None,
        }
    }

    /// Creates a host that needs no login. For tests and examples.
    pub fn without_login(ledger_connection: Arc<dyn Connection>) -> Self {
        Self { allows_anonymous_access: true, ..Self::new(ledger_connection) }
    }

    /// Sets the directory for payment files.
    #[must_use]
    pub fn with_files_directory(self, dir: impl Into<PathBuf>) -> Self {
        Self { payment_files_directory: Some(dir.into()), ..self }
    }

    /// Sets the source of customer names.
    #[must_use]
    pub fn with_customer_file(self, customers: Arc<dyn CustomerFile>) -> Self {
        Self { customer_file: Some(customers), ..self }
    }
}

impl Host for EmbeddedHost {
    fn authenticate(
        &self,
        _connection: &Extensions,
        proof: Credential<'_>,
    ) -> Result<User, AuthenticationError> {
        let principal = match proof {
            Credential::LoginLink { principal, .. } => principal,
            Credential::ClientCertificateOrNone if self.allows_anonymous_access => "",
            Credential::ClientCertificateOrNone => return Err(AuthenticationError::LoginLinkRequired),
            Credential::Token(_) => return Err(AuthenticationError::TokensUnsupported),
        };
        let (ledger_connection, customer_file) = (self.ledger_connection.clone(), self.customer_file.clone());
        Ok(User {
            principal: principal.to_owned(),
            permissions: fen_access::role::Permissions::ALL,
            ledger_connection,
            customer_file,
            cluster_client: None,
        })
    }

    fn is_secure(&self) -> bool {
        false
    }

    fn accepts_tokens(&self) -> bool {
        false
    }

    fn cluster_report(&self) -> BoxFuture<'_, Option<ClusterReport>> {
        Box::pin(async { None })
    }

    fn files_directory(&self) -> Option<PathBuf> {
        self.payment_files_directory.clone()
    }
}
