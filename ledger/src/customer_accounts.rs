//! Opens the accounts of customers: the first account of a new customer, or a further account of an existing one.
//!
//! **Invariants.** Such an account cannot be overdrawn. Its id is a hash of the request's id, so a retry finds the same
//! account on any node, and neighbouring request ids give unrelated customers. The hash must never change. The account
//! keeps the request's id in `user_data_128`, so a request whose hash collides with another's is rejected.

use crate::error::InvalidRequest;
use crate::{AccountSearch, AsyncLedger, Ledger, LedgerResult};
use fen_book::{Account, AccountFlags, AccountId, Code, CreateAccountStatus, LedgerCode};
use sha2::{Digest as _, Sha256};

/// The numbers of new customers have this bit and none above it. They fit a signed 64-bit column, and lie above short
/// account numbers and the upper halves of time-ordered ids.
const NEW_CUSTOMER_BIT: u64 = 1 << 62;

/// A request to open an account that cannot be overdrawn.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NewAccount {
    /// The idempotency key: a retry with the same id returns the same account. It must not be zero.
    pub id: u128,
    /// The currency, as an ISO 4217 numeric code.
    pub ledger: LedgerCode,
    /// The bank's code for the kind of account.
    pub code: Code,
}

/// A customer's account that is open.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OpenedAccount {
    /// The account's id.
    pub account_id: AccountId,
    /// The customer's number.
    pub customer_id: u64,
}

impl NewAccount {
    /// Creates a request for an account with the code 1.
    pub const fn new(id: u128, ledger: LedgerCode) -> Self {
        Self { id, ledger, code: Code::new(1) }
    }

    /// Returns the ids that the request opens for this customer, or for a new one. A new customer's number is also the id of
    /// the first account.
    pub fn ids(self, customer: Option<u64>) -> OpenedAccount {
        let digest = Sha256::digest(self.id.to_be_bytes());
        let hash = digest[..8].iter().fold(0, |hash, byte| hash << 8 | u64::from(*byte));
        let customer_id = customer.unwrap_or(NEW_CUSTOMER_BIT | hash >> 2);
        let account_id = match customer {
            // The book rejects this id with `id_must_not_be_zero`.
            _ if self.id == 0 => 0,
            Some(_) => u128::from(customer_id) << 64 | u128::from(hash),
            None => u128::from(customer_id),
        };
        OpenedAccount { account_id: AccountId::new(account_id), customer_id }
    }

    /// Returns the event of `create_accounts` that opens the account for this customer, or for a new one.
    pub fn to_account(self, customer: Option<u64>) -> Account {
        Account {
            id: self.ids(customer).account_id,
            user_data_128: self.id,
            ledger: self.ledger,
            code: self.code,
            flags: AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS,
            ..Account::default()
        }
    }
}

impl OpenedAccount {
    /// Returns the account if the status of its opening is a success.
    ///
    /// # Errors
    /// Returns [`InvalidRequest::AccountRejected`] for any other status.
    pub fn check(self, status: CreateAccountStatus) -> Result<Self, InvalidRequest> {
        let is_open = matches!(status, CreateAccountStatus::Created | CreateAccountStatus::Exists);
        if is_open { Ok(self) } else { Err(InvalidRequest::AccountRejected(status)) }
    }
}

/// Returns the search that finds an account if the customer exists.
pub fn any_account_of(customer: u64) -> AccountSearch {
    AccountSearch { customer: Some(customer), limit: 1, ..AccountSearch::default() }
}

impl Ledger {
    /// Checks that a customer has an account.
    ///
    /// # Errors
    /// Returns [`InvalidRequest::UnknownCustomer`] if there is none.
    pub fn require_customer(&self, customer: u64) -> LedgerResult<()> {
        let is_known = !self.search_accounts(&any_account_of(customer))?.is_empty();
        if is_known { Ok(()) } else { Err(InvalidRequest::UnknownCustomer(customer).into()) }
    }

    pub(crate) fn submit_further_account(
        &self,
        customer: u64,
        account: NewAccount,
    ) -> LedgerResult<CreateAccountStatus> {
        self.require_customer(customer)?;
        Ok(self.create_accounts(&[account.to_account(Some(customer))])?[0].status)
    }
}

impl AsyncLedger {
    pub(crate) async fn submit_further_account(
        &self,
        customer: u64,
        account: NewAccount,
    ) -> LedgerResult<CreateAccountStatus> {
        self.spawn_query(move |ledger| ledger.submit_further_account(customer, account)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{LedgerError, Timestamp};

    const CNY: LedgerCode = LedgerCode::new(156);

    #[test]
    fn ids_never_change() {
        // The SHA-256 digest of 15 zero bytes and a one starts with `7c3ccd10bb7ec37b`.
        let request = NewAccount::new(1, CNY);
        assert_eq!(request.ids(None).customer_id, 0x5f0f_3344_2edf_b0de);
        assert_eq!(request.ids(Some(7)).account_id.get(), 0x7_7c3c_cd10_bb7e_c37b);
    }

    #[test]
    fn retry_returns_the_same_account_and_a_changed_request_is_rejected() {
        let ledger = Ledger::in_memory(Timestamp::new(1));
        let first = ledger.create_customer(NewAccount::new(1, CNY)).unwrap();
        assert_eq!(ledger.create_customer(NewAccount::new(1, CNY)).unwrap(), first);
        assert_ne!(ledger.create_customer(NewAccount::new(2, CNY)).unwrap().customer_id, first.customer_id);
        let further = ledger.add_account(first.customer_id, NewAccount::new(3, CNY)).unwrap();
        assert_eq!(ledger.add_account(first.customer_id, NewAccount::new(3, CNY)).unwrap(), further);
        let search = AccountSearch { limit: 10, ..any_account_of(first.customer_id) };
        assert_eq!(ledger.search_accounts(&search).unwrap().len(), 2);
        for rejected in [NewAccount::new(1, LedgerCode::new(840)), NewAccount::new(0, CNY)] {
            let error = ledger.create_customer(rejected).unwrap_err();
            assert!(matches!(error, LedgerError::Invalid(InvalidRequest::AccountRejected(_))), "{error}");
        }
        let error = ledger.add_account(99, NewAccount::new(4, CNY)).unwrap_err();
        assert!(matches!(error, LedgerError::Invalid(InvalidRequest::UnknownCustomer(99))), "{error}");
    }
}
