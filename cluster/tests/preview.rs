//! One program on an embedded ledger and on a cluster, and the previews of a cluster.

use crate::access::{access_request, client, grant};
use crate::test_cluster::{BANK, CNY, TestCluster, customer, pay};
use fen_access::Role;
use fen_access::access::Scope;
use fen_access::request::{AccessControlRequest, AccessReply};
use fen_api::{Client, ClusterConnection, ErrorCause, ErrorCode};
use fen_book::loan::command::LoanReply;
use fen_book::reversal::reversal_id;
use fen_book::{
    Account, AccountFlags, AccountId, Code, CreateTransferStatus, ProductNumber, Reply, Timestamp, Transfer,
    TransferFlags,
};
use fen_connection::{Connection, Preview};
use fen_ledger::lending::{
    ALL_AMOUNTS_DUE, Amortisation, Day, LoanAction, LoanNumber, LoanRequest, NewLoan, Percent, Period,
    PeriodUnit, Product, Rate, SpecifiedTerms,
};
use fen_ledger::{Amount, Body, Ledger, NewAccount, TransferId};
use fen_net::CertificateAuthority;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::error::Error;
use tokio::runtime::Handle;
use tokio::task::block_in_place;

fn register_product(bank: &dyn Connection) -> ProductNumber {
    let terms = SpecifiedTerms {
        period: Some(Period { unit: PeriodUnit::Month, every: 1 }),
        periods: Some(5),
        amortisation: Some(Amortisation::EqualPrincipal),
        rate: Percent::parse("0.05").map(Rate::daily),
        ..SpecifiedTerms::default()
    };
    bank.register_product(Product { id: 101, ledger: CNY, terms, ..Product::default() }).unwrap()
}

/// Lends, previews the first instalment and collects it. Returns the borrower's posted debits and credits.
fn lend_and_collect(bank: &dyn Connection) -> Result<(Amount, Amount), Box<dyn Error>> {
    let anna = bank.create_customer(NewAccount::new(1, CNY))?;
    bank.add_account(anna.customer_id, NewAccount::new(2, CNY))?;
    assert!(bank.add_account(99, NewAccount::new(3, CNY)).is_err());
    let product = register_product(bank);
    let (request, day) =
        (|id| LoanRequest::new(TransferId::new(id), LoanNumber(5)), |text| Day::parse(text).unwrap());
    bank.disburse(
        request(1).on(day("2026-03-02")),
        NewLoan::new(product, anna.account_id, Amount::new(1_000_000)),
    )?;
    assert_eq!(bank.close_day(day("2026-04-01"))?, day("2026-04-02"));

    let before = (bank.account(anna.account_id)?, bank.loan(LoanNumber(5))?);
    let repay = LoanAction::Repay { account_id: AccountId::ZERO, amount: ALL_AMOUNTS_DUE, in_advance: None };
    let preview = bank.preview(request(2).operation(repay).into())?;
    assert_eq!((bank.account(anna.account_id)?, bank.loan(LoanNumber(5))?), before);

    bank.repay_due(request(2))?;
    let account = bank.account(anna.account_id)?.unwrap();
    assert!(preview.accounts.contains(&account) && !preview.postings.is_empty());
    assert_eq!(preview.loans, [bank.loan(LoanNumber(5))?.unwrap()]);
    // The first posting has the event's id. The ids of the others derive from their timestamps, which are later
    // in the execution than in the preview.
    let first = preview.postings[0];
    let delay = bank.transfer(first.id)?.unwrap().timestamp.get() - first.timestamp.get();
    for posting in preview.postings {
        let id_shift = if posting.id == first.id { 0 } else { u128::from(delay) };
        let id = TransferId::new(posting.id.get() + id_shift);
        assert_eq!(
            bank.transfer(id)?,
            Some(Transfer { id, timestamp: posting.timestamp.plus(delay), ..posting })
        );
    }
    Ok((account.debits_posted, account.credits_posted))
}

/// Previews lines of `fen exec`, and then executes them.
fn preview_lines(bank: &dyn Connection) {
    let run = |line: &str| serde_json::from_str::<Value>(&bank.execute_line(line).unwrap()).unwrap();
    let opened = run(r#"{ "preview" : true , "op":"create_customer","id":9,"ledger":156}"#);
    let id = &opened["results"][0]["account_id"];
    assert_eq!(opened["preview"]["accounts"][0]["id"], *id);
    let executed = run(r#"{"op":"create_customer","preview":false,"id":9,"ledger":156}"#);
    assert_eq!((&executed["results"][0]["status"], &executed["preview"]), (&json!("created"), &Value::Null));

    let hold =
        json!({"op": "hold", "account_id": id, "reference": 7, "amount": 100, "preview": true}).to_string();
    for _ in 0..2 {
        assert_eq!(run(&hold)["results"][0]["status"], "created");
    }
    let day_end = r#"{"op":"day_end","through":"2026-04-10","preview":true}"#;
    if bank.shard_count().is_some_and(|count| count > 1) {
        assert!(bank.execute_line(day_end).unwrap_err().to_string().contains("involves several shards"));
    } else {
        let (first, second) = (run(day_end), run(day_end));
        assert!(!first["preview"]["postings"].as_array().unwrap().is_empty(), "interest accrues: {first}");
        let executed = run(&day_end.replace("true", "false"));
        for result in [&first, &second, &executed].map(|response| &response["results"][0]) {
            assert_eq!(
                (&result["status"], &result["business_date"]),
                (&json!("created"), &json!("2026-04-11"))
            );
        }
    }
    for (line, reason) in [
        (r#"{"op":"lookup_accounts","ids":[1],"preview":true}"#, "is for writes"),
        (r#"{"op":"add_account","customer_id":99,"id":8,"ledger":156,"preview":true}"#, "does not exist"),
        (r#"{"op":"create_customer","id":8,"ledger":156,"preview":"true"}"#, "preview"),
        (r#"{"op":"create_customer","id":8,"ledger":156,"preview":true,"preview":false}"#, "preview"),
    ] {
        let error = bank.execute_line(line).unwrap_err().to_string();
        assert!(error.contains(reason), "{line}: {error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_program_runs_on_an_embedded_ledger_and_on_clusters() {
    let run = |bank: &dyn Connection| {
        // 200,000 of principal, and 31 days at 0.05 % of 1,000,000.
        assert_eq!(lend_and_collect(bank).unwrap(), (Amount::new(215_500), Amount::new(1_000_000)));
        preview_lines(bank);
    };
    run(&Ledger::in_memory(Timestamp::new(1)));
    for shards in [1, 2] {
        let cluster = TestCluster::bootstrap(shards, None).await;
        let connection = ClusterConnection::from_client(Handle::current(), cluster.client.clone());
        block_in_place(|| run(&connection));
    }
}

/// Returns a preview without what depends on the time: timestamps, and the ids that derive from them or number a loan's legs.
fn without_time(mut preview: Preview) -> (Vec<String>, Preview) {
    for posting in &mut preview.postings {
        let id = if fen_ledger::loan_posting(posting).is_some() { TransferId::ZERO } else { posting.id };
        *posting = Transfer { id, timestamp: Timestamp::ZERO, ..*posting };
    }
    for account in &mut preview.accounts {
        account.timestamp = Timestamp::ZERO;
    }
    (statuses(&std::mem::replace(&mut preview.reply, Reply::Done)), preview)
}

#[allow(clippy::wildcard_enum_match_arm, reason = "the test sends no other commands")]
fn statuses(reply: &Reply) -> Vec<String> {
    match reply {
        Reply::Transfers(outcomes) => outcomes.iter().map(|outcome| outcome.status.to_string()).collect(),
        Reply::Loans(LoanReply::Orders(all)) => {
            all.iter().map(|outcome| outcome.status.to_string()).collect()
        }
        other => panic!("{other:?}"),
    }
}

/// Returns payments, chains and reversals between `accounts`, and events of loan 5. Some overdraw, and some are retries.
fn random_commands(seed: u64, accounts: &[AccountId]) -> Vec<Body> {
    let mut state = seed;
    let mut below = |bound: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(state >> 33).unwrap() % bound
    };
    let (mut commands, mut payments, mut repayments) = (Vec::<Body>::new(), Vec::<Transfer>::new(), vec![1]);
    for step in 1..=60 {
        let mut payment = |leg| {
            let payer = below(accounts.len());
            let payee = (payer + 1 + below(accounts.len() - 1)) % accounts.len();
            pay(step * 100 + leg, accounts[payer], accounts[payee], 1 + below(700) as u128)
        };
        let (first, second, third) = (payment(1), payment(2), payment(3));
        let event = LoanRequest::new(TransferId::new(step * 100), LoanNumber(5));
        commands.push(match below(8) {
            2 => Body::Transfers(vec![first.linked(), second.linked(), third]),
            3 if !payments.is_empty() => {
                let paid = payments.swap_remove(below(payments.len()));
                let back = pay(reversal_id(paid.id).get(), paid.credit_account_id, paid.debit_account_id, 0);
                Body::Transfers(vec![Transfer { amount: paid.amount, user_data_128: paid.id.get(), ..back }])
            }
            4 | 5 => {
                repayments.push(step * 100);
                let account_id = accounts[1 + below(accounts.len() - 1)];
                event
                    .operation(LoanAction::Repay { account_id, amount: first.amount, in_advance: None })
                    .into()
            }
            6 => {
                event.operation(LoanAction::Reverse { event_id: repayments[below(repayments.len())] }).into()
            }
            7 if !commands.is_empty() => commands[below(commands.len())].clone(),
            _ => {
                payments.push(first);
                Body::Transfers(vec![first])
            }
        });
    }
    commands
}

#[tokio::test(flavor = "multi_thread")]
async fn preview_across_shards_gives_what_one_book_gives() {
    let accounts: Vec<AccountId> = [BANK].into_iter().chain((1..=7).map(customer)).collect();
    let set_up = |bank: &dyn Connection| {
        let open = |id: &AccountId| {
            let flags =
                if *id == BANK { AccountFlags::NONE } else { AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS };
            Account { id: *id, ledger: CNY, code: Code::new(1), flags, ..Account::default() }
        };
        bank.execute(Body::Accounts(accounts.iter().map(open).collect())).unwrap();
        let funds = accounts[1..].iter().zip(11..).map(|(account, id)| pay(id, BANK, *account, 900));
        bank.execute(Body::Transfers(funds.collect())).unwrap();
        let request =
            LoanRequest::new(TransferId::new(1), LoanNumber(5)).on(Day::parse("2026-03-02").unwrap());
        bank.disburse(request, NewLoan::new(register_product(bank), accounts[1], Amount::new(9_000)))
            .unwrap();
        bank.close_day(Day::parse("2026-04-03").unwrap()).unwrap();
    };
    let cluster = TestCluster::bootstrap(3, None).await;
    let shards = ClusterConnection::from_client(Handle::current(), cluster.client.clone());
    let (book, shards): (&dyn Connection, &dyn Connection) = (&Ledger::in_memory(Timestamp::new(1)), &shards);
    let (mut seen, mut posting_count) = (BTreeSet::new(), 0);
    block_in_place(|| {
        set_up(book);
        set_up(shards);
        for command in random_commands(1, &accounts) {
            let [expected, actual] =
                [book, shards].map(|bank| without_time(bank.preview(command.clone()).unwrap()));
            assert_eq!(actual, expected, "{command:?}");
            // The preview has used no id, and the write does what it showed.
            for bank in [book, shards] {
                assert_eq!(statuses(&bank.execute(command.clone()).unwrap()), expected.0, "{command:?}");
            }
            for account in &actual.1.accounts {
                let posted = shards.account(account.id).unwrap().unwrap();
                assert_eq!(Account { timestamp: Timestamp::ZERO, ..posted }, *account, "{command:?}");
            }
            posting_count += actual.1.postings.len();
            seen.extend(actual.0);
        }
        // A reservation between shards is no transaction.
        let reserve =
            |payee: &AccountId| Transfer { flags: TransferFlags::PENDING, ..pay(9, accounts[1], *payee, 0) };
        let errors = accounts[2..]
            .iter()
            .filter_map(|payee| shards.preview(Body::Transfers(vec![reserve(payee)])).err());
        let causes: Vec<_> = errors.map(|error| error.cause().cloned()).collect();
        assert!(
            !causes.is_empty() && causes.iter().all(|cause| *cause == Some(ErrorCause::SpansShards)),
            "{causes:?}"
        );
    });
    let wanted = ["created", "exists", "exceeds_credits", "linked_event_failed"];
    assert!(
        posting_count > 30 && wanted.iter().all(|status| seen.contains(*status)),
        "{posting_count} {seen:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn preview_is_authorised_like_the_write_and_stores_nothing() {
    async fn preview(client: &Client, transfer: Transfer) -> Result<(bool, usize), ErrorCode> {
        let result = client.preview(&Body::Transfers(vec![transfer])).await;
        result.map(|preview| (preview.needs_approval, preview.postings.len())).map_err(|error| error.code())
    }

    let ca = CertificateAuthority::create().unwrap();
    let cluster = TestCluster::bootstrap(2, Some(&ca)).await;
    let anna = customer(1);
    cluster.open_accounts(&[BANK, anna]).await;
    let limited = Scope { amount_limit: Some(5_000), daily_limit: Some(6_000), ..Scope::default() };
    let dollars = Scope { ledgers: [840].into(), ..Scope::default() };
    for (name, role, scope) in [
        ("clerk", Role::Teller, limited),
        ("abroad", Role::Teller, dollars),
        ("auditor", Role::Auditor, Scope::default()),
    ] {
        access_request(&cluster.client, grant(name, role, scope)).await.unwrap();
    }
    for name in ["stranger", "auditor", "abroad"] {
        assert_eq!(
            preview(&client(&cluster, &ca, name), pay(1, BANK, anna, 10)).await,
            Err(ErrorCode::PermissionDenied),
            "{name}"
        );
    }
    let clerk = client(&cluster, &ca, "clerk");
    assert_eq!(preview(&clerk, pay(1, BANK, anna, 5_001)).await, Ok((true, 1)));
    // Previews use none of the daily limit, but see what a payment has used.
    for _ in 0..3 {
        assert_eq!(preview(&clerk, pay(1, BANK, anna, 4_000)).await, Ok((false, 1)));
    }
    assert_eq!(
        clerk.create_transfers(&[pay(1, BANK, anna, 4_000)]).await.unwrap()[0].status,
        CreateTransferStatus::Created
    );
    assert_eq!(preview(&clerk, pay(2, BANK, anna, 4_000)).await, Ok((true, 1)));
    assert_eq!(preview(&clerk, pay(1, BANK, anna, 4_000)).await, Ok((false, 0)));
    let proposals = access_request(&cluster.client, AccessControlRequest::ListProposals).await.unwrap();
    assert!(matches!(&proposals, AccessReply::Proposals(all) if all.is_empty()), "{proposals:?}");

    // An opening that collides with an account in another currency does not reveal that account.
    let collision = Body::Accounts(vec![Account {
        id: anna,
        ..NewAccount::new(1, fen_book::LedgerCode::new(840)).to_account(None)
    }]);
    assert_eq!(cluster.client.preview(&collision).await.unwrap().accounts.len(), 1);
    let hidden = client(&cluster, &ca, "abroad").preview(&collision).await;
    assert_eq!(hidden.unwrap().accounts, []);
}

#[tokio::test(flavor = "multi_thread")]
async fn correction_is_previewed_alone_but_posted_only_with_approval() {
    use fen_book::loan::command::LoanCommand;
    use fen_book::loan::order::{LoanAction, LoanOperation, correction_id};

    let ca = CertificateAuthority::create().unwrap();
    let cluster = TestCluster::bootstrap(1, Some(&ca)).await;
    access_request(&cluster.client, grant("li", Role::LoanOfficer, Scope::default())).await.unwrap();
    let officer = client(&cluster, &ca, "li");
    let reversal = |id| LoanOperation {
        id,
        loan_id: fen_book::LoanNumber(5),
        effective_on: fen_book::BusinessDate::default(),
        act: LoanAction::Reverse { event_id: 7 },
    };
    officer.apply_loan_events(&[reversal(8)]).await.unwrap();
    let correction = vec![reversal(correction_id(8))];
    officer.preview(&Body::Loans(LoanCommand::Orders(correction.clone()).encode())).await.unwrap();
    let code = officer.apply_loan_events(&correction).await.unwrap_err().code();
    assert!(matches!(code, ErrorCode::AwaitingApproval { .. }), "{code:?}");
}
