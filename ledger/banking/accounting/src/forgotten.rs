//! What an accountant may have forgotten when a month or a year ends: a revaluation, and differences that no booking has cleared.

use crate::business_year::BusinessYear;
use crate::chart::{AccountKind, Chart};
use crate::exchange::{positions, revaluation};
use crate::fault::AccountingFault;
use crate::held::BalanceSource;
use crate::own;
use crate::rates::Rates;
use crate::statements::balances;
use crate::sum::PostingSide;
use fen_book::loan::control::Role;
use fen_connection::Connection;
use fen_terms::{Day, shown};
use std::fmt;

/// Something that seems forgotten.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Forgotten {
    /// A position did not stand at what it was worth on the last day.
    Revaluation {
        /// The foreign currency.
        ledger: u32,
        /// The bank's own.
        own: u32,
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

impl fmt::Display for Forgotten {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Revaluation { ledger, own, day, result: (side, amount) } => {
                let what = if *side == PostingSide::Credit { "gain" } else { "loss" };
                let (currency, amount) = (shown::currency(*ledger), shown::unsigned_money(*own, *amount));
                write!(
                    f,
                    "the position in {currency} was not revalued on {day}: a {what} of {amount} is missing"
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
pub fn at_the_end(
    books: &dyn Connection,
    chart: &Chart,
    rates: Option<&Rates>,
    BusinessYear { last, .. }: BusinessYear,
) -> Result<Vec<Forgotten>, AccountingFault> {
    let mut all = Vec::new();
    if let Some(rates) = rates {
        for revalued in revaluation(books, chart, rates, last)? {
            if revalued.entry.is_some() {
                let (ledger, own) = (revalued.position.ledger, chart.currency.number());
                all.push(Forgotten::Revaluation { ledger, own, day: last, result: revalued.result });
            }
        }
    } else {
        let open =
            positions(books, chart.currency)?.into_iter().filter(|position| !position.position.is_even());
        let ledgers: Vec<u32> = open.map(|position| position.ledger).collect();
        if !ledgers.is_empty() {
            all.push(Forgotten::Rates { ledgers });
        }
    }
    all.extend(differences(books, chart, last)?);
    Ok(all)
}

/// Money on its way that never arrived, and accounts on the side where their kind does not stand.
fn differences(books: &dyn Connection, chart: &Chart, day: Day) -> Result<Vec<Forgotten>, AccountingFault> {
    // Allowances stand against assets, positions on either side, who shares in loans owes or is owed, and borrowers may pay interest
    // before it is earned.
    let is_two_sided = |place: usize| {
        let account = &chart.accounts[place];
        let is_of_positions = [own::POSITION, own::EQUIVALENT]
            .iter()
            .any(|code| chart.place(BalanceSource::Code(*code)) == Some(place));
        is_of_positions
            || account.roles.iter().any(|role| {
                let is_of_funders = role.name().starts_with("funder_payable");
                is_of_funders
                    || matches!(role, Role::Provision | Role::Sold | Role::Suspense | Role::InterestAccrued)
            })
    };
    let mut all = Vec::new();
    for ((ledger, place), sum) in balances(books, chart, day)? {
        let account = &chart.accounts[place];
        let (side, amount) = sum.net();
        let is_own_side = (side == PostingSide::Debit) == account.kind.is_debit();
        let may_be_asked = matches!(account.kind, AccountKind::Asset | AccountKind::Liability);
        if sum.is_even() || is_own_side || !may_be_asked || is_two_sided(place) {
            continue;
        }
        let amount = amount.get().unwrap_or(u128::MAX);
        all.push(Forgotten::Difference { account: account.title(), ledger, side, amount });
    }
    Ok(all)
}
