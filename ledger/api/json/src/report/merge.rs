//! The ways in which the results of several shards are merged into those of one ledger.

use super::document::{ReportDocument, ReportDocuments};
use super::models;
use crate::agreement_reply::DepositProductResponse;
use crate::collections::{PortfolioQuality, RollRates, VintageCurves, WorkList};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::any::Any;
use std::collections::BTreeMap;

/// A strategy for merging the results of several shards.
pub(super) struct MergeStrategy {
    pub(super) merge: fn(Vec<ReportDocuments>) -> serde_json::Result<ReportDocuments>,
    /// Whether only the home shard of the requested account has results.
    pub(super) is_home_shard_only: bool,
}

const fn all_shards(merge: fn(Vec<ReportDocuments>) -> serde_json::Result<ReportDocuments>) -> MergeStrategy {
    MergeStrategy { merge, is_home_shard_only: false }
}

/// For each requested id, takes the result of the shard that found it.
pub(super) const MERGE_BY_ID: MergeStrategy = all_shards(merge_by_id);
/// Concatenates the results of all shards.
pub(super) const MERGE_BY_CONCATENATION: MergeStrategy = all_shards(concatenate_found_results);
/// Uses only the results of the account's home shard.
pub(super) const MERGE_HOME_SHARD_ONLY: MergeStrategy =
    MergeStrategy { merge: concatenate_found_results, is_home_shard_only: true };
/// Takes one result about an account. Only the bank's own accounts are on several shards, and the report must be the
/// same for each of their parts.
pub(super) const MERGE_SINGLE_ACCOUNT_RESULT: MergeStrategy = MergeStrategy {
    merge: |parts| Ok(parts.into_iter().flatten().flatten().take(1).map(Some).collect()),
    is_home_shard_only: true,
};
/// Merges by model, because a model's decisions are stored on its customers' shards.
pub(super) const MERGE_BY_DECISION_MODEL: MergeStrategy = all_shards(merge_credit_model_reports);
/// Takes the newest version of each product. Every shard has all products, except for a version that is still
/// propagating.
pub(super) const MERGE_KEEPING_NEWEST_VERSION: MergeStrategy = all_shards(keep_newest_versions);
/// Takes the longest list. Every shard has all of it, except for entries that are still propagating.
pub(super) const MERGE_KEEPING_LONGEST: MergeStrategy =
    all_shards(|parts| Ok(parts.into_iter().max_by_key(Vec::len).unwrap_or_default()));
/// Merges the shards' sorted pages of loans, and keeps as many as fit on one page.
pub(super) const MERGE_BY_CURSOR: MergeStrategy =
    all_shards(|parts| merge_single_results(parts, WorkList::merge_shard_page));
/// Sums the matching portfolio quality rows of all shards.
pub(super) const MERGE_PORTFOLIO_QUALITY: MergeStrategy =
    all_shards(|parts| merge_single_results(parts, PortfolioQuality::merge));
/// Sums the matching roll rate rows of all shards.
pub(super) const MERGE_ROLL_RATES: MergeStrategy =
    all_shards(|parts| merge_single_results(parts, RollRates::merge));
/// Sums the matching vintage points of all shards.
pub(super) const MERGE_VINTAGE_CURVES: MergeStrategy =
    all_shards(|parts| merge_single_results(parts, VintageCurves::merge));

/// Returns the results of all shards as values.
fn into_values<T: DeserializeOwned + Any>(parts: Vec<ReportDocuments>) -> serde_json::Result<Vec<T>> {
    parts.into_iter().flatten().flatten().map(ReportDocument::into_value).collect()
}

/// Merges the single results of all shards into one.
fn merge_single_results<T: Serialize + DeserializeOwned + Any + Send + Sync>(
    parts: Vec<ReportDocuments>,
    merge: fn(T, T) -> T,
) -> serde_json::Result<ReportDocuments> {
    Ok(vec![into_values(parts)?.into_iter().reduce(merge).map(ReportDocument::from_value)])
}

#[allow(clippy::unnecessary_wraps, reason = "shares a signature with merge functions that read their input")]
fn merge_by_id(parts: Vec<ReportDocuments>) -> serde_json::Result<ReportDocuments> {
    let mut parts = parts.into_iter();
    let mut merged = parts.next().unwrap_or_default();
    for part in parts {
        for (current, candidate) in merged.iter_mut().zip(part) {
            *current = current.take().or(candidate);
        }
    }
    Ok(merged)
}

#[allow(clippy::unnecessary_wraps, reason = "shares a signature with merge functions that read their input")]
fn concatenate_found_results(parts: Vec<ReportDocuments>) -> serde_json::Result<ReportDocuments> {
    Ok(parts.into_iter().flatten().flatten().map(Some).collect())
}

fn merge_credit_model_reports(parts: Vec<ReportDocuments>) -> serde_json::Result<ReportDocuments> {
    let merged = models::merge_shard_reports(into_values(parts)?);
    Ok(merged.into_iter().map(|model| Some(ReportDocument::from_value(model))).collect())
}

fn keep_newest_versions(parts: Vec<ReportDocuments>) -> serde_json::Result<ReportDocuments> {
    let mut newest: BTreeMap<u128, (u32, Option<ReportDocument>)> = BTreeMap::new();
    for document in parts.into_iter().flatten().flatten() {
        let (id, version) = document.inspect(|product: &DepositProductResponse| {
            (product.product_id.parse().unwrap_or_default(), product.version)
        })?;
        let current = newest.entry(id).or_default();
        if version > current.0 {
            *current = (version, Some(document));
        }
    }
    Ok(newest.into_values().map(|(_, document)| document).collect())
}
