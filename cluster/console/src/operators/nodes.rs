//! The nodes and shards page: membership, leaders, replication lag, the last hour's metrics, and operator
//! actions.

use super::{capacity, hour};
use crate::i18n::Operators;
use crate::layout::{self, render_post_form, render_required_field, render_select, render_warning};
use crate::session::Session;
use crate::table::{Cell, render_table};
use fen_access::role::Permission;
use fen_api::cluster_status::ClusterStatus;
use fen_api::node_reports::ClusterReport;
use fen_api::wire;
use fen_terms::shown::count;
use maud::{Html, html};

pub(super) async fn nodes_page(session: Session) -> Html {
    let messages = &session.messages().operator_pages;
    let body = match session.backend_host.cluster_report().await {
        None => html! { p { (messages.local_ledger) } },
        Some(cluster_report) => html! {
            div #nodes data-live {
                @if !cluster_report.standing.plan.is_empty() {
                    (render_warning(html! {
                        (messages.in_progress) ":"
                        ul { @for step in &cluster_report.standing.plan { li { (crate::logged::render(step)) } } }
                    }))
                }
                (render_nodes_table(messages, &cluster_report.standing))
                h2 { (messages.shards) }
                (render_shards_table(messages, &cluster_report.standing))
                (capacity::render_capacity_table(messages, &cluster_report.reports))
            }
            @if session.has_permission(Permission::OperateCluster) { (render_operator_actions(&session, messages, &cluster_report.standing)) }
            div #hour.charts data-live { (render_last_hour_charts(messages, &cluster_report)) }
        },
    };
    layout::render_page(&session, messages.nodes, &body)
}

/// Returns the name of a Raft group.
pub(super) fn group_name(group: u32) -> String {
    let messages = &crate::i18n::MessageCatalog::current().operator_pages;
    if group == 0 { messages.directory.to_owned() } else { crate::i18n::fill!(messages.shard_number, group) }
}

fn render_nodes_table(messages: &Operators, cluster_status: &ClusterStatus) -> Html {
    let rows = cluster_status.reply.nodes.iter().map(|node| {
        let health = cluster_status.healths.iter().find(|health| health.node == node.id);
        let error = cluster_status.silent.iter().find(|(unresponsive, _)| *unresponsive == node.id);
        let release =
            cluster_status.releases.iter().find(|info| info.node == node.id && info.fault.is_empty());
        let leads = cluster_status.groups.iter().filter(|group| group.leader == node.id);
        let leads: Vec<String> = leads.map(|group| group_name(group.group)).collect();
        let or_dash = |value: Option<String>| html! { (value.unwrap_or_else(|| "–".to_owned())) };
        [
            Cell::text(messages.node, node.id),
            Cell::text(
                messages.state,
                html! { @match error {
                    Some((_, reason)) => span.bad-word title=(reason) { (messages.unresponsive) },
                    None => span.good-word { (messages.up) },
                } },
            ),
            Cell::text(messages.leads, leads.join(", ")),
            Cell::text(messages.release, or_dash(release.map(|info| info.release.clone()))),
            Cell::number(
                messages.memory,
                or_dash(health.map(|health| format!("{} MiB", count(health.memory_bytes >> 20)))),
            ),
            Cell::number(
                messages.disk_free,
                or_dash(health.map(|health| format!("{} GiB", count(health.disk_free_bytes >> 30)))),
            ),
            Cell::number(
                messages.clock,
                or_dash(health.map(|health| format!("{} ms", health.clock_ahead_ms))),
            ),
            Cell::number(
                messages.certificate,
                or_dash(
                    health.and_then(|health| Some(format!("{} {}", health.certificate_days?, messages.days))),
                ),
            ),
            Cell::text(
                messages.addresses,
                html! { span.day { (node.client_address) ", " } span.day { (node.peer_address) } },
            ),
        ]
    });
    render_table(rows)
}

fn render_shards_table(messages: &Operators, cluster_status: &ClusterStatus) -> Html {
    let rows = cluster_status.groups.iter().map(|group| {
        let max_lag = group.lags.iter().filter(|lag| lag.entries > 0).max_by_key(|lag| lag.entries);
        [
Cell::text(messages.shard, group_name(group.group)),
Cell::text(messages.leader, html! {
                @if !cluster_status.can_commit(group) && !cluster_status.is_being_created(group) { span.bad-word { (messages.stopped) } }
                @else if group.leader == 0 { (messages.no_leader) }
                @else { (messages.node) " " (group.leader) }
            }),
Cell::text(messages.replicas, html! { (format_node_ids(&group.voters)) @if !group.learners.is_empty() { " + " (format_node_ids(&group.learners)) } }),
Cell::text(messages.lag, html! { @match max_lag {
                Some(lag) => { (messages.node) " " (lag.node) ": " (count(lag.entries)) }
                None => "–",
            } }),
Cell::number(messages.entries, count(group.applied_index)),
Cell::number(messages.slots, html! { @if group.group > 0 { (group.slots) } }),
]
    });
    render_table(rows)
}

fn format_node_ids(nodes: &[u64]) -> String {
    nodes.iter().map(u64::to_string).collect::<Vec<_>>().join(", ")
}

fn render_last_hour_charts(messages: &Operators, cluster_report: &ClusterReport) -> Html {
    let (reports, node) = (&cluster_report.reports, messages.node);
    html! {
        (hour::per_node_chart(messages.memory_hour, count, node, reports, |samples| hour::max_over_samples(samples, |sample| sample.memory_bytes >> 20)))
        (hour::per_node_chart(messages.entries_hour, hour::format_tenths, node, reports, |samples| hour::rate_per_second_tenths(samples, |sample| sample.entries)))
        (hour::render_all_nodes_chart(messages.lag_hour, count, reports, |samples| hour::max_over_samples(samples, |sample| sample.lag_entries), u64::max))
    }
}

fn render_operator_actions(session: &Session, messages: &Operators, cluster_status: &ClusterStatus) -> Html {
    let action = |title: &str, help: &str, address: &str, fields: &Html| {
        let form = render_post_form(session, address, fields);
        layout::render_action(title, &html! { @if !help.is_empty() { p.quiet { (help) } } (form) })
    };
    let group = |group: &wire::RaftGroupStatus| (group.group.to_string(), group_name(group.group));
    let node = |node: &wire::Node| (node.id.to_string(), format!("{} {}", messages.node, node.id));
    let nodes: Vec<_> = cluster_status.reply.nodes.iter().map(node).collect();
    let groups: Vec<_> = cluster_status.groups.iter().map(group).collect();
    let shards: Vec<_> = cluster_status.groups.iter().filter(|status| status.group > 0).map(group).collect();
    let next = cluster_status.reply.shards_last + 1;
    let node = |label, name| render_select(label, name, &nodes, "");
    let largest = ("0".to_owned(), messages.from_largest.to_owned());
    let sources: Vec<(String, String)> = [largest].into_iter().chain(shards.iter().cloned()).collect();
    let add_shard_fields = html! {
        input type="hidden" name="group" value=(next);
        fieldset {
            legend { (messages.on_nodes) }
            @for (id, name) in &nodes { label.line { input type="checkbox" name="nodes" value=(id); (name) } }
        }
        (render_select(messages.from_shard, "from", &sources, "0"))
        button { (messages.add_shard) }
    };
    let add = html! {
        (render_required_field(messages.node_id, "node", "number", ""))
        (render_required_field(messages.peer_address, "peer", "text", ""))
        (render_required_field(messages.client_address, "client", "text", ""))
        button { (messages.add_node) }
    };
    let remove = html! {
        (node(messages.node, "node"))
        label.line { input type="checkbox" name="sure" value="yes" required; (messages.confirm_removal) }
        button.grave { (messages.remove_node) }
    };
    html! {
        h2 { (messages.change) }
        p.quiet { (messages.changes_help) }
        (layout::render_action_row(&html! {
        (action(messages.drain, messages.drain_help, "/console/nodes/drain",
            &html! { (node(messages.node, "node")) button { (messages.drain) } }))
        (action(messages.transfer, "", "/console/nodes/transfer", &html! {
            (render_select(messages.shard, "group", &groups, "1")) (node(messages.transfer_to, "to"))
            button { (messages.transfer) }
        }))
        (action(messages.move_replica, "", "/console/nodes/move", &html! {
            (render_select(messages.shard, "group", &shards, "")) (node(messages.from_node, "from")) (node(messages.transfer_to, "to"))
            button { (messages.move_replica) }
        }))
        (action(messages.add_shard, messages.add_shard_help, "/console/nodes/shard", &add_shard_fields))
        (action(messages.add_node, messages.add_node_help, "/console/nodes/add", &add))
        (action(messages.remove_node, messages.remove_node_help, "/console/nodes/remove", &remove))
        }))
    }
}
