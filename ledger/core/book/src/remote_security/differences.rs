//! Compares the borrower's side of each link with the party's side, for the verification of a cluster.
//!
//! The two sides are read at different times, the party's last. A party whose sequence number is higher has received another
//! request in between, and is not compared.

use crate::LoanNumber;
use crate::agreement::command::AgreementOperation;
use crate::microfinance::remote::{
    SecurityLink, SecurityLinkReport, SecurityMessagePayload as Payload, SecurityProviderRole,
};
use crate::quantity::{AccountId, Amount};
use fen_loans::money::Money;
use std::collections::BTreeMap;

/// A difference between a loan and its guarantor, collateral owner, group member or payer on another shard.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SecurityDifference {
    /// The loan.
    pub loan_id: LoanNumber,
    /// The account on the other shard.
    pub party: AccountId,
    /// The kind of difference.
    pub kind: SecurityDifferenceKind,
}

/// The kind of a [`SecurityDifference`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SecurityDifferenceKind {
    /// The party's shard lacks a request that it has acknowledged.
    RequestLost,
    /// The product's clearing account holds this amount for the party.
    RefundOutstanding(Amount),
    /// The party owes this amount to the product's clearing account.
    PaymentOutstanding(Amount),
}

fn payload_of(operation: &AgreementOperation) -> Option<&Payload> {
    Some(&operation.act.as_microfinance()?.message()?.payload)
}

/// Compares [`Book::acknowledged_security_requests`](crate::Book::acknowledged_security_requests) with the
/// [replies](crate::Book::security_replies) of the parties' books, which can be in any order.
pub fn find_security_differences(
    requests: &[AgreementOperation],
    replies: &[AgreementOperation],
) -> Vec<SecurityDifference> {
    let report_of = |payload: &Payload| {
        if let Payload::LinkReport(link, report) = payload { Some((*link, *report)) } else { None }
    };
    let reports: BTreeMap<SecurityLink, SecurityLinkReport> =
        replies.iter().filter_map(payload_of).filter_map(report_of).collect();
    let compare = |payload: &Payload| {
        let Payload::LinkRequest(link, request) = payload else { return None };
        let kind = match reports.get(link) {
            Some(report) if report.sequence > request.sequence => return None,
            Some(report) if report.sequence == request.sequence => {
                outstanding_amount(link.role, report.total_paid - request.total_to_pay)?
            }
            Some(_) | None => SecurityDifferenceKind::RequestLost,
        };
        Some(SecurityDifference { loan_id: link.loan_id, party: link.provider_account, kind })
    };
    requests.iter().filter_map(payload_of).filter_map(compare).collect()
}

/// Interprets the excess of the party's total over the loan's.
fn outstanding_amount(role: SecurityProviderRole, excess: Money) -> Option<SecurityDifferenceKind> {
    let owed_to_party = if role == SecurityProviderRole::RefundPayee { -excess } else { excess };
    if owed_to_party.is_zero() {
        None
    } else if owed_to_party.is_positive() {
        Some(SecurityDifferenceKind::RefundOutstanding(owed_to_party.to_amount()))
    } else {
        Some(SecurityDifferenceKind::PaymentOutstanding((-owed_to_party).to_amount()))
    }
}
