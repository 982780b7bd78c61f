//! Cards and the bank's card accounts in the ledger.
//!
//! A card is a [record log](crate::record_log) named by its token. Each record holds the card's whole state: the
//! account in `user_data_128`, the programme in `user_data_64`, and 1 in `user_data_32` if the card is blocked.

use super::api::ApiError;
use super::config::ProgrammeId;
use super::token::CardToken;
use crate::record_log::{Appended, RecordLog, halves};
use fen_book::{Account, AccountFlags, AccountId, Code, CreateAccountStatus, LedgerCode, Transfer};
use fen_connection::Connection;
use fen_terms::Currency;

const CARD_RECORD_CODE: u16 = 9_700;
const SETTLEMENT_ACCOUNT_CODE: u16 = 9_700;
const SUSPENSE_ACCOUNT_CODE: u16 = 9_701;
/// The number of conflicts with other writers after which a request fails.
pub(super) const ATTEMPTS_MAX: usize = 64;

/// The bank's two card accounts in one currency. Every shard holds a part of each.
#[derive(Clone, Copy, Debug)]
pub(super) struct BankAccounts {
    /// The amount owed to the processor.
    pub(super) settlement: AccountId,
    /// Captures that no cardholder paid, and refunds that no cardholder received.
    pub(super) suspense: AccountId,
}

impl BankAccounts {
    pub(super) fn of(currency: Currency) -> Self {
        // The last byte matches no control, clearing or general ledger account.
        let id = |purpose: u128| {
            AccountId::new(
                u128::from(u64::MAX) << 64 | u128::from(currency.number()) << 12 | purpose << 8 | 0xfc,
            )
        };
        Self { settlement: id(1), suspense: id(2) }
    }

    /// Opens the accounts unless they exist. Opening needs more rights than looking up, so it comes second.
    fn open(ledger: &dyn Connection, currency: Currency) -> Result<(), ApiError> {
        let Self { settlement, suspense } = Self::of(currency);
        for (id, code) in [(settlement, SETTLEMENT_ACCOUNT_CODE), (suspense, SUSPENSE_ACCOUNT_CODE)] {
            if ledger.account(id)?.is_some() {
                continue;
            }
            let account = Account {
                id,
                ledger: LedgerCode::new(currency.number()),
                code: Code::new(code),
                ..Account::default()
            };
            for outcome in ledger.create_accounts(&[account])? {
                if !matches!(outcome.status, CreateAccountStatus::Created | CreateAccountStatus::Exists) {
                    return Err(ApiError::Unavailable(format!(
                        "cannot open account {id}: {}",
                        outcome.status
                    )));
                }
            }
        }
        Ok(())
    }
}

/// The state of a card.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Card {
    pub(super) token: CardToken,
    pub(super) account: AccountId,
    pub(super) currency: Currency,
    pub(super) programme: ProgrammeId,
    pub(super) is_blocked: bool,
}

pub(super) fn contended() -> ApiError {
    ApiError::Unavailable("too many concurrent requests for this card; retry".to_owned())
}

fn unknown_card() -> ApiError {
    ApiError::NotFound("the card is not registered".to_owned())
}

impl Card {
    fn log(token: CardToken) -> RecordLog {
        RecordLog::new(token.0, halves(token.0).0)
    }

    fn from_record(token: CardToken, record: &Transfer) -> Option<Self> {
        Some(Self {
            token,
            account: AccountId::new(record.user_data_128),
            currency: Currency::from_number(record.ledger.get())?,
            programme: ProgrammeId(record.user_data_64),
            is_blocked: record.user_data_32 != 0,
        })
    }

    /// Returns a transfer of nothing from the suspense account to the settlement account.
    pub(super) fn empty_record(&self, code: u16) -> Transfer {
        let accounts = BankAccounts::of(self.currency);
        Transfer {
            debit_account_id: accounts.suspense,
            credit_account_id: accounts.settlement,
            ledger: LedgerCode::new(self.currency.number()),
            code: Code::new(code),
            ..Transfer::default()
        }
    }

    pub(super) fn load(ledger: &dyn Connection, token: CardToken) -> Result<Self, ApiError> {
        let records = Self::log(token).read(ledger)?;
        records.last().and_then(|record| Self::from_record(token, record)).ok_or_else(unknown_card)
    }

    /// Replaces a card's state with the result of `change`.
    fn update(
        ledger: &dyn Connection,
        token: CardToken,
        change: &dyn Fn(Option<Self>) -> Result<Self, ApiError>,
    ) -> Result<Self, ApiError> {
        let (mut log, mut current) = (Self::log(token), None);
        for _ in 0..ATTEMPTS_MAX {
            current =
                log.read(ledger)?.last().and_then(|record| Self::from_record(token, record)).or(current);
            let card = change(current)?;
            let record = Transfer {
                user_data_128: card.account.get(),
                user_data_64: card.programme.0,
                user_data_32: card.is_blocked.into(),
                ..card.empty_record(CARD_RECORD_CODE)
            };
            if current == Some(card) || matches!(log.append(ledger, &record, &[])?, Appended::Done(_)) {
                return Ok(card);
            }
        }
        Err(contended())
    }

    /// Registers a card. Its account and programme never change.
    pub(super) fn issue(
        ledger: &dyn Connection,
        token: CardToken,
        account: AccountId,
        programme: ProgrammeId,
    ) -> Result<Self, ApiError> {
        let found = ledger
            .account(account)?
            .ok_or_else(|| ApiError::Invalid("the account does not exist".to_owned()))?;
        let is_customers = halves(account.get()).0 != u64::MAX
            && found.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
        let currency =
            Currency::from_number(found.ledger.get()).filter(|_| is_customers).ok_or_else(|| {
                ApiError::Invalid(
                    "the account must be a customer's, in an ISO 4217 currency, with a balance limit"
                        .to_owned(),
                )
            })?;
        BankAccounts::open(ledger, currency)?;
        Self::update(ledger, token, &|current| match current {
            None => Ok(Self { token, account, currency, programme, is_blocked: false }),
            Some(card) if (card.account, card.programme) == (account, programme) => Ok(card),
            Some(_) => {
                Err(ApiError::Conflict("the card is registered with another account or programme".to_owned()))
            }
        })
    }

    pub(super) fn set_blocked(
        ledger: &dyn Connection,
        token: CardToken,
        is_blocked: bool,
    ) -> Result<Self, ApiError> {
        Self::update(ledger, token, &|current| Ok(Self { is_blocked, ..current.ok_or_else(unknown_card)? }))
    }
}
