//! Generates random loan products and commands: every action, on any date and any loan.

use super::{Bank, PRODUCTS};
use fen_book::loan::allocation::{Allocation, AllocationTarget, Direction, InAdvance};
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::contract::{DownPaymentFrom, InterestOn, Prepayment, SettlementDay};
use fen_book::loan::event::ChargeKind;
use fen_book::loan::fees::{FeeRule, Fees, LateFee};
use fen_book::loan::holidays::{Holidays, Roll};
use fen_book::loan::money::{Component, Money};
use fen_book::loan::order::{
    ALL_AMOUNTS_DUE, LoanAction, LoanOperation, Opening, OriginationData, Reschedule,
};
use fen_book::loan::product::{Funder, LendingLimits, LineKind, Product, SpecifiedTerms};
use fen_book::loan::status::LoanStatus;
use fen_book::loan::subsidy::{Compensation, Subsidy};
use fen_book::{AccountId, Amount, BusinessDate, Command, LedgerCode, LoanNumber, ProductNumber, Reply};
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
        if self.rng.once_in(odds) { Some(make(self)) } else { None }
    }

    fn percent(&mut self, choices: &[&str]) -> Percent {
        percent(self.rng.choose(choices))
    }

    fn period(&mut self) -> Period {
        let unit =
            self.rng.choose(&[PeriodUnit::Month, PeriodUnit::Month, PeriodUnit::Week, PeriodUnit::Day]);
        Period { unit, every: self.rng.choose(&[1, 1, 2, 10]) }
    }

    fn terms(&mut self) -> SpecifiedTerms {
        let rate = self.percent(&["0", "0.05", "7", "12", "36", "300"]);
        let periods = self.rng.choose(&[1, 2, 3, 5, 12]);
        let mode = self.rng.choose(&[RoundingMode::HalfUp, RoundingMode::HalfEven]);
        SpecifiedTerms {
            rate: Some(if self.rng.once_in(4) { Rate::daily(percent("0.05")) } else { Rate::annual(rate) }),
            periods: Some(periods),
            period: Some(self.period()),
            first_due_on: self.maybe(10, Self::day),
            due_dates: None,
            amortisation: self.maybe(2, |bank| bank.rng.choose(Amortisation::ALL)),
            interest: self.maybe(3, |bank| bank.rng.choose(InterestMethod::ALL)),
            accrual: self.maybe(3, |bank| bank.rng.choose(Accrual::ALL)),
            day_count: self.maybe(2, |bank| bank.rng.choose(DayCount::ALL)),
            rounding: self.maybe(3, |bank| {
                let instalment_to = bank.maybe(3, |_| fen_terms::Money::new(100));
                Rounding { mode, to: fen_terms::Money::new(bank.rng.choose(&[1, 1, 10])), instalment_to }
            }),
            down_payment: self.maybe(8, |bank| bank.percent(&["10", "33.3", "99"])),
            flat_base: self.maybe(5, |bank| bank.rng.choose(FlatBase::ALL)),
            grace: self.maybe(6, |bank| Grace {
                principal: bank.rng.choose(&[0, 1, 2]),
                interest: bank.rng.choose(&[0, 0, 1]),
                interest_free: bank.rng.choose(&[0, 0, 1]),
            }),
            later_draws: self.maybe(4, |bank| bank.rng.choose(LaterDraws::ALL)),
        }
    }

    fn fees(&mut self) -> Fees {
        let rule = |bank: &mut Self| FeeRule {
            amount: Money::new(bank.rng.choose(&[0, 300, 5_000])),
            percent: bank.percent(&["0", "1", "50"]),
        };
        Fees {
            disbursement: self.maybe(4, rule),
            instalment: self.maybe(4, rule),
            late: self
                .maybe(4, |bank| LateFee { rule: rule(bank), after_days: bank.rng.choose(&[0, 3, 40]) }),
        }
    }

    pub(super) fn put_product(&mut self) {
        let mut order: Vec<AllocationTarget> = AllocationTarget::all().collect();
        if self.rng.once_in(3) {
            order.sort_by_key(|target| (target.age, target.component != Component::Principal));
        }
        let direction = self.rng.choose(&Direction::ALL);
        let product = Product {
            id: self.rng.choose(&PRODUCTS),
            ledger: LedgerCode::new(156),
            terms: self.terms(),
            allocation: Allocation::new(&order, direction).unwrap(),
            in_advance: self.rng.choose(&InAdvance::ALL),
            prepayment: self.rng.choose(&Prepayment::ALL),
            interest_on: self.rng.choose(&InterestOn::ALL),
            settlement_day: self.rng.choose(&SettlementDay::ALL),
            down_payment_from: self.rng.choose(&DownPaymentFrom::ALL),
            penalty_multiple: self.maybe(2, |bank| bank.percent(&["1", "1.5", "0"])),
            collects: self.rng.once_in(2),
            collects_in_full: self.rng.once_in(4),
            limits: LendingLimits { borrowers: self.maybe(9, |_| 1), ..LendingLimits::default() },
            funders: if self.rng.once_in(3) { self.funders() } else { Vec::new() },
            is_stopped: self.rng.once_in(30),
            fees: self.fees(),
            holidays: self.maybe(5, |bank| {
                let roll = bank.rng.choose(&Roll::ALL);
                Arc::new(Holidays {
                    roll,
                    weekend: vec![Weekday::Saturday, Weekday::Sunday],
                    ..Holidays::default()
                })
            }),
            draws_max: self.maybe(9, |_| 2),
            line: self.rng.choose(&LineKind::ALL),
            write_off_days: self.maybe(4, |bank| bank.rng.choose(&[1, 30, 90])),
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
        self.trace(&command);
        self.apply(&Command::Loans(&command.encode()));
    }

    fn funders(&mut self) -> Vec<Funder> {
        let first = Funder { id: 1, share: self.percent(&["10", "33.3", "70"]) };
        let second = self.maybe(2, |_| Funder { id: 2, share: percent("25") });
        [first].into_iter().chain(second).collect()
    }

    pub(super) fn opening(&mut self) -> Opening {
        let borrower = if self.rng.once_in(3) { self.account() } else { AccountId::new(2) };
        Opening {
            product_id: ProductNumber(self.product()),
            account_id: borrower,
            amount: self.amount(),
            terms: if self.rng.once_in(20) { self.terms() } else { SpecifiedTerms::default() },
            facts: OriginationData::default(),
            merchant: None,
        }
    }

    fn reschedule(&mut self) -> Reschedule {
        let date = |bank: &mut Self| {
            BusinessDate::new(bank.day().number() + i32::try_from(bank.rng.below(90)).unwrap())
        };
        let periods = self.rng.choose(&[1, 2, 3, 9, 24]);
        let rate = self.percent(&["0", "4", "120"]);
        let unchanged = Reschedule::default();
        match self.rng.below(6) {
            0 => Reschedule { shift: Some((self.due_date(), date(self))), ..unchanged },
            1 => Reschedule { rate: Some(rate), ..unchanged },
            2 => Reschedule { periods: Some(periods), ..unchanged },
            3 => Reschedule { is_reamortisation: true, ..unchanged },
            _ => Reschedule {
                first_due_on: Some(date(self)),
                periods: Some(periods),
                rate: self.maybe(3, |_| rate),
                period: self.maybe(3, Self::period),
                ..unchanged
            },
        }
    }

    /// Returns the due date of an instalment of some loan, since only those dates can be shifted.
    fn due_date(&mut self) -> BusinessDate {
        let loan = self.rng.choose(&LOANS);
        let view = self.book.loans().view(LoanNumber(loan), self.book.accounts());
        let due: Vec<i32> =
            view.iter().flat_map(|view| view.rows.iter().map(|row| row.due_on.number())).collect();
        if due.is_empty() { self.date() } else { BusinessDate::new(self.rng.choose(&due)) }
    }

    fn loan_action(&mut self) -> LoanAction {
        let account_id = if self.rng.once_in(3) { self.account() } else { AccountId::ZERO };
        let amount = self.amount();
        let kind = self.rng.choose(&ChargeKind::ALL);
        match self.rng.below(30) {
            0 => LoanAction::OpenLine(Box::new(self.opening())),
            1..=6 => LoanAction::Disburse(Box::new(self.opening())),
            7..=10 => {
                let amount = if self.rng.once_in(3) { ALL_AMOUNTS_DUE } else { amount };
                LoanAction::Repay {
                    account_id,
                    amount,
                    in_advance: self.maybe(4, |bank| bank.rng.choose(&InAdvance::ALL)),
                }
            }
            11..=12 => LoanAction::Prepay { account_id, amount },
            13..=14 => LoanAction::Charge { kind, amount, due_on: self.date() },
            15 => LoanAction::Waive { event_id: self.event(), forgive: None },
            16 => LoanAction::Waive { event_id: 0, forgive: Some((kind, amount)) },
            17..=19 => LoanAction::Reverse { event_id: self.event() },
            20 => LoanAction::Chargeback { account_id, amount },
            21 => LoanAction::Refund { account_id, amount },
            22..=24 => LoanAction::Reschedule(self.reschedule()),
            25 => LoanAction::ChargeOff,
            26..=27 => LoanAction::WriteOff,
            28 => LoanAction::Recover { account_id, amount },
            _ => LoanAction::Sell { owner: 9 },
        }
    }

    pub(super) fn loan_order(&mut self, loan_action: LoanAction) -> LoanOperation {
        let omits_loan_id =
            matches!(loan_action, LoanAction::Reverse { .. } | LoanAction::Waive { forgive: None, .. });
        let loan_id = if omits_loan_id && !self.rng.once_in(9) { 0 } else { self.rng.choose(&LOANS) };
        LoanOperation {
            id: self.id(),
            loan_id: LoanNumber(loan_id),
            effective_on: self.date(),
            act: loan_action,
        }
    }

    pub(super) fn send_loan_commands(&mut self) {
        let count = self.rng.choose(&[1, 1, 1, 3]);
        let mut orders = Vec::new();
        for _ in 0..count {
            let loan_action = self.loan_action();
            let order = self.loan_order(loan_action);
            orders.push(order);
        }
        let ids: Vec<u128> = orders.iter().map(|order| order.id).collect();
        let command = LoanCommand::Orders(orders);
        self.trace(&command);
        let reply = self.apply(&Command::Loans(&command.encode()));
        let Reply::Loans(LoanReply::Orders(outcomes)) = reply else {
            panic!("expected a reply to the loan commands")
        };
        let accepted = ids.iter().zip(outcomes).filter(|(_, outcome)| outcome.status == LoanStatus::Created);
        self.accepted_loan_event_ids.extend(accepted.map(|(id, _)| *id));
    }

    /// Returns an optional amount the size of one loan, so that limits may be reached.
    pub(super) fn optional_amount(&mut self) -> Option<Amount> {
        self.maybe(3, Self::amount)
    }
}
