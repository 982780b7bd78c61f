//! The encoding of microfinance operations for the log, and of their state for checkpoints and the digest.

use super::action::{CollateralKind, GROUP_MEMBERS_MAX, MicrofinanceAction as Action, ProvisionCoverPolicy};
use super::amortisation::ExpectedAmortisation;
use super::register::MicrofinanceRegister;
use super::security::{Collateral, Guarantee, JointLiabilityGroup, LoanSecurity, RETAINED_VALUATIONS_MAX};
use super::takings::{Amendments, LoanSale, PeriodRepayments, RepaymentPlan, TakingsEvent, TakingsLoan};
use super::takings_account::{RepaymentInterval, SaleReversalRefund};
use super::terms::TakingsTerms;
use crate::accounts::{Accounts, slot_to_index};
use crate::codec::{AtMost, Field, FieldReader, FieldWriter};
use crate::error::RestoreError;
use crate::layout;
use std::collections::BTreeSet;

/// The first byte of the encoded state.
const STATE_VERSION: u8 = 1;

layout!(enum Action: u8 {
    1 => Disburse { loan_id, product_id, terms },
    2 => Repay { id, loan_id, amount },
    3 => WriteOff { loan_id },
    4 => AddGuarantee { loan_id, guarantor, amount },
    5 => ReleaseGuarantee { loan_id, guarantor },
    6 => CallGuarantee { id, loan_id, guarantor },
    7 => PutCollateral { collateral_id, value, kind },
    8 => PledgeCollateral { loan_id, owner, collateral_id, amount },
    9 => ReleaseCollateral { loan_id, owner, collateral_id },
    10 => SetGroup { members as AtMost<{ GROUP_MEMBERS_MAX - 1 }> },
    11 => SecureByGroup { loan_id },
    12 => CallGroup { id, loan_id },
    13 => SetCoverPolicy { product_id, policy },
    14 => Message(message),
    15 => AllowNewLoans { loan_id },
});
layout!(numbered CollateralKind);
layout!(TakingsTerms {
    amount,
    fee,
    minimum,
    yearly_takings,
    share,
    final_due_date,
    period_days,
    year_days,
    sale_transfer_code,
});
layout!(ProvisionCoverPolicy { guarantee_weight, collateral, group });
layout!(PeriodRepayments { amount, amount_days, amount_days_squared });
layout!(RepaymentPlan { first_period, minimum, final_due_date, watched_until, days_past_due });
layout!(LoanSale { owner, fee_earned, price_and_gain });
layout!(Amendments { waived_principal, waived_fee, plan, sale, last, is_cancelled });
layout!(TakingsEvent { operation, timestamp, settled, before, is_reversed });
layout!(RepaymentInterval { loan_index, starts_after, end });
layout!(SaleReversalRefund { loan_index, amount, sale_date });
layout!(LoanSecurity {
    borrower,
    product_id,
    has_outstanding_debt,
    guarantees,
    pledges,
    liable_group_leader,
    paid_by_group,
    provision_relief,
});
layout!(Guarantee { amount, baseline_liability, baseline_loan_debt, amount_on_hold, paid_by_guarantor });
layout!(Collateral { kind, valuations as AtMost<RETAINED_VALUATIONS_MAX>; loans: BTreeSet::new() });
layout!(JointLiabilityGroup { members as AtMost<GROUP_MEMBERS_MAX>; loans: BTreeSet::new() });

impl Field for TakingsLoan {
    fn write(&self, writer: &mut FieldWriter) {
        writer.put(&(self.terms, self.disbursed_on));
        writer.put(&(self.id, self.product_id, self.product_version));
        writer.u64(self.amortisation.daily_discount_factor);
        writer.put(&self.repayments_by_period);
        writer.put(&(self.repaid, self.repaid_via_other_shards, self.fee_earned, self.provision));
        writer.put(&(self.repaid_at_write_off, self.as_of, self.next_processing_day));
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        let terms = reader.get::<TakingsTerms>().filter(|terms| terms.first_validation_error().is_none())?;
        let disbursed_on = reader.get()?;
        Some(Self {
            terms,
            disbursed_on,
            id: reader.get()?,
            product_id: reader.get()?,
            product_version: reader.get()?,
            amortisation: ExpectedAmortisation::with_discount_factor(&terms, disbursed_on, reader.u64()?),
            repayments_by_period: reader.get()?,
            repaid: reader.get()?,
            repaid_via_other_shards: reader.get()?,
            fee_earned: reader.get()?,
            provision: reader.get()?,
            repaid_at_write_off: reader.get()?,
            as_of: reader.get()?,
            next_processing_day: reader.get()?,
            amendments: Amendments::default(),
            events: Vec::new(),
        })
    }
}

impl MicrofinanceRegister {
    /// Serialises the state. The result is empty for a book that has none.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let mut writer = FieldWriter::default();
        if *self != Self::default() {
            writer.u8(STATE_VERSION);
            self.write_takings_state(&mut writer);
            self.write_security_state(&mut writer);
            let loans = self.takings_loans_by_id.values().map(|key| self.loan(*key));
            let serviced: Vec<_> =
                loans.filter(|loan| loan.amendments.last.is_some() || !loan.events.is_empty()).collect();
            if !self.barring_write_offs.is_empty()
                || !self.cash_was_sale_until.is_zero()
                || !serviced.is_empty()
            {
                writer.put(&self.barring_write_offs);
                writer.put(&self.cash_was_sale_until);
                writer.put(&serviced.len());
                for loan in serviced {
                    writer.put(&(loan.id, loan.amendments, loan.events.len()));
                    loan.events.iter().for_each(|event| writer.put(event));
                }
            }
        }
        writer.bytes
    }

    /// Passes the serialised state to the callback. Equal books produce equal bytes.
    pub fn visit_state_bytes(&self, sink: &mut dyn FnMut(&[u8])) {
        sink(&self.to_bytes());
    }

    /// Restores the state from the zero-padded bytes of a checkpoint.
    pub(crate) fn restore(bytes: &[u8], accounts: &Accounts) -> Result<Self, RestoreError> {
        let (mut state, mut reader) = (Self::default(), FieldReader::new(bytes));
        let is_valid = reader.is_at_end()
            || reader.u8() == Some(STATE_VERSION)
                && state.read_takings_state(&mut reader, accounts).is_some()
                && state.read_security_state(&mut reader).is_some()
                && reader.has_only_zeros();
        is_valid.then_some(state).ok_or(RestoreError::CorruptMicrofinance)
    }

    fn write_takings_state(&self, writer: &mut FieldWriter) {
        writer.put(&self.takings_accounts.values().count());
        for (slot, account) in self.takings_accounts.iter_with_slots() {
            writer.u32(slot);
            writer.put(&account.loans.len());
            account.loans.iter().for_each(|loan| writer.put(loan));
            writer.put(&account.repayment_intervals.len());
            account.repayment_intervals.iter().for_each(|interval| writer.put(interval));
            writer.put(&account.refunds_in_flight);
        }
    }

    fn read_takings_state(&mut self, reader: &mut FieldReader<'_>, accounts: &Accounts) -> Option<()> {
        for _ in 0..reader.u32()? {
            let slot = reader.get().filter(|slot| slot_to_index(*slot) < accounts.len())?;
            for _ in 0..reader.u32()? {
                self.add_loan(slot, accounts.get_copy(slot).id, reader.get()?);
            }
            let account = self.takings_accounts.get_mut(slot)?;
            for _ in 0..reader.u32()? {
                account.repayment_intervals.push(reader.get()?);
            }
            account.refunds_in_flight = reader.get()?;
            let repaid = account.repayment_intervals.iter().map(|interval| interval.loan_index);
            let refunded = account.refunds_in_flight.values().map(|refund| refund.loan_index);
            if repaid.chain(refunded).any(|index| index >= account.loans.len()) {
                return None;
            }
        }
        Some(())
    }

    fn read_takings_events(&mut self, reader: &mut FieldReader<'_>) -> Option<()> {
        for _ in 0..reader.u32()? {
            let key = *self.takings_loans_by_id.get(&reader.get()?)?;
            self.account_mut(key.0).loans[key.1].amendments = reader.get()?;
            for _ in 0..reader.u32()? {
                let event: TakingsEvent = reader.get()?;
                self.takings_loans_by_event.insert(event.operation.id, key);
                self.account_mut(key.0).loans[key.1].events.push(event);
            }
        }
        Some(())
    }

    fn write_security_state(&self, writer: &mut FieldWriter) {
        writer.put(&self.collateral);
        writer.map(&self.joint_liability_groups, |writer, (_, group)| writer.put(group));
        writer.put(&self.security_by_loan);
        writer.put(&self.provision_cover_policies);
        writer.map(&self.requested_payments, |writer, (_, payment)| writer.put(payment));
        writer.put(&self.relief_recalculations);
        writer.put(&self.security_call_repayments);
        writer.put(&self.cross_shard_security);
    }

    fn read_security_state(&mut self, reader: &mut FieldReader<'_>) -> Option<()> {
        self.collateral = reader.get()?;
        self.joint_liability_groups = reader.map(|reader| {
            let group: JointLiabilityGroup = reader.get()?;
            Some((*group.members.first()?, group))
        })?;
        self.security_by_loan = reader.get()?;
        self.provision_cover_policies = reader.get()?;
        self.requested_payments = reader.map(|reader| {
            let (action, is_applied): (Action, bool) = reader.get()?;
            Some(((action.loan_id()?, action.payment_id()?), (action, is_applied)))
        })?;
        self.relief_recalculations = reader.get()?;
        self.security_call_repayments = reader.get()?;
        self.cross_shard_security = reader.get()?;
        if !reader.has_only_zeros() {
            (self.barring_write_offs, self.cash_was_sale_until) = reader.get()?;
            self.read_takings_events(reader)?;
        }
        for (leader, group) in &self.joint_liability_groups {
            self.group_leaders_by_member.extend(group.members.iter().map(|member| (*member, *leader)));
        }
        for (id, security) in &self.security_by_loan {
            self.loans_by_guarantor.extend(security.guarantees.keys().map(|guarantor| (*guarantor, *id)));
            for key in security.pledges.keys() {
                // An item on another shard is not in this register.
                if let Some(item) = self.collateral.get_mut(key) {
                    item.loans.insert(*id);
                }
            }
            if let Some(leader) = &security.liable_group_leader {
                self.joint_liability_groups.get_mut(leader)?.loans.insert(*id);
            }
        }
        Some(())
    }
}
