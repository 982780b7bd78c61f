//! Conditional product commands that arrive late, on a shard and on its copy.

use super::*;
use crate::books::products::{ConditionalProduct, loan_or_agreement_kind};
use fen_book::agreement::command::AgreementCommand;

const DEPOSIT_PRODUCT_JSON: &str =
    r#"{"op":"put_deposit_product","id":300,"ledger":156,"annual_rate":"10","posting":{"every":"month"}}"#;

fn encode_product(json: &str) -> Vec<u8> {
    let parsed = parse_command(&fen_json::parse(json).unwrap()).unwrap();
    if let ExecCommand::PutProducts(products) = &parsed {
        LoanCommand::PutProduct(Box::new(products[0].clone())).encode()
    } else if let ExecCommand::PutDepositProducts(products) = &parsed {
        AgreementCommand::PutProduct(Box::new(products[0].clone())).encode()
    } else {
        panic!("not a product: {json}")
    }
}

/// Returns an old and a new definition of a loan product and of a deposit product.
fn definitions() -> [[Vec<u8>; 2]; 2] {
    [(PRODUCT_JSON, r#""0.05""#, r#""0.04""#), (DEPOSIT_PRODUCT_JSON, r#""10""#, r#""9""#)]
        .map(|(json, old, new)| [encode_product(json), encode_product(&json.replace(old, new))])
}

fn new_bank() -> TestBank {
    let mut bank = TestBank::new();
    bank.apply(0, kind::ACTIVATE_BEHAVIOUR, &Behaviour::NEWEST.get().to_le_bytes());
    bank
}

fn put_if_version(
    bank: &mut TestBank,
    shard: usize,
    expected_version: u32,
    command: &[u8],
) -> CommandOutcome {
    let packed = ConditionalProduct { expected_version, command }.encode();
    bank.try_apply(shard, packed.kind, &packed.body)
}

#[test]
fn delayed_product_does_not_replace_a_newer_version() {
    for [old, new] in definitions() {
        let (mut in_order, mut delayed) = (new_bank(), new_bank());
        // A return to an earlier definition is a new version.
        for (version, command) in [(0, &old), (1, &new), (2, &old), (3, &new)] {
            assert_eq!(delayed.shards[0].product_version_number(command), version);
            let expected = in_order.apply(0, loan_or_agreement_kind(command), command);
            assert_eq!(put_if_version(&mut delayed, 0, version, command), Ok(expected));
            for outdated in 0..=version {
                assert_eq!(put_if_version(&mut delayed, 0, outdated, &old), Err(ServeError::Busy));
            }
            assert_eq!(delayed.shards[0].state_digest(), in_order.shards[0].state_digest());
        }
    }
}

#[test]
fn product_version_numbers_survive_a_split() {
    for [old, new] in definitions() {
        let mut bank = new_bank();
        put_if_version(&mut bank, 0, 0, &old).unwrap();
        put_if_version(&mut bank, 0, 1, &new).unwrap();
        bank.split_shard(|bank| {
            assert_eq!(put_if_version(bank, 0, 2, &old), Err(ServeError::Busy), "the copy would miss it");
        });
        for shard in 0..2 {
            assert_eq!(put_if_version(&mut bank, shard, 0, &old), Err(ServeError::Busy));
            assert_eq!(bank.shards[shard].product_version_number(&old), 2);
            put_if_version(&mut bank, shard, 2, &old).unwrap();
            assert_eq!(bank.shards[shard].product_version_number(&old), 3);
        }
    }
}
