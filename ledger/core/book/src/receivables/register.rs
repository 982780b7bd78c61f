//! The register of claims, their parts, and the assignments of those parts.
//!
//! **Invariants.** The parts of a claim form a list whose amounts add up to the outstanding amount. No two
//! parts of a claim have the same holder, guarantors and state. Every index is derived from the tables, so a
//! checkpoint holds only the tables, and the indexes of old records (see `retirement`).

use super::back_links::ClaimPartBackLinks;
use super::discounts::EarnedDiscounts;
use super::tables::{
    Assignment, AssignmentTable, Claim, ClaimPart, ClaimPartTable, ClaimTable, FLAG_BOUGHT_BY_BANK,
    FLAG_CANCELS_DISCOUNT, FLAG_PAYMENT_IN_FLIGHT, FLAG_PAYMENT_REJECTED, INDEX_BY_ACCOUNT, INDEX_BY_ID,
    LiableAssignor, LiableAssignorTable, NO_PROCESSING_DAY,
};
use crate::behaviour::Behaviour;
use crate::codec::{FieldReader, FieldWriter};
use crate::cow::{CowMap, CowSet};
use crate::error::RestoreError;
use crate::index::{to_u32, to_usize};
use crate::pages::{AnyTieredTable, PageCopy};
use crate::quantity::AccountId;
use crate::retirement::first_hashed_page;
use crate::tables::{Table, TablePage};
use fen_terms::Day;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use zerocopy::IntoBytes;

/// The register of receivables. See the module documentation.
#[derive(Clone, Default)]
pub struct Receivables {
    pub(super) claims: ClaimTable,
    claim_parts: ClaimPartTable,
    pub(super) assignments: AssignmentTable,
    guarantors: LiableAssignorTable,
    /// The index, plus one, of the head of the free list of parts, which is linked through `next_part_link`.
    free_part_list_head: u32,
    pub(super) by_id: CowMap<u128, u32>,
    pub(super) assignments_by_id: CowMap<u128, u32>,
    /// The claims that each account owes or has held a part of.
    pub(super) by_account: CowSet<(AccountId, u32)>,
    /// The schedule of payments, as pairs of `next_processing_day` and claim index.
    day_end_schedule: CowSet<(i32, u32)>,
    assignments_in_flight: BTreeSet<u32>,
    guarantor_indices: CowMap<(AccountId, u32), u32>,
    /// The indices of each holder's parts of a claim, oldest first.
    parts_by_holder: CowMap<(u32, AccountId), Vec<u32>>,
    back_links: ClaimPartBackLinks,
    /// The discount income that the bank's accounts earn on the parts that they bought.
    pub(crate) discount_income: BTreeMap<AccountId, EarnedDiscounts>,
}

/// The four tables and the head of the free list, as stored in a checkpoint.
#[derive(Default)]
pub(crate) struct ReceivableTables {
    pub(crate) encoded_free_list_head: Vec<u8>,
    pub(crate) claims: ClaimTable,
    pub(crate) parts: ClaimPartTable,
    pub(crate) assignments: AssignmentTable,
    pub(crate) guarantors: LiableAssignorTable,
}

impl ReceivableTables {
    pub(crate) fn tiered_tables(&mut self) -> [(Table, &mut dyn AnyTieredTable); 2] {
        [(Table::Claims, &mut self.claims), (Table::Handovers, &mut self.assignments)]
    }
}

/// A filter that selects among a holder's parts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct ClaimPartFilter {
    pub(crate) holder: AccountId,
    /// Selects only the parts with this guarantor, or all parts if `None`.
    pub(crate) guarantor: Option<u32>,
    pub(crate) reserving_assignment_link: u32,
}

/// Converts the slots that a stored index returned.
fn slots_to_u32(slots: Vec<u64>) -> impl Iterator<Item = u32> {
    slots.into_iter().filter_map(|slot| u32::try_from(slot).ok())
}

impl Receivables {
    pub(crate) fn has_claims(&self) -> bool {
        !self.claims.is_empty()
    }

    pub(crate) fn find_claim_index(&self, id: u128) -> Option<u32> {
        self.by_id
            .get(&id)
            .copied()
            .or_else(|| slots_to_u32(self.claims.stored_id_indexes[INDEX_BY_ID].find_slots(id)).max())
    }

    /// Returns the debtor of a claim, even if another shard serves the debtor's account.
    pub fn debtor_of(&self, id: u128) -> Option<AccountId> {
        self.find_claim_index(id).map(|index| self.claim_at(index).debtor)
    }

    /// Returns the id of the claim at a position in order of confirmation, even if another shard serves it.
    pub fn claim_id_at(&self, position: usize) -> Option<u128> {
        (position < self.claims.len()).then(|| self.claims.read(position).id)
    }

    pub(crate) fn claim_at(&self, index: u32) -> Cow<'_, Claim> {
        self.claims.get(to_usize(index))
    }

    pub(crate) fn find_assignment(&self, id: u128) -> Option<(u32, Assignment)> {
        let recent = self.assignments_by_id.get(&id).copied();
        let index = recent
            .or_else(|| slots_to_u32(self.assignments.stored_id_indexes[INDEX_BY_ID].find_slots(id)).max())?;
        Some((index, *self.assignment_at(index)))
    }

    pub(crate) fn assignment_at(&self, index: u32) -> Cow<'_, Assignment> {
        self.assignments.get(to_usize(index))
    }

    /// Returns the guarantors of a part, in order of recourse.
    pub(crate) fn guarantors_of(&self, guarantor: u32) -> impl Iterator<Item = AccountId> + '_ {
        let of = |number: u32| number.checked_sub(1).map(|position| self.guarantors.get(to_usize(position)));
        core::iter::successors(of(guarantor), move |guarantor| of(guarantor.previous_assignor_link))
            .map(|guarantor| guarantor.account)
    }

    /// Returns the link to the guarantor that precedes the given one.
    pub(crate) fn previous_guarantor(&self, guarantor: u32) -> u32 {
        guarantor
            .checked_sub(1)
            .map_or(0, |position| self.guarantors.get(to_usize(position)).previous_assignor_link)
    }

    /// Returns the guarantors of a part that passes to `holder`, who cannot have recourse against themselves.
    pub(crate) fn skip_holder_as_guarantor(&self, holder: AccountId, mut guarantor: u32) -> u32 {
        while self.guarantors_of(guarantor).next() == Some(holder) {
            guarantor = self.previous_guarantor(guarantor);
        }
        guarantor
    }

    /// Returns the index, plus one, of the record for a guarantor and its predecessors. Creates the record if
    /// necessary.
    pub(crate) fn intern_guarantor(&mut self, account: AccountId, before: u32) -> u32 {
        if let Some(existing) = self.guarantor_indices.get(&(account, before)) {
            return *existing;
        }
        let number = to_u32(self.guarantors.push(LiableAssignor {
            account,
            previous_assignor_link: before,
            padding: [0; 3],
        }))
        .saturating_add(1);
        self.guarantor_indices.insert((account, before), number);
        number
    }

    /// Returns the parts of a claim, oldest first.
    pub(crate) fn parts_of(&self, index: u32) -> impl Iterator<Item = &ClaimPart> + '_ {
        let of = |number: u32| number.checked_sub(1).map(|position| self.claim_parts.get(to_usize(position)));
        core::iter::successors(of(self.claim_at(index).first_part_link), move |part| of(part.next_part_link))
    }

    /// Returns the assignments of a claim, oldest first.
    pub(crate) fn assignments_of(&self, index: u32) -> impl Iterator<Item = Assignment> + '_ {
        let of = |number: u32| number.checked_sub(1).map(|position| *self.assignment_at(position));
        core::iter::successors(of(self.claim_at(index).first_assignment_link), move |assignment| {
            of(assignment.next_assignment_link)
        })
    }

    /// Returns the claims that an account owes or has held a part of, in order of confirmation.
    pub(crate) fn claims_of(&self, account: AccountId) -> impl Iterator<Item = u32> + use<> {
        let recent = self.by_account.range((account, 0)..=(account, u32::MAX)).map(|(_, index)| *index);
        let all: BTreeSet<u32> =
            slots_to_u32(self.claims.stored_id_indexes[INDEX_BY_ACCOUNT].find_slots(account.get()))
                .chain(recent)
                .collect();
        all.into_iter()
    }

    pub(crate) fn insert_claim(&mut self, claim: Claim) -> u32 {
        let index = to_u32(self.claims.push(claim));
        self.index_claim(index);
        index
    }

    fn index_claim(&mut self, index: u32) {
        let Claim { id, debtor, next_processing_day, .. } = *self.claim_at(index);
        if to_usize(index) >= self.claims.indexed_slot_count {
            self.by_id.insert(id, index);
            self.by_account.insert((debtor, index));
        }
        if next_processing_day != NO_PROCESSING_DAY {
            self.day_end_schedule.insert((next_processing_day, index));
        }
    }

    /// Appends the assignment of a part to its claim's history and indexes it. The claim's parts are not changed.
    pub(crate) fn append_assignment_to_history(&mut self, assignment: Assignment) -> u32 {
        let index = to_u32(self.assignments.push(assignment));
        let link = index.saturating_add(1);
        let claim = *self.claim_at(assignment.claim_index);
        match claim.last_assignment_link.checked_sub(1) {
            Some(last) => self.assignments.get_mut(to_usize(last)).next_assignment_link = link,
            None => self.claims.get_mut(to_usize(assignment.claim_index)).first_assignment_link = link,
        }
        self.claims.get_mut(to_usize(assignment.claim_index)).last_assignment_link = link;
        self.index_assignment(index);
        index
    }

    fn index_assignment(&mut self, index: u32) {
        let assignment = *self.assignment_at(index);
        if assignment.has_state_flag(FLAG_PAYMENT_IN_FLIGHT) {
            self.assignments_in_flight.insert(index);
        }
        if to_usize(index) < self.assignments.indexed_slot_count {
            return;
        }
        // A claim's first assignment has the claim's id rather than an id of its own.
        if self.claim_at(assignment.claim_index).first_assignment_link == index.saturating_add(1) {
            self.by_account.insert((assignment.from, assignment.claim_index));
        } else {
            self.assignments_by_id.insert(assignment.id, index);
        }
        debug_assert!(
            self.by_account.contains(&(assignment.from, assignment.claim_index))
                || self.claims_of(assignment.from).any(|claim| claim == assignment.claim_index),
            "an assignor must have received a part earlier"
        );
        self.by_account.insert((assignment.to, assignment.claim_index));
    }

    /// Marks the payment for a part as delivered after it was considered rejected.
    pub(crate) fn clear_payment_rejected_flag(&mut self, index: u32) {
        self.assignments.get_mut(to_usize(index)).flags &= !FLAG_PAYMENT_REJECTED;
    }

    /// Marks a part as bought by the bank, so that the discount is income.
    pub(crate) fn mark_bought_by_bank(&mut self, index: u32) {
        self.assignments.get_mut(to_usize(index)).flags |= FLAG_BOUGHT_BY_BANK;
    }

    /// Marks an assignment as the reversal of a sale to the bank.
    pub(crate) fn mark_cancels_discount(&mut self, index: u32) {
        self.assignments.get_mut(to_usize(index)).flags |= FLAG_CANCELS_DISCOUNT;
    }

    /// Records that a cross-shard payment was delivered or rejected.
    pub(crate) fn set_payment_outcome_flags(&mut self, index: u32, is_paid: bool) {
        self.assignments_in_flight.remove(&index);
        let assignment = self.assignments.get_mut(to_usize(index));
        assignment.flags &= !FLAG_PAYMENT_IN_FLIGHT;
        if !is_paid {
            assignment.flags |= FLAG_PAYMENT_REJECTED;
        }
    }

    /// Returns the number of payments in flight.
    pub(crate) fn in_flight_count(&self) -> usize {
        self.assignments_in_flight.len()
    }

    /// Returns the assignments whose payment is in flight, oldest first.
    pub(crate) fn in_flight_assignments(&self) -> impl Iterator<Item = Assignment> + '_ {
        self.assignments_in_flight.iter().map(|index| *self.assignment_at(*index))
    }

    /// Returns the amount of a claim that an account holds, excluding reserved parts.
    pub(crate) fn amount_held_by(&self, index: u32, holder: AccountId) -> u128 {
        let holder_parts =
            self.part_indices(index, holder).iter().map(|position| self.claim_parts.get(to_usize(*position)));
        holder_parts
            .filter(|part| part.reserving_assignment_link == 0)
            .fold(0, |sum, part| sum.saturating_add(part.amount))
    }

    /// Returns the indices of an account's parts of a claim, oldest first.
    fn part_indices(&self, index: u32, holder: AccountId) -> &[u32] {
        self.parts_by_holder.get(&(index, holder)).map_or(&[], Vec::as_slice)
    }

    /// Removes an amount from the matching parts, oldest first. Returns the amount taken for each guarantor.
    pub(crate) fn remove_from_oldest_parts(
        &mut self,
        index: u32,
        filter: ClaimPartFilter,
        amount: u128,
    ) -> Vec<(u32, u128)> {
        let (mut remaining, mut taken) = (amount, Vec::new());
        for position in self.part_indices(index, filter.holder).to_vec() {
            let part = *self.claim_parts.get(to_usize(position));
            let is_match = part.reserving_assignment_link == filter.reserving_assignment_link
                && filter.guarantor.is_none_or(|guarantor| part.guarantor_link == guarantor);
            let portion = if is_match { part.amount.min(remaining) } else { 0 };
            if portion == 0 {
                continue;
            }
            remaining = remaining.saturating_sub(portion);
            taken.push((part.guarantor_link, portion));
            if portion == part.amount {
                self.unlink_part(index, position);
            } else {
                self.claim_parts.get_mut(to_usize(position)).amount = part.amount.saturating_sub(portion);
            }
        }
        assert!(remaining == 0, "planning verified that the holder has this amount");
        taken
    }

    /// Removes a part from its claim's list.
    fn unlink_part(&mut self, index: u32, position: u32) {
        let ClaimPart { next_part_link, holder, .. } = *self.claim_parts.get(to_usize(position));
        let before = self.back_links.remove(index, position, next_part_link);
        match before.checked_sub(1) {
            Some(before) => self.claim_parts.get_mut(to_usize(before)).next_part_link = next_part_link,
            None => self.claims.get_mut(to_usize(index)).first_part_link = next_part_link,
        }
        if let Some(positions) = self.parts_by_holder.get_mut(&(index, holder)) {
            positions.retain(|other| *other != position);
            if positions.is_empty() {
                self.parts_by_holder.remove(&(index, holder));
            }
        }
        *self.claim_parts.get_mut(to_usize(position)) =
            ClaimPart { next_part_link: self.free_part_list_head, ..ClaimPart::default() };
        self.free_part_list_head = position.saturating_add(1);
        let claim = self.claims.get_mut(to_usize(index));
        claim.part_count = claim.part_count.saturating_sub(1);
    }

    /// Adds a part of a claim to a holder. `reserving_assignment_link` identifies the assignment for which the part is
    /// reserved.
    pub(crate) fn add_claim_share(
        &mut self,
        index: u32,
        holder: AccountId,
        guarantor_link: u32,
        reserving_assignment_link: u32,
        amount: u128,
    ) {
        let is_same = |part: &ClaimPart| {
            (part.guarantor_link, part.reserving_assignment_link)
                == (guarantor_link, reserving_assignment_link)
        };
        let existing = self
            .part_indices(index, holder)
            .iter()
            .find(|position| is_same(self.claim_parts.get(to_usize(**position))));
        if let Some(position) = existing.copied() {
            let part = self.claim_parts.get_mut(to_usize(position));
            part.amount = part.amount.saturating_add(amount);
            return;
        }
        let part = ClaimPart {
            holder,
            amount,
            guarantor_link,
            next_part_link: 0,
            reserving_assignment_link,
            padding: 0,
        };
        let position = if let Some(free) = self.free_part_list_head.checked_sub(1) {
            let position = self.claim_parts.get_mut(to_usize(free));
            self.free_part_list_head = position.next_part_link;
            *position = part;
            free
        } else {
            to_u32(self.claim_parts.push(part))
        };
        match self.back_links.last_part_link(index).checked_sub(1) {
            Some(last) => {
                self.claim_parts.get_mut(to_usize(last)).next_part_link = position.saturating_add(1);
            }
            None => self.claims.get_mut(to_usize(index)).first_part_link = position.saturating_add(1),
        }
        self.index_part(index, position);
        let claim = self.claims.get_mut(to_usize(index));
        claim.part_count = claim.part_count.saturating_add(1);
    }

    /// Adds the last part of a claim's list to the indexes.
    fn index_part(&mut self, index: u32, position: u32) {
        let holder = self.claim_parts.get(to_usize(position)).holder;
        self.back_links.push(index, position);
        self.parts_by_holder.entry((index, holder)).or_default().push(position);
    }

    /// Reduces a claim's outstanding amount by a payment from the debtor. The claim's parts are not changed.
    pub(crate) fn reduce_outstanding_amount(&mut self, index: u32, amount: u128) {
        let claim = self.claims.get_mut(to_usize(index));
        claim.outstanding = claim.outstanding.saturating_sub(amount);
    }

    /// Returns the first day at the start of which a claim is due for payment.
    pub(crate) fn earliest_claim_payment_date(&self) -> Option<Day> {
        self.day_end_schedule.first().map(|(on, _)| day_from_number(*on))
    }

    /// Returns the first claim that is due for payment by the given day.
    pub(crate) fn next_due_claim(&self, by: Day) -> Option<u32> {
        self.day_end_schedule.first().filter(|(on, _)| *on <= by.number()).map(|(_, index)| *index)
    }

    /// Returns the claims that day-end processes up to the start of this day, in that order.
    pub(crate) fn claims_due_by(&self, day: i32) -> impl Iterator<Item = u32> {
        self.day_end_schedule.range(..=(day, u32::MAX)).map(|(_, index)| *index)
    }

    pub(crate) fn schedule_processing_day(&mut self, index: u32, on: Option<Day>) {
        let before = self.claim_at(index).next_processing_day;
        self.day_end_schedule.remove(&(before, index));
        let on = on.map_or(NO_PROCESSING_DAY, Day::number);
        self.claims.get_mut(to_usize(index)).next_processing_day = on;
        if on != NO_PROCESSING_DAY {
            self.day_end_schedule.insert((on, index));
        }
    }

    /// Returns an error message for each claim whose parts do not add up.
    pub fn violated_invariants(&self) -> Vec<String> {
        let mut errors = Vec::new();
        for index in 0..to_u32(self.claims.len()) {
            let claim = self.claim_at(index);
            let (count, sum) = self.parts_of(index).fold((0_u32, 0_u128), |(count, sum), part| {
                (count.saturating_add(1), sum.saturating_add(part.amount))
            });
            if sum != claim.outstanding || count != claim.part_count {
                errors.push(format!(
                    "receivable {}: its {count} parts add up to {sum}, but {} is outstanding",
                    claim.id, claim.outstanding
                ));
            }
        }
        errors
    }

    pub(crate) fn freeze(&mut self) {
        self.claims.freeze();
        self.claim_parts.freeze();
        self.assignments.freeze();
        self.guarantors.freeze();
    }

    pub(crate) fn take_frozen_pages(&mut self, pages_max: usize, pages: &mut Vec<TablePage>) {
        let to_page = |table| move |copy: PageCopy| TablePage { table, page: copy.page, bytes: copy.bytes };
        let remaining = |pages: &Vec<TablePage>| pages_max.saturating_sub(pages.len());
        self.claims.take_frozen_pages(Table::Claims, pages_max, pages);
        pages.extend(
            self.claim_parts.take_frozen(remaining(pages)).into_iter().map(to_page(Table::ClaimParts)),
        );
        self.assignments.take_frozen_pages(Table::Handovers, pages_max, pages);
        pages.extend(self.guarantors.take_frozen(remaining(pages)).into_iter().map(to_page(Table::Backers)));
    }

    pub(crate) fn has_frozen_pages(&self) -> bool {
        self.claims.has_frozen_pages()
            || self.claim_parts.has_frozen()
            || self.assignments.has_frozen_pages()
            || self.guarantors.has_frozen()
    }

    /// Serializes the table lengths. Empty for a book without receivables.
    pub(crate) fn encode_checkpoint_metadata(&self) -> Vec<u8> {
        let mut writer = FieldWriter::default();
        if !self.claims.is_empty() {
            let lengths =
                [self.claims.len(), self.claim_parts.len(), self.assignments.len(), self.guarantors.len()]
                    .map(to_u32);
            lengths.into_iter().chain([self.free_part_list_head]).for_each(|number| writer.u32(number));
            if !self.discount_income.is_empty() {
                writer.put(&self.discount_income);
            }
        }
        writer.bytes
    }

    /// Restores the receivables from a checkpoint.
    ///
    /// # Errors
    /// Returns an error message if the bytes and the tables are inconsistent.
    pub(crate) fn restore(tables: ReceivableTables) -> Result<Self, RestoreError> {
        Self::from_checkpoint_tables(tables).ok_or(RestoreError::CorruptReceivables)
    }

    fn from_checkpoint_tables(tables: ReceivableTables) -> Option<Self> {
        let ReceivableTables { encoded_free_list_head, claims, parts, assignments, guarantors } = tables;
        let mut receivables = Self { claims, claim_parts: parts, assignments, guarantors, ..Self::default() };
        let mut reader = FieldReader::new(&encoded_free_list_head);
        let mut lengths = [0_u32; 5];
        if !reader.is_at_end() {
            for length in &mut lengths {
                *length = reader.u32()?;
            }
            if !reader.has_only_zeros() {
                receivables.discount_income = reader.get()?;
            }
        }
        let [claims, parts, assignments, guarantors, free] = lengths;
        receivables.free_part_list_head = free;
        let is_valid = receivables.claims.restore_len(to_usize(claims))
            && receivables.claim_parts.restore_len(to_usize(parts))
            && receivables.assignments.restore_len(to_usize(assignments))
            && receivables.guarantors.restore_len(to_usize(guarantors));
        if !is_valid || !reader.has_only_zeros() || !receivables.has_valid_links(lengths) {
            return None;
        }
        let claims: Vec<u32> =
            receivables.claims.resident_records().map(|(index, _)| to_u32(index)).collect();
        let assignments: Vec<u32> =
            receivables.assignments.resident_records().map(|(index, _)| to_u32(index)).collect();
        for index in &claims {
            receivables.index_claim(*index);
        }
        for index in assignments {
            receivables.index_assignment(index);
        }
        for index in claims {
            let mut next = receivables.claim_at(index).first_part_link;
            while let Some(position) = next.checked_sub(1) {
                next = receivables.claim_parts.get(to_usize(position)).next_part_link;
                receivables.index_part(index, position);
            }
        }
        for position in 0..guarantors {
            let guarantor = *receivables.guarantors.get(to_usize(position));
            receivables
                .guarantor_indices
                .insert((guarantor.account, guarantor.previous_assignor_link), position.saturating_add(1));
        }
        Some(receivables)
    }

    /// Returns whether every link points to an existing record and no list has a cycle.
    fn has_valid_links(&self, [claims, parts, assignments, guarantors, free]: [u32; 5]) -> bool {
        let claims_valid = self.claims.resident_records().all(|(_, claim)| {
            claim.first_part_link <= parts
                && claim.first_assignment_link <= assignments
                && claim.last_assignment_link <= assignments
        });
        let assignments_valid = self.assignments.resident_records().all(|(index, assignment)| {
            let index = to_u32(index);
            assignment.claim_index < claims
                && assignment.next_assignment_link <= assignments
                && (assignment.next_assignment_link == 0
                    || assignment.next_assignment_link > index.saturating_add(1))
        });
        let guarantors_valid =
            (0..guarantors).all(|index| self.guarantors.get(to_usize(index)).previous_assignor_link <= index);
        let parts_valid = self.claim_parts.iter().all(|part| {
            part.next_part_link <= parts
                && part.guarantor_link <= guarantors
                && part.reserving_assignment_link <= assignments
        });
        claims_valid
            && assignments_valid
            && guarantors_valid
            && parts_valid
            && free <= parts
            && self.part_lists_have_no_cycles(parts)
    }

    /// Returns whether the claims' lists together contain no more parts than exist.
    fn part_lists_have_no_cycles(&self, parts: u32) -> bool {
        let mut remaining = to_usize(parts);
        self.claims.resident_records().map(|(index, _)| to_u32(index)).all(|index| {
            let count = self.parts_of(index).take(remaining.saturating_add(1)).count();
            let is_valid = count <= remaining && count == to_usize(self.claim_at(index).part_count);
            remaining = remaining.saturating_sub(count);
            is_valid
        })
    }

    /// Passes the complete receivables state to a callback as bytes. Equal books produce equal bytes.
    pub fn visit_state_bytes(&self, sink: &mut dyn FnMut(&[u8])) {
        self.write_digest_input(Behaviour::V1, sink);
    }

    /// Like [`Receivables::visit_state_bytes`], in the form of a behaviour version. From version 6 on, retired pages are not read.
    pub fn write_digest_input(&self, behaviour: Behaviour, sink: &mut dyn FnMut(&[u8])) {
        if self.claims.is_empty() {
            return;
        }
        sink(&self.encode_checkpoint_metadata());
        self.claims.visit_content_bytes(first_hashed_page(behaviour), sink);
        self.claim_parts.iter().for_each(|record| sink(record.as_bytes()));
        self.assignments.visit_content_bytes(first_hashed_page(behaviour), sink);
        self.guarantors.iter().for_each(|record| sink(record.as_bytes()));
    }
}

/// Converts a day number stored in a record to a day.
pub(crate) fn day_from_number(number: i32) -> Day {
    Day::from_number(number).unwrap_or(Day::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Assigns parts at random and checks each holder's indexed total against a scan of all parts.
    #[test]
    fn holder_index_matches_a_full_scan() {
        let holders = [1, 2, 3, 4, 5].map(AccountId::new);
        let mut receivables = Receivables::default();
        for id in 1..=3 {
            let index = receivables.insert_claim(Claim {
                id,
                amount: 1_000,
                outstanding: 1_000,
                next_processing_day: NO_PROCESSING_DAY,
                ..Claim::default()
            });
            receivables.add_claim_share(index, holders[0], 0, 0, 1_000);
        }
        let mut state = 7_u32;
        let mut random = |end: u32| {
            state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            (state >> 16) % end
        };
        for _ in 0..20_000 {
            let (index, from, to) = (random(3), holders[to_usize(random(5))], holders[to_usize(random(5))]);
            let held = receivables.amount_held_by(index, from);
            let amount = u128::from(random(400)).min(held);
            let guarantor = if random(2) == 0 { receivables.intern_guarantor(from, 0) } else { 0 };
            for (_, portion) in receivables.remove_from_oldest_parts(
                index,
                ClaimPartFilter { holder: from, guarantor: None, reserving_assignment_link: 0 },
                amount,
            ) {
                receivables.add_claim_share(index, to, guarantor, 0, portion);
            }
            for holder in holders {
                let holder_parts = receivables.parts_of(index).filter(|part| part.holder == holder);
                assert_eq!(
                    receivables.amount_held_by(index, holder),
                    holder_parts.map(|part| part.amount).sum::<u128>()
                );
            }
        }
        assert_eq!(receivables.violated_invariants(), Vec::<String>::new());
    }
}
