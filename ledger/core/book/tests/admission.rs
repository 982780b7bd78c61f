//! Tests of log admission. Every accepted command can be decoded and applied, and a rejected one gets the
//! same statuses as in the book.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use fen_book::command::kind;
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::fees::{FeeRule, Fees};
use fen_book::loan::holidays::Holidays;
use fen_book::loan::money::Money;
use fen_book::loan::order::{LoanAction, LoanOperation, Opening, OriginationData};
use fen_book::loan::product::{Band, Funder, LendingLimits, Product, SpecifiedTerms};
use fen_book::loan::product_status::ProductStatus;
use fen_book::payment_files::BatchOperation;
use fen_book::{
    Account, AccountId, Amount, Behaviour, Book, BusinessDate, Command, LedgerCode, LoanNumber, Prefetch,
    ProductNumber, Reply, Timestamp, Transfer,
};
use fen_terms::{Day, Percent};
use proptest::prelude::*;
use std::sync::Arc;

fn product() -> Product {
    Product { id: 900, ledger: LedgerCode::new(156), ..Product::default() }
}

fn days(count: usize) -> Vec<Day> {
    (0..).take(count).map(|number| Day::from_number(20_000 + number).unwrap()).collect()
}

fn funders(count: u128) -> Vec<Funder> {
    (1..=count).map(|id| Funder { id, share: Percent::parse("1").unwrap() }).collect()
}

/// Returns the status for a product, passing it through the log encoding if it is admitted.
fn put_product_status(product: &Product) -> ProductStatus {
    let command = LoanCommand::PutProduct(Box::new(product.clone()));
    if let Some(status) = command.unencodable_product_status() {
        return status;
    }
    let body = command.encode();
    let command = Command::decode(kind::LOANS, &body).expect("an admitted command can be decoded");
    let timestamp_count = command.timestamp_count() as u64;
    let reply = Book::new().apply(&command, Timestamp::new(1 + timestamp_count), &Prefetch::empty());
    let Reply::Loans(LoanReply::Product(outcome)) = reply else { panic!("expected a product reply") };
    outcome.status
}

#[test]
fn oversized_lists_are_rejected_with_specific_statuses() {
    let limits = |regions| LendingLimits { regions: (0..regions).collect(), ..LendingLimits::default() };
    let holidays = |count| Some(Arc::new(Holidays { days_off: days(count), ..Holidays::default() }));
    let due = |count| SpecifiedTerms { due_dates: Some(days(count)), ..SpecifiedTerms::default() };
    let amount = |max| Band { min: None, max: Some(Money::new(max)) };
    let cases = [
        (Product { limits: limits(1_024), ..product() }, ProductStatus::Created),
        (Product { limits: limits(1_025), ..product() }, ProductStatus::TooManyRegions),
        (Product { limits: limits(70_000), ..product() }, ProductStatus::TooManyRegions),
        (Product { funders: funders(8), ..product() }, ProductStatus::Created),
        (Product { funders: funders(9), ..product() }, ProductStatus::TooManyFunders),
        (Product { holidays: holidays(4_096), ..product() }, ProductStatus::Created),
        (Product { holidays: holidays(5_000), ..product() }, ProductStatus::TooManyHolidays),
        (Product { terms: due(1_200), ..product() }, ProductStatus::Created),
        (Product { terms: due(1_201), ..product() }, ProductStatus::PeriodsOutOfRange),
        (Product { amount: amount(1_000_000_000_000_000_000), ..product() }, ProductStatus::Created),
        (Product { amount: amount(i128::MAX), ..product() }, ProductStatus::AmountOutOfRange),
        (Product { amount: amount(-1), ..product() }, ProductStatus::AmountOutOfRange),
    ];
    for (number, (product, status)) in cases.iter().enumerate() {
        assert_eq!(put_product_status(product), *status, "case {number}");
    }
}

#[test]
fn draw_with_too_many_due_dates_passes_admission() {
    let opening = Opening {
        product_id: ProductNumber(900),
        account_id: AccountId::new(1),
        amount: Amount::new(100),
        terms: SpecifiedTerms { due_dates: Some(days(1_201)), ..SpecifiedTerms::default() },
        facts: OriginationData::default(),
        merchant: None,
    };
    let action = LoanAction::Disburse(Box::new(opening));
    let operation =
        LoanOperation { id: 1, loan_id: LoanNumber(1), effective_on: BusinessDate::new(20_000), act: action };
    assert_eq!(LoanCommand::check(&LoanCommand::Orders(vec![operation]).encode()), Ok(()));
}

#[test]
fn undecodable_entry_only_advances_the_clock() {
    for (number, body) in [
        (kind::LOANS, &[1_u8, 2, 3][..]),
        (kind::PAYMENT_FILE_COMMAND, &[9]),
        (kind::CREATE_ACCOUNTS, &[0; 7]),
    ] {
        assert!(Command::decode(number, body).is_err());
        let command = Command::decode_log_entry(number, body).unwrap();
        assert_eq!(command.encode(), (number, body), "an undecodable entry round-trips unchanged");
        let mut book = Book::new();
        assert_eq!(book.apply(&command, Timestamp::new(7), &Prefetch::empty()), Reply::Done);
        assert_eq!((book.clock(), book.accounts().len()), (Timestamp::new(7), 0));
    }
    assert!(
        Command::decode_log_entry(u16::MAX, &[]).is_err(),
        "a command kind from a newer release is an error"
    );
}

#[test]
fn command_with_oversized_text_still_decodes() {
    let operation = BatchOperation::Cancel { key: 1, by: "é".repeat(40_000) };
    let BatchOperation::Cancel { by, .. } = BatchOperation::decode(&operation.encode()).unwrap() else {
        panic!("a cancel")
    };
    assert_eq!(by.len(), 65_534, "truncated at a character boundary, and still too long");
}

#[test]
fn behaviour_version_never_decreases() {
    let mut book = Book::new();
    assert_eq!(book.behaviour(), Behaviour::V1);
    for (version, in_force) in [(2, 2), (1, 2)] {
        let version = Behaviour::new(version);
        let (number, body) = Command::Behave(&version).encode();
        let command = Command::decode(number, body).unwrap();
        assert_eq!(book.apply(&command, Timestamp::new(1), &Prefetch::empty()), Reply::Done);
        assert_eq!(book.behaviour().get(), in_force);
    }
}

/// Generates arbitrary amounts, including the extremes of the type.
fn money() -> impl Strategy<Value = Money> {
    let edges = [i128::MIN, -1, 0, 1, 1_000_000_000_000_000_000, 1_000_000_000_000_000_001, i128::MAX];
    prop_oneof![3 => 0..1_000_000_i128, 1 => any::<i128>(), 2 => prop::sample::select(edges.to_vec())]
        .prop_map(Money::new)
}

fn percent() -> impl Strategy<Value = Percent> {
    (any::<u64>(), 1_u64..)
        .prop_map(|(numerator, denominator)| Percent::new(numerator, denominator).unwrap_or(Percent::ZERO))
}

fn any_product() -> impl Strategy<Value = Product> {
    let maybe = || prop::option::weighted(0.3, money());
    let counts = (0..1_100_u32, 0..12_u128, 0..4_200_usize, prop::option::weighted(0.3, 0..1_300_usize));
    let rates = (prop::option::weighted(0.3, percent()), prop::option::weighted(0.3, percent()));
    ((maybe(), maybe(), maybe(), maybe(), maybe()), counts, rates, any::<[u16; 3]>()).prop_map(
        |(
            (min, max, exposure, per_borrower, fee),
            (regions, funded, off, due),
            (penalty, rate),
            [periods_max, draws, late],
        )| {
            let fee = fee.map(|amount| FeeRule { amount, percent: Percent::ZERO });
            Product {
                amount: Band { min, max },
                rate: Band { min: None, max: rate },
                periods: Band { min: None, max: Some(periods_max) },
                limits: LendingLimits {
                    exposure,
                    exposure_per_borrower: per_borrower,
                    regions: (0..regions).collect(),
                    ..LendingLimits::default()
                },
                funders: funders(funded),
                penalty_multiple: penalty,
                holidays: Some(Arc::new(Holidays { days_off: days(off), ..Holidays::default() })),
                terms: SpecifiedTerms { due_dates: due.map(days), ..SpecifiedTerms::default() },
                draws_max: Some(draws),
                write_off_days: Some(late),
                fees: Fees { disbursement: fee, ..Fees::default() },
                ..product()
            }
        },
    )
}

proptest! {
    /// A product is either rejected at admission, or its encoding round-trips and a book applies it.
    #[test]
    fn accepted_products_decode_and_apply(product in any_product()) {
        let status = put_product_status(&product);
        let command = LoanCommand::PutProduct(Box::new(product));
        if status == ProductStatus::Created {
            prop_assert_eq!(LoanCommand::decode(&command.encode()), Ok(command));
        }
    }
}

/// A restart decodes these commands. Loans, agreements and payment files have their own tests.
#[test]
fn all_command_kinds_round_trip() {
    let (accounts, transfers) = ([Account::default(); 2], [Transfer::default(); 3]);
    let commands = [
        Command::Pulse,
        Command::CreateAccounts(&accounts),
        Command::CreateTransfers(&transfers),
        Command::CreateTransfersWithBalances(&transfers),
        Command::OpenAccounts(&[]),
        Command::SetLimits(&[]),
        Command::EndChains(&[]),
        Command::Behave(&Behaviour::NEWEST),
        Command::Caller("person/clerk-1"),
    ];
    for command in commands {
        let (number, body) = command.encode();
        assert_eq!(Command::decode(number, body).unwrap().encode(), (number, body), "{command:?}");
    }
}
