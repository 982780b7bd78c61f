//! The reports, calculated from their definitions over the loan views that were captured at each month-end.

use fen_book::loan::row::RowKind;
use fen_book::loan::view::{LoanState, LoanView};
use fen_book::microfinance::view::TakingsLoanSummary;
use fen_book::{Book, LoanNumber};
use fen_terms::Day;
use std::collections::BTreeMap;

/// Sums by a textual key. A key whose sum is zero is absent.
pub(super) type ReportSums = BTreeMap<String, i128>;

pub(super) fn add_to_report_sum(sums: &mut ReportSums, key: String, amount: i128) {
    let sum = sums.get(&key).copied().unwrap_or(0) + amount;
    if sum == 0 {
        sums.remove(&key);
    } else {
        sums.insert(key, sum);
    }
}

/// A loan at the end of a month.
#[derive(Clone, Default, Debug)]
pub(super) struct MonthEndLoan {
    pub(super) product: u128,
    pub(super) officer: String,
    pub(super) branch: String,
    /// The bucket of an open loan, or how it left the portfolio.
    pub(super) bucket_or_exit_reason: &'static str,
    pub(super) days_past_due: u32,
    /// Zero unless the loan is open.
    pub(super) principal: i128,
    pub(super) overdue: i128,
    is_restructured: bool,
    vintage: String,
    drawn: i128,
    principal_written_off: i128,
    paid: i128,
    /// The instalments by due date, or `None` for a takings loan.
    instalments: Option<Vec<(Day, i128)>>,
    left_portfolio_on: Option<Day>,
}

impl MonthEndLoan {
    pub(super) fn is_open(&self) -> bool {
        !["", "repaid", "written_off", "sold"].contains(&self.bucket_or_exit_reason)
    }

    fn group(&self, by: &str) -> String {
        match by {
            "product" => self.product.to_string(),
            "officer" => self.officer.clone(),
            "branch" => self.branch.clone(),
            _ => String::new(),
        }
    }

    fn principal_at_risk(&self, days: u32) -> i128 {
        if self.days_past_due > days { self.principal } else { 0 }
    }
}

fn days_past_due_bucket(days: u32) -> &'static str {
    let limits = [(0, "current"), (30, "1-30"), (60, "31-60"), (90, "61-90"), (180, "91-180")];
    limits.into_iter().find(|(last, _)| days <= *last).map_or("over 180", |(_, name)| name)
}

fn month_end_from_loan_view(view: &LoanView, first_drawn_on: Day, sold_on: Option<Day>) -> MonthEndLoan {
    let bucket_or_exit_reason = match view.state {
        _ if view.given_up.is_some() => "written_off",
        LoanState::Active => days_past_due_bucket(view.standing.days_past_due),
        LoanState::Sold => "sold",
        LoanState::Closed | LoanState::Overpaid => "repaid",
        LoanState::Approved | LoanState::Cancelled | LoanState::WrittenOff | LoanState::ChargedOff => {
            panic!("unexpected state: {view:?}")
        }
    };
    let is_open = view.state == LoanState::Active;
    let first_due = view.rows.iter().filter(|row| row.kind != RowKind::Arrears);
    MonthEndLoan {
        product: view.product_id.get(),
        bucket_or_exit_reason,
        days_past_due: view.standing.days_past_due,
        principal: if is_open { view.outstanding.principal.get() } else { 0 },
        overdue: view.overdue.total().get(),
        is_restructured: view.watched_until.is_some(),
        vintage: first_drawn_on.to_string()[..7].to_owned(),
        drawn: view.drawn.get(),
        principal_written_off: view.given_up.map_or(0, |loss| loss.parts.principal.get()),
        paid: view.paid.principal.get() + view.paid.interest.get(),
        instalments: Some(
            first_due.map(|row| (row.due_on, (row.due.principal + row.due.interest).get())).collect(),
        ),
        left_portfolio_on: view.given_up.map(|loss| loss.on).or(sold_on),
        ..MonthEndLoan::default()
    }
}

fn month_end_from_takings_loan(loan: &TakingsLoanSummary) -> MonthEndLoan {
    MonthEndLoan {
        product: loan.product_id.get(),
        bucket_or_exit_reason: match loan.state {
            LoanState::Active => days_past_due_bucket(loan.days_past_due),
            LoanState::Closed => "repaid",
            LoanState::Sold => "sold",
            LoanState::WrittenOff => "written_off",
            LoanState::Approved | LoanState::Cancelled | LoanState::Overpaid | LoanState::ChargedOff => {
                panic!("unexpected state: {loan:?}")
            }
        },
        days_past_due: loan.days_past_due,
        principal: loan.principal.get(),
        overdue: if loan.state == LoanState::Active { loan.overdue.get() } else { 0 },
        vintage: loan.disbursed_on.to_string()[..7].to_owned(),
        drawn: loan.amount.get(),
        principal_written_off: loan.lost_principal.unwrap_or_default().get(),
        paid: (loan.repaid - loan.recovered).get(),
        ..MonthEndLoan::default()
    }
}

/// The expected state of a loan, derived from the commands that the test sent.
#[derive(Clone)]
pub(super) struct ExpectedLoan {
    pub(super) drawn_on: Day,
    pub(super) sold_on: Option<Day>,
    pub(super) officer: String,
    pub(super) branch: String,
}

pub(super) type MonthEndLoans = BTreeMap<u128, MonthEndLoan>;

pub(super) fn capture_month_end_loans(book: &Book, known: &BTreeMap<u128, ExpectedLoan>) -> MonthEndLoans {
    let takings: BTreeMap<u128, TakingsLoanSummary> =
        book.takings_loans().map(|loan| (loan.id.get(), loan)).collect();
    let capture_month_end_loans = |(id, known): (&u128, &ExpectedLoan)| {
        let loan = match book.loans().view(LoanNumber(*id), book.accounts()) {
            Some(view) => month_end_from_loan_view(&view, known.drawn_on, known.sold_on),
            None => month_end_from_takings_loan(&takings[id]),
        };
        (*id, MonthEndLoan { officer: known.officer.clone(), branch: known.branch.clone(), ..loan })
    };
    known.iter().map(capture_month_end_loans).collect()
}

/// Returns the amount that fell due from `first` to `last`.
fn due(before: &MonthEndLoan, now: &MonthEndLoan, (first, last): (Day, Day)) -> i128 {
    if !before.bucket_or_exit_reason.is_empty() && !before.is_open() && !now.is_open() {
        return 0;
    }
    let Some(instalments) = &now.instalments else {
        let change = (now.paid + now.overdue) - (before.paid + before.overdue);
        // Arrears that leave the portfolio unpaid have still been due.
        return if ["written_off", "sold"].contains(&now.bucket_or_exit_reason) {
            change.max(0)
        } else {
            change
        };
    };
    let counts = |day: Day| {
        day >= first
            && (day <= last || now.bucket_or_exit_reason == "repaid")
            && now.left_portfolio_on.is_none_or(|left| day < left)
    };
    instalments.iter().filter(|(day, _)| counts(*day)).map(|(_, amount)| amount).sum()
}

/// Adds one month's expected figures for the three portfolio reports to `sums`. `label` names the month.
pub(super) fn add_expected_month_figures(
    sums: &mut ReportSums,
    by: &str,
    (previous, current): (&MonthEndLoans, &MonthEndLoans),
    (label, days): (&str, (Day, Day)),
) {
    for (id, now) in current {
        let before = previous.get(id).cloned().unwrap_or_default();
        let prefix = format!("{label} {}", now.group(by));
        let had_left = ["written_off", "sold"].contains(&before.bucket_or_exit_reason) && !now.is_open();
        let quality = [
            ("loans", i128::from(now.is_open())),
            ("principal", now.principal),
            ("par_30", now.principal_at_risk(30)),
            ("par_90", now.principal_at_risk(90)),
            ("restructured", if now.is_restructured { now.principal } else { 0 }),
            ("due", due(&before, now, days)),
            ("collected", if had_left { 0 } else { now.paid - before.paid }),
            ("disbursed", now.drawn - before.drawn),
            ("written_off", now.principal_written_off - before.principal_written_off),
        ];
        for (name, amount) in quality {
            add_to_report_sum(sums, format!("quality {prefix} {name}"), amount);
        }
        if before.is_open() {
            for (name, amount) in [("loans", 1), ("principal", before.principal)] {
                add_to_report_sum(
                    sums,
                    format!(
                        "roll {prefix} {} {} {name}",
                        before.bucket_or_exit_reason, now.bucket_or_exit_reason
                    ),
                    amount,
                );
            }
        }
        let vintage = [
            ("loans", 1),
            ("disbursed", now.drawn),
            ("principal", now.principal),
            ("par_30", now.principal_at_risk(30)),
            ("par_90", now.principal_at_risk(90)),
            ("written_off", now.principal_written_off),
        ];
        for (name, amount) in vintage.into_iter().filter(|_| label != "now") {
            add_to_report_sum(sums, format!("vintage {prefix} {} {name}", now.vintage), amount);
        }
    }
}
