//! Name search over records that are stored elsewhere, such as in a shard of a cluster.

use crate::details::CustomerDetails;
use crate::names::{NameIndex, NameQuery};
use crate::request::CustomerSearchHit;
use std::collections::HashMap;

/// The maximum number of customers that a search returns.
pub(crate) const RESULTS_MAX: usize = 200;

/// An in-memory index from names, identity numbers and telephone numbers to customer numbers.
#[derive(Default)]
pub struct SearchIndex {
    names: NameIndex,
    /// The customer of each row.
    customer_by_row: Vec<u64>,
    row_by_customer: HashMap<u64, u32>,
}

impl SearchIndex {
    /// Replaces the indexed details of customers. `None` removes a customer.
    pub fn update(&mut self, changes: &[(u64, Option<CustomerDetails>)]) {
        let mut stale_rows: Vec<u32> =
            changes.iter().filter_map(|(customer, _)| self.row_by_customer.get(customer).copied()).collect();
        stale_rows.sort_unstable();
        self.names.remove(&stale_rows);
        for (customer, details) in changes {
            let Some(details) = details else { continue };
            let row = *self.row_by_customer.entry(*customer).or_insert_with(|| {
                self.customer_by_row.push(*customer);
                u32::try_from(self.customer_by_row.len() - 1).unwrap_or(u32::MAX)
            });
            self.names.add(row, *customer, details);
        }
    }

    /// Returns the customers that may match. Two numbers can have the same hash, so pass their details to
    /// [`SearchIndex::best_matches`].
    pub fn candidates(&self, text: &str, limit: usize) -> Vec<u64> {
        let Some(query) = NameQuery::parse(text) else { return Vec::new() };
        let rows = self.names.find(&query, limit.min(RESULTS_MAX));
        rows.into_iter()
            .filter_map(|row| self.customer_by_row.get(usize::try_from(row).ok()?).copied())
            .collect()
    }

    /// Returns those of `candidates` that a search of a single customer file would return.
    pub fn best_matches(
        mut candidates: Vec<CustomerSearchHit>,
        text: &str,
        limit: usize,
    ) -> Vec<CustomerSearchHit> {
        let Some(query) = NameQuery::parse(text) else { return Vec::new() };
        candidates.retain(|found| query.matches(found.customer, &found.details));
        candidates.sort_by_key(|found| found.customer);
        candidates.dedup_by_key(|found| found.customer);
        let mut names = NameIndex::default();
        for (row, found) in (0..).zip(&candidates) {
            names.add(row, found.customer, &found.details);
        }
        let rows = names.find(&query, limit.min(RESULTS_MAX));
        rows.into_iter().filter_map(|row| candidates.get(usize::try_from(row).ok()?).cloned()).collect()
    }
}
