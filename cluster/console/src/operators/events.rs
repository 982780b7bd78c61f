//! Recent events: leadership changes, unreachable peers, rejected requests and operator commands.

use crate::components::render_tabs;
use crate::error::Error;
use crate::i18n::Operators;
use crate::layout;
use crate::logged;
use crate::session::Session;
use crate::table::{Cell, render_table};
use fen_access::audit::format_timestamp;
use fen_access::role::Permission;
use fen_api::node_reports::{ClusterReport, EventKind, NodeEvent};
use maud::{Html, html};
use std::collections::BTreeSet;

/// Identical events from several nodes within this window are merged.
const EVENT_MERGE_WINDOW_MS: u64 = 5_000;

/// An event and the nodes that observed it.
struct MergedEvent {
    event: NodeEvent,
    observer_node_ids: BTreeSet<u64>,
}

const EVENT_KINDS: [EventKind; 4] =
    [EventKind::Leader, EventKind::Peer, EventKind::Refusal, EventKind::Order];

fn name(messages: &Operators, kind: EventKind) -> &'static str {
    match kind {
        EventKind::Leader => messages.leaders,
        EventKind::Peer => messages.peers,
        EventKind::Refusal => messages.rejections,
        EventKind::Order => messages.operator_commands,
    }
}

pub(super) async fn events_page(session: Session) -> Result<Html, Error> {
    let messages = &session.messages().operator_pages;
    // Rejection events identify users.
    if !session.has_permission(Permission::OperateCluster)
        && !session.has_permission(Permission::ReadGrantsAndAuditLog)
    {
        return Err(Error::forbidden(messages.events_restricted));
    }
    let Some(cluster_report) = session.backend_host.cluster_report().await else {
        return Ok(layout::render_page(&session, messages.events, &html! { p { (messages.local_ledger) } }));
    };
    let selected_kind = EVENT_KINDS.into_iter().find(|kind| kind.name() == session.parameter("kind"));
    let merged = merge_events_latest_first(&cluster_report, selected_kind);
    let rows = merged.iter().map(|MergedEvent { event, observer_node_ids: observers }| {
        let at = format_timestamp(event.at_ms);
        [
            Cell::text(messages.when, at.get(..19).unwrap_or(&at).replace('T', " ")),
            Cell::text(messages.kind, name(messages, event.kind())),
            Cell::text(
                messages.description,
                if event.kind() == EventKind::Refusal {
                    layout::render_untranslated(&event.text)
                } else {
                    logged::render(&event.text)
                },
            ),
            Cell::text(
                messages.observed_by,
                observers.iter().map(u64::to_string).collect::<Vec<_>>().join(", "),
            ),
        ]
    });
    let tab = |kind: Option<EventKind>| {
        let label = kind.map_or(messages.all, |kind| name(messages, kind));
        (session.address(&[("kind", kind.map_or("", EventKind::name))]), label, kind == selected_kind)
    };
    let tabs: Vec<_> = [None].into_iter().chain(EVENT_KINDS.map(Some)).map(tab).collect();
    let body = html! {
        (render_tabs(messages.events, &tabs))
        p.quiet { (messages.events_since) }
        div #events data-live { (render_table(rows)) }
    };
    Ok(layout::render_page(&session, messages.events, &body))
}

fn merge_events_latest_first(
    cluster_report: &ClusterReport,
    selected_kind: Option<EventKind>,
) -> Vec<MergedEvent> {
    let all = cluster_report
        .reports
        .iter()
        .flat_map(|(node, report)| report.events.iter().map(move |event| (*node, event)));
    let mut all: Vec<(u64, &NodeEvent)> =
        all.filter(|(_, event)| selected_kind.is_none_or(|kind| event.kind() == kind)).collect();
    all.sort_by_key(|(node, event)| (event.at_ms, *node));
    let mut merged: Vec<MergedEvent> = Vec::new();
    for (node, event) in all {
        let recent = merged
            .iter_mut()
            .rev()
            .take_while(|merged| event.at_ms - merged.event.at_ms <= EVENT_MERGE_WINDOW_MS);
        // If one node reports an event twice, it happened twice.
        let duplicate = recent
            .into_iter()
            .find(|merged| merged.event.text == event.text && !merged.observer_node_ids.contains(&node));
        match duplicate {
            Some(merged) => {
                merged.observer_node_ids.insert(node);
            }
            None => {
                merged.push(MergedEvent { event: event.clone(), observer_node_ids: BTreeSet::from([node]) });
            }
        }
    }
    merged.reverse();
    merged
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_api::node_reports::NodeReport;

    #[test]
    fn event_seen_by_several_nodes_is_listed_once() {
        let event =
            |at_ms, text: &str| NodeEvent { at_ms, kind: EventKind::Leader.into(), text: text.to_owned() };
        let report = |events| NodeReport { events, ..NodeReport::default() };
        let reports = vec![
            (1, report(vec![event(1_000, "shard 1: node 2 leads"), event(90_000, "shard 1: nobody leads")])),
            (2, report(vec![event(1_200, "shard 1: node 2 leads"), event(60_000, "shard 1: node 2 leads")])),
        ];
        let cluster_report = ClusterReport { reports, ..ClusterReport::default() };
        let merged = merge_events_latest_first(&cluster_report, None);
        let merged: Vec<_> =
            merged.iter().map(|merged| (merged.event.at_ms, merged.observer_node_ids.len())).collect();
        assert_eq!(merged, [(90_000, 1), (60_000, 1), (1_000, 2)]);
        assert!(merge_events_latest_first(&cluster_report, Some(EventKind::Order)).is_empty());
    }
}
