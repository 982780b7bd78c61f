//! Turns the matcher's results into alerts, for one name or for the whole customer file.

use super::cases::Alert;
use super::lists::LoadedSanctionsLists;
use super::now_rfc3339;
use crate::error::{InterbankError, Unavailable};
use crate::record_log::hash_fields;
use fen_customers::{CustomerFile, DetailField};
use fen_screening::{ScreeningOutcome, ScreeningResult};
use serde_json::json;

/// The largest number of threads that rescreen customers.
const RESCREENING_THREADS_MAX: usize = 4;

/// The party to whom a decision on a name applies.
#[derive(Clone, Copy)]
pub(super) struct AlertSubject<'a> {
    pub(super) customer: Option<u64>,
    /// The payment and the other side's account number, unless the name is from the customer file.
    pub(super) payment_and_counterparty: Option<(&'a str, &'a str)>,
}

/// Returns the alert for a result, unless the result is clear. The alert's id stays the same as long as the name
/// matches the same entries, so a decision remains valid across versions of the lists.
pub(super) fn alert_unless_clear(
    lists: &LoadedSanctionsLists,
    subject: AlertSubject<'_>,
    name: &str,
    result: &ScreeningResult,
) -> Option<Alert> {
    if result.outcome == ScreeningOutcome::Clear {
        return None;
    }
    let hashes = lists.manifest.list_hashes();
    let list_name =
        |hash: &str| hashes.iter().find(|(_, known)| *known == hash).map_or("", |(name, _)| name.as_str());
    let mut matched_entries_hash: Vec<[&str; 3]> =
        result.hits.iter().map(|hit| [list_name(&hit.list_hash), &hit.entry_id, &hit.name]).collect();
    matched_entries_hash.sort_unstable();
    let matched_entries_hash =
        format!("{:032x}", hash_fields(&[json!(matched_entries_hash).to_string().as_bytes()]));
    let scope = match subject.payment_and_counterparty {
        None => json!(["customer", subject.customer]),
        Some((payment, counterparty)) if counterparty.is_empty() || subject.customer.is_none() => {
            json!(["payment", payment])
        }
        Some((_, counterparty)) => json!(["counterparty", subject.customer, counterparty]),
    };
    let hits = result.hits.iter().map(
        |hit| json!({"list": list_name(&hit.list_hash), "entry": hit.entry_id, "name": hit.name, "score": hit.score, "explanation": hit.explanation}),
    );
    Some(Alert {
        id: format!(
            "{:032x}",
            hash_fields(&[scope.to_string().as_bytes(), name.as_bytes(), matched_entries_hash.as_bytes()])
        ),
        name: name.to_owned(),
        customer: subject.customer.map(|customer| customer.to_string()),
        payment: subject.payment_and_counterparty.map(|(payment, _)| payment.to_owned()),
        is_exact_name_match: result.outcome == ScreeningOutcome::Block,
        hits: hits.collect(),
        matched_entries_hash,
        sanctions_list_hashes: hashes,
        software_version: env!("CARGO_PKG_VERSION").to_owned(),
        opened_at: now_rfc3339(),
    })
}

/// The result of screening the customer file.
pub(super) struct CustomerAlerts {
    /// The numbers of the customers who have a name, sorted.
    pub(super) screened_customers: Vec<u64>,
    pub(super) alerts: Vec<(u64, Alert)>,
}

/// Screens the name and the other name of every customer.
pub(super) fn screen_customers(
    lists: &LoadedSanctionsLists,
    file: &dyn CustomerFile,
) -> Result<CustomerAlerts, InterbankError> {
    let mut names = Vec::new();
    file.for_each_customer(&mut |customer, details| {
        let texts = [DetailField::Name, DetailField::OtherName].map(|field| details.get(field));
        names.extend(
            texts.into_iter().filter(|text| !text.is_empty()).map(|text| (customer, text.to_owned())),
        );
    })?;
    names.sort_unstable();
    names.dedup();
    let screen = |names: &[(u64, String)]| -> Vec<(u64, Alert)> {
        let results = lists.screener.screen_all(names.iter().map(|(_, name)| name.as_str()));
        let alerts = names.iter().zip(results).filter_map(|((customer, name), result)| {
            Some((
                *customer,
                alert_unless_clear(
                    lists,
                    AlertSubject { customer: Some(*customer), payment_and_counterparty: None },
                    name,
                    &result,
                )?,
            ))
        });
        alerts.collect()
    };
    let threads =
        std::thread::available_parallelism().map_or(1, |count| RESCREENING_THREADS_MAX.min(count.get()));
    let parts: Result<Vec<_>, _> = std::thread::scope(|scope| {
        let chunks = names.chunks(names.len().div_ceil(threads).max(1));
        let workers: Vec<_> = chunks.map(|chunk| scope.spawn(|| screen(chunk))).collect();
        workers.into_iter().map(std::thread::ScopedJoinHandle::join).collect()
    });
    let parts = parts.map_err(|_| Unavailable::RescreeningPanicked)?;
    let mut screened_customers: Vec<u64> = names.iter().map(|(customer, _)| *customer).collect();
    screened_customers.dedup();
    Ok(CustomerAlerts { screened_customers, alerts: parts.into_iter().flatten().collect() })
}
