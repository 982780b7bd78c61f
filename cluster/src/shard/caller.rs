//! Who asks for what a task does: named in the books' log, so that history tells it, and in the audit stream.
//!
//! What is done inside the node has no caller.

use super::books::grants::Asker;
use bytes::Bytes;
use fen_access::day_sums::DaySum;
use fen_access::principal::PrincipalKind;
use fen_access::shard_grants::Askers;
use fen_access::{Operation, Principal};
use fen_net::CertificateId;
use std::future::Future;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// What naming a caller takes in an entry of the log, at most: a name or two, two heads, and what fills up to 16.
pub(crate) const CALLER_ROOM: usize = 224;
/// The longest text that names a caller there.
const WRITTEN_MAX: usize = 176;

tokio::task_local! {
    /// Who asked for what this task does.
    static CALLER: Arc<Caller>;
}

/// What a command was allowed of somebody's day; see `gateway/day_sums.rs`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct AllowedMove {
    /// Whose day it is.
    pub(crate) person: Principal,
    /// Names the command.
    pub(crate) command: String,
    /// What each event adds to the sums.
    pub(crate) events: Vec<Vec<DaySum>>,
    /// Whether the same command was allowed before: what was done by then is counted.
    pub(crate) is_repeated: bool,
}

/// Who asks for something.
#[derive(Debug)]
pub(crate) struct Caller {
    /// Whom the node takes them for; `None` where nobody was named.
    pub(crate) who: Option<Principal>,
    /// By what.
    pub(crate) known_by: &'static str,
    pub(crate) from: Option<IpAddr>,
    /// Whether a second person has released it: then it was judged.
    pub(crate) is_released: bool,
    /// The certificate that says so, by which a login that they make ends with it.
    pub(crate) certificate: Option<CertificateId>,
    /// Why they ask, in their words: for who may have to approve it.
    pub(crate) reason: String,
    /// Whether the request is a batch that the client merged from independent calls.
    pub(crate) is_merged: bool,
    /// Whether a command of this request was sent to its shard more than once.
    was_retried: AtomicBool,
    /// What their command was allowed of a sum of the day.
    allowed: Mutex<Option<AllowedMove>>,
    /// As the books' log names them; not where it does not know callers yet.
    written: Mutex<Option<Written>>,
    notes: Mutex<Notes>,
}

/// Who asks, for the books' log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Written {
    /// Their name, and the second person's, where there is one.
    name: Arc<str>,
    has_second: bool,
    /// How many changes of the directory's grants were known where they were judged.
    grants: u32,
}

impl Written {
    /// As a peer or history has it.
    pub(crate) fn new(name: Arc<str>, grants: u32) -> Self {
        Self { name, has_second: false, grants }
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
        Asker::encode(self.grants, &self.name)
    }
}

/// What is learned of a call on its way, for the audit stream.
#[derive(Default, Debug)]
pub(crate) struct Notes {
    pub(crate) operation: Option<Operation>,
    pub(crate) about: String,
    pub(crate) why: String,
}

impl Caller {
    pub(crate) fn new(who: Option<Principal>, known_by: &'static str, from: Option<IpAddr>) -> Self {
        let (reason, is_merged, was_retried, allowed, written, notes) = Default::default();
        Self {
            who,
            known_by,
            from,
            is_released: false,
            certificate: None,
            reason,
            is_merged,
            was_retried,
            allowed,
            written,
            notes,
        }
    }

    /// The same, to be named in the books' log, where that knows callers: then it says how many changes of the grants are known.
    /// A node is none: benches and tests ask with its certificate.
    pub(crate) fn named_in_log(self, grants: Option<u32>) -> Self {
        let who = self.who.as_ref().filter(|who| who.kind() != PrincipalKind::Node);
        let written = who.zip(grants).map(|(who, grants)| Written::new(Arc::from(who.to_string()), grants));
        Self { written: Mutex::new(written), ..self }
    }

    /// Somebody whom a certificate would name so; for callers within the process.
    pub(crate) fn within(who: &Principal, grants: Option<u32>) -> Self {
        Self::new(Some(who.clone()), "certificate", None).named_in_log(grants)
    }

    /// The same, who says why.
    pub(crate) fn giving(self, reason: String) -> Self {
        Self { reason, ..self }
    }

    /// Sets whether the request is a merged batch.
    pub(crate) fn merged(self, is_merged: bool) -> Self {
        Self { is_merged, ..self }
    }

    /// Records that the current request's command is sent again after an attempt that may have applied it.
    pub(crate) fn note_retry() {
        if let Some(caller) = Self::current() {
            caller.was_retried.store(true, Ordering::Relaxed);
        }
    }

    /// See [`Self::note_retry`].
    pub(crate) fn was_retried(&self) -> bool {
        self.was_retried.load(Ordering::Relaxed)
    }

    /// The same, known by this certificate.
    pub(crate) fn certified(self, certificate: Option<CertificateId>) -> Self {
        Self { certificate, ..self }
    }

    /// Their next command was allowed so much of a sum of the day.
    pub(crate) fn note_allowed(&self, allowed: Option<AllowedMove>) {
        *self.allowed.lock().unwrap_or_else(PoisonError::into_inner) = allowed;
    }

    /// What that was, once.
    pub(crate) fn take_allowed(&self) -> Option<AllowedMove> {
        self.allowed.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    /// The cluster itself, where somebody's asking has it do what they need not be allowed to.
    pub(crate) fn cluster() -> Self {
        Self { is_released: true, ..Self::new(None, "", None) }
    }

    /// The one who made a proposal, once somebody has released it.
    pub(crate) fn of_proposal(who: &Principal, released_by: &Principal, grants: Option<u32>) -> Self {
        let caller =
            Self { is_released: true, ..Self::new(Some(who.clone()), "proposal", None) }.named_in_log(grants);
        caller.was_judged(grants.unwrap_or_default(), Some(released_by));
        caller
    }

    /// As a peer names them, which has judged what they ask for.
    pub(crate) fn of_peer(written: Written) -> Self {
        Self { is_released: true, written: Mutex::new(Some(written)), ..Self::new(None, "peer", None) }
    }

    /// What they ask for next was let in by so many changes of the grants, and by a second person, where one was needed.
    pub(crate) fn was_judged(&self, grants: u32, released_by: Option<&Principal>) {
        let mut written = self.written.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(written) = &mut *written else { return };
        written.grants = grants;
        if released_by.is_some() || written.has_second {
            let askers = Askers { who: self.who.clone(), released_by: released_by.cloned() };
            (written.name, written.has_second) = (Arc::from(askers.to_string()), released_by.is_some());
        }
    }

    /// Whether the connection itself says who they are.
    pub(crate) fn holds_connection(&self) -> bool {
        matches!(self.known_by, "" | "certificate")
    }

    /// How the books' log names them, if it does.
    pub(crate) fn written(&self) -> Option<Written> {
        let written = self.written.lock().unwrap_or_else(PoisonError::into_inner).clone();
        written.filter(|written| written.name.len() <= WRITTEN_MAX)
    }

    /// Who asked for what this task does, if somebody outside did.
    pub(crate) fn current() -> Option<Arc<Self>> {
        CALLER.try_with(Clone::clone).ok()
    }

    /// Does something as asked for by them.
    pub(crate) async fn does<T>(self: Arc<Self>, work: impl Future<Output = T>) -> T {
        CALLER.scope(self, work).await
    }

    /// What is known of the call so far.
    pub(crate) fn notes(&self) -> MutexGuard<'_, Notes> {
        self.notes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// What the call turned out to be.
    pub(crate) fn note(&self, operation: Operation, about: impl FnOnce() -> String) {
        let mut notes = self.notes();
        if notes.operation.is_none() {
            notes.operation = Some(operation);
            let about = about();
            if !about.is_empty() {
                notes.about = about;
            }
        }
    }

    /// Whether it is known what a question is about.
    pub(crate) fn has_subject(&self) -> bool {
        !self.notes().about.is_empty()
    }

    /// What a question is about, unless that is known.
    pub(crate) fn note_subject(&self, about: impl FnOnce() -> String) {
        let mut notes = self.notes();
        if notes.about.is_empty() {
            notes.about = about();
        }
    }

    /// What it is about, once that is known.
    pub(crate) fn note_about(&self, about: String) {
        self.notes().about = about;
    }

    /// Why it was refused, or would be.
    pub(crate) fn note_refusal(&self, why: String) {
        self.notes().why = why;
    }
}
