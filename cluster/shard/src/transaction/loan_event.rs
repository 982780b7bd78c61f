//! A loan event as a transaction. The loan's shard decides it, and its legs are the transaction's events. See
//! [`fen_book::remote_account`].

use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::LoanOperation;
use fen_book::remote_account::AccountStanding;
use fen_book::{AccountId, ProductNumber, ProductUsage};
use std::collections::BTreeMap;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The account that an event debits or credits on another shard than the loan's.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Party {
    /// The account.
    pub account: AccountId,
    /// Its shard.
    pub shard: u32,
}

/// The part of a transaction that only a loan event has.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoanEvent {
    /// The event as the client submitted it.
    pub operation: LoanOperation,
    /// Absent if the loan's shard has all that the event needs.
    pub party: Option<Party>,
    /// The latest report of the party's shard.
    pub standing: Option<AccountStanding>,
    /// The parts of products' limits that are outside the decider's quotas. It adds them to the step that it applies.
    pub remote_usage: BTreeMap<ProductNumber, ProductUsage>,
}

/// Precedes the operation in the log.
#[derive(FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
struct LoanEventHeader {
    standing: AccountStanding,
    account: AccountId,
    /// Zero without a party.
    shard: u32,
    has_standing: u32,
    command_bytes: u64,
}

impl LoanEvent {
    /// Returns the body of a loan command with only this event.
    pub(crate) fn to_command(&self) -> Vec<u8> {
        LoanCommand::Orders(vec![self.operation.clone()]).encode()
    }

    /// Returns the party if it is on this shard.
    pub(crate) fn party_on(&self, shard: u32) -> Option<Party> {
        self.party.filter(|party| party.shard == shard)
    }

    pub(super) fn encode(&self, body: &mut Vec<u8>) {
        let command = self.to_command();
        let header = LoanEventHeader {
            standing: self.standing.unwrap_or_default(),
            account: self.party.map_or(AccountId::ZERO, |party| party.account),
            shard: self.party.map_or(0, |party| party.shard),
            has_standing: self.standing.is_some().into(),
            command_bytes: command.len() as u64,
        };
        body.extend_from_slice(header.as_bytes());
        body.extend_from_slice(&command);
    }

    /// Returns the event and the bytes after it, or `None` if it is malformed.
    pub(super) fn decode(body: &[u8]) -> Option<(Self, &[u8])> {
        let (header, rest) = LoanEventHeader::read_from_prefix(body).ok()?;
        let (command, rest) = rest.split_at_checked(usize::try_from(header.command_bytes).ok()?)?;
        let LoanCommand::Orders(mut operations) = LoanCommand::decode(command).ok()? else { return None };
        let event = Self {
            operation: operations.pop()?,
            party: (header.shard != 0).then_some(Party { account: header.account, shard: header.shard }),
            standing: (header.has_standing != 0).then_some(header.standing),
            remote_usage: BTreeMap::new(),
        };
        Some((event, rest))
    }
}
