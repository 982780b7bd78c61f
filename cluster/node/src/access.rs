//! A node's access control state: the trusted token issuer, the audit stream, and the caller identity that
//! peers pass to each other.
//!
//! A call is authorised against the grants in this node's copy of the directory
//! (`directory/command_content.rs`). Nodes forward only authorised requests, over peer connections that no
//! client certificate can open. Every replica authorises a command again when it enters a shard's log,
//! against the grants at that log position (`shard/books/grants.rs`).

mod keys;

use crate::directory::{Directory, DirectoryChange};
use fen_access::audit::{AuditEntry, AuditFileLimits, AuditLog};
use fen_access::day_sums::DailyTotal;
use fen_access::principal::PrincipalKind;
use fen_access::role::Permission;
use fen_access::token::TokenValidator;
use fen_access::{Operation, Principal, Proposal};
use fen_base::config::TokensConfig;
use fen_base::error::ServeError;
use fen_base::peer_request::{CallerContext, PeerRequest};
use fen_json::abbreviate;
use fen_net::{CertificateId, LogRateLimiter};
use fen_shard::caller::{AuditDetails, Caller};
use fen_shard::skipped::FailedCommand;
use parking_lot::Mutex;
use std::borrow::Cow;
use std::collections::HashMap;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};
use tokio::sync::OwnedMutexGuard;

/// The subdirectory of a node's data directory that holds the audit stream.
pub(crate) const AUDIT_DIRECTORY: &str = "audit";

/// The audit log's reason for a call that ended without a response.
const CANCELLED_CALL_REASON: &str = "the call was cancelled and may have taken effect";

/// A per-user lock, so that only one call at a time reads and updates that user's daily totals.
type DailyTotalsLock = Arc<tokio::sync::Mutex<Vec<DailyTotal>>>;

/// The maximum number of users whose daily totals are cached.
const CACHED_USERS_MAX: usize = 4_096;

/// The state that a node needs to authenticate and audit callers.
pub struct NodeAccess {
    node: u64,
    token_issuer: Option<keys::RefreshingTokenIssuer>,
    audit_log: Option<AuditLog>,
    /// Limits each repeated report of a rejection, in the log or the console's event list, to one a minute.
    rejection_log_limiter: LogRateLimiter,
    /// The users with a daily limit, and their totals as last seen by this node.
    daily_totals: Mutex<HashMap<Principal, DailyTotalsLock>>,
}

impl NodeAccess {
    /// Creates the state for a node that clients can reach, given its data directory and the retention limits
    /// of the audit trail.
    pub fn open(
        node: u64,
        data: &Path,
        retention: AuditFileLimits,
        tokens: Option<&TokensConfig>,
    ) -> io::Result<Self> {
        let token_issuer = tokens.map(keys::build_refreshing_issuer).transpose().map_err(io::Error::other)?;
        let audit = AuditLog::open(&data.join(AUDIT_DIRECTORY), retention)?;
        Ok(Self { audit_log: Some(audit), token_issuer, ..Self::for_internal_node(node) })
    }

    /// Creates the state for a node that is not reachable externally.
    pub fn for_internal_node(node: u64) -> Self {
        Self {
            node,
            token_issuer: None,
            audit_log: None,
            rejection_log_limiter: LogRateLimiter::default(),
            daily_totals: Mutex::default(),
        }
    }

    /// Returns whether bearer tokens are also accepted for authentication.
    pub fn accepts_tokens(&self) -> bool {
        self.token_issuer.is_some()
    }

    /// Returns the trusted token issuer, if any.
    pub fn token_validator(&self) -> Option<&TokenValidator> {
        self.token_issuer.as_ref().map(|watched| &*watched.token_validator)
    }

    /// Refreshes the issuer's keys in case it has a new one.
    pub async fn refresh_keys(&self) {
        if let Some(issuer) = &self.token_issuer {
            issuer.refresh_keys().await;
        }
    }

    /// Records in the audit log that a user logged in to the console with a login link.
    pub fn audit_login(&self, login: &fen_console::Login) {
        let (Some(audit), Some(principal)) = (&self.audit_log, &login.principal) else { return };
        let certificate =
            login.certificate.as_deref().map(|id| CertificateId::from_text(id).serial_hex().to_owned());
        let certificate = certificate.map_or_default(|serial| format!(", certificate {serial}"));
        let entry = AuditEntry {
            node: self.node,
            principal: principal.clone(),
            authentication_method: "link".to_owned(),
            operation: Operation::LogIn.name().to_owned(),
            subject: format!("a login by a link{certificate}"),
            outcome: "answered".to_owned(),
            ..AuditEntry::default()
        };
        audit.record(now_ms(), entry);
    }

    /// Returns the audit log.
    pub fn audit(&self) -> Option<&AuditLog> {
        self.audit_log.as_ref()
    }

    /// Returns the reason why the caller's request was rejected, for the console's event list. The same reason is
    /// returned at most once a minute.
    pub fn rejection_event(&self, caller: &Caller) -> Option<String> {
        let reason =
            Some(caller.lock_audit_details().rejection_reason.clone()).filter(|reason| !reason.is_empty())?;
        self.rejection_log_limiter.record_occurrence(format!("event: {reason}")).map(|_| reason)
    }

    /// Locks a user's daily totals, so that only one call at a time checks them.
    pub async fn lock_daily_totals(&self, person: &Principal) -> OwnedMutexGuard<Vec<DailyTotal>> {
        let user_lock = {
            let mut daily_totals = self.daily_totals.lock();
            if daily_totals.len() >= CACHED_USERS_MAX {
                daily_totals.retain(|_, user_lock| Arc::strong_count(user_lock) > 1);
            }
            daily_totals.entry(person.clone()).or_default().clone()
        };
        user_lock.lock_owned().await
    }

    /// Audits the outcome of a proposal that one user requested and another approved.
    pub fn audit_approval(
        &self,
        proposal: &Proposal,
        approved_by: &Principal,
        description: &str,
        outcome: &str,
    ) {
        let Some(audit) = &self.audit_log else { return };
        let entry = AuditEntry {
            node: self.node,
            principal: proposal.requester.to_string(),
            approved_by: approved_by.to_string(),
            authentication_method: "proposal".to_owned(),
            operation: proposal.operation.clone(),
            subject: format!("{} (proposal {}): {description}", proposal.description, proposal.id),
            outcome: outcome.to_owned(),
            ..AuditEntry::default()
        };
        audit.record(now_ms(), entry);
    }

    /// Audits that a command in a shard's log is skipped because a quorum of its replicas failed on it.
    pub(crate) fn audit_skipped_command(&self, group: u32, failed: &FailedCommand) {
        let Some(audit) = &self.audit_log else { return };
        let FailedCommand { log_index, operation_name, reason, quarantined_item, .. } = failed;
        let quarantine_note = quarantined_item
            .as_ref()
            .map_or_default(|record| format!(", {} {} is quarantined", record.kind, record.id));
        let log_index = AuditEntry {
            node: self.node,
            operation: "pass_over".to_owned(),
            subject: format!("{operation_name} in entry {log_index} of shard {group}{quarantine_note}"),
            outcome: "passed_over".to_owned(),
            rejection_reason: reason.clone(),
            ..AuditEntry::default()
        };
        audit.record(now_ms(), log_index);
    }

    /// Returns a guard that audits a call, whether it completes or is cancelled.
    pub fn audit_on_drop<'a>(
        &'a self,
        caller: &'a Caller,
        is_enforced: bool,
        api_call: &'a str,
    ) -> CallAuditGuard<'a> {
        CallAuditGuard { access: self, caller, is_enforced, api_call, outcome: None }
    }

    /// Audits a call. Completed payments by programs are omitted because history records their caller, and so are
    /// reads of the cluster status.
    pub fn audit_call(&self, caller: &Caller, is_enforced: bool, api_call: &str, outcome: &str) {
        let Some(audit) = &self.audit_log else { return };
        let notes = caller.lock_audit_details();
        let is_routine = is_routine_call(caller, &notes, is_enforced);
        if is_routine && outcome == "answered" && notes.rejection_reason.is_empty() {
            return;
        }
        let entry = AuditEntry {
            node: self.node,
            principal: caller.principal.as_ref().map_or_default(Principal::to_string),
            authentication_method: caller.auth_method.to_owned(),
            source_address: caller.remote_ip.map_or_default(|from| from.to_string()),
            operation: notes.operation.map_or("", Operation::name).to_owned(),
            subject: abbreviate(&notes.target_description).into(),
            api_call: abbreviate(api_call).into(),
            outcome: outcome.to_owned(),
            rejection_reason: abbreviate(&notes.rejection_reason).into(),
            ..AuditEntry::default()
        };
        audit.record(now_ms(), entry);
    }
}

/// Returns whether a call is audited only if it fails.
fn is_routine_call(caller: &Caller, notes: &AuditDetails, is_enforced: bool) -> bool {
    let permission = notes.operation.map(Operation::permission);
    let is_access_operation =
        matches!(permission, Some(Permission::GrantAccess | Permission::ReadGrantsAndAuditLog));
    // Payments by programs are numerous, and history names their caller. They alone have no description.
    let is_person =
        caller.principal.as_ref().is_some_and(|principal| principal.kind() == PrincipalKind::Person);
    match permission {
        Some(Permission::ViewStatus) => notes.operation == Some(Operation::ReadStatus),
        Some(Permission::Pay) if !is_person && notes.target_description.is_empty() => true,
        None => true,
        Some(_) => !is_enforced && !is_access_operation,
    }
}

/// Audits a call when it is dropped. A call that is cancelled, because its client has disconnected, may already have taken
/// effect.
#[must_use]
pub struct CallAuditGuard<'a> {
    access: &'a NodeAccess,
    caller: &'a Caller,
    is_enforced: bool,
    api_call: &'a str,
    /// `None` until the call has a response.
    outcome: Option<&'static str>,
}

impl CallAuditGuard<'_> {
    /// Audits the call with the outcome of its response.
    pub fn finish(mut self, outcome: &'static str) {
        self.outcome = Some(outcome);
    }
}

impl Drop for CallAuditGuard<'_> {
    fn drop(&mut self) {
        if self.outcome.is_none() {
            let mut notes = self.caller.lock_audit_details();
            if notes.rejection_reason.is_empty() {
                // Clients abandon many payments and status queries during an overload.
                if is_routine_call(self.caller, &notes, self.is_enforced) {
                    return;
                }
                CANCELLED_CALL_REASON.clone_into(&mut notes.rejection_reason);
            }
        }
        self.access.audit_call(
            self.caller,
            self.is_enforced,
            self.api_call,
            self.outcome.unwrap_or("unavailable"),
        );
    }
}

/// Returns the current time in milliseconds since the Unix epoch.
pub(crate) fn now_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// Returns the version of a directory's grants, or `None` before the cluster is initialised.
pub fn known_grants_version(directory: &Directory) -> Option<u32> {
    directory.is_initialised().then(|| directory.access_control.grants_version())
}

/// Records an access rejection in the current caller's audit details. This also covers a call that the gateway
/// admitted and a shard then rejected.
pub fn record_rejection(error: &ServeError) {
    if let (
        ServeError::Forbidden(_) | ServeError::NeedsApproval(_) | ServeError::AwaitingApproval { .. },
        Some(caller),
    ) = (error, Caller::current())
    {
        caller.record_rejection(error.to_string());
    }
}

/// Attaches the caller's name and descriptions to a request that enters a log on another node. A directory change carries the
/// name itself.
pub(crate) fn attach_caller(request: &PeerRequest) -> Cow<'_, PeerRequest> {
    let enters_a_log = matches!(
        request,
        PeerRequest::SubmitCommand(_)
            | PeerRequest::SubmitCrossShardBatch(..)
            | PeerRequest::PaymentFileCommand(_)
    );
    let (identity, descriptions) =
        (Caller::current().and_then(|caller| caller.logged_identity()), Caller::current_descriptions());
    if !enters_a_log || (identity.is_none() && descriptions.is_empty()) {
        return Cow::Borrowed(request);
    }
    let (caller, grants_version) =
        identity.map_or_default(|identity| (identity.name().clone(), identity.grants_version()));
    let behalf = CallerContext { caller, grants_version, descriptions: descriptions.into() };
    Cow::Owned(PeerRequest::OnBehalfOf(behalf, Box::new(request.clone())))
}

/// Wraps a change with its requester, if there is one. Grant changes carry the requester themselves.
pub(crate) fn attach_requester_to_change(change: &DirectoryChange) -> Cow<'_, DirectoryChange> {
    let authorises_itself = matches!(
        change,
        DirectoryChange::Access(_)
            | DirectoryChange::GrantWithRequestId(_)
            | DirectoryChange::Found { .. }
            | DirectoryChange::FoundAtVersion { .. }
            | DirectoryChange::Site(_)
    );
    let caller = Caller::current().filter(|_| !authorises_itself);
    match caller.and_then(|caller| caller.logged_identity()) {
        Some(caller) => Cow::Owned(DirectoryChange::WithCaller {
            caller: caller.name().to_string(),
            change: Box::new(change.clone()),
        }),
        None => Cow::Borrowed(change),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_access::audit::AuditQuery;

    #[test]
    fn cancelled_call_is_audited_unless_it_is_routine() {
        let data = tempfile::tempdir().unwrap();
        let access = NodeAccess::open(1, data.path(), AuditFileLimits::default(), None).unwrap();
        for (operation, outcome) in [
            (Operation::EraseCustomer, Some("answered")),
            (Operation::EraseCustomer, None),
            (Operation::CreateTransfers, None),
        ] {
            let caller = Caller::new(Some("service/app".parse().unwrap()), "certificate", None);
            caller.record_operation(operation, String::new);
            let audit = access.audit_on_drop(&caller, true, "");
            if let Some(outcome) = outcome {
                audit.finish(outcome);
            }
        }
        let lines = access.audit().unwrap().read(&AuditQuery { limit: 10, ..AuditQuery::default() }).unwrap();
        let lines: Vec<[&str; 3]> =
            lines.iter().map(|line| [&*line.operation, &*line.outcome, &*line.rejection_reason]).collect();
        assert_eq!(
            lines,
            [["erase_customer", "answered", ""], ["erase_customer", "unavailable", CANCELLED_CALL_REASON]]
        );
    }
}
