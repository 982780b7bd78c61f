//! Foreign currencies: atomic exchange, positions, revaluation, and dollar income at year end.

use crate::bank::{CASH, CUSTOMER, books, chart, close_days, day, open, pay, year};
use fen_accounting::exchange::{
    ExchangeOrder, currency_positions, plan_revaluation, positions_with_unclosed_income, post_revaluation,
    reversal_chain, unmapped_foreign_balances,
};
use fen_accounting::foreign_currency::income_in_functional_currency;
use fen_accounting::omissions::{PeriodEndOmission, check_period_end};
use fen_accounting::rates::ExchangeRates;
use fen_accounting::statements::{
    build_balance_sheets, chart_totals, in_base_currency, income_statement_totals,
};
use fen_accounting::{DebitsAndCredits, PostingSide, close, internal};
use fen_book::home::slot_route;
use fen_book::{Account, AccountId, Amount, Code, LedgerCode, Transfer, TransferFlags, TransferId};
use fen_connection::Connection;
use fen_terms::Currency;

const DOLLARS: u32 = 1002;
const EUROS: u32 = 1003;

fn rates(rate: &str) -> ExchangeRates {
    let table = format!("currency,rate\nUSD,{rate}\nEUR,8.0\n");
    ExchangeRates::parse(Currency::from_code("CNY").unwrap(), table.as_bytes()).unwrap()
}

fn order(books: &dyn Connection, id: u128, (from, to): (u32, u32), amount: u128) -> ExchangeOrder {
    let account = |id: u32| books.account(AccountId::new(id.into())).unwrap().unwrap();
    ExchangeOrder {
        id: TransferId::new(id),
        payer: account(from),
        payee: account(to),
        amount,
        margin_ppm: Some(5_000),
    }
}

fn balance(books: &dyn Connection, id: AccountId) -> i128 {
    let account = books.account(id).unwrap().unwrap();
    let [debits, credits] =
        [account.debits_posted, account.credits_posted].map(|sum| i128::try_from(sum.get()).unwrap());
    credits - debits
}

#[test]
fn a_customer_buys_and_sells_dollars() {
    let (books, chart) = (books(), chart());
    let base_currency = chart.currency;
    open(&books, DOLLARS, 840, 1);
    open(&books, EUROS, 978, 1);
    pay(&books, 1, (CASH, CUSTOMER), 1_000_000, 156);
    // 7,200.00 yuan less 0.5% at 7.2 buys 995.00 dollars; the bank keeps 36.00 yuan.
    let bought =
        order(&books, 100, (CUSTOMER, DOLLARS), 720_000).plan(&rates("7.2"), day("2026-12-01")).unwrap();
    assert_eq!((bought.received_amount, bought.margin, bought.legs.len()), (99_500, 3_600, 3));
    assert!(bought.execute(&books).unwrap());
    assert!(!bought.execute(&books).unwrap(), "a retry does not post twice");
    // Dollars are exchanged for euros via yuan, and the margin is again in yuan.
    let cross_currency =
        order(&books, 101, (DOLLARS, EUROS), 50_000).plan(&rates("7.2"), day("2026-12-01")).unwrap();
    assert_eq!(
        (cross_currency.received_amount, cross_currency.margin, cross_currency.legs.len()),
        (44_775, 1_800, 4)
    );
    assert!(cross_currency.execute(&books).unwrap());
    let sold = order(&books, 102, (DOLLARS, CUSTOMER), 9_500).plan(&rates("7.2"), day("2026-12-01")).unwrap();
    assert_eq!((sold.received_amount, sold.margin), (68_058, 342));
    assert!(sold.execute(&books).unwrap());
    assert_eq!(balance(&books, internal::fx_margin_account(base_currency).id), 3_600 + 1_800 + 342);
    // The bank is short 400.00 dollars and holds 2,880.00 yuan against them.
    let found = currency_positions(&books, base_currency).unwrap();
    assert_eq!(
        found[0].foreign_amount.net_balance(),
        (PostingSide::Debit, DebitsAndCredits::from_amounts(Amount::new(40_000), Amount::ZERO).debits)
    );
    assert_eq!(balance(&books, internal::fx_equivalent_account(840, base_currency).id), 288_000);
    assert_eq!(balance(&books, AccountId::new(DOLLARS.into())), 40_000);
    let same_currency_error =
        order(&books, 103, (CUSTOMER, CASH), 1).plan(&rates("7.2"), day("2026-12-01")).unwrap_err();
    assert!(same_currency_error.to_string().contains("the same currency"), "{same_currency_error}");
}

#[test]
fn positions_are_revalued() {
    let (books, chart) = (books(), chart());
    let base_currency = chart.currency;
    open(&books, DOLLARS, 840, 1);
    pay(&books, 1, (CASH, CUSTOMER), 1_000_000, 156);
    let bought =
        order(&books, 100, (CUSTOMER, DOLLARS), 720_000).plan(&rates("7.2"), day("2026-12-01")).unwrap();
    bought.execute(&books).unwrap();
    // The dollar appreciates while the bank owes 995.00 dollars: a loss of 99.50.
    let revalued = plan_revaluation(&books, &chart, &rates("7.3"), day("2026-12-01")).unwrap();
    assert_eq!(
        (revalued[0].market_value, revalued[0].gain_or_loss),
        ((PostingSide::Credit, 726_350), (PostingSide::Debit, 9_950))
    );
    assert_eq!(post_revaluation(&books, base_currency, &revalued).unwrap(), 1);
    assert_eq!(
        post_revaluation(&books, base_currency, &revalued).unwrap(),
        1,
        "a retry finds the existing entry"
    );
    assert_eq!(balance(&books, internal::revaluation_account(base_currency).id), -9_950);
    let again = plan_revaluation(&books, &chart, &rates("7.3"), day("2026-12-01")).unwrap();
    assert_eq!((again[0].entry, post_revaluation(&books, base_currency, &again).unwrap()), (None, 0));
    // Consolidated in one currency, the sheet balances to the fen: positions and their equivalents cancel
    // out.
    let all = chart_totals(&books, &chart, day("2026-12-01")).unwrap();
    let consolidated = in_base_currency(&all, &rates("7.3"), day("2026-12-01")).unwrap();
    let sheet = &build_balance_sheets(&consolidated, &chart)[0];
    assert!(sheet.total().is_balanced(), "{sheet:?}");
}

#[test]
fn year_end_close_moves_foreign_income_to_the_position() {
    let (books, chart) = (books(), chart());
    let base_currency = chart.currency;
    open(&books, DOLLARS, 840, 1);
    open(&books, 4_200, 840, 4101);
    pay(&books, 1, (DOLLARS, 4_200), 10_000, 840);
    close_days(&books, "2026-12-31");
    let missing_rates_error = close::plan_year_end_close(&books, &chart, year(2026), None).unwrap_err();
    assert!(missing_rates_error.help().unwrap().contains("--rates"), "{missing_rates_error}");
    let closing = close::plan_year_end_close(&books, &chart, year(2026), Some(&rates("7.1"))).unwrap();
    assert_eq!(closing.execute(&books).unwrap(), (2, 0));
    assert_eq!(balance(&books, internal::position_account(840).id), 10_000);
    assert_eq!(balance(&books, internal::fx_equivalent_account(840, base_currency).id), -71_000);
    assert_eq!(balance(&books, internal::default_retained_earnings_account(base_currency, 3201).id), 71_000);
    let again = close::plan_year_end_close(&books, &chart, year(2026), None).unwrap();
    assert_eq!(again.execute(&books).unwrap(), (0, 2), "a closed year no longer needs rates");
}

/// Returns rates for 1 and 31 December.
fn december_rates(first: &str, last: &str) -> ExchangeRates {
    let table = format!("currency,rate,date\nUSD,{first},2026-12-01\nUSD,{last},2026-12-31\n");
    ExchangeRates::parse(Currency::from_code("CNY").unwrap(), table.as_bytes()).unwrap()
}

#[test]
fn foreign_income_uses_transaction_date_rate() {
    let (books, chart, rates) = (books(), chart(), december_rates("7.0", "7.5"));
    let base_currency = chart.currency;
    open(&books, DOLLARS, 840, 1);
    open(&books, 4_200, 840, 4101);
    pay(&books, 1, (DOLLARS, 4_200), 10_000, 840);
    close_days(&books, "2026-12-30");
    // 100.00 dollars were worth 700.00 yuan and are now worth 750.00.
    let revalued = plan_revaluation(&books, &chart, &rates, day("2026-12-31")).unwrap();
    assert_eq!((revalued.len(), revalued[0].gain_or_loss), (1, (PostingSide::Credit, 5_000)));
    assert_eq!(post_revaluation(&books, base_currency, &revalued).unwrap(), 1);
    close_days(&books, "2026-12-31");
    let days = (day("2026-12-01"), day("2026-12-31"));
    let income = income_in_functional_currency(&books, &chart, &rates, days).unwrap();
    let fees = income.iter().find(|((_, index), _)| chart.accounts[*index].number == "4100").unwrap().1;
    assert_eq!((fees.net_balance().0, fees.net_balance().1.get()), (PostingSide::Credit, Some(70_000)));
    assert_eq!(check_period_end(&books, &chart, Some(&rates), year(2026).last_day).unwrap(), []);
    close::plan_year_end_close(&books, &chart, year(2026), Some(&rates)).unwrap().execute(&books).unwrap();
    assert_eq!(balance(&books, internal::default_retained_earnings_account(base_currency, 3201).id), 75_000);
    assert_eq!(
        (
            balance(&books, internal::position_account(840).id),
            balance(&books, internal::fx_equivalent_account(840, base_currency).id)
        ),
        (10_000, -75_000)
    );
    assert_eq!(plan_revaluation(&books, &chart, &rates, day("2027-01-01")).unwrap()[0].entry, None);
}

#[test]
fn missed_revaluation_is_reported_and_booked_into_the_closed_year() {
    let (books, chart, rates) = (books(), chart(), december_rates("7.2", "7.3"));
    let (base_currency, last) = (chart.currency, day("2026-12-31"));
    open(&books, DOLLARS, 840, 1);
    pay(&books, 1, (CASH, CUSTOMER), 1_000_000, 156);
    order(&books, 100, (CUSTOMER, DOLLARS), 720_000)
        .plan(&rates, day("2026-12-01"))
        .unwrap()
        .execute(&books)
        .unwrap();
    close_days(&books, "2026-12-31");
    // The bank owes 995.00 dollars, and the rate has risen by 0.10.
    let omissions = check_period_end(&books, &chart, Some(&rates), year(2026).last_day).unwrap();
    assert!(
        matches!(
            omissions[..],
            [PeriodEndOmission::Revaluation { gain_or_loss: (PostingSide::Debit, 9_950), .. }]
        ),
        "{omissions:?}"
    );
    let closing = close::plan_year_end_close(&books, &chart, year(2026), Some(&rates)).unwrap();
    assert_eq!(closing.execute(&books).unwrap(), (1, 0), "the margin of 36.00");
    close_days(&books, "2027-01-10");
    let late = plan_revaluation(&books, &chart, &rates, last).unwrap();
    assert_eq!(post_revaluation(&books, base_currency, &late).unwrap(), 1);
    assert_eq!(check_period_end(&books, &chart, Some(&rates), year(2026).last_day).unwrap(), []);
    let result = |first: &str, last: &str| {
        let mut sum = DebitsAndCredits::default();
        income_statement_totals(&books, &chart, day(first), day(last))
            .unwrap()
            .values()
            .for_each(|moved| sum.add_totals(moved));
        (sum.net_balance().0, sum.net_balance().1.get().unwrap())
    };
    assert_eq!(result("2026-01-01", "2026-12-31"), (PostingSide::Debit, 9_950 - 3_600));
    assert_eq!(result("2027-01-01", "2027-01-11").1, 0, "the new year is unaffected");
    let again = close::plan_year_end_close(&books, &chart, year(2026), Some(&rates)).unwrap();
    assert_eq!(again.execute(&books).unwrap(), (1, 1), "a second close posts only the new amounts");
    assert_eq!(
        balance(&books, internal::default_retained_earnings_account(base_currency, 3201).id),
        3_600 - 9_950
    );
}

#[test]
fn reversal_covers_all_legs_of_an_exchange() {
    let (books, chart) = (books(), chart());
    open(&books, DOLLARS, 840, 1);
    pay(&books, 1, (CASH, CUSTOMER), 1_000_000, 156);
    order(&books, 100, (CUSTOMER, DOLLARS), 720_000)
        .plan(&rates("7.2"), day("2026-12-01"))
        .unwrap()
        .execute(&books)
        .unwrap();
    let reversal_legs = |id: u128, rejected: u64| {
        let leg = (&books as &dyn Connection).transfer(TransferId::new(id)).unwrap().unwrap();
        reversal_chain(&books, &leg, rejected).unwrap()
    };
    let legs = reversal_legs(100, 0).unwrap();
    assert_eq!((legs.len(), legs[0].debit_account_id), (3, AccountId::new(DOLLARS.into())));
    let again = reversal_legs(100, 1).unwrap();
    let is_same: Vec<bool> = legs.iter().zip(&again).map(|(one, other)| one.id == other.id).collect();
    assert_eq!(is_same, [false, true, true], "the customer's leg was rejected, which consumed its id");
    let outcomes = books.create_transfers(&legs).unwrap();
    assert!(outcomes.iter().all(|outcome| outcome.status.name() == "created"), "{outcomes:?}");
    for id in [
        AccountId::new(DOLLARS.into()),
        internal::fx_margin_account(chart.currency).id,
        internal::fx_equivalent_account(840, chart.currency).id,
    ] {
        assert_eq!(balance(&books, id), 0);
    }
    assert_eq!(balance(&books, AccountId::new(CUSTOMER.into())), 1_000_000);
    assert_eq!(reversal_legs(1, 0), None, "an ordinary payment");
}

/// Opens one of the bank's own accounts, which has a part on every shard.
fn open_bank_account(books: &dyn Connection, number: u128, ledger: u32) -> Account {
    let id = AccountId::new(u128::MAX << 64 | number << 32);
    let account = Account { id, ledger: LedgerCode::new(ledger), code: Code::new(1), ..Account::default() };
    assert_eq!(books.create_accounts(&[account]).unwrap()[0].status.name(), "created");
    account
}

fn assert_in_one_slot(chain: &[Transfer]) {
    assert!(chain.iter().all(|leg| slot_route(leg) == slot_route(&chain[0])), "{chain:?}");
}

/// Reverses an exchange twice, and checks that the chain has one slot and restores every account.
fn assert_reversible(books: &dyn Connection, legs: &[Transfer]) {
    let reversal = reversal_chain(books, &legs[0], 0).unwrap().unwrap();
    assert_eq!(reversal.len(), legs.len());
    assert_in_one_slot(&reversal);
    for status in ["created", "exists"] {
        assert_eq!(books.create_transfers(&reversal).unwrap()[0].status.name(), status);
    }
    for leg in legs {
        assert_eq!([leg.debit_account_id, leg.credit_account_id].map(|id| balance(books, id)), [0, 0]);
    }
}

#[test]
fn exchange_with_a_bank_account_and_its_reversal_stay_in_one_slot() {
    let books = books();
    open(&books, DOLLARS, 840, 1);
    let template = order(&books, 100, (CUSTOMER, DOLLARS), 720_000);
    let [yuan, dollars, euros] =
        [(1, 156), (2, 840), (3, 978)].map(|(number, ledger)| open_bank_account(&books, number, ledger));
    let parties = [
        (yuan, template.payee),
        (euros, template.payee),
        (template.payee, euros),
        (dollars, yuan),
        (dollars, euros),
    ];
    for (id, (payer, payee)) in (100..).map(TransferId::new).zip(parties) {
        let planned =
            ExchangeOrder { id, payer, payee, ..template }.plan(&rates("7.2"), day("2026-12-01")).unwrap();
        assert_eq!(planned.legs[0].id, id);
        assert_in_one_slot(&planned.legs);
        assert!(planned.execute(&books).unwrap());
        assert!(!planned.execute(&books).unwrap(), "a retry does not post twice");
        assert_reversible(&books, &planned.legs);
    }
}

#[test]
fn exchange_between_bank_accounts_is_reversed_in_the_slot_of_its_legs() {
    let books = books();
    let connection: &dyn Connection = &books;
    let [payee, payer] =
        [(1, 156), (2, 840)].map(|(number, ledger)| open_bank_account(&books, number, ledger));
    let plan = |id: u128| {
        let order =
            ExchangeOrder { id: TransferId::new(id), payer, payee, amount: 10_000, margin_ppm: Some(5_000) };
        order.plan(&rates("7.2"), day("2026-12-01")).unwrap()
    };
    // Several shards get the legs as planned.
    let sharded = plan(100);
    connection.create_accounts(&sharded.accounts_to_create).unwrap();
    assert_eq!(connection.create_transfers(&sharded.legs).unwrap()[0].status.name(), "created");
    let reversal = reversal_chain(&books, &sharded.legs[0], 0).unwrap().unwrap();
    assert_in_one_slot(&[sharded.legs.as_slice(), reversal.as_slice()].concat());
    assert_reversible(&books, &sharded.legs);

    // One book gets the ids that release 0.3 looks up.
    let single = plan(101);
    assert!(single.execute(&books).unwrap());
    let released_id =
        internal::colocated_transfer_id(payer.id, &[b"exchange", &101_u128.to_le_bytes(), &[1]]);
    assert!(connection.transfer(released_id).unwrap().is_some());
    assert_reversible(&books, &single.legs);
}

#[test]
fn exchange_id_is_not_reused_with_another_bank_payer() {
    let books = books();
    open(&books, DOLLARS, 840, 1);
    let template = order(&books, 100, (CUSTOMER, DOLLARS), 720_000);
    let [first, second] = [1, 2].map(|number| {
        let payer = open_bank_account(&books, number, 156);
        ExchangeOrder { payer, ..template }.plan(&rates("7.2"), day("2026-12-01")).unwrap()
    });
    assert!(first.execute(&books).unwrap());
    let error = second.execute(&books).unwrap_err().to_string();
    assert!(error.contains("exists with different debit account id"), "{error}");
    assert!(!first.execute(&books).unwrap(), "a retry does not post twice");
}

#[test]
fn exchange_that_release_0_3_paid_from_a_bank_account_is_retried_and_reversed() {
    let books = books();
    open(&books, DOLLARS, 840, 1);
    let payer = open_bank_account(&books, 1, 156);
    let bank_order = ExchangeOrder { payer, ..order(&books, 100, (CUSTOMER, DOLLARS), 720_000) };
    let planned = bank_order.plan(&rates("7.2"), day("2026-12-01")).unwrap();
    let released_id = |number: u8| {
        internal::colocated_transfer_id(payer.id, &[b"exchange", &100_u128.to_le_bytes(), &[number]])
    };
    let legs = [
        Transfer { id: bank_order.id, ..planned.legs[1] },
        Transfer { id: released_id(1), ..planned.legs[0] },
        Transfer { id: released_id(2), flags: TransferFlags::NONE, ..planned.legs[2] },
    ];
    assert_eq!(legs[0].debit_account_id, payer.id);
    let connection: &dyn Connection = &books;
    connection.create_accounts(&planned.accounts_to_create).unwrap();
    assert_eq!(connection.create_transfers(&legs).unwrap()[0].status.name(), "created");
    assert!(!planned.execute(&books).unwrap(), "a retry does not post twice");
    let other = ExchangeOrder { amount: 7_200, ..bank_order }.plan(&rates("7.2"), day("2026-12-01")).unwrap();
    other.execute(&books).unwrap_err();
    assert_reversible(&books, &legs);
}

#[test]
fn unmapped_accounts_are_reported_with_positions() {
    let (books, chart) = (books(), chart());
    open(&books, DOLLARS, 840, 1);
    open(&books, 4_200, 840, 4101);
    pay(&books, 1, (DOLLARS, 4_200), 10_000, 840);
    assert_eq!(unmapped_foreign_balances(&books, &chart).unwrap(), [] as [&str; 0]);
    open(&books, 4_300, 840, 4_999);
    pay(&books, 2, (DOLLARS, 4_300), 700, 840);
    let unmapped = unmapped_foreign_balances(&books, &chart).unwrap();
    assert_eq!(unmapped, ["USD: accounts with code 4999 are not mapped in the chart"]);
    let positions = positions_with_unclosed_income(&books, &chart).unwrap();
    assert_eq!((positions.len(), positions[0].1.net_balance().1.get()), (1, Some(10_000)));
}
