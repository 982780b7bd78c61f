//! Records the caller of each command in history. A [non-money record](crate::non_money) precedes a command's
//! records whenever the caller changes, and is repeated after [`CALLER_RECORD_INTERVAL`] records so that a
//! reader finds one near every record.
//!
//! **Invariants.** A command's records follow the non-money record that names its caller, with no other
//! caller record in between. Callers were not recorded before the second [`Behaviour`](crate::Behaviour);
//! [`RecordedCallers::since`] marks where recording begins. An empty name means that no caller was specified.

use crate::history::non_money::{CALLER_RECORD_CODE, NonMoneyReadStep, NonMoneyReader};
use crate::quantity::{RecordNumber, Timestamp};
use crate::transfer::{Transfer, TransferFlags};

/// The number of records after which the caller's name is recorded again.
pub const CALLER_RECORD_INTERVAL: u64 = 4_096;
/// The maximum length of a caller's name.
pub const CALLER_NAME_BYTES_MAX: usize = 200;

/// The book's view of the callers recorded in history.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct RecordedCallers {
    /// The first record with a recorded caller; `None` if there is none.
    pub since: Option<RecordNumber>,
    /// The caller of all records from `told_at` onwards.
    pub name: String,
    /// The journal position just after the latest caller record, or `since` if there is none.
    pub told_at: RecordNumber,
}

/// Caller tracking state. See the module documentation.
#[derive(Clone, Default, Debug)]
pub(crate) struct CallerTrackingState {
    /// The caller of the next commands.
    pub(crate) current_caller: String,
    pub(crate) recorded: RecordedCallers,
}

impl CallerTrackingState {
    /// Encodes the state for a checkpoint, where it follows the behaviour version.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let since = self.recorded.since.map_or(0, |since| since.get().saturating_add(1));
        let mut bytes = since.to_le_bytes().to_vec();
        bytes.extend_from_slice(&self.recorded.told_at.get().to_le_bytes());
        for name in [&self.current_caller, &self.recorded.name] {
            bytes.push(u8::try_from(name.len()).unwrap_or(0));
            bytes.extend_from_slice(name.as_bytes());
        }
        bytes
    }

    /// Decodes the state. Returns `None` if an earlier release left it empty.
    pub(crate) fn read(bytes: &[u8]) -> Option<Self> {
        let (since, rest) = bytes.split_first_chunk::<8>()?;
        let (recorded_at, mut rest) = rest.split_first_chunk::<8>()?;
        let mut name = || {
            let (length, remaining) = rest.split_first()?;
            let (name, remaining) = remaining.split_at_checked(usize::from(*length))?;
            rest = remaining;
            String::from_utf8(name.to_vec()).ok()
        };
        let (current_caller, name) = (name()?, name()?);
        let since = u64::from_le_bytes(*since).checked_sub(1).map(RecordNumber::new);
        let recorded_at = RecordNumber::new(u64::from_le_bytes(*recorded_at));
        Some(Self { current_caller, recorded: RecordedCallers { since, name, told_at: recorded_at } })
    }
}

/// Returns the name in the nearest caller record. `records` must be ordered newest first.
pub fn latest_recorded_caller(records: impl Iterator<Item = Transfer>) -> Option<String> {
    caller_before(records, Timestamp::MAX)
}

/// Returns the nearest caller recorded before a timestamp. Used for objects such as accounts, which are not
/// records themselves and fall between records with the same timestamp.
pub fn caller_before(records: impl Iterator<Item = Transfer>, timestamp: Timestamp) -> Option<String> {
    let mut parts = Vec::new();
    for record in records {
        if !record.flags.contains(TransferFlags::NON_MONEY) {
            parts.clear();
            continue;
        }
        parts.push(record);
        if record.code.get() == CALLER_RECORD_CODE && record.user_data_64 < timestamp.get() {
            let mut reader = NonMoneyReader::default();
            let complete = parts.iter().rev().find_map(|part| match reader.consume_record(part) {
                NonMoneyReadStep::Whole(non_money) => Some(non_money),
                NonMoneyReadStep::Part | NonMoneyReadStep::Stray => None,
            });
            return complete.and_then(|non_money| String::from_utf8(non_money.body).ok());
        }
        if !record.code.is_zero() {
            parts.clear();
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checkpoint_preserves_current_and_recorded_caller() {
        let recorded = RecordedCallers {
            since: Some(RecordNumber::new(3)),
            name: "person/clerk-1".to_owned(),
            told_at: RecordNumber::new(9),
        };
        let callers = CallerTrackingState { current_caller: "person/clerk-2".to_owned(), recorded };
        let restored = CallerTrackingState::read(&callers.encode()).unwrap();
        assert_eq!((restored.current_caller, restored.recorded), (callers.current_caller, callers.recorded));
    }
}
