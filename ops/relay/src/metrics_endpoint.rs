//! The metrics endpoint of a running relay: `/metrics` for Prometheus, and `/status` for `fen relay status`.

use crate::error::RelayError;
use crate::status::{RelayReport, StatusRegistry, TargetReport};
use axum::Router;
use axum::http::header::CONTENT_TYPE;
use axum::routing::get;
use fen_http::HttpClient;
use http_body_util::Full;
use hyper::Request;
use rustls::RootCertStore;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;

const STATUS_TIMEOUT: Duration = Duration::from_secs(3);

/// Starts serving both endpoints for the lifetime of the process.
pub(crate) async fn serve(address: SocketAddr, statuses: Arc<StatusRegistry>) -> Result<(), RelayError> {
    let bind_error = |error| RelayError::unreachable(format!("watch_address {address}: {error}"));
    let listener = TcpListener::bind(address).await.map_err(bind_error)?;
    let (metrics, status) = (statuses.clone(), statuses);
    let metrics =
        move || async move { ([(CONTENT_TYPE, "text/plain; version=0.0.4")], metrics.render_metrics()) };
    let status = move || async move {
        let report = serde_json::to_string(&status.report()).unwrap_or_default();
        ([(CONTENT_TYPE, "application/json")], report)
    };
    let router = Router::new().route("/metrics", get(metrics)).route("/status", get(status));
    tokio::spawn(async move {
        if let Err(error) = axum::serve(listener, router).await {
            tracing::error!(%error, "metrics listener stopped");
        }
    });
    Ok(())
}

/// Fetches the status of the running relay.
pub(crate) async fn fetch_status(address: SocketAddr) -> Result<RelayReport, RelayError> {
    let fetch = async {
        let request = Request::get(format!("http://{address}/status")).body(Full::default())?;
        let client: HttpClient = HttpClient::new(RootCertStore::empty(), None, None)?;
        let body = client.send(request, STATUS_TIMEOUT, usize::MAX).await?.into_body()?;
        Ok(serde_json::from_slice(&body)?)
    };
    fetch.await.map_err(|reason: Box<dyn std::error::Error + Send + Sync>| {
        RelayError::unreachable(format!("no relay is responding at watch_address {address}: {reason}"))
    })
}

/// Formats a status report as human-readable text.
pub(crate) fn format_report(report: &RelayReport) -> String {
    if !report.active {
        return "standby: another relay is delivering; this one takes over when it stops\n".to_owned();
    }
    let targets = report.targets.iter().map(|target| {
        let TargetReport { target: name, up_to_date, lag_seconds, delivered, dead_lettered_events, position, .. } =
            target;
        let lag = if *up_to_date { "up to date".to_owned() } else { format!("{lag_seconds} s behind") };
        let error_line = target.error.as_ref().map(|error_line| format!("\n  error: {error_line}"));
        let dead_letter_line = (*dead_lettered_events > 0).then(|| {
            format!(
                "\n  {dead_lettered_events} events are dead-lettered; resend them with `fen relay replay --webhook \
                 {name}`"
            )
        });
        let lines = [error_line, dead_letter_line].into_iter().flatten().collect::<String>();
        format!("{name}: {lag}, {delivered} events delivered{lines}\n  position {position}\n")
    });
    targets.collect()
}
