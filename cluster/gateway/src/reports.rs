//! Statements and reports across all shards: each shard produces its part, and the parts are merged.

use super::all_shards::{describe_ids, sum_bank_account_parts};
use super::merged_statement::{self, ShardCursors, ShardStatementPage};
use super::placement::shards_of_home;
use super::reading_scope::ReadingScope;
use super::scatter::decode_parts;
use super::{CallContext, Gateway, malformed_response};
use fen_access::Operation;
use fen_api::{records, reports, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::{ShardQuery, decode_message};
use fen_book::home::{Home, home};
use fen_book::{AccountId, ProductNumber};
use fen_json::agreement_reply::AgreementsResponse;
use fen_json::report::{Report, ReportDocument, ReportDocuments, ReportOwner, ReportSubject};
use fen_json::responses::MinorUnits;
use fen_ledger::reports::{Portfolio, TrialBalance};
use fen_ledger::statement::LINES_MAX;
use fen_node::directory::Directory;
use fen_node::directory::command_content::read_operation_for_report;
use fen_raft::GroupId;
use fen_shard::new_ids::IdKind;
use futures_util::future::join_all;
use std::collections::BTreeMap;

/// Describes a report's subject for the audit stream.
fn audit_subject(report: &Report) -> String {
    let kind = match report.subject() {
        ReportSubject::Account => "account",
        ReportSubject::Receivable => "receivable",
        ReportSubject::Loan if report.routing_account().is_some() => "loans of account",
        ReportSubject::Loan => "loan",
        ReportSubject::CreditDecision => "decision",
        ReportSubject::CreditModel => return "all models".to_owned(),
        ReportSubject::Product => return "all products".to_owned(),
        ReportSubject::Portfolio => return "the portfolio".to_owned(),
    };
    describe_ids(kind, &report.requested_ids())
}

/// Hides a customer's limits, and the amounts paid against them, from a caller who may not read their
/// currency. A customer spans all currencies, but the limits are in one.
fn redact_customer_limits(scope: &ReadingScope, document: ReportDocument) -> Option<ReportDocument> {
    let mut agreements: AgreementsResponse = document.into_value().ok()?;
    if let Some(customer) =
        agreements.customer.as_mut().filter(|customer| !scope.allows_ledger(customer.ledger))
    {
        customer.ledger = 0;
        (customer.day_max, customer.year_max, customer.balance_max, customer.owed_max) = Default::default();
        (customer.paid_today, customer.paid_this_year) = (MinorUnits(0), MinorUnits(0));
    }
    Some(ReportDocument::from_value(agreements))
}

impl Gateway {
    /// Runs a report, filtered by the caller's grants.
    pub(super) async fn run_report_filtered_by_grants(
        &self,
        report: &Report,
        call: &CallContext,
    ) -> Result<ReportDocuments, ServeError> {
        Self::set_audit_subject(|| audit_subject(report));
        let (mut scope, mut narrowed) =
            (self.caller_reading_scope(read_operation_for_report(report)), report.clone());
        if let Some(filter) = narrowed.loan_filter()
            && let Some(scope) = scope.take()
        {
            let mut products: Vec<_> =
                scope.readable_loan_products().into_iter().map(ProductNumber).collect();
            products.retain(|product| filter.product_ids.as_ref().is_none_or(|ids| ids.contains(product)));
            filter.product_ids = Some(products);
        }
        let mut pages = self.collect_report_documents(&narrowed, call).await?;
        if let Some(scope) = scope {
            self.filter_by_scope(report, &scope, &mut pages, call).await?;
            if matches!(report, Report::Rules(_)) {
                for found in pages.iter_mut().flatten() {
                    *found = found.take().and_then(|document| redact_customer_limits(&scope, document));
                }
            }
        }
        report.merge_shard_results(pages).map_err(|_| malformed_response())
    }

    /// Removes the documents whose owners are outside the caller's grants, or unknown.
    async fn filter_by_scope(
        &self,
        report: &Report,
        scope: &ReadingScope,
        pages: &mut [ReportDocuments],
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let owners: Vec<Option<ReportOwner>> =
            pages.iter().flatten().map(|found| report.owner_of(found.as_ref()?)).collect();
        let accounts = owners.iter().flatten().filter_map(|owner| match owner {
            ReportOwner::Account(account) => Some(*account),
            ReportOwner::Ledger(_) | ReportOwner::LoanProduct(_) => None,
        });
        let ledgers = self.fetch_account_currencies(accounts.collect(), call).await?;
        let is_in_scope = |owner: ReportOwner| match owner {
            ReportOwner::Ledger(ledger) => scope.allows_ledger(ledger),
            ReportOwner::Account(account) => {
                ledgers.get(&account).is_some_and(|ledger| scope.allows_ledger(*ledger))
            }
            ReportOwner::LoanProduct(product) => scope.allows_loans_of(product.get()),
        };
        for (document, owner) in pages.iter_mut().flatten().zip(owners) {
            drop(document.take_if(|_| !owner.is_some_and(is_in_scope)));
        }
        Ok(())
    }

    /// Returns a statement page: from one shard for a customer account, or from all shards for one of the
    /// bank's own accounts.
    pub(crate) async fn read_statement_page(
        &self,
        request: wire::StatementRequest,
        call: &CallContext,
    ) -> Result<wire::Statement, ServeError> {
        let account = records::u128_from_wire(request.account_id);
        Self::set_audit_subject(|| format!("account {account}"));
        if !self.is_account_in_scope(account, call).await? {
            return Ok(wire::Statement::default());
        }
        if home(AccountId::new(account)) != Home::Everywhere {
            let shard = self.home_shards(account)?[0];
            return self.read_message(shard, &ShardQuery::Statement(request), call).await;
        }
        let request = &request;
        self.repeat_if_shard_added(call, move |directory| async move {
            self.bank_account_statement(&directory, request.clone(), call).await
        })
        .await
    }

    async fn bank_account_statement(
        &self,
        directory: &Directory,
        request: wire::StatementRequest,
        call: &CallContext,
    ) -> Result<wire::Statement, ServeError> {
        let shards = shards_of_home(directory, Home::Everywhere)?;
        if let [only] = shards[..] {
            return decode_message(
                self.read_part(directory, only, ShardQuery::Statement(request), call).await?,
            );
        }
        let limit = if request.limit == 0 { LINES_MAX } else { request.limit.min(LINES_MAX) };
        let limit = usize::try_from(limit).unwrap_or(usize::MAX);
        let (mut request, valued_on) = merged_statement::to_booking_date_request(request);
        let (mut lines, mut errors) = (Vec::new(), Vec::new());
        loop {
            let pages = self.fetch_shard_pages(directory, &shards, &request, call).await?;
            let page = merged_statement::merge_page(pages, &request, valued_on.as_ref(), limit - lines.len());
            let mut page = page.map_err(ServeError::invalid_input)?;
            lines.append(&mut page.lines);
            page.faults.retain(|error| !errors.contains(error));
            errors.append(&mut page.faults);
            if page.next.is_empty() || lines.len() >= limit || valued_on.is_none() {
                return Ok(wire::Statement { lines, faults: errors, ..page });
            }
            request.after = page.next;
        }
    }

    /// Fetches each shard's part of a page.
    async fn fetch_shard_pages(
        &self,
        directory: &Directory,
        shards: &[GroupId],
        request: &wire::StatementRequest,
        call: &CallContext,
    ) -> Result<Vec<ShardStatementPage>, ServeError> {
        let cursors = &ShardCursors::parse(&request.after)
            .map_err(|error| ServeError::invalid(fen_api::ErrorCause::for_field_path("after"), error))?;
        let requests = shards.iter().map(|shard| async move {
            let after = cursors.cursor_of_shard(shard.0);
            let query =
                wire::StatementRequest { after: after.clone().unwrap_or_default(), ..request.clone() };
            let page: wire::Statement =
                decode_message(self.read_part(directory, *shard, ShardQuery::Statement(query), call).await?)?;
            // The shard's balance at the start of its page is the closing balance of what was already
            // returned.
            let before = match cursors.prior_balances_request(shard.0, request) {
                None => page.opening,
                Some(query) => {
                    let previous_page: wire::Statement =
                        self.read_message(*shard, &ShardQuery::Statement(query), call).await?;
                    previous_page.closing
                }
            };
            Ok(ShardStatementPage::new(shard.0, after, before, page))
        });
        join_all(requests).await.into_iter().collect()
    }

    /// Returns a loan's postings from the shard that holds it, or `None` if no shard does.
    pub(crate) async fn loan_statement(
        &self,
        request: wire::LoanStatementRequest,
        call: &CallContext,
    ) -> Result<Option<wire::LoanStatement>, ServeError> {
        Self::set_audit_subject(|| format!("loan {}", records::u128_from_wire(request.loan_id)));
        let ids = wire::Ids { ids: request.loan_id.into_iter().collect() };
        if !self.is_loan_in_scope(request.loan_id, call).await? {
            return Ok(None);
        }
        let shards =
            self.shards_of_object(IdKind::Loan, records::u128_from_wire(request.loan_id), call).await?;
        for (group, response) in self.query_shards(shards, &ShardQuery::LoansHere(ids), call).await? {
            if !decode_message::<wire::Ids>(response)?.ids.is_empty() {
                return self.read_message(group, &ShardQuery::LoanStatement(request), call).await.map(Some);
            }
        }
        Ok(None)
    }

    /// Returns the account totals. The bank's own accounts are netted across all shards before they are
    /// summed.
    pub(crate) async fn general_ledger(
        &self,
        request: wire::GeneralLedgerRequest,
        call: &CallContext,
    ) -> Result<wire::GeneralLedger, ServeError> {
        let mut balance = TrialBalance::default();
        let mut bank_accounts: BTreeMap<u128, wire::Account> = BTreeMap::new();
        for (_group, part) in self.general_ledger_parts(request, call).await? {
            for line in &part.lines {
                balance.include(&reports::decode_general_ledger_line(line).ok_or_else(malformed_response)?);
            }
            for account in part.own {
                let id = records::u128_from_wire(account.id);
                let total = bank_accounts
                    .get(&id)
                    .map_or(Ok(account), |other| sum_bank_account_parts(other, &account))?;
                bank_accounts.insert(id, total);
            }
        }
        for account in bank_accounts.values() {
            balance.add(&records::decode_account(account).map_err(|_| malformed_response())?);
        }
        let mut lines = balance.into_lines();
        if let Some(scope) = self.caller_reading_scope(Operation::ReadSums) {
            lines.retain(|line| scope.allows_ledger(line.ledger));
        }
        Ok(wire::GeneralLedger { lines: lines.iter().map(reports::encode_general_ledger_line).collect() })
    }

    /// Returns the loan portfolio of all shards.
    pub(crate) async fn read_loan_portfolio(&self, call: &CallContext) -> Result<Portfolio, ServeError> {
        let mut total: Option<Portfolio> = None;
        let scope = self.caller_reading_scope(Operation::ReadSums);
        for mut part in
            decode_parts::<wire::Portfolio>(self.query_all_shards(&ShardQuery::Portfolio, call).await?)?
        {
            if let Some(scope) = &scope {
                part.products.retain(|product| scope.allows_product(product.product_id, product.ledger));
            }
            let part = reports::decode_portfolio(&part).ok_or_else(malformed_response)?;
            match &mut total {
                None => total = Some(part),
                Some(sum) => reports::merge_portfolio(sum, part),
            }
        }
        total.ok_or_else(malformed_response)
    }
}
