//! Reports that a line of `fen exec` asks for. **A new one costs an entry in the table below**: its op, its page in REST, what it is about
//! (which says who may ask), what is asked with it, what it answers, how the answers of several shards become one, and the function that
//! answers it from a book. The commands of `fen exec`, REST with its description, the way between nodes, rights, the audit stream and
//! `books.ask(...)` of every tool follow from it.
//!
//! A ledger in this process and a cluster answer alike: a gateway sends the line on to the shards and joins what they find.

use super::models::{self, ModelReport};
use crate::agreement_reply::{AgreementsResponse, DepositResponse, DepositProductResponse};
use crate::responses::HasSchema;
use crate::decisions::DecisionResponse;
use crate::line::{Field, ids, single_field, values};
use crate::loan_reply::{LoanSummary, LoanResponse};
use crate::receivables::ReceivableResponse;
use crate::reply::{Document, to_json};
use crate::{Path, FieldError, id, object, parse, required, text};
use fen_book::loan::order::LoanId;
use fen_book::{AccountId, Book};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt::Display;

/// What a list has of each shard, at most.
const LIST_ENTRIES_MAX: usize = 100;

/// What shards found, each document in JSON.
type ShardDocuments = Vec<Vec<Option<String>>>;

/// What a report is about: it says who may ask, and how the audit stream names what was asked for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReportSubject {
    /// Accounts, or what is agreed on them.
    Account,
    /// Claims between accounts.
    Receivable,
    /// Loans.
    Loan,
    /// Decisions about loans.
    Decision,
    /// Sums over all loans by credit model.
    Model,
    /// Terms that many accounts share.
    Product,
}

/// What is asked with a report.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReportParameters {
    /// Nothing.
    Nothing,
    /// `ids`; there is an answer for each, or none.
    Ids,
    /// `account_id`.
    Account,
}

/// A report in REST. `{id}` or `{what}` in its path is what is asked with it.
#[derive(Clone, Copy, Debug)]
pub struct ReportRoute {
    /// Its op.
    pub op: &'static str,
    /// Its path.
    pub path: &'static str,
    /// What it tells.
    pub description: &'static str,
    /// What is asked with it.
    pub form: ReportParameters,
    /// The schema of an answer.
    pub schema: fn() -> Value,
}

/// A question whose answers are of one kind: [`question`] has one for each report.
pub trait TypedReport {
    /// What it finds.
    type Output;

    /// The report that asks it.
    fn report(self) -> Report;

    /// Its answers; `None` where these are another one's.
    fn extract_results(results: ReportAnswers) -> Option<Vec<Option<Self::Output>>>;
}

/// A reply of `fen exec`.
#[derive(Deserialize)]
struct ReportReply<T> {
    results: Vec<Option<T>>,
}

/// Each entry: its op, its path, what it is about; its name with what is asked, what it answers, how shards' answers are joined, and what
/// a book answers.
macro_rules! reports {
    ($($(#[doc = $words:literal])+ $op:literal $path:literal $subject:ident
        $name:ident($asked:ident: $type:ty) -> $found:ty, $join:ident, |$book:ident| $answer:expr;)*) => {
        /// A report, with what is asked.
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub enum Report {
            $($(#[doc = $words])+ $name($type),)*
        }

        /// What a report finds; `None` for an id that is not there.
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub enum ReportAnswers {
            $($(#[doc = $words])+ $name(Vec<Option<$found>>),)*
        }

        /// The reports, each as a question that knows the type of its answers.
        pub mod question {
            use super::*;

            $($(#[doc = $words])+
            #[derive(Clone, PartialEq, Eq, Debug)]
            pub struct $name(pub $type);

            impl TypedReport for $name {
                type Output = $found;

                fn report(self) -> Report {
                    Report::$name(self.0)
                }

                fn extract_results(answers: ReportAnswers) -> Option<Vec<Option<$found>>> {
                    if let ReportAnswers::$name(found) = answers { Some(found) } else { None }
                }
            })*
        }

        impl Report {
            /// The ops of all reports.
            pub const OPS: &'static [&'static str] = &[$($op),*];

            /// All reports in REST.
            pub const ROUTES: &'static [ReportRoute] = &[$(ReportRoute {
                op: $op,
                path: $path,
                description: concat!($($words),+),
                form: <$type as ReportRequest>::FORM,
                schema: <$found as HasSchema>::schema,
            }),*];

            /// The op that asks for it.
            pub fn op(&self) -> &'static str {
                match self {
                    $(Self::$name { .. } => $op,)*
                }
            }

            /// What it is about.
            pub fn subject(&self) -> ReportSubject {
                match self {
                    $(Self::$name { .. } => ReportSubject::$subject,)*
                }
            }

            /// The ids that are asked for.
            pub fn ids(&self) -> Vec<String> {
                match self {
                    $(Self::$name($asked) => $asked.ids(),)*
                }
            }

            /// The account whose own shard alone answers it; `None` where all shards do.
            pub fn home(&self) -> Option<AccountId> {
                match self {
                    $(Self::$name($asked) => $asked.account().filter(|_| $join.is_home_shard_only),)*
                }
            }

            /// From a line's fields; `None` where its op is no report's.
            pub(crate) fn read(op: &str, fields: &[Field]) -> Option<Result<Self, FieldError>> {
                match op {
                    $($op => Some(<$type>::read(fields).map(Self::$name)),)*
                    _ => None,
                }
            }

            /// The line that asks for it.
            pub fn line(&self) -> String {
                let asked = match self {
                    $(Self::$name($asked) => $asked.to_json_fields(),)*
                };
                format!("{{\"op\":\"{}\"{asked}}}", self.op())
            }

            /// The same in several, each for so many ids at most.
            pub fn in_parts(self, most: usize) -> Vec<Self> {
                match self {
                    $(Self::$name($asked) => $asked.split(most).into_iter().map(Self::$name).collect(),)*
                }
            }

            /// What a book answers.
            #[allow(unused_variables, reason = "some reports are asked for with nothing")]
            pub fn answer(&self, book: &Book) -> ReportAnswers {
                match self {
                    $(Self::$name($asked) => {
                        let $book = book;
                        ReportAnswers::$name($answer)
                    })*
                }
            }

            /// What replies of `fen exec` to it, or to its [parts](Self::in_parts), tell.
            ///
            /// # Errors
            /// Where one cannot be read.
            pub fn answers(&self, replies: &[String]) -> serde_json::Result<ReportAnswers> {
                match self {
                    $(Self::$name { .. } => results(replies).map(ReportAnswers::$name),)*
                }
            }

            /// One answer of what several shards found.
            ///
            /// # Errors
            /// Where a part cannot be read.
            pub fn join(&self, parts: ShardDocuments) -> serde_json::Result<Vec<Option<Document>>> {
                let joined = match self {
                    $(Self::$name { .. } => ($join.join)(parts),)*
                };
                Ok(joined?.into_iter().map(|found| found.map(Document)).collect())
            }
        }

        impl ReportAnswers {
            /// Each in JSON.
            pub fn documents(&self) -> Vec<Option<Document>> {
                match self {
                    $(Self::$name(found) => found.iter().map(|found| found.as_ref().map(document)).collect(),)*
                }
            }
        }
    };
}

reports! {
    /// The deposits that accounts are, or were last.
    "lookup_deposits" "/v1/deposits/{id}" Account
    Deposits(ids: Vec<AccountId>) -> DepositResponse, BY_ID, |book| each(ids, |id| book.deposit(*id));

    /// What accounts' money may be spent on, what is held of it, and what their customers may do.
    "lookup_rules" "/v1/accounts/{id}/rules" Account
    Rules(ids: Vec<AccountId>) -> AgreementsResponse, BY_ID, |book| ids.iter().map(|id| AgreementsResponse::of(book, *id)).collect();

    /// Loans as of the business date, with their instalments.
    "lookup_loans" "/v1/loans/{what}" Loan
    Loans(ids: Vec<LoanId>) -> LoanResponse, BY_ID, |book| each(ids, |id| book.loans().view(*id, book.accounts()));

    /// The loans and lines of credit of an account, in the order in which they were made.
    "get_account_loans" "/v1/accounts/{id}/loans" Loan
    AccountLoans(account: AccountId) -> LoanSummary, HOME_SHARD, |book| {
        each(&book.loans().of_account(*account, book.accounts()), |id| book.loans().view(*id, book.accounts()))
    };

    /// Credit decisions.
    "lookup_decisions" "/v1/decisions/{id}" Decision
    Decisions(ids: Vec<u128>) -> DecisionResponse, BY_ID, |book| each(ids, |id| book.decisions().get(*id));

    /// How each credit model does.
    "lookup_models" "/v1/models" Model
    Models(nothing: ()) -> ModelReport, BY_MODEL, |book| all(&book.model_performance());

    /// Deposit products with the terms that are in force.
    "lookup_deposit_products" "/v1/deposit-products" Product
    DepositProducts(nothing: ()) -> DepositProductResponse, NEWEST, |book| all(&book.deposit_products());

    /// Loans that somebody should look at: past due, or restructured and watched. The latest payers first, a hundred of each shard.
    "lookup_loans_to_watch" "/v1/loans-to-watch" Loan
    LoansToWatch(nothing: ()) -> LoanSummary, CONCATENATE, |book| {
        each(&book.loans().to_watch(book.accounts(), LIST_ENTRIES_MAX), |id| book.loans().view(*id, book.accounts()))
    };

    /// Applications that were referred to a person, and not decided since. The newest first, a hundred of each shard.
    "lookup_referred" "/v1/referred-decisions" Decision
    ReferredDecisions(nothing: ()) -> DecisionResponse, CONCATENATE, |book| {
        each(&book.decisions().referred(LIST_ENTRIES_MAX), |id| book.decisions().get(*id))
    };

    /// Receivables: what is owed, who holds it, and who held it.
    "lookup_receivables" "/v1/receivables/{id}" Receivable
    Receivables(ids: Vec<u128>) -> ReceivableResponse, BY_ID, |book| each(ids, |id| book.receivable(*id));

    /// The receivables that an account owes, holds a part of, or has held one of.
    "get_account_receivables" "/v1/accounts/{id}/receivables" Account
    AccountReceivables(account: AccountId) -> ReceivableResponse, CONCATENATE, |book| all(&book.receivables_of(*account));
}

impl Report {
    /// From a line that another node sent on.
    ///
    /// # Errors
    /// Where the line asks for no report that this release knows.
    pub fn from_line(line: &str) -> Result<Self, FieldError> {
        let json = parse(line).map_err(|error| Path::Root.error(error.to_string()))?;
        let fields = object(&json, &Path::Root)?;
        let op = required(fields.iter().find(|(name, _)| name == "op"), &Path::Root, "op")?;
        let path = Path::Root.field("op");
        Self::read(text(&op.1, &path)?, fields)
            .unwrap_or_else(|| Err(path.error("is not a report that this node knows")))
    }
}

fn document(value: &impl Serialize) -> Document {
    Document(to_json(value))
}

fn results<T: for<'de> Deserialize<'de>>(replies: &[String]) -> serde_json::Result<Vec<Option<T>>> {
    let mut all = Vec::new();
    for reply in replies {
        all.extend(serde_json::from_str::<ReportReply<T>>(reply)?.results);
    }
    Ok(all)
}

/// One answer for each id.
fn each<I, V, T: for<'v> From<&'v V>>(ids: &[I], find: impl Fn(&I) -> Option<V>) -> Vec<Option<T>> {
    ids.iter().map(|id| find(id).as_ref().map(T::from)).collect()
}

/// All that there are.
fn all<V, T: for<'v> From<&'v V>>(values: &[V]) -> Vec<Option<T>> {
    values.iter().map(|values| Some(T::from(values))).collect()
}

/// How the answers of several shards become one.
struct MergeStrategy {
    join: fn(ShardDocuments) -> serde_json::Result<Vec<Option<String>>>,
    /// Whether only the shard of the account that is asked for has an answer.
    is_home_shard_only: bool,
}

/// Each id is on one shard at most.
const BY_ID: MergeStrategy = MergeStrategy { join: by_id, is_home_shard_only: false };
/// All that any shard has.
const CONCATENATE: MergeStrategy = MergeStrategy { join: concatenate, is_home_shard_only: false };
/// What the account's own shard has.
const HOME_SHARD: MergeStrategy = MergeStrategy { join: concatenate, is_home_shard_only: true };
/// A model's decisions are on the shards of its customers.
const BY_MODEL: MergeStrategy = MergeStrategy { join: by_model, is_home_shard_only: false };
/// Every shard has all products, but for a version that is on its way.
const NEWEST: MergeStrategy = MergeStrategy { join: newest, is_home_shard_only: false };

#[allow(clippy::unnecessary_wraps, reason = "others read what they join")]
fn by_id(parts: ShardDocuments) -> serde_json::Result<Vec<Option<String>>> {
    let mut parts = parts.into_iter();
    let mut merged = parts.next().unwrap_or_default();
    for part in parts {
        for (current, candidate) in merged.iter_mut().zip(part) {
            *current = current.take().or(candidate);
        }
    }
    Ok(merged)
}

#[allow(clippy::unnecessary_wraps, reason = "others read what they join")]
fn concatenate(parts: ShardDocuments) -> serde_json::Result<Vec<Option<String>>> {
    Ok(parts.into_iter().flatten().flatten().map(Some).collect())
}

#[allow(clippy::needless_pass_by_value, reason = "others take what they join")]
fn by_model(parts: ShardDocuments) -> serde_json::Result<Vec<Option<String>>> {
    let parts = parts.iter().flatten().flatten().map(|json| serde_json::from_str::<ModelReport>(json));
    models::join(parts.collect::<Result<Vec<_>, _>>()?)
        .iter()
        .map(|model| serde_json::to_string(model).map(Some))
        .collect()
}

fn newest(parts: ShardDocuments) -> serde_json::Result<Vec<Option<String>>> {
    let mut newest: BTreeMap<u128, (u32, String)> = BTreeMap::new();
    for json in parts.into_iter().flatten().flatten() {
        let product: DepositProductResponse = serde_json::from_str(&json)?;
        let current = newest.entry(product.product_id.parse().unwrap_or_default()).or_default();
        if product.version > current.0 {
            *current = (product.version, json);
        }
    }
    Ok(newest.into_values().map(|(_, json)| Some(json)).collect())
}

/// What is asked with a report: the fields beside `op`.
trait ReportRequest: Sized {
    const FORM: ReportParameters;

    fn read(fields: &[Field]) -> Result<Self, FieldError>;

    /// The same fields as they stand in a line, behind another one.
    fn to_json_fields(&self) -> String;

    fn split(self, _ids_max: usize) -> Vec<Self> {
        vec![self]
    }

    fn ids(&self) -> Vec<String> {
        Vec::new()
    }

    fn account(&self) -> Option<AccountId> {
        None
    }
}

impl ReportRequest for () {
    const FORM: ReportParameters = ReportParameters::Nothing;

    fn read(fields: &[Field]) -> Result<Self, FieldError> {
        values(fields, []).map(|[]| ())
    }

    fn to_json_fields(&self) -> String {
        String::new()
    }
}

impl<I: From<u128> + Display + Copy> ReportRequest for Vec<I> {
    const FORM: ReportParameters = ReportParameters::Ids;

    fn read(fields: &[Field]) -> Result<Self, FieldError> {
        ids(fields, I::from)
    }

    fn to_json_fields(&self) -> String {
        let ids: Vec<String> = self.iter().map(|id| format!("\"{id}\"")).collect();
        format!(",\"ids\":[{}]", ids.join(","))
    }

    fn split(self, ids_max: usize) -> Vec<Self> {
        self.chunks(ids_max).map(<[I]>::to_vec).collect()
    }

    fn ids(&self) -> Vec<String> {
        self.iter().map(ToString::to_string).collect()
    }
}

impl ReportRequest for AccountId {
    const FORM: ReportParameters = ReportParameters::Account;

    fn read(fields: &[Field]) -> Result<Self, FieldError> {
        id(single_field(fields, "account_id")?, &Path::Root.field("account_id")).map(Self::new)
    }

    fn to_json_fields(&self) -> String {
        format!(",\"account_id\":\"{self}\"")
    }

    fn ids(&self) -> Vec<String> {
        vec![self.to_string()]
    }

    fn account(&self) -> Option<AccountId> {
        Some(*self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reply::reply;

    #[test]
    fn report_request_round_trips() {
        let ids = vec![AccountId::new(1), AccountId::MAX];
        let reports = [
            Report::Deposits(ids.clone()),
            Report::Rules(ids),
            Report::Loans(vec![3]),
            Report::AccountLoans(AccountId::new(9)),
            Report::Decisions(vec![7]),
            Report::Models(()),
            Report::DepositProducts(()),
            Report::LoansToWatch(()),
            Report::ReferredDecisions(()),
            Report::Receivables(vec![0]),
            Report::AccountReceivables(AccountId::new(9)),
        ];
        assert!(reports.iter().map(Report::op).eq(Report::OPS.iter().copied()));
        for report in reports {
            assert_eq!(Report::from_line(&report.line()), Ok(report));
        }
        assert_eq!(Report::from_line(r#"{"op":"lookup_models","ids":[]}"#).unwrap_err().field, "ids");
        let unknown = Report::from_line(r#"{"op":"tick"}"#).unwrap_err();
        assert_eq!(
            (unknown.field.as_str(), unknown.reason.as_str()),
            ("op", "is not a report that this node knows")
        );
        assert_eq!(
            Report::Decisions(vec![1, 2, 3]).in_parts(2),
            [Report::Decisions(vec![1, 2]), Report::Decisions(vec![3])]
        );
    }

    #[test]
    fn shard_results_are_merged() {
        let found = |text: &str| Some(text.to_owned());
        let joined = |report: &Report| {
            let parts = vec![vec![None, found("1")], vec![found("2"), None]];
            reply("x", &report.join(parts).unwrap())
        };
        assert_eq!(joined(&Report::Decisions(vec![5, 6])), r#"{"op":"x","results":[2,1]}"#);
        assert_eq!(joined(&Report::AccountReceivables(AccountId::new(5))), r#"{"op":"x","results":[1,2]}"#);
        assert!(Report::Models(()).join(vec![vec![found("7")]]).is_err());
        let product = |id, version| {
            found(&format!(r#"{{"product_id":"{id}","version":{version},"ledger":156,"terms":{{}}}}"#))
        };
        let parts = vec![vec![product(10, 1), product(9, 1)], vec![product(10, 2), product(9, 1)]];
        let newest = [product(9, 1), product(10, 2)].map(|found| found.map(Document)).to_vec();
        assert_eq!(Report::DepositProducts(()).join(parts).unwrap(), newest);
        assert_eq!(
            Report::AccountReceivables(AccountId::new(5)).home(),
            None,
            "other shards' customers owe him"
        );
        assert_eq!(Report::AccountLoans(AccountId::new(5)).home(), Some(AccountId::new(5)));
    }
}
