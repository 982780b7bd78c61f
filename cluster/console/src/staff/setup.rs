//! The first-run form, which sets up a starter bank on an empty ledger.

use super::forms::{FormFieldKind, FormInput, PageResult, rejected_page, run_action};
use super::review;
use crate::error::Error;
use crate::i18n::fill;
use crate::layout;
use crate::posted::{PostedForm, redirect_with_flash};
use crate::session::Session;
use crate::sum_cache::FreshnessPolicy;
use fen_access::role::Permission;
use fen_workflows::calendar;
use fen_workflows::starter::{self, StarterError};
use maud::{Html, html};

/// If this node lacks the starter bank, renders the form for an administrator, and a notice for other staff.
pub(super) async fn render_offer(session: &Session) -> Html {
    let directory =
        session.backend_host.files_directory().filter(|_| session.has_permission(Permission::ReadCustomers));
    let Some(directory) = directory else { return html! {} };
    let is_needed = session.cached_aggregate("needs set-up", FreshnessPolicy::UntilChanged, move |books| {
        starter::is_needed(books, &directory)
    });
    let Ok(found) = is_needed.await else { return html! {} };
    html! { div #setup data-live=[found.is_refreshing.then_some("soon")] {
        @if !found.is_refreshing && found.value_with_age.is_some_and(|(is_needed, _)| *is_needed) {
            @if session.has_permission(Permission::ActAlone) {
                section.card { h2 { (session.messages().customer_pages.set_up) } (render_form(session, FormInput::default())) }
            } @else { (layout::render_warning(session.messages().customer_pages.not_set_up)) }
        }
    } }
}

fn render_form(session: &Session, input: FormInput<'_>) -> Html {
    let strings = &session.messages().customer_pages;
    let fields = html! {
        p { (strings.set_up_help) }
        (input.render_required_field(strings.set_up_currency, "currency", FormFieldKind::Text, "CNY"))
        button { (strings.set_up) }
    };
    layout::render_post_form(session, "/console/setup", &fields)
}

pub(super) async fn submit(posted: PostedForm) -> PageResult {
    let (session, strings) = (&posted.session, &posted.session.messages().customer_pages);
    let directory = super::files::files_directory(session)?;
    let result = run_action(&posted, move |books, form| {
        let (currency, today) = (form.currency("currency")?, calendar::business_date_or_today(books)?);
        let day = super::show::format_business_date(today);
        let facts =
            html! { p { (strings.set_up_help) } p.request { (fill!(strings.set_up_facts, currency, day)) } };
        review::confirm(form, "/console/", &facts, Html::default)?;
        starter::set_up_bank(books, currency, today, &[directory]).map_err(|error| match error {
            StarterError::Command(error) => Error::from(error),
            StarterError::NotEmpty => Error::for_field("", strings.set_up_not_empty),
            StarterError::Rejected(_) | StarterError::File(..) => Error::for_field("", error.to_string()),
        })
    });
    let result =
        result.await.map(|()| redirect_with_flash(session, "/console/?as=teller", strings.set_up_done));
    session.memory.totals.clear();
    result.or_else(|error| {
        rejected_page(&posted, strings.set_up, "/console/", error, |input| render_form(session, input))
    })
}
