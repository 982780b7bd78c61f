//! Delays the responses to a shard's leader until another leader has acknowledged a payment, and delivers them during a read.
//!
//! A partition cannot do this: when it ends, the old leader learns of the election at once. Here it receives nothing that was sent
//! after the election. The clients record their payments and reads as usual, so the oracles decide whether a read was stale.

use super::SimRun;
use crate::clients::SimClient;
use crate::oracle::shard_of_account;
use crate::wire::Flow;
use fen_book::AccountId;
use fen_raft::GroupId;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::sleep;

/// Each payment and the read have their own client, numbered from here.
const FIRST_CLIENT_NUMBER: u64 = 700;
const PAYMENT_INTERVAL: Duration = Duration::from_millis(100);
/// The payments during the election end before the old leader stops waiting for its responses, which takes 2 s.
const ELECTION_PAYMENTS_MAX: usize = 15;

impl SimRun {
    /// Returns a customer's account and the leader of its shard.
    pub(super) fn account_and_leader(&self, random: usize) -> Option<(AccountId, u64)> {
        let account = *self.accounts.get(random.checked_rem(self.accounts.len() - 1)? + 1)?;
        let shard = GroupId(shard_of_account(&*self.cluster_directory()?, account)?);
        let terms = self.sim_cluster.hosts.iter().filter_map(|host| {
            let proposer = host.running_node.as_ref()?.0.context().shard_router.proposer(shard)?;
            Some((proposer.group().active_leader_term()?, host.node_id))
        });
        terms.max().map(|(_, leader)| (account, leader))
    }

    pub(super) async fn delay_responses_across_election(&mut self, random: usize) {
        let Some((account, leader)) = self.account_and_leader(random) else { return };
        let network = self.sim_cluster.network.clone();
        let mut peers: Vec<u64> =
            self.sim_cluster.hosts.iter().map(|host| host.node_id).filter(|node| *node != leader).collect();
        // The first payment wakes an idle shard. The followers receive the second, but their responses stay in the network.
        self.start_payment(account);
        sleep(PAYMENT_INTERVAL).await;
        for peer in &peers {
            network.hold(leader, *peer, Flow::Responses);
        }
        self.start_payment(account);
        // The leader accepts writes until its lease ends. Usually the followers receive all of them.
        sleep(self.rng.random_duration(100, 300)).await;
        for peer in &peers {
            network.hold(leader, *peer, Flow::Requests);
            network.hold(*peer, leader, Flow::Requests);
            network.hold(*peer, leader, Flow::Responses);
        }
        if self.pay_until_acknowledged(account).await {
            self.trace.record_coverage("responses delayed across an election");
        }
        let mut reader = self.new_client();
        self.client_tasks.push(tokio::spawn(async move { reader.read_from_all_nodes(vec![account]).await }));
        while !peers.is_empty() {
            sleep(self.rng.random_duration(1, 20)).await;
            network.release(leader, peers.swap_remove(self.rng.random_index(peers.len())), Flow::Responses);
        }
        sleep(PAYMENT_INTERVAL).await;
        network.release_all();
    }

    /// Starts payments until one has a response. Those that reach the old leader wait.
    async fn pay_until_acknowledged(&mut self, account: AccountId) -> bool {
        let first = self.client_tasks.len();
        for _payment in 0..ELECTION_PAYMENTS_MAX {
            self.start_payment(account);
            sleep(PAYMENT_INTERVAL).await;
            if self.client_tasks[first..].iter().any(JoinHandle::is_finished) {
                return true;
            }
        }
        false
    }

    fn start_payment(&mut self, account: AccountId) {
        self.client_tasks.push(tokio::spawn(self.new_client().pay_from_bank(account)));
    }

    fn new_client(&self) -> SimClient {
        let number = FIRST_CLIENT_NUMBER + self.client_tasks.len() as u64;
        SimClient::new(self.seed, number, self.client_context.clone())
    }
}
