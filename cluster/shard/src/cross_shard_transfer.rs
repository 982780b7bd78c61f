//! Cross-shard transfers, from a customer on one shard to a customer on another.
//!
//! ```text
//! source shard   out      reserve: payer -> clearing. Now *out*: shard state only, no journal record yet
//! target shard   in       clearing -> payee; posted or permanently rejected. This is the decision
//! source shard   decide   post payer -> clearing, or release the reservation and store the target's reason
//! ```
//! A payment therefore has one record on each shard, under its own id, and both records show the payer and
//! the payee ([`fen_book::clearing`]). The requester is stored until the record exists ([`requesters`]). Payments
//! that were accepted in full are decided in [`ranges`].
//!
//! A transfer that only reserves (`pending`) has its own records on both shards: `out` and `in` reserve, and
//! it stays *reserved* after `decide`. The source decides how it ends, by the client's post or void or by the
//! timeout. Two more steps follow:
//! ```text
//! target shard   end      post or void the leg
//! source shard   ended    remove it from the table
//! ```
//! Before behaviour version 5, every transfer worked this way: a reservation under its own id, a leg under a
//! derived id, and the post of the reservation. Transfers that were in flight at the upgrade finish that way.
//!
//! **Invariants.** Every step is a command in its shard's log, keyed by the transfer's id or one derived from
//! it, so steps are idempotent. Open transfers are state of the source shard ([`table`]) and are in its log,
//! checkpoint and snapshot. The leader drives the next step from that state (`node/cross_shard_driver.rs`); no
//! other component stores anything. The target's decision is final. A rejected payment's id is burned on the
//! target, so a late duplicate gets the same result, and then on the source, so that the id cannot be reused.
//! Money is always in exactly one place: a clearing account or a customer's account.
//!
//! **Statuses.** A client receives the same statuses as for a transfer within one shard, because the source's
//! rejections are tentative until the target has checked the payee ([`batch_order`](crate::batch_order)). A
//! retry returns `exists` after success, `id_already_failed` after a rejection that burns the id, and the
//! same status after any other rejection. `balancing_debit` takes the payer's available funds;
//! `balancing_credit` reserves the full requested amount, which must be available, and moves as much as the
//! payee's side allows. An imported cross-shard event is rejected with a dedicated status and has no
//! effect. A post or void of a transfer that is still in flight waits for it.
//! If it is in the same batch as that transfer, it is resubmitted on its own once the transfer is decided, in
//! this attempt or an earlier one.
//!
//! **Limits.** Once [`table::IN_FLIGHT_PER_TARGET_MAX`] transfers wait for a step on one target shard, a batch that
//! starts another transfer to that shard gets `Busy` (see [`tracker`]). Posts, voids and transfers to other shards
//! are admitted regardless, and reservations that wait for their client do not count. The amount of a transfer is
//! limited too (`books/amount_limit.rs`).
//!
//! Chains that span shards are in `transaction.rs`. A cross-shard reservation cannot be ended with
//! receipts. The gateway turns `end_chains` for one into a post or void.
//!
//! Tested by `cross_shard_transfer/tests.rs` (three books with repeated, lost and reordered steps) and
//! `tests/cross_shard.rs` (three nodes whose leaders are killed). `testing/sim/tests/cross_shard_model.rs` checks a
//! model of the protocol exhaustively.

pub mod decisions;
mod milestone;
pub mod ranges;
pub mod requesters;
pub mod steps;
pub mod table;
pub mod tracker;

#[cfg(test)]
mod tests;
