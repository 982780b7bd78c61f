//! Sanctions screening of payments and customers, and Verification of Payee. The matcher is in `fen-screening`.
//!
//! ```text
//! lists.rs   the lists in force: files named by their hash, registered in the ledger
//! alerts.rs  a name that is not clear, from a payment or from the customer file
//! cases.rs   an alert and its maker-checker decision
//! routes.rs  the HTTP API
//! ```
//!
//! **Invariants.** Without valid lists, no payment is clear. A case is durable before a verdict names it. Only a
//! decision with maker-checker approval clears a name that matches.
//!
//! **Limits.** One process at a time may use a directory. Screening stops only this program's payments, not transfers
//! within the ledger.

mod alerts;
pub(crate) mod arguments;
mod cases;
mod lists;
mod routes;
#[cfg(test)]
mod tests;

pub(crate) use routes::build_screening_request;

use crate::error::{InterbankError, Unavailable};
use crate::record_log::account_customer_number;
use crate::store::PaymentStore;
use alerts::{AlertSubject, CustomerAlerts, alert_unless_clear, screen_customers};
use cases::{Alert, CaseStore, ScreeningCase};
use fen_book::AccountId;
use fen_connection::Connection;
use fen_customers::CustomerFile;
use fen_screening::{PreparedName, SCORE_MAX, match_score};
use jiff::Timestamp;
use lists::{LoadedSanctionsLists, SanctionsListChange, SanctionsListRegistry};
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

const DAY_SECONDS: i64 = 24 * 3_600;
/// Published lists change every few days, and an old one clears everyone who has been listed since.
const LIST_AGE_DAYS_MAX_DEFAULT: u16 = 30;
/// The time before a failed load or rescreening is tried again.
const RETRY_DELAY_SECONDS: i64 = 30;

/// The `[screening]` table of the configuration.
#[derive(Clone, Default, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ScreeningConfig {
    /// The names of the lists without which no payment is clear.
    #[serde(default)]
    required_lists: Vec<String>,
    /// The age after which a list is invalid unless it is registered again.
    list_age_days_max: Option<u16>,
}

/// Maps an IBAN or another account number to an account id.
pub(crate) type AccountResolver = Box<dyn Fn(&str) -> Option<AccountId> + Send + Sync>;

/// The bank whose payments and customers are screened.
pub(crate) struct ScreenedBank {
    /// The ledger.
    pub(crate) ledger: Arc<dyn Connection>,
    /// The customers' names.
    pub(crate) customers: Arc<dyn CustomerFile>,
    /// Two open accounts of the bank. Lists are registered as transfers of zero between them.
    pub(crate) list_registry_accounts: [AccountId; 2],
    /// The bank's rule for account numbers.
    pub(crate) account_resolver: AccountResolver,
}

/// The parties to a payment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PaymentParties<'a> {
    /// The payment's id.
    pub(crate) payment_id: &'a str,
    /// The names of the debtor, the creditor and any ultimate parties.
    pub(crate) names: &'a [&'a str],
    /// The account of the bank's own customer, if it is known.
    pub(crate) customer_account: Option<AccountId>,
    /// The other side's account number, or an empty string. A decision also applies to the customer's later payments
    /// with the same number and name.
    pub(crate) counterparty_account: &'a str,
    /// Whether the scheme screens each payment. If not, the names are screened only if the customer's own screening is
    /// not up to date.
    pub(crate) always_screens_names: bool,
}

/// The result of screening a payment, from the least to the most severe.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum ScreeningVerdict {
    /// The payment may proceed.
    Clear,
    /// The payment must wait for a decision.
    Review {
        /// The id of the case.
        case: String,
    },
    /// The payment must not be made.
    Block {
        /// The id of the case.
        case: String,
    },
    /// A list is missing, corrupt or too old. The payment must wait.
    SanctionsListUnavailable,
}

impl ScreeningVerdict {
    fn name(&self) -> &'static str {
        match self {
            Self::Clear => "clear",
            Self::Review { .. } => "review",
            Self::Block { .. } => "block",
            Self::SanctionsListUnavailable => "no_list",
        }
    }
}

/// The last complete screening of all customers by this process.
struct CompletedRescreening {
    sanctions_list_hashes: BTreeMap<String, String>,
    started_at: Timestamp,
    customers: Vec<u64>,
    alert_count: usize,
}

struct ScreeningState {
    /// The lists in force, or the reason why there are none.
    sanctions_lists: Result<Arc<LoadedSanctionsLists>, Arc<InterbankError>>,
    last_rescreening: Option<CompletedRescreening>,
    is_rescreening_requested: bool,
    rescreening_error: Option<String>,
    /// The time, in seconds, before which background work pauses after a failure.
    retry_at_seconds: i64,
}

impl ScreeningState {
    /// Returns the last rescreening if it used the lists in force and is younger than `days`.
    fn recent_rescreening(&self, days: i64, now: Timestamp) -> Option<&CompletedRescreening> {
        let hashes = self.sanctions_lists.as_ref().ok()?.manifest.list_hashes();
        let is_recent =
            |last: &CompletedRescreening| now.as_second() - last.started_at.as_second() < days * DAY_SECONDS;
        self.last_rescreening.as_ref().filter(|last| last.sanctions_list_hashes == hashes && is_recent(last))
    }
}

/// The screening service.
pub(crate) struct ScreeningService {
    config: ScreeningConfig,
    bank: ScreenedBank,
    /// Locked while the lists change. Always locked before `state`.
    sanctions_list_registry: Mutex<SanctionsListRegistry>,
    state: Mutex<ScreeningState>,
    cases: Mutex<CaseStore>,
}

fn now_rfc3339() -> String {
    format!("{:.0}", Timestamp::now())
}

/// Returns whether an alert repeats a case on the customer's own name.
fn alert_duplicates_customer_case(alert: &Alert, own: &ScreeningCase) -> bool {
    alert.matched_entries_hash == own.alert.matched_entries_hash
        && match_score(&PreparedName::new(&alert.name), &PreparedName::new(&own.alert.name)) == SCORE_MAX
}

impl ScreeningService {
    /// Opens the service on a directory, and loads the lists in force. Invalid lists are not an error, but a
    /// [`ScreeningVerdict::SanctionsListUnavailable`].
    pub(crate) fn open(
        config: &ScreeningConfig,
        directory: &Path,
        store: Arc<PaymentStore>,
        bank: ScreenedBank,
    ) -> Result<Self, InterbankError> {
        let registry = SanctionsListRegistry::open(directory.join("lists"))?;
        let cases = Mutex::new(CaseStore::open(store, &directory.join("cases"))?);
        let sanctions_lists = registry.load(&bank).map(Arc::new).map_err(Arc::new);
        let state = ScreeningState {
            sanctions_lists,
            last_rescreening: None,
            is_rescreening_requested: false,
            rescreening_error: None,
            retry_at_seconds: 0,
        };
        Ok(Self {
            config: config.clone(),
            bank,
            sanctions_list_registry: Mutex::new(registry),
            state: Mutex::new(state),
            cases,
        })
    }

    /// Returns the lists in force, or the reason why payments cannot be screened.
    fn valid_sanctions_lists(
        &self,
        state: &ScreeningState,
        now: Timestamp,
    ) -> Result<Arc<LoadedSanctionsLists>, InterbankError> {
        let lists = state.sanctions_lists.clone().map_err(Unavailable::ListsNotLoaded)?;
        let registered = &lists.manifest.lists;
        if let Some(name) = self.config.required_lists.iter().find(|name| !registered.contains_key(*name)) {
            return Err(Unavailable::ListMissing(name.clone()).into());
        }
        let days = self.config.list_age_days_max.unwrap_or(LIST_AGE_DAYS_MAX_DEFAULT);
        let is_recent = |at: Timestamp| now.as_second() - at.as_second() <= i64::from(days) * DAY_SECONDS;
        if let Some((name, _)) =
            registered.iter().find(|(_, list)| !list.registered_at.parse().is_ok_and(is_recent))
        {
            return Err(Unavailable::ListExpired { name: name.clone(), days }.into());
        }
        Ok(lists)
    }

    /// Screens a payment, and opens a case for each name that is not clear. It can be called again to learn whether the
    /// cases have been decided.
    pub(crate) fn screen_payment(
        &self,
        parties: &PaymentParties<'_>,
    ) -> Result<ScreeningVerdict, InterbankError> {
        self.screen_payment_at(parties, Timestamp::now())
    }

    fn screen_payment_at(
        &self,
        parties: &PaymentParties<'_>,
        now: Timestamp,
    ) -> Result<ScreeningVerdict, InterbankError> {
        let customer = parties.customer_account.map(|account| account_customer_number(account.get()));
        let state = self.state.lock();
        let Ok(lists) = self.valid_sanctions_lists(&state, now) else {
            return Ok(ScreeningVerdict::SanctionsListUnavailable);
        };
        // Accept a rescreening up to two days old, which leaves time for the daily one to finish.
        let is_screened = |customer| {
            state
                .recent_rescreening(2, now)
                .is_some_and(|last| last.customers.binary_search(&customer).is_ok())
        };
        let names = if parties.always_screens_names || !customer.is_some_and(is_screened) {
            parties.names
        } else {
            &[]
        };
        drop(state);
        let subject = AlertSubject {
            customer,
            payment_and_counterparty: Some((parties.payment_id, parties.counterparty_account)),
        };
        let mut alerts: Vec<Alert> = names
            .iter()
            .filter_map(|name| alert_unless_clear(&lists, subject, name, &lists.screener.screen(name)))
            .collect();
        let mut cases = self.cases.lock();
        let mut verdict = ScreeningVerdict::Clear;
        for own in customer.into_iter().flat_map(|customer| cases.cases_for_customer(customer)) {
            verdict = verdict.max(own.verdict());
            // The customer's case covers their name once. A second party with the same name is another person.
            if let Some(index) = alerts.iter().position(|alert| alert_duplicates_customer_case(alert, own)) {
                alerts.remove(index);
            }
        }
        let ids: Vec<String> = alerts.iter().map(|alert| alert.id.clone()).collect();
        cases.open_cases_for_alerts(alerts)?;
        ids.iter().try_fold(verdict, |verdict, id| Ok(verdict.max(cases.get(id)?.verdict())))
    }

    fn update_sanctions_list(
        &self,
        list_name: &str,
        file_contents: Option<&[u8]>,
        caller: &str,
    ) -> Result<(), InterbankError> {
        let registry = self.sanctions_list_registry.lock();
        let may_reset_manifest = !self.config.required_lists.is_empty();
        let changed = registry.apply_list_change(
            &self.bank,
            &SanctionsListChange { list_name, file_contents, caller, may_reset_manifest },
        );
        // After any other error, the ledger may still have recorded the change, so reload the lists.
        if !matches!(
            changed,
            Err(InterbankError::Invalid(_) | InterbankError::NotFound(_) | InterbankError::Conflict(_))
        ) {
            self.reload_lists(&registry);
        }
        changed
    }

    fn reload_lists(&self, registry: &SanctionsListRegistry) {
        let lists = registry.load(&self.bank).map(Arc::new).map_err(Arc::new);
        let mut state = self.state.lock();
        state.retry_at_seconds =
            if lists.is_ok() { 0 } else { Timestamp::now().as_second() + RETRY_DELAY_SECONDS };
        state.sanctions_lists = lists;
    }

    /// Does the background work: rescreens all customers after a start, after a change of the lists, and daily. Call it
    /// about once a second from one thread. It blocks while it rescreens.
    pub(crate) fn rescreen_if_due(&self) -> Result<(), InterbankError> {
        self.rescreen_if_due_at(Timestamp::now())
    }

    fn rescreen_if_due_at(&self, now: Timestamp) -> Result<(), InterbankError> {
        let mut state = self.state.lock();
        let is_due = state.recent_rescreening(1, now).is_none() && now.as_second() >= state.retry_at_seconds;
        if !std::mem::take(&mut state.is_rescreening_requested) && !is_due {
            return Ok(());
        }
        let lists = state.sanctions_lists.clone();
        drop(state);
        let Ok(lists) = lists else {
            self.reload_lists(&self.sanctions_list_registry.lock());
            return Ok(());
        };
        let result = screen_customers(&lists, &*self.bank.customers).and_then(
            |CustomerAlerts { screened_customers: customers, alerts }| {
                let rescreening = CompletedRescreening {
                    sanctions_list_hashes: lists.manifest.list_hashes(),
                    started_at: now,
                    customers,
                    alert_count: alerts.len(),
                };
                self.cases.lock().replace_customer_alerts(alerts).map(|()| rescreening)
            },
        );
        let mut state = self.state.lock();
        state.rescreening_error = result.as_ref().err().map(ToString::to_string);
        state.retry_at_seconds = if result.is_ok() { 0 } else { now.as_second() + RETRY_DELAY_SECONDS };
        state.last_rescreening = Some(result?);
        Ok(())
    }

    /// Returns the lists in force, the last rescreening, and the number of cases that wait for a decision.
    pub(crate) fn status_json(&self) -> Value {
        let cases = self.cases.lock();
        let open_cases =
            cases.all().filter(|case| matches!(cases.case_status(case), "open" | "proposed")).count();
        drop(cases);
        let (state, now) = (self.state.lock(), Timestamp::now());
        let problem = self.valid_sanctions_lists(&state, now).err().map(|error| error.to_string());
        let last = state.last_rescreening.as_ref();
        json!({
            "valid": problem.is_none(),
            "problem": problem,
            "lists": state.sanctions_lists.as_ref().map_or_else(|_| json!({}), |lists| json!(lists.manifest.lists)),
            "open_cases": open_cases,
            "rescreening": {
                "due": state.is_rescreening_requested || state.recent_rescreening(1, now).is_none(),
                "error": state.rescreening_error,
                "started_at": last.map(|last| format!("{:.0}", last.started_at)),
                "customers": last.map(|last| last.customers.len()),
                "alerts": last.map(|last| last.alert_count),
            },
        })
    }
}
