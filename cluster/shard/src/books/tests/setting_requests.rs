//! Settings with a request id.

use super::*;
use crate::setting_requests::attach_request_id;
use crate::slot_check::{unwrap_command, wrap_command};
use fen_api::request_id::RequestId;
use fen_base::entry_batch::PackedCommand;
use fen_book::LimitChange;

fn limit_command(nonce: u64, limit: u128) -> PackedCommand {
    let change = LimitChange { account_id: customer_account_id(0), limit: Amount::new(limit) };
    let body = Bytes::copy_from_slice(change.as_bytes());
    let id = RequestId { issued_at_ns: SECOND_NS, nonce };
    attach_request_id(PackedCommand { kind: book_kind::SET_LIMITS, body }, Some(id))
}

fn apply_limit(bank: &mut TestBank, nonce: u64, limit: u128) -> CommandOutcome {
    let command = limit_command(nonce, limit);
    bank.try_apply(0, command.kind, &command.body)
}

#[test]
fn copy_of_a_setting_gets_the_first_result_and_changes_nothing() {
    let mut bank = TestBank::new();
    let first = apply_limit(&mut bank, 2, 500).unwrap();
    let after_first = bank.shards[0].shard().applied();
    // The order of the ids does not matter.
    assert!(apply_limit(&mut bank, 1, 0).is_ok());
    assert_ne!(bank.shards[0].shard().applied(), after_first);
    let digest = bank.shards[0].state_digest();
    assert_eq!(apply_limit(&mut bank, 2, 500), Ok(first));
    assert!(
        apply_limit(&mut bank, 2, 600).unwrap_err().needs_new_request_id(),
        "another command with that id"
    );
    assert_eq!(bank.shards[0].state_digest(), digest);
}

#[test]
fn request_id_is_unwrapped_with_or_without_a_slot_check() {
    for slot_count in [None, Some(4_096)] {
        let command = wrap_command(limit_command(1, 500), slot_count);
        let (number, body) = unwrap_command(&command);
        assert_eq!((number, body.len()), (book_kind::SET_LIMITS, size_of::<LimitChange>()));
    }
}
