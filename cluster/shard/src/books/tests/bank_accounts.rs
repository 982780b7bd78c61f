//! Tests that no state of the bank's own accounts stops a split, and that their restrictions count once.

use super::*;
use fen_book::LimitChange;
use fen_book::agreement::command::AgreementCommand;

const HOLD: &str = r#""op":"hold","reference":1,"amount":"100""#;
const FULL_HOLD: &str = r#""op":"hold","reference":1"#;
const RELEASE: &str = r#""op":"release","reference":1"#;

fn test_bank(behaviour: Behaviour) -> TestBank {
    let mut bank = TestBank::new();
    bank.apply(0, kind::ACTIVATE_BEHAVIOUR, &behaviour.get().to_le_bytes());
    bank
}

/// Returns a customer who stays and one who moves.
fn customers() -> [AccountId; 2] {
    [false, true].map(|moves| {
        let mut ids = (0..CUSTOMER_COUNT).map(customer_account_id);
        ids.find(|id| moving_slots().contains_account(*id) == moves).unwrap()
    })
}

fn open_bank_account(bank: &mut TestBank, number: u128, flags: AccountFlags) -> AccountId {
    let id = AccountId::new(u128::from(u64::MAX) << 64 | number);
    let account = Account { id, ledger: CNY_LEDGER, code: Code::new(1), flags, ..Account::default() };
    bank.apply(0, book_kind::CREATE_ACCOUNTS, account.as_bytes());
    id
}

fn agreement_command(account: AccountId, fields: &str) -> Vec<u8> {
    let json = format!(r#"{{{fields},"account_id":"{account}"}}"#);
    let ExecCommand::Agreements(_, orders) = parse_command(&fen_json::parse(&json).unwrap()).unwrap() else {
        panic!("not an agreement command: {json}")
    };
    AgreementCommand::Orders(orders).encode()
}

fn apply_on_all_shards(bank: &mut TestBank, account: AccountId, fields: &str) {
    let body = agreement_command(account, fields);
    for shard in 0..bank.shards.len() {
        bank.apply(shard, book_kind::AGREEMENTS, &body);
    }
}

/// Returns an unsplit and a split bank whose no-overdraft account has a balance of 500 and a restriction.
fn restricted_banks(behaviour: Behaviour, fields: &str) -> (TestBank, TestBank) {
    let [unsplit, mut split] = [test_bank(behaviour), test_bank(behaviour)].map(|mut bank| {
        apply_on_all_shards(&mut bank, NO_OVERDRAFT_BANK_ACCOUNT, fields);
        bank
    });
    split.split_shard(|_| ());
    (unsplit, split)
}

fn payout(id: u128, payee: AccountId, amount: u128) -> Transfer {
    sample_transfer(id, NO_OVERDRAFT_BANK_ACCOUNT, payee, amount)
}

#[test]
fn restricted_bank_account_does_not_stop_a_split() {
    let [stays, moves] = customers();
    for behaviour in [Behaviour::V4, Behaviour::V5, Behaviour::NEWEST] {
        for fields in [HOLD, FULL_HOLD, r#""op":"set_rule","payment_max":"10""#] {
            let (mut unsplit, mut split) = restricted_banks(behaviour, fields);
            assert_eq!(split.submit_transfer(payout(500, moves, 1)), Status::ExceedsCredits, "{fields}");
            for (id, amount) in [(501, 401), (502, 10)] {
                assert_same_result(&mut unsplit, &mut split, payout(id, stays, amount));
            }
            assert_eq!(
                split.sum_balances_across_shards(NO_OVERDRAFT_BANK_ACCOUNT),
                unsplit.sum_balances_across_shards(NO_OVERDRAFT_BANK_ACCOUNT)
            );
        }
    }
}

#[test]
fn bank_account_hold_counts_once_after_a_split() {
    let [stays, moves] = customers();
    for fields in [HOLD, FULL_HOLD, r#""op":"hold","reference":1,"amount":"900""#] {
        let (mut unsplit, mut split) = restricted_banks(Behaviour::NEWEST, fields);
        let credit = sample_transfer(500, moves, NO_OVERDRAFT_BANK_ACCOUNT, 50);
        for event in [credit, payout(501, moves, 50), payout(502, stays, 401), payout(503, stays, 400)] {
            assert_same_result(&mut unsplit, &mut split, event);
        }
        for bank in [&mut unsplit, &mut split] {
            apply_on_all_shards(bank, NO_OVERDRAFT_BANK_ACCOUNT, RELEASE);
        }
        for event in [payout(504, stays, 100), payout(505, moves, 50)] {
            assert_eq!(split.submit_transfer(event), unsplit.submit_transfer(event), "{fields}");
        }
    }
}

#[test]
fn split_does_not_double_a_rule_allowance() {
    let [stays, moves] = customers();
    let (mut unsplit, mut split) = restricted_banks(Behaviour::NEWEST, r#""op":"set_rule","day_max":"30""#);
    assert_same_result(&mut unsplit, &mut split, sample_transfer(500, moves, NO_OVERDRAFT_BANK_ACCOUNT, 50));
    assert_same_result(&mut unsplit, &mut split, payout(501, stays, 30));
    assert_eq!(unsplit.submit_transfer(payout(502, moves, 30)), Status::ExceedsDayMax);
    assert_eq!(split.submit_transfer(payout(502, moves, 30)), Status::ExceedsPaymentsMax);
    apply_on_all_shards(&mut split, NO_OVERDRAFT_BANK_ACCOUNT, r#""op":"end_rule""#);
    assert_eq!(split.submit_transfer(payout(503, moves, 30)), Status::Created);
}

#[test]
fn split_does_not_double_the_free_funds_of_an_unlimited_account_with_a_hold() {
    let [stays, moves] = customers();
    let (mut unsplit, mut split) = (test_bank(Behaviour::NEWEST), test_bank(Behaviour::NEWEST));
    let [account, _] = [&mut unsplit, &mut split].map(|bank| {
        let account = open_bank_account(bank, 10, AccountFlags::NONE);
        assert_eq!(bank.submit_transfer(sample_transfer(500, BANK_ACCOUNT, account, 500)), Status::Created);
        apply_on_all_shards(bank, account, HOLD);
        account
    });
    split.split_shard(|_| ());
    assert_same_result(&mut unsplit, &mut split, sample_transfer(501, account, stays, 400));
    assert_same_result(&mut unsplit, &mut split, sample_transfer(502, account, moves, 400));
}

#[test]
fn balances_that_overflow_a_clearing_account_do_not_stop_a_split() {
    let [stays, moves] = customers();
    for behaviour in [Behaviour::V5, Behaviour::NEWEST] {
        let mut bank = test_bank(behaviour);
        let accounts = [10, 20, 30].map(|number| {
            let source = open_bank_account(&mut bank, number, AccountFlags::NONE);
            let account =
                open_bank_account(&mut bank, number + 1, AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
            let funding = sample_transfer(500 + number, source, account, 1 << 127);
            assert_eq!(bank.submit_transfer(funding), Status::Created);
            account
        });
        bank.split_shard(|_| ());
        for (id, account) in (600..).zip(accounts) {
            assert_eq!(bank.sum_balances_across_shards(account), [0, 0, 0, 1 << 127]);
            assert_eq!(bank.submit_transfer(sample_transfer(id, account, moves, 1)), Status::ExceedsCredits);
        }
        assert_eq!(bank.submit_transfer(sample_transfer(700, stays, moves, 1)), Status::Created);
    }
}

#[test]
fn remainder_is_paid_once_after_a_split_under_version_5() {
    let [stays, _] = customers();
    for (payee, upgrade_after) in [(stays, "2026-05-01"), (stays, "2026-05-04"), (BANK_ACCOUNT, "2026-05-01")]
    {
        let [unsplit, split] = [false, true].map(|is_sharded| {
            let mut bank = test_bank(Behaviour::V5);
            let fund = open_bank_account(&mut bank, 10, AccountFlags::NONE);
            assert_eq!(bank.submit_transfer(sample_transfer(500, BANK_ACCOUNT, fund, 70)), Status::Created);
            bank.apply_loan_command(None, r#"{"op":"day_end","through":"2026-04-30"}"#);
            let rule = format!(r#""op":"set_rule","until":"2026-05-02","rest_to":"{payee}""#);
            apply_on_all_shards(&mut bank, fund, &rule);
            if is_sharded {
                bank.split_shard(|_| ());
            }
            bank.apply_loan_command(None, &format!(r#"{{"op":"day_end","through":"{upgrade_after}"}}"#));
            for shard in 0..bank.shards.len() {
                bank.apply(shard, kind::ACTIVATE_BEHAVIOUR, &Behaviour::NEWEST.get().to_le_bytes());
            }
            bank.apply_loan_command(None, r#"{"op":"day_end","through":"2026-05-06"}"#);
            for books in &bank.shards {
                assert_eq!(books.shard().book().spending_rule_remainder_payments(10), Vec::<Transfer>::new());
            }
            [fund, payee].map(|account| bank.sum_balances_across_shards(account))
        });
        assert_eq!(unsplit[0], [0, 70, 0, 70]);
        assert_eq!(split, unsplit, "{payee} {upgrade_after}");
    }
}

#[test]
fn bank_account_restriction_is_not_lifted_during_a_split() {
    let [_, moves] = customers();
    let rule = r#""op":"set_rule","payment_max":"10""#;
    for (restriction, lift) in [(FULL_HOLD, RELEASE), (rule, r#""op":"end_rule""#)] {
        let [mut unsplit, mut split] = [test_bank(Behaviour::NEWEST), test_bank(Behaviour::NEWEST)];
        for bank in [&mut unsplit, &mut split] {
            apply_on_all_shards(bank, NO_OVERDRAFT_BANK_ACCOUNT, restriction);
        }
        let command = agreement_command(NO_OVERDRAFT_BANK_ACCOUNT, lift);
        split.split_shard(|bank| {
            let response = bank.try_apply(0, book_kind::AGREEMENTS, &command);
            assert_eq!(response, Err(ServeError::Busy), "{lift}");
        });
        for bank in [&mut unsplit, &mut split] {
            apply_on_all_shards(bank, NO_OVERDRAFT_BANK_ACCOUNT, lift);
            for event in [sample_transfer(500, moves, NO_OVERDRAFT_BANK_ACCOUNT, 50), payout(501, moves, 50)]
            {
                assert_eq!(bank.submit_transfer(event), Status::Created, "{lift}");
            }
        }
    }
}

#[test]
fn bank_account_limit_does_not_change_during_a_split() {
    let [stays, _] = customers();
    for (behaviour, waits) in [(Behaviour::V5, false), (Behaviour::NEWEST, true)] {
        test_bank(behaviour).split_shard(|bank| {
            for (account_id, waits) in [(NO_OVERDRAFT_BANK_ACCOUNT, waits), (stays, false)] {
                let change = LimitChange { account_id, limit: Amount::new(100) };
                let response = bank.try_apply(0, book_kind::SET_LIMITS, change.as_bytes());
                assert_eq!(response == Err(ServeError::Busy), waits, "{behaviour:?} {account_id}");
            }
        });
    }
}

#[test]
fn id_of_a_rejected_post_is_not_burned_during_a_split() {
    let [stays, moves] = customers();
    let post = post_or_void(501, 500, Some(1));
    let burn = post_or_void(501, NO_TRANSFER.get(), None);
    let end = ChainEnd { id: post.id, pending_id: post.pending_id, flags: post.flags, ..ChainEnd::default() };
    let commands = [
        (book_kind::CREATE_TRANSFERS, burn.as_bytes()),
        (book_kind::CREATE_TRANSFERS, post.as_bytes()),
        (book_kind::CREATE_TRANSFERS_WITH_BALANCES, post.as_bytes()),
        (kind::RESERVE_ON_SOURCE, post.as_bytes()),
        (book_kind::END_CHAINS, end.as_bytes()),
    ];
    test_bank(Behaviour::V5).split_shard(|bank| {
        assert!(bank.try_apply(0, book_kind::CREATE_TRANSFERS, post.as_bytes()).is_ok());
    });
    let [mut unsplit, mut split] = [test_bank(Behaviour::NEWEST), test_bank(Behaviour::NEWEST)];
    let reservation = |id, payer| into_pending_transfer(0, sample_transfer(id, payer, BANK_ACCOUNT, 1));
    assert_same_result(&mut unsplit, &mut split, reservation(600, stays));
    split.split_shard(|bank| {
        for (number, body) in commands {
            assert_eq!(bank.try_apply(0, number, body), Err(ServeError::Busy), "command {number}");
        }
        // A staying customer's reservation is posted, and the retry of that post is answered.
        assert_same_result(&mut unsplit, bank, post_or_void(601, 600, Some(1)));
    });
    for bank in [&mut unsplit, &mut split] {
        for shard in 0..bank.shards.len() {
            bank.apply(shard, book_kind::CREATE_TRANSFERS, burn.as_bytes());
        }
        assert_eq!(bank.submit_transfer(reservation(500, moves)), Status::Created);
        assert_eq!(bank.submit_transfer(post), Status::IdAlreadyFailed);
    }
}
