//! Loads a loan, and renders the parts that its page shares with its forms and their review.

use super::show;
use crate::components::render_labelled_values;
use crate::i18n::MessageCatalog;
use crate::table::{Cell, render_table};
use fen_book::LoanNumber;
use fen_connection::{Connection, ConnectionError};
use fen_terms::shown::money;
use fen_workflows::loan::{InstalmentView, LoanResponse, MinorUnits};
use fen_workflows::state::{amount_owed, instalment_state};
use maud::{Html, html};

/// A loan with its currency.
pub(super) struct LoanWithCurrency {
    pub(super) loan: LoanResponse,
    pub(super) ledger: u32,
}

/// Fetches the current state of a loan.
pub(super) fn load_loan(
    connection: &dyn Connection,
    number: u128,
) -> Result<Option<LoanWithCurrency>, ConnectionError> {
    let Some(loan) = connection.loan(LoanNumber(number))? else { return Ok(None) };
    let account = show::account_id(&loan.account_id);
    let ledger = connection.account(account)?.map_or(0, |account| account.ledger.get());
    Ok(Some(LoanWithCurrency { loan, ledger }))
}

impl LoanWithCurrency {
    /// Renders what is owed and what is past due, which bound most of the loan's forms.
    pub(super) fn render_amounts_owed(&self) -> Html {
        let messages = MessageCatalog::current();
        render_labelled_values(&[
            (messages.loan_servicing.still_owed, html! { (money(self.ledger, amount_owed(&self.loan))) }),
            (messages.staff_pages.past_due, html! { (money(self.ledger, self.loan.overdue.total().0)) }),
            (
                messages.staff_pages.fees_owed,
                html! { (money(self.ledger, self.loan.balances.fees.0 + self.loan.balances.penalties.0)) },
            ),
        ])
    }
}

/// Renders a loan's schedule.
pub(super) fn render_instalments(loan: &LoanResponse, ledger: u32) -> Html {
    let strings = &MessageCatalog::current().staff_pages;
    let sum = |minor: MinorUnits| money(ledger, minor.0);
    let row = |row: &InstalmentView| {
        let state = instalment_state(loan, row);
        let due = html! {
            (show::render_date_cell(&row.due_on)) @if state != "open" { " " (show::status_badge(state)) }
            @if row.kind != "instalment" { " " (show::localized_ledger_term(&row.kind)) }
        };
        // The total due minus the columns after it equals the outstanding amount. Less common amounts get a
        // column only if some row is non-zero.
        let rare = |name, minor: MinorUnits| Cell::amount(name, sum(minor)).optional(minor.0 != 0);
        [
            Cell::number(strings.number, row.n),
            Cell::text(strings.due_on, due),
            Cell::amount(strings.principal, sum(row.due.principal)),
            Cell::amount(strings.interest, sum(row.due.interest)),
            rare(strings.fees, MinorUnits(row.due.fees.0 + row.due.penalties.0)),
            Cell::amount(strings.total, sum(row.due.total())),
            rare(strings.subsidised, row.subsidised),
            rare(strings.waived, row.waived.total()),
            rare(strings.written_off, row.written_off.total()),
            Cell::amount(strings.paid_in_all, sum(row.paid.total())),
            rare(strings.paid_early, row.paid_early.total()),
            rare(strings.paid_late, row.paid_late.total()),
            Cell::amount(strings.outstanding, sum(row.outstanding.total())),
        ]
    };
    render_table(loan.instalments.iter().map(row))
}
