//! Tests receivables in the book against a simple model of each account's holdings in each claim and its cash
//! balance.

use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::agreement::status::AgreementStatus;
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::receivables::order::{
    LatePaymentTerms, ReceivableAction, ReceivableAssignment, ReceivableOperation,
};
use fen_book::receivables::status::ReceivableStatus as Status;
use fen_book::snapshot::{Restore, Table};
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Behaviour, Book, BusinessDate, Code, Command,
    CreateTransferStatus, LedgerCode, Prefetch, ProductNumber, Reply, Timestamp, Transfer, TransferId,
};
use fen_terms::Day;
use proptest::prelude::*;
use std::collections::BTreeMap;

const CASH: AccountId = AccountId::new(1);
const BUYER: AccountId = AccountId::new(2);
/// The supplier and the firms to which it assigns parts.
const FIRMS: [AccountId; 4] =
    [AccountId::new(11), AccountId::new(12), AccountId::new(13), AccountId::new(14)];
const LEDGER: LedgerCode = LedgerCode::new(156);

fn day(text: &str) -> Day {
    Day::parse(text).unwrap()
}

struct Bank {
    book: Book,
    last_id: u128,
    /// The late payment terms for the claims confirmed next.
    late_payment_terms: LatePaymentTerms,
    /// The pages of the last checkpoint.
    checkpoint_pages: BTreeMap<(Table, u32), Vec<u8>>,
}

impl Bank {
    /// Creates a bank on 1 April 2026 in which each firm has 1,000.00.
    fn new() -> Self {
        let mut book = Book::new();
        book.set_behaviour_version(Behaviour::NEWEST);
        let mut bank = Self {
            book,
            last_id: 0,
            late_payment_terms: LatePaymentTerms::default(),
            checkpoint_pages: BTreeMap::new(),
        };
        let account =
            |id, flags| Account { id, ledger: LEDGER, code: Code::new(1), flags, ..Account::default() };
        let no_overdraft = AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS;
        let firms = FIRMS.map(|firm| account(firm, no_overdraft));
        bank.apply(&Command::CreateAccounts(&[
            account(CASH, AccountFlags::NONE),
            account(BUYER, no_overdraft),
        ]));
        bank.apply(&Command::CreateAccounts(&firms));
        bank.close_through(day("2026-03-31"));
        for firm in FIRMS {
            bank.pay_in(firm, 100_000);
        }
        bank
    }

    fn apply(&mut self, command: &Command<'_>) -> Reply {
        let timestamp = self.book.clock().get() + u64::try_from(command.timestamp_count()).unwrap() + 1;
        self.book.apply(command, Timestamp::new(timestamp), &Prefetch::empty())
    }

    fn close_through(&mut self, last: Day) {
        let through = BusinessDate::from(last);
        loop {
            let command = LoanCommand::DayEnd { through, loans_max: 1 }.encode();
            let Reply::Loans(LoanReply::DayEnd(step)) = self.apply(&Command::Loans(&command)) else {
                panic!("unexpected reply")
            };
            if step.is_done {
                return;
            }
        }
    }

    fn pay_in(&mut self, to: AccountId, amount: u128) {
        self.last_id += 1;
        let transfer = Transfer {
            id: TransferId::new(self.last_id),
            debit_account_id: CASH,
            credit_account_id: to,
            amount: Amount::new(amount),
            ledger: LEDGER,
            code: Code::new(1),
            ..Transfer::default()
        };
        self.apply(&Command::CreateTransfers(&[transfer]));
    }

    fn submit(
        &mut self,
        debtor: AccountId,
        receivable_id: u128,
        action: ReceivableAction,
    ) -> AgreementStatus {
        let action = AgreementAction::Receivable(ReceivableOperation { receivable_id, act: action });
        let order =
            AgreementOperation { account_id: debtor, effective_on: BusinessDate::default(), act: action };
        let command = AgreementCommand::Orders(vec![order]);
        assert_eq!(AgreementCommand::decode(&command.encode()).as_ref(), Ok(&command));
        let Reply::Agreements(outcomes) = self.apply(&Command::Agreements(&command.encode())) else {
            panic!("unexpected reply")
        };
        outcomes[0].status
    }

    fn confirm(&mut self, claim: u128, amount: u128, due_on: Day) {
        let amount = Amount::new(amount);
        let action = ReceivableAction::Confirm {
            supplier: FIRMS[0],
            amount,
            due_on,
            is_elsewhere: false,
            late: self.late_payment_terms,
        };
        assert_eq!(self.submit(BUYER, claim, action), AgreementStatus::Receivable(Status::Created));
    }

    fn assignment(&mut self, from: AccountId, to: AccountId, amount: u128) -> ReceivableAssignment {
        self.last_id += 1;
        let (id, amount) = (self.last_id, Amount::new(amount));
        ReceivableAssignment { id, from, to, amount, with_recourse: false, is_elsewhere: false }
    }

    fn balance(&self, id: AccountId) -> u128 {
        let accounts = self.book.accounts();
        let account = accounts.get(accounts.slot_of(id).unwrap());
        account.credits_posted.get() - account.debits_posted.get()
    }

    fn holdings(&self, claim: u128) -> BTreeMap<AccountId, u128> {
        let mut holdings = BTreeMap::new();
        for holding in self.book.receivable(claim).unwrap().holdings {
            *holdings.entry(holding.account_id).or_default() += holding.amount.get();
        }
        holdings
    }

    /// Restores the book from a new checkpoint, which reuses the unchanged pages of the previous one.
    fn restored(mut self) -> Self {
        let frozen = self.book.freeze();
        self.checkpoint_pages.retain(|(table, _), _| !Table::REWRITTEN_BY_EVERY_CHECKPOINT.contains(table));
        let mut pages = frozen.pages;
        while self.book.has_frozen() {
            pages.extend(self.book.take_frozen(3));
        }
        self.checkpoint_pages.extend(pages.into_iter().map(|page| ((page.table, page.page), page.bytes)));
        let mut restore = Restore::for_header(&frozen.header).unwrap();
        for ((table, page), bytes) in &self.checkpoint_pages {
            restore.add_page_bytes(table.number(), *page, bytes).unwrap();
        }
        let book = restore.finish().unwrap();
        assert_eq!(
            serialized_receivables(&book),
            serialized_receivables(&self.book),
            "a checkpoint preserves all receivable state"
        );
        Self { book, ..self }
    }
}

fn serialized_receivables(book: &Book) -> Vec<u8> {
    let mut bytes = Vec::new();
    book.receivables().visit_state_bytes(&mut |chunk| bytes.extend_from_slice(chunk));
    bytes
}

/// The reference model: only cash and holdings by account.
struct Model {
    cash_by_account: BTreeMap<AccountId, u128>,
    claim_holdings: BTreeMap<(u128, AccountId), u128>,
}

impl Model {
    fn assign(&mut self, claim: u128, (from, to): (AccountId, AccountId), amount: u128) -> bool {
        let holdings = self.claim_holdings.entry((claim, from)).or_default();
        if amount == 0 || amount > *holdings {
            return false;
        }
        *holdings -= amount;
        *self.claim_holdings.entry((claim, to)).or_default() += amount;
        true
    }

    fn holdings(&self, claim: u128) -> BTreeMap<AccountId, u128> {
        let claim_parts =
            self.claim_holdings.iter().filter(|((claim_id, _), amount)| *claim_id == claim && **amount > 0);
        claim_parts.map(|((_, holder), amount)| (*holder, *amount)).collect()
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, ..ProptestConfig::default() })]

    #[test]
    fn assignments_and_payments_match_the_model(
        amounts in proptest::collection::vec(1_u128..90_000, 1..4),
        actions in proptest::collection::vec((0_usize..4, 0_usize..4, 0_usize..4, 0_u128..60_000, 0_u128..4), 0..40),
        funded in 0_u128..200_000,
    ) {
        let mut bank = Bank::new();
        let mut model = Model { cash_by_account: FIRMS.map(|firm| (firm, 100_000)).into(), claim_holdings: BTreeMap::new() };
        let due_on = day("2026-04-30");
        for (claim, amount) in (1_u128..).zip(&amounts) {
            bank.confirm(claim, *amount, due_on);
            model.claim_holdings.insert((claim, FIRMS[0]), *amount);
        }
        let count = u128::try_from(amounts.len()).unwrap();
        for (number, (claim, from, to, amount, price)) in actions.into_iter().enumerate() {
            let claim = u128::try_from(claim).unwrap() % count + 1;
            let (from, to) = (FIRMS[from], FIRMS[to]);
            let assignment = ReceivableAssignment {
                with_recourse: number % 3 == 0, ..bank.assignment(from, to, amount)
            };
            // A price of zero means a plain assignment. Otherwise the price is a quarter, a half or three
            // quarters of the amount.
            let price = amount * price / 4;
            let is_sale = price > 0;
            let action = if is_sale {
                ReceivableAction::Sell { passing: assignment, price: Amount::new(price) }
            } else {
                ReceivableAction::Pass(assignment)
            };
            let expected = from != to && (!is_sale || model.cash_by_account[&to] >= price) && model.assign(claim, (from, to), amount);
            if expected && is_sale {
                *model.cash_by_account.get_mut(&to).unwrap() -= price;
                *model.cash_by_account.get_mut(&from).unwrap() += price;
            }
            let status = bank.submit(AccountId::ZERO, claim, action.clone());
            prop_assert_eq!(status == AgreementStatus::Receivable(Status::Created), expected, "{}", status);
            if expected {
                prop_assert_eq!(bank.submit(BUYER, claim, action).name(), "exists");
            }
            if number % 8 == 5 {
                bank = bank.restored();
            }
            prop_assert_eq!(bank.holdings(claim), model.holdings(claim));
            prop_assert_eq!(bank.book.receivables().violated_invariants(), Vec::<String>::new());
        }
        for firm in FIRMS {
            prop_assert_eq!(bank.balance(firm), model.cash_by_account[&firm]);
        }
        let before: u128 = FIRMS.iter().map(|firm| bank.balance(*firm)).sum();
        bank.pay_in(BUYER, funded);
        bank.close_through(due_on);
        let owed: u128 = amounts.iter().sum();
        let after: u128 = FIRMS.iter().map(|firm| bank.balance(*firm)).sum();
        prop_assert_eq!(after - before, funded.min(owed), "the buyer pays as much as it has, and no other account loses money");
        let outstanding: u128 = (1..=count).map(|claim| bank.book.receivable(claim).unwrap().outstanding.get()).sum();
        prop_assert_eq!(outstanding, owed - funded.min(owed));
        prop_assert_eq!(bank.book.receivables().violated_invariants(), Vec::<String>::new());
        bank = bank.restored();
        bank.pay_in(BUYER, outstanding);
        bank.close_through(day("2026-05-02"));
        for claim in 1..=count {
            let view = bank.book.receivable(claim).unwrap();
            prop_assert_eq!((view.outstanding.get(), view.holdings.len()), (0, 0), "everything is eventually paid");
        }
        prop_assert_eq!(bank.balance(BUYER), funded + outstanding - owed);
    }
}

/// Two gateways pay concurrently. One receives a rejection and reports it first, while the other's payment
/// succeeds.
#[test]
fn paid_part_is_assigned_even_if_a_rejection_was_reported_first() {
    let mut bank = Bank::new();
    let remote = AccountId::new(99);
    bank.confirm(1, 50_000, day("2026-04-30"));
    let sold = ReceivableAssignment { is_elsewhere: true, ..bank.assignment(FIRMS[0], remote, 20_000) };
    let action = ReceivableAction::Sell { passing: sold, price: Amount::new(19_000) };
    assert_eq!(bank.submit(BUYER, 1, action).name(), "created");
    let settle = |is_paid| ReceivableAction::Settle { id: sold.id, is_paid };
    assert_eq!(bank.submit(AccountId::ZERO, 1, settle(false)).name(), "created");
    assert_eq!(bank.holdings(1), BTreeMap::from([(FIRMS[0], 50_000)]));
    assert_eq!(bank.submit(AccountId::ZERO, 1, settle(true)).name(), "created");
    assert_eq!(bank.holdings(1), BTreeMap::from([(FIRMS[0], 30_000), (remote, 20_000)]));
    assert_eq!(bank.submit(AccountId::ZERO, 1, settle(true)).name(), "exists");
    assert_eq!(bank.submit(AccountId::ZERO, 1, settle(false)).name(), "nothing_under_way");
}

#[test]
fn cross_shard_sale_reserves_the_part_until_paid() {
    let mut bank = Bank::new();
    let remote = AccountId::new(99);
    bank.confirm(1, 50_000, day("2026-04-30"));
    let sell = |assignment| ReceivableAction::Sell { passing: assignment, price: Amount::new(19_000) };
    let unknown = bank.assignment(FIRMS[0], remote, 20_000);
    assert_eq!(bank.submit(BUYER, 1, sell(unknown)).name(), "holder_account_not_found");
    let first = ReceivableAssignment { is_elsewhere: true, ..bank.assignment(FIRMS[0], remote, 20_000) };
    assert_eq!(bank.submit(BUYER, 1, sell(first)).name(), "created");
    assert_eq!(
        bank.holdings(1),
        BTreeMap::from([(FIRMS[0], 50_000)]),
        "the part is not assigned before it is paid for"
    );
    let too_large = bank.assignment(FIRMS[0], FIRMS[1], 30_001);
    assert_eq!(bank.submit(BUYER, 1, ReceivableAction::Pass(too_large)).name(), "exceeds_holding");
    let due = bank.book.receivable_payments(9);
    assert_eq!(
        (due[0].id, due[0].debit_account_id, due[0].credit_account_id),
        (TransferId::new(first.id), remote, FIRMS[0])
    );
    assert_eq!((due[0].amount, due[0].user_data_128, due.len()), (Amount::new(19_000), 1, 1));
    let settle = |id, is_paid| ReceivableAction::Settle { id, is_paid };
    let mut bank = bank.restored();
    assert_eq!(bank.submit(AccountId::ZERO, 1, settle(first.id, false)).name(), "created");
    assert_eq!(bank.submit(AccountId::ZERO, 1, settle(first.id, false)).name(), "exists");
    assert_eq!(bank.submit(BUYER, 1, sell(first)).name(), "id_already_failed");
    let second = ReceivableAssignment { is_elsewhere: true, ..bank.assignment(FIRMS[0], remote, 20_000) };
    assert_eq!(bank.submit(BUYER, 1, sell(second)).name(), "created");
    assert_eq!(bank.submit(AccountId::ZERO, 1, settle(second.id, true)).name(), "created");
    assert_eq!(bank.holdings(1), BTreeMap::from([(FIRMS[0], 30_000), (remote, 20_000)]));

    // On the due date, the local holder is paid immediately and the remote holder by a payment with its own
    // id.
    bank.pay_in(BUYER, 50_000);
    bank.close_through(day("2026-04-30"));
    assert_eq!((bank.balance(FIRMS[0]), bank.balance(BUYER)), (130_000, 20_000));
    let due = bank.book.receivable_payments(9)[0];
    assert_eq!(
        (due.debit_account_id, due.credit_account_id, due.amount),
        (BUYER, remote, Amount::new(20_000))
    );
    assert!(due.id.get() >> 127 == 0 && bank.book.receivable(1).unwrap().outstanding.get() == 20_000);
    assert_eq!(bank.submit(AccountId::ZERO, 1, settle(due.id.get(), true)).name(), "created");
    assert_eq!(bank.book.receivable(1).unwrap().outstanding, Amount::ZERO);
}

#[test]
fn recourse_follows_the_assignment_chain() {
    let mut bank = Bank::new();
    bank.confirm(1, 9_000, day("2026-04-30"));
    for (from, to) in [(0, 1), (1, 2)] {
        let assignment =
            ReceivableAssignment { with_recourse: true, ..bank.assignment(FIRMS[from], FIRMS[to], 9_000) };
        assert_eq!(bank.submit(BUYER, 1, ReceivableAction::Pass(assignment)).name(), "created");
    }
    assert_eq!(bank.book.receivable(1).unwrap().holdings[0].recourse_to, [FIRMS[1], FIRMS[0]]);
    bank.close_through(day("2026-04-30"));
    assert_eq!(bank.holdings(1), BTreeMap::from([(FIRMS[1], 9_000)]));
    assert_eq!((bank.balance(FIRMS[2]), bank.balance(FIRMS[1])), (109_000, 91_000));
    bank.close_through(day("2026-05-02"));
    assert_eq!(bank.holdings(1), BTreeMap::from([(FIRMS[0], 9_000)]), "the supplier has no further recourse");
    let view = bank.book.receivable(1).unwrap();
    assert_eq!((view.days_past_due, view.class.name()), (3, "special_mention"));
    assert_eq!(bank.balance(FIRMS[0]), 91_000);
}

#[test]
fn status_numbers_round_trip() {
    for status in Status::ALL {
        let status = AgreementStatus::Receivable(*status);
        assert_eq!(AgreementStatus::from_number(status.number()), Some(status));
    }
    for status in CreateTransferStatus::ALL {
        let status = AgreementStatus::Payment(*status);
        assert_eq!(AgreementStatus::from_number(status.number()), Some(status));
    }
}

#[test]
fn late_payment_incurs_agreed_penalty_interest() {
    let mut bank = Bank::new();
    // 18 % a year: 5 fen a day on 100.00.
    bank.late_payment_terms = LatePaymentTerms { penalty_rate: 180_000, product_id: ProductNumber::ZERO };
    bank.confirm(1, 10_000, day("2026-04-30"));
    let part = bank.assignment(FIRMS[0], FIRMS[1], 3_333);
    assert_eq!(bank.submit(BUYER, 1, ReceivableAction::Pass(part)).name(), "created");
    bank.pay_in(BUYER, 1_000);
    bank.close_through(day("2026-04-30"));
    assert_eq!(
        bank.book.receivable(1).unwrap().outstanding,
        Amount::new(9_000),
        "no penalty interest accrues on the due date"
    );
    bank.close_through(day("2026-05-09"));
    let before = FIRMS.map(|firm| bank.balance(firm));
    // Ten days late, a payment of 5,000 covers 4,975 of the claim and 25 of interest. Both are split exactly
    // to the fen.
    bank.pay_in(BUYER, 5_000);
    bank.close_through(day("2026-05-10"));
    assert_eq!((bank.book.receivable(1).unwrap().outstanding.get(), bank.balance(BUYER)), (4_025, 0));
    assert_eq!(
        FIRMS.map(|firm| bank.balance(firm)).iter().sum::<u128>() - before.iter().sum::<u128>(),
        5_000
    );
    bank.pay_in(BUYER, 10_000);
    bank.close_through(day("2026-05-20"));
    assert_eq!((bank.book.receivable(1).unwrap().outstanding.get(), bank.balance(BUYER)), (0, 5_953));
    let different_terms = LatePaymentTerms { penalty_rate: 170_000, product_id: ProductNumber::ZERO };
    let (amount, due_on) = (Amount::new(10_000), day("2026-04-30"));
    let action = ReceivableAction::Confirm {
        supplier: FIRMS[0],
        amount,
        due_on,
        is_elsewhere: false,
        late: different_terms,
    };
    assert_eq!(bank.submit(BUYER, 1, action.clone()).name(), "exists_with_different_late_terms");
    let unknown = LatePaymentTerms { penalty_rate: 0, product_id: ProductNumber(9) };
    let action = ReceivableAction::Confirm {
        supplier: FIRMS[0],
        amount,
        due_on: day("2026-06-30"),
        is_elsewhere: false,
        late: unknown,
    };
    assert_eq!(bank.submit(BUYER, 2, action).name(), "product_not_found");
}
