//! The book: accounts, open pending transfers and the in-memory tail of the journal, changed by commands only.
//!
//! This is the state and what reads it; `apply` changes it, command by command.
//!
//! **Invariants.** After every command debits equal credits, posted and pending, in every ledger; the pending
//! balances of an account are the sum of its open pending transfers; a closed account stays closed until the
//! pending transfer that closed it ends. Deliberately absent: any clock, disk or thread, and any `Result`: a
//! refusal is a status, a broken rule is a panic that stops the node.

use crate::account::Balances;
use crate::accounts::Accounts;
use crate::behaviour::Behaviour;
use crate::callers::Callers;
use crate::day_end_item::DayEndItem;
use crate::decision::register::Decisions;
use crate::deposit::register::Deposits;
use crate::loan::control::Leg;
use crate::loan::loans::Loans;
use crate::payment_files::Batches;
use crate::pendings::Pendings;
use crate::purpose::register::Purposes;
use crate::purpose::{RemotePayee, PaymentStep};
use crate::quantity::{AccountSlot, Timestamp, TransferId};
use crate::receivables::register::Receivables;
use crate::tail::Tail;
use crate::transfer::Transfer;
use std::collections::{BTreeMap, BTreeSet};

/// See the module's words.
pub struct Book {
    pub(crate) accounts: Accounts,
    pub(crate) pendings: Pendings,
    pub(crate) tail: Tail,
    /// Products, loans, the business date.
    pub(crate) loans: Loans,
    /// Accounts that earn.
    pub(crate) deposits: Deposits,
    /// What accounts' money may be spent on.
    pub(crate) purposes: Purposes,
    /// Credit decisions.
    pub(crate) decisions: Decisions,
    /// Whom transfers of the present command pay on other shards.
    pub(crate) remote_payees: BTreeMap<TransferId, RemotePayee>,
    /// Which transfers of the present command pay what is due of a claim on another shard.
    pub(crate) remote_claim_payments: BTreeSet<TransferId>,
    /// Which transfers of the present command are steps of payments over shards.
    pub(crate) payment_steps: BTreeMap<TransferId, PaymentStep>,
    /// Whether transfers of the present command may be steps of payments between shards.
    pub(crate) is_cross_shard: bool,
    /// Claims on accounts, and who holds them.
    pub(crate) receivables: Receivables,
    /// Payment files.
    pub(crate) batches: Batches,
    /// Who asks.
    pub(crate) callers: Callers,
    /// The stamp of the last event applied.
    pub(crate) clock: Timestamp,
    /// Memory for the transfers of a loan event, kept from one to the next.
    pub(crate) leg_buffer: Vec<Leg>,
    /// Pending transfers that ended in the command that is being applied.
    pub(crate) ended_pendings: BTreeMap<TransferId, Transfer>,
    /// What a day-end is working on.
    pub(crate) day_end_item: Option<DayEndItem>,
}

impl Default for Book {
    fn default() -> Self {
        Self::new()
    }
}

impl Book {
    /// An empty book.
    pub fn new() -> Self {
        Self {
            accounts: Accounts::new(),
            pendings: Pendings::new(),
            tail: Tail::new(),
            loans: Loans::default(),
            deposits: Deposits::default(),
            purposes: Purposes::default(),
            decisions: Decisions::default(),
            remote_payees: BTreeMap::new(),
            remote_claim_payments: BTreeSet::new(),
            payment_steps: BTreeMap::new(),
            is_cross_shard: false,
            receivables: Receivables::default(),
            batches: Batches::default(),
            callers: Callers::default(),
            clock: Timestamp::ZERO,
            leg_buffer: Vec::new(),
            ended_pendings: BTreeMap::new(),
            day_end_item: None,
        }
    }

    /// The rules in force.
    pub fn behaviour(&self) -> Behaviour {
        self.loans.behaviour
    }

    /// Puts rules in force from here on; an earlier version does not come back. For callers that keep the version in a log of their own.
    pub fn behave(&mut self, version: Behaviour) {
        self.start_recording_callers(version);
        let previous = self.loans.behaviour;
        self.loans.behaviour = previous.max(version);
        if previous < Behaviour::FIFTH && version >= Behaviour::FIFTH {
            self.loans.schedule_funder_reallocation(&self.accounts);
            if self.deposits.has_any() {
                self.deposits.details.penalties_from = self.loans.business_date;
                self.deposits.count_payments_by_month();
            }
        }
    }

    /// The stamp of the last event applied.
    pub fn clock(&self) -> Timestamp {
        self.clock
    }

    /// When the next pending transfer lapses; a [`Command::Pulse`](crate::Command::Pulse) at or after it releases the money.
    pub fn next_expiry(&self) -> Option<Timestamp> {
        self.pendings.next_expiry()
    }

    /// All accounts.
    pub fn accounts(&self) -> &Accounts {
        &self.accounts
    }

    /// Products, loans and the business date.
    pub fn loans(&self) -> &Loans {
        &self.loans
    }

    /// What accounts' money may be spent on, and what is held of it.
    pub fn purposes(&self) -> &Purposes {
        &self.purposes
    }

    /// Credit decisions, and consents that were withdrawn.
    pub fn decisions(&self) -> &Decisions {
        &self.decisions
    }

    /// Payment files.
    pub fn batches(&self) -> &Batches {
        &self.batches
    }

    /// All open pending transfers.
    pub fn pendings(&self) -> &Pendings {
        &self.pendings
    }

    /// The in-memory tail of the journal.
    pub fn tail(&self) -> &Tail {
        &self.tail
    }

    /// Drops full chunk `number`, which storage has sealed and indexed. Changes no answer.
    pub fn forget_chunk(&mut self, number: u32) {
        self.tail.evict(number);
    }

    /// Who is paid by transfers of the next command whose payees are on other shards; for a keeper of a log who knows.
    pub fn pays_elsewhere(&mut self, payees: BTreeMap<TransferId, RemotePayee>) {
        self.remote_payees = payees;
    }

    /// Which transfers of the next command are steps of payments over shards; for a keeper of a log who knows.
    pub fn takes_steps(&mut self, steps: BTreeMap<TransferId, PaymentStep>) {
        self.payment_steps = steps;
    }

    /// The next command's transfers may be steps of payments between shards, as [`clearing`](crate::clearing) makes them; for a keeper of
    /// a log who knows.
    pub fn moves_between_shards(&mut self) {
        self.is_cross_shard = true;
    }

    /// What an account has by the journal's records: without payments on their way to other shards, which have none yet.
    pub fn recorded_balances(&self, slot: AccountSlot) -> Balances {
        self.pendings.without_unrecorded(slot, self.accounts.get(slot).balances())
    }

    /// The payments that the next command takes back, as far as its keeper has said: storage has to look for them.
    pub fn taken_back(&self) -> impl Iterator<Item = TransferId> + '_ {
        self.payment_steps.values().filter_map(|step| match step {
            PaymentStep::TakesBack(payment) => Some(*payment),
            PaymentStep::CarriesOver(_) | PaymentStep::GivenUp => None,
        })
    }

    /// Which transfers of the next command pay what is due of a claim, over shards: what is owed, neither rules nor limits keep back,
    /// as within one shard. For a keeper of a log who knows.
    pub fn pays_what_is_due(&mut self, transfers: BTreeSet<TransferId>) {
        self.remote_claim_payments = transfers;
    }
}
