//! Lending clients. They register a product, lend to borrowers on every shard, post repayments, charges and
//! reversals, and close days in small chunks while other clients keep running. Each event is retried under
//! its own id until it gets a response.

use super::{CNY_LEDGER, GatewayCalls, SimClient, lock_ignoring_poison};
use crate::sim_cluster::first_day;
use fen_api::{replies, wire};
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::event::ChargeKind;
use fen_book::loan::order::{LoanAction, LoanOperation, Opening};
use fen_book::loan::product::{Product, SpecifiedTerms};
use fen_book::loan::status::LoanStatus;
use fen_book::{
    Account, AccountFlags, AccountId, Amount, BusinessDate, Code, LoanNumber, ProductNumber,
    TimestampedStatus,
};
use fen_terms::{Amortisation, Percent, Period, PeriodUnit, Rate, Rounding, RoundingMode};

/// The loan product that all lenders use.
const PRODUCT: ProductNumber = ProductNumber(101);
/// Number of borrowers per lender.
const BORROWERS_PER_LENDER: u128 = 4;

/// A submitted loan event and its outcome.
#[derive(Clone, Debug)]
pub struct SubmittedLoanEvent {
    /// The event as sent.
    pub loan_command: LoanOperation,
    /// The outcome, once received.
    pub outcome: Option<TimestampedStatus<LoanStatus>>,
}

/// A business date reported by an end-of-day response.
#[derive(Clone, Copy, Debug)]
pub struct ObservedBusinessDate {
    /// The request time.
    pub requested_at_ms: u64,
    /// The response time.
    pub responded_at_ms: u64,
    /// The reported business date.
    pub date: BusinessDate,
}

/// A lender's view of a disbursed loan.
struct SimLoan {
    id: LoanNumber,
    account: AccountId,
    reversible_event_ids: Vec<u128>,
}

/// A lending client.
pub struct Lender {
    pub(super) client: SimClient,
    loans: Vec<SimLoan>,
    /// The latest business date observed.
    pub(super) business_date: BusinessDate,
}

fn product() -> Product {
    let terms = SpecifiedTerms {
        period: Some(Period { unit: PeriodUnit::Month, every: 1 }),
        amortisation: Some(Amortisation::EqualPrincipal),
        rounding: Some(Rounding {
            mode: RoundingMode::HalfUp,
            to: fen_terms::Money::new(1),
            instalment_to: None,
        }),
        ..SpecifiedTerms::default()
    };
    let penalty_multiple = Percent::new(3, 2);
    Product {
        id: PRODUCT.get(),
        ledger: CNY_LEDGER,
        terms,
        penalty_multiple,
        collects: true,
        ..Product::default()
    }
}

impl Lender {
    /// Creates a lender with no loans.
    pub fn new(client: SimClient) -> Self {
        Self { client, loans: Vec::new(), business_date: first_day() }
    }

    /// Performs the given number of operations sequentially.
    pub async fn run(mut self, operations: u64) {
        self.open_accounts().await;
        self.submit(LoanCommand::PutProduct(Box::new(product()))).await;
        self.close_days(first_day().get() - 1).await;
        for _operation in 0..operations {
            let pause = self.client.rng.random_duration(0, 600);
            tokio::time::sleep(pause).await;
            if self.client.rng.chance(250_000) {
                let days = i32::try_from(self.client.rng.between(0, 20)).unwrap_or(0);
                self.close_days(self.business_date.get() + days).await;
            } else {
                self.send_events().await;
            }
        }
    }

    fn borrower(&self, number: u128) -> AccountId {
        AccountId::new((1_000 * u128::from(self.client.client_number) + number) << 64 | 9)
    }

    /// Creates the borrowers' accounts. Half of them can be overdrawn, so that some borrowers pay their
    /// interest and others fall into arrears.
    async fn open_accounts(&mut self) {
        let account = |number| Account {
            id: self.borrower(number),
            ledger: CNY_LEDGER,
            code: Code::new(2),
            flags: if number % 2 == 0 {
                AccountFlags::NONE
            } else {
                AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS
            },
            ..Account::default()
        };
        let accounts: Vec<Account> = (1..=BORROWERS_PER_LENDER).map(account).collect();
        self.client.open(&accounts).await;
    }

    async fn submit(&mut self, command: LoanCommand) -> LoanReply {
        let message = wire::PackedLoanCommand { command: command.encode() };
        let reply = self
            .client
            .call_with_retry(|endpoint| {
                let message = message.clone();
                async move { endpoint.gateway.submit_loans(message).await }
            })
            .await;
        if let Some(reply) = replies::decode_loan_reply(&command, &reply) {
            return reply;
        }
        self.client
            .context
            .trace
            .record_failure(&format!("the reply does not match the loan command: {reply:?}"));
        std::future::pending().await
    }

    /// Closes all days up to and including `through`, a few loans at a time.
    pub(super) async fn close_days(&mut self, through: i32) {
        let loans_max = u32::try_from(self.client.rng.between(1, 3)).unwrap_or(1);
        loop {
            let requested_at_ms = self.client.context.trace.elapsed_ms();
            let command = LoanCommand::DayEnd { through: BusinessDate::new(through), loans_max };
            let LoanReply::DayEnd(step) = self.submit(command).await else { return };
            let responded_at_ms = self.client.context.trace.elapsed_ms();
            let reading = ObservedBusinessDate { requested_at_ms, responded_at_ms, date: step.business_date };
            lock_ignoring_poison(&self.client.context.history).observed_business_dates.push(reading);
            self.business_date = self.business_date.max(step.business_date);
            if step.is_done {
                if step.outcome.status == LoanStatus::Created {
                    self.client.context.trace.record_coverage("business day closed");
                }
                return;
            }
            self.client.context.trace.record_coverage("business day closed in several chunks");
        }
    }

    async fn send_events(&mut self) {
        let count = self.client.rng.between(1, 3);
        let commands: Vec<LoanOperation> = (0..count).map(|_| self.random_event()).collect();
        let first = {
            let mut history = lock_ignoring_poison(&self.client.context.history);
            let first = history.loan_events.len();
            history.loan_events.extend(
                commands
                    .iter()
                    .map(|order| SubmittedLoanEvent { loan_command: order.clone(), outcome: None }),
            );
            first
        };
        let LoanReply::Orders(outcomes) = self.submit(LoanCommand::Orders(commands)).await else { return };
        let mut history = lock_ignoring_poison(&self.client.context.history);
        for (submitted, outcome) in history.loan_events[first..].iter_mut().zip(outcomes) {
            submitted.outcome = Some(outcome);
        }
    }

    fn random_event(&mut self) -> LoanOperation {
        let id = self.client.next_id().get();
        let order = |loan_id, operation| LoanOperation {
            id,
            loan_id,
            effective_on: BusinessDate::ZERO,
            act: operation,
        };
        let rng = &mut self.client.rng;
        if self.loans.is_empty() || rng.chance(300_000) {
            let number = 1 + u128::from(rng.below(4)) % BORROWERS_PER_LENDER;
            let opening = Opening {
                product_id: PRODUCT,
                amount: Amount::new(u128::from(rng.between(10_000, 900_000))),
                terms: SpecifiedTerms {
                    rate: Percent::new(5, 100).map(Rate::daily),
                    periods: Some(u16::try_from(rng.between(1, 6)).unwrap_or(1)),
                    ..SpecifiedTerms::default()
                },
                ..Opening::default()
            };
            let account = self.borrower(number);
            let opening = Box::new(Opening { account_id: account, ..opening });
            self.loans.push(SimLoan { id: LoanNumber(id), account, reversible_event_ids: Vec::new() });
            return order(LoanNumber(id), LoanAction::Disburse(opening));
        }
        let index = rng.random_index(self.loans.len());
        // Half of the payments come from the account of any borrower, on any shard.
        let payer = if rng.chance(500_000) { index } else { rng.random_index(self.loans.len()) };
        let account_id = self.loans[payer].account;
        let loan = &mut self.loans[index];
        let amount = Amount::new(u128::from(rng.between(1, 300_000)));
        let operation = match rng.below(8) {
            0 => LoanAction::Prepay { account_id, amount },
            1 => LoanAction::Charge { kind: ChargeKind::Fee, amount, due_on: self.business_date },
            2 if !loan.reversible_event_ids.is_empty() => {
                let event_id =
                    loan.reversible_event_ids.swap_remove(rng.random_index(loan.reversible_event_ids.len()));
                LoanAction::Reverse { event_id }
            }
            _repayment => LoanAction::Repay { account_id, amount, in_advance: None },
        };
        if !matches!(operation, LoanAction::Reverse { .. }) {
            loan.reversible_event_ids.push(id);
        }
        order(loan.id, operation)
    }
}
