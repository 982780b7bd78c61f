//! The menu, which lists the pages that the user may open.

use crate::bank_settings::BankSettings;
use crate::i18n::MessageCatalog;
use crate::session::Session;
use fen_access::role::Permission;
use maud::{Markup, html};

/// A menu entry: its path, its name, and the permissions that it requires.
type MenuEntry = (&'static str, &'static str, &'static [Permission]);

/// Pages that are not available for an embedded ledger.
const CLUSTER_ONLY_PATHS: [&str; 5] =
    ["/console/cluster", "/console/nodes", "/console/events", "/console/proposals", "/console/audit"];

/// Returns the menu's groups with their entries, in display order. The first group has no heading.
fn groups(messages: &MessageCatalog) -> [(&'static str, Vec<MenuEntry>); 6] {
    const TOTALS: &[Permission] = &[Permission::ReadAggregates];
    const CUSTOMERS: &[Permission] = &[Permission::ReadCustomers];
    // Statements also read individual transfers, such as late entries.
    const LEDGER: &[Permission] = &[Permission::ReadAggregates, Permission::ReadCustomers];
    const ANYONE: &[Permission] = &[Permission::Anyone];
    const FILES: &[Permission] = &[Permission::ReadFiles];
    const ACCESS: &[Permission] = &[Permission::ReadAccess];
    const NODES: &[Permission] = &[Permission::RunNodes];
    const STAFF: &[Permission] = &[Permission::View];
    let MessageCatalog { frame, staff, operators, reports, collections, .. } = messages;
    let start = vec![("/console/", frame.home, ANYONE), ("/console/dashboard", reports.dashboard, TOTALS)];
    let customers =
        vec![("/console/customers", staff.customers, CUSTOMERS), ("/console/files", staff.files, FILES)];
    let lending = vec![
        ("/console/collections", collections.title, CUSTOMERS),
        ("/console/portfolio", staff.portfolio, TOTALS),
        ("/console/reports", reports.portfolio_reports, TOTALS),
        ("/console/products", staff.products, TOTALS),
    ];
    let accounting = vec![
        ("/console/balance-sheet", reports.balance_sheet, LEDGER),
        ("/console/income-statement", reports.income_statement, LEDGER),
        ("/console/trial-balance", staff.trial_balance, TOTALS),
        ("/console/journal", reports.journal, LEDGER),
        ("/console/vouchers", reports.vouchers, CUSTOMERS),
        ("/console/day-end", staff.day_end, STAFF),
    ];
    let controls =
        vec![("/console/proposals", staff.proposals, STAFF), ("/console/audit", staff.audit, ACCESS)];
    let operations = vec![
        ("/console/cluster", operators.overview, NODES),
        ("/console/nodes", operators.nodes, NODES),
        ("/console/events", operators.events, NODES),
    ];
    [
        ("", start),
        (frame.customers, customers),
        (frame.lending, lending),
        (frame.books, accounting),
        (frame.control, controls),
        (frame.operations, operations),
    ]
}

pub(crate) fn menu(session: &Session) -> Markup {
    let messages = session.messages();
    let mut groups = groups(messages);
    for (_, entries) in &mut groups {
        entries.retain(|(path, _, permissions)| {
            (session.cluster.is_some() || !CLUSTER_ONLY_PATHS.contains(path))
                && permissions.iter().all(|permission| session.may(*permission))
        });
    }
    html! {
        nav #menu aria-label=(messages.frame.menu) {
            @for (heading, entries) in groups.iter().filter(|(_, entries)| !entries.is_empty()) {
                div {
                    @if !heading.is_empty() { p { (heading) } }
                    ul { @for (path, name, _) in entries {
                        li { a href=(path) aria-current=[is_current(path, &session.path).then_some("page")] { (name) } }
                    } }
                }
            }
            (interbank_group(session))
            a.close href="#main" { (messages.frame.close_menu) }
        }
    }
}

/// Renders the links to the pages of `fen-interbank`, which checks its own roles.
fn interbank_group(session: &Session) -> Markup {
    let (settings, frame) = (BankSettings::current(), &session.messages().frame);
    let entries = [
        ("/", frame.interbank_payments),
        ("/new", frame.interbank_pay),
        ("/lists/in_doubt", frame.interbank_in_doubt),
    ];
    html! {
        @if let Some(url) = settings.interbank_url().filter(|_| session.may(Permission::ReadCustomers)) {
            div {
                p { (frame.interbank) }
                ul { @for (path, name) in entries { li { a href=(format!("{url}{path}")) { (name) } } } }
            }
        }
    }
}

/// Returns whether `path` is the entry's page or one of its subpages.
fn is_current(entry: &str, path: &str) -> bool {
    let suffix = path.strip_prefix(entry);
    suffix.is_some_and(|rest| rest.is_empty() || (entry != "/console/" && rest.starts_with('/')))
}
