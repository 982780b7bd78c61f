//! Scheme profiles: loading, transfer checks, cycles and deadlines.

use crate::messages::{TransferMutation, profile, transfer};
use fen_interbank::iso::{AccountNumber, AddressPart, IsoMessageKind, StatusCode};
use fen_interbank::scheme::{SchemeProfile, SettlementOutcome};
use jiff::civil::date;
use std::num::NonZeroU32;

#[test]
fn profile_file_overrides_a_built_in_profile() {
    let text = "extends = 'fednow'\namount_max = '500'\n[clock]\nanswer_within_ms = 1000";
    let profile = SchemeProfile::parse(text).unwrap();
    assert_eq!(profile.amount_max, Some(50_000));
    assert_eq!(profile.timeouts.answer_within_ms, NonZeroU32::new(1_000));
    assert_eq!(profile.timeouts.status_request_after_ms.get(), 25_000);
    assert_eq!(profile.message_name(IsoMessageKind::Return), "pacs.004.001.10");
}

#[test]
fn invalid_profiles_are_rejected() {
    for (text, expected) in [
        ("curency = 'EUR'", "curency"),
        ("currency = 'EURO'", "ISO 4217"),
        ("amount_max = 5.0", "amount_max"),
        ("messages.versions = ['pacs.008.001.02']", "messages.versions"),
        ("statuses.settled = ['RJCT']", "statuses.settled"),
        ("clock.status_request_every_ms = 0", "nonzero"),
        ("clock.restore_payer_after_ms = 1", "restore_payer_after_ms"),
        ("calendar.time_zone = 'Europe/Atlantis'", "time zone"),
        ("calendar.closed = ['02-30']", "02-30"),
        ("cycles.cut_offs = []", "cut_offs"),
        ("recall.within = '3 weeks'", "3 weeks"),
    ] {
        let error =
            SchemeProfile::parse(&format!("extends = 'sepa-instant'\n{text}")).unwrap_err().to_string();
        assert!(error.contains(expected), "{text}: {error}");
    }
}

#[test]
fn transfers_are_checked_against_the_scheme() {
    for profile in ["sepa-instant", "fednow", "batch"].map(profile) {
        assert_eq!(profile.check_transfer(&transfer(&profile)), Ok(()));
    }
    let changes: [(TransferMutation, &str); 6] = [
        (|transfer| transfer.amount.currency = "USD".to_owned(), "AM03"),
        (|transfer| transfer.amount.minor = 0, "AM01"),
        (|transfer| transfer.amount.minor = 100_000_000_000, "AM02"),
        (|transfer| transfer.creditor.account = Some(AccountNumber::parse("4711")), "AC01"),
        (
            |transfer| {
                transfer.creditor.account = Some(AccountNumber::Iban("DE88370400440532013000".to_owned()));
            },
            "AC01",
        ),
        (|transfer| transfer.creditor.name = Some(" ".to_owned()), "RR03"),
    ];
    let sepa = profile("sepa-instant");
    for (change, code) in changes {
        let mut transfer = transfer(&sepa);
        change(&mut transfer);
        assert_eq!(sepa.check_transfer(&transfer).unwrap_err().code, code);
    }
}

#[test]
fn fednow_sends_and_quotes_only_an_address_with_postcode_town_and_state() {
    let fednow = profile("fednow");
    let mut valid = transfer(&fednow);
    valid.debtor.address.truncate(1);
    valid.debtor.ultimate = None;
    assert_eq!(fednow.check_outgoing_transfer(&valid), Ok(()));
    assert_eq!(fednow.quotable_party(valid.debtor.clone()), valid.debtor);
    let changes: [TransferMutation; 4] = [
        |transfer| drop(transfer.debtor.address_parts.remove(&AddressPart::Region)),
        |transfer| drop(transfer.debtor.address_parts.insert(AddressPart::Town, "x".repeat(36))),
        |transfer| transfer.debtor.address.push("Berlin".to_owned()),
        |transfer| transfer.debtor.country = None,
    ];
    for change in changes {
        let mut transfer = valid.clone();
        change(&mut transfer);
        assert_eq!(fednow.check_outgoing_transfer(&transfer).unwrap_err().code, "FF01");
        assert!(fednow.quotable_party(transfer.debtor).address_parts.is_empty());
    }
}

#[test]
fn acceptance_is_settlement_only_in_sepa_instant() {
    let outcomes = ["sepa-instant", "fednow", "batch"]
        .map(|name| profile(name).settlement_outcome(&StatusCode::new("ACCP")));
    assert_eq!(
        outcomes,
        [SettlementOutcome::Settled, SettlementOutcome::Pending, SettlementOutcome::Pending]
    );
}

#[test]
fn cycles_follow_the_local_time_and_banking_days() {
    let batch = profile("batch");
    for (after, cut_off) in [
        ("2026-03-27T08:59:59Z", "2026-03-27T09:00:00Z"),
        ("2026-03-27T09:00:00Z", "2026-03-27T11:00:00Z"),
        // Summer time begins on this weekend.
        ("2026-03-27T15:00:00Z", "2026-03-30T06:00:00Z"),
        // Easter is on 5 April 2026 and on 25 April 2038.
        ("2026-04-02T14:00:00Z", "2026-04-07T06:00:00Z"),
        ("2038-04-22T14:00:00Z", "2038-04-27T06:00:00Z"),
    ] {
        let cycle = batch.next_cycle(after.parse().unwrap()).unwrap();
        assert_eq!(cycle.cut_off.to_string(), cut_off);
        assert!(cut_off.starts_with(&cycle.settlement_date.to_string()));
    }
    assert_eq!(profile("fednow").settlement_date("2026-03-01T03:00:00Z".parse().unwrap()), date(2026, 2, 28));
}

#[test]
fn recall_deadlines_depend_on_the_reason() {
    let sepa = profile("sepa-instant");
    assert_eq!(sepa.recall_deadline(date(2026, 12, 18), "DUPL"), Some(date(2027, 1, 5)));
    assert_eq!(sepa.recall_deadline(date(2026, 1, 31), "FRAD"), Some(date(2027, 2, 28)));
    assert_eq!(profile("fednow").recall_deadline(date(2026, 1, 31), "FRAD"), None);
    assert_eq!(profile("fednow").recall_response_deadline(date(2026, 3, 6)), date(2026, 3, 9));
    // A recall of Friday is repeated when Monday ends in New York.
    let repeated = profile("fednow").recall_repetition_time("2026-03-06T15:00:00Z".parse().unwrap());
    assert_eq!(repeated.unwrap().to_string(), "2026-03-10T04:00:00Z");
}
