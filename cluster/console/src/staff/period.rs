//! Closes a month or a quarter. Afterwards no entry can have a value date in that period.

use super::forms::{
    self, FieldKind, FormError, FormInput, PageResult, check_outcome, confirmation_message, rejected,
    run_action,
};
use crate::i18n::fill;
use crate::layout;
use crate::posted::{PostedForm, redirect_with_flash};
use crate::session::Session;
use fen_access::role::Permission;
use fen_book::BusinessDate;
use fen_book::agreement::command::AgreementAction;
use fen_terms::Day;
use fen_workflows::order::change_agreement;
use maud::{Markup, html};

/// Returns the last day of the month before a business date.
fn last_month(today: Option<BusinessDate>) -> Option<Day> {
    super::show::previous_month_end(Day::from_number(today?.get())?)
}

/// Renders the form, prefilled with the last completed month.
pub(super) fn form(session: &Session, today: Option<BusinessDate>, input: FormInput<'_>) -> Markup {
    let strings = &session.messages().people;
    if !session.may(Permission::RunNodes) {
        return html! {};
    }
    let initial = last_month(today).map_or_else(String::new, |day| day.to_string());
    let fields = html! {
        p { (strings.close_month_help) }
        (input.field(strings.close_month_through, "through", FieldKind::Date, &initial))
        button { (strings.close_month) }
    };
    html! { h2 { (strings.close_month) } (layout::form(session, "/console/periods", &fields)) }
}

pub(super) async fn close(posted: PostedForm) -> PageResult {
    let (session, strings) = (&posted.session, &posted.session.messages().people);
    let invalid_date = || FormError::of("through", session.messages().staff.invalid_date);
    let through = forms::day(posted.text("through"), "through").and_then(|day| day.ok_or_else(invalid_date));
    let closed = match through {
        Ok(day) => {
            run_action(session, move |connection| {
                Ok(check_outcome(change_agreement(
                    connection,
                    0,
                    None,
                    AgreementAction::ClosePeriod { through: day },
                )?)?)
            })
            .await?
        }
        Err(error) => Err(error),
    };
    match closed {
        Ok(outcome) => {
            let message = fill!(strings.month_closed, posted = posted.text("through"));
            Ok(redirect_with_flash(
                session,
                "/console/?as=accounts",
                &confirmation_message(&outcome, &message),
            ))
        }
        Err(error) => {
            let form = form(session, None, FormInput::resubmitted(&posted, &error));
            Ok(rejected(session, strings.close_month, "/console/", &error, &form))
        }
    }
}
