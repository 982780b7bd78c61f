//! One typed method for each loan operation, on [`Ledger`], [`Actor`] and [`AsyncLedger`]. Each sends one
//! [`LoanCommand`] and converts a rejection into an error.

use super::requests::{LendingError, LoanNumber, LoanRequest, NewLoan, ProductNumber};
use crate::{Actor, AsyncLedger, Ledger, LedgerResult};
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::event::{ChargeKind, WaivedDebtKind};
use fen_book::loan::order::{ALL_AMOUNTS_DUE, LoanAction, Reschedule};
use fen_book::loan::product::Product;
use fen_book::loan::product_status::ProductStatus;
use fen_book::loan::status::LoanStatus;
use fen_book::loan::view::LoanView;
use fen_book::{AccountId, Amount, BusinessDate, TimestampedStatus, TransferId};
use fen_terms::Day;

const REPLY_MISMATCH_MESSAGE: &str = "the reply type matches the command";
/// Selects the loan's own account.
const USE_LOANS_OWN_ACCOUNT: AccountId = AccountId::ZERO;

const fn repay_action(account_id: AccountId, amount: Amount) -> LoanAction {
    LoanAction::Repay { account_id, amount, in_advance: None }
}

fn accepted_loan_outcome(reply: &LoanReply) -> Result<TimestampedStatus<LoanStatus>, LendingError> {
    let LoanReply::Orders(outcomes) = reply else { unreachable!("{REPLY_MISMATCH_MESSAGE}") };
    let outcome = *outcomes.first().expect("the reply to a loan operation must contain its outcome");
    let is_accepted = matches!(outcome.status, LoanStatus::Created | LoanStatus::Exists);
    if is_accepted { Ok(outcome) } else { Err(LendingError::Rejected(outcome.status)) }
}

fn check_product_registered(
    reply: &LoanReply,
    product: ProductNumber,
) -> Result<ProductNumber, LendingError> {
    let LoanReply::Product(outcome) = reply else { unreachable!("{REPLY_MISMATCH_MESSAGE}") };
    let is_accepted = matches!(outcome.status, ProductStatus::Created | ProductStatus::Exists);
    if is_accepted { Ok(product) } else { Err(LendingError::InvalidProduct(outcome.status)) }
}

const fn day_end_command(through: Day) -> LoanCommand {
    LoanCommand::DayEnd { through: BusinessDate::new(through.number()), loans_max: 0 }
}

/// Returns the business date once day-end is complete.
fn date_after_day_end(reply: &LoanReply) -> Result<Option<Day>, LendingError> {
    let LoanReply::DayEnd(step) = reply else { unreachable!("{REPLY_MISMATCH_MESSAGE}") };
    if !matches!(step.outcome.status, LoanStatus::Created | LoanStatus::DayAlreadyClosed) {
        return Err(LendingError::Rejected(step.outcome.status));
    }
    let today =
        Day::from_number(step.business_date.get()).ok_or(LendingError::Rejected(LoanStatus::DateOutOfRange));
    step.is_done.then_some(today).transpose()
}

impl Ledger {
    /// Returns a loan with its instalments as of the business date, or `None` if it does not exist.
    ///
    /// # Errors
    /// Returns [`LedgerError::Stopped`](crate::LedgerError::Stopped) if the ledger has stopped.
    pub fn lookup_loan(&self, loan: LoanNumber) -> LedgerResult<Option<LoanView>> {
        Ok(self.lookup_loans(&[loan.0])?.pop().flatten())
    }
}

macro_rules! lending_methods {
    (@impl $owner:ty, [$($async:tt)?], $run:ident, $(
        $(#[$doc:meta])* $name:ident($($argument:ident: $kind:ty),*) { $action:expr }
    )*) => {
        impl $owner {
            /// Registers a loan product, or a new version of one, and returns its id.
            ///
            /// # Errors
            /// Returns [`LendingError::InvalidProduct`] if the product is rejected.
            pub $($async)? fn register_product(&self, product: Product) -> Result<ProductNumber, LendingError> {
                let (number, command) = (ProductNumber(product.id), LoanCommand::PutProduct(Box::new(product)));
                check_product_registered(&$run!(self.loans(&command))?, number)
            }

            /// Closes all business days up to and including `through`, and returns the new business date. Other
            /// calls continue meanwhile. Closing a closed day does nothing.
            ///
            /// # Errors
            /// Returns [`LendingError::Rejected`] if the date is too far ahead of the business date, and
            /// [`InvalidRequest::FutureDay`](crate::InvalidRequest::FutureDay) if it is after today. After any other
            /// error, a retry resumes.
            pub $($async)? fn close_day(&self, through: Day) -> Result<Day, LendingError> {
                let command = day_end_command(through);
                loop {
                    if let Some(today) = date_after_day_end(&$run!(self.loans(&command))?)? {
                        return Ok(today);
                    }
                }
            }
        }

        lending_methods! { @events $owner, [$($async)?], $run, $($(#[$doc])* $name($($argument: $kind),*) { $action })* }
    };
    (@events $owner:ty, $async:tt, $run:ident, $(
        $(#[$doc:meta])* $name:ident($($argument:ident: $kind:ty),*) { $action:expr }
    )*) => {
        impl $owner {
            $(lending_methods! { @event $async, $run, $(#[$doc])* $name($($argument: $kind),*) { $action } })*
        }
    };
    (@event [$($async:tt)?], $run:ident,
        $(#[$doc:meta])* $name:ident($($argument:ident: $kind:ty),*) { $action:expr }
    ) => {
        $(#[$doc])*
        ///
        /// The status is `Created`, or `Exists` for a retry.
        ///
        /// # Errors
        /// Returns [`LendingError::Rejected`] with any other status.
        pub $($async)? fn $name(
            &self,
            request: LoanRequest,
            $($argument: $kind),*
        ) -> Result<TimestampedStatus<LoanStatus>, LendingError> {
            let command = LoanCommand::Orders(vec![request.into_loan_order($action)]);
            accepted_loan_outcome(&$run!(self.loans(&command))?)
        }
    };
    ($($rows:tt)*) => {
        lending_methods! { @impl Ledger, [], blocking, $($rows)* }
        lending_methods! { @impl Actor<'_>, [], blocking, $($rows)* }
        lending_methods! { @impl AsyncLedger, [async], awaited, $($rows)* }
    };
}

macro_rules! blocking {
    ($call:expr) => {
        $call
    };
}

macro_rules! awaited {
    ($call:expr) => {
        $call.await
    };
}

lending_methods! {
    /// Opens a credit line, to be drawn with `disburse`.
    open_line(line: NewLoan) {
        LoanAction::OpenLine(line.into_opening())
    }
    /// Disburses a loan, or a further draw on one.
    disburse(loan: NewLoan) {
        LoanAction::Disburse(loan.into_opening())
    }
    /// Collects a repayment from the loan's account.
    repay(amount: Amount) {
        repay_action(USE_LOANS_OWN_ACCOUNT, amount)
    }
    /// Collects everything that is due from the loan's account.
    repay_due() {
        repay_action(USE_LOANS_OWN_ACCOUNT, ALL_AMOUNTS_DUE)
    }
    /// Collects a repayment from another account.
    repay_from(account: AccountId, amount: Amount) {
        repay_action(account, amount)
    }
    /// Collects a prepayment from the loan's account.
    prepay(amount: Amount) {
        LoanAction::Prepay { account_id: USE_LOANS_OWN_ACCOUNT, amount }
    }
    /// Charges a fee or a penalty.
    charge(kind: ChargeKind, amount: Amount, due_on: Day) {
        LoanAction::Charge { kind, amount, due_on: BusinessDate::new(due_on.number()) }
    }
    /// Waives fees or penalties up to an amount.
    waive(kind: ChargeKind, amount: Amount) {
        LoanAction::Waive { event_id: 0, forgive: Some((kind, amount)) }
    }
    /// Waives the unpaid part of the charge with this id.
    waive_charge(charge: TransferId) {
        LoanAction::Waive { event_id: charge.get(), forgive: None }
    }
    /// Reverses the operation with this id, as if it had never occurred.
    reverse_loan_event(event: TransferId) {
        LoanAction::Reverse { event_id: event.get() }
    }
    /// Returns a recalled repayment to the loan's account.
    chargeback(amount: Amount) {
        LoanAction::Chargeback { account_id: USE_LOANS_OWN_ACCOUNT, amount }
    }
    /// Refunds an overpaid balance to the loan's account.
    refund(amount: Amount) {
        LoanAction::Refund { account_id: USE_LOANS_OWN_ACCOUNT, amount }
    }
    /// Changes due dates, the rate or the number of instalments.
    reschedule(change: Reschedule) {
        LoanAction::Reschedule(change)
    }
    /// Charges off the loan, so that it is no longer an asset.
    charge_off() {
        LoanAction::ChargeOff
    }
    /// Writes off the outstanding balance.
    write_off() {
        LoanAction::WriteOff
    }
    /// Collects a recovery from the loan's account after a write-off.
    recover(amount: Amount) {
        LoanAction::Recover { account_id: USE_LOANS_OWN_ACCOUNT, amount }
    }
    /// Sells the loan to a buyer, identified by the bank's own numbering.
    sell_loan(buyer: u128) {
        LoanAction::Sell { owner: buyer }
    }
    /// Sells the loan for a price, and posts the gain or loss.
    sell_loan_at(buyer: u128, price: Amount) {
        LoanAction::SellAt { owner: buyer, price }
    }
    /// Waives billed interest, or principal.
    waive_debt(kind: WaivedDebtKind, amount: Amount) {
        LoanAction::WaiveDebt { kind, amount }
    }
    /// Closes the loan for an agreed payment from its account, and waives the rest of the payoff amount.
    settle_loan(payment: Amount) {
        LoanAction::Settle { account_id: USE_LOANS_OWN_ACCOUNT, amount: payment }
    }
}
