//! Delivery to Apache Kafka. Events are produced in feed order, each shard's to one partition, in one
//! transaction with the position after them. Delivery is therefore exactly-once, whatever fails in between.
//!
//! Several relays can run at once. One delivers, while the others watch its position and take over when it
//! stops advancing. Kafka fences a relay that was wrongly presumed dead.
//!
//! Limits: consumers must read the events with `isolation.level=read_committed`.

mod error;
mod positions;

use crate::config::KafkaConfig;
use crate::event::RelayEvent;
use crate::feed::{EventPage, EventReader};
use crate::start;
use crate::status::TargetStatus;
use error::{DeliveryError, RedactedKafkaError};
use positions::{PositionRecord, PositionTopic};
use rdkafka::ClientContext;
use rdkafka::config::{ClientConfig, FromClientConfigAndContext as _, RDKafkaLogLevel};
use rdkafka::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{BaseRecord, DeliveryResult, Producer as _, ProducerContext, ThreadedProducer};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};

/// Timeout for one Kafka request, after which it is retried.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Maximum number of events per transaction, which may be exceeded by up to one page.
const EVENTS_PER_TRANSACTION_MAX: usize = 8_192;
/// The position is written at least this often, as a heartbeat for standby relays.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);
/// A relay whose position has not been written for this long is presumed dead.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(15);

/// Receives the log messages and errors of librdkafka.
struct KafkaClientLogger(Arc<TargetStatus>);

impl ClientContext for KafkaClientLogger {
    fn log(&self, level: RDKafkaLogLevel, facility: &str, text: &str) {
        if level as i32 <= RDKafkaLogLevel::Warning as i32 {
            tracing::warn!(to = "kafka", facility, "{text}");
        }
    }

    fn error(&self, error: KafkaError, reason: &str) {
        self.0.set_target_error(Some(format!("{error}: {reason}")));
    }
}

impl ProducerContext for KafkaClientLogger {
    type DeliveryOpaque = ();

    /// Delivery failures are reported when the transaction is committed.
    fn delivery(&self, _result: &DeliveryResult<'_>, _opaque: ()) {}
}

type KafkaProducer = ThreadedProducer<KafkaClientLogger>;

/// Delivers events until it is stopped.
pub(crate) async fn run(
    config: KafkaConfig,
    relay_instance_id: String,
    reader: EventReader,
    stop_signal: watch::Receiver<bool>,
) {
    let target = KafkaTarget { config, relay_instance_id, reader, runtime: Handle::current(), stop_signal };
    // librdkafka calls are blocking.
    if let Err(error) = tokio::task::spawn_blocking(move || target.run()).await {
        tracing::error!(to = "kafka", %error, "the delivery task failed");
    }
}

struct KafkaTarget {
    config: KafkaConfig,
    /// The id that distinguishes this relay from others.
    relay_instance_id: String,
    /// Cloned for each attempt.
    reader: EventReader,
    runtime: Handle,
    stop_signal: watch::Receiver<bool>,
}

/// The contents of one transaction.
struct EventBatch {
    events: Vec<RelayEvent>,
    position: String,
    /// The time at which the last page was received, if it reached the end of the feed.
    caught_up_at: Option<SystemTime>,
}

impl EventBatch {
    fn add_page(&mut self, page: EventPage) {
        self.events.extend(page.events);
        self.position = page.end_position;
        self.caught_up_at = page.is_end_of_feed.then_some(page.received_at);
    }
}

impl KafkaTarget {
    fn is_stopped(&self) -> bool {
        *self.stop_signal.borrow()
    }

    fn run(&self) {
        while !self.is_stopped() {
            if let Err(error) = self.run_producer() {
                self.reader.status.record_failure(error.to_string());
                std::thread::sleep(RETRY_DELAY);
            }
        }
    }

    fn client_config(&self) -> ClientConfig {
        let mut client_config = ClientConfig::new();
        client_config.set("bootstrap.servers", self.config.brokers.join(",")).set("client.id", "fen-relay");
        for (name, value) in &self.config.client_settings {
            client_config.set(name, value);
        }
        client_config
    }

    /// Runs one producer until the relay stops or an error occurs.
    fn run_producer(&self) -> Result<(), DeliveryError> {
        let positions = PositionTopic::open(&self.client_config(), &self.config.positions_topic)?;
        let partitions = positions.partition_count(&self.config.topic)?;
        if !self.wait_until_active(&positions)? {
            return Ok(());
        }
        let mut client_config = self.client_config();
        // All relays that share this positions topic use the same id, so Kafka fences all but the newest.
        client_config.set("transactional.id", format!("fen-relay.{}", self.config.positions_topic));
        let log = KafkaClientLogger(self.reader.status.clone());
        let producer = KafkaProducer::from_config_and_context(&client_config, log)?;
        producer.init_transactions(REQUEST_TIMEOUT)?;
        let position = match positions.read_last_committed(&self.config.topic)? {
            Some(last) => Some(last.position),
            None => self.start_position(&positions, partitions)?,
        };
        let Some(position) = position else { return Ok(()) };
        tracing::info!(to = "kafka", topic = self.config.topic, position, "delivering");
        let mut reader = self.reader.clone();
        reader.request.from.clone_from(&position);
        let mut pages = {
            let _runtime_guard = self.runtime.enter();
            reader.start()
        };
        self.deliver_batches(&producer, partitions, position, &mut pages)
    }

    /// Waits while another relay is delivering. Returns `false` if this relay is stopped first.
    fn wait_until_active(&self, positions: &PositionTopic) -> Result<bool, DeliveryError> {
        let is_free =
            || {
                let last = positions.read_last_committed(&self.config.topic)?;
                Ok::<bool, DeliveryError>(last.is_none_or(|last| {
                    last.relay_instance_id == self.relay_instance_id || last.has_shut_down
                }))
            };
        let (mut end_offset, mut advanced_at) = (positions.high_watermark()?, Instant::now());
        if is_free()? {
            return Ok(true);
        }
        self.reader.status.set_target_error(Some(
            "standby: another relay is delivering; this one takes over when it stops".to_owned(),
        ));
        while advanced_at.elapsed() < FAILOVER_TIMEOUT {
            if self.is_stopped() {
                return Ok(false);
            }
            std::thread::sleep(RETRY_DELAY);
            let current_offset = positions.high_watermark()?;
            if current_offset != end_offset {
                (end_offset, advanced_at) = (current_offset, Instant::now());
                if is_free()? {
                    break;
                }
            }
        }
        Ok(true)
    }

    /// Resolves the position to start from on the first run. Returns `None` if the relay is stopped first.
    fn start_position(
        &self,
        positions: &PositionTopic,
        partitions: i32,
    ) -> Result<Option<String>, DeliveryError> {
        let topic = &self.config.topic;
        if self.config.start_position.is_none() && !positions.is_empty(topic, partitions)? {
            return Err(DeliveryError::MissingPosition {
                topic: topic.clone(),
                positions: self.config.positions_topic.clone(),
            });
        }
        let from = self.config.start_position.as_deref().unwrap_or("beginning");
        let (client, events) = (&self.reader.client, &self.config.events);
        let start_position = async {
            start::resolve(client, events, &start::pin(client, events, from).await?, &self.reader.status)
                .await
        };
        let mut stopped = self.stop_signal.clone();
        let position = self.runtime.block_on(async {
            tokio::select! {
                position = start_position => Some(position),
                _stop = stopped.wait_for(|is_stopped| *is_stopped) => None,
            }
        });
        Ok(position.transpose()?)
    }

    fn deliver_batches(
        &self,
        producer: &KafkaProducer,
        partitions: i32,
        mut position: String,
        pages: &mut mpsc::Receiver<EventPage>,
    ) -> Result<(), DeliveryError> {
        let mut written_at: Option<Instant> = None;
        while let Some(batch) = self.collect_batch(position.clone(), pages) {
            position.clone_from(&batch.position);
            if !batch.events.is_empty() || written_at.is_none_or(|at| at.elapsed() >= HEARTBEAT_INTERVAL) {
                self.write_in_transaction(producer, partitions, &batch, false)?;
                written_at = Some(Instant::now());
                self.reader.status.record_delivered(u64::try_from(batch.events.len()).unwrap_or(u64::MAX));
            }
            self.reader.status.record_position(&position, batch.caught_up_at);
        }
        let final_batch = EventBatch { events: Vec::new(), position, caught_up_at: None };
        self.write_in_transaction(producer, partitions, &final_batch, true)
    }

    /// Collects the available pages into a batch, which is empty after a timeout. Returns `None` on shutdown.
    fn collect_batch(&self, position: String, pages: &mut mpsc::Receiver<EventPage>) -> Option<EventBatch> {
        let mut batch = EventBatch { events: Vec::new(), position, caught_up_at: None };
        let mut stopped = self.stop_signal.clone();
        let first = self.runtime.block_on(async {
            tokio::select! {
                page = tokio::time::timeout(HEARTBEAT_INTERVAL, pages.recv()) => Some(page.ok().flatten()),
                _stop = stopped.wait_for(|is_stopped| *is_stopped) => None,
            }
        });
        if let Some(page) = first? {
            batch.add_page(page);
        }
        while batch.events.len() < EVENTS_PER_TRANSACTION_MAX
            && let Ok(page) = pages.try_recv()
        {
            batch.add_page(page);
        }
        Some(batch)
    }

    /// Writes the events and the position atomically, retrying aborted transactions. Any other error ends the
    /// producer; its successor learns from Kafka whether the transaction was committed.
    fn write_in_transaction(
        &self,
        producer: &KafkaProducer,
        partitions: i32,
        batch: &EventBatch,
        is_final: bool,
    ) -> Result<(), DeliveryError> {
        loop {
            let error = match self.write(producer, partitions, batch, is_final) {
                Ok(()) => return Ok(()),
                Err(error) => error,
            };
            let requires_abort =
                matches!(&error, KafkaError::Transaction(error) if error.txn_requires_abort());
            if !requires_abort || self.is_stopped() {
                return Err(error.into());
            }
            self.reader.status.record_failure(RedactedKafkaError::from(error).to_string());
            self.with_retry(|| producer.abort_transaction(REQUEST_TIMEOUT))?;
        }
    }

    fn write(
        &self,
        producer: &KafkaProducer,
        partitions: i32,
        batch: &EventBatch,
        is_final: bool,
    ) -> KafkaResult<()> {
        producer.begin_transaction()?;
        for event in &batch.events {
            let partition = i32::try_from(event.shard.saturating_sub(1)).unwrap_or(0) % partitions;
            let key = event.customer.to_string();
            let content_type =
                Header { key: "content-type", value: Some("application/cloudevents+json; charset=UTF-8") };
            let record = BaseRecord::to(&self.config.topic)
                .partition(partition)
                .key(&key)
                .payload(&event.body)
                .headers(OwnedHeaders::new().insert(content_type));
            self.send(producer, record)?;
        }
        let record = PositionRecord {
            position: batch.position.clone(),
            relay_instance_id: self.relay_instance_id.clone(),
            has_shut_down: is_final,
            event_topic: Some(self.config.topic.clone()),
        };
        let text = record.to_json();
        let key = positions::POSITION_RECORD_KEY.to_owned();
        self.send(
            producer,
            BaseRecord::to(&self.config.positions_topic).partition(0).key(&key).payload(&text),
        )?;
        self.with_retry(|| producer.commit_transaction(REQUEST_TIMEOUT))
    }

    /// Enqueues a record, waiting while the queue is full.
    fn send(&self, producer: &KafkaProducer, mut record: BaseRecord<'_, String, String>) -> KafkaResult<()> {
        loop {
            match producer.send(record) {
                Ok(()) => return Ok(()),
                Err((KafkaError::MessageProduction(RDKafkaErrorCode::QueueFull), returned))
                    if !self.is_stopped() =>
                {
                    record = returned;
                    std::thread::sleep(Duration::from_millis(5));
                }
                Err((error, _)) => return Err(error),
            }
        }
    }

    /// Retries a Kafka call for as long as it fails with a retriable error, such as a timeout.
    fn with_retry(&self, call: impl Fn() -> KafkaResult<()>) -> KafkaResult<()> {
        loop {
            match call() {
                Err(KafkaError::Transaction(error)) if error.is_retriable() && !self.is_stopped() => {
                    self.reader.status.record_failure(RedactedKafkaError::Transaction(error).to_string());
                }
                result => return result,
            }
        }
    }
}
