//! Reading and writing of ISO 20022 messages.
//!
//! If `FEN_ISO20022` names a directory with the official schemas in `xsd/` and third-party messages in `samples/`,
//! the written messages are also validated with `xmllint`, and the samples are read. If `FEN_FEDNOW_SAMPLES`
//! names a directory with the Federal Reserve's samples, those are read too.

use fen_interbank::iso::{
    self, AccountNumber, Agent, CreditTransfer, CurrencyAmount, IsoMessage, IsoMessageBody, IsoMessageKind,
    MessageRejection, OriginalReference, Party, PaymentReturn, Reason, RecallOutcome, RecallRequest,
    RecallResolution, Receipt, StatusCode, StatusRequest, TransactionStatus,
};
use fen_interbank::scheme::SchemeProfile;
use jiff::civil::date;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

pub(crate) type TransferMutation = fn(&mut CreditTransfer);

pub(crate) fn profile(name: &str) -> SchemeProfile {
    SchemeProfile::load(name).expect("the built-in profile is valid")
}

fn non_empty_string(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}

/// Returns a transfer that has every optional field.
pub(crate) fn transfer(profile: &SchemeProfile) -> CreditTransfer {
    let banks =
        if profile.name == "fednow" { ["011000015", "021000021"] } else { ["FENBDEFFXXX", "BNPAFRPP"] };
    let parts = "department sub_department street building_number building_name floor post_box room postcode town \
                 town_location district region";
    let address_parts: BTreeMap<_, _> = parts
        .split(' ')
        .map(|part| (serde_json::from_value(part.into()).expect("the part exists"), part.to_owned()))
        .collect();
    CreditTransfer {
        instruction_id: non_empty_string("instruction-1"),
        end_to_end_id: "invoice <7> & \"8\"".to_owned(),
        transaction_id: "T".repeat(35),
        uetr: non_empty_string("8a562c67-ca16-48ba-b074-65581be6f011"),
        amount: CurrencyAmount { minor: 123_405, currency: profile.currency.clone() },
        settlement_date: Some(date(2026, 3, 2)),
        accepted_at: "2026-03-02T09:00:00.125Z".parse().ok(),
        debtor: Party {
            name: non_empty_string("Zoë Müller 王"),
            account: Some(AccountNumber::parse("de89 3704 0044 0532 0130 00")),
            agent: profile.agent_from_id(banks[0]),
            country: non_empty_string("DE"),
            address: vec!["Hauptstraße 1".to_owned(), "Berlin".to_owned()],
            address_parts: address_parts.clone(),
            ultimate: Some(Box::new(Party {
                name: non_empty_string("Müller Holding"),
                address_parts,
                ..Party::default()
            })),
        },
        creditor: Party {
            name: non_empty_string("Jean Dupont"),
            account: Some(AccountNumber::parse(if profile.name == "fednow" {
                "4711"
            } else {
                "FR7630001007941234567890185"
            })),
            agent: profile.agent_from_id(banks[1]),
            ultimate: Some(Box::new(Party { name: non_empty_string("Dupont SA"), ..Party::default() })),
            ..Party::default()
        },
        initiator: non_empty_string("Payroll Bureau"),
        party_names: Vec::new(),
        purpose: non_empty_string("LOAN"),
        remittance: non_empty_string("first line\r\nsecond line"),
        creditor_reference: non_empty_string("RF18539007547034"),
    }
}

fn message(profile: &SchemeProfile, body: IsoMessageBody) -> IsoMessage {
    let CreditTransfer { debtor, creditor, accepted_at, .. } = transfer(profile);
    let created_at = accepted_at.expect("the example has a timestamp");
    let (id, via) = ("message-1".to_owned(), Agent::Bic("CLRHDEFF".to_owned()));
    IsoMessage { id, created_at, from: debtor.agent, to: creditor.agent, via, body }
}

fn reference_to(id: &str, transfer: &CreditTransfer) -> OriginalReference {
    OriginalReference {
        message_id: id.to_owned(),
        message_name: "pacs.008.001.08".to_owned(),
        instruction_id: transfer.instruction_id.clone(),
        end_to_end_id: Some(transfer.end_to_end_id.clone()),
        transaction_id: Some(transfer.transaction_id.clone()),
        uetr: transfer.uetr.clone(),
        amount: Some(transfer.amount.clone()),
        settlement_date: transfer.settlement_date,
        sent_at: transfer.accepted_at,
        debtor: transfer.debtor.clone(),
        creditor: transfer.creditor.clone(),
    }
}

/// Returns a message of each type that a bank sends, with full and with minimal content.
fn examples(profile: &SchemeProfile) -> Vec<IsoMessage> {
    let transfer = transfer(profile);
    let (id, amount, settlement_date) =
        ("message-1".to_owned(), transfer.amount.clone(), transfer.settlement_date);
    let reason = Reason::new("AC04").with_text("the account is closed");
    let minimal = CreditTransfer {
        end_to_end_id: id.clone(),
        transaction_id: id.clone(),
        amount: amount.clone(),
        ..CreditTransfer::default()
    };
    let group = OriginalReference {
        message_id: id.clone(),
        message_name: "pacs.008.001.08".to_owned(),
        ..OriginalReference::default()
    };
    let bare = OriginalReference { transaction_id: non_empty_string("id-1"), ..group.clone() };
    let status = |original: &OriginalReference, code, reason: Option<&Reason>| {
        let (original, reason) = (original.clone(), reason.cloned());
        IsoMessageBody::Statuses(vec![TransactionStatus { original, code, reason, settlement_date: None }])
    };
    let message_name = non_empty_string("camt.056.001.08");
    let mut bodies = vec![
        IsoMessageBody::Transfers(vec![transfer.clone()]),
        IsoMessageBody::Transfers(vec![minimal]),
        status(&group, StatusCode::REJECTED, Some(&reason)),
        IsoMessageBody::Rejection(MessageRejection { reference: id.clone(), reason: reason.clone() }),
        IsoMessageBody::Receipt(Receipt {
            message_id: "message-0".to_owned(),
            message_name,
            code: "TS02".to_owned(),
        }),
    ];
    for (original, reason) in
        [(reference_to("message-0", &transfer), reason), (bare, Reason::new("PROPRIETARY"))]
    {
        let resolution = |outcome| {
            IsoMessageBody::RecallResolutions(vec![RecallResolution {
                id: id.clone(),
                recall_id: non_empty_string("recall-1"),
                original: original.clone(),
                outcome,
                reason: Some(reason.clone()),
            }])
        };
        bodies.extend(
            [RecallOutcome::Accepted, RecallOutcome::Pending, RecallOutcome::Rejected].map(resolution),
        );
        bodies.extend([
            status(&original, profile.acceptance_status(), None),
            status(&original, StatusCode::REJECTED, Some(&reason)),
            IsoMessageBody::StatusRequests(vec![StatusRequest {
                id: id.clone(),
                original: original.clone(),
            }]),
            IsoMessageBody::Recalls(vec![RecallRequest {
                id: "recall-1".to_owned(),
                original: original.clone(),
                reason: reason.clone(),
            }]),
            IsoMessageBody::Returns(vec![PaymentReturn {
                id: id.clone(),
                original,
                amount: amount.clone(),
                settlement_date,
                reason,
                party_names: Vec::new(),
            }]),
        ]);
    }
    bodies.into_iter().map(|body| message(profile, body)).collect()
}

/// Removes what only some guidelines have in a message, or what the reader skips.
fn essentials(mut message: IsoMessage, profile: &SchemeProfile) -> IsoMessage {
    let (kind, is_fednow) = (message.body.kind(), profile.wire_format.is_fednow());
    if matches!(kind, IsoMessageKind::Rejection | IsoMessageKind::Receipt) {
        (message.from, message.to) = (Agent::Unknown, Agent::Unknown);
    }
    message.via = if is_fednow { message.via } else { Agent::Unknown };
    let original = match &mut message.body {
        IsoMessageBody::Transfers(items) => {
            items[0].party_names.clear();
            items[0].accepted_at.take_if(|_| is_fednow);
            return message;
        }
        IsoMessageBody::Statuses(items) => &mut items[0].original,
        IsoMessageBody::StatusRequests(items) => &mut items[0].original,
        IsoMessageBody::Recalls(items) => &mut items[0].original,
        IsoMessageBody::RecallResolutions(items) => &mut items[0].original,
        IsoMessageBody::Returns(items) => {
            items[0].party_names.clear();
            &mut items[0].original
        }
        IsoMessageBody::Statements(_)
        | IsoMessageBody::Notifications(_)
        | IsoMessageBody::Rejection(_)
        | IsoMessageBody::Broadcast(_)
        | IsoMessageBody::Receipt(_) => return message,
    };
    let agent = if is_fednow { Agent::Unknown } else { original.debtor.agent.clone() };
    (original.debtor, original.creditor) = (Party { agent, ..Party::default() }, Party::default());
    original.sent_at = None;
    if !matches!(kind, IsoMessageKind::Return | IsoMessageKind::Recall) {
        (original.amount, original.settlement_date) = (None, None);
    }
    message
}

fn xml(profile: &SchemeProfile, message: &IsoMessage) -> String {
    String::from_utf8(profile.write(message).expect("the example is valid")).expect("the output is UTF-8")
}

fn transfer_xml() -> String {
    let sepa = profile("sepa-instant");
    xml(&sepa, &message(&sepa, IsoMessageBody::Transfers(vec![transfer(&sepa)])))
}

fn read(text: &str) -> Result<IsoMessage, iso::ReadError> {
    profile("batch").read(text.as_bytes())
}

/// Validates each `Document` and `AppHdr` of a message against its official schema.
fn validate(directory: &Path, text: &str, message_name: &str) {
    for (element, schema) in [("Document", message_name), ("AppHdr", "head.001.001.02")] {
        let end = format!("</{element}>");
        let Some((start, stop)) = text.find(&format!("<{element}")).zip(text.find(&end)) else { continue };
        let file = tempfile::NamedTempFile::new().expect("a temporary file can be created");
        std::fs::write(file.path(), &text[start..stop + end.len()]).expect("the file is writable");
        let schema = directory.join(format!("xsd/{schema}.xsd"));
        if message_name == "admi.007.001.01" && !schema.exists() {
            continue;
        }
        let output =
            Command::new("xmllint").args(["--noout", "--schema"]).arg(schema).arg(file.path()).output();
        let output = output.expect("xmllint is installed (Debian: libxml2-utils)");
        assert!(output.status.success(), "{}\n{text}", String::from_utf8_lossy(&output.stderr));
    }
}

/// Reads the third-party samples. Those in other versions and the invalid ones must be rejected.
fn read_samples(directory: &Path) {
    let read = |name: &str| read(&std::fs::read_to_string(directory.join("samples").join(name)).expect(name));
    for (name, expected) in [
        ("cbpr/camt.054.min.xml", "Notifications([SettlementStatement { id: \"EXId\""),
        ("cbpr/pacs.002.min.xml", "code: StatusCode(\"EXTx\")"),
        ("cbpr/pacs.002.max.xml", "message_name: \"pacs.008.001.08\""),
        ("cbpr/pacs.004.min.xml", "id: \"EXRtrId\""),
        ("cbpr/pacs.004.max.xml", "minor: 100000, currency: \"EUR\""),
        ("cbpr/pacs.008.min.xml", "transaction_id: \"0000000000004000b2213244f5d5c293\""),
        ("cbpr/pacs.008.max.xml", "minor: 100000, currency: \"EUR\""),
        ("cbpr/pacs.008_stp.min.xml", "Iban(\"GB91VWXY45678956789012\")"),
        ("rtp/camt029.xml", "outcome: Accepted"),
        ("rtp/camt056.refund.xml", "minor: 4238938, currency: \"USD\""),
        ("rtp/pacs002.ACTC.xml", "code: StatusCode(\"ACTC\")"),
        ("rtp/pacs002.RJCT.xml", "code: StatusCode(\"RJCT\"), reason: Some(Reason { code: \"AC03\""),
        ("rtp/pacs008.xml", "minor: 4615449, currency: \"USD\""),
    ] {
        let message = format!("{:?}", read(name).expect(name));
        assert!(message.contains(expected), "{name}: {message}");
    }
    for (name, code) in [
        ("rtp/camt056.timeout.xml", "invalid"),
        ("other-versions/pacs008_valid.xml", "unsupported"),
        ("other-versions/pacs008_invalid.xml", "malformed"),
        ("other-versions/pacs.008.001.07.xml", "unsupported"),
        ("other-versions/pacs.002-CDATA-multiple-namespace.xml", "unsupported"),
    ] {
        assert_eq!(read(name).expect_err(name).code(), code, "{name}");
    }
}

#[test]
fn every_message_type_is_written_and_read() {
    let directory = std::env::var_os("FEN_ISO20022").map(PathBuf::from);
    for profile in ["sepa-instant", "fednow"].map(profile) {
        for message in examples(&profile) {
            let (text, kind) = (xml(&profile, &message), message.body.kind());
            if let Some(directory) = &directory {
                validate(directory, &text, profile.message_name(kind));
            }
            let read = profile.read(text.as_bytes()).expect(&text);
            assert_eq!(essentials(read, &profile), essentials(message, &profile), "{text}");
        }
    }
    if let Some(directory) = &directory {
        read_samples(directory);
    }
    if let Some(directory) = std::env::var_os("FEN_FEDNOW_SAMPLES") {
        assert!(read_fednow_samples(Path::new(&directory), &profile("fednow")) > 0);
    }
}

/// Reads each sample of a supported type in a directory and below it, and returns their number.
fn read_fednow_samples(path: &Path, fednow: &SchemeProfile) -> usize {
    if let Ok(entries) = std::fs::read_dir(path) {
        return entries.flatten().map(|entry| read_fednow_samples(&entry.path(), fednow)).sum();
    }
    let result = fednow.read(&std::fs::read(path).expect("the sample is readable"));
    let kind = result
        .as_ref()
        .err()
        .and_then(|error| IsoMessageKind::from_message_name(error.message_name.as_deref()?));
    assert!(kind.is_none(), "{}: {result:?}", path.display());
    println!("{}: {}", path.display(), result.as_ref().map_or_else(iso::ReadError::code, |_| "read"));
    result.is_ok().into()
}

#[test]
fn each_guideline_has_its_own_elements() {
    for (name, present, absent) in [
        (
            "fednow",
            "<Prtry>FDNA< <Prtry>CONS< <Id>frb.fednow.01< <Id>frb.fednow.rrr.01< </ChrgBr><InstgAgt> <Case> <Conf>IPAY< \
             <OrgnlCreDtTm>2026-03-02T09:00:00.125Z< <RtrChain><UltmtDbtr><Pty><Nm>Dupont",
            "<TtlIntrBkSttlmAmt <AccptncDtTm> <OrgnlGrpInfAndSts> <RtrId> <StsId> <TxCxlSts> </CreDtTm><InstgAgt>",
        ),
        (
            "sepa-instant",
            "<GrpSts>ACCP< <StsId> <AccptncDtTm> <OrgnlTxRef><PmtTpInf> <StsRsnInf><Orgtr> <Cd>INST<",
            "<TxSts>ACCP< <RtrChain> <MktPrctc> </ChrgBr><InstgAgt>",
        ),
    ] {
        let profile = profile(name);
        let text =
            examples(&profile).iter().map(|message| xml(&profile, message)).collect::<Vec<_>>().concat();
        for (parts, is_expected) in [(present, true), (absent, false)] {
            for part in parts.split_whitespace() {
                assert_eq!(text.contains(part), is_expected, "{name}: {part}");
            }
        }
    }
}

#[test]
fn broadcast_is_read() {
    let text = "<Document xmlns='urn:iso:std:iso:20022:tech:xsd:admi.004.001.02'><SysEvtNtfctn><EvtInf>
        <EvtCd>FPOF</EvtCd><EvtParam>987654320</EvtParam></EvtInf></SysEvtNtfctn></Document>";
    assert_eq!(read(text).unwrap().body, IsoMessageBody::Broadcast("FPOF 987654320".to_owned()));
}

#[test]
fn amounts_are_exact() {
    for (text, currency, minor) in [
        ("12.3", "EUR", Some(1230)),
        ("+0012.34000", "EUR", Some(1234)),
        (".5", "EUR", Some(50)),
        ("7.", "JPY", Some(7)),
        ("1.234", "KWD", Some(1234)),
        ("9999999999999999.99", "EUR", Some(999_999_999_999_999_999)),
        ("10000000000000000", "EUR", None),
        ("12.345", "EUR", None),
        ("7.1", "JPY", None),
        ("-1", "EUR", None),
        ("1e3", "EUR", None),
        ("1.2.", "EUR", None),
        (".", "EUR", None),
        ("1", "eur", None),
    ] {
        assert_eq!(
            CurrencyAmount::parse(text, currency).map(|money| money.minor),
            minor,
            "{text} {currency}"
        );
    }
    assert_eq!(CurrencyAmount { minor: 5, currency: "KWD".to_owned() }.to_string(), "0.005 KWD");
}

#[test]
fn invalid_messages_are_rejected_with_their_id() {
    let (valid, sepa) = (transfer_xml(), profile("sepa-instant"));
    let amount = "<IntrBkSttlmAmt Ccy=\"EUR\">1234.05</IntrBkSttlmAmt>";
    for (from, to, code) in [
        ("</Cdtr>", "</Cdt>", "malformed"),
        ("Jean", "&jean;", "malformed"),
        ("pacs.008.001.08", "pacs.008.001.02", "unsupported"),
        ("FIToFICstmrCdtTrf", "FIToFICstmrDrctDbt", "unsupported"),
        ("<NbOfTxs>1", "<NbOfTxs>2", "invalid"),
        ("1234.05</Ttl", "1234.06</Ttl", "invalid"),
        ("1234.05", "1234.051", "invalid"),
        (amount, "", "invalid"),
        (amount, &amount.repeat(2), "invalid"),
        ("<TxId>", "<TxId>X", "invalid"),
        ("BNPAFRPP", "BNPA", "invalid"),
        ("2026-03-02<", "2026-02-30<", "invalid"),
        ("</Document>", &format!("</Document>{}", " ".repeat(33 << 20)), "too_large"),
    ] {
        let error = sepa.read(valid.replace(from, to).as_bytes()).expect_err(from);
        assert_eq!((error.code(), error.message_id.as_deref()), (code, Some("message-1")), "{from}: {error}");
    }
    assert_eq!(
        read(&valid.replace("<Document", "<!DOCTYPE a []><Document")).unwrap_err().code(),
        "malformed"
    );
    let item = &valid[valid.find("<CdtTrfTxInf>").unwrap()..valid.find("</FIToFI").unwrap()];
    let two = valid
        .replace(item, &item.repeat(2))
        .replace("Txs>1", "Txs>2")
        .replace("1234.05</Ttl", "2468.10</Ttl");
    assert_eq!(sepa.read(two.as_bytes()).unwrap_err().code(), "too_large");
    assert!(profile("batch").read(two.as_bytes()).is_ok());
}

#[test]
fn every_corrupt_message_can_be_answered_with_a_rejection() {
    let valid = transfer_xml().trim_end().as_bytes().to_vec();
    let profiles = ["sepa-instant", "fednow"].map(profile);
    for at in (0..valid.len()).step_by(3) {
        let profile = &profiles[at % 2];
        let error = profile.read(&valid[..at]).expect_err("a truncated message is unreadable");
        profile.write(&message(profile, profile.build_rejection(&error, &"f".repeat(64)))).unwrap();

        let mut damaged = valid.clone();
        damaged[at] = [b'<', 0, 0xff, b'9', b' '][at % 5];
        let answer = match profile.read(&damaged) {
            Err(error) => profile.build_rejection(&error, "unknown"),
            Ok(IsoMessage { id, body: IsoMessageBody::Transfers(transfers), .. }) => {
                let original = reference_to(&id, &transfers[0]);
                IsoMessageBody::Statuses(vec![TransactionStatus {
                    original,
                    code: profile.acceptance_status(),
                    reason: None,
                    settlement_date: None,
                }])
            }
            Ok(other) => panic!("{other:?}"),
        };
        profile.write(&message(profile, answer)).unwrap();
    }
}

#[test]
fn values_that_the_schema_forbids_are_not_written() {
    let sepa = profile("sepa-instant");
    let changes: [(TransferMutation, &str); 5] = [
        (|transfer| transfer.end_to_end_id.clear(), "EndToEndId"),
        (|transfer| transfer.debtor.name = non_empty_string("a\u{0}b"), "Nm"),
        (|transfer| transfer.remittance = non_empty_string(&"é".repeat(141)), "Ustrd"),
        (|transfer| transfer.creditor.agent = Agent::Bic("bank".to_owned()), "BICFI"),
        (|transfer| transfer.amount.minor = u128::MAX, "TtlIntrBkSttlmAmt"),
    ];
    for (change, element) in changes {
        let mut transfer = transfer(&sepa);
        change(&mut transfer);
        assert!(sepa.check_transfer(&transfer).is_err(), "{element}");
        assert_eq!(
            sepa.write(&message(&sepa, IsoMessageBody::Transfers(vec![transfer]))).unwrap_err().element,
            element
        );
    }
}

#[test]
fn transaction_inherits_the_status_of_its_group() {
    let text = r#"<m:Document xmlns:m="urn:iso:std:iso:20022:tech:xsd:pacs.002.001.10"><m:FIToFIPmtStsRpt>
        <m:GrpHdr><m:MsgId>2</m:MsgId><m:CreDtTm>2026-03-02T10:00:00+01:00</m:CreDtTm></m:GrpHdr>
        <m:OrgnlGrpInfAndSts><m:OrgnlMsgId>1</m:OrgnlMsgId><m:OrgnlMsgNmId>pacs.008</m:OrgnlMsgNmId>
        <m:GrpSts>ACCP</m:GrpSts></m:OrgnlGrpInfAndSts>
        <m:TxInfAndSts><m:OrgnlTxId>a</m:OrgnlTxId></m:TxInfAndSts>
        <m:TxInfAndSts><m:OrgnlTxId>b</m:OrgnlTxId><m:TxSts>RJCT</m:TxSts></m:TxInfAndSts>
        </m:FIToFIPmtStsRpt></m:Document>"#;
    let message = read(text).unwrap();
    assert_eq!(message.created_at.to_string(), "2026-03-02T09:00:00Z");
    let IsoMessageBody::Statuses(statuses) = message.body else { panic!("not a status") };
    let found: Vec<_> =
        statuses.iter().map(|it| (it.original.transaction_id.as_deref(), it.code.as_str())).collect();
    assert_eq!(found, [(Some("a"), "ACCP"), (Some("b"), "RJCT")]);
}

#[test]
fn batch_entry_is_split_only_if_it_adds_up() {
    let entries = |total: &str| {
        let text = format!(
            r#"<Document xmlns="urn:iso:std:iso:20022:tech:xsd:camt.054.001.08"><BkToCstmrDbtCdtNtfctn>
            <GrpHdr><MsgId>1</MsgId><CreDtTm>2026-03-02T10:00:00</CreDtTm></GrpHdr>
            <Ntfctn><Id>1</Id><Acct><Id><Othr><Id>9</Id></Othr></Id></Acct>
            <Ntry><Amt Ccy="EUR">{total}</Amt><CdtDbtInd>CRDT</CdtDbtInd><Sts><Cd>BOOK</Cd></Sts><BkTxCd/><NtryDtls>
            <TxDtls><Refs><TxId>a</TxId></Refs><Amt Ccy="EUR">5</Amt></TxDtls>
            <TxDtls><Refs><TxId>b</TxId></Refs><Amt Ccy="EUR">2</Amt><CdtDbtInd>DBIT</CdtDbtInd></TxDtls>
            </NtryDtls></Ntry></Ntfctn></BkToCstmrDbtCdtNtfctn></Document>"#
        );
        let IsoMessageBody::Notifications(mut notifications) = read(&text).unwrap().body else {
            panic!("not a notification")
        };
        let entries = notifications.remove(0).entries.into_iter();
        entries.map(|entry| (entry.transaction_id, entry.amount.minor, entry.is_credit)).collect::<Vec<_>>()
    };
    assert_eq!(entries("3"), [(non_empty_string("a"), 500, true), (non_empty_string("b"), 200, false)]);
    assert_eq!(entries("7"), [(None, 700, true)]);
}
