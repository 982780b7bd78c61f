//! The read-only methods of [`Ledger`]: lookups, statements, searches, the change feed and exports.

use crate::past::HistorySource as _;
use crate::{
    AccountSearch, Direction, FeedPage, FeedRequest, FoundTransfers, LOCAL_CALLER_NAME, Ledger, LedgerResult,
    LoanNumber, Period, Statement, StatementQuery, TransferSearch, TurnoverQuery, Turnovers, actor, as_of,
    export, feed, history, loan_postings, search, statement, turnover,
};
use fen_book::loan::view::LoanView;
use fen_book::payment_files::{BatchEntry, InstructionFilter, StandingInstructionListing};
use fen_book::{
    Account, AccountFilter, AccountId, AccountWithReservations, BalancesAfterEntry, BusinessDate,
    QueryFilter, Timestamp, Transfer, TransferId,
};
use fen_lookup::IndexKind;

/// Replaces empty caller names with the name for the process that embeds the ledger.
fn replace_empty_callers_with_local(names: Vec<Option<String>>) -> Vec<Option<String>> {
    let local = |name: String| if name.is_empty() { LOCAL_CALLER_NAME.to_owned() } else { name };
    names.into_iter().map(|name| name.map(local)).collect()
}

impl Ledger {
    /// Looks up accounts by id. Unknown ids give `None`.
    ///
    /// # Errors
    /// Returns [`crate::LedgerError::Stopped`] if the ledger has stopped.
    pub fn lookup_accounts(&self, ids: &[AccountId]) -> LedgerResult<Vec<Option<Account>>> {
        let ids = ids.to_vec();
        self.look(move |book| ids.iter().map(|id| book.account(*id)).collect())
    }

    /// Returns all payment files in key order.
    ///
    /// # Errors
    /// Returns [`crate::LedgerError::Stopped`] if the ledger has stopped.
    pub fn batches(&self) -> LedgerResult<Vec<BatchEntry>> {
        self.look(|book| book.payment_files().iter().cloned().collect())
    }

    /// Returns the selected standing instructions.
    ///
    /// # Errors
    /// Returns [`crate::LedgerError::Stopped`] if the ledger has stopped.
    pub fn standing_instructions(
        &self,
        which: InstructionFilter,
    ) -> LedgerResult<StandingInstructionListing> {
        self.look(move |book| book.payment_files().standing_instructions().list_matching(which))
    }

    /// Returns the business date, or `None` before the first loan or day-end.
    ///
    /// # Errors
    /// Returns [`crate::LedgerError::Stopped`] if the ledger has stopped.
    pub fn business_date(&self) -> LedgerResult<Option<BusinessDate>> {
        self.look(|book| book.loans().business_date())
    }

    /// Looks up loans with their instalments as of the business date. Unknown ids give `None`.
    ///
    /// # Errors
    /// Returns [`crate::LedgerError::Stopped`] if the ledger has stopped.
    pub fn lookup_loans(&self, ids: &[LoanNumber]) -> LedgerResult<Vec<Option<LoanView>>> {
        let ids = ids.to_vec();
        self.look(move |book| ids.iter().map(|id| book.loan_view(*id)).collect())
    }

    /// Looks up accounts with all their reservations, each at a single point in time. Unknown ids give
    /// `None`.
    ///
    /// # Errors
    /// Returns [`crate::LedgerError::Stopped`] if the ledger has stopped.
    pub fn lookup_positions(&self, ids: &[AccountId]) -> LedgerResult<Vec<Option<AccountWithReservations>>> {
        let ids = ids.to_vec();
        self.look(move |book| ids.iter().map(|id| book.account_with_reservations(*id)).collect())
    }

    /// Looks up transfers by id. Unknown ids give `None`.
    ///
    /// # Errors
    /// Returns [`crate::LedgerError::Stopped`] or [`crate::LedgerError::CorruptHistory`].
    pub fn lookup_transfers(&self, ids: &[TransferId]) -> LedgerResult<Vec<Option<Transfer>>> {
        history::lookup(self, ids)
    }

    /// Returns one account's transfers.
    ///
    /// # Errors
    /// Returns [`crate::LedgerError::Stopped`] or [`crate::LedgerError::CorruptHistory`].
    pub fn account_transfers(&self, filter: &AccountFilter) -> LedgerResult<Vec<Transfer>> {
        let filter = *filter;
        match (self.look(move |book| history::tail_transfers(book, &filter))?, self.journal()) {
            (Some(part), Some(journal)) => history::account_transfers(journal, part, &filter),
            (part, _) => Ok(part.map_or_default(history::TailPart::into_tail)),
        }
    }

    /// Returns one account's balances after each of its transfers. The account must have the history flag.
    ///
    /// # Errors
    /// Returns [`crate::LedgerError::Stopped`] or [`crate::LedgerError::CorruptHistory`].
    pub fn account_balances(&self, filter: &AccountFilter) -> LedgerResult<Vec<BalancesAfterEntry>> {
        let filter = *filter;
        match (self.look(move |book| history::tail_balances(book, &filter))?, self.journal()) {
            (Some(part), Some(journal)) => history::account_balances(journal, part, &filter),
            (part, _) => Ok(part.map_or_default(history::TailPart::into_tail)),
        }
    }

    /// Returns a page of an account's statement. See [`statement::statement`].
    ///
    /// # Errors
    /// Same as the linked function.
    pub fn statement(&self, request: &StatementQuery) -> LedgerResult<Option<Statement>> {
        statement::statement(self, request)
    }

    /// Returns the transfers that one loan's events posted. See [`loan_postings::loan_postings`].
    ///
    /// # Errors
    /// Same as the linked function.
    pub fn loan_postings(
        &self,
        loan: LoanNumber,
        direction: Direction,
        limit: u32,
    ) -> LedgerResult<Vec<Transfer>> {
        loan_postings::loan_postings(self, loan, direction, limit)
    }

    /// Returns posted and reserved turnover. See [`turnover::turnover`].
    ///
    /// # Errors
    /// Same as the linked function.
    pub fn turnover(&self, request: &TurnoverQuery) -> LedgerResult<Turnovers> {
        turnover::turnover(self, request)
    }

    /// Searches for accounts. See [`search::accounts`].
    ///
    /// # Errors
    /// Same as the linked function.
    pub fn search_accounts(&self, search: &AccountSearch) -> LedgerResult<Vec<Account>> {
        search::accounts(self, search)
    }

    /// Returns the numbers of sealed records and of accounts that the secondary indexes cover, or `None` if
    /// they are disabled.
    pub fn indexed(&self) -> Option<[u64; 2]> {
        self.lookup().map(|lookup| {
            [IndexKind::ExternalReference, IndexKind::Customer]
                .map(|kind| lookup.indexed_position_count(kind))
        })
    }

    /// Searches for transfers. See [`search::transfers`].
    ///
    /// # Errors
    /// Same as the linked function.
    pub fn search_transfers(&self, search: &TransferSearch) -> LedgerResult<FoundTransfers> {
        search::transfers(self, search)
    }

    /// Returns a page of the change feed. See [`feed::page`].
    ///
    /// # Errors
    /// Same as the linked function.
    pub fn feed(&self, request: &FeedRequest) -> LedgerResult<FeedPage> {
        feed::page(self, request)
    }

    /// Returns every account as of the end of a business date. See [`as_of::accounts_as_of`].
    ///
    /// # Errors
    /// Same as the linked function.
    pub fn accounts_as_of(&self, date: BusinessDate) -> LedgerResult<Vec<Account>> {
        as_of::accounts_as_of(self, date)
    }

    /// Returns the accounts that match a filter.
    ///
    /// # Errors
    /// Returns [`crate::LedgerError::Stopped`] if the ledger has stopped.
    pub fn query_accounts(&self, filter: &QueryFilter) -> LedgerResult<Vec<Account>> {
        let filter = *filter;
        self.look(move |book| book.query_accounts(&filter))
    }

    /// Returns the transfers that match a filter.
    ///
    /// # Errors
    /// Returns [`crate::LedgerError::Stopped`] or [`crate::LedgerError::CorruptHistory`].
    pub fn query_transfers(&self, filter: &QueryFilter) -> LedgerResult<Vec<Transfer>> {
        history::query(self, filter)
    }

    /// Exports all records in a range as of now. See [`export::export`].
    ///
    /// # Errors
    /// Same as the linked function.
    pub fn export(&self, request: export::ExportRequest) -> LedgerResult<export::Export<'_>> {
        export::export(self, request)
    }

    /// Returns the first timestamp of a business date that has started.
    ///
    /// # Errors
    /// Returns [`crate::LedgerError::Stopped`] if the ledger has stopped.
    pub fn start_of_day(&self, date: BusinessDate) -> LedgerResult<Timestamp> {
        let period = Period::Booked { first: date, last: date };
        self.look(move |book| statement::period_timestamp_range(&period, book).0)
    }

    /// Returns the callers that requested the given transfers. See [`actor::requested_by`].
    ///
    /// # Errors
    /// Same as the linked function.
    pub fn requested_by(&self, ids: &[TransferId]) -> LedgerResult<Vec<Option<String>>> {
        Ok(replace_empty_callers_with_local(actor::requested_by(self, ids)?))
    }

    /// Returns the callers that opened the given accounts. See [`actor::opened_by`].
    ///
    /// # Errors
    /// Same as the linked function.
    pub fn opened_by(&self, ids: &[AccountId]) -> LedgerResult<Vec<Option<String>>> {
        Ok(replace_empty_callers_with_local(actor::opened_by(self, ids)?))
    }
}
