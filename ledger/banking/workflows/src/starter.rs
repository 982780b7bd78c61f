//! Sets up a starter bank: a chart of accounts, the bank's own accounts, sample products and the business date.
//!
//! **Invariant.** It only adds what is missing, and only to an empty ledger or to one that it has set up itself. An
//! interrupted set-up therefore resumes, and a repeated one replaces no product or file that the bank has changed.

use crate::order::CommandError;
use fen_book::{Account, AccountFlags, AccountId, BusinessDate, Code, LedgerCode, ProductNumber};
use fen_connection::{Connection, ConnectionError, report_query};
use fen_json::product_values::{read_deposit_product, read_product};
use fen_ledger::{AccountSearch, Period};
use fen_terms::Currency;
use serde_json::json;
use std::path::{Path, PathBuf};
use thiserror::Error;

/// The name of the chart of accounts in a directory of payment files and settings.
pub const CHART_FILE: &str = "chart.toml";

const CHART: &str = include_str!("../../../../ops/examples/gl/small-bank.toml");
const PRODUCT_NAMES: &str = include_str!("starter/console.toml");

/// The `user_data_32` of the accounts, by which a set-up recognises its own bank.
const STARTER_MARK: u32 = u32::from_be_bytes(*b"init");

/// The bank's cash.
pub const CASH_ACCOUNT: AccountId = bank_account(1);
/// The bank's share capital.
pub const CAPITAL_ACCOUNT: AccountId = bank_account(2);
/// The bank's personnel expenses.
pub const SALARIES_ACCOUNT: AccountId = bank_account(3);
/// The bank's other operating expenses.
pub const PREMISES_ACCOUNT: AccountId = bank_account(4);

/// The bank's own accounts, each with its code in the chart.
const ACCOUNTS: [(AccountId, u16); 4] =
    [(CASH_ACCOUNT, 1001), (CAPITAL_ACCOUNT, 3001), (SALARIES_ACCOUNT, 5201), (PREMISES_ACCOUNT, 5301)];

/// A loan product with equal monthly instalments.
#[derive(Clone, Copy, Debug)]
pub struct StarterProduct {
    /// The product's number.
    pub id: ProductNumber,
    /// The interest rate, in percent a year.
    pub annual_percent: u128,
    /// The number of instalments.
    pub term_months: u128,
}

/// The products for instalment loans.
pub const LOAN_PRODUCTS: [StarterProduct; 3] = [
    StarterProduct { id: ProductNumber(1), annual_percent: 18, term_months: 12 },
    StarterProduct { id: ProductNumber(2), annual_percent: 14, term_months: 24 },
    StarterProduct { id: ProductNumber(3), annual_percent: 21, term_months: 6 },
];

/// The product for loans that are repaid from takings.
pub const TAKINGS_PRODUCT: ProductNumber = ProductNumber(4);

/// The deposit product for savings.
pub const SAVINGS_PRODUCT: u128 = 201;

const fn bank_account(number: u128) -> AccountId {
    AccountId::new(u128::MAX << 64 | number)
}

/// The reason why a bank was not set up.
#[derive(Debug, Error)]
pub enum StarterError {
    /// The ledger has accounts, and is not a starter bank in this currency.
    #[error("the ledger already has accounts, and is not a starter bank in this currency")]
    NotEmpty,
    /// The ledger rejected a step with this status.
    #[error("the ledger rejected the set-up: {0}")]
    Rejected(&'static str),
    /// A file of settings cannot be written.
    #[error("{}: {}", .0.display(), .1)]
    File(PathBuf, std::io::Error),
    /// A command has no outcome. A retry resumes.
    #[error(transparent)]
    Command(#[from] CommandError),
}

impl From<ConnectionError> for StarterError {
    fn from(error: ConnectionError) -> Self {
        Self::Command(error.into())
    }
}

/// Returns whether the ledger is empty or a starter bank, in this currency if one is given.
fn accepts_set_up(books: &dyn Connection, currency: Option<Currency>) -> Result<bool, ConnectionError> {
    if let Some(cash) = books.account(CASH_ACCOUNT)? {
        let has_currency = currency.is_none_or(|currency| currency.number() == cash.ledger.get());
        return Ok(cash.user_data_32 == STARTER_MARK && has_currency);
    }
    let search = AccountSearch { limit: 1, ..AccountSearch::default() };
    Ok(books.find_accounts(search, Period::All, None)?.0.is_empty())
}

/// Returns whether a set-up is possible, and has not finished for this directory of settings.
///
/// # Errors
/// Same as [`Connection::read`].
pub fn is_needed(books: &dyn Connection, directory: &Path) -> Result<bool, ConnectionError> {
    Ok(!directory.join(CHART_FILE).exists() && accepts_set_up(books, None)?)
}

/// Sets up the bank. `first_day` becomes the business date unless there is one. Each of the `directories` gets the chart
/// and the names of the products.
///
/// # Errors
/// May return any [`StarterError`].
pub fn set_up_bank(
    books: &dyn Connection,
    currency: Currency,
    first_day: BusinessDate,
    directories: &[PathBuf],
) -> Result<(), StarterError> {
    if !accepts_set_up(books, Some(currency))? {
        return Err(StarterError::NotEmpty);
    }
    let accounts = ACCOUNTS.map(|(id, code)| Account {
        id,
        ledger: LedgerCode::new(currency.number()),
        code: Code::new(code),
        flags: AccountFlags::NONE,
        user_data_32: STARTER_MARK,
        ..Account::default()
    });
    books
        .create_accounts(&accounts)?
        .iter()
        .try_for_each(|outcome| require_success(outcome.status.name()))?;
    add_missing_products(books, currency.number())?;
    if books.day_end_status()?.business_date.is_none() {
        require_success(books.run_day_end(BusinessDate::new(first_day.get() - 1))?.outcome.status.name())?;
    }
    let chart = CHART.replacen("currency = \"CNY\"", &format!("currency = \"{currency}\""), 1);
    for directory in directories {
        // The chart comes last, because it marks the set-up as finished.
        for (name, text) in [("console.toml", PRODUCT_NAMES), (CHART_FILE, &chart)] {
            let path = directory.join(name);
            if !path.exists() {
                let written = std::fs::create_dir_all(directory).and_then(|()| std::fs::write(&path, text));
                written.map_err(|error| StarterError::File(path, error))?;
            }
        }
    }
    Ok(())
}

fn require_success(status: &'static str) -> Result<(), StarterError> {
    if matches!(status, "created" | "exists") { Ok(()) } else { Err(StarterError::Rejected(status)) }
}

fn add_missing_products(books: &dyn Connection, ledger: u32) -> Result<(), StarterError> {
    let provisioning =
        json!({"normal": "1", "special_mention": "5", "substandard": "30", "doubtful": "60", "loss": "100"});
    let instalments = LOAN_PRODUCTS.map(|product| {
        json!({
            "id": product.id.to_string(), "ledger": ledger, "annual_rate": product.annual_percent.to_string(),
            "periods": product.term_months, "period": {"unit": "month", "every": 1},
            "amortisation": "equal_instalment", "auto_debit": true, "provisioning": provisioning,
        })
    });
    let takings = json!({"id": TAKINGS_PRODUCT.to_string(), "ledger": ledger, "provisioning": provisioning});
    for terms in instalments.iter().chain([&takings]) {
        let product = read_product(terms).map_err(CommandError::from)?;
        if books.products(vec![ProductNumber(product.id)])?.iter().all(Option::is_none) {
            require_success(books.put_product(product)?.status.name())?;
        }
    }
    let (id, existing) = (SAVINGS_PRODUCT.to_string(), books.run_report(report_query::DepositProducts(()))?);
    if existing.iter().flatten().all(|product| product.product_id != id) {
        let savings = read_deposit_product(&json!({"id": id, "ledger": ledger, "annual_rate": "1.8"}));
        require_success(books.put_deposit_product(savings.map_err(CommandError::from)?)?.status.name())?;
    }
    Ok(())
}
