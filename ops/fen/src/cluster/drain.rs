//! `fen cluster drain`: transfers all of a node's leaderships to other nodes.

use crate::connect::{ClusterArgs, block_on};
use crate::exit::{Exit, Failure, print_result};
use fen_api::cluster_status::group_display_name;
use serde_json::json;

pub(super) fn drain_node(connection: &ClusterArgs, node: u64, json: bool) -> Result<Exit, Failure> {
    let groups = block_on(async {
        let client = connection.create_client()?;
        let status = client.status().await?;
        let entry = status.nodes.iter().find(|entry| entry.id == node);
        let entry = entry.ok_or_else(|| Failure::not_found(format!("node {node} does not exist")))?;
        // The node itself knows best which groups it leads. A node that is down leads none.
        let target = connection.probe_client(&entry.client_address)?;
        let target = target.status().await.map_err(|error| {
            Failure::unreachable(format!("node {node} is not responding, so it leads no groups: {error}"))
        })?;
        client.drain_leadership(&target).await.map_err(Failure::from)
    })?;
    let names: Vec<String> = groups.iter().map(|group| group_display_name(*group)).collect();
    let transferred = if names.is_empty() { "nothing".to_owned() } else { names.join(", ") };
    print_result(
        json,
        &json!({"node": node, "handed_over": groups}),
        &format!("node {node} is drained; leadership transferred for: {transferred}\n"),
    )
}
