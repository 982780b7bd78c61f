//! The details of a command that only the ledger knows, and the form in which a shard reports them to a
//! gateway.

use fen_access::Principal;
use fen_access::day_sums::DailyTotalKind;
use fen_book::customer::CustomerRecord;
use fen_book::home::{Home, home};
use fen_book::loan::order::LoanOperation;
use fen_book::restriction::rule::SpendingRule;
use fen_book::{Account, AccountFlags, AccountId, Amount, LedgerCode, LoanNumber, ProductNumber, TransferId};
use serde::{Deserialize, Serialize};

/// A ledger code and a product id, each zero if unknown.
pub type LedgerAndProduct = (u32, ProductNumber);

/// One of the bank's own accounts: it has an id that is reserved for the bank, or can be overdrawn without limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BankAccount {
    pub(crate) id: AccountId,
    pub(crate) code: u16,
}

impl BankAccount {
    /// Returns `None` for a customer's account.
    pub fn of(account: &Account) -> Option<Self> {
        let is_own = home(account.id) == Home::Everywhere
            || !account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
        is_own.then(|| Self { id: account.id, code: account.code.get() })
    }
}

/// Details of a command's subjects that only the ledger knows. A gateway knows few of them.
pub trait AuthorisationFacts {
    /// Returns the currency and product of a loan event, from the event itself or from its loan.
    fn loan_ledger_and_product(&self, order: &LoanOperation, product_id: ProductNumber) -> LedgerAndProduct;

    /// Returns the currency of a loan product, or zero if the product is unknown.
    fn ledger_of_product(&self, product_id: ProductNumber) -> u32;

    /// Returns the product of a loan, or zero if the loan is unknown.
    fn product_of_loan(&self, _loan_id: LoanNumber) -> ProductNumber {
        ProductNumber::ZERO
    }

    /// Returns the amount of a loan event whose amount the ledger determines.
    fn amount_moved_by(&self, _order: &LoanOperation) -> Amount {
        Amount::ZERO
    }

    /// Returns the currency of an account.
    fn ledger_of(&self, _account: AccountId) -> LedgerCode {
        LedgerCode::default()
    }

    /// Returns the account if it is known to be one of the bank's own.
    fn bank_account(&self, account: AccountId) -> Option<BankAccount>;

    /// Returns the payer of an open reservation or, with `whole_chain`, of each reservation in its chain.
    fn reservation_payers(&self, _pending: TransferId, _whole_chain: bool) -> Vec<AccountId> {
        Vec::new()
    }

    /// Returns the currency and amount of an open reservation.
    fn reservation(&self, _pending: TransferId) -> (LedgerCode, Amount) {
        (LedgerCode::default(), Amount::ZERO)
    }

    /// Returns the total per currency of all reservations created in the same chain as `pending`.
    fn linked_reservation_totals(&self, pending: TransferId) -> Vec<(LedgerCode, Amount)> {
        vec![self.reservation(pending)]
    }

    /// Returns the currencies of a customer's current and new limits, if the limits would change.
    fn currencies_of_changed_limits(&self, _account: AccountId, _record: &CustomerRecord) -> Vec<LedgerCode> {
        Vec::new()
    }

    /// Returns whether the record relaxes the customer's restrictions, other than through limits that a
    /// teller may set.
    fn relaxes_restrictions(&self, _account: AccountId, _record: &CustomerRecord) -> bool {
        false
    }

    /// Returns whether the rule allows a payment that the account's current spending rule forbids.
    fn relaxes_rule(&self, _account: AccountId, _rule: &SpendingRule) -> bool {
        false
    }

    /// Returns how much can be debited from an account without taking held funds, or `None` if it has no holds.
    fn funds_free_of_holds(&self, _account: AccountId) -> Option<u128> {
        None
    }

    /// Returns the account and amount that a loan event debits by reversing a payment to the borrower.
    fn debit_of_payout_reversal(&self, _order: &LoanOperation) -> Option<(AccountId, Amount)> {
        None
    }

    /// Returns the amount that a user has moved today.
    fn daily_limit_usage(&self, _principal: &Principal, _ledger: u32, _kind: DailyTotalKind) -> u128 {
        0
    }
}

/// The details of a loan event that only the ledger knows, as a shard reports them to a gateway. Numbers that
/// can be large are encoded as strings.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct LoanEventDetails {
    /// Zero if this shard does not hold the loan.
    pub ledger: u32,
    /// The account that the event debits or credits, in decimal.
    pub account: Option<String>,
    /// The product's id, in decimal.
    pub product: String,
    /// The amount in minor units, in decimal.
    pub amount: String,
}

/// The amounts held by an open reservation, each with its currency, as a shard reports them to a gateway.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ReservationDetails {
    #[serde(rename = "alone")]
    own_amount: (u32, String),
    /// The totals of all reservations created in the same chain.
    #[serde(rename = "in_chain")]
    linked_chain_totals: Vec<(u32, String)>,
}

impl ReservationDetails {
    /// Looks up a reservation, or returns `None` if it is not open in this ledger.
    pub(crate) fn look_up_open_reservation(
        pending: TransferId,
        facts: &dyn AuthorisationFacts,
    ) -> Option<Self> {
        let to_wire = |(ledger, amount): (LedgerCode, Amount)| (ledger.get(), amount.to_string());
        let alone =
            Some(facts.reservation(pending)).filter(|(ledger, _)| *ledger != LedgerCode::default())?;
        let linked_chain_totals = facts.linked_reservation_totals(pending).into_iter().map(to_wire).collect();
        Some(Self { own_amount: to_wire(alone), linked_chain_totals })
    }

    fn from_wire((ledger, amount): &(u32, String)) -> (LedgerCode, Amount) {
        (LedgerCode::new(*ledger), amount.parse().map_or(Amount::ZERO, Amount::new))
    }

    /// Returns the ledger and amount of the reservation itself.
    pub fn own_reserved_amount(&self) -> (LedgerCode, Amount) {
        Self::from_wire(&self.own_amount)
    }

    /// Returns the totals by ledger of the reservation's linked chain.
    pub fn linked_reservation_amounts(&self) -> Vec<(LedgerCode, Amount)> {
        self.linked_chain_totals.iter().map(Self::from_wire).collect()
    }
}
