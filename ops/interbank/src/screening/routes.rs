//! The HTTP routes for lists, cases and Verification of Payee, and the requests that the commands send to them.

use super::ScreeningService;
use super::arguments::ScreeningAction;
use super::cases::CaseDecision;
use crate::customer_account::is_customer_account;
use crate::error::InterbankError;
use crate::record_log::account_customer_number;
use crate::request::{ApiRequest, check_identifier, to_response};
use fen_book::AccountFlags;
use fen_customers::DetailField;
use fen_screening::{PayeeMatch, PreparedName, match_score};
use serde::Deserialize;
use serde_json::{Value, json};

const CASES_PER_PAGE: usize = 200;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ProposeCaseDecisionRequest {
    decision: CaseDecision,
    reason: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ApproveCaseDecisionRequest {
    decision: CaseDecision,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct VerifyPayeeRequest {
    account: String,
    name: String,
}

impl ScreeningService {
    /// Serves a request, and returns the HTTP status and body.
    pub(crate) fn handle_request(&self, request: &ApiRequest<'_>) -> (u16, Value) {
        let result = match request.path_segments().as_slice() {
            ["v1", "screening", route @ ..] => self.route_request(request, route),
            ["v1", "payee-verifications"] if request.method == "POST" => {
                request.parse_json_body().and_then(|body| self.verify_payee(&body))
            }
            _ => Err(InterbankError::NotFound("route")),
        };
        to_response(result)
    }

    fn route_request(&self, request: &ApiRequest<'_>, route: &[&str]) -> Result<Value, InterbankError> {
        match (request.method, route) {
            ("GET", ["lists"]) => {}
            ("GET", ["history"]) => {
                return Ok(
                    json!({"history": self.sanctions_list_registry.lock().manifest_history(&self.bank)?}),
                );
            }
            ("POST", ["lists", name]) => {
                let name = check_identifier("the name", name)?;
                self.update_sanctions_list(name, Some(request.body), request.caller)?;
            }
            ("POST", ["lists", name, "remove"]) => self.update_sanctions_list(name, None, request.caller)?,
            ("POST", ["rescreen"]) => self.state.lock().is_rescreening_requested = true,
            ("GET", ["cases"]) => return self.list_cases(request),
            (_, ["cases", id, action @ ..]) => return self.handle_case_request(request, id, action),
            _ => return Err(InterbankError::NotFound("route")),
        }
        Ok(self.status_json())
    }

    fn list_cases(&self, request: &ApiRequest<'_>) -> Result<Value, InterbankError> {
        let wanted = request.query_parameter("status");
        if wanted.is_some_and(|status| !["open", "proposed", "closed", "superseded", "all"].contains(&status))
        {
            let rule = "must be open, proposed, closed, superseded or all";
            return Err(InterbankError::field("status", rule));
        }
        let is_wanted = |status: &str| {
            wanted.map_or(matches!(status, "open" | "proposed"), |wanted| wanted == "all" || wanted == status)
        };
        let (after, cases) = (request.query_parameter("after").unwrap_or_default(), self.cases.lock());
        let mut found =
            cases.all().filter(|case| case.alert.id.as_str() > after && is_wanted(cases.case_status(case)));
        let page: Vec<Value> =
            found.by_ref().take(CASES_PER_PAGE).map(|case| cases.case_json(case)).collect();
        let next = found.next().and(page.last()).map(|last| last["id"].clone());
        Ok(json!({"cases": page, "next": next}))
    }

    fn handle_case_request(
        &self,
        request: &ApiRequest<'_>,
        id: &str,
        action: &[&str],
    ) -> Result<Value, InterbankError> {
        let mut cases = self.cases.lock();
        match (request.method, action) {
            ("GET", []) => {}
            ("POST", ["propose"]) => {
                let ProposeCaseDecisionRequest { decision, reason } = request.parse_json_body()?;
                cases.propose_decision(id, decision, &reason, request.caller)?;
            }
            ("POST", ["approve"]) => {
                let ApproveCaseDecisionRequest { decision } = request.parse_json_body()?;
                cases.approve_decision(id, decision, request.caller)?;
            }
            _ => return Err(InterbankError::NotFound("route")),
        }
        Ok(cases.case_json(cases.get(id)?))
    }

    /// Compares a name with those of an account's holder. Only a close match discloses the holder's name.
    fn verify_payee(&self, request: &VerifyPayeeRequest) -> Result<Value, InterbankError> {
        let entered = PreparedName::new(&request.name);
        if entered.is_empty() {
            return Err(InterbankError::field("name", "must contain letters or digits"));
        }
        let account = (self.bank.account_resolver)(&request.account)
            .map(|id| self.bank.ledger.account(id))
            .transpose()?;
        let account = account
            .flatten()
            .filter(|account| is_customer_account(account) && !account.flags.contains(AccountFlags::CLOSED));
        let details = account
            .map(|account| self.bank.customers.lookup_details(account_customer_number(account.id.get())));
        let details = details.transpose()?.flatten().unwrap_or_default();
        let names = [DetailField::OtherName, DetailField::Name].map(|field| details.get(field));
        let scores = names
            .into_iter()
            .filter(|name| !name.is_empty())
            .map(|name| (match_score(&entered, &PreparedName::new(name)), name));
        Ok(
            match scores
                .max_by_key(|(score, _)| *score)
                .map(|(score, name)| (PayeeMatch::from_score(score), name))
            {
                Some((result @ PayeeMatch::CloseMatch, name)) => json!({"result": result, "name": name}),
                Some((result, _)) => json!({"result": result}),
                None => json!({"result": "not_possible"}),
            },
        )
    }
}

/// Returns the method, path and body of the request for a command.
pub(crate) fn build_screening_request(
    command: &ScreeningAction,
) -> Result<(&'static str, String, Vec<u8>), InterbankError> {
    let get = |route: &str| ("GET", format!("/v1/screening/{route}"), Vec::new());
    let post = |route: &str, body: Vec<u8>| ("POST", format!("/v1/screening/{route}"), body);
    let bytes = |body: Value| body.to_string().into_bytes();
    Ok(match command {
        ScreeningAction::AddList { name, file } => {
            let content =
                std::fs::read(file).map_err(|error| InterbankError::invalid(file.display(), error))?;
            post(&format!("lists/{}", check_identifier("the name", name)?), content)
        }
        ScreeningAction::RemoveList { name } => {
            post(&format!("lists/{}/remove", check_identifier("the name", name)?), Vec::new())
        }
        ScreeningAction::Lists { history } => get(if *history { "history" } else { "lists" }),
        ScreeningAction::Rescreen => post("rescreen", Vec::new()),
        ScreeningAction::Cases { status, after } => {
            let mut query = Vec::new();
            for (name, value) in [("status", status), ("after", after)] {
                if let Some(value) = value {
                    query.push(format!("{name}={}", check_identifier(name, value)?));
                }
            }
            get(&format!("cases?{}", query.join("&")))
        }
        ScreeningAction::Show { case } => get(&format!("cases/{}", check_identifier("the case", case)?)),
        ScreeningAction::Propose { case, decision, reason } => post(
            &format!("cases/{}/propose", check_identifier("the case", case)?),
            bytes(json!({"decision": decision, "reason": reason})),
        ),
        ScreeningAction::Approve { case, decision } => post(
            &format!("cases/{}/approve", check_identifier("the case", case)?),
            bytes(json!({"decision": decision})),
        ),
        ScreeningAction::VerifyPayee { account, name } => {
            ("POST", "/v1/payee-verifications".to_owned(), bytes(json!({"account": account, "name": name})))
        }
    })
}
