//! Random loan products and orders: each act with any day, on any loan.

use super::{Bank, PRODUCTS};
use fen_book::loan::allocation::{Allocation, Direction, InAdvance, Target};
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::contract::{DownPaymentFrom, InterestOn, Prepayment, SettlementDay};
use fen_book::loan::event::ChargeKind;
use fen_book::loan::fees::{FeeRule, Fees, LateFee};
use fen_book::loan::holidays::{Holidays, Roll};
use fen_book::loan::money::{Component, Money};
use fen_book::loan::order::{DUE, Facts, LoanAct, LoanOrder, Opening, Reschedule};
use fen_book::loan::product::{Funder, Limits, LineKind, Product, StatedTerms};
use fen_book::loan::status::LoanStatus;
use fen_book::loan::subsidy::{Compensation, Subsidy};
use fen_book::{AccountId, Amount, BusinessDate, Command, LedgerCode, Reply};
use fen_terms::{
    Accrual, Amortisation, DayCount, FlatBase, Grace, InterestMethod, LaterDraws, Percent, Period,
    PeriodUnit, Rate, Rounding, RoundingMode, Weekday,
};
use std::sync::Arc;

const LOANS: [u128; 5] = [11, 12, 13, 14, 15];

fn percent(text: &str) -> Percent {
    Percent::parse(text).unwrap()
}

impl Bank {
    fn maybe<T>(&mut self, odds: u64, make: impl FnOnce(&mut Self) -> T) -> Option<T> {
        if self.dice.once_in(odds) { Some(make(self)) } else { None }
    }

    fn percent(&mut self, choices: &[&str]) -> Percent {
        percent(self.dice.of(choices))
    }

    fn period(&mut self) -> Period {
        let unit = self.dice.of(&[PeriodUnit::Month, PeriodUnit::Month, PeriodUnit::Week, PeriodUnit::Day]);
        Period { unit, every: self.dice.of(&[1, 1, 2, 10]) }
    }

    fn terms(&mut self) -> StatedTerms {
        let rate = self.percent(&["0", "0.05", "7", "12", "36", "300"]);
        let periods = self.dice.of(&[1, 2, 3, 5, 12]);
        let mode = self.dice.of(&[RoundingMode::HalfUp, RoundingMode::HalfEven]);
        StatedTerms {
            rate: Some(if self.dice.once_in(4) { Rate::daily(percent("0.05")) } else { Rate::annual(rate) }),
            periods: Some(periods),
            period: Some(self.period()),
            first_due_on: self.maybe(10, Self::day),
            due_dates: None,
            amortisation: self.maybe(2, |bank| bank.dice.of(Amortisation::ALL)),
            interest: self.maybe(3, |bank| bank.dice.of(InterestMethod::ALL)),
            accrual: self.maybe(3, |bank| bank.dice.of(Accrual::ALL)),
            day_count: self.maybe(2, |bank| bank.dice.of(DayCount::ALL)),
            rounding: self.maybe(3, |bank| {
                let instalment_to = bank.maybe(3, |_| fen_terms::Money::new(100));
                Rounding { mode, to: fen_terms::Money::new(bank.dice.of(&[1, 1, 10])), instalment_to }
            }),
            down_payment: self.maybe(8, |bank| bank.percent(&["10", "33.3", "99"])),
            flat_base: self.maybe(5, |bank| bank.dice.of(FlatBase::ALL)),
            grace: self.maybe(6, |bank| Grace {
                principal: bank.dice.of(&[0, 1, 2]),
                interest: bank.dice.of(&[0, 0, 1]),
                interest_free: bank.dice.of(&[0, 0, 1]),
            }),
            later_draws: self.maybe(4, |bank| bank.dice.of(LaterDraws::ALL)),
        }
    }

    fn fees(&mut self) -> Fees {
        let rule = |bank: &mut Self| FeeRule {
            amount: Money::new(bank.dice.of(&[0, 300, 5_000])),
            percent: bank.percent(&["0", "1", "50"]),
        };
        Fees {
            disbursement: self.maybe(4, rule),
            instalment: self.maybe(4, rule),
            late: self.maybe(4, |bank| LateFee { rule: rule(bank), after_days: bank.dice.of(&[0, 3, 40]) }),
        }
    }

    pub(super) fn put_product(&mut self) {
        let mut order: Vec<Target> = Target::all().collect();
        if self.dice.once_in(3) {
            order.sort_by_key(|target| (target.age, target.component != Component::Principal));
        }
        let direction = self.dice.of(&Direction::ALL);
        let product = Product {
            id: self.dice.of(&PRODUCTS),
            ledger: LedgerCode::new(156),
            terms: self.terms(),
            allocation: Allocation::new(&order, direction).unwrap(),
            in_advance: self.dice.of(&InAdvance::ALL),
            prepayment: self.dice.of(&Prepayment::ALL),
            interest_on: self.dice.of(&InterestOn::ALL),
            settlement_day: self.dice.of(&SettlementDay::ALL),
            down_payment_from: self.dice.of(&DownPaymentFrom::ALL),
            penalty_multiple: self.maybe(2, |bank| bank.percent(&["1", "1.5", "0"])),
            collects: self.dice.once_in(2),
            collects_in_full: self.dice.once_in(4),
            limits: Limits { borrowers: self.maybe(9, |_| 1), ..Limits::default() },
            funders: if self.dice.once_in(3) { self.funders() } else { Vec::new() },
            is_stopped: self.dice.once_in(30),
            fees: self.fees(),
            holidays: self.maybe(5, |bank| {
                let roll = bank.dice.of(&Roll::ALL);
                Arc::new(Holidays {
                    roll,
                    weekend: vec![Weekday::Saturday, Weekday::Sunday],
                    ..Holidays::default()
                })
            }),
            draws_max: self.maybe(9, |_| 2),
            line: self.dice.of(&LineKind::ALL),
            write_off_days: self.maybe(4, |bank| bank.dice.of(&[1, 30, 90])),
            subsidy: self.maybe(5, |bank| Subsidy {
                party: 5,
                points: bank.percent(&["1", "4"]),
                share_max: percent("50"),
                borrower_max: bank.maybe(2, |_| Money::new(2_000)),
            }),
            compensation: self.maybe(5, |bank| Compensation {
                party: 6,
                share: bank.percent(&["30", "100"]),
                loan_max: bank.maybe(2, |_| Money::new(10_000)),
            }),
            ..Product::default()
        };
        let command = LoanCommand::PutProduct(Box::new(product));
        self.tell(&command);
        self.apply(&Command::Loans(&command.encode()));
    }

    fn funders(&mut self) -> Vec<Funder> {
        let first = Funder { id: 1, share: self.percent(&["10", "33.3", "70"]) };
        let second = self.maybe(2, |_| Funder { id: 2, share: percent("25") });
        [first].into_iter().chain(second).collect()
    }

    pub(super) fn opening(&mut self) -> Opening {
        let borrower = if self.dice.once_in(3) { self.account() } else { AccountId::new(2) };
        Opening {
            product_id: self.product(),
            account_id: borrower,
            amount: self.amount(),
            terms: if self.dice.once_in(20) { self.terms() } else { StatedTerms::default() },
            facts: Facts::default(),
        }
    }

    fn reschedule(&mut self) -> Reschedule {
        let date = |bank: &mut Self| {
            BusinessDate::new(bank.day().number() + i32::try_from(bank.dice.below(90)).unwrap())
        };
        let periods = self.dice.of(&[1, 2, 3, 9, 24]);
        let rate = self.percent(&["0", "4", "120"]);
        let none = Reschedule::default();
        match self.dice.below(6) {
            0 => Reschedule { shift: Some((self.due_date(), date(self))), ..none },
            1 => Reschedule { rate: Some(rate), ..none },
            2 => Reschedule { periods: Some(periods), ..none },
            3 => Reschedule { is_reamortisation: true, ..none },
            _ => Reschedule {
                first_due_on: Some(date(self)),
                periods: Some(periods),
                rate: self.maybe(3, |_| rate),
                period: self.maybe(3, Self::period),
                ..none
            },
        }
    }

    /// A day on which an instalment of some loan is due, as only those can be moved.
    fn due_date(&mut self) -> BusinessDate {
        let loan = self.dice.of(&LOANS);
        let view = self.book.loans().view(loan, self.book.accounts());
        let due: Vec<i32> =
            view.iter().flat_map(|view| view.rows.iter().map(|row| row.due_on.number())).collect();
        if due.is_empty() { self.date() } else { BusinessDate::new(self.dice.of(&due)) }
    }

    fn act(&mut self) -> LoanAct {
        let account_id = if self.dice.once_in(3) { self.account() } else { AccountId::ZERO };
        let amount = self.amount();
        let kind = self.dice.of(&ChargeKind::ALL);
        match self.dice.below(30) {
            0 => LoanAct::OpenLine(Box::new(self.opening())),
            1..=6 => LoanAct::Disburse(Box::new(self.opening())),
            7..=10 => {
                let amount = if self.dice.once_in(3) { DUE } else { amount };
                LoanAct::Repay {
                    account_id,
                    amount,
                    in_advance: self.maybe(4, |bank| bank.dice.of(&InAdvance::ALL)),
                }
            }
            11..=12 => LoanAct::Prepay { account_id, amount },
            13..=14 => LoanAct::Charge { kind, amount, due_on: self.date() },
            15 => LoanAct::Waive { event_id: self.event(), forgive: None },
            16 => LoanAct::Waive { event_id: 0, forgive: Some((kind, amount)) },
            17..=19 => LoanAct::Reverse { event_id: self.event() },
            20 => LoanAct::Chargeback { account_id, amount },
            21 => LoanAct::Refund { account_id, amount },
            22..=24 => LoanAct::Reschedule(self.reschedule()),
            25 => LoanAct::ChargeOff,
            26..=27 => LoanAct::WriteOff,
            28 => LoanAct::Recover { account_id, amount },
            _ => LoanAct::Sell { owner: 9 },
        }
    }

    pub(super) fn loan_order(&mut self, act: LoanAct) -> LoanOrder {
        let names_none = matches!(act, LoanAct::Reverse { .. } | LoanAct::Waive { forgive: None, .. });
        let loan_id = if names_none && !self.dice.once_in(9) { 0 } else { self.dice.of(&LOANS) };
        LoanOrder { id: self.id(), loan_id, effective_on: self.date(), act }
    }

    pub(super) fn order_loans(&mut self) {
        let count = self.dice.of(&[1, 1, 1, 3]);
        let mut orders = Vec::new();
        for _ in 0..count {
            let act = self.act();
            let order = self.loan_order(act);
            orders.push(order);
        }
        let ids: Vec<u128> = orders.iter().map(|order| order.id).collect();
        let command = LoanCommand::Orders(orders);
        self.tell(&command);
        let reply = self.apply(&Command::Loans(&command.encode()));
        let Reply::Loans(LoanReply::Orders(outcomes)) = reply else { panic!("orders are answered") };
        let taken = ids.iter().zip(outcomes).filter(|(_, outcome)| outcome.status == LoanStatus::Created);
        self.events.extend(taken.map(|(id, _)| *id));
    }

    /// An amount of one loan that limits may meet.
    pub(super) fn some_amount(&mut self) -> Option<Amount> {
        self.maybe(3, Self::amount)
    }
}
