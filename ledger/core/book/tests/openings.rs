//! Tests limits, opening balances, receipts, and the resolution of an entire chain.

use fen_book::{
    Account, AccountFlags, AccountId, AccountOpening, Amount, Behaviour, Book, ChainEnd, ChainOutcome, Code,
    Command, CreateAccountStatus, CreateTransferStatus, LedgerCode, LimitChange, OpeningStatus, Prefetch,
    Reply, SetLimitStatus, Timestamp, Transfer, TransferFlags, TransferId,
};

fn account(id: u128, flags: AccountFlags) -> Account {
    Account {
        id: AccountId::new(id),
        ledger: LedgerCode::new(156),
        code: Code::new(1),
        flags,
        ..Account::default()
    }
}

fn transfer(id: u128, amount: u128, flags: TransferFlags) -> Transfer {
    Transfer {
        id: TransferId::new(id),
        debit_account_id: AccountId::new(2),
        credit_account_id: AccountId::new(1),
        amount: Amount::new(amount),
        ledger: LedgerCode::new(156),
        code: Code::new(9),
        flags,
        ..Transfer::default()
    }
}

fn apply(book: &mut Book, command: &Command<'_>) -> Reply {
    let timestamp = Timestamp::new(book.clock().get() + command.timestamp_count() as u64);
    book.apply(command, timestamp, &Prefetch::empty())
}

fn open(book: &mut Book, openings: &[AccountOpening]) -> Vec<OpeningStatus> {
    let Reply::Openings(outcomes) = apply(book, &Command::OpenAccounts(openings)) else { panic!("openings") };
    outcomes.iter().map(|outcome| outcome.status).collect()
}

/// Returns the opening of Anna's account, with a balance of 50 and an overdraft limit of 30.
fn anna_opening() -> AccountOpening {
    AccountOpening {
        account: account(2, AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS),
        limit: Amount::new(30),
        opening_credit: Amount::new(50),
        contra_account_id: AccountId::new(1),
        transfer_id: TransferId::new(100),
        ..AccountOpening::default()
    }
}

/// Returns a book with the bank's cash account and Anna's account.
fn book_with_anna() -> Book {
    book_with_anna_at_version(Behaviour::V1)
}

fn book_with_anna_at_version(version: Behaviour) -> Book {
    let mut book = Book::new();
    book.set_behaviour_version(version);
    apply(&mut book, &Command::CreateAccounts(&[account(1, AccountFlags::NONE)]));
    let opening = anna_opening();
    let created = OpeningStatus { account: CreateAccountStatus::Created, transfer: None };
    assert_eq!(open(&mut book, &[opening]), [created]);
    let exists = OpeningStatus { account: CreateAccountStatus::Exists, transfer: None };
    assert_eq!(open(&mut book, &[opening]), [exists]);
    book
}

#[test]
fn retried_opening_must_match_the_original() {
    use CreateAccountStatus::{Exists, ExistsWithDifferentLimit, ExistsWithDifferentOpeningBalance};
    let base = anna_opening();
    let (zero, amount) = (Amount::ZERO, Amount::new);
    let cases = [
        (base, Exists),
        (AccountOpening { limit: amount(31), ..base }, ExistsWithDifferentLimit),
        (AccountOpening { opening_credit: amount(51), ..base }, ExistsWithDifferentOpeningBalance),
        (
            AccountOpening { opening_credit: zero, opening_debit: amount(50), ..base },
            ExistsWithDifferentOpeningBalance,
        ),
        (AccountOpening { opening_debit: amount(50), ..base }, ExistsWithDifferentOpeningBalance),
        (AccountOpening { transfer_id: TransferId::new(101), ..base }, ExistsWithDifferentOpeningBalance),
        (AccountOpening { contra_account_id: AccountId::new(9), ..base }, ExistsWithDifferentOpeningBalance),
        // Omitted fields are not compared.
        (AccountOpening { limit: zero, opening_credit: zero, ..base }, Exists),
    ];
    let mut book = book_with_anna_at_version(Behaviour::V5);
    let mut version_4_book = book_with_anna_at_version(Behaviour::V4);
    for (opening, expected) in cases {
        assert_eq!(open(&mut book, &[opening])[0].account, expected, "{opening:?}");
        assert_eq!(open(&mut version_4_book, &[opening])[0].account, Exists);
    }
    // A retried opening still matches, regardless of later changes to the account.
    let change = LimitChange { account_id: AccountId::new(2), limit: amount(40) };
    apply(&mut book, &Command::SetLimits(&[change]));
    assert_eq!(pay(&mut book, &[transfer(1, 80, TransferFlags::NONE)]), [CreateTransferStatus::Created]);
    assert_eq!(open(&mut book, &[base])[0].account, Exists);
    assert_eq!(
        book.account(AccountId::new(2)).map(|anna_account| anna_account.credits_posted),
        Some(amount(50))
    );
}

fn pay(book: &mut Book, events: &[Transfer]) -> Vec<CreateTransferStatus> {
    let Reply::Receipts(receipts) = apply(book, &Command::CreateTransfersWithBalances(events)) else {
        panic!("receipts")
    };
    for receipt in &receipts {
        let posted = receipt.outcome.status == CreateTransferStatus::Created;
        assert_eq!(receipt.debit.is_some(), posted, "only posted transfers return balances");
    }
    receipts.iter().map(|receipt| receipt.outcome.status).collect()
}

#[test]
fn overdraft_is_capped_at_its_limit() {
    let mut book = book_with_anna();
    let none = TransferFlags::NONE;
    let statuses = pay(&mut book, &[transfer(1, 80, none), transfer(2, 1, none)]);
    assert_eq!(statuses, [CreateTransferStatus::Created, CreateTransferStatus::ExceedsCredits]);

    let change =
        |id: u128, limit: u128| LimitChange { account_id: AccountId::new(id), limit: Amount::new(limit) };
    let changes =
        [change(0, 1), change(u128::MAX, 1), change(9, 1), change(1, 1), change(2, 29), change(2, 31)];
    let Reply::Limits(outcomes) = apply(&mut book, &Command::SetLimits(&changes)) else { panic!("limits") };
    let statuses: Vec<SetLimitStatus> = outcomes.iter().map(|outcome| outcome.status).collect();
    assert_eq!(statuses, SetLimitStatus::ALL, "every status, in checking order");
    assert_eq!(pay(&mut book, &[transfer(3, 1, none)]), [CreateTransferStatus::Created]);
    assert_eq!(
        book.account_with_reservations(AccountId::new(2)).map(|position| position.limit),
        Some(Amount::new(31))
    );
}

#[test]
fn account_opening_with_balance_is_atomic() {
    let mut book = book_with_anna();
    let accounts_before = book.accounts().len();
    let base = AccountOpening {
        account: account(3, AccountFlags::NONE),
        contra_account_id: AccountId::new(77),
        transfer_id: TransferId::new(200),
        ..AccountOpening::default()
    };
    let amount = Amount::new(5);
    let invalid = [
        AccountOpening { limit: amount, ..base },
        AccountOpening { opening_debit: amount, opening_credit: amount, ..base },
        AccountOpening { opening_debit: amount, ..base },
        AccountOpening { opening_debit: amount, contra_account_id: AccountId::new(1), ..base },
    ];
    let account_status = |account| OpeningStatus { account, transfer: None };
    let rejected_because = |transfer| OpeningStatus {
        account: CreateAccountStatus::OpeningBalanceRefused,
        transfer: Some(transfer),
    };
    let expected = [
        account_status(CreateAccountStatus::LimitNeedsALimitingFlag),
        account_status(CreateAccountStatus::OpeningBalanceHasTwoSides),
        rejected_because(CreateTransferStatus::CreditAccountNotFound),
        rejected_because(CreateTransferStatus::IdAlreadyFailed),
    ];
    assert_eq!(open(&mut book, &invalid), expected);
    assert_eq!(book.accounts().len(), accounts_before);
}

#[test]
fn pending_chain_resolves_atomically() {
    let mut book = book_with_anna();
    let linked = TransferFlags::PENDING.with(TransferFlags::LINKED);
    let reserved =
        [transfer(11, 10, linked), transfer(12, 20, linked), transfer(13, 30, TransferFlags::PENDING)];
    assert_eq!(pay(&mut book, &reserved), [CreateTransferStatus::Created; 3]);
    let end = |id: u128, pending_id: u128| ChainEnd {
        id: TransferId::new(id),
        pending_id: TransferId::new(pending_id),
        flags: TransferFlags::POST_PENDING_TRANSFER,
        ..ChainEnd::default()
    };
    let mut end_chains = |events: &[ChainEnd]| -> Vec<(CreateTransferStatus, u32)> {
        let Reply::ChainEnds(outcomes) = apply(&mut book, &Command::EndChains(events)) else {
            panic!("expected a ChainEnds reply")
        };
        outcomes.iter().map(|ChainOutcome { outcome, members }| (outcome.status, *members)).collect()
    };
    let without_flags = ChainEnd { flags: TransferFlags::NONE, ..end(20, 12) };
    let outcomes_seen =
        end_chains(&[without_flags, end(20, 99), end(21, 12), end(21, 13), end(21, 100), end(30, 12)]);
    let expected = [
        (CreateTransferStatus::FlagsAreMutuallyExclusive, 0),
        (CreateTransferStatus::PendingTransferNotFound, 0),
        (CreateTransferStatus::Created, 3),
        (CreateTransferStatus::Exists, 0),
        (CreateTransferStatus::ExistsWithDifferentPendingId, 0),
        (CreateTransferStatus::PendingTransferAlreadyPosted, 0),
    ];
    assert_eq!(outcomes_seen, expected);
    assert!(book.pendings().is_empty());
    assert_eq!(
        book.account(AccountId::new(2)).map(|anna_account| anna_account.debits_posted),
        Some(Amount::new(60))
    );
}
