//! Applies agreement operations to the book in order and records each in history.

use super::command::{TIMESTAMPS_PER_DECIDED_LOAN, TIMESTAMPS_PER_OPERATION};
use super::lending::DecidedLoan;
use crate::agreement::command::{AgreementAction, AgreementCommand};
use crate::bank_ids::Originator;
use crate::context::CommandContext;
use crate::deposit::value_date::ValueDateRequest;
use crate::outcome::TimestampedStatus;
use crate::quantity::Timestamp;
use crate::status::agreement::AgreementStatus as Status;
use crate::status::receivable::ReceivableStatus;
use crate::{Book, LoanNumber};

const UNDECODABLE_COMMAND_MESSAGE: &str = "the log accepts only decodable agreement commands";

impl Book {
    /// Applies an agreement command from the log.
    ///
    /// # Panics
    /// Panics if the bytes are not an agreement command. The log accepts only commands that decode.
    pub(crate) fn apply_encoded_agreement_command(
        &mut self,
        body: &[u8],
        last: Timestamp,
        context: &CommandContext<'_>,
    ) -> Vec<TimestampedStatus<Status>> {
        let operations = match AgreementCommand::decode(body).expect(UNDECODABLE_COMMAND_MESSAGE) {
            AgreementCommand::PutProduct(product) => {
                let status = self.put_deposit_product(*product, last, context);
                return vec![TimestampedStatus { timestamp: last, status }];
            }
            AgreementCommand::Orders(operations) => operations,
            AgreementCommand::Lend(loans) => {
                return self.record_decisions_and_disburse(loans, last, context);
            }
        };
        let timestamps_per_operation = AgreementCommand::timestamps_per_operation(body);
        let count = u64::try_from(operations.len()).unwrap_or(u64::MAX);
        let mut timestamp = last.minus(count.saturating_mul(timestamps_per_operation));
        let mut outcomes = Vec::with_capacity(operations.len());
        for operation in &operations {
            let previous_timestamp = timestamp;
            timestamp = timestamp.plus(timestamps_per_operation);
            let status = match &operation.act {
                AgreementAction::OpenDeposit { product_id, renews } => self.open_deposit(
                    operation.account_id,
                    operation.effective_on,
                    *product_id,
                    *renews,
                    previous_timestamp,
                ),
                AgreementAction::CloseDeposit => self.close_deposit(
                    operation.account_id,
                    operation.effective_on,
                    previous_timestamp,
                    context,
                ),
                AgreementAction::SetRule(rule) => self.set_spending_rule(operation.account_id, rule),
                AgreementAction::EndRule => self.end_spending_rule(operation.account_id),
                AgreementAction::Decide(decision) => {
                    self.record_decision(operation.account_id, decision, timestamp, context.cross_shard)
                }
                AgreementAction::WithdrawConsent { consent } => {
                    self.withdraw_consent(operation.account_id, *consent, timestamp)
                }
                AgreementAction::ValueTransfer { transfer_id, value_on, correction } => self
                    .set_transfer_value_date(
                        operation.account_id,
                        ValueDateRequest {
                            transfer_id: *transfer_id,
                            value_on: *value_on,
                            correction: *correction,
                        },
                        previous_timestamp,
                        context,
                    ),
                AgreementAction::SetSweep(sweep) => self.set_sweep(operation.account_id, *sweep),
                AgreementAction::Microfinance(action) => self.apply_microfinance(
                    operation.account_id,
                    operation.effective_on,
                    action,
                    previous_timestamp,
                    context,
                ),
                AgreementAction::EndSweep => self.end_sweep(operation.account_id),
                AgreementAction::Reactivate => self.reactivate_dormant_account(operation.account_id),
                AgreementAction::Collections(order) => {
                    self.apply_collection_case_operation(operation.account_id, order)
                }
                AgreementAction::SetCustomer(record) => self.set_customer(operation.account_id, record),
                AgreementAction::ClosePeriod { through, valuation } => {
                    self.close_accounting_period(*through, *valuation)
                }
                AgreementAction::ReopenPeriod { from } => self.reopen_accounting_period(*from),
                AgreementAction::SetExchangeRate { from, rate } => {
                    self.set_exchange_rate((*from, *rate), timestamp, context)
                }
                AgreementAction::Hold { reference, amount, released_by } => {
                    self.place_hold(operation.account_id, *reference, *amount, released_by)
                }
                AgreementAction::Release { reference, left, by } => {
                    let status = self.release_hold(operation.account_id, *reference, *left, *by);
                    if status == Status::Created {
                        self.microfinance
                            .cross_shard_security
                            .queue_guarantee_cover_report(operation.account_id, LoanNumber(*reference));
                    }
                    status
                }
                AgreementAction::Receivable(receivable) => {
                    self.apply_receivable_operation(operation.account_id, receivable, timestamp, context)
                }
            };
            if matches!(status, Status::Created | Status::Receivable(ReceivableStatus::Created)) {
                self.record_agreement(operation, timestamp);
            }
            outcomes.push(TimestampedStatus { timestamp, status });
        }
        outcomes
    }

    /// Records each decision and disburses its loan. Once the decision is recorded, the outcome is the loan's
    /// own status.
    fn record_decisions_and_disburse(
        &mut self,
        loans: Vec<DecidedLoan>,
        last: Timestamp,
        context: &CommandContext<'_>,
    ) -> Vec<TimestampedStatus<Status>> {
        let count = u64::try_from(loans.len()).unwrap_or(u64::MAX);
        let mut timestamp = last.minus(count.saturating_mul(TIMESTAMPS_PER_DECIDED_LOAN));
        let mut outcomes = Vec::with_capacity(loans.len());
        for mut loan in loans {
            let decision_timestamp = timestamp.plus(TIMESTAMPS_PER_OPERATION);
            timestamp = timestamp.plus(TIMESTAMPS_PER_DECIDED_LOAN);
            let decision_status = loan.check_matches_decision().unwrap_or_else(|| {
                self.record_decision(
                    loan.account_id(),
                    &loan.decision,
                    decision_timestamp,
                    context.cross_shard,
                )
            });
            if decision_status == Status::Created {
                self.record_agreement(&loan.to_decision_operation(), decision_timestamp);
            }
            outcomes.push(if matches!(decision_status, Status::Created | Status::Exists) {
                let TimestampedStatus { timestamp, status } =
                    self.apply_loan_operation(&mut loan.order, Originator::Client, timestamp, context);
                TimestampedStatus { timestamp, status: Status::Loan(status) }
            } else {
                TimestampedStatus { timestamp: decision_timestamp, status: decision_status }
            });
        }
        outcomes
    }
}
