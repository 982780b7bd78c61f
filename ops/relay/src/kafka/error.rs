//! Errors of the delivery to Apache Kafka.

use fen_api::ClientError;
use rdkafka::error::{KafkaError, RDKafkaError};
use std::num::TryFromIntError;

/// A failed delivery attempt.
#[derive(Debug, thiserror::Error)]
pub(super) enum DeliveryError {
    #[error(transparent)]
    Kafka(RedactedKafkaError),
    #[error("Kafka is not responding: {0}")]
    Unresponsive(#[source] RedactedKafkaError),
    #[error("authentication with Kafka failed: {reason}")]
    Authentication { reason: String },
    #[error(
        "topic '{topic}' does not exist or is not visible to this user: docs/events.md describes how to \
         create it"
    )]
    UnknownTopic { topic: String },
    #[error(transparent)]
    PartitionCountOverflow(TryFromIntError),
    #[error("timed out reading topic '{topic}'")]
    ReadTimeout { topic: String },
    #[error("timed out reading topic '{topic}' to its end")]
    ScanTimeout { topic: String },
    #[error("topic '{topic}' contains records that are not positions")]
    InvalidPosition { topic: String },
    #[error(
        "topic '{topic}' has events, but '{positions}' has no position: set `from` to the position to \
         resume at, to avoid duplicates"
    )]
    MissingPosition { topic: String, positions: String },
    #[error(
        "the position topic belongs to the relay that delivers to '{other}': set `positions` to a topic of its \
         own, and `from` to '{position}' to continue where that relay is"
    )]
    PositionOfOtherTopic { other: String, position: String },
    #[error(transparent)]
    Cluster(#[from] ClientError),
}

impl From<KafkaError> for DeliveryError {
    fn from(error: KafkaError) -> Self {
        Self::Kafka(error.into())
    }
}

/// An error of librdkafka without the value of a rejected setting, which may be a password.
#[derive(Debug, thiserror::Error)]
pub(super) enum RedactedKafkaError {
    #[error("{} ({})", .0.string(), .0.name())]
    Transaction(RDKafkaError),
    #[error("client: the setting '{name}' is unknown, is not supported or has an invalid value")]
    Setting { name: String },
    #[error(transparent)]
    Library(KafkaError),
}

impl From<KafkaError> for RedactedKafkaError {
    fn from(error: KafkaError) -> Self {
        if let KafkaError::Transaction(error) = error {
            Self::Transaction(error)
        } else if let KafkaError::ClientConfig(_, _, name, _) = error {
            Self::Setting { name }
        } else {
            Self::Library(error)
        }
    }
}
