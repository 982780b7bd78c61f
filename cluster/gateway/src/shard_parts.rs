//! Divides the operations of a request among their shards.
//!
//! Every list is allocated once with its final size. Growing one list per shard would make a request's cost depend on the
//! number of shards.

use fen_book::agreement::command::{AgreementCommand, AgreementOperation};
use fen_book::agreement::lending::DecidedLoan;
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::LoanOperation;
use fen_raft::GroupId;
use fen_shard::kind;

/// An operation that the gateway routes by itself, and sends to its shard in one command with others of its type.
pub(super) trait RoutedOperation: Sized {
    /// The kind number of the command.
    const KIND: u16;

    fn encode_command(operations: Vec<Self>) -> Vec<u8>;
}

impl RoutedOperation for LoanOperation {
    const KIND: u16 = kind::LOANS;

    fn encode_command(operations: Vec<Self>) -> Vec<u8> {
        LoanCommand::Orders(operations).encode()
    }
}

impl RoutedOperation for AgreementOperation {
    const KIND: u16 = kind::AGREEMENTS;

    fn encode_command(operations: Vec<Self>) -> Vec<u8> {
        AgreementCommand::Orders(operations).encode()
    }
}

impl RoutedOperation for DecidedLoan {
    const KIND: u16 = kind::AGREEMENTS;

    fn encode_command(loans: Vec<Self>) -> Vec<u8> {
        AgreementCommand::Lend(loans).encode()
    }
}

/// One shard's part of a request.
pub(super) struct ShardPart {
    pub(super) group: GroupId,
    /// The positions of the part's operations in the request, in ascending order.
    pub(super) positions: Vec<usize>,
    /// The part's operations as one command.
    pub(super) body: Vec<u8>,
}

/// Returns the shards that occur in `shards`, in ascending order, each with the positions at which it occurs.
pub(super) fn positions_by_shard(
    shards: impl Iterator<Item = Option<GroupId>> + Clone,
) -> Vec<(GroupId, Vec<usize>)> {
    // The cluster directory numbers shards consecutively, so the number serves as an index.
    let index = |group: GroupId| group.0 as usize;
    let mut counts = vec![0; shards.clone().flatten().map(index).max().map_or(0, |last| last + 1)];
    for group in shards.clone().flatten() {
        counts[index(group)] += 1;
    }
    let mut parts: Vec<(GroupId, Vec<usize>)> = counts
        .into_iter()
        .zip(0..)
        .map(|(count, group)| (GroupId(group), Vec::with_capacity(count)))
        .collect();
    for (position, group) in shards.enumerate() {
        if let Some(group) = group {
            parts[index(group)].1.push(position);
        }
    }
    parts.retain(|(_, positions)| !positions.is_empty());
    parts
}

/// Encodes the operations of each shard as one command, and keeps their order.
pub(super) fn encode_by_shard<T: RoutedOperation>(operations: Vec<(GroupId, T)>) -> Vec<ShardPart> {
    let parts = positions_by_shard(operations.iter().map(|(group, _)| Some(*group)));
    let mut operations: Vec<Option<T>> =
        operations.into_iter().map(|(_, operation)| Some(operation)).collect();
    let encode_part = |(group, positions): (GroupId, Vec<usize>)| {
        let mut part = Vec::with_capacity(positions.len());
        part.extend(positions.iter().filter_map(|position| operations[*position].take()));
        ShardPart { group, positions, body: T::encode_command(part) }
    };
    parts.into_iter().map(encode_part).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    impl RoutedOperation for u8 {
        const KIND: u16 = 0;

        fn encode_command(bytes: Vec<Self>) -> Vec<u8> {
            bytes
        }
    }

    #[test]
    fn parts_keep_the_order_of_their_operations() {
        let operations = [(3, b'a'), (1, b'b'), (3, b'c'), (7, b'd'), (1, b'e')];
        let parts = encode_by_shard(operations.map(|(group, byte)| (GroupId(group), byte)).to_vec());
        let parts: Vec<_> =
            parts.iter().map(|part| (part.group.0, &part.positions[..], &part.body[..])).collect();
        assert_eq!(parts, [(1, &[1, 4][..], &b"be"[..]), (3, &[0, 2], b"ac"), (7, &[3], b"d")]);
    }

    #[test]
    fn positions_without_a_shard_are_omitted() {
        assert_eq!(positions_by_shard([None, Some(GroupId(2)), None].into_iter()), [(GroupId(2), vec![1])]);
        assert_eq!(positions_by_shard([None].into_iter()), []);
    }
}
