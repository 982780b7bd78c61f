//! Tests of the page of a payment with legs.

use crate::browser::Browser;
use crate::staff::{assert_shows, balance, bank, submit_and_follow};
use fen_connection::Connection;

#[tokio::test]
async fn payment_with_legs_is_captured_released_and_refunded_once() {
    let ledger = bank();
    let execute = |line: &str| Connection::execute_line(&*ledger, line).unwrap();
    let created = execute(
        r#"{"op":"create_payment","id":"500","capture":false,"timeout":3600,"legs":[
            {"debit_account_id":"1001","credit_account_id":"1002","amount":"2700"},
            {"debit_account_id":"1001","credit_account_id":"1","amount":"300"}]}"#,
    );
    assert!(created.contains("created"), "{created}");
    let mut teller = Browser::for_ledger(ledger.clone());
    let [capture, void, refund] =
        ["capture", "void", "refund"].map(|step| format!("/console/payments/500/{step}"));

    let page = teller.open("/console/transfers/500").await;
    assert_shows(&page, &["pending", "Reserved 30.00 CNY", "Reserved until"]);
    assert!(!page.text.contains(&refund) && !page.text.contains("/reverse"));
    let review = teller.send_form(&page, &capture, &[("amount", "20.00")]).await;
    assert_shows(&review, &["Amount 18.00 CNY", "Amount 2.00 CNY"]);
    // The rest stays reserved for a shorter time than at the review, which is no change of the facts.
    execute(r#"{"op":"tick","nanoseconds":5000000000}"#);
    for _double_click in 0..2 {
        assert_eq!(teller.send_form(&review, &capture, &[]).await.status, 303);
        assert_eq!(balance(&ledger, 1002), 1_800);
    }

    let page = teller.open("/console/transfers/500").await;
    let page = submit_and_follow(&mut teller, &page, &void, &[]).await;
    assert_shows(&page, &["Release: 10.00 CNY", "Reserved 0.00 CNY", "Paid 20.00 CNY"]);
    assert_shows(&teller.submit(&page, &refund, &[("amount", "20.01")]).await, &["exceeds what was paid"]);
    let page = submit_and_follow(&mut teller, &page, &refund, &[("amount", "10.00")]).await;
    assert_shows(&page, &["Refund: 10.00 CNY", "27.00 CNY 18.00 CNY 9.00 CNY"]);
    assert_eq!([1001, 1002].map(|account| balance(&ledger, account)), [99_000, 900]);
}
