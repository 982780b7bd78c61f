//! Operator pages: problems and their remedies, nodes and shards, and events.
//!
//! Problems are detected by [`fen_api::troubles`], as in `fen cluster status`. Changes use the same requests
//! as the CLI commands.

mod capacity;
mod changes;
mod events;
mod hour;
mod nodes;
mod overview;

pub(crate) use overview::overview;

use crate::route::{get, post};
use crate::session::Site;
use axum::Router;

/// Returns the routes of the operator pages.
pub(crate) fn routes() -> Router<Site> {
    Router::new()
        .route("/console/cluster", get(overview::page))
        .route("/console/nodes", get(nodes::page))
        .route("/console/nodes/drain", post(changes::drain))
        .route("/console/nodes/transfer", post(changes::transfer))
        .route("/console/nodes/move", post(changes::move_replica))
        .route("/console/nodes/shard", post(changes::add_shard))
        .route("/console/nodes/add", post(changes::add_node))
        .route("/console/nodes/remove", post(changes::remove_node))
        .route("/console/nodes/upgrade", post(changes::upgrade))
        .route("/console/events", get(events::page))
}
