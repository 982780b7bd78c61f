//! The console: web pages that every node serves, for operators and for bank staff.
//!
//! Pages are made on the server, one request a page: [`routes`] has them all, under `/console/`. What they need of the place
//! where they run is [`Host`]: a node of a cluster, or a ledger in this process ([`Embedded`]). They read and write through
//! [`fen_connection::Connection`], as the person who is logged in, so that there is one check of who may do what, and it is not here.
//!
//! | where | what |
//! |---|---|
//! | `entrance` | who asks: by the connection, by a token, by a one-time link; forms that only this console can send |
//! | `session`, `posted` | what a page needs of who asks; a form that they sent |
//! | `layout`, `menu`, `charts` | the frame of a page, tables, forms, figures; pictures as SVG |
//! | `words` | all that people read, in one table |
//! | `names` | the names of customers, put into every page |
//! | `jobs`, `seen` | what somebody does at the bank, and whom they looked at lately: for the start page |
//! | `asking`, `sums` | questions for the books; sums over all accounts, kept for a while |
//! | `fault` | how a fault becomes a page that says what to do |
//! | `operators` | the cluster: what is wrong, nodes and shards, events |
//! | `staff` | the bank: customers, accounts, loans, payment files, day-end, portfolio |
//!
//! **Invariants.** Text from outside stays text, as templates escape it. Nothing is loaded from elsewhere, and no page runs
//! a script but `live.js`; all works without it. A form is taken with its token only, and its id makes a second sending of
//! it do nothing.

mod query;
mod charts;
mod cookies;
mod submitted_forms;
mod embedded;
mod auth;
mod error;
mod host;
mod jobs;
mod layout;
mod logins;
mod menu;
mod names;
mod operators;
mod posted;
mod route;
mod recent_customers;
mod session;
mod staff;
mod sum_cache;
pub mod i18n;

pub use embedded::Embedded;
pub use host::{Host, User, Credential, all_permissions};
pub use logins::{Login, Logins};

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::http::{HeaderValue, header};
use axum::middleware;
use axum::response::IntoResponse;
use axum::routing::{any, get};
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use session::Site;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;

/// The longest form, which may hold a payment file. Longer files go by `fen batch submit`.
const FORM_BYTES_MAX: usize = 48 << 20;

/// After a connection that could not be taken.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

const STYLE: &str = include_str!("assets/style.css");
const ICON: &str = include_str!("assets/icon.svg");
const LIVE: &str = include_str!("assets/live.js");

/// All pages of the console, under `/console/`.
pub fn routes(host: Arc<dyn Host>, logins: Arc<Logins>) -> Router {
    staff::clean_up_uploads(&host);
    let (sums, lookups, recent_customers, done_forms) = Default::default();
    let site = Site { host, logins, sums, lookups, recent_customers, done_forms };
    let pages = Router::new()
        .merge(auth::routes())
        .merge(operators::routes())
        .merge(staff::routes())
        .route("/console/{*rest}", any(|| async { error::Error::no_page() }))
        .layer(middleware::from_fn_with_state(site.clone(), auth::auth_middleware))
        .layer(DefaultBodyLimit::max(FORM_BYTES_MAX));
    Router::new()
        .route("/console/style.css", get(|| async { asset("text/css; charset=utf-8", STYLE) }))
        .route("/console/icon.svg", get(|| async { asset("image/svg+xml", ICON) }))
        .route("/console/live.js", get(|| async { asset("text/javascript; charset=utf-8", LIVE) }))
        .merge(pages)
        .with_state(site)
}

/// Serves pages until it is dropped. Browsers speak HTTP/1 where there is no TLS.
pub async fn serve(listener: TcpListener, pages: Router) -> Infallible {
    let mut protocol = http1::Builder::new();
    protocol.timer(TokioTimer::new());
    loop {
        let Ok((stream, _from)) = listener.accept().await else {
            // As where too many files are open.
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let pages = TowerToHyperService::new(pages.clone());
        let connection = protocol.serve_connection(TokioIo::new(stream), pages);
        // However it ends, the browser asks again.
        tokio::spawn(async move { drop(connection.await) });
    }
}

/// What all pages share; its address changes with the release.
fn asset(content_type: &'static str, text: &'static str) -> impl IntoResponse {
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
