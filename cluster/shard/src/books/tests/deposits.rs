//! Deposits, sweeps and value dates across a shard split.

use super::*;
use fen_api::wire;
use fen_book::agreement::command::AgreementCommand;
use fen_book::deposit::product::{DepositRole, deposit_control_account};
use prost::Message;

const BANK_DEPOSIT: AccountId = AccountId::new((u64::MAX as u128) << 64 | 3);
const BANK_SAVINGS: AccountId = AccountId::new((u64::MAX as u128) << 64 | 4);
const DEPOSIT_PRODUCT_ID: u128 = 300;

/// Returns the accounts of the customers that move to the new shard, or of those that stay.
fn customers(moves: bool) -> Vec<AccountId> {
    let accounts = (0..CUSTOMER_COUNT).map(customer_account_id);
    accounts.filter(|id| moving_slots().contains_account(*id) == moves).collect()
}

fn activate(bank: &mut TestBank, version: Behaviour) {
    for shard in 0..bank.shards.len() {
        bank.apply(shard, kind::ACTIVATE_BEHAVIOUR, &version.get().to_le_bytes());
    }
}

fn close_days(bank: &mut TestBank, through: &str) {
    bank.apply_loan_command(None, &format!(r#"{{"op":"day_end","through":"{through}"}}"#));
}

/// Applies a line of `fen exec` on a shard and returns its status.
fn send(bank: &mut TestBank, shard: usize, line: &str) -> String {
    let parsed = parse_command(&fen_json::parse(line).unwrap()).unwrap();
    let command = if let ExecCommand::PutDepositProducts(products) = &parsed {
        AgreementCommand::PutProduct(Box::new(products[0].clone()))
    } else if let ExecCommand::Agreements(_, operations) = parsed {
        AgreementCommand::Orders(operations)
    } else {
        panic!("not an agreement command: {line}")
    };
    let response = bank.apply(shard, book_kind::AGREEMENTS, &command.encode());
    wire::LoanCommandReply::decode(&response[..]).unwrap().results.remove(0).name
}

/// Applies an operation on an account's shard and returns its status. `fields` starts with a comma.
fn operate(bank: &mut TestBank, operation: &str, account: AccountId, fields: &str) -> String {
    let shard = bank.home_shard_index(account);
    send(bank, shard, &format!(r#"{{"op":"{operation}","account_id":"{account}"{fields}}}"#))
}

fn set_sweep(bank: &mut TestBank, source: AccountId, target: AccountId, limits: &str) -> String {
    operate(bank, "set_sweep", source, &format!(r#","to":"{target}",{limits}"#))
}

/// Creates a bank in which the given accounts earn 10 % from 1 April, and closes the days through 10 April.
fn bank_with_deposits(version: Behaviour, deposits: &[AccountId]) -> TestBank {
    let mut bank = TestBank::new();
    activate(&mut bank, version);
    let account = |id| Account { id, ledger: CNY_LEDGER, code: Code::new(1), ..Account::default() };
    bank.apply(0, book_kind::CREATE_ACCOUNTS, [BANK_DEPOSIT, BANK_SAVINGS].map(account).as_bytes());
    let funding = sample_transfer(1_000, BANK_ACCOUNT, BANK_DEPOSIT, 3_600_000);
    assert_eq!(bank.submit_transfer(funding), Status::Created);
    close_days(&mut bank, "2026-03-31");
    let product = r#"{"op":"put_deposit_product","id":300,"ledger":156,"annual_rate":"10",
        "posting":{"every":"month"},"charges":{"monthly":"500"}}"#;
    assert_eq!(send(&mut bank, 0, product), "created");
    for account in deposits {
        assert_eq!(operate(&mut bank, "open_deposit", *account, r#","product_id":300"#), "created");
    }
    close_days(&mut bank, "2026-04-10");
    bank
}

fn net_balance(bank: &TestBank, account: AccountId) -> i128 {
    let [_, debits, _, credits] =
        bank.sum_balances_across_shards(account).map(|sum| i128::try_from(sum).unwrap());
    credits - debits
}

fn assert_audit_passes(bank: &TestBank) {
    for books in &bank.shards {
        assert_eq!(books.shard().audit().faults, Vec::<String>::new());
    }
}

/// A cluster that was split under version 5 has accrued twice until the upgrade.
#[test]
fn bank_deposit_earns_pays_and_sweeps_once_after_a_split() {
    for version in [Behaviour::V5, Behaviour::NEWEST] {
        let [unsplit, split] = [false, true].map(|is_sharded| {
            let mut bank = bank_with_deposits(version, &[BANK_DEPOSIT, BANK_SAVINGS]);
            assert_eq!(set_sweep(&mut bank, BANK_DEPOSIT, BANK_SAVINGS, r#""ceiling":"3600000""#), "created");
            if is_sharded {
                bank.split_shard(|_| ());
            }
            close_days(&mut bank, "2026-04-20");
            activate(&mut bank, Behaviour::NEWEST);
            close_days(&mut bank, "2026-05-05");
            assert_audit_passes(&bank);
            bank
        });
        assert!(net_balance(&unsplit, BANK_SAVINGS) > 0, "the interest was swept");
        let control_accounts = DepositRole::ALL.map(|role| deposit_control_account(DEPOSIT_PRODUCT_ID, role));
        for account in [BANK_DEPOSIT, BANK_SAVINGS].into_iter().chain(control_accounts) {
            assert_eq!(net_balance(&split, account), net_balance(&unsplit, account), "{version:?} {account}");
        }
    }
}

/// The new shard's part of the account is empty, but the account is not below its floor.
#[test]
fn copy_of_a_bank_account_is_not_topped_up() {
    let (source, target) = (NO_OVERDRAFT_BANK_ACCOUNT, customers(true)[0]);
    let mut bank = bank_with_deposits(Behaviour::NEWEST, &[source, target]);
    assert_eq!(set_sweep(&mut bank, source, target, r#""floor":"500""#), "created");
    bank.split_shard(|_| ());
    close_days(&mut bank, "2026-04-12");
    assert_eq!([source, target].map(|account| net_balance(&bank, account)), [500, 100_000]);
}

#[test]
fn target_of_a_separated_sweep_can_have_its_own_sweep() {
    for version in [Behaviour::V5, Behaviour::NEWEST] {
        for (is_sharded, source_moves) in [(false, false), (true, false), (true, true)] {
            let (source, others) = (customers(source_moves)[0], customers(!source_moves));
            let (target, savings) = (others[0], others[1]);
            let mut bank = bank_with_deposits(version, &[source, target, savings]);
            let ceiling = r#""ceiling":"60000""#;
            assert_eq!(set_sweep(&mut bank, source, target, ceiling), "created");
            assert_eq!(set_sweep(&mut bank, target, savings, ceiling), "sweep_account_not_allowed");
            if is_sharded {
                bank.split_shard(|_| ());
            }
            activate(&mut bank, Behaviour::NEWEST);
            assert_eq!(operate(&mut bank, "end_sweep", source, ""), "created");
            assert_eq!(set_sweep(&mut bank, target, savings, ceiling), "created", "{version:?}");
            close_days(&mut bank, "2026-04-11");
            let balances = [source, target, savings].map(|account| net_balance(&bank, account));
            assert_eq!(balances, [100_000, 60_000, 140_000]);
        }
    }
}

#[test]
fn reservation_open_during_a_split_is_value_dated_by_its_id() {
    for payer_moves in [false, true] {
        let (source, payee) = (customers(payer_moves)[0], customers(!payer_moves)[0]);
        // One book knows the post's id, and the payee's shard knows the reservation's.
        let [unsplit, split] = [(false, 41), (true, 40)].map(|(is_sharded, id)| {
            let mut bank = bank_with_deposits(Behaviour::NEWEST, &[payee]);
            let reservation = into_pending_transfer(0, sample_transfer(40, source, payee, 50_000));
            assert_eq!(bank.submit_transfer(reservation), Status::Created);
            if is_sharded {
                bank.split_shard(|_| ());
            }
            let fields = format!(r#","transfer_id":"{id}","value_on":"2026-04-02""#);
            assert_eq!(operate(&mut bank, "value_transfer", payee, &fields), "transfer_not_found");
            assert_eq!(bank.submit_transfer(post_or_void(41, 40, Some(50_000))), Status::Created);
            for expected in ["created", "exists"] {
                assert_eq!(operate(&mut bank, "value_transfer", payee, &fields), expected);
            }
            close_days(&mut bank, "2026-05-01");
            assert_audit_passes(&bank);
            net_balance(&bank, payee)
        });
        assert_eq!(split, unsplit);
    }
}
