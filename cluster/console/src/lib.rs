//! The console: web pages that every node serves to operators and bank staff.
//!
//! Pages are rendered on the server, one request per page. [`routes`] returns all of them, under `/console/`.
//! They access their environment through [`Host`]: either a cluster node or an in-process ledger
//! ([`EmbeddedHost`]). They read and write through [`fen_connection::Connection`] as the logged-in user, so
//! authorisation happens in one place, outside the console.
//!
//! | module | purpose |
//! |---|---|
//! | `auth` | authentication by connection, token or one-time link; CSRF protection |
//! | `session`, `parameters`, `posted` | the user's session; a page's address; a submitted form |
//! | `layout`, `components`, `menu`, `charts` | page layout, forms and metrics; badges and tabs; SVG charts |
//! | `bank_settings` | product names and the chart of accounts |
//! | `i18n` | the language of a request, and its messages |
//! | `names`, `table` | insert customer names into every page; filter, sort, page, total and download its tables |
//! | `jobs`, `recent_customers` | the user's job and recently viewed customers, for the start page |
//! | `query`, `sum_cache` | ledger queries; cached totals over all accounts |
//! | `error` | renders an error as a page with a remedy |
//! | `operators` | the cluster: problems, nodes and shards, events |
//! | `staff` | the bank: customers, accounts, loans, collections, payment files, day-end, reports, accounting |
//!
//! **Invariants.** Templates escape all untrusted text. Nothing is loaded from other origins, and no page
//! runs any script except `live.js`; everything works without it. A form is accepted only with its token, and
//! its id makes resubmission a no-op. One that moves money or cannot be undone is reviewed first.

mod auth;
mod bank_settings;
mod charts;
mod components;
mod cookies;
mod embedded;
mod error;
mod host;
mod i18n;
mod jobs;
mod layout;
mod logged;
mod logins;
mod menu;
mod named;
mod names;
mod operators;
mod parameters;
mod posted;
mod query;
mod recent_customers;
mod session;

mod staff;
mod submitted_forms;
mod sum_cache;
mod table;

pub use embedded::EmbeddedHost;
pub use host::{AuthenticationError, Credential, Host, User};
pub use logins::{Login, LoginStore};
pub use staff::services;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::http::{HeaderValue, header};
use axum::middleware;
use axum::response::IntoResponse;
use axum::routing::{any, get};
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use session::ConsoleState;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;

/// The maximum size of a form, which may contain a payment file. Larger files are submitted with
/// `fen batch submit`.
const FORM_BYTES_MAX: usize = 48 << 20;

/// The delay after a failed accept.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

const STYLESHEET_CSS: &str = include_str!("assets/style.css");
const ICON_SVG: &str = include_str!("assets/icon.svg");
const LIVE_UPDATE_SCRIPT_JS: &str = include_str!("assets/live.js");

/// Returns all pages of the console, under `/console/`.
pub fn routes(backend_host: Arc<dyn Host>, logins: Arc<LoginStore>) -> Router {
    staff::clean_up_uploads(&backend_host);
    let site = ConsoleState { backend_host, logins, memory: Arc::default() };
    let pages = Router::new()
        .merge(auth::routes())
        .merge(operators::routes())
        .merge(staff::routes())
        .route("/console/{*rest}", any(|| async { error::Error::page_not_found() }))
        .layer(middleware::from_fn_with_state(site.clone(), auth::auth_middleware))
        .layer(DefaultBodyLimit::max(FORM_BYTES_MAX));
    Router::new()
        .route(
            "/console/style.css",
            get(|| async { serve_static_asset("text/css; charset=utf-8", STYLESHEET_CSS) }),
        )
        .route("/console/icon.svg", get(|| async { serve_static_asset("image/svg+xml", ICON_SVG) }))
        .route(
            "/console/live.js",
            get(|| async { serve_static_asset("text/javascript; charset=utf-8", LIVE_UPDATE_SCRIPT_JS) }),
        )
        .merge(pages)
        .with_state(site)
}

/// Serves pages until the future is dropped. Without TLS, browsers use HTTP/1.
pub async fn serve(listener: TcpListener, pages: Router) -> Infallible {
    let mut protocol = http1::Builder::new();
    protocol.timer(TokioTimer::new());
    loop {
        let Ok((stream, _from)) = listener.accept().await else {
            // For example, too many open files.
            tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
            continue;
        };
        let pages = TowerToHyperService::new(pages.clone());
        let connection = protocol.serve_connection(TokioIo::new(stream), pages);
        // However the connection ends, the browser retries.
        tokio::spawn(async move { drop(connection.await) });
    }
}

/// Serves a static asset shared by all pages. Its URL changes with each release.
fn serve_static_asset(content_type: &'static str, text: &'static str) -> impl IntoResponse {
    let cache_control = HeaderValue::from_static("public, max-age=86400");
    let no_sniff = HeaderValue::from_static("nosniff");
    let content_type = HeaderValue::from_static(content_type);
    (
        [
            (header::CONTENT_TYPE, content_type),
            (header::CACHE_CONTROL, cache_control),
            (header::X_CONTENT_TYPE_OPTIONS, no_sniff),
        ],
        text,
    )
}
