//! The commands, in the logs of both shards, that move some of a shard's customers to a new shard.
//!
//! ```text
//! parent   release     freezes the moving customers; reservations between them and other customers become
//!                      cross-shard reservations
//! (the parent's ledger is copied to the child's replicas)
//! child    take over   serves the moving customers; the parent's data is frozen in its ledger
//! parent   close       the same in the other direction
//! parent   resume      accepts internal accounts, products and day-ends again; also the moving customers, if
//!                      the child was abandoned before it took over
//! ```
//! Each command is idempotent.

use super::{ClearingAccounts, ShardLedger, invalid_entry_error};
use crate::cross_shard_transfer::table::CrossShardTransfer;
use crate::slot_ownership::{
    BalancesOfOtherShards, DepartingCustomers, ReportingEpoch, ShardHistoryStart, SlotOwnership,
};
use bytes::Bytes;
use fen_book::clearing::{SHARD_NUMBER_MAX, Step, clearing_account, step_id};
use fen_book::home::{Home, SLOTS, Slot, Slots, home};
use fen_book::quantity::NANOSECONDS_PER_SECOND;
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Command, CreateTransferStatus as Status, CrossShardFacts,
    EVENTS_MAX, PaymentStep, ShardSplitSide, TimeoutSeconds, Timestamp, Transfer, TransferFlags, TransferId,
};
use std::collections::BTreeMap;
use std::io;
use std::iter;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The steps of a split. See the module documentation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SplitStep {
    ReleaseSlots,
    TakeOver,
    StopServing,
    Resume,
}

/// The body of each split command.
#[derive(Clone, Copy, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct SplitCommand {
    /// The other shard.
    pub other_shard: u32,
    padding: [u32; 3],
    /// The slots that stay with the parent.
    pub slots_kept_by_parent: Slots,
    /// The slots that move to the child.
    pub slots_moved_to_new_shard: Slots,
}

impl SplitCommand {
    /// Creates a command for a split between this shard and `other_shard`.
    pub fn new(other_shard: u32, slots_kept_by_parent: Slots, slots_moved_to_new_shard: Slots) -> Self {
        Self { other_shard, padding: [0; 3], slots_kept_by_parent, slots_moved_to_new_shard }
    }
}

const CLOSING_FLAGS: TransferFlags = TransferFlags::CLOSING_DEBIT.with(TransferFlags::CLOSING_CREDIT);

impl ShardLedger {
    /// Turns this ledger into the initial copy for another shard.
    #[must_use]
    pub fn into_copy_for_shard(mut self, number: u32) -> Self {
        self.shard_number = number;
        self.apply_slot_ownership();
        self
    }

    /// Returns the shard to which this one has released customers, until it resumes.
    pub fn split_destination(&self) -> Option<u32> {
        let ownership =
            self.slot_ownership.as_ref().filter(|ownership| ownership.shard == self.shard_number)?;
        ownership.departing_customers.as_ref().map(|departing| departing.destination_shard)
    }

    /// Returns whether the shard serves a customer whose slot is not among its own.
    pub fn serves_foreign_customers(&self, is_own: impl Fn(Slot) -> bool) -> bool {
        match &self.slot_ownership {
            Some(ownership) => {
                let mut slots = (0..SLOTS).filter_map(Slot::from_number);
                slots.any(|slot| ownership.served_slots.has(slot) && !is_own(slot))
            }
            None => {
                self.served_accounts().filter_map(|account| home(account.id).slot()).any(|slot| !is_own(slot))
            }
        }
    }

    /// Returns whether this ledger, of the parent or of the child, contains the release of slots to `new_shard`. A copy
    /// without it cannot take over: it ignores the command or fails on it.
    pub(crate) fn has_slot_release(&self, new_shard: u32) -> bool {
        self.slot_ownership.as_ref().is_some_and(|slot_ownership| {
            let has_taken_over = slot_ownership.shard == new_shard;
            let departing = slot_ownership.departing_customers.as_ref();
            has_taken_over || departing.is_some_and(|departing| departing.destination_shard == new_shard)
        })
    }

    pub(super) fn apply_split_command(
        &mut self,
        proposal: u64,
        step: SplitStep,
        command: &SplitCommand,
    ) -> io::Result<Bytes> {
        match step {
            SplitStep::ReleaseSlots => self.release_slots(proposal, command)?,
            SplitStep::TakeOver => self.adopt_incoming_slots(proposal)?,
            SplitStep::StopServing => self.stop_serving_moved_customers(proposal, command.other_shard)?,
            SplitStep::Resume => {
                if let Some(slot_ownership) = &mut self.slot_ownership {
                    slot_ownership
                        .departing_customers
                        .take_if(|leaving| leaving.destination_shard == command.other_shard);
                    slot_ownership.highest_split_partner_shard =
                        slot_ownership.highest_split_partner_shard.max(command.other_shard);
                }
                self.apply_slot_ownership();
            }
        }
        self.split_id_records(step);
        self.drop_unserved_customer_records();
        self.lending_quotas.revoke_all();
        Ok(Bytes::new())
    }

    /// Configures the book with the slots that it serves.
    pub(super) fn apply_slot_ownership(&mut self) {
        let Some(slot_ownership) = &self.slot_ownership else { return };
        // No reservation expires in the child's copy until the child has taken over. Until then, the parent decides
        // how reservations end.
        let deciding = if slot_ownership.shard == self.shard_number {
            slot_ownership.slots_owning_reservations()
        } else {
            Slots::NONE
        };
        self.storage.serve(&slot_ownership.served_slots, &deciding);
    }

    fn release_slots(&mut self, proposal: u64, command: &SplitCommand) -> io::Result<()> {
        let slot_ownership = self.slot_ownership.clone().unwrap_or_else(|| {
            SlotOwnership::unsplit(
                self.shard_number,
                &command.slots_kept_by_parent,
                &command.slots_moved_to_new_shard,
            )
        });
        let is_already_released = command.other_shard <= slot_ownership.highest_split_partner_shard
            || command.slots_moved_to_new_shard.without(&slot_ownership.served_slots) != Slots::NONE;
        if slot_ownership.shard != self.shard_number
            || slot_ownership.departing_customers.is_some()
            || is_already_released
        {
            return Ok(());
        }
        self.convert_reservations_to_cross_shard(proposal, command)?;
        let departing_customers = Some(DepartingCustomers {
            destination_shard: command.other_shard,
            slots: command.slots_moved_to_new_shard,
            has_stopped_serving: false,
        });
        self.slot_ownership = Some(SlotOwnership { departing_customers, ..slot_ownership });
        self.apply_slot_ownership();
        Ok(())
    }

    /// Converts each reservation between a moving and a staying customer into the equivalent cross-shard
    /// reservation.
    fn convert_reservations_to_cross_shard(
        &mut self,
        proposal: u64,
        command: &SplitCommand,
    ) -> io::Result<()> {
        let (pendings, accounts) = (self.storage.book().pendings(), self.storage.book().accounts());
        let is_between = |transfer: &Transfer| {
            let sides = [transfer.debit_account_id, transfer.credit_account_id];
            let is_customer = |id: &AccountId| matches!(home(*id), Home::Slot(_)) && accounts.serves(*id);
            sides.iter().all(is_customer)
                && command.slots_moved_to_new_shard.contains_account(sides[0])
                    != command.slots_moved_to_new_shard.contains_account(sides[1])
        };
        let open = pendings.by_age().into_iter().filter(|pending| pendings.owns(pending));
        let between: Vec<(Transfer, Option<Timestamp>)> = open
            .filter(|pending| is_between(&pending.transfer))
            .map(|pending| (pending.transfer, pending.expires_at()))
            .collect();
        let counted_times = |(transfer, _): &(Transfer, Option<Timestamp>)| {
            let pending = pendings.get(transfer.id)?;
            Some((step_id(transfer.id, Step::Hold), self.storage.book().counted_as_spent_at(pending)))
        };
        let counted_times: BTreeMap<TransferId, Timestamp> =
            between.iter().filter_map(counted_times).collect();
        let release = |(transfer, _): &(Transfer, Option<Timestamp>)| Transfer {
            id: step_id(transfer.id, Step::Release),
            pending_id: transfer.id,
            flags: TransferFlags::VOID_PENDING_TRANSFER,
            ..Transfer::default()
        };
        let mut releases: Vec<Transfer> = between.iter().map(release).collect();
        if self.storage.book().behaviour().avoids_step_id_collisions() {
            for release in &mut releases {
                release.id = self.find_unused_step_id(release.id, Step::Release)?;
            }
        }
        let released = self.post_replacement_reservations(proposal, &releases, &BTreeMap::new())?;
        let mut carried: Vec<(Transfer, CrossShardTransfer)> = Vec::new();
        let mut clearing = ClearingAccounts::default();
        for ((transfer, expires_at), released) in between.iter().zip(released) {
            // A reservation that has just expired, or that could fill a clearing account, is not carried over.
            if released != Status::Created || self.exceeds_clearing_limit(transfer.amount) {
                continue;
            }
            let moves = command.slots_moved_to_new_shard.contains_account(transfer.debit_account_id);
            let (source, target) = if moves {
                (command.other_shard, self.shard_number)
            } else {
                (self.shard_number, command.other_shard)
            };
            let account = clearing_account(source, target, transfer.ledger)
                .ok_or_else(|| invalid_entry_error("no clearing account for this pair of shards"))?;
            clearing.add(account, transfer.ledger);
            let requested = Transfer {
                id: step_id(transfer.id, Step::Hold),
                flags: TransferFlags::PENDING.with(transfer.flags.only(CLOSING_FLAGS)),
                timeout: self.remaining_timeout(*expires_at),
                timestamp: Timestamp::ZERO,
                ..*transfer
            };
            carried.push((
                super::source::build_source_reservation(&requested, account),
                CrossShardTransfer::new_reserved(requested, target).with_source_shard(source),
            ));
        }
        self.open_missing_clearing_accounts(proposal, &clearing)?;
        let holds: Vec<Transfer> = carried.iter().map(|(hold, _)| *hold).collect();
        let holds = self.post_replacement_reservations(proposal, &holds, &counted_times)?;
        let held = carried.into_iter().zip(holds).filter(|(_, status)| *status == Status::Created);
        let held: Vec<(Transfer, CrossShardTransfer)> = held.map(|(carried, _)| carried).collect();
        let leg = |(hold, cross_shard): &(Transfer, CrossShardTransfer)| {
            super::target::build_target_leg(&cross_shard.transfer, hold.credit_account_id)
        };
        let legs: Vec<Transfer> = held.iter().map(leg).collect();
        let legs = self.post_replacement_reservations(proposal, &legs, &BTreeMap::new())?;
        let mut voids = Vec::new();
        for ((hold, cross_shard), leg) in held.into_iter().zip(legs) {
            if leg != Status::Created {
                let id = step_id(hold.id, Step::Settle);
                let flags = TransferFlags::VOID_PENDING_TRANSFER;
                voids.push(Transfer { id, pending_id: hold.id, flags, ..Transfer::default() });
                continue;
            }
            let timestamp = self
                .find_transfer_record(hold.id)?
                .ok_or_else(|| invalid_entry_error("a reservation must have a record"))?
                .timestamp;
            self.cross_shard_transfers.insert(cross_shard.into_reserved(timestamp));
        }
        self.post_in_chunks(proposal, &voids)?;
        Ok(())
    }

    /// Posts transfers that replace previously authorised reservations. They are not checked again, and the amounts
    /// counted as spent do not change. `counted_times` gives the time at which each original reservation was
    /// counted as spent.
    fn post_replacement_reservations(
        &mut self,
        proposal: u64,
        events: &[Transfer],
        counted_times: &BTreeMap<TransferId, Timestamp>,
    ) -> io::Result<Vec<Status>> {
        if !self.storage.book().behaviour().preserves_spending_across_splits() {
            return self.post_in_chunks(proposal, events);
        }
        self.post_exempt_transfers(proposal, events, counted_times)
    }

    /// Posts transfers to which no hold, spending rule or customer state applies.
    fn post_exempt_transfers(
        &mut self,
        proposal: u64,
        events: &[Transfer],
        counted_times: &BTreeMap<TransferId, Timestamp>,
    ) -> io::Result<Vec<Status>> {
        let mut statuses = Vec::with_capacity(events.len());
        for chunk in events.chunks(EVENTS_MAX) {
            let step = |event: &Transfer| {
                let counted_at = counted_times.get(&event.id).copied().unwrap_or_default();
                (event.id, PaymentStep::CarriesOver(counted_at))
            };
            let facts = CrossShardFacts {
                payment_steps: chunk.iter().map(step).collect(),
                ..CrossShardFacts::default()
            };
            statuses.extend(
                self.post_transfers(proposal, chunk, &facts)?.into_iter().map(|outcome| outcome.status),
            );
        }
        Ok(statuses)
    }

    /// Posts any number of transfers as consecutive commands.
    fn post_in_chunks(&mut self, proposal: u64, events: &[Transfer]) -> io::Result<Vec<Status>> {
        let mut statuses = Vec::with_capacity(events.len());
        for chunk in events.chunks(EVENTS_MAX) {
            statuses.extend(
                self.post_transfers(proposal, chunk, &CrossShardFacts::default())?
                    .into_iter()
                    .map(|outcome| outcome.status),
            );
        }
        Ok(statuses)
    }

    /// Returns the time until a reservation expires, rounded up to whole seconds. Zero means that it never
    /// expires.
    fn remaining_timeout(&self, expires_at: Option<Timestamp>) -> TimeoutSeconds {
        let clock = self.storage.book().clock().get();
        let remaining_ns = expires_at.map_or(0, |at| at.get().saturating_sub(clock).max(1));
        TimeoutSeconds::new(u32::try_from(remaining_ns.div_ceil(NANOSECONDS_PER_SECOND)).unwrap_or(u32::MAX))
    }

    fn adopt_incoming_slots(&mut self, proposal: u64) -> io::Result<()> {
        let Some(slot_ownership) =
            self.slot_ownership.clone().filter(|slot_ownership| slot_ownership.shard != self.shard_number)
        else {
            return Ok(());
        };
        let incoming = slot_ownership
            .departing_customers
            .filter(|departing_customers| departing_customers.destination_shard == self.shard_number);
        let served_slots =
            incoming.ok_or_else(|| invalid_entry_error("the copy was not made for this shard"))?.slots;
        self.drain_copied_bank_balances(proposal, slot_ownership.shard)?;
        self.storage.split_loans(&served_slots, ShardSplitSide::Child);
        let source = slot_ownership.shard;
        let contested = self.cross_shard_transfers().contested_ids();
        let dropped = self.cross_shard_transfers.update_or_remove(self.storage.book(), |cross_shard| {
            served_slots
                .contains_account(cross_shard.transfer.debit_account_id)
                .then(|| cross_shard.with_source_shard(cross_shard.source_shard(source)))
        });
        self.storage.discard_moved_payments(&dropped);
        self.mark_moved_payment_ids_used(proposal, &contested)?;
        let start_timestamp = self.allocate_split_timestamp(proposal)?;
        let book = self.storage.book();
        let own_history_start = ShardHistoryStart {
            first_own_record_number: book.journal_tail().next_number().get(),
            accounts_before_split: book.accounts().len() as u64,
            last_inherited_timestamp: book.journal_tail().last_transfer_timestamp().get(),
            start_timestamp,
        };
        let balances_reported_by_other_shards = self
            .balances_reported_by_other_shards(&served_slots, |account| {
                (account.debits_posted, account.credits_posted)
            });
        let reporting_epochs = vec![ReportingEpoch {
            start_timestamp,
            served_slots,
            excluded_balances: balances_reported_by_other_shards,
        }];
        let highest_split_partner_shard = 0;
        let (shard, departing_customers, own_history_start) =
            (self.shard_number, None, Some(own_history_start));
        self.slot_ownership = Some(SlotOwnership {
            shard,
            served_slots,
            departing_customers,
            own_history_start,
            reporting_epochs,
            highest_split_partner_shard,
        });
        self.apply_slot_ownership();
        self.storage.link_separated_security();
        Ok(())
    }

    /// Returns an unused timestamp that separates the events before the split from those after it.
    fn allocate_split_timestamp(&mut self, proposal: u64) -> io::Result<u64> {
        let next = self.storage.book().clock().get() + 1;
        self.timestamp_and_apply(proposal.max(next), &Command::Pulse)?;
        Ok(self.storage.book().clock().get())
    }

    /// Drains the available balance of the bank's own balance-constrained accounts in the copy. Each shard
    /// enforces the constraint on its own part, and the funds stay with the parent.
    ///
    /// An error stops every replica of the new shard, so no state of an account may cause one. A drain that the
    /// parent's clearing account cannot take goes to that of an unused shard number instead. No report shows it,
    /// because it precedes the shard's own history.
    fn drain_copied_bank_balances(&mut self, proposal: u64, parent: u32) -> io::Result<()> {
        if self.divides_restrictions() {
            self.storage.split_bank_account_restrictions();
        } else {
            // Under these versions, a drain that a spending rule allows counts as spending.
            let (drains, clearing) = self.plan_drains(parent)?;
            self.open_missing_clearing_accounts(proposal, &clearing)?;
            if self.post_in_chunks(proposal, &drains)?.into_iter().all(is_drain_complete) {
                return Ok(());
            }
        }
        let child = self.shard_number;
        for source in iter::once(parent).chain((1..=SHARD_NUMBER_MAX).rev().filter(|shard| *shard != child)) {
            let (mut drains, clearing) = self.plan_drains(source)?;
            let planned_count = drains.len();
            // Payments from the parent need the capacity of its clearing account.
            drains.retain(|drain| source != parent || !self.exceeds_clearing_limit(drain.amount));
            self.open_missing_clearing_accounts(proposal, &clearing)?;
            let statuses = self.post_exempt_transfers(proposal, &drains, &BTreeMap::new())?;
            if drains.len() == planned_count && statuses.into_iter().all(is_drain_complete) {
                return Ok(());
            }
        }
        Err(invalid_entry_error("no clearing account can take the balances of the bank's own accounts"))
    }

    fn divides_restrictions(&self) -> bool {
        self.storage.book().behaviour().divides_restrictions_of_bank_accounts()
    }

    /// Returns the transfers that drain the remaining balances into the clearing accounts from `source` to this
    /// shard, and those accounts.
    fn plan_drains(&self, source: u32) -> io::Result<(Vec<Transfer>, ClearingAccounts)> {
        let book = self.storage.book();
        let accounts = book.accounts();
        let mut events = Vec::new();
        let mut clearing = ClearingAccounts::default();
        for (slot, account) in bank_accounts(accounts) {
            if account.flags.contains(AccountFlags::CLOSED) {
                continue;
            }
            let limit = accounts.limit(slot);
            let available = |funds: Amount, pending: Amount, posted: Amount| {
                Amount::new(funds.get().saturating_add(limit.get()))
                    .saturating_sub(Amount::new(pending.get().saturating_add(posted.get())))
            };
            let Some(other) = clearing_account(source, self.shard_number, account.ledger) else { continue };
            let (sides, amount) = if account.flags.contains(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS) {
                let available =
                    available(account.debits_posted, account.credits_pending, account.credits_posted);
                ((other, account.id), available)
            } else if account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)
                || (self.divides_restrictions() && book.has_restriction_on_balance(slot))
            {
                let available =
                    available(account.credits_posted, account.debits_pending, account.debits_posted);
                ((account.id, other), available)
            } else {
                continue;
            };
            if !amount.is_zero() {
                clearing.add(other, account.ledger);
                let id = TransferId::new(account.id.get() ^ u128::from(self.shard_number) << 64);
                events.push(Transfer {
                    id: self.find_unused_step_id(step_id(id, Step::Release), Step::Release)?,
                    debit_account_id: sides.0,
                    credit_account_id: sides.1,
                    amount,
                    ledger: account.ledger,
                    code: super::CLEARING_ACCOUNT_CODE,
                    ..Transfer::default()
                });
            }
        }
        Ok((events, clearing))
    }

    fn stop_serving_moved_customers(&mut self, proposal: u64, to: u32) -> io::Result<()> {
        let Some(slot_ownership) =
            self.slot_ownership.clone().filter(|slot_ownership| slot_ownership.shard == self.shard_number)
        else {
            return Ok(());
        };
        let leaving = slot_ownership
            .departing_customers
            .clone()
            .filter(|leaving| leaving.destination_shard == to && !leaving.has_stopped_serving);
        let Some(leaving) = leaving else { return Ok(()) };
        let start_timestamp = self.allocate_split_timestamp(proposal)?;
        let served_slots = slot_ownership.served_slots.without(&leaving.slots);
        self.storage.split_loans(&leaving.slots, ShardSplitSide::Parent);
        let has_moved = |cross_shard: &CrossShardTransfer| {
            leaving.slots.contains_account(cross_shard.transfer.debit_account_id)
        };
        let contested = self.cross_shard_transfers().contested_ids();
        let moved = self.cross_shard_transfers.update_or_remove(self.storage.book(), |cross_shard| {
            (!has_moved(cross_shard)).then_some(*cross_shard)
        });
        self.storage.discard_moved_payments(&moved);
        self.mark_moved_payment_ids_used(proposal, &contested)?;
        let before = slot_ownership.reporting_epochs.last().map_or(&[][..], |epoch| &epoch.excluded_balances);
        let before: BTreeMap<u128, [u128; 4]> = before.iter().copied().collect();
        let balances_reported_by_other_shards =
            self.balances_reported_by_other_shards(&served_slots, |account| {
                let [_, debits, _, credits] = before.get(&account.id.get()).copied().unwrap_or_default();
                (Amount::new(debits), Amount::new(credits))
            });
        let mut reporting_epochs = slot_ownership.reporting_epochs;
        reporting_epochs.push(ReportingEpoch {
            start_timestamp,
            served_slots,
            excluded_balances: balances_reported_by_other_shards,
        });
        let leaving = Some(DepartingCustomers { has_stopped_serving: true, ..leaving });
        self.slot_ownership = Some(SlotOwnership {
            served_slots,
            departing_customers: leaving,
            reporting_epochs,
            ..slot_ownership
        });
        self.apply_slot_ownership();
        self.storage.link_separated_security();
        Ok(())
    }

    /// Returns the share of the bank's own accounts that other shards report: the amounts posted up to the
    /// split, and all reservations that other shards decide.
    fn balances_reported_by_other_shards(
        &self,
        served: &Slots,
        posted: impl Fn(&Account) -> (Amount, Amount),
    ) -> Vec<BalancesOfOtherShards> {
        let book = self.storage.book();
        let mut local_pending: BTreeMap<AccountId, [u128; 2]> = BTreeMap::new();
        for pending in book.pendings().by_age() {
            let transfer = &pending.transfer;
            if !served.owns_pending_transfer(transfer) {
                continue;
            }
            for (side, id) in [transfer.debit_account_id, transfer.credit_account_id].into_iter().enumerate()
            {
                if home(id) == Home::Everywhere {
                    local_pending.entry(id).or_default()[side] += transfer.amount.get();
                }
            }
        }
        let part = |account: &Account| {
            let [debits, credits] = local_pending.get(&account.id).copied().unwrap_or_default();
            let (debits_posted, credits_posted) = posted(account);
            let balances = [
                account.debits_pending.get().saturating_sub(debits),
                debits_posted.get(),
                account.credits_pending.get().saturating_sub(credits),
                credits_posted.get(),
            ];
            (account.id.get(), balances)
        };
        let parts = bank_accounts(book.accounts()).map(|(_, account)| part(account));
        let mut balances_reported_by_other_shards: Vec<BalancesOfOtherShards> =
            parts.filter(|(_, balances)| *balances != [0; 4]).collect();
        balances_reported_by_other_shards.sort_unstable();
        balances_reported_by_other_shards
    }
}

/// Returns whether a drain with this status needs no retry. An account whose id lies in the range of a product's
/// control accounts accepts no client transfer on any shard, so its copied balance cannot be spent.
fn is_drain_complete(status: Status) -> bool {
    matches!(
        status,
        Status::Created | Status::DebitAccountIsAControlAccount | Status::CreditAccountIsAControlAccount
    )
}

/// Returns the bank's own accounts.
fn bank_accounts(
    accounts: &fen_book::accounts::Accounts,
) -> impl Iterator<Item = (fen_book::AccountSlot, &Account)> {
    let slots = (0..u32::try_from(accounts.len()).unwrap_or(u32::MAX)).map(fen_book::AccountSlot::new);
    let own = slots.filter(move |slot| home(accounts.get_copy(*slot).id) == Home::Everywhere);
    own.map(move |slot| (slot, accounts.get(slot)))
}
