//! Transfers from a customer of one shard to a customer of another.
//!
//! ```text
//! source shard   out      reserve: payer -> clearing. It is *out* from here on, as state of the shard: nothing is in its history
//! target shard   in       clearing -> payee; done, or refused for good. This is the decision
//! source shard   decide   post it: payer -> clearing; or let go of it, and keep the target's reason
//! ```
//! So a payment has one record on each side, under its own id, and each tells payer and payee ([`fen_book::clearing`]). Who asked for it is
//! kept until it has its record ([`askers`]).
//!
//! A transfer that only reserves (`pending`) has records of its own on both sides: `out` and `in` reserve, and it stays *reserved* after
//! `decide`. Its end is decided on the source, by the client's post or void or by the timeout; then
//! ```text
//! target shard   end      post or void the leg
//! source shard   ended    forget it
//! ```
//! Before the fifth behaviour every transfer was carried so: a reservation under its own id, a leg under an id that follows from it, and the
//! post of the reservation. What was under way then comes to its end in that way.
//!
//! **Invariants.** Every step is a command in the log of its shard, with the transfer's id or one that follows from it, so a step taken
//! twice is taken once. What is open is state of the source shard
//! ([`table`]), in its log, its checkpoint and its snapshot: the leader takes the next step from there (`node/crossing_driver.rs`);
//! nobody else remembers anything. The target's word is final: a refused payment's id is burned there, so a late second
//! question hears the same; and then on the source, so that nobody asks anew under it. Money is in clearing or in an account, never in neither and never in both.
//!
//! **What a client hears.** The statuses of a transfer within one shard. The source's refusals come first, then the
//! target's; so where both would refuse, the answer can differ from that of one book (a payer without cover hears
//! `exceeds_credits` although the payee does not exist). Where payer's, payee's and transfer's ledger are not one,
//! it is always `accounts_must_have_the_same_ledger`. A retry hears `exists`; after a refusal that a book burns,
//! `id_already_failed`; after any other refusal, the same one again. `balancing_debit` takes what the payer has;
//! `balancing_credit` reserves all that is asked (it must be there) and moves what the payee's side allows.
//! Linked events over several shards and imported ones that cross are refused with statuses of their own, and nothing
//! of them is done. A post or void of a transfer that is still on its way waits for it; one that comes in the same batch
//! as what it ends is asked once more by itself when that is decided, at this or an earlier asking.
//!
//! Limits: [`table::OPEN_MAX`] open crossings a shard; past that, `Busy`. Deliberately absent: chains over several
//! shards, and the end of a reservation between shards by `end_chains` or with receipts.
//!
//! Tested by `crossing/tests.rs` (two books, steps repeated, lost and reordered) and `tests/crossing.rs` (three nodes
//! whose leaders are killed).

pub mod requesters;
pub mod steps;
pub mod outcome_board;
pub(crate) mod submit;
pub mod table;

#[cfg(test)]
mod tests;
