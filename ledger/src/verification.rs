//! The methods of [`Ledger`] that verify its content: the audit, digests and the hash tree for proofs.

use crate::past::HistorySource as _;
use crate::shard::Shard;
use crate::{Audit, Backend, Ledger, LedgerResult, SealedAudit, audit, digest, lock_and_expire, proof};

impl Ledger {
    /// Recomputes all totals from the journal and checks every invariant. Commands continue concurrently.
    /// They are blocked while the book is compared with the totals, a few hundred nanoseconds per account,
    /// and then during each batch of loans.
    ///
    /// # Errors
    /// Returns [`crate::LedgerError::Stopped`] if the ledger has stopped. Inconsistencies are reported in
    /// [`Audit::faults`].
    pub fn audit(&self) -> LedgerResult<Audit> {
        match &*self.backend {
            Backend::Memory(memory) => {
                let guard = lock_and_expire(memory)?;
                audit::audit_book(&guard.book)
                    .check_loans(|first| Ok(audit::audit_loan_batch(&guard.book, first)))
            }
            Backend::Durable(durable) => {
                let mut sealed = durable.read(SealedAudit::new)?;
                loop {
                    let known = sealed.known_accounts();
                    let position = durable.read(move |shard| shard.audit_position(known))?;
                    if !sealed.sum_and_verify_until(&position) {
                        break;
                    }
                }
                let audit = durable.read(move |shard| sealed.finish(shard))?;
                audit.check_loans(|first| durable.read(move |shard| shard.audit_loan_states(first)))
            }
        }
    }

    /// Returns the loans whose amounts are wrong although they match their events, for example because an
    /// earlier release applied a rule that has since been corrected. Commands continue between batches.
    ///
    /// # Errors
    /// Returns [`crate::LedgerError::Stopped`] if the ledger has stopped.
    pub fn loan_findings(&self) -> LedgerResult<Vec<fen_book::loan::findings::LoanFinding>> {
        let mut findings = Vec::new();
        for first in (0..u32::MAX).step_by(audit::AUDIT_BATCH_LOANS as usize) {
            let review = move |book: &fen_book::Book| {
                let is_left = usize::try_from(first).is_ok_and(|first| first < book.loans().len());
                is_left.then(|| {
                    book.loans().find_loans_needing_review(book.accounts(), first, audit::AUDIT_BATCH_LOANS)
                })
            };
            let Some(batch) = self.look(review)? else { break };
            findings.extend(batch);
        }
        Ok(findings)
    }

    /// Returns a SHA-256 digest of every balance, loan and agreement. Two ledgers with the same content have
    /// the same digest.
    ///
    /// # Errors
    /// Returns [`crate::LedgerError::Stopped`] if the ledger has stopped.
    pub fn digest(&self) -> LedgerResult<[u8; 32]> {
        match &*self.backend {
            Backend::Memory(memory) => Ok(digest::compute_book_digest(&lock_and_expire(memory)?.book, &[])),
            Backend::Durable(durable) => durable.read(Shard::digest),
        }
    }

    /// Returns the hash tree over all records as of now. See [`proof::record_tree`].
    ///
    /// # Errors
    /// Same as the linked function.
    pub fn record_tree(&self) -> LedgerResult<proof::RecordTree<'_>> {
        proof::record_tree(self)
    }

    /// Returns the head of the history as of now, as stated in a digest. See [`proof::history_head`].
    ///
    /// # Errors
    /// Same as the linked function.
    pub fn history_head(&self, content: proof::HistoryHeadContent) -> LedgerResult<proof::HistoryHead> {
        let identity = match &*self.backend {
            Backend::Memory(_) => 0,
            Backend::Durable(durable) => durable.identity(),
        };
        proof::history_head(self, identity, content)
    }
}
