//! A shard's part of a read from a consistent cut: its accounts, its transfers in flight, and the payee's side
//! of other shards' transfers. See `gateway/snapshot_read.rs`.

use super::ShardLedger;
use crate::cross_shard_transfer::table::{CrossShardStage, CrossShardTransfer};
use crate::transaction::Transaction;
use fen_api::records::{self, u128_from_wire, u128_to_wire};
use fen_api::{reports, wire};
use fen_base::peer_request::cut::{CutRequest, InFlightTransfer, ShardStateAtCut};
use fen_book::clearing::{Step, is_clearing, step_id, to_submitted_transfer};
use fen_book::home::{Home, home};
use fen_book::{Account, AccountId, Amount, Transfer, TransferFlags, TransferId};
use fen_ledger::LedgerTotals;
use fen_ledger::reports::TrialBalance;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use zerocopy::IntoBytes;

/// The data that a read from a cut returns.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ConsistentReadContent {
    /// The requested accounts.
    RequestedAccounts,
    /// The sums by ledger and code.
    GeneralLedgerLines,
    /// The sums by ledger.
    LedgerTotals,
}

impl ShardLedger {
    /// Returns the current state as a part of a cut, or `None` if the shard does not serve the expected slots.
    pub(crate) fn state_at_cut(
        &self,
        request: &CutRequest,
        content: ConsistentReadContent,
    ) -> Option<ShardStateAtCut> {
        if let Some(ownership) = &self.slot_ownership {
            let slot_count: u32 =
                ownership.served_slots.as_bytes().iter().map(|byte| byte.count_ones()).sum();
            if ownership.shard != self.shard_number || slot_count != request.slot_count {
                return None;
            }
        }
        let requested: BTreeSet<AccountId> =
            request.accounts.iter().map(|id| AccountId::new(u128_from_wire(Some(*id)))).collect();
        let open = self.cross_shard_transfers();
        let in_flight: Vec<InFlightTransfer> = if content == ConsistentReadContent::RequestedAccounts {
            open.due_from_payers(&requested).map(|open| self.with_payer_amounts(&open)).collect()
        } else {
            open.due_after(0).map(|(_, open)| self.with_payer_amounts(&open)).collect()
        };
        let mut claims = self.claimed_events();
        let accounts_of = |claim: &InFlightTransfer| [claim.payer, claim.payee].map(u128_from_wire);
        if content == ConsistentReadContent::RequestedAccounts {
            claims
                .retain(|claim| accounts_of(claim).iter().any(|id| requested.contains(&AccountId::new(*id))));
        }
        let payers = in_flight.iter().map(|transfer| u128_from_wire(transfer.payer));
        let adjusted: BTreeSet<u128> = payers.chain(claims.iter().flat_map(accounts_of)).collect();
        let mut listed = Vec::new();
        let is_summed = |account: &Account| {
            let is_listed = home(account.id) == Home::Everywhere || adjusted.contains(&account.id.get());
            if is_listed && !is_clearing(account.id) {
                listed.push(*account);
            }
            !is_listed
        };
        let mut part = ShardStateAtCut {
            clock: self.storage.book().clock().get(),
            in_flight,
            claims,
            ..ShardStateAtCut::default()
        };
        match content {
            ConsistentReadContent::GeneralLedgerLines => {
                let balance: TrialBalance = self.served_accounts().filter(is_summed).collect();
                part.lines = balance.into_lines().iter().map(reports::encode_general_ledger_line).collect();
            }
            ConsistentReadContent::LedgerTotals => {
                part.totals = sum_by_ledger(self.served_accounts().filter(is_summed));
            }
            ConsistentReadContent::RequestedAccounts => {
                let found = requested.iter().filter_map(|id| self.storage.book().account(*id));
                listed.extend(found.map(|account| self.account_view(account)));
            }
        }
        part.accounts = listed.iter().map(records::encode_account).collect();
        Some(part)
    }

    fn claimed_events(&self) -> Vec<InFlightTransfer> {
        let of_claim = |claim: &Transaction| {
            let events = claim.side(self.shard_number).map(|(index, event)| InFlightTransfer {
                id: u128_to_wire(claim.attempt.get()),
                payer: u128_to_wire(event.debit_account_id.get()),
                payee: u128_to_wire(event.credit_account_id.get()),
                pending: u128_to_wire(claim.events[index].amount.get()),
                is_claim: true,
                ..InFlightTransfer::default()
            });
            events.collect::<Vec<_>>()
        };
        self.claims.transactions().flat_map(of_claim).collect()
    }

    /// Returns whether the two sides of a transfer between these accounts may disagree. On one shard, that happens only to a
    /// reservation that a split has divided.
    pub(crate) fn has_transfer_in_flight_between(&self, accounts: &[AccountId]) -> bool {
        if self.slot_ownership.is_none() || accounts.len() < 2 {
            return false;
        }
        let accounts: BTreeSet<AccountId> = accounts.iter().copied().collect();
        let mut in_flight = self.cross_shard_transfers().due_from_payers(&accounts);
        in_flight.any(|open| accounts.contains(&open.transfer.credit_account_id))
    }

    /// Returns a transfer with the amounts that it currently adds to the payer's debits.
    fn with_payer_amounts(&self, open: &CrossShardTransfer) -> InFlightTransfer {
        let transfer = &open.transfer;
        let hold = self.storage.book().pendings().get(transfer.id);
        InFlightTransfer {
            id: u128_to_wire(transfer.id.get()),
            payer: u128_to_wire(transfer.debit_account_id.get()),
            payee: u128_to_wire(transfer.credit_account_id.get()),
            has_one_record: open.has_one_record(),
            pending: hold.and_then(|hold| u128_to_wire(hold.transfer.amount.get())),
            posted: u128_to_wire(open.posted_amount_or_initiator.get())
                .filter(|_| open.stage() == CrossShardStage::Posting),
            is_claim: false,
        }
    }

    /// Returns another shard's transfer with the amounts that it had added to the payee's credits when this
    /// ledger's clock was `clock`.
    ///
    /// # Errors
    /// Returns an error if the history cannot be read.
    pub(crate) fn with_payee_amounts(
        &self,
        transfer: &InFlightTransfer,
        clock: u64,
    ) -> io::Result<InFlightTransfer> {
        let with = |pending: Amount, posted: Amount| InFlightTransfer {
            pending: u128_to_wire(pending.get()),
            posted: u128_to_wire(posted.get()),
            ..*transfer
        };
        let id = TransferId::new(u128_from_wire(transfer.id));
        if transfer.is_claim {
            let is_posted = self.commit_time(id)?.is_some_and(|time| time.get() <= clock);
            return Ok(InFlightTransfer {
                pending: None,
                posted: transfer.pending.filter(|_| is_posted),
                ..*transfer
            });
        }
        // The id may belong to an unrelated transfer, in which case this one was rejected.
        let is_leg = |record: &Transfer| {
            record.is_money_transfer()
                && record.timestamp.get() <= clock
                && is_clearing(record.debit_account_id)
                && record.credit_account_id.get() == u128_from_wire(transfer.payee)
                && (!transfer.has_one_record
                    || to_submitted_transfer(record).debit_account_id.get() == u128_from_wire(transfer.payer))
        };
        let leg_id = if transfer.has_one_record { id } else { step_id(id, Step::Leg) };
        let Some(leg) = self.find_transfer_record(leg_id)?.filter(is_leg) else {
            return Ok(with(Amount::ZERO, Amount::ZERO));
        };
        if !leg.flags.contains(TransferFlags::PENDING) {
            return Ok(with(Amount::ZERO, leg.amount));
        }
        Ok(match self.find_leg_post_or_void(id, leg_id)?.filter(|end| end.timestamp.get() <= clock) {
            None => with(leg.amount, Amount::ZERO),
            Some(end) if end.flags.contains(TransferFlags::POST_PENDING_TRANSFER) => {
                with(Amount::ZERO, end.amount)
            }
            Some(_void) => with(Amount::ZERO, Amount::ZERO),
        })
    }

    /// Returns the post or void of a pending leg. It has the first derived id that was free.
    fn find_leg_post_or_void(&self, transfer: TransferId, leg: TransferId) -> io::Result<Option<Transfer>> {
        let mut id = transfer;
        loop {
            id = step_id(id, Step::LegEnd);
            let record = self.find_transfer_record(id)?;
            if record.is_none_or(|record| record.is_money_transfer() && record.pending_id == leg) {
                return Ok(record);
            }
        }
    }
}

/// Sums accounts by ledger.
pub fn sum_by_ledger(accounts: impl Iterator<Item = Account>) -> Vec<wire::LedgerTotals> {
    let mut ledgers: BTreeMap<u32, (LedgerTotals, u64)> = BTreeMap::new();
    for account in accounts {
        let (totals, internal_accounts) = ledgers.entry(account.ledger.get()).or_default();
        totals.accounts += 1;
        *internal_accounts += u64::from(home(account.id) == Home::Everywhere);
        totals.debits_posted.add(account.debits_posted);
        totals.credits_posted.add(account.credits_posted);
        totals.debits_pending.add(account.debits_pending);
        totals.credits_pending.add(account.credits_pending);
    }
    let message = |(ledger, (totals, own_accounts)): (u32, (LedgerTotals, u64))| wire::LedgerTotals {
        own_accounts,
        ..fen_api::proofs::encode_ledger_totals(ledger, &totals)
    };
    ledgers.into_iter().map(message).collect()
}
