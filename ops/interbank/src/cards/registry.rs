//! Cards and the bank's card accounts in the ledger.
//!
//! A card has two [record logs](crate::record_log). Its registration is on the shard that its token selects, with the
//! account in `user_data_128` and the programme in `user_data_64`. That never changes, so it is cached. Its status is on
//! the cardholder's shard, with 1 in `user_data_32` if the card is blocked.

use super::config::ProgrammeId;
use super::token::CardToken;
use crate::customer_account::is_customer_account;
use crate::error::{Conflict, InterbankError, Unavailable};
use crate::record_log::{
    AppendOutcome, RecordLog, RecordLogLedger, account_customer_number, hash_fields, split_high_low,
};
use fen_book::{Account, AccountId, Code, CreateAccountStatus, LedgerCode, Transfer};
use fen_connection::Connection;
use fen_terms::Currency;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;

const CARD_RECORD_CODE: u16 = 9_700;
const SETTLEMENT_ACCOUNT_CODE: u16 = 9_700;
const SUSPENSE_ACCOUNT_CODE: u16 = 9_701;
/// The number of cached registrations at which the cache is cleared.
const CACHED_CARDS_MAX: usize = 1_000_000;
/// The number of conflicts with other writers after which a request fails.
pub(super) const WRITE_CONFLICT_ATTEMPTS_MAX: usize = 64;

/// The bank's two card accounts in one currency. Every shard holds a part of each.
#[derive(Clone, Copy, Debug)]
pub(super) struct BankCardAccounts {
    /// The amount owed to the processor.
    pub(super) settlement: AccountId,
    /// Captures that no cardholder paid, and refunds that no cardholder received.
    pub(super) suspense: AccountId,
}

impl BankCardAccounts {
    pub(super) fn for_currency(currency: Currency) -> Self {
        // The last byte, 0xfc, keeps these ids distinct from those of control, clearing and general ledger accounts.
        let id = |purpose: u128| {
            AccountId::new(
                u128::from(u64::MAX) << 64 | u128::from(currency.number()) << 12 | purpose << 8 | 0xfc,
            )
        };
        Self { settlement: id(1), suspense: id(2) }
    }

    /// Opens the accounts unless they exist. Looks them up first, because opening needs more permissions than a lookup.
    fn open(ledger: &dyn Connection, currency: Currency) -> Result<(), InterbankError> {
        let Self { settlement, suspense } = Self::for_currency(currency);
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
                    return Err(Unavailable::AccountNotOpened(id, outcome.status).into());
                }
            }
        }
        Ok(())
    }
}

/// The state of a card.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct CardState {
    pub(super) token: CardToken,
    pub(super) account: AccountId,
    pub(super) currency: Currency,
    pub(super) programme: ProgrammeId,
    pub(super) is_blocked: bool,
}

impl CardState {
    fn card_status_log(&self) -> RecordLog {
        RecordLog::new(
            hash_fields(&[b"status", &self.token.0.to_be_bytes()]),
            account_customer_number(self.account.get()),
        )
    }

    fn from_registration(token: CardToken, record: &Transfer) -> Option<Self> {
        Some(Self {
            token,
            account: AccountId::new(record.user_data_128),
            currency: Currency::from_number(record.ledger.get())?,
            programme: ProgrammeId(record.user_data_64),
            is_blocked: false,
        })
    }

    /// Returns a zero-amount transfer from the suspense account to the settlement account.
    pub(super) fn zero_amount_transfer(&self, code: u16) -> Transfer {
        let accounts = BankCardAccounts::for_currency(self.currency);
        Transfer {
            debit_account_id: accounts.suspense,
            credit_account_id: accounts.settlement,
            ledger: LedgerCode::new(self.currency.number()),
            code: Code::new(code),
            ..Transfer::default()
        }
    }
}

/// The registered cards.
pub(super) struct CardRegistry {
    pub(super) ledger: Arc<dyn RecordLogLedger>,
    registrations: Mutex<HashMap<u128, CardState>>,
}

impl CardRegistry {
    pub(super) fn new(ledger: Arc<dyn RecordLogLedger>) -> Self {
        Self { ledger, registrations: Mutex::default() }
    }

    fn registration_log(token: CardToken) -> RecordLog {
        RecordLog::new(token.0, split_high_low(token.0).0)
    }

    /// Returns a card as it was registered.
    fn find_registration(&self, token: CardToken) -> Result<Option<CardState>, InterbankError> {
        if let Some(card) = self.registrations.lock().get(&token.0) {
            return Ok(Some(*card));
        }
        let records = Self::registration_log(token).read_from_single_shard(&*self.ledger)?;
        let card = records.first().and_then(|record| CardState::from_registration(token, record));
        let mut registrations = self.registrations.lock();
        if registrations.len() == CACHED_CARDS_MAX {
            registrations.clear();
        }
        registrations.extend(card.map(|card| (token.0, card)));
        Ok(card)
    }

    /// Returns a card, and the end of its status log.
    fn read(&self, token: CardToken) -> Result<(CardState, RecordLog), InterbankError> {
        let card = self.find_registration(token)?.ok_or(InterbankError::NotFound("card"))?;
        let mut log = card.card_status_log();
        let is_blocked =
            log.read_from_single_shard(&*self.ledger)?.last().is_some_and(|record| record.user_data_32 != 0);
        Ok((CardState { is_blocked, ..card }, log))
    }

    pub(super) fn load(&self, token: CardToken) -> Result<CardState, InterbankError> {
        Ok(self.read(token)?.0)
    }

    /// Registers a card. Its account and programme never change.
    pub(super) fn register_card(
        &self,
        token: CardToken,
        account: AccountId,
        programme: ProgrammeId,
    ) -> Result<CardState, InterbankError> {
        let ledger: &dyn Connection = &*self.ledger;
        let rule = "must be a customer's, in an ISO 4217 currency, with a balance limit";
        let found = ledger.account(account)?.filter(is_customer_account);
        let currency = found.and_then(|found| Currency::from_number(found.ledger.get()));
        let currency = currency.ok_or(InterbankError::field("account", rule))?;
        BankCardAccounts::open(ledger, currency)?;
        let record = Transfer {
            user_data_128: account.get(),
            user_data_64: programme.0,
            ..CardState { token, account, currency, programme, is_blocked: false }
                .zero_amount_transfer(CARD_RECORD_CODE)
        };
        // If the token is registered, this conflicts and changes nothing.
        Self::registration_log(token).append(ledger, &record, &[])?;
        let card = Some(self.load(token)?);
        card.filter(|card| (card.account, card.programme) == (account, programme))
            .ok_or(Conflict::CardTaken.into())
    }

    pub(super) fn set_blocked(
        &self,
        token: CardToken,
        is_blocked: bool,
    ) -> Result<CardState, InterbankError> {
        for _ in 0..WRITE_CONFLICT_ATTEMPTS_MAX {
            let (card, mut log) = self.read(token)?;
            let record =
                Transfer { user_data_32: is_blocked.into(), ..card.zero_amount_transfer(CARD_RECORD_CODE) };
            if card.is_blocked == is_blocked
                || matches!(log.append(&*self.ledger, &record, &[])?, AppendOutcome::Appended(_))
            {
                return Ok(CardState { is_blocked, ..card });
            }
        }
        Err(Unavailable::Contention.into())
    }
}
