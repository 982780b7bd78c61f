//! The caller on whose behalf a task runs. It is recorded in the ledger's log, so that history includes it,
//! and in the audit stream.
//!
//! Work that the node initiates itself has no caller.

use super::books::grants::CallerEntry;
use bytes::Bytes;
use fen_access::day_sums::{DailyTotal, DailyTotalKind};
use fen_access::principal::PrincipalKind;
use fen_access::shard_grants::RequesterAndApprover;
use fen_access::{Operation, Principal};
use fen_book::home::SLOTS;
use fen_net::CertificateId;
use fen_raft::GroupId;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::future::Future;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::time::{Instant, sleep_until};

/// The maximum space that a caller takes in a log entry: one or two names, two headers, and padding to 16
/// bytes.
pub(crate) const CALLER_BYTES_MAX: usize = 224;
/// The maximum length of a caller's name in the log.
const LOGGED_NAME_BYTES_MAX: usize = 176;

tokio::task_local! {
    /// The caller on whose behalf this task runs.
    static CALLER: Arc<Caller>;
}

/// The part of a user's daily limit that was allotted to a command. See `gateway/daily_limits.rs`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CommandDailyLimitShare {
    /// The user whose limit applies.
    pub user: Principal,
    /// The command's identifier.
    pub command_id: String,
    /// The generation of the reservation, which its release must name. `None` before behaviour version 6.
    pub generation: Option<u64>,
    /// The amounts that each event moves, with their currency and kind.
    pub moved_by_event: Vec<Vec<(u32, DailyTotalKind, u128)>>,
    /// The user's totals before the amounts were reserved. Meaningless for a retry.
    pub totals_before: Vec<DailyTotal>,
    /// Whether the amounts were reserved under the clock's date, because there was no business date yet.
    pub precedes_first_business_date: bool,
    /// Whether the same command was allowed before, in which case its completed events are already counted.
    pub is_retry: bool,
    /// Whether a shard has executed a part of the command, or may have.
    pub may_have_executed: bool,
}

/// The caller of a request.
#[derive(Debug)]
pub struct Caller {
    /// The authenticated principal, or `None` for an anonymous caller.
    pub principal: Option<Principal>,
    /// The authentication method.
    pub auth_method: &'static str,
    /// The address from which the call came.
    pub remote_ip: Option<IpAddr>,
    /// Whether a second user has approved the request, which means that it is already authorised.
    pub has_second_user_approval: bool,
    /// The caller's certificate. A login that the caller creates ends together with it.
    pub certificate: Option<CertificateId>,
    /// The caller's stated reason, which is shown to a potential approver.
    pub reason_for_approver: String,
    /// Whether the request is a batch that the client merged from independent calls.
    pub is_merged_batch: bool,
    /// Whether the client prefers an error to waiting for a lost shard. See `node/router/fail_fast.rs`.
    fails_fast: bool,
    /// Set if the request may have waited through a pause of this node. See `pause_detector.rs`.
    settings_delayed_until: Option<Instant>,
    /// Whether a command of this request was sent to its shard more than once.
    was_retried: AtomicBool,
    /// Whether a shard has executed a part of this request, or may have.
    has_executed: AtomicBool,
    /// The part of a daily limit that was allotted to the caller's command.
    daily_allowance: Mutex<Option<CommandDailyLimitShare>>,
    /// Whether the command's daily limit has no allowance because the cluster had one shard when it was authorised.
    relies_on_single_shard: AtomicBool,
    /// The slot counts that the request's checks have relied on. See `gateway/new_shards.rs`.
    assumed_slot_counts: Mutex<BTreeMap<GroupId, u32>>,
    /// The caller's identity in the ledger's log, or `None` if the log does not record callers yet.
    logged_identity: Mutex<Option<LoggedIdentity>>,
    audit_details: Mutex<AuditDetails>,
    /// The encrypted descriptions of the request's transfers; see `customer_records/descriptions.rs`.
    descriptions: Mutex<Bytes>,
}

/// A caller's identity as recorded in the ledger's log.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct LoggedIdentity {
    /// The caller's name, and the approver's if there is one.
    name: Arc<str>,
    has_approver: bool,
    /// The version of the directory's grants against which the caller was authorised.
    grants_version: u32,
}

impl LoggedIdentity {
    /// Creates an identity from a name given by a peer or by history.
    pub fn new(name: Arc<str>, grants_version: u32) -> Self {
        Self { name, has_approver: false, grants_version }
    }

    /// Returns the name as recorded in history.
    pub fn name(&self) -> &Arc<str> {
        &self.name
    }

    /// Returns the version of the directory's grants against which the caller was authorised.
    pub fn grants_version(&self) -> u32 {
        self.grants_version
    }

    /// Encodes the identity for a log entry.
    pub fn encode(&self) -> Bytes {
        CallerEntry::encode(self.grants_version, &self.name)
    }
}

/// Details collected during a call, for the audit stream.
#[derive(Default, Debug)]
pub struct AuditDetails {
    /// The operation that the call asked for.
    pub operation: Option<Operation>,
    /// What the call acted on.
    pub target_description: String,
    /// Why the call was rejected, if it was.
    pub rejection_reason: String,
}

impl Caller {
    /// The address from which the call came.
    pub fn new(principal: Option<Principal>, auth_method: &'static str, remote_ip: Option<IpAddr>) -> Self {
        let (
            reason_for_approver,
            is_merged_batch,
            was_retried,
            daily_allowance,
            logged_identity,
            audit_details,
        ) = Default::default();
        Self {
            principal,
            auth_method,
            remote_ip,
            has_second_user_approval: false,
            certificate: None,
            reason_for_approver,
            is_merged_batch,
            fails_fast: false,
            settings_delayed_until: None,
            was_retried,
            has_executed: AtomicBool::new(false),
            daily_allowance,
            relies_on_single_shard: AtomicBool::new(false),
            assumed_slot_counts: Mutex::default(),
            descriptions: Mutex::default(),
            logged_identity,
            audit_details,
        }
    }

    /// Marks the caller to be recorded in the ledger's log. `grants` is the grants version, or `None` if the
    /// log does not record callers. Nodes are never recorded, because benchmarks and tests use node
    /// certificates.
    pub fn with_logged_identity(self, grants: Option<u32>) -> Self {
        let principal = self.principal.as_ref().filter(|principal| principal.kind() != PrincipalKind::Node);
        let logged_identity = principal
            .zip(grants)
            .map(|(principal, grants)| LoggedIdentity::new(principal.qualified_name().clone(), grants));
        Self { logged_identity: Mutex::new(logged_identity), ..self }
    }

    /// Creates an in-process caller, as if authenticated by a certificate.
    pub fn in_process(principal: &Principal, grants: Option<u32>) -> Self {
        Self::new(Some(principal.clone()), "certificate", None).with_logged_identity(grants)
    }

    /// Sets the caller's stated reason.
    pub fn with_reason(self, reason_for_approver: String) -> Self {
        Self { reason_for_approver, ..self }
    }

    /// Sets whether the request is a merged batch.
    pub fn with_merged_batch(self, is_merged_batch: bool) -> Self {
        Self { is_merged_batch, ..self }
    }

    /// Sets whether the client prefers an error to waiting for a lost shard.
    pub fn with_fail_fast(self, fails_fast: bool) -> Self {
        Self { fails_fast, ..self }
    }

    /// Returns whether the client of the current request prefers an error to waiting for a lost shard.
    pub fn current_fails_fast() -> bool {
        CALLER.try_with(|caller| caller.fails_fast).unwrap_or(false)
    }

    /// Sets the time before which the request must not change a setting.
    pub fn with_settings_delayed_until(self, settings_delayed_until: Option<Instant>) -> Self {
        Self { settings_delayed_until, ..self }
    }

    /// Waits until the current request may change a setting. If its client has disconnected, it is cancelled meanwhile.
    pub async fn delay_current_after_pause() {
        if let Ok(Some(until)) = CALLER.try_with(|caller| caller.settings_delayed_until) {
            // Boxed because few requests get here.
            Box::pin(sleep_until(until)).await;
        }
    }

    /// Records that the current request's command is sent again after an attempt that may have applied it.
    pub fn record_retry() {
        if let Some(caller) = Self::current() {
            caller.was_retried.store(true, Ordering::Relaxed);
        }
    }

    /// See [`Self::record_retry`].
    pub fn was_retried(&self) -> bool {
        self.was_retried.load(Ordering::Relaxed)
    }

    /// Sets the certificate that identifies the caller.
    pub fn with_certificate(self, certificate: Option<CertificateId>) -> Self {
        Self { certificate, ..self }
    }

    /// Sets the descriptions that are logged with the request's transfers, on whichever shard and in whichever round.
    pub fn set_descriptions(&self, encoded: Bytes) {
        *self.descriptions.lock() = encoded;
    }

    /// Returns the descriptions of the current request. They are empty for most.
    pub fn current_descriptions() -> Bytes {
        let read = |caller: &Arc<Self>| caller.descriptions.lock().clone();
        CALLER.try_with(read).unwrap_or_default()
    }

    /// Records the part of a daily limit that was allotted to the caller's next command.
    pub fn set_allowance(&self, allowance: Option<CommandDailyLimitShare>) {
        *self.daily_allowance.lock() = allowance;
    }

    /// Records whether the daily limit of the caller's next command is left to the cluster's only shard.
    pub fn set_relies_on_single_shard(&self, relies: bool) {
        self.relies_on_single_shard.store(relies, Ordering::Relaxed);
    }

    /// Returns and clears the value that [`Self::set_relies_on_single_shard`] recorded for the current task's caller.
    pub fn take_current_reliance_on_single_shard() -> bool {
        Self::current().is_some_and(|caller| caller.relies_on_single_shard.swap(false, Ordering::Relaxed))
    }

    /// Records that the request's remaining commands for a shard are valid only while it has this number of slots.
    pub fn assume_slot_count(&self, group: GroupId, slot_count: u32) {
        // The larger count is the older one, so its check implies the other.
        self.assumed_slot_counts
            .lock()
            .entry(group)
            .and_modify(|assumed| *assumed = slot_count.max(*assumed))
            .or_insert(slot_count);
    }

    /// Copies the slot counts that the current task's caller has assumed.
    pub fn inherit_assumed_slot_counts(&self) {
        let assumed = Self::current().map(|current| current.assumed_slot_counts.lock().clone());
        *self.assumed_slot_counts.lock() = assumed.unwrap_or_default();
    }

    /// Returns the slot count with which the current request must send a command to a shard, if any. A request that has
    /// assumed a single shard expects all slots everywhere, so a new shard rejects its commands too.
    pub fn current_assumed_slot_count(group: GroupId) -> Option<u32> {
        let lookup = CALLER.try_with(|caller| {
            let assumed = caller.assumed_slot_counts.lock();
            assumed
                .values()
                .find(|count| **count == u32::from(SLOTS))
                .or_else(|| assumed.get(&group))
                .copied()
        });
        lookup.ok().flatten()
    }

    /// Records that a shard has executed a part of the caller's command, or may have.
    pub(crate) fn record_execution(&self) {
        self.has_executed.store(true, Ordering::Relaxed);
        if let Some(allowance) = &mut *self.daily_allowance.lock() {
            allowance.may_have_executed = true;
        }
    }

    /// Like `Self::record_execution`, for the current task's caller, if any.
    pub fn record_current_execution() {
        let _without_caller = CALLER.try_with(|caller| caller.record_execution());
    }

    /// Returns whether any attempt or part of this request may have been executed.
    pub fn may_have_executed(&self) -> bool {
        self.was_retried() || self.has_executed.load(Ordering::Relaxed)
    }

    /// Like [`Self::may_have_executed`], for the current task's caller.
    pub fn current_may_have_executed() -> bool {
        CALLER.try_with(|caller| caller.may_have_executed()).unwrap_or(false)
    }

    /// Takes the recorded allotment, leaving none.
    pub fn take_allowance(&self) -> Option<CommandDailyLimitShare> {
        self.daily_allowance.lock().take()
    }

    /// Returns the cluster itself as a caller, for follow-up work that the original caller needs no
    /// permission for.
    pub fn cluster_internal() -> Self {
        Self { has_second_user_approval: true, ..Self::new(None, "", None) }
    }

    /// Creates the caller for an approved proposal, acting as its proposer.
    pub fn from_approved_proposal(
        principal: &Principal,
        approved_by: &Principal,
        grants: Option<u32>,
    ) -> Self {
        let caller =
            Self { has_second_user_approval: true, ..Self::new(Some(principal.clone()), "proposal", None) }
                .with_logged_identity(grants);
        caller.record_authorisation(grants.unwrap_or_default(), Some(approved_by));
        caller
    }

    /// Creates a caller forwarded by a peer, which has already authorised the request.
    pub fn from_peer(logged_identity: LoggedIdentity) -> Self {
        Self {
            has_second_user_approval: true,
            logged_identity: Mutex::new(Some(logged_identity)),
            ..Self::new(None, "peer", None)
        }
    }

    /// Records the grants version that authorised the caller's next request, and its approver if one was
    /// needed.
    pub fn record_authorisation(&self, grants: u32, approved_by: Option<&Principal>) {
        let mut logged_identity = self.logged_identity.lock();
        let Some(logged_identity) = &mut *logged_identity else { return };
        logged_identity.grants_version = grants;
        if approved_by.is_some() || logged_identity.has_approver {
            let requesters =
                RequesterAndApprover { requester: self.principal.clone(), approver: approved_by.cloned() };
            (logged_identity.name, logged_identity.has_approver) =
                (Arc::from(requesters.to_string()), approved_by.is_some());
        }
    }

    /// Returns whether the connection itself identifies the caller.
    pub fn is_identified_by_connection(&self) -> bool {
        matches!(self.auth_method, "" | "certificate")
    }

    /// Returns the caller's identity for the ledger's log, if it is recorded there.
    pub fn logged_identity(&self) -> Option<LoggedIdentity> {
        let logged_identity = self.logged_identity.lock().clone();
        logged_identity.filter(|logged_identity| logged_identity.name.len() <= LOGGED_NAME_BYTES_MAX)
    }

    /// Returns the external caller of the current task, if any.
    pub fn current() -> Option<Arc<Self>> {
        CALLER.try_with(Clone::clone).ok()
    }

    /// Runs a future on behalf of this caller.
    pub async fn run_in_scope<T>(self: Arc<Self>, work: impl Future<Output = T>) -> T {
        CALLER.scope(self, work).await
    }

    /// Returns the details collected about the call so far.
    pub fn lock_audit_details(&self) -> MutexGuard<'_, AuditDetails> {
        self.audit_details.lock()
    }

    /// Records the call's operation and subject.
    pub fn record_operation(&self, operation: Operation, subject: impl FnOnce() -> String) {
        let mut details = self.lock_audit_details();
        if details.operation.is_none() {
            details.operation = Some(operation);
            let subject = subject();
            if !subject.is_empty() {
                details.target_description = subject;
            }
        }
    }

    /// Returns whether the subject of a query has been recorded.
    pub fn has_subject(&self) -> bool {
        !self.lock_audit_details().target_description.is_empty()
    }

    /// Records the subject of a query, unless one is already recorded.
    pub fn record_subject(&self, subject: impl FnOnce() -> String) {
        let mut details = self.lock_audit_details();
        if details.target_description.is_empty() {
            details.target_description = subject();
        }
    }

    /// Sets the subject of the call.
    pub fn set_subject(&self, subject: String) {
        self.lock_audit_details().target_description = subject;
    }

    /// Records why the call was rejected, or would be.
    pub fn record_rejection(&self, rejection_reason: String) {
        self.lock_audit_details().rejection_reason = rejection_reason;
    }
}
