//! The parts of a book's state that its owner reads, and the activation of behaviour versions.

use crate::Book;
use crate::account::Balances;
use crate::accounts::Accounts;
use crate::behaviour::Behaviour;
use crate::decision::register::Decisions;
use crate::journal::tail::Tail;
use crate::loan::loans::Loans;
use crate::payment::pendings::Pendings;
use crate::payment_files::Batches;
use crate::quantity::{AccountSlot, Timestamp};
use crate::restriction::register::AccountRestrictionRegister;

impl Book {
    /// Returns the active behaviour version.
    pub fn behaviour(&self) -> Behaviour {
        self.loans.behaviour
    }

    /// Activates a behaviour version. The version never decreases. For callers that store the version in
    /// their own log.
    pub fn set_behaviour_version(&mut self, version: Behaviour) {
        self.start_recording_callers(version);
        let previous = self.loans.behaviour;
        self.loans.behaviour = previous.max(version);
        let activates = |rule: fn(Behaviour) -> bool| !rule(previous) && rule(version);
        if activates(Behaviour::separates_funder_interest) {
            self.loans.schedule_funder_reallocation(&self.accounts);
        }
        if activates(Behaviour::charges_early_withdrawal_penalty_once) && self.deposits.has_deposits() {
            self.deposits.sparse_details.penalties_counted_from = self.loans.business_date;
        }
        if activates(Behaviour::counts_free_payments_by_month) && self.deposits.has_deposits() {
            self.deposits.migrate_pooled_payment_counts();
        }
        if activates(Behaviour::runs_bank_deposits_on_one_shard) {
            self.remove_unserved_deposits_from_accruals();
        }
        if activates(Behaviour::discards_sweeps_of_other_shards) {
            self.discard_sweeps_of_other_shards(|book, source| !book.serves_deposit_of(source));
        }
        if activates(Behaviour::repays_only_from_real_sales) && self.microfinance.has_takings_loans() {
            self.microfinance.cash_was_sale_until = self.clock;
        }
        if activates(Behaviour::bars_borrowers_after_write_off) {
            self.bar_borrowers_of_earlier_write_offs();
        }
        if activates(Behaviour::counts_queued_remainders) {
            self.discard_copied_bank_account_remainders();
        }
    }

    /// Returns the timestamp of the last applied event.
    pub fn clock(&self) -> Timestamp {
        self.clock
    }

    /// Returns when the next pending transfer expires. A [`Command::Pulse`](crate::Command::Pulse) at or
    /// after that time releases the funds.
    pub fn next_expiry(&self) -> Option<Timestamp> {
        self.pendings.next_expiry()
    }

    /// Returns all accounts.
    pub fn accounts(&self) -> &Accounts {
        &self.accounts
    }

    /// Returns the products, loans and business date.
    pub fn loans(&self) -> &Loans {
        &self.loans
    }

    /// Returns the spending restrictions and holds on accounts.
    pub fn account_restrictions(&self) -> &AccountRestrictionRegister {
        &self.account_restrictions
    }

    /// Returns the credit decisions and withdrawn consents.
    pub fn decisions(&self) -> &Decisions {
        &self.credit_decisions
    }

    /// Returns the payment files.
    pub fn payment_files(&self) -> &Batches {
        &self.payment_files
    }

    /// Returns all open pending transfers.
    pub fn pendings(&self) -> &Pendings {
        &self.pendings
    }

    /// Returns the in-memory tail of the journal.
    pub fn journal_tail(&self) -> &Tail {
        &self.journal_tail
    }

    /// Maps the 18 MiB that a busy ledger uses for its newest journal records, so that its first 131,072 records cause no
    /// page faults there. No result changes.
    pub fn prefault_journal_memory(&mut self) {
        self.journal_tail.prefault();
    }

    /// Evicts the full chunk `number`, which storage has sealed and indexed. No result changes.
    pub fn evict_sealed_chunk(&mut self, number: u32) {
        self.journal_tail.evict_chunk(number);
    }

    /// Frees the temporary copies that access to the records of another shard's customers has created. Each
    /// command does this. Call it after a read, because the next command may be a long time away.
    pub fn free_temporary_record_copies(&mut self) {
        if self.accounts.hash_slots_at_last_packing.is_none() {
            return;
        }
        self.accounts.table.free_unpacked_records();
        self.loans.register.free_unpacked_records();
        self.deposits.records.free_unpacked_records();
        self.credit_decisions.records.free_unpacked_records();
        self.receivables.free_unpacked_records();
    }

    /// Returns an account's balances according to the journal. Cross-shard payments in flight have no record
    /// yet and are excluded.
    pub fn journal_balances(&self, slot: AccountSlot) -> Balances {
        self.pendings.to_journal_balances(slot, self.accounts.get(slot).balances())
    }
}
