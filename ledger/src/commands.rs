//! The typed methods of the write operations, written once for every handle to a ledger.
//!
//! | | blocking | async |
//! |---|---|---|
//! | embedded | [`Ledger`] | [`AsyncLedger`] |
//! | embedded or cluster | `dyn fen_connection::Connection` | |
//! | cluster | | `fen_api::Client` |
//!
//! They come from a macro because Rust cannot make a function generic over `async`. A handle supplies two methods:
//! `execute_command(Body)`, whose reply must match the command and have one outcome per event, and
//! `submit_further_account(customer, account)`. It also implements [`PaymentBooks`](crate::payment::PaymentBooks).

use crate::{AsyncLedger, Ledger, LedgerError};

/// The names that [`typed_methods!`](crate::typed_methods) uses.
#[doc(hidden)]
pub mod names {
    pub use crate::agreements::{AgreementCommand, AgreementStatus, DepositProduct};
    pub use crate::amounts::require_post_amounts;
    pub use crate::lending::{
        ALL_AMOUNTS_DUE, ChargeKind, Day, DayEndReply, LOAN_OPERATIONS_MAX, LendingError, LoanAction,
        LoanOperation, LoanRequest, LoanStatus, NewLoan, Product, ProductNumber, ProductStatus, Reschedule,
        WaivedDebtKind,
    };
    pub use crate::microfinance::MicrofinanceAction;
    pub use crate::payment::{
        self, NewPayment, NewStep, Payment, PaymentCommand, PaymentOutcome, Portion, StepKind,
    };
    pub use crate::{
        Account, AccountId, AccountOpening, Amount, BatchOperation, BatchReply, Body, BusinessDate, ChainEnd,
        ChainOutcome, CreateAccountStatus, CreateTransferStatus, LimitChange, LoanCommand, LoanReply,
        NewAccount, OpenedAccount, OpeningStatus, Reply, SetLimitStatus, Timestamp, TimestampedStatus,
        Transfer, TransferId, TransferOutcomeWithBalances,
    };
    pub use fen_book::agreement::command::{AgreementAction, AgreementOperation};

    pub type Outcomes<S> = Vec<TimestampedStatus<S>>;
    /// The outcome of one loan operation: `Created`, or `Exists` for a retry. Any other status is an error.
    pub type LoanResult<E> = Result<TimestampedStatus<LoanStatus>, LendingError<E>>;

    /// Selects the loan's own account.
    pub const OWN_ACCOUNT: AccountId = AccountId::ZERO;

    #[track_caller]
    pub fn mismatch() -> ! {
        unreachable!("the reply matches the command")
    }
}

/// Defines the typed methods on a handle with this error type. An async handle adds `async, await`.
#[doc(hidden)]
#[macro_export]
macro_rules! typed_methods {
    (@finish $work:expr) => { payment::run_blocking($work) };
    (@finish $work:expr, $await:tt) => { $work.$await };
    ($handle:ty, $error:ty $(, $async:tt, $await:tt)?) => { const _: () = {
        use $crate::commands::names::*;

        /// # Accounts and transfers
        /// A method with a list of events returns one outcome per event, in order. A rejected event is an outcome. An
        /// error means that the command as a whole has none; a retry with the same ids is safe.
        impl $handle {
            /// Creates a customer with a first account, which cannot be overdrawn. It is an error if the request is
            /// invalid or differs from an earlier one with its id.
            pub $($async)? fn create_customer(&self, account: NewAccount) -> Result<OpenedAccount, $error> {
                let outcomes = self.create_accounts(&[account.to_account(None)])$(.$await)??;
                Ok(account.ids(None).check(outcomes[0].status)?)
            }

            /// Like [`Self::create_customer`], for a further account of a customer, who must exist.
            pub $($async)? fn add_account(&self, customer: u64, account: NewAccount) -> Result<OpenedAccount, $error> {
                let status = self.submit_further_account(customer, account)$(.$await)??;
                Ok(account.ids(Some(customer)).check(status)?)
            }

            /// Creates accounts with the given ids and flags. For a customer's account, use [`Self::create_customer`]
            /// or [`Self::add_account`].
            pub $($async)? fn create_accounts(&self, events: &[Account]) -> Result<Outcomes<CreateAccountStatus>, $error> {
                let reply = self.execute_command(Body::Accounts(events.to_vec()))$(.$await)??;
                if let Reply::Accounts(outcomes) = reply { Ok(outcomes) } else { mismatch() }
            }

            /// Opens accounts with limits and opening balances.
            pub $($async)? fn open_accounts(&self, events: &[AccountOpening]) -> Result<Outcomes<OpeningStatus>, $error> {
                let reply = self.execute_command(Body::Openings(events.to_vec()))$(.$await)??;
                if let Reply::Openings(outcomes) = reply { Ok(outcomes) } else { mismatch() }
            }

            /// Changes the limits of accounts.
            pub $($async)? fn set_limits(&self, events: &[LimitChange]) -> Result<Outcomes<SetLimitStatus>, $error> {
                let reply = self.execute_command(Body::Limits(events.to_vec()))$(.$await)??;
                if let Reply::Limits(outcomes) = reply { Ok(outcomes) } else { mismatch() }
            }

            /// Posts at most 8,189 transfers. A post of a reservation needs an amount, such as `Amount::MAX` for all of
            /// it. To post exactly zero, use [`Self::submit_transfers`].
            pub $($async)? fn create_transfers(&self, events: &[Transfer]) -> Result<Outcomes<CreateTransferStatus>, $error> {
                require_post_amounts(events)?;
                self.submit_transfers(events)$(.$await)?
            }

            /// Like [`Self::create_transfers`], but takes an amount of zero as intended.
            pub $($async)? fn submit_transfers(&self, events: &[Transfer]) -> Result<Outcomes<CreateTransferStatus>, $error> {
                let reply = self.execute_command(Body::Transfers(events.to_vec()))$(.$await)??;
                if let Reply::Transfers(outcomes) = reply { Ok(outcomes) } else { mismatch() }
            }

            /// Like [`Self::create_transfers`], but also returns the balances of both accounts immediately after each
            /// transfer.
            pub $($async)? fn create_transfers_with_balances(
                &self,
                events: &[Transfer],
            ) -> Result<Vec<TransferOutcomeWithBalances>, $error> {
                require_post_amounts(events)?;
                let reply = self.execute_command(Body::TransfersWithBalances(events.to_vec()))$(.$await)??;
                if let Reply::Receipts(receipts) = reply { Ok(receipts) } else { mismatch() }
            }

            /// Posts or voids entire chains of pending transfers.
            pub $($async)? fn end_chains(&self, events: &[ChainEnd]) -> Result<Vec<ChainOutcome>, $error> {
                let reply = self.execute_command(Body::ChainEnds(events.to_vec()))$(.$await)??;
                if let Reply::ChainEnds(outcomes) = reply { Ok(outcomes) } else { mismatch() }
            }

            /// Sends a command to the payment file registry.
            pub $($async)? fn batch(&self, command: &BatchOperation) -> Result<BatchReply, $error> {
                let reply = self.execute_command(Body::Batch(command.encode()))$(.$await)??;
                if let Reply::Batch(reply) = reply { Ok(reply) } else { mismatch() }
            }
        }

        /// # Payments with legs
        /// See [`payment`]. After an error, a retry with the same id is safe.
        impl $handle {
            /// Executes any command. The following methods are short forms of it.
            pub $($async)? fn execute_payment(&self, command: &PaymentCommand) -> Result<PaymentOutcome, $error> {
                $crate::typed_methods!(@finish payment::execute(self, command) $(, $await)?)
            }

            /// Pays or reserves all legs of a payment, or none.
            pub $($async)? fn create_payment(&self, payment: NewPayment) -> Result<PaymentOutcome, $error> {
                self.execute_payment(&PaymentCommand::Create(payment))$(.$await)?
            }

            /// Pays a portion of what a payment reserves. The rest stays reserved.
            pub $($async)? fn capture_payment(
                &self,
                id: TransferId,
                payment: TransferId,
                portion: Portion,
            ) -> Result<PaymentOutcome, $error> {
                self.execute_payment(&NewStep::command(id, payment, StepKind::Capture, portion))$(.$await)?
            }

            /// Releases all that a payment still reserves.
            pub $($async)? fn void_payment(&self, id: TransferId, payment: TransferId) -> Result<PaymentOutcome, $error> {
                self.execute_payment(&NewStep::command(id, payment, StepKind::Void, Portion::All))$(.$await)?
            }

            /// Returns a portion of what was paid.
            pub $($async)? fn refund_payment(
                &self,
                id: TransferId,
                payment: TransferId,
                portion: Portion,
            ) -> Result<PaymentOutcome, $error> {
                self.execute_payment(&NewStep::command(id, payment, StepKind::Refund, portion))$(.$await)?
            }

            /// Returns a payment with its legs, captures and refunds.
            pub $($async)? fn lookup_payment(&self, id: TransferId) -> Result<Option<Payment>, $error> {
                $crate::typed_methods!(@finish payment::read_payment(self, id) $(, $await)?)
            }
        }

        /// # Agreements
        impl $handle {
            /// Registers a deposit product, or applies operations on deposits, spending rules, holds, receivables,
            /// customers and periods. Returns one outcome for the product, or one per operation.
            pub $($async)? fn agreements(&self, command: &AgreementCommand) -> Result<Outcomes<AgreementStatus>, $error> {
                if let Some(status) = command.encoding_rejection() {
                    return Ok(vec![TimestampedStatus { timestamp: Timestamp::ZERO, status }]);
                }
                let reply = self.execute_command(Body::Agreements(command.encode()))$(.$await)??;
                if let Reply::Agreements(outcomes) = reply { Ok(outcomes) } else { mismatch() }
            }

            /// Registers a deposit product, or a new version of it.
            pub $($async)? fn put_deposit_product(
                &self,
                product: DepositProduct,
            ) -> Result<TimestampedStatus<AgreementStatus>, $error> {
                Ok(self.agreements(&AgreementCommand::PutProduct(Box::new(product)))$(.$await)??[0])
            }

            /// Applies any one operation to an account on the business date, and returns its one outcome. The following
            /// methods are short forms of it.
            pub $($async)? fn apply_to_account(
                &self,
                account_id: AccountId,
                act: AgreementAction,
            ) -> Result<Outcomes<AgreementStatus>, $error> {
                let operation = AgreementOperation { account_id, effective_on: BusinessDate::default(), act };
                self.agreements(&AgreementCommand::Orders(vec![operation]))$(.$await)?
            }

            /// Places a hold on an amount, or on the whole account with `Amount::MAX`. `reference` is its idempotency key.
            pub $($async)? fn hold(
                &self,
                account: AccountId,
                reference: u128,
                amount: Amount,
            ) -> Result<Outcomes<AgreementStatus>, $error> {
                let action = AgreementAction::Hold { reference, amount, released_by: Vec::new() };
                self.apply_to_account(account, action)$(.$await)?
            }

            /// Releases all of a hold.
            pub $($async)? fn release_hold(&self, account: AccountId, reference: u128) -> Result<Outcomes<AgreementStatus>, $error> {
                let action = AgreementAction::Release { reference, left: Amount::ZERO, by: None };
                self.apply_to_account(account, action)$(.$await)?
            }

            /// Makes an account earn interest under a deposit product. A term deposit does not renew.
            pub $($async)? fn open_deposit(&self, account: AccountId, product_id: u128) -> Result<Outcomes<AgreementStatus>, $error> {
                self.apply_to_account(account, AgreementAction::OpenDeposit { product_id, renews: false })$(.$await)?
            }

            /// Ends an account's deposit, and posts the interest that is due.
            pub $($async)? fn close_deposit(&self, account: AccountId) -> Result<Outcomes<AgreementStatus>, $error> {
                self.apply_to_account(account, AgreementAction::CloseDeposit)$(.$await)?
            }

            /// Applies an operation on a takings loan or on security, on the business date, and returns its one outcome.
            /// See [`MicrofinanceAction`] for the account that each operation belongs to.
            pub $($async)? fn apply_microfinance(
                &self,
                account_id: AccountId,
                action: MicrofinanceAction,
            ) -> Result<Outcomes<AgreementStatus>, $error> {
                self.apply_to_account(account_id, AgreementAction::Microfinance(action))$(.$await)?
            }
        }

        /// # Loan commands
        /// These methods return a rejection as a status.
        impl $handle {
            /// Registers a loan product, applies loan operations, or runs one chunk of day-end.
            pub $($async)? fn loans(&self, command: &LoanCommand) -> Result<LoanReply, $error> {
                if let Some(status) = command.unencodable_product_status() {
                    return Ok(LoanReply::Product(TimestampedStatus { timestamp: Timestamp::ZERO, status }));
                }
                let reply = self.execute_command(Body::Loans(command.encode()))$(.$await)??;
                if let Reply::Loans(reply) = reply { Ok(reply) } else { mismatch() }
            }

            /// Registers a loan product, or a new version of it.
            pub $($async)? fn put_product(&self, product: Product) -> Result<TimestampedStatus<ProductStatus>, $error> {
                let reply = self.loans(&LoanCommand::PutProduct(Box::new(product)))$(.$await)??;
                if let LoanReply::Product(outcome) = reply { Ok(outcome) } else { mismatch() }
            }

            /// Applies loan operations, in as many commands as needed.
            pub $($async)? fn apply_loan_events(&self, events: &[LoanOperation]) -> Result<Outcomes<LoanStatus>, $error> {
                let mut outcomes = Vec::with_capacity(events.len());
                for chunk in events.chunks(LOAN_OPERATIONS_MAX) {
                    let reply = self.loans(&LoanCommand::Orders(chunk.to_vec()))$(.$await)??;
                    let LoanReply::Orders(results) = reply else { mismatch() };
                    outcomes.extend(results);
                }
                Ok(outcomes)
            }

            /// Runs day-end until every day up to and including `through` is closed, or the command is rejected. Other
            /// calls continue meanwhile. Payment files that are due on those days are not executed. A day after today
            /// is an error. After any other error, a retry resumes.
            pub $($async)? fn run_day_end(&self, through: BusinessDate) -> Result<DayEndReply, $error> {
                let command = LoanCommand::DayEnd { through, loans_max: 0 };
                let (mut first_status, mut loans) = (None, 0_u32);
                loop {
                    let LoanReply::DayEnd(step) = self.loans(&command)$(.$await)?? else { mismatch() };
                    // A later chunk may find that other callers have finished the day.
                    let first = *first_status.get_or_insert(step.outcome.status);
                    let status = if step.outcome.status == LoanStatus::DayAlreadyClosed { first } else { step.outcome.status };
                    loans = loans.saturating_add(step.loans);
                    if step.is_done {
                        return Ok(DayEndReply { outcome: TimestampedStatus { status, ..step.outcome }, loans, ..step });
                    }
                }
            }
        }

        /// # Lending
        /// These methods return a rejection as a [`LendingError`]. The status of a loan operation is `Created`, or
        /// `Exists` for a retry.
        impl $handle {
            /// Like [`Self::put_product`], but returns the product's id.
            pub $($async)? fn register_product(&self, product: Product) -> Result<ProductNumber, LendingError<$error>> {
                let number = product.number();
                let status = self.put_product(product)$(.$await)??.status;
                let is_accepted = matches!(status, ProductStatus::Created | ProductStatus::Exists);
                if is_accepted { Ok(number) } else { Err(LendingError::InvalidProduct(status)) }
            }

            /// Like [`Self::run_day_end`], but returns the new business date. Closing a closed day does nothing.
            pub $($async)? fn close_day(&self, through: Day) -> Result<Day, LendingError<$error>> {
                let reply = self.run_day_end(BusinessDate::from(through))$(.$await)??;
                if !matches!(reply.outcome.status, LoanStatus::Created | LoanStatus::DayAlreadyClosed) {
                    return Err(LendingError::Rejected(reply.outcome.status));
                }
                reply.business_date.day().ok_or(LendingError::Rejected(LoanStatus::DateOutOfRange))
            }

            /// Applies any one operation to a loan. The following methods are short forms of it.
            pub $($async)? fn apply_to_loan(&self, request: LoanRequest, action: LoanAction) -> LoanResult<$error> {
                let outcome = self.apply_loan_events(&[request.operation(action)])$(.$await)??[0];
                let is_accepted = matches!(outcome.status, LoanStatus::Created | LoanStatus::Exists);
                if is_accepted { Ok(outcome) } else { Err(LendingError::Rejected(outcome.status)) }
            }

            /// Opens a credit line, to be drawn with `disburse`.
            pub $($async)? fn open_line(&self, request: LoanRequest, line: NewLoan) -> LoanResult<$error> {
                self.apply_to_loan(request, LoanAction::OpenLine(line.into_opening()))$(.$await)?
            }

            /// Disburses a loan, or a further draw on one.
            pub $($async)? fn disburse(&self, request: LoanRequest, loan: NewLoan) -> LoanResult<$error> {
                self.apply_to_loan(request, LoanAction::Disburse(loan.into_opening()))$(.$await)?
            }

            /// Collects a repayment from the loan's account.
            pub $($async)? fn repay(&self, request: LoanRequest, amount: Amount) -> LoanResult<$error> {
                let action = LoanAction::Repay { account_id: OWN_ACCOUNT, amount, in_advance: None };
                self.apply_to_loan(request, action)$(.$await)?
            }

            /// Collects everything that is due from the loan's account.
            pub $($async)? fn repay_due(&self, request: LoanRequest) -> LoanResult<$error> {
                let action = LoanAction::Repay { account_id: OWN_ACCOUNT, amount: ALL_AMOUNTS_DUE, in_advance: None };
                self.apply_to_loan(request, action)$(.$await)?
            }

            /// Collects a repayment from another account.
            pub $($async)? fn repay_from(
                &self,
                request: LoanRequest,
                account: AccountId,
                amount: Amount,
            ) -> LoanResult<$error> {
                let action = LoanAction::Repay { account_id: account, amount, in_advance: None };
                self.apply_to_loan(request, action)$(.$await)?
            }

            /// Collects a prepayment from the loan's account.
            pub $($async)? fn prepay(&self, request: LoanRequest, amount: Amount) -> LoanResult<$error> {
                self.apply_to_loan(request, LoanAction::Prepay { account_id: OWN_ACCOUNT, amount })$(.$await)?
            }

            /// Charges a fee or a penalty.
            pub $($async)? fn charge(
                &self,
                request: LoanRequest,
                kind: ChargeKind,
                amount: Amount,
                due_on: Day,
            ) -> LoanResult<$error> {
                let action = LoanAction::Charge { kind, amount, due_on: BusinessDate::from(due_on) };
                self.apply_to_loan(request, action)$(.$await)?
            }

            /// Waives fees or penalties up to an amount.
            pub $($async)? fn waive(&self, request: LoanRequest, kind: ChargeKind, amount: Amount) -> LoanResult<$error> {
                self.apply_to_loan(request, LoanAction::Waive { event_id: 0, forgive: Some((kind, amount)) })$(.$await)?
            }

            /// Waives the unpaid part of the charge with this id.
            pub $($async)? fn waive_charge(&self, request: LoanRequest, charge: TransferId) -> LoanResult<$error> {
                self.apply_to_loan(request, LoanAction::Waive { event_id: charge.get(), forgive: None })$(.$await)?
            }

            /// Reverses the operation with this id, as if it had never occurred.
            pub $($async)? fn reverse_loan_event(&self, request: LoanRequest, event: TransferId) -> LoanResult<$error> {
                self.apply_to_loan(request, LoanAction::Reverse { event_id: event.get() })$(.$await)?
            }

            /// Returns a recalled repayment to the loan's account.
            pub $($async)? fn chargeback(&self, request: LoanRequest, amount: Amount) -> LoanResult<$error> {
                self.apply_to_loan(request, LoanAction::Chargeback { account_id: OWN_ACCOUNT, amount })$(.$await)?
            }

            /// Refunds an overpaid balance to the loan's account.
            pub $($async)? fn refund(&self, request: LoanRequest, amount: Amount) -> LoanResult<$error> {
                self.apply_to_loan(request, LoanAction::Refund { account_id: OWN_ACCOUNT, amount })$(.$await)?
            }

            /// Changes due dates, the rate or the number of instalments.
            pub $($async)? fn reschedule(&self, request: LoanRequest, change: Reschedule) -> LoanResult<$error> {
                self.apply_to_loan(request, LoanAction::Reschedule(change))$(.$await)?
            }

            /// Charges off the loan, so that it is no longer an asset.
            pub $($async)? fn charge_off(&self, request: LoanRequest) -> LoanResult<$error> {
                self.apply_to_loan(request, LoanAction::ChargeOff)$(.$await)?
            }

            /// Writes off the outstanding balance.
            pub $($async)? fn write_off(&self, request: LoanRequest) -> LoanResult<$error> {
                self.apply_to_loan(request, LoanAction::WriteOff)$(.$await)?
            }

            /// Collects a recovery from the loan's account after a write-off.
            pub $($async)? fn recover(&self, request: LoanRequest, amount: Amount) -> LoanResult<$error> {
                self.apply_to_loan(request, LoanAction::Recover { account_id: OWN_ACCOUNT, amount })$(.$await)?
            }

            /// Sells the loan to a buyer, identified by the bank's own numbering.
            pub $($async)? fn sell_loan(&self, request: LoanRequest, buyer: u128) -> LoanResult<$error> {
                self.apply_to_loan(request, LoanAction::Sell { owner: buyer })$(.$await)?
            }

            /// Sells the loan for a price, and posts the gain or loss.
            pub $($async)? fn sell_loan_at(&self, request: LoanRequest, buyer: u128, price: Amount) -> LoanResult<$error> {
                self.apply_to_loan(request, LoanAction::SellAt { owner: buyer, price })$(.$await)?
            }

            /// Waives billed interest, or principal.
            pub $($async)? fn waive_debt(
                &self,
                request: LoanRequest,
                kind: WaivedDebtKind,
                amount: Amount,
            ) -> LoanResult<$error> {
                self.apply_to_loan(request, LoanAction::WaiveDebt { kind, amount })$(.$await)?
            }

            /// Closes the loan for an agreed payment from its account, and waives the rest of the payoff amount.
            pub $($async)? fn settle_loan(&self, request: LoanRequest, payment: Amount) -> LoanResult<$error> {
                self.apply_to_loan(request, LoanAction::Settle { account_id: OWN_ACCOUNT, amount: payment })$(.$await)?
            }
        }
    }; };
}

typed_methods!(Ledger, LedgerError);
typed_methods!(AsyncLedger, LedgerError, async, await);
