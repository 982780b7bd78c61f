//! The target ledger of an import, with the queries that only imports need.
//!
//! A local ledger and a cluster behave identically: an existing row returns `exists` with its stored
//! timestamp.

use crate::error::ImportError;
use crate::timestamps::LatestTimestamps;
use data_encoding::HEXLOWER;
use fen_book::agreement::command::AgreementCommand;
use fen_book::{LimitChange, Timestamp, Transfer};
use fen_ledger::search::Bounds;
use fen_ledger::{AccountSearch, BusinessDate, Direction, Period, TransferSearch};
use fen_terms::Day;
use std::ops::Deref;
use std::sync::Arc;

/// The target ledger of an import: an embedded ledger or a cluster.
pub struct ImportTarget(pub Arc<dyn fen_connection::Connection>);

impl Deref for ImportTarget {
    type Target = dyn fen_connection::Connection;

    fn deref(&self) -> &Self::Target {
        &*self.0
    }
}

impl ImportTarget {
    /// Returns the ledger's latest timestamps, before which nothing can be booked.
    pub(crate) fn latest_timestamps(&self) -> Result<LatestTimestamps, ImportError> {
        let direction = Direction::NewestFirst;
        let accounts = AccountSearch { direction, limit: 1, ..AccountSearch::default() };
        let transfers = TransferSearch { direction, limit: 1, ..TransferSearch::default() };
        let (accounts, _) = self.find_accounts(accounts, Period::All, None)?;
        let (found, _) = self.find_transfers(transfers, Period::All, None)?;
        let date = self.day_end_status()?.business_date;
        let day_start = date.map(|date| self.begin_of_day(date)).transpose()?;
        let before = day_start
            .flatten()
            .map_or(Timestamp::ZERO, |day_start| Timestamp::new(day_start.get().saturating_sub(1)));
        let last = found.transfers.first().map_or(Timestamp::ZERO, |transfer| transfer.timestamp);
        Ok(LatestTimestamps {
            accounts: accounts.first().map_or(Timestamp::ZERO, |account| account.timestamp),
            transfers: last.max(before),
            requires_current_time: day_start == Some(None),
        })
    }

    /// Returns the transfer that has the id and the accounts of `transfer`. This reads the entries of the customer's
    /// account.
    pub(crate) fn find_with_same_id_and_accounts(
        &self,
        transfer: &Transfer,
    ) -> Result<Option<Transfer>, ImportError> {
        let search = TransferSearch {
            id: Bounds::only(transfer.id),
            debit_account_id: Some(transfer.debit_account_id),
            credit_account_id: Some(transfer.credit_account_id),
            limit: 1,
            ..TransferSearch::default()
        };
        let (found, _) = self.find_transfers(search, Period::All, None)?;
        Ok(found.transfers.first().copied())
    }

    /// Returns the business date, or `None` before the first loan event or day-end.
    pub(crate) fn business_date(&self) -> Result<Option<Day>, ImportError> {
        Ok(self.day_end_status()?.business_date.and_then(BusinessDate::day))
    }

    /// Changes account limits and returns the statuses.
    pub(crate) fn set_limits(&self, changes: &[LimitChange]) -> Result<Vec<String>, ImportError> {
        if changes.is_empty() {
            return Ok(Vec::new());
        }
        let outcomes = self.0.set_limits(changes)?;
        Ok(outcomes.iter().map(|outcome| outcome.status.name().to_owned()).collect())
    }

    /// Executes a deposit or account agreement command and returns the statuses.
    pub(crate) fn submit_agreement_command(
        &self,
        command: &AgreementCommand,
    ) -> Result<Vec<&'static str>, ImportError> {
        let outcomes = self.0.execute_agreement_command(command)?;
        Ok(outcomes.iter().map(|outcome| outcome.status.name()).collect())
    }

    /// Returns the digest of the whole ledger. A cluster has none across shards; `fen verify --endpoint`
    /// prints one per shard.
    pub(crate) fn ledger_digest_hex(&self) -> Result<Option<String>, ImportError> {
        Ok(self.digest_of_all()?.map(|digest| HEXLOWER.encode(&digest)))
    }
}
