//! Reports whether a shard would authorise a command, or treat it as a duplicate, without applying it. Gateways use
//! this for requests that span shards, and for those that exceed a daily limit.
//!
//! A query holds the command's kind and the length of its caller entry as little-endian `u16`s, then the
//! caller entry and the command's body.

use super::{CallerEntry, ShardLedger, WRONG_SHARD_RESPONSE};
use bytes::Bytes;
use fen_access::shard_grants::RequesterAndApprover;
use std::io;
use zerocopy::IntoBytes;

/// The response to a duplicate query if the shard has used the id of every event.
pub const DUPLICATE_RESPONSE: &[u8] = &[1];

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
    /// Returns the response with which this shard would reject the command as a whole, or an empty one.
    pub(crate) fn preview_access(&self, query: &[u8]) -> io::Result<Bytes> {
        self.preview(query, |caller, number, body| {
            let callers = RequesterAndApprover::parse(&caller.name);
            Ok(self
                .access_denial_response_for((&callers, caller.grants_version), number, body)?
                .unwrap_or_default())
        })
    }

    /// Returns [`DUPLICATE_RESPONSE`] if this shard would apply no event of the command, or an empty response.
    pub(crate) fn preview_duplicate(&self, query: &[u8]) -> io::Result<Bytes> {
        self.preview(query, |_caller, number, body| {
            let is_duplicate = self.is_duplicate(number, body)?;
            Ok(if is_duplicate { Bytes::from_static(DUPLICATE_RESPONSE) } else { Bytes::new() })
        })
    }

    fn preview(
        &self,
        query: &[u8],
        respond: impl FnOnce(&CallerEntry, u16, &[u8]) -> io::Result<Bytes>,
    ) -> io::Result<Bytes> {
        let (caller, number, body) = decode_access_preview_query(query)
            .ok_or_else(|| io::Error::other("malformed authorisation query"))?;
        // Records are read in place, which requires the alignment that they have in the log.
        let mut words = vec![0_u128; body.len().div_ceil(size_of::<u128>())];
        let aligned = &mut words.as_mut_slice().as_mut_bytes()[..body.len()];
        aligned.copy_from_slice(body);
        if !self.serves_all_customers(number, aligned)? {
            return Ok(Bytes::from_static(WRONG_SHARD_RESPONSE));
        }
        respond(&caller, number, aligned)
    }
}
