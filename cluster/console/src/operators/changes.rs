//! Handlers for operator actions. Each sends the same request as the CLI command of that name, and the
//! cluster authorises it.

use crate::error::Error;
use crate::i18n::{MessageCatalog, Operators, fill};
use crate::posted::{PostedForm, redirect_with_flash};
use axum::response::Response;
use fen_api::cluster_status::group_display_name;
use fen_api::{Client, wire};

const NODES_PAGE_PATH: &str = "/console/nodes";

fn cluster_client_and_messages(form: &PostedForm) -> Result<(&Client, &'static Operators), Error> {
    let messages = &form.session.messages().operator_pages;
    form.session
        .cluster_client
        .as_ref()
        .map(|cluster| (cluster, messages))
        .ok_or_else(|| Error::not_found(messages.local_ledger))
}

fn redirect_to_nodes_page(form: &PostedForm, flash: &str) -> Response {
    redirect_with_flash(&form.session, NODES_PAGE_PATH, flash)
}

pub(super) async fn drain_node(form: PostedForm) -> Result<Response, Error> {
    let (client, messages) = cluster_client_and_messages(&form)?;
    let node: u64 = form.parse_number("node")?;
    let cluster_report = form.session.backend_host.cluster_report().await.unwrap_or_default();
    // A node's own report is the best source for the groups that it leads. A node that is down leads none.
    let node_status = cluster_report
        .reports
        .iter()
        .find(|(id, _)| *id == node)
        .and_then(|(_, report)| report.status.as_ref());
    let node_status = node_status.ok_or_else(|| Error::not_found(fill!(messages.no_such_node, node)))?;
    let groups: Vec<String> =
        client.drain_leadership(node_status).await?.into_iter().map(group_display_name).collect();
    let groups = if groups.is_empty() { messages.nothing.to_owned() } else { groups.join(", ") };
    Ok(redirect_to_nodes_page(&form, &fill!(messages.drained, node, groups)))
}

pub(super) async fn transfer_leadership(form: PostedForm) -> Result<Response, Error> {
    let (client, messages) = cluster_client_and_messages(&form)?;
    let (group, to): (u32, u64) = (form.parse_number("group")?, form.parse_number("to")?);
    client.transfer_leader(group, to).await?;
    Ok(redirect_to_nodes_page(
        &form,
        &fill!(messages.transferred, node = to, group = group_display_name(group)),
    ))
}

pub(super) async fn move_replica(form: PostedForm) -> Result<Response, Error> {
    let (client, messages) = cluster_client_and_messages(&form)?;
    let group: u32 = form.parse_number("group")?;
    let (from, to): (u64, u64) = (form.parse_number("from")?, form.parse_number("to")?);
    client.move_replica(group, from, to).await?;
    Ok(redirect_to_nodes_page(&form, &fill!(messages.moved, shard = group, node = from, to)))
}

pub(super) async fn add_shard(form: PostedForm) -> Result<Response, Error> {
    let (client, messages) = cluster_client_and_messages(&form)?;
    let (group, from): (u32, u32) = (form.parse_number("group")?, form.parse_number("from")?);
    // The shard number comes from the form, so submitting it twice creates only one shard.
    client.add_shard(group, form.parse_numbers("nodes")?, from).await?;
    Ok(redirect_to_nodes_page(&form, &fill!(messages.shard_added, shard = group)))
}

pub(super) async fn add_node(form: PostedForm) -> Result<Response, Error> {
    let (client, messages) = cluster_client_and_messages(&form)?;
    let id: u64 = form.parse_number("node")?;
    let (peer_address, client_address) =
        (form.field_text("peer").to_owned(), form.field_text("client").to_owned());
    client.add_node(wire::Node { id, peer_address, client_address }).await?;
    Ok(redirect_to_nodes_page(&form, &fill!(messages.node_added, node = id)))
}

pub(super) async fn remove_node(form: PostedForm) -> Result<Response, Error> {
    let (client, messages) = cluster_client_and_messages(&form)?;
    let node: u64 = form.parse_number("node")?;
    if form.field_text("sure") != "yes" {
        return Err(Error::bad_request(MessageCatalog::current().operator_pages.remove_node_help));
    }
    client.remove_node(node).await?;
    Ok(redirect_to_nodes_page(&form, &fill!(messages.node_removed, node)))
}

pub(super) async fn upgrade_cluster(form: PostedForm) -> Result<Response, Error> {
    let (client, messages) = cluster_client_and_messages(&form)?;
    client.upgrade(None).await?;
    Ok(redirect_with_flash(&form.session, "/console/", messages.upgraded))
}
