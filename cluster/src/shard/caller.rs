//! Who asks for what a task does: named in the books' log, so that history tells it, and in the audit stream.
//!
//! What is done inside the node has no caller.

use super::books::grants::CallerEntry;
use bytes::Bytes;
use fen_access::day_sums::DaySum;
use fen_access::principal::PrincipalKind;
use fen_access::shard_grants::Requesters;
use fen_access::{Operation, Principal};
use fen_net::CertificateId;
use std::future::Future;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// What naming a caller takes in an entry of the log, at most: a name or two, two heads, and what fills up to 16.
pub(crate) const CALLER_BYTES_MAX: usize = 224;
/// The longest text that names a caller there.
const LOGGED_NAME_BYTES_MAX: usize = 176;

tokio::task_local! {
    /// Who asked for what this task does.
    static CALLER: Arc<Caller>;
}

/// What a command was allowed of somebody's day; see `gateway/day_sums.rs`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct DailyAllowance {
    /// Whose day it is.
    pub(crate) person: Principal,
    /// Names the command.
    pub(crate) command: String,
    /// What each event adds to the sums.
    pub(crate) events: Vec<Vec<DaySum>>,
    /// Whether the same command was allowed before: what was done by then is counted.
    pub(crate) is_retry: bool,
}

/// Who asks for something.
#[derive(Debug)]
pub(crate) struct Caller {
    /// Whom the node takes them for; `None` where nobody was named.
    pub(crate) principal: Option<Principal>,
    /// By what.
    pub(crate) auth_method: &'static str,
    pub(crate) from: Option<IpAddr>,
    /// Whether a second person has released it: then it was judged.
    pub(crate) is_approved: bool,
    /// The certificate that says so, by which a login that they make ends with it.
    pub(crate) certificate: Option<CertificateId>,
    /// Why they ask, in their words: for who may have to approve it.
    pub(crate) reason: String,
    /// What their command was allowed of a sum of the day.
    allowance: Mutex<Option<DailyAllowance>>,
    /// As the books' log names them; not where it does not know callers yet.
    logged_identity: Mutex<Option<LoggedIdentity>>,
    details: Mutex<AuditDetails>,
}

/// Who asks, for the books' log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct LoggedIdentity {
    /// Their name, and the second person's, where there is one.
    name: Arc<str>,
    has_approver: bool,
    /// How many changes of the directory's grants were known where they were judged.
    grants: u32,
}

impl LoggedIdentity {
    /// As a peer or history has it.
    pub(crate) fn new(name: Arc<str>, grants: u32) -> Self {
        Self { name, has_approver: false, grants }
    }

    /// As history has it.
    pub(crate) fn name(&self) -> &Arc<str> {
        &self.name
    }

    /// How many changes of the directory's grants were known where they were judged.
    pub(crate) fn grants(&self) -> u32 {
        self.grants
    }

    /// As an entry of the log says it.
    pub(crate) fn encode(&self) -> Bytes {
        CallerEntry::encode(self.grants, &self.name)
    }
}

/// What is learned of a call on its way, for the audit stream.
#[derive(Default, Debug)]
pub(crate) struct AuditDetails {
    pub(crate) operation: Option<Operation>,
    pub(crate) subject: String,
    pub(crate) rejection_reason: String,
}

impl Caller {
    pub(crate) fn new(principal: Option<Principal>, auth_method: &'static str, from: Option<IpAddr>) -> Self {
        let (reason, allowance, logged_identity, details) = Default::default();
        Self { principal, auth_method, from, is_approved: false, certificate: None, reason, allowance, logged_identity, details }
    }

    /// The same, to be named in the books' log, where that knows callers: then it says how many changes of the grants are known.
    /// A node is none: benches and tests ask with its certificate.
    pub(crate) fn named_in_log(self, grants: Option<u32>) -> Self {
        let principal = self.principal.as_ref().filter(|principal| principal.kind() != PrincipalKind::Node);
        let logged_identity = principal.zip(grants).map(|(principal, grants)| LoggedIdentity::new(Arc::from(principal.to_string()), grants));
        Self { logged_identity: Mutex::new(logged_identity), ..self }
    }

    /// Somebody whom a certificate would name so; for callers within the process.
    pub(crate) fn in_process(principal: &Principal, grants: Option<u32>) -> Self {
        Self::new(Some(principal.clone()), "certificate", None).named_in_log(grants)
    }

    /// The same, who says why.
    pub(crate) fn with_reason(self, reason: String) -> Self {
        Self { reason, ..self }
    }

    /// The same, known by this certificate.
    pub(crate) fn with_certificate(self, certificate: Option<CertificateId>) -> Self {
        Self { certificate, ..self }
    }

    /// Their next command was allowed so much of a sum of the day.
    pub(crate) fn set_allowance(&self, allowance: Option<DailyAllowance>) {
        *self.allowance.lock().unwrap_or_else(PoisonError::into_inner) = allowance;
    }

    /// What that was, once.
    pub(crate) fn take_allowance(&self) -> Option<DailyAllowance> {
        self.allowance.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    /// The cluster itself, where somebody's asking has it do what they need not be allowed to.
    pub(crate) fn cluster() -> Self {
        Self { is_approved: true, ..Self::new(None, "", None) }
    }

    /// The one who made a proposal, once somebody has released it.
    pub(crate) fn from_proposal(principal: &Principal, approved_by: &Principal, grants: Option<u32>) -> Self {
        let caller =
            Self { is_approved: true, ..Self::new(Some(principal.clone()), "proposal", None) }.named_in_log(grants);
        caller.record_authorisation(grants.unwrap_or_default(), Some(approved_by));
        caller
    }

    /// As a peer names them, which has judged what they ask for.
    pub(crate) fn from_peer(logged_identity: LoggedIdentity) -> Self {
        Self { is_approved: true, logged_identity: Mutex::new(Some(logged_identity)), ..Self::new(None, "peer", None) }
    }

    /// What they ask for next was let in by so many changes of the grants, and by a second person, where one was needed.
    pub(crate) fn record_authorisation(&self, grants: u32, approved_by: Option<&Principal>) {
        let mut logged_identity = self.logged_identity.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(logged_identity) = &mut *logged_identity else { return };
        logged_identity.grants = grants;
        if approved_by.is_some() || logged_identity.has_approver {
            let requesters = Requesters { requester: self.principal.clone(), released_by: approved_by.cloned() };
            (logged_identity.name, logged_identity.has_approver) = (Arc::from(requesters.to_string()), approved_by.is_some());
        }
    }

    /// Whether the connection itself says who they are.
    pub(crate) fn is_identified_by_connection(&self) -> bool {
        matches!(self.auth_method, "" | "certificate")
    }

    /// How the books' log names them, if it does.
    pub(crate) fn logged_identity(&self) -> Option<LoggedIdentity> {
        let logged_identity = self.logged_identity.lock().unwrap_or_else(PoisonError::into_inner).clone();
        logged_identity.filter(|logged_identity| logged_identity.name.len() <= LOGGED_NAME_BYTES_MAX)
    }

    /// Who asked for what this task does, if somebody outside did.
    pub(crate) fn current() -> Option<Arc<Self>> {
        CALLER.try_with(Clone::clone).ok()
    }

    /// Does something as asked for by them.
    pub(crate) async fn scope<T>(self: Arc<Self>, work: impl Future<Output = T>) -> T {
        CALLER.scope(self, work).await
    }

    /// What is known of the call so far.
    pub(crate) fn details(&self) -> MutexGuard<'_, AuditDetails> {
        self.details.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// What the call turned out to be.
    pub(crate) fn record_operation(&self, operation: Operation, subject: impl FnOnce() -> String) {
        let mut details = self.details();
        if details.operation.is_none() {
            details.operation = Some(operation);
            let subject = subject();
            if !subject.is_empty() {
                details.subject = subject;
            }
        }
    }

    /// Whether it is known what a question is about.
    pub(crate) fn has_subject(&self) -> bool {
        !self.details().subject.is_empty()
    }

    /// What a question is about, unless that is known.
    pub(crate) fn record_subject(&self, subject: impl FnOnce() -> String) {
        let mut details = self.details();
        if details.subject.is_empty() {
            details.subject = subject();
        }
    }

    /// What it is about, once that is known.
    pub(crate) fn set_subject(&self, subject: String) {
        self.details().subject = subject;
    }

    /// Why it was refused, or would be.
    pub(crate) fn record_rejection(&self, rejection_reason: String) {
        self.details().rejection_reason = rejection_reason;
    }
}
