//! Reports that can be requested through `fen exec`. **A report is one entry in the table below**:
//! its op, its REST path, its subject (which determines who may request it), its parameters, its result type,
//! how the results of several shards are merged, and the function that computes it from a book. The
//! `fen exec` commands, the REST API and its description, forwarding between nodes, authorisation, the audit
//! stream and `connection.run_report(...)` in every tool are derived from that entry. A new result type also
//! needs a line in `owner.rs`, and the gateway's `routed_reports.rs` selects the shards to ask.
//!
//! An in-process ledger and a cluster return the same results: a gateway forwards the request to the
//! shards and merges their results.

use super::document::{ReportDocument, ReportDocuments};
use super::merge;
use super::models::ModelReport;
use super::owner::{HasOwner, ReportOwner};
use crate::agreement_reply::{AgreementsResponse, DepositProductResponse, DepositResponse};
use crate::collections::{
    CollectionCase, LoanFilter, LoansDueSoonQuery, PortfolioQuality, PortfolioQuery, RollRates,
    VintageCurves, WorkList, WorkListQuery,
};
use crate::decisions::DecisionResponse;
use crate::exchange::{ExchangeQuoteResponse, ExchangeRateResponse};
use crate::line::{open_line, read_ids};
use crate::loan_queries::{
    LoanEventsResponse, LoanPreviewResponse, LoanQuoteResponse, PayoffQuoteRequest, ReschedulePreviewRequest,
};
use crate::loan_reply::{LoanResponse, LoanSummary};
use crate::microfinance::{
    AccountSecurityResponse, CoverPolicyResponse, LoanSecurityResponse, TakingsLoanResponse,
};
use crate::read::{NoFields, Object};
use crate::receivables::ReceivableResponse;
use crate::report_request::{ReportParameters, ReportRequest};
use crate::values::Id;
use crate::{FieldError, FieldPath, parse};
use fen_book::exchange::QuoteRequest;
use fen_book::{AccountId, Book, LoanNumber, ProductNumber};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::fmt::Display;

/// The maximum number of entries that a list takes from each shard.
const LIST_ENTRIES_PER_SHARD_MAX: usize = 100;

/// The subject of a report. It determines who may request the report and how the audit stream names the
/// requested resource.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReportSubject {
    /// Accounts or their agreements.
    Account,
    /// Receivables between accounts.
    Receivable,
    /// Loans.
    Loan,
    /// Credit decisions.
    CreditDecision,
    /// Totals over all loans by credit model.
    CreditModel,
    /// Terms shared by many accounts.
    Product,
    /// Totals over many loans.
    Portfolio,
}

/// The REST route of a report. `{id}` or `{what}` in the path is the report's parameter.
#[derive(Clone, Copy, Debug)]
pub struct ReportRoute {
    /// The operation name.
    pub op: &'static str,
    /// The URL path.
    pub path: &'static str,
    /// A description of the report.
    pub description: &'static str,
    /// The report's parameters.
    pub parameters: ReportParameters,
    /// Adds the schema of one result to a generator, and returns the reference to it.
    pub(crate) describe_result: fn(&mut SchemaGenerator) -> Schema,
}

impl ReportRoute {
    /// Returns the name of the schema of one result.
    pub fn result_schema_name(&self) -> String {
        crate::schema::response_name(self.describe_result)
    }
}

/// A report query with a statically typed result. [`report_query`] has one for each report.
pub trait TypedReportQuery {
    /// The type of one result.
    type Output: DeserializeOwned + Send + 'static;

    /// Converts the query to the general request type, [`Report`].
    fn into_untyped_request(self) -> Report;

    /// Extracts the typed results. Returns `None` if they belong to a different report.
    fn extract_results(results: ReportResults) -> Option<Vec<Option<Self::Output>>>;
}

/// A response from `fen exec`.
#[derive(Deserialize)]
struct ReportReply<T> {
    results: Vec<Option<T>>,
}

/// Each entry gives the op, the path, the subject, the name with its parameter, the result type, the strategy
/// for merging shard results, and the function that computes the results from a book.
macro_rules! reports {
    ($($(#[doc = $doc:literal])+ $op:literal $path:literal $subject:ident
        $name:ident($request:ident: $type:ty) -> $found:ty, $merge:ident, |$book:ident| $compute:expr;)*) => {
        /// A report request with its parameters.
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub enum Report {
            $($(#[doc = $doc])+ $name($type),)*
        }

        /// The results of a report, with `None` for each id that does not exist.
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub enum ReportResults {
            $($(#[doc = $doc])+ $name(Vec<Option<$found>>),)*
        }

        /// One query type for each report, with a statically typed result.
        pub mod report_query {
            use super::*;

            $($(#[doc = $doc])+
            #[derive(Clone, PartialEq, Eq, Debug)]
            pub struct $name(pub $type);

            impl TypedReportQuery for $name {
                type Output = $found;

                fn into_untyped_request(self) -> Report {
                    Report::$name(self.0)
                }

                fn extract_results(results: ReportResults) -> Option<Vec<Option<$found>>> {
                    if let ReportResults::$name(found) = results { Some(found) } else { None }
                }
            })*
        }

        impl Report {
            /// The operation names of all reports.
            pub const OPERATION_NAMES: &'static [&'static str] = &[$($op),*];

            /// The REST routes of all reports.
            pub const REST_ROUTES: &'static [ReportRoute] = &[$(ReportRoute {
                op: $op,
                path: $path,
                description: concat!($($doc),+),
                parameters: <$type as ReportRequest>::PARAMETERS,
                describe_result: SchemaGenerator::subschema_for::<$found>,
            }),*];

            /// Returns the report's operation name.
            pub fn operation_name(&self) -> &'static str {
                match self {
                    $(Self::$name { .. } => $op,)*
                }
            }

            /// Returns the report's subject.
            pub fn subject(&self) -> ReportSubject {
                match self {
                    $(Self::$name { .. } => ReportSubject::$subject,)*
                }
            }

            /// Returns the requested ids.
            pub fn requested_ids(&self) -> Vec<String> {
                match self {
                    $(Self::$name($request) => $request.requested_ids(),)*
                }
            }

            /// Returns the account whose home shard alone serves the report, or `None` if all shards are
            /// queried.
            pub fn routing_account(&self) -> Option<AccountId> {
                match self {
                    $(Self::$name($request) => $request.routing_account().filter(|_| merge::$merge.is_home_shard_only),)*
                }
            }

            /// Parses the fields of a request line. Returns `None` if `op` is not a report.
            pub(crate) fn read(op: &str, line: Object) -> Option<Result<Self, FieldError>> {
                match op {
                    $($op => Some(<$type as ReportRequest>::read(line).map(Self::$name)),)*
                    _ => None,
                }
            }

            /// Formats the report as a request line.
            pub fn to_request_line(&self) -> String {
                let fields = match self {
                    $(Self::$name($request) => $request.to_json_fields(),)*
                };
                format!("{{\"op\":\"{}\"{fields}}}", self.operation_name())
            }

            /// Splits the request into several, each with a bounded number of ids.
            pub fn split_by_ids(self, ids_max: usize) -> Vec<Self> {
                match self {
                    $(Self::$name($request) => $request.split_by_ids(ids_max).into_iter().map(Self::$name).collect(),)*
                }
            }

            /// Computes the results from a book.
            #[allow(unused_variables, reason = "some reports have no parameters")]
            pub fn compute_results(&self, book: &Book) -> ReportResults {
                match self {
                    $(Self::$name($request) => {
                        let $book = book;
                        ReportResults::$name($compute)
                    })*
                }
            }

            /// Parses the responses of `fen exec` to this report or to its [parts](Self::split_by_ids).
            ///
            /// # Errors
            /// Returns an error if a response cannot be parsed.
            pub fn parse_responses(&self, replies: &[String]) -> serde_json::Result<ReportResults> {
                match self {
                    $(Self::$name { .. } => parse_results(replies).map(ReportResults::$name),)*
                }
            }

            /// Merges the results of several shards.
            ///
            /// # Errors
            /// Returns an error if a shard's result cannot be parsed.
            pub fn merge_shard_results(&self, parts: Vec<ReportDocuments>) -> serde_json::Result<ReportDocuments> {
                match self {
                    $(Self::$name { .. } => (merge::$merge.merge)(parts),)*
                }
            }

            /// Returns the owner of one of this report's results, or `None` if it has none or cannot be parsed.
            pub fn owner_of(&self, document: &ReportDocument) -> Option<ReportOwner> {
                match self {
                    $(Self::$name { .. } => document.inspect(<$found as HasOwner>::owner).ok()?,)*
                }
            }
        }

        impl ReportResults {
            /// Converts the results to the form in which those of several shards are merged.
            pub fn into_documents(self) -> ReportDocuments {
                match self {
                    $(Self::$name(found) => found.into_iter().map(|found| found.map(ReportDocument::from_value)).collect(),)*
                }
            }
        }
    };
}

reports! {
    /// The current or most recent deposit of each account.
    "lookup_deposits" "/v1/deposits/{id}" Account
    Deposits(ids: Vec<AccountId>) -> DepositResponse, MERGE_BY_ID, |book| ids.iter().map(|id| DepositResponse::for_account(book, *id)).collect();

    /// The spending rules, holds and customer restrictions of each account.
    "lookup_rules" "/v1/accounts/{id}/rules" Account
    Rules(ids: Vec<AccountId>) -> AgreementsResponse, MERGE_BY_ID, |book| ids.iter().map(|id| AgreementsResponse::for_account(book, *id)).collect();

    /// Loans as of the business date, with their instalments.
    "lookup_loans" "/v1/loans/{what}" Loan
    Loans(ids: Vec<LoanNumber>) -> LoanResponse, MERGE_BY_ID, |book| ids.iter().map(|id| LoanResponse::from_book(book, *id)).collect();

    /// Every event of each loan, including those without postings, such as repricings and moved due dates.
    "lookup_loan_history" "/v1/loan-history/{id}" Loan
    LoanEvents(ids: Vec<LoanNumber>) -> LoanEventsResponse, MERGE_BY_ID, |book| ids.iter().map(|id| LoanEventsResponse::from_book(book, *id)).collect();

    /// The amount that settles a loan on the business date or a later date.
    "quote_loan" "/v1/loans/{what}/quote" Loan
    LoanQuote(request: PayoffQuoteRequest) -> LoanQuoteResponse, MERGE_BY_ID, |book| vec![request.compute_quote(book)];

    /// A loan as a rescheduling would leave it. Nothing is changed.
    "preview_reschedule" "/v1/loans/{what}/preview" Loan
    LoanPreview(request: ReschedulePreviewRequest) -> LoanPreviewResponse, MERGE_BY_ID, |book| vec![request.compute_preview(book)];

    /// The loans and credit lines of an account in order of creation, and then its takings loans.
    "get_account_loans" "/v1/accounts/{id}/loans" Loan
    AccountLoans(account: AccountId) -> LoanSummary, MERGE_HOME_SHARD_ONLY, |book| {
        lookup_each(&book.loans_of_account(*account), |id| book.loan_view(*id))
    };

    /// Loans that are repaid from takings, as of the business date.
    "lookup_takings_loans" "/v1/takings-loans/{id}" Loan
    TakingsLoans(ids: Vec<LoanNumber>) -> TakingsLoanResponse, MERGE_BY_ID, |book| {
        lookup_each(ids, |id| book.takings_loan(*id))
    };

    /// The takings loans of an account, oldest first.
    "get_account_takings_loans" "/v1/accounts/{id}/takings-loans" Loan
    AccountTakingsLoans(account: AccountId) -> TakingsLoanResponse, MERGE_HOME_SHARD_ONLY, |book| {
        convert_to_results(&book.takings_loans_of(*account))
    };

    /// The guarantees, pledges and group of each loan, with its coverage.
    "lookup_loan_security" "/v1/loan-security/{id}" Loan
    LoanSecurity(ids: Vec<LoanNumber>) -> LoanSecurityResponse, MERGE_BY_ID, |book| {
        lookup_each(ids, |id| book.loan_security(*id))
    };

    /// The guarantees that an account has given, its collateral and its group.
    "get_account_security" "/v1/accounts/{id}/security" Account
    AccountSecurity(account: AccountId) -> AccountSecurityResponse, MERGE_SINGLE_ACCOUNT_RESULT, |book| {
        convert_to_results(book.account_security(*account).as_slice())
    };

    /// The cover policy of each loan product that has one.
    "lookup_cover_policy" "/v1/cover-policies/{id}" Product
    CoverPolicies(ids: Vec<u128>) -> CoverPolicyResponse, MERGE_BY_ID, |book| {
        lookup_each(ids, |id| Some((*id, book.cover_policy(ProductNumber(*id))?)))
    };

    /// Credit decisions.
    "lookup_decisions" "/v1/decisions/{id}" CreditDecision
    Decisions(ids: Vec<u128>) -> DecisionResponse, MERGE_BY_ID, |book| {
        lookup_each(ids, |id| book.decisions().get(*id))
    };

    /// The performance of each credit model.
    "lookup_models" "/v1/models" CreditModel
    Models(no_parameters: ()) -> ModelReport, MERGE_BY_DECISION_MODEL, |book| convert_to_results(&book.credit_model_performance());

    /// Deposit products with their current terms.
    "lookup_deposit_products" "/v1/deposit-products" Product
    DepositProducts(no_parameters: ()) -> DepositProductResponse, MERGE_KEEPING_NEWEST_VERSION, |book| {
        convert_to_results(&book.deposit_products())
    };

    /// All exchange rates, by currency and date.
    "get_exchange_rates" "/v1/exchange/rates" Product
    ExchangeRates(no_parameters: ()) -> ExchangeRateResponse, MERGE_KEEPING_LONGEST, |book| {
        convert_to_results(&book.exchange_rates().collect::<Vec<_>>())
    };

    /// What an amount from an account buys of another currency today.
    "quote_exchange" "/v1/exchange/quote" Account
    ExchangeQuote(request: QuoteRequest) -> ExchangeQuoteResponse, MERGE_SINGLE_ACCOUNT_RESULT, |book| {
        vec![ExchangeQuoteResponse::from_book(book, request)]
    };

    /// Loans that need attention: past due, or restructured and under observation. Most overdue first, at
    /// most 100 per shard.
    "lookup_loans_to_watch" "/v1/loans-to-watch" Loan
    LoansToWatch(no_parameters: ()) -> LoanSummary, MERGE_BY_CONCATENATION, |book| {
        convert_to_results(&book.loans_to_watch(LIST_ENTRIES_PER_SHARD_MAX))
    };

    /// Applications that were referred for manual review and are still undecided. Newest first, at most 100
    /// per shard.
    "lookup_referred" "/v1/referred-decisions" CreditDecision
    ReferredDecisions(no_parameters: ()) -> DecisionResponse, MERGE_BY_CONCATENATION, |book| {
        lookup_each(&book.decisions().referred(LIST_ENTRIES_PER_SHARD_MAX), |id| book.decisions().get(*id))
    };

    /// Receivables with the amount owed and their current and former holders.
    "lookup_receivables" "/v1/receivables/{id}" Receivable
    Receivables(ids: Vec<u128>) -> ReceivableResponse, MERGE_BY_ID, |book| {
        lookup_each(ids, |id| book.receivable(*id))
    };

    /// The receivables of which an account is the debtor, a current holder or a former holder.
    "get_account_receivables" "/v1/accounts/{id}/receivables" Account
    AccountReceivables(account: AccountId) -> ReceivableResponse, MERGE_BY_CONCATENATION, |book| {
        convert_to_results(&book.receivables_of(*account))
    };

    /// One page of the overdue loans, most days past due or largest outstanding principal first.
    "get_work_list" "/v1/collections/work-list" Loan
    OverdueLoans(query: WorkListQuery) -> WorkList, MERGE_BY_CURSOR, |book| vec![Some(WorkList::overdue_loans_page(book, query))];

    /// One page of the loans with an instalment due in the next days, earliest first.
    "get_dues" "/v1/collections/dues" Loan
    Dues(query: LoansDueSoonQuery) -> WorkList, MERGE_BY_CURSOR, |book| vec![Some(WorkList::due_soon_loans_page(book, query))];

    /// The arrears, officer, branch, reminders and promises to pay of each loan.
    "lookup_collection_cases" "/v1/collections/cases/{id}" Loan
    CollectionCases(ids: Vec<LoanNumber>) -> CollectionCase, MERGE_BY_ID, |book| {
        lookup_each(ids, |id| book.collections().case(*id))
    };

    /// Portfolio at risk, collection rate, disbursements and write-offs, now or at past month-ends.
    "get_portfolio_quality" "/v1/portfolio/quality" Portfolio
    Quality(query: PortfolioQuery) -> PortfolioQuality, MERGE_PORTFOLIO_QUALITY, |book| vec![Some(PortfolioQuality::from_book(book, query))];

    /// How loans moved between buckets of days past due within a month.
    "get_roll_rates" "/v1/portfolio/roll-rates" Portfolio
    Rolls(query: PortfolioQuery) -> RollRates, MERGE_ROLL_RATES, |book| vec![Some(RollRates::of(book, query))];

    /// Arrears and write-offs of the loans first drawn in each month, by months on book.
    "get_vintage_curves" "/v1/portfolio/vintages" Portfolio
    Vintages(query: PortfolioQuery) -> VintageCurves, MERGE_VINTAGE_CURVES, |book| vec![Some(VintageCurves::of(book, query))];
}

impl Report {
    /// Checks that the report has a meaning for this book. Call it before [`Self::compute_results`].
    ///
    /// # Errors
    /// Returns an error if the report would compare amounts in different currencies.
    pub fn check_against(&self, book: &Book) -> Result<(), FieldError> {
        if let Self::OverdueLoans(query) = self { query.require_one_currency(book) } else { Ok(()) }
    }

    /// Returns the selection of a report whose result combines many loans. Such a result cannot be filtered
    /// afterwards, so a gateway narrows the selection to the caller's grants.
    #[allow(
        clippy::wildcard_enum_match_arm,
        reason = "the other reports return one result per requested object, and are filtered afterwards"
    )]
    pub fn loan_filter(&mut self) -> Option<&mut LoanFilter> {
        match self {
            Self::OverdueLoans(query) => Some(&mut query.filter),
            Self::Dues(query) => Some(&mut query.filter),
            Self::Quality(query) | Self::Rolls(query) | Self::Vintages(query) => Some(&mut query.filter),
            _ => None,
        }
    }

    /// Parses a request line forwarded by another node.
    ///
    /// # Errors
    /// Returns an error if the line does not request a report that this release supports.
    pub fn from_line(line: &str) -> Result<Self, FieldError> {
        let json = parse(line).map_err(|error| FieldPath::Root.field_error(error.to_string()))?;
        let (envelope, line) = open_line(&json)?;
        Self::read(&envelope.op, line)
            .unwrap_or_else(|| Err(FieldError::new("op", "is not a report that this node supports")))
    }
}

fn parse_results<T: for<'de> Deserialize<'de>>(replies: &[String]) -> serde_json::Result<Vec<Option<T>>> {
    let mut all = Vec::new();
    for reply in replies {
        all.extend(serde_json::from_str::<ReportReply<T>>(reply)?.results);
    }
    Ok(all)
}

/// Returns one result for each id.
fn lookup_each<I, V, T: for<'v> From<&'v V>>(ids: &[I], find: impl Fn(&I) -> Option<V>) -> Vec<Option<T>> {
    ids.iter().map(|id| find(id).as_ref().map(T::from)).collect()
}

/// Converts every value to a result.
fn convert_to_results<V, T: for<'v> From<&'v V>>(values: &[V]) -> Vec<Option<T>> {
    values.iter().map(|values| Some(T::from(values))).collect()
}

impl ReportRequest for () {
    const PARAMETERS: ReportParameters = ReportParameters::NoParameters;

    fn read(line: Object) -> Result<Self, FieldError> {
        line.read().map(|NoFields {}| ())
    }

    fn to_json_fields(&self) -> String {
        String::new()
    }
}

impl<I: From<u128> + Display + Copy> ReportRequest for Vec<I> {
    const PARAMETERS: ReportParameters = ReportParameters::Ids;

    fn read(line: Object) -> Result<Self, FieldError> {
        read_ids(line)
    }

    fn to_json_fields(&self) -> String {
        let ids: Vec<String> = self.iter().map(|id| format!("\"{id}\"")).collect();
        format!(",\"ids\":[{}]", ids.join(","))
    }

    fn split_by_ids(self, ids_max: usize) -> Vec<Self> {
        self.chunks(ids_max).map(<[I]>::to_vec).collect()
    }

    fn requested_ids(&self) -> Vec<String> {
        self.iter().map(ToString::to_string).collect()
    }
}

#[derive(Deserialize, JsonSchema)]
struct OfAccount {
    account_id: Id,
}

impl ReportRequest for AccountId {
    const PARAMETERS: ReportParameters = ReportParameters::AccountId;

    fn read(line: Object) -> Result<Self, FieldError> {
        Ok(line.read::<OfAccount>()?.account_id.into())
    }

    fn to_json_fields(&self) -> String {
        format!(",\"account_id\":\"{self}\"")
    }

    fn requested_ids(&self) -> Vec<String> {
        vec![self.to_string()]
    }

    fn routing_account(&self) -> Option<AccountId> {
        Some(*self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reply::format_response;

    #[test]
    fn report_request_round_trips() {
        let ids = vec![AccountId::new(1), AccountId::MAX];
        let filter = LoanFilter {
            product_ids: Some(vec![ProductNumber(1), ProductNumber(2)]),
            officer: Some("\"Li\" Wei".to_owned()),
            branch: Some(String::new()),
        };
        let reports = [
            Report::Deposits(ids.clone()),
            Report::Rules(ids),
            Report::Loans(vec![LoanNumber(3)]),
            Report::LoanEvents(vec![LoanNumber(3)]),
            Report::LoanQuote(PayoffQuoteRequest {
                loan_id: LoanNumber(3),
                settlement_date: fen_terms::Day::parse("2026-06-30"),
            }),
            Report::LoanPreview(ReschedulePreviewRequest {
                loan_id: LoanNumber(3),
                effective_on: None,
                change: fen_book::loan::order::Reschedule {
                    rate: fen_terms::Percent::parse("9.5"),
                    period: Some(fen_terms::Period { unit: fen_terms::PeriodUnit::Week, every: 2 }),
                    ..Default::default()
                },
            }),
            Report::AccountLoans(AccountId::new(9)),
            Report::TakingsLoans(vec![LoanNumber(3)]),
            Report::AccountTakingsLoans(AccountId::new(9)),
            Report::LoanSecurity(vec![LoanNumber(3)]),
            Report::AccountSecurity(AccountId::new(9)),
            Report::CoverPolicies(vec![101]),
            Report::Decisions(vec![7]),
            Report::Models(()),
            Report::DepositProducts(()),
            Report::ExchangeRates(()),
            Report::ExchangeQuote(QuoteRequest {
                account_id: AccountId::new(9),
                amount: fen_book::Amount::new(5),
                to_ledger: 840.into(),
            }),
            Report::LoansToWatch(()),
            Report::ReferredDecisions(()),
            Report::Receivables(vec![0]),
            Report::AccountReceivables(AccountId::new(9)),
            Report::OverdueLoans(WorkListQuery {
                filter: filter.clone(),
                days_past_due_max: Some(30),
                after_cursor: "c-5.7".parse().ok(),
                ..WorkListQuery::default()
            }),
            Report::Dues(LoansDueSoonQuery { days_ahead: 7, ..LoansDueSoonQuery::default() }),
            Report::CollectionCases(vec![LoanNumber(3)]),
            Report::Quality(PortfolioQuery { filter, earlier_month_count: 3, ..PortfolioQuery::default() }),
            Report::Rolls(PortfolioQuery {
                as_of: fen_terms::Day::parse("2026-02-28"),
                ..Default::default()
            }),
            Report::Vintages(PortfolioQuery::default()),
        ];
        assert!(reports.iter().map(Report::operation_name).eq(Report::OPERATION_NAMES.iter().copied()));
        for report in reports {
            assert_eq!(Report::from_line(&report.to_request_line()), Ok(report));
        }
        assert_eq!(Report::from_line(r#"{"op":"lookup_models","ids":[]}"#).unwrap_err().field, "ids");
        let unknown = Report::from_line(r#"{"op":"tick"}"#).unwrap_err();
        assert_eq!(
            (unknown.field.as_str(), unknown.reason.as_str()),
            ("op", "is not a report that this node supports")
        );
        assert_eq!(
            Report::Decisions(vec![1, 2, 3]).split_by_ids(2),
            [Report::Decisions(vec![1, 2]), Report::Decisions(vec![3])]
        );
    }

    #[test]
    fn shard_results_are_merged() {
        let found = |text: &str| Some(ReportDocument::from_json(text.to_owned()));
        let to_json = |found: ReportDocuments| -> Vec<_> {
            found.into_iter().map(|found| found.map(ReportDocument::into_json)).collect()
        };
        let joined = |report: &Report| {
            let parts = vec![vec![None, found("1")], vec![found("2"), None]];
            format_response("x", &report.merge_shard_results(parts).unwrap())
        };
        assert_eq!(joined(&Report::Decisions(vec![5, 6])), r#"{"op":"x","results":[2,1]}"#);
        assert_eq!(joined(&Report::AccountReceivables(AccountId::new(5))), r#"{"op":"x","results":[1,2]}"#);
        assert_eq!(joined(&Report::AccountSecurity(AccountId::new(5))), r#"{"op":"x","results":[1]}"#);
        assert!(Report::Models(()).merge_shard_results(vec![vec![found("7")]]).is_err());
        let product = |id, version| {
            found(&format!(r#"{{"product_id":"{id}","version":{version},"ledger":156,"terms":{{}}}}"#))
        };
        let parts = vec![vec![product(10, 1), product(9, 1)], vec![product(10, 2), product(9, 1)]];
        let newest = to_json(vec![product(9, 1), product(10, 2)]);
        assert_eq!(to_json(Report::DepositProducts(()).merge_shard_results(parts).unwrap()), newest);
        assert_eq!(
            Report::AccountReceivables(AccountId::new(5)).routing_account(),
            None,
            "its debtors may be on other shards"
        );
        assert_eq!(Report::AccountLoans(AccountId::new(5)).routing_account(), Some(AccountId::new(5)));
    }
}
