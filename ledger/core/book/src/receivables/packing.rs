//! Packs the claims that have moved to another shard with their debtors, and their assignments.

use super::register::Receivables;
use crate::packed::SpillArea;
use crate::quantity::AccountId;
use std::sync::Arc;

impl Receivables {
    pub(crate) fn pack_moved_claims(
        &mut self,
        has_moved: &dyn Fn(AccountId) -> bool,
        spill: Option<&Arc<SpillArea>>,
    ) {
        let mut is_cold = vec![false; self.claims.len()];
        for (index, claim) in self.claims.resident_records() {
            is_cold[index] = has_moved(claim.debtor);
        }
        self.claims.pack_cold_records(&|index, _| is_cold[index], spill);
        self.assignments.pack_cold_records(
            &|_, assignment| usize::try_from(assignment.claim_index).is_ok_and(|claim| is_cold[claim]),
            spill,
        );
    }

    pub(crate) fn free_unpacked_records(&mut self) {
        self.claims.free_unpacked_records();
        self.assignments.free_unpacked_records();
    }

    /// Returns the bytes allocated for the records of claims and assignments.
    pub(crate) fn allocated_bytes(&self) -> usize {
        self.claims.allocated_bytes().saturating_add(self.assignments.allocated_bytes())
    }
}
