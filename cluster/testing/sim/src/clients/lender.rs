//! Clients who lend: they put a product, lend to borrowers of every shard, take repayments, charge and take back, and
//! close days in small chunks while everybody else goes on; each event under its own id until it has its answer.

use super::{CNY, Calls, SimClient, lock};
use crate::sim_cluster::first_day;
use fen_api::{answers, wire};
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::event::ChargeKind;
use fen_book::loan::order::{LoanAct, LoanId, LoanOrder, Opening};
use fen_book::loan::product::{Product, ProductId, StatedTerms};
use fen_book::loan::status::LoanStatus;
use fen_book::{Account, AccountFlags, AccountId, Amount, BusinessDate, Code, Outcome};
use fen_terms::{Amortisation, Percent, Period, PeriodUnit, Rate, Rounding, RoundingMode};

/// What all lenders lend.
const PRODUCT: ProductId = 101;
/// Borrowers of one lender.
const BORROWERS: u128 = 4;

/// A loan event that was asked for.
#[derive(Clone, Debug)]
pub struct LoanAsk {
    /// As it was sent.
    pub order: LoanOrder,
    /// Its answer.
    pub answer: Option<Outcome<LoanStatus>>,
}

/// The bank's day, as the end of a day has told it.
#[derive(Clone, Copy, Debug)]
pub struct DateRead {
    /// When it was asked for.
    pub asked_ms: u64,
    /// When the answer came.
    pub answered_ms: u64,
    /// The day.
    pub date: BusinessDate,
}

/// A loan that was paid out, as its lender knows it.
struct SimLoan {
    id: LoanId,
    account: AccountId,
    events: Vec<u128>,
}

/// One lender.
pub struct Lender {
    pub(super) client: SimClient,
    loans: Vec<SimLoan>,
    /// The bank's day, as it was heard last.
    pub(super) today: BusinessDate,
}

fn product() -> Product {
    let terms = StatedTerms {
        period: Some(Period { unit: PeriodUnit::Month, every: 1 }),
        amortisation: Some(Amortisation::EqualPrincipal),
        rounding: Some(Rounding {
            mode: RoundingMode::HalfUp,
            to: fen_terms::Money::new(1),
            instalment_to: None,
        }),
        ..StatedTerms::default()
    };
    let penalty_multiple = Percent::new(3, 2);
    Product { id: PRODUCT, ledger: CNY, terms, penalty_multiple, collects: true, ..Product::default() }
}

impl Lender {
    /// A lender who has done nothing yet.
    pub fn new(client: SimClient) -> Self {
        Self { client, loans: Vec::new(), today: first_day() }
    }

    /// So many things, one after another.
    pub async fn live(mut self, things: u64) {
        self.open_accounts().await;
        self.ask(LoanCommand::PutProduct(Box::new(product()))).await;
        self.close(first_day().get() - 1).await;
        for _thing in 0..things {
            let pause = self.client.dice.pause(0, 600);
            tokio::time::sleep(pause).await;
            if self.client.dice.happens(250_000) {
                let days = i32::try_from(self.client.dice.within(0, 20)).unwrap_or(0);
                self.close(self.today.get() + days).await;
            } else {
                self.send_orders().await;
            }
        }
    }

    fn borrower(&self, number: u128) -> AccountId {
        AccountId::new((1_000 * u128::from(self.client.number) + number) << 64 | 9)
    }

    /// Half of the borrowers can be overdrawn, so that some pay their interest and others are late.
    async fn open_accounts(&mut self) {
        let account = |number| Account {
            id: self.borrower(number),
            ledger: CNY,
            code: Code::new(1),
            flags: if number % 2 == 0 {
                AccountFlags::NONE
            } else {
                AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS
            },
            ..Account::default()
        };
        let accounts: Vec<Account> = (1..=BORROWERS).map(account).collect();
        self.client.open(&accounts).await;
    }

    async fn ask(&mut self, command: LoanCommand) -> LoanReply {
        let message = wire::LoanBatch { command: command.encode() };
        let reply = self
            .client
            .ask(|counter| {
                let message = message.clone();
                async move { counter.gateway.lend(message).await }
            })
            .await;
        if let Some(reply) = answers::loan_reply(&command, &reply) {
            return reply;
        }
        self.client.street.story.fail(&format!("a loan command has another one's answer: {reply:?}"));
        std::future::pending().await
    }

    /// Closes all days through this one, a few loans at a time.
    pub(super) async fn close(&mut self, through: i32) {
        let loans_max = u32::try_from(self.client.dice.within(1, 3)).unwrap_or(1);
        loop {
            let asked_ms = self.client.street.story.milliseconds();
            let command = LoanCommand::DayEnd { through: BusinessDate::new(through), loans_max };
            let LoanReply::DayEnd(step) = self.ask(command).await else { return };
            let answered_ms = self.client.street.story.milliseconds();
            let read = DateRead { asked_ms, answered_ms, date: step.business_date };
            lock(&self.client.street.history).dates.push(read);
            self.today = self.today.max(step.business_date);
            if step.is_done {
                if step.outcome.status == LoanStatus::Created {
                    self.client.street.story.mark("a day was closed");
                }
                return;
            }
            self.client.street.story.mark("a day was closed chunk by chunk");
        }
    }

    async fn send_orders(&mut self) {
        let count = self.client.dice.within(1, 3);
        let orders: Vec<LoanOrder> = (0..count).map(|_| self.draw()).collect();
        let first = {
            let mut history = lock(&self.client.street.history);
            let first = history.loans.len();
            history.loans.extend(orders.iter().map(|order| LoanAsk { order: order.clone(), answer: None }));
            first
        };
        let LoanReply::Orders(outcomes) = self.ask(LoanCommand::Orders(orders)).await else { return };
        let mut history = lock(&self.client.street.history);
        for (ask, outcome) in history.loans[first..].iter_mut().zip(outcomes) {
            ask.answer = Some(outcome);
        }
    }

    fn draw(&mut self) -> LoanOrder {
        let id = self.client.id().get();
        let order = |loan_id, act| LoanOrder { id, loan_id, effective_on: BusinessDate::ZERO, act };
        let dice = &mut self.client.dice;
        if self.loans.is_empty() || dice.happens(300_000) {
            let number = 1 + u128::from(dice.below(4)) % BORROWERS;
            let opening = Opening {
                product_id: PRODUCT,
                amount: Amount::new(u128::from(dice.within(10_000, 900_000))),
                terms: StatedTerms {
                    rate: Percent::new(5, 100).map(Rate::daily),
                    periods: Some(u16::try_from(dice.within(1, 6)).unwrap_or(1)),
                    ..StatedTerms::default()
                },
                ..Opening::default()
            };
            let account = self.borrower(number);
            let opening = Box::new(Opening { account_id: account, ..opening });
            self.loans.push(SimLoan { id, account, events: Vec::new() });
            return order(id, LoanAct::Disburse(opening));
        }
        let place = dice.index(self.loans.len());
        let loan = &mut self.loans[place];
        let amount = Amount::new(u128::from(dice.within(1, 300_000)));
        let act = match dice.below(8) {
            0 => LoanAct::Prepay { account_id: loan.account, amount },
            1 => LoanAct::Charge { kind: ChargeKind::Fee, amount, due_on: self.today },
            2 if !loan.events.is_empty() => {
                let event_id = loan.events.swap_remove(dice.index(loan.events.len()));
                LoanAct::Reverse { event_id }
            }
            _repayment => LoanAct::Repay { account_id: loan.account, amount, in_advance: None },
        };
        if !matches!(act, LoanAct::Reverse { .. }) {
            loan.events.push(id);
        }
        order(loan.id, act)
    }
}
