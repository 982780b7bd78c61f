//! Checks compact loan state against the fold, using random products, borrowers and scenarios. After every
//! command, the audit refolds every loan and compares its position, next change and compact state, and the
//! control accounts.
//!
//! Each scenario runs on two books. One runs day-end in a single step, and the other runs it in small chunks
//! and is occasionally restored from a checkpoint. Both must end with the same loans. `FEN_COMPACT_SEED` and
//! `FEN_COMPACT_CASES` select other scenarios.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::common;

use common::{InMemoryCheckpoint, loan_state_bytes};
use fen_book::loan::allocation::{Allocation, AllocationTarget, Direction, InAdvance};
use fen_book::loan::classes::Class;
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::contract::Prepayment;
use fen_book::loan::event::ChargeKind;
use fen_book::loan::money::Money;
use fen_book::loan::order::{LoanAction, LoanOperation, Opening, OriginationData, Reschedule};
use fen_book::loan::product::{Funder, LendingLimits, Product, SpecifiedTerms};
use fen_book::loan::product_status::ProductStatus;
use fen_book::loan::status::LoanStatus;
use fen_book::loan::view::{LoanState, LoanView};
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Behaviour, Book, BusinessDate, Code, Command, LedgerCode,
    LoanNumber, Prefetch, ProductNumber, Reply, Timestamp, Transfer, TransferFlags, TransferId,
};
use fen_terms::{
    Accrual, Amortisation, Day, DayCount, Money as Units, Percent, Period, PeriodUnit, Rate, Rounding,
    RoundingMode,
};

const CNY: LedgerCode = LedgerCode::new(156);
const BANK: u128 = 9;
const PRODUCT_COUNT: u64 = 3;
const BORROWER_COUNT: u64 = 4;

/// A small self-contained random number generator, so that a seed produces the same scenario everywhere.
struct Rng(u64);

impl Rng {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    fn below(&mut self, end: u64) -> u64 {
        self.next() % end
    }

    fn one_in(&mut self, count: u64) -> bool {
        self.below(count) == 0
    }

    fn choose<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[usize::try_from(self.below(choices.len() as u64)).unwrap()].clone()
    }
}

fn percent(text: &str) -> Percent {
    Percent::parse(text).unwrap()
}

/// Generates a random allocation order, usually with the oldest ages first.
fn allocation(rng: &mut Rng) -> Allocation {
    let mut listed: Vec<AllocationTarget> = AllocationTarget::all().collect();
    for _ in 0..3 {
        for age in 0..3 {
            let (a, b) = (rng.below(4), rng.below(4));
            listed.swap(usize::try_from(age * 4 + a).unwrap(), usize::try_from(age * 4 + b).unwrap());
        }
    }
    if rng.one_in(8) {
        listed.rotate_left(4);
    }
    let direction = if rng.one_in(8) { Direction::Vertical } else { Direction::Horizontal };
    Allocation::new(&listed, direction).unwrap()
}

fn product(id: u128, rng: &mut Rng) -> Product {
    let rates = [
        Rate::daily(percent("0.05")),
        Rate::annual(percent("18")),
        Rate::annual(percent("3.7")),
        Rate::annual(percent("0")),
    ];
    let rounding = Rounding {
        mode: rng.choose(RoundingMode::ALL),
        to: Units::new(rng.choose(&[1, 1, 1, 100])),
        instalment_to: if rng.one_in(4) { Some(Units::new(100)) } else { None },
    };
    let mut product = Product {
        id,
        ledger: CNY,
        terms: SpecifiedTerms {
            rate: Some(rng.choose(&rates)),
            period: Some(rng.choose(&[
                Period { unit: PeriodUnit::Month, every: 1 },
                Period { unit: PeriodUnit::Week, every: 2 },
                Period { unit: PeriodUnit::Day, every: 10 },
            ])),
            amortisation: Some(rng.choose(Amortisation::ALL)),
            accrual: Some(rng.choose(Accrual::ALL)),
            day_count: Some(rng.choose(DayCount::ALL)),
            rounding: Some(rounding),
            ..SpecifiedTerms::default()
        },
        allocation: allocation(rng),
        in_advance: rng.choose(&[InAdvance::NextInstalments, InAdvance::NextInstalments, InAdvance::Spread]),
        prepayment: rng.choose(&Prepayment::ALL),
        penalty_multiple: rng.choose(&[None, Some(percent("1.5")), Some(percent("0")), Some(percent("1.3"))]),
        collects: rng.one_in(2),
        ..Product::default()
    };
    product.classes.more_days_than = [0, 20, 40, 70];
    product.classes.stage_days = [10, 30];
    product.classes.non_accrual_days = 25;
    if rng.one_in(2) {
        product.classes.provision = ["1.5", "3", "30", "60", "100"].map(percent);
    }
    if rng.one_in(3) {
        product.limits = LendingLimits { borrowers: Some(2), ..LendingLimits::default() };
    }
    if rng.one_in(8) {
        product.write_off_days = Some(60);
    }
    if rng.one_in(10) {
        product.funders = vec![Funder { id: 1, share: percent("30") }];
    }
    product
}

struct Fixture {
    book: Book,
    checkpoint: InMemoryCheckpoint,
    clock: u64,
    loans_max: u32,
}

impl Fixture {
    fn new(loans_max: u32) -> Self {
        let mut fixture =
            Self { book: Book::new(), checkpoint: InMemoryCheckpoint::default(), clock: 1_000, loans_max };
        let mut accounts: Vec<Account> = (1..=BORROWER_COUNT)
            .map(|id| Account {
                id: AccountId::new(u128::from(id)),
                ledger: CNY,
                code: Code::new(1),
                flags: AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS,
                ..Account::default()
            })
            .collect();
        let bank = Account { id: AccountId::new(BANK), flags: AccountFlags::NONE, ..accounts[0] };
        accounts.push(bank);
        fixture.apply(&Command::CreateAccounts(&accounts));
        fixture
    }

    fn apply(&mut self, command: &Command<'_>) -> Reply {
        self.clock += u64::try_from(command.timestamp_count()).unwrap();
        self.book.apply(command, Timestamp::new(self.clock), &Prefetch::empty())
    }

    fn apply_loan_command(&mut self, command: &LoanCommand) -> LoanReply {
        let Reply::Loans(reply) = self.apply(&Command::Loans(&command.encode())) else {
            panic!("expected a loan reply")
        };
        reply
    }

    fn audit(&self, context: &str) {
        assert_eq!(self.book.loans().audit(self.book.accounts()), Vec::<String>::new(), "{context}");
    }

    fn restart(&mut self) {
        self.checkpoint.checkpoint(&mut self.book, 1);
        let restored = self.checkpoint.restore();
        assert_eq!(
            loan_state_bytes(&restored),
            loan_state_bytes(&self.book),
            "a checkpoint contains the complete loan state"
        );
        self.book = restored;
        // A restored book has no dirty pages, so only later changes are written again.
        self.audit("restored");
    }

    fn day_end(&mut self, through: BusinessDate, rng: &mut Rng) {
        loop {
            let command = LoanCommand::DayEnd { through, loans_max: self.loans_max };
            let LoanReply::DayEnd(reply) = self.apply_loan_command(&command) else {
                panic!("expected a day-end reply")
            };
            if reply.is_done {
                assert_eq!(reply.outcome.status, LoanStatus::Created);
                break;
            }
            self.audit("between two chunks");
            if rng.one_in(4) {
                self.restart();
            }
        }
    }

    fn views(&self) -> Vec<Option<LoanView>> {
        let without_effects = |view: LoanView| LoanView { effects: Vec::new(), ..view };
        (1..=40)
            .map(|id| self.book.loans().view(LoanNumber(id), self.book.accounts()).map(without_effects))
            .collect()
    }

    /// Checks the portfolio, which is computed from records, against totals from expanded loan states.
    fn audit_portfolio(&self) {
        let views: Vec<LoanView> = self.views().into_iter().flatten().collect();
        for product in self.book.portfolio().products {
            let of_product = || views.iter().filter(|view| view.product_id == product.product_id);
            let open = || of_product().filter(|view| is_open(view));
            let count = |number: usize| u64::try_from(number).unwrap();
            let principal: Money = open().map(|view| view.outstanding.principal).sum();
            assert_eq!(product.drawn, of_product().map(|view| view.drawn).sum());
            if product.given_up.loans > 0 {
                // A view reports an overpaid loan as overpaid, even if it was charged off.
                continue;
            }
            assert_eq!((product.open.loans, product.open.principal), (count(open().count()), principal));
            assert_eq!(product.closed, count(of_product().filter(|view| is_paid(view)).count()));
            for (class, totals) in Class::ALL.iter().zip(&product.classes) {
                let of_class = || open().filter(|view| view.standing.class == *class);
                let owed: Money = of_class().map(|view| view.outstanding.principal).sum();
                assert_eq!((totals.loans, totals.principal), (count(of_class().count()), owed), "{class:?}");
            }
            let late: Money = open()
                .filter(|view| view.standing.days_past_due >= 30)
                .map(|view| view.outstanding.principal)
                .sum();
            let reported: Money =
                product.vintages.values().map(|vintage| vintage.principal_past_due_30).sum();
            assert_eq!(reported, late);
            let first =
                of_product().filter(|view| view.facts.is_first_time_borrower && !view.drawn.is_zero());
            assert_eq!(product.first_time_loans, count(first.count()));
        }
    }

    /// Returns net balances (debits less credits). Gross totals would differ, because day-end nets postings
    /// per chunk.
    fn balances(&self) -> Vec<(u128, i128)> {
        let slots = (0..self.book.accounts().len()).map(|slot| u32::try_from(slot).unwrap());
        let accounts = slots.map(|slot| *self.book.accounts().get(fen_book::AccountSlot::new(slot)));
        let signed = |amount: Amount| i128::try_from(amount.get()).unwrap();
        accounts
            .map(|account| (account.id.get(), signed(account.debits_posted) - signed(account.credits_posted)))
            .collect()
    }
}

/// Returns whether a loan is repaid, even if an overpayment is still owed to the borrower.
fn is_paid(view: &LoanView) -> bool {
    let is_overpaid = view.state == LoanState::Overpaid && !view.outstanding.total().is_positive();
    is_overpaid || view.state == LoanState::Closed
}

fn is_open(view: &LoanView) -> bool {
    matches!(view.state, LoanState::Active | LoanState::Overpaid) && !is_paid(view)
}

fn days_before(today: BusinessDate, days: u64) -> BusinessDate {
    BusinessDate::new(today.get() - i32::try_from(days).unwrap())
}

/// Generates a random loan operation, usually an ordinary one.
fn operation(
    id: u128,
    loans: u64,
    today: BusinessDate,
    (accepted_ids, rarity): (&[u128], u64),
    rng: &mut Rng,
) -> LoanOperation {
    let days_back = if rng.one_in(rarity / 6) { rng.below(30) } else { 0 };
    let effective_on = days_before(today, days_back);
    let amount = |rng: &mut Rng| {
        let amount_max = rng.choose(&[100_u64, 30_000, 30_000, 30_000, 120_000, 120_000, 1_100_000]);
        Amount::new(u128::from(1 + rng.below(amount_max)))
    };
    let account_id = AccountId::ZERO;
    if loans == 0 || rng.one_in(5) {
        let opening = Opening {
            product_id: ProductNumber(100 + u128::from(rng.below(PRODUCT_COUNT))),
            account_id: AccountId::new(1 + u128::from(rng.below(BORROWER_COUNT))),
            amount: Amount::new(u128::from(1 + rng.below(1_000_000))),
            terms: SpecifiedTerms { periods: Some(rng.choose(&[1, 3, 5, 12])), ..SpecifiedTerms::default() },
            facts: OriginationData {
                decision: u128::from(rng.below(3)),
                score: 7,
                ..OriginationData::default()
            },
            merchant: None,
        };
        let action = LoanAction::Disburse(Box::new(opening));
        return LoanOperation { id, loan_id: LoanNumber(u128::from(loans) + 1), effective_on, act: action };
    }
    let loan_id = u128::from(1 + rng.below(loans));
    let action = match rng.below(rarity) {
        0 => LoanAction::Prepay { account_id, amount: amount(rng) },
        1 => LoanAction::Charge {
            kind: rng.choose(&ChargeKind::ALL),
            amount: Amount::new(500),
            due_on: effective_on,
        },
        2..=4 if !accepted_ids.is_empty() => {
            return LoanOperation {
                id,
                loan_id: LoanNumber::ZERO,
                effective_on,
                act: LoanAction::Reverse { event_id: rng.choose(accepted_ids) },
            };
        }
        5 => LoanAction::ChargeOff,
        6 => LoanAction::Refund { account_id, amount: Amount::new(10) },
        7 => LoanAction::Reschedule(Reschedule { rate: Some(percent("5")), ..Reschedule::default() }),
        8 => LoanAction::Chargeback { account_id, amount: Amount::new(77) },
        9 if rng.one_in(3) => LoanAction::WriteOff,
        _ => LoanAction::Repay {
            account_id: rng.choose(&[
                AccountId::ZERO,
                AccountId::ZERO,
                AccountId::new(1),
                AccountId::new(BANK),
            ]),
            amount: amount(rng),
            in_advance: rng.choose(&[
                None,
                None,
                None,
                Some(InAdvance::NextInstalments),
                Some(InAdvance::LastInstalments),
            ]),
        },
    };
    LoanOperation { id, loan_id: LoanNumber(loan_id), effective_on, act: action }
}

/// Runs one scenario. Returns the final numbers of compact and expanded loans.
fn run_scenario(seed: u64) -> (usize, usize) {
    let mut rng = Rng(seed);
    // Unusual events are frequent in some scenarios and rare in most.
    let rarity = rng.choose(&[40, 400, 4_000]);
    let mut fixtures = vec![Fixture::new(0), Fixture::new(1 + u32::try_from(rng.below(3)).unwrap())];
    let behaviour = if seed.is_multiple_of(2) { Behaviour::NEWEST } else { Behaviour::V1 };
    for fixture in &mut fixtures {
        fixture.book.set_behaviour_version(behaviour);
    }
    let products: Vec<Product> = (100..100 + PRODUCT_COUNT)
        .map(|id| {
            loop {
                let product = product(u128::from(id), &mut rng);
                if product.first_validation_error().is_none() {
                    return product;
                }
            }
        })
        .collect();
    for product in &products {
        for fixture in &mut fixtures {
            let reply = fixture.apply_loan_command(&LoanCommand::PutProduct(Box::new(product.clone())));
            assert!(matches!(reply, LoanReply::Product(outcome) if outcome.status == ProductStatus::Created));
        }
    }
    let mut today = BusinessDate::new(Day::from_ymd(2024, 1, 31).unwrap().number());
    let (mut next_id, mut loans) = (1_000_u128, 0_u64);
    let mut accepted_ids: Vec<u128> = Vec::new();
    for _ in 0..60 {
        next_id += 1;
        if rng.one_in(4) {
            let through = BusinessDate::new(today.get() + i32::try_from(rng.below(14)).unwrap());
            for fixture in &mut fixtures {
                fixture.day_end(through, &mut rng);
                fixture.audit("after day-end");
            }
            today = BusinessDate::new(through.get() + 1);
        } else if rng.one_in(6) {
            let transfer = Transfer {
                id: TransferId::new(next_id),
                debit_account_id: AccountId::new(BANK),
                credit_account_id: AccountId::new(1 + u128::from(rng.below(BORROWER_COUNT))),
                amount: Amount::new(u128::from(rng.below(100_000))),
                ledger: CNY,
                code: Code::new(1),
                flags: TransferFlags::NONE,
                ..Transfer::default()
            };
            for fixture in &mut fixtures {
                fixture.apply(&Command::CreateTransfers(&[transfer]));
            }
        } else {
            let operation = operation(next_id, loans, today, (&accepted_ids, rarity), &mut rng);
            let mut statuses = Vec::new();
            for fixture in &mut fixtures {
                let LoanReply::Orders(outcomes) =
                    fixture.apply_loan_command(&LoanCommand::Orders(vec![operation.clone()]))
                else {
                    panic!("expected a reply to loan operations")
                };
                let retry = fixture.apply_loan_command(&LoanCommand::Orders(vec![operation.clone()]));
                if outcomes[0].status == LoanStatus::Created {
                    let mut expected = outcomes.clone();
                    expected[0].status = LoanStatus::Exists;
                    assert_eq!(retry, LoanReply::Orders(expected), "{operation:?}");
                }
                statuses.push(outcomes[0].status);
            }
            assert_eq!(statuses[0], statuses[1], "{operation:?}");
            if statuses[0] == LoanStatus::Created {
                accepted_ids.push(operation.id);
                loans += u64::from(operation.loan_id == LoanNumber(u128::from(loans) + 1));
            }
            for fixture in &fixtures {
                fixture.audit(&format!("{operation:?} as of {today}"));
            }
        }
        if rng.one_in(8) {
            fixtures[1].restart();
        }
    }
    assert_eq!(fixtures[0].views(), fixtures[1].views());
    assert_eq!(fixtures[0].balances(), fixtures[1].balances());
    fixtures[0].audit_portfolio();
    let expanded = fixtures[0].book.loans().expanded_loan_count();
    (fixtures[0].book.loans().len() - expanded, expanded)
}

#[test]
fn compact_loan_state_matches_event_replay() {
    let number = |name: &str| std::env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    let first = number("FEN_COMPACT_SEED").unwrap_or(1);
    let cases = number("FEN_COMPACT_CASES").unwrap_or(25);
    let (mut compact, mut expanded) = (0, 0);
    for seed in first..first + cases {
        println!("seed {seed}");
        let (compact_count, expanded_count) = run_scenario(seed);
        compact += compact_count;
        expanded += expanded_count;
    }
    println!("{compact} compact loans, {expanded} expanded");
    assert!(
        compact * 2 > expanded && expanded > 0,
        "both kinds of loan are covered: {compact} compact, {expanded} expanded"
    );
}
