//! Agreements on the book: one after the other, each told in history.

use crate::agreement::command::{AgreementAct, AgreementCommand, STAMPS_EACH};
use crate::agreement::status::AgreementStatus as Status;
use crate::book::Book;
use crate::outcome::Outcome;
use crate::prefetch::Prefetch;
use crate::quantity::Stamp;
use crate::receivables::status::ReceivableStatus;

const DECODES: &str = "the log takes agreements that decode";

impl Book {
    /// Applies a command of the log.
    ///
    /// # Panics
    /// Where the bytes are no such command: the log takes none that do not decode.
    pub(crate) fn apply_agreements(
        &mut self,
        body: &[u8],
        last: Stamp,
        prefetch: &Prefetch,
    ) -> Vec<Outcome<Status>> {
        let orders = match AgreementCommand::decode(body).expect(DECODES) {
            AgreementCommand::PutProduct(product) => {
                let status = self.put_deposit_product(*product, last, prefetch);
                return vec![Outcome { timestamp: last, status }];
            }
            AgreementCommand::Orders(orders) => orders,
            AgreementCommand::Lend(loans) => return self.lend(loans, last, prefetch),
        };
        let count = u64::try_from(orders.len()).unwrap_or(u64::MAX);
        let mut stamp = Stamp::new(last.get().saturating_sub(count.saturating_mul(STAMPS_EACH)));
        let mut outcomes = Vec::with_capacity(orders.len());
        for order in &orders {
            let before = stamp;
            stamp = Stamp::new(stamp.get().saturating_add(STAMPS_EACH));
            let status = match &order.act {
                AgreementAct::OpenDeposit { product_id, renews } => {
                    self.open_deposit(order, *product_id, *renews, before)
                }
                AgreementAct::CloseDeposit => self.close_deposit(order, before, prefetch),
                AgreementAct::SetRule(rule) => self.set_rule(order.account_id, rule),
                AgreementAct::EndRule => self.end_rule(order.account_id),
                AgreementAct::Decide(decision) => self.record_decision(order.account_id, decision, stamp),
                AgreementAct::WithdrawConsent { consent } => {
                    self.withdraw_consent(order.account_id, *consent, stamp)
                }
                AgreementAct::ValueTransfer { transfer_id, value_on, correction } => {
                    self.value_transfer(order, (*transfer_id, *value_on, *correction), before, prefetch)
                }
                AgreementAct::SetSweep(sweep) => self.set_sweep(order.account_id, *sweep),
                AgreementAct::EndSweep => self.end_sweep(order.account_id),
                AgreementAct::Reactivate => self.reactivate(order.account_id),
                AgreementAct::SetCustomer(record) => self.set_customer(order.account_id, record),
                AgreementAct::ClosePeriod { through } => self.close_period(*through),
                AgreementAct::ReopenPeriod { from } => self.reopen_period(*from),
                AgreementAct::Hold { reference, amount, released_by } => {
                    self.hold(order.account_id, *reference, *amount, released_by)
                }
                AgreementAct::Release { reference, left, by } => {
                    self.release(order.account_id, *reference, *left, *by)
                }
                AgreementAct::Receivable(receivable) => {
                    self.order_receivable(order.account_id, receivable, stamp, prefetch)
                }
            };
            if matches!(status, Status::Created | Status::Receivable(ReceivableStatus::Created)) {
                self.tell_agreement(order, stamp);
            }
            outcomes.push(Outcome { timestamp: stamp, status });
        }
        outcomes
    }
}
