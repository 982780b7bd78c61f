//! Rules of earlier behaviour versions, which only the replay of old log entries uses.

use super::CommandAuthoriser;
use crate::command_subjects::agreements::{
    agreement_operation, loan_if_receivable_unpaid, receivable_amount,
};
use crate::command_subjects::moved::{POST_OR_VOID, opening_balance};
use crate::command_subjects::{classify_loan_event, iter_packed_records, operation_for_record_kind};
use fen_access::check::{ApprovalRole, EventAttributes, combine_authorization_results};
use fen_access::{AccessDenial, Operation};
use fen_book::agreement::command::AgreementOperation;
use fen_book::command::kind;
use fen_book::loan::order::LoanOperation;
use fen_book::voucher::is_voucher;
use fen_book::{Account, AccountOpening, LimitChange, Transfer};

fn event(ledger: u32, amount: u128) -> EventAttributes {
    EventAttributes { ledger, amount, ..EventAttributes::default() }
}

impl CommandAuthoriser<'_> {
    /// There are no daily totals, and posting or voiding a reservation moves nothing.
    pub(super) fn authorise_records_before_v5(
        &self,
        record_kind: u16,
        bytes: &[u8],
    ) -> Result<(), AccessDenial> {
        let operation = operation_for_record_kind(record_kind);
        match record_kind {
            kind::CREATE_ACCOUNTS => {
                let accounts = iter_packed_records::<Account>(bytes);
                self.authorise(operation, accounts.map(|account| event(account.ledger.get(), 0)))
            }
            kind::OPEN_ACCOUNTS => {
                let openings = || iter_packed_records::<AccountOpening>(bytes);
                let touched =
                    |opening: AccountOpening| event(opening.account.ledger.get(), opening_balance(&opening));
                self.authorise(Operation::CreateAccounts, openings().map(touched))?;
                self.authorise_limit_changes(
                    openings().filter(|opening| !opening.limit.is_zero()).map(touched),
                )
            }
            kind::SET_LIMITS => {
                let changes = iter_packed_records::<LimitChange>(bytes);
                self.authorise(operation, changes.map(|change| event(0, change.limit.get())))
            }
            kind::END_CHAINS => self.authorise(operation, std::iter::empty()),
            _transfers => {
                let touched = |transfer: Transfer| {
                    let amount =
                        if transfer.flags.intersects(POST_OR_VOID) { 0 } else { transfer.amount.get() };
                    event(transfer.ledger.get(), amount)
                };
                self.authorise(operation, iter_packed_records(bytes).map(touched))
            }
        }
    }

    /// Repayments and reversals count as zero.
    pub(super) fn check_loan_events_before_v5(&self, events: &[LoanOperation]) -> Result<(), AccessDenial> {
        combine_authorization_results(events.iter().map(|order| {
            let (operation, product_id, amount) = classify_loan_event(&order.act);
            let counts = !matches!(
                operation,
                Operation::Repay | Operation::Prepay | Operation::Recover | Operation::Reverse
            );
            let amount = if counts { amount.get() } else { 0 };
            let touched =
                std::iter::once_with(|| self.authorisation_facts.loan_ledger_and_product(order, product_id))
                    .flat_map(|ledger_and_product| {
                        let (ledger, product) = ledger_and_product;
                        let by_name = if product_id.is_zero() { 0 } else { ledger };
                        let by_name = EventAttributes {
                            ledger: by_name,
                            product: product_id.get(),
                            amount,
                            ..EventAttributes::default()
                        };
                        [
                            by_name,
                            EventAttributes { ledger, product: product.get(), ..EventAttributes::default() },
                        ]
                    });
            self.authorise(operation, touched)
        }))
    }

    /// Only the amounts of receivables count, in no particular currency.
    pub(super) fn authorise_agreements_before_v5(
        &self,
        events: &[AgreementOperation],
    ) -> Result<(), AccessDenial> {
        combine_authorization_results(events.iter().map(|order| {
            let amount = receivable_amount(&order.act).map(|amount| event(0, amount.get()));
            self.authorise(agreement_operation(&order.act), amount.into_iter())?;
            loan_if_receivable_unpaid(&order.act, 0)
                .map_or(Ok(()), |touched| self.authorise(Operation::OpenLine, std::iter::once(touched)))
        }))
    }

    /// Applies the rule of behaviour version 6, under which any two users who may pay can post a voucher.
    pub(super) fn require_approval_of_vouchers(&self, bytes: &[u8]) -> Result<(), AccessDenial> {
        let applies = self.behaviour_version.requires_voucher_approval()
            && !self.behaviour_version.separates_duties()
            && self.approval_role == ApprovalRole::Maker;
        if applies && iter_packed_records(bytes).any(|leg| is_voucher(&leg)) {
            let reason = "it always needs maker-checker approval".to_owned();
            return Err(AccessDenial::NeedsApproval { operation: Operation::PostVoucher, reason });
        }
        Ok(())
    }
}
