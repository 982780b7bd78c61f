//! The values that a shard's proposer reads without waiting for the state machine's thread or another task.

use crate::books::CustomerRecordsView;
use fen_base::error::ServeError;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

/// Values that the state machine publishes after each entry. A stale value only delays an expiry.
/// The router publishes the site's fence, which is never stale.
#[derive(Default)]
pub struct ProposerHints {
    next_reservation_expiry: AtomicU64,
    exceeds_lending_quota: AtomicBool,
    may_have_security_messages: AtomicBool,
    has_claims: AtomicBool,
    /// Published with each checkpoint instead of each entry.
    has_payment_texts: AtomicBool,
    customer_details: Mutex<Arc<CustomerRecordsView>>,
    fence_error: OnceLock<ServeError>,
}

impl ProposerHints {
    pub(super) fn set_next_expiry(&self, next_expiry: Option<u64>) {
        self.next_reservation_expiry.store(next_expiry.unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    /// Must be called before the entry's responses are sent, so that their recipients see the value.
    pub(super) fn set_exceeds_lending_quota(&self, is_exceeded: bool) {
        self.exceeds_lending_quota.store(is_exceeded, Ordering::Relaxed);
    }

    pub(super) fn exceeds_lending_quota(&self) -> bool {
        self.exceeds_lending_quota.load(Ordering::Relaxed)
    }

    pub(super) fn set_may_have_security_messages(&self, value: bool) {
        self.may_have_security_messages.store(value, Ordering::Relaxed);
    }

    pub(super) fn may_have_security_messages(&self) -> bool {
        self.may_have_security_messages.load(Ordering::Relaxed)
    }

    pub(super) fn set_has_payment_texts(&self, has_texts: bool) {
        self.has_payment_texts.store(has_texts, Ordering::Relaxed);
    }

    pub(super) fn has_payment_texts(&self) -> bool {
        self.has_payment_texts.load(Ordering::Relaxed)
    }

    pub(super) fn set_has_claims(&self, has_claims: bool) {
        self.has_claims.store(has_claims, Ordering::Relaxed);
    }

    pub(super) fn has_claims(&self) -> bool {
        self.has_claims.load(Ordering::Relaxed)
    }

    pub(super) fn set_customer_details(&self, details: CustomerRecordsView) {
        *self.customer_details.lock() = Arc::new(details);
    }

    pub(super) fn customer_details(&self) -> Arc<CustomerRecordsView> {
        self.customer_details.lock().clone()
    }

    pub(super) fn set_fence_error(&self, error: &ServeError) {
        self.fence_error.get_or_init(|| error.clone());
    }

    /// Returns the error for every write, if the site is fenced.
    pub(super) fn fence_error(&self) -> Option<&ServeError> {
        self.fence_error.get()
    }

    /// Returns the time at which the next pending transfer expires, or `u64::MAX` if none will.
    pub(super) fn next_expiry(&self) -> u64 {
        self.next_reservation_expiry.load(Ordering::Relaxed)
    }
}
