//! What the console needs of the place where it runs.

use crate::logins::Login;
use axum::http::Extensions;
use fen_access::role::{Permission, Permissions, Role};
use fen_api::Client;
use fen_api::report::ClusterReport;
use fen_connection::Connection;
use fen_customers::CustomerFile;
use futures_util::future::BoxFuture;
use std::path::PathBuf;
use std::sync::Arc;

/// By what somebody shows who they are.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Credential<'a> {
    /// The connection alone: a client's certificate, or none at all.
    Connection,
    /// A bearer token of the bank's own issuer.
    Token(&'a str),
    /// A one-time link.
    Link {
        /// The principal that it was made for; nobody is named where it is empty.
        principal: &'a str,
        /// The certificate by which it was asked for.
        certificate: Option<&'a str>,
    },
}

/// Somebody who is let in, and what they reach.
#[derive(Clone)]
pub struct User {
    /// As the cluster names them, `person/clerk-1`; empty where nobody is named.
    pub principal: String,
    /// What they may do. It decides what is offered; what is done is judged where it is done.
    pub permissions: Permissions,
    /// The books, as they may use them.
    pub books: Arc<dyn Connection>,
    /// The customer file, as they may use it; `None` where nobody has a name.
    pub customers: Option<Arc<dyn CustomerFile>>,
    /// The cluster, as they may run it; `None` where the books are a ledger in this process.
    pub cluster: Option<Client>,
}

/// See the module.
pub trait Host: Send + Sync + 'static {
    /// Whom a request comes from, by the extensions that its connection gave it and what else they show.
    ///
    /// # Errors
    /// In words, why nobody is let in by this.
    fn authenticate(&self, connection: &Extensions, credential: Credential<'_>) -> Result<User, String>;

    /// Whether browsers reach it by TLS: then cookies go no other way.
    fn is_secure(&self) -> bool;

    /// Whether bearer tokens are taken.
    fn accepts_tokens(&self) -> bool;

    /// How all nodes stand; `None` where there are none, as the books are a ledger in this process.
    fn cluster_report(&self) -> BoxFuture<'_, Option<ClusterReport>>;

    /// Before a token is refused as its key is unknown: looks whether the issuer has a new one.
    fn refresh_keys<'a>(&'a self, _token: &'a str) -> BoxFuture<'a, ()> {
        Box::pin(async {})
    }

    /// Tells the other nodes that somebody has logged in by a link, or out.
    fn broadcast_login(&self, _login: Login) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }

    /// What the other nodes know of a login, by its hash.
    fn find_login(&self, _hash: String) -> BoxFuture<'_, Option<Login>> {
        Box::pin(async { None })
    }

    /// The folder in which payment files lie; without one none are taken.
    fn files_directory(&self) -> Option<PathBuf> {
        None
    }
}

/// Everything that any role may do: for who may do all.
pub fn all_permissions() -> Permissions {
    let anyone = Permissions::of(&[Permission::Anyone]);
    Role::ALL.into_iter().fold(anyone, |all, role| all.with(role.permissions()))
}
