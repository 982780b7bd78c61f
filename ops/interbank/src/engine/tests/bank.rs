//! A bank for tests: the engine on an embedded ledger, with the test as the clearing house and as the clock.

use crate::config::InterbankConfig;
use crate::engine::{OperationRequest, OrderRequest, OutboundMessage, PaymentEngine};
use crate::error::InterbankError;
use crate::ids::{self, PaymentId};
use crate::iso::{self, Body};
use crate::ledger::SchemeLedger;
use crate::ledger_client::{LedgerCall, LedgerClient};
use crate::payment::{PaymentParty, PaymentRecord, now_ms, signed, timestamp};
use crate::store::PaymentStore;
use fen_api::ClientError;
use fen_book::loan::order::LoanId;
use fen_book::{
    Account, AccountId, CreateAccountStatus, CreateTransferStatus, LedgerCode, Outcome, Timestamp, Transfer,
    TransferId,
};
use fen_connection::Connection;
use fen_ledger::Ledger;
use serde_json::{Value, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tempfile::TempDir;
use tokio::sync::mpsc::UnboundedReceiver;

pub(super) const CASH: u128 = 1;
pub(super) const ANN: u128 = 532_013_000;
pub(super) const SETTLEMENT: u128 = 9_001;
pub(super) const IN_DOUBT: u128 = 9_002;
pub(super) const SUSPENSE: u128 = 9_003;
pub(super) const LUC_IBAN: &str = "FR1420041010050500013M02606";

/// Returns the IBAN of an account of the test bank.
pub(super) fn iban(account: u128) -> String {
    let bban = format!("37040044{account:010}");
    format!("DE{:02}{bban}", 98 - format!("{bban}131400").parse::<u128>().unwrap() % 97)
}

/// When the first attempt of each write fails.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum WriteFailure {
    BeforeItIsApplied,
    AfterItIsApplied,
}

/// An embedded ledger in which every other write can fail.
#[derive(Clone)]
struct FailingLedger {
    ledger: Arc<dyn Connection>,
    writes: Arc<AtomicUsize>,
    failure: Option<WriteFailure>,
}

impl FailingLedger {
    fn write<'a, T: Send + 'a>(&self, apply: impl FnOnce() -> T) -> LedgerCall<'a, T> {
        let is_first_attempt = self.writes.fetch_add(1, Ordering::Relaxed).is_multiple_of(2);
        let failure = self.failure.filter(|_| is_first_attempt);
        let result =
            (failure != Some(WriteFailure::BeforeItIsApplied)).then(apply).filter(|_| failure.is_none());
        Box::pin(async { result.ok_or(ClientError::Garbled("injected failure")) })
    }
}

impl LedgerClient for FailingLedger {
    fn create_accounts<'a>(
        &'a self,
        accounts: &'a [Account],
    ) -> LedgerCall<'a, Vec<Outcome<CreateAccountStatus>>> {
        Box::pin(async { Ok(self.ledger.create_accounts(accounts).unwrap()) })
    }

    fn create_transfers<'a>(
        &'a self,
        transfers: &'a [Transfer],
    ) -> LedgerCall<'a, Vec<Outcome<CreateTransferStatus>>> {
        self.write(|| self.ledger.create_transfers(transfers).unwrap())
    }

    fn lookup_accounts<'a>(&'a self, ids: &'a [AccountId]) -> LedgerCall<'a, Vec<Option<Account>>> {
        Box::pin(async { Ok(self.ledger.accounts(ids.to_vec()).unwrap()) })
    }

    fn lookup_transfers<'a>(&'a self, ids: &'a [TransferId]) -> LedgerCall<'a, Vec<Option<Transfer>>> {
        Box::pin(async { Ok(self.ledger.transfers(ids.to_vec()).unwrap()) })
    }

    fn lookup_loans<'a>(&'a self, ids: &'a [LoanId]) -> LedgerCall<'a, Vec<Option<String>>> {
        let loan =
            |id: &LoanId| self.ledger.loan(*id).unwrap().map(|loan| serde_json::to_string(&loan).unwrap());
        Box::pin(std::future::ready(Ok(ids.iter().map(loan).collect())))
    }

    fn execute<'a>(&'a self, command: &'a str) -> LedgerCall<'a, String> {
        self.write(|| self.ledger.execute_line(command).unwrap())
    }
}

/// See the module documentation. After a failure, each method restarts the engine and tries again.
pub(super) struct SchemeBank {
    ledger: FailingLedger,
    config: InterbankConfig,
    running: Option<(Arc<PaymentEngine>, UnboundedReceiver<OutboundMessage>)>,
    sent: Vec<iso::Message>,
    starts: u32,
    _directory: TempDir,
}

impl SchemeBank {
    /// Starts a bank in SEPA Instant where Ann has 1,000.00.
    pub(super) async fn new(settings: &str, failure: Option<WriteFailure>) -> Self {
        let ledger = Arc::new(Ledger::in_memory(Timestamp::new(1_700_000_000_000_000_000)));
        let directory = tempfile::tempdir().unwrap();
        let config = format!(
            "cluster = []\nstate = 'state'\nscheme = 'sepa-instant'\nbank = 'COBADEFFXXX'\nclearing_house = 'CLRHDEFF'
            iban_bank_code = '37040044'\ntransport = {{}}\n{settings}
            accounts = {{ settlement = {SETTLEMENT}, in_doubt = {IN_DOUBT}, suspense = {SUSPENSE} }}"
        );
        let config = InterbankConfig::parse(&config, directory.path()).unwrap();
        let ledger = FailingLedger { ledger, writes: Arc::default(), failure };
        let mut bank =
            Self { ledger, config, running: None, sent: Vec::new(), starts: 0, _directory: directory };
        bank.exec(&json!({"op": "create_accounts", "events": [
            {"id": CASH.to_string(), "ledger": 978, "code": 1},
            {"id": ANN.to_string(), "ledger": 978, "code": 1, "flags": ["debits_must_not_exceed_credits"]},
        ]}));
        bank.transfer(1, CASH, ANN, 100_000);
        bank.restart().await;
        bank
    }

    pub(super) fn exec(&self, command: &Value) {
        let response: Value =
            serde_json::from_str(&self.ledger.ledger.execute_line(&command.to_string()).unwrap()).unwrap();
        assert!(
            response["results"].as_array().unwrap().iter().all(|result| result["status"] == "created"),
            "{response}"
        );
    }

    pub(super) fn transfer(&self, id: u64, from: u128, to: u128, amount: u64) {
        self.exec(&json!({"op": "create_transfers", "events": [{
            "id": id, "debit_account_id": from.to_string(), "credit_account_id": to.to_string(),
            "amount": amount, "ledger": 978, "code": 1,
        }]}));
    }

    /// Closes one of the bank's accounts with a reservation of zero.
    pub(super) fn close(&self, reservation: u64, account: u128) {
        self.exec(&json!({"op": "create_transfers", "events": [{
            "id": reservation, "debit_account_id": account.to_string(), "credit_account_id": CASH.to_string(),
            "amount": 0, "ledger": 978, "code": 1, "flags": ["pending", "closing_debit"],
        }]}));
    }

    pub(super) fn reopen(&self, reservation: u64) {
        self.exec(&json!({"op": "create_transfers", "events": [{
            "id": reservation + 1, "pending_id": reservation, "flags": ["void_pending_transfer"],
        }]}));
    }

    /// Returns the contents of all journal segments.
    pub(super) fn journal(&self) -> Vec<u8> {
        let segments = std::fs::read_dir(self.config.state.join("journal")).unwrap();
        segments.flat_map(|entry| std::fs::read(entry.unwrap().path()).unwrap()).collect()
    }

    /// Returns an account's credit balance, and the sum of its reservations.
    pub(super) fn balance(&self, id: u128) -> (i128, u128) {
        let account = self.ledger.ledger.account(AccountId::new(id)).unwrap().unwrap();
        let posted = signed(account.credits_posted.get()) - signed(account.debits_posted.get());
        (posted, account.debits_pending.get() + account.credits_pending.get())
    }

    pub(super) fn loan(&self, id: u128) -> Value {
        serde_json::to_value(self.ledger.ledger.loan(id).unwrap()).unwrap()
    }

    pub(super) fn writes(&self) -> usize {
        self.ledger.writes.load(Ordering::Relaxed)
    }

    pub(super) fn engine(&self) -> &Arc<PaymentEngine> {
        &self.running.as_ref().unwrap().0
    }

    pub(super) async fn restart(&mut self) {
        assert!(self.starts < 100, "the engine makes no progress");
        self.starts += 1;
        self.running = None;
        let (rules, store) =
            (self.config.rules().unwrap(), PaymentStore::open(&self.config.state, None).unwrap().unwrap());
        let client = Box::new(self.ledger.clone());
        let ledger = SchemeLedger { client, currency: LedgerCode::new(978), accounts: rules.accounts };
        ledger.prepare().await.unwrap();
        self.running = Some(PaymentEngine::start(Arc::new(rules), store, ledger, None).await.unwrap());
    }

    pub(super) async fn lose_state(&mut self) {
        self.running = None;
        std::fs::remove_dir_all(&self.config.state).unwrap();
        self.restart().await;
    }

    /// Returns all messages that the bank has sent.
    pub(super) fn sent(&mut self) -> &[iso::Message] {
        let (engine, outbox) = self.running.as_mut().unwrap();
        while let Ok(message) = outbox.try_recv() {
            engine.delivered(&message);
            self.sent.push(engine.rules.profile.read(&message.bytes).unwrap());
        }
        &self.sent
    }

    /// Returns a payment after completing its action.
    pub(super) async fn payment(&mut self, id: &str) -> PaymentRecord {
        let id = self.engine().lookup(id).unwrap().id;
        while self.engine().require(id).unwrap().state.action().is_some() {
            self.restart().await;
            drop(self.engine().open(id).await);
        }
        self.engine().require(id).unwrap()
    }

    pub(super) fn request(id: &str, amount: &str) -> OrderRequest {
        let party = |name: &str, account: &str, bank: &str| PaymentParty {
            name: name.to_owned(),
            account: account.to_owned(),
            bank: bank.to_owned(),
            ..PaymentParty::default()
        };
        OrderRequest {
            id: Some(id.to_owned()),
            amount: Some(amount.to_owned()),
            debtor: party("Ann Weber", &iban(ANN), ""),
            creditor: party("Luc <Martin>", LUC_IBAN, "PSSTFRPP"),
            ..OrderRequest::default()
        }
    }

    pub(super) async fn pay(&mut self, id: &str, amount: &str) -> PaymentRecord {
        self.engine().order(Self::request(id, amount), "ann").await.unwrap();
        self.payment(id).await
    }

    pub(super) async fn operate(
        &mut self,
        id: &str,
        name: &str,
        request: Value,
        user: &str,
    ) -> Result<PaymentRecord, InterbankError> {
        let (id, request): (PaymentId, OperationRequest) =
            (self.payment(id).await.id, serde_json::from_value(request).unwrap());
        loop {
            let result = self.engine().operate(id, name, &request, user).await;
            if !matches!(result, Err(InterbankError::Unavailable(_))) {
                return result;
            }
            self.restart().await;
        }
    }

    /// Lets all deadlines pass, and performs the payment's most urgent step.
    pub(super) async fn elapse(&mut self, id: &str) -> PaymentRecord {
        let engine = self.engine().clone();
        let mut edit = engine.open(engine.lookup(id).unwrap().id).await.unwrap();
        assert!(engine.next_timer(&edit.payment).is_some());
        assert!(engine.advance(&mut edit, i64::MAX).unwrap());
        let _completed_below = engine.commit(&mut edit).await;
        drop(edit);
        drop(engine);
        self.payment(id).await
    }

    pub(super) async fn receive(&mut self, message_id: &str, body: Body) {
        let profile = &self.engine().rules.profile;
        let (from, to) = (profile.agent("CLRHDEFF"), profile.agent("COBADEFFXXX"));
        // Later than everything that the bank has done so far.
        let created = timestamp(now_ms() + 3_600_000);
        let bytes =
            profile.write(&iso::Message { id: message_id.to_owned(), created, from, to, body }).unwrap();
        self.receive_bytes(&bytes).await;
    }

    pub(super) async fn receive_bytes(&mut self, bytes: &[u8]) {
        while self.engine().process(&ids::hash(bytes), bytes).await.is_err() {
            self.restart().await;
        }
    }

    /// Sends the clearing house's status for a payment: settled, or rejected with a reason.
    pub(super) async fn report(&mut self, id: &str, rejection: Option<&str>) -> PaymentRecord {
        let payment = self.payment(id).await;
        let code = if rejection.is_some() { iso::StatusCode::Rejected } else { iso::StatusCode::Accepted };
        self.receive(
            "status",
            crate::engine::compose::status(self.engine().original(&payment), code, rejection),
        )
        .await;
        self.payment(id).await
    }

    /// Sends a payment from Luc.
    pub(super) async fn incoming(
        &mut self,
        id: &str,
        account: u128,
        minor: u128,
        text: &str,
    ) -> PaymentRecord {
        self.receive(&format!("M-{id}"), Self::credit_transfer(id, account, minor, text)).await;
        self.payment(id).await
    }

    pub(super) fn credit_transfer(id: &str, account: u128, minor: u128, text: &str) -> Body {
        let party = |name: &str, account: &str, bank: &str| iso::Party {
            name: Some(name.to_owned()),
            account: Some(iso::Account::parse(account)),
            agent: iso::Agent::Bic(bank.to_owned()),
            ..iso::Party::default()
        };
        Body::Transfers(vec![iso::Transfer {
            end_to_end_id: id.to_owned(),
            transaction_id: id.to_owned(),
            amount: euros(minor),
            settlement_date: Some(timestamp(now_ms()).to_zoned(jiff::tz::TimeZone::UTC).date()),
            debtor: party("Luc Martin", LUC_IBAN, "PSSTFRPP"),
            creditor: party("Ann Weber", &iban(account), "COBADEFF"),
            remittance: Some(text.to_owned()),
            ..iso::Transfer::default()
        }])
    }

    /// Sends the other bank's return of an outgoing payment.
    pub(super) async fn return_of(&mut self, id: &str, return_id: &str, minor: u128) -> PaymentRecord {
        let payment = self.payment(id).await;
        let (original, reason) = (self.engine().original(&payment), iso::Reason::new("AC04"));
        let settlement_date = payment.settlement_date();
        let item =
            iso::Return { id: return_id.to_owned(), original, amount: euros(minor), settlement_date, reason };
        self.receive(return_id, Body::Returns(vec![item])).await;
        self.payment(return_id).await
    }
}

pub(super) fn euros(minor: u128) -> iso::Money {
    iso::Money { minor, currency: "EUR".to_owned() }
}
