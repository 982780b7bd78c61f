//! Starts the service: waits until no other instance holds the state directory, resumes its work, and runs until
//! a signal. Stopping waits for no payment, because a kill at any point must be safe anyway.

use crate::api::{ActiveServices, InterbankApi};
use crate::cards::CardService;
use crate::config::{InterbankConfig, PaymentRules, normalize_bank_id};
use crate::engine::PaymentEngine;
use crate::error::{InterbankError, Invalid, Unavailable};
use crate::http::{self, TlsIdentity, TlsListener};
use crate::ledger::SchemeLedger;
use crate::screening::{ScreenedBank, ScreeningService};
use crate::store::{PaymentStore, SCHEME_SETTINGS_KEY, StoreTable};
use crate::transport::SchemeTransport;
use fen_api::{Client, ClientOptions, ClientSecurity, ClusterConnection, Token};
use fen_book::LedgerCode;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::signal::unix::{SignalKind, signal};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);
const STANDBY_POLL_INTERVAL: Duration = Duration::from_millis(50);
const HOUSEKEEPING_INTERVAL: Duration = Duration::from_secs(1);

fn connect(config: &InterbankConfig) -> Result<Client, InterbankError> {
    let token = config
        .token_file
        .as_deref()
        .map_or_else(Token::from_environment, |file| Token::from_file(file).map(Some));
    let token = token.map_err(|error| InterbankError::invalid("token", error))?;
    let security = config.certificates.as_deref().map(|directory| {
        ClientSecurity::from_tls_directory(directory, fen_net::SHARED_NODE_DNS_NAME, token.is_some())
    });
    let security = security.transpose().map_err(|error| InterbankError::invalid("certificates", error))?;
    let options = ClientOptions::new(REQUEST_TIMEOUT, ATTEMPT_TIMEOUT, security);
    Client::with_token(token, &config.cluster_addresses, options)
        .map_err(|error| InterbankError::invalid("cluster", error))
}

/// Runs the service until it is stopped or its state directory fails.
pub(crate) async fn run(config: InterbankConfig) -> Result<(), InterbankError> {
    let (mut terminated, mut interrupted) =
        (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    let api = Arc::new(InterbankApi { users: config.users.clone(), active_services: OnceLock::new() });
    tokio::select! {
        result = Box::pin(serve(&config, &api)) => return result,
        _signal = terminated.recv() => {}
        _signal = interrupted.recv() => {}
    }
    let closed =
        api.active_services.get().map(|active| active.engine.store.close_index(&config.state_directory));
    Ok(closed.unwrap_or(Ok(()))?)
}

async fn serve(config: &InterbankConfig, api: &Arc<InterbankApi>) -> Result<(), InterbankError> {
    let (rules, transport) =
        (Arc::new(config.load_payment_rules()?), SchemeTransport::new(&config.transport)?);
    if rules.is_trial {
        tracing::warn!("this is a trial with the test clearing house: safeguards that are not set are off");
    }
    let client = connect(config)?;
    let network = Arc::new(ClusterConnection::from_client(Handle::current(), client.clone()));
    let cards = config.cards.as_ref().map(|cards| CardService::new(cards, network.clone()));
    let tls = config
        .tls
        .as_ref()
        .map(|tls| TlsListener::new(TlsIdentity { certificate: &tls.certificate, key: &tls.key }, None));
    http::serve(config.listen, tls.transpose()?, api.clone().into_router()).await?;

    let store = Arc::new(wait_for_store_lock(config).await?);
    check_settings_unchanged(&store, &rules).await?;
    let ledger =
        SchemeLedger::new(Box::new(client), LedgerCode::new(rules.currency.number()), rules.accounts);
    while let Err(error) = ledger.ensure_scheme_accounts().await {
        if !matches!(error, InterbankError::Unavailable(Unavailable::Failed { .. })) {
            return Err(error);
        }
        tracing::warn!(%error, "waiting for the ledger");
        tokio::time::sleep(HOUSEKEEPING_INTERVAL).await;
    }
    let screening = start_screening(config, &rules, network, store.clone()).await?;
    let (engine, outbox) = PaymentEngine::start(rules, store, ledger, screening).await?;
    transport.start(engine.clone(), outbox).await?;
    tokio::spawn(engine.clone().run_timers());
    tokio::spawn(engine.clone().run_position_refresh());
    if let Some(days) = config.retention_days {
        tokio::spawn(engine.clone().run_retention(days.get()));
    }
    api.active_services.get_or_init(|| Arc::new(ActiveServices { engine: engine.clone(), cards }));
    tracing::info!(scheme = engine.rules.scheme_profile.name, listen = %config.listen, "ready");
    loop {
        engine.store.check_not_failed()?;
        tokio::time::sleep(HOUSEKEEPING_INTERVAL).await;
    }
}

async fn wait_for_store_lock(config: &InterbankConfig) -> Result<PaymentStore, InterbankError> {
    let keys = config.load_keys()?;
    if keys.is_none() {
        tracing::warn!("a copy of the state directory can be decrypted: the configuration has no `key`");
    }
    let open = || {
        PaymentStore::open(&config.state_directory, keys.as_ref())
            .map_err(|error| InterbankError::unavailable(config.state_directory.display(), error))
    };
    if let Some(store) = open()? {
        return Ok(store);
    }
    tracing::info!("standby: another instance holds the state directory; this one takes over when it stops");
    loop {
        tokio::time::sleep(STANDBY_POLL_INTERVAL).await;
        if let Some(store) = open()? {
            return Ok(store);
        }
    }
}

/// Checks that the settings on which stored payments depend are those of the first start.
async fn check_settings_unchanged(store: &PaymentStore, rules: &PaymentRules) -> Result<(), InterbankError> {
    let (bank, clearing_house, accounts) =
        (normalize_bank_id(&rules.own_bank_id), normalize_bank_id(&rules.clearing_house_id), rules.accounts);
    let settings = format!(
        "bank {bank}, clearing house {clearing_house}, {}, accounts {}, {} and {}",
        rules.scheme_profile.currency, accounts.settlement, accounts.in_doubt, accounts.suspense
    );
    match store.get(StoreTable::Settings, SCHEME_SETTINGS_KEY)? {
        Some(first) if first == settings.as_bytes() => Ok(()),
        Some(first) => Err(Invalid::OtherState { settings: String::from_utf8_lossy(&first).into() }.into()),
        None => {
            store
                .commit(vec![StoreTable::Settings.build_put(SCHEME_SETTINGS_KEY, settings.into_bytes())])
                .wait_until_durable()
                .await
        }
    }
}

async fn start_screening(
    config: &InterbankConfig,
    rules: &Arc<PaymentRules>,
    network: Arc<ClusterConnection>,
    store: Arc<PaymentStore>,
) -> Result<Option<Arc<ScreeningService>>, InterbankError> {
    let Some(settings) = rules.safeguards.screening.clone() else { return Ok(None) };
    let (directory, rules) = (config.state_directory.join("screening"), rules.clone());
    let bank = ScreenedBank {
        ledger: network.clone(),
        customers: network,
        list_registry_accounts: [rules.accounts.in_doubt, rules.accounts.suspense],
        account_resolver: Box::new(move |number| rules.resolve_account_number(number)),
    };
    let opened =
        tokio::task::spawn_blocking(move || ScreeningService::open(&settings, &directory, store, bank)).await;
    let screening = Arc::new(opened.map_err(|error| InterbankError::unavailable("screening", error))??);
    let background = screening.clone();
    std::thread::Builder::new().spawn(move || {
        let mut last_error = None;
        loop {
            let error = background.rescreen_if_due().err().map(|error| error.to_string());
            if let Some(error) = error.as_ref().filter(|_| error != last_error) {
                tracing::warn!(error, "screening");
            }
            last_error = error;
            std::thread::sleep(HOUSEKEEPING_INTERVAL);
        }
    })?;
    Ok(Some(screening))
}
