//! Random deposit products, and all that is agreed on accounts: deposits, rules, holds, sweeps, customers, claims, decisions, periods.

use super::{Bank, PRODUCTS};
use fen_book::agreement::command::{AgreementAct, AgreementCommand, AgreementOrder, Correction};
use fen_book::agreement::lending::DecidedLoan;
use fen_book::customer::{CustomerRecord, CustomerState};
use fen_book::decision::score::{Score, ScoreScale};
use fen_book::decision::{CreditDecision, DecisionCause, DecisionOutcome};
use fen_book::deposit::product::{Charges, DepositProduct};
use fen_book::deposit::sweep::Sweep;
use fen_book::loan::order::{Facts, LoanAct, Opening};
use fen_book::purpose::rule::SpendingRule;
use fen_book::receivables::order::{LateTerms, Passing, ReceivableAct, ReceivableOrder};
use fen_book::{AccountId, Amount, Behaviour, BusinessDate, Code, Command, LedgerCode, TransferId};
use fen_deposits::{
    AfterMaturity, AnnualRate, Backdated, BalanceRule, Booked, ChangeRule, Compounding, Counting,
    DepositTerms, Early, EarlyWay, MaturedOn, Minimum, MinimumBy, Overdraft, Posting, PostingEvery,
    RateChange, RoundedEach, Term, Tier, TierRule, Withholding,
};
use fen_terms::{DayCount, Money, Percent, RoundingMode};

const CLAIMS: [u128; 3] = [501, 502, 503];

impl Bank {
    /// Deposits and what came with them are in no log of the first rules.
    fn knows_agreements(&self) -> bool {
        self.book.behaviour() >= Behaviour::THIRD
    }

    fn annual_rate(&mut self) -> AnnualRate {
        AnnualRate::parse(self.dice.of(&["0", "0.35", "2", "12", "400"])).unwrap()
    }

    fn tiers(&mut self) -> Vec<Tier> {
        let first = Tier { above: Money::ZERO, annual_rate: self.annual_rate() };
        let second = Tier { above: Money::new(50_000), annual_rate: self.annual_rate() };
        if self.dice.once_in(3) { vec![first, second] } else { vec![first] }
    }

    fn deposit_terms(&mut self) -> DepositTerms {
        let dice = &mut self.dice;
        let mut terms = DepositTerms::simple(AnnualRate::ZERO);
        terms.posting = Posting {
            every: dice.of(PostingEvery::ALL),
            last_day: if dice.once_in(3) { Some(dice.of(&[1, 20, 31])) } else { None },
            booked: if dice.once_in(3) { Some(dice.of(Booked::ALL)) } else { None },
        };
        if dice.once_in(2) {
            terms.tier_rule = dice.of(TierRule::ALL);
            terms.change_rule = dice.of(ChangeRule::ALL);
            terms.balance = dice.of(BalanceRule::ALL);
            terms.compounding = dice.of(Compounding::ALL);
            terms.backdated = dice.of(Backdated::ALL);
            terms.rounding.each = dice.of(RoundedEach::ALL);
            terms.day_count = dice.of(&[Counting::Months, Counting::Days(DayCount::Actual360)]);
        }
        if dice.once_in(4) {
            let by = dice.of(MinimumBy::ALL);
            terms.minimum = Some(Minimum { amount: Money::new(1_000), by });
        }
        terms.whole_units = dice.once_in(5).then(|| Money::new(100));
        self.later_terms(&mut terms);
        terms
    }

    fn later_terms(&mut self, terms: &mut DepositTerms) {
        terms.tiers = self.tiers();
        if self.dice.once_in(4) {
            terms.changes = vec![RateChange { on: self.day(), tiers: self.tiers() }];
        }
        if self.dice.once_in(3) {
            terms.overdraft = Some(Overdraft {
                annual_rate: self.annual_rate(),
                free: Money::new(self.dice.of(&[0, 500])),
            });
        }
        if self.dice.once_in(3) {
            let percent = Percent::parse(self.dice.of(&["25", "20.315", "100"])).unwrap();
            terms.withholding =
                Some(Withholding { percent, mode: RoundingMode::HalfUp, to: terms.rounding.to });
        }
        if self.dice.once_in(3) {
            let matures_on = self.day().plus_days(60).unwrap();
            terms.term = Some(self.dice.of(&[Term::Months(1), Term::Months(3), Term::MaturesOn(matures_on)]));
            let early = Early {
                way: self.dice.of(EarlyWay::ALL),
                annual_rate: None,
                less: self.annual_rate(),
                days: self.dice.of(&[0, 30, 400]),
                part: None,
            };
            terms.early = self.dice.once_in(2).then_some(early);
            let after = AfterMaturity { annual_rate: self.annual_rate(), on: self.dice.of(MaturedOn::ALL) };
            terms.after_maturity = self.dice.once_in(2).then_some(after);
        }
    }

    pub(super) fn put_deposit_product(&mut self) {
        if !self.knows_agreements() {
            return;
        }
        let small = |bank: &mut Self| Amount::new(bank.dice.of(&[0, 0, 100, 5_000]));
        let charges = Charges {
            opening: small(self),
            monthly: small(self),
            payment: small(self),
            free_payments: self.dice.of(&[0, 1]),
            overdraft_day: small(self),
            overdraft_month_max: small(self),
            may_overdraw: self.dice.once_in(2),
        };
        let product = DepositProduct {
            id: self.dice.of(&PRODUCTS) + 100,
            ledger: LedgerCode::new(156),
            terms: self.deposit_terms(),
            charges,
            dormant_after: self.dice.of(&[0, 0, 1]),
        };
        let command = AgreementCommand::PutProduct(Box::new(product));
        self.tell(&command);
        self.apply(&Command::Agreements(&command.encode()));
    }

    fn rule(&mut self) -> SpendingRule {
        SpendingRule {
            payees: if self.dice.once_in(2) { vec![self.account()] } else { Vec::new() },
            payee_codes: if self.dice.once_in(4) { vec![Code::new(1)] } else { Vec::new() },
            from: self.dice.once_in(5).then(|| self.day()),
            until: self.dice.once_in(2).then(|| self.day().plus_days(30).unwrap()),
            payment_max: self.some_amount(),
            day_max: self.some_amount(),
            total_max: self.some_amount(),
            payments_max: self.dice.once_in(5).then_some(2),
            rest_to: self.dice.once_in(2).then(|| self.account()),
        }
    }

    fn customer(&mut self) -> CustomerRecord {
        let states =
            [CustomerState::Active, CustomerState::Active, CustomerState::Blocked, CustomerState::Closed];
        CustomerRecord {
            state: self.dice.of(&states),
            level: 1,
            ledger: LedgerCode::new(156),
            day_max: self.some_amount(),
            year_max: self.some_amount(),
            balance_max: self.some_amount(),
            owed_max: self.some_amount(),
            shares_facts: self.dice.once_in(2),
            reference: 0,
        }
    }

    fn receivable(&mut self) -> ReceivableOrder {
        let passing = Passing {
            id: self.id(),
            from: self.account(),
            to: self.account(),
            amount: self.amount(),
            with_recourse: self.dice.once_in(2),
            is_elsewhere: self.dice.once_in(9),
        };
        let act = match self.dice.below(8) {
            0..=2 => ReceivableAct::Confirm {
                supplier: self.account(),
                amount: self.amount(),
                due_on: self.day().plus_days(i64::try_from(self.dice.below(60)).unwrap()).unwrap(),
                is_elsewhere: self.dice.once_in(9),
                late: LateTerms {
                    penalty_rate: self.dice.of(&[0, 180_000, LateTerms::PENALTY_RATE_MAX]),
                    product_id: self.dice.of(&[0, PRODUCTS[0], PRODUCTS[1], 999]),
                },
            },
            3..=4 => ReceivableAct::Pass(passing),
            5..=6 => ReceivableAct::Sell { passing, price: self.amount() },
            _ => ReceivableAct::Settle { id: self.known_id(), is_paid: self.dice.once_in(2) },
        };
        ReceivableOrder { receivable_id: self.dice.of(&CLAIMS), act }
    }

    fn decision(&mut self) -> CreditDecision {
        let amount = self.amount();
        CreditDecision {
            id: self.id(),
            model: [1; 32],
            policy: [2; 32],
            features: [3; 32],
            hash: [4; 32],
            outcome: self.dice.of(DecisionOutcome::ALL),
            cause: self.dice.of(DecisionCause::ALL),
            scale: self.dice.of(ScoreScale::ALL),
            score: Score::new(self.dice.of(&[0, 50_000_000, -7, i64::MAX, i64::MIN])),
            ledger: LedgerCode::new(156),
            amount,
            limit: amount,
            annual_rate: None,
            periods: None,
            shared: Vec::new(),
            sandbox: None,
        }
    }

    fn agreement(&mut self) -> AgreementAct {
        match self.dice.below(24) {
            0..=3 => {
                AgreementAct::OpenDeposit { product_id: self.product() + 100, renews: self.dice.once_in(2) }
            }
            4 => AgreementAct::CloseDeposit,
            5..=6 => AgreementAct::SetRule(Box::new(self.rule())),
            7 => AgreementAct::EndRule,
            8 => AgreementAct::Hold {
                reference: self.dice.of(&[1, 2]),
                amount: if self.dice.once_in(3) { Amount::MAX } else { self.amount() },
                released_by: if self.dice.once_in(3) { vec![self.account()] } else { Vec::new() },
            },
            9 => AgreementAct::Release {
                reference: self.dice.of(&[1, 2]),
                left: self.some_amount().unwrap_or_default(),
                by: self.dice.once_in(3).then(|| self.account()),
            },
            10..=14 => AgreementAct::Receivable(self.receivable()),
            15 => AgreementAct::Decide(Box::new(self.decision())),
            16 => AgreementAct::WithdrawConsent { consent: 1 },
            17..=18 => AgreementAct::ValueTransfer {
                transfer_id: TransferId::new(self.known_id()),
                value_on: self.day(),
                correction: self.dice.once_in(3).then(|| Correction {
                    interest: self.dice.of(&[0, 12, -12, i128::MAX, i128::MIN]),
                    tax: self.dice.of(&[0, 3, -3, i128::MIN]),
                }),
            },
            19 => AgreementAct::SetSweep(Sweep {
                to: self.account(),
                ceiling: self.some_amount(),
                floor: self.some_amount(),
            }),
            20 if self.dice.once_in(2) => AgreementAct::EndSweep,
            20 => AgreementAct::Reactivate,
            21..=22 => AgreementAct::SetCustomer(Box::new(self.customer())),
            _ if self.dice.once_in(2) => AgreementAct::ClosePeriod { through: self.day() },
            _ => AgreementAct::ReopenPeriod { from: self.day() },
        }
    }

    pub(super) fn agree(&mut self) {
        if !self.knows_agreements() {
            return;
        }
        let command = if self.dice.once_in(12) { self.lend() } else { self.orders() };
        self.tell(&command);
        self.apply(&Command::Agreements(&command.encode()));
    }

    fn orders(&mut self) -> AgreementCommand {
        let count = self.dice.of(&[1, 1, 2]);
        let mut orders = Vec::new();
        for _ in 0..count {
            let effective_on = if self.dice.once_in(6) { self.date() } else { BusinessDate::default() };
            orders.push(AgreementOrder { account_id: self.account(), effective_on, act: self.agreement() });
        }
        AgreementCommand::Orders(orders)
    }

    /// A loan on the decision that comes with it; now and then on another.
    fn lend(&mut self) -> AgreementCommand {
        let mut decision = self.decision();
        decision.outcome = DecisionOutcome::Approve;
        let account_id = AccountId::new(2);
        let facts = Facts { decision: decision.id, ..Facts::default() };
        let amount = if self.dice.once_in(9) { self.amount() } else { decision.amount };
        let opening = Opening { account_id, amount, facts, ..self.opening() };
        let order = self.loan_order(LoanAct::Disburse(Box::new(opening)));
        AgreementCommand::Lend(vec![DecidedLoan { decision, order }])
    }
}
