//! Closes a month or a quarter. Afterwards no entry can have a value date in that period.

use super::forms::{
    self, FormError, FormFieldKind, FormInput, PageResult, check_outcome, confirmation_message,
    render_rejected_form_page, run_action,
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
fn end_of_last_month(today: Option<BusinessDate>) -> Option<Day> {
    super::show::previous_month_end(Day::from_number(today?.get())?)
}

/// Renders the form, prefilled with the last completed month.
pub(super) fn render_close_month_form(
    session: &Session,
    today: Option<BusinessDate>,
    input: FormInput<'_>,
) -> Markup {
    let strings = &session.messages().customer_pages;
    if !session.has_permission(Permission::OperateCluster) {
        return html! {};
    }
    let initial = end_of_last_month(today).map_or_else(String::new, |day| day.to_string());
    let fields = html! {
        p { (strings.close_month_help) }
        (input.render_required_field(strings.close_month_through, "through", FormFieldKind::Date, &initial))
        button { (strings.close_month) }
    };
    html! { h2 { (strings.close_month) } (layout::render_post_form(session, "/console/periods", &fields)) }
}

pub(super) async fn close_accounting_period(posted: PostedForm) -> PageResult {
    let (session, strings) = (&posted.session, &posted.session.messages().customer_pages);
    let invalid_date = || FormError::for_field("through", session.messages().staff_pages.invalid_date);
    let through = forms::parse_optional_date(posted.field_text("through"), "through")
        .and_then(|day| day.ok_or_else(invalid_date));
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
            let message = fill!(strings.month_closed, posted = posted.field_text("through"));
            Ok(redirect_with_flash(
                session,
                "/console/?as=accounts",
                &confirmation_message(&outcome, &message),
            ))
        }
        Err(error) => {
            let form = render_close_month_form(session, None, FormInput::from_rejected_form(&posted, &error));
            Ok(render_rejected_form_page(session, strings.close_month, "/console/", &error, &form))
        }
    }
}
