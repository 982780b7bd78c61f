//! Collects what a restart derives from the loan records, while each page is in the CPU cache. The agreements and
//! the size of the other tables are known only later, so the records are validated at the end, from this summary.

use super::borrowers::{BorrowerKey, OpenLoansByBorrower};
use super::record::{EventSlot, LoanRecord};
use super::{InternedLoanAgreements, LoanSlot};
use crate::ProductNumber;
use crate::home::customer_id_of;
use crate::index::to_usize;
use crate::quantity::AccountId;
use crate::restored_index::RestoreIndexBuilder;
use crate::slots::{DuplicateHashPolicy, hash_of};
use std::collections::BTreeMap;

/// The loans of one agreement.
#[derive(Clone, Copy, Default)]
struct AgreementLoanSummary {
    open_loan_count: u32,
    has_compact_loan: bool,
}

/// A summary of the loan records restored so far.
#[derive(Default)]
pub(super) struct RestoredLoansSummary {
    /// The hash of each account's customer, by slot.
    customer_hashes: Vec<u32>,
    /// Builds the index of loans with outstanding principal, by customer, during a restore.
    pub(super) borrower_index_builder: RestoreIndexBuilder,
    expanded_loan_slots: Vec<LoanSlot>,
    /// A summary of each agreement's loans, indexed by agreement number.
    agreement_summaries: Vec<AgreementLoanSummary>,
    has_invalid_agreement: bool,
    has_invalid_account: bool,
    highest_event_slot: Option<EventSlot>,
}

/// The state derived from all loans of a register.
pub(super) struct DerivedLoanState {
    /// The number of open loans of each product. Subtracting those in `repeat_borrower_loans` gives its borrower count.
    pub(super) open_loan_count_by_product: BTreeMap<ProductNumber, u32>,
    /// Open loans whose borrower has an earlier open loan of the same product.
    pub(super) repeat_borrower_loans: Vec<LoanSlot>,
    /// The loans without a compact state.
    pub(super) expanded_loan_slots: Vec<LoanSlot>,
}

impl RestoredLoansSummary {
    /// Creates a summary of `count` loans.
    pub(super) fn for_loan_count(count: u64) -> Self {
        Self {
            borrower_index_builder: RestoreIndexBuilder::for_record_count(
                count,
                DuplicateHashPolicy::ReturnToCaller,
            ),
            ..Self::default()
        }
    }

    /// Stores the customer hash of each of the next restored accounts. All accounts must be added before the first loan.
    pub(super) fn record_account_customers(&mut self, ids: impl Iterator<Item = AccountId>) {
        self.customer_hashes.extend(ids.map(|id| hash_of(customer_id_of(id))));
    }

    /// Adds the next loan that is in memory. The checkpoint has at most `agreements_max` agreements.
    #[inline]
    pub(super) fn add(&mut self, slot: LoanSlot, record: &LoanRecord, agreements_max: u64) {
        let LoanRecord { account, agreement_number, .. } = *record;
        let customer_hash = self.customer_hashes.get(to_usize(account.get())).copied();
        let is_open = record.principal_towards_limits().is_positive();
        self.has_invalid_account |= customer_hash.is_none();
        self.borrower_index_builder.add_record(customer_hash.filter(|_| is_open), slot);
        self.highest_event_slot = self.highest_event_slot.max(record.last_event_slot());
        if u64::from(agreement_number) >= agreements_max {
            self.has_invalid_agreement = true;
            return;
        }
        if self.agreement_summaries.len() <= to_usize(agreement_number) {
            self.agreement_summaries
                .resize(to_usize(agreement_number).saturating_add(1), AgreementLoanSummary::default());
        }
        let usage = &mut self.agreement_summaries[to_usize(agreement_number)];
        usage.open_loan_count = usage.open_loan_count.saturating_add(u32::from(is_open));
        if record.is_compact() {
            usage.has_compact_loan = true;
        } else {
            self.expanded_loan_slots.push(slot);
        }
    }

    /// Returns `None` if a record refers to something that does not exist, or has a state that its contract does not
    /// allow. `borrower_of` is called only for valid records.
    pub(super) fn derive_state(
        self,
        agreements: &InternedLoanAgreements,
        event_count: EventSlot,
        borrower_of: impl Fn(LoanSlot) -> BorrowerKey,
    ) -> Option<(OpenLoansByBorrower, DerivedLoanState)> {
        let is_valid = !self.has_invalid_agreement
            && self.agreement_summaries.len() <= agreements.len()
            && !self.has_invalid_account
            && self.highest_event_slot.is_none_or(|event| event < event_count);
        if !is_valid {
            return None;
        }
        let mut open_loan_count_by_product = BTreeMap::new();
        for (number, usage) in (0..).zip(&self.agreement_summaries) {
            let agreement = agreements.get(number);
            if usage.has_compact_loan && agreement.compact_terms.is_none() {
                return None;
            }
            if usage.open_loan_count > 0 {
                let count: &mut u32 = open_loan_count_by_product.entry(agreement.product_id).or_default();
                *count = count.checked_add(usage.open_loan_count)?;
            }
        }
        let (borrowers, repeat_borrower_loans) =
            OpenLoansByBorrower::restore(self.borrower_index_builder.finish(), borrower_of);
        Some((
            borrowers,
            DerivedLoanState {
                open_loan_count_by_product,
                repeat_borrower_loans,
                expanded_loan_slots: self.expanded_loan_slots,
            },
        ))
    }
}
