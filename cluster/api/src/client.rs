//! A client: knows a few nodes, finds the leader among them, and asks again until it has an answer.
//!
//! Asking again is safe, for every command bears ids: what was posted the first time answers `exists` the second
//! time, with the first one's stamp. So a caller of [`Client::create_transfers`] treats `exists` as done.

use crate::fault::ClientFault;
use crate::nodes::Nodes;
use crate::records::{self, PackedResult};
use crate::refusal::{refusal, wants_certificates};
use crate::retried_chains;
use crate::security::ClientSecurity;
use crate::services::{cluster, ledger};
use crate::silent::{DOUBT_PATIENCE, DOUBT_PATIENCE_MAX, FirstAnswer, answers, hangs, words};
use crate::together::{self, MergedAttempt, Submitted, Together, TransferSender};
use crate::token::{Token, Way};
use crate::{
    ACCEPTS_MERGED_KEY, AGE_KEY, LEADER_KEY, MERGED_KEY, MESSAGE_BYTES_MAX, RETRIED_KEY, RETRY_KEY, wire,
};
use bytes::Bytes;
use fen_book::{
    Account, AccountFilter, AccountId, BalanceLine, BusinessDate, CreateAccountStatus, CreateTransferStatus,
    OpenPending, Outcome, Transfer, TransferId,
};
use futures_util::future::{BoxFuture, join_all};
use std::future::Future;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;
use tonic::codegen::http::HeaderValue;
use tonic::metadata::MetadataValue;
use tonic::transport::Channel;
use tonic::{Code, Request, Response, Status};

/// How long a call may take that adds up or copies whole books: a node gives up after a minute.
const LONG_ATTEMPT: Duration = Duration::from_secs(65);
const LONG_PATIENCE: Duration = Duration::from_mins(3);
/// Members read all of their history, some hundred million transfers in some minutes, however often they are asked meanwhile.
const VERIFY_PATIENCE: Duration = Duration::from_hours(2);
/// The timeout of a merged request if the cluster may have several shards, one of which could be down. At most a third of the
/// client's timeout.
const MERGED_TIMEOUT: Duration = Duration::from_secs(2);
const BACK_OFF_FIRST: Duration = Duration::from_millis(5);
const BACK_OFF_LONGEST: Duration = Duration::from_millis(200);

/// A call of a service, which is made again until somebody answers.
macro_rules! call {
    (move $client:ident.$ask:ident, $service:ident.$method:ident($message:expr)) => {
        $client.$ask(move |channel| {
            let message = Clone::clone(&$message);
            async move { $service(channel).$method(message).await }
        })
    };
    ($client:ident.$ask:ident, $service:ident.$method:ident($message:expr)) => {
        $client.$ask(|channel| {
            let message = Clone::clone(&$message);
            async move { $service(channel).$method(message).await }
        })
    };
}
pub(crate) use call;

/// An answer to come. Boxed where a call is rare: a crate that awaits a plain future compiles all that it does once more.
pub type ClientFuture<'a, T> = BoxFuture<'a, Result<T, ClientFault>>;

/// How patient a client is, and how it proves who it is.
#[derive(Clone, Debug)]
pub struct ClientOptions {
    /// After so long without any answer a call fails.
    pub patience: Duration,
    /// After so long without an answer a node is given up and another one asked, though it still answers pings: longer
    /// than a node takes to give up by itself, since what is asked twice is work twice. Doubled with each round.
    pub attempt: Duration,
    /// TLS; without it the connection is plaintext, which nodes take on loopback only.
    pub security: Option<ClientSecurity>,
}

impl Default for ClientOptions {
    fn default() -> Self {
        Self { patience: Duration::from_secs(30), attempt: Duration::from_secs(12), security: None }
    }
}

/// A cluster's client: knows a few nodes, finds the leader among them, and asks again until it has an answer. That is safe, for what was
/// done the first time answers `exists`. Cheap to clone; all clones share the connections.
#[derive(Clone)]
pub struct Client {
    shared: Arc<Shared>,
}

struct Shared {
    options: ClientOptions,
    token: Option<Token>,
    reason: Option<HeaderValue>,
    /// Whether it goes to the leader that a node names, or stays with the one connection that it was given.
    follows_leader: bool,
    nodes: Mutex<Nodes>,
    together: Together,
    first_answer: FirstAnswer,
    hears_age: Option<fn(Duration)>,
}

impl Client {
    /// Knows these nodes (host and port each); connects when first asked.
    pub fn new(addresses: &[String], options: ClientOptions) -> Result<Self, ClientFault> {
        Self::bearing(None, addresses, options)
    }

    /// The same, who shows a token with each call. Certificates may lack the client's own then.
    pub fn bearing(
        token: Option<Token>,
        addresses: &[String],
        options: ClientOptions,
    ) -> Result<Self, ClientFault> {
        if addresses.is_empty() {
            return Err(ClientFault::Setup("no address of any node".to_owned()));
        }
        let nodes = Nodes::at(addresses, options.security.as_ref())?;
        Ok(Self::with(nodes, options, token, true))
    }

    /// Over one connection that is there already, to a node that passes on what another one leads.
    pub fn over(channel: Channel, options: ClientOptions) -> Self {
        Self::with(Nodes::over(channel), options, None, false)
    }

    fn with(nodes: Nodes, options: ClientOptions, token: Option<Token>, follows_leader: bool) -> Self {
        let (nodes, together, first_answer) =
            (Mutex::new(nodes), Together::default(), FirstAnswer::default());
        let (reason, hears_age) = (None, None);
        let shared =
            Shared { options, token, reason, follows_leader, nodes, together, first_answer, hears_age };
        Self { shared: Arc::new(shared) }
    }

    /// The same, which says with each call why it is to be done, for a second person who may have to approve it. For a client that has not
    /// been cloned yet.
    ///
    /// # Errors
    /// The text has a line break or another control character.
    pub fn giving_reason(mut self, reason: &str) -> Result<Self, ClientFault> {
        let reason = HeaderValue::from_bytes(reason.as_bytes())
            .map_err(|_| ClientFault::Setup("a reason is one line of text".to_owned()))?;
        if let Some(shared) = Arc::get_mut(&mut self.shared) {
            shared.reason = Some(reason);
        }
        Ok(self)
    }

    /// The same, which gives up so soon where no node can be reached at all. Once one has answered, it has its whole patience.
    /// For a client that has not been cloned yet.
    #[must_use]
    pub fn reaching_somebody_within(mut self, patience: Duration) -> Self {
        if let Some(shared) = Arc::get_mut(&mut self.shared) {
            shared.first_answer = FirstAnswer::within(patience);
        }
        self
    }

    /// The same, which tells how old an answer is at most where it is not of the present: one of a standby site. For a client that has
    /// not been cloned yet.
    #[must_use]
    pub fn telling_age(mut self, hears_age: fn(Duration)) -> Self {
        if let Some(shared) = Arc::get_mut(&mut self.shared) {
            shared.hears_age = Some(hears_age);
        }
        self
    }

    /// Opens accounts; one outcome for each.
    pub async fn create_accounts(
        &self,
        accounts: &[Account],
    ) -> Result<Vec<Outcome<CreateAccountStatus>>, ClientFault> {
        let packed = records::pack_accounts(accounts);
        let submitted =
            Box::pin(self.submit_since(Instant::now(), wire::RecordKind::Accounts, packed)).await?;
        let mut outcomes = outcomes(submitted.results, accounts.len(), CreateAccountStatus::from_number)?;
        if submitted.was_retried {
            let look_up = |events: Vec<Account>| async move {
                let ids: Vec<AccountId> = events.into_iter().map(|event| event.id).collect();
                self.lookup_accounts(&ids).await
            };
            Box::pin(retried_chains::correct(accounts, &mut outcomes, look_up)).await;
        }
        Ok(outcomes)
    }

    /// Posts at most 8,189 transfers and returns one outcome for each. Concurrent small calls share a request if that cannot change
    /// their results. Dropping the future cancels the call; transfers that were already sent may still be posted.
    pub async fn create_transfers(
        &self,
        transfers: &[Transfer],
    ) -> Result<Vec<Outcome<CreateTransferStatus>>, ClientFault> {
        let submitted = together::submit(self, transfers).await?;
        let mut outcomes = outcomes(submitted.results, transfers.len(), CreateTransferStatus::from_number)?;
        if submitted.was_retried {
            let look_up = |events: Vec<Transfer>| async move {
                let ids: Vec<TransferId> = events.into_iter().map(|event| event.id).collect();
                self.lookup_transfers(&ids).await
            };
            Box::pin(retried_chains::correct(transfers, &mut outcomes, look_up)).await;
        }
        Ok(outcomes)
    }

    /// Sends packed records, at most 8,189.
    pub async fn submit(
        &self,
        kind: wire::RecordKind,
        records: Bytes,
    ) -> Result<Vec<PackedResult>, ClientFault> {
        Ok(self.submit_since(Instant::now(), kind, records).await?.results)
    }

    /// Sends packed records within the timeout that began at `started`.
    async fn submit_since(
        &self,
        started: Instant,
        kind: wire::RecordKind,
        records: Bytes,
    ) -> Result<Submitted, ClientFault> {
        let message = wire::PackedBatch { kind: kind.into(), records };
        let mut attempts = 0_u32;
        let send = |way| {
            attempts += 1;
            let (message, is_retry) = (message.clone(), attempts > 1);
            async move {
                let response = ledger(way).submit(message).await?;
                let was_retried = is_retry || response.metadata().contains_key(RETRIED_KEY);
                Ok(response.map(|reply| (reply, was_retried)))
            }
        };
        let options = &self.shared.options;
        let timeout = options.patience.saturating_sub(started.elapsed());
        let (reply, was_retried) = self.ask_within(timeout, options.attempt, send).await?;
        let results = records::unpack_results(&reply.results)
            .ok_or(ClientFault::Garbled("results of the wrong size"))?;
        Ok(Submitted { results, was_retried })
    }

    /// The accounts as they are now.
    pub async fn lookup_accounts(&self, ids: &[AccountId]) -> Result<Vec<Option<Account>>, ClientFault> {
        let message = wire::Ids { ids: ids.iter().map(|id| id_message(id.get())).collect() };
        let found = call!(self.ask, ledger.lookup_accounts(message)).await?.found;
        found
            .iter()
            .map(|found| found.account.as_ref().map(records::account).transpose())
            .collect::<Result<_, _>>()
            .map_err(|_| ClientFault::Garbled("an account that no book could hold"))
    }

    /// The transfers with these ids.
    pub async fn lookup_transfers(&self, ids: &[TransferId]) -> Result<Vec<Option<Transfer>>, ClientFault> {
        let message = wire::Ids { ids: ids.iter().map(|id| id_message(id.get())).collect() };
        transfers(&call!(self.ask, ledger.lookup_transfers(message)).await?)
    }

    /// An account's transfers.
    pub async fn account_transfers(&self, filter: &AccountFilter) -> Result<Vec<Transfer>, ClientFault> {
        let message = records::account_filter_message(filter);
        Ok(transfers(&call!(self.ask, ledger.get_account_transfers(message)).await?)?
            .into_iter()
            .flatten()
            .collect())
    }

    /// An account's balances after each of its transfers.
    pub async fn account_balances(&self, filter: &AccountFilter) -> Result<Vec<BalanceLine>, ClientFault> {
        let message = records::account_filter_message(filter);
        Ok(call!(self.ask, ledger.get_account_balances(message))
            .await?
            .lines
            .iter()
            .map(records::balance_line)
            .collect())
    }

    /// An account and its open pending transfers, at one moment.
    pub async fn position(&self, id: AccountId) -> Result<Option<(Account, Vec<OpenPending>)>, ClientFault> {
        let message = wire::PositionRequest { account_id: records::halves(id.get()) };
        let position = call!(self.ask, ledger.get_position(message)).await?;
        let account = position.account.as_ref().map(records::account).transpose();
        let account = account.map_err(|_| ClientFault::Garbled("an account that no book could hold"))?;
        let pendings = position.pendings.iter().map(records::open_pending).collect();
        Ok(account.map(|account| (account, pendings)))
    }

    /// How one node, the first that answers, sees the cluster.
    pub async fn status(&self) -> Result<wire::StatusReply, ClientFault> {
        call!(self.ask, cluster.status(wire::StatusRequest {})).await
    }

    /// Whether each group can commit now, as the first node that answers finds it.
    pub async fn health(&self) -> Result<wire::HealthReply, ClientFault> {
        call!(self.ask, cluster.health(wire::HealthRequest {})).await
    }

    /// Tells the first node that answers of a backup, for its figures.
    pub fn note_backup(&self, at_ms: u64, is_checked: bool) -> ClientFuture<'_, ()> {
        let message = wire::BackupTakenRequest { at_ms, is_checked };
        call!(move self.order, cluster.note_backup(message))
    }

    /// Founds the cluster.
    pub fn init(&self, nodes: Vec<wire::Node>, shards: u32) -> ClientFuture<'_, ()> {
        self.init_with_replicas(nodes, shards, 0)
    }

    /// The same with 3 or 5 nodes for each shard; 0 is 3. Five outlive the loss of two.
    pub fn init_with_replicas(
        &self,
        nodes: Vec<wire::Node>,
        shards: u32,
        replicas: u32,
    ) -> ClientFuture<'_, ()> {
        let message = wire::InitRequest { nodes, shards, replicas };
        call!(move self.order, cluster.init(message))
    }

    /// Hands a group's leadership over.
    pub fn transfer_leader(&self, group: u32, to: u64) -> ClientFuture<'_, ()> {
        let message = wire::TransferLeaderRequest { group, to };
        call!(move self.order, cluster.transfer_leader(message))
    }

    /// A node joins.
    pub fn add_node(&self, node: wire::Node) -> ClientFuture<'_, ()> {
        call!(move self.order, cluster.add_node(node))
    }

    /// A new node takes the place of a lost one.
    pub fn replace_node(&self, lost: u64, node: wire::Node) -> ClientFuture<'_, ()> {
        let message = wire::ReplaceNodeRequest { lost, node: Some(node) };
        call!(move self.order, cluster.replace_node(message))
    }

    /// A node that runs hands over what it holds, and leaves for good.
    pub fn remove_node(&self, node: u64) -> ClientFuture<'_, ()> {
        let message = wire::RemoveNodeRequest { node };
        call!(move self.order, cluster.remove_node(message))
    }

    /// A node is reached at other addresses from now on.
    pub fn move_node(&self, node: wire::Node) -> ClientFuture<'_, ()> {
        call!(move self.order, cluster.move_node(node))
    }

    /// A member of a group moves to another node.
    pub fn move_replica(&self, group: u32, from: u64, to: u64) -> ClientFuture<'_, ()> {
        let message = wire::MoveReplicaRequest { group, from, to };
        call!(move self.order, cluster.move_replica(message))
    }

    /// A further shard, under the next number, on these nodes. It takes over half of the customers of `from`, or where that
    /// is 0 of the shard with the most.
    pub fn add_shard(&self, group: u32, nodes: Vec<u64>, from: u32) -> ClientFuture<'_, ()> {
        let message = wire::AddShardRequest { group, nodes, from };
        call!(move self.order, cluster.add_shard(message))
    }

    /// What is still to be done until the cluster is as wanted; nothing once it is.
    pub async fn plan(&self) -> Result<Vec<String>, ClientFault> {
        Ok(call!(self.ask, cluster.get_plan(wire::PlanRequest {})).await?.steps)
    }

    /// Which versions each node knows.
    pub async fn releases(&self) -> Result<Vec<wire::NodeRelease>, ClientFault> {
        Ok(call!(self.ask, cluster.releases(wire::ReleasesRequest {})).await?.nodes)
    }

    /// Has the cluster behave as this version, or as the newest that its nodes know.
    pub fn upgrade(&self, behaviour: Option<u16>) -> ClientFuture<'_, ()> {
        let message = wire::UpgradeRequest { behaviour: behaviour.map_or(0, u32::from) };
        call!(move self.order, cluster.upgrade(message))
    }

    /// Every member of every shard adds its books up again, and looks at every loan, some in a call: `looked_at` hears
    /// how many.
    pub async fn verify(&self, looked_at: &(dyn Fn(u64) + Sync)) -> Result<wire::VerifyReply, ClientFault> {
        let ask = |channel| async move {
            cluster(channel).max_decoding_message_size(MESSAGE_BYTES_MAX).verify(wire::VerifyRequest {}).await
        };
        let mut reply: wire::VerifyReply = self.ask_within(VERIFY_PATIENCE, LONG_ATTEMPT, ask).await?;
        let looking = reply.members.iter().map(|member| self.verify_loans(member, looked_at));
        let found = join_all(looking).await;
        for (member, found) in reply.members.iter_mut().zip(found) {
            match found {
                Ok(faults) => member.faults.extend(faults),
                Err(fault) => member.faults.push(format!("its loans were not all looked at: {fault}")),
            }
        }
        Ok(reply)
    }

    /// All loans of a member, some in a call.
    async fn verify_loans(
        &self,
        member: &wire::MemberAudit,
        looked_at: &(dyn Fn(u64) + Sync),
    ) -> Result<Vec<String>, ClientFault> {
        let (mut faults, mut first) = (Vec::new(), 0);
        while u64::from(first) < member.loans {
            let message = wire::VerifyLoansRequest { group: member.group, node: member.node, first };
            let reply = call!(self.ask, cluster.verify_loans(message)).await?;
            if reply.next <= first {
                return Err(ClientFault::Refused("it has fewer loans than it had".to_owned()));
            }
            looked_at(u64::from(reply.next - first));
            faults.extend(reply.faults);
            first = reply.next;
        }
        Ok(faults)
    }

    /// Every member of every shard moves old segments of its journal to its archive; give the client patience.
    pub async fn archive(&self, before: BusinessDate) -> Result<Vec<wire::MemberArchived>, ClientFault> {
        let message = wire::ArchiveRequest { before: before.get() };
        Ok(call!(self.ask_long, cluster.archive(message)).await?.members)
    }

    /// What operators order.
    fn order<'a, T, F, A>(&'a self, ask: F) -> ClientFuture<'a, ()>
    where
        T: Send + 'a,
        F: FnMut(Way) -> A + Send + 'a,
        A: Future<Output = Result<Response<T>, Status>> + Send + 'a,
    {
        Box::pin(async move { self.ask(ask).await.map(|_| ()) })
    }

    /// As [`Client::ask`], for what takes its time: asked a second time, it would only take twice as long.
    pub(crate) async fn ask_long<T, F, A>(&self, ask: F) -> Result<T, ClientFault>
    where
        F: FnMut(Way) -> A,
        A: Future<Output = Result<Response<T>, Status>>,
    {
        let options = &self.shared.options;
        self.ask_within(options.patience.max(LONG_PATIENCE), options.attempt.max(LONG_ATTEMPT), ask).await
    }

    /// Asks until somebody answers: the node that last did well first, then the others in turn.
    pub(crate) async fn ask<T, F, A>(&self, ask: F) -> Result<T, ClientFault>
    where
        F: FnMut(Way) -> A,
        A: Future<Output = Result<Response<T>, Status>>,
    {
        let options = &self.shared.options;
        self.ask_within(options.patience, options.attempt, ask).await
    }

    async fn ask_within<T, F, A>(
        &self,
        patience: Duration,
        mut attempt: Duration,
        mut ask: F,
    ) -> Result<T, ClientFault>
    where
        F: FnMut(Way) -> A,
        A: Future<Output = Result<Response<T>, Status>>,
    {
        let begun = Instant::now();
        let deadline = begun + patience;
        let (mut back_off, mut doubt) = (BACK_OFF_FIRST, DOUBT_PATIENCE);
        loop {
            let (index, way) = self.preferred_node();
            let left = deadline.saturating_duration_since(Instant::now());
            let asking = async {
                // What is asked twice may hear another answer, so a node that was never heard is asked something else first.
                if !self.nodes(|nodes| nodes.is_known(index)) && !answers(way.clone(), doubt).await {
                    return None;
                }
                self.nodes(|nodes| nodes.note_known(index));
                let other = Way { channel: self.nodes(|nodes| nodes.next_to(index)), ..way.clone() };
                let has_other = self.nodes(|nodes| nodes.addresses().len() > 1);
                tokio::select! {
                    answer = tokio::time::timeout(attempt.min(left), ask(way.clone())) => answer.ok(),
                    () = hangs(way.clone(), other), if has_other => None,
                }
            };
            let answer = tokio::select! {
                biased;
                answer = asking => answer,
                () = self.shared.first_answer.is_missed(&way, begun) => None,
            };
            self.shared.first_answer.note(answer.as_ref());
            let last = match answer {
                Some(Ok(response)) => {
                    self.note_response(index, response.metadata());
                    self.tell_age(response.metadata());
                    return Ok(response.into_inner());
                }
                Some(Err(status)) => {
                    if status.code() == Code::FailedPrecondition {
                        return Err(ClientFault::NoRoom(status.message().to_owned()));
                    }
                    if !worth_asking_again(status.code()) {
                        return Err(ClientFault::Refused(status.message().to_owned()));
                    }
                    let hint = self.heed_hint(status.metadata());
                    if status.code() == Code::ResourceExhausted {
                        back_off = hint.unwrap_or(back_off);
                    } else {
                        // Only a transport error has a source; any other status came from the node.
                        if std::error::Error::source(&status).is_some() {
                            self.nodes(|nodes| nodes.note_unreachable(index));
                        }
                        self.nodes(|nodes| nodes.give_up(index));
                    }
                    words(&status)
                }
                None => {
                    self.nodes(|nodes| nodes.note_unreachable(index));
                    self.nodes(|nodes| nodes.give_up(index));
                    (attempt, doubt) = (attempt * 2, (doubt * 2).min(DOUBT_PATIENCE_MAX));
                    "nothing in time".to_owned()
                }
            };
            if Instant::now() + back_off >= deadline || self.shared.first_answer.is_late(begun) {
                let last = self.refusal().await.unwrap_or(last);
                let endpoints = self.nodes(|nodes| nodes.addresses().join(", "));
                let seconds = (begun.elapsed() + Duration::from_millis(500)).as_secs();
                return Err(ClientFault::Unreachable { endpoints, seconds, last });
            }
            tokio::time::sleep(back_off).await;
            back_off = (back_off * 2).min(BACK_OFF_LONGEST);
        }
    }

    /// Why a node does not take this client, where certificates are the reason.
    async fn refusal(&self) -> Option<String> {
        if !self.shared.follows_leader {
            return None;
        }
        let address = self.nodes(|nodes| nodes.preferred_address())?;
        match &self.shared.options.security {
            Some(security) => refusal(&address, security).await,
            None => wants_certificates(&address).await,
        }
    }

    fn nodes<T>(&self, act: impl FnOnce(&mut Nodes) -> T) -> T {
        act(&mut self.shared.nodes.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn preferred_node(&self) -> (usize, Way) {
        let (index, channel) = self.nodes(Nodes::choose);
        (index, Way { channel, token: self.shared.token.clone(), reason: self.shared.reason.clone() })
    }

    fn note_response(&self, index: usize, metadata: &tonic::metadata::MetadataMap) {
        let shards = metadata.get(ACCEPTS_MERGED_KEY).and_then(|value| value.to_str().ok()?.parse().ok());
        self.nodes(|nodes| nodes.note_response(index, shards));
        self.heed_hint(metadata);
    }

    fn tell_age(&self, metadata: &tonic::metadata::MetadataMap) {
        if let Some(hears_age) = self.shared.hears_age
            && let Some(age_ms) = metadata.get(AGE_KEY).and_then(|value| value.to_str().ok()?.parse().ok())
        {
            hears_age(Duration::from_millis(age_ms));
        }
    }

    /// Goes to the leader next time, if the node said who it is; gives the node's wish for a pause.
    fn heed_hint(&self, metadata: &tonic::metadata::MetadataMap) -> Option<Duration> {
        let leader = metadata.get(LEADER_KEY).filter(|_| self.shared.follows_leader);
        if let Some(leader) = leader.and_then(|value| value.to_str().ok()) {
            self.nodes(|nodes| nodes.prefer(leader, self.shared.options.security.as_ref()));
        }
        let pause = metadata.get(RETRY_KEY).and_then(|value| value.to_str().ok());
        pause.and_then(|pause| pause.parse().ok()).map(Duration::from_millis)
    }
}

impl TransferSender for Client {
    fn together(&self) -> &Together {
        &self.shared.together
    }

    async fn send_alone(&self, transfers: &[Transfer], started: Instant) -> Result<Submitted, ClientFault> {
        self.submit_since(started, wire::RecordKind::Transfers, records::pack_transfers(transfers)).await
    }

    async fn send_merged(&self, transfers: &[Transfer]) -> MergedAttempt {
        let (index, way) = self.preferred_node();
        // Without an identity there are no approval requests, so a node of any release will do.
        let shared = &self.shared;
        let is_anonymous =
            shared.follows_leader && shared.token.is_none() && shared.options.security.is_none();
        let (shards, is_known) = self.nodes(|nodes| (nodes.announced_shards(index), nodes.is_known(index)));
        if shards.is_none() && !(is_anonymous && is_known) {
            return MergedAttempt::NotSent;
        }
        let (kind, records) = (wire::RecordKind::Transfers.into(), records::pack_transfers(transfers));
        let timeout = if shards == Some(1) { shared.options.attempt } else { MERGED_TIMEOUT };
        let timeout = timeout.min(shared.options.patience / 3);
        let mut request = Request::new(wire::PackedBatch { kind, records });
        request.metadata_mut().insert(MERGED_KEY, MetadataValue::from_static("true"));
        request.set_timeout(timeout);
        let mut service = ledger(way);
        let Ok(Ok(response)) = tokio::time::timeout(timeout, service.submit(request)).await else {
            return MergedAttempt::Failed;
        };
        shared.first_answer.note(Some(&Ok(())));
        self.note_response(index, response.metadata());
        let was_retried = response.metadata().contains_key(RETRIED_KEY);
        records::unpack_results(&response.get_ref().results).map_or(MergedAttempt::Failed, |results| {
            MergedAttempt::Succeeded(Submitted { results, was_retried })
        })
    }
}

/// Whether another node, or the same one later, may give another answer.
pub(crate) fn worth_asking_again(code: Code) -> bool {
    match code {
        Code::Unavailable
        | Code::DeadlineExceeded
        | Code::ResourceExhausted
        | Code::Aborted
        | Code::Cancelled
        | Code::Unknown
        | Code::Internal => true,
        Code::Ok
        | Code::InvalidArgument
        | Code::NotFound
        | Code::AlreadyExists
        | Code::PermissionDenied
        | Code::FailedPrecondition
        | Code::OutOfRange
        | Code::Unimplemented
        | Code::DataLoss
        | Code::Unauthenticated => false,
    }
}

pub(crate) fn id_message(id: u128) -> wire::Uint128 {
    records::halves(id).unwrap_or_default()
}

pub(crate) fn transfers(message: &wire::Transfers) -> Result<Vec<Option<Transfer>>, ClientFault> {
    let read = |found: &wire::FoundTransfer| found.transfer.as_ref().map(records::transfer).transpose();
    let transfers: Result<_, String> = message.found.iter().map(read).collect();
    transfers.map_err(|_| ClientFault::Garbled("a transfer that no book could hold"))
}

fn outcomes<S>(
    results: Vec<PackedResult>,
    count: usize,
    status: impl Fn(u16) -> Option<S>,
) -> Result<Vec<Outcome<S>>, ClientFault> {
    if results.len() != count {
        return Err(ClientFault::Garbled("not one result for each event"));
    }
    let outcome = |result: PackedResult| {
        let status = status(result.status)?;
        Some(Outcome { timestamp: result.timestamp, status })
    };
    let outcomes: Option<_> = results.into_iter().map(outcome).collect();
    outcomes.ok_or(ClientFault::Garbled("a status that this release does not know"))
}
