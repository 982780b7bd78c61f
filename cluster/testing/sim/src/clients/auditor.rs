//! A client that checks that cuts add up. The payment clients move money only between their own accounts, so debits equal
//! credits at every point in time, also during a split.

use super::{BANK_ACCOUNT, CNY_LEDGER, SimClient, ids_message, request_in_read_mode};
use crate::sim_cluster::ClientEndpoint;
use fen_api::records::u128_from_wire;
use fen_api::wire;
use fen_api::wire::ledger_server::Ledger;
use fen_book::AccountId;

impl SimClient {
    /// Makes this many attempts to read all those accounts or the trial balance. An attempt may fail.
    pub async fn run_audits(mut self, count: u64) {
        let customers = self.context.accounts_by_shard.iter().flatten().copied();
        let ids: Vec<AccountId> = std::iter::once(BANK_ACCOUNT).chain(customers).collect();
        for _audit in 0..count {
            tokio::time::sleep(self.rng.random_duration(0, 400)).await;
            let totals = if self.rng.chance(500_000) {
                self.add_up_accounts(&ids).await
            } else {
                self.read_trial_balance_line().await
            };
            let Some(totals) = totals else { continue };
            self.context.trace.record_coverage("cut checked");
            if totals.account_count != ids.len() as u64 || totals.debits != totals.credits {
                let message = format!("a cut of {} accounts does not add up: {totals:?}", ids.len());
                self.context.trace.record_failure(&message);
            }
        }
    }

    async fn add_up_accounts(&mut self, ids: &[AccountId]) -> Option<PostedTotals> {
        let lookup = |endpoint: ClientEndpoint| {
            let request = request_in_read_mode(ids_message(ids), "snapshot");
            async move { Ledger::lookup_accounts(&endpoint.gateway, request).await }
        };
        let found = self.try_call_random_node(&lookup).await.ok()?.into_inner().found;
        let accounts = || found.iter().filter_map(|found| found.account);
        Some(PostedTotals {
            account_count: accounts().count() as u64,
            debits: accounts().map(|account| u128_from_wire(account.debits_posted)).sum(),
            credits: accounts().map(|account| u128_from_wire(account.credits_posted)).sum(),
        })
    }

    /// Reads the line of the payment clients' accounts. Money in transit has the same code, and would be another account.
    async fn read_trial_balance_line(&mut self) -> Option<PostedTotals> {
        let read = |endpoint: ClientEndpoint| {
            let request = request_in_read_mode(wire::GeneralLedgerRequest::default(), "snapshot");
            async move { Ledger::get_general_ledger(&endpoint.gateway, request).await }
        };
        let lines = self.try_call_random_node(&read).await.ok()?.into_inner().lines;
        let line = lines.iter().find(|line| (line.ledger, line.code) == (CNY_LEDGER.get(), 1));
        let totals = line.and_then(|line| {
            let (debits, credits) = (line.debits.parse().ok()?, line.credits.parse().ok()?);
            Some(PostedTotals { account_count: line.accounts, debits, credits })
        });
        Some(totals.unwrap_or_default())
    }
}

#[derive(Default, Debug)]
struct PostedTotals {
    account_count: u64,
    debits: u128,
    credits: u128,
}
