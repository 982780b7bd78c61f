//! Compares the book with the model and checks the loan invariants, over random sequences and over a year of
//! vendors with good and bad months.
//! `FEN_VENDORS=1000` runs the year at full size, and `FEN_TAKINGS_SEEDS` sets the number of sequences.

use super::bank::{Bank, CASH, PRODUCT, TILL, day, percent, product, reversal, square_loans_example_terms};
use super::invariants::{StepKind, check_step};
use super::model::{Amendment, ModelLoan};
use fen_book::loan::control::Role;
use fen_book::loan::event::WaivedDebtKind;
use fen_book::loan::money::Money;
use fen_book::loan::order::{LoanAction, Reschedule};
use fen_book::loan::product::{Funder, Product};
use fen_book::microfinance::{MicrofinanceAction as Action, ProvisionCoverPolicy, TakingsTerms};
use fen_book::{AccountId, Amount, LoanNumber, ProductNumber, Transfer, TransferFlags};

const WRITE_OFF_DAYS: u16 = 100;
const AMOUNT_MAX: i128 = 490_000;
/// The number that is added to a vendor's account to get their guarantor's.
const GUARANTOR_ACCOUNT_OFFSET: u128 = 1_000_000;

fn env_u64_or(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |value| value.parse().unwrap())
}

#[derive(Default)]
struct Vendor {
    account: u128,
    balance: i128,
    loans: Vec<ModelLoan>,
    /// The sales that can be reversed, each with its number of rejected attempts.
    sales: Vec<(Transfer, u64)>,
}

struct VendorSimulation {
    bank: Bank,
    vendors: Vec<Vendor>,
    rng_state: u64,
}

impl VendorSimulation {
    fn new(seed: u64, count: u64) -> Self {
        let accounts = || (0..u128::from(count)).map(|number| 10 + number);
        let mut product = Product { write_off_days: Some(WRITE_OFF_DAYS), ..product() };
        product.amount.max = Some(Money::new(AMOUNT_MAX));
        product.classes.more_days_than = [0, 30, 60, 90];
        if seed % 2 == 1 {
            let funders = (1..).zip(["30", "12.5", "33.33"]);
            product.funders = funders.map(|(id, share)| Funder { id, share: percent(share) }).collect();
        }
        let mut bank = Bank::new(
            product,
            accounts().chain(accounts().map(|account| account + GUARANTOR_ACCOUNT_OFFSET)),
        );
        let policy = ProvisionCoverPolicy {
            guarantee_weight: percent("80"),
            collateral: percent("0"),
            group: percent("0"),
        };
        assert_eq!(
            bank.submit(0, Action::SetCoverPolicy { product_id: ProductNumber(PRODUCT), policy }),
            "created"
        );
        Self {
            bank,
            vendors: accounts().map(|account| Vendor { account, ..Vendor::default() }).collect(),
            rng_state: seed,
        }
    }

    /// Returns a number below `bound`, from SplitMix64.
    fn below(&mut self, bound: i128) -> i128 {
        self.rng_state = self.rng_state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.rng_state ^ (self.rng_state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        i128::from(mixed ^ (mixed >> 31)) % bound.max(1)
    }

    fn pick(&mut self, count: usize) -> usize {
        usize::try_from(self.below(i128::try_from(count).unwrap())).unwrap()
    }

    /// Disburses a loan with a guarantor, unless the vendor still owes on a loan.
    fn lend(&mut self, index: usize) {
        let amount = 100_000 + self.below(400_000);
        let terms = TakingsTerms {
            amount: Amount::new(amount.unsigned_abs()),
            fee: Amount::new(self.below(amount / 5).unsigned_abs()),
            share: percent(["7.5", "13", "18", "100"][self.pick(4)]),
            final_due_date: day(self.bank.today + 40 + i64::try_from(self.below(200)).unwrap()),
            period_days: [7, 30, 60][self.pick(3)],
            yearly_takings: Amount::new((8_000_003 + 400 * self.below(9_000)).unsigned_abs()),
            ..square_loans_example_terms()
        };
        let terms = terms.with_minimum_payment_divisor([0, 6, 18][self.pick(3)]);
        let (loan_id, vendor) = (self.bank.next_id(), &mut self.vendors[index]);
        let is_owed = vendor.loans.iter().any(|loan| loan.owed() > 0);
        let expected = if is_owed {
            "account_has_a_takings_loan"
        } else if amount > AMOUNT_MAX {
            "amount_above_product_maximum"
        } else {
            "created"
        };
        assert_eq!(self.bank.disburse(vendor.account, loan_id, terms), expected);
        if expected == "created" {
            vendor.loans.push(ModelLoan::new(loan_id, terms, self.bank.today));
            self.bank.pay(vendor.account, vendor.account + GUARANTOR_ACCOUNT_OFFSET, amount);
            let guarantor = AccountId::new(vendor.account + GUARANTOR_ACCOUNT_OFFSET);
            let action =
                Action::AddGuarantee { loan_id: LoanNumber(loan_id), guarantor, amount: Amount::new(50_000) };
            assert_eq!(self.bank.submit(vendor.account, action), "created");
        }
    }

    /// Posts a sale directly, or reserves more and posts a part.
    fn sell(&mut self, index: usize, amount: i128) {
        let mut sale = self.bank.transfer(CASH, self.vendors[index].account, amount);
        if self.below(4) == 0 {
            let reserved = self.bank.transfer(CASH, self.vendors[index].account, amount + 500);
            (sale.pending_id, sale.flags) = (reserved.id, TransferFlags::POST_PENDING_TRANSFER);
            assert_eq!(
                self.bank.post(&[Transfer { flags: TransferFlags::PENDING, ..reserved }]),
                ["created"]
            );
        }
        assert_eq!(self.bank.post(&[sale]), ["created"]);
        let vendor = &mut self.vendors[index];
        vendor.balance += amount;
        vendor.sales.push((sale, 0));
        if let Some(loan) = vendor.loans.iter_mut().find(|loan| loan.owed() > 0) {
            let share = loan.share_of(amount);
            loan.repayments.insert(sale.id.get(), (self.bank.today, share));
            vendor.balance -= share;
        }
    }

    fn reverse(&mut self, index: usize) {
        let position = self.pick(self.vendors[index].sales.len());
        let vendor = &mut self.vendors[index];
        let Some((sale, rejected)) = vendor.sales.get(position).copied() else { return };
        let repayments = vendor.loans.iter().filter_map(|loan| loan.repayments.get(&sale.id.get()));
        let after =
            vendor.balance + repayments.map(|one| one.1).sum::<i128>() - sale.amount.get().cast_signed();
        let expected = if after < 0 { "exceeds_credits" } else { "created" };
        assert_eq!(self.bank.post(&[reversal(&sale, rejected)]), [expected]);
        vendor.sales[position].1 += 1;
        if after >= 0 {
            vendor.balance = after;
            vendor.sales.remove(position);
            for loan in &mut vendor.loans {
                loan.repayments.remove(&sale.id.get());
            }
        }
    }

    /// Posts what is no sale: a cash deposit, which may be reversed later, or a chain with a sale and its reversal.
    fn post_no_sale(&mut self, index: usize, amount: i128) {
        let vendor = &mut self.vendors[index];
        if amount % 2 == 0 {
            vendor.sales.push((self.bank.pay(TILL, vendor.account, amount), 0));
            vendor.balance += amount;
        } else {
            let sale =
                Transfer { flags: TransferFlags::LINKED, ..self.bank.transfer(CASH, vendor.account, amount) };
            assert_eq!(self.bank.post(&[sale, reversal(&sale, 0)]), ["created"; 2]);
        }
    }

    fn spend(&mut self, index: usize) {
        let vendor = &mut self.vendors[index];
        self.bank.pay(vendor.account, CASH, std::mem::take(&mut vendor.balance));
    }

    /// Repays voluntarily, calls the guarantor, or writes off.
    fn repay_call_or_write_off(&mut self, index: usize, choice: i128) {
        let (amount, id) = (1 + self.below(100_000), self.bank.next_id());
        let (bank, vendor) = (&mut self.bank, &mut self.vendors[index]);
        let Some(loan) = vendor.loans.iter_mut().find(|loan| loan.owed() > 0) else { return };
        let (loan_id, guarantor) = (loan.id, vendor.account + GUARANTOR_ACCOUNT_OFFSET);
        let (action, repaid) = match choice {
            0 => {
                loan.is_written_off = true;
                bank.submit(vendor.account, Action::WriteOff { loan_id: LoanNumber(loan_id) });
                return;
            }
            1..=3 => {
                let overdue = if loan.is_written_off { loan.owed() } else { loan.arrears(bank.today).0 };
                let held = bank.book.loan_security(LoanNumber(loan_id)).unwrap().guarantees[0].held.get();
                (
                    Action::CallGuarantee {
                        id,
                        loan_id: LoanNumber(loan_id),
                        guarantor: AccountId::new(guarantor),
                    },
                    overdue.min(held),
                )
            }
            _ => {
                let repaid = if amount <= vendor.balance.min(loan.owed()) { amount } else { 0 };
                vendor.balance -= repaid;
                (
                    Action::Repay {
                        id,
                        loan_id: LoanNumber(loan_id),
                        amount: Amount::new(amount.unsigned_abs()),
                    },
                    repaid,
                )
            }
        };
        assert_eq!(bank.submit(vendor.account, action) == "created", repaid > 0);
        loan.repayments.insert(id, (bank.today, repaid));
    }

    /// Repays or recovers from the bank's account, with a value date up to 40 days ago.
    fn repay_late(&mut self, index: usize) {
        let (amount, age, id) = (1 + self.below(30_000), self.below(40), self.bank.next_id());
        let Some(loan) = self.vendors[index].loans.iter_mut().find(|loan| loan.owed() > 0) else { return };
        let (account_id, paid, today) =
            (AccountId::new(CASH), Amount::new(amount.unsigned_abs()), self.bank.today);
        let (on, act) = if loan.is_written_off {
            (today, LoanAction::Recover { account_id, amount: paid })
        } else {
            let on = (today - i64::try_from(age).unwrap()).max(loan.current().on);
            (on, LoanAction::Repay { account_id, amount: paid, in_advance: None })
        };
        let status = self.bank.event(id, loan.id, Some(on), act);
        assert_eq!(status == "created", amount <= loan.owed(), "{status}");
        if status == "created" {
            loan.repayments.insert(id, (on, amount));
            loan.reversible.push(id);
        }
    }

    /// Waives, settles or reschedules.
    fn amend(&mut self, index: usize) {
        let (choice, size, event, today) =
            (self.below(7), 1 + self.below(9), self.bank.next_id(), self.bank.today);
        let is_open = |loan: &&mut ModelLoan| loan.owed() > 0 && !loan.is_written_off;
        let Some(loan) = self.vendors[index].loans.iter_mut().find(is_open) else { return };
        let (owed, period) = (
            self.bank.book.loan_view(LoanNumber(loan.id)).unwrap().outstanding,
            i64::from(loan.terms.period_days),
        );
        let mut next = Amendment { event, on: today, is_settlement: false, ..loan.current() };
        let part = |amount: Money| Amount::new((amount.get() * size / 10).unsigned_abs());
        let act = match choice {
            0 | 1 => LoanAction::WaiveDebt { kind: WaivedDebtKind::Principal, amount: part(owed.principal) },
            2 => LoanAction::WaiveDebt { kind: WaivedDebtKind::Interest, amount: part(owed.interest) },
            3 => LoanAction::Settle { account_id: AccountId::new(CASH), amount: part(owed.total()) },
            // After its last whole period, a loan dates repayments less exactly than the model.
            _ if today + period > next.final_day => return,
            4 => {
                let from = day(next.final_day).into();
                next.final_day += 10 * i64::try_from(size).unwrap();
                LoanAction::Reschedule(Reschedule {
                    shift: Some((from, day(next.final_day).into())),
                    ..Reschedule::default()
                })
            }
            _ => {
                let periods =
                    (today - loan.disbursement_day - 1).max(0) / period + i64::try_from(size).unwrap();
                (next.first_day, next.minimum) = (today, (loan.owed() + size - 1) / size);
                next.final_day = loan.disbursement_day + periods * period;
                LoanAction::Reschedule(Reschedule {
                    periods: periods.try_into().ok(),
                    ..Reschedule::default()
                })
            }
        };
        let amount = act.amount().map_or(0, |amount| amount.get().cast_signed());
        if choice == 3 {
            (next.waived, next.is_settlement) = (next.waived + loan.owed() - amount, true);
            loan.repayments.insert(event, (today, amount));
        } else if choice < 3 && amount == 0 {
            return;
        } else {
            next.waived += amount;
        }
        assert_eq!(self.bank.event(event, loan.id, None, act), "created");
        loan.amendments.push(next);
    }

    /// Reverses a loan's last amendment or one of its late repayments.
    fn undo(&mut self, index: usize) {
        let (position, is_amendment) =
            (self.pick(self.vendors[index].loans.len().min(2)), self.below(2) == 0);
        let Some(loan) = self.vendors[index].loans.iter_mut().rev().nth(position) else { return };
        let current = loan.current();
        let (event_id, is_blocked) = if is_amendment {
            (current.event, loan.is_written_off)
        } else {
            (loan.reversible.last().copied().unwrap_or(0), current.is_settlement && !loan.is_written_off)
        };
        if event_id == 0 {
            return;
        }
        let status = self.bank.event(event_id << 32, loan.id, None, LoanAction::Reverse { event_id });
        assert_eq!(status, if is_blocked { "later_events_rest_on_it" } else { "created" });
        if !is_blocked {
            loan.repayments.remove(&event_id);
            loan.reversible.retain(|id| *id != event_id);
            loan.amendments.retain(|amendment| amendment.event != event_id);
        }
    }

    /// Closes several days with one command in the book, and one by one in the model.
    fn close_days(&mut self, count: i64) {
        for today in self.bank.today + 1..=self.bank.today + count {
            for vendor in &mut self.vendors {
                for loan in vendor.loans.iter_mut().filter(|loan| !loan.is_written_off && loan.owed() > 0) {
                    let collected = loan.arrears(today).0.min(vendor.balance);
                    if collected > 0 {
                        vendor.balance -= collected;
                        loan.repayments.insert(self.bank.next_id(), (today - 1, collected));
                    }
                    loan.is_written_off = loan.arrears(today).1 >= i64::from(WRITE_OFF_DAYS);
                }
            }
        }
        self.bank.close_days(count);
    }

    /// Runs a step and checks the invariants.
    fn run_and_check_invariants(&mut self, kind: StepKind, step: impl FnOnce(&mut Self)) {
        let before: Vec<_> = self.bank.book.takings_loans().collect();
        step(self);
        check_step(&self.bank, &before, kind);
    }

    /// Checks that exactly the amount owed on each written-off loan can be recovered (L7).
    fn recover_all_written_off_loans(&mut self) {
        let written_off = self.bank.book.takings_loans().filter(|loan| loan.lost_principal.is_some());
        for loan_id in written_off.map(|loan| loan.id).collect::<Vec<_>>() {
            let loan = self.bank.loan(loan_id.get());
            // This payment is a sale too, and its share may already recover a part.
            self.bank.pay(CASH, loan.account_id.get(), 1_000_000_000);
            let owed = self.bank.loan(loan_id.get()).owed.get().unsigned_abs();
            for (amount, is_accepted) in [(owed + 1, false), (owed, owed > 0)] {
                let action = Action::Repay { id: self.bank.next_id(), loan_id, amount: Amount::new(amount) };
                assert_eq!(self.bank.submit(loan.account_id.get(), action) == "created", is_accepted, "L7");
            }
            assert_eq!(self.bank.loan(loan_id.get()).recovered, loan.recovered + loan.owed, "L7: {loan:?}");
        }
    }

    fn check(&self) {
        self.bank.check();
        let (mut loans, mut net_lent) = (Vec::new(), 0);
        for vendor in &self.vendors {
            assert_eq!(self.bank.balance(vendor.account), vendor.balance);
            let mut held = 0;
            for model in &vendor.loans {
                let security = self.bank.book.loan_security(LoanNumber(model.id)).unwrap();
                let guarantee = security.guarantees[0];
                let total = (model.terms.amount.get() + model.terms.fee.get()).cast_signed();
                let pro_rata = (50_000 * model.owed() + total - 1) / total;
                assert!(
                    guarantee.paid_by_guarantor.is_positive() || guarantee.held.get() == pro_rata,
                    "{guarantee:?}"
                );
                assert!((guarantee.held + guarantee.paid_by_guarantor).get() <= 50_000, "{guarantee:?}");
                held += guarantee.held.get();
                net_lent += model.terms.amount.get().cast_signed() - model.repaid();
                loans.push(model);
            }
            assert_eq!(self.bank.held(vendor.account + GUARANTOR_ACCOUNT_OFFSET), held);
        }
        loans.sort_by_key(|model| model.id);
        assert_eq!(self.bank.book.takings_loans().count(), loans.len());
        for (model, loan) in loans.into_iter().zip(self.bank.book.takings_loans()) {
            assert!(self.bank.book.loan_security(loan.id).unwrap().provision_relief <= loan.provision);
            assert_eq!(
                (loan.owed.get(), loan.lost_principal.is_some()),
                (model.owed(), model.is_written_off)
            );
            if !model.is_written_off {
                let (overdue, days) = model.arrears(self.bank.today);
                assert_eq!((loan.overdue.get(), i64::from(loan.days_past_due)), (overdue, days), "{loan:?}");
                assert!(
                    model.current().waived > 0
                        || model.matches_fee_earned((loan.principal + loan.repaid - loan.amount).get()),
                    "{loan:?}"
                );
            }
        }
        let roles = [Role::Principal, Role::InterestIncome, Role::WrittenOff, Role::Recovery, Role::Waived];
        let roles = roles.into_iter().chain([Role::Funder0, Role::Funder1, Role::Funder2]);
        assert_eq!(roles.map(|role| self.bank.control_account_balance(role)).sum::<i128>(), net_lent);
    }
}

#[test]
fn random_sequences_match_the_model() {
    for seed in 0..env_u64_or("FEN_TAKINGS_SEEDS", 8) {
        println!("seed {seed}");
        let mut market = VendorSimulation::new(seed, 2);
        for _ in 0..300 {
            let (index, choice) = (market.pick(2), market.below(116));
            let kind = match choice {
                20..=34 => StepKind::Reversal,
                47..=62 => StepKind::DayEnd,
                110.. => StepKind::Undo,
                _ => StepKind::Other,
            };
            market.run_and_check_invariants(kind, |market| match choice {
                0..=7 => market.repay_call_or_write_off(index, choice),
                8..=19 => market.lend(index),
                20..=34 => market.reverse(index),
                35..=46 => market.spend(index),
                47..=62 => {
                    let count = 1 + market.below(25);
                    market.close_days(i64::try_from(count).unwrap());
                }
                63 => market.bank.restart(),
                100..=104 => market.repay_late(index),
                105..=109 => market.amend(index),
                110.. => market.undo(index),
                94..=99 => {
                    let amount = 1 + market.below(60_000);
                    market.post_no_sale(index, amount);
                }
                _ => {
                    let amount = market.below(if choice < 70 { 2_000_000 } else { 60_000 });
                    market.sell(index, amount);
                }
            });
            market.check();
        }
        market.run_and_check_invariants(StepKind::Other, VendorSimulation::recover_all_written_off_loans);
        market.bank.check_timestamps();
    }
}

#[test]
fn year_of_vendors_with_good_and_bad_months_breaks_no_invariant() {
    let mut market = VendorSimulation::new(2026, env_u64_or("FEN_VENDORS", 24));
    let count = market.vendors.len();
    let mut daily_takings = vec![0; count];
    for today in 0..365 {
        for (index, takings) in daily_takings.iter_mut().enumerate() {
            if today % 30 == 0 {
                market.lend(index);
                // One vendor in eight closes their stall for half a year.
                let is_closed = index % 8 == 0 && (30..270).contains(&today);
                *takings = if is_closed { 0 } else { [0, 4_000, 40_000, 90_000][market.pick(4)] };
            }
            if *takings > 0 {
                let amount = market.below(*takings);
                market.sell(index, amount);
            }
            match market.below(100) {
                0 => market.reverse(index),
                1 => market.repay_call_or_write_off(index, 1),
                2..=60 => market.spend(index),
                _ => {}
            }
        }
        market.run_and_check_invariants(StepKind::DayEnd, |market| market.close_days(1));
        if today % 7 == 0 {
            market.check();
        }
    }
    market.bank.check_timestamps();
    let portfolio = market.bank.book.portfolio().products.remove(0);
    println!(
        "{} loans, {} repaid, {} written off",
        portfolio.drawn_loans, portfolio.closed, portfolio.given_up.loans
    );
    assert!(portfolio.closed > 0 && portfolio.given_up.loans > 0 && portfolio.recovered.is_positive());
}
