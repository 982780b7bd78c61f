//! The encoding of security messages for the log, and of links and commitments for checkpoints.

use super::{
    CrossShardLoanSecurity, RemoteSecurityBorrowerState, SecurityLink, SecurityLinkReport,
    SecurityLinkRequest, SecurityMessage, SecurityMessagePayload as Payload, SecurityProviderCommitment,
    SecurityProviderRole,
};
use crate::codec::{FieldReader, FieldWriter};
use crate::loan::money::Money;
use crate::microfinance::action::GROUP_MEMBERS_MAX;
use crate::quantity::LedgerCode;
use crate::status::microfinance::MicrofinanceStatus;
use std::collections::BTreeSet;

fn write_amounts(writer: &mut FieldWriter, amounts: &[Money]) {
    for amount in amounts {
        writer.amount(amount.to_amount());
    }
}

/// Reads an amount that is neither negative nor large enough to overflow a sum.
fn read_amount(reader: &mut FieldReader<'_>) -> Option<Money> {
    reader.u128().filter(|amount| amount >> 100 == 0).map(Money::from_minor)
}

fn write_btree_set<T>(writer: &mut FieldWriter, set: &BTreeSet<T>, write: fn(&mut FieldWriter, &T)) {
    writer.u32(u32::try_from(set.len()).unwrap_or(u32::MAX));
    for element in set {
        write(writer, element);
    }
}

pub(in crate::microfinance) fn write_link(writer: &mut FieldWriter, link: &SecurityLink) {
    for id in [link.loan_id, link.provider_account.get(), link.borrower.get(), link.product_id] {
        writer.u128(id);
    }
    match link.role {
        SecurityProviderRole::Guarantor => writer.u8(1),
        SecurityProviderRole::GroupMember => writer.u8(2),
        SecurityProviderRole::CollateralOwner(collateral_id) => {
            writer.u8(3);
            writer.u128(collateral_id);
        }
        SecurityProviderRole::RefundPayee => writer.u8(4),
    }
}

pub(in crate::microfinance) fn read_link(reader: &mut FieldReader<'_>) -> Option<SecurityLink> {
    Some(SecurityLink {
        loan_id: reader.u128()?,
        provider_account: reader.account()?,
        borrower: reader.account()?,
        product_id: reader.u128()?,
        role: match reader.u8()? {
            1 => SecurityProviderRole::Guarantor,
            2 => SecurityProviderRole::GroupMember,
            3 => SecurityProviderRole::CollateralOwner(reader.u128()?),
            4 => SecurityProviderRole::RefundPayee,
            _ => return None,
        },
    })
}

fn write_request(writer: &mut FieldWriter, request: &SecurityLinkRequest) {
    writer.u64(request.sequence);
    write_amounts(writer, &[request.amount, request.amount_on_hold, request.total_to_pay]);
}

fn read_request(reader: &mut FieldReader<'_>) -> Option<SecurityLinkRequest> {
    Some(SecurityLinkRequest {
        sequence: reader.u64()?,
        amount: read_amount(reader)?,
        amount_on_hold: read_amount(reader)?,
        total_to_pay: read_amount(reader)?,
    })
}

fn read_report(reader: &mut FieldReader<'_>) -> Option<SecurityLinkReport> {
    Some(SecurityLinkReport {
        sequence: reader.u64()?,
        total_paid: read_amount(reader)?,
        available_cover: read_amount(reader)?,
        is_revalued: reader.flag()?,
    })
}

impl SecurityMessage {
    pub(in crate::microfinance) fn write(&self, writer: &mut FieldWriter) {
        writer.u128(self.from.get());
        match &self.payload {
            Payload::ListUndelivered(loan_id) => {
                writer.u8(1);
                writer.u128(*loan_id);
            }
            Payload::CoverInquiry(link, amount) => {
                writer.u8(2);
                write_link(writer, link);
                write_amounts(writer, &[*amount]);
            }
            Payload::ArrearsInquiry(leader) => {
                writer.u8(3);
                writer.u128(leader.get());
            }
            Payload::GroupInquiry { ledger, is_member, has_leavers } => {
                writer.u8(4);
                writer.u32(ledger.get());
                writer.flag(*is_member);
                writer.flag(*has_leavers);
            }
            Payload::InquiryPassed => writer.u8(5),
            Payload::Rejected(status) => {
                writer.u8(6);
                writer.u16(status.number());
            }
            Payload::LinkRequest(link, request) => {
                writer.u8(7);
                write_link(writer, link);
                write_request(writer, request);
            }
            Payload::LinkReport(link, report) => {
                writer.u8(8);
                write_link(writer, link);
                writer.u64(report.sequence);
                write_amounts(writer, &[report.total_paid, report.available_cover]);
                writer.flag(report.is_revalued);
            }
            Payload::GroupUpdate(version, members) | Payload::GroupRecovered(version, members) => {
                writer.u8(if matches!(self.payload, Payload::GroupUpdate(..)) { 9 } else { 11 });
                writer.u64(*version);
                writer.list(members, |writer, member| writer.u128(member.get()));
            }
            Payload::GroupStored(version) => {
                writer.u8(10);
                writer.u64(*version);
            }
        }
    }

    pub(in crate::microfinance) fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        let from = reader.account()?;
        let payload = match reader.u8()? {
            1 => Payload::ListUndelivered(reader.u128()?),
            2 => Payload::CoverInquiry(read_link(reader)?, read_amount(reader)?),
            3 => Payload::ArrearsInquiry(reader.account()?),
            4 => Payload::GroupInquiry {
                ledger: LedgerCode::new(reader.u32()?),
                is_member: reader.flag()?,
                has_leavers: reader.flag()?,
            },
            5 => Payload::InquiryPassed,
            6 => Payload::Rejected(MicrofinanceStatus::from_number(reader.u16()?)?),
            7 => Payload::LinkRequest(read_link(reader)?, read_request(reader)?),
            8 => Payload::LinkReport(read_link(reader)?, read_report(reader)?),
            9 => Payload::GroupUpdate(reader.u64()?, reader.list(GROUP_MEMBERS_MAX, FieldReader::account)?),
            10 => Payload::GroupStored(reader.u64()?),
            11 => {
                Payload::GroupRecovered(reader.u64()?, reader.list(GROUP_MEMBERS_MAX, FieldReader::account)?)
            }
            _ => return None,
        };
        Some(Self { from, payload })
    }
}

impl CrossShardLoanSecurity {
    pub(in crate::microfinance) fn write(&self, writer: &mut FieldWriter) {
        write_btree_set(writer, &self.verified_remote_accounts, |writer, account| writer.u128(account.get()));
        writer.map(&self.borrower_side_links, |writer, (link, state)| {
            write_link(writer, link);
            write_request(writer, &state.request);
            write_amounts(writer, &[state.payments_applied, state.called_uncollected]);
            writer.optional(state.available_cover, |writer, available| write_amounts(writer, &[available]));
        });
        write_btree_set(writer, &self.unacknowledged_links, write_link);
        writer.map(&self.provider_commitments, |writer, (key, commitment)| {
            write_link(writer, &commitment.link);
            write_request(writer, &commitment.fulfilled_request);
            write_amounts(writer, &[commitment.paid_by_guarantor]);
            writer.flag(self.revalued_commitments.contains(key));
        });
        writer.map(&self.group_versions, |writer, (leader, version)| {
            writer.u128(leader.get());
            writer.u64(*version);
        });
        write_btree_set(writer, &self.outdated_members, |writer, (leader, member)| {
            writer.u128(leader.get());
            writer.u128(member.get());
        });
    }

    pub(in crate::microfinance) fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        let verified_remote_accounts = (0..reader.u32()?).map(|_| reader.account()).collect::<Option<_>>()?;
        let borrower_side_links = reader.map(|reader| {
            let (link, request) = (read_link(reader)?, read_request(reader)?);
            let (payments_applied, called_uncollected) = (read_amount(reader)?, read_amount(reader)?);
            Some((
                link,
                RemoteSecurityBorrowerState {
                    request,
                    payments_applied,
                    called_uncollected,
                    available_cover: reader.optional(read_amount)?,
                },
            ))
        })?;
        let unacknowledged_links = (0..reader.u32()?).map(|_| read_link(reader)).collect::<Option<_>>()?;
        let mut state =
            Self { verified_remote_accounts, borrower_side_links, unacknowledged_links, ..Self::default() };
        for _ in 0..reader.u32()? {
            let commitment = SecurityProviderCommitment {
                link: read_link(reader)?,
                fulfilled_request: read_request(reader)?,
                paid_by_guarantor: read_amount(reader)?,
            };
            let key = commitment.link.commitment_key();
            state.provider_commitments.insert(key, commitment);
            state.revalued_commitments.extend(reader.flag()?.then_some(key));
        }
        state.group_versions = reader.map(|reader| Some((reader.account()?, reader.u64()?)))?;
        for _ in 0..reader.u32()? {
            state.outdated_members.insert((reader.account()?, reader.account()?));
        }
        Some(state)
    }
}
