//! Closes a month or a quarter. Afterwards no entry can have a value date in that period.

use super::forms::{Done, FormFieldKind, FormInput, PageResult, rejected_page, run_form};
use crate::i18n::fill;
use crate::layout;
use crate::posted::PostedForm;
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
    let strings = &posted.session.messages().customer_pages;
    let result = run_form(&posted, |books, form| {
        let outcome = change_agreement(
            books,
            0,
            None,
            AgreementAction::ClosePeriod { through: form.date("through")? },
        )?;
        Done::of(
            outcome,
            "/console/?as=accounts",
            &fill!(strings.month_closed, posted = form.field_text("through")),
        )
    });
    Ok(result.await?.unwrap_or_else(|error| {
        rejected_page(&posted, strings.close_month, "/console/", &error, |input| {
            render_close_month_form(&posted.session, None, input)
        })
    }))
}
