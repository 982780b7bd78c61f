//! Judges what clients ask for by the directory's grants, and keeps what needs a second person; `proposals` does it once it is released.
//!
//! See [`admission`](super::admission) for who asks, and `docs/access.md` for the rules.

use super::day_sums::EventOutcomes;
use super::{Call, Gateway, status};
use crate::clock::ProposalClock as _;
use crate::command_subjects::{is_standing, of_file};
use crate::directory::command_content::{CommandContent, GatewayFacts};
use crate::directory::{Directory, DirectoryChange, LEAVING_SINCE};
use crate::fault::ServeFault;
use crate::node::access::{forbidden, known_grants};
use crate::shard::books::grants::SINCE as GRANTS_SINCE;
use crate::shard::caller::Caller;
use fen_access::access::AccessOrder;
use fen_access::audit::{AuditEntry, AuditQuery};
use fen_access::check::{Eyes, Powers, needs_second};
use fen_access::principal::PrincipalKind;
use fen_access::proposal::{Proposal, waits_as};
use fen_access::request::{AccessReply, Request as Asked};
use fen_access::role::Permission;
use fen_access::{AccessChange, Mode, Operation, Principal, Refusal, Role};
use fen_api::wire;
use fen_book::Behaviour;
use fen_book::batches::BatchOrder;
use fen_net::{CertificateId, newest_lists, revoked_certificates};
use fen_terms::shown::{currency, unsigned_money};
use std::sync::Arc;
use tonic::{Response, Status};

/// Certificates that the audit stream names of one list.
const REVOKED_TOLD_MAX: usize = 20;
/// Lines of the audit stream in one answer.
const LINES_MAX: usize = 10_000;

/// A query that asks for no more lines than one answer has.
fn bounded(query: AuditQuery) -> AuditQuery {
    let limit = if query.limit == 0 { LINES_MAX } else { query.limit.min(LINES_MAX) };
    AuditQuery { limit, ..query }
}

/// Why a merged batch is rejected.
const SEND_SEPARATELY: &str =
    "a merged batch cannot wait for approval or count towards a daily limit: send each call separately";

/// Whether a client may merge this caller's calls. A daily limit is charged per request, so a call that is sent first in a merged
/// batch and then alone would be charged twice.
pub(super) fn may_merge(directory: &Directory, caller: &Caller) -> bool {
    let powers = caller.who.as_ref().and_then(|who| directory.access.holders().get(who));
    !powers.is_some_and(Powers::has_day_sum)
}

impl Gateway {
    /// Does something as asked for by a principal, as if a certificate had named them: for callers within the process.
    pub async fn on_behalf_of<T>(&self, who: &Principal, work: impl Future<Output = T>) -> T {
        Arc::new(Caller::within(who, known_grants(&self.office.router.directory()))).does(work).await
    }

    /// Whether somebody may ask for something that its name alone describes.
    pub(crate) fn permits(&self, caller: &Caller, operation: Operation) -> Result<(), ServeFault> {
        caller.note(operation, String::new);
        let directory = self.office.router.directory();
        let mode = directory.access.mode();
        if mode == Mode::Open || caller.is_released {
            return Ok(());
        }
        let judged = directory.access.judge(caller.who.as_ref(), operation).and_then(|powers| {
            let who = caller.who.as_ref().filter(|_| !powers.may_everywhere(operation.permission()));
            match (operation, who) {
                (Operation::BackUp, Some(who)) => {
                    let what = "all ledgers and products, which a backup holds".to_owned();
                    Err(Refusal::OutOfScope { who: who.clone(), operation, what })
                }
                _any => Ok(()),
            }
        });
        caller.was_judged(directory.access.grants_version(), None);
        self.weigh(caller, mode, judged)
    }

    /// The same for the caller of what this task does, if somebody outside asked for it.
    pub(super) fn may(&self, operation: Operation) -> Result<(), ServeFault> {
        Caller::current().map_or(Ok(()), |caller| self.permits(&caller, operation))
    }

    fn weigh(&self, caller: &Caller, mode: Mode, judged: Result<(), Refusal>) -> Result<(), ServeFault> {
        let Err(refusal) = judged else { return Ok(()) };
        let words = refusal.to_string();
        if mode == Mode::Watched {
            self.office.access.warn(caller, &words);
            return Ok(());
        }
        caller.note_refusal(words.clone());
        Err(forbidden(words))
    }

    /// Whether the caller may do all that a command asks for. What needs a second person is kept as a proposal.
    pub(super) async fn admit(&self, content: CommandContent<'_>, call: &Call) -> Result<(), ServeFault> {
        let Some(caller) = Caller::current() else { return Ok(()) };
        let operation = content.operation();
        let directory = self.office.router.directory();
        let mode = directory.access.mode();
        if mode == Mode::Open || caller.is_released {
            caller.note(operation, String::new);
            return Ok(());
        }
        if caller.is_merged && !may_merge(&directory, &caller) {
            return Err(forbidden(SEND_SEPARATELY));
        }
        // What programs pay is in the books; of people the audit stream tells it, too.
        let is_person = caller.who.as_ref().is_some_and(|who| who.kind() == PrincipalKind::Person);
        let is_told = operation != Operation::CreateTransfers || is_person;
        let about = if is_told && caller.notes().operation.is_none() {
            self.describe(&content, call).await
        } else {
            String::new()
        };
        caller.note(operation, || about);
        let judged = match &caller.who {
            Some(who) if mode == Mode::Closed => {
                let judging = Box::pin(self.judge_by_day(&directory, &content, (who, Eyes::First), call));
                let (judged, allowed) = judging.await?;
                caller.note_allowed(allowed);
                judged
            }
            Some(_) | None => {
                content.judge(&GatewayFacts::of(&directory).judge(caller.who.as_ref(), Eyes::First))
            }
        };
        let grants = directory.access.grants_version();
        if let (Err(refusal @ Refusal::Second { .. }), Mode::Closed, Some(_)) = (&judged, mode, &caller.who) {
            let second = self.wait_for_second(&content, &refusal.to_string(), call).await?;
            caller.was_judged(grants, Some(&second));
            return Ok(());
        }
        caller.was_judged(grants, None);
        self.weigh(&caller, mode, judged)
    }

    /// Does what was admitted. What only the books could know, such as whose loan it is or what somebody has moved today, may ask for a second
    /// person all the same: then it is kept as a proposal, too.
    pub(super) async fn do_admitted<T: EventOutcomes, W: Future<Output = Result<T, ServeFault>>>(
        &self,
        content: CommandContent<'_>,
        call: &Call,
        work: impl Fn() -> W,
    ) -> Result<T, ServeFault> {
        self.admit(content, call).await?;
        let done = Box::pin(work()).await;
        self.settle_day(&done, call).await;
        let Some(caller) = Caller::current().filter(|caller| !caller.is_released) else { return done };
        match done {
            Err(ServeFault::Forbidden(words)) if needs_second(&words) => {
                let second = self.wait_for_second(&content, &words, call).await?;
                caller.was_judged(self.office.router.directory().access.grants_version(), Some(&second));
                Box::pin(work()).await
            }
            done => done,
        }
    }

    /// Keeps what a second person has to release, and says so; or who has released the same not long ago. Sent again it answers as the
    /// first time, as its ids are known.
    async fn wait_for_second(
        &self,
        content: &CommandContent<'_>,
        why: &str,
        call: &Call,
    ) -> Result<Principal, ServeFault> {
        let caller = Caller::current();
        // No single caller would receive the proposal's id, and approving it would post the transfers of all of them.
        if caller.as_ref().is_some_and(|caller| caller.is_merged) {
            return Err(forbidden(SEND_SEPARATELY));
        }
        let who = caller.as_ref().and_then(|caller| caller.who.clone()).ok_or_else(|| forbidden(why))?;
        let directory = self.office.router.directory();
        if let Some(powers) = directory.access.holders().get(&who)
            && let Some(what) = self.beyond(content, powers, call).await?
        {
            return Err(forbidden(Refusal::OutOfScope { who, operation: content.operation(), what }));
        }
        let kept = serde_json::to_string(&content.keep()).map_err(forbidden)?;
        let text = self.describe(content, call).await;
        let proposal = Proposal::new(content.operation(), text, kept, who, self.now_ms());
        let directory = self.office.router.directory();
        let second = directory.access.proposals().released(&proposal).filter(|_| content.bears_ids());
        if let Some(second) = second {
            return Ok(second.clone());
        }
        self.propose(caller.as_deref(), why, proposal, call).await?;
        Err(forbidden(why))
    }

    pub(super) fn now_ms(&self) -> u64 {
        self.office.router.clocks().now() / 1_000_000
    }

    pub(super) async fn change_access(&self, change: AccessChange, call: &Call) -> Result<(), ServeFault> {
        let in_force = self.office.router.directory().behaviour;
        if in_force < LEAVING_SINCE {
            return Err(ServeFault::Refused(format!(
                "grants need version {LEAVING_SINCE} in force, and {in_force} is: install the newer release on all nodes, then fen cluster upgrade"
            )));
        }
        self.office.router.change(&DirectoryChange::Access(Box::new(change)), call.deadline).await?;
        // The next call to this node is judged by it.
        self.office.router.directory_now(call.deadline).await.map(|_| ())
    }

    /// For a command that this node answers alone, so that no shard judges it again: where the caller was let in by grants that have
    /// changed since, he is to ask again.
    pub(super) async fn was_judged_by_present_grants(&self, call: &Call) -> Result<(), ServeFault> {
        let router = &self.office.router;
        let written = Caller::current().and_then(|caller| caller.written());
        let Some(written) = written.filter(|_| router.directory().access.mode() == Mode::Closed) else {
            return Ok(());
        };
        let present = router.directory_now(call.deadline).await?.access.grants_version();
        if present > written.grants() { Err(ServeFault::Busy) } else { Ok(()) }
    }

    /// Until every shard judges by the grants that hold now: a role that was taken away is then gone everywhere.
    pub(super) async fn grants_hold(&self, call: &Call) -> Result<(), ServeFault> {
        let directory = self.office.router.directory_now(call.deadline).await?;
        let version = directory.access.grants_version();
        if directory.behaviour < GRANTS_SINCE {
            return Ok(());
        }
        let hold = |directory: &Directory| directory.shards.iter().all(|shard| shard.grants >= version);
        if self.office.router.directory_becomes(hold, call.deadline).await {
            return Ok(());
        }
        Err(ServeFault::Unavailable(
            "it is kept, and not every shard has heard of it yet: ask again; `fen cluster status` names what is missing"
                .to_owned(),
        ))
    }

    /// Keeps what waits for a second person; its refusal says what to do.
    async fn propose(
        &self,
        caller: Option<&Caller>,
        why: &str,
        mut proposal: Proposal,
        call: &Call,
    ) -> Result<(), ServeFault> {
        // Nodes of an earlier release know no reasons.
        if self.office.router.directory().behaviour >= Behaviour::FIFTH.get() {
            proposal.reason = caller.map_or_else(String::new, |caller| caller.reason.clone());
        }
        self.change_access(AccessChange::Propose(proposal.clone()), call).await?;
        let directory = self.office.router.directory_now(call.deadline).await?;
        let id = directory.access.proposals().same(&proposal).map(|proposal| proposal.id);
        let id =
            id.ok_or_else(|| ServeFault::Unavailable("the proposal was decided meanwhile".to_owned()))?;
        let words = waits_as(why, id);
        if let Some(caller) = caller {
            caller.note_refusal(words.clone());
        }
        Err(forbidden(words))
    }

    /// A command about access, in its JSON.
    pub(super) async fn access(
        &self,
        json: &str,
        call: &Call,
    ) -> Result<Response<wire::AccessReply>, Status> {
        let asked: Asked = serde_json::from_str(json)
            .map_err(|error| Status::invalid_argument(format!("a command about access: {error}")))?;
        let reply = Box::pin(self.answer(asked, call)).await.inspect_err(|fault| {
            if let Some(caller) = Caller::current() {
                caller.note_refusal(fault.to_string());
            }
        });
        let reply = reply.map_err(status)?;
        let json = serde_json::to_string(&reply).map_err(|error| Status::internal(error.to_string()))?;
        Ok(Response::new(wire::AccessReply { json }))
    }

    async fn answer(&self, asked: Asked, call: &Call) -> Result<AccessReply, ServeFault> {
        let caller = Caller::current();
        let who = caller.as_ref().and_then(|caller| caller.who.clone());
        let named = |operation| who.clone().ok_or_else(|| forbidden(Refusal::Nobody { operation }));
        match asked {
            Asked::List => {
                self.may(Operation::ReadAccess)?;
                let directory = self.office.router.directory_now(call.deadline).await?;
                let (mode, grants) = (directory.access.mode(), directory.access.grants().to_vec());
                Ok(AccessReply::List { mode: mode.name().to_owned(), you: who, grants })
            }
            Asked::Proposals => self.proposals(call).await,
            Asked::Audit(query) => {
                self.may(Operation::ReadAudit)?;
                Self::is_about(|| question_in_words(&query));
                let mut lines = self.office.audit_lines(bounded(query.clone())).await?;
                self.hide_customers(&mut lines, &query);
                Ok(AccessReply::Audit(lines))
            }
            Asked::AuditOfAll(query) => {
                self.may(Operation::ReadAudit)?;
                Self::is_about(|| question_in_words(&query));
                let (mut lines, silent) = self.office.audit_lines_of_all(bounded(query.clone())).await?;
                self.hide_customers(&mut lines, &query);
                Ok(AccessReply::AuditOfAll { lines, silent })
            }
            Asked::Link => self.link(caller.as_deref()),
            Asked::Customers(asked) => Box::pin(self.customers(asked, call)).await,
            Asked::AskedBy(ids) => {
                self.may(Operation::ReadTransfers)?;
                Ok(AccessReply::AskedBy(self.asked_by(&read_ids(&ids)?, call).await?))
            }
            Asked::OpenedBy(ids) => {
                self.may(Operation::ReadAccounts)?;
                Ok(AccessReply::AskedBy(self.opened_by(&read_ids(&ids)?, call).await?))
            }
            Asked::Order(order) => self.order_access(order, caller.as_deref(), call).await,
            Asked::RevokeCertificates { lists } => {
                self.may(Operation::RevokeCertificates)?;
                self.revoke_certificates(&lists, who, call).await
            }
            Asked::Revoked => {
                Self::is_about(|| "which certificates are revoked".to_owned());
                self.may(Operation::RevokeCertificates)?;
                let directory = self.office.router.directory_now(call.deadline).await?;
                Ok(AccessReply::Revoked { lists: directory.access.revoked().to_owned() })
            }
            Asked::Close => {
                self.may(Operation::CloseAccess)?;
                let by = named(Operation::CloseAccess)?;
                self.change_access(AccessChange::Close { by: by.clone(), at: self.now_ms() }, call).await?;
                tracing::warn!(%by, "grants are in force from now on");
                self.grants_hold(call).await?;
                Ok(AccessReply::Done { text: "grants are in force".to_owned() })
            }
            Asked::Reason { id, reason } => {
                self.may(Operation::ReadProposals)?;
                self.directory_that_knows(Behaviour::FIFTH, call).await?;
                let by = named(Operation::ReadProposals)?;
                self.change_access(AccessChange::Reason { id, by, reason }, call).await?;
                Ok(AccessReply::Done { text: format!("the reason stands with proposal {id}") })
            }
            Asked::Withdraw { id } => {
                self.may(Operation::DecideProposal)?;
                let by = named(Operation::DecideProposal)?;
                self.may_withdraw(id, &by, call).await?;
                self.change_access(AccessChange::Withdraw { id, by, at: self.now_ms() }, call).await?;
                Ok(AccessReply::Done { text: format!("proposal {id} is withdrawn") })
            }
            Asked::Release { id, hash } => {
                self.may(Operation::DecideProposal)?;
                Box::pin(self.release(id, hash, named(Operation::DecideProposal)?, call)).await
            }
        }
    }

    /// Who sees no customers, as a security officer, hears who did what, and not of whom or how much. Who names a customer hears who dealt with
    /// that one.
    fn hide_customers(&self, lines: &mut [AuditEntry], query: &AuditQuery) {
        let directory = self.office.router.directory();
        let caller = Caller::current();
        let who = caller.as_ref().and_then(|caller| caller.who.as_ref());
        let powers = who.and_then(|who| directory.access.holders().get(who));
        let sees = powers.is_some_and(|powers| powers.may_everywhere(Permission::ReadCustomers));
        if directory.access.mode() != Mode::Closed || sees {
            return;
        }
        for line in lines {
            let operation = Operation::named(&line.op);
            if operation.is_none_or(Operation::is_about_customers) {
                line.about.clone_from(&query.about);
            }
        }
    }

    /// A link to this node's console, for who asks. Who shows no certificate gets none: a login by link must not outlast a token.
    fn link(&self, caller: Option<&Caller>) -> Result<AccessReply, ServeFault> {
        let certificate = caller.and_then(|caller| caller.certificate.as_ref());
        if let Some(caller) = caller {
            let serial = certificate.map_or("", |certificate| certificate.serial());
            caller.note(Operation::LogIn, || format!("a link to the console, certificate {serial}"));
        }
        if !caller.is_none_or(Caller::holds_connection) {
            return Err(forbidden("a link is made for the holder of a certificate"));
        }
        let console = self.office.console.get();
        let console =
            console.ok_or_else(|| ServeFault::Unavailable("the node is only starting".to_owned()))?;
        let who = caller.and_then(|caller| caller.who.as_ref()).map(Principal::to_string).unwrap_or_default();
        let link = self.office.logins.link_of(&who, certificate.map(CertificateId::text));
        Ok(AccessReply::Link { url: format!("{console}{link}") })
    }

    /// Gives or takes a role: at once while grants are not in force, else by a second security officer.
    async fn order_access(
        &self,
        order: AccessOrder,
        caller: Option<&Caller>,
        call: &Call,
    ) -> Result<AccessReply, ServeFault> {
        let content = serde_json::to_string(&order).map_err(forbidden)?;
        if let Some(caller) = caller {
            caller.note(Operation::Grant, || order.to_string());
        }
        self.may(Operation::Grant)?;
        if let AccessOrder::Grant { scope, role, .. } = &order
            && (scope.per_day.is_some() || *role == Role::Relay)
        {
            // A member of an earlier release would leave it out, or not know the role.
            self.directory_that_knows(Behaviour::FIFTH, call).await?;
        }
        let (by, at) = (caller.and_then(|caller| caller.who.clone()), self.now_ms());
        let is_closed = self.office.router.directory_now(call.deadline).await?.access.mode() == Mode::Closed;
        if let (true, Some(caller), Some(by)) = (is_closed, caller, &by) {
            let proposal = Proposal::new(Operation::Grant, order.to_string(), content, by.clone(), at);
            self.propose(
                Some(caller),
                "grants are in force, and change by two security officers",
                proposal,
                call,
            )
            .await?;
            return Ok(AccessReply::Done { text: "it waits for a second security officer".to_owned() });
        }
        let text = order.to_string();
        self.change_access(AccessChange::Order { order, by: by.clone(), at, proposal: None }, call).await?;
        tracing::info!(by = ?by.map(|by| by.to_string()), order = text, "who may do what has changed");
        self.grants_hold(call).await?;
        Ok(AccessReply::Done { text })
    }

    /// Every node hears of revoked certificates by the directory, one that is down when it is back.
    async fn revoke_certificates(
        &self,
        lists: &str,
        by: Option<Principal>,
        call: &Call,
    ) -> Result<AccessReply, ServeFault> {
        let credentials = self.office.health.credentials();
        let credentials = credentials
            .ok_or_else(|| ServeFault::Refused("this cluster runs without certificates".to_owned()))?;
        let refused = |fault: fen_net::NetFault| ServeFault::Refused(fault.to_string());
        if newest_lists(lists).map_err(refused)?.is_empty() {
            return Err(ServeFault::Refused(
                "there is no list of revoked certificates in it: where the authority's folder is, `fen cluster revoke --authority` makes one"
                    .to_owned(),
            ));
        }
        let known = self.office.router.directory_now(call.deadline).await?;
        let (before, given) = (known.access.revoked().to_owned(), newest_lists(lists).map_err(refused)?);
        let kept = newest_lists(&format!("{before}\n{given}")).map_err(refused)?;
        let of = |lists: &str| revoked_certificates(lists).map_err(refused);
        let (earlier, asked, later) = (of(&before)?, of(&given)?, of(&kept)?);
        if !asked.is_subset(&later) {
            return Err(ServeFault::Refused(
                "the cluster has a later list of this authority, without these certificates: give --authority and --endpoint together, and they \
                 go on the next one"
                    .to_owned(),
            ));
        }
        credentials.check_revoked(&kept).map_err(refused)?;
        let new: Vec<CertificateId> = asked.difference(&earlier).cloned().collect();
        Self::is_about(|| {
            let serials: Vec<&str> = new.iter().take(REVOKED_TOLD_MAX).map(CertificateId::serial).collect();
            let again = earlier.difference(&later).count();
            let again = if again == 0 { String::new() } else { format!("; {again} are let in again") };
            format!("certificates {}{again}", serials.join(", "))
        });
        let change = AccessChange::RevokeCertificates { lists: kept, by: by.clone(), at: self.now_ms() };
        self.change_access(change, call).await?;
        tracing::info!(by = ?by.map(|by| by.to_string()), "revoked certificates are refused from now on");
        let silent = self.office.refuse_everywhere(&new, call.deadline).await;
        let text = if silent.is_empty() {
            "every node refuses them".to_owned()
        } else {
            let silent: Vec<String> = silent.iter().map(u64::to_string).collect();
            format!(
                "all nodes refuse them but {}: those that are down do so once they are back",
                silent.join(", ")
            )
        };
        Ok(AccessReply::Done { text })
    }

    /// Whether somebody may give this order to the registry of payment files, and under the name that they give.
    pub(super) fn may_order(&self, mut order: BatchOrder) -> Result<BatchOrder, ServeFault> {
        Self::is_about(|| order_in_words(&order));
        self.may(of_file(&order))?;
        let directory = self.office.router.directory();
        let (Some(caller), Mode::Watched | Mode::Closed) = (Caller::current(), directory.access.mode())
        else {
            return Ok(order);
        };
        let Some(who) = &caller.who else { return Ok(order) };
        let named = match &mut order {
            // Who gave the instructions was asked then.
            BatchOrder::Enter(file) if is_standing(file) => return Ok(order),
            BatchOrder::Enter(file) => &mut file.submitted_by,
            BatchOrder::Release { by, .. }
            | BatchOrder::Cancel { by, .. }
            | BatchOrder::Withdraw { by, .. } => by,
            BatchOrder::Instruct(instruction) => &mut instruction.given_by,
            BatchOrder::Report { .. } | BatchOrder::Decide { .. } | BatchOrder::Begin { .. } => {
                return Ok(order);
            }
        };
        let person = directory.access.person_behind(who);
        let is_theirs = named.is_empty() || who.is_called(named) || person.is_called(named);
        let mode = directory.access.mode();
        if !is_theirs {
            let words = format!("by '{named}': {who} asks for it, and nobody else can be named");
            if mode == Mode::Closed {
                caller.note_refusal(words.clone());
                return Err(forbidden(words));
            }
            self.office.access.warn(&caller, &words);
        } else if mode == Mode::Closed {
            // The registry compares names: a person has one there, whichever certificate it was.
            *named = person.short();
        }
        Ok(order)
    }
}

/// Ids as text, in decimal.
fn read_ids(ids: &[String]) -> Result<Vec<u128>, ServeFault> {
    let read =
        |id: &String| id.parse().map_err(|_| ServeFault::Refused(format!("'{id}' is no id in decimal")));
    ids.iter().map(read).collect()
}

/// What somebody wanted to know of the audit stream, for the same.
fn question_in_words(query: &AuditQuery) -> String {
    let parts =
        [("by", &query.who), ("about", &query.about), ("operation", &query.op), ("from", &query.from)];
    let named =
        parts.iter().filter(|(_, text)| !text.is_empty()).map(|(name, text)| format!("{name} {text}"));
    format!("the audit trail {}", named.collect::<Vec<_>>().join(", ")).trim_end().to_owned()
}

/// What an order to the registry of payment files is about, for the audit stream.
fn order_in_words(order: &BatchOrder) -> String {
    match order {
        BatchOrder::Enter(file) => {
            let sum = format!(
                "{} {}",
                unsigned_money(file.ledger.get(), file.sum.get()),
                currency(file.ledger.get())
            );
            let sum = if file.ledger.is_zero() { "several currencies".to_owned() } else { sum };
            format!("payment file '{}' ({:x}), {} items, {sum}", file.message_id, file.key, file.items)
        }
        BatchOrder::Release { key, .. }
        | BatchOrder::Cancel { key, .. }
        | BatchOrder::Report { key, .. }
        | BatchOrder::Decide { key, .. } => format!("payment file {key:x}"),
        BatchOrder::Instruct(instruction) => format!(
            "standing instruction '{}', account {} to account {}",
            instruction.name, instruction.debit_account_id, instruction.credit_account_id
        ),
        BatchOrder::Withdraw { name, .. } => format!("standing instruction '{name}'"),
        BatchOrder::Begin { day } => format!("standing instructions of day {}", day.get()),
    }
}
