//! Month-end and year-end checks for likely omissions: a missing revaluation, and differences that no posting
//! has cleared.

use crate::balances::ChartMappingKey;
use crate::chart::{AccountKind, Chart};
use crate::days::current_business_date;
use crate::error::AccountingError;
use crate::exchange::plan_revaluation;
use crate::internal;
use crate::rates::ExchangeRates;
use crate::statements::balance_sheet_totals;
use crate::sum::PostingSide;
use fen_book::BusinessDate;
use fen_book::loan::control::Role;
use fen_connection::Connection;
use fen_terms::{Day, shown};
use std::fmt;

/// A likely omission at the end of a period.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PeriodEndOmission {
    /// A position was not carried at its value on the last day of the period.
    Revaluation {
        /// The foreign currency.
        ledger: u32,
        /// The bank's base currency.
        base_currency: u32,
        /// The date of the missing revaluation.
        day: Day,
        /// The side (credit for a gain, debit for a loss) and the amount.
        gain_or_loss: (PostingSide, u128),
    },
    /// Positions exist, but no rates were supplied to value them.
    MissingExchangeRates {
        /// The foreign currencies.
        ledgers: Vec<u32>,
    },
    /// An account has a balance on the side that is abnormal for its kind.
    AbnormalBalance {
        /// The account's number and name.
        account: String,
        /// The account's ledger.
        ledger: u32,
        /// The side of the balance.
        side: PostingSide,
        /// The amount of the balance.
        amount: u128,
    },
}

impl fmt::Display for PeriodEndOmission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Revaluation { ledger, base_currency, day, gain_or_loss: (side, amount) } => {
                let kind = if *side == PostingSide::Credit { "gain" } else { "loss" };
                let (currency, amount) =
                    (shown::currency(*ledger), shown::unsigned_money(*base_currency, *amount));
                write!(
                    f,
                    "the position in {currency} was not revalued on {day}: a {kind} of {amount} is missing"
                )
            }
            Self::MissingExchangeRates { ledgers } => {
                let names: Vec<String> = ledgers.iter().map(|ledger| shown::currency(*ledger)).collect();
                write!(f, "whether positions in {} were revalued: pass --rates to check", names.join(", "))
            }
            Self::AbnormalBalance { account, ledger, side, amount } => {
                let side = if *side == PostingSide::Debit { "debit" } else { "credit" };
                let (currency, amount) = (shown::currency(*ledger), shown::unsigned_money(*ledger, *amount));
                write!(
                    f,
                    "{account} has a balance of {amount} {currency} on the {side} side: an entry may \
                     be missing"
                )
            }
        }
    }
}

/// Returns the likely omissions at the end of a month, quarter or year.
///
/// # Errors
/// May return any [`AccountingError`].
pub fn check_period_end(
    books: &dyn Connection,
    chart: &Chart,
    rates: Option<&ExchangeRates>,
    last_day: Day,
) -> Result<Vec<PeriodEndOmission>, AccountingError> {
    let mut omissions = Vec::new();
    if let Some(rates) = rates {
        for revalued in plan_revaluation(books, chart, rates, last_day)? {
            if revalued.entry.is_some() {
                let (ledger, base_currency) = (revalued.position.ledger, chart.currency.number());
                omissions.push(PeriodEndOmission::Revaluation {
                    ledger,
                    base_currency,
                    day: last_day,
                    gain_or_loss: revalued.gain_or_loss,
                });
            }
        }
    } else {
        omissions.extend(find_open_positions(books, last_day)?);
    }
    omissions.extend(find_balance_anomalies(books, chart, last_day)?);
    Ok(omissions)
}

/// Returns the currencies in which the bank had a position at the end of a day, if there are any. This needs no chart.
///
/// # Errors
/// Returns an error if a ledger request fails.
pub fn find_open_positions(
    books: &dyn Connection,
    day: Day,
) -> Result<Option<PeriodEndOmission>, AccountingError> {
    let mut lines = books.trial_balance(None)?;
    let is_position = |code: u16| code == internal::POSITION_ACCOUNT_CODE;
    if lines.iter().any(|line| is_position(line.code)) && current_business_date(books)? > Some(day) {
        lines = books.trial_balance(Some(BusinessDate::from(day)))?;
    }
    let open = lines.iter().filter(|line| is_position(line.code) && line.debits != line.credits);
    let ledgers: Vec<u32> = open.map(|line| line.ledger).collect();
    Ok((!ledgers.is_empty()).then_some(PeriodEndOmission::MissingExchangeRates { ledgers }))
}

/// Finds money in transit that never arrived, and accounts whose balance is on the abnormal side for their
/// kind.
fn find_balance_anomalies(
    books: &dyn Connection,
    chart: &Chart,
    day: Day,
) -> Result<Vec<PeriodEndOmission>, AccountingError> {
    // These may be on either side: allowances offset assets, positions are long or short, and borrowers may pay
    // interest before it is earned.
    let is_two_sided = |index: usize| {
        let account = &chart.accounts[index];
        let is_position_account = [internal::POSITION_ACCOUNT_CODE, internal::EQUIVALENT_ACCOUNT_CODE]
            .iter()
            .any(|code| chart.index_of(ChartMappingKey::AccountCode(*code)) == Some(index));
        is_position_account
            || account
                .control_account_roles
                .iter()
                .any(|role| matches!(role, Role::Provision | Role::Suspense | Role::InterestAccrued))
    };
    let mut omissions = Vec::new();
    for ((ledger, index), sum) in balance_sheet_totals(books, chart, day)? {
        let account = &chart.accounts[index];
        let (side, amount) = sum.net_balance();
        let is_normal_side = (side == PostingSide::Debit) == account.kind.is_debit();
        let is_checked_kind = matches!(account.kind, AccountKind::Asset | AccountKind::Liability);
        if sum.is_balanced() || is_normal_side || !is_checked_kind || is_two_sided(index) {
            continue;
        }
        let amount = amount.get().unwrap_or(u128::MAX);
        omissions.push(PeriodEndOmission::AbnormalBalance { account: account.title(), ledger, side, amount });
    }
    Ok(omissions)
}
