//! Operator pages: problems and their remedies, nodes and shards, and events.
//!
//! Problems are detected by [`fen_api::problems`], as in `fen cluster status`. Changes use the same requests
//! as the CLI commands.

mod capacity;
mod changes;
mod events;
mod hour;
mod nodes;
mod overview;

pub(crate) use overview::render_overview;

use crate::session::ConsoleState;
use axum::Router;
use axum::routing::{get, post};

/// Returns the routes of the operator pages.
pub(crate) fn routes() -> Router<ConsoleState> {
    Router::new()
        .route("/console/cluster", get(overview::overview_page))
        .route("/console/nodes", get(nodes::nodes_page))
        .route("/console/nodes/{action}", post(changes::submit))
        .route("/console/readiness", get(overview::readiness_page))
        .route("/console/events", get(events::events_page))
}
