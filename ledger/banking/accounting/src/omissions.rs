//! What an accountant may have forgotten when a month or a year ends: a revaluation, and differences that no booking has cleared.

use crate::business_year::BusinessYear;
use crate::chart::{AccountKind, Chart};
use crate::exchange::{positions, revaluation};
use crate::error::AccountingError;
use crate::balances::BalanceSource;
use crate::internal;
use crate::rates::Rates;
use crate::statements::balances;
use crate::sum::PostingSide;
use fen_book::loan::control::Role;
use fen_connection::Connection;
use fen_terms::{Day, shown};
use std::fmt;

/// Something that seems forgotten.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Omission {
    /// A position did not stand at what it was worth on the last day.
    Revaluation {
        /// The foreign currency.
        ledger: u32,
        /// The bank's own.
        base_currency: u32,
        /// Which day.
        day: Day,
        /// A gain (credit) or a loss, and how much.
        result: (PostingSide, u128),
    },
    /// There are positions, and no rates to see what they were worth.
    Rates {
        /// The foreign currencies.
        ledgers: Vec<u32>,
    },
    /// An account stands where its kind never does by itself.
    Difference {
        /// Number and name.
        account: String,
        /// Its ledger.
        ledger: u32,
        /// On which side.
        side: PostingSide,
        /// How much.
        amount: u128,
    },
}

impl fmt::Display for Omission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Revaluation { ledger, base_currency, day, result: (side, amount) } => {
                let kind = if *side == PostingSide::Credit { "gain" } else { "loss" };
                let (currency, amount) = (shown::currency(*ledger), shown::unsigned_money(*base_currency, *amount));
                write!(
                    f,
                    "the position in {currency} was not revalued on {day}: a {kind} of {amount} is missing"
                )
            }
            Self::Rates { ledgers } => {
                let names: Vec<String> = ledgers.iter().map(|ledger| shown::currency(*ledger)).collect();
                write!(f, "whether positions in {} were revalued: state --rates to see it", names.join(", "))
            }
            Self::Difference { account, ledger, side, amount } => {
                let side = if *side == PostingSide::Debit { "debit" } else { "credit" };
                let (currency, amount) = (shown::currency(*ledger), shown::unsigned_money(*ledger, *amount));
                write!(
                    f,
                    "{account} stands at {amount} {currency} on the {side} side: an entry may be missing"
                )
            }
        }
    }
}

/// What seems forgotten at the end of a month, a quarter or a year.
///
/// # Errors
/// Any [`AccountingFault`].
pub fn check_period_end(
    books: &dyn Connection,
    chart: &Chart,
    rates: Option<&Rates>,
    BusinessYear { last, .. }: BusinessYear,
) -> Result<Vec<Omission>, AccountingError> {
    let mut omissions = Vec::new();
    if let Some(rates) = rates {
        for revalued in revaluation(books, chart, rates, last)? {
            if revalued.entry.is_some() {
                let (ledger, base_currency) = (revalued.position.ledger, chart.currency.number());
                omissions.push(Omission::Revaluation { ledger, base_currency, day: last, result: revalued.result });
            }
        }
    } else {
        let open =
            positions(books, chart.currency)?.into_iter().filter(|position| !position.position.is_balanced());
        let ledgers: Vec<u32> = open.map(|position| position.ledger).collect();
        if !ledgers.is_empty() {
            omissions.push(Omission::Rates { ledgers });
        }
    }
    omissions.extend(differences(books, chart, last)?);
    Ok(omissions)
}

/// Money on its way that never arrived, and accounts on the side where their kind does not stand.
fn differences(books: &dyn Connection, chart: &Chart, day: Day) -> Result<Vec<Omission>, AccountingError> {
    // Allowances stand against assets, positions on either side, who shares in loans owes or is owed, and borrowers may pay interest
    // before it is earned.
    let is_two_sided = |index: usize| {
        let account = &chart.accounts[index];
        let is_position_account = [internal::POSITION, internal::EQUIVALENT]
            .iter()
            .any(|code| chart.index_of(BalanceSource::Code(*code)) == Some(index));
        is_position_account
            || account.roles.iter().any(|role| {
                let is_funder_account = role.name().starts_with("funder_payable");
                is_funder_account
                    || matches!(role, Role::Provision | Role::Sold | Role::Suspense | Role::InterestAccrued)
            })
    };
    let mut omissions = Vec::new();
    for ((ledger, index), sum) in balances(books, chart, day)? {
        let account = &chart.accounts[index];
        let (side, amount) = sum.net();
        let is_normal_side = (side == PostingSide::Debit) == account.kind.is_debit();
        let is_checked_kind = matches!(account.kind, AccountKind::Asset | AccountKind::Liability);
        if sum.is_balanced() || is_normal_side || !is_checked_kind || is_two_sided(index) {
            continue;
        }
        let amount = amount.get().unwrap_or(u128::MAX);
        omissions.push(Omission::Difference { account: account.title(), ledger, side, amount });
    }
    Ok(omissions)
}
