//! Sweeps on the book: agreed, carried out at day-end, ended; see [`sweep`](crate::deposit::sweep).

use crate::account::AccountFlags;
use crate::agreement::status::AgreementStatus as Status;
use crate::bank_ids::bank_id;
use crate::behaviour::Behaviour;
use crate::book::Book;
use crate::command_batch::{PostingBatch, run};
use crate::customer::{CustomerState, free, signed};
use crate::day_end_item::DayEndItem;
use crate::deposit::sweep::{Agreed, SWEEP_CODE, Sweep};
use crate::prefetch::Prefetch;
use crate::quantity::{AccountId, AccountSlot, Amount, Code, Stamp};
use crate::status::CreateTransferStatus;
use crate::transfer::Transfer;
use fen_terms::Day;

impl Book {
    pub(crate) fn set_sweep(&mut self, account_id: AccountId, sweep: Sweep) -> Status {
        let Some(slot) = self.accounts.slot_of(account_id) else { return Status::AccountNotFound };
        let is_open = |at: &u32| self.deposits.record(*at).is_open();
        let Some(at) = self.deposits.of_account(slot).filter(is_open) else { return Status::DepositNotFound };
        if sweep.contradicts_itself() {
            return Status::SweepContradictsItself;
        }
        let ledger = self.accounts.get(slot).ledger;
        let other =
            self.accounts.slot_of(sweep.to).filter(|other| self.accounts.get(*other).ledger == ledger);
        let other = other.and_then(|other| self.deposits.sweeps_with(other)).filter(|other| *other != at);
        let sweeps = &self.deposits.sweeps;
        let gives_only = self.deposits.sweeps_with(slot).is_some() && !sweeps.taking.contains_key(&at);
        let Some(to) = other.filter(|other| gives_only && sweeps.get(*other).is_none()) else {
            return Status::SweepAccountNotAllowed;
        };
        if sweeps.get(at) == Some(&sweep) {
            return Status::Exists;
        }
        let today = self.loans.today();
        self.deposits.sweeps.insert(at, Agreed { sweep, to, looks_on: None });
        self.deposits.sweeps.note(at, today);
        Status::Created
    }

    pub(crate) fn end_sweep(&mut self, account_id: AccountId) -> Status {
        let Some(slot) = self.accounts.slot_of(account_id) else { return Status::AccountNotFound };
        let known = self.deposits.of_account(slot).filter(|at| self.deposits.sweeps.get(*at).is_some());
        let Some(at) = known else { return Status::SweepNotFound };
        self.deposits.sweeps.remove(at);
        Status::Created
    }

    /// A deposit earns no more.
    pub(super) fn forget_sweep(&mut self, at: u32) {
        self.deposits.sweeps.remove(at);
    }

    /// Sweeps at most `room` accounts before a day begins, and says how many it looked at.
    pub(super) fn sweep_deposits(
        &mut self,
        begins: Day,
        room: usize,
        stamp: &mut Stamp,
        prefetch: &Prefetch,
    ) -> usize {
        let mut count = 0_usize;
        while count < room {
            let Some((at, agreed)) = self.deposits.sweeps.next(begins) else {
                if !self.deposits.sweeps.is_empty() {
                    self.deposits.sweeps.through = Some(begins);
                }
                break;
            };
            count = count.saturating_add(1);
            self.day_end_item = Some(DayEndItem::Deposit(at));
            self.loans.business_date =
                begins.plus_days(-1).map(|yesterday| yesterday.max(self.loans.today()));
            if !self.deposits.record(agreed.to).is_open() {
                self.deposits.sweeps.remove(at);
            } else if self.sweep(at, &agreed, stamp, prefetch) {
                self.deposits.sweeps.note(at, begins);
            }
        }
        count
    }

    /// What of an account's money may be swept.
    fn free_to_sweep(&self, slot: AccountSlot) -> i128 {
        let account = self.accounts.get(slot);
        let standing = self.purposes.get(slot);
        let customer = self.purposes.customers.whose(account.id);
        let is_dormant = self.deposits.is_dormant(slot) && self.behaviour() >= Behaviour::FIFTH;
        let stays = is_dormant
            || account.flags.contains(AccountFlags::CLOSED)
            || standing.is_some_and(|standing| standing.rule.is_some())
            || customer.is_some_and(|customer| customer.record.state != CustomerState::Active);
        if stays {
            return 0;
        }
        let holds = standing.into_iter().flat_map(|standing| standing.holds.values());
        let held = holds.map(|held| signed(held.amount)).fold(0, i128::saturating_add);
        free(account).saturating_sub(held).max(0)
    }

    /// Sweeps one account. Says whether it is below its floor all the same: the savings may have more tomorrow.
    fn sweep(&mut self, at: u32, agreed: &Agreed, stamp: &mut Stamp, prefetch: &Prefetch) -> bool {
        let slots = [at, agreed.to].map(|at| self.deposits.record(at).account);
        let [own, other] = slots.map(|slot| *self.accounts.get(slot));
        if !self.accounts.serves(own.id) || !self.accounts.serves(other.id) {
            return false;
        }
        let there = free(&own);
        let above = agreed.sweep.ceiling.map_or(0, |ceiling| there.saturating_sub(signed(ceiling)));
        let below = agreed.sweep.floor.map_or(0, |floor| signed(floor).saturating_sub(there));
        let (debit, credit, amount) = if above > 0 {
            (own.id, other.id, above.min(self.free_to_sweep(slots[0])))
        } else {
            (other.id, own.id, below.min(self.free_to_sweep(slots[1])))
        };
        if amount <= 0 {
            return below > 0;
        }
        *stamp = Stamp::new(stamp.get().saturating_add(1));
        let transfer = Transfer {
            id: bank_id(*stamp),
            debit_account_id: debit,
            credit_account_id: credit,
            amount: Amount::new(amount.unsigned_abs()),
            ledger: own.ledger,
            code: Code::new(SWEEP_CODE),
            ..Transfer::default()
        };
        let outcomes = run::<PostingBatch>(self, &[transfer], *stamp, prefetch);
        let is_swept = outcomes.iter().all(|outcome| outcome.status == CreateTransferStatus::Created);
        // A customer who uses one of the two accounts knows of the other.
        let moved_on = [at, agreed.to].map(|at| self.deposits.record(at).moved_on).into_iter().max();
        for at in [at, agreed.to] {
            self.deposits.record_mut(at).moved_on = moved_on.unwrap_or_default();
        }
        below > 0 && (!is_swept || amount < below)
    }

    /// What is agreed on an account's money at the end of a day.
    pub fn sweep_of(&self, account_id: AccountId) -> Option<Sweep> {
        let at = self.deposits.of_account(self.accounts.slot_of(account_id)?)?;
        self.deposits.sweeps.get(at).copied()
    }
}
