//! The frame of a page, and what pages are made of: forms, tables, figures, messages.
//!
//! A page has no style and no script of its own: the policy of the console forbids both. Classes are in `assets/style.css`.
//! What bears `data-live` and an `id` is loaded again every few seconds, where the browser runs `live.js`.

use crate::menu::menu;
use crate::session::Session;
use crate::i18n::MessageCatalog;
use fen_access::role::Permission;
use maud::{DOCTYPE, Markup, html};
use uuid::Uuid;

/// The head of every page; a new release has new addresses for what browsers keep.
pub(crate) fn head(title: &str) -> Markup {
    const STYLE: &str = concat!("/console/style.css?", env!("CARGO_PKG_VERSION"));
    const LIVE: &str = concat!("/console/live.js?", env!("CARGO_PKG_VERSION"));
    html! {
        head {
            meta charset="utf-8";
            meta name="viewport" content="width=device-width, initial-scale=1";
            title { (title) " · Fen" }
            link rel="stylesheet" href=(STYLE);
            link rel="icon" href="/console/icon.svg";
            script src=(LIVE) defer {}
        }
    }
}

/// A whole page. The menu stands beside it; where a screen is narrow, a link opens it.
pub(crate) fn page(session: &Session, title: &str, body: &Markup) -> Markup {
    let messages = session.messages();
    html! {
        (DOCTYPE)
        html lang=(messages.language) {
            (head(title))
            body {
                a.skip href="#main" { (messages.frame.skip) }
                header {
                    a.name href="/console/" { "Fen" }
                    a.menu href="#menu" { (messages.frame.menu) }
                    @if session.may(Permission::ReadCustomers) {
                        form.search role="search" action="/console/search" {
                            input type="search" name="q" aria-label=(messages.frame.search_for)
                                placeholder=(messages.frame.search_for);
                            button { (messages.frame.search) }
                        }
                    }
                    form.who method="post" action="/console/logout" {
                        input type="hidden" name="form" value=(session.token());
                        @if !session.principal.is_empty() { span { (session.principal) } }
                        button.plain { (messages.frame.log_out) }
                    }
                }
                (menu(session))
                main #main tabindex="-1" {
                    h1 { (title) }
                    @if let Some(flash) = &session.flash { p.message.good role="status" { (flash) } }
                    (body)
                    footer {
                        // `live.js` shows it.
                        @if body.0.contains("data-live") {
                            button.plain #pause type="button" hidden data-other=(messages.frame.resume) { (messages.frame.pause) }
                        }
                        (languages(messages))
                    }
                }
            }
        }
    }
}

/// The way to the page in the other languages.
pub(crate) fn languages(current: &MessageCatalog) -> Markup {
    let others = MessageCatalog::ALL.iter().filter(|messages| messages.language != current.language);
    html! {
        p.quiet { @for messages in others {
            a href=(format!("/console/login/in/{}", messages.language)) lang=(messages.language) hreflang=(messages.language) {
                (messages.native_name)
            }
        } }
    }
}

/// A form that changes something. It bears the token without which it is not taken, and an id: sent twice, it is done once.
pub(crate) fn form(session: &Session, action: &str, body: &Markup) -> Markup {
    html! {
        form method="post" action=(action) {
            (hidden(session))
            (body)
        }
    }
}

/// As [`form`], with files.
pub(crate) fn form_with_files(session: &Session, action: &str, body: &Markup) -> Markup {
    html! {
        form method="post" action=(action) enctype="multipart/form-data" {
            (hidden(session))
            (body)
        }
    }
}

fn hidden(session: &Session) -> Markup {
    html! {
        input type="hidden" name="form" value=(session.token());
        input type="hidden" name="id" value=(Uuid::now_v7());
    }
}

/// A field under its name. `kind` is that of HTML: `text`, `number`, `date`.
pub(crate) fn field(label: &str, name: &str, kind: &str, value: &str) -> Markup {
    html! {
        label { span { (label) } input type=(kind) name=(name) value=(value) required; }
    }
}

/// A field that may stay empty.
pub(crate) fn optional(label: &str, name: &str, kind: &str, value: &str) -> Markup {
    html! {
        label { span { (label) } input type=(kind) name=(name) value=(value); }
    }
}

/// A choice among these, each a value and its words.
pub(crate) fn choice(label: &str, name: &str, choices: &[(String, String)], selected: &str) -> Markup {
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

/// A column of a table.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum TableColumn<'a> {
    /// Texts, to the left.
    Text(&'a str),
    /// Figures, to the right.
    Number(&'a str),
    /// Figures that are left out where a screen is narrow.
    OptionalNumber(&'a str),
}

impl<'a> TableColumn<'a> {
    fn name(&self) -> &'a str {
        match self {
            Self::Text(name) | Self::Number(name) | Self::OptionalNumber(name) => name,
        }
    }

    fn class(&self) -> Option<&'static str> {
        match self {
            Self::Text(_) => None,
            Self::Number(_) => Some("figure"),
            Self::OptionalNumber(_) => Some("figure more"),
        }
    }
}

/// A table under its heads. Where a screen is narrow, it scrolls by itself.
pub(crate) fn table(columns: &[TableColumn<'_>], rows: &[Vec<Markup>]) -> Markup {
    render_table(columns, rows, "")
}

/// The same for rows that are read one by one, such as entries and events: where a screen is narrow, each stands by itself.
pub(crate) fn list(columns: &[TableColumn<'_>], rows: &[Vec<Markup>]) -> Markup {
    render_table(columns, rows, "rows")
}

fn render_table(columns: &[TableColumn<'_>], rows: &[Vec<Markup>], class: &str) -> Markup {
    if rows.is_empty() {
        return html! { p.quiet { (MessageCatalog::current().frame.empty_list) } };
    }
    html! {
        div.wide tabindex="0" { table class=[Some(class).filter(|class| !class.is_empty())] {
            thead { tr { @for column in columns { th scope="col" class=[column.class()] { (column.name()) } } } }
            tbody {
                @for row in rows {
                    tr { @for (cell, column) in row.iter().zip(columns) {
                        td class=[column.class()] data-name=(column.name()) { (cell) }
                    } }
                }
            }
        } }
    }
}

/// A few figures, each under its name, large.
pub(crate) fn items(items: &[(&str, Markup)]) -> Markup {
    html! {
        dl.figures { @for (name, value) in items {
            div { dt { (name) } dd class=[is_long(value).then_some("long")] { (value) } }
        } }
    }
}

/// Whether a word of a figure is too long to be written large: amounts of many millions.
fn is_long(value: &Markup) -> bool {
    const LARGE_CHARS_MAX: usize = 15;
    value
        .0
        .split(['<', '>', ' '])
        .any(|token| token.len() > LARGE_CHARS_MAX && token.starts_with(|character: char| character.is_ascii_digit() || character == '-'))
}

/// What can be done here: each under its name, which opens its form.
pub(crate) fn content(content: &Markup) -> Markup {
    html! { div.acts { (content) } }
}

/// Something that cannot be undone by a click: its name opens the button that does it.
pub(crate) fn confirmation(name: &str, form: &Markup) -> Markup {
    html! { details.sure { summary { (name) } (form) } }
}

/// How a message is meant.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Severity {
    Success,
    Warning,
    Error,
}

/// Something to be read before all else.
pub(crate) fn message(severity: Severity, text: &Markup) -> Markup {
    let class = match severity {
        Severity::Success => "message good",
        Severity::Warning => "message careful",
        Severity::Error => "message bad",
    };
    html! { div class=(class) { (text) } }
}
