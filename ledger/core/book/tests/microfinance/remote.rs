//! Security whose parties are in different books. A single book with all of them is the oracle.

mod guarantors;
mod recovery;

use super::bank::{Bank, CASH, day, product, square_loans_example_terms};
use super::security::{disburse_ordinary, loan_event, set_cover_policy_action};
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::customer::{CustomerRecord, CustomerState};
use fen_book::home::{Home, SLOTS, ShardSplitSide, Slots, home};
use fen_book::loan::control::Role;
use fen_book::loan::order::LoanAction;
use fen_book::microfinance::{CollateralKind, MicrofinanceAction as Action};
use fen_book::read::security_differences::{SecurityDifferenceKind, find_security_differences};
use fen_book::restriction::rule::SpendingRule;
use fen_book::{
    AccountId, Amount, Behaviour, BusinessDate, Command, LedgerCode, LoanNumber, Reply, Transfer,
    TransferFlags, TransferId,
};

// Even accounts are in the first book, odd ones in the second.
const ANNA: u128 = 2;
const BO: u128 = 3;
const CHEN: u128 = 4;
const DORA: u128 = 5;
const ACCOUNTS: [u128; 6] = [ANNA, BO, CHEN, DORA, 6, 7];
/// Anna's ordinary loan.
const LOAN: u128 = 100;
/// Dora's takings loan.
const TAKINGS_LOAN_ID: u128 = 101;

/// One book or two, and every message that they have delivered.
struct ShardedTestBooks {
    banks: Vec<Bank>,
    delivered_messages: Vec<AgreementOperation>,
}

impl ShardedTestBooks {
    /// Creates books in which both borrowers have spent their loans, and both guarantors have 50,000.00.
    fn new(count: u128) -> Self {
        Self::with_behaviour(count, Behaviour::NEWEST)
    }

    fn with_behaviour(count: u128, behaviour: Behaviour) -> Self {
        let bank = |index| {
            Bank::with_behaviour(
                product(),
                ACCOUNTS.into_iter().filter(move |id| id % count == index),
                behaviour,
            )
        };
        let mut books = Self { banks: (0..count).map(bank).collect(), delivered_messages: Vec::new() };
        for bank in &mut books.banks {
            assert_eq!(bank.submit(0, set_cover_policy_action()), "created");
        }
        assert_eq!(disburse_ordinary(books.bank_of_account(ANNA), ANNA, LOAN), "created");
        assert_eq!(
            books.bank_of_account(DORA).disburse(DORA, TAKINGS_LOAN_ID, square_loans_example_terms()),
            "created"
        );
        for (borrower, guarantor) in [(ANNA, BO), (DORA, CHEN)] {
            books.bank_of_account(borrower).pay(borrower, CASH, 1_000_000);
            books.bank_of_account(guarantor).pay(CASH, guarantor, 5_000_000);
        }
        books
    }

    fn bank_of_account(&mut self, account: u128) -> &mut Bank {
        let index = usize::try_from(account).unwrap() % self.banks.len();
        &mut self.banks[index]
    }

    fn replies(&mut self, order: &AgreementOperation) -> Vec<AgreementOperation> {
        self.bank_of_account(order.account_id.get()).book.security_replies(order).unwrap()
    }

    fn apply(&mut self, message: &AgreementOperation) {
        let command = AgreementCommand::Orders(vec![message.clone()]);
        assert_eq!(AgreementCommand::decode(&command.encode()).as_ref(), Ok(&command));
        self.bank_of_account(message.account_id.get()).apply(&Command::Agreements(&command.encode()));
        self.delivered_messages.push(message.clone());
    }

    /// Submits an operation as a gateway does, but delivers none of the messages that it causes.
    fn submit(&mut self, account: u128, action: &Action) -> &'static str {
        let act = AgreementAction::Microfinance(action.clone());
        let order = AgreementOperation {
            account_id: AccountId::new(account),
            effective_on: BusinessDate::default(),
            act,
        };
        for inquiry in self.replies(&order) {
            for reply in self.replies(&inquiry) {
                if let Some(status) = reply.act.as_microfinance().unwrap().message().unwrap().rejection() {
                    return status.name();
                }
                self.apply(&reply);
            }
        }
        self.bank_of_account(account).submit(account, action.clone())
    }

    fn outbox(&self) -> Vec<AgreementOperation> {
        let pending = self.banks.iter().filter(|bank| bank.book.may_have_security_messages());
        let messages: Vec<_> = self.banks.iter().flat_map(|bank| bank.book.security_outbox()).collect();
        assert_eq!(pending.flat_map(|bank| bank.book.security_outbox()).count(), messages.len());
        messages
    }

    /// Delivers all messages and their replies.
    fn deliver_all_messages(&mut self) {
        for _ in 0..5 {
            for message in self.outbox() {
                self.apply(&message);
                for reply in self.replies(&message) {
                    self.apply(&reply);
                }
            }
        }
        assert_eq!(self.outbox(), [], "the exchange ends");
        assert_eq!(self.total(Role::Clearing), 0);
        assert_eq!(self.differences(), []);
    }

    /// Compares both sides of every link, as the verification of a cluster does.
    fn differences(&mut self) -> Vec<SecurityDifferenceKind> {
        let requests: Vec<_> =
            self.banks.iter().flat_map(|bank| bank.book.acknowledged_security_requests(0..100).0).collect();
        let replies: Vec<_> = requests.iter().flat_map(|request| self.replies(request)).collect();
        find_security_differences(&requests, &replies).iter().map(|difference| difference.kind).collect()
    }

    fn total(&self, role: Role) -> i128 {
        self.banks.iter().map(|bank| bank.control_account_balance(role)).sum()
    }

    fn close_days(&mut self, count: i64) {
        for bank in &mut self.banks {
            bank.close_days(count);
        }
    }

    fn restart_and_check(&mut self) {
        for bank in &mut self.banks {
            bank.restart();
            bank.check();
            bank.check_timestamps();
        }
    }

    fn repay(&mut self, amount: i128) -> &'static str {
        let bank = self.bank_of_account(ANNA);
        bank.pay(CASH, ANNA, amount);
        let amount = Amount::new(amount.unsigned_abs());
        loan_event(bank, LOAN, LoanAction::Repay { account_id: AccountId::ZERO, amount, in_advance: None })
    }

    /// Returns an account's balance and the amount on hold.
    fn balance_and_held_amount(&mut self, account: u128) -> (i128, i128) {
        let bank = self.bank_of_account(account);
        (bank.balance(account), bank.held(account))
    }

    /// Describes what customers and staff can see.
    fn state(&mut self) -> Vec<String> {
        let mut state = Vec::new();
        for (borrower, loan_id) in [(ANNA, LOAN), (DORA, TAKINGS_LOAN_ID)] {
            let view = self.bank_of_account(borrower).book.loan_security(LoanNumber(loan_id)).unwrap();
            let amounts = [
                view.principal,
                view.overdue,
                view.secured_amount,
                view.provision_exempt_principal,
                view.paid_by_group,
            ];
            state.push(format!("{amounts:?} {:?} {:?}", view.guarantees, view.pledges));
        }
        for account in ACCOUNTS {
            let view = self.bank_of_account(account).book.account_security(AccountId::new(account)).unwrap();
            let guarantees: Vec<_> =
                view.guarantees.iter().map(|one| (one.loan_id, one.amount, one.held)).collect();
            let funds = self.balance_and_held_amount(account);
            state.push(format!("{funds:?} {guarantees:?} {:?} {:?}", view.collateral, view.group_members));
        }
        state
    }
}

fn guarantee(loan_id: u128, guarantor: u128, amount: u128) -> Action {
    Action::AddGuarantee {
        loan_id: LoanNumber(loan_id),
        guarantor: AccountId::new(guarantor),
        amount: Amount::new(amount),
    }
}

fn call_guarantee_action(id: u128) -> Action {
    Action::CallGuarantee { id, loan_id: LoanNumber(LOAN), guarantor: AccountId::new(BO) }
}

/// Returns an operation and its account. `id` is unique, and the other arguments are random.
fn operation(id: u128, choice: u128, amount: u128) -> (u128, Action) {
    let (borrower, loan_id, guarantor) =
        if amount % 2 == 1 { (ANNA, LOAN, BO) } else { (DORA, TAKINGS_LOAN_ID, CHEN) };
    let (owner, collateral_id, party) = (AccountId::new(BO), 7, AccountId::new(guarantor));
    let members = |members: &[u128]| Action::SetGroup {
        members: members.iter().copied().map(AccountId::new).collect(),
    };
    let value = Amount::new(amount);
    match choice {
        0 | 1 => (borrower, guarantee(loan_id, guarantor, amount)),
        2 => (borrower, Action::ReleaseGuarantee { loan_id: LoanNumber(loan_id), guarantor: party }),
        3 | 4 => (borrower, Action::CallGuarantee { id, loan_id: LoanNumber(loan_id), guarantor: party }),
        5 => (
            BO,
            Action::PutCollateral {
                collateral_id,
                kind: CollateralKind::Vehicle,
                value: Amount::new(2 * amount),
            },
        ),
        6 | 7 => (
            borrower,
            Action::PledgeCollateral { loan_id: LoanNumber(loan_id), owner, collateral_id, amount: value },
        ),
        8 => (borrower, Action::ReleaseCollateral { loan_id: LoanNumber(loan_id), owner, collateral_id }),
        9 => (ANNA, members(&[DORA, 6, 7][..usize::try_from(amount % 4).unwrap()])),
        10 => (borrower, Action::SecureByGroup { loan_id: LoanNumber(loan_id) }),
        11 => (7, members(&[6][..usize::try_from(amount % 2).unwrap()])),
        _ => (borrower, Action::CallGroup { id, loan_id: LoanNumber(loan_id) }),
    }
}

/// Returns a generator of numbers below a bound.
fn seeded_rng(mut state: u64) -> impl FnMut(usize) -> usize {
    move |bound| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(state >> 33).unwrap() % bound
    }
}

#[test]
fn two_shards_match_a_single_book_despite_duplicate_messages() {
    for seed in 1..=6_u64 {
        let mut random = seeded_rng(seed);
        let (mut one, mut two) = (ShardedTestBooks::new(1), ShardedTestBooks::new(2));
        // Odd seeds start with a group that secures both loans, which is rare once they are overdue.
        let start = [(9, 3), (10, 1), (10, 2)].into_iter().filter(|_| seed % 2 == 1);
        let steps: Vec<_> = start.chain((0..100).map(|_| (random(19), 1 + random(400_000)))).collect();
        for (id, (choice, amount)) in (1..).zip(steps) {
            let [choice, amount] = [choice, amount].map(|number| u128::try_from(number).unwrap());
            let statuses = [&mut one, &mut two].map(|books| match choice {
                14 => books.repay(amount.cast_signed() / 8 + 1),
                15 | 16 => {
                    let payee = [DORA, 6, 7][usize::try_from(amount % 3).unwrap()];
                    books.bank_of_account(payee).pay(CASH, payee, amount.cast_signed() / 8 + 1);
                    "paid"
                }
                17 | 18 => {
                    books.close_days(i64::try_from(amount % 30).unwrap() + 1);
                    "closed"
                }
                _ => {
                    let (account, action) = operation(id, choice, amount);
                    books.submit(account, &action)
                }
            });
            assert_eq!(statuses[0], statuses[1], "seed {seed}, step {id}, choice {choice}");
            if !two.delivered_messages.is_empty() {
                let repeated = two.delivered_messages[random(two.delivered_messages.len())].clone();
                two.apply(&repeated);
            }
            two.deliver_all_messages();
            assert_eq!(one.state(), two.state(), "seed {seed}, step {id}, choice {choice}");
        }
        for books in [&mut one, &mut two] {
            books.close_days(1);
            books.restart_and_check();
        }
        for role in [Role::Principal, Role::Provision, Role::InterestIncome] {
            assert_eq!(one.total(role), two.total(role), "seed {seed}, {role}");
        }
    }
}

/// Returns books in which Bo guarantees 4,000.00 of Anna's loan, of which 1,000.00 is overdue.
fn books_with_overdue_loan(count: u128) -> ShardedTestBooks {
    with_overdue_loan(ShardedTestBooks::new(count))
}

fn with_overdue_loan(mut books: ShardedTestBooks) -> ShardedTestBooks {
    assert_eq!(books.submit(ANNA, &guarantee(LOAN, 9, 400_000)), "guarantor_not_found");
    assert_eq!(books.submit(ANNA, &guarantee(LOAN, BO, 5_000_001)), "exceeds_free_funds");
    assert_eq!(books.submit(ANNA, &guarantee(LOAN, BO, 400_000)), "created");
    books.deliver_all_messages();
    books.close_days(35);
    books.deliver_all_messages();
    books
}

#[test]
fn call_in_flight_is_not_repeated_and_its_surplus_is_refunded() {
    let mut books = books_with_overdue_loan(2);
    assert_eq!(
        [1, 1, 2].map(|id| books.submit(ANNA, &call_guarantee_action(id))),
        ["created", "exists", "nothing_overdue"]
    );
    let request = books.outbox().remove(0);
    books.apply(&request);
    books.apply(&request);
    assert_eq!(
        (books.balance_and_held_amount(BO), books.total(Role::Clearing)),
        ((4_900_000, 300_000), -100_000)
    );
    assert_eq!(books.repay(60_000), "created");
    books.restart_and_check();
    books.deliver_all_messages();
    // The repayment released 6 % of the hold, and the call took the 400.00 that was still overdue.
    assert_eq!(books.balance_and_held_amount(BO), (4_960_000, 336_000));
    assert_eq!(books.bank_of_account(ANNA).book.loan_security(LoanNumber(LOAN)).unwrap().overdue.get(), 0);
    assert_eq!(books.repay(900_000), "created");
    books.deliver_all_messages();
    books.apply(&request);
    assert_eq!(books.balance_and_held_amount(BO), (4_960_000, 0));
    books.restart_and_check();
}

#[test]
fn reversing_a_called_repayment_refunds_the_guarantor_and_restores_the_hold() {
    for count in [1, 2] {
        let mut books = books_with_overdue_loan(count);
        // The repayment has the bank's id for the first timestamp of the command that posts it.
        let mut clock = books.bank_of_account(ANNA).book.clock().get();
        assert_eq!(books.submit(ANNA, &call_guarantee_action(1)), "created");
        for request in books.outbox() {
            books.apply(&request);
            clock = books.bank_of_account(ANNA).book.clock().get();
            let report = books.replies(&request).remove(0);
            books.apply(&report);
        }
        books.deliver_all_messages();
        assert_eq!(books.balance_and_held_amount(BO), (4_900_000, 300_000));
        let event_id = u128::from(u64::MAX) << 64 | u128::from(clock + 1);
        assert_eq!(
            loan_event(books.bank_of_account(ANNA), LOAN, LoanAction::Reverse { event_id }),
            "created"
        );
        books.deliver_all_messages();
        assert_eq!(books.balance_and_held_amount(BO), (5_000_000, 400_000));
        assert_eq!(
            books.bank_of_account(ANNA).book.loan_security(LoanNumber(LOAN)).unwrap().guarantees[0]
                .paid_by_guarantor
                .get(),
            0
        );
        books.restart_and_check();
    }
}

#[test]
fn guarantee_survives_a_split_that_separates_its_parties() {
    let mut whole = books_with_overdue_loan(1).banks.remove(0);
    let Home::Slot(slot) = home(AccountId::new(ANNA)) else { panic!("a customer has a slot") };
    let (mut moving, mut staying) = (Slots::NONE, Slots::NONE);
    for number in 0..SLOTS {
        if number == slot.number() { moving.add(number) } else { staying.add(number) }
    }
    let banks = [(ShardSplitSide::Child, moving), (ShardSplitSide::Parent, staying)].map(|(side, served)| {
        let mut bank = whole.copy();
        bank.book.split_loans(&moving, side);
        bank.book.set_visible_and_owned_slots(&served, &served);
        bank
    });
    let mut books = ShardedTestBooks { banks: banks.into(), delivered_messages: Vec::new() };
    assert_eq!(books.submit(ANNA, &call_guarantee_action(1)), "created");
    books.deliver_all_messages();
    assert_eq!(books.balance_and_held_amount(BO), (4_900_000, 300_000));
    let given = books.bank_of_account(BO).book.account_security(AccountId::new(BO)).unwrap().guarantees;
    assert_eq!(given, books.bank_of_account(ANNA).book.loan_security(LoanNumber(LOAN)).unwrap().guarantees);
    let release = Action::ReleaseGuarantee { loan_id: LoanNumber(LOAN), guarantor: AccountId::new(BO) };
    assert_eq!(books.submit(ANNA, &release), "created");
    books.deliver_all_messages();
    assert_eq!(books.balance_and_held_amount(BO), (4_900_000, 0));
}

/// Returns the given accounts' slots.
fn slots_of(accounts: &[u128]) -> Slots {
    let mut slots = Slots::NONE;
    for account in accounts {
        slots.add(home(AccountId::new(*account)).slot().unwrap().number());
    }
    slots
}

/// Splits a book that serves the `moving` and the `staying` accounts. Returns the child and the parent.
fn split(whole: &mut Bank, moving: &[u128], staying: &[u128]) -> [Bank; 2] {
    [(ShardSplitSide::Child, moving), (ShardSplitSide::Parent, staying)].map(|(side, served)| {
        let mut bank = whole.copy();
        bank.book.split_loans(&slots_of(moving), side);
        bank.book.set_visible_and_owned_slots(&slots_of(served), &slots_of(served));
        bank
    })
}

/// The rule ends on the day on which the loan's first minimum is due. One book pays the remainder first, so the loan finds no funds.
#[test]
fn takings_loan_does_not_collect_a_remainder_that_is_queued_for_another_shard() {
    let mut whole = Bank::new(product(), [ANNA, BO]);
    assert_eq!(whole.disburse(ANNA, TAKINGS_LOAN_ID, square_loans_example_terms()), "created");
    let rule =
        SpendingRule { until: Some(day(60)), rest_to: Some(AccountId::new(BO)), ..SpendingRule::default() };
    let order = AgreementOperation {
        account_id: AccountId::new(ANNA),
        effective_on: BusinessDate::default(),
        act: AgreementAction::SetRule(Box::new(rule)),
    };
    whole.apply(&Command::Agreements(&AgreementCommand::Orders(vec![order]).encode()));
    let [mut child, _parent] = split(&mut whole, &[ANNA], &[CASH, BO]);
    for bank in [&mut whole, &mut child] {
        bank.close_days(61);
        let loan = bank.loan(TAKINGS_LOAN_ID);
        assert_eq!((loan.repaid.get(), loan.overdue.get()), (0, 63_333));
    }
    assert_eq!(whole.balance(BO), 1_000_000);
    let queued = child.book.spending_rule_remainder_payments(10);
    assert_eq!(queued.iter().map(|payment| payment.amount.get()).collect::<Vec<_>>(), [1_000_000]);
    assert_eq!(child.balance(ANNA), 1_000_000);
}

impl ShardedTestBooks {
    /// Splits the only book into one for the even accounts and one for the odd accounts.
    fn separate_anna_from_bo(&mut self) {
        self.banks = split(&mut self.banks[0], &[ANNA, CHEN, 6], &[CASH, BO, DORA, 7]).into();
    }

    /// Restarts both books of a split. A checkpoint does not store the slots that a book serves.
    fn restart_separated(&mut self) {
        for (bank, served) in self.banks.iter_mut().zip([&[ANNA, CHEN, 6][..], &[CASH, BO, DORA, 7][..]]) {
            bank.restart();
            bank.book.set_visible_and_owned_slots(&slots_of(served), &slots_of(served));
        }
    }

    /// Applies an event to Anna's loan and returns its id.
    fn post_loan_event(&mut self, action: LoanAction) -> u128 {
        let bank = self.bank_of_account(ANNA);
        let id = bank.next_id() + 1;
        assert_eq!(loan_event(bank, LOAN, action), "created");
        id
    }
}

fn repayment_by_bo(amount: u128) -> LoanAction {
    LoanAction::Repay { account_id: AccountId::new(BO), amount: Amount::new(amount), in_advance: None }
}

/// Only behaviour version 6 queues refunds. Later ones use a transaction.
#[test]
fn payments_of_a_separated_payer_are_refunded_as_in_a_single_book() {
    let (account_id, amount) = (AccountId::new(BO), Amount::new(5_000));
    let states = [false, true].map(|is_split| {
        let mut books = ShardedTestBooks::with_behaviour(1, Behaviour::V6);
        let events = [215_000, 30_000, 20_000].map(|amount| books.post_loan_event(repayment_by_bo(amount)));
        if is_split {
            books.separate_anna_from_bo();
        }
        for event_id in [events[0], events[1]] {
            books.post_loan_event(LoanAction::Reverse { event_id });
        }
        let chargeback = books.post_loan_event(LoanAction::Chargeback { account_id, amount });
        if is_split {
            let debit = LoanAction::Reverse { event_id: chargeback };
            assert_eq!(loan_event(books.bank_of_account(ANNA), LOAN, debit), "account_not_found");
            // The first refund is posted, but its report is lost.
            let request = books.outbox().remove(0);
            books.apply(&request);
            books.restart_separated();
        }
        books.deliver_all_messages();
        for message in books.delivered_messages.clone() {
            books.apply(&message);
        }
        books.deliver_all_messages();
        let principal = books.bank_of_account(ANNA).control_account_balance(Role::Principal);
        let balances = [ANNA, BO].map(|account| books.balance_and_held_amount(account).0);
        for bank in &books.banks {
            assert_eq!(bank.book.loans().audit(bank.book.accounts()), Vec::<String>::new());
            bank.check_timestamps();
        }
        (principal, balances)
    });
    assert_eq!(states[0].1, [0, 4_985_000]);
    assert_eq!(states[0], states[1]);
}

#[test]
fn refund_to_a_closed_account_waits_until_it_is_reopened() {
    let mut books = ShardedTestBooks::with_behaviour(1, Behaviour::V6);
    let event_id = books.post_loan_event(repayment_by_bo(215_000));
    books.separate_anna_from_bo();
    let flags = TransferFlags::PENDING.with(TransferFlags::CLOSING_DEBIT);
    let closing = Transfer { flags, ..books.bank_of_account(BO).transfer(BO, CASH, 0) };
    assert_eq!(books.bank_of_account(BO).post(&[closing]), ["created"]);
    books.post_loan_event(LoanAction::Reverse { event_id });
    for _day in 0..2 {
        let request = books.outbox().remove(0);
        books.apply(&request);
        let report = books.replies(&request).remove(0);
        books.apply(&report);
        assert_eq!(books.outbox(), [], "the refund is retried only by day-end");
        assert_eq!((books.balance_and_held_amount(BO).0, books.total(Role::Clearing)), (4_785_000, -215_000));
        assert_eq!(books.differences(), [SecurityDifferenceKind::RefundOutstanding(Amount::new(215_000))]);
        books.restart_separated();
        books.close_days(1);
    }
    let reopening = Transfer {
        id: TransferId::new(books.bank_of_account(BO).next_id()),
        pending_id: closing.id,
        flags: TransferFlags::VOID_PENDING_TRANSFER,
        ..Transfer::default()
    };
    assert_eq!(books.bank_of_account(BO).post(&[reopening]), ["created"]);
    books.deliver_all_messages();
    assert_eq!(books.balance_and_held_amount(BO).0, 5_000_000);
}

#[test]
fn refund_in_flight_is_paid_once_after_a_second_split() {
    let mut books = ShardedTestBooks::with_behaviour(1, Behaviour::V6);
    let event_id = books.post_loan_event(repayment_by_bo(215_000));
    books.separate_anna_from_bo();
    books.post_loan_event(LoanAction::Reverse { event_id });
    let request = books.outbox().remove(0);
    books.apply(&request);
    let [annas, without_anna] = split(&mut books.banks[0], &[ANNA], &[CHEN, 6]);
    let [bos, _] = split(&mut books.banks[1], &[BO], &[CASH, DORA, 7]);
    assert_eq!(without_anna.book.security_outbox(), []);
    books.banks = vec![annas, bos];
    assert_eq!(books.outbox(), [request]);
    books.deliver_all_messages();
    assert_eq!(books.balance_and_held_amount(BO).0, 5_000_000);
}

#[test]
fn repayment_called_before_a_split_is_refunded_once() {
    let mut books = with_overdue_loan(ShardedTestBooks::with_behaviour(1, Behaviour::V6));
    let clock = books.bank_of_account(ANNA).book.clock().get();
    assert_eq!(books.submit(ANNA, &call_guarantee_action(1)), "created");
    books.separate_anna_from_bo();
    let event_id = u128::from(u64::MAX) << 64 | u128::from(clock + 1);
    books.post_loan_event(LoanAction::Reverse { event_id });
    books.deliver_all_messages();
    assert_eq!(books.balance_and_held_amount(BO), (5_000_000, 400_000));
}

fn set_customer_state(bank: &mut Bank, account: u128, state: CustomerState) {
    let record = CustomerRecord {
        state,
        level: 1,
        ledger: LedgerCode::new(156),
        day_max: None,
        year_max: None,
        balance_max: None,
        owed_max: None,
        shares_facts: true,
        reference: 0,
    };
    let (account_id, act) = (AccountId::new(account), AgreementAction::SetCustomer(Box::new(record)));
    let order = AgreementOperation { account_id, effective_on: BusinessDate::default(), act };
    let command = AgreementCommand::Orders(vec![order]).encode();
    let Reply::Agreements(outcomes) = bank.apply(&Command::Agreements(&command)) else {
        panic!("unexpected reply")
    };
    assert_eq!(outcomes[0].status.name(), "created");
}

#[test]
fn payer_who_was_closed_at_a_split_is_refunded_after_reopening() {
    for is_split in [false, true] {
        let mut books = ShardedTestBooks::with_behaviour(1, Behaviour::V6);
        let [event_id, _] = [215_000, 20_000].map(|amount| books.post_loan_event(repayment_by_bo(amount)));
        books.bank_of_account(BO).pay(BO, CASH, 4_765_000);
        set_customer_state(books.bank_of_account(BO), BO, CustomerState::Closed);
        if is_split {
            books.separate_anna_from_bo();
        }
        set_customer_state(books.bank_of_account(BO), BO, CustomerState::Active);
        books.post_loan_event(LoanAction::Reverse { event_id });
        books.post_loan_event(LoanAction::Chargeback {
            account_id: AccountId::new(BO),
            amount: Amount::new(5_000),
        });
        books.deliver_all_messages();
        assert_eq!(books.balance_and_held_amount(BO).0, 220_000);
    }
}

#[test]
fn call_does_not_restore_a_hold_that_was_released_before_the_upgrade() {
    for (count, behaviour) in
        [(1, Behaviour::V6), (2, Behaviour::V6), (1, Behaviour::NEWEST), (2, Behaviour::NEWEST)]
    {
        let mut books = ShardedTestBooks::with_behaviour(count, Behaviour::V6);
        assert_eq!(books.submit(ANNA, &guarantee(LOAN, BO, 3_000_000)), "created");
        books.close_days(35);
        books.deliver_all_messages();
        let act = AgreementAction::Release { reference: LOAN, left: Amount::new(50_000), by: None };
        books.apply(&AgreementOperation {
            account_id: AccountId::new(BO),
            effective_on: BusinessDate::default(),
            act,
        });
        books.deliver_all_messages();
        for bank in &mut books.banks {
            bank.book.set_behaviour_version(behaviour);
        }
        let again = if behaviour == Behaviour::V6 { "exists" } else { "security_has_different_amount" };
        assert_eq!(books.submit(ANNA, &guarantee(LOAN, BO, 3_000_000)), again);
        assert_eq!(books.submit(ANNA, &call_guarantee_action(1)), "created");
        books.deliver_all_messages();
        assert_eq!(books.balance_and_held_amount(BO), (4_950_000, 0), "{count} books");
    }
}
