//! Operations in sequence or in combination: retried later, sent twice in one batch, in a linked chain, or
//! continued on another shard.

use super::fixture::{PREREQUISITE_ID, TESTED_OPERATION_ID};
use super::requests::request_for;
use super::*;
use fen_api::wire;
use fen_book::agreement::command::AgreementCommand;
use fen_book::reversal::{reversal_id, reversal_id_after_rejections};
use prost::Message;

/// Builds a payment's reversal, as `fen reverse` does.
fn reversal_of(paid: &Transfer) -> Transfer {
    let id = reversal_id(paid.id);
    let reversal =
        sample_transfer(id.get(), paid.credit_account_id, paid.debit_account_id, paid.amount.get());
    Transfer { user_data_128: paid.id.get(), ..reversal }
}

/// The payee has spent the money, so the reversal fails at first and succeeds once there are funds.
#[test]
fn failed_reversal_succeeds_once_funds_are_available() {
    for layout in [ShardTopology::OneBook, ShardTopology::TwoShards] {
        let mut fixture = OperationFixture::new(layout, true);
        let (paid, before) = (
            sample_transfer(
                PREREQUISITE_ID,
                fixture.customer_account,
                fixture.shop_account,
                OPERATION_AMOUNT,
            ),
            fixture.observe_state(),
        );
        assert_eq!(fixture.bank.submit_transfer(paid), Status::Created);
        let all = fixture.bank.sum_balances_across_shards(fixture.shop_account);
        assert_eq!(
            fixture.bank.submit_transfer(sample_transfer(
                PREREQUISITE_ID + 1,
                fixture.shop_account,
                BANK_ACCOUNT,
                all[3] - all[1]
            )),
            Status::Created
        );
        let first = reversal_of(&paid);
        assert_eq!(fixture.bank.submit_transfer(first), Status::ExceedsCredits);
        assert_eq!(fixture.bank.submit_transfer(first), Status::IdAlreadyFailed);
        assert_eq!(
            fixture.bank.submit_transfer(sample_transfer(
                PREREQUISITE_ID + 2,
                BANK_ACCOUNT,
                fixture.shop_account,
                all[3] - all[1]
            )),
            Status::Created
        );
        let next = Transfer { id: reversal_id_after_rejections(paid.id, 1), user_data_64: 1, ..first };
        for expected in [Status::Created, Status::Exists] {
            assert_eq!(fixture.bank.submit_transfer(next), expected, "{layout:?}");
            assert_eq!(fixture.observe_state(), before, "{layout:?}");
        }
        fixture.assert_consistent("reversed later");
    }
}

/// The payment is made once and moves the entire remainder, whichever node requests it and however often.
#[test]
fn spending_rule_remainder_is_paid_across_shards() {
    for anna_moves in [false, true] {
        let mut fixture = OperationFixture::new(ShardTopology::OneBook, anna_moves);
        let rule = r#"{"op":"set_rule","account_id":"ANNA","until":"2026-01-22","rest_to":"SHOP"}"#;
        fixture.send_expecting_created(rule);
        fixture.bank.split_shard(|_| ());
        assert_eq!(fixture.send(rule), "exists");
        let before = fixture.observe_state();
        fixture.run_day_end_through("2026-01-22");
        let home = fixture.bank.home_shard_index(fixture.customer_account);
        let remainders = fixture.bank.shards[home].shard().book().spending_rule_remainder_payments(10);
        assert_eq!(remainders.len(), 1);
        for _twice in 0..2 {
            let sent = steps::mark_cross_shard(
                &steps::mark_ledger_initiated(&remainders[0]),
                shard_number(fixture.bank.home_shard_index(fixture.shop_account)),
            );
            fixture.bank.apply(home, kind::RESERVE_ON_SOURCE, sent.as_bytes());
            fixture.bank.run_cross_shard_steps();
            let after = fixture.observe_state();
            assert_eq!(
                (after.customer_balance, after.shop_balance),
                (0, before.shop_balance + before.customer_balance)
            );
            assert_eq!(fixture.bank.shards[home].shard().book().spending_rule_remainder_payments(10), []);
        }
        fixture.assert_consistent("remainder of a spending rule");
    }
}

#[test]
fn sweep_between_separated_customers_is_reported_as_suspended() {
    for anna_moves in [false, true] {
        let mut fixture = OperationFixture::new(ShardTopology::OneBook, anna_moves);
        let is_suspended = |fixture: &OperationFixture| {
            let home = fixture.bank.home_shard_index(fixture.customer_account);
            let book = fixture.bank.shards[home].shard().book();
            fen_json::agreement_reply::DepositResponse::for_account(book, fixture.customer_account)
                .unwrap()
                .sweep_suspended
        };
        fixture.send_expecting_created(r#"{"op":"open_deposit","account_id":"SHOP","product_id":300}"#);
        fixture.send_expecting_created(r#"{"op":"set_sweep","account_id":"ANNA","to":"SHOP","floor":"1"}"#);
        assert!(!is_suspended(&fixture));
        fixture.bank.split_shard(|_| ());
        assert!(is_suspended(&fixture));
        fixture.send_expecting_created(r#"{"op":"end_sweep","account_id":"ANNA"}"#);
        assert!(!is_suspended(&fixture));
    }
}

/// Sends one command that contains the same event twice, and returns the status of each.
#[allow(clippy::wildcard_enum_match_arm, reason = "every operation is one of these commands")]
fn send_duplicated(fixture: &mut OperationFixture, operation: CustomerAction) -> Vec<String> {
    let twice = |events: &[u8]| [events, events].concat();
    let names = |results: Vec<wire::Result>| results.into_iter().map(|result| result.name).collect();
    let (number, body) = match fixture.parse(&request_for(operation)) {
        ExecCommand::CreateTransfers(events) => (book_kind::CREATE_TRANSFERS, twice(events.as_bytes())),
        ExecCommand::CreateAccounts(events) => (book_kind::CREATE_ACCOUNTS, twice(events.as_bytes())),
        ExecCommand::CreateAccountsWithOpening(events) => {
            (book_kind::OPEN_ACCOUNTS, twice(events.as_bytes()))
        }
        ExecCommand::SetLimits(events) => (book_kind::SET_LIMITS, twice(events.as_bytes())),
        ExecCommand::PostPendingChains(events) => (book_kind::END_CHAINS, twice(events.as_bytes())),
        ExecCommand::Agreements(_, commands) => {
            (book_kind::AGREEMENTS, AgreementCommand::Orders([commands.clone(), commands].concat()).encode())
        }
        ExecCommand::LoanEvents(_, events) => {
            let commands = [events.clone(), events].concat();
            let commands =
                commands.into_iter().map(fen_json::loans::LoanEventRequest::into_command).collect();
            (book_kind::LOANS, LoanCommand::Orders(commands).encode())
        }
        other => panic!("{operation:?}: {other:?}"),
    };
    let response = fixture.bank.apply(0, number, &body);
    match number {
        book_kind::CREATE_TRANSFERS => {
            let outcomes = records::unpack_results(&response).unwrap().into_iter();
            outcomes.map(|outcomes| Status::from_number(outcomes.status).unwrap().name().to_owned()).collect()
        }
        book_kind::CREATE_ACCOUNTS => {
            let outcomes = records::unpack_results(&response).unwrap().into_iter();
            let name = |status| fen_book::CreateAccountStatus::from_number(status).unwrap().name();
            outcomes.map(|outcomes| name(outcomes.status).to_owned()).collect()
        }
        book_kind::OPEN_ACCOUNTS => {
            let outcomes = wire::AccountOpeningResults::decode(&response[..]).unwrap().openings;
            outcomes.into_iter().map(|opening| opening.name).collect()
        }
        book_kind::END_CHAINS => {
            let outcomes = wire::PendingChainResults::decode(&response[..]).unwrap().results;
            outcomes.into_iter().map(|chain_result| chain_result.name).collect()
        }
        _ => names(wire::LoanCommandReply::decode(&response[..]).unwrap().results),
    }
}

/// A command that contains an event twice applies it once.
#[test]
fn duplicate_event_in_a_batch_is_applied_once() {
    for operation in
        ACTIONS.iter().copied().filter(|operation| *operation != CustomerAction::ExpireReservation)
    {
        let mut fixture = OperationFixture::new(ShardTopology::OneBook, false);
        fixture.set_up_prerequisites(operation);
        let (before, outcomes) = (fixture.observe_state(), send_duplicated(&mut fixture, operation));
        let first =
            expected_status_and_rule(operation, CustomerCondition::Unrestricted, ShardTopology::OneBook).0;
        if operation == CustomerAction::SetLimit {
            assert_eq!(outcomes, ["set", "set"]);
            continue;
        }
        assert_eq!(outcomes[0], first, "{operation:?}");
        let duplicate = &outcomes[outcomes.len() / 2];
        assert!(
            duplicate != "created"
                && (operation.kind() == OperationKind::NonMonetary || duplicate == "exists"),
            "{operation:?}: {outcomes:?}"
        );
        if !matches!(
            operation,
            CustomerAction::SetRule | CustomerAction::EndRule | CustomerAction::SetCustomer
        ) {
            let after = if first == "created" {
                before + expected_changes(operation, CustomerCondition::Unrestricted)
            } else {
                before
            };
            assert_eq!(fixture.observe_state(), after, "{operation:?}");
        }
    }
}

/// Returns the transfer for an operation in the table.
fn transfer_for_operation(fixture: &OperationFixture, operation: CustomerAction) -> Transfer {
    let ExecCommand::CreateTransfers(events) = fixture.parse(&request_for(operation)) else {
        panic!("{operation:?} is not a transfer")
    };
    events[0]
}

/// A linked chain of two operations has the same effect as running them in sequence, or no effect if either
/// would be rejected.
#[test]
fn chain_is_equivalent_to_sequential_execution() {
    let chained = [
        CustomerAction::Pay,
        CustomerAction::MoveToOwnAccount,
        CustomerAction::Withdraw,
        CustomerAction::PaidByBank,
        CustomerAction::PaidByShop,
        CustomerAction::Reserve,
    ];
    // Whichever limit applies, Anna has enough allowance for one payment.
    let tight_limits = [
        r#","day_max":"150""#,
        r#","balance_max":"100050""#,
        r#","owed_max":"1""#,
        r#","ledger":840,"day_max":"1""#,
    ];
    for limits in tight_limits {
        for (first, second) in
            chained.iter().flat_map(|first| chained.iter().map(move |second| (*first, *second)))
        {
            let case = format!("{first:?} and {second:?}, {limits}");
            let run = |in_chain: bool| {
                let mut fixture = OperationFixture::new(ShardTopology::OneBook, false);
                fixture.set_customer_record(limits);
                let before = fixture.observe_state();
                let flags = if in_chain { TransferFlags::LINKED } else { TransferFlags::NONE };
                let one = transfer_for_operation(&fixture, first);
                let one = Transfer { flags: one.flags.with(flags), ..one };
                let other = Transfer {
                    id: TransferId::new(TESTED_OPERATION_ID + 1),
                    ..transfer_for_operation(&fixture, second)
                };
                let response = if in_chain {
                    fixture.bank.apply(0, book_kind::CREATE_TRANSFERS, [one, other].as_bytes())
                } else {
                    let parts = [one, other]
                        .map(|event| fixture.bank.apply(0, book_kind::CREATE_TRANSFERS, event.as_bytes()));
                    Bytes::from(parts.concat())
                };
                let results = records::unpack_results(&response).unwrap();
                let succeeds = results.iter().all(|result| result.status == Status::Created.number());
                (succeeds, before, fixture.observe_state())
            };
            let ((succeeds, before, sequential), (is_chained, _, chain)) = (run(false), run(true));
            assert_eq!(is_chained, succeeds, "{case}");
            assert_eq!(chain, if succeeds { sequential } else { before }, "{case}");
            let paid = [first, second]
                .iter()
                .filter(|operation| {
                    expected_changes(**operation, CustomerCondition::Unrestricted).payments_this_year > 0
                })
                .count();
            if limits.contains("\"150\"") {
                assert_eq!(succeeds, paid < 2, "{case}: two payments to others exceed 150");
            }
        }
    }
}

/// Opening balances count together towards a customer's balance limit, including within a chain.
#[test]
fn linked_opening_balances_are_summed_for_the_balance_limit() {
    for (balance_max, succeeds) in [("100199", false), ("100200", true)] {
        let mut fixture = OperationFixture::new(ShardTopology::OneBook, false);
        fixture.set_customer_record(&format!(r#","balance_max":"{balance_max}""#));
        let ExecCommand::CreateAccountsWithOpening(events) =
            fixture.parse(&request_for(CustomerAction::OpenWithBalance))
        else {
            panic!("expected an account with an opening balance")
        };
        let (mut first, mut second) = (events[0], events[0]);
        first.account.flags = AccountFlags::LINKED;
        second.account.id = AccountId::new(first.account.id.get() + 1);
        second.transfer_id = TransferId::new(TESTED_OPERATION_ID + 1);
        let response = fixture.bank.apply(0, book_kind::OPEN_ACCOUNTS, [first, second].as_bytes());
        let openings = wire::AccountOpeningResults::decode(&response[..]).unwrap().openings;
        let rejected = if succeeds { "" } else { "exceeds_customer_balance_max" };
        assert_eq!(openings[1].transfer_name, rejected, "{balance_max}");
        assert_eq!(
            fixture.bank.sum_balances_across_shards(first.account.id)[3],
            if succeeds { OPERATION_AMOUNT } else { 0 }
        );
    }
}

/// An operation on an account in another currency is rejected with a currency status and changes nothing.
#[test]
fn no_operation_mixes_currencies() {
    const TRANSFERS: &str = "accounts_must_have_the_same_ledger";
    let transfers = [
        CustomerAction::Pay,
        CustomerAction::MoveToOwnAccount,
        CustomerAction::Withdraw,
        CustomerAction::Reserve,
        CustomerAction::PaidByBank,
        CustomerAction::PaidByShop,
        CustomerAction::BuyClaimPart,
    ];
    let transfers = transfers.map(|operation| (operation, "ANNA", TRANSFERS));
    let others = [
        (CustomerAction::ConfirmClaim, "ANNA", TRANSFERS),
        (CustomerAction::Disburse, "ANNA", "account_has_different_ledger"),
        (CustomerAction::DisburseBackdated, "ANNA", "account_has_different_ledger"),
        (CustomerAction::OpenCreditLine, "ANNA", "account_has_different_ledger"),
        (CustomerAction::OpenDeposit, "SECOND", "account_must_have_the_products_ledger"),
        (CustomerAction::SetSweep, "SECOND", "sweep_account_not_allowed"),
    ];
    for layout in [ShardTopology::OneBook, ShardTopology::TwoShards] {
        // Across shards, the gateway checks the currency of a receivable's future holder.
        let others = others.iter().filter(|(operation, ..)| {
            layout == ShardTopology::OneBook || *operation != CustomerAction::ConfirmClaim
        });
        for (operation, account, expected_status) in transfers.iter().chain(others) {
            let mut fixture = OperationFixture::new(layout, true);
            fixture.set_up_prerequisites(*operation);
            let (before, ledger) = (fixture.observe_state(), fixture.net_balances());
            let line = request_for(*operation).replace(&format!("\"{account}\""), "\"DOLLARS\"");
            assert_eq!(fixture.send(&line), *expected_status, "{operation:?}, {layout:?}");
            assert_eq!(
                (fixture.observe_state(), fixture.net_balances()),
                (before, ledger),
                "{operation:?}, {layout:?}"
            );
            fixture.assert_consistent("in another currency");
        }
        let mut fixture = OperationFixture::new(layout, true);
        fixture.set_up_prerequisites(CustomerAction::Repay);
        let line = request_for(CustomerAction::Repay).replacen('{', r#"{"account_id":"DOLLARS","#, 1);
        assert_eq!(fixture.send(&line), "account_has_different_ledger");
    }
}

/// Two gateways pay for the same sold part, each before the other's result arrives. The buyer pays once and
/// holds the part once.
#[test]
fn sale_settled_by_two_gateways_is_applied_once() {
    for first_status in [Status::Created, Status::ExceedsCredits] {
        let mut fixture = OperationFixture::new(ShardTopology::TwoShards, true);
        fixture.set_up_prerequisites(CustomerAction::BuyClaimPart);
        let before = fixture.observe_state();
        let payment = fixture.submit_without_payment(&request_for(CustomerAction::BuyClaimPart));
        let is_paid = fixture.bank.submit_transfer(steps::mark_ledger_initiated(&payment)) == Status::Created;
        assert!(is_paid);
        assert_eq!(
            fixture.bank.submit_transfer(steps::mark_ledger_initiated(&payment)),
            Status::Exists,
            "the other gateway"
        );
        // The first gateway's result may arrive after the second gateway's report.
        let outcomes = [first_status == Status::Created, true]
            .map(|is_paid| fixture.settle_receivable_payment(&payment, is_paid));
        assert_eq!(outcomes, ["created", if first_status == Status::Created { "exists" } else { "created" }]);
        assert_eq!(
            fixture.observe_state(),
            before + expected_changes(CustomerAction::BuyClaimPart, CustomerCondition::Unrestricted),
            "{first_status:?}"
        );
        fixture.assert_consistent("two gateways");
    }
}
