//! One page that tells how the cluster stands: whether money moves, and what to do first where something is wrong.

use super::hour;
use super::room::DiskGrowth;
use crate::fault::Fault;
use crate::layout::{self, Tone, figures, message};
use crate::session::Session;
use crate::words::Operators;
use fen_access::audit::moment;
use fen_access::role::Permission;
use fen_api::report::{ClusterReport, NodeReport};
use fen_api::standing::Standing;
use fen_book::BusinessDate;
use fen_book::batches::{BatchEntry, BatchState};
use fen_terms::Day;
use fen_terms::shown::count;
use maud::{Markup, html};

pub(super) async fn page(session: Session) -> Result<Markup, Fault> {
    Ok(layout::page(&session, session.words().operators.overview, &overview(&session).await?))
}

/// The same without its frame, for the start page.
pub(crate) async fn overview(session: &Session) -> Result<Markup, Fault> {
    let words = &session.words().operators;
    match session.host.standing().await {
        Some(told) => Ok(of_cluster(session, words, &told)),
        None => of_ledger(session, words).await,
    }
}

fn of_cluster(session: &Session, words: &Operators, told: &ClusterReport) -> Markup {
    let standing = &told.standing;
    html! {
        div #now data-live {
            (first(session, words, standing, disk_soon(told)))
            (figures(&now(words, told)))
        }
        div #hour.charts data-live {
            (hour::together((words.transfers_hour, hour::tenths), &told.reports, transfers, |one, other| one + other))
            (hour::together((words.p99_hour, count), &told.reports, |of| latency_us(of).div_ceil(1_000), u64::max))
        }
    }
}

fn transfers(samples: &[fen_api::report::Sample]) -> u64 {
    hour::rate(samples, |sample| sample.transfers)
}

fn latency_us(samples: &[fen_api::report::Sample]) -> u64 {
    hour::most(samples, |sample| sample.latency_p99_us)
}

/// Days until a disk is full, where that is soon.
fn disk_soon(told: &ClusterReport) -> Option<u64> {
    const SOON: u64 = 14;
    disk_days(told).filter(|days| *days < SOON)
}

/// Days until the first disk is full, where that is within a year.
fn disk_days(told: &ClusterReport) -> Option<u64> {
    told.reports.iter().filter_map(|(_, report)| DiskGrowth::of(report)?.days_left()).min()
}

/// What is wrong, the worst first, each with what to do about it.
fn first(session: &Session, words: &Operators, standing: &Standing, disk_soon: Option<u64>) -> Markup {
    let troubles = standing.troubles();
    html! {
        @if standing.reply.nodes.is_empty() && troubles.is_empty() {
            (message(Tone::Careful, &html! { (words.not_founded) }))
        } @else if troubles.is_empty() && disk_soon.is_none() {
            (message(Tone::Good, &html! { (words.all_is_well) }))
        } @else if troubles.is_empty() {
            (message(Tone::Careful, &html! { (words.disk_is_filling) }))
        } @else {
            h2 { (words.to_look_at) }
            @for trouble in &troubles {
                (message(Tone::Bad, &html! { p { strong { (trouble.what) } } p { (trouble.help) } }))
            }
        }
        @if !standing.plan.is_empty() {
            (message(Tone::Careful, &html! { (words.under_way) ":" ul { @for step in &standing.plan { li { (step) } } } }))
        }
        @if let Some(versions) = standing.versions() {
            div.message.careful {
                p { (versions) }
                @if session.may(Permission::RunNodes) {
                    (layout::form(session, "/console/nodes/upgrade", &html! { button { (words.upgrade) } }))
                }
            }
        }
        @match standing.reply.access.as_str() {
            "open" => p.quiet { (words.open) },
            "watched" => p.quiet { (words.watched) },
            _other => {},
        }
    }
}

/// The latest sample of each node.
fn latest(reports: &[(u64, NodeReport)]) -> impl Iterator<Item = &fen_api::report::Sample> {
    reports.iter().filter_map(|(_, report)| report.samples.last())
}

fn now<'a>(words: &'a Operators, told: &ClusterReport) -> Vec<(&'a str, Markup)> {
    let standing = &told.standing;
    let shards = standing.groups.iter().filter(|group| group.group > 0);
    let committing = shards.clone().filter(|group| standing.commits(group)).count();
    let healths = &standing.healths;
    let a_second: u64 = latest(&told.reports).map(|sample| transfers(&[*sample])).sum();
    let p99 = latest(&told.reports).map(|sample| sample.latency_p99_us).max().filter(|us| *us > 0);
    let is_disk_known = told.reports.iter().any(|(_, report)| DiskGrowth::of(report).is_some());
    let certificate = healths.iter().filter_map(|health| health.certificate_days).min();
    let ahead = || healths.iter().map(|health| health.clock_ahead_ms);
    let apart = ahead().max().unwrap_or(0) - ahead().min().unwrap_or(0);
    let backup = healths.iter().filter_map(|health| Some((health.backup_at_ms?, health.backup_is_checked)));
    let spare = standing.spare_nodes();
    vec![
        (words.can_commit, html! { (committing) " / " (shards.count()) }),
        (
            words.spare,
            html! { @match spare { Some(spare) => (spare), None => span.bad-word { (words.spare_none) } } },
        ),
        (words.transfers, html! { (hour::tenths(a_second)) }),
        (words.p99, html! { @match p99 { Some(us) => { (milliseconds(us)) " ms" }, None => "–" } }),
        (
            words.disk,
            html! { @match disk_days(told) {
                Some(days) if disk_soon(told).is_some() => span.bad-word { (days) },
                Some(days) => (days),
                None if is_disk_known => (words.disk_long),
                None => (words.unknown),
            } },
        ),
        (words.certificates, html! { @match certificate { Some(days) => (days), None => "–" } }),
        (words.clocks, html! { (apart) " ms" }),
        (
            words.backup,
            html! { @match backup.max() {
                Some((at, is_checked)) => {
                    (moment(at).get(..16).unwrap_or_default().replace('T', " ")) " "
                    small { @if is_checked { (words.backup_right) } @else { (words.backup_unchecked) } }
                }
                None => span.bad-word { (words.backup_none) },
            } },
        ),
    ]
}

/// Microseconds as milliseconds with one place.
fn milliseconds(us: u64) -> String {
    let tenths = us.div_ceil(100);
    format!("{}.{}", count(tenths / 10), tenths % 10)
}

async fn of_ledger(session: &Session, words: &Operators) -> Result<Markup, Fault> {
    let asked = session.ask(|books| Ok((books.day_end_status()?, books.batches(None)?)));
    let (day, files) = asked.await?;
    let date = |date: Option<BusinessDate>| {
        date.and_then(|date| Day::from_number(date.get()))
            .map_or_else(|| "–".to_owned(), |day| day.to_string())
    };
    let is_open = |entry: &&BatchEntry| !matches!(entry.state, BatchState::Done | BatchState::Cancelled);
    let shown = [
        (words.business_date, html! { (date(day.business_date)) }),
        (words.closed_through, html! { (date(day.last_closed.map(|(day, _)| day))) }),
        (words.files_open, html! { (files.iter().filter(is_open).count()) }),
    ];
    Ok(html! { p.quiet { (words.one_ledger) } (figures(&shown)) })
}
