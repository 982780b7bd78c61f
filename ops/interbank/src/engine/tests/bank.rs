//! A bank for tests: the engine on an embedded ledger, with the test as the clearing house and as the clock.

use crate::config::InterbankConfig;
use crate::engine::{OperationRequest, OrderRequest, OutboundMessage, PaymentEngine};
use crate::error::InterbankError;
use crate::ids::{self, PaymentId};
use crate::iso::{self, IsoMessageBody};
use crate::ledger::SchemeLedger;
use crate::ledger_client::{LedgerCallFuture, LedgerClient};
use crate::payment::{PaymentParty, PaymentRecord, now_ms, saturating_to_i128, timestamp_from_ms};
use crate::request::ApiRequest;
use crate::screening::{ScreenedBank, ScreeningConfig, ScreeningService};
use crate::store::PaymentStore;
use fen_api::ClientError;
use fen_book::{
    Account, AccountFilter, AccountId, CreateAccountStatus, CreateTransferStatus, LedgerCode, QueryFilter,
    Timestamp, TimestampedStatus, Transfer, TransferId,
};
use fen_connection::Connection;
use fen_ledger::{Ledger, LoanNumber};
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use tempfile::TempDir;
use tokio::sync::mpsc::UnboundedReceiver;

const LEDGER_START_NS: u64 = 1_700_000_000_000_000_000;

pub(super) const CASH_ACCOUNT: u128 = 1;
pub(super) const ANN_ACCOUNT: u128 = 532_013_000;
pub(super) const BEN_ACCOUNT: u128 = 532_014_000;
pub(super) const SETTLEMENT_ACCOUNT: u128 = 9_001;
pub(super) const IN_DOUBT_ACCOUNT: u128 = 9_002;
pub(super) const SUSPENSE_ACCOUNT: u128 = 9_003;
pub(super) const LUC_IBAN: &str = "FR1420041010050500013M02606";

/// Returns the IBAN of an account of the test bank.
pub(super) fn test_bank_iban(account: u128) -> String {
    let bban = format!("37040044{account:010}");
    format!("DE{:02}{bban}", 98 - format!("{bban}131400").parse::<u128>().unwrap() % 97)
}

/// The point at which the first attempt of each write fails.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum WriteFailure {
    BeforeApply,
    AfterApply,
}

/// The effects of sharding that an embedded ledger can imitate.
#[derive(Default)]
pub(super) struct ShardModel {
    /// Whether a transfer id is unique only per credited account.
    pub(super) has_shard_per_account: AtomicBool,
    /// Whether queries and lookups of absent ids fail, because they need every shard.
    pub(super) is_unrelated_shard_down: AtomicBool,
    first_credited_accounts: Mutex<BTreeMap<u128, u128>>,
}

impl ShardModel {
    /// Gives a transfer other ids if its id, or its reservation's, was first used for another credited account.
    fn route(&self, transfer: Transfer) -> Transfer {
        let (id, pending_id) = (transfer.id.get(), transfer.pending_id.get());
        let (key, account) =
            (if pending_id == 0 { id } else { pending_id }, transfer.credit_account_id.get());
        let first_account = *self.first_credited_accounts.lock().entry(key).or_insert(account);
        if first_account == account || !self.has_shard_per_account.load(Ordering::Relaxed) {
            return transfer;
        }
        let pending_id = TransferId::new(if pending_id == 0 { 0 } else { pending_id ^ account });
        Transfer { id: TransferId::new(id ^ account), pending_id, ..transfer }
    }

    fn read<'a, T: Send + 'a>(&self, needs_every_shard: bool, result: T) -> LedgerCallFuture<'a, T> {
        let fails = needs_every_shard && self.is_unrelated_shard_down.load(Ordering::Relaxed);
        Box::pin(async move { if fails { Err(ClientError::Garbled("a shard is down")) } else { Ok(result) } })
    }
}

/// An embedded ledger that can fail every second write.
#[derive(Clone)]
struct FailingLedger {
    ledger: Arc<dyn Connection>,
    /// The same ledger, for the queries that `Connection` does not have.
    embedded: Arc<Ledger>,
    write_count: Arc<AtomicUsize>,
    failure: Option<WriteFailure>,
    shards: Arc<ShardModel>,
    customer_names: Arc<Mutex<BTreeMap<u64, String>>>,
}

impl FailingLedger {
    fn write<'a, T: Send + 'a>(&self, apply: impl FnOnce() -> T) -> LedgerCallFuture<'a, T> {
        let is_first_attempt = self.write_count.fetch_add(1, Ordering::Relaxed).is_multiple_of(2);
        let failure = self.failure.filter(|_| is_first_attempt);
        let result = (failure != Some(WriteFailure::BeforeApply)).then(apply).filter(|_| failure.is_none());
        Box::pin(async { result.ok_or(ClientError::Garbled("injected failure")) })
    }
}

impl LedgerClient for FailingLedger {
    fn create_accounts<'a>(
        &'a self,
        accounts: &'a [Account],
    ) -> LedgerCallFuture<'a, Vec<TimestampedStatus<CreateAccountStatus>>> {
        Box::pin(async { Ok(self.ledger.create_accounts(accounts).unwrap()) })
    }

    fn create_transfers<'a>(
        &'a self,
        transfers: &'a [Transfer],
    ) -> LedgerCallFuture<'a, Vec<TimestampedStatus<CreateTransferStatus>>> {
        let transfers: Vec<_> = transfers.iter().map(|transfer| self.shards.route(*transfer)).collect();
        self.write(|| self.ledger.create_transfers(&transfers).unwrap())
    }

    fn lookup_accounts<'a>(&'a self, ids: &'a [AccountId]) -> LedgerCallFuture<'a, Vec<Option<Account>>> {
        Box::pin(async { Ok(self.ledger.accounts(ids.to_vec()).unwrap()) })
    }

    fn lookup_transfers<'a>(&'a self, ids: &'a [TransferId]) -> LedgerCallFuture<'a, Vec<Option<Transfer>>> {
        let found = self.ledger.transfers(ids.to_vec()).unwrap();
        self.shards.read(found.iter().any(Option::is_none), found)
    }

    fn account_transfers<'a>(&'a self, filter: &'a AccountFilter) -> LedgerCallFuture<'a, Vec<Transfer>> {
        // The ledger's clock starts at a fixed time, so convert the bound from the engine's clock.
        let offset_ns = u64::try_from(now_ms()).unwrap() * 1_000_000 - LEDGER_START_NS;
        let timestamp_min = Timestamp::new(filter.timestamp_min.get().saturating_sub(offset_ns));
        self.shards.read(
            false,
            self.embedded.account_transfers(&AccountFilter { timestamp_min, ..*filter }).unwrap(),
        )
    }

    fn query_transfers<'a>(&'a self, filter: &'a QueryFilter) -> LedgerCallFuture<'a, Vec<Transfer>> {
        self.shards.read(true, self.embedded.query_transfers(filter).unwrap())
    }

    fn lookup_loans<'a>(&'a self, ids: &'a [LoanNumber]) -> LedgerCallFuture<'a, Vec<Option<String>>> {
        let loan = |id: &LoanNumber| {
            self.ledger.loan(*id).unwrap().map(|loan| serde_json::to_string(&loan).unwrap())
        };
        Box::pin(std::future::ready(Ok(ids.iter().map(loan).collect())))
    }

    fn execute<'a>(&'a self, command: &'a str) -> LedgerCallFuture<'a, String> {
        self.write(|| self.ledger.execute_line(command).unwrap())
    }

    fn lookup_customer_names(&self, customers: Vec<u64>) -> LedgerCallFuture<'_, Vec<Option<String>>> {
        let names = self.customer_names.lock();
        self.shards.read(false, customers.iter().map(|customer| names.get(customer).cloned()).collect())
    }
}

/// See the module documentation. After a failure, each method restarts the engine and tries again.
pub(super) struct TestSchemeBank {
    ledger: FailingLedger,
    config: InterbankConfig,
    running_engine: Option<(Arc<PaymentEngine>, UnboundedReceiver<OutboundMessage>)>,
    is_screened: bool,
    sent_messages: Vec<iso::IsoMessage>,
    engine_start_count: u32,
    _directory: TempDir,
}

impl TestSchemeBank {
    /// Starts a bank in SEPA Instant where Ann has 1,000.00 and Ben has nothing. Safeguards are off unless
    /// `settings` sets them.
    pub(super) async fn new(settings: &str, failure: Option<WriteFailure>) -> Self {
        Self::with_profile("", settings, failure).await
    }

    /// Starts the same bank with some keys of the profile changed.
    pub(super) async fn with_profile(keys: &str, settings: &str, failure: Option<WriteFailure>) -> Self {
        let ledger = Arc::new(Ledger::in_memory(Timestamp::new(LEDGER_START_NS)));
        let directory = tempfile::tempdir().unwrap();
        let profile = directory.path().join("profile.toml");
        std::fs::write(&profile, format!("extends = 'sepa-instant'\n{keys}")).unwrap();
        let profile = profile.display();
        let off = ["position_limit", "approve_above", "screening"]
            .map(|key| if settings.contains(key) { String::new() } else { format!("{key} = 'off'\n") })
            .concat();
        let config = format!(
            "cluster = []\nstate = 'state'\nscheme = '{profile}'\nbank = 'COBADEFFXXX'\nclearing_house = 'CLRHDEFF'
            iban_bank_code = '37040044'\ntransport = {{}}\n{off}{settings}
            accounts = {{ settlement = {SETTLEMENT_ACCOUNT}, in_doubt = {IN_DOUBT_ACCOUNT}, suspense = {SUSPENSE_ACCOUNT} }}"
        );
        let config = InterbankConfig::parse(&config, directory.path()).unwrap();
        let ledger = FailingLedger {
            embedded: Arc::clone(&ledger),
            ledger,
            write_count: Arc::default(),
            failure,
            shards: Arc::default(),
            customer_names: Arc::default(),
        };
        let mut bank = Self {
            ledger,
            config,
            running_engine: None,
            is_screened: false,
            sent_messages: Vec::new(),
            engine_start_count: 0,
            _directory: directory,
        };
        bank.execute_ledger_command(&json!({"op": "create_accounts", "events": [
            {"id": CASH_ACCOUNT.to_string(), "ledger": 978, "code": 1},
            {"id": ANN_ACCOUNT.to_string(), "ledger": 978, "code": 1, "flags": ["debits_must_not_exceed_credits"]},
            {"id": BEN_ACCOUNT.to_string(), "ledger": 978, "code": 1, "flags": ["debits_must_not_exceed_credits"]},
        ]}));
        bank.set_customer_name(ANN_ACCOUNT, "Ann Weber");
        bank.post_transfer(1, CASH_ACCOUNT, ANN_ACCOUNT, 100_000);
        bank.restart_engine().await;
        bank
    }

    /// Restarts the engine with screening against a list of one name.
    pub(super) async fn screen_against(&mut self, name: &str) {
        self.is_screened = true;
        self.restart_engine().await;
        self.call_screening("POST", "lists/own", "ann", &format!("id,name\nW-1,{name}\n"));
    }

    fn open_screening(&self, store: Arc<PaymentStore>) -> Arc<ScreeningService> {
        let directory = self.config.state_directory.join("screening");
        let bank = ScreenedBank {
            ledger: self.ledger.ledger.clone(),
            customers: Arc::new(fen_customers::CustomerStore::new(directory.with_file_name("customers"), 0)),
            list_registry_accounts: [IN_DOUBT_ACCOUNT, SUSPENSE_ACCOUNT].map(AccountId::new),
            account_resolver: Box::new(|_| None),
        };
        Arc::new(ScreeningService::open(&ScreeningConfig::default(), &directory, store, bank).unwrap())
    }

    pub(super) fn call_screening(&self, method: &str, route: &str, caller: &str, body: &str) -> Value {
        let path = format!("/v1/screening/{route}");
        let request = ApiRequest { method, path: &path, body: body.as_bytes(), caller };
        let (status, response) = self.engine().screening.as_ref().unwrap().handle_request(&request);
        assert_eq!(status, 200, "{route}: {response}");
        response
    }

    pub(super) fn set_customer_name(&self, account: u128, name: &str) {
        let customer = crate::record_log::account_customer_number(account);
        self.ledger.customer_names.lock().insert(customer, name.to_owned());
    }

    pub(super) fn execute_ledger_command(&self, command: &Value) {
        let response: Value =
            serde_json::from_str(&self.ledger.ledger.execute_line(&command.to_string()).unwrap()).unwrap();
        assert!(
            response["results"].as_array().unwrap().iter().all(|result| result["status"] == "created"),
            "{response}"
        );
    }

    pub(super) fn post_transfer(&self, id: u64, from: u128, to: u128, amount: u64) {
        self.execute_ledger_command(&json!({"op": "create_transfers", "events": [{
            "id": id, "debit_account_id": from.to_string(), "credit_account_id": to.to_string(),
            "amount": amount, "ledger": 978, "code": 1,
        }]}));
    }

    /// Closes one of the bank's accounts with a reservation of zero.
    pub(super) fn close(&self, reservation: u64, account: u128) {
        self.execute_ledger_command(&json!({"op": "create_transfers", "events": [{
            "id": reservation, "debit_account_id": account.to_string(), "credit_account_id": CASH_ACCOUNT.to_string(),
            "amount": 0, "ledger": 978, "code": 1, "flags": ["pending", "closing_debit"],
        }]}));
    }

    pub(super) fn reopen_account(&self, reservation: u64) {
        self.execute_ledger_command(&json!({"op": "create_transfers", "events": [{
            "id": reservation + 1, "pending_id": reservation, "flags": ["void_pending_transfer"],
        }]}));
    }

    /// Returns the contents of all journal segments.
    pub(super) fn journal_bytes(&self) -> Vec<u8> {
        let segments = std::fs::read_dir(self.config.state_directory.join("journal")).unwrap();
        segments.flat_map(|entry| std::fs::read(entry.unwrap().path()).unwrap()).collect()
    }

    /// Returns an account's credit balance, and the sum of its reservations.
    pub(super) fn posted_and_reserved(&self, id: u128) -> (i128, u128) {
        let account = self.ledger.ledger.account(AccountId::new(id)).unwrap().unwrap();
        let posted = saturating_to_i128(account.credits_posted.get())
            - saturating_to_i128(account.debits_posted.get());
        (posted, account.debits_pending.get() + account.credits_pending.get())
    }

    pub(super) fn loan_json(&self, id: u128) -> Value {
        serde_json::to_value(self.ledger.ledger.loan(LoanNumber(id)).unwrap()).unwrap()
    }

    pub(super) fn ledger_write_count(&self) -> usize {
        self.ledger.write_count.load(Ordering::Relaxed)
    }

    pub(super) fn shards(&self) -> &ShardModel {
        &self.ledger.shards
    }

    pub(super) fn engine(&self) -> &Arc<PaymentEngine> {
        &self.running_engine.as_ref().unwrap().0
    }

    pub(super) async fn restart_engine(&mut self) {
        assert!(self.engine_start_count < 100, "the engine makes no progress");
        self.engine_start_count += 1;
        self.running_engine = None;
        let (rules, store) = (
            self.config.load_payment_rules().unwrap(),
            Arc::new(PaymentStore::open(&self.config.state_directory, None).unwrap().unwrap()),
        );
        let client = Box::new(self.ledger.clone());
        let ledger = SchemeLedger::new(client, LedgerCode::new(978), rules.accounts);
        ledger.ensure_scheme_accounts().await.unwrap();
        let screening = self.is_screened.then(|| self.open_screening(store.clone()));
        self.running_engine =
            Some(PaymentEngine::start(Arc::new(rules), store, ledger, screening).await.unwrap());
    }

    /// Restarts the engine with other keys of the profile.
    pub(super) async fn restart_with_profile(&mut self, keys: &str) {
        let profile = self.config.state_directory.with_file_name("profile.toml");
        std::fs::write(profile, format!("extends = 'sepa-instant'\n{keys}")).unwrap();
        self.restart_engine().await;
    }

    pub(super) async fn restart_with_empty_state(&mut self) {
        self.running_engine = None;
        std::fs::remove_dir_all(&self.config.state_directory).unwrap();
        self.restart_engine().await;
    }

    /// Returns a copy of the state directory, and restarts the engine.
    pub(super) async fn take_snapshot(&mut self) -> TempDir {
        self.running_engine = None;
        let snapshot = tempfile::tempdir().unwrap();
        copy_directory(&self.config.state_directory, snapshot.path());
        self.restart_engine().await;
        snapshot
    }

    pub(super) async fn restart_from_snapshot(&mut self, snapshot: &TempDir) {
        self.running_engine = None;
        std::fs::remove_dir_all(&self.config.state_directory).unwrap();
        copy_directory(snapshot.path(), &self.config.state_directory);
        self.restart_engine().await;
    }

    /// Returns all messages that the bank has sent.
    pub(super) fn sent_messages(&mut self) -> &[iso::IsoMessage] {
        let (engine, outbox) = self.running_engine.as_mut().unwrap();
        while let Ok(message) = outbox.try_recv() {
            engine.mark_delivered(&message);
            self.sent_messages.push(engine.rules.scheme_profile.read(&message.bytes).unwrap());
        }
        &self.sent_messages
    }

    /// Returns a payment after completing its action.
    pub(super) async fn payment_after_action(&mut self, id: &str) -> PaymentRecord {
        let id = self.engine().lookup_payment(id).unwrap().id;
        while self.engine().require_payment(id).unwrap().state.pending_action().is_some() {
            self.restart_engine().await;
            drop(self.engine().open(id).await);
        }
        self.engine().require_payment(id).unwrap()
    }

    pub(super) fn sample_order_request(id: &str, amount: &str) -> OrderRequest {
        let party = |name: &str, account: &str, bank: &str| PaymentParty {
            name: name.to_owned(),
            account: account.to_owned(),
            bank: bank.to_owned(),
            ..PaymentParty::default()
        };
        OrderRequest {
            id: Some(id.to_owned()),
            amount: Some(amount.to_owned()),
            debtor: party("Ann Weber", &test_bank_iban(ANN_ACCOUNT), ""),
            creditor: party("Luc <Martin>", LUC_IBAN, "PSSTFRPP"),
            ..OrderRequest::default()
        }
    }

    pub(super) async fn submit_sample_order(&mut self, id: &str, amount: &str) -> PaymentRecord {
        self.engine().submit_order(Self::sample_order_request(id, amount), "ann").await.unwrap();
        self.payment_after_action(id).await
    }

    pub(super) async fn perform_operation(
        &mut self,
        id: &str,
        name: &str,
        request: Value,
        user: &str,
    ) -> Result<PaymentRecord, InterbankError> {
        let (id, request): (PaymentId, OperationRequest) =
            (self.payment_after_action(id).await.id, serde_json::from_value(request).unwrap());
        loop {
            let result = self.engine().perform_operation(id, name, &request, user).await;
            if !matches!(result, Err(InterbankError::Unavailable(_))) {
                return result;
            }
            self.restart_engine().await;
        }
    }

    /// Lets all deadlines pass, and performs the payment's most urgent step.
    pub(super) async fn expire_deadlines(&mut self, id: &str) -> PaymentRecord {
        let engine = self.engine().clone();
        let mut edit = engine.open(engine.lookup_payment(id).unwrap().id).await.unwrap();
        assert!(engine.next_deadline_ms(&edit.payment).is_some());
        assert!(engine.apply_first_due_deadline(&mut edit, i64::MAX).unwrap());
        let _completed_below = engine.commit(&mut edit).await;
        drop(edit);
        drop(engine);
        self.payment_after_action(id).await
    }

    pub(super) async fn receive(&mut self, message_id: &str, body: IsoMessageBody) {
        self.receive_bytes(self.write_message(message_id, body).as_bytes()).await;
    }

    /// Returns a message of the clearing house.
    pub(super) fn write_message(&self, message_id: &str, body: IsoMessageBody) -> String {
        let profile = &self.engine().rules.scheme_profile;
        let (from, to) = (profile.agent_from_id("CLRHDEFF"), profile.agent_from_id("COBADEFFXXX"));
        let created_at = later();
        let bytes = profile
            .write(&iso::IsoMessage {
                id: message_id.to_owned(),
                created_at,
                from,
                via: to.clone(),
                to,
                body,
            })
            .unwrap();
        String::from_utf8(bytes).unwrap()
    }

    pub(super) async fn receive_bytes(&mut self, bytes: &[u8]) {
        while self.engine().process_inbound_message(&ids::sha256_hex(bytes), bytes).await.is_err() {
            self.restart_engine().await;
        }
    }

    /// Sends the clearing house's status for a payment: settled, or rejected with a reason.
    pub(super) async fn receive_status_report(&mut self, id: &str, rejection: Option<&str>) -> PaymentRecord {
        let payment = self.payment_after_action(id).await;
        let code = if rejection.is_some() { iso::StatusCode::REJECTED } else { iso::StatusCode::new("ACCP") };
        self.receive(
            "status",
            crate::engine::compose::build_status_report(
                self.engine().original_reference(&payment),
                code,
                rejection,
            ),
        )
        .await;
        self.payment_after_action(id).await
    }

    /// Sends a payment from Luc.
    pub(super) async fn receive_incoming_payment(
        &mut self,
        id: &str,
        account: u128,
        minor: u128,
        text: &str,
    ) -> PaymentRecord {
        self.receive(&format!("M-{id}"), Self::sample_credit_transfer(id, account, minor, text)).await;
        self.payment_after_action(id).await
    }

    pub(super) fn sample_credit_transfer(id: &str, account: u128, minor: u128, text: &str) -> IsoMessageBody {
        let party = |name: &str, account: &str, bank: &str| iso::Party {
            name: Some(name.to_owned()),
            account: Some(iso::AccountNumber::parse(account)),
            agent: iso::Agent::Bic(bank.to_owned()),
            ..iso::Party::default()
        };
        IsoMessageBody::Transfers(vec![iso::CreditTransfer {
            end_to_end_id: id.to_owned(),
            transaction_id: id.to_owned(),
            amount: money_from_euro_cents(minor),
            settlement_date: Some(
                timestamp_from_ms(now_ms()).to_zoned_datetime(jiff::tz::TimeZone::UTC).date(),
            ),
            debtor: party("Luc Martin", LUC_IBAN, "PSSTFRPP"),
            creditor: party("Ann Weber", &test_bank_iban(account), "COBADEFF"),
            remittance: Some(text.to_owned()),
            ..iso::CreditTransfer::default()
        }])
    }

    /// Sends the other bank's return of an outgoing payment.
    pub(super) async fn receive_return(&mut self, id: &str, return_id: &str, minor: u128) -> PaymentRecord {
        let payment = self.payment_after_action(id).await;
        let (original, reason) = (self.engine().original_reference(&payment), iso::Reason::new("AC04"));
        let settlement_date = payment.settlement_date();
        let item = iso::PaymentReturn {
            id: return_id.to_owned(),
            original,
            amount: money_from_euro_cents(minor),
            settlement_date,
            reason,
            party_names: Vec::new(),
        };
        self.receive(return_id, IsoMessageBody::Returns(vec![item])).await;
        self.payment_after_action(return_id).await
    }
}

/// Returns a time after everything that the bank has done so far.
pub(super) fn later() -> jiff::Timestamp {
    timestamp_from_ms(now_ms() + 3_600_000)
}

pub(super) fn money_from_euro_cents(minor: u128) -> iso::CurrencyAmount {
    iso::CurrencyAmount { minor, currency: "EUR".to_owned() }
}

fn copy_directory(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let (source, target) = (entry.path(), to.join(entry.file_name()));
        if source.is_dir() {
            copy_directory(&source, &target);
        } else {
            std::fs::copy(source, target).unwrap();
        }
    }
}
