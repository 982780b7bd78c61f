//! Loan events on a takings loan, with figures worked out by hand, and against twins.
//!
//! The loan is 10,000.00 with a fee of 1,400.00 and a minimum of 633.33 every 60 days.

use super::bank::{
    Bank, CASH, LEDGER, PRODUCT, TILL, day, percent, product, reversal, square_loans_example_terms,
};
use fen_book::agreement::command::AgreementAction;
use fen_book::collections::{GroupBy, LoanFilter, Measure};
use fen_book::loan::bank_days::counts_in_own_month;
use fen_book::loan::classes::Class;
use fen_book::loan::control::{Role, control_account};
use fen_book::loan::event::WaivedDebtKind;
use fen_book::loan::money::Money;
use fen_book::loan::order::{ALL_AMOUNTS_DUE, LoanAction, Reschedule};
use fen_book::loan::product::{Funder, Product};
use fen_book::loan::sale::sale_result_account;
use fen_book::loan::subsidy::Compensation;
use fen_book::loan::view::{AppliedLoanEvent, LoanState};
use fen_book::microfinance::MicrofinanceAction as Action;
use fen_book::restriction::rule::SpendingRule;
use fen_book::{AccountId, Amount, Behaviour, LoanNumber, ProductNumber};

const VENDOR: u128 = 2;
const LOAN: u128 = 100;

/// Returns a bank whose vendor has spent the loan.
fn bank_of(behaviour: Behaviour) -> Bank {
    let mut bank = Bank::with_behaviour(product(), [VENDOR], behaviour);
    assert_eq!(bank.disburse(VENDOR, LOAN, square_loans_example_terms()), "created");
    bank.pay(VENDOR, CASH, 1_000_000);
    bank
}

fn repay(account: u128, amount: Amount) -> LoanAction {
    LoanAction::Repay { account_id: AccountId::new(account), amount, in_advance: None }
}

fn reschedule(periods: u16) -> LoanAction {
    LoanAction::Reschedule(Reschedule { periods: Some(periods), ..Reschedule::default() })
}

fn balances(bank: &Bank) -> Vec<i128> {
    bank.check();
    Role::ALL.iter().map(|role| bank.control_account_balance(*role)).chain([bank.balance(VENDOR)]).collect()
}

#[test]
fn events_post_what_the_released_operations_posted() {
    let (mut old, mut new) = (bank_of(Behaviour::V6), bank_of(Behaviour::NEWEST));
    let (loan_id, amount) = (LoanNumber(LOAN), Amount::new(20_000));
    assert_eq!(old.event(9, LOAN, None, LoanAction::WriteOff), "loan_not_found");
    let recover = LoanAction::Recover { account_id: AccountId::ZERO, amount };
    for (id, operation, event) in [
        (11, Action::Repay { id: 11, loan_id, amount }, repay(0, amount)),
        (12, Action::WriteOff { loan_id }, LoanAction::WriteOff),
        (13, Action::Repay { id: 13, loan_id, amount }, recover),
    ] {
        for bank in [&mut old, &mut new] {
            bank.close_days(70);
            bank.pay(CASH, VENDOR, 50_000);
        }
        assert_eq!((old.submit(VENDOR, operation), new.event(id, LOAN, None, event)), ("created", "created"));
        assert_eq!((balances(&new), new.loan(LOAN)), (balances(&old), old.loan(LOAN)));
    }
    // The upgraded loan takes events too.
    old.book.set_behaviour_version(Behaviour::NEWEST);
    old.restart();
    assert_eq!(
        old.event(14, LOAN, None, LoanAction::Recover { account_id: AccountId::ZERO, amount }),
        "created"
    );
}

#[test]
fn backdated_repayment_equals_a_timely_one() {
    let (mut timely, mut late) = (bank_of(Behaviour::NEWEST), bank_of(Behaviour::NEWEST));
    timely.close_days(50);
    assert_eq!(timely.event(9, LOAN, None, repay(CASH, Amount::new(70_000))), "created");
    timely.close_days(50);
    late.close_days(100);
    assert_eq!(late.loan(LOAN).days_past_due, 40);
    assert_eq!(late.event(9, LOAN, Some(50), repay(CASH, Amount::new(70_000))), "created");
    assert_eq!((balances(&late), late.loan(LOAN)), (balances(&timely), timely.loan(LOAN)));
    assert_eq!(late.event(10, LOAN, Some(49), LoanAction::WriteOff), "later_events_rest_on_it");
    assert_eq!(late.event(10, LOAN, Some(90), LoanAction::WriteOff), "created");
}

#[test]
fn every_event_is_applied_once_and_its_reversal_restores_the_books() {
    let mut bank = bank_of(Behaviour::NEWEST);
    bank.pay(CASH, VENDOR, 10_000);
    bank.close_days(65);
    let (before, amount) = ((balances(&bank), bank.loan(LOAN)), Amount::new(100_000));
    let events = [
        repay(CASH, amount),
        LoanAction::WaiveDebt { kind: WaivedDebtKind::Principal, amount },
        LoanAction::WaiveDebt { kind: WaivedDebtKind::Interest, amount },
        LoanAction::Settle { account_id: AccountId::new(CASH), amount },
        reschedule(24),
        LoanAction::SellAt { owner: 9, price: amount },
        LoanAction::WriteOff,
    ];
    for (event_id, event) in (11..).zip(events) {
        assert_eq!(bank.event(event_id, LOAN, None, event.clone()), "created", "{event:?}");
        bank.check();
        bank.restart();
        assert_eq!(bank.event(event_id, LOAN, None, event), "exists");
        for (id, status) in [(100, "created"), (100, "exists"), (200, "event_already_reversed")] {
            assert_eq!(bank.event(event_id + id, 0, None, LoanAction::Reverse { event_id }), status);
        }
        assert_eq!((balances(&bank), bank.loan(LOAN)), before, "{event_id}");
    }
    assert_eq!(bank.event(9, LOAN, None, LoanAction::ChargeOff), "not_for_takings_loans");
    assert_eq!(bank.event(9, LOAN, None, repay(0, amount)), "exceeds_credits");
    assert_eq!(bank.event(10, LOAN, None, repay(CASH, Amount::new(1_130_001))), "exceeds_owed");
    // Of the first minimum, the sale and day-end have paid 100.00.
    assert_eq!(bank.event(10, LOAN, None, repay(CASH, ALL_AMOUNTS_DUE)), "created");
    assert_eq!(bank.loan(LOAN).repaid.get(), 63_333);
    bank.check_timestamps();
}

#[test]
fn settlement_waives_the_fee_first_and_ends_collection() {
    for (paid, income, loss) in [(1_050_000, 50_000, 0), (1_000_000, 0, 0), (600_000, 0, 400_000)] {
        let mut bank = bank_of(Behaviour::NEWEST);
        let settle = LoanAction::Settle { account_id: AccountId::new(CASH), amount: Amount::new(paid) };
        assert_eq!(bank.event(9, LOAN, None, settle), "created");
        let posted = [Role::Principal, Role::InterestIncome, Role::Waived]
            .map(|role| bank.control_account_balance(role));
        assert_eq!((posted, bank.loan(LOAN).state), ([0, -income, loss], LoanState::Closed));
        let vintages = bank.book.portfolio().products.remove(0).vintages;
        assert_eq!(vintages.values().map(|vintage| vintage.written_off.get()).sum::<i128>(), loss);
        bank.pay(CASH, VENDOR, 10_000);
        bank.close_days(61);
        assert_eq!(bank.balance(VENDOR), 10_000);
    }
}

#[test]
fn rescheduling_spreads_the_arrears_and_keeps_the_class_until_the_watch_ends() {
    let mut bank = bank_of(Behaviour::NEWEST);
    bank.close_days(160);
    assert_eq!((bank.loan(LOAN).days_past_due, bank.loan(LOAN).class), (100, Class::Substandard));
    assert_eq!(bank.event(9, LOAN, None, reschedule(2)), "periods_must_exceed_past");
    // Ten periods remain for 11,400.00.
    assert_eq!(bank.event(9, LOAN, None, reschedule(12)), "created");
    let view = bank.book.loan_view(LoanNumber(LOAN)).unwrap();
    let rows: Vec<_> = view.rows.iter().map(|row| (row.due_on, row.due.total().get())).collect();
    assert_eq!(rows, (3..=12).map(|period| (day(60 * period), 114_000)).collect::<Vec<_>>());
    assert_eq!((view.standing.days_past_due, view.standing.class), (0, Class::Substandard));
    assert_eq!((bank.loan(LOAN).provision.get(), view.watched_until), (250_000, Some(day(545))));
    bank.pay(super::bank::TILL, VENDOR, 1_140_000);
    bank.close_days(384);
    assert_eq!(bank.loan(LOAN).class, Class::Substandard);
    bank.close_days(1);
    assert_eq!((bank.loan(LOAN).class, bank.loan(LOAN).owed.get()), (Class::Normal, 342_000));
    assert_eq!(bank.loan(LOAN).provision.get(), (bank.loan(LOAN).principal.get() + 50) / 100);
    bank.check();
}

#[test]
fn sold_loan_collects_for_its_buyer() {
    let mut bank = bank_of(Behaviour::NEWEST);
    let sale = bank.pay(CASH, VENDOR, 10_000);
    // The share of 13.00 has earned 3.05, so the carrying amount is 9,990.05.
    assert_eq!(
        bank.event(9, LOAN, None, LoanAction::SellAt { owner: 9, price: Amount::new(950_000) }),
        "created"
    );
    let books = |bank: &Bank| {
        bank.check();
        [Role::Principal, Role::InterestIncome, Role::Sold].map(|role| bank.control_account_balance(role))
    };
    assert_eq!(
        (books(&bank), bank.balance(sale_result_account(LEDGER).get())),
        ([0, -305, 950_000], -49_005)
    );
    bank.pay(CASH, VENDOR, 100_000);
    assert_eq!(books(&bank), [0, -305, 937_000]);
    assert_eq!(bank.post(&[reversal(&sale, 0)]), ["created"]);
    assert_eq!(books(&bank), [0, -305, 938_300]);
    assert_eq!(bank.event(10, LOAN, None, LoanAction::WriteOff), "loan_sold");
    assert_eq!(bank.submit(VENDOR, Action::WriteOff { loan_id: LoanNumber(LOAN) }), "loan_sold");
    assert_eq!(bank.book.portfolio().products[0].sold.loans, 1);
}

#[test]
fn reversal_of_a_repayment_before_the_write_off_equals_a_twin_without_it() {
    let (mut twin, mut bank) = (bank_of(Behaviour::NEWEST), bank_of(Behaviour::NEWEST));
    assert_eq!(bank.event(901, LOAN, None, repay(CASH, Amount::new(70_000))), "created");
    for bank in [&mut twin, &mut bank] {
        assert_eq!(bank.event(902, LOAN, None, LoanAction::WriteOff), "created");
        bank.pay(CASH, VENDOR, 100_000);
    }
    assert_eq!(bank.event(903, LOAN, None, LoanAction::Reverse { event_id: 901 }), "created");
    assert_eq!((balances(&bank), bank.loan(LOAN)), (balances(&twin), twin.loan(LOAN)));
}

#[test]
fn waived_principal_is_a_loss_of_one_month() {
    let mut bank = bank_of(Behaviour::NEWEST);
    bank.close_days(40);
    let waiver = LoanAction::WaiveDebt { kind: WaivedDebtKind::Principal, amount: Amount::new(100_000) };
    assert_eq!(bank.event(901, LOAN, None, waiver), "created");
    bank.close_days(60);
    let selection = (&LoanFilter::default(), GroupBy::Total);
    let totals = bank.book.collections().monthly_report_totals(selection, (day(0), day(100)), true);
    let losses =
        totals.iter().filter(|total| total.measure == Measure::WrittenOff && total.tally.amount != 0);
    // Day 59 is 30 April.
    assert_eq!(
        losses.map(|total| (total.month_end, total.tally.amount)).collect::<Vec<_>>(),
        [(Some(day(59)), 100_000)]
    );
}

#[test]
fn backdated_write_off_counts_in_its_own_month() {
    let mut bank = bank_of(Behaviour::NEWEST);
    bank.close_days(100);
    assert_eq!(bank.event(901, LOAN, Some(20), LoanAction::WriteOff), "created");
    let debits_in_march = |role| {
        let records = bank.book.journal_tail().chunks().flat_map(|chunk| &chunk.records);
        let account = control_account(ProductNumber(PRODUCT), role);
        let debits =
            records.filter(|record| counts_in_own_month(record) && record.debit_account_id == account);
        debits.map(|record| record.amount.get()).sum::<u128>()
    };
    // At the end of March the loan was not yet overdue, so its provision was 1 %.
    assert_eq!([Role::WrittenOff, Role::Provision].map(debits_in_march), [1_000_000, 10_000]);
    assert_eq!(bank.control_account_balance(Role::Provision), 0);
    bank.check();
}

/// Reverses the loan's latest event that is not reversed yet.
fn reverse_latest(bank: &mut Bank) -> &'static str {
    let (_, events) = bank.book.loan_events(LoanNumber(LOAN)).unwrap();
    let is_open = |event: &&AppliedLoanEvent| {
        !event.is_reversed && !matches!(event.operation.act, LoanAction::Reverse { .. })
    };
    let (id, event_id) = (bank.next_id(), events.iter().rfind(is_open).unwrap().operation.id);
    bank.event(id, 0, None, LoanAction::Reverse { event_id })
}

#[test]
fn everything_but_a_sales_share_is_reversed_like_an_event() {
    const GUARANTOR: u128 = 3;
    let mut bank = Bank::new(product(), [VENDOR, GUARANTOR]);
    let (loan_id, guarantor) = (LoanNumber(LOAN), AccountId::new(GUARANTOR));
    assert_eq!(bank.disburse(VENDOR, LOAN, square_loans_example_terms()), "created");
    bank.pay(VENDOR, GUARANTOR, 990_000);
    assert_eq!(
        bank.submit(VENDOR, Action::AddGuarantee { loan_id, guarantor, amount: Amount::new(50_000) }),
        "created"
    );
    // Day-end collects the 100.00 that is left.
    bank.close_days(61);
    bank.pay(TILL, VENDOR, 2_000);
    let state =
        |bank: &Bank| (balances(bank), bank.loan(LOAN), bank.balance(GUARANTOR), bank.held(GUARANTOR));
    let mut earlier = Vec::new();
    for action in [
        Action::Repay { id: 11, loan_id, amount: Amount::new(2_000) },
        Action::CallGuarantee { id: 12, loan_id, guarantor },
        Action::WriteOff { loan_id },
    ] {
        earlier.push(state(&bank));
        assert_eq!(bank.submit(VENDOR, action), "created");
    }
    bank.restart();
    let event_id = bank.book.loan_events(loan_id).unwrap().1[0].operation.id;
    assert_eq!(bank.event(13, LOAN, None, LoanAction::Reverse { event_id }), "later_events_rest_on_it");
    while let Some(expected) = earlier.pop() {
        assert_eq!((reverse_latest(&mut bank), state(&bank)), ("created", expected));
    }
    assert_eq!((reverse_latest(&mut bank), bank.balance(VENDOR)), ("created", 12_000));
    assert_eq!(reverse_latest(&mut bank), "exceeds_credits");
    bank.pay(TILL, VENDOR, 988_000);
    assert_eq!((reverse_latest(&mut bank), bank.held(GUARANTOR)), ("created", 0));
    bank.restart();
    bank.close_days(70);
    assert!(balances(&bank).iter().all(|balance| *balance == 0), "{:?}", balances(&bank));
    assert_eq!(
        (bank.loan(LOAN).state, bank.book.portfolio().products[0].drawn_loans),
        (LoanState::Cancelled, 0)
    );
    assert_eq!(bank.disburse(VENDOR, LOAN + 1, square_loans_example_terms()), "created");
}

#[test]
fn sale_pays_eight_funders_and_its_reversal_takes_it_back() {
    let funders = (1..=8).map(|id| Funder { id, share: percent("10") }).collect();
    let funded = || Product { funders: Vec::clone(&funders), ..product() };
    let mut old = Bank::with_behaviour(funded(), [VENDOR], Behaviour::V6);
    assert_eq!(old.disburse(VENDOR, LOAN, square_loans_example_terms()), "product_not_for_takings");
    let mut bank = Bank::new(funded(), [VENDOR]);
    assert_eq!(bank.disburse(VENDOR, LOAN, square_loans_example_terms()), "created");
    let of_roles = |bank: &Bank| {
        [Role::Principal, Role::InterestIncome, Role::Provision, Role::Funder7]
            .map(|role| bank.control_account_balance(role))
    };
    assert_eq!(of_roles(&bank), [200_000, 0, -2_000, 100_000]);
    assert_eq!(bank.event(9, LOAN, None, LoanAction::Sell { owner: 5 }), "loan_has_funders");
    // This sale repays all 11,400.00. Each funder is owed a tenth of the fee, beyond the stake that it has yet to pay.
    let sale = bank.pay(CASH, VENDOR, 10_000_000);
    assert_eq!(of_roles(&bank), [0, -28_000, 0, -14_000]);
    let next = bank.transfer(VENDOR, CASH, 1);
    assert_eq!(bank.post(&[reversal(&sale, 0), next]), ["created"; 2]);
    assert_eq!(of_roles(&bank), [200_000, 0, -2_000, 100_000]);
    bank.check_timestamps();
}

/// The figures are those of an instalment loan in `losses_and_recoveries_are_compensated_and_shared`.
#[test]
fn loss_is_compensated_and_shared() {
    let compensation = Compensation { party: 8, share: percent("80"), loan_max: Some(Money::new(700_000)) };
    let funders = vec![Funder { id: 1, share: percent("50") }];
    let mut bank = Bank::new(Product { compensation: Some(compensation), funders, ..product() }, [VENDOR]);
    assert_eq!(bank.disburse(VENDOR, LOAN, square_loans_example_terms()), "created");
    let of_roles = |bank: &Bank| {
        [Role::CompensationReceivable, Role::WrittenOff, Role::Recovery, Role::Funder0]
            .map(|role| bank.control_account_balance(role))
    };
    assert_eq!(bank.event(11, LOAN, None, LoanAction::WriteOff), "created");
    assert_eq!(of_roles(&bank), [700_000, 150_000, 0, 150_000]);
    let recovery = LoanAction::Recover { account_id: AccountId::ZERO, amount: Amount::new(500_000) };
    assert_eq!(bank.event(12, LOAN, None, recovery), "created");
    assert_eq!(of_roles(&bank), [400_000, 300_000, -250_000, 50_000]);
    bank.restart();
    assert_eq!((reverse_latest(&mut bank), of_roles(&bank)), ("created", [700_000, 150_000, 0, 150_000]));
    assert_eq!((reverse_latest(&mut bank), of_roles(&bank)), ("created", [0, 0, 0, 500_000]));
}

#[test]
fn reversed_repayment_restores_the_spending_limit() {
    let mut bank = Bank::new(product(), [VENDOR]);
    assert_eq!(bank.disburse(VENDOR, LOAN, square_loans_example_terms()), "created");
    let rule = SpendingRule { total_max: Some(Amount::new(5_000)), ..SpendingRule::default() };
    assert_eq!(bank.agree(VENDOR, AgreementAction::SetRule(Box::new(rule))), "created");
    let repayment = |id| Action::Repay { id, loan_id: LoanNumber(LOAN), amount: Amount::new(5_000) };
    assert_eq!(bank.submit(VENDOR, repayment(11)), "created");
    assert_eq!(bank.submit(VENDOR, repayment(12)), "exceeds_total_max");
    assert_eq!(reverse_latest(&mut bank), "created");
    assert_eq!(bank.submit(VENDOR, repayment(13)), "created");
    assert_eq!(bank.submit(VENDOR, repayment(14)), "exceeds_total_max");
}
