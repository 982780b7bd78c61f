//! Tests of the API and the pages, without a socket.

use super::bank::{ANN_ACCOUNT, CASH_ACCOUNT, LUC_IBAN, TestSchemeBank, test_bank_iban};
use crate::api::{ActiveServices, InterbankApi};
use crate::config::{ApiRole, ApiUser};
use crate::ids;
use axum::body::Body;
use axum::extract::Request;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use std::sync::Arc;

fn test_api(bank: &TestSchemeBank) -> InterbankApi {
    let user = |(name, role): (&str, ApiRole)| ApiUser {
        name: name.to_owned(),
        token_sha256: ids::sha256_hex(format!("{name}-token").as_bytes()),
        roles: vec![role],
    };
    let users =
        [("ann", ApiRole::Payments), ("vic", ApiRole::Viewer), ("pos", ApiRole::Cards)].map(user).into();
    InterbankApi {
        users,
        active_services: Arc::new(ActiveServices { engine: bank.engine().clone(), cards: None }).into(),
    }
}

fn basic_auth_header(name: &str, token: &str) -> String {
    format!("Basic {}", STANDARD.encode(format!("{name}:{token}")))
}

/// Sends a `POST` if there is a body, and otherwise a `GET`.
async fn send_request(api: &InterbankApi, path: &str, authorization: &str, body: &str) -> (u16, String) {
    let request = Request::builder().method(if body.is_empty() { "GET" } else { "POST" }).uri(path);
    let request = request.header("authorization", authorization).body(Body::from(body.to_owned())).unwrap();
    let (parts, body) = api.handle_request(request).await.into_parts();
    (
        parts.status.as_u16(),
        String::from_utf8(axum::body::to_bytes(body, usize::MAX).await.unwrap().into()).unwrap(),
    )
}

#[tokio::test]
async fn only_a_user_with_the_role_moves_money() {
    let bank = TestSchemeBank::new("", None).await;
    let (api, ann) = (test_api(&bank), basic_auth_header("ann", "ann-token"));
    let order = json!({"id": "a/b c", "amount": "1.00", "debtor": {"name": "Ann", "account": test_bank_iban(ANN_ACCOUNT)},
        "creditor": {"name": "<b>Luc", "account": LUC_IBAN, "bank": "PSSTFRPP"}})
    .to_string();
    let form = format!(
        "id=f&amount=2.00&debtor_account={}&creditor_name=Luc+M&creditor_account={LUC_IBAN}&creditor_bank=PSSTFRPP",
        test_bank_iban(ANN_ACCOUNT)
    );
    for (path, authorization, body, status) in [
        ("/v1/payments", "", &*order, 401),
        ("/v1/payments", "Bearer wrong", &order, 401),
        ("/v1/payments", &ann, &order, 401),
        ("/v1/payments", "Bearer vic-token", &order, 403),
        ("/v1/payments", "Bearer pos-token", &order, 403),
        ("/v1/payments", "Bearer pos-token", "", 403),
        ("/v1/screening/lists", "Bearer ann-token", "", 403),
        ("/", "", "", 401),
        ("/new", &basic_auth_header("vic", "ann-token"), &form, 401),
        ("/new", &basic_auth_header("vic", "vic-token"), &form, 403),
        ("/new", &ann, &form, 403),
    ] {
        assert_eq!(
            send_request(&api, path, authorization, body).await.0,
            status,
            "{path} with '{authorization}'"
        );
    }
    assert_eq!(bank.posted_and_reserved(ANN_ACCOUNT), (100_000, 0));

    assert_eq!(send_request(&api, "/v1/payments", "Bearer ann-token", &order).await.0, 200);
    let (_, page) = send_request(&api, "/new", &ann, "").await;
    let key = &page.split_once("name=\"key\" value=\"").unwrap().1[..64];
    for _click in 0..2 {
        assert_eq!(send_request(&api, "/new", &ann, &format!("{form}&key={key}")).await.0, 303);
    }
    assert_eq!(bank.posted_and_reserved(ANN_ACCOUNT), (100_000, 300));
    let (_, page) =
        send_request(&api, "/payments/a%2Fb%20c", &basic_auth_header("vic", "vic-token"), "").await;
    for text in ["Ordered by ann", "Reserve the amount: done", "Sent to the clearing house", "&lt;b&gt;Luc"] {
        assert!(page.contains(text), "{text} is not in {page}");
    }
    for (authorization, has_position) in
        [("", false), ("Bearer pos-token", false), ("Bearer vic-token", true)]
    {
        let (_, metrics) = send_request(&api, "/metrics", authorization, "").await;
        assert!(metrics.contains("\nfen_interbank_open 2\n"));
        assert_eq!(metrics.contains("fen_interbank_position"), has_position, "{authorization}");
    }

    let from_cash = |text: &str| text.replace(&test_bank_iban(ANN_ACCOUNT), &test_bank_iban(CASH_ACCOUNT));
    let order = from_cash(&order).replace("a/b c", "cash");
    for (path, authorization, body) in [
        ("/v1/payments", "Bearer ann-token", order.clone()),
        ("/v1/payments", "Bearer ann-token", format!("[{order}]")),
        ("/new", &ann, from_cash(&format!("{form}&key={key}")).replace("id=f", "id=g")),
    ] {
        let (_, response) = send_request(&api, path, authorization, &body).await;
        assert!(response.contains("no customer has this account"), "{response}");
    }
    assert_eq!(bank.posted_and_reserved(CASH_ACCOUNT), (-100_000, 0));
}

#[tokio::test]
async fn file_is_paid_once() {
    let bank = TestSchemeBank::new("", None).await;
    let api = test_api(&bank);
    let item = |amount: &str, agent: &str| {
        format!(
            "<CdtTrfTxInf><PmtId><EndToEndId>E{amount}</EndToEndId></PmtId><Amt><InstdAmt Ccy=\"EUR\">{amount}</InstdAmt></Amt>\
             {agent}<Cdtr><Nm>Luc</Nm></Cdtr><CdtrAcct><Id><IBAN>{LUC_IBAN}</IBAN></Id></CdtrAcct></CdtTrfTxInf>"
        )
    };
    let file = format!(
        "<Document xmlns=\"urn:iso:std:iso:20022:tech:xsd:pain.001.001.09\"><CstmrCdtTrfInitn><GrpHdr><MsgId>M1</MsgId>\
         <CreDtTm>2020-01-02T09:00:00</CreDtTm><NbOfTxs>2</NbOfTxs><InitgPty><Nm>Ann</Nm></InitgPty></GrpHdr>\
         <PmtInf><PmtInfId>B</PmtInfId><PmtMtd>TRF</PmtMtd><ReqdExctnDt><Dt>2020-01-02</Dt></ReqdExctnDt><Dbtr><Nm>Ann</Nm></Dbtr>\
         <DbtrAcct><Id><IBAN>{}</IBAN></Id></DbtrAcct><DbtrAgt><FinInstnId><BICFI>COBADEFF</BICFI></FinInstnId></DbtrAgt>\
         {}{}</PmtInf></CstmrCdtTrfInitn></Document>",
        test_bank_iban(ANN_ACCOUNT),
        item("12.50", "<CdtrAgt><FinInstnId><BICFI>PSSTFRPP</BICFI></FinInstnId></CdtrAgt>"),
        item("7.00", "")
    );
    for _submission in 0..2 {
        let result: Value =
            serde_json::from_str(&send_request(&api, "/v1/files", "Bearer ann-token", &file).await.1)
                .unwrap();
        assert_eq!(result["payments"][0]["status"], "sent", "{result}");
        assert_eq!(result["payments"][0]["debtor"]["name"], "Ann Weber");
        assert_eq!(result["payments"][1]["error"]["code"], "invalid_request", "the item names no bank");
    }
    for (from, to, status) in
        [("7.00", "8.00", 409), ("<Dt>2020", "<Dt>2120", 422), (">2</Nb", ">3</Nb", 422)]
    {
        assert_eq!(
            send_request(&api, "/v1/files", "Bearer ann-token", &file.replace(from, to)).await.0,
            status,
            "{to}"
        );
    }
    let from_cash =
        file.replace(">M1<", ">M2<").replace(&test_bank_iban(ANN_ACCOUNT), &test_bank_iban(CASH_ACCOUNT));
    let (_, response) = send_request(&api, "/v1/files", "Bearer ann-token", &from_cash).await;
    assert_eq!(response.matches("no customer has this account").count(), 2, "{response}");
    assert_eq!(bank.posted_and_reserved(ANN_ACCOUNT), (100_000, 1_250));
}
