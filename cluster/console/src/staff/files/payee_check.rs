//! Warns if a file names one person but credits another's account. The ledger pays by account number alone.

use crate::i18n::fill;
use crate::layout::render_warning;
use crate::session::Session;
use crate::staff::show;
use crate::table::{Cell, render_cut_notice, render_table};
use fen_book::AccountId;
use fen_connection::ConnectionError;
use fen_customers::{CustomerFile, DetailField};
use fen_workflows::customer;
use fen_workflows::files::{NAMED_PAYEES_MAX, NamedPayees};
use maud::{Html, html};

/// The maximum number of differences that are listed.
const ROWS_MAX: usize = 50;

/// Returns whether two names are equal apart from case, punctuation and the order of their words.
fn is_same_name(one: &str, other: &str) -> bool {
    let words = |name: &str| {
        let words =
            name.split(|character: char| !character.is_alphanumeric()).filter(|word| !word.is_empty());
        words.map(str::to_lowercase).collect::<Vec<String>>()
    };
    let (mut one, mut other) = (words(one), words(other));
    // Chinese names are written with or without a space.
    if one.concat() == other.concat() {
        return true;
    }
    one.sort_unstable();
    other.sort_unstable();
    one == other
}

/// Returns the payees whose name is neither the holder's name nor their other name.
fn find_payee_name_mismatches(
    file: &dyn CustomerFile,
    payees: NamedPayees,
) -> Result<Vec<(AccountId, String)>, ConnectionError> {
    let holders: Vec<u64> =
        payees.iter().map(|(account, _)| customer::customer_number(account.get())).collect();
    let (names, mut found) = (file.lookup_names(&holders)?, Vec::new());
    for ((account, name), holder) in payees.into_iter().zip(holders) {
        if found.len() == ROWS_MAX || names.get(&holder).is_none_or(|known| is_same_name(known, &name)) {
            continue;
        }
        if !file
            .lookup_details(holder)?
            .is_some_and(|details| is_same_name(details.get(DetailField::OtherName), &name))
        {
            found.push((account, name));
        }
    }
    Ok(found)
}

/// Renders the differences, if there are any.
pub(super) async fn render_payee_name_mismatches(session: &Session, payees: NamedPayees) -> Html {
    let strings = &session.messages().staff_pages;
    if payees.is_empty() {
        return html! {};
    }
    let is_partial = payees.len() == NAMED_PAYEES_MAX;

    let Ok(found) = session.query_customer_file(move |file| find_payee_name_mismatches(file, payees)).await
    else {
        return render_warning(strings.payee_names_unchecked);
    };
    let row = |(account, name): &(AccountId, String)| {
        [
            Cell::text(strings.name_in_file, name),
            Cell::text(strings.account, show::account_with_holder(*account)),
        ]
    };
    let rows: Vec<_> = found.iter().flatten().map(row).collect();
    html! {
        @if !rows.is_empty() {
            (render_warning(strings.payee_names_differ))
            (render_table(rows))
            (render_cut_notice(found.is_some_and(|found| found.len() == ROWS_MAX)))
        }
        @if is_partial { p.quiet { (fill!(strings.payee_names_partial, payees_max = NAMED_PAYEES_MAX)) } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_match_in_any_order_and_case() {
        assert!(is_same_name("Wang Wei", "WEI, Wang") && is_same_name("王 伟", "王伟"));
        assert!(!is_same_name("Wang Wei", "Wang Lei") && !is_same_name("", "Wang"));
    }
}
