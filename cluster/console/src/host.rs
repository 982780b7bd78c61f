//! The interface between the console and the process that hosts it.

use crate::logins::Login;
use axum::http::Extensions;
use fen_access::role::Permissions;
use fen_api::Client;
use fen_api::node_reports::ClusterReport;
use fen_api::request_id::RequestId;
use fen_connection::Connection;
use fen_customers::CustomerFile;
use futures_util::future::BoxFuture;
use std::path::PathBuf;
use std::sync::Arc;
use thiserror::Error;

/// The credential with which a user authenticates.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Credential<'a> {
    /// Only the connection: a client certificate, or no credential at all.
    ClientCertificateOrNone,
    /// A bearer token from the bank's own issuer.
    Token(&'a str),
    /// A one-time login link.
    LoginLink {
        /// The principal that the link was issued for; empty if anonymous.
        principal: &'a str,
        /// The certificate with which the link was requested.
        certificate: Option<&'a str>,
    },
}

/// The reason why a user is not authenticated.
#[derive(Debug, Error)]
pub enum AuthenticationError {
    /// An embedded ledger's console requires a login link.
    #[error("follow the link that `fen console` printed")]
    LoginLinkRequired,
    /// A token was presented to an embedded ledger's console.
    #[error("an embedded ledger does not accept tokens")]
    TokensUnsupported,
    /// The token has a character that an HTTP header cannot carry.
    #[error("invalid token")]
    MalformedToken,
    /// A login link names an invalid principal.
    #[error(transparent)]
    InvalidPrincipal(fen_access::PrincipalError),
    /// The host rejected the token or the certificate, or requires one.
    #[error(transparent)]
    Rejected(Box<dyn std::error::Error + Send + Sync>),
    /// Grants are enforced, and the credential names no principal.
    #[error("not authenticated: use a certificate from `fen access issue`, a token or a login link")]
    Anonymous,
}

/// An authenticated user and the services available to them.
#[derive(Clone)]
pub struct User {
    /// The principal's name in the cluster, such as `person/clerk-1`; empty if anonymous.
    pub principal: String,
    /// The user's permissions. They only determine what the console offers; each operation is authorised
    /// where it is executed.
    pub permissions: Permissions,
    /// The ledger connection, with the user's permissions.
    pub ledger_connection: Arc<dyn Connection>,
    /// The customer file, with the user's permissions; `None` if customer names are not stored.
    pub customer_file: Option<Arc<dyn CustomerFile>>,
    /// The cluster client, with the user's permissions; `None` for an embedded ledger.
    pub cluster_client: Option<Client>,
}

/// The process that hosts the console. See the module documentation.
pub trait Host: Send + Sync + 'static {
    /// Authenticates a request from its connection's extensions and the presented credential.
    ///
    /// # Errors
    /// Returns the reason why authentication failed, which the login page shows.
    fn authenticate(
        &self,
        connection: &Extensions,
        credential: Credential<'_>,
    ) -> Result<User, AuthenticationError>;

    /// Returns whether browsers connect over TLS, in which case cookies are restricted to TLS.
    fn is_secure(&self) -> bool;

    /// Returns whether bearer tokens are accepted.
    fn accepts_tokens(&self) -> bool;

    /// Returns the status of all nodes, or `None` for an embedded ledger.
    fn cluster_report(&self) -> BoxFuture<'_, Option<ClusterReport>>;

    /// Returns a new id for a form that changes customer records, or `None` for an embedded ledger.
    fn issue_request_id(&self) -> Option<RequestId> {
        None
    }

    /// Checks whether the issuer has a new key, before a token with an unknown key is rejected.
    fn refresh_keys<'a>(&'a self, _token: &'a str) -> BoxFuture<'a, ()> {
        Box::pin(async {})
    }

    /// Notifies the other nodes that a user has logged in with a link, or logged out.
    fn broadcast_login(&self, _login: Login) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }

    /// Looks up a login on the other nodes by its hash.
    fn find_login(&self, _hash: String) -> BoxFuture<'_, Option<Login>> {
        Box::pin(async { None })
    }

    /// Returns the directory for payment files. Without one, payment files are not accepted.
    fn files_directory(&self) -> Option<PathBuf> {
        None
    }
}
