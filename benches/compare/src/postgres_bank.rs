//! PostgreSQL's side of the requests: one prepared call of a function in `sql/` for each.
//!
//! PostgreSQL has no sharding, so several shards are **our own harness**: the client sends a payment's two sides to their
//! shards, prepares both and commits both. It keeps no log of its decisions, which a bank would need.

use crate::Arguments;
use crate::error::{CompareResult, Error};
use crate::load::{Connection, Load, runtime};
use crate::postgres_server::ReplicatedPostgres;
use crate::report::Measurement;
use crate::rows::Requests;
use fen_ledger::lending::{LoanAction, LoanOperation};
use fen_ledger::{AccountId, Amount, LoanCommand, Transfer};
use fen_loadgen::scale::online::{ExpectedBooks, ShardCommand};
use futures_util::future::{join_all, try_join_all};
use tokio_postgres::error::SqlState;
use tokio_postgres::types::ToSql;
use tokio_postgres::{Client, Statement};
use uuid::Uuid;

pub(crate) const SCHEMA_SQL: &str =
    concat!(include_str!("../sql/bank.sql"), include_str!("../sql/loans.sql"));

/// A connection to one shard, with its prepared statements.
struct Session {
    client: Client,
    post_one: Statement,
    post_batch: Statement,
    balances: Statement,
    disburse: Statement,
    repay: Statement,
}

/// A session on each shard.
struct PostgresConnection(Vec<Session>);

fn uuid(account: AccountId) -> Uuid {
    Uuid::from_u128(account.get())
}

fn money(amount: Amount) -> i64 {
    i64::try_from(amount.get()).expect("generated amounts have 63 bits")
}

fn column<T, V>(items: &[T], value: impl Fn(&T) -> V) -> Vec<V> {
    items.iter().map(value).collect()
}

/// Returns whether a statement has succeeded. Only a balance limit may reject it.
fn accepted<T>(result: Result<T, tokio_postgres::Error>) -> CompareResult<bool> {
    match result {
        Err(error) if error.code() == Some(&SqlState::CHECK_VIOLATION) => Ok(false),
        result => Ok(result.map(|_| true)?),
    }
}

impl Session {
    async fn open(shard: &ReplicatedPostgres) -> CompareResult<Self> {
        let client = shard.connect().await?;
        Ok(Self {
            post_one: client.prepare("select post_one($1, $2, $3, $4, $5)").await?,
            post_batch: client.prepare("select post_batch($1, $2, $3, $4)").await?,
            balances: client.prepare("select debits, credits from account where id = any($1)").await?,
            disburse: client.prepare("select disburse($1, $2, $3, $4, $5)").await?,
            repay: client.prepare("select repay($1, $2, $3, $4)").await?,
            client,
        })
    }

    async fn call(&self, statement: &Statement, parameters: &[&(dyn ToSql + Sync)]) -> CompareResult<bool> {
        accepted(self.client.execute(statement, parameters).await)
    }

    async fn post(&self, transfers: &[Transfer], description: Option<&str>) -> CompareResult<bool> {
        let ids = column(transfers, |one| Uuid::from_u128(one.id.get()));
        let payers = column(transfers, |one| uuid(one.debit_account_id));
        let payees = column(transfers, |one| uuid(one.credit_account_id));
        let amounts = column(transfers, |one| money(one.amount));
        if transfers.len() == 1 {
            return self
                .call(&self.post_one, &[&ids[0], &payers[0], &payees[0], &amounts[0], &description])
                .await;
        }
        self.call(&self.post_batch, &[&ids, &payers, &payees, &amounts]).await
    }

    /// Applies events that are all disbursements or all repayments.
    async fn lend(&self, events: &[LoanOperation]) -> CompareResult<bool> {
        let (ids, loans) = (
            column(events, |one| Uuid::from_u128(one.id)),
            column(events, |one| Uuid::from_u128(one.loan_id.get())),
        );
        let accounts = column(events, |one| uuid(one.act.payment_account().unwrap_or_default()));
        let amounts = column(events, |one| money(one.act.amount().unwrap_or_default()));
        if matches!(events[0].act, LoanAction::Disburse(_)) {
            let borrowers = column(events, |one| uuid(one.act.account().unwrap_or_default()));
            return self.call(&self.disburse, &[&ids, &loans, &borrowers, &accounts, &amounts]).await;
        }
        self.call(&self.repay, &[&ids, &loans, &accounts, &amounts]).await
    }
}

impl PostgresConnection {
    async fn open(shards: &[ReplicatedPostgres]) -> CompareResult<Self> {
        Ok(Self(try_join_all(shards.iter().map(Session::open)).await?))
    }

    fn shard_of(&self, account: AccountId) -> usize {
        usize::try_from((account.get() >> 64) % self.0.len() as u128)
            .expect("it is below the number of shards")
    }

    /// Posts a payment on two shards. Each has only its own account, so both make the same call.
    async fn post_on_both(&self, shards: [usize; 2], payment: &Transfer) -> CompareResult<bool> {
        let (id, amount) = (Uuid::from_u128(payment.id.get()), money(payment.amount));
        let (payer, payee) = (uuid(payment.debit_account_id), uuid(payment.credit_account_id));
        let prepare = format!(
            "begin; select post_one('{id}', '{payer}', '{payee}', {amount}, null); prepare transaction '{id}'"
        );
        let clients = shards.map(|shard| &self.0[shard].client);
        let votes = join_all(clients.map(|client| client.batch_execute(&prepare))).await;
        let has_waited = |error: &tokio_postgres::Error| error.code() == Some(&SqlState::LOCK_NOT_AVAILABLE);
        let (is_committed, is_deadlocked) =
            (votes.iter().all(Result::is_ok), votes.iter().any(|vote| vote.as_ref().is_err_and(has_waited)));
        let verb = if is_committed { "commit" } else { "rollback" };
        let ends = column(&votes, |vote| {
            if vote.is_ok() { format!("{verb} prepared '{id}'") } else { "rollback".to_owned() }
        });
        try_join_all(clients.iter().zip(&ends).map(|(client, end)| client.batch_execute(end))).await?;
        // No server sees a deadlock between shards.
        if is_deadlocked {
            return Box::pin(self.post_on_both(shards, payment)).await;
        }
        accepted(votes.into_iter().collect::<Result<(), _>>())
    }
}

impl Connection for PostgresConnection {
    async fn execute(&mut self, request: &ShardCommand) -> CompareResult<bool> {
        let first = &self.0[0];
        match request {
            ShardCommand::CreateAccounts(accounts) => {
                for (shard, session) in self.0.iter().enumerate() {
                    // The bank's own accounts have no row, which every payment would have to lock.
                    let own =
                        accounts.iter().filter(|one| one.flags.bits() != 0 && self.shard_of(one.id) == shard);
                    let ids: Vec<Uuid> = own.map(|one| uuid(one.id)).collect();
                    session
                        .client
                        .execute("insert into account select unnest($1::uuid[]), 156, 1, 1, 0, 0", &[&ids])
                        .await?;
                }
                Ok(true)
            }
            ShardCommand::CreateTransfers(transfers) => {
                if let [payment] = &transfers[..] {
                    let [payer, payee] =
                        [payment.debit_account_id, payment.credit_account_id].map(|id| self.shard_of(id));
                    return if payer == payee {
                        self.0[payer].post(transfers, None).await
                    } else {
                        self.post_on_both([payer, payee], payment).await
                    };
                }
                // With several shards, only the set-up has batches.
                Ok(try_join_all(self.0.iter().map(|session| session.post(transfers, None)))
                    .await?
                    .into_iter()
                    .all(|one| one))
            }
            ShardCommand::Pay(payment, description) => first.post(&[*payment], Some(description)).await,
            ShardCommand::LookUpAccounts(ids) => {
                Ok(first.client.query(&first.balances, &[&column(ids, |id| uuid(*id))]).await?.len()
                    == ids.len())
            }
            ShardCommand::Loans(LoanCommand::Orders(events)) => first.lend(events).await,
            ShardCommand::Loans(_) | ShardCommand::LookUpLoans(_) => {
                unreachable!("no workload has this request")
            }
        }
    }
}

/// Starts the servers, measures them with each number of connections, and verifies the books. Also returns their name.
pub(crate) fn measure(
    requests: Requests,
    connection_counts: &[u32],
    arguments: &Arguments,
) -> CompareResult<(String, Vec<Measurement>)> {
    runtime()?.block_on(async {
        let (mut shards, mut load) = (Vec::new(), Load::new(requests, arguments));
        for _ in 0..requests.shards {
            shards.push(ReplicatedPostgres::start(SCHEMA_SQL).await?);
        }
        let mut first = PostgresConnection::open(&shards).await?;
        load.set_up(&mut first).await?;
        try_join_all(shards.iter().map(ReplicatedPostgres::finish_loading)).await?;
        let mut measurements = Vec::new();
        for count in connection_counts {
            let mut connections =
                try_join_all((0..*count).map(|_| PostgresConnection::open(&shards))).await?;
            let servers = || shards.iter().flat_map(ReplicatedPostgres::process_ids).collect();
            measurements.push(load.measure(&mut connections, servers).await?);
        }
        verify(&first, &load.books, arguments.customers).await?;
        Ok((shards[0].name.clone(), measurements))
    })
}

/// Compares every customer's account and every loan with the acknowledged requests.
async fn verify(connection: &PostgresConnection, books: &ExpectedBooks, customers: u64) -> CompareResult<()> {
    let (mut accounts, mut loans) = (0, 0);
    for Session { client, .. } in &connection.0 {
        for row in client.query("select id, debits, credits from account", &[]).await? {
            let totals = [1, 2].map(|index| row.get::<_, i64>(index).cast_unsigned());
            accounts +=
                u64::from(books.totals_of(AccountId::new(row.get::<_, Uuid>(0).as_u128())) == Some(totals));
        }
        for row in client.query("select id, outstanding from loan", &[]).await? {
            let owed = i128::from(row.get::<_, i64>(1));
            loans += usize::from(books.owed_on(row.get::<_, Uuid>(0).as_u128().into()) == Some(owed));
        }
    }
    if (accounts, loans) == (2 * customers, books.loan_ids.len()) {
        return Ok(());
    }
    Err(Error::Verification(format!(
        "PostgreSQL's books are wrong: only {accounts} accounts and {loans} loans are as expected"
    )))
}
