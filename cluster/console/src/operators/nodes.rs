//! Nodes and shards: who is there, who leads, who lacks what, how the last hour was; and what operators change.

use super::{hour, room};
use crate::layout::{self, TableColumn, Tone, choice, field, form, message};
use crate::session::Session;
use crate::words::Operators;
use fen_access::role::Permission;
use fen_api::report::ClusterReport;
use fen_api::standing::Standing;
use fen_api::troubles::name;
use fen_api::wire;
use fen_terms::shown::count;
use maud::{Markup, html};

pub(super) async fn page(session: Session) -> Markup {
    let words = &session.words().operators;
    let body = match session.host.standing().await {
        None => html! { p { (words.one_ledger) } },
        Some(told) => html! {
            div #nodes data-live {
                @if !told.standing.plan.is_empty() {
                    (message(Tone::Careful, &html! {
                        (words.under_way) ":"
                        ul { @for step in &told.standing.plan { li { (step) } } }
                    }))
                }
                (nodes(words, &told.standing))
                h2 { (words.shards) }
                (shards(words, &told.standing))
                (room::table(words, &told.reports))
            }
            @if session.may(Permission::RunNodes) { (changes(&session, words, &told.standing)) }
            div #hour.charts data-live { (history(words, &told)) }
        },
    };
    layout::page(&session, words.nodes, &body)
}

fn nodes(words: &Operators, standing: &Standing) -> Markup {
    use TableColumn::{Figure, Text};
    let columns = [
        Text(words.node),
        Text(words.state),
        Text(words.leads),
        Text(words.release),
        Figure(words.memory),
        Figure(words.disk_free),
        Figure(words.clock),
        Figure(words.certificate),
        Text(words.addresses),
    ];
    let rows = standing.reply.nodes.iter().map(|node| {
        let health = standing.healths.iter().find(|health| health.node == node.id);
        let fault = standing.silent.iter().find(|(silent, _)| *silent == node.id);
        let release = standing.releases.iter().find(|told| told.node == node.id && told.fault.is_empty());
        let leads = standing.groups.iter().filter(|group| group.leader == node.id);
        let leads: Vec<String> = leads.map(|group| name(group.group)).collect();
        let of = |figure: Option<String>| html! { (figure.unwrap_or_else(|| "–".to_owned())) };
        vec![
            html! { (node.id) },
            html! { @match fault {
                Some((_, reason)) => span.bad-word title=(reason) { (words.silent) },
                None => span.good-word { (words.answers) },
            } },
            html! { (leads.join(", ")) },
            of(release.map(|told| told.release.clone())),
            of(health.map(|health| format!("{} MiB", count(health.memory_bytes >> 20)))),
            of(health.map(|health| format!("{} GiB", count(health.disk_free_bytes >> 30)))),
            of(health.map(|health| format!("{} ms", health.clock_ahead_ms))),
            of(health.and_then(|health| Some(format!("{} {}", health.certificate_days?, words.days)))),
            html! { span.day { (node.client_address) ", " } span.day { (node.peer_address) } },
        ]
    });
    layout::list(&columns, &rows.collect::<Vec<_>>())
}

fn shards(words: &Operators, standing: &Standing) -> Markup {
    use TableColumn::{Figure, Text};
    let columns = [
        Text(words.shard),
        Text(words.leader),
        Text(words.members),
        Text(words.lag),
        Figure(words.entries),
        Figure(words.slots),
    ];
    let rows = standing.groups.iter().map(|group| {
        let behind = group.lags.iter().filter(|lag| lag.entries > 0).max_by_key(|lag| lag.entries);
        vec![
            html! { (name(group.group)) },
            html! {
                @if !standing.commits(group) { span.bad-word { (words.stopped) } }
                @else if group.leader == 0 { (words.nobody) }
                @else { (words.node) " " (group.leader) }
            },
            html! { (listed(&group.voters)) @if !group.learners.is_empty() { " + " (listed(&group.learners)) } },
            html! { @match behind {
                Some(lag) => { (words.node) " " (lag.node) ": " (count(lag.entries)) }
                None => "–",
            } },
            html! { (count(group.applied_index)) },
            html! { @if group.group > 0 { (group.slots) } },
        ]
    });
    layout::list(&columns, &rows.collect::<Vec<_>>())
}

fn listed(nodes: &[u64]) -> String {
    nodes.iter().map(u64::to_string).collect::<Vec<_>>().join(", ")
}

fn history(words: &Operators, told: &ClusterReport) -> Markup {
    let (reports, node) = (&told.reports, words.node);
    html! {
        (hour::of_each((words.memory_hour, count), node, reports, |of| hour::most(of, |sample| sample.memory_bytes >> 20)))
        (hour::of_each((words.entries_hour, hour::tenths), node, reports, |of| hour::rate(of, |sample| sample.entries)))
        (hour::together((words.lag_hour, count), reports, |of| hour::most(of, |sample| sample.lag_entries), u64::max))
    }
}

/// What stands on this page of the cluster, to choose from.
struct Choices {
    nodes: Vec<(String, String)>,
    groups: Vec<(String, String)>,
    shards: Vec<(String, String)>,
}

impl Choices {
    fn of(words: &Operators, standing: &Standing) -> Self {
        let group = |group: &wire::GroupStatus| (group.group.to_string(), name(group.group));
        let node = |node: &wire::Node| (node.id.to_string(), format!("{} {}", words.node, node.id));
        Self {
            nodes: standing.reply.nodes.iter().map(node).collect(),
            groups: standing.groups.iter().map(group).collect(),
            shards: standing.groups.iter().filter(|status| status.group > 0).map(group).collect(),
        }
    }
}

/// A change: what it is called, what one has to know, and its form.
fn change(session: &Session, title: &str, how: &str, action: &str, fields: &Markup) -> Markup {
    html! {
        details name="act" {
            summary { (title) }
            @if !how.is_empty() { p.quiet { (how) } }
            (form(session, action, fields))
        }
    }
}

fn changes(session: &Session, words: &Operators, standing: &Standing) -> Markup {
    let Choices { nodes, groups, shards } = Choices::of(words, standing);
    let next = standing.reply.shards_last + 1;
    let node = |label, name| choice(label, name, &nodes, "");
    let largest = ("0".to_owned(), words.from_largest.to_owned());
    let sources: Vec<(String, String)> = [largest].into_iter().chain(shards.iter().cloned()).collect();
    let on = html! {
        input type="hidden" name="group" value=(next);
        fieldset {
            legend { (words.on_nodes) }
            @for (id, name) in &nodes { label.line { input type="checkbox" name="nodes" value=(id); (name) } }
        }
        (choice(words.from_shard, "from", &sources, "0"))
        button { (words.add_shard) }
    };
    let add = html! {
        (field(words.node_id, "node", "number", ""))
        (field(words.peer_address, "peer", "text", ""))
        (field(words.client_address, "client", "text", ""))
        button { (words.add_node) }
    };
    let remove = html! {
        (node(words.node, "node"))
        label.line { input type="checkbox" name="sure" value="yes" required; (words.sure) }
        button.grave { (words.remove_node) }
    };
    html! {
        h2 { (words.change) }
        p.quiet { (words.changes_how) }
        (layout::acts(&html! {
        (change(session, words.drain, words.drain_how, "/console/nodes/drain",
            &html! { (node(words.node, "node")) button { (words.drain) } }))
        (change(session, words.transfer, "", "/console/nodes/transfer", &html! {
            (choice(words.shard, "group", &groups, "1")) (node(words.transfer_to, "to"))
            button { (words.transfer) }
        }))
        (change(session, words.move_member, "", "/console/nodes/move", &html! {
            (choice(words.shard, "group", &shards, "")) (node(words.from_node, "from")) (node(words.transfer_to, "to"))
            button { (words.move_member) }
        }))
        (change(session, words.add_shard, words.add_shard_how, "/console/nodes/shard", &on))
        (change(session, words.add_node, words.add_node_how, "/console/nodes/add", &add))
        (change(session, words.remove_node, words.remove_node_how, "/console/nodes/remove", &remove))
        }))
    }
}
