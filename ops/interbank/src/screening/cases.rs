//! Screening cases and their maker-checker decisions, as numbered events in the store. An event is durable before it
//! takes effect, and retention deletes none.

use super::{ScreeningVerdict, now_rfc3339};
use crate::error::{Conflict, InterbankError};
use crate::store::{PaymentStore, StoreTable};
use data_encoding::BASE64;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

const REASON_BYTES_MAX: usize = 2_000;

/// The result of a review.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum CaseDecision {
    /// The party is not the listed one.
    Clear,
    Block,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct CaseProposal {
    decision: CaseDecision,
    reason: String,
    proposed_by: String,
    proposed_at: String,
}

/// A name that is not clear, with everything needed to reproduce the result.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Alert {
    /// The hash of the subject, the name and the entries that it matches.
    pub(super) id: String,
    pub(super) name: String,
    /// The customer's number, as text because it can exceed the range of JSON numbers.
    pub(super) customer: Option<String>,
    /// The first payment with this name, or `None` if the name is from the customer file.
    pub(super) payment: Option<String>,
    /// Whether the name equals a listed one.
    #[serde(rename = "is_equal")]
    pub(super) is_exact_name_match: bool,
    pub(super) hits: Value,
    /// The hash of the matched entries alone, which does not depend on the version of their list.
    #[serde(rename = "entries")]
    pub(super) matched_entries_hash: String,
    #[serde(rename = "lists")]
    pub(super) sanctions_list_hashes: BTreeMap<String, String>,
    #[serde(rename = "release")]
    pub(super) software_version: String,
    pub(super) opened_at: String,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum CaseEvent {
    Opened(Vec<Alert>),
    Proposed {
        case: String,
        proposal: CaseProposal,
    },
    Approved {
        case: String,
        by: String,
        at: String,
    },
    /// The cases of all customers, as of the latest rescreening.
    #[serde(rename = "standing")]
    CurrentCustomerCases(BTreeMap<u64, Vec<String>>),
}

/// An alert and its review.
pub(super) struct ScreeningCase {
    pub(super) alert: Alert,
    proposal: Option<CaseProposal>,
    /// The approved proposals, each with its approver and time. The last is in force.
    decisions: Vec<(CaseProposal, String, String)>,
}

impl ScreeningCase {
    pub(super) fn verdict(&self) -> ScreeningVerdict {
        let case = self.alert.id.clone();
        match self.decisions.last().map(|(proposal, ..)| proposal.decision) {
            Some(CaseDecision::Clear) => ScreeningVerdict::Clear,
            None if !self.alert.is_exact_name_match => ScreeningVerdict::Review { case },
            Some(CaseDecision::Block) | None => ScreeningVerdict::Block { case },
        }
    }
}

/// Moves the events of release 0.4.0 into the store. Its file has one in each complete line, encrypted and in base64.
/// Any unreadable line is an error, because it may hold a decision to block.
fn import_released_events(file: &Path, store: &PaymentStore) -> io::Result<()> {
    let content = fs::read(file)?;
    let lines = content.split_inclusive(|byte| *byte == b'\n').filter_map(|line| line.strip_suffix(b"\n"));
    let writes = lines.zip(0_u64..).map(|(line, number)| {
        let event = store.decrypt(b"screening case", BASE64.decode(line).map_err(io::Error::other)?)?;
        Ok(StoreTable::CaseEvents.build_put(&number.to_be_bytes(), event))
    });
    store.commit_blocking(writes.collect::<io::Result<_>>()?)?;
    fs::remove_file(file)
}

/// All cases.
pub(super) struct CaseStore {
    store: Arc<PaymentStore>,
    event_count: u64,
    cases_by_id: BTreeMap<String, ScreeningCase>,
    case_ids_by_customer: BTreeMap<u64, Vec<String>>,
}

impl CaseStore {
    pub(super) fn open(store: Arc<PaymentStore>, released_file: &Path) -> io::Result<Self> {
        if released_file.try_exists()? {
            import_released_events(released_file, &store)?;
        }
        let mut cases = Self {
            store,
            event_count: 0,
            cases_by_id: BTreeMap::new(),
            case_ids_by_customer: BTreeMap::new(),
        };
        while let Some(event) = cases.store.get(StoreTable::CaseEvents, &cases.event_count.to_be_bytes())? {
            cases.apply(serde_json::from_slice(&event)?);
        }
        Ok(cases)
    }

    fn apply(&mut self, event: CaseEvent) {
        self.event_count += 1;
        match event {
            CaseEvent::Opened(alerts) => {
                for alert in alerts {
                    self.cases_by_id.entry(alert.id.clone()).or_insert(ScreeningCase {
                        alert,
                        proposal: None,
                        decisions: Vec::new(),
                    });
                }
            }
            CaseEvent::Proposed { case, proposal } => {
                self.cases_by_id.entry(case).and_modify(|case| case.proposal = Some(proposal));
            }
            CaseEvent::Approved { case, by, at } => {
                self.cases_by_id.entry(case).and_modify(|case| {
                    case.decisions.extend(case.proposal.take().map(|proposal| (proposal, by, at)));
                });
            }
            CaseEvent::CurrentCustomerCases(standing) => self.case_ids_by_customer = standing,
        }
    }

    fn record_event(&mut self, event: CaseEvent) -> Result<(), InterbankError> {
        let write = StoreTable::CaseEvents
            .build_put(&self.event_count.to_be_bytes(), json!(event).to_string().into());
        self.store.commit_blocking(vec![write])?;
        self.apply(event);
        Ok(())
    }

    pub(super) fn get(&self, id: &str) -> Result<&ScreeningCase, InterbankError> {
        self.cases_by_id.get(id).ok_or(InterbankError::NotFound("case"))
    }

    /// Returns all cases in the order of their ids.
    pub(super) fn all(&self) -> impl Iterator<Item = &ScreeningCase> {
        self.cases_by_id.values()
    }

    /// Returns the cases that the latest rescreening found for a customer.
    pub(super) fn cases_for_customer(&self, customer: u64) -> impl Iterator<Item = &ScreeningCase> {
        self.case_ids_by_customer
            .get(&customer)
            .into_iter()
            .flatten()
            .filter_map(|id| self.cases_by_id.get(id))
    }

    /// Opens a case for each alert that has none.
    pub(super) fn open_cases_for_alerts(&mut self, mut alerts: Vec<Alert>) -> Result<(), InterbankError> {
        alerts.retain(|alert| !self.cases_by_id.contains_key(&alert.id));
        if alerts.is_empty() { Ok(()) } else { self.record_event(CaseEvent::Opened(alerts)) }
    }

    /// Records the result of screening all customers.
    pub(super) fn replace_customer_alerts(
        &mut self,
        alerts: Vec<(u64, Alert)>,
    ) -> Result<(), InterbankError> {
        let mut standing = BTreeMap::<u64, Vec<String>>::new();
        for (customer, alert) in &alerts {
            standing.entry(*customer).or_default().push(alert.id.clone());
        }
        self.open_cases_for_alerts(alerts.into_iter().map(|(_, alert)| alert).collect())?;
        if standing == self.case_ids_by_customer {
            Ok(())
        } else {
            self.record_event(CaseEvent::CurrentCustomerCases(standing))
        }
    }

    /// Proposes a decision. It replaces an earlier proposal, and an earlier decision once it is approved.
    pub(super) fn propose_decision(
        &mut self,
        id: &str,
        decision: CaseDecision,
        reason: &str,
        by: &str,
    ) -> Result<(), InterbankError> {
        self.get(id)?;
        if reason.trim().is_empty() || reason.len() > REASON_BYTES_MAX {
            return Err(InterbankError::field("reason", "must be 1 to 2,000 bytes"));
        }
        let proposal = CaseProposal {
            decision,
            reason: reason.to_owned(),
            proposed_by: by.to_owned(),
            proposed_at: now_rfc3339(),
        };
        self.record_event(CaseEvent::Proposed { case: id.to_owned(), proposal })
    }

    /// Approves the proposal. The approver states the decision, because the proposal may have changed since they read it.
    pub(super) fn approve_decision(
        &mut self,
        id: &str,
        decision: CaseDecision,
        by: &str,
    ) -> Result<(), InterbankError> {
        let case = self.get(id)?;
        let is_retry = |(last, approver, _): &(CaseProposal, String, String)| {
            last.decision == decision && approver == by
        };
        match &case.proposal {
            None if case.decisions.last().is_some_and(is_retry) => Ok(()),
            Some(proposal) if proposal.proposed_by == by => Err(InterbankError::OwnProposal),
            Some(proposal) if proposal.decision == decision => self.record_event(CaseEvent::Approved {
                case: id.to_owned(),
                by: by.to_owned(),
                at: now_rfc3339(),
            }),
            Some(_) | None => Err(Conflict::NoProposal.into()),
        }
    }

    /// Returns `open`, `proposed`, `closed`, or `superseded` for a customer who no longer matches these entries.
    pub(super) fn case_status(&self, case: &ScreeningCase) -> &'static str {
        let Alert { id, customer, payment, .. } = &case.alert;
        let customer = customer.as_ref().and_then(|customer| customer.parse().ok());
        let is_standing = |customer| self.cases_for_customer(customer).any(|current| current.alert.id == *id);
        if payment.is_none() && !customer.is_some_and(is_standing) {
            "superseded"
        } else if case.proposal.is_some() {
            "proposed"
        } else if case.decisions.is_empty() {
            "open"
        } else {
            "closed"
        }
    }

    pub(super) fn case_json(&self, case: &ScreeningCase) -> Value {
        let describe_decision = |(proposal, by, at): &(CaseProposal, String, String)| {
            let mut decision = json!(proposal);
            (decision["approved_by"], decision["approved_at"]) = (json!(by), json!(at));
            decision
        };
        let alert = &case.alert;
        json!({
            "id": alert.id, "status": self.case_status(case), "outcome": case.verdict().name(),
            "name": alert.name, "customer": alert.customer, "payment": alert.payment, "hits": alert.hits,
            "lists": alert.sanctions_list_hashes, "release": alert.software_version, "opened_at": alert.opened_at,
            "proposal": case.proposal,
            "decisions": case.decisions.iter().map(describe_decision).collect::<Value>(),
        })
    }
}
