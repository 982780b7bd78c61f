//! What is driven: a ledger in this process, or a cluster of others.
//!
//! **Invariants.** An answer is pending until it is waited for, once. A cluster's client asks again under the same ids
//! until it has an answer, so `exists` means that the first asking was done: it counts as created, and the check
//! proves that it was done once.

use crate::error::{LoadError, LoadResult};
use fen_api::{Client, Network, wire};
use fen_book::agreement::status::AgreementStatus;
use fen_book::loan::status::LoanStatus;
use fen_book::receivables::status::ReceivableStatus;
use fen_cluster::local::LocalCluster;
use fen_connection::Connection;
use fen_ledger::{
    Account, AccountFilter, AccountId, Body, CreateAccountStatus, CreateTransferStatus, Ledger, LoanCommand,
    LoanReply, Outcome, Reply, Transfer, TransferId,
};
use std::time::{Duration, Instant};

/// Connections to a cluster: a command of a mebibyte does not stand in another's way.
const CONNECTIONS: usize = 4;

/// How long members of a cluster may take to come to one place of their log, and how often they are asked.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// An answer on its way.
pub struct Pending(fen_connection::PendingReply);

impl Pending {
    /// Waits for the answer.
    ///
    /// # Errors
    /// A fault of the ledger or the cluster.
    pub fn wait(self) -> LoadResult<Reply> {
        let may_be_retried = self.may_be_retried();
        let reply = self.0.wait()?;
        Ok(if may_be_retried { exists_as_created(reply) } else { reply })
    }

    /// The answer, if it comes until `deadline`. It comes once: do not ask again after it.
    ///
    /// # Errors
    /// As [`Pending::wait`].
    pub fn wait_until(&self, deadline: Instant) -> LoadResult<Option<Reply>> {
        let reply = self.0.wait_until(deadline)?;
        Ok(if self.may_be_retried() { reply.map(exists_as_created) } else { reply })
    }

    /// Whether the command may have been sent more than once.
    fn may_be_retried(&self) -> bool {
        matches!(self.0, fen_connection::PendingReply::Remote(_))
    }
}

/// Done at an earlier asking is done.
fn exists_as_created(reply: Reply) -> Reply {
    fn map_statuses<S: PartialEq + Copy>(mut outcomes: Vec<Outcome<S>>, exists: S, created: S) -> Vec<Outcome<S>> {
        for outcome in outcomes.iter_mut().filter(|outcome| outcome.status == exists) {
            outcome.status = created;
        }
        outcomes
    }
    match reply {
        Reply::Transfers(outcomes) => {
            Reply::Transfers(map_statuses(outcomes, CreateTransferStatus::Exists, CreateTransferStatus::Created))
        }
        Reply::Accounts(outcomes) => {
            Reply::Accounts(map_statuses(outcomes, CreateAccountStatus::Exists, CreateAccountStatus::Created))
        }
        Reply::Loans(LoanReply::Orders(outcomes)) => {
            Reply::Loans(LoanReply::Orders(map_statuses(outcomes, LoanStatus::Exists, LoanStatus::Created)))
        }
        Reply::Agreements(outcomes) => {
            let [exists, created] =
                [ReceivableStatus::Exists, ReceivableStatus::Created].map(AgreementStatus::Receivable);
            Reply::Agreements(map_statuses(outcomes, exists, created))
        }
        Reply::Loans(LoanReply::Product(_) | LoanReply::DayEnd(_))
        | Reply::Receipts(_)
        | Reply::Openings(_)
        | Reply::Limits(_)
        | Reply::ChainEnds(_)
        | Reply::Batch(_)
        | Reply::Done => reply,
    }
}

/// See the module.
pub trait Target: Sync {
    /// The books, by the one interface to them.
    fn connection(&self) -> &dyn Connection;

    /// The books' own audit: what it finds is added to `faults`. How many transfers they hold, where they can say.
    ///
    /// # Errors
    /// A fault of the ledger or the cluster; so with all that follow.
    fn audit(&self, findings: &mut Vec<String>) -> LoadResult<Option<u64>>;

    /// Hands over a command without waiting.
    ///
    /// # Errors
    /// See above.
    fn submit(&self, body: Body) -> LoadResult<Pending> {
        Ok(Pending(self.connection().submit(body)?))
    }

    /// Carries out a loan command and waits for the reply.
    ///
    /// # Errors
    /// See above.
    fn loan(&self, command: &LoanCommand) -> LoadResult<LoanReply> {
        match self.submit(Body::Loans(command.encode()))?.wait()? {
            Reply::Loans(reply) => Ok(reply),
            Reply::Accounts(_)
            | Reply::Transfers(_)
            | Reply::Receipts(_)
            | Reply::Openings(_)
            | Reply::Limits(_)
            | Reply::ChainEnds(_)
            | Reply::Agreements(_)
            | Reply::Batch(_)
            | Reply::Done => Err(LoadError::Process("a loan command had another kind of reply".to_owned())),
        }
    }

    /// Accounts by id.
    ///
    /// # Errors
    /// See above.
    fn accounts(&self, ids: &[AccountId]) -> LoadResult<Vec<Option<Account>>> {
        Ok(self.connection().accounts(ids.to_vec())?)
    }

    /// Transfers by id.
    ///
    /// # Errors
    /// See above.
    fn transfers(&self, ids: &[TransferId]) -> LoadResult<Vec<Option<Transfer>>> {
        Ok(self.connection().transfers(ids.to_vec())?)
    }

    /// How many entries of one account a filter finds.
    ///
    /// # Errors
    /// See above.
    fn entries(&self, filter: &AccountFilter) -> LoadResult<usize> {
        Ok(self.connection().account_transfers(*filter)?.len())
    }
}

impl Target for Ledger {
    fn connection(&self) -> &dyn Connection {
        self
    }

    fn audit(&self, findings: &mut Vec<String>) -> LoadResult<Option<u64>> {
        let mut audit = Self::audit(self)?;
        findings.append(&mut audit.faults);
        for (code, totals) in &audit.ledgers {
            let posted = totals.debits_posted == totals.credits_posted;
            if !posted || totals.debits_pending != totals.credits_pending {
                findings.push(format!("debits and credits of ledger {code} differ"));
            }
        }
        Ok(Some(audit.transfers))
    }
}

/// A cluster, over its clients' protocol.
pub struct Cluster(Network);

impl Cluster {
    /// Reaches a cluster by clients that `client` makes.
    ///
    /// # Errors
    /// No thread to run on, or what `client` says.
    pub fn connect(client: &dyn Fn() -> LoadResult<Client>) -> LoadResult<Self> {
        Ok(Self(Network::reach(CONNECTIONS, client)?))
    }

    /// Reaches a cluster of processes of this machine.
    ///
    /// # Errors
    /// As [`Cluster::reached`], or certificates that cannot be read.
    pub fn connect_local(processes: &LocalCluster) -> LoadResult<Self> {
        Self::connect(&|| Ok(processes.client()?))
    }

    /// Runs something that waits for the network.
    pub(crate) fn block_on<T>(&self, future: impl Future<Output = T>) -> T {
        self.0.block_on(future)
    }

    /// One of the connections, in turn.
    pub(crate) fn client(&self) -> &Client {
        self.0.client()
    }

    /// The node that leads a group.
    ///
    /// # Errors
    /// None does, for long.
    pub(crate) fn leader(&self, group: u32) -> LoadResult<u64> {
        let deadline = Instant::now() + CONVERGENCE_TIMEOUT;
        loop {
            let status = self.block_on(self.client().status())?;
            let found = status.groups.iter().find(|found| found.group == group);
            if let Some(leader) = found.map(|found| found.leader).filter(|leader| *leader != 0) {
                return Ok(leader);
            }
            if Instant::now() > deadline {
                return Err(LoadError::Process(format!("group {group} has no leader")));
            }
            std::thread::sleep(POLL_INTERVAL / 20);
        }
    }

    /// How many shards it has, and how many copies of each it keeps.
    ///
    /// # Errors
    /// It does not answer, or was not founded.
    pub(crate) fn topology(&self) -> LoadResult<(u32, u32)> {
        let status = self.block_on(self.client().status())?;
        let shards = status.groups.iter().filter(|group| group.group > 0);
        let replicas = shards.clone().map(|group| group.voters.len()).max().unwrap_or(0);
        let count = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
        match shards.count() {
            0 => Err(LoadError::Parameter(
                "the cluster has no shards: found it with fen cluster init".to_owned(),
            )),
            shards => Ok((count(shards), count(replicas))),
        }
    }

    /// What all members found when they added their books up: nothing where all is right and every member of a shard
    /// has the same digest. One that lags behind is waited for.
    pub(crate) fn verify(&self) -> LoadResult<wire::VerifyReply> {
        let deadline = Instant::now() + CONVERGENCE_TIMEOUT;
        loop {
            let mut reply = self.block_on(self.client().verify(&|_loans| ()))?;
            for replica in &reply.members {
                let (shard, node) = (replica.group, replica.node);
                let messages = replica.faults.iter().map(|error| format!("shard {shard}, node {node}: {error}"));
                reply.faults.extend(messages);
            }
            if reply.faults.is_empty() || Instant::now() > deadline {
                return Ok(reply);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}

impl Target for Cluster {
    fn connection(&self) -> &dyn Connection {
        &self.0
    }

    /// Where transfers cross, each is there in parts: then their number is not told.
    fn audit(&self, findings: &mut Vec<String>) -> LoadResult<Option<u64>> {
        let reply = self.verify()?;
        findings.extend(reply.faults);
        for totals in reply.members.iter().flat_map(|replica| &replica.ledgers) {
            let posted = totals.debits_posted == totals.credits_posted;
            if !posted || totals.debits_pending != totals.credits_pending {
                findings.push(format!("debits and credits of ledger {} differ", totals.ledger));
            }
        }
        let one_shard = reply.members.iter().all(|replica| replica.group == reply.members[0].group);
        Ok(reply.members.first().filter(|_| one_shard).map(|replica| replica.transfers))
    }
}
