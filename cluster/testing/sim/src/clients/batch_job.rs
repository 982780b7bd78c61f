//! A client that sends large batches from one shard to all others.

use super::{BANK_ACCOUNT, CNY_LEDGER, SimClient};
use fen_book::{AccountId, Amount, Code, Transfer};

/// The amount that each payer receives at the start of a batch. Some payers run out of it.
const FUNDING_AMOUNT: u128 = 100;

impl SimClient {
    /// Sends this many batches, one at a time, whose payers are on the shard with this index.
    pub async fn run_batch_job(mut self, shard: usize, batch_count: u64) {
        for _batch in 0..batch_count {
            tokio::time::sleep(self.rng.random_duration(150, 1_500)).await;
            let payers = self.context.accounts_by_shard[shard].clone();
            let mut batch: Vec<Transfer> =
                payers.into_iter().map(|payer| self.payment(BANK_ACCOUNT, payer, FUNDING_AMOUNT)).collect();
            for _payment in 0..self.rng.between(256, 320) {
                batch.push(self.random_payment_from(shard));
            }
            let chains = (0..batch.len()).map(|index| index..index + 1).collect();
            self.submit_transfers(batch, chains).await;
        }
    }

    /// Sends one payment from the bank's account, which needs only the payee's shard.
    pub async fn pay_from_bank(mut self, payee: AccountId) {
        let payment = self.payment(BANK_ACCOUNT, payee, FUNDING_AMOUNT);
        self.submit_transfers(vec![payment], std::iter::once(0..1).collect()).await;
    }

    /// Returns a payment to another shard. A few payees do not exist.
    fn random_payment_from(&mut self, shard: usize) -> Transfer {
        let shard_count = self.context.accounts_by_shard.len();
        let payee_shard = (shard + 1 + self.rng.random_index(shard_count - 1)) % shard_count;
        let (payer, payee) = (self.random_account_on_shard(shard), self.random_account_on_shard(payee_shard));
        let payee = if self.rng.chance(10_000) { AccountId::new(payee.get() + 1) } else { payee };
        let amount = u128::from(self.rng.between(1, 4));
        self.payment(payer, payee, amount)
    }

    fn payment(&mut self, payer: AccountId, payee: AccountId, amount: u128) -> Transfer {
        Transfer {
            id: self.next_id(),
            ledger: CNY_LEDGER,
            code: Code::new(1),
            amount: Amount::new(amount),
            debit_account_id: payer,
            credit_account_id: payee,
            ..Transfer::default()
        }
    }
}
