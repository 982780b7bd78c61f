//! Dead-letter storage for events that an endpoint did not accept after all retries. Each event is a file
//! with the payload and the last error, retained until an operator replays it.

use crate::event::RelayEvent;
use crate::state::write_atomically;
use serde_json::{Value, json};
use std::io;
use std::path::{Path, PathBuf};

/// The dead-letter directory of one webhook.
#[derive(Clone, Debug)]
pub(crate) struct DeadLetters(PathBuf);

impl DeadLetters {
    /// Opens the dead-letter directory inside a webhook's directory.
    pub(crate) fn open(webhook: &Path) -> io::Result<Self> {
        let directory = webhook.join("set-aside");
        std::fs::create_dir_all(&directory)?;
        Ok(Self(directory))
    }

    fn event_path(&self, id: &str) -> PathBuf {
        self.0.join(format!("{id}.json"))
    }

    /// Stores an event. Once this returns, the event survives a power failure.
    pub(crate) fn put(&self, event: &RelayEvent, reason: &str) -> io::Result<()> {
        // Store the body as a string so that a replay sends the same bytes.
        let record = json!({ "reason": reason, "body": event.body });
        write_atomically(&self.event_path(&event.id), &format!("{record}\n"))
    }

    /// Returns all event ids, oldest first within each shard.
    pub(crate) fn list_event_ids(&self) -> io::Result<Vec<String>> {
        let mut ids = Vec::new();
        for entry in std::fs::read_dir(&self.0)? {
            let name = entry?.file_name();
            ids.extend(name.to_str().and_then(|name| name.strip_suffix(".json")).map(str::to_owned));
        }
        ids.sort_by_cached_key(|id| {
            id.split('-').map(|part| part.parse().unwrap_or(u64::MAX)).collect::<Vec<_>>()
        });
        Ok(ids)
    }

    /// Reads one event.
    pub(crate) fn get(&self, id: &str) -> io::Result<RelayEvent> {
        let record: Value = serde_json::from_str(&std::fs::read_to_string(self.event_path(id))?)?;
        let body = record["body"]
            .as_str()
            .ok_or_else(|| io::Error::other("dead-letter file has no body"))?
            .to_owned();
        Ok(RelayEvent { id: id.to_owned(), shard: 0, customer: 0, timestamp_ns: 0, body })
    }

    /// Removes an event after the endpoint has accepted it.
    pub(crate) fn remove(&self, id: &str) -> io::Result<()> {
        std::fs::remove_file(self.event_path(id))
    }

    /// Returns the number of stored events.
    pub(crate) fn count(&self) -> u64 {
        std::fs::read_dir(&self.0).map_or(0, |entries| u64::try_from(entries.count()).unwrap_or(u64::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dead_letters_round_trip_in_order() {
        let directory = tempfile::tempdir().unwrap();
        let events = DeadLetters::open(directory.path()).unwrap();
        let event = |id: &str| RelayEvent {
            id: id.to_owned(),
            shard: 0,
            customer: 0,
            timestamp_ns: 0,
            body: format!("{{\"id\": \"{id}\"}}"),
        };
        for id in ["1-10-2-7", "1-9-2-6", "1-9-2-6-low"] {
            events.put(&event(id), "it answers 500").unwrap();
        }
        assert_eq!(events.list_event_ids().unwrap(), ["1-9-2-6", "1-9-2-6-low", "1-10-2-7"]);
        assert_eq!(events.get("1-9-2-6").unwrap(), event("1-9-2-6"));
        events.remove("1-9-2-6").unwrap();
        assert_eq!(events.count(), 2);
    }
}
