//! `fen-relay` delivers a cluster's change feed to webhooks and Apache Kafka. It is started by `fen relay`.
//!
//! | module | purpose |
//! |---|---|
//! | [`config`], [`arguments`] | configuration and command line |
//! | [`feed`] | reads the feed for a target; [`event`] builds its events, [`thresholds`] checks balance thresholds |
//! | [`start`] | determines a target's first position |
//! | [`webhook`] | signs, sends, retries and dead-letters |
//! | `kafka` | writes events and the position after them in one transaction |
//! | [`state`] | the lock that selects the active process; each webhook's position |
//! | [`status`], [`metrics_endpoint`] | lag and errors |
//!
//! **Invariant.** A target persists only its feed position, and does so after the preceding events were
//! delivered or in the same transaction, so no event is lost. A redelivered event has the same id.

mod arguments;
mod cluster;
mod config;
mod error;
mod event;
mod feed;
#[cfg(feature = "kafka")]
mod kafka;
mod metrics_endpoint;
mod replay;
mod signature;
mod start;
mod state;
mod status;
mod thresholds;
mod webhook;

use arguments::{RelayArguments, RelaySubcommand};
use clap::Parser;
use config::{EventFilter, RelayConfig, WebhookConfig};
use error::RelayError;
use feed::EventReader;
use fen_api::Client;
use state::{StateDir, read_position};
use status::{StatusRegistry, TargetStatus};
use std::io::Write as _;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;
use webhook::{DeadLetters, RequestPacer, WebhookEndpoint, WebhookTarget};

/// The interval at which a standby relay checks whether the active one has stopped.
const STANDBY_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Deliver a cluster's events to webhooks and Apache Kafka.
#[derive(Parser, Debug)]
#[command(name = "fen-relay", version, term_width = 0)]
struct FenRelay {
    /// Print the result as JSON.
    #[arg(long, global = true)]
    json: bool,
    /// The file with a bearer token, instead of the configuration's.
    #[arg(long, global = true, value_name = "FILE")]
    token: Option<std::path::PathBuf>,
    #[command(flatten)]
    arguments: RelayArguments,
}

fn main() -> ExitCode {
    let relay = FenRelay::parse();
    let log_layer =
        tracing_subscriber::fmt::layer().with_writer(std::io::stderr).with_ansi(false).with_target(false);
    let log_filter = Targets::new().with_target("fen_relay", LevelFilter::INFO);
    tracing_subscriber::registry().with(log_layer).with(log_filter).init();
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let result = runtime
        .map_err(|error| RelayError::unreachable(format!("cannot start the runtime threads: {error}")))
        .and_then(|runtime| runtime.block_on(run(&relay)));
    match result {
        Ok(output) => {
            // Ignore a closed pipe: the reader needs no more output.
            let _ignored = std::io::stdout().write_all(output.as_bytes());
            ExitCode::SUCCESS
        }
        Err(failure) => {
            eprintln!("fen relay: {failure}");
            failure.exit_code()
        }
    }
}

async fn run(relay: &FenRelay) -> Result<String, RelayError> {
    let mut config = RelayConfig::read(&relay.arguments.config)?;
    config.token_file = relay.token.clone().or(config.token_file);
    match &relay.arguments.task {
        None => deliver_until_shutdown(config).await.map(|()| String::new()),
        Some(RelaySubcommand::Replay(replay)) => replay::replay_events(&config, replay).await,
        Some(RelaySubcommand::Status(_)) => {
            let report = metrics_endpoint::fetch_status(config.metrics_address).await?;
            let json = || serde_json::to_string(&report).unwrap_or_default() + "\n";
            Ok(if relay.json { json() } else { metrics_endpoint::format_report(&report) })
        }
    }
}

/// State shared by all targets.
struct DeliveryContext {
    config: RelayConfig,
    client: Client,
    event_source: String,
    state_dir: StateDir,
    target_statuses: Arc<StatusRegistry>,
}

/// Delivers events until a shutdown signal arrives.
async fn deliver_until_shutdown(config: RelayConfig) -> Result<(), RelayError> {
    let (client, event_source) = cluster::connect(&config).await?;
    // Each use of the client retries by itself, and `start::pin` must see every outage.
    let client = client.with_unavailable_shard_timeout(Duration::ZERO);
    for webhook in &config.webhook {
        feed::check_access(&client, &webhook.events, &webhook.start_position).await?;
    }
    if let Some(kafka) = &config.kafka {
        feed::check_access(&client, &kafka.events, kafka.start_position.as_deref().unwrap_or("beginning"))
            .await?;
    }
    let state_dir = StateDir::open(&config.state_directory)?;
    let target_statuses = Arc::new(StatusRegistry::default());
    metrics_endpoint::serve(config.metrics_address, target_statuses.clone()).await?;
    let (stop, stopped) = watch::channel(false);
    let mut signals = [SignalKind::terminate(), SignalKind::interrupt()].map(signal);
    let signalled = async {
        let [Ok(terminated), Ok(interrupted)] = &mut signals else { return std::future::pending().await };
        tokio::select! { _signal = terminated.recv() => {}, _signal = interrupted.recv() => {} }
    };
    tokio::pin!(signalled);
    if !state_dir.try_lock()? {
        tracing::info!(
            "standby: another relay holds this state directory; this one takes over when it stops"
        );
        while !state_dir.try_lock()? {
            tokio::select! { () = tokio::time::sleep(STANDBY_POLL_INTERVAL) => {}, () = &mut signalled => return Ok(()) }
        }
    }
    target_statuses.set_active(true);
    let delivery = DeliveryContext { config, client, event_source, state_dir, target_statuses };
    let mut targets = JoinSet::new();
    delivery.start(&mut targets, &stopped)?;
    tracing::info!(targets = targets.len(), "delivering");
    tokio::select! {
        () = &mut signalled => {}
        Some(result) = targets.join_next() => {
            return Err(result.ok().and_then(Result::err).unwrap_or_else(|| {
                RelayError::unreachable("a target stopped unexpectedly; restart the relay")
            }));
        }
    }
    // Wait for each target to save its position.
    let _sent = stop.send(true);
    while targets.join_next().await.is_some() {}
    Ok(())
}

impl DeliveryContext {
    fn start(
        &self,
        targets: &mut JoinSet<Result<(), RelayError>>,
        stopped: &watch::Receiver<bool>,
    ) -> Result<(), RelayError> {
        for webhook in &self.config.webhook {
            let webhook = self.create_webhook(webhook)?;
            let reader = self.create_event_reader(&webhook.config.events, webhook.status.clone());
            targets.spawn(run_webhook(webhook, reader, stopped.clone()));
        }
        #[cfg(feature = "kafka")]
        if let Some(kafka) = &self.config.kafka {
            let status = self.target_statuses.register_target("kafka");
            let instance = self.state_dir.instance_id()?;
            let reader = self.create_event_reader(&kafka.events, status);
            let delivery = kafka::run(kafka.clone(), instance, reader, stopped.clone());
            targets.spawn(async move {
                delivery.await;
                Ok(())
            });
        }
        Ok(())
    }

    fn create_event_reader(&self, event_filter: &EventFilter, status: Arc<TargetStatus>) -> EventReader {
        EventReader::new(&self.config, &self.client, &self.event_source, event_filter, status)
    }

    fn create_webhook(&self, config: &WebhookConfig) -> Result<WebhookTarget, RelayError> {
        let state_dir = self.state_dir.webhook_dir(&config.name)?;
        let dead_letters =
            DeadLetters::open(&state_dir).map_err(|error| state::io_error(&state_dir, &error))?;
        let endpoint = WebhookEndpoint::new(config)?;
        let pacing = RequestPacer::new(config.concurrency_max);
        let status = self.target_statuses.register_target(&config.name);
        Ok(WebhookTarget { config: config.clone(), endpoint, pacing, state_dir, dead_letters, status })
    }
}

/// Delivers to a webhook until it is stopped. Its first run may wait for a shard, which must not delay other targets.
async fn run_webhook(
    webhook: WebhookTarget,
    mut reader: EventReader,
    mut stopped: watch::Receiver<bool>,
) -> Result<(), RelayError> {
    let (config, state_dir) = (&webhook.config, &webhook.state_dir);
    let find_position = async {
        let start = if let Some(saved) = read_position(state_dir)? {
            saved
        } else {
            // Save the start now, so that it also applies after a stop before the first event.
            let start = start::pin(&reader.client, &config.events, &config.start_position).await?;
            state::write_position(state_dir, &start).map_err(|error| state::io_error(state_dir, &error))?;
            start
        };
        Ok::<_, RelayError>(start::resolve(&reader.client, &config.events, &start, &webhook.status).await?)
    };
    let position = tokio::select! {
        position = find_position => position?,
        _stop = stopped.changed() => return Ok(()),
    };
    reader.request = feed::build_feed_request(&config.events, &position, true);
    webhook.run(reader.start(), stopped).await;
    Ok(())
}
