//! Money leaves a customer's hands by more than transfers: by repayments, by claims that he confirms or hands over, from accounts in other
//! currencies. Each goes by the rules of a payment; see docs/accounts.md. And what was one act goes back as one.

use crate::world;

use fen_book::agreement::command::{AgreementAct, AgreementCommand, AgreementOrder};
use fen_book::customer::{CustomerRecord, CustomerState};
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::order::{LoanAct, LoanOrder, Opening};
use fen_book::purpose::rule::SpendingRule;
use fen_book::receivables::order::{LateTerms, Passing, ReceivableAct, ReceivableOrder};
use fen_book::reversal::reversal_id;
use fen_book::snapshot::Restore;
use fen_book::transfer::EXCHANGE_CODE;
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Behaviour, Book, BusinessDate, Code, Command, LedgerCode,
    Prefetch, Reply, Stamp, Transfer, TransferFlags, TransferId,
};
use fen_terms::Day;
use world::{MICROLOAN, microloan, opening};

const YUAN: LedgerCode = LedgerCode::new(156);
const DOLLAR: LedgerCode = LedgerCode::new(840);
const BANK: AccountId = AccountId::new(1);
const BANK_DOLLARS: AccountId = AccountId::new(2);
const ANNA: AccountId = AccountId::new(7 << 64 | 1);
const DOLLARS: AccountId = AccountId::new(7 << 64 | 2);
const FRIEND: AccountId = AccountId::new(8 << 64 | 1);
const SHOP: AccountId = AccountId::new(9 << 64 | 1);

fn day(text: &str) -> Day {
    Day::parse(text).unwrap()
}

/// Anna has 1,000.00 yuan and 1,000.00 dollars. She and her friend borrowed 1,000.00 each on 1 January 2026, and it is 5 February.
struct Town {
    book: Book,
    ids: u128,
}

impl Town {
    fn new() -> Self {
        let mut book = Book::new();
        book.behave(Behaviour::NEWEST);
        let mut town = Self { book, ids: 1_000 };
        let account =
            |id, ledger, flags| Account { id, ledger, code: Code::new(1), flags, ..Account::default() };
        let own = AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS;
        town.apply(&Command::CreateAccounts(&[
            account(BANK, YUAN, AccountFlags::NONE),
            account(BANK_DOLLARS, DOLLAR, AccountFlags::NONE),
            account(ANNA, YUAN, own),
            account(DOLLARS, DOLLAR, own),
            account(FRIEND, YUAN, own),
            account(SHOP, YUAN, own),
        ]));
        town.apply(&Command::Loans(&LoanCommand::PutProduct(Box::new(microloan())).encode()));
        for (loan, account_id) in [(1, FRIEND), (2, ANNA)] {
            let opening = Opening { account_id, product_id: MICROLOAN, ..opening(100_000) };
            assert_eq!(town.lend(loan, "2026-01-01", LoanAct::Disburse(Box::new(opening))), "created");
        }
        for account in [ANNA, FRIEND] {
            assert_eq!(town.pay(account, BANK, 100_000), "created");
        }
        town.close_through("2026-02-04");
        assert_eq!([town.pay(BANK, ANNA, 100_000), town.pay(BANK_DOLLARS, DOLLARS, 100_000)], ["created"; 2]);
        town
    }

    fn apply(&mut self, command: &Command<'_>) -> Reply {
        let stamp = self.book.clock().get() + u64::try_from(command.stamp_count()).unwrap() + 1;
        self.book.apply(command, Stamp::new(stamp), &Prefetch::nothing())
    }

    fn close_through(&mut self, last: &str) {
        let through = BusinessDate::new(day(last).number());
        self.apply(&Command::Loans(&LoanCommand::DayEnd { through, loans_max: 0 }.encode()));
    }

    fn id(&mut self) -> u128 {
        self.ids += 1;
        self.ids
    }

    fn lend(&mut self, loan_id: u128, on: &str, act: LoanAct) -> &'static str {
        let (id, effective_on) = (self.id(), BusinessDate::new(day(on).number()));
        let order = LoanOrder { id, loan_id, effective_on, act };
        let command = LoanCommand::Orders(vec![order]).encode();
        let Reply::Loans(LoanReply::Orders(told)) = self.apply(&Command::Loans(&command)) else {
            panic!("another answer")
        };
        told[0].status.name()
    }

    fn repay(&mut self, loan: u128, amount: u128) -> &'static str {
        let amount = Amount::new(amount);
        self.lend(loan, "2026-02-05", LoanAct::Repay { account_id: ANNA, amount, in_advance: None })
    }

    fn send(&mut self, events: &[Transfer]) -> Vec<&'static str> {
        let Reply::Transfers(told) = self.apply(&Command::CreateTransfers(events)) else {
            panic!("another answer")
        };
        told.iter().map(|told| told.status.name()).collect()
    }

    fn transfer(&mut self, from: AccountId, to: AccountId, amount: u128) -> Transfer {
        let account = self.book.account(from).unwrap();
        Transfer {
            id: TransferId::new(self.id()),
            debit_account_id: from,
            credit_account_id: to,
            amount: Amount::new(amount),
            ledger: account.ledger,
            code: Code::new(1),
            ..Transfer::default()
        }
    }

    fn pay(&mut self, from: AccountId, to: AccountId, amount: u128) -> &'static str {
        let transfer = self.transfer(from, to, amount);
        self.send(&[transfer])[0]
    }

    fn agree(&mut self, account_id: AccountId, act: AgreementAct) -> &'static str {
        let order = AgreementOrder { account_id, effective_on: BusinessDate::default(), act };
        let command = AgreementCommand::Orders(vec![order]).encode();
        let Reply::Agreements(told) = self.apply(&Command::Agreements(&command)) else {
            panic!("another answer")
        };
        told[0].status.name()
    }

    fn claim(&mut self, debtor: AccountId, receivable_id: u128, act: ReceivableAct) -> &'static str {
        self.agree(debtor, AgreementAct::Receivable(ReceivableOrder { receivable_id, act }))
    }

    fn confirm(&mut self, debtor: AccountId, supplier: AccountId, id: u128, amount: u128) -> &'static str {
        let (amount, due_on, late) = (Amount::new(amount), day("2026-02-10"), LateTerms::default());
        self.claim(debtor, id, ReceivableAct::Confirm { supplier, amount, due_on, is_elsewhere: false, late })
    }

    fn balance(&self, id: AccountId) -> u128 {
        let account = self.book.account(id).unwrap();
        account.credits_posted.get() - account.debits_posted.get()
    }

    fn restored(mut self) -> Self {
        let frozen = self.book.freeze();
        let mut pages = frozen.pages;
        while self.book.has_frozen() {
            pages.extend(self.book.take_frozen(64));
        }
        pages.sort_by_key(|page| (page.table, page.page));
        let mut restore = Restore::of(&frozen.header).unwrap();
        for page in pages {
            restore.page(page.table.number(), page.page, &page.bytes).unwrap();
        }
        Self { book: restore.finish().unwrap(), ..self }
    }
}

fn record(state: CustomerState, day_max: Option<u128>) -> AgreementAct {
    AgreementAct::SetCustomer(Box::new(CustomerRecord {
        state,
        level: 0,
        ledger: YUAN,
        day_max: day_max.map(Amount::new),
        year_max: None,
        balance_max: None,
        owed_max: None,
        shares_facts: false,
        reference: 0,
    }))
}

fn hold(amount: Amount) -> AgreementAct {
    AgreementAct::Hold { reference: 5, amount, released_by: Vec::new() }
}

/// What keeps Anna from paying her friend 1.00, and by which name.
fn restrictions() -> [(AgreementAct, &'static str); 5] {
    let rule = SpendingRule { payees: vec![SHOP], ..SpendingRule::default() };
    [
        (hold(Amount::MAX), "exceeds_holds"),
        (record(CustomerState::Blocked, None), "customer_may_not_pay"),
        (record(CustomerState::Deceased, None), "customer_may_not_pay"),
        (record(CustomerState::Active, Some(99)), "exceeds_customer_day_max"),
        (AgreementAct::SetRule(Box::new(rule)), "payee_not_allowed"),
    ]
}

#[test]
fn who_may_not_pay_repays_what_is_due_of_his_own_loan_and_nothing_else() {
    for (agreed, refused) in restrictions() {
        let mut town = Town::new();
        let due = town.book.loans().view(2, town.book.accounts()).unwrap();
        let due = due.rows.iter().filter(|row| row.due_on <= day("2026-02-05"));
        let due = due.map(|row| row.outstanding().total().to_amount().get()).sum::<u128>();
        assert!((20_000..25_000).contains(&due), "one of five instalments: {due}");
        assert_eq!(town.agree(ANNA, agreed), "created");
        assert_eq!(town.pay(ANNA, FRIEND, 100), refused);
        assert_eq!(town.repay(1, 100), refused, "a friend's loan, due or not");
        assert_eq!(town.repay(2, due + 100), refused);
        assert_eq!(town.balance(ANNA), 100_000, "{refused}");
        assert_eq!(town.repay(2, due), "created", "what is due is taken: {refused}");
    }
}

#[test]
fn what_is_repaid_in_advance_counts_until_it_is_taken_back() {
    let mut town = Town::new();
    assert_eq!(town.agree(ANNA, record(CustomerState::Active, Some(10_000))), "created");
    assert_eq!(town.repay(1, 10_000), "created");
    let event_id = town.ids;
    assert_eq!(town.pay(ANNA, SHOP, 1), "exceeds_customer_day_max");
    assert_eq!(town.lend(1, "2026-02-05", LoanAct::Reverse { event_id }), "created");
    assert_eq!(
        [town.pay(ANNA, SHOP, 10_000), town.pay(ANNA, SHOP, 1)],
        ["created", "exceeds_customer_day_max"]
    );
}

#[test]
fn a_rule_allows_repayments_by_the_code_of_what_is_lent() {
    let mut town = Town::new();
    let rule = SpendingRule { payee_codes: vec![Code::new(9_000)], ..SpendingRule::default() };
    assert_eq!(town.agree(ANNA, AgreementAct::SetRule(Box::new(rule))), "created");
    assert_eq!([town.repay(2, 50_000), town.pay(ANNA, SHOP, 1)], ["created", "payee_not_allowed"]);
}

#[test]
fn a_repayment_that_was_refused_uses_up_its_id() {
    let mut town = Town::new();
    assert_eq!(town.agree(ANNA, hold(Amount::MAX)), "created");
    assert_eq!(town.repay(1, 100), "exceeds_holds");
    town.ids -= 1;
    let release = AgreementAct::Release { reference: 5, left: Amount::ZERO, by: None };
    assert_eq!(town.agree(ANNA, release), "created");
    assert_eq!(town.repay(1, 100), "id_already_failed");
    assert_eq!(town.repay(1, 100), "created");
}

#[test]
fn who_may_not_pay_promises_nothing_and_pays_what_he_had_promised() {
    for (agreed, refused) in restrictions() {
        let mut town = Town::new();
        assert_eq!(town.confirm(ANNA, FRIEND, 50, 1_000), "created");
        assert_eq!(town.agree(ANNA, agreed), "created");
        assert_eq!(town.confirm(ANNA, FRIEND, 51, 100), refused);
        town.close_through("2026-02-10");
        assert_eq!(town.balance(ANNA), 99_000, "{refused}");
    }
}

#[test]
fn a_promise_counts_as_a_payment_on_its_day() {
    let mut town = Town::new();
    assert_eq!(town.agree(ANNA, record(CustomerState::Active, Some(10_000))), "created");
    assert_eq!(
        [town.confirm(ANNA, FRIEND, 50, 10_000), town.confirm(ANNA, FRIEND, 51, 1)],
        ["created", "exceeds_customer_day_max"]
    );
    assert_eq!(town.pay(ANNA, SHOP, 1), "exceeds_customer_day_max");
    town.close_through("2026-02-10");
    assert_eq!(town.balance(ANNA), 90_000);
    assert_eq!(town.pay(ANNA, SHOP, 10_000), "created", "what was due does not count once more");
}

#[test]
fn what_was_held_when_a_claim_was_confirmed_stays_while_it_is_held() {
    let mut town = Town::new();
    assert_eq!(town.agree(ANNA, hold(Amount::new(90_000))), "created");
    assert_eq!(
        [town.confirm(ANNA, FRIEND, 50, 10_001), town.confirm(ANNA, FRIEND, 50, 10_000)],
        ["exceeds_holds", "created"]
    );
    assert_eq!(town.pay(ANNA, SHOP, 4_000), "created", "the money was free");
    let mut town = town.restored();
    town.close_through("2026-02-10");
    assert_eq!(town.balance(ANNA), 90_000);
    let release = AgreementAct::Release { reference: 5, left: Amount::ZERO, by: None };
    assert_eq!(town.agree(ANNA, release), "created");
    town.close_through("2026-02-11");
    assert_eq!(town.balance(ANNA), 86_000);
}

#[test]
fn who_pays_nothing_hands_over_no_claim() {
    for (agreed, refused) in restrictions().into_iter().take(3) {
        let mut town = Town::new();
        assert_eq!(town.confirm(SHOP, ANNA, 50, 1_000), "created");
        let passing = |town: &mut Town, from, to| {
            let (id, amount) = (town.id(), Amount::new(100));
            Passing { id, from, to, amount, with_recourse: false, is_elsewhere: false }
        };
        let sold = passing(&mut town, ANNA, BANK);
        let price = Amount::new(90);
        assert_eq!(town.claim(SHOP, 50, ReceivableAct::Sell { passing: sold, price }), "created");
        let bought = passing(&mut town, BANK, ANNA);
        assert_eq!(town.claim(SHOP, 50, ReceivableAct::Sell { passing: bought, price }), "created");
        assert_eq!(town.agree(ANNA, agreed), "created");
        let part = passing(&mut town, ANNA, FRIEND);
        assert_eq!(town.claim(SHOP, 50, ReceivableAct::Pass(part)), refused);
        assert_eq!(
            town.claim(SHOP, 50, ReceivableAct::Sell { passing: part, price: Amount::new(1) }),
            refused
        );
        // The bank takes back what she bought of it.
        let id = reversal_id(TransferId::new(bought.id)).get();
        let back = Passing { id, from: ANNA, to: BANK, ..bought };
        assert_eq!(town.claim(SHOP, 50, ReceivableAct::Sell { passing: back, price }), "created");
    }
}

#[test]
fn a_customers_state_holds_for_accounts_that_are_not_under_his_record() {
    let mut town = Town::new();
    assert_eq!(town.agree(ANNA, record(CustomerState::Blocked, Some(1))), "created");
    let mut town = town.restored();
    let paid = town.transfer(DOLLARS, BANK_DOLLARS, 5);
    assert_eq!(town.send(&[paid]), ["customer_may_not_pay"]);
    assert_eq!(town.pay(BANK_DOLLARS, DOLLARS, 5), "created", "she is paid");
    let paid = town.ids;
    let back = town.transfer(DOLLARS, BANK_DOLLARS, 5);
    let back = Transfer { id: reversal_id(TransferId::new(paid)), user_data_128: paid, ..back };
    assert_eq!(town.send(&[back]), ["created"], "the bank takes back what it paid");
    assert_eq!(town.agree(ANNA, record(CustomerState::Active, Some(1))), "created");
    assert_eq!(town.pay(DOLLARS, BANK_DOLLARS, 5), "created", "the limit is one in yuan");
}

#[test]
fn what_was_never_paid_is_not_taken_back() {
    let mut town = Town::new();
    let back = |paid: &Transfer| Transfer {
        id: reversal_id(paid.id),
        debit_account_id: paid.credit_account_id,
        credit_account_id: paid.debit_account_id,
        user_data_128: paid.id.get(),
        flags: TransferFlags::NONE,
        ..*paid
    };
    let refused = town.transfer(ANNA, BANK, 100_001);
    assert_eq!(town.send(&[refused]), ["exceeds_credits"]);
    let unknown = town.transfer(ANNA, BANK, 5);
    let reserved = Transfer { flags: TransferFlags::PENDING, ..town.transfer(ANNA, BANK, 5) };
    assert_eq!(town.send(&[reserved]), ["created"]);
    for paid in [refused, unknown, reserved] {
        assert_eq!(town.send(&[back(&paid)]), ["takes_back_nothing"]);
    }
    // The id is free, should the payment be made.
    assert_eq!(town.send(&[unknown, back(&unknown)]), ["created"; 2]);
    assert_eq!(town.balance(ANNA), 100_000);
}

#[test]
fn what_was_one_act_goes_back_as_one_or_not_at_all() {
    let mut town = Town::new();
    let first = town.transfer(ANNA, BANK, 700);
    let second = town.transfer(BANK_DOLLARS, DOLLARS, 100);
    let leg = |leg: Transfer, flags| Transfer {
        code: Code::new(EXCHANGE_CODE),
        user_data_128: first.id.get(),
        flags,
        ..leg
    };
    let legs = [leg(first, TransferFlags::LINKED), leg(second, TransferFlags::NONE)];
    assert_eq!(town.send(&legs), ["created"; 2]);
    let back = |paid: &Transfer, flags| Transfer {
        id: reversal_id(paid.id),
        debit_account_id: paid.credit_account_id,
        credit_account_id: paid.debit_account_id,
        user_data_128: paid.id.get(),
        flags,
        ..*paid
    };
    for paid in &legs {
        assert_eq!(town.send(&[back(paid, TransferFlags::NONE)]), ["takes_back_a_part"]);
    }
    let both = [back(&legs[1], TransferFlags::NONE), back(&legs[0], TransferFlags::NONE)];
    assert_eq!(town.send(&both), ["takes_back_a_part"; 2], "both, but each by itself");
    let chain = [back(&legs[1], TransferFlags::LINKED), back(&legs[0], TransferFlags::NONE)];
    assert_eq!(town.send(&chain), ["created"; 2]);
    assert_eq!((town.balance(ANNA), town.balance(DOLLARS)), (100_000, 100_000));

    assert_eq!(town.confirm(SHOP, ANNA, 50, 1_000), "created");
    let (id, amount, price) = (town.id(), Amount::new(1_000), Amount::new(900));
    let passing = Passing { id, from: ANNA, to: BANK, amount, with_recourse: false, is_elsewhere: false };
    assert_eq!(town.claim(SHOP, 50, ReceivableAct::Sell { passing, price }), "created");
    let money = town.transfer(ANNA, BANK, 900);
    let id = reversal_id(TransferId::new(id));
    assert_eq!(town.send(&[Transfer { id, user_data_128: passing.id, ..money }]), ["takes_back_a_part"]);
    let passing = Passing { id: id.get(), from: BANK, to: ANNA, ..passing };
    assert_eq!(town.claim(SHOP, 50, ReceivableAct::Sell { passing, price }), "created");
    assert_eq!(town.balance(ANNA), 100_000);
}
