//! Wire conversions and client calls for account and transfer searches, and for turnover (transfer sums and counts).

use crate::client::{Client, call};
use crate::error::ClientError;
use crate::mapping::{FieldError, MessageField, decode_field, message_mappings};
use crate::services::new_history_client;
use crate::statements::{decode_period, encode_period, sort_direction};
use crate::{records, wire};
use fen_book::{Account, Code, LedgerCode, TimeoutSeconds};
use fen_ledger::search::{Bounds, SEARCH_LIMIT_MAX};
use fen_ledger::{
    AccountSearch, FoundTransfers, Period, TransferSearch, Turnover, TurnoverGranularity, TurnoverQuery,
    Turnovers,
};
use std::sync::Arc;

message_mappings! {
    TransferSearch as TransferSearch {
        id, debit_account_id, credit_account_id, account_id, amount, pending_id, user_data_128, user_data_64, user_data_32, timeout, ledger, code,
        flags, flags_without,
    } ..TransferSearch::default(), ..wire::TransferSearch::default();

    AccountSearch as AccountSearch {
        id, customer, debits_pending, debits_posted, credits_pending, credits_posted, user_data_128, user_data_64, user_data_32, ledger, code,
        flags, flags_without,
    } ..AccountSearch::default(), ..wire::AccountSearch::default();

    Turnover as TurnoverLine { date, ledger, code, posted_count, posted, reserved_count, reserved };
    Turnovers as TurnoverReport { lines, faults };
}

impl<T: MessageField<Option<wire::Uint128>> + PartialOrd + Copy> MessageField<Option<wire::Uint128Range>>
    for Bounds<T>
{
    fn to_wire(&self) -> Option<wire::Uint128Range> {
        let (min, max) = self.ends()?;
        Some(wire::Uint128Range { min: min.to_wire(), max: max.to_wire() })
    }

    fn from_wire(message: &Option<wire::Uint128Range>) -> Result<Self, FieldError> {
        let Some(wire::Uint128Range { min, max }) = message else { return Ok(Self::default()) };
        Ok((T::from_wire(min)?..=T::from_wire(max)?).into())
    }
}

/// An integer of up to 64 bits that a search can filter by range.
trait RangeFilterInteger: PartialOrd + Copy {
    const MAX_VALUE: Self;

    /// Converts from `u64`, or returns `None` if the value exceeds this type's maximum.
    fn from_u64(number: u64) -> Option<Self>;

    fn to_u64(self) -> u64;
}

macro_rules! range_numbers {
    ($($type:ty as $whole:ty: |$number:ident| $of:expr, |$value:ident| $get:expr;)*) => {$(
        impl RangeFilterInteger for $type {
            const MAX_VALUE: Self = Self::MAX;

            fn from_u64(number: u64) -> Option<Self> {
                <$whole>::try_from(number).ok().map(|$number| $of)
            }

            fn to_u64(self) -> u64 {
                let $value = self;
                u64::from($get)
            }
        }
    )*};
}

range_numbers! {
    u64 as u64: |number| number, |value| value;
    u32 as u32: |number| number, |value| value;
    TimeoutSeconds as u32: |number| Self::new(number), |seconds| seconds.get();
    LedgerCode as u32: |number| Self::new(number), |ledger| ledger.get();
    Code as u16: |number| Self::new(number), |code| code.get();
}

impl<T: RangeFilterInteger> MessageField<Option<wire::Uint64Range>> for Bounds<T> {
    fn to_wire(&self) -> Option<wire::Uint64Range> {
        let (min, max) = self.ends()?;
        Some(wire::Uint64Range { min: min.to_u64(), max: max.to_u64() })
    }

    /// Clamps the upper bound to the field's maximum. A lower bound above the maximum gives an empty range.
    fn from_wire(message: &Option<wire::Uint64Range>) -> Result<Self, FieldError> {
        let Some(wire::Uint64Range { min, max }) = message else { return Ok(Self::default()) };
        let bounds = T::from_u64(*min).map(|min| (min, T::from_u64(*max).unwrap_or(T::MAX_VALUE)));
        let (min, max) =
            bounds.or(T::from_u64(1).zip(T::from_u64(0))).unwrap_or((T::MAX_VALUE, T::MAX_VALUE));
        Ok((min..=max).into())
    }
}

fn effective_search_limit(limit: u32) -> u32 {
    if limit == 0 { SEARCH_LIMIT_MAX } else { limit.min(SEARCH_LIMIT_MAX) }
}

/// Converts a transfer search and its period to a message. The period supplies the timestamp bounds.
pub fn encode_transfer_search(search: &TransferSearch, period: &Period, after: &str) -> wire::TransferSearch {
    wire::TransferSearch {
        period: encode_period(period),
        newest_first: search.direction.is_reversed(),
        limit: search.limit,
        after: after.to_owned(),
        ..search.to_wire()
    }
}

/// Converts a message to a transfer search and, separately, its period.
pub fn decode_transfer_search(
    message: &wire::TransferSearch,
) -> Result<(TransferSearch, Period), FieldError> {
    let (direction, limit) = (sort_direction(message.newest_first), effective_search_limit(message.limit));
    let search = TransferSearch::from_wire(message)?;
    Ok((TransferSearch { direction, limit, ..search }, decode_period(message.period.as_ref())))
}

/// Converts an account search and its period to a message.
pub fn encode_account_search(search: &AccountSearch, period: &Period, after: &str) -> wire::AccountSearch {
    wire::AccountSearch {
        period: encode_period(period),
        newest_first: search.direction.is_reversed(),
        limit: search.limit,
        after: after.to_owned(),
        ..search.to_wire()
    }
}

/// Converts a message to an account search and, separately, its period.
pub fn decode_account_search(message: &wire::AccountSearch) -> Result<(AccountSearch, Period), FieldError> {
    let (direction, limit) = (sort_direction(message.newest_first), effective_search_limit(message.limit));
    let search = AccountSearch::from_wire(message)?;
    Ok((AccountSearch { direction, limit, ..search }, decode_period(message.period.as_ref())))
}

/// Converts a request for turnover (transfer sums and counts) to its message.
pub fn encode_turnover_request(request: &TurnoverQuery) -> wire::TurnoverRequest {
    wire::TurnoverRequest {
        account_id: request.account_id.to_wire(),
        ledger: request.ledger,
        code: request.code.to_wire(),
        period: encode_period(&request.period),
        by_day: request.split == TurnoverGranularity::Days,
    }
}

/// Converts a message to a request for turnover (transfer sums and counts).
pub fn decode_turnover_request(message: &wire::TurnoverRequest) -> Result<TurnoverQuery, FieldError> {
    Ok(TurnoverQuery {
        account_id: decode_field("account_id", &message.account_id)?,
        ledger: message.ledger,
        code: decode_field("code", &message.code)?,
        period: decode_period(message.period.as_ref()),
        split: if message.by_day { TurnoverGranularity::Days } else { TurnoverGranularity::Whole },
    })
}

/// Converts turnover results to their message.
pub fn encode_turnover_totals(found: &Turnovers) -> wire::TurnoverReport {
    found.to_wire()
}

/// Converts a message to turnover results, or returns `None` if it is invalid.
pub fn decode_turnover_totals(message: &wire::TurnoverReport) -> Option<Turnovers> {
    Turnovers::from_wire(message).ok()
}

fn next_page_cursor(next: String) -> Option<String> {
    Some(next).filter(|next| !next.is_empty())
}

impl Client {
    /// Returns a page of matching transfers and the cursor of the next page. `after` is the cursor from the
    /// previous page, or empty for the first.
    pub async fn search_transfers(
        &self,
        search: &TransferSearch,
        period: &Period,
        after: &str,
    ) -> Result<(FoundTransfers, Option<String>), ClientError> {
        let message = encode_transfer_search(search, period, after);
        let found = call!(self.call_with_retry, new_history_client.search_transfers(message)).await?;
        let transfers: Result<_, _> = found.transfers.iter().map(records::decode_transfer).collect();
        let transfers = transfers.map_err(|_| ClientError::Garbled("a transfer record is invalid"))?;
        let errors = found.faults.into_iter().map(Arc::from).collect();
        Ok((FoundTransfers { transfers, faults: errors }, next_page_cursor(found.next)))
    }

    /// Returns a page of matching accounts and the cursor of the next page.
    pub async fn search_accounts(
        &self,
        search: &AccountSearch,
        period: &Period,
        after: &str,
    ) -> Result<(Vec<Account>, Option<String>), ClientError> {
        let message = encode_account_search(search, period, after);
        let found = call!(self.call_with_retry, new_history_client.search_accounts(message)).await?;
        let accounts: Result<_, _> = found.accounts.iter().map(records::decode_account).collect();
        let accounts = accounts.map_err(|_| ClientError::Garbled("an account record is invalid"))?;
        Ok((accounts, next_page_cursor(found.next)))
    }

    /// Returns the sums and counts of transfers over all shards, by ledger and code.
    pub async fn turnover(&self, request: &TurnoverQuery) -> Result<Turnovers, ClientError> {
        let message = encode_turnover_request(request);
        decode_turnover_totals(&call!(self.call_with_retry, new_history_client.get_turnover(message)).await?)
            .ok_or(ClientError::Garbled("a total is not a valid number"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::{AccountFlags, AccountId, Amount, BusinessDate, Timestamp, TransferFlags, TransferId};

    #[test]
    fn search_requests_round_trip() {
        let period = Period::Stamps { min: Timestamp::new(5), max: Timestamp::new(9) };
        let search = TransferSearch {
            id: Bounds::only(TransferId::new(u128::MAX - 1)),
            debit_account_id: Some(AccountId::new(0)),
            credit_account_id: Some(AccountId::new(7)),
            account_id: Some(AccountId::new(1 << 64)),
            amount: (Amount::new(1)..=Amount::new(u128::MAX)).into(),
            pending_id: Bounds::only(TransferId::new(0)),
            user_data_128: (0..=7).into(),
            user_data_64: (1..=u64::MAX).into(),
            user_data_32: Bounds::only(3),
            timeout: Bounds::only(TimeoutSeconds::new(9)),
            ledger: Bounds::only(LedgerCode::new(156)),
            code: (Code::new(9_100)..=Code::new(u16::MAX)).into(),
            flags: TransferFlags::PENDING,
            flags_without: TransferFlags::LINKED,
            timestamp: Bounds::default(),
            direction: fen_ledger::Direction::NewestFirst,
            limit: 20,
        };
        let message = encode_transfer_search(&search, &period, "x");
        assert_eq!(decode_transfer_search(&message), Ok((search, period)));
        let search = AccountSearch {
            customer: Some(77),
            credits_posted: (Amount::new(1)..=Amount::new(9)).into(),
            flags: AccountFlags::HISTORY,
            limit: SEARCH_LIMIT_MAX,
            ..AccountSearch::default()
        };
        let message = encode_account_search(&search, &Period::All, "");
        assert_eq!(decode_account_search(&message), Ok((search, Period::All)));
        let all = decode_transfer_search(&wire::TransferSearch::default()).unwrap().0;
        assert_eq!(all, TransferSearch { limit: SEARCH_LIMIT_MAX, ..TransferSearch::default() });
        let out_of_range = wire::Uint64Range { min: 70_000, max: u64::MAX };
        let none = wire::TransferSearch { code: Some(out_of_range), ..wire::TransferSearch::default() };
        let (min, max) = decode_transfer_search(&none).unwrap().0.code.ends().unwrap();
        assert!(min > max, "the range must be empty");
        assert!(decode_transfer_search(&wire::TransferSearch { flags: 1 << 16, ..none }).is_err());
    }

    #[test]
    fn turnover_round_trips() {
        let request = TurnoverQuery {
            account_id: Some(AccountId::new(5)),
            ledger: Some(156),
            code: Some(7),
            period: Period::All,
            split: TurnoverGranularity::Days,
        };
        assert_eq!(decode_turnover_request(&encode_turnover_request(&request)), Ok(request));
        let mut line = Turnover { date: Some(BusinessDate::new(-1)), code: 9, ..Turnover::default() };
        line.posted.add(Amount::new(u128::MAX));
        line.posted.add(Amount::new(u128::MAX));
        let found = Turnovers { lines: vec![line], faults: vec!["gone".into()] };
        assert_eq!(decode_turnover_totals(&encode_turnover_totals(&found)), Some(found));
    }
}
