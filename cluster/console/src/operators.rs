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
        .route("/console/nodes/drain", post(changes::drain_node))
        .route("/console/nodes/transfer", post(changes::transfer_leadership))
        .route("/console/nodes/move", post(changes::move_replica))
        .route("/console/nodes/shard", post(changes::add_shard))
        .route("/console/nodes/add", post(changes::add_node))
        .route("/console/nodes/remove", post(changes::remove_node))
        .route("/console/nodes/upgrade", post(changes::upgrade_cluster))
        .route("/console/events", get(events::events_page))
}
