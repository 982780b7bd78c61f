//! The design system's status and navigation components: badges, meters, tabs, facts and link buttons.
//!
//! Forms and key figures are in [`layout`](crate::layout). Colour is never the only signal: a badge
//! states its status in text, and a meter stands next to its number.

use crate::i18n::MessageCatalog;
use fen_book::BusinessDate;
use fen_ledger::reports::DayEndStatus;
use maud::{Html, html};

/// The colour of a status, from harmless to worst.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum StatusColour {
    Neutral,
    Good,
    Warning,
    Severe,
    Bad,
}

impl StatusColour {
    /// Returns the tone of arrears. It changes at the limits of PAR 30 and PAR 90.
    pub(crate) const fn of_days_past_due(days: u32) -> Self {
        match days {
            0 => Self::Good,
            1..=30 => Self::Warning,
            31..=90 => Self::Severe,
            91.. => Self::Bad,
        }
    }

    /// Returns the tone of a loan's state, a risk class or another status, by its name in the API.
    pub(crate) fn from_status_name(name: &str) -> Self {
        match name {
            "normal" | "kept" | "paid" | "paid_early" => Self::Good,
            "special_mention" => Self::Warning,
            "substandard" => Self::Severe,
            "doubtful" | "loss" | "written_off" | "charged_off" | "broken" | "past_due" => Self::Bad,
            _ => Self::Neutral,
        }
    }

    const fn css_class(self) -> &'static str {
        match self {
            Self::Neutral => "neutral",
            Self::Good => "good",
            Self::Warning => "careful",
            Self::Severe => "serious",
            Self::Bad => "bad",
        }
    }
}

/// Renders a status as a coloured label.
pub(crate) fn render_badge(tone: StatusColour, text: &str) -> Html {
    html! { span class=(format!("badge {}", tone.css_class())) { (text) } }
}

/// Renders a share of a whole as a horizontal bar. A share above zero is always visible.
pub(crate) fn render_share_bar(tone: StatusColour, part: i128, whole: i128) -> Html {
    let percent = part.saturating_mul(100).checked_div(whole).unwrap_or(0).clamp(i128::from(part > 0), 100);
    html! {
        svg class=(format!("meter {}", tone.css_class())) aria-hidden="true" {
            rect width=(format!("{percent}%")) height="100%" {}
        }
    }
}

/// Renders links to sibling pages. Each tab is an address, a label and whether it is the current page.
pub(crate) fn render_tabs(label: &str, tabs: &[(String, &str, bool)]) -> Html {
    html! {
        ul.jobs aria-label=(label) { @for (address, name, is_current) in tabs {
            li { a href=(address) aria-current=[is_current.then_some("true")] { (name) } }
        } }
    }
}

/// Whether nothing was rendered.
pub(crate) fn is_blank(fragment: &Html) -> bool {
    fragment.clone().into_string().is_empty()
}

/// Renders labelled values in ordinary type. Empty values are left out.
pub(crate) fn render_labelled_values(facts: &[(&str, Html)]) -> Html {
    html! {
        dl.details { @for (name, value) in facts {
            @if !is_blank(value) { div { dt { (name) } dd { (value) } } }
        } }
    }
}

/// Renders a row of links that look like secondary buttons, from (address, label) pairs.
pub(crate) fn render_toolbar(links: &[(String, &str)]) -> Html {
    html! { div.toolbar { @for (address, label) in links { a.button.plain href=(address) { (label) } } } }
}

/// Returns the business date, the last closed day and the last closed month, as key figures.
pub(crate) fn business_date_metrics(status: &DayEndStatus) -> Vec<(&'static str, Html)> {
    let strings = &MessageCatalog::current().staff_pages;
    let date = |date: Option<BusinessDate>| html! { @match date.and_then(BusinessDate::day) { Some(day) => (day), None => (strings.none_yet) } };
    vec![
        (strings.business_date, date(status.business_date)),
        (strings.closed_through, date(status.last_closed.map(|(day, _)| day))),
        (strings.months_closed_through, date(status.closed_period_end)),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arrears_change_colour_after_0_30_and_90_days() {
        let tones = [0, 1, 30, 31, 90, 91, 179].map(|days| StatusColour::of_days_past_due(days).css_class());
        assert_eq!(tones, ["good", "careful", "careful", "serious", "serious", "bad", "bad"]);
    }

    #[test]
    fn share_bar_width_stays_between_0_and_100_percent() {
        for (part, whole, width) in
            [(0, 0, "0%"), (1, 1_000, "1%"), (1, 4, "25%"), (9, 4, "100%"), (-1, 4, "0%")]
        {
            let markup = render_share_bar(StatusColour::Good, part, whole).into_string();
            assert!(markup.contains(&format!("width=\"{width}\"")), "{markup}");
        }
    }
}
