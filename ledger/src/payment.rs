//! Payments with several legs, which can be reserved, captured in parts, voided and refunded in parts.
//!
//! ```
//! use fen_ledger::payment::{Leg, NewPayment, PaymentState, Portion};
//! use fen_ledger::{Account, AccountId, Amount, Code, Ledger, LedgerCode, Timestamp, TransferId};
//!
//! let ledger = Ledger::in_memory(Timestamp::new(1));
//! let [buyer, seller, fees] = [1, 2, 3].map(AccountId::new);
//! let open = |id| Account { id, ledger: LedgerCode::new(840), code: Code::new(1), ..Account::default() };
//! ledger.create_accounts(&[buyer, seller, fees].map(open))?;
//!
//! let (order, refund) = (TransferId::new(100), TransferId::new(101));
//! let legs = vec![Leg::new(buyer, seller, Amount::new(27_00)), Leg::new(buyer, fees, Amount::new(3_00))];
//! assert!(ledger.create_payment(NewPayment::new(order, legs))?.is_success());
//! assert!(ledger.refund_payment(refund, order, Portion::Amount(Amount::new(10_00)))?.is_success());
//!
//! let payment = ledger.lookup_payment(order)?.expect("the payment exists");
//! assert_eq!((payment.state, payment.refunded), (PaymentState::Posted, vec![Amount::new(9_00), Amount::new(1_00)]));
//! # Ok::<(), fen_ledger::LedgerError>(())
//! ```
//!
//! A payment is stored as the transfers that [`fen_book::mark`] describes. A command reads them, plans one linked chain and
//! submits it. If another step was posted in between, the book rejects the chain's head, and the command starts again.
//!
//! **Invariants.** A leg's captures never exceed its amount, and its refunds never exceed its captures. A step is posted once,
//! and as a whole. Tested against a model in `ops/fen/tests/payments.rs`.

mod chain;
mod embedded;
mod exchange;
mod history;
pub mod label;

pub use chain::divide;
pub use fen_book::condition::Condition;
pub use fen_book::exchange::{Quote, QuoteRequest, QuoteStatus};
pub use fen_book::mark::payment_id_of;
pub use history::{Payment, PaymentState, Step, StepKind, read_payment};

use crate::search::Bounds;
use crate::{InvalidRequest, TransferSearch};
use fen_book::condition::is_violated;
use fen_book::mark::{Mark, is_head, payments_account};
use fen_book::{
    Account, AccountId, Amount, Code, CreateTransferStatus as Status, LedgerCode, TimeoutSeconds, Timestamp,
    TimestampedStatus, Transfer, TransferId,
};
use sha2::{Digest as _, Sha256};
use std::task::{Context, Poll, Waker};

/// The maximum number of legs of a payment. An exchange counts as four, which is the most transfers that it has.
pub const LEGS_MAX: usize = 50;
/// The maximum number of captures and refunds of a payment, and of versions of a label. With [`LEGS_MAX`], it lets one lookup read all transfers.
pub const STEPS_MAX: usize = 100;

/// An amount that one account pays to another.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Leg {
    /// The payer.
    pub debit_account_id: AccountId,
    /// The payee.
    pub credit_account_id: AccountId,
    /// The amount in minor units.
    pub amount: Amount,
    /// For a payee with another currency: what today's [`Quote`] for the amount gives them.
    pub received: Option<Amount>,
}

impl Leg {
    /// Creates a leg.
    pub const fn new(payer: AccountId, payee: AccountId, amount: Amount) -> Self {
        Self { debit_account_id: payer, credit_account_id: payee, amount, received: None }
    }
}

/// The terms of a payment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewPayment {
    /// The idempotency key.
    pub id: TransferId,
    /// The legs, which are posted in this order, all or none.
    pub legs: Vec<Leg>,
    /// The currency. Without it, the first payer's account is read to find it.
    pub ledger: Option<LedgerCode>,
    /// The bank's code for this kind of payment.
    pub code: Code,
    /// For a payment that is only reserved: its timeout, or zero for none.
    pub reserved_for: Option<TimeoutSeconds>,
    /// A number by which a search of `user_data_128` finds the payment. See [`reference_number`].
    pub reference: Option<u128>,
    /// What must be true of an account before the payment. A payment that is read has none.
    pub condition: Condition,
}

impl NewPayment {
    /// Creates a payment that is posted at once, with the code 1.
    pub fn new(id: TransferId, legs: Vec<Leg>) -> Self {
        let (code, condition) = (Code::new(1), Condition::default());
        Self { id, legs, ledger: None, code, reserved_for: None, reference: None, condition }
    }

    /// Returns the account of the condition.
    fn checked_account(&self) -> AccountId {
        Some(self.condition.account_id).filter(|id| !id.is_zero()).unwrap_or(self.legs[0].debit_account_id)
    }
}

/// How much of a payment a capture or a refund takes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Portion {
    /// All that is left.
    All,
    /// A total, which is [divided](divide) among the legs in proportion to what each has left.
    Amount(Amount),
    /// An amount for each leg.
    Legs(Vec<Amount>),
}

/// A capture, void or refund.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewStep {
    /// The idempotency key.
    pub id: TransferId,
    /// The payment.
    pub payment_id: TransferId,
    /// What the step does.
    pub kind: StepKind,
    /// How much it takes. A void takes all that is reserved.
    pub portion: Portion,
}

impl NewStep {
    /// Returns the command for a step.
    pub const fn command(
        id: TransferId,
        payment_id: TransferId,
        kind: StepKind,
        portion: Portion,
    ) -> PaymentCommand {
        PaymentCommand::Step(Self { id, payment_id, kind, portion })
    }
}

/// A write to a payment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PaymentCommand {
    /// Pays or reserves a new payment.
    Create(NewPayment),
    /// Continues an existing one.
    Step(NewStep),
}

impl PaymentCommand {
    /// Returns the id of the payment.
    pub const fn payment_id(&self) -> TransferId {
        match self {
            Self::Create(payment) => payment.id,
            Self::Step(step) => step.payment_id,
        }
    }
}

fen_terms::named! {
    /// The reason why a command is rejected, other than the rejection of one of its transfers.
    PaymentRejection {
        /// A payment has 1 to [`LEGS_MAX`] legs.
        LegCountOutOfRange = 0, "leg_count_out_of_range";
        /// A payment, a capture or a refund must move money.
        AmountMustNotBeZero = 1, "amount_must_not_be_zero";
        /// All legs of a reserved payment must debit the same account, which is not one of those that every shard has.
        ReservationNeedsOnePayer = 2, "reservation_needs_one_payer";
        /// The id was used by another request.
        ExistsWithDifferentRequest = 3, "exists_with_different_request";
        /// No payment has this id.
        PaymentNotFound = 4, "payment_not_found";
        /// The list of amounts must have one for each leg.
        AmountsDoNotMatchLegs = 5, "amounts_do_not_match_legs";
        /// Nothing is reserved: the payment was posted, captured in full or voided.
        PaymentNotPending = 6, "payment_not_pending";
        /// The reservation has expired.
        PaymentExpired = 7, "payment_expired";
        /// The capture exceeds what is still reserved.
        ExceedsReservedAmount = 8, "exceeds_reserved_amount";
        /// The refund exceeds what was paid and not yet refunded.
        ExceedsRefundableAmount = 9, "exceeds_refundable_amount";
        /// The payment has [`STEPS_MAX`] captures and refunds, or the label that many versions.
        TooManySteps = 10, "too_many_steps";
        /// A condition is about a customer's account that the payment pays or is paid from. In a reservation or an exchange, it is the payer's.
        ConditionOnOtherAccount = 11, "condition_on_other_account";
        /// An exchange is paid at once, from a customer's account.
        ExchangeNeedsImmediatePayment = 12, "exchange_needs_immediate_payment";
        /// Today's quote gives the payee another amount than the leg states.
        QuoteHasChanged = 13, "quote_has_changed";
        /// The customer, account or loan of a label does not exist.
        SubjectNotFound = 14, "subject_not_found";
    }
}

/// The result of a command.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PaymentStatus {
    /// `created`, `exists`, or the rejection of one of the transfers.
    Transfer(Status),
    /// The reason why an exchange cannot be quoted.
    Quote(QuoteStatus),
    /// Any other rejection.
    Payment(PaymentRejection),
}

impl PaymentStatus {
    /// Returns the name in JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Transfer(status) => status.name(),
            Self::Quote(status) => status.name(),
            Self::Payment(rejection) => rejection.name(),
        }
    }
}

/// The status of a command, with its time and its cause.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[must_use = "the command may have been rejected"]
pub struct PaymentOutcome {
    /// The time of the posting, which a retry repeats, or of the rejection.
    pub timestamp: Timestamp,
    /// The result.
    pub status: PaymentStatus,
    /// The index of the leg that was rejected.
    pub leg: Option<usize>,
}

impl PaymentOutcome {
    /// Returns whether the command is posted, by this call or an earlier one.
    pub const fn is_success(&self) -> bool {
        matches!(self.status, PaymentStatus::Transfer(Status::Created | Status::Exists))
    }

    const fn exists(timestamp: Timestamp) -> Self {
        Self { timestamp, status: PaymentStatus::Transfer(Status::Exists), leg: None }
    }

    /// Returns the outcome of a chain that was submitted or previewed.
    pub fn of_chain(chain: &[Transfer], outcomes: &[TimestampedStatus<Status>]) -> Self {
        let cause = outcomes.iter().position(|outcome| outcome.status != Status::LinkedEventFailed);
        let (cause, TimestampedStatus { timestamp, status }) =
            (cause.unwrap_or(0), outcomes[cause.unwrap_or(0)]);
        let leg = Mark::of(&chain[cause]).filter(|mark| mark.role.has_leg() && status != Status::Created);
        if (Status::ExistsWithDifferentFlags..=Status::Exists).contains(&status) {
            let status = PaymentStatus::Payment(PaymentRejection::ExistsWithDifferentRequest);
            return Self { timestamp, status, leg: None };
        }
        // A step that voided the reservation would have taken the head, so a void here is an imported expiry.
        let status =
            if matches!(status, Status::PendingTransferExpired | Status::PendingTransferAlreadyVoided) {
                PaymentStatus::Payment(PaymentRejection::PaymentExpired)
            } else {
                PaymentStatus::Transfer(status)
            };
        Self { timestamp, status, leg: leg.map(|mark| mark.leg.into()) }
    }
}

/// What the life cycle needs from an embedded ledger or a cluster.
pub trait PaymentBooks: Sync {
    /// The failure of a request.
    type Error: Send;

    /// Returns the ledger's time.
    fn now(&self) -> Timestamp;

    /// Looks up transfers from payer to payee. With `near`, it may omit those that this account does not pay.
    fn lookup_near(
        &self,
        ids: &[TransferId],
        near: Option<AccountId>,
    ) -> impl Future<Output = Result<Vec<Option<Transfer>>, Self::Error>> + Send;

    /// Looks up accounts. Those of the bank may lack the balances of some shards.
    fn lookup_parties(
        &self,
        ids: &[AccountId],
    ) -> impl Future<Output = Result<Vec<Option<Account>>, Self::Error>> + Send;

    /// Returns the result of [`Book::quote_exchange`](fen_book::Book::quote_exchange).
    fn quote(
        &self,
        request: QuoteRequest,
    ) -> impl Future<Output = Result<Option<Result<Quote, QuoteStatus>>, Self::Error>> + Send;

    /// Opens a payments account, unless it exists.
    fn open_payments_account(&self, account: Account)
    -> impl Future<Output = Result<(), Self::Error>> + Send;

    /// Submits a linked chain, and returns an outcome for each transfer.
    fn submit_chain(
        &self,
        chain: &[Transfer],
    ) -> impl Future<Output = Result<Vec<TimestampedStatus<Status>>, Self::Error>> + Send;

    /// Returns the error for a step that one shard has posted and another has yet to. A retry can succeed.
    fn incomplete_error(&self) -> Self::Error;
}

/// Executes a command.
///
/// # Errors
/// Returns the error of a request to the books. Retry with the same id.
pub async fn execute<B: PaymentBooks + ?Sized>(
    books: &B,
    command: &PaymentCommand,
) -> Result<PaymentOutcome, B::Error> {
    let mut conflict: Option<(TransferId, PaymentOutcome)> = None;
    loop {
        let chain = match chain::plan(books, command).await? {
            Ok(chain) => chain,
            Err(outcome) => return Ok(outcome),
        };
        // Each attempt follows a step of another caller, and their number is limited.
        if let Some((_, outcome)) = conflict.filter(|(head, _)| *head == chain[0].id) {
            return Ok(outcome);
        }
        let outcome = submit(books, &chain).await?;
        // A repeat may have a condition that the first request lacked.
        let may_exist = matches!(
            outcome.status,
            PaymentStatus::Payment(PaymentRejection::ExistsWithDifferentRequest)
                | PaymentStatus::Transfer(Status::ConditionNotMet)
        );
        if !may_exist {
            return Ok(outcome);
        }
        if let PaymentCommand::Create(new) = command {
            return Ok(repeated_outcome(books, new).await?.unwrap_or(outcome));
        }
        conflict = Some((chain[0].id, outcome));
    }
}

async fn submit<B: PaymentBooks + ?Sized>(books: &B, chain: &[Transfer]) -> Result<PaymentOutcome, B::Error> {
    let mut outcomes = books.submit_chain(chain).await?;
    // The first transfer that uses the payments account is the first of its chain.
    if outcomes[0].status == Status::CreditAccountIsAControlAccount && needs_payments_account(chain) {
        books.open_payments_account(payments_account(chain[0].ledger)).await?;
        outcomes = books.submit_chain(chain).await?;
    }
    Ok(PaymentOutcome::of_chain(chain, &outcomes))
}

/// Returns whether a planned chain credits the payments account.
pub fn needs_payments_account(chain: &[Transfer]) -> bool {
    fen_book::mark::uses_payments_account(&chain[0])
}

/// Returns `exists` if the payment was created with these terms.
async fn repeated_outcome<B: PaymentBooks + ?Sized>(
    books: &B,
    new: &NewPayment,
) -> Result<Option<PaymentOutcome>, B::Error> {
    let found = read_payment(books, new.id).await?;
    let is_same = |found: &Payment| {
        let (ledger, condition) = (new.ledger.or(found.terms.ledger), found.terms.condition);
        found.terms == NewPayment { ledger, condition, ..new.clone() }
    };
    Ok(found.filter(is_same).map(|found| PaymentOutcome::exists(found.timestamp)))
}

/// Checks that a command can be previewed. A reservation cannot, because the payments account may have to be opened first.
///
/// # Errors
/// Returns an error for a payment that is only reserved.
pub const fn check_can_preview(command: &PaymentCommand) -> Result<(), InvalidRequest> {
    let reserves = matches!(command, PaymentCommand::Create(NewPayment { reserved_for: Some(_), .. }));
    if reserves { Err(InvalidRequest::ReservationPreview) } else { Ok(()) }
}

/// Returns the transfers that a preview of a command shows, or the command's outcome if it would submit none.
///
/// # Errors
/// Returns the error of a request to the books.
pub async fn plan_preview<B: PaymentBooks + ?Sized>(
    books: &B,
    command: &PaymentCommand,
) -> Result<Result<Vec<Transfer>, PaymentOutcome>, B::Error> {
    if let PaymentCommand::Create(new) = command
        && let Some(outcome) = repeated_outcome(books, new).await?
    {
        return Ok(Err(outcome));
    }
    let mut chain = match chain::plan(books, command).await? {
        Ok(chain) => chain,
        Err(outcome) => return Ok(Err(outcome)),
    };
    if let PaymentCommand::Create(new) = command
        && new.condition != Condition::default()
        && let Some(account) = books.lookup_parties(&[new.checked_account()]).await?.pop().flatten()
        && chain.iter().any(|one| is_violated(one, &account))
    {
        let status = PaymentStatus::Transfer(Status::ConditionNotMet);
        return Ok(Err(PaymentOutcome { timestamp: books.now(), status, leg: None }));
    }
    chain.retain(|one| !is_head(one));
    Ok(Ok(chain))
}

/// Returns the [`NewPayment::reference`] that stands for a text: its hash, or zero if it is empty.
pub fn reference_number(reference: &str) -> u128 {
    let digest = Sha256::digest(reference).into_iter().take(16);
    if reference.is_empty() { 0 } else { digest.fold(0, |number, byte| number << 8 | u128::from(byte)) }
}

/// Returns the search for one transfer of each payment and label with this reference. See [`payment_id_of`] and
/// [`label::Subject::of`].
pub fn search_by_reference(reference: &str) -> TransferSearch {
    let user_data_128 = Bounds::only(reference_number(reference));
    TransferSearch { user_data_128, limit: 100, ..TransferSearch::default() }
}

/// Returns the output of a function of this module, on books whose requests block instead of waiting.
///
/// # Panics
/// Panics if a request waits.
pub fn run_blocking<T>(work: impl Future<Output = T>) -> T {
    match std::pin::pin!(work).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(output) => output,
        Poll::Pending => panic!("blocking books have no request that waits"),
    }
}
