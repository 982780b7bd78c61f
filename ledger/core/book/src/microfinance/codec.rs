//! The encoding of microfinance operations for the log, and of their state for checkpoints and the digest.

use super::action::{CollateralKind, GROUP_MEMBERS_MAX, MicrofinanceAction as Action, ProvisionCoverPolicy};
use super::amortisation::ExpectedAmortisation;
use super::register::MicrofinanceRegister;
use super::remote::codec::{read_link, write_link};
use super::remote::{CrossShardLoanSecurity, SecurityMessage};
use super::security::{Collateral, Guarantee, JointLiabilityGroup, LoanSecurity, RETAINED_VALUATIONS_MAX};
use super::takings::{PeriodRepayments, TakingsLoan};
use super::takings_account::{RepaymentInterval, SaleReversalRefund};
use super::terms::TakingsTerms;
use crate::codec::{FieldReader, FieldWriter};
use crate::error::RestoreError;
use crate::loan::money::Money;
use crate::quantity::{AccountSlot, Timestamp, TransferId};
use std::collections::BTreeSet;

/// The first byte of the encoded state.
const STATE_VERSION: u8 = 1;

fn write_money(writer: &mut FieldWriter, amounts: &[Money]) {
    for amount in amounts {
        writer.u128(amount.get().cast_unsigned());
    }
}

fn read_money(reader: &mut FieldReader<'_>) -> Option<Money> {
    reader.u128().map(|bits| Money::new(bits.cast_signed()))
}

fn write_count(writer: &mut FieldWriter, count: usize) {
    writer.u32(u32::try_from(count).unwrap_or(u32::MAX));
}

fn read_count(reader: &mut FieldReader<'_>) -> Option<usize> {
    usize::try_from(reader.u32()?).ok()
}

fn write_terms(writer: &mut FieldWriter, terms: &TakingsTerms) {
    for amount in [terms.amount, terms.fee, terms.minimum, terms.yearly_takings] {
        writer.amount(amount);
    }
    writer.percent(terms.share);
    writer.day(terms.final_due_date);
    for number in [terms.period_days, terms.year_days, terms.sale_transfer_code] {
        writer.u16(number);
    }
}

fn read_terms(reader: &mut FieldReader<'_>) -> Option<TakingsTerms> {
    Some(TakingsTerms {
        amount: reader.amount()?,
        fee: reader.amount()?,
        minimum: reader.amount()?,
        yearly_takings: reader.amount()?,
        share: reader.percent()?,
        final_due_date: reader.day()?,
        period_days: reader.u16()?,
        year_days: reader.u16()?,
        sale_transfer_code: reader.u16()?,
    })
}

fn write_cover_policy(writer: &mut FieldWriter, policy: &ProvisionCoverPolicy) {
    for weight in [policy.guarantee_weight, policy.collateral, policy.group] {
        writer.percent(weight);
    }
}

fn read_cover_policy(reader: &mut FieldReader<'_>) -> Option<ProvisionCoverPolicy> {
    Some(ProvisionCoverPolicy {
        guarantee_weight: reader.percent()?,
        collateral: reader.percent()?,
        group: reader.percent()?,
    })
}

impl FieldWriter {
    fn write_tag_and_ids(&mut self, tag: u8, fields: &[u128]) {
        self.u8(tag);
        for field in fields {
            self.u128(*field);
        }
    }

    pub(crate) fn write_microfinance_action(&mut self, action: &Action) {
        match action {
            Action::Disburse { loan_id, product_id, terms } => {
                self.write_tag_and_ids(1, &[*loan_id, *product_id]);
                write_terms(self, terms);
            }
            Action::Repay { id, loan_id, amount } => {
                self.write_tag_and_ids(2, &[*id, *loan_id, amount.get()]);
            }
            Action::WriteOff { loan_id } => self.write_tag_and_ids(3, &[*loan_id]),
            Action::AddGuarantee { loan_id, guarantor, amount } => {
                self.write_tag_and_ids(4, &[*loan_id, guarantor.get(), amount.get()]);
            }
            Action::ReleaseGuarantee { loan_id, guarantor } => {
                self.write_tag_and_ids(5, &[*loan_id, guarantor.get()]);
            }
            Action::CallGuarantee { id, loan_id, guarantor } => {
                self.write_tag_and_ids(6, &[*id, *loan_id, guarantor.get()]);
            }
            Action::PutCollateral { collateral_id, kind, value } => {
                self.write_tag_and_ids(7, &[*collateral_id, value.get()]);
                self.u8(kind.number());
            }
            Action::PledgeCollateral { loan_id, owner, collateral_id, amount } => {
                self.write_tag_and_ids(8, &[*loan_id, owner.get(), *collateral_id, amount.get()]);
            }
            Action::ReleaseCollateral { loan_id, owner, collateral_id } => {
                self.write_tag_and_ids(9, &[*loan_id, owner.get(), *collateral_id]);
            }
            Action::SetGroup { members } => {
                self.u8(10);
                self.list(members, |writer, member| writer.u128(member.get()));
            }
            Action::SecureByGroup { loan_id } => self.write_tag_and_ids(11, &[*loan_id]),
            Action::CallGroup { id, loan_id } => self.write_tag_and_ids(12, &[*id, *loan_id]),
            Action::SetCoverPolicy { product_id, policy } => {
                self.write_tag_and_ids(13, &[*product_id]);
                write_cover_policy(self, policy);
            }
            Action::Message(message) => {
                self.u8(14);
                message.write(self);
            }
        }
    }
}

impl FieldReader<'_> {
    pub(crate) fn read_microfinance_action(&mut self) -> Option<Action> {
        Some(match self.u8()? {
            1 => {
                Action::Disburse { loan_id: self.u128()?, product_id: self.u128()?, terms: read_terms(self)? }
            }
            2 => Action::Repay { id: self.u128()?, loan_id: self.u128()?, amount: self.amount()? },
            3 => Action::WriteOff { loan_id: self.u128()? },
            4 => Action::AddGuarantee {
                loan_id: self.u128()?,
                guarantor: self.account()?,
                amount: self.amount()?,
            },
            5 => Action::ReleaseGuarantee { loan_id: self.u128()?, guarantor: self.account()? },
            6 => {
                Action::CallGuarantee { id: self.u128()?, loan_id: self.u128()?, guarantor: self.account()? }
            }
            7 => Action::PutCollateral {
                collateral_id: self.u128()?,
                value: self.amount()?,
                kind: CollateralKind::from_number(self.u8()?)?,
            },
            8 => Action::PledgeCollateral {
                loan_id: self.u128()?,
                owner: self.account()?,
                collateral_id: self.u128()?,
                amount: self.amount()?,
            },
            9 => Action::ReleaseCollateral {
                loan_id: self.u128()?,
                owner: self.account()?,
                collateral_id: self.u128()?,
            },
            10 => Action::SetGroup {
                members: self.list(GROUP_MEMBERS_MAX.saturating_sub(1), FieldReader::account)?,
            },
            11 => Action::SecureByGroup { loan_id: self.u128()? },
            12 => Action::CallGroup { id: self.u128()?, loan_id: self.u128()? },
            13 => Action::SetCoverPolicy { product_id: self.u128()?, policy: read_cover_policy(self)? },
            14 => Action::Message(Box::new(SecurityMessage::read(self)?)),
            _ => return None,
        })
    }
}

fn write_takings_loan(writer: &mut FieldWriter, loan: &TakingsLoan) {
    write_terms(writer, &loan.terms);
    writer.day(loan.disbursed_on);
    writer.u128(loan.id);
    writer.u128(loan.product_id);
    writer.u32(loan.product_version);
    writer.u64(loan.amortisation.daily_discount_factor);
    writer.list(&loan.repayments_by_period, |writer, paid| {
        write_money(writer, &[paid.amount, paid.amount_days, paid.amount_days_squared]);
    });
    write_money(writer, &[loan.repaid, loan.repaid_via_other_shards, loan.fee_earned, loan.provision]);
    writer.optional(loan.repaid_at_write_off, |writer, repaid| write_money(writer, &[repaid]));
    writer.day(loan.as_of);
    writer.optional(loan.next_processing_day, FieldWriter::day);
}

fn read_takings_loan(reader: &mut FieldReader<'_>) -> Option<TakingsLoan> {
    let terms = read_terms(reader).filter(|terms| terms.first_validation_error().is_none())?;
    let disbursed_on = reader.day()?;
    Some(TakingsLoan {
        terms,
        disbursed_on,
        id: reader.u128()?,
        product_id: reader.u128()?,
        product_version: reader.u32()?,
        amortisation: ExpectedAmortisation::with_discount_factor(&terms, disbursed_on, reader.u64()?),
        repayments_by_period: reader.list(usize::MAX, |reader| {
            Some(PeriodRepayments {
                amount: read_money(reader)?,
                amount_days: read_money(reader)?,
                amount_days_squared: read_money(reader)?,
            })
        })?,
        repaid: read_money(reader)?,
        repaid_via_other_shards: read_money(reader)?,
        fee_earned: read_money(reader)?,
        provision: read_money(reader)?,
        repaid_at_write_off: reader.optional(read_money)?,
        as_of: reader.day()?,
        next_processing_day: reader.optional(FieldReader::day)?,
    })
}

fn write_security(writer: &mut FieldWriter, security: &LoanSecurity) {
    writer.u128(security.borrower.get());
    writer.u128(security.product_id);
    writer.flag(security.has_outstanding_debt);
    writer.map(&security.guarantees, |writer, (guarantor, guarantee)| {
        writer.u128(guarantor.get());
        let Guarantee { amount, baseline_liability, baseline_loan_debt, amount_on_hold, paid_by_guarantor } =
            *guarantee;
        write_money(
            writer,
            &[amount, baseline_liability, baseline_loan_debt, amount_on_hold, paid_by_guarantor],
        );
    });
    writer.map(&security.pledges, |writer, ((owner, id), amount)| {
        writer.u128(owner.get());
        writer.u128(*id);
        write_money(writer, &[*amount]);
    });
    writer.optional(security.liable_group_leader, |writer, leader| writer.u128(leader.get()));
    write_money(writer, &[security.paid_by_group, security.provision_relief]);
}

fn read_guarantee(reader: &mut FieldReader<'_>) -> Option<Guarantee> {
    Some(Guarantee {
        amount: read_money(reader)?,
        baseline_liability: read_money(reader)?,
        baseline_loan_debt: read_money(reader)?,
        amount_on_hold: read_money(reader)?,
        paid_by_guarantor: read_money(reader)?,
    })
}

fn read_security(reader: &mut FieldReader<'_>) -> Option<LoanSecurity> {
    Some(LoanSecurity {
        borrower: reader.account()?,
        product_id: reader.u128()?,
        has_outstanding_debt: reader.flag()?,
        guarantees: reader.map(|reader| Some((reader.account()?, read_guarantee(reader)?)))?,
        pledges: reader.map(|reader| Some(((reader.account()?, reader.u128()?), read_money(reader)?)))?,
        liable_group_leader: reader.optional(FieldReader::account)?,
        paid_by_group: read_money(reader)?,
        provision_relief: read_money(reader)?,
    })
}

impl MicrofinanceRegister {
    /// Serialises the state. The result is empty for a book that has none.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let mut writer = FieldWriter::default();
        if *self != Self::default() {
            writer.u8(STATE_VERSION);
            self.write_takings_state(&mut writer);
            self.write_security_state(&mut writer);
        }
        writer.bytes
    }

    /// Passes the serialised state to the callback. Equal books produce equal bytes.
    pub fn visit_state_bytes(&self, sink: &mut dyn FnMut(&[u8])) {
        sink(&self.to_bytes());
    }

    /// Restores the state from the zero-padded bytes of a checkpoint.
    pub(crate) fn restore(bytes: &[u8]) -> Result<Self, RestoreError> {
        let (mut state, mut reader) = (Self::default(), FieldReader::new(bytes));
        let is_valid = reader.is_at_end()
            || reader.u8() == Some(STATE_VERSION)
                && state.read_takings_state(&mut reader).is_some()
                && state.read_security_state(&mut reader).is_some()
                && reader.has_only_zeros();
        is_valid.then_some(state).ok_or(RestoreError::CorruptMicrofinance)
    }

    fn write_takings_state(&self, writer: &mut FieldWriter) {
        write_count(writer, self.takings_accounts.values().count());
        for (slot, account) in self.takings_accounts.iter_with_slots() {
            writer.u32(slot);
            write_count(writer, account.loans.len());
            for loan in &account.loans {
                write_takings_loan(writer, loan);
            }
            write_count(writer, account.repayment_intervals.len());
            for interval in &account.repayment_intervals {
                write_count(writer, interval.loan_index);
                writer.u64(interval.starts_after.get());
                writer.optional(interval.end, |writer, (end, repaid)| {
                    writer.u64(end.get());
                    write_money(writer, &[repaid]);
                });
            }
            writer.map(&account.refunds_in_flight, |writer, (id, refund)| {
                writer.u128(id.get());
                write_count(writer, refund.loan_index);
                write_money(writer, &[refund.amount]);
                writer.optional(refund.sale_date, FieldWriter::day);
            });
        }
    }

    fn read_takings_state(&mut self, reader: &mut FieldReader<'_>) -> Option<()> {
        for _ in 0..reader.u32()? {
            let slot = AccountSlot::new(reader.u32()?);
            for _ in 0..reader.u32()? {
                self.add_loan(slot, read_takings_loan(reader)?);
            }
            let account = self.takings_accounts.get_mut(slot)?;
            let loans = account.loans.len();
            for _ in 0..reader.u32()? {
                account.repayment_intervals.push(RepaymentInterval {
                    loan_index: read_count(reader).filter(|index| *index < loans)?,
                    starts_after: Timestamp::new(reader.u64()?),
                    end: reader
                        .optional(|reader| Some((Timestamp::new(reader.u64()?), read_money(reader)?)))?,
                });
            }
            account.refunds_in_flight = reader.map(|reader| {
                let id = TransferId::new(reader.u128()?);
                let loan_index = read_count(reader).filter(|index| *index < loans)?;
                Some((
                    id,
                    SaleReversalRefund {
                        loan_index,
                        amount: read_money(reader)?,
                        sale_date: reader.optional(FieldReader::day)?,
                    },
                ))
            })?;
        }
        Some(())
    }

    fn write_security_state(&self, writer: &mut FieldWriter) {
        writer.map(&self.collateral, |writer, ((owner, id), item)| {
            writer.u128(owner.get());
            writer.u128(*id);
            writer.u8(item.kind.number());
            writer.list(&item.valuations, |writer, (on, value)| {
                writer.day(*on);
                write_money(writer, &[*value]);
            });
        });
        writer.map(&self.joint_liability_groups, |writer, (_, group)| {
            writer.list(&group.members, |writer, member| writer.u128(member.get()));
        });
        writer.map(&self.security_by_loan, |writer, (id, security)| {
            writer.u128(*id);
            write_security(writer, security);
        });
        writer.map(&self.provision_cover_policies, |writer, (id, policy)| {
            writer.u128(*id);
            write_cover_policy(writer, policy);
        });
        writer.map(&self.requested_payments, |writer, (_, (action, is_applied))| {
            writer.write_microfinance_action(action);
            writer.flag(*is_applied);
        });
        write_count(writer, self.relief_recalculations.len());
        for (day, id) in &self.relief_recalculations {
            writer.day(*day);
            writer.u128(*id);
        }
        writer.map(&self.security_call_repayments, |writer, (event, (link, amount))| {
            writer.u128(*event);
            write_link(writer, link);
            write_money(writer, &[*amount]);
        });
        self.cross_shard_security.write(writer);
    }

    fn read_security_state(&mut self, reader: &mut FieldReader<'_>) -> Option<()> {
        self.collateral = reader.map(|reader| {
            let key = (reader.account()?, reader.u128()?);
            let kind = CollateralKind::from_number(reader.u8()?)?;
            let valuations =
                reader.list(RETAINED_VALUATIONS_MAX, |reader| Some((reader.day()?, read_money(reader)?)))?;
            Some((key, Collateral { kind, valuations, loans: BTreeSet::new() }))
        })?;
        self.joint_liability_groups = reader.map(|reader| {
            let members = reader.list(GROUP_MEMBERS_MAX, FieldReader::account)?;
            let leader = *members.first()?;
            Some((leader, JointLiabilityGroup { members, loans: BTreeSet::new() }))
        })?;
        self.security_by_loan = reader.map(|reader| Some((reader.u128()?, read_security(reader)?)))?;
        self.provision_cover_policies =
            reader.map(|reader| Some((reader.u128()?, read_cover_policy(reader)?)))?;
        self.requested_payments = reader.map(|reader| {
            let action = reader.read_microfinance_action()?;
            Some(((action.loan_id()?, action.payment_id()?), (action, reader.flag()?)))
        })?;
        self.relief_recalculations =
            (0..reader.u32()?).map(|_| Some((reader.day()?, reader.u128()?))).collect::<Option<_>>()?;
        self.security_call_repayments =
            reader.map(|reader| Some((reader.u128()?, (read_link(reader)?, read_money(reader)?))))?;
        self.cross_shard_security = CrossShardLoanSecurity::read(reader)?;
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
