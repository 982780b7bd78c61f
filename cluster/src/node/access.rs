//! What a node needs to judge its callers: whose tokens it believes, the audit stream, and what peers tell each other of who asks.
//!
//! What a call may do follows from the grants in the directory, as this node has it (`directory/command_content.rs`). Nodes forward
//! only what has passed, over connections of their own, which no client's certificate opens. What enters a shard's log is judged
//! once more there, by every replica and the grants at that place (`shard/books/grants.rs`); before the behaviour that knows
//! that, by the other node where it has heard of newer grants.

mod keys;

use crate::peer_request::{PeerRequest, CallerContext};
use crate::config::TokensConfig;
use crate::directory::command_content::{CommandContent, GatewayFacts};
use crate::directory::{Directory, DirectoryChange, LEAVING_SINCE};
use crate::error::ServeError;
use crate::shard::books::grants::AUTHORIZATION_SINCE as GRANTS_SINCE;
use crate::shard::caller::Caller;
use crate::shard::kind;
use crate::shard::skipped::FailedCommand;
use fen_access::audit::{AuditEntry, AuditFileLimits, AuditLog};
use fen_access::check::ApprovalRole;
use fen_access::day_sums::DaySum;
use fen_access::principal::PrincipalKind;
use fen_access::role::Permission;
use fen_access::token::Issuer;
use fen_access::{Mode, Operation, Principal, Proposal, Rejection};
use fen_book::loan::command::LoanCommand;
use fen_net::{CertificateId, LogRateLimiter};
use std::borrow::Cow;
use std::collections::HashMap;
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{SystemTime, UNIX_EPOCH};
use tokio::sync::OwnedMutexGuard;

/// Where the audit stream lies among a node's data.
const AUDIT_DIRECTORY: &str = "audit";

/// One call of a person at a time looks at their sums and adds to them.
type DailyTotalsLock = Arc<tokio::sync::Mutex<Vec<DaySum>>>;

/// People whose sums are kept at hand.
const CACHED_USERS_MAX: usize = 4_096;

/// What a node needs to know who asks, and to remember it.
pub(crate) struct NodeAccess {
    node: u64,
    issuer: Option<keys::WatchedIssuer>,
    audit: Option<AuditLog>,
    /// Refusals to come, told once a minute.
    repeats: LogRateLimiter,
    /// People whose day is held against a sum, with their sums as this node has heard of them last.
    daily_totals: Mutex<HashMap<Principal, DailyTotalsLock>>,
}

impl NodeAccess {
    /// For a node that clients can reach, with its data in this folder, where so much of the audit trail is kept.
    pub(crate) fn open(
        node: u64,
        (data, retention): (&Path, AuditFileLimits),
        tokens: Option<&TokensConfig>,
    ) -> io::Result<Self> {
        let issuer = tokens.map(keys::issuer).transpose().map_err(io::Error::other)?;
        let audit = AuditLog::open(&data.join(AUDIT_DIRECTORY), retention)?;
        Ok(Self { audit: Some(audit), issuer, ..Self::internal(node) })
    }

    /// For a node that nobody reaches from outside.
    pub(crate) fn internal(node: u64) -> Self {
        Self { node, issuer: None, audit: None, repeats: LogRateLimiter::default(), daily_totals: Mutex::default() }
    }

    /// Whether bearer tokens say who asks, too.
    pub(crate) fn accepts_tokens(&self) -> bool {
        self.issuer.is_some()
    }

    /// Whose tokens are believed, if anybody's.
    pub(crate) fn issuer(&self) -> Option<&Issuer> {
        self.issuer.as_ref().map(|watched| &*watched.issuer)
    }

    /// Looks whether the issuer has a key that is not known yet.
    pub(crate) async fn refresh_keys(&self) {
        if let Some(issuer) = &self.issuer {
            issuer.refresh().await;
        }
    }

    /// Remembers that somebody has logged in to the console by a link.
    pub(crate) fn audit_login(&self, login: &fen_console::Login) {
        let (Some(audit), Some(principal)) = (&self.audit, &login.who) else { return };
        let certificate = login.certificate.as_deref().map(|id| CertificateId::from_text(id).serial().to_owned());
        let certificate = certificate.map_or_else(String::new, |serial| format!(", certificate {serial}"));
        let entry = AuditEntry {
            node: self.node,
            who: principal.clone(),
            by: "link".to_owned(),
            op: Operation::LogIn.name().to_owned(),
            about: format!("a login by a link{certificate}"),
            ended: "answered".to_owned(),
            ..AuditEntry::default()
        };
        audit.record(now_ms(), entry);
    }

    /// Where calls are remembered.
    pub(crate) fn audit(&self) -> Option<&AuditLog> {
        self.audit.as_ref()
    }

    /// Says once a minute what grants would refuse, if they were in force.
    pub(crate) fn warn(&self, caller: &Caller, rejection: &str) {
        caller.record_rejection(rejection.to_owned());
        if let Some(times) = self.repeats.count(rejection.to_owned()) {
            tracing::warn!(refusal = rejection, times, "this would be refused if grants were in force");
        }
    }

    /// A refusal, for the console's events; the same again a minute later.
    pub(crate) fn rejection_event(&self, caller: &Caller) -> Option<String> {
        let reason = Some(caller.details().rejection_reason.clone()).filter(|reason| !reason.is_empty())?;
        self.repeats.count(format!("event: {reason}")).map(|_| reason)
    }

    /// Waits for a person's turn: their sums of the day are looked at by one call at a time.
    pub(crate) async fn lock_daily_totals(&self, person: &Principal) -> OwnedMutexGuard<Vec<DaySum>> {
        let user_lock = {
            let mut daily_totals = self.daily_totals.lock().unwrap_or_else(PoisonError::into_inner);
            if daily_totals.len() >= CACHED_USERS_MAX {
                daily_totals.retain(|_, user_lock| Arc::strong_count(user_lock) > 1);
            }
            daily_totals.entry(person.clone()).or_default().clone()
        };
        user_lock.lock_owned().await
    }

    /// Remembers what became of something that one has asked for and another one released.
    pub(crate) fn audit_approval(
        &self,
        proposal: &Proposal,
        approved_by: &Principal,
        description: &str,
        outcome: &str,
    ) {
        let Some(audit) = &self.audit else { return };
        let entry = AuditEntry {
            node: self.node,
            who: proposal.by.to_string(),
            released_by: approved_by.to_string(),
            by: "proposal".to_owned(),
            op: proposal.operation.clone(),
            about: format!("{} (proposal {}): {description}", proposal.text, proposal.id),
            ended: outcome.to_owned(),
            ..AuditEntry::default()
        };
        audit.record(now_ms(), entry);
    }

    /// Remembers that a command of a shard's log is passed over, as a majority of its members failed at it.
    pub(crate) fn audit_skipped_command(&self, group: u32, failed: &FailedCommand) {
        let Some(audit) = &self.audit else { return };
        let FailedCommand { entry, op, reason, set_aside, .. } = failed;
        let quarantine_note = set_aside
            .as_ref()
            .map_or_else(String::new, |record| format!(", {} {} is set aside", record.kind, record.id));
        let entry = AuditEntry {
            node: self.node,
            op: "pass_over".to_owned(),
            about: format!("{op} in entry {entry} of shard {group}{quarantine_note}"),
            ended: "passed_over".to_owned(),
            why: reason.clone(),
            ..AuditEntry::default()
        };
        audit.record(now_ms(), entry);
    }

    /// Remembers a call. Payments that were answered are in the books, and the cluster's state is nobody's secret.
    pub(crate) fn audit_call(&self, caller: &Caller, mode: Mode, call: String, outcome: &str) {
        let Some(audit) = &self.audit else { return };
        let notes = caller.details();
        let permission = notes.operation.map(Operation::permission);
        let is_access_operation = matches!(permission, Some(Permission::GrantAccess | Permission::ReadAccess));
        // What programs pay is in the books, and there is much of it; what people do is asked for by person and day.
        let is_person = caller.principal.as_ref().is_some_and(|principal| principal.kind() == PrincipalKind::Person);
        let is_routine = match permission {
            Some(Permission::Anyone) => notes.operation != Some(Operation::LogIn),
            Some(Permission::Pay) => !is_person || mode == Mode::Open,
            None => true,
            Some(_) => mode == Mode::Open && !is_access_operation,
        };
        if is_routine && outcome == "answered" && notes.rejection_reason.is_empty() {
            return;
        }
        let outcome = if outcome == "answered" && !notes.rejection_reason.is_empty() { "would_be_refused" } else { outcome };
        let entry = AuditEntry {
            node: self.node,
            who: caller.principal.as_ref().map(Principal::to_string).unwrap_or_default(),
            by: caller.auth_method.to_owned(),
            from: caller.from.map(|from| from.to_string()).unwrap_or_default(),
            op: notes.operation.map_or("", Operation::name).to_owned(),
            about: notes.subject.clone(),
            call,
            ended: outcome.to_owned(),
            why: notes.rejection_reason.clone(),
            ..AuditEntry::default()
        };
        audit.record(now_ms(), entry);
    }
}

/// Now, in milliseconds since 1970.
fn now_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// A refusal as the gateway hands it on.
#[allow(clippy::needless_pass_by_value, reason = "as `map_err` hands it over")]
pub(crate) fn forbidden(rejection: impl ToString) -> ServeError {
    ServeError::Forbidden(rejection.to_string())
}

/// How many changes of its grants a directory has; `None` where the books' log knows no callers yet.
pub(crate) fn known_grants(directory: &Directory) -> Option<u32> {
    (directory.behaviour >= LEAVING_SINCE).then(|| directory.access.grants_version())
}

/// What a shard would not do, though the gateway let it in, is noted as well.
pub(crate) fn record_rejection(error: &ServeError) {
    if let (ServeError::Forbidden(reason), Some(caller)) = (error, Caller::current()) {
        caller.record_rejection(reason.clone());
    }
}

/// What enters a log on another node bears the caller's name. A change of the directory names them itself.
pub(crate) fn with_caller(request: &PeerRequest) -> Cow<'_, PeerRequest> {
    let enters_a_log = matches!(request, PeerRequest::Submit(_) | PeerRequest::CrossShard(_) | PeerRequest::Batch(_));
    match Caller::current().filter(|_| enters_a_log).and_then(|caller| caller.logged_identity()) {
        Some(identity) => {
            let behalf = CallerContext { caller: identity.name().clone(), grants_version: identity.grants() };
            Cow::Owned(PeerRequest::OnBehalfOf(behalf, Box::new(request.clone())))
        }
        None => Cow::Borrowed(request),
    }
}

/// The change with who asked for it, where somebody did; what concerns grants names them itself.
pub(crate) fn with_requester<'a>(change: &'a DirectoryChange, directory: &Directory) -> Cow<'a, DirectoryChange> {
    let authorises_itself = matches!(
        change,
        DirectoryChange::Access(_) | DirectoryChange::Found { .. } | DirectoryChange::Site(_)
    );
    let needs_authorisation = !authorises_itself;
    let caller = Caller::current().filter(|_| needs_authorisation && directory.behaviour >= GRANTS_SINCE);
    match caller.and_then(|caller| caller.logged_identity()) {
        Some(caller) => {
            Cow::Owned(DirectoryChange::Asked { by: caller.name().to_string(), change: Box::new(change.clone()) })
        }
        None => Cow::Borrowed(change),
    }
}

/// Whether a peer's caller may ask for it by the grants that this node has, where it has heard of newer ones: a role that was
/// taken away is taken away on every way in.
pub(crate) fn reauthorise(directory: &Directory, behalf: &CallerContext, request: &PeerRequest) -> Result<(), ServeError> {
    let access = &directory.access;
    // A text that names two people is no principal: what was released was judged with both.
    let principal = behalf.caller.parse::<Principal>().ok();
    let has_newer_grants = access.grants_version() > behalf.grants_version && directory.behaviour < GRANTS_SINCE;
    if access.mode() != Mode::Closed || !has_newer_grants || principal.is_none() {
        return Ok(());
    }
    let facts = GatewayFacts::of(directory);
    let authorise = |content: CommandContent<'_>| content.authorise(&facts.authoriser(principal.as_ref(), ApprovalRole::Maker));
    let decision = if let PeerRequest::Submit(command) = request
        && command.kind == kind::LOANS
    {
        match LoanCommand::decode(&command.body) {
            Ok(LoanCommand::Orders(orders)) => authorise(CommandContent::Orders(&orders)),
            Ok(LoanCommand::PutProduct(_) | LoanCommand::DayEnd { .. }) | Err(_) => Ok(()),
        }
    } else if let PeerRequest::Submit(command) = request {
        authorise(CommandContent::Records(command.kind, &command.body))
    } else if let PeerRequest::CrossShard(transfers) = request {
        authorise(CommandContent::Records(kind::CREATE_TRANSFERS, transfers))
    } else {
        Ok(())
    };
    match decision {
        // The peer has seen to that.
        Ok(()) | Err(Rejection::NeedsApproval { .. }) => Ok(()),
        Err(rejection) => Err(forbidden(rejection)),
    }
}
