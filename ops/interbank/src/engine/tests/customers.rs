//! Payments are for customers: the bank's own accounts neither pay nor are paid, and the payer's name is the record's.

use super::bank::{
    ANN_ACCOUNT, BEN_ACCOUNT, CASH_ACCOUNT, IN_DOUBT_ACCOUNT, SETTLEMENT_ACCOUNT, SUSPENSE_ACCOUNT,
    TestSchemeBank, test_bank_iban,
};
use super::status_and_reason_code;
use crate::error::InterbankError;
use crate::iso::IsoMessageBody;
use crate::payment::PaymentRecord;
use serde_json::json;

/// An account of the bank that may not have a credit balance.
const ASSET_ACCOUNT: u128 = 2;
/// An account of the bank with a part on every shard, and a customer's balance limit.
const SHARED_ACCOUNT: u128 = u128::MAX - 0xffff;

async fn bank_with_own_accounts() -> TestSchemeBank {
    let bank = TestSchemeBank::new("", None).await;
    bank.execute_ledger_command(&json!({"op": "create_accounts", "events": [
        {"id": ASSET_ACCOUNT.to_string(), "ledger": 978, "code": 1, "flags": ["credits_must_not_exceed_debits"]},
        {"id": SHARED_ACCOUNT.to_string(), "ledger": 978, "code": 1, "flags": ["debits_must_not_exceed_credits"]},
    ]}));
    bank.post_transfer(2, ASSET_ACCOUNT, SHARED_ACCOUNT, 5_000);
    // A name does not make an account a customer's.
    for account in [CASH_ACCOUNT, ASSET_ACCOUNT, SHARED_ACCOUNT, SUSPENSE_ACCOUNT] {
        bank.set_customer_name(account, "The bank");
    }
    bank
}

async fn pay_from(bank: &TestSchemeBank, id: &str, number: String) -> Result<PaymentRecord, InterbankError> {
    let mut order = TestSchemeBank::sample_order_request(id, "10.00");
    (order.debtor.account, order.debtor.name) = (number, "Somebody Else".to_owned());
    bank.engine().submit_order(order, "ann").await
}

#[tokio::test]
async fn own_accounts_cannot_pay() {
    let mut bank = bank_with_own_accounts().await;
    let numbers =
        [CASH_ACCOUNT, ASSET_ACCOUNT, SETTLEMENT_ACCOUNT, IN_DOUBT_ACCOUNT, SUSPENSE_ACCOUNT, 0, 404];
    for number in numbers.map(test_bank_iban).into_iter().chain([SHARED_ACCOUNT.to_string()]) {
        let error = pay_from(&bank, "order", number.clone()).await.unwrap_err();
        assert!(error.to_string().contains("no customer has this account"), "{number}: {error}");
    }
    assert_eq!((bank.ledger_write_count(), bank.sent_messages().len()), (0, 0));
}

#[tokio::test]
async fn own_accounts_get_no_payment_and_no_assignment() {
    let mut bank = bank_with_own_accounts().await;
    for (id, account) in [("T1", CASH_ACCOUNT), ("T2", ASSET_ACCOUNT)] {
        let payment = bank.receive_incoming_payment(id, account, 700, "x").await;
        assert_eq!(status_and_reason_code(&payment), ("rejected", "AC01"));
    }
    // The clearing house settles one all the same.
    assert_eq!(bank.receive_status_report("T1", None).await.status_name(), "suspense");
    for account in [CASH_ACCOUNT, ASSET_ACCOUNT, SHARED_ACCOUNT] {
        let result =
            bank.perform_operation("T1", "assign", json!({"account": account.to_string()}), "ann").await;
        assert!(matches!(result, Err(InterbankError::Invalid(_))), "{result:?}");
    }
    assert_eq!(
        [CASH_ACCOUNT, ASSET_ACCOUNT, SHARED_ACCOUNT, SUSPENSE_ACCOUNT]
            .map(|id| bank.posted_and_reserved(id)),
        [(-100_000, 0), (-5_000, 0), (5_000, 0), (700, 0)]
    );
}

#[tokio::test]
async fn message_has_the_name_in_the_customer_record() {
    let mut bank = TestSchemeBank::new("", None).await;
    bank.post_transfer(2, CASH_ACCOUNT, BEN_ACCOUNT, 1_000);
    let nameless = pay_from(&bank, "ben", test_bank_iban(BEN_ACCOUNT)).await.unwrap_err();
    assert!(nameless.to_string().contains("no name on record"), "{nameless}");

    // A retry keeps the first name, even after an erasure. A new order gets the current one.
    for (id, name) in [("rent", "Ann Weber"), ("rent", ""), ("rent", "Ann Roth"), ("fees", "Ann Roth")] {
        bank.set_customer_name(ANN_ACCOUNT, name);
        pay_from(&bank, id, test_bank_iban(ANN_ACCOUNT)).await.unwrap();
    }
    let names = bank.sent_messages().iter().map(|message| {
        let IsoMessageBody::Transfers(transfers) = &message.body else { panic!("not a transfer") };
        transfers[0].debtor.name.as_deref().unwrap()
    });
    assert_eq!(names.collect::<Vec<_>>(), ["Ann Weber", "Ann Roth"]);
    assert_eq!(
        [ANN_ACCOUNT, BEN_ACCOUNT].map(|id| bank.posted_and_reserved(id)),
        [(100_000, 2_000), (1_000, 0)]
    );
}
