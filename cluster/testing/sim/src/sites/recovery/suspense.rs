//! A payment that a lost shard cannot repeat, because the deposit that funded it is lost with the shard.

use crate::clients::{BANK_ACCOUNT, CNY_LEDGER};
use crate::oracle::shard_of_account;
use crate::sites::TwoSiteRun;
use fen_api::wire::ledger_server::Ledger;
use fen_api::{records, wire};
use fen_book::{AccountId, Amount, Code, Transfer, TransferId};
use tonic::Request;

/// More than the clients ever pay into an account.
const DEPOSIT_AMOUNT: u128 = 1_000_000_000;
/// The first of two ids that no client uses.
const FIRST_UNUSED_TRANSFER_ID: u128 = 1 << 100;

impl TwoSiteRun {
    /// Funds a customer of a shard, who pays it all to another shard. Does nothing if either side has no customer.
    pub(super) async fn deposit_then_pay_other_shard(&mut self, group: u32) -> Result<(), String> {
        let directory = self.cluster_directory_views(0).next().ok_or("no node is running")?;
        let (own, others): (Vec<AccountId>, Vec<AccountId>) =
            (self.client_context.accounts_by_shard.concat())
                .into_iter()
                .partition(|account| shard_of_account(&directory, *account) == Some(group));
        let (Some(&payer), Some(&payee)) = (own.first(), others.first()) else { return Ok(()) };
        for (id, debit_account_id, credit_account_id) in
            [(FIRST_UNUSED_TRANSFER_ID, BANK_ACCOUNT, payer), (FIRST_UNUSED_TRANSFER_ID + 1, payer, payee)]
        {
            let transfer = Transfer {
                id: TransferId::new(id),
                debit_account_id,
                credit_account_id,
                amount: Amount::new(DEPOSIT_AMOUNT),
                ledger: CNY_LEDGER,
                code: Code::new(1),
                ..Transfer::default()
            };
            let kind = wire::PackedRecordKind::Transfers.into();
            let batch = wire::PackedBatch { kind, records: records::pack_transfers(&[transfer]) };
            self.retry_until_accepted(0, async |gateway| {
                Ledger::submit(gateway, Request::new(batch.clone())).await.map(drop)
            })
            .await?;
        }
        Ok(())
    }
}
