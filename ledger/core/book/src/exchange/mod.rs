//! Currency exchange: the bank's dated rates, the quote that follows from them, and its postings.
//!
//! Each ledger has one currency and balances on its own. An exchange therefore passes through the bank's **position**
//! account in each foreign currency, and the **equivalent** account that holds its cost in the base currency.
//!
//! | a customer | in the foreign currency | in the base currency |
//! |---|---|---|
//! | buys dollars | position -> customer | customer -> equivalent -> margin |
//! | sells dollars | customer -> position | equivalent -> customer, margin |
//!
//! **Invariants.** All rates have one base currency. Every shard has all rates, and the accounts that their exchanges
//! use. A customer never receives more value than they pay.

mod quote;
mod rate;

pub use quote::{Quote, QuoteRequest, QuoteStatus, equivalent_account, margin_account, position_account};
pub use rate::{ExchangeRate, PARTS_PER_MILLION, RATE_DECIMALS};

use crate::Book;
use crate::context::CommandContext;
use crate::quantity::{LedgerCode, Timestamp};
use crate::status::agreement::AgreementStatus as Status;
use fen_terms::Day;

/// The number of days after its date on which a rate can be quoted. It outlasts the longest closure of a currency market.
pub const QUOTED_RATE_AGE_DAYS_MAX: i32 = 10;

impl Book {
    /// Returns all exchange rates with their dates, by currency and date.
    pub fn exchange_rates(&self) -> impl Iterator<Item = (Day, ExchangeRate)> {
        self.account_restrictions.exchange_rates.iter().map(|((_, from), rate)| (*from, *rate))
    }

    fn base_ledger(&self) -> Option<LedgerCode> {
        self.exchange_rates().next().map(|(_, rate)| rate.base_ledger)
    }

    /// Adds or corrects the rate of a day, and opens the accounts of its currency.
    pub(crate) fn set_exchange_rate(
        &mut self,
        (from, rate): (Day, ExchangeRate),
        last: Timestamp,
        context: &CommandContext<'_>,
    ) -> Status {
        if !rate.is_valid() {
            return Status::ExchangeRateIsInvalid;
        }
        if self.base_ledger().is_some_and(|base| base != rate.base_ledger) {
            return Status::LedgerMustNotChange;
        }
        let (register, key) = (&mut self.account_restrictions, (rate.ledger.get(), from));
        match register.exchange_rates.get(&key) {
            Some(known) if *known == rate => return Status::Exists,
            Some(_) if register.periods_closed_through >= Some(from) => return Status::PeriodIsClosed,
            Some(_) | None => drop(register.exchange_rates.insert(key, rate)),
        }
        let ExchangeRate { ledger, base_ledger, .. } = rate;
        let mut accounts = vec![
            position_account(ledger),
            equivalent_account(ledger, base_ledger),
            margin_account(base_ledger),
        ];
        accounts.retain(|account| self.accounts.slot_of(account.id).is_none());
        self.create_accounts(&accounts, last, context);
        Status::Created
    }

    /// Returns the rate of a currency that can be quoted today.
    fn quoted_rate(&self, ledger: LedgerCode) -> Result<ExchangeRate, QuoteStatus> {
        if self.base_ledger() == Some(ledger) {
            return Ok(ExchangeRate::of_base(ledger));
        }
        let today = self.booking_date_of(self.clock.plus(1));
        let mut started =
            self.account_restrictions.exchange_rates.range((ledger.get(), Day::MIN)..=(ledger.get(), today));
        let ((_, from), rate) = started.next_back().ok_or(QuoteStatus::ExchangeRateNotFound)?;
        let is_stale = from.days_until(today) > QUOTED_RATE_AGE_DAYS_MAX;
        if is_stale { Err(QuoteStatus::ExchangeRateIsStale) } else { Ok(*rate) }
    }

    /// Quotes an exchange at today's rates, with the higher of their margins. Returns `None` if the payer's account does
    /// not exist.
    pub fn quote_exchange(&self, request: &QuoteRequest) -> Option<Result<Quote, QuoteStatus>> {
        let ledger = self.account(request.account_id)?.ledger;
        Some(self.quoted_rate(ledger).and_then(|sold| {
            let bought = self.quoted_rate(request.to_ledger)?;
            Quote::new(request.amount, (&sold, &bought), sold.margin_ppm.max(bought.margin_ppm))
        }))
    }
}
