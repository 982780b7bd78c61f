//! The page layout and its components: forms, metrics and messages.
//!
//! Pages have no inline styles or scripts, because the console's content security policy forbids both. The
//! classes are in `assets/style.css`. If the browser runs `live.js`, elements with `data-live` and an `id`
//! are reloaded every few seconds.

use crate::i18n::MessageCatalog;
use crate::menu::render_menu;
use crate::session::Session;
use axum::response::{IntoResponse, Response};
use fen_access::role::Permission;
use fen_messages::Language;
use fen_workflows::formatting::parse_id;
use fen_workflows::order::new_id_for;
use maud::{DOCTYPE, Html, ToHtml, html};
use uuid::Uuid;

/// Renders the head of every page. Asset URLs include the release version to invalidate browser caches.
fn render_html_head(title: &str) -> Html {
    const STYLESHEET_URL: &str = concat!("/console/style.css?", env!("CARGO_PKG_VERSION"));
    const LIVE_UPDATE_SCRIPT_URL: &str = concat!("/console/live.js?", env!("CARGO_PKG_VERSION"));
    html! {
        head {
            meta charset="utf-8";
            meta name="viewport" content="width=device-width, initial-scale=1";
            title { (title) " · Fen" }
            link rel="stylesheet" href=(STYLESHEET_URL);
            link rel="icon" href="/console/icon.svg";
            script src=(LIVE_UPDATE_SCRIPT_URL) defer {}
        }
    }
}

/// Renders a page without a menu, for a user who is not logged in.
pub(crate) fn render_bare_page(title: &str, body: &Html) -> Html {
    html! { (DOCTYPE) html lang=(MessageCatalog::current().language.tag()) { (render_html_head(title)) body { main #main { (body) } } } }
}

/// Renders a complete page. The menu is a sidebar; on narrow screens, a link opens it.
pub(crate) fn render_page(session: &Session, title: &str, body: &Html) -> Html {
    let (messages, is_live) = (session.messages(), body.clone().into_string().contains("data-live"));
    html! {
        (DOCTYPE)
        html lang=(messages.language.tag()) {
            (render_html_head(title))
            body {
                a.skip href="#main" { (messages.page_layout.skip) }
                header {
                    a.name href="/console/" { "Fen" }
                    a.menu href="#menu" { (messages.page_layout.menu) }
                    @if session.has_permission(Permission::ReadCustomers) {
                        form.search role="search" action="/console/search" {
                            input type="search" name="q" aria-label=(messages.page_layout.search_for)
                                placeholder=(messages.page_layout.search_for);
                            button { (messages.page_layout.search) }
                        }
                    }
                    form.who method="post" action="/console/logout" {
                        input type="hidden" name="form" value=(session.csrf_token());
                        @if !session.principal.is_empty() { span { (session.principal) } }
                        button.plain { (messages.page_layout.log_out) }
                    }
                }
                (render_menu(session))
                main #main tabindex="-1" {
                    h1 { (title) }
                    @if let Some(flash) = &session.flash_message { p.message.good role="status" { (flash) } }
                    // `live.js` makes this message and the button below visible.
                    @if is_live { p.message.bad #stale role="alert" hidden { (messages.page_layout.stale) " " b {} " " span {} } }
                    (body)
                    footer {
                        @if is_live {
                            button.plain #pause type="button" hidden data-other=(messages.page_layout.resume) { (messages.page_layout.pause) }
                        }
                        @if !session.is_form_response { (render_language_links(messages)) }
                    }
                }
            }
        }
    }
}

/// Responds with a complete page.
pub(crate) fn page(session: &Session, title: &str, body: &Html) -> Response {
    render_page(session, title, body).into_response()
}

/// Renders links to the page in the other languages.
pub(crate) fn render_language_links(current: &MessageCatalog) -> Html {
    let others = Language::ALL.into_iter().filter(|language| *language != current.language);
    html! {
        p.quiet { @for language in others {
            a href=(format!("/console/login/in/{}", language.tag())) lang=(language.tag()) hreflang=(language.tag()) {
                (language.native_name())
            }
        } }
    }
}

/// Renders a state-changing form. It includes the required CSRF token, and an id that makes resubmission
/// idempotent.
pub(crate) fn render_post_form(session: &Session, action: &str, body: &Html) -> Html {
    html! {
        form method="post" action=(action) {
            (hidden_fields(session, action))
            (body)
        }
    }
}

/// Like [`form`], with file uploads.
pub(crate) fn render_multipart_form(session: &Session, action: &str, body: &Html) -> Html {
    html! {
        form method="post" action=(action) enctype="multipart/form-data" {
            (hidden_fields(session, action))
            (body)
        }
    }
}

/// Renders the CSRF token and a new id. Its home is that of the account or loan in the form's path, so that the form needs
/// no other shard.
pub(crate) fn hidden_fields(session: &Session, action: &str) -> Html {
    let subjects: Vec<u128> = action.split('/').filter_map(|segment| parse_id(segment).ok()).collect();
    html! {
        input type="hidden" name="form" value=(session.csrf_token());
        input type="hidden" name="id" value=(Uuid::from_u128(new_id_for(&subjects)));
    }
}

/// Renders a labelled, required field. `kind` is the HTML input type: `text`, `number` or `date`.
pub(crate) fn render_required_field(label: &str, name: &str, kind: &str, value: &str) -> Html {
    html! {
        label { span { (label) } input type=(kind) name=(name) value=(value) required; }
    }
}

/// Renders an optional field.
pub(crate) fn render_optional_field(label: &str, name: &str, kind: &str, value: &str) -> Html {
    html! {
        label { span { (label) } input type=(kind) name=(name) value=(value); }
    }
}

/// Renders a form that uploads one file.
pub(crate) fn render_file_form(session: &Session, action: &str, fields: &Html, button: &str) -> Html {
    let file = html! { label { span { (session.messages().staff_pages.file) } input type="file" name="file" required; } };
    render_multipart_form(session, action, &html! { (file) (fields) button { (button) } })
}

/// Renders a select box. Each choice is a value and its label.
pub(crate) fn render_select(label: &str, name: &str, choices: &[(String, String)], selected: &str) -> Html {
    html! {
        label { span { (label) }
            select name=(name) {
                @for (value, text) in choices {
                    option value=(value) selected[value == selected] { (text) }
                }
            }
        }
    }
}

/// Renders a few labelled key metrics in large type.
pub(crate) fn render_key_metrics(items: &[(&str, Html)]) -> Html {
    html! {
        dl.figures { @for (name, value) in items {
            div { dt { (name) } dd class=[contains_long_number(value).then_some("long")] { (value) } }
        } }
    }
}

/// Returns whether a value contains a number too long for large type, such as an amount of many millions.
fn contains_long_number(value: &Html) -> bool {
    const LARGE_FONT_CHARS_MAX: usize = 15;
    value.clone().into_string().split(['<', '>', ' ']).any(|token| {
        token.len() > LARGE_FONT_CHARS_MAX
            && token.starts_with(|character: char| character.is_ascii_digit() || character == '-')
    })
}

/// Renders the available actions. Each action's name expands to its form.
pub(crate) fn render_action_row(content: &Html) -> Html {
    html! { div.acts { (content) } }
}

/// Renders one action of such a row.
pub(crate) fn render_action(title: &str, form: &Html) -> Html {
    html! { details name="act" { summary { (title) } (form) } }
}

/// Renders a confirmation that all is well.
pub(crate) fn render_success(text: impl ToHtml) -> Html {
    html! { p.message.good { (text) } }
}

/// Renders something that the user should notice.
pub(crate) fn render_warning(text: impl ToHtml) -> Html {
    html! { div.message.careful { (text) } }
}

/// Renders a failure.
pub(crate) fn render_error(text: impl ToHtml) -> Html {
    html! { div.message.bad role="alert" { (text) } }
}

/// Renders a node's own words about a failure. They are English, so a page in another language folds them away.
pub(crate) fn render_detail(text: &str) -> Html {
    let messages = MessageCatalog::current();
    html! {
        @if !text.is_empty() {
            details open[messages.language == Language::English] { summary { (messages.errors.detail) } p.quiet lang="en" { (text) } }
        }
    }
}

/// Renders a node's own sentence: as it is in English, and as a technical detail in any other language.
pub(crate) fn render_untranslated(text: &str) -> Html {
    if MessageCatalog::current().language == Language::English {
        html! { (text) }
    } else {
        render_detail(text)
    }
}
