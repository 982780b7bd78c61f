//! Who asks for commands, and how history tells it: by a [non-money record](crate::non_money) in front of what a command makes, where somebody
//! else asks than before, and anew after [`TOLD_EVERY`] records, so that a reader finds it near every record.
//!
//! **Invariants.** What a command makes stands behind the non-money record that names its caller, with no other one between. Before the
//! second [`Behaviour`](crate::Behaviour) callers were not recorded: [`CallersTold::since`] says where that ends. A name that is
//! empty is nobody who was named.

use crate::non_money::{CALLER_CODE, NonMoneyReader, Piece};
use crate::quantity::{RecordNumber, Stamp};
use crate::transfer::{Transfer, TransferFlags};

/// After so many records a name is told anew.
pub const TOLD_EVERY: u64 = 4_096;
/// The longest name.
pub const NAME_MAX: usize = 200;

/// What history has of callers, as the book knows it.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct CallersTold {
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
    pub(crate) asks: String,
    pub(crate) told: CallersTold,
}

impl Callers {
    /// As a checkpoint keeps it, behind the version of the rules.
    pub(crate) fn bytes(&self) -> Vec<u8> {
        let since = self.told.since.map_or(0, |since| since.get().saturating_add(1));
        let mut bytes = since.to_le_bytes().to_vec();
        bytes.extend_from_slice(&self.told.told_at.get().to_le_bytes());
        for name in [&self.asks, &self.told.name] {
            bytes.push(u8::try_from(name.len()).unwrap_or(0));
            bytes.extend_from_slice(name.as_bytes());
        }
        bytes
    }

    /// The reverse; what an earlier release has left empty is nothing.
    pub(crate) fn read(bytes: &[u8]) -> Option<Self> {
        let (since, rest) = bytes.split_first_chunk::<8>()?;
        let (told_at, mut rest) = rest.split_first_chunk::<8>()?;
        let mut name = || {
            let (length, behind) = rest.split_first()?;
            let (name, behind) = behind.split_at_checked(usize::from(*length))?;
            rest = behind;
            String::from_utf8(name.to_vec()).ok()
        };
        let (asks, name) = (name()?, name()?);
        let since = u64::from_le_bytes(*since).checked_sub(1).map(RecordNumber::new);
        let told_at = RecordNumber::new(u64::from_le_bytes(*told_at));
        Some(Self { asks, told: CallersTold { since, name, told_at } })
    }
}

/// The name in the nearest non-money record of a caller among records that are handed over from the last one back.
pub fn caller_in(records: impl Iterator<Item = Transfer>) -> Option<String> {
    caller_before(records, Stamp::MAX)
}

/// The same, of callers who were named before a stamp: what is no record itself, as an account, lies between records of the same stamp.
pub fn caller_before(records: impl Iterator<Item = Transfer>, stamp: Stamp) -> Option<String> {
    let mut parts = Vec::new();
    for record in records {
        if !record.flags.contains(TransferFlags::NON_MONEY) {
            parts.clear();
            continue;
        }
        parts.push(record);
        if record.code.get() == CALLER_CODE && record.user_data_64 < stamp.get() {
            let mut reader = NonMoneyReader::default();
            let whole = parts.iter().rev().find_map(|part| match reader.take(part) {
                Piece::Whole(non_money) => Some(non_money),
                Piece::Part | Piece::Stray => None,
            });
            return whole.and_then(|non_money| String::from_utf8(non_money.body).ok());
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
    fn a_checkpoint_knows_who_asks_and_who_was_told_last() {
        let told = CallersTold {
            since: Some(RecordNumber::new(3)),
            name: "person/clerk-1".to_owned(),
            told_at: RecordNumber::new(9),
        };
        let callers = Callers { asks: "person/clerk-2".to_owned(), told };
        let kept = Callers::read(&callers.bytes()).unwrap();
        assert_eq!((kept.asks, kept.told), (callers.asks, callers.told));
    }
}
