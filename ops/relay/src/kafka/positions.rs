//! The topic with a relay's position: its last committed record says how far the events are, and who wrote them.

use super::{REQUEST_TIMEOUT, error_message};
use rdkafka::config::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rdkafka::error::KafkaError;
use rdkafka::{Message as _, Offset, TopicPartitionList};
use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant};

/// Who is not there is named by then.
const METADATA_TIMEOUT: Duration = Duration::from_secs(4);
/// All records have one key, so that a compacted topic keeps the last one.
pub(super) const KEY: &str = "position";
/// So many records are looked at from the end on; more where there is none among them.
const SCAN_RECORDS: i64 = 100;

/// A record.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, Debug)]
pub(super) struct PositionRecord {
    pub(super) position: String,
    pub(super) relay: String,
    /// The relay has ended, and another one need not wait.
    #[serde(default)]
    pub(super) has_left: bool,
}

impl PositionRecord {
    /// As it is written.
    pub(super) fn to_json(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }
}

/// See the module.
pub(super) struct PositionTopic {
    consumer: BaseConsumer,
    topic: String,
}

impl PositionTopic {
    /// Reads what is committed, and never says how far it has read.
    pub(super) fn open(client: &ClientConfig, topic: &str) -> Result<Self, String> {
        let mut client = client.clone();
        for (name, value) in [
            ("group.id", "fen-relay"),
            ("isolation.level", "read_committed"),
            ("enable.auto.commit", "false"),
            ("enable.partition.eof", "true"),
            ("allow.auto.create.topics", "false"),
            // The end of the topic is told at once, not after waiting for more.
            ("fetch.wait.max.ms", "10"),
        ] {
            client.set(name, value);
        }
        let consumer = client.create().map_err(|error| error_message(&error))?;
        let positions = Self { consumer, topic: topic.to_owned() };
        positions.partition_count(topic)?;
        Ok(positions)
    }

    /// How many partitions a topic has; one that is not there is named.
    pub(super) fn partition_count(&self, topic: &str) -> Result<i32, String> {
        let metadata = self.consumer.fetch_metadata(Some(topic), METADATA_TIMEOUT);
        let metadata = metadata.map_err(|error| format!("Kafka does not answer: {}", error_message(&error)))?;
        let partitions =
            metadata.topics().iter().find(|entry| entry.name() == topic).map_or(0, |entry| entry.partitions().len());
        if partitions == 0 {
            return Err(format!(
                "there is no topic '{topic}', or this user may not see it: docs/events.md says how to create it"
            ));
        }
        i32::try_from(partitions).map_err(|error| error.to_string())
    }

    fn watermarks(&self, topic: &str, partition: i32) -> Result<(i64, i64), String> {
        self.consumer.fetch_watermarks(topic, partition, REQUEST_TIMEOUT).map_err(|error| error_message(&error))
    }

    /// Moves on with each record.
    pub(super) fn high_watermark(&self) -> Result<i64, String> {
        Ok(self.watermarks(&self.topic, 0)?.1)
    }

    /// Whether nothing was ever written to a topic.
    pub(super) fn is_empty(&self, topic: &str, partitions: i32) -> Result<bool, String> {
        for partition in 0..partitions {
            if self.watermarks(topic, partition)?.1 > 0 {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The last record.
    pub(super) fn last(&self) -> Result<Option<PositionRecord>, String> {
        let (begin, high_watermark) = self.watermarks(&self.topic, 0)?;
        if begin == high_watermark {
            return Ok(None);
        }
        let mut window = SCAN_RECORDS;
        loop {
            let from = begin.max(high_watermark - window);
            let found = self.last_from(from);
            // Else it would go on reading for as long as the relay runs.
            self.consumer.unassign().map_err(|error| error_message(&error))?;
            let found = found?;
            if found.is_some() || from == begin {
                return Ok(found);
            }
            window *= SCAN_RECORDS;
        }
    }

    fn last_from(&self, offset: i64) -> Result<Option<PositionRecord>, String> {
        let mut assignment = TopicPartitionList::new();
        assignment.add_partition_offset(&self.topic, 0, Offset::Offset(offset)).map_err(|error| error_message(&error))?;
        self.consumer.assign(&assignment).map_err(|error| error_message(&error))?;
        let (mut last, mut received_at) = (None, Instant::now());
        while received_at.elapsed() < REQUEST_TIMEOUT {
            match self.consumer.poll(Duration::from_millis(200)) {
                None => {}
                Some(Err(KafkaError::PartitionEOF(_))) => return Ok(last),
                Some(Err(error)) => return Err(error_message(&error)),
                Some(Ok(message)) => {
                    received_at = Instant::now();
                    let parsed = serde_json::from_slice(message.payload().unwrap_or_default());
                    last =
                        Some(parsed.map_err(|_| format!("'{}' has other records than positions", self.topic))?);
                }
            }
        }
        Err(format!("'{}' cannot be read to its end", self.topic))
    }
}
