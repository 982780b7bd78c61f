//! The console for an embedded ledger: a single user with all permissions, and no nodes.

use crate::host::{AuthenticationError, Credential, Host, User, all_permissions};
use axum::http::Extensions;
use fen_api::report::ClusterReport;
use fen_connection::Connection;
use fen_customers::CustomerFile;
use futures_util::future::BoxFuture;
use std::path::PathBuf;
use std::sync::Arc;

/// The console host for an embedded ledger. See the module documentation.
pub struct EmbeddedHost {
    books: Arc<dyn Connection>,
    is_open: bool,
    files: Option<PathBuf>,
    customers: Option<Arc<dyn CustomerFile>>,
}

impl EmbeddedHost {
    /// Creates a host that requires a one-time login link, because other users of the machine can also reach
    /// its loopback address.
    pub fn new(books: Arc<dyn Connection>) -> Self {
        Self { books, is_open: false, files: None, customers: None }
    }

    /// Creates a host that needs no login. For tests and examples.
    pub fn without_login(books: Arc<dyn Connection>) -> Self {
        Self { books, is_open: true, files: None, customers: None }
    }

    /// Sets the directory for payment files.
    #[must_use]
    pub fn with_files_directory(self, dir: impl Into<PathBuf>) -> Self {
        Self { files: Some(dir.into()), ..self }
    }

    /// Sets the source of customer names.
    #[must_use]
    pub fn with_customer_file(self, customers: Arc<dyn CustomerFile>) -> Self {
        Self { customers: Some(customers), ..self }
    }
}

impl Host for EmbeddedHost {
    fn authenticate(
        &self,
        _connection: &Extensions,
        proof: Credential<'_>,
    ) -> Result<User, AuthenticationError> {
        let principal = match proof {
            Credential::Link { principal, .. } => principal,
            Credential::Connection if self.is_open => "",
            Credential::Connection => return Err(AuthenticationError::LinkRequired),
            Credential::Token(_) => return Err(AuthenticationError::TokensUnsupported),
        };
        let (books, customers) = (self.books.clone(), self.customers.clone());
        Ok(User {
            principal: principal.to_owned(),
            permissions: all_permissions(),
            books,
            customers,
            cluster: None,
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
        self.files.clone()
    }
}
