//! An in-memory ledger with cardholders, and a connection to it that injects faults.

use super::CardService;
use super::registry::BankCardAccounts;
use crate::record_log::RecordLogLedger;
use crate::request::ApiRequest;
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Code, LedgerCode, Reply, Timestamp, Transfer, TransferId,
};
use fen_connection::{Connection, ConnectionError, PendingReply, Query, QueryResponse};
use fen_ledger::{Body, Ledger};
use fen_terms::Currency;
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::sync::Arc;

const TEST_CONFIG_TOML: &str = r#"
expiry_seconds = 100
[[programmes.meals]]
categories = ["5813"]
deny = true
[[programmes.meals]]
categories = ["5411", "5812-5814"]
transaction_max = 6000
"#;
const EUR_LEDGER: LedgerCode = LedgerCode::new(978);
const CASH_ACCOUNT: u128 = 1;
/// The account of the cards `tok_any`, which has no rules, and `tok_meals`.
pub(super) const CARDHOLDER_ACCOUNT: u128 = 1_001;

/// A fault that is injected into a write to the ledger.
pub(super) enum WriteFault {
    None,
    /// The process dies before the write reaches the ledger.
    KillBeforeWrite,
    /// The process dies before it receives the result.
    KillAfterWrite,
    /// The response is lost, and the client sends the write again.
    ResendAfterLostResponse,
    /// Another instance serves this message first.
    ServedByOtherInstance(Value),
}

/// A connection that consumes one fault with each write.
struct FaultyConnection {
    ledger: Arc<Ledger>,
    faults: Mutex<std::vec::IntoIter<WriteFault>>,
    other_instance_responses: Mutex<Vec<Value>>,
}

impl RecordLogLedger for FaultyConnection {
    fn lookup_record_transfers(
        &self,
        ids: Vec<TransferId>,
    ) -> Result<Vec<Option<Transfer>>, ConnectionError> {
        <dyn Connection>::transfers(self, ids)
    }
}

impl Connection for FaultyConnection {
    fn submit(&self, command: Body) -> Result<PendingReply, ConnectionError> {
        Connection::submit(&*self.ledger, command)
    }

    fn execute(&self, command: Body) -> Result<Reply, ConnectionError> {
        let killed = Err(ConnectionError::Unreachable("killed".to_owned()));
        let fault = self.faults.lock().next();
        match fault.unwrap_or(WriteFault::None) {
            WriteFault::None => {}
            WriteFault::KillBeforeWrite => return killed,
            WriteFault::KillAfterWrite => return self.submit(command)?.wait().and(killed),
            WriteFault::ResendAfterLostResponse => drop(self.submit(command.clone())?.wait()?),
            WriteFault::ServedByOtherInstance(message) => {
                let (_, response) = send_to_new_instance(self.ledger.clone(), "POST", "/messages", &message);
                self.other_instance_responses.lock().push(response);
            }
        }
        self.submit(command)?.wait()
    }

    fn read(&self, query: Query) -> Result<QueryResponse, ConnectionError> {
        Connection::read(&*self.ledger, query)
    }

    fn execute_line(&self, line: &str) -> Result<String, ConnectionError> {
        Connection::execute_line(&*self.ledger, line)
    }

    fn shard_count(&self) -> Option<usize> {
        None
    }
}

/// Sends a request to a new instance, so that no test can rely on an instance's memory.
fn send_to_new_instance(
    ledger: Arc<dyn RecordLogLedger>,
    method: &str,
    path: &str,
    body: &Value,
) -> (u16, Value) {
    static PARSED_TEST_CONFIG: std::sync::LazyLock<super::CardsConfig> =
        std::sync::LazyLock::new(|| toml::from_str(TEST_CONFIG_TOML).unwrap());
    let (path, body) = (format!("/v1/cards{path}"), body.to_string());
    let request = ApiRequest { method, path: &path, body: body.as_bytes(), caller: "processor" };
    CardService::new(&PARSED_TEST_CONFIG, ledger).handle_request(&request)
}

/// Returns a message. The amount is in whole euros, and zero omits it.
pub(super) fn sample_card_message(card: &str, transaction: &str, id: &str, kind: &str, euros: i64) -> Value {
    let mut message =
        json!({"card": card, "transaction": transaction, "id": id, "type": kind, "mcc": "5411"});
    if kind == "final" {
        (message["type"], message["final"]) = (json!("capture"), json!(true));
    }
    if euros > 0 {
        (message["amount"], message["currency"]) = (json!(format!("{euros}.00")), json!("EUR"));
    }
    message
}

pub(super) struct TestBank {
    pub(super) ledger: Arc<Ledger>,
}

impl TestBank {
    pub(super) fn with_balance(euros: u32) -> Self {
        let bank = Self { ledger: Arc::new(Ledger::in_memory(Timestamp::new(1_700_000_000_000_000_000))) };
        let account = |id, flags| Account {
            id: AccountId::new(id),
            ledger: EUR_LEDGER,
            code: Code::new(1),
            flags,
            ..Account::default()
        };
        let accounts = [
            account(CASH_ACCOUNT, AccountFlags::NONE),
            account(CARDHOLDER_ACCOUNT, AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS),
        ];
        bank.ledger.create_accounts(&accounts).unwrap();
        bank.deposit(1, euros);
        for (card, programme) in [("tok_any", None), ("tok_meals", Some("meals"))] {
            let (status, body) = bank.send_request(
                "POST",
                "",
                &json!({"card": card, "account": "1001", "programme": programme}),
            );
            assert_eq!(status, 200, "{body}");
        }
        bank
    }

    pub(super) fn deposit(&self, id: u128, euros: u32) {
        let transfer = Transfer {
            id: TransferId::new(id),
            debit_account_id: AccountId::new(CASH_ACCOUNT),
            credit_account_id: AccountId::new(CARDHOLDER_ACCOUNT),
            amount: Amount::new(u128::from(euros) * 100),
            ledger: EUR_LEDGER,
            code: Code::new(1),
            ..Transfer::default()
        };
        assert_eq!(self.ledger.create_transfers(&[transfer]).unwrap()[0].status.name(), "created");
    }

    pub(super) fn send_request(&self, method: &str, path: &str, body: &Value) -> (u16, Value) {
        send_to_new_instance(self.ledger.clone(), method, path, body)
    }

    /// Sends a valid message, and returns the decline reason or the result.
    pub(super) fn send(&self, message: &Value) -> String {
        let (status, response) = self.send_request("POST", "/messages", message);
        assert_eq!(status, 200, "{message}: {response}");
        response["reason"].as_str().or(response["result"].as_str()).unwrap().to_owned()
    }

    /// Returns the response unless the instance was killed, and the responses to the messages that overtook it.
    pub(super) fn send_with_faults(
        &self,
        message: &Value,
        faults: Vec<WriteFault>,
    ) -> (Option<Value>, Vec<Value>) {
        let connection = Arc::new(FaultyConnection {
            ledger: self.ledger.clone(),
            faults: Mutex::new(faults.into_iter()),
            other_instance_responses: Mutex::default(),
        });
        let (status, response) = send_to_new_instance(connection.clone(), "POST", "/messages", message);
        let is_answered = status == 200 || (status == 409 && message["type"] == "reverse");
        assert!(is_answered || response["error"]["message"] == "ledger: killed", "{message}: {response}");
        let overtaking = connection.other_instance_responses.lock().clone();
        (is_answered.then_some(response), overtaking)
    }

    /// Returns, in whole euros: the holder's balance and reservations, the amount owed to the processor, and the debit
    /// balance of the suspense account.
    pub(super) fn balances_in_euros(&self) -> [i64; 4] {
        let accounts = BankCardAccounts::for_currency(Currency::from_code("EUR").unwrap());
        let found = self
            .ledger
            .lookup_accounts(&[AccountId::new(CARDHOLDER_ACCOUNT), accounts.settlement, accounts.suspense])
            .unwrap();
        let euros = |amount: Amount| {
            assert_eq!(amount.get() % 100, 0);
            i64::try_from(amount.get() / 100).unwrap()
        };
        let balance = |index: usize| {
            euros(found[index].unwrap().credits_posted) - euros(found[index].unwrap().debits_posted)
        };
        [balance(0), euros(found[0].unwrap().debits_pending), balance(1), -balance(2)]
    }

    pub(super) fn wait(&self, seconds: u64) {
        self.ledger.tick(seconds * 1_000_000_000).unwrap();
    }
}
