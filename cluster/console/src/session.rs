//! Somebody who is logged in, and what a page needs of them.
//!
//! A [`Session`] is an extractor for every handler:
//!
//! ```ignore
//! async fn account(session: Session, Path(id): Path<String>) -> Result<Markup, Fault> {
//!     let found = session.ask(move |books| books.account(id)).await?;
//!     ...
//!     Ok(layout::page(&session, "Account", &body))
//! }
//! ```

use crate::query;
use crate::cookies::hex;
use crate::submitted_forms::SubmittedForms;
use crate::error::Error;
use crate::host::Host;
use crate::logins::Logins;
use crate::recent_customers::RecentCustomers;
use crate::sum_cache::{Calculation, CachedSum, Freshness, WAIT_TIMEOUT, PageSums};
use crate::i18n::MessageCatalog;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use fen_access::role::{Permission, Permissions};
use fen_api::Client;
use fen_connection::{ConnectionError, Connection};
use fen_customers::CustomerFile;
use sha2::{Digest, Sha256};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long it is taken from memory who did something.
const LOOKUP_CACHE_TTL: Duration = Duration::from_mins(10);

/// The place where the console runs, and who has logged in there.
#[derive(Clone)]
pub(crate) struct Site {
    pub(crate) host: Arc<dyn Host>,
    pub(crate) logins: Arc<Logins>,
    pub(crate) sums: Arc<PageSums>,
    pub(crate) lookups: Arc<PageSums>,
    pub(crate) recent_customers: Arc<RecentCustomers>,
    pub(crate) done_forms: Arc<SubmittedForms>,
}

/// Somebody who is logged in, for as long as a request takes.
#[derive(Clone)]
pub(crate) struct Session {
    /// As the cluster names them, `person/clerk-1`; empty where nobody is named.
    pub(crate) principal: String,
    /// The books, as they may use them. Calls block: see [`Session::ask`].
    pub(crate) books: Arc<dyn Connection>,
    /// The customer file, as they may use it; see [`Session::ask_customers`].
    pub(crate) customers: Option<Arc<dyn CustomerFile>>,
    /// The cluster, as they may run it; `None` on a ledger in this process.
    pub(crate) cluster: Option<Client>,
    pub(crate) host: Arc<dyn Host>,
    /// Sums over all accounts: see [`Session::sum`].
    pub(crate) sums: Arc<PageSums>,
    /// What is looked up for one page: see [`Session::told_later`].
    pub(crate) lookups: Arc<PageSums>,
    /// Whom they have looked at lately.
    pub(crate) recent_customers: Arc<RecentCustomers>,
    /// See [`PostedForm::was_done`](crate::posted::PostedForm::was_done).
    pub(crate) done_forms: Arc<SubmittedForms>,
    /// See [`Session::may`].
    pub(crate) permissions: Permissions,
    /// The secret of the browser's forms.
    pub(crate) form_secret: Arc<str>,
    /// What the page before has to say.
    pub(crate) flash: Option<String>,
    /// The path of this page.
    pub(crate) path: String,
    /// See [`Session::words`].
    pub(crate) messages: &'static MessageCatalog,
}

impl Session {
    /// Whether it is offered to them. What is done is judged where it is done.
    pub(crate) fn may(&self, permission: Permission) -> bool {
        self.permissions.has(permission)
    }

    /// The words of their language.
    pub(crate) fn messages(&self) -> &'static MessageCatalog {
        self.messages
    }

    /// Asks the books something, on a thread that may wait.
    ///
    /// # Errors
    /// The page that says why there is no answer.
    pub(crate) async fn query<T: Send + 'static>(
        &self,
        query: impl FnOnce(&dyn Connection) -> Result<T, ConnectionError> + Send + 'static,
    ) -> Result<T, Error> {
        query::run_query(self.books.clone(), query::erase_query(query)).await.map(query::result)
    }

    /// Asks the customer file, on a thread that may wait; `None` where there is none.
    ///
    /// # Errors
    /// The page that says why there is no answer.
    pub(crate) async fn query_customers<T: Send + 'static>(
        &self,
        query: impl FnOnce(&dyn CustomerFile) -> Result<T, ConnectionError> + Send + 'static,
    ) -> Result<Option<T>, Error> {
        let Some(file) = self.customers.clone() else { return Ok(None) };
        self.query(move |_books| query(&*file)).await.map(Some)
    }

    /// What the books answer to a question that goes through all accounts or loans; `name` is the question's own.
    ///
    /// # Errors
    /// The page that says why there is no answer.
    pub(crate) async fn sum<T: Send + Sync + 'static>(
        &self,
        name: impl Into<String>,
        validity: Freshness,
        query: impl Fn(&dyn Connection) -> Result<T, ConnectionError> + Send + Sync + 'static,
    ) -> Result<CachedSum<T>, Error> {
        let compute: Calculation = Arc::new(move |books| Ok(Arc::new(query(books)?)));
        let key = (self.principal.clone(), name.into());
        self.sums.get_or_calculate(&self.books, key, (validity, WAIT_TIMEOUT), compute).await.map(CachedSum::downcast)
    }

    /// The same for a question about one thing that history may answer slowly: such answers take no sum's place. `begun` is when the rest of
    /// the page was: where the machine has much to do, it waits longer.
    ///
    /// # Errors
    /// See above.
    pub(crate) async fn slow_lookup<T: Send + Sync + 'static>(
        &self,
        (name, started_at): (String, Instant),
        query: impl Fn(&dyn Connection) -> Result<T, ConnectionError> + Send + Sync + 'static,
    ) -> Result<CachedSum<T>, Error> {
        let compute: Calculation = Arc::new(move |books| Ok(Arc::new(query(books)?)));
        let validity = (Freshness::For(LOOKUP_CACHE_TTL), WAIT_TIMEOUT.max(started_at.elapsed() * 4));
        self.lookups.get_or_calculate(&self.books, (self.principal.clone(), name), validity, compute).await.map(CachedSum::downcast)
    }

    /// What a form of this session bears.
    pub(crate) fn token(&self) -> String {
        let mut hasher = Sha256::new();
        for part in [&*self.form_secret, "\n", &self.principal] {
            hasher.update(part.as_bytes());
        }
        hex(&hasher.finalize()[..16])
    }
}

impl<S: Sync> FromRequestParts<S> for Session {
    type Rejection = Error;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, Error> {
        parts.extensions.get::<Self>().cloned().ok_or_else(Error::no_page)
    }
}
