//! Each user's recently viewed customers, for the start page. Held in this process's memory.

use std::collections::{HashMap, VecDeque};
use std::sync::{Mutex, PoisonError};

/// The maximum number of customers per user.
const CUSTOMERS_PER_USER_MAX: usize = 10;
/// The maximum number of users. Beyond that, the store is cleared.
const USERS_MAX: usize = 10_000;

/// The recently viewed customers of all users. See the module documentation.
#[derive(Default)]
pub(crate) struct RecentCustomers(Mutex<HashMap<String, VecDeque<u64>>>);

impl RecentCustomers {
    /// Records that a user viewed a customer.
    pub(crate) fn record_view(&self, principal: &str, customer: u64) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if all.len() >= USERS_MAX && !all.contains_key(principal) {
            all.clear();
        }
        let recent = all.entry(principal.to_owned()).or_default();
        recent.retain(|existing| *existing != customer);
        recent.push_front(customer);
        recent.truncate(CUSTOMERS_PER_USER_MAX);
    }

    /// Returns a user's recently viewed customers, most recent first.
    pub(crate) fn for_user(&self, principal: &str) -> Vec<u64> {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.get(principal).map_or_default(|recent| recent.iter().copied().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recent_customers_are_per_user_and_deduplicated() {
        let recent = RecentCustomers::default();
        (1..=12).chain([5]).for_each(|customer| recent.record_view("anna", customer));
        assert_eq!(recent.for_user("anna"), [5, 12, 11, 10, 9, 8, 7, 6, 4, 3]);
        assert!(recent.for_user("bo").is_empty());
    }
}
