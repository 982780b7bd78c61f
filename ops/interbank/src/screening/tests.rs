//! Tests of the screening service on an in-memory ledger. All names are fictitious.

use super::{ApiRequest, DAY_SECONDS, PaymentParties, ScreenedBank, Screening, Verdict};
use crate::cipher::StateCipher;
use fen_book::{Account, AccountId, Code, LedgerCode, Timestamp};
use fen_customers::{CustomerDetails, CustomerFile, CustomerStore, DetailField};
use fen_ledger::Ledger;
use serde_json::{Value, json};
use std::path::PathBuf;
use std::sync::Arc;

const WATCH: &str = "id,name\nW-1,Boris Vetrov\nW-2,Notos Shipping Ltd\n";
const ANNA: u64 = 1_001;
const BORIS: u64 = 1_002;

struct Fixture {
    directory: tempfile::TempDir,
    ledger: Arc<Ledger>,
    customers: Arc<dyn CustomerFile>,
}

impl Fixture {
    fn new() -> Self {
        let (directory, ledger) =
            (tempfile::tempdir().unwrap(), Arc::new(Ledger::in_memory(Timestamp::new(1))));
        let account = |id| Account {
            id: AccountId::new(id),
            ledger: LedgerCode::new(978),
            code: Code::new(1),
            ..Account::default()
        };
        ledger.create_accounts(&[1, 2, ANNA.into(), BORIS.into()].map(account)).unwrap();
        let customers: Arc<dyn CustomerFile> =
            Arc::new(CustomerStore::new(directory.path().join("customers"), 0));
        let named = |name| CustomerDetails::default().with(DetailField::Name, name);
        customers.change(vec![(ANNA, named("Anna Lindqvist")), (BORIS, named("Boris Wetrow"))]).unwrap();
        Self { directory, ledger, customers }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join("screening").join(name)
    }

    fn try_start(&self, config: &str) -> Result<Screening, super::ApiError> {
        let bank = ScreenedBank {
            ledger: self.ledger.clone(),
            customers: self.customers.clone(),
            registry: [1, 2].map(AccountId::new),
            account_of: Box::new(|text| text.parse().ok()),
        };
        let cipher = Arc::new(StateCipher::open(self.directory.path(), None, true).unwrap());
        Screening::open(&toml::from_str(config).unwrap(), &self.path(""), cipher, bank)
    }

    fn start(&self, config: &str) -> Screening {
        self.try_start(config).unwrap()
    }

    fn start_with_list(&self, config: &str) -> Screening {
        let screening = self.start(config);
        assert_eq!(post(&screening, "ann", "lists/watch", WATCH).0, 200);
        screening
    }
}

fn call(screening: &Screening, method: &str, caller: &str, path: &str, body: &str) -> (u16, Value) {
    screening.handle(&ApiRequest { method, path, body: body.as_bytes(), caller }).unwrap()
}

fn post(screening: &Screening, caller: &str, route: &str, body: &str) -> (u16, Value) {
    call(screening, "POST", caller, &format!("/v1/screening/{route}"), body)
}

fn get(screening: &Screening, route: &str) -> Value {
    call(screening, "GET", "ann", &format!("/v1/screening/{route}"), "").1
}

fn parties<'a>(customer: u64, names: &'a [&'a str]) -> PaymentParties<'a> {
    let account = Some(AccountId::new(customer.into()));
    PaymentParties { payment: "P-1", names, account, counterparty: "DE01", screen_names: true }
}

fn outcome(screening: &Screening, parties: &PaymentParties<'_>) -> &'static str {
    screening.check(parties).unwrap().name()
}

fn case_of(screening: &Screening, parties: &PaymentParties<'_>) -> String {
    let (Verdict::Review { case } | Verdict::Block { case }) = screening.check(parties).unwrap() else {
        panic!("no case")
    };
    case
}

fn decide(screening: &Screening, case: &str, decision: &str) {
    let proposal = json!({"decision": decision, "reason": "Checked the date of birth"}).to_string();
    assert_eq!(post(screening, "ann", &format!("cases/{case}/propose"), &proposal).0, 200);
    assert_eq!(
        post(screening, "ben", &format!("cases/{case}/approve"), &json!({"decision": decision}).to_string())
            .0,
        200
    );
}

fn in_days(days: i64) -> jiff::Timestamp {
    jiff::Timestamp::from_second(jiff::Timestamp::now().as_second() + days * DAY_SECONDS).unwrap()
}

#[test]
fn nothing_is_clear_without_valid_lists() {
    let (fixture, payment) = (Fixture::new(), parties(ANNA, &["Anna Lindqvist", "Jonas Berg"]));
    assert_eq!(outcome(&fixture.start(""), &payment), "no_list");
    let screening = fixture.start_with_list("list_age_days_max = 3");
    assert_eq!(post(&screening, "ann", "lists/watch", "<sdnList>").0, 422);
    assert_eq!(outcome(&screening, &payment), "clear");
    assert_eq!(screening.check_at(&payment, in_days(4)).unwrap(), Verdict::NoList);
    assert_eq!(outcome(&fixture.start("required_lists = [\"watch\", \"un\"]"), &payment), "no_list");

    let file = fixture.path("lists").join(screening.status()["lists"]["watch"]["hash"].as_str().unwrap());
    std::fs::write(&file, "id,name\nW-2,Notos Shipping Ltd\n").unwrap();
    let screening = fixture.start("");
    assert_eq!(outcome(&screening, &payment), "no_list");
    std::fs::write(&file, WATCH).unwrap();
    screening.tick().unwrap();
    assert_eq!(outcome(&screening, &payment), "clear");
    assert_eq!(post(&screening, "ben", "lists/watch/remove", "").0, 200);
    assert_eq!(outcome(&screening, &payment), "no_list");
    let history = &get(&screening, "history")["history"];
    assert_eq!(
        (&history[0]["lists"]["watch"]["entries"], &history[1]["changed_by"]),
        (&json!(2), &json!("ben"))
    );
}

#[test]
fn lost_lists_are_replaced_only_if_the_configuration_names_them() {
    let fixture = Fixture::new();
    fixture.start_with_list("");
    std::fs::remove_dir_all(fixture.path("lists")).unwrap();
    assert_eq!(post(&fixture.start(""), "ann", "lists/other", WATCH).0, 409);
    let screening = fixture.start_with_list("required_lists = [\"watch\"]");
    assert_eq!(outcome(&screening, &parties(ANNA, &["VETROV, Boris"])), "block");
}

#[test]
fn second_person_closes_a_review() {
    let (fixture, payment) = (Fixture::new(), parties(ANNA, &["Anna Lindqvist", "Boris Vetroff"]));
    let screening = fixture.start_with_list("");
    let case = case_of(&screening, &payment);
    for (caller, action, body, status, expected) in [
        ("ben", "approve", json!({"decision": "clear"}), 409, "review"),
        ("ann", "propose", json!({"decision": "clear", "reason": " "}), 422, "review"),
        ("ann", "propose", json!({"decision": "clear", "reason": "Born in 1990"}), 200, "review"),
        ("ann", "approve", json!({"decision": "clear"}), 403, "review"),
        ("ben", "approve", json!({"decision": "block"}), 409, "review"),
        ("ben", "approve", json!({"decision": "clear"}), 200, "clear"),
        ("ben", "approve", json!({"decision": "clear"}), 200, "clear"),
    ] {
        // Each step is served after a restart.
        let screening = fixture.start("");
        assert_eq!(
            post(&screening, caller, &format!("cases/{case}/{action}"), &body.to_string()).0,
            status,
            "{body}"
        );
        assert_eq!(outcome(&screening, &payment), expected, "{caller} {action} {body}");
    }
    let screening = fixture.start("");
    let shown = get(&screening, &format!("cases/{case}"));
    assert_eq!(
        (&shown["hits"][0]["entry"], &shown["decisions"][0]["approved_by"]),
        (&json!("W-1"), &json!("ben"))
    );
    assert_eq!(shown["lists"]["watch"], screening.status()["lists"]["watch"]["hash"]);
    assert_eq!(outcome(&screening, &PaymentParties { payment: "P-2", ..payment }), "clear");
    assert_eq!(outcome(&screening, &PaymentParties { counterparty: "DE02", ..payment }), "review");
    assert_eq!(get(&screening, "cases")["cases"].as_array().unwrap().len(), 1);
    decide(&screening, &case, "block");
    assert_eq!(outcome(&screening, &payment), "block");
}

#[test]
fn new_list_rescreens_customers() {
    let fixture = Fixture::new();
    let screening = fixture.start_with_list("");
    let instant =
        |customer| PaymentParties { screen_names: false, ..parties(customer, &["Notos Shipping Ltd"]) };
    // Until the customer has been screened, the payment's names are.
    assert_eq!(outcome(&screening, &instant(ANNA)), "block");
    screening.tick().unwrap();
    assert_eq!(
        [ANNA, BORIS, 1_003].map(|customer| outcome(&screening, &instant(customer))),
        ["clear", "review", "block"]
    );
    decide(&screening, &case_of(&screening, &instant(BORIS)), "clear");
    assert_eq!(outcome(&screening, &parties(BORIS, &["WETROW, Boris", "Jonas Berg"])), "clear");
    assert_eq!(outcome(&screening, &parties(BORIS, &["WETROW, Boris", "Boris Wetrow"])), "review");

    post(&screening, "ann", "lists/watch", &format!("{WATCH}W-3,Anna Lindqvist\n"));
    screening.tick().unwrap();
    assert_eq!([ANNA, BORIS].map(|customer| outcome(&screening, &instant(customer))), ["block", "clear"]);
    assert_eq!(outcome(&fixture.start(""), &parties(ANNA, &["Jonas Berg"])), "block");

    // A change of name is found by the next daily rescreening.
    let case = case_of(&screening, &instant(ANNA));
    fixture
        .customers
        .change(vec![(ANNA, CustomerDetails::default().with(DetailField::Name, "Anna Berg"))])
        .unwrap();
    screening.tick_at(in_days(1)).unwrap();
    assert_eq!(outcome(&screening, &instant(ANNA)), "clear");
    assert_eq!(get(&screening, &format!("cases/{case}"))["status"], "superseded");
}

#[test]
fn torn_event_is_dropped_and_corrupt_event_is_an_error() {
    let (fixture, payment) = (Fixture::new(), parties(ANNA, &["Boris Vetroff"]));
    let screening = fixture.start_with_list("");
    let case = case_of(&screening, &payment);
    decide(&screening, &case, "clear");
    let events = std::fs::read_to_string(fixture.path("cases")).unwrap();
    std::fs::write(fixture.path("cases"), &events[..events.len() - 5]).unwrap();
    let screening = fixture.start("");
    assert_eq!(outcome(&screening, &payment), "review");
    decide(&screening, &case, "block");
    assert_eq!(outcome(&fixture.start(""), &payment), "block");
    std::fs::write(fixture.path("cases"), format!("AAAA{}", &events[4..])).unwrap();
    assert!(fixture.try_start("").is_err());
}

#[test]
fn only_a_close_match_discloses_the_payee() {
    let fixture = Fixture::new();
    let screening = fixture.start("");
    for (account, name, expected) in [
        ("1001", "LINDQVIST, Anna", json!({"result": "match"})),
        ("1001", "A. Lindqvist", json!({"result": "close_match", "name": "Anna Lindqvist"})),
        ("1001", "Jonas Lindqvist", json!({"result": "no_match"})),
        ("1", "Anna Lindqvist", json!({"result": "not_possible"})),
        ("77", "Anna Lindqvist", json!({"result": "not_possible"})),
    ] {
        let body = json!({"account": account, "name": name}).to_string();
        assert_eq!(call(&screening, "POST", "ann", "/v1/payee-verifications", &body), (200, expected));
    }
}
