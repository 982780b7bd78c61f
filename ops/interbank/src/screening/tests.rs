//! Tests of the screening service on an in-memory ledger. All names are fictitious.

use super::{DAY_SECONDS, PaymentParties, ScreenedBank, ScreeningService, ScreeningVerdict};
use crate::error::InterbankError;
use crate::request::ApiRequest;
use crate::store::PaymentStore;
use fen_book::{Account, AccountFlags, AccountId, Code, LedgerCode, Timestamp};
use fen_customers::{CustomerDetails, CustomerFile, CustomerStore, DetailField};
use fen_ledger::Ledger;
use serde_json::{Value, json};
use std::path::PathBuf;
use std::sync::Arc;

const SAMPLE_WATCHLIST_CSV: &str = "id,name\nW-1,Boris Vetrov\nW-2,Notos Shipping Ltd\n";
const ANNA_CUSTOMER: u64 = 1_001;
const BORIS_CUSTOMER: u64 = 1_002;

struct ScreeningFixture {
    directory: tempfile::TempDir,
    store: Arc<PaymentStore>,
    ledger: Arc<Ledger>,
    customers: Arc<dyn CustomerFile>,
}

impl ScreeningFixture {
    fn new() -> Self {
        let (directory, ledger) =
            (tempfile::tempdir().unwrap(), Arc::new(Ledger::in_memory(Timestamp::new(1))));
        let account = |id| Account {
            id: AccountId::new(id),
            ledger: LedgerCode::new(978),
            code: Code::new(1),
            flags: if id > 2 { AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS } else { AccountFlags::NONE },
            ..Account::default()
        };
        ledger.create_accounts(&[1, 2, ANNA_CUSTOMER.into(), BORIS_CUSTOMER.into()].map(account)).unwrap();
        let customers: Arc<dyn CustomerFile> =
            Arc::new(CustomerStore::new(directory.path().join("customers"), 0));
        let named = |name| CustomerDetails::default().with(DetailField::Name, name);
        customers
            .upsert_customers(vec![
                (ANNA_CUSTOMER, named("Anna Lindqvist")),
                (BORIS_CUSTOMER, named("Boris Wetrow")),
            ])
            .unwrap();
        std::fs::write(directory.path().join("key"), [7; 32]).unwrap();
        let store = Arc::new(PaymentStore::open(directory.path(), None).unwrap().unwrap());
        Self { directory, store, ledger, customers }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join("screening").join(name)
    }

    fn try_start(&self, config: &str) -> Result<ScreeningService, InterbankError> {
        let bank = ScreenedBank {
            ledger: self.ledger.clone(),
            customers: self.customers.clone(),
            list_registry_accounts: [1, 2].map(AccountId::new),
            account_resolver: Box::new(|text| text.parse().ok()),
        };
        ScreeningService::open(&toml::from_str(config).unwrap(), &self.path(""), self.store.clone(), bank)
    }

    fn start(&self, config: &str) -> ScreeningService {
        self.try_start(config).unwrap()
    }

    fn start_with_list(&self, config: &str) -> ScreeningService {
        let screening = self.start(config);
        assert_eq!(send_post(&screening, "ann", "lists/watch", SAMPLE_WATCHLIST_CSV).0, 200);
        screening
    }
}

fn send_request(
    screening: &ScreeningService,
    method: &str,
    caller: &str,
    path: &str,
    body: &str,
) -> (u16, Value) {
    screening.handle_request(&ApiRequest { method, path, body: body.as_bytes(), caller })
}

fn send_post(screening: &ScreeningService, caller: &str, route: &str, body: &str) -> (u16, Value) {
    send_request(screening, "POST", caller, &format!("/v1/screening/{route}"), body)
}

fn send_get(screening: &ScreeningService, route: &str) -> Value {
    send_request(screening, "GET", "ann", &format!("/v1/screening/{route}"), "").1
}

fn sample_parties<'a>(customer: u64, names: &'a [&'a str]) -> PaymentParties<'a> {
    let customer_account = Some(AccountId::new(customer.into()));
    PaymentParties {
        payment_id: "P-1",
        names,
        customer_account,
        counterparty_account: "DE01",
        always_screens_names: true,
    }
}

fn verdict_name(screening: &ScreeningService, parties: &PaymentParties<'_>) -> &'static str {
    screening.screen_payment(parties).unwrap().name()
}

fn screen_for_case_id(screening: &ScreeningService, parties: &PaymentParties<'_>) -> String {
    let (ScreeningVerdict::Review { case } | ScreeningVerdict::Block { case }) =
        screening.screen_payment(parties).unwrap()
    else {
        panic!("no case")
    };
    case
}

fn propose_and_approve(screening: &ScreeningService, case: &str, decision: &str) {
    let proposal = json!({"decision": decision, "reason": "Checked the date of birth"}).to_string();
    assert_eq!(send_post(screening, "ann", &format!("cases/{case}/propose"), &proposal).0, 200);
    assert_eq!(
        send_post(
            screening,
            "ben",
            &format!("cases/{case}/approve"),
            &json!({"decision": decision}).to_string()
        )
        .0,
        200
    );
}

fn days_from_now(days: i64) -> jiff::Timestamp {
    jiff::Timestamp::from_second(jiff::Timestamp::now().as_second() + days * DAY_SECONDS).unwrap()
}

#[test]
fn no_payment_passes_screening_without_valid_sanctions_lists() {
    let (fixture, payment) =
        (ScreeningFixture::new(), sample_parties(ANNA_CUSTOMER, &["Anna Lindqvist", "Jonas Berg"]));
    assert_eq!(verdict_name(&fixture.start(""), &payment), "no_list");
    let screening = fixture.start_with_list("list_age_days_max = 3");
    assert_eq!(send_post(&screening, "ann", "lists/watch", "<sdnList>").0, 422);
    assert_eq!(verdict_name(&screening, &payment), "clear");
    assert_eq!(
        screening.screen_payment_at(&payment, days_from_now(4)).unwrap(),
        ScreeningVerdict::SanctionsListUnavailable
    );
    let by_default =
        |days| fixture.start("").screen_payment_at(&payment, days_from_now(days)).unwrap().name();
    assert_eq!([29, 31].map(by_default), ["clear", "no_list"]);
    assert_eq!(verdict_name(&fixture.start("required_lists = [\"watch\", \"un\"]"), &payment), "no_list");

    let file =
        fixture.path("lists").join(screening.status_json()["lists"]["watch"]["hash"].as_str().unwrap());
    std::fs::write(&file, "id,name\nW-2,Notos Shipping Ltd\n").unwrap();
    let screening = fixture.start("");
    assert_eq!(verdict_name(&screening, &payment), "no_list");
    std::fs::write(&file, SAMPLE_WATCHLIST_CSV).unwrap();
    screening.rescreen_if_due().unwrap();
    assert_eq!(verdict_name(&screening, &payment), "clear");
    assert_eq!(send_post(&screening, "ben", "lists/watch/remove", "").0, 200);
    assert_eq!(verdict_name(&screening, &payment), "no_list");
    let history = &send_get(&screening, "history")["history"];
    assert_eq!(
        (&history[0]["lists"]["watch"]["entries"], &history[1]["changed_by"]),
        (&json!(2), &json!("ben"))
    );
}

#[test]
fn lost_sanctions_lists_are_replaced_only_if_named_in_the_config() {
    let fixture = ScreeningFixture::new();
    fixture.start_with_list("");
    std::fs::remove_dir_all(fixture.path("lists")).unwrap();
    assert_eq!(send_post(&fixture.start(""), "ann", "lists/other", SAMPLE_WATCHLIST_CSV).0, 409);
    let screening = fixture.start_with_list("required_lists = [\"watch\"]");
    assert_eq!(verdict_name(&screening, &sample_parties(ANNA_CUSTOMER, &["VETROV, Boris"])), "block");
}

#[test]
fn closing_a_screening_case_needs_maker_checker_approval() {
    let (fixture, payment) =
        (ScreeningFixture::new(), sample_parties(ANNA_CUSTOMER, &["Anna Lindqvist", "Boris Vetroff"]));
    let screening = fixture.start_with_list("");
    let case = screen_for_case_id(&screening, &payment);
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
            send_post(&screening, caller, &format!("cases/{case}/{action}"), &body.to_string()).0,
            status,
            "{body}"
        );
        assert_eq!(verdict_name(&screening, &payment), expected, "{caller} {action} {body}");
    }
    let screening = fixture.start("");
    let shown = send_get(&screening, &format!("cases/{case}"));
    assert_eq!(
        (&shown["hits"][0]["entry"], &shown["decisions"][0]["approved_by"]),
        (&json!("W-1"), &json!("ben"))
    );
    assert_eq!(shown["lists"]["watch"], screening.status_json()["lists"]["watch"]["hash"]);
    assert_eq!(verdict_name(&screening, &PaymentParties { payment_id: "P-2", ..payment }), "clear");
    assert_eq!(
        verdict_name(&screening, &PaymentParties { counterparty_account: "DE02", ..payment }),
        "review"
    );
    assert_eq!(send_get(&screening, "cases")["cases"].as_array().unwrap().len(), 1);
    propose_and_approve(&screening, &case, "block");
    assert_eq!(verdict_name(&screening, &payment), "block");
}

#[test]
fn new_sanctions_list_triggers_customer_rescreening() {
    let fixture = ScreeningFixture::new();
    let screening = fixture.start_with_list("");
    let instant = |customer| PaymentParties {
        always_screens_names: false,
        ..sample_parties(customer, &["Notos Shipping Ltd"])
    };
    // Until the customer has been screened, the names in the payment are screened instead.
    assert_eq!(verdict_name(&screening, &instant(ANNA_CUSTOMER)), "block");
    screening.rescreen_if_due().unwrap();
    assert_eq!(
        [ANNA_CUSTOMER, BORIS_CUSTOMER, 1_003].map(|customer| verdict_name(&screening, &instant(customer))),
        ["clear", "review", "block"]
    );
    propose_and_approve(&screening, &screen_for_case_id(&screening, &instant(BORIS_CUSTOMER)), "clear");
    assert_eq!(
        verdict_name(&screening, &sample_parties(BORIS_CUSTOMER, &["WETROW, Boris", "Jonas Berg"])),
        "clear"
    );
    assert_eq!(
        verdict_name(&screening, &sample_parties(BORIS_CUSTOMER, &["WETROW, Boris", "Boris Wetrow"])),
        "review"
    );

    send_post(&screening, "ann", "lists/watch", &format!("{SAMPLE_WATCHLIST_CSV}W-3,Anna Lindqvist\n"));
    screening.rescreen_if_due().unwrap();
    assert_eq!(
        [ANNA_CUSTOMER, BORIS_CUSTOMER].map(|customer| verdict_name(&screening, &instant(customer))),
        ["block", "clear"]
    );
    assert_eq!(verdict_name(&fixture.start(""), &sample_parties(ANNA_CUSTOMER, &["Jonas Berg"])), "block");

    // A change of name is found by the next daily rescreening.
    let case = screen_for_case_id(&screening, &instant(ANNA_CUSTOMER));
    fixture
        .customers
        .upsert_customers(vec![(
            ANNA_CUSTOMER,
            CustomerDetails::default().with(DetailField::Name, "Anna Berg"),
        )])
        .unwrap();
    screening.rescreen_if_due_at(days_from_now(1)).unwrap();
    assert_eq!(verdict_name(&screening, &instant(ANNA_CUSTOMER)), "clear");
    assert_eq!(send_get(&screening, &format!("cases/{case}"))["status"], "superseded");
}

/// Returns a line of the file in which release 0.4.0 kept its cases, under the fixture's data key.
fn released_line(event: &Value) -> String {
    use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
    let (key, mut record) =
        (UnboundKey::new(&AES_256_GCM, &[7; 32]).unwrap(), event.to_string().into_bytes());
    let (nonce, name) = (Nonce::assume_unique_for_key([1; 12]), Aad::from("screening case"));
    LessSafeKey::new(key).seal_in_place_append_tag(nonce, name, &mut record).unwrap();
    data_encoding::BASE64.encode(&[&[1; 12][..], &record].concat()) + "\n"
}

#[test]
fn released_cases_move_into_the_store_without_a_torn_event_and_a_corrupt_one_is_an_error() {
    let fixture = ScreeningFixture::new();
    fixture.start_with_list("");
    let proposal =
        json!({"decision": "block", "reason": "Same passport", "proposed_by": "ann", "proposed_at": "then"});
    let events = [
        json!({"opened": [{"id": "c1", "name": "Boris Vetroff", "customer": null, "payment": "P-1", "is_equal": false,
            "hits": [], "entries": "e", "lists": {}, "release": "0.4.0", "opened_at": "then"}]}),
        json!({"proposed": {"case": "c1", "proposal": proposal}}),
        json!({"approved": {"case": "c1", "by": "ben", "at": "then"}}),
        json!({"proposed": {"case": "c1", "proposal": proposal}}),
    ];
    let file = events.iter().map(released_line).collect::<String>();
    std::fs::write(fixture.path("cases"), format!("AAAA{}", &file[4..])).unwrap();
    assert!(fixture.try_start("").is_err());
    // The second round finds the file again, as after a power failure.
    for (before, after) in [("block", "clear"), ("clear", "block")] {
        std::fs::write(fixture.path("cases"), &file[..file.len() - 5]).unwrap();
        let screening = fixture.start("");
        let case = send_get(&screening, "cases/c1");
        assert_eq!((&case["status"], &case["outcome"]), (&json!("closed"), &json!(before)));
        assert!(!fixture.path("cases").exists());
        propose_and_approve(&screening, "c1", after);
    }
}

#[test]
fn only_a_close_match_discloses_the_payee() {
    let fixture = ScreeningFixture::new();
    let screening = fixture.start("");
    // Account 1 is the bank's own, even if a customer has its number.
    let namesake = CustomerDetails::default().with(DetailField::Name, "Anna Lindqvist");
    fixture.customers.upsert_customers(vec![(1, namesake)]).unwrap();
    for (account, name, expected) in [
        ("1001", "LINDQVIST, Anna", json!({"result": "match"})),
        ("1001", "A. Lindqvist", json!({"result": "close_match", "name": "Anna Lindqvist"})),
        ("1001", "Jonas Lindqvist", json!({"result": "no_match"})),
        ("1", "Anna Lindqvist", json!({"result": "not_possible"})),
        ("77", "Anna Lindqvist", json!({"result": "not_possible"})),
    ] {
        let body = json!({"account": account, "name": name}).to_string();
        assert_eq!(
            send_request(&screening, "POST", "ann", "/v1/payee-verifications", &body),
            (200, expected)
        );
    }
}
