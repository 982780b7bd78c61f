//! Customers spend not only through transfers but also through repayments, claims that they confirm or
//! assign, and accounts in other currencies. All of these follow the payment rules; see docs/accounts.md. An
//! atomic operation can only be reversed as a whole.

use crate::world;

use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::customer::{CustomerRecord, CustomerState};
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::order::{LoanAction, LoanOperation, Opening};
use fen_book::receivables::order::{
    LatePaymentTerms, ReceivableAction, ReceivableAssignment, ReceivableOperation,
};
use fen_book::restriction::rule::SpendingRule;
use fen_book::reversal::{reversal_id, reversal_id_after_rejections};
use fen_book::snapshot::Restore;
use fen_book::transfer::EXCHANGE_CODE;
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Behaviour, Book, BusinessDate, Code, Command, LedgerCode,
    LoanNumber, Prefetch, ProductNumber, Reply, Timestamp, Transfer, TransferFlags, TransferId,
};
use fen_terms::Day;
use world::{MICROLOAN, microloan, opening};

const YUAN: LedgerCode = LedgerCode::new(156);
const DOLLAR: LedgerCode = LedgerCode::new(840);
const BANK: AccountId = AccountId::new(1);
const BANK_DOLLARS: AccountId = AccountId::new(2);
const ANNA: AccountId = AccountId::new(7 << 64 | 1);
const ANNA_DOLLAR_ACCOUNT: AccountId = AccountId::new(7 << 64 | 2);
const FRIEND: AccountId = AccountId::new(8 << 64 | 1);
const SHOP: AccountId = AccountId::new(9 << 64 | 1);

fn day(text: &str) -> Day {
    Day::parse(text).unwrap()
}

/// Test fixture: Anna has 1,000.00 yuan and 1,000.00 dollars. She and her friend each borrowed 1,000.00 on 1
/// January 2026, and the business date is 5 February.
struct TestBank {
    book: Book,
    last_id: u128,
}

impl TestBank {
    fn new() -> Self {
        Self::with_behaviour(Behaviour::NEWEST)
    }

    fn with_behaviour(behaviour: Behaviour) -> Self {
        let mut book = Book::new();
        book.set_behaviour_version(behaviour);
        let mut bank = Self { book, last_id: 1_000 };
        let account =
            |id, ledger, flags| Account { id, ledger, code: Code::new(1), flags, ..Account::default() };
        let no_overdraft = AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS;
        bank.apply(&Command::CreateAccounts(&[
            account(BANK, YUAN, AccountFlags::NONE),
            account(BANK_DOLLARS, DOLLAR, AccountFlags::NONE),
            account(ANNA, YUAN, no_overdraft),
            account(ANNA_DOLLAR_ACCOUNT, DOLLAR, no_overdraft),
            account(FRIEND, YUAN, no_overdraft),
            account(SHOP, YUAN, no_overdraft),
        ]));
        bank.apply(&Command::Loans(&LoanCommand::PutProduct(Box::new(microloan())).encode()));
        for (loan, account_id) in [(1, FRIEND), (2, ANNA)] {
            let opening = Opening { account_id, product_id: ProductNumber(MICROLOAN), ..opening(100_000) };
            assert_eq!(bank.lend(loan, "2026-01-01", LoanAction::Disburse(Box::new(opening))), "created");
        }
        for account in [ANNA, FRIEND] {
            assert_eq!(bank.pay(account, BANK, 100_000), "created");
        }
        bank.close_through("2026-02-04");
        assert_eq!(
            [bank.pay(BANK, ANNA, 100_000), bank.pay(BANK_DOLLARS, ANNA_DOLLAR_ACCOUNT, 100_000)],
            ["created"; 2]
        );
        bank
    }

    fn apply(&mut self, command: &Command<'_>) -> Reply {
        let timestamp = self.book.clock().get() + u64::try_from(command.timestamp_count()).unwrap() + 1;
        self.book.apply(command, Timestamp::new(timestamp), &Prefetch::empty())
    }

    fn close_through(&mut self, last: &str) {
        let through = BusinessDate::from(day(last));
        self.apply(&Command::Loans(&LoanCommand::DayEnd { through, loans_max: 0 }.encode()));
    }

    fn next_id(&mut self) -> u128 {
        self.last_id += 1;
        self.last_id
    }

    fn lend(&mut self, loan_id: u128, on: &str, action: LoanAction) -> &'static str {
        let (id, effective_on) = (self.next_id(), BusinessDate::from(day(on)));
        let order = LoanOperation { id, loan_id: LoanNumber(loan_id), effective_on, act: action };
        let command = LoanCommand::Orders(vec![order]).encode();
        let Reply::Loans(LoanReply::Orders(outcomes)) = self.apply(&Command::Loans(&command)) else {
            panic!("unexpected reply")
        };
        outcomes[0].status.name()
    }

    fn repay(&mut self, loan: u128, amount: u128) -> &'static str {
        let amount = Amount::new(amount);
        self.lend(loan, "2026-02-05", LoanAction::Repay { account_id: ANNA, amount, in_advance: None })
    }

    fn send(&mut self, events: &[Transfer]) -> Vec<&'static str> {
        let Reply::Transfers(outcomes) = self.apply(&Command::CreateTransfers(events)) else {
            panic!("unexpected reply")
        };
        outcomes.iter().map(|outcomes| outcomes.status.name()).collect()
    }

    fn transfer(&mut self, from: AccountId, to: AccountId, amount: u128) -> Transfer {
        let account = self.book.account(from).unwrap();
        Transfer {
            id: TransferId::new(self.next_id()),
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

    fn apply_agreement_action(&mut self, account_id: AccountId, action: AgreementAction) -> &'static str {
        let order = AgreementOperation { account_id, effective_on: BusinessDate::default(), act: action };
        let command = AgreementCommand::Orders(vec![order]).encode();
        let Reply::Agreements(outcomes) = self.apply(&Command::Agreements(&command)) else {
            panic!("unexpected reply")
        };
        outcomes[0].status.name()
    }

    fn apply_receivable_action(
        &mut self,
        debtor: AccountId,
        receivable_id: u128,
        action: ReceivableAction,
    ) -> &'static str {
        self.apply_agreement_action(
            debtor,
            AgreementAction::Receivable(ReceivableOperation { receivable_id, act: action }),
        )
    }

    fn confirm(&mut self, debtor: AccountId, supplier: AccountId, id: u128, amount: u128) -> &'static str {
        let (amount, due_on, late) = (Amount::new(amount), day("2026-02-10"), LatePaymentTerms::default());
        self.apply_receivable_action(
            debtor,
            id,
            ReceivableAction::Confirm { supplier, amount, due_on, is_elsewhere: false, late },
        )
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
        let mut restore = Restore::for_header(&frozen.header).unwrap();
        for page in pages {
            restore.add_page_bytes(page.table.number(), page.page, &page.bytes).unwrap();
        }
        Self { book: restore.finish().unwrap(), ..self }
    }
}

fn set_customer_action(state: CustomerState, day_max: Option<u128>) -> AgreementAction {
    AgreementAction::SetCustomer(Box::new(CustomerRecord {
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

fn hold(amount: Amount) -> AgreementAction {
    AgreementAction::Hold { reference: 5, amount, released_by: Vec::new() }
}

/// Returns each restriction that stops Anna from paying her friend 1.00, with its rejection status.
fn restrictions() -> [(AgreementAction, &'static str); 5] {
    let rule = SpendingRule { payees: vec![SHOP], ..SpendingRule::default() };
    [
        (hold(Amount::MAX), "exceeds_holds"),
        (set_customer_action(CustomerState::Blocked, None), "customer_may_not_pay"),
        (set_customer_action(CustomerState::Deceased, None), "customer_may_not_pay"),
        (set_customer_action(CustomerState::Active, Some(99)), "exceeds_customer_day_max"),
        (AgreementAction::SetRule(Box::new(rule)), "payee_not_allowed"),
    ]
}

#[test]
fn restricted_customer_can_repay_only_own_amount_due() {
    for (restriction, expected_status) in restrictions() {
        let mut bank = TestBank::new();
        let due = bank.book.loans().view(LoanNumber(2), bank.book.accounts()).unwrap();
        let due = due.rows.iter().filter(|row| row.due_on <= day("2026-02-05"));
        let due = due.map(|row| row.outstanding().total().to_amount().get()).sum::<u128>();
        assert!((20_000..25_000).contains(&due), "one of five instalments: {due}");
        assert_eq!(bank.apply_agreement_action(ANNA, restriction), "created");
        assert_eq!(bank.pay(ANNA, FRIEND, 100), expected_status);
        assert_eq!(
            bank.repay(1, 100),
            expected_status,
            "a friend's loan cannot be repaid, whether due or not"
        );
        assert_eq!(bank.repay(2, due + 100), expected_status);
        assert_eq!(bank.balance(ANNA), 100_000, "{expected_status}");
        assert_eq!(bank.repay(2, due), "created", "the amount due is accepted: {expected_status}");
    }
}

#[test]
fn advance_repayment_counts_as_spending_until_reversed() {
    let mut bank = TestBank::new();
    assert_eq!(
        bank.apply_agreement_action(ANNA, set_customer_action(CustomerState::Active, Some(10_000))),
        "created"
    );
    assert_eq!(bank.repay(1, 10_000), "created");
    let event_id = bank.last_id;
    assert_eq!(bank.pay(ANNA, SHOP, 1), "exceeds_customer_day_max");
    assert_eq!(bank.lend(1, "2026-02-05", LoanAction::Reverse { event_id }), "created");
    assert_eq!(
        [bank.pay(ANNA, SHOP, 10_000), bank.pay(ANNA, SHOP, 1)],
        ["created", "exceeds_customer_day_max"]
    );
}

#[test]
fn rule_allows_repayments_by_loan_account_code() {
    let mut bank = TestBank::new();
    let rule = SpendingRule { payee_codes: vec![Code::new(9_000)], ..SpendingRule::default() };
    assert_eq!(bank.apply_agreement_action(ANNA, AgreementAction::SetRule(Box::new(rule))), "created");
    assert_eq!([bank.repay(2, 50_000), bank.pay(ANNA, SHOP, 1)], ["created", "payee_not_allowed"]);
}

#[test]
fn rejected_repayment_consumes_its_id() {
    let mut bank = TestBank::new();
    assert_eq!(bank.apply_agreement_action(ANNA, hold(Amount::MAX)), "created");
    assert_eq!(bank.repay(1, 100), "exceeds_holds");
    bank.last_id -= 1;
    let release = AgreementAction::Release { reference: 5, left: Amount::ZERO, by: None };
    assert_eq!(bank.apply_agreement_action(ANNA, release), "created");
    assert_eq!(bank.repay(1, 100), "id_already_failed");
    assert_eq!(bank.repay(1, 100), "created");
}

#[test]
fn restricted_customer_pays_existing_claims_but_confirms_none() {
    for (restriction, expected_status) in restrictions() {
        let mut bank = TestBank::new();
        assert_eq!(bank.confirm(ANNA, FRIEND, 50, 1_000), "created");
        assert_eq!(bank.apply_agreement_action(ANNA, restriction), "created");
        assert_eq!(bank.confirm(ANNA, FRIEND, 51, 100), expected_status);
        bank.close_through("2026-02-10");
        assert_eq!(bank.balance(ANNA), 99_000, "{expected_status}");
    }
}

#[test]
fn confirmed_claim_counts_as_spending_on_its_confirmation_date() {
    let mut bank = TestBank::new();
    assert_eq!(
        bank.apply_agreement_action(ANNA, set_customer_action(CustomerState::Active, Some(10_000))),
        "created"
    );
    assert_eq!(
        [bank.confirm(ANNA, FRIEND, 50, 10_000), bank.confirm(ANNA, FRIEND, 51, 1)],
        ["created", "exceeds_customer_day_max"]
    );
    assert_eq!(bank.pay(ANNA, SHOP, 1), "exceeds_customer_day_max");
    bank.close_through("2026-02-10");
    assert_eq!(bank.balance(ANNA), 90_000);
    assert_eq!(bank.pay(ANNA, SHOP, 10_000), "created", "paying the claim when due does not count again");
}

#[test]
fn hold_that_predates_a_claim_blocks_its_payment_until_released() {
    let mut bank = TestBank::new();
    assert_eq!(bank.apply_agreement_action(ANNA, hold(Amount::new(90_000))), "created");
    assert_eq!(
        [bank.confirm(ANNA, FRIEND, 50, 10_001), bank.confirm(ANNA, FRIEND, 50, 10_000)],
        ["exceeds_holds", "created"]
    );
    assert_eq!(bank.pay(ANNA, SHOP, 4_000), "created", "these funds were not on hold");
    let mut bank = bank.restored();
    bank.close_through("2026-02-10");
    assert_eq!(bank.balance(ANNA), 90_000);
    let release = AgreementAction::Release { reference: 5, left: Amount::ZERO, by: None };
    assert_eq!(bank.apply_agreement_action(ANNA, release), "created");
    bank.close_through("2026-02-11");
    assert_eq!(bank.balance(ANNA), 86_000);
}

#[test]
fn blocked_customer_cannot_assign_claims() {
    for (restriction, expected_status) in restrictions().into_iter().take(3) {
        let mut bank = TestBank::new();
        assert_eq!(bank.confirm(SHOP, ANNA, 50, 1_000), "created");
        let assignment = |bank: &mut TestBank, from, to| {
            let (id, amount) = (bank.next_id(), Amount::new(100));
            ReceivableAssignment { id, from, to, amount, with_recourse: false, is_elsewhere: false }
        };
        let sold = assignment(&mut bank, ANNA, BANK);
        let price = Amount::new(90);
        assert_eq!(
            bank.apply_receivable_action(SHOP, 50, ReceivableAction::Sell { passing: sold, price }),
            "created"
        );
        let bought = assignment(&mut bank, BANK, ANNA);
        assert_eq!(
            bank.apply_receivable_action(SHOP, 50, ReceivableAction::Sell { passing: bought, price }),
            "created"
        );
        assert_eq!(bank.apply_agreement_action(ANNA, restriction), "created");
        let part = assignment(&mut bank, ANNA, FRIEND);
        assert_eq!(bank.apply_receivable_action(SHOP, 50, ReceivableAction::Pass(part)), expected_status);
        assert_eq!(
            bank.apply_receivable_action(
                SHOP,
                50,
                ReceivableAction::Sell { passing: part, price: Amount::new(1) }
            ),
            expected_status
        );
        // The bank reverses the sale of the part that she bought from it.
        let id = reversal_id(TransferId::new(bought.id)).get();
        let reversal = ReceivableAssignment { id, from: ANNA, to: BANK, ..bought };
        assert_eq!(
            bank.apply_receivable_action(SHOP, 50, ReceivableAction::Sell { passing: reversal, price }),
            "created"
        );
    }
}

#[test]
fn customer_state_applies_to_accounts_outside_the_record() {
    let mut bank = TestBank::new();
    assert_eq!(
        bank.apply_agreement_action(ANNA, set_customer_action(CustomerState::Blocked, Some(1))),
        "created"
    );
    let mut bank = bank.restored();
    let payment = bank.transfer(ANNA_DOLLAR_ACCOUNT, BANK_DOLLARS, 5);
    assert_eq!(bank.send(&[payment]), ["customer_may_not_pay"]);
    assert_eq!(bank.pay(BANK_DOLLARS, ANNA_DOLLAR_ACCOUNT, 5), "created", "incoming payments are allowed");
    let payment = bank.last_id;
    let reversal = bank.transfer(ANNA_DOLLAR_ACCOUNT, BANK_DOLLARS, 5);
    let reversal = Transfer { id: reversal_id(TransferId::new(payment)), user_data_128: payment, ..reversal };
    assert_eq!(bank.send(&[reversal]), ["created"], "the bank can reverse its own payment");
    assert_eq!(
        bank.apply_agreement_action(ANNA, set_customer_action(CustomerState::Active, Some(1))),
        "created"
    );
    assert_eq!(bank.pay(ANNA_DOLLAR_ACCOUNT, BANK_DOLLARS, 5), "created", "the limit applies only to yuan");
}

#[test]
fn unposted_payment_cannot_be_reversed() {
    let mut bank = TestBank::new();
    let reversal = |payment: &Transfer| Transfer {
        id: reversal_id(payment.id),
        debit_account_id: payment.credit_account_id,
        credit_account_id: payment.debit_account_id,
        user_data_128: payment.id.get(),
        flags: TransferFlags::NONE,
        ..*payment
    };
    let rejected_payment = bank.transfer(ANNA, BANK, 100_001);
    assert_eq!(bank.send(&[rejected_payment]), ["exceeds_credits"]);
    let unknown = bank.transfer(ANNA, BANK, 5);
    let reserved = Transfer { flags: TransferFlags::PENDING, ..bank.transfer(ANNA, BANK, 5) };
    assert_eq!(bank.send(&[reserved]), ["created"]);
    for payment in [rejected_payment, unknown, reserved] {
        assert_eq!(bank.send(&[reversal(&payment)]), ["takes_back_nothing"]);
    }
    // The id stays unused, in case the payment is made later.
    assert_eq!(bank.send(&[unknown, reversal(&unknown)]), ["created"; 2]);
    assert_eq!(bank.balance(ANNA), 100_000);
}

#[test]
fn only_one_attempt_reverses_a_payment_from_version_6() {
    for (behaviour, repeated) in [(Behaviour::V5, "created"), (Behaviour::V6, "exceeds_holds")] {
        // After an attempt has been rejected, the next one follows either before or after the first.
        for order in [[0, 1, 2], [1, 2, 0]] {
            let mut bank = TestBank::with_behaviour(behaviour);
            let payment = bank.transfer(BANK, ANNA, 10);
            assert_eq!(bank.send(&[payment]), ["created"]);
            assert_eq!(bank.apply_agreement_action(ANNA, hold(Amount::MAX)), "created");
            for rejected in order {
                let attempt = Transfer {
                    id: reversal_id_after_rejections(payment.id, rejected),
                    debit_account_id: ANNA,
                    credit_account_id: BANK,
                    user_data_128: payment.id.get(),
                    user_data_64: rejected,
                    ..payment
                };
                let expected = ["created", "exceeds_holds", repeated][usize::try_from(rejected).unwrap()];
                assert_eq!(bank.send(&[attempt]), [expected], "{behaviour:?}, {order:?}");
            }
        }
    }
}

#[test]
fn atomic_operation_is_reversed_only_as_a_whole() {
    let mut bank = TestBank::new();
    let first = bank.transfer(ANNA, BANK, 700);
    let second = bank.transfer(BANK_DOLLARS, ANNA_DOLLAR_ACCOUNT, 100);
    let leg = |leg: Transfer, flags| Transfer {
        code: Code::new(EXCHANGE_CODE),
        user_data_128: first.id.get(),
        flags,
        ..leg
    };
    let legs = [leg(first, TransferFlags::LINKED), leg(second, TransferFlags::NONE)];
    assert_eq!(bank.send(&legs), ["created"; 2]);
    let reversal = |payment: &Transfer, flags| Transfer {
        id: reversal_id(payment.id),
        debit_account_id: payment.credit_account_id,
        credit_account_id: payment.debit_account_id,
        user_data_128: payment.id.get(),
        flags,
        ..*payment
    };
    for payment in &legs {
        assert_eq!(bank.send(&[reversal(payment, TransferFlags::NONE)]), ["takes_back_a_part"]);
    }
    let both = [reversal(&legs[1], TransferFlags::NONE), reversal(&legs[0], TransferFlags::NONE)];
    assert_eq!(bank.send(&both), ["takes_back_a_part"; 2], "both legs, but not linked");
    let chain = [reversal(&legs[1], TransferFlags::LINKED), reversal(&legs[0], TransferFlags::NONE)];
    assert_eq!(bank.send(&chain), ["created"; 2]);
    assert_eq!((bank.balance(ANNA), bank.balance(ANNA_DOLLAR_ACCOUNT)), (100_000, 100_000));

    assert_eq!(bank.confirm(SHOP, ANNA, 50, 1_000), "created");
    let (id, amount, price) = (bank.next_id(), Amount::new(1_000), Amount::new(900));
    let assignment =
        ReceivableAssignment { id, from: ANNA, to: BANK, amount, with_recourse: false, is_elsewhere: false };
    assert_eq!(
        bank.apply_receivable_action(SHOP, 50, ReceivableAction::Sell { passing: assignment, price }),
        "created"
    );
    let payment_leg = bank.transfer(ANNA, BANK, 900);
    let id = reversal_id(TransferId::new(id));
    assert_eq!(
        bank.send(&[Transfer { id, user_data_128: assignment.id, ..payment_leg }]),
        ["takes_back_a_part"]
    );
    let assignment = ReceivableAssignment { id: id.get(), from: BANK, to: ANNA, ..assignment };
    assert_eq!(
        bank.apply_receivable_action(SHOP, 50, ReceivableAction::Sell { passing: assignment, price }),
        "created"
    );
    assert_eq!(bank.balance(ANNA), 100_000);
}
