//! The nodes and shards page: membership, leaders, replication lag, the last hour's metrics, and operator
//! actions.

use super::{capacity, hour};
use crate::i18n::Operators;
use crate::layout::{self, Severity, TableColumn, choice, field, form, message};
use crate::session::Session;
use fen_access::role::Permission;
use fen_api::cluster_status::ClusterStatus;
use fen_api::problems::name;
use fen_api::report::ClusterReport;
use fen_api::wire;
use fen_terms::shown::count;
use maud::{Markup, html};

pub(super) async fn page(session: Session) -> Markup {
    let messages = &session.messages().operators;
    let body = match session.host.cluster_report().await {
        None => html! { p { (messages.local_ledger) } },
        Some(cluster_report) => html! {
            div #nodes data-live {
                @if !cluster_report.standing.plan.is_empty() {
                    (message(Severity::Warning, &html! {
                        (messages.in_progress) ":"
                        ul { @for step in &cluster_report.standing.plan { li { (step) } } }
                    }))
                }
                (nodes(messages, &cluster_report.standing))
                h2 { (messages.shards) }
                (shards(messages, &cluster_report.standing))
                (capacity::table(messages, &cluster_report.reports))
            }
            @if session.may(Permission::RunNodes) { (changes(&session, messages, &cluster_report.standing)) }
            div #hour.charts data-live { (history(messages, &cluster_report)) }
        },
    };
    layout::page(&session, messages.nodes, &body)
}

fn nodes(messages: &Operators, cluster_status: &ClusterStatus) -> Markup {
    use TableColumn::{Number, Text};
    let columns = [
        Text(messages.node),
        Text(messages.state),
        Text(messages.leads),
        Text(messages.release),
        Number(messages.memory),
        Number(messages.disk_free),
        Number(messages.clock),
        Number(messages.certificate),
        Text(messages.addresses),
    ];
    let rows = cluster_status.reply.nodes.iter().map(|node| {
        let health = cluster_status.healths.iter().find(|health| health.node == node.id);
        let error = cluster_status.silent.iter().find(|(unresponsive, _)| *unresponsive == node.id);
        let release =
            cluster_status.releases.iter().find(|info| info.node == node.id && info.fault.is_empty());
        let leads = cluster_status.groups.iter().filter(|group| group.leader == node.id);
        let leads: Vec<String> = leads.map(|group| name(group.group)).collect();
        let or_dash = |value: Option<String>| html! { (value.unwrap_or_else(|| "–".to_owned())) };
        vec![
            html! { (node.id) },
            html! { @match error {
                Some((_, reason)) => span.bad-word title=(reason) { (messages.unresponsive) },
                None => span.good-word { (messages.up) },
            } },
            html! { (leads.join(", ")) },
            or_dash(release.map(|info| info.release.clone())),
            or_dash(health.map(|health| format!("{} MiB", count(health.memory_bytes >> 20)))),
            or_dash(health.map(|health| format!("{} GiB", count(health.disk_free_bytes >> 30)))),
            or_dash(health.map(|health| format!("{} ms", health.clock_ahead_ms))),
            or_dash(
                health.and_then(|health| Some(format!("{} {}", health.certificate_days?, messages.days))),
            ),
            html! { span.day { (node.client_address) ", " } span.day { (node.peer_address) } },
        ]
    });
    layout::list(&columns, &rows.collect::<Vec<_>>())
}

fn shards(messages: &Operators, cluster_status: &ClusterStatus) -> Markup {
    use TableColumn::{Number, Text};
    let columns = [
        Text(messages.shard),
        Text(messages.leader),
        Text(messages.replicas),
        Text(messages.lag),
        Number(messages.entries),
        Number(messages.slots),
    ];
    let rows = cluster_status.groups.iter().map(|group| {
        let max_lag = group.lags.iter().filter(|lag| lag.entries > 0).max_by_key(|lag| lag.entries);
        vec![
            html! { (name(group.group)) },
            html! {
                @if !cluster_status.commits(group) { span.bad-word { (messages.stopped) } }
                @else if group.leader == 0 { (messages.no_leader) }
                @else { (messages.node) " " (group.leader) }
            },
            html! { (join_ids(&group.voters)) @if !group.learners.is_empty() { " + " (join_ids(&group.learners)) } },
            html! { @match max_lag {
                Some(lag) => { (messages.node) " " (lag.node) ": " (count(lag.entries)) }
                None => "–",
            } },
            html! { (count(group.applied_index)) },
            html! { @if group.group > 0 { (group.slots) } },
        ]
    });
    layout::list(&columns, &rows.collect::<Vec<_>>())
}

fn join_ids(nodes: &[u64]) -> String {
    nodes.iter().map(u64::to_string).collect::<Vec<_>>().join(", ")
}

fn history(messages: &Operators, cluster_report: &ClusterReport) -> Markup {
    let (reports, node) = (&cluster_report.reports, messages.node);
    html! {
        (hour::per_node_chart((messages.memory_hour, count), node, reports, |samples| hour::maximum(samples, |sample| sample.memory_bytes >> 20)))
        (hour::per_node_chart((messages.entries_hour, hour::tenths), node, reports, |samples| hour::rate(samples, |sample| sample.entries)))
        (hour::combined_chart((messages.lag_hour, count), reports, |samples| hour::maximum(samples, |sample| sample.lag_entries), u64::max))
    }
}

/// The cluster's nodes, groups and shards, as form choices.
struct Choices {
    nodes: Vec<(String, String)>,
    groups: Vec<(String, String)>,
    shards: Vec<(String, String)>,
}

impl Choices {
    fn of(messages: &Operators, cluster_status: &ClusterStatus) -> Self {
        let group = |group: &wire::GroupStatus| (group.group.to_string(), name(group.group));
        let node = |node: &wire::Node| (node.id.to_string(), format!("{} {}", messages.node, node.id));
        Self {
            nodes: cluster_status.reply.nodes.iter().map(node).collect(),
            groups: cluster_status.groups.iter().map(group).collect(),
            shards: cluster_status.groups.iter().filter(|status| status.group > 0).map(group).collect(),
        }
    }
}

/// Renders an operator action: its title, help text and form.
fn change(session: &Session, title: &str, help: &str, action: &str, fields: &Markup) -> Markup {
    html! {
        details name="act" {
            summary { (title) }
            @if !help.is_empty() { p.quiet { (help) } }
            (form(session, action, fields))
        }
    }
}

fn changes(session: &Session, messages: &Operators, cluster_status: &ClusterStatus) -> Markup {
    let Choices { nodes, groups, shards } = Choices::of(messages, cluster_status);
    let next = cluster_status.reply.shards_last + 1;
    let node = |label, name| choice(label, name, &nodes, "");
    let largest = ("0".to_owned(), messages.from_largest.to_owned());
    let sources: Vec<(String, String)> = [largest].into_iter().chain(shards.iter().cloned()).collect();
    let add_shard_fields = html! {
        input type="hidden" name="group" value=(next);
        fieldset {
            legend { (messages.on_nodes) }
            @for (id, name) in &nodes { label.line { input type="checkbox" name="nodes" value=(id); (name) } }
        }
        (choice(messages.from_shard, "from", &sources, "0"))
        button { (messages.add_shard) }
    };
    let add = html! {
        (field(messages.node_id, "node", "number", ""))
        (field(messages.peer_address, "peer", "text", ""))
        (field(messages.client_address, "client", "text", ""))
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
        (layout::content(&html! {
        (change(session, messages.drain, messages.drain_help, "/console/nodes/drain",
            &html! { (node(messages.node, "node")) button { (messages.drain) } }))
        (change(session, messages.transfer, "", "/console/nodes/transfer", &html! {
            (choice(messages.shard, "group", &groups, "1")) (node(messages.transfer_to, "to"))
            button { (messages.transfer) }
        }))
        (change(session, messages.move_replica, "", "/console/nodes/move", &html! {
            (choice(messages.shard, "group", &shards, "")) (node(messages.from_node, "from")) (node(messages.transfer_to, "to"))
            button { (messages.move_replica) }
        }))
        (change(session, messages.add_shard, messages.add_shard_help, "/console/nodes/shard", &add_shard_fields))
        (change(session, messages.add_node, messages.add_node_help, "/console/nodes/add", &add))
        (change(session, messages.remove_node, messages.remove_node_help, "/console/nodes/remove", &remove))
        }))
    }
}
