//! Runs the calls of the conformance suite through the Rust client. `cluster/clients/conformance/drivers.py`
//! describes the protocol.

use fen_api::{Client, ClientError, ClientOptions, ClientSecurity, wire};
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Code, LedgerCode, Timestamp, Transfer, TransferFlags,
    TransferId,
};
use std::error::Error;
use std::path::Path;
use std::time::Duration;

fn number<T: TryFrom<u128>>(event: &str, index: usize) -> T {
    let wide = event.split(',').nth(index).and_then(|text| text.parse::<u128>().ok());
    wide.and_then(|wide| T::try_from(wide).ok()).expect("the suite sends numbers that fit")
}

fn transfer(event: &str) -> Transfer {
    Transfer {
        id: TransferId::new(number(event, 0)),
        debit_account_id: AccountId::new(number(event, 1)),
        credit_account_id: AccountId::new(number(event, 2)),
        amount: Amount::new(number(event, 3)),
        pending_id: TransferId::new(number(event, 4)),
        ledger: LedgerCode::new(number(event, 5)),
        code: Code::new(number(event, 6)),
        flags: TransferFlags::from_bits(number(event, 7)),
        timestamp: Timestamp::new(number(event, 8)),
        ..Transfer::default()
    }
}

fn account(event: &str) -> Account {
    Account {
        id: AccountId::new(number(event, 0)),
        ledger: LedgerCode::new(number(event, 5)),
        code: Code::new(number(event, 6)),
        flags: AccountFlags::from_bits(number(event, 7)),
        ..Account::default()
    }
}

async fn execute(client: &Client, operation: &str, argument: &str) -> Result<Vec<String>, ClientError> {
    let events = argument.split(';');
    match operation {
        "transfers" => {
            let outcomes = client.submit_transfers(&events.map(transfer).collect::<Vec<_>>()).await?;
            Ok(outcomes.iter().map(|outcome| outcome.status.name().to_owned()).collect())
        }
        "accounts" => {
            let outcomes = client.create_accounts(&events.map(account).collect::<Vec<_>>()).await?;
            Ok(outcomes.iter().map(|outcome| outcome.status.name().to_owned()).collect())
        }
        "feed" => {
            let mut feed =
                client.feed(wire::FeedRequest { code: Some(number(argument, 0)), ..Default::default() });
            let mut ids = Vec::new();
            while let Some(page) = feed.next_page().await? {
                for change in &page.changes {
                    if let Ok(Some(fen_ledger::Change::Transfer(transfer))) =
                        fen_api::feed::decode_feed_change(change)
                    {
                        ids.push(transfer.id.get().to_string());
                    }
                }
            }
            Ok(ids)
        }
        unknown => panic!("unknown operation {unknown}"),
    }
}

async fn serve(client: Client, line: String) {
    let fields: Vec<&str> = line.split(' ').collect();
    let [id, operation, cancel_ms, argument] = fields[..] else { panic!("malformed call {line}") };
    let limit = cancel_ms.parse().map_or(Duration::from_hours(1), Duration::from_millis);
    let outcome = match tokio::time::timeout(limit, execute(&client, operation, argument)).await {
        Ok(Ok(values)) => format!("ok {}", values.join(",")),
        Ok(Err(error @ ClientError::Refused(_))) => format!("rejected {error}"),
        Ok(Err(error @ ClientError::Unreachable { .. })) => format!("unreachable {error}"),
        Ok(Err(error)) => format!("error {error}"),
        Err(_elapsed) => "cancelled".to_owned(),
    };
    println!("{id} {}", outcome.replace('\n', " "));
}

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [addresses, timeout_ms, certificates] = &arguments[..] else {
        return Err("usage: conformance_driver ADDRESSES TIMEOUT_MS CERTIFICATES".into());
    };
    let security =
        (certificates != "-").then(|| ClientSecurity::from_directory(Path::new(certificates), "nodes.fen"));
    let options = ClientOptions {
        patience: Duration::from_millis(timeout_ms.parse()?),
        security: security.transpose()?,
        ..ClientOptions::default()
    };
    let runtime = tokio::runtime::Runtime::new()?;
    let _context = runtime.enter();
    let client = Client::new(&addresses.split(',').map(str::to_owned).collect::<Vec<_>>(), options)?;
    println!("ready");
    for line in std::io::stdin().lines() {
        runtime.spawn(serve(client.clone(), line?));
    }
    Ok(())
}
