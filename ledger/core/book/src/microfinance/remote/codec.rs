//! The encoding of security messages for the log, and of links and commitments for checkpoints.

use super::{
    CrossShardLoanSecurity, RemoteSecurityBorrowerState, SecurityLink, SecurityLinkReport,
    SecurityLinkRequest, SecurityMessage, SecurityMessagePayload as Payload, SecurityProviderCommitment,
    SecurityProviderRole,
};
use crate::codec::{AtMost, Field, FieldReader, FieldWriter, Format};
use crate::layout;
use crate::microfinance::action::GROUP_MEMBERS_MAX;
use crate::status::microfinance::MicrofinanceStatus;
use fen_loans::money::Money;

/// An amount that is neither negative nor large enough to overflow a sum.
struct Summable;

impl Format<Money> for Summable {
    fn write(money: &Money, writer: &mut FieldWriter) {
        writer.put(&money.to_amount());
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Money> {
        reader.u128().filter(|amount| amount >> 100 == 0).map(Money::from_minor)
    }
}

layout!(SecurityMessage { from, payload });
layout!(enum Payload: u8 {
    1 => ListUndelivered(loan_id),
    2 => CoverInquiry(link, amount as Summable),
    3 => ArrearsInquiry(leader),
    4 => GroupInquiry { ledger, is_member, has_leavers },
    5 => InquiryPassed,
    6 => Rejected(status),
    7 => LinkRequest(link, request),
    8 => LinkReport(link, report),
    9 => GroupUpdate(version, members as AtMost<GROUP_MEMBERS_MAX>),
    10 => GroupStored(version),
    11 => GroupRecovered(version, members as AtMost<GROUP_MEMBERS_MAX>),
});
layout!(numbered MicrofinanceStatus);
layout!(SecurityLink { loan_id, provider_account, borrower, product_id, role });
layout!(enum SecurityProviderRole: u8 {
    1 => Guarantor,
    2 => GroupMember,
    3 => CollateralOwner(collateral_id),
    4 => RefundPayee,
});
layout!(SecurityLinkRequest {
    sequence, amount as Summable, amount_on_hold as Summable, total_to_pay as Summable,
});
layout!(SecurityLinkReport { sequence, total_paid as Summable, available_cover as Summable, is_revalued });
layout!(RemoteSecurityBorrowerState {
    request, payments_applied as Summable, called_uncollected as Summable, available_cover as Option<Summable>,
});
layout!(SecurityProviderCommitment { link, fulfilled_request, paid_by_guarantor as Summable });

impl Field for CrossShardLoanSecurity {
    fn write(&self, writer: &mut FieldWriter) {
        writer.put(&self.verified_remote_accounts);
        writer.put(&self.borrower_side_links);
        writer.put(&self.unacknowledged_links);
        writer.map(&self.provider_commitments, |writer, (key, commitment)| {
            writer.put(commitment);
            writer.put(&self.revalued_commitments.contains(key));
        });
        writer.put(&self.group_versions);
        writer.put(&self.outdated_members);
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        let (verified_remote_accounts, borrower_side_links, unacknowledged_links) = reader.get()?;
        let mut state =
            Self { verified_remote_accounts, borrower_side_links, unacknowledged_links, ..Self::default() };
        for _ in 0..reader.u32()? {
            let (commitment, is_revalued): (SecurityProviderCommitment, bool) = reader.get()?;
            let key = commitment.link.commitment_key();
            state.provider_commitments.insert(key, commitment);
            state.revalued_commitments.extend(is_revalued.then_some(key));
        }
        (state.group_versions, state.outdated_members) = reader.get()?;
        Some(state)
    }
}
