//! Tests restricted funds: which payments a spending rule allows, and the status with which it rejects the
//! others.

use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::agreement::status::AgreementStatus as Status;
use fen_book::customer::{CustomerRecord, CustomerState};
use fen_book::loan::command::LoanCommand;
use fen_book::restriction::rule::SpendingRule;
use fen_book::snapshot::Restore;
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Behaviour, Book, BusinessDate, Code, Command,
    CreateTransferStatus as Paid, LedgerCode, Prefetch, Reply, Timestamp, Transfer, TransferFlags,
    TransferId,
};
use fen_terms::Day;

const BANK: AccountId = AccountId::new(1);
const FUND: AccountId = AccountId::new(7 << 64 | 1);
const SUPPLIER: AccountId = AccountId::new(8 << 64 | 1);
const CASINO: AccountId = AccountId::new(9 << 64 | 1);
const STAFF: AccountId = AccountId::new(10 << 64 | 1);
const WAGES: Code = Code::new(70);

struct Bank {
    book: Book,
    last_transfer_id: u128,
}

fn day(text: &str) -> Day {
    Day::parse(text).unwrap()
}

impl Bank {
    /// Creates a bank whose fund account has 1,000.00 on 2 March 2026.
    fn new() -> Self {
        Self::of(Behaviour::NEWEST)
    }

    fn of(version: Behaviour) -> Self {
        let mut book = Book::new();
        book.set_behaviour_version(version);
        let mut bank = Self { book, last_transfer_id: 0 };
        let account =
            |id, code, flags| Account { id, ledger: LedgerCode::new(156), code, flags, ..Account::default() };
        let no_overdraft = AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS;
        let (bank_code, plain) = (Code::new(1), Code::new(2));
        bank.apply(&Command::CreateAccounts(&[
            account(BANK, bank_code, AccountFlags::NONE),
            account(FUND, plain, no_overdraft),
            account(SUPPLIER, plain, no_overdraft),
            account(CASINO, plain, no_overdraft),
            account(STAFF, WAGES, no_overdraft),
        ]));
        bank.close_through(day("2026-03-01"));
        assert_eq!(bank.pay(BANK, FUND, 100_000), Paid::Created);
        bank
    }

    fn apply(&mut self, command: &Command<'_>) -> Reply {
        let timestamp = self.book.clock().get() + u64::try_from(command.timestamp_count()).unwrap() + 1;
        self.book.apply(command, Timestamp::new(timestamp), &Prefetch::empty())
    }

    fn close_through(&mut self, last: Day) {
        let through = BusinessDate::from(last);
        self.apply(&Command::Loans(&LoanCommand::DayEnd { through, loans_max: 0 }.encode()));
    }

    fn apply_agreement_action(&mut self, action: AgreementAction) -> Status {
        let order =
            AgreementOperation { account_id: FUND, effective_on: BusinessDate::default(), act: action };
        let command = AgreementCommand::Orders(vec![order]);
        assert_eq!(AgreementCommand::decode(&command.encode()).as_ref(), Ok(&command));
        let Reply::Agreements(outcomes) = self.apply(&Command::Agreements(&command.encode())) else {
            panic!("unexpected reply")
        };
        outcomes[0].status
    }

    fn set_spending_rule(&mut self, rule: SpendingRule) -> Status {
        self.apply_agreement_action(AgreementAction::SetRule(Box::new(rule)))
    }

    fn send(&mut self, transfers: &[Transfer]) -> Vec<Paid> {
        let Reply::Transfers(outcomes) = self.apply(&Command::CreateTransfers(transfers)) else {
            panic!("unexpected reply")
        };
        outcomes.iter().map(|outcome| outcome.status).collect()
    }

    fn transfer(&mut self, from: AccountId, to: AccountId, amount: u128, flags: TransferFlags) -> Transfer {
        self.last_transfer_id += 1;
        Transfer {
            id: TransferId::new(self.last_transfer_id),
            debit_account_id: from,
            credit_account_id: to,
            amount: Amount::new(amount),
            ledger: LedgerCode::new(156),
            code: Code::new(1),
            flags,
            ..Transfer::default()
        }
    }

    fn pay(&mut self, from: AccountId, to: AccountId, amount: u128) -> Paid {
        let transfer = self.transfer(from, to, amount, TransferFlags::NONE);
        self.send(&[transfer])[0]
    }

    fn balance(&self, id: AccountId) -> u128 {
        let accounts = self.book.accounts();
        let account = accounts.get(accounts.slot_of(id).unwrap());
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

#[test]
fn special_fund_pays_listed_payees_and_returns_the_remainder() {
    let mut bank = Bank::new();
    let fund = SpendingRule {
        payees: vec![SUPPLIER],
        payee_codes: vec![WAGES],
        until: Some(day("2026-12-31")),
        payment_max: Some(Amount::new(40_000)),
        day_max: Some(Amount::new(50_000)),
        rest_to: Some(BANK),
        ..SpendingRule::default()
    };
    assert_eq!(bank.set_spending_rule(fund.clone()), Status::Created);
    assert_eq!(bank.set_spending_rule(fund), Status::Exists);
    assert_eq!(bank.pay(FUND, CASINO, 1), Paid::PayeeNotAllowed);
    assert_eq!(bank.pay(FUND, SUPPLIER, 40_001), Paid::ExceedsPaymentMax);
    assert_eq!(bank.pay(FUND, SUPPLIER, 40_000), Paid::Created);
    assert_eq!(bank.pay(FUND, STAFF, 10_001), Paid::ExceedsDayMax);
    assert_eq!(bank.pay(FUND, STAFF, 10_000), Paid::Created);
    assert_eq!(bank.pay(CASINO, FUND, 0), Paid::Created, "incoming payments are unrestricted");
    bank.close_through(day("2026-03-02"));
    let mut bank = bank.restored();
    assert_eq!(bank.pay(FUND, STAFF, 20_000), Paid::Created, "the daily limit resets on a new day");
    bank.close_through(day("2026-12-30"));
    assert_eq!(bank.balance(FUND), 30_000);
    bank.close_through(day("2026-12-31"));
    assert_eq!((bank.balance(FUND), bank.balance(STAFF)), (0, 30_000), "the remainder was returned");
    assert_eq!(bank.pay(BANK, FUND, 5), Paid::Created);
    assert_eq!(bank.pay(FUND, STAFF, 5), Paid::OutsideDatesOfRule);
    assert_eq!(bank.apply_agreement_action(AgreementAction::EndRule), Status::Created);
    assert_eq!(bank.pay(FUND, CASINO, 5), Paid::Created);
    assert_eq!(bank.apply_agreement_action(AgreementAction::EndRule), Status::RuleNotFound);
}

#[test]
fn held_funds_of_an_ended_rule_are_returned_only_after_release() {
    for (version, remaining) in [(Behaviour::V3, 0), (Behaviour::V4, 60_000)] {
        let mut bank = Bank::of(version);
        let until = Some(day("2026-12-31"));
        let rule = SpendingRule { until, rest_to: Some(BANK), ..SpendingRule::default() };
        assert_eq!(bank.set_spending_rule(rule), Status::Created);
        let hold = AgreementAction::Hold { reference: 5, amount: Amount::new(60_000), released_by: vec![] };
        assert_eq!(bank.apply_agreement_action(hold), Status::Created);
        bank.close_through(day("2026-12-31"));
        assert_eq!(bank.balance(FUND), remaining);
        let mut bank = bank.restored();
        bank.close_through(day("2027-01-05"));
        assert_eq!(bank.balance(FUND), remaining);
        assert_eq!(bank.apply_agreement_action(release(5, 20_000, None)), Status::Created);
        bank.close_through(day("2027-01-06"));
        assert_eq!(bank.balance(FUND), remaining.min(20_000));
        assert_eq!(bank.apply_agreement_action(release(5, 0, None)), Status::Created);
        bank.close_through(day("2027-01-07"));
        assert_eq!(bank.balance(FUND), 0);
        assert_eq!(bank.pay(BANK, FUND, 5), Paid::Created);
        bank.close_through(day("2027-01-08"));
        assert_eq!(bank.balance(FUND), 5, "later credits are not part of the remainder");
    }
}

#[test]
fn reservations_and_chains_count_as_spending_until_released() {
    let mut bank = Bank::new();
    let card = SpendingRule {
        total_max: Some(Amount::new(1_000)),
        payments_max: Some(3),
        ..SpendingRule::default()
    };
    assert_eq!(bank.set_spending_rule(card), Status::Created);
    let chain = [
        bank.transfer(FUND, STAFF, 600, TransferFlags::LINKED),
        bank.transfer(FUND, STAFF, 401, TransferFlags::NONE),
    ];
    assert_eq!(
        bank.send(&chain),
        [Paid::LinkedEventFailed, Paid::ExceedsTotalMax],
        "earlier transfers of the chain count"
    );
    let reserved = bank.transfer(FUND, STAFF, 1_000, TransferFlags::PENDING);
    assert_eq!(bank.send(&[reserved]), [Paid::Created]);
    assert_eq!(bank.pay(FUND, STAFF, 1), Paid::ExceedsTotalMax);
    let part = Transfer {
        pending_id: reserved.id,
        amount: Amount::new(300),
        ..bank.transfer(AccountId::ZERO, AccountId::ZERO, 0, TransferFlags::POST_PENDING_TRANSFER)
    };
    let part = Transfer { ledger: LedgerCode::default(), code: Code::default(), ..part };
    assert_eq!(bank.send(&[part]), [Paid::Created]);
    assert_eq!(bank.pay(FUND, STAFF, 701), Paid::ExceedsTotalMax, "700 was released");
    assert_eq!([bank.pay(FUND, STAFF, 1), bank.pay(FUND, STAFF, 1)], [Paid::Created; 2]);
    assert_eq!(bank.pay(FUND, STAFF, 1), Paid::ExceedsPaymentsMax);
}

#[test]
fn hold_blocks_debits_but_not_credits() {
    let mut bank = Bank::new();
    let hold =
        |amount| AgreementAction::Hold { reference: 5, amount: Amount::new(amount), released_by: Vec::new() };
    assert_eq!(bank.apply_agreement_action(hold(99_000)), Status::Created);
    assert_eq!(bank.apply_agreement_action(hold(99_000)), Status::Exists);
    assert_eq!(bank.apply_agreement_action(hold(1)), Status::ExistsWithDifferentAmount);
    assert_eq!(bank.pay(FUND, STAFF, 1_001), Paid::ExceedsHolds);
    assert_eq!(bank.pay(FUND, STAFF, 1_000), Paid::Created);
    assert_eq!(
        bank.apply_agreement_action(AgreementAction::Hold {
            reference: 6,
            amount: Amount::MAX,
            released_by: Vec::new()
        }),
        Status::Created
    );
    assert_eq!(bank.pay(BANK, FUND, 500), Paid::Created);
    assert_eq!(bank.pay(FUND, STAFF, 1), Paid::ExceedsHolds, "the entire account is on hold");
    for reference in [5, 6] {
        assert_eq!(bank.apply_agreement_action(release(reference, 0, None)), Status::Created);
    }
    assert_eq!(bank.apply_agreement_action(release(5, 0, None)), Status::HoldNotFound);
    assert_eq!(bank.pay(FUND, STAFF, 99_500), Paid::Created);
    let slot = bank.book.accounts().slot_of(FUND).unwrap();
    assert_eq!(bank.book.account_restrictions().get(slot), None, "no restrictions remain on the account");
}

#[test]
fn resent_hold_does_not_freeze_released_funds() {
    for (behaviour, resent, paid) in [
        (Behaviour::V6, Status::Created, Paid::ExceedsHolds),
        (Behaviour::V7, Status::HoldAlreadyReleased, Paid::Created),
    ] {
        let mut bank = Bank::of(behaviour);
        let hold =
            |reference| AgreementAction::Hold { reference, amount: Amount::MAX, released_by: Vec::new() };
        assert_eq!(bank.apply_agreement_action(hold(5)), Status::Created);
        assert_eq!(bank.apply_agreement_action(release(5, 0, None)), Status::Created);
        let mut bank = bank.restored();
        bank.book.set_behaviour_version(behaviour);
        assert_eq!(bank.apply_agreement_action(hold(5)), resent);
        assert_eq!(bank.pay(FUND, STAFF, 1), paid);
        assert_eq!(bank.apply_agreement_action(hold(6)), Status::Created);
    }
}

fn release(reference: u128, remaining: u128, by: Option<AccountId>) -> AgreementAction {
    AgreementAction::Release { reference, left: Amount::new(remaining), by }
}

#[test]
fn joint_hold_needs_matching_approvals() {
    let mut bank = Bank::new();
    let (tenant, landlord) = (Some(STAFF), Some(SUPPLIER));
    let released_by = vec![STAFF, SUPPLIER];
    let hold = AgreementAction::Hold { reference: 5, amount: Amount::new(90_000), released_by };
    assert_eq!(bank.apply_agreement_action(hold), Status::Created);
    assert_eq!(bank.apply_agreement_action(release(5, 0, None)), Status::ReleaseNeedsAName);
    assert_eq!(bank.apply_agreement_action(release(5, 0, Some(CASINO))), Status::NotForThisPartyToRelease);
    assert_eq!(bank.apply_agreement_action(release(5, 90_001, tenant)), Status::ExceedsHold);
    assert_eq!(bank.apply_agreement_action(release(5, 50_000, tenant)), Status::Created);
    assert_eq!(bank.apply_agreement_action(release(5, 50_000, tenant)), Status::Exists);
    let mut bank = bank.restored();
    assert_eq!(bank.apply_agreement_action(release(5, 40_000, landlord)), Status::Created);
    assert_eq!(bank.pay(FUND, STAFF, 10_001), Paid::ExceedsHolds, "the parties approved different amounts");
    assert_eq!(bank.apply_agreement_action(release(5, 50_000, landlord)), Status::Created);
    assert_eq!(
        bank.apply_agreement_action(release(5, 50_000, landlord)),
        Status::Exists,
        "a retry releases nothing more"
    );
    assert_eq!(bank.pay(FUND, STAFF, 50_001), Paid::ExceedsHolds);
    assert_eq!(bank.pay(FUND, STAFF, 50_000), Paid::Created);
    assert_eq!(
        [
            bank.apply_agreement_action(release(5, 0, tenant)),
            bank.apply_agreement_action(release(5, 0, landlord))
        ],
        [Status::Created; 2]
    );
    assert_eq!(bank.pay(FUND, STAFF, 50_000), Paid::Created);
}

#[test]
fn unsatisfiable_rule_is_rejected() {
    let mut bank = Bank::new();
    let unrestricted = SpendingRule::default;
    let invalid_rules = [
        SpendingRule { from: Some(day("2026-05-01")), until: Some(day("2026-04-30")), ..unrestricted() },
        SpendingRule { until: Some(day("2026-03-01")), ..unrestricted() },
        SpendingRule { day_max: Some(Amount::ZERO), ..unrestricted() },
        SpendingRule { payments_max: Some(0), ..unrestricted() },
        SpendingRule { rest_to: Some(BANK), ..unrestricted() },
    ];
    for rule in invalid_rules {
        assert_eq!(bank.set_spending_rule(rule.clone()), Status::RuleContradictsItself, "{rule:?}");
    }
    let until = Some(day("2026-04-30"));
    for rest_to in [FUND, AccountId::new(404)] {
        assert_eq!(
            bank.set_spending_rule(SpendingRule { until, rest_to: Some(rest_to), ..unrestricted() }),
            Status::RestAccountNotFound
        );
    }
}

fn customer_record() -> CustomerRecord {
    CustomerRecord {
        state: CustomerState::Active,
        level: 2,
        ledger: LedgerCode::new(156),
        day_max: Some(Amount::new(10_000)),
        year_max: Some(Amount::new(25_600)),
        balance_max: Some(Amount::new(150_000)),
        owed_max: Some(Amount::new(5_000)),
        shares_facts: true,
        reference: 77,
    }
}

#[test]
fn customer_limits_apply_to_all_accounts() {
    let mut bank = Bank::new();
    let set =
        |bank: &mut Bank, record| bank.apply_agreement_action(AgreementAction::SetCustomer(Box::new(record)));
    assert_eq!(set(&mut bank, customer_record()), Status::Created);
    assert_eq!(set(&mut bank, customer_record()), Status::Exists);
    // An account opened later belongs to the same customer, and this one can be overdrawn.
    let second = AccountId::new(7 << 64 | 2);
    let (ledger, code) = (LedgerCode::new(156), Code::new(2));
    bank.apply(&Command::CreateAccounts(&[Account { id: second, ledger, code, ..Account::default() }]));
    assert_eq!(
        bank.pay(FUND, second, 6_500),
        Paid::Created,
        "transfers between own accounts are unrestricted"
    );
    assert_eq!(bank.pay(second, SUPPLIER, 6_000), Paid::Created);
    assert_eq!(bank.pay(FUND, SUPPLIER, 4_001), Paid::ExceedsCustomerDayMax);
    let chain = [
        bank.transfer(FUND, SUPPLIER, 2_500, TransferFlags::LINKED),
        bank.transfer(second, SUPPLIER, 2_500, TransferFlags::NONE),
    ];
    assert_eq!(bank.send(&chain), [Paid::LinkedEventFailed, Paid::ExceedsCustomerDayMax]);
    let mut bank = bank.restored();
    assert_eq!(bank.pay(FUND, SUPPLIER, 4_000), Paid::Created);
    bank.close_through(day("2026-03-02"));
    assert_eq!(bank.pay(FUND, SUPPLIER, 10_000), Paid::Created, "the daily limit resets on a new day");
    bank.close_through(day("2026-03-03"));
    assert_eq!(
        bank.pay(second, SUPPLIER, 5_501),
        Paid::ExceedsCustomerOwedMax,
        "the account's balance is 500"
    );
    assert_eq!(bank.pay(FUND, SUPPLIER, 5_601), Paid::ExceedsCustomerYearMax);
    // The two accounts total 80,000. Incoming payments may raise that to 150,000.
    assert_eq!(bank.pay(BANK, FUND, 70_001), Paid::ExceedsCustomerBalanceMax);
    assert_eq!(bank.pay(BANK, FUND, 70_000), Paid::Created);

    assert_eq!(
        set(&mut bank, CustomerRecord { state: CustomerState::Deceased, ..customer_record() }),
        Status::Created
    );
    assert_eq!(bank.pay(FUND, SUPPLIER, 1), Paid::CustomerMayNotPay);
    assert_eq!(bank.pay(FUND, second, 1), Paid::CustomerMayNotPay);
    let closed = CustomerRecord { state: CustomerState::Closed, balance_max: None, ..customer_record() };
    assert_eq!(set(&mut bank, closed.clone()), Status::CustomerHasABalance);
    assert_eq!(
        set(&mut bank, CustomerRecord { day_max: None, year_max: None, ..customer_record() }),
        Status::Created
    );
    for account in [FUND, second] {
        let balance = bank.balance(account);
        assert_eq!(bank.pay(account, SUPPLIER, balance), Paid::Created);
    }
    assert_eq!(set(&mut bank, closed.clone()), Status::Created);
    assert_eq!(bank.pay(BANK, FUND, 1), Paid::CustomerIsClosed);
    let (_, customer) = bank.book.restrictions_and_customer(second).unwrap();
    assert_eq!(customer.unwrap().spent_on(day("2026-03-04")).1, 20_000 + 150_000);
}

#[test]
fn ended_period_can_be_closed_and_reopened() {
    let mut bank = Bank::new();
    let close = |bank: &mut Bank, through| {
        bank.apply_agreement_action(AgreementAction::ClosePeriod {
            through: day(through),
            valuation: fen_book::voucher::PositionValuation::Unchecked,
        })
    };
    let reopen = |bank: &mut Bank, from| {
        bank.apply_agreement_action(AgreementAction::ReopenPeriod { from: day(from) })
    };
    assert_eq!(close(&mut bank, "2026-03-31"), Status::PeriodIsNotOver);
    assert_eq!(reopen(&mut bank, "2026-02-01"), Status::PeriodIsNotClosed);
    assert_eq!(close(&mut bank, "2026-02-28"), Status::Created);
    assert_eq!(close(&mut bank, "2026-01-31"), Status::Exists);
    let mut bank = bank.restored();
    assert_eq!(bank.book.account_restrictions().closed_period_end(), Some(day("2026-02-28")));
    assert_eq!(reopen(&mut bank, "2026-02-01"), Status::Created);
    assert_eq!(close(&mut bank, "2026-01-31"), Status::Exists, "January was closed before");
}
