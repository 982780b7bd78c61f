//! Tests of certificates (term deposits).

use super::*;

#[test]
fn certificate_pays_at_maturity_and_less_on_early_withdrawal() {
    let certificate = DepositTerms {
        term: Some(Term::Months(36)),
        early: Some(EarlyWithdrawalTerms {
            way: EarlyWay::OtherRate,
            annual_rate: AnnualRate::parse("0.365"),
            less: AnnualRate::ZERO,
            days: 0,
            part: None,
        }),
        ..terms(PostingEvery::End, Compounding::None)
    };
    let start_bank = || {
        let mut bank = Bank::new();
        assert_eq!(bank.put_product(&certificate), Status::Created);
        assert_eq!(bank.open(day("2026-01-01"), true), Status::Created);
        bank.deposit_or_withdraw(1_000_000);
        bank
    };
    let mut closed_early = start_bank();
    closed_early.advance_to(day("2026-04-11"));
    assert_eq!(closed_early.posted_interest_and_tax(), (0, 0), "no interest before maturity");
    assert_eq!(closed_early.close(), Status::Created);
    assert_eq!(closed_early.posted_interest_and_tax().0, 1_000, "100 days at a tenth of the rate");

    // The withdrawn part earns the lower rate from its first day, and the rest earns the agreed rate.
    let mut partly_withdrawn = start_bank();
    partly_withdrawn.advance_to(day("2026-04-11"));
    partly_withdrawn.deposit_or_withdraw(-400_000);
    partly_withdrawn.advance_to(day("2026-04-12"));
    assert_eq!(partly_withdrawn.posted_interest_and_tax().0, 400, "at the end of the day");
    let mut partly_withdrawn = partly_withdrawn.restored();
    partly_withdrawn.advance_to(day("2026-04-21"));
    let view = partly_withdrawn.book.deposit(SAVINGS).unwrap();
    assert_eq!((view.accrued, view.next_posting_on), (6_600, Some(day("2029-01-01"))));
    let payable = deposit_control_account(5, DepositRole::InterestPayable);
    assert_eq!(partly_withdrawn.balance(payable), 6_600, "as if the withdrawn part had never been deposited");
    partly_withdrawn.advance_to(day("2029-01-02"));
    assert_eq!(
        (partly_withdrawn.posted_interest_and_tax().0, partly_withdrawn.balance(payable)),
        (0, 66),
        "it renews with 666,160"
    );

    let mut held_to_maturity = start_bank();
    held_to_maturity.advance_to(day("2029-01-02"));
    assert_eq!(held_to_maturity.balance(SAVINGS), 1_000_000 + 109_600, "1,096 days");
    let view = held_to_maturity.book.deposit(SAVINGS).unwrap();
    assert_eq!((view.opened_on, view.matures_on), (day("2029-01-01"), Some(day("2032-01-01"))), "it renews");
    assert_eq!(view.earning, 1_109_600);
}

#[test]
fn paid_certificate_interest_can_be_withdrawn_any_time() {
    let early = EarlyWithdrawalTerms {
        way: EarlyWay::OtherRate,
        annual_rate: AnnualRate::parse("0.365"),
        less: AnnualRate::ZERO,
        days: 0,
        part: None,
    };
    let yearly =
        DepositTerms { term: Some(Term::Months(36)), ..terms(PostingEvery::Year, Compounding::None) };
    // The 100,000 withdrawn after 731 days either keeps the agreed rate or earns a tenth of it from its first
    // day.
    let afterwards = 900_000 * 365 / 10_000;
    for (early, expected_total) in
        [(None, 73_000 + 10 + afterwards), (Some(early), 73_000 - (7_300 - 731) + afterwards)]
    {
        let mut bank = Bank::new();
        bank.put_product(&DepositTerms { early, ..yearly.clone() });
        bank.open(day("2025-01-01"), false);
        bank.deposit_or_withdraw(1_000_000);
        bank.advance_to(day("2026-01-02"));
        assert_eq!(bank.posted_interest_and_tax().0, 36_500);
        bank.deposit_or_withdraw(-30_000);
        bank.deposit_or_withdraw(-6_500);
        bank.advance_to(day("2027-01-02"));
        assert_eq!(
            (bank.posted_interest_and_tax().0, bank.balance(SAVINGS)),
            (73_000, 1_036_500),
            "the principal is untouched"
        );
        bank.deposit_or_withdraw(-136_500);
        bank.advance_to(day("2028-01-02"));
        assert_eq!(bank.posted_interest_and_tax().0, expected_total);
    }
}
