//! `fen-interbank` on a cluster that enforces roles, with only the roles that its manual names.
//!
//! The service is the program next to `fen`, which `cargo test --workspace` builds.

use crate::bank::{Bank, exchange};
use crate::nodes::wait_until;
use fen_access::Role;
use fen_access::access::Scope;
use fen_book::AccountId;
use serde_json::{Value, json};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command};

const OWN_BANK: &str = "123456780";
const OTHER_BANK: &str = "987654320";

/// A running service, killed on drop.
struct Service {
    process: Child,
    address: String,
    token: String,
}

impl Drop for Service {
    fn drop(&mut self) {
        drop(self.process.kill());
        drop(self.process.wait());
    }
}

impl Service {
    async fn start(bank: &Bank) -> Self {
        let interbank = |arguments: &str| {
            let mut command =
                Command::new(Path::new(env!("CARGO_BIN_EXE_fen")).with_file_name("fen-interbank"));
            command.current_dir(bank.path("")).args(arguments.split(' '));
            command
        };
        let user =
            interbank("user ann --role payments --role compliance --role cards --out ann.token").output();
        let user =
            String::from_utf8(user.expect("run `cargo build --package fen-interbank`").stdout).unwrap();
        let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
        let config = format!(
            r#"cluster = ["{}"]
            certificates = "interbank"
            listen = "{address}"
            state = "state"
            scheme = "fednow"
            bank = "{OWN_BANK}"
            clearing_house = "000000013"
            position_limit = "off"
            approve_above = "off"
            accounts = {{ settlement = 9001, in_doubt = 9002, suspense = 9003 }}
            transport = {{ inbox = "in", outbox = "out" }}
            [screening]
            [[cards.programmes.meals]]
            categories = ["5812"]
            {user}"#,
            bank.address
        );
        bank.write("interbank.toml", &config);
        let token = std::fs::read_to_string(bank.path("ann.token")).unwrap().trim().to_owned();
        let service = Self { process: interbank("--config interbank.toml").spawn().unwrap(), address, token };
        wait_until("the service is ready", async || {
            TcpStream::connect(&service.address).is_ok() && service.send("GET", "/ready", "").0 == 200
        })
        .await;
        service
    }

    fn send(&self, method: &str, path: &str, body: &str) -> (u16, String, String) {
        let headers = format!("Authorization: Bearer {}\r\nContent-Type: application/json\r\n", self.token);
        exchange(TcpStream::connect(&self.address).unwrap(), &self.address, (method, path), &headers, body)
    }

    fn call(&self, method: &str, path: &str, body: &str) -> Value {
        let (status, _, reply) = self.send(method, path, body);
        assert!((200..300).contains(&status), "{path}: {status} {reply}");
        serde_json::from_str(&reply).unwrap()
    }

    fn post(&self, path: &str, body: &Value) -> Value {
        self.call("POST", path, &body.to_string())
    }

    fn rescreening(&self) -> Value {
        self.call("GET", "/v1/screening/lists", "")["rescreening"].take()
    }
}

fn agent(role: &str, bank: &str) -> String {
    format!(
        "<{role}><FinInstnId><ClrSysMmbId><ClrSysId><Cd>USABA</Cd></ClrSysId><MmbId>{bank}</MmbId></ClrSysMmbId>\
         </FinInstnId></{role}>"
    )
}

/// Puts a message of the clearing house into the inbox.
fn deliver(bank: &Bank, name: &str, message: &str) {
    bank.write("message", message);
    std::fs::rename(bank.path("message"), bank.path(&format!("in/{name}.xml"))).unwrap();
}

/// Waits until the service has sent a message that contains `text`, and returns it.
async fn sent_message(bank: &Bank, text: &str) -> String {
    let find = || {
        let paths = std::fs::read_dir(bank.path("out")).unwrap().map(|entry| entry.unwrap().path());
        let messages = paths.filter(|path| path.extension().is_some_and(|extension| extension == "xml"));
        messages.map(|path| std::fs::read_to_string(path).unwrap()).find(|message| message.contains(text))
    };
    wait_until(text, async || find().is_some()).await;
    find().unwrap()
}

/// Reports a credit transfer as settled.
fn settle(bank: &Bank, transfer: &str) {
    let element =
        |name: &str| transfer.split(&format!("<{name}>")).nth(1).unwrap().split('<').next().unwrap();
    let [message, end_to_end, uetr] = ["MsgId", "EndToEndId", "UETR"].map(element);
    let now = jiff::Timestamp::now();
    let report = format!(
        "<Document xmlns=\"urn:iso:std:iso:20022:tech:xsd:pacs.002.001.10\"><FIToFIPmtStsRpt>\
         <GrpHdr><MsgId>{}</MsgId><CreDtTm>{now:.0}</CreDtTm></GrpHdr><TxInfAndSts>\
         <OrgnlGrpInf><OrgnlMsgId>{message}</OrgnlMsgId><OrgnlMsgNmId>pacs.008.001.08</OrgnlMsgNmId></OrgnlGrpInf>\
         <OrgnlEndToEndId>{end_to_end}</OrgnlEndToEndId><OrgnlUETR>{uetr}</OrgnlUETR><TxSts>ACSC</TxSts>\
         </TxInfAndSts></FIToFIPmtStsRpt></Document>",
        now.as_nanosecond()
    );
    deliver(bank, &format!("report-{uetr}"), &report);
}

/// Sends 70.00 to an account, and settles the payment once the service has accepted it.
async fn receive(bank: &Bank, account: u32, remittance: &str) {
    let now = jiff::Timestamp::now();
    let (day, id) = (now.strftime("%F"), format!("{}{OTHER_BANK}{account}", now.strftime("%Y%m%d")));
    let [instructing, debtor] = ["InstgAgt", "DbtrAgt"].map(|role| agent(role, OTHER_BANK));
    let [instructed, creditor] = ["InstdAgt", "CdtrAgt"].map(|role| agent(role, OWN_BANK));
    let transfer = format!(
        "<Document xmlns=\"urn:iso:std:iso:20022:tech:xsd:pacs.008.001.08\"><FIToFICstmrCdtTrf>\
         <GrpHdr><MsgId>{id}</MsgId><CreDtTm>{now:.0}</CreDtTm><NbOfTxs>1</NbOfTxs>\
         <SttlmInf><SttlmMtd>CLRG</SttlmMtd><ClrSys><Cd>FDN</Cd></ClrSys></SttlmInf></GrpHdr><CdtTrfTxInf>\
         <PmtId><EndToEndId>E-{account}</EndToEndId><UETR>8a562c67-ca16-48ba-b074-65581be6{account}</UETR></PmtId>\
         <PmtTpInf><LclInstrm><Prtry>FDNA</Prtry></LclInstrm></PmtTpInf>\
         <IntrBkSttlmAmt Ccy=\"USD\">70.00</IntrBkSttlmAmt><IntrBkSttlmDt>{day}</IntrBkSttlmDt><ChrgBr>SLEV</ChrgBr>\
         {instructing}{instructed}<Dbtr><Nm>Martin</Nm></Dbtr><DbtrAcct><Id><Othr><Id>4711</Id></Othr></Id></DbtrAcct>\
         {debtor}{creditor}<Cdtr><Nm>Weber</Nm></Cdtr><CdtrAcct><Id><Othr><Id>{account}</Id></Othr></Id></CdtrAcct>\
         <RmtInf><Ustrd>{remittance}</Ustrd></RmtInf></CdtTrfTxInf></FIToFICstmrCdtTrf></Document>"
    );
    deliver(bank, &id, &transfer);
    sent_message(bank, &format!("<OrgnlMsgId>{id}<")).await;
    settle(bank, &transfer);
}

/// Waits until an account has these posted debits and credits.
async fn await_totals(bank: &Bank, account: u128, expected: (u128, u128)) {
    let client = bank.client_for_user("root");
    wait_until(&format!("account {account} has the totals {expected:?}"), async || {
        let found = client.lookup_accounts(&[AccountId::new(account)]).await.unwrap().remove(0).unwrap();
        (found.debits_posted.get(), found.credits_posted.get()) == expected
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn payment_service_suffices_except_for_rescreening_which_needs_auditor() {
    let mut bank = Bank::with_nodes(1, 2);
    for customer in ["2001", "2002", "2003"] {
        bank.fen("root", &["customer", customer, "--name", "Weber"]);
    }
    bank.add_user("interbank", &[(Role::PaymentService, Scope::default())]).await;
    let service = Service::start(&bank).await;
    service.call("POST", "/v1/screening/lists/own", "id,name\nW-1,Gorvath Zelmirov\n");

    let creditor = json!({"name": "Martin", "account": "4711", "bank": OTHER_BANK});
    service.post(
        "/v1/payments",
        &json!({"id": "invoice", "amount": "12.34", "debtor": {"account": "2001"}, "creditor": creditor}),
    );
    settle(&bank, &sent_message(&bank, ">12.34<").await);
    await_totals(&bank, 2001, (1_234, 90_000_000)).await;
    service.post(
        "/v1/payments",
        &json!({"id": "payout", "loan": "18", "debtor": {"account": "2002"}, "creditor": creditor}),
    );
    settle(&bank, &sent_message(&bank, ">100000.00<").await);
    await_totals(&bank, 2002, (10_000_000, 10_000_000)).await;

    receive(&bank, 2003, "invoice").await;
    await_totals(&bank, 2003, (0, 7_000)).await;
    receive(&bank, 2002, "LOAN 18").await;
    await_totals(&bank, 2002, (10_007_000, 10_007_000)).await;

    service.post("/v1/cards", &json!({"card": "tok_8Zq1", "account": "2001", "programme": "meals"}));
    for kind in ["authorise", "capture"] {
        let message = json!({"id": kind, "type": kind, "card": "tok_8Zq1", "transaction": "T-1", "amount": "10.00",
                             "currency": "USD", "mcc": "5812"});
        service.post("/v1/cards/messages", &message);
    }
    await_totals(&bank, 2001, (2_234, 90_000_000)).await;
    service.post("/v1/cards/tok_8Zq1/block", &json!({}));

    wait_until("rescreening names the missing role", async || {
        service.rescreening()["error"].as_str().is_some_and(|error| error.contains("auditor"))
    })
    .await;
    bank.add_user("interbank", &[(Role::Auditor, Scope::default())]).await;
    service.post("/v1/screening/rescreen", &json!({}));
    wait_until("all customers are screened", async || service.rescreening()["customers"] == 3).await;
}
