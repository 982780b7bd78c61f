//! Who asks for commands, and how history tells it: by a [non-money record](crate::non_money) in front of what a command makes, where somebody
//! else asks than before, and anew after [`TOLD_EVERY`] records, so that a reader finds it near every record.
//!
//! **Invariants.** What a command makes stands behind the non-money record that names its caller, with no other one between. Before the
//! second [`Behaviour`](crate::Behaviour) callers were not recorded: [`CallersTold::since`] says where that ends. A name that is
//! empty is nobody who was named.

use crate::non_money::{CALLER_CODE, NonMoneyReader, ReadStep};
use crate::quantity::{RecordNumber, Timestamp};
use crate::transfer::{Transfer, TransferFlags};

/// After so many records a name is told anew.
pub const CALLER_RECORD_INTERVAL: u64 = 4_096;
/// The longest name.
pub const NAME_MAX: usize = 200;

/// What history has of callers, as the book knows it.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct RecordedCallers {
    /// The first record whose caller is told; `None` where none is.
    pub since: Option<RecordNumber>,
    /// Who asked for all records from `told_at` on.
    pub name: String,
    /// Where that was told last, or `since`.
    pub told_at: RecordNumber,
}

/// See the module.
#[derive(Clone, Default, Debug)]
pub(crate) struct Callers {
    /// For the commands that come next.
    pub(crate) current: String,
    pub(crate) recorded: RecordedCallers,
}

impl Callers {
    /// As a checkpoint keeps it, behind the version of the rules.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let since = self.recorded.since.map_or(0, |since| since.get().saturating_add(1));
        let mut encode = since.to_le_bytes().to_vec();
        encode.extend_from_slice(&self.recorded.told_at.get().to_le_bytes());
        for name in [&self.current, &self.recorded.name] {
            encode.push(u8::try_from(name.len()).unwrap_or(0));
            encode.extend_from_slice(name.as_bytes());
        }
        encode
    }

    /// The reverse; what an earlier release has left empty is nothing.
    pub(crate) fn read(encode: &[u8]) -> Option<Self> {
        let (since, rest) = encode.split_first_chunk::<8>()?;
        let (recorded_at, mut rest) = rest.split_first_chunk::<8>()?;
        let mut name = || {
            let (length, remaining) = rest.split_first()?;
            let (name, remaining) = remaining.split_at_checked(usize::from(*length))?;
            rest = remaining;
            String::from_utf8(name.to_vec()).ok()
        };
        let (current, name) = (name()?, name()?);
        let since = u64::from_le_bytes(*since).checked_sub(1).map(RecordNumber::new);
        let recorded_at = RecordNumber::new(u64::from_le_bytes(*recorded_at));
        Some(Self { current, recorded: RecordedCallers { since, name, told_at: recorded_at } })
    }
}

/// The name in the nearest non-money record of a caller among records that are handed over from the last one back.
pub fn caller_in(records: impl Iterator<Item = Transfer>) -> Option<String> {
    caller_before(records, Timestamp::MAX)
}

/// The same, of callers who were named before a stamp: what is no record itself, as an account, lies between records of the same stamp.
pub fn caller_before(records: impl Iterator<Item = Transfer>, timestamp: Timestamp) -> Option<String> {
    let mut parts = Vec::new();
    for record in records {
        if !record.flags.contains(TransferFlags::NON_MONEY) {
            parts.clear();
            continue;
        }
        parts.push(record);
        if record.code.get() == CALLER_CODE && record.user_data_64 < timestamp.get() {
            let mut reader = NonMoneyReader::default();
            let complete = parts.iter().rev().find_map(|part| match reader.take(part) {
                ReadStep::Whole(non_money) => Some(non_money),
                ReadStep::Part | ReadStep::Stray => None,
            });
            return complete.and_then(|non_money| String::from_utf8(non_money.body).ok());
        }
        if !record.code.is_zero() {
            parts.clear();
        }
    }
    None
}

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::{CALLER_RECORD_INTERVAL as TOLD_EVERY, RecordedCallers as CallersTold};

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
        let callers = Callers { current: "person/clerk-2".to_owned(), recorded };
        let restored = Callers::read(&callers.encode()).unwrap();
        assert_eq!((restored.current, restored.recorded), (callers.current, callers.recorded));
    }
}
