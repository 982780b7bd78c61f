//! Posting what deposits earned and were not paid; see `deposit/accruals.rs`.

use crate::bank_ids::bank_id;
use crate::behaviour::Behaviour;
use crate::book::Book;
use crate::command_batch::{PostingBatch, run};
use crate::deposit::ACCRUED_CODE;
use crate::deposit::product::{DepositRole, deposit_control_account};
use crate::prefetch::Prefetch;
use crate::quantity::{Amount, Code, Stamp};
use crate::status::CreateTransferStatus;
use crate::transfer::Transfer;
use fen_deposits::Accruing;
use fen_terms::Day;
use std::collections::BTreeSet;

impl Book {
    /// Takes a deposit out of the sums, before its record changes; the next day-end counts it again.
    pub(super) fn leave_accruals(&mut self, at: u32) {
        let Some(through) = self.deposits.accruals.through.filter(|_| self.deposits.accruals.is_counted(at))
        else {
            return;
        };
        let before = through.plus_days(-1).unwrap_or(through);
        let key = self.deposits.sums_of(at, before);
        let (own, terms) = (self.deposits.has_accrued_by(at), self.deposits.sums_accrue_by(key));
        let balances = self.accruing_balances(at, through);
        let earned = Accruing { terms: &own }.earned_by(&balances, self.deposits.accrues_from(at), through);
        let closing = balances.last().map_or(0, |(_, balance)| *balance);
        let shares = Accruing { terms: &terms }.shares(closing, before);
        drop((own, terms));
        let accruals = &mut self.deposits.accruals;
        if let Some(sums) = accruals.groups.get_mut(&key) {
            sums.earned.add(&earned, false);
            sums.shares.add(&shares, false);
        }
        accruals.count(at, false);
        accruals.enter(at);
    }

    /// Moves the sums on to the beginning of a day.
    fn count_accruals(&mut self, begins: Day) {
        let today = begins.plus_days(-1).unwrap_or(begins);
        let through = self.deposits.accruals.through.unwrap_or(begins);
        let before = through.plus_days(-1).unwrap_or(through);
        self.deposits.end_first_months(today);
        let keys: Vec<_> = self.deposits.accruals.groups.keys().copied().collect();
        for key in keys {
            let has_same =
                Accruing { terms: &self.deposits.sums_accrue_by(key) }.has_same_tiers(before, today);
            if !has_same {
                self.deposits.recount(key.0);
            }
        }
        let mut accruals = core::mem::take(&mut self.deposits.accruals);
        let (mut of_one, mut of_sums) = (self.deposits.last_terms(), self.deposits.last_terms());
        for (key, sums) in &mut accruals.groups {
            let terms = self.deposits.sums_accrue_by(*key);
            sums.earned.add(&Accruing { terms: &terms }.earned(&sums.shares, through, today), true);
        }
        for at in core::mem::take(&mut accruals.moved) {
            if accruals.is_counted(at) {
                let key = self.deposits.sums_of(at, today);
                let accruing = Accruing { terms: of_sums.by(key) };
                let (closed, present) = self.last_balances(at);
                let sums = accruals.groups.entry(key).or_default();
                sums.shares.add(&accruing.shares(closed, before), false);
                sums.shares.add(&accruing.shares(present, today), true);
            }
        }
        for (key, sums) in &mut accruals.groups {
            let terms = self.deposits.sums_accrue_by(*key);
            sums.earned
                .add(&Accruing { terms: &terms }.earned(&sums.shares, through.max(today), begins), true);
        }
        for at in core::mem::take(&mut accruals.entering) {
            let owner = self.accounts.get(self.deposits.record(at).account).id;
            if accruals.is_counted(at) || !self.deposits.earns_on(at, today) || !self.accounts.serves(owner) {
                continue;
            }
            let (key, balances) = (self.deposits.sums_of(at, today), self.accruing_balances(at, begins));
            let own = of_one.by((key.0, self.deposits.record(at).opened_on));
            let earned = Accruing { terms: own }.earned_by(&balances, self.deposits.accrues_from(at), begins);
            let present = balances.last().map_or(0, |(_, balance)| *balance);
            accruals.join(at, key, &earned, &Accruing { terms: of_sums.by(key) }.shares(present, today));
            // What counts from the day that begins is none of these balances.
            if self.behaviour() >= Behaviour::FIFTH && self.deposits.record(at).since >= begins.number() {
                accruals.moved.push(at);
            }
        }
        drop((of_one, of_sums));
        accruals.through = Some(begins);
        self.deposits.accruals = accruals;
    }

    /// Posts what deposits earned and were not paid up to the beginning of a day: what of it is new since the day before.
    /// Says how many transfers that takes.
    pub(crate) fn accrue_deposits(&mut self, begins: Day, stamp: &mut Stamp, prefetch: &Prefetch) -> usize {
        if !self.deposits.has_any() {
            return 0;
        }
        if !self.deposits.value_days.is_empty() {
            self.deposits.accruals.moved.clone().into_iter().for_each(|at| self.follow_idle(at));
        }
        self.count_accruals(begins);
        let accruals = &self.deposits.accruals;
        let groups = accruals.groups.keys().map(|(group, _)| *group).chain(accruals.posted.keys().copied());
        let groups: BTreeSet<u32> = groups.collect();
        groups.into_iter().map(|group| self.post_accrued(group, stamp, prefetch)).sum()
    }

    /// Posts what is new of one group.
    fn post_accrued(&mut self, group: u32, stamp: &mut Stamp, prefetch: &Prefetch) -> usize {
        let accruals = &self.deposits.accruals;
        let product = self.deposits.accrues_by(group);
        let earned: [i128; 2] =
            Accruing { terms: &product.terms }.in_minor_units(&accruals.earned_by(group)).into();
        let mut posted: [i128; 2] = accruals.posted.get(&group).copied().unwrap_or_default().into();
        let sides = [
            (DepositRole::InterestExpense, DepositRole::InterestPayable),
            (DepositRole::InterestIncome, DepositRole::InterestReceivable),
        ];
        let (id, ledger) = (product.id, product.ledger);
        let (mut transfers, mut moved) = (Vec::new(), Vec::new());
        for (side, (result, balance)) in sides.into_iter().enumerate() {
            let more = earned[side].saturating_sub(posted[side]);
            if more == 0 {
                continue;
            }
            *stamp = Stamp::new(stamp.get().saturating_add(1));
            let (debit, credit) = if more > 0 { (result, balance) } else { (balance, result) };
            moved.push(side);
            transfers.push(Transfer {
                id: bank_id(*stamp),
                debit_account_id: deposit_control_account(id, debit),
                credit_account_id: deposit_control_account(id, credit),
                amount: Amount::new(more.unsigned_abs()),
                user_data_128: id,
                ledger,
                code: Code::new(ACCRUED_CODE),
                ..Transfer::default()
            });
        }
        if transfers.is_empty() {
            return 0;
        }
        // What an account does not take, as it is closed or holds all that it can, the next day-end posts.
        for (side, outcome) in moved.into_iter().zip(run::<PostingBatch>(self, &transfers, *stamp, prefetch))
        {
            if outcome.status == CreateTransferStatus::Created {
                posted[side] = earned[side];
            }
        }
        if posted == [0, 0] {
            self.deposits.accruals.posted.remove(&group);
        } else {
            self.deposits.accruals.posted.insert(group, posted.into());
        }
        transfers.len()
    }
}
