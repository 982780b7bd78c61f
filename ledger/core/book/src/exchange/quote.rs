//! The amounts of an exchange, and the transfers that post it.

use super::ExchangeRate;
use crate::account::Account;
use crate::quantity::{AccountId, Amount, Code, LedgerCode, TransferId};
use crate::transfer::Transfer;
use crate::voucher::{
    EQUIVALENT_ACCOUNT_CODE, MARGIN_ACCOUNT_CODE, POSITION_ACCOUNT_CODE, general_ledger_account_id, purpose,
};

fen_terms::named! {
    /// Whether an exchange can be quoted.
    QuoteStatus {
        /// It can.
        Created = 0, "created";
        /// One of the currencies has no rate that has started.
        ExchangeRateNotFound = 1, "exchange_rate_not_found";
        /// The latest rate of one of the currencies is too old.
        ExchangeRateIsStale = 2, "exchange_rate_is_stale";
        /// Both sides have the same currency.
        LedgersMustBeDifferent = 3, "ledgers_must_be_different";
        /// The amount buys less than one minor unit.
        NothingWouldBeReceived = 4, "nothing_would_be_received";
        /// A result is more than an amount can hold.
        ExchangeOverflows = 5, "exchange_overflows";
    }
}

/// An exchange to be quoted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct QuoteRequest {
    /// The payer's account, whose currency is sold.
    pub account_id: AccountId,
    /// The amount that it pays.
    pub amount: Amount,
    /// The currency that is bought.
    pub to_ledger: LedgerCode,
}

/// The amounts of an exchange.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Quote {
    /// The currency that is paid.
    pub ledger: LedgerCode,
    /// The amount that is paid.
    pub amount: Amount,
    /// The currency that is received.
    pub to_ledger: LedgerCode,
    /// The amount that is received.
    pub received: Amount,
    /// The bank's base currency.
    pub base_ledger: LedgerCode,
    /// The value of what is received, in the base currency.
    pub value: Amount,
    /// The rest of the value of what is paid, which the bank keeps.
    pub margin: Amount,
}

fn exchange_account(purpose: u128, currency: LedgerCode, ledger: LedgerCode, code: u16) -> Account {
    let id = general_ledger_account_id(purpose, currency.get().into());
    Account { id, ledger, code: Code::new(code), ..Account::default() }
}

/// Returns the bank's position in a foreign currency. A credit balance means that it holds more than it owes.
pub fn position_account(foreign: LedgerCode) -> Account {
    exchange_account(purpose::FX_POSITION_ACCOUNT, foreign, foreign, POSITION_ACCOUNT_CODE)
}

/// Returns the account for the cost of a position in the base currency.
pub fn equivalent_account(foreign: LedgerCode, base: LedgerCode) -> Account {
    exchange_account(purpose::FX_EQUIVALENT_ACCOUNT, foreign, base, EQUIVALENT_ACCOUNT_CODE)
}

/// Returns the account for the bank's exchange margin.
pub fn margin_account(base: LedgerCode) -> Account {
    exchange_account(purpose::FX_MARGIN_ACCOUNT, base, base, MARGIN_ACCOUNT_CODE)
}

impl Quote {
    /// Quotes the sale of an amount of one currency for another.
    ///
    /// # Errors
    /// Returns the reason why there is no quote.
    pub fn new(
        amount: Amount,
        (sold, bought): (&ExchangeRate, &ExchangeRate),
        margin_ppm: u32,
    ) -> Result<Self, QuoteStatus> {
        if sold.ledger == bought.ledger {
            return Err(QuoteStatus::LedgersMustBeDifferent);
        }
        let quote = || {
            let received = sold.buys(amount, bought, margin_ppm)?;
            let value = bought.value_of(received)?;
            let margin = sold.value_of(amount)?.checked_sub(value)?;
            let (ledger, to_ledger, base_ledger) = (sold.ledger, bought.ledger, sold.base_ledger);
            Some(Self { ledger, amount, to_ledger, received, base_ledger, value, margin })
        };
        let quote = quote().ok_or(QuoteStatus::ExchangeOverflows)?;
        if quote.received.is_zero() { Err(QuoteStatus::NothingWouldBeReceived) } else { Ok(quote) }
    }

    /// Returns the bank's accounts that the postings use.
    pub fn accounts(&self) -> Vec<Account> {
        let foreign = [self.ledger, self.to_ledger].into_iter().filter(|ledger| *ledger != self.base_ledger);
        let positions =
            foreign.flat_map(|one| [position_account(one), equivalent_account(one, self.base_ledger)]);
        positions.chain((!self.margin.is_zero()).then(|| margin_account(self.base_ledger))).collect()
    }

    /// Returns the transfers of the exchange, without ids. The first is the payer's, and one credits the payee.
    pub fn postings(&self, payer: AccountId, payee: AccountId) -> Vec<Transfer> {
        let Self { ledger: from, to_ledger: to, base_ledger: base, .. } = *self;
        let equivalent = |foreign| equivalent_account(foreign, base).id;
        // The value of what is paid arrives here, and is divided between the payee's side and the margin.
        let source = equivalent(if from == base { to } else { from });
        let post = |debit, credit, amount, ledger| {
            Transfer::payment(TransferId::ZERO, debit, credit, amount, ledger)
        };
        let postings = [
            Some(post(
                payer,
                if from == base { source } else { position_account(from).id },
                self.amount,
                from,
            )),
            (from != base && to != base).then(|| post(source, equivalent(to), self.value, base)),
            Some(post(if to == base { source } else { position_account(to).id }, payee, self.received, to)),
            (!self.margin.is_zero()).then(|| post(source, margin_account(base).id, self.margin, base)),
        ];
        postings.into_iter().flatten().collect()
    }
}
