//! Retires settled claims with their assignments. See [`retirement`](crate::retirement).
//!
//! **Invariants.** The stored indexes have the ids and accounts of all claims and assignments below their table's
//! `indexed` slot, and the indexes in memory have the rest. A retired claim has no parts and no scheduled payment
//! date, and a retired assignment is not in flight.

#![allow(clippy::arithmetic_side_effects, reason = "slots and page numbers are bounded by a table's length")]

use super::register::Receivables;
use super::tables::{
    Assignment, Claim, FLAG_PAYMENT_IN_FLIGHT, INDEX_BY_ACCOUNT, INDEX_BY_ID, NO_PROCESSING_DAY,
};
use crate::index::{to_u32, to_usize};
use crate::pages::{AnyTieredTable, per_page};
use crate::quantity::AccountId;
use crate::tables::Table;
use fen_terms::Day;

/// The number of pages whose ids are stored in one step.
const PAGES_INDEXED_PER_STEP: usize = 16;

impl Receivables {
    pub(crate) fn tiered_tables(&mut self) -> [(Table, &mut dyn AnyTieredTable); 2] {
        [(Table::Claims, &mut self.claims), (Table::Handovers, &mut self.assignments)]
    }

    /// Moves the ids and accounts of a batch of old assignments, and of the claims that they confirmed, from memory
    /// to the stored indexes. Returns `false` if no full page of assignments is old enough.
    pub(crate) fn move_old_ids_to_stored_index(&mut self, horizon: Day) -> bool {
        let (table, first) = (&self.assignments, self.assignments.indexed_slot_count);
        let is_old = |end: &usize| *end <= table.len() && table.read(end - 1).assigned_on <= horizon.number();
        let ends = (1..=PAGES_INDEXED_PER_STEP).map(|pages| first + pages * per_page::<Assignment>());
        let Some(end) = ends.take_while(is_old).last() else { return false };
        let (mut assignment_ids, mut claim_ids, mut accounts) = (Vec::new(), Vec::new(), Vec::new());
        let mut confirmed = self.claims.indexed_slot_count;
        for position in first..end {
            let (assignment, index) = (self.assignments.read(position), to_u32(position));
            if self.assignments_by_id.get(&assignment.id) == Some(&index) {
                self.assignments_by_id.remove(&assignment.id);
                assignment_ids.push((assignment.id, u64::from(index)));
            }
            accounts
                .extend([(assignment.from, assignment.claim_index), (assignment.to, assignment.claim_index)]);
            confirmed = confirmed.max(to_usize(assignment.claim_index) + 1);
        }
        for position in self.claims.indexed_slot_count..confirmed {
            let (claim, index) = (self.claims.read(position), to_u32(position));
            self.by_id.remove(&claim.id);
            claim_ids.push((claim.id, u64::from(index)));
            accounts.push((claim.debtor, index));
        }
        accounts.retain(|entry| self.by_account.remove(entry));
        let entry = |(account, claim): (AccountId, u32)| (account.get(), u64::from(claim));
        self.claims.stored_id_indexes[INDEX_BY_ACCOUNT].insert(accounts.into_iter().map(entry).collect());
        self.claims.stored_id_indexes[INDEX_BY_ID].insert(claim_ids);
        self.assignments.stored_id_indexes[INDEX_BY_ID].insert(assignment_ids);
        (self.claims.indexed_slot_count, self.assignments.indexed_slot_count) = (confirmed, end);
        true
    }

    /// Retires the claims in the next resident page that are settled and have no recent assignment. Returns the
    /// page after it.
    pub(crate) fn retire_claims(&mut self, from: usize) -> Option<usize> {
        let page = self.claims.next_resident_page(from, self.claims.indexed_slot_count)?;
        let can_retire = |_: usize, claim: &Claim| {
            (claim.outstanding, claim.first_part_link, claim.next_processing_day) == (0, 0, NO_PROCESSING_DAY)
                && to_usize(claim.last_assignment_link) <= self.assignments.indexed_slot_count
        };
        let slots = self.claims.select_cold_slots(page, &can_retire);
        self.claims.evict(&slots);
        Some(page + 1)
    }

    /// Evicts the assignments of retired claims in the next resident page. Returns the page after it.
    pub(crate) fn retire_assignments(&mut self, from: usize) -> Option<usize> {
        let page = self.assignments.next_resident_page(from, self.assignments.indexed_slot_count)?;
        let can_retire = |_: usize, assignment: &Assignment| {
            !assignment.has_state_flag(FLAG_PAYMENT_IN_FLIGHT)
                && !self.claims.is_resident(to_usize(assignment.claim_index))
        };
        let slots = self.assignments.select_cold_slots(page, &can_retire);
        self.assignments.evict(&slots);
        Some(page + 1)
    }
}
