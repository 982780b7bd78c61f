//! Generates random deposit products and agreement operations: deposits, rules, holds, sweeps, customers,
//! claims, decisions and periods.

use super::{Bank, PRODUCTS};
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation, Correction};
use fen_book::agreement::lending::DecidedLoan;
use fen_book::customer::{CustomerRecord, CustomerState};
use fen_book::decision::score::{Score, ScoreScale};
use fen_book::decision::{CreditDecision, DecisionCause, DecisionOutcome};
use fen_book::deposit::product::{Charges, DepositProduct};
use fen_book::deposit::sweep::Sweep;
use fen_book::loan::order::{LoanAction, Opening, OriginationData};
use fen_book::receivables::order::{
    LatePaymentTerms, ReceivableAction, ReceivableAssignment, ReceivableOperation,
};
use fen_book::restriction::rule::SpendingRule;
use fen_book::{
    AccountId, Amount, Behaviour, BusinessDate, Code, Command, LedgerCode, ProductNumber, TransferId,
};
use fen_deposits::{
    AfterMaturity, AnnualRate, Backdated, BalanceRule, Booked, ChangeRule, Compounding, DepositDayCount,
    DepositTerms, EarlyWay, EarlyWithdrawalTerms, InterestPostingSchedule, MaturedOn, MinimumBalance,
    MinimumBy, Overdraft, PostingEvery, RateChange, RoundedEach, Term, Tier, TierRule, Withholding,
};
use fen_terms::{DayCount, Money, Percent, RoundingMode};

const CLAIMS: [u128; 3] = [501, 502, 503];

impl Bank {
    /// Returns whether the behaviour version supports agreements. Logs of the first versions contain no
    /// deposits or related operations.
    fn supports_agreements(&self) -> bool {
        self.book.behaviour() >= Behaviour::V3
    }

    fn annual_rate(&mut self) -> AnnualRate {
        AnnualRate::parse(self.rng.choose(&["0", "0.35", "2", "12", "400"])).unwrap()
    }

    fn tiers(&mut self) -> Vec<Tier> {
        let first = Tier { above: Money::ZERO, annual_rate: self.annual_rate() };
        let second = Tier { above: Money::new(50_000), annual_rate: self.annual_rate() };
        if self.rng.once_in(3) { vec![first, second] } else { vec![first] }
    }

    fn deposit_terms(&mut self) -> DepositTerms {
        let rng = &mut self.rng;
        let mut terms = DepositTerms::simple(AnnualRate::ZERO);
        terms.posting = InterestPostingSchedule {
            every: rng.choose(PostingEvery::ALL),
            last_day: if rng.once_in(3) { Some(rng.choose(&[1, 20, 31])) } else { None },
            booked: if rng.once_in(3) { Some(rng.choose(Booked::ALL)) } else { None },
        };
        if rng.once_in(2) {
            terms.tier_rule = rng.choose(TierRule::ALL);
            terms.change_rule = rng.choose(ChangeRule::ALL);
            terms.balance = rng.choose(BalanceRule::ALL);
            terms.compounding = rng.choose(Compounding::ALL);
            terms.backdated = rng.choose(Backdated::ALL);
            terms.rounding.each = rng.choose(RoundedEach::ALL);
            terms.day_count =
                rng.choose(&[DepositDayCount::Months, DepositDayCount::Days(DayCount::Actual360)]);
        }
        if rng.once_in(4) {
            let by = rng.choose(MinimumBy::ALL);
            terms.minimum = Some(MinimumBalance { amount: Money::new(1_000), by });
        }
        terms.whole_units = rng.once_in(5).then(|| Money::new(100));
        self.add_optional_terms(&mut terms);
        terms
    }

    fn add_optional_terms(&mut self, terms: &mut DepositTerms) {
        terms.tiers = self.tiers();
        if self.rng.once_in(4) {
            terms.changes = vec![RateChange { on: self.day(), tiers: self.tiers() }];
        }
        if self.rng.once_in(3) {
            terms.overdraft = Some(Overdraft {
                annual_rate: self.annual_rate(),
                free: Money::new(self.rng.choose(&[0, 500])),
            });
        }
        if self.rng.once_in(3) {
            let percent = Percent::parse(self.rng.choose(&["25", "20.315", "100"])).unwrap();
            terms.withholding =
                Some(Withholding { percent, mode: RoundingMode::HalfUp, to: terms.rounding.to });
        }
        if self.rng.once_in(3) {
            let matures_on = self.day().plus_days(60).unwrap();
            terms.term =
                Some(self.rng.choose(&[Term::Months(1), Term::Months(3), Term::MaturesOn(matures_on)]));
            let early = EarlyWithdrawalTerms {
                way: self.rng.choose(EarlyWay::ALL),
                annual_rate: None,
                less: self.annual_rate(),
                days: self.rng.choose(&[0, 30, 400]),
                part: None,
            };
            terms.early = self.rng.once_in(2).then_some(early);
            let after =
                AfterMaturity { annual_rate: self.annual_rate(), on: self.rng.choose(MaturedOn::ALL) };
            terms.after_maturity = self.rng.once_in(2).then_some(after);
        }
    }

    pub(super) fn put_deposit_product(&mut self) {
        if !self.supports_agreements() {
            return;
        }
        let small_amount = |bank: &mut Self| Amount::new(bank.rng.choose(&[0, 0, 100, 5_000]));
        let charges = Charges {
            opening: small_amount(self),
            monthly: small_amount(self),
            payment: small_amount(self),
            free_payments: self.rng.choose(&[0, 1]),
            overdraft_day: small_amount(self),
            overdraft_month_max: small_amount(self),
            may_overdraw: self.rng.once_in(2),
        };
        let product = DepositProduct {
            id: self.rng.choose(&PRODUCTS) + 100,
            ledger: LedgerCode::new(156),
            terms: self.deposit_terms(),
            charges,
            dormant_after: self.rng.choose(&[0, 0, 1]),
        };
        let command = AgreementCommand::PutProduct(Box::new(product));
        self.trace(&command);
        self.apply(&Command::Agreements(&command.encode()));
    }

    fn rule(&mut self) -> SpendingRule {
        SpendingRule {
            payees: if self.rng.once_in(2) { vec![self.account()] } else { Vec::new() },
            payee_codes: if self.rng.once_in(4) { vec![Code::new(1)] } else { Vec::new() },
            from: self.rng.once_in(5).then(|| self.day()),
            until: self.rng.once_in(2).then(|| self.day().plus_days(30).unwrap()),
            payment_max: self.optional_amount(),
            day_max: self.optional_amount(),
            total_max: self.optional_amount(),
            payments_max: self.rng.once_in(5).then_some(2),
            rest_to: self.rng.once_in(2).then(|| self.account()),
        }
    }

    fn customer(&mut self) -> CustomerRecord {
        let states =
            [CustomerState::Active, CustomerState::Active, CustomerState::Blocked, CustomerState::Closed];
        CustomerRecord {
            state: self.rng.choose(&states),
            level: 1,
            ledger: LedgerCode::new(156),
            day_max: self.optional_amount(),
            year_max: self.optional_amount(),
            balance_max: self.optional_amount(),
            owed_max: self.optional_amount(),
            shares_facts: self.rng.once_in(2),
            reference: 0,
        }
    }

    fn receivable(&mut self) -> ReceivableOperation {
        let assignment = ReceivableAssignment {
            id: self.id(),
            from: self.account(),
            to: self.account(),
            amount: self.amount(),
            with_recourse: self.rng.once_in(2),
            is_elsewhere: self.rng.once_in(9),
        };
        let action = match self.rng.below(8) {
            0..=2 => ReceivableAction::Confirm {
                supplier: self.account(),
                amount: self.amount(),
                due_on: self.day().plus_days(i64::try_from(self.rng.below(60)).unwrap()).unwrap(),
                is_elsewhere: self.rng.once_in(9),
                late: LatePaymentTerms {
                    penalty_rate: self.rng.choose(&[0, 180_000, LatePaymentTerms::PENALTY_RATE_MAX]),
                    product_id: ProductNumber(self.rng.choose(&[0, PRODUCTS[0], PRODUCTS[1], 999])),
                },
            },
            3..=4 => ReceivableAction::Pass(assignment),
            5..=6 => ReceivableAction::Sell { passing: assignment, price: self.amount() },
            _ => ReceivableAction::Settle { id: self.random_recent_id(), is_paid: self.rng.once_in(2) },
        };
        ReceivableOperation { receivable_id: self.rng.choose(&CLAIMS), act: action }
    }

    fn decision(&mut self) -> CreditDecision {
        let amount = self.amount();
        CreditDecision {
            id: self.id(),
            model: [1; 32],
            policy: [2; 32],
            features: [3; 32],
            hash: [4; 32],
            outcome: self.rng.choose(DecisionOutcome::ALL),
            cause: self.rng.choose(DecisionCause::ALL),
            scale: self.rng.choose(ScoreScale::ALL),
            score: Score::new(self.rng.choose(&[0, 50_000_000, -7, i64::MAX, i64::MIN])),
            ledger: LedgerCode::new(156),
            amount,
            limit: amount,
            annual_rate: None,
            periods: None,
            shared: Vec::new(),
            sandbox: None,
        }
    }

    fn agreement(&mut self) -> AgreementAction {
        match self.rng.below(24) {
            0..=3 => {
                AgreementAction::OpenDeposit { product_id: self.product() + 100, renews: self.rng.once_in(2) }
            }
            4 => AgreementAction::CloseDeposit,
            5..=6 => AgreementAction::SetRule(Box::new(self.rule())),
            7 => AgreementAction::EndRule,
            8 => AgreementAction::Hold {
                reference: self.rng.choose(&[1, 2]),
                amount: if self.rng.once_in(3) { Amount::MAX } else { self.amount() },
                released_by: if self.rng.once_in(3) { vec![self.account()] } else { Vec::new() },
            },
            9 => AgreementAction::Release {
                reference: self.rng.choose(&[1, 2]),
                left: self.optional_amount().unwrap_or_default(),
                by: self.rng.once_in(3).then(|| self.account()),
            },
            10..=14 => AgreementAction::Receivable(self.receivable()),
            15 => AgreementAction::Decide(Box::new(self.decision())),
            16 => AgreementAction::WithdrawConsent { consent: 1 },
            17..=18 => AgreementAction::ValueTransfer {
                transfer_id: TransferId::new(self.random_recent_id()),
                value_on: self.day(),
                correction: self.rng.once_in(3).then(|| Correction {
                    interest: self.rng.choose(&[0, 12, -12, i128::MAX, i128::MIN]),
                    tax: self.rng.choose(&[0, 3, -3, i128::MIN]),
                }),
            },
            19 => AgreementAction::SetSweep(Sweep {
                to: self.account(),
                ceiling: self.optional_amount(),
                floor: self.optional_amount(),
            }),
            20 if self.rng.once_in(2) => AgreementAction::EndSweep,
            20 => AgreementAction::Reactivate,
            21..=22 => AgreementAction::SetCustomer(Box::new(self.customer())),
            _ if self.rng.once_in(2) => AgreementAction::ClosePeriod {
                through: self.day(),
                valuation: fen_book::voucher::PositionValuation::Unchecked,
            },
            _ => AgreementAction::ReopenPeriod { from: self.day() },
        }
    }

    pub(super) fn apply_random_agreement(&mut self) {
        if !self.supports_agreements() {
            return;
        }
        let command = if self.rng.once_in(12) {
            self.random_loan_with_decision()
        } else {
            self.random_agreement_operations()
        };
        self.trace(&command);
        self.apply(&Command::Agreements(&command.encode()));
    }

    fn random_agreement_operations(&mut self) -> AgreementCommand {
        let count = self.rng.choose(&[1, 1, 2]);
        let mut operations = Vec::new();
        for _ in 0..count {
            let effective_on = if self.rng.once_in(6) { self.date() } else { BusinessDate::default() };
            operations.push(AgreementOperation {
                account_id: self.account(),
                effective_on,
                act: self.agreement(),
            });
        }
        AgreementCommand::Orders(operations)
    }

    /// Generates a loan with its credit decision, which occasionally does not match it.
    fn random_loan_with_decision(&mut self) -> AgreementCommand {
        let mut decision = self.decision();
        decision.outcome = DecisionOutcome::Approve;
        let account_id = AccountId::new(2);
        let facts = OriginationData { decision: decision.id, ..OriginationData::default() };
        let amount = if self.rng.once_in(9) { self.amount() } else { decision.amount };
        let opening = Opening { account_id, amount, facts, ..self.opening() };
        let order = self.loan_order(LoanAction::Disburse(Box::new(opening)));
        AgreementCommand::Lend(vec![DecidedLoan { decision, order }])
    }
}
