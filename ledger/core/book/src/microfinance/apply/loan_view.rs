//! Lookups of loans of any kind. A takings loan is shown like the others, with its fee as interest. Its schedule has one
//! row for all that is settled, and one for each amount that falls due if there are no more sales.

use crate::loan::quote::PayoffQuote;
use crate::loan::view::{LoanState, LoanView, WriteOffDetails};
use crate::microfinance::takings::TakingsLoan;
use crate::quantity::AccountId;
use crate::{Book, LoanNumber};
use fen_loans::classes::Class;
use fen_loans::lifecycle::LoanEventEffect;
use fen_loans::money::{Money, Parts};
use fen_loans::record::OriginationData;
use fen_loans::row::{RowKind, ScheduleRow};
use fen_loans::status::LoanStatus;
use fen_terms::{Day, Percent, Rate, RateBasis};

const fn parts(principal: Money, interest: Money) -> Parts {
    Parts { principal, interest, ..Parts::ZERO }
}

fn schedule(loan: &TakingsLoan, today: Day) -> Vec<ScheduleRow> {
    let (mut left, waived) = (loan.outstanding(), loan.waived());
    let paid = parts(loan.repaid - loan.recovered_amount() - loan.fee_earned, loan.fee_earned);
    let written_off = loan.owed_before_write_off() - left;
    let settled = ScheduleRow::new(0, RowKind::Prepayment, loan.disbursed_on, loan.as_of);
    let mut rows =
        vec![ScheduleRow { due: paid + waived + written_off, paid, waived, written_off, ..settled }];
    for (key, (due_on, total)) in (1..=u32::MAX).zip(loan.cumulative_dues(today)) {
        let listed = loan.outstanding() - left;
        let amount = (total - listed.total()).min(left.total());
        let fee = loan.fee_earned_by(loan.repaid + total) - loan.fee_earned - listed.interest;
        let fee = fee.min(amount).max(amount - left.principal).clamp_to_non_negative();
        let due = parts(amount - fee, fee);
        left = left - due;
        rows.push(ScheduleRow {
            due,
            ..ScheduleRow::new(key, RowKind::Instalment, loan.disbursed_on, due_on)
        });
    }
    rows.retain(|row| row.due.total().is_positive());
    rows.sort_by_key(|row| row.due_on);
    rows
}

impl Book {
    /// Returns a loan of any kind as of the business date.
    pub fn loan_view(&self, id: LoanNumber) -> Option<LoanView> {
        let Some(key) = self.served_takings_loan(id) else { return self.loans.view(id, &self.accounts) };
        let (loan, summary) = (self.microfinance.loan(key), self.takings_loan_summary(key)?);
        let (as_of, outstanding) = (self.loans.today().max(loan.as_of), loan.outstanding());
        let rows = schedule(loan, as_of);
        let effects = loan.events.iter().filter(|event| !event.is_reversed).filter_map(|event| {
            let (id, on) = (event.operation.id, event.operation.effective_on.day()?);
            let parts = parts(event.settled.0, event.settled.1);
            Some((id, LoanEventEffect { event: id, on, parts, overpaid: Money::ZERO }))
        });
        let daily_rate = Percent::new(loan.amortisation.daily_rate(), 1_000_000).unwrap_or(Percent::ZERO);
        Some(LoanView {
            id,
            product_id: loan.product_id,
            product_version: loan.product_version,
            collects_in_full: self.loans.own_and_current_product(loan).0.collects_in_full,
            account_id: summary.account_id,
            as_of,
            state: summary.state,
            line: None,
            drawn: summary.amount,
            outstanding,
            overdue: rows.iter().filter(|row| row.due_on < as_of).map(ScheduleRow::outstanding).sum(),
            paid: rows.iter().map(|row| row.paid).sum(),
            overpaid: Money::ZERO,
            payoff: outstanding.total(),
            accrued: Money::ZERO,
            owed_today: outstanding,
            rate: Rate { basis: RateBasis::Daily, percent: daily_rate },
            rate_since: None,
            payments_agreed: loan.expected_cash_flows(),
            given_up: summary.lost_principal.map(|_| WriteOffDetails {
                on: loan.amendments.last.map_or(loan.as_of, |(_, day)| day),
                parts: loan.owed_before_write_off(),
                recovered: summary.recovered,
            }),
            recoverable: summary.lost_principal.map(|_| summary.owed),
            watched_until: loan.watched_plan(as_of).map(|plan| plan.watched_until),
            standing: summary.classification(),
            owner: loan.amendments.sale.map(|sale| sale.owner),
            facts: OriginationData::default(),
            effects: effects.collect(),
            rows,
        })
    }

    /// Returns an account's loans and credit lines in order of creation, and then its takings loans.
    pub fn loans_of_account(&self, account: AccountId) -> Vec<LoanNumber> {
        let takings =
            self.accounts.slot_of(account).and_then(|slot| self.microfinance.find_takings_account(slot));
        let mut ids = self.loans.of_account(account, &self.accounts);
        ids.extend(takings.into_iter().flat_map(|account| &account.loans).map(|loan| loan.id));
        ids
    }

    /// Returns at most `limit` loans of any kind that are past due or classified below normal, most overdue first.
    pub fn loans_to_watch(&self, limit: usize) -> Vec<LoanView> {
        let ordinary =
            self.loans.watch_list(&self.accounts, limit).into_iter().filter_map(|id| self.loan_view(id));
        let takings = self.takings_loans().filter(|loan| {
            loan.state == LoanState::Active && (loan.days_past_due > 0 || loan.class != Class::Normal)
        });
        let mut found: Vec<_> = (ordinary.map(|loan| (loan.standing.days_past_due, loan.id)))
            .chain(takings.map(|loan| (loan.days_past_due, loan.id)))
            .collect();
        found.sort_by_key(|(days, id)| (core::cmp::Reverse(*days), *id));
        found.into_iter().take(limit).filter_map(|(_, id)| self.loan_view(id)).collect()
    }

    /// Quotes the amount that settles a loan of any kind on a date, by default the business date.
    ///
    /// # Errors
    /// Returns a status if the loan does not exist or was not drawn, or if the date is past.
    pub fn quote_payoff(&self, id: LoanNumber, on: Option<Day>) -> Result<PayoffQuote, LoanStatus> {
        let Some(key) = self.served_takings_loan(id) else {
            return self.loans.quote_payoff(id, on, &self.accounts);
        };
        let (loan, on) = (self.microfinance.loan(key), on.unwrap_or(self.loans.today()));
        if on < self.loans.today() {
            return Err(LoanStatus::QuoteMustNotPrecedeBusinessDate);
        }
        // Recoveries count as principal last.
        let payoff = loan.amount_owed();
        let principal = loan.principal_before_write_off().min(payoff);
        let owed = parts(principal, payoff - principal);
        Ok(PayoffQuote { on, payoff, owed, interest_paid_in_advance: Money::ZERO, overpaid: Money::ZERO })
    }
}
