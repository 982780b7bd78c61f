//! Products, as far as they affect accounts and transfers. Each has control accounts, a few of which clients
//! may post to.
//!
//! **Not modelled, by design.** Loans are not modelled, because refolding their events serves as their model.
//! The model is also never given inconsistent products or product ids large enough to be hashed.

use crate::Model;
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::control::ROLES;
use fen_book::loan::product::Product;
use fen_book::loan::product_status::ProductStatus as Status;
use fen_book::{Account, AccountId, Code, TIMESTAMP_MAX, Timestamp, TimestampedStatus, TransferId};

/// The upper 64 bits of every id reserved for the bank.
const RESERVED_ID_UPPER_BITS: u128 = u64::MAX as u128;

impl Model {
    /// Executes a loan command that activates a product.
    pub(crate) fn execute_loan_command(&mut self, body: &[u8], timestamp: Timestamp) -> LoanReply {
        let Ok(LoanCommand::PutProduct(product)) = LoanCommand::decode(body) else {
            unreachable!("loans have their own model: refolding their events")
        };
        let status = self.put_product(&product, timestamp);
        LoanReply::Product(TimestampedStatus { timestamp, status })
    }

    fn put_product(&mut self, product: &Product, timestamp: Timestamp) -> Status {
        assert_eq!(product.first_validation_error(), None, "the model is given only consistent products");
        assert!(product.id < 1 << 55, "the model is given products whose ids are not hashed");
        let before = self.products.iter().rev().find(|existing| existing.id == product.id);
        match before {
            Some(before) if before.ledger != product.ledger => return Status::LedgerMustNotChange,
            Some(before) if before == product => return Status::Exists,
            Some(_) => {}
            None if control_accounts(product).any(|id| self.account_as_opened(id).is_some()) => {
                return Status::ControlAccountExists;
            }
            None => {
                for (role, id) in (0..).zip(control_accounts(product)) {
                    let offset_from_last = ROLES as u64 - 1 - u64::from(role);
                    self.accounts.push(Account {
                        id,
                        ledger: product.ledger,
                        code: Code::new(9_000 + role),
                        timestamp: Timestamp::new(timestamp.get() - offset_from_last),
                        ..Account::default()
                    });
                }
            }
        }
        self.products.push(product.clone());
        Status::Created
    }

    /// Returns whether an account is a product's control account.
    pub(crate) fn is_control_account(&self, account: AccountId) -> bool {
        self.products.iter().any(|product| control_accounts(product).any(|id| id == account))
    }

    /// Returns whether clients may not post to an account. The exceptions are the settlement accounts of loan
    /// buyers (14), funders (16 to 23), and subsidy and compensation providers (24, 25), which accept
    /// immediately posted transfers.
    pub(crate) fn rejects_client_postings(&self, account: AccountId, is_pending: bool) -> bool {
        let is_settlement_account = matches!(account.get() & 0xff, 14 | 16..=25);
        self.is_control_account(account) && (is_pending || !is_settlement_account)
    }
}

fn control_accounts(product: &Product) -> impl Iterator<Item = AccountId> {
    let product = product.number();
    (0..ROLES as u128)
        .map(move |role| AccountId::new(RESERVED_ID_UPPER_BITS << 64 | product.get() << 8 | role))
}

/// Returns whether a transfer id is a timestamp under the bank's upper half, which is the form used for the
/// bank's own postings.
pub(crate) fn is_bank_posting_id(id: TransferId) -> bool {
    let lowest = RESERVED_ID_UPPER_BITS << 64;
    (lowest..=lowest + u128::from(TIMESTAMP_MAX.get())).contains(&id.get())
}
