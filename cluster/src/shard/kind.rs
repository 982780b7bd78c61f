//! The command kinds that this release accepts from clients, which are the book's own, and the layout of
//! their bodies.

pub use fen_book::command::kind::*;

use fen_book::{AccountOpening, CHAIN_ENDS_MAX, ChainEnd, EVENTS_MAX, LimitChange};

/// The layout of a command's body.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BodyLayout {
    /// Fixed-size records.
    Fixed {
        /// The size of one record.
        record_bytes: usize,
        /// The maximum number of records.
        record_count_max: usize,
    },
    /// An opaque body that only the loan or agreement code parses.
    Opaque,
}

/// Returns the record size and maximum record count of a command kind, or `None` if this release does not
/// know the kind.
pub fn body_layout(kind: u16) -> Option<BodyLayout> {
    let fixed = |bytes: usize, count_max: usize| {
        Some(BodyLayout::Fixed { record_bytes: bytes, record_count_max: count_max })
    };
    match kind {
        PULSE => fixed(0, 0),
        CREATE_ACCOUNTS | CREATE_TRANSFERS | CREATE_TRANSFERS_WITH_BALANCES => fixed(128, EVENTS_MAX),
        OPEN_ACCOUNTS => fixed(size_of::<AccountOpening>(), EVENTS_MAX / 2),
        SET_LIMITS => fixed(size_of::<LimitChange>(), EVENTS_MAX),
        END_CHAINS => fixed(size_of::<ChainEnd>(), CHAIN_ENDS_MAX),
        LOANS | AGREEMENTS => Some(BodyLayout::Opaque),
        _unknown => None,
    }
}
