//! The session of a logged-in user, with everything that a page needs.
//!
//! Any handler can take a [`Session`] as an extractor:
//!
//! ```ignore
//! async fn account(session: Session, Path(id): Path<String>) -> Result<Html, Error> {
//!     let found = session.query(move |books| books.account(id)).await?;
//!     ...
//!     Ok(layout::page(&session, "Account", &body))
//! }
//! ```

use crate::bank_settings::SettingsCache;
use crate::cookies::encode_hex;
use crate::error::Error;
use crate::host::Host;
use crate::i18n::MessageCatalog;
use crate::logins::LoginStore;
use crate::query;
use crate::recent_customers::RecentCustomers;
use crate::submitted_forms::SubmittedForms;
use crate::sum_cache::{
    AGGREGATE_WAIT_TIMEOUT, AggregateCache, AggregateFn, CachedAggregate, FreshnessPolicy,
};
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use fen_access::role::{Permission, Permissions};
use fen_api::Client;
use fen_connection::{Connection, ConnectionError};
use fen_customers::{CustomerDetails, CustomerFile};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long a lookup of who performed an operation is cached.
const LOOKUP_CACHE_TTL: Duration = Duration::from_mins(10);

/// The console's shared state: its host and the current logins.
#[derive(Clone)]
pub(crate) struct ConsoleState {
    pub(crate) backend_host: Arc<dyn Host>,
    pub(crate) logins: Arc<LoginStore>,
    pub(crate) memory: Arc<ConsoleMemory>,
}

/// What this process remembers between requests.
#[derive(Default)]
pub(crate) struct ConsoleMemory {
    /// Cached totals over all accounts: see [`Session::cached_aggregate`].
    pub(crate) totals: Arc<AggregateCache>,
    /// Cached lookups for individual pages: see [`Session::cached_history_lookup`].
    lookups: Arc<AggregateCache>,
    pub(crate) recent_customers: RecentCustomers,
    /// See [`PostedForm::response_if_already_processed`](crate::posted::PostedForm::response_if_already_processed).
    pub(crate) processed_forms: SubmittedForms,
    pub(crate) settings: SettingsCache,
}

/// A logged-in user, for the duration of one request.
#[derive(Clone)]
pub(crate) struct Session {
    /// The principal's name in the cluster, such as `person/clerk-1`; empty if anonymous.
    pub(crate) principal: String,
    /// The ledger connection, with the user's permissions. Calls block: see [`Session::query_ledger`].
    pub(crate) ledger_connection: Arc<dyn Connection>,
    /// The customer file, with the user's permissions; see [`Session::query_customer_file`].
    pub(crate) customer_file: Option<Arc<dyn CustomerFile>>,
    /// The cluster client, with the user's permissions; `None` for an embedded ledger.
    pub(crate) cluster_client: Option<Client>,
    pub(crate) backend_host: Arc<dyn Host>,
    /// What the console remembers between requests.
    pub(crate) memory: Arc<ConsoleMemory>,
    /// See [`Session::has_permission`].
    pub(crate) permissions: Permissions,
    /// The browser's secret for form tokens.
    pub(crate) csrf_secret: Arc<str>,
    /// The flash message from the previous page.
    pub(crate) flash_message: Option<String>,
    /// The path of this page.
    pub(crate) request_path: String,
    /// The parameters in its address: see [`Session::parameter`].
    pub(crate) parameters: BTreeMap<String, String>,
    /// Whether this page answers a form, and therefore has no address to return to.
    pub(crate) is_form_response: bool,
    /// See [`Session::messages`].
    pub(crate) message_catalog: &'static MessageCatalog,
}

impl Session {
    /// Returns whether the console offers this to the user. Each operation is authorised where it is
    /// executed.
    pub(crate) fn has_permission(&self, permission: Permission) -> bool {
        self.permissions.has(permission)
    }

    /// Returns the messages in the user's language.
    pub(crate) fn messages(&self) -> &'static MessageCatalog {
        self.message_catalog
    }

    /// Runs a ledger query on a blocking thread.
    ///
    /// # Errors
    /// Returns the error page if the query fails.
    pub(crate) async fn query_ledger<T: Send + 'static>(
        &self,
        query: impl FnOnce(&dyn Connection) -> Result<T, ConnectionError> + Send + 'static,
    ) -> Result<T, Error> {
        query::run_query(self.ledger_connection.clone(), query).await
    }

    /// Runs a customer file query on a blocking thread. Returns `None` if there is no customer file.
    ///
    /// # Errors
    /// Returns the error page if the query fails.
    pub(crate) async fn query_customer_file<T: Send + 'static>(
        &self,
        query: impl FnOnce(&dyn CustomerFile) -> Result<T, ConnectionError> + Send + 'static,
    ) -> Result<Option<T>, Error> {
        let Some(file) = self.customer_file.clone() else { return Ok(None) };
        self.query_ledger(move |_books| query(&*file)).await.map(Some)
    }

    /// Returns a customer's details, if there are any.
    ///
    /// # Errors
    /// Returns the error page if the query fails.
    pub(crate) async fn customer_details(&self, customer: u64) -> Result<Option<CustomerDetails>, Error> {
        Ok(self.query_customer_file(move |file| file.lookup_details(customer)).await?.flatten())
    }

    /// Runs and caches a query that scans all accounts or loans. `name` identifies the query in the cache.
    ///
    /// # Errors
    /// Returns the error page if the query fails.
    pub(crate) async fn cached_aggregate<T: Send + Sync + 'static>(
        &self,
        name: impl Into<String>,
        validity: FreshnessPolicy,
        query: impl Fn(&dyn Connection) -> Result<T, ConnectionError> + Send + Sync + 'static,
    ) -> Result<CachedAggregate<T>, Error> {
        let compute: AggregateFn = Arc::new(move |books| Ok(Arc::new(query(books)?)));
        let key = (self.principal.clone(), name.into());
        self.memory
            .totals
            .get_or_calculate(&self.ledger_connection, key, (validity, AGGREGATE_WAIT_TIMEOUT), compute)
            .await
            .map(CachedAggregate::downcast)
    }

    /// Like [`Session::cached_aggregate`], for the bank-wide totals that a page is about. A user who may not read them waits
    /// for the ledger's denial, so that it never depends on timing whether the page is an error.
    ///
    /// # Errors
    /// Returns the error page if the query fails.
    pub(crate) async fn cached_totals<T: Send + Sync + 'static>(
        &self,
        name: impl Into<String>,
        query: impl Fn(&dyn Connection) -> Result<T, ConnectionError> + Send + Sync + 'static,
    ) -> Result<CachedAggregate<T>, Error> {
        if self.has_permission(Permission::ReadAggregates) {
            return self.cached_aggregate(name, FreshnessPolicy::UntilChanged, query).await;
        }
        let value = Arc::new(self.query_ledger(query).await?);
        Ok(CachedAggregate { value_with_age: Some((value, Duration::ZERO)), is_refreshing: false })
    }

    /// Runs and caches a potentially slow history lookup for a single item. These results never evict cached
    /// totals. `started_at` is when the page started rendering; the timeout grows when the machine is busy.
    /// A failed lookup has no value.
    pub(crate) async fn cached_history_lookup<T: Send + Sync + 'static>(
        &self,
        name: String,
        started_at: Instant,
        query: impl Fn(&dyn Connection) -> Result<T, ConnectionError> + Send + Sync + 'static,
    ) -> CachedAggregate<T> {
        let compute: AggregateFn = Arc::new(move |books| Ok(Arc::new(query(books)?)));
        let validity = (
            FreshnessPolicy::FixedDuration(LOOKUP_CACHE_TTL),
            AGGREGATE_WAIT_TIMEOUT.max(started_at.elapsed() * 4),
        );
        self.memory
            .lookups
            .get_or_calculate(&self.ledger_connection, (self.principal.clone(), name), validity, compute)
            .await
            .map_or(CachedAggregate { value_with_age: None, is_refreshing: false }, CachedAggregate::downcast)
    }

    /// Returns the CSRF token for this session's forms.
    pub(crate) fn csrf_token(&self) -> String {
        let mut hasher = Sha256::new();
        for part in [&*self.csrf_secret, "\n", &self.principal] {
            hasher.update(part.as_bytes());
        }
        encode_hex(&hasher.finalize()[..16])
    }
}

impl<S: Sync> FromRequestParts<S> for Session {
    type Rejection = Error;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, Error> {
        parts.extensions.get::<Self>().cloned().ok_or_else(Error::page_not_found)
    }
}
