//! The further parties of a payment, and structured addresses.

use super::bank::{ANN_ACCOUNT, LUC_IBAN, TestSchemeBank, test_bank_iban};
use crate::iso::{self, AddressPart, IsoMessageBody};
use crate::payment_file;
use jiff::civil::date;

fn sample_payment_file() -> String {
    let account = test_bank_iban(ANN_ACCOUNT);
    let address = |town: &str| {
        format!("<PstlAdr><StrtNm>Amselweg</StrtNm><TwnNm>{town}</TwnNm><Ctry>DE</Ctry></PstlAdr>")
    };
    let [debtor, creditor, ultimate] = ["Oberlinde", "Unterbuche", "Erlenau"].map(address);
    format!(
        r#"<?xml version="1.0" encoding="UTF-8"?><Document xmlns="urn:iso:std:iso:20022:tech:xsd:pain.001.001.09">
        <CstmrCdtTrfInitn><GrpHdr><MsgId>F-1</MsgId><CreDtTm>2026-03-02T09:00:00Z</CreDtTm><NbOfTxs>1</NbOfTxs>
        <InitgPty><Nm>Payroll Bureau</Nm></InitgPty></GrpHdr>
        <PmtInf><PmtInfId>B-1</PmtInfId><PmtMtd>TRF</PmtMtd><ReqdExctnDt><Dt>2026-03-02</Dt></ReqdExctnDt>
        <Dbtr><Nm>Ann Weber</Nm>{debtor}</Dbtr><DbtrAcct><Id><IBAN>{account}</IBAN></Id></DbtrAcct>
        <DbtrAgt><FinInstnId><BICFI>COBADEFFXXX</BICFI></FinInstnId></DbtrAgt><UltmtDbtr><Nm>Weber Holding</Nm></UltmtDbtr>
        <CdtTrfTxInf><PmtId><EndToEndId>E-1</EndToEndId></PmtId><Amt><InstdAmt Ccy="EUR">50.00</InstdAmt></Amt>
        <CdtrAgt><FinInstnId><BICFI>PSSTFRPP</BICFI></FinInstnId></CdtrAgt>
        <Cdtr><Nm>Luc Martin</Nm>{creditor}</Cdtr><CdtrAcct><Id><IBAN>{LUC_IBAN}</IBAN></Id></CdtrAcct>
        <UltmtCdtr><Nm>Martin SA</Nm>{ultimate}</UltmtCdtr></CdtTrfTxInf></PmtInf></CstmrCdtTrfInitn></Document>"#
    )
}

#[tokio::test]
async fn parties_and_addresses_of_a_file_are_screened_and_sent() {
    let mut bank = TestSchemeBank::new("", None).await;
    let order =
        payment_file::read(sample_payment_file().as_bytes(), date(2026, 3, 2)).unwrap().orders.remove(0);
    let terms = bank.engine().submit_order(order, "ann").await.unwrap().terms;
    assert_eq!(
        terms.party_names(),
        ["Ann Weber", "Weber Holding", "Payroll Bureau", "Luc Martin", "Martin SA"]
    );

    let IsoMessageBody::Transfers(sent) = &bank.sent_messages()[0].body else { panic!("not a transfer") };
    let iso::CreditTransfer { debtor, creditor, .. } = &sent[0];
    let towns = [debtor, creditor, creditor.ultimate.as_deref().unwrap()]
        .map(|it| &it.address_parts[&AddressPart::Town]);
    assert_eq!(towns, ["Oberlinde", "Unterbuche", "Erlenau"]);
    assert_eq!(debtor.ultimate.as_ref().unwrap().name.as_deref(), Some("Weber Holding"));
}

#[tokio::test]
async fn address_without_a_town_is_rejected_before_anything_is_reserved() {
    let bank = TestSchemeBank::new("", None).await;
    let mut order = TestSchemeBank::sample_order_request("rent", "10.00");
    order.creditor.country = Some("FR".to_owned());
    let error = bank.engine().submit_order(order, "ann").await.unwrap_err();
    assert!(error.to_string().contains("town"), "{error}");
    assert_eq!(bank.ledger_write_count(), 0);
}

#[tokio::test]
async fn texts_are_sent_in_the_schemes_characters_and_references_unchanged_or_not_at_all() {
    let mut bank = TestSchemeBank::new("", None).await;
    let mut order = TestSchemeBank::sample_order_request("rent", "10.00");
    (order.creditor.name, order.remittance) = ("Åsa & Сергей".to_owned(), Some("Straße\n#7".to_owned()));
    for (reference, name) in [("no_7", "Luc".to_owned()), ("no-7", "ß".repeat(71))] {
        let mut invalid = order.clone();
        (invalid.reference, invalid.creditor.name) = (Some(reference.to_owned()), name);
        assert_eq!(bank.engine().submit_order(invalid, "ann").await.unwrap_err().exit_code(), 2);
    }
    assert_eq!(bank.engine().submit_order(order, "ann").await.unwrap().terms.creditor.name, "Åsa & Сергей");
    let IsoMessageBody::Transfers(sent) = &bank.sent_messages()[0].body else { panic!("not a transfer") };
    assert_eq!(sent[0].creditor.name.as_deref(), Some("Asa + Sergey"));
    assert_eq!(sent[0].remittance.as_deref(), Some("Strasse .7"));
}

#[tokio::test]
async fn incoming_payment_names_every_party_and_repeats_one_that_was_stored_without_them() {
    let mut bank = TestSchemeBank::new("", None).await;
    let plain = bank.receive_incoming_payment("T1", ANN_ACCOUNT, 500, "gift").await.terms;
    let IsoMessageBody::Transfers(mut items) =
        TestSchemeBank::sample_credit_transfer("T1", ANN_ACCOUNT, 500, "gift")
    else {
        panic!("not a transfer")
    };
    let named =
        |name: &str| Some(Box::new(iso::Party { name: Some(name.to_owned()), ..iso::Party::default() }));
    let item = &mut items[0];
    (item.debtor.ultimate, item.creditor.ultimate) = (named("Martin SA"), named("Ann Weber"));
    (item.transaction_id, item.initiator) = ("T2".to_owned(), Some("Payroll Bureau".to_owned()));
    bank.receive("M-T2", IsoMessageBody::Transfers(items)).await;
    let full = bank.payment_after_action("T2").await.terms;
    assert_eq!(full.party_names(), ["Luc Martin", "Martin SA", "Payroll Bureau", "Ann Weber"]);
    assert!(plain.is_repeated_by(&full) && !full.is_repeated_by(&plain));
}
