//! Reports whether a shard would authorise a command, or treat it as a duplicate, without applying it. Gateways use
//! this for requests that span shards, and for those that exceed a daily limit.
//!
//! A query holds the command's kind and the length of its caller entry as little-endian `u16`s, then the
//! caller entry and the command's body.

use super::{CallerEntry, ShardLedger, Submission};
use fen_access::shard_grants::RequesterAndApprover;
use fen_base::error::ServeError;
use std::io;
use zerocopy::IntoBytes;

/// Encodes a query from an encoded `CallerEntry` and a command.
pub fn encode_access_preview_query(caller: &[u8], number: u16, body: &[u8]) -> Vec<u8> {
    let length = u16::try_from(caller.len()).unwrap_or(u16::MAX);
    [&number.to_le_bytes()[..], &length.to_le_bytes(), caller, body].concat()
}

fn decode_access_preview_query(query: &[u8]) -> Option<(CallerEntry, u16, &[u8])> {
    let (number, rest) = query.split_first_chunk::<2>()?;
    let (length, rest) = rest.split_first_chunk::<2>()?;
    let (caller, body) = rest.split_at_checked(usize::from(u16::from_le_bytes(*length)))?;
    Some((CallerEntry::decode(caller).ok()?, u16::from_le_bytes(*number), body))
}

impl ShardLedger {
    /// Returns the error with which this shard would reject the command as a whole, if any.
    pub(crate) fn preview_access(&self, query: &[u8], proposed_time_ns: u64) -> Result<(), ServeError> {
        let rejection = self.preview(query, |caller, number, body| {
            let callers = &RequesterAndApprover::parse(&caller.name);
            let submission = Submission { callers, grants_version: caller.grants_version, proposed_time_ns };
            self.access_rejection_for(submission, number, body)
        })?;
        rejection.map_or(Ok(()), Err)
    }

    /// Returns whether this shard has used the id of every event of the command, and would apply none.
    pub(crate) fn preview_duplicate(&self, query: &[u8]) -> Result<bool, ServeError> {
        self.preview(query, |_caller, number, body| self.is_duplicate(number, body))
    }

    fn preview<T>(
        &self,
        query: &[u8],
        respond: impl FnOnce(&CallerEntry, u16, &[u8]) -> io::Result<T>,
    ) -> Result<T, ServeError> {
        let (caller, number, body) = decode_access_preview_query(query)
            .ok_or_else(|| ServeError::invalid_input("malformed authorisation query"))?;
        // Records are read in place, which requires the alignment that they have in the log.
        let mut words = vec![0_u128; body.len().div_ceil(size_of::<u128>())];
        let aligned = &mut words.as_mut_slice().as_mut_bytes()[..body.len()];
        aligned.copy_from_slice(body);
        if !self.serves_all_customers(number, aligned).map_err(ServeError::invalid_input)? {
            return Err(ServeError::Busy);
        }
        respond(&caller, number, aligned).map_err(ServeError::invalid_input)
    }
}
