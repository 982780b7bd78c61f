//! Writes history other than transfers: [non-money records](crate::non_money) of applied commands and their
//! callers.

pub mod callers;
pub mod non_money;
mod notice;
mod recording;

use crate::account_opening::LimitChange;
use crate::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use crate::deposit::product::DepositProduct;
use crate::history::non_money::{
    AGREEMENT_CODE, BODY_MAX, BUSINESS_DATE_CODE, DEPOSIT_PRODUCT_CODE, GRANTS_CODE, LIMIT_CODE,
    NonMoneyRecord, PAYMENT_FILE_RECORD_CODE, PRODUCT_CODE,
};
use crate::journal::NO_SLOT;
use crate::loan::command::LoanCommand;
use crate::loan::order::LoanOperation;
use crate::payment_files::BatchOperation;
use crate::quantity::{AccountId, Amount, BusinessDate, Code, LedgerCode, Timestamp};
use crate::{Book, ProductNumber};
use fen_loans::codes::EVENT_CODE;
use fen_loans::product::Product;
use fen_terms::Day;
use zerocopy::IntoBytes;

impl Book {
    fn write_non_money_record(&mut self, non_money: &NonMoneyRecord) {
        assert!(non_money.body.len() <= BODY_MAX, "a single-event command fits in a non-money record");
        let timestamp = self.journal_tail.last_transfer_timestamp();
        for record in non_money.to_journal_records(timestamp) {
            self.journal_tail.reserve_record_space();
            self.journal_tail.push(&record, [NO_SLOT, NO_SLOT]);
        }
    }

    /// Records an account's new limit.
    pub(crate) fn record_limit_change(&mut self, account_id: AccountId, limit: Amount, timestamp: Timestamp) {
        let ledger = self.accounts.slot_of(account_id).map(|slot| self.accounts.get(slot).ledger);
        self.write_non_money_record(&NonMoneyRecord {
            code: Code::new(LIMIT_CODE),
            ledger: ledger.unwrap_or_default(),
            about: account_id.get(),
            product_id: ProductNumber::ZERO,
            day: BusinessDate::default(),
            stamp: timestamp,
            body: LimitChange { account_id, limit }.as_bytes().to_vec(),
        });
    }

    /// Records that a product is in force.
    pub(crate) fn record_loan_product(&mut self, product: &Product, timestamp: Timestamp) {
        self.write_non_money_record(&NonMoneyRecord {
            code: Code::new(PRODUCT_CODE),
            ledger: product.ledger,
            about: product.id,
            product_id: product.number(),
            day: BusinessDate::default(),
            stamp: timestamp,
            body: LoanCommand::PutProduct(Box::new(product.clone())).encode(),
        });
    }

    /// Records an accepted loan event.
    pub(crate) fn record_loan_event(
        &mut self,
        order: &LoanOperation,
        product_id: ProductNumber,
        timestamp: Timestamp,
    ) {
        let ledger = self.loans.product(product_id).map(|product| product.ledger);
        self.write_non_money_record(&NonMoneyRecord {
            code: Code::new(EVENT_CODE.saturating_add(order.act.number())),
            ledger: ledger.unwrap_or_default(),
            about: order.loan_id.get(),
            product_id,
            day: order.effective_on,
            stamp: timestamp,
            body: LoanCommand::Orders(vec![order.clone()]).encode(),
        });
    }

    /// Records that a deposit product is in force.
    pub(crate) fn record_deposit_product(&mut self, product: &DepositProduct, timestamp: Timestamp) {
        self.write_non_money_record(&NonMoneyRecord {
            code: Code::new(DEPOSIT_PRODUCT_CODE),
            ledger: product.ledger,
            about: product.id,
            product_id: ProductNumber(product.id),
            day: BusinessDate::default(),
            stamp: timestamp,
            body: AgreementCommand::PutProduct(Box::new(product.clone())).encode(),
        });
    }

    /// Records an agreement on an account.
    pub(crate) fn record_agreement(&mut self, order: &AgreementOperation, timestamp: Timestamp) {
        if let AgreementAction::Receivable(receivable) = &order.act {
            return self.record_receivable_event(order, receivable.receivable_id, timestamp);
        }
        let ledger = self.accounts.slot_of(order.account_id).map(|slot| self.accounts.get(slot).ledger);
        self.write_non_money_record(&NonMoneyRecord {
            code: Code::new(AGREEMENT_CODE),
            ledger: ledger.unwrap_or_default(),
            about: order.account_id.get(),
            product_id: if let AgreementAction::OpenDeposit { product_id, .. } = order.act {
                ProductNumber(product_id)
            } else {
                ProductNumber::ZERO
            },
            day: BusinessDate::from(self.loans.today()),
            stamp: timestamp,
            body: AgreementCommand::Orders(vec![order.clone()]).encode(),
        });
    }

    /// Records an event on a receivable, under the receivable's id and with its debtor.
    fn record_receivable_event(&mut self, order: &AgreementOperation, id: u128, timestamp: Timestamp) {
        let found = self.receivables.find_claim_index(id).map(|at| self.receivables.claim_at(at));
        let (account_id, ledger) = found.map_or_default(|claim| (claim.debtor, claim.ledger));
        let order = AgreementOperation { account_id, ..order.clone() };
        self.write_non_money_record(&NonMoneyRecord {
            code: Code::new(AGREEMENT_CODE),
            ledger,
            about: id,
            product_id: ProductNumber::ZERO,
            day: BusinessDate::from(self.loans.today()),
            stamp: timestamp,
            body: AgreementCommand::Orders(vec![order]).encode(),
        });
    }

    /// Records the permissions that apply from now on, for a log owner that uses them for authorisation. At
    /// most [`BODY_MAX`] bytes.
    pub fn record_grants(&mut self, grants: &str) {
        self.write_text_record(GRANTS_CODE, grants);
    }

    pub(crate) fn write_text_record(&mut self, code: u16, text: &str) {
        self.write_non_money_record(&NonMoneyRecord {
            code: Code::new(code),
            ledger: LedgerCode::default(),
            about: 0,
            product_id: ProductNumber::ZERO,
            day: BusinessDate::default(),
            stamp: self.clock,
            body: text.as_bytes().to_vec(),
        });
    }

    /// Records a command that the payment file registry accepted.
    pub(crate) fn record_file_command(&mut self, order: &BatchOperation, timestamp: Timestamp) {
        self.write_non_money_record(&NonMoneyRecord {
            code: Code::new(PAYMENT_FILE_RECORD_CODE),
            ledger: LedgerCode::default(),
            about: order.key(),
            product_id: ProductNumber::ZERO,
            day: BusinessDate::default(),
            stamp: timestamp,
            body: order.encode(),
        });
    }

    /// Starts and records a business date. Does nothing if the date has already started.
    pub(crate) fn begin_business_date(&mut self, day: Day, last_before: Timestamp) {
        if self.loans.business_days.today().is_some_and(|today| day <= today) {
            return;
        }
        self.loans.business_days.begin_business_day(day, last_before);
        let closed = day.plus_days(-1).unwrap_or(day);
        let through = BusinessDate::from(closed);
        self.write_non_money_record(&NonMoneyRecord {
            code: Code::new(BUSINESS_DATE_CODE),
            ledger: LedgerCode::default(),
            about: 0,
            product_id: ProductNumber::ZERO,
            day: BusinessDate::from(day),
            stamp: last_before,
            body: LoanCommand::DayEnd { through, loans_max: 0 }.encode(),
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::non_money::trailing_non_money_record;

    #[test]
    fn new_day_records_the_closed_day() {
        let mut book = Book::new();
        let day = |number| Day::from_number(number).unwrap();
        book.begin_business_date(day(20_001), Timestamp::new(7));
        book.begin_business_date(day(20_001), Timestamp::new(9));
        let record = trailing_non_money_record(&book.journal_tail().open_chunk().records).unwrap();
        assert_eq!((record.day, record.stamp), (BusinessDate::new(20_001), Timestamp::new(7)));
        let closed = LoanCommand::DayEnd { through: BusinessDate::new(20_000), loans_max: 0 };
        assert_eq!(LoanCommand::decode(&record.body), Ok(closed));
    }
}
