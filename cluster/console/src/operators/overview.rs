//! The cluster overview page: whether transfers can commit, and what to do first if something is wrong.

use super::capacity::DiskGrowth;
use super::hour;
use crate::error::Error;
use crate::i18n::{MessageCatalog, Operators};
use crate::layout::{self, render_error, render_key_metrics, render_success, render_warning};
use crate::logged;
use crate::session::Session;
use fen_access::audit::format_timestamp;
use fen_access::role::Permission;
use fen_api::cluster_status::ClusterStatus;
use fen_api::node_reports::{ClusterReport, NodeReport};
use fen_api::problems::Diagnosis;
use fen_terms::shown::count;
use maud::{Html, html};

pub(super) async fn overview_page(session: Session) -> Result<Html, Error> {
    let body = render_overview(&session).await?;
    Ok(layout::render_page(&session, session.messages().operator_pages.overview, &body))
}

/// Lists what the cluster lacks for production, as `fen cluster check` does.
pub(super) async fn readiness_page(session: Session) -> Result<Html, Error> {
    let (messages, report) =
        (&session.messages().operator_pages, session.backend_host.cluster_report().await);
    let report = report.ok_or_else(|| Error::not_found(messages.local_ledger))?;
    let findings = report.standing.production_findings();
    let verdict =
        if findings.is_empty() { render_success(messages.ready) } else { render_warning(messages.not_ready) };
    let body = html! {
        (verdict)
        (render_key_metrics(&[(messages.backup, render_restorable_time(messages, &report.standing))]))
        @for finding in &findings { (render_warning(render_problem(finding))) }
    };
    Ok(layout::render_page(&session, messages.readiness, &body))
}

/// Renders a problem with its remedy. In another language than English, those are the detail of its code's translation.
fn render_problem(Diagnosis { code, problem }: &Diagnosis) -> Html {
    let Some(text) = MessageCatalog::current().language.message_for_code("problem", code) else {
        return html! { p { strong { (problem.what) } } p { (problem.help) } };
    };
    html! { p { strong { (text) } } (layout::render_detail(&format!("{}; {}", problem.what, problem.help))) }
}

fn render_restorable_time(messages: &Operators, cluster_status: &ClusterStatus) -> Html {
    html! { @match cluster_status.restorable_until_ms() {
        Some(at) => { (format_timestamp(at).get(..16).unwrap_or_default().replace('T', " ")) " " small { "UTC" } },
        None => span.bad-word { (messages.backup_none) },
    } }
}

/// Renders the overview without the page layout, for the start page.
pub(crate) async fn render_overview(session: &Session) -> Result<Html, Error> {
    let messages = &session.messages().operator_pages;
    let report = session.backend_host.cluster_report().await;
    Ok(cluster_overview(session, messages, &report.ok_or_else(|| Error::not_found(messages.local_ledger))?))
}

fn cluster_overview(session: &Session, messages: &Operators, cluster_report: &ClusterReport) -> Html {
    let cluster_status = &cluster_report.standing;
    html! {
        div #now data-live {
            (render_alerts(session, messages, cluster_status, days_until_disk_full_if_soon(cluster_report)))
            (render_key_metrics(&current_metrics(messages, cluster_report)))
        }
        div #hour.charts data-live {
            (hour::render_all_nodes_chart(messages.transfers_hour, hour::format_tenths, &cluster_report.reports, transfers_per_second_tenths, |left, right| left + right))
            (hour::render_all_nodes_chart(messages.p99_hour, count, &cluster_report.reports, |samples| worst_p99_latency_us(samples).div_ceil(1_000), u64::max))
        }
    }
}

fn transfers_per_second_tenths(samples: &[fen_api::node_reports::MetricsSample]) -> u64 {
    hour::rate_per_second_tenths(samples, |sample| sample.transfers)
}

fn worst_p99_latency_us(samples: &[fen_api::node_reports::MetricsSample]) -> u64 {
    hour::max_over_samples(samples, |sample| sample.latency_p99_us)
}

/// Returns the days until a disk is full, if that is soon.
fn days_until_disk_full_if_soon(cluster_report: &ClusterReport) -> Option<u64> {
    const DISK_FULL_WARNING_DAYS: u64 = 14;
    days_until_first_disk_full(cluster_report).filter(|days| *days < DISK_FULL_WARNING_DAYS)
}

/// Returns the days until the first disk is full, if that is within a year.
fn days_until_first_disk_full(cluster_report: &ClusterReport) -> Option<u64> {
    cluster_report
        .reports
        .iter()
        .filter_map(|(_, report)| DiskGrowth::from_report(report)?.days_until_full())
        .min()
}

/// Renders the current problems, most severe first, each with its remedy.
fn render_alerts(
    session: &Session,
    messages: &Operators,
    cluster_status: &ClusterStatus,
    disk_soon: Option<u64>,
) -> Html {
    let problems = cluster_status.diagnoses();
    html! {
        @if cluster_status.reply.nodes.is_empty() && problems.is_empty() {
            (render_warning(messages.not_bootstrapped))
        } @else if problems.is_empty() && disk_soon.is_none() {
            (render_success(messages.healthy))
        } @else if problems.is_empty() {
            (render_warning(messages.disk_is_filling))
        } @else {
            h2 { (messages.needs_attention) }
            @for problem in &problems { (render_error(render_problem(problem))) }
        }
        @if !cluster_status.plan.is_empty() {
            (render_warning(html! { (messages.in_progress) ":" ul { @for step in &cluster_status.plan { li { (logged::render(step)) } } } }))
        }
        @if let Some(versions) = cluster_status.version_notice() {
            div.message.careful {
                p { (logged::render(&versions)) }
                @if session.has_permission(Permission::OperateCluster) {
                    (layout::render_post_form(session, "/console/nodes/upgrade", &html! { button { (messages.upgrade) } }))
                }
            }
        }
        @match cluster_status.reply.access.as_str() {
            "open" => p.quiet { (messages.access_open) },
            "administered" => p.quiet { (messages.access_administered) },
            _other => {},
        }
    }
}

/// Returns the latest sample of each node.
fn latest_samples(
    reports: &[(u64, NodeReport)],
) -> impl Iterator<Item = &fen_api::node_reports::MetricsSample> {
    reports.iter().filter_map(|(_, report)| report.samples.last())
}

fn current_metrics<'a>(messages: &'a Operators, cluster_report: &ClusterReport) -> Vec<(&'a str, Html)> {
    let cluster_status = &cluster_report.standing;
    let shards = cluster_status
        .groups
        .iter()
        .filter(|group| group.group > 0 && !cluster_status.is_being_created(group));
    let committing = shards.clone().filter(|group| cluster_status.can_commit(group)).count();
    let healths = &cluster_status.healths;
    let transfer_rate: u64 =
        latest_samples(&cluster_report.reports).map(|sample| transfers_per_second_tenths(&[*sample])).sum();
    let p99 = latest_samples(&cluster_report.reports)
        .map(|sample| sample.latency_p99_us)
        .max()
        .filter(|us| *us > 0);
    let is_disk_known =
        cluster_report.reports.iter().any(|(_, report)| DiskGrowth::from_report(report).is_some());
    let certificate = healths.iter().filter_map(|health| health.certificate_days).min();
    let clock_skew_ms = cluster_status.clock_spread_ms();
    let spare = cluster_status.tolerated_node_failures();
    vec![
        (messages.can_commit, html! { (committing) " / " (shards.count()) }),
        (
            messages.failures_tolerated,
            html! { @match spare { Some(spare) => (spare), None => span.bad-word { (messages.unavailable) } } },
        ),
        (messages.transfers, html! { (hour::format_tenths(transfer_rate)) }),
        (messages.p99, html! { @match p99 { Some(us) => { (format_us_as_ms(us)) " ms" }, None => "–" } }),
        (
            messages.disk,
            html! { @match days_until_first_disk_full(cluster_report) {
                Some(days) if days_until_disk_full_if_soon(cluster_report).is_some() => span.bad-word { (days) },
                Some(days) => (days),
                None if is_disk_known => (messages.over_a_year),
                None => (messages.unknown),
            } },
        ),
        (messages.certificates, html! { @match certificate { Some(days) => (days), None => "–" } }),
        (messages.clocks, html! { (clock_skew_ms) " ms" }),
        (messages.backup, render_restorable_time(messages, cluster_status)),
    ]
}

/// Formats microseconds as milliseconds with one decimal place.
fn format_us_as_ms(us: u64) -> String {
    let tenths = us.div_ceil(100);
    format!("{}.{}", count(tenths / 10), tenths % 10)
}
