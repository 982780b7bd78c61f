//! Bank-initiated postings behave as they do within one book when the counterparty is a customer on another
//! shard.

use super::fixture::OperationFixture;
use super::*;
use fen_book::reversal::reversal_id;

/// Closes all days through `day` and settles the cross-shard payments that are due.
fn close_days_through(fixture: &mut OperationFixture, day: &str) {
    fixture.run_day_end_through(day);
    assert_eq!(fixture.pay_pending_receivables(), None);
    // A day-end command stops after a day on which it initiates payments, so run it again.
    fixture.run_day_end_through(day);
}

fn for_each_topology(scenario: fn(OperationFixture)) {
    for (layout, moves) in
        [(ShardTopology::OneBook, false), (ShardTopology::TwoShards, false), (ShardTopology::TwoShards, true)]
    {
        scenario(OperationFixture::new(layout, moves));
    }
}

#[test]
fn bank_postings_incur_no_charge_and_do_not_prevent_dormancy() {
    for_each_topology(|mut fixture| {
        fixture.send_expecting_created(
            r#"{"op":"put_deposit_product","id":301,"ledger":156,"annual_rate":"0","posting":{"every":"month"},
                "dormant_after_months":1,"charges":{"payment":"0.20"}}"#,
        );
        fixture.send_expecting_created(r#"{"op":"open_deposit","account_id":"SHOP","product_id":301}"#);
        let before = fixture.observe_state().shop_balance;
        let paid = sample_transfer(1, fixture.customer_account, fixture.shop_account, 100);
        assert_eq!(fixture.bank.submit_transfer(paid), Status::Created);
        fixture.send_expecting_created(
            r#"{"op":"confirm_receivable","id":5,"debtor_account_id":"SHOP","supplier_account_id":"ANNA","amount":"70",
                "due_on":"2026-01-25"}"#,
        );
        close_days_through(&mut fixture, "2026-02-10");
        let reversal =
            sample_transfer(reversal_id(paid.id).get(), fixture.shop_account, fixture.customer_account, 100);
        assert_eq!(fixture.bank.submit_transfer(Transfer { user_data_128: 1, ..reversal }), Status::Created);
        close_days_through(&mut fixture, "2026-03-05");
        assert_eq!(
            fixture.observe_state().shop_balance,
            before - 70,
            "neither counts as a payment by the shop"
        );
        // The shop was paid on 21 January, and only the bank has posted to its account since.
        assert_eq!(
            fixture.bank.submit_transfer(sample_transfer(9, fixture.shop_account, BANK_ACCOUNT, 1)),
            Status::DebitAccountIsDormant
        );
    });
}

#[test]
fn only_a_void_reopens_an_account_closed_by_a_reservation() {
    for_each_topology(|mut fixture| {
        let (anna, shop) = (fixture.customer_account, fixture.shop_account);
        for (id, flag, status) in [
            (10, TransferFlags::CLOSING_CREDIT, Status::CreditAccountAlreadyClosed),
            (20, TransferFlags::CLOSING_DEBIT, Status::DebitAccountAlreadyClosed),
        ] {
            let closing = into_pending_transfer(0, sample_transfer(id, anna, shop, 0));
            let closing = Transfer { flags: closing.flags.with(flag), ..closing };
            assert_eq!(fixture.bank.submit_transfer(closing), Status::Created);
            assert_eq!(fixture.bank.submit_transfer(post_or_void(id + 1, id, Some(0))), status);
            assert_eq!(fixture.bank.submit_transfer(post_or_void(id + 2, id, None)), Status::Created);
            assert_eq!(fixture.bank.submit_transfer(sample_transfer(id + 3, anna, shop, 1)), Status::Created);
        }
    });
}
