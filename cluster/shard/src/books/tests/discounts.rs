//! The discount on a receivable whose debtor a split separates from the account that bought it.

use super::*;
use fen_book::agreement::command::AgreementCommand;
use fen_book::receivables::discount_income_account;

fn apply_agreement_command(bank: &mut TestBank, json: &str) {
    let ExecCommand::Agreements(_, orders) = parse_command(&fen_json::parse(json).unwrap()).unwrap() else {
        panic!("not an agreement command: {json}")
    };
    bank.apply(0, book_kind::AGREEMENTS, &AgreementCommand::Orders(orders).encode());
}

#[test]
fn discount_is_earned_daily_after_a_split() {
    for debtor_moves in [false, true] {
        let find = |mut numbers: std::ops::Range<u128>, moves| {
            customer_account_id(
                numbers
                    .find(|number| moving_slots().contains_account(customer_account_id(*number)) == moves)
                    .unwrap(),
            )
        };
        let (debtor, holder) = (find(0..CUSTOMER_COUNT, debtor_moves), find(100..200, !debtor_moves));
        let supplier = find(0..CUSTOMER_COUNT, !debtor_moves);
        let mut bank = TestBank::new();
        bank.apply(0, kind::ACTIVATE_BEHAVIOUR, &Behaviour::NEWEST.get().to_le_bytes());
        let bills = Account { id: holder, ledger: CNY_LEDGER, code: Code::new(9), ..Account::default() };
        bank.apply(0, book_kind::CREATE_ACCOUNTS, bills.as_bytes());
        bank.apply_loan_command(None, r#"{"op":"day_end","through":"2025-12-31"}"#);
        let confirm = format!(
            r#"{{"op":"confirm_receivable","id":71,"debtor_account_id":"{debtor}","supplier_account_id":"{supplier}",
            "amount":1000,"due_on":"2026-01-31"}}"#
        );
        let sell = format!(
            r#"{{"op":"sell_receivable","id":72,"receivable_id":71,"debtor_account_id":"{debtor}",
            "from_account_id":"{supplier}","to_account_id":"{holder}","amount":1000,"price":700}}"#
        );
        apply_agreement_command(&mut bank, &confirm);
        apply_agreement_command(&mut bank, &sell);
        bank.apply_loan_command(None, r#"{"op":"day_end","through":"2026-01-05"}"#);
        assert_eq!(bank.sum_balances_across_shards(discount_income_account(CNY_LEDGER))[3], 50);
        bank.split_shard(|_bank| {});
        bank.apply_loan_command(None, r#"{"op":"day_end","through":"2026-01-25"}"#);
        assert_eq!(bank.sum_balances_across_shards(discount_income_account(CNY_LEDGER))[3], 250);
        let accounts = bank
            .shards
            .iter()
            .flat_map(ShardLedger::served_accounts)
            .filter(|account| account.code == bills.code);
        assert_eq!(accounts.map(|account| account.debits_posted.get()).sum::<u128>(), 700 + 250);
    }
}
