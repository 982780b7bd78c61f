//! Handlers for operator actions. Each sends the same request as the CLI command of that name, and the
//! cluster authorises it.

use crate::error::Error;
use crate::i18n::fill;
use crate::posted::{PostedForm, redirect_with_flash};
use axum::extract::Path;
use axum::response::Response;
use fen_api::{Client, wire};

pub(super) async fn submit(Path(action): Path<String>, form: PostedForm) -> Result<Response, Error> {
    let (session, messages) = (&form.session, &form.session.messages().operator_pages);
    let client = session.cluster_client.as_ref().ok_or_else(|| Error::not_found(messages.local_ledger))?;
    let flash = match action.as_str() {
        "drain" => drain_node(&form, client).await?,
        "transfer" => {
            let (group, to): (u32, u64) = (form.count("group")?, form.count("to")?);
            client.transfer_leader(group, to).await?;
            fill!(messages.transferred, node = to, group = super::nodes::group_name(group))
        }
        "move" => {
            let group: u32 = form.count("group")?;
            let (from, to): (u64, u64) = (form.count("from")?, form.count("to")?);
            client.move_replica(group, from, to).await?;
            fill!(messages.moved, shard = group, node = from, to)
        }
        "shard" => {
            let (group, from): (u32, u32) = (form.count("group")?, form.count("from")?);
            // The shard number comes from the form, so submitting it twice creates only one shard.
            client.add_shard(group, form.parse_numbers("nodes")?, from).await?;
            fill!(messages.shard_added, shard = group)
        }
        "add" => {
            let id: u64 = form.count("node")?;
            let [peer_address, client_address] =
                ["peer", "client"].map(|name| form.field_text(name).to_owned());
            client.add_node(wire::Node { id, peer_address, client_address }).await?;
            fill!(messages.node_added, node = id)
        }
        "remove" if form.field_text("sure") != "yes" => {
            return Err(Error::bad_request(messages.remove_node_help));
        }
        "remove" => {
            let node: u64 = form.count("node")?;
            client.remove_node(node).await?;
            fill!(messages.node_removed, node)
        }
        "upgrade" => {
            client.upgrade(None).await?;
            return Ok(redirect_with_flash(session, "/console/", messages.upgraded));
        }
        _ => return Err(Error::page_not_found()),
    };
    Ok(redirect_with_flash(session, "/console/nodes", &flash))
}

async fn drain_node(form: &PostedForm, client: &Client) -> Result<String, Error> {
    let (node, messages): (u64, _) = (form.count("node")?, &form.session.messages().operator_pages);
    let reports = form.session.backend_host.cluster_report().await.unwrap_or_default().reports;
    // A node's own report is the best source for the groups that it leads. A node that is down leads none.
    let status = reports.iter().find(|(id, _)| *id == node).and_then(|(_, report)| report.status.as_ref());
    let status = status.ok_or_else(|| Error::not_found(fill!(messages.no_such_node, node)))?;
    let groups: Vec<String> =
        client.drain_leadership(status).await?.into_iter().map(super::nodes::group_name).collect();
    let groups = if groups.is_empty() { messages.nothing.to_owned() } else { groups.join(", ") };
    Ok(fill!(messages.drained, node, groups))
}
