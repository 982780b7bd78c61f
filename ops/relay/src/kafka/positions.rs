//! The topic that stores a relay's position. Its last committed record holds the delivered position and the
//! id of the relay that wrote it.

use super::REQUEST_TIMEOUT;
use super::error::DeliveryError;
use rdkafka::config::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer as _, ConsumerContext};
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::{ClientContext, Message as _, Offset, TopicPartitionList};
use serde::{Deserialize, Serialize};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

/// Timeout for metadata requests, after which a missing broker or topic is reported.
const METADATA_TIMEOUT: Duration = Duration::from_secs(4);
/// The key of every record, so that topic compaction retains the last one.
pub(super) const POSITION_RECORD_KEY: &str = "position";
/// Number of records to scan at the end of the topic. The window grows if it contains no committed record.
const INITIAL_TAIL_SCAN_RECORDS: i64 = 100;

/// A record in the positions topic.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, Debug)]
pub(super) struct PositionRecord {
    pub(super) position: String,
    #[serde(rename = "relay")]
    pub(super) relay_instance_id: String,
    /// Whether the relay has shut down, so that another one can take over without waiting.
    #[serde(default)]
    #[serde(rename = "has_left")]
    pub(super) has_shut_down: bool,
    /// The topic that has the events up to this position. Earlier releases did not record it.
    #[serde(rename = "topic")]
    pub(super) event_topic: Option<String>,
}

impl PositionRecord {
    /// Serialises the record as JSON.
    pub(super) fn to_json(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }

    /// Returns the record unless it is the position of another topic, whose events `event_topic` never received.
    fn require_topic(self, event_topic: &str) -> Result<Self, DeliveryError> {
        match self.event_topic {
            Some(other) if other != event_topic => {
                Err(DeliveryError::PositionOfOtherTopic { other, position: self.position })
            }
            Some(_) | None => Ok(self),
        }
    }
}

/// The first authentication error. librdkafka reports it separately, and the request itself only times out.
#[derive(Default)]
struct AuthenticationError(OnceLock<String>);

impl ClientContext for AuthenticationError {
    fn error(&self, error: KafkaError, reason: &str) {
        let codes = [
            RDKafkaErrorCode::Authentication,
            RDKafkaErrorCode::SaslAuthenticationFailed,
            RDKafkaErrorCode::SSL,
        ];
        if error.rdkafka_error_code().is_some_and(|code| codes.contains(&code)) {
            self.0.get_or_init(|| reason.to_owned());
        }
    }
}

impl ConsumerContext for AuthenticationError {}

/// A reader of the positions topic. See the module documentation.
pub(super) struct PositionTopic {
    consumer: BaseConsumer<AuthenticationError>,
    topic: String,
}

impl PositionTopic {
    /// Creates a consumer that reads only committed records and never commits offsets.
    pub(super) fn open(client: &ClientConfig, topic: &str) -> Result<Self, DeliveryError> {
        let mut client = client.clone();
        for (name, value) in [
            ("group.id", "fen-relay"),
            ("isolation.level", "read_committed"),
            ("enable.auto.commit", "false"),
            ("enable.partition.eof", "true"),
            ("allow.auto.create.topics", "false"),
            // Report the end of the topic immediately instead of waiting for more records.
            ("fetch.wait.max.ms", "10"),
        ] {
            client.set(name, value);
        }
        let consumer: BaseConsumer<AuthenticationError> =
            client.create_with_context(AuthenticationError::default())?;
        let positions = Self { consumer, topic: topic.to_owned() };
        positions.partition_count(topic)?;
        Ok(positions)
    }

    /// Returns the number of partitions of a topic, or an error if it does not exist.
    pub(super) fn partition_count(&self, topic: &str) -> Result<i32, DeliveryError> {
        let metadata = self.consumer.fetch_metadata(Some(topic), METADATA_TIMEOUT);
        let metadata = metadata.map_err(|error| self.connection_error(error))?;
        let partitions = metadata
            .topics()
            .iter()
            .find(|entry| entry.name() == topic)
            .map_or(0, |entry| entry.partitions().len());
        if partitions == 0 {
            return Err(DeliveryError::UnknownTopic { topic: topic.to_owned() });
        }
        i32::try_from(partitions).map_err(DeliveryError::PartitionCountOverflow)
    }

    /// Explains a request that got no response.
    fn connection_error(&self, error: KafkaError) -> DeliveryError {
        // Polling delivers the queued errors to the context.
        if let Some(Err(queued)) = self.consumer.poll(Duration::from_millis(200)) {
            let reason = queued.to_string();
            self.consumer.context().error(queued, &reason);
        }
        match self.consumer.context().0.get() {
            Some(reason) => DeliveryError::Authentication { reason: reason.clone() },
            None => DeliveryError::Unresponsive(error.into()),
        }
    }

    fn fetch_watermarks(&self, topic: &str, partition: i32) -> Result<(i64, i64), DeliveryError> {
        Ok(self.consumer.fetch_watermarks(topic, partition, REQUEST_TIMEOUT)?)
    }

    /// Returns the high watermark, which advances with each record.
    pub(super) fn high_watermark(&self) -> Result<i64, DeliveryError> {
        Ok(self.fetch_watermarks(&self.topic, 0)?.1)
    }

    /// Returns whether no event has ever been committed to a topic. An aborted transaction also takes offsets.
    pub(super) fn is_empty(&self, topic: &str, partitions: i32) -> Result<bool, DeliveryError> {
        for partition in 0..partitions {
            let (begin, high_watermark) = self.fetch_watermarks(topic, partition)?;
            if high_watermark == 0 {
                continue;
            }
            if begin > 0 {
                return Ok(false);
            }
            let has_record = self.has_committed_record(topic, partition);
            self.consumer.unassign()?;
            if has_record? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn assign_partition(&self, topic: &str, partition: i32, offset: i64) -> Result<(), DeliveryError> {
        let mut assignment = TopicPartitionList::new();
        assignment.add_partition_offset(topic, partition, Offset::Offset(offset))?;
        Ok(self.consumer.assign(&assignment)?)
    }

    fn has_committed_record(&self, topic: &str, partition: i32) -> Result<bool, DeliveryError> {
        self.assign_partition(topic, partition, 0)?;
        match self.consumer.poll(REQUEST_TIMEOUT) {
            Some(Ok(_record)) => Ok(true),
            Some(Err(KafkaError::PartitionEOF(_))) => Ok(false),
            Some(Err(error)) => Err(error.into()),
            None => Err(DeliveryError::ReadTimeout { topic: topic.to_owned() }),
        }
    }

    /// Returns the last committed record, which must be a position of `event_topic`.
    pub(super) fn read_last_committed(
        &self,
        event_topic: &str,
    ) -> Result<Option<PositionRecord>, DeliveryError> {
        let (begin, high_watermark) = self.fetch_watermarks(&self.topic, 0)?;
        if begin == high_watermark {
            return Ok(None);
        }
        let mut window = INITIAL_TAIL_SCAN_RECORDS;
        loop {
            let from = begin.max(high_watermark - window);
            let found = self.read_last_record_from_offset(from);
            // Otherwise the consumer would keep fetching for as long as the relay runs.
            self.consumer.unassign()?;
            let found = found?;
            if found.is_some() || from == begin {
                return found.map(|record| record.require_topic(event_topic)).transpose();
            }
            window *= INITIAL_TAIL_SCAN_RECORDS;
        }
    }

    fn read_last_record_from_offset(&self, offset: i64) -> Result<Option<PositionRecord>, DeliveryError> {
        self.assign_partition(&self.topic, 0, offset)?;
        let (mut last, mut received_at) = (None, Instant::now());
        while received_at.elapsed() < REQUEST_TIMEOUT {
            match self.consumer.poll(Duration::from_millis(200)) {
                None => {}
                Some(Err(KafkaError::PartitionEOF(_))) => return Ok(last),
                Some(Err(error)) => return Err(error.into()),
                Some(Ok(message)) => {
                    received_at = Instant::now();
                    let parsed = serde_json::from_slice(message.payload().unwrap_or_default());
                    last = Some(
                        parsed.map_err(|_| DeliveryError::InvalidPosition { topic: self.topic.clone() })?,
                    );
                }
            }
        }
        Err(DeliveryError::ScanTimeout { topic: self.topic.clone() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn position_of_another_topic_is_rejected() {
        let read = |json: &str| serde_json::from_str::<PositionRecord>(json).unwrap().require_topic("loans");
        let earlier_release = read(r#"{"position":"1:2.0.0","relay":"a"}"#).unwrap();
        let of_topic = |topic: &str| {
            PositionRecord { event_topic: Some(topic.to_owned()), ..earlier_release.clone() }.to_json()
        };
        assert_eq!(read(&of_topic("loans")).unwrap().position, "1:2.0.0");
        let error = read(&of_topic("payments")).unwrap_err().to_string();
        assert!(error.contains("'payments'") && error.contains("1:2.0.0"), "{error}");
    }
}
