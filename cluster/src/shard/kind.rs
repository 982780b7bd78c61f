//! The numbers of the commands that this release takes from clients: the book's own, and what their bodies are made of.

pub use fen_book::command::kind::*;

use fen_book::{AccountOpening, CHAIN_ENDS_MAX, ChainEnd, EVENTS_MAX, LimitChange};

/// What a command's body is made of.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BodyLayout {
    /// Records of one length.
    Fixed {
        /// The length.
        bytes: usize,
        /// At most so many.
        count_max: usize,
    },
    /// What only the loan side reads, or agreements.
    Opaque,
}

/// How long the records of a kind are, and how many a command takes; `None` for what this release does not know.
pub fn body_layout(kind: u16) -> Option<BodyLayout> {
    let fixed = |bytes: usize, count_max: usize| Some(BodyLayout::Fixed { bytes, count_max });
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
