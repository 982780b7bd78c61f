//! A loan event whose account is on another shard than its loan.
//!
//! The event posts the transfers that it would in one book. Those that debit or credit the account are its *legs*. Like any
//! [payment between shards](crate::clearing), a leg has a record on both shards, so the account's statement and the loan's
//! are both complete.
//!
//! ```text
//! loan's shard      plans the event, which gives its legs
//! account's shard   reports the account's standing, and claims the legs if the account accepts them
//! loan's shard      plans again with that standing, and posts or rejects the event if it still has those legs
//! account's shard   posts or releases the legs
//! ```
//! The standing enters the ordinary rules where they would read the account, so the status is that of one book.

use crate::outcome::TimestampedStatus;
use crate::quantity::{AccountId, Amount, LedgerCode};
use crate::transfer::{Transfer, TransferFlags};
use fen_loans::money::Money;
use fen_loans::status::LoanStatus;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// What the rules of a loan event read from its account. The default describes a missing account.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct AccountStanding {
    /// The amount that the account can spend before it reaches its limit.
    pub spendable: Amount,
    /// The part of the payment that counts as the payer's spending.
    pub(crate) counted_spending: u64,
    pub(crate) ledger: LedgerCode,
    /// The number of the status with which the account rejects the payment, or zero.
    pub(crate) rejection: u16,
    pub(crate) is_closed: u8,
    pub(crate) is_customer_closed: u8,
}

impl AccountStanding {
    /// Returns the reason why the account, if it exists, rejects the payment.
    pub fn rejection(&self) -> Option<LoanStatus> {
        LoanStatus::from_number(self.rejection).filter(|status| *status != LoanStatus::Created)
    }

    /// Returns whether the account can be debited or credited with these legs, of which there is at least one.
    pub fn accepts(&self, legs: &[Transfer]) -> bool {
        self.rejection().is_none() && legs.first().is_some_and(|leg| leg.ledger == self.ledger)
    }

    /// Rejects the payment because this record has the id of a leg.
    pub fn reject_used_id(&mut self, record: &Transfer) {
        let has_failed = record.flags.contains(TransferFlags::BURNED);
        let status =
            if has_failed { LoanStatus::IdAlreadyFailed } else { LoanStatus::ExistsWithDifferentFields };
        self.rejection = status.number();
    }
}

/// An event's account, as the loan's shard sees it.
#[derive(Clone, Debug)]
pub struct RemoteAccount {
    /// The account.
    pub id: AccountId,
    /// What its shard has reported. Until then, the account is assumed to accept anything.
    pub standing: Option<AccountStanding>,
    /// This shard's records of the legs to which the standing refers.
    pub legs: Vec<Transfer>,
}

impl RemoteAccount {
    /// Checks that the account exists, has this currency and is open.
    pub(crate) fn check(&self, ledger: LedgerCode) -> Result<(), LoanStatus> {
        let Some(standing) = self.standing else { return Ok(()) };
        if standing.ledger.is_zero() {
            return Err(LoanStatus::AccountNotFound);
        }
        if standing.ledger != ledger {
            return Err(LoanStatus::AccountHasDifferentLedger);
        }
        if standing.is_closed == 0 { Ok(()) } else { Err(LoanStatus::AccountAlreadyClosed) }
    }

    /// Returns the reason why the account's shard has not claimed the legs, if there are any.
    pub(crate) fn rejection(&self) -> Option<LoanStatus> {
        let ledger = self.legs.first()?.ledger;
        self.standing?.rejection().or(self.check(ledger).err())
    }

    pub(crate) fn is_customer_closed(&self) -> bool {
        self.standing.is_some_and(|standing| standing.is_customer_closed != 0)
    }

    pub(crate) fn spendable(&self) -> Option<Money> {
        Money::from_amount(self.standing?.spendable)
    }
}

/// The result of an event on its loan's shard.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LoanSideResult {
    /// The event is posted or rejected.
    Decided(TimestampedStatus<LoanStatus>),
    /// The event has had no effect, and would have these legs, each from payer to payee.
    Legs(Vec<Transfer>),
}
