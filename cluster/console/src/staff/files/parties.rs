//! The payers and payees of a file that awaits approval.

use crate::layout::render_warning;
use crate::session::Session;
use crate::staff::show;
use crate::table::{Cell, render_cut_notice, render_table};
use fen_book::AccountId;
use fen_payments::values::{currency_code, format_money};
use fen_terms::shown::{count, decimal};
use fen_workflows::files::{FileParties, PartyTotal};
use maud::{Html, html};

/// The maximum number of accounts per table.
const ROWS_MAX: usize = 2_000;

/// Renders the parties, or a warning if this console cannot read the file.
pub(super) fn render_parties_section(session: &Session, parties: Option<&FileParties>) -> Html {
    let strings = &session.messages().staff_pages;
    let Some(parties) = parties else {
        return render_warning(strings.file_parties_unknown);
    };
    html! {
        h2 { (strings.file_payers) }
        (render_party_totals(session, &parties.payers))
        h2 { (strings.file_payees) }
        (render_party_totals(session, &parties.payees))
    }
}

fn render_party_totals(session: &Session, totals: &[PartyTotal]) -> Html {
    let strings = &session.messages().staff_pages;
    let row = |total: &PartyTotal| {
        [
            Cell::text(strings.account, show::account_with_holder(AccountId::new(total.account))),
            Cell::amount(strings.items, count(total.item_count)),
            Cell::amount(
                strings.sum,
                html! { (decimal(&format_money(total.amount, total.ledger))) " " (currency_code(total.ledger)) },
            ),
        ]
    };
    html! {
        (render_table(totals.iter().take(ROWS_MAX).map(row)))
        (render_cut_notice(totals.len() > ROWS_MAX))
    }
}
