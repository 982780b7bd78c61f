//! Stores and reads the [labels](fen_ledger::payment::label) of customers, accounts and loans.

use crate::{CallContext, Gateway, as_cluster};
use fen_base::error::ServeError;
use fen_book::{AccountId, Transfer};
use fen_json::labels::LabelResponse;
use fen_json::payments::PaymentTexts;
use fen_json::report::report_query::Loans;
use fen_ledger::payment::PaymentOutcome;
use fen_ledger::payment::label::{self, NewLabel, Subject};
use futures_util::future::BoxFuture;

impl Gateway {
    /// Returns the account that has a subject's label.
    async fn account_of(
        &self,
        subject: Subject,
        call: &CallContext,
    ) -> Result<Option<AccountId>, ServeError> {
        match subject {
            Subject::Customer(customer) => self.first_account_of(customer, call).await,
            Subject::Account(id) => Ok(Some(id)),
            Subject::Loan(id) => {
                let mut loans =
                    as_cluster(Box::pin(self.run_unfiltered_report(Loans(vec![id]), call))).await?;
                Ok(loans.pop().flatten().and_then(|loan| loan.account_id.parse().ok()))
            }
        }
    }

    pub(crate) fn put_label<'a>(
        &'a self,
        (new, texts): (NewLabel, PaymentTexts),
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<PaymentOutcome, ServeError>> {
        Box::pin(async move {
            self.require_right_to_pay()?;
            let account = self.account_of(new.subject, call).await?;
            let outcome = label::put(&self.payment_books(texts, call), &new, account).await?;
            self.audit_outcome(|| format!("put_label {}", new.id.get()), &outcome);
            Ok(outcome)
        })
    }

    pub(crate) fn lookup_label<'a>(
        &'a self,
        subject: Subject,
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<Option<LabelResponse>, ServeError>> {
        Box::pin(async move {
            let Some(account) = self.account_of(subject, call).await? else { return Ok(None) };
            self.read_label(subject, account, |_| true, call).await
        })
    }

    /// Returns the label of which a transfer is the latest version.
    pub(super) async fn label_of(
        &self,
        found: &Transfer,
        call: &CallContext,
    ) -> Result<Option<LabelResponse>, ServeError> {
        let Some(subject) = Subject::of(found) else { return Ok(None) };
        self.read_label(subject, found.debit_account_id, |latest| latest.id == found.id, call).await
    }

    async fn read_label(
        &self,
        subject: Subject,
        account: AccountId,
        is_wanted: impl Fn(&Transfer) -> bool + Send,
        call: &CallContext,
    ) -> Result<Option<LabelResponse>, ServeError> {
        let books = self.payment_books(PaymentTexts::default(), call);
        let mut versions = label::read_versions(&books, subject, account).await?;
        let Some(latest) = versions.pop().filter(is_wanted) else { return Ok(None) };
        let text = self.read_descriptions(vec![latest.id.get()], call).await?.pop().flatten();
        Ok(Some(LabelResponse::new(subject, &latest, text.as_deref())))
    }
}
