//! The menu, which lists the pages that the user may open.

use crate::bank_settings::BankSettings;
use crate::i18n::MessageCatalog;
use crate::session::Session;
use fen_access::role::Permission;
use maud::{Html, html};

/// A menu entry: its path, its name, and the permissions that it requires.
type MenuEntry = (&'static str, &'static str, &'static [Permission]);

/// Pages that are not available for an embedded ledger.
const CLUSTER_ONLY_PATHS: [&str; 7] = [
    "/console/roles",
    "/console/readiness",
    "/console/cluster",
    "/console/nodes",
    "/console/events",
    "/console/proposals",
    "/console/audit",
];

/// Returns the menu's groups with their entries, in display order. The first group has no heading.
fn menu_groups(messages: &MessageCatalog) -> [(&'static str, Vec<MenuEntry>); 6] {
    const NEEDS_READ_AGGREGATES: &[Permission] = &[Permission::ReadAggregates];
    const NEEDS_READ_CUSTOMERS: &[Permission] = &[Permission::ReadCustomers];
    // Statements also read individual transfers, such as backdated entries.
    const NEEDS_READ_LEDGER: &[Permission] = &[Permission::ReadAggregates, Permission::ReadCustomers];
    const NEEDS_NO_ROLE: &[Permission] = &[Permission::ViewStatus];
    const NEEDS_READ_FILES: &[Permission] = &[Permission::ReadPaymentFiles];
    const NEEDS_READ_ACCESS: &[Permission] = &[Permission::ReadGrantsAndAuditLog];
    const NEEDS_RUN_NODES: &[Permission] = &[Permission::OperateCluster];
    const NEEDS_VIEW_PERMISSION: &[Permission] = &[Permission::ViewProductsAndProposals];
    let MessageCatalog { page_layout, staff_pages, operator_pages, reports, debt_collection, .. } = messages;
    let start = vec![
        ("/console/", page_layout.home, NEEDS_NO_ROLE),
        ("/console/dashboard", reports.dashboard, NEEDS_READ_AGGREGATES),
    ];
    let customers = vec![
        ("/console/customers", staff_pages.customers, NEEDS_READ_CUSTOMERS),
        ("/console/files", staff_pages.files, NEEDS_READ_FILES),
    ];
    let lending = vec![
        ("/console/collections", debt_collection.title, NEEDS_READ_CUSTOMERS),
        ("/console/suspense", debt_collection.suspense, NEEDS_READ_CUSTOMERS),
        ("/console/corrections", messages.loan_servicing.corrections, &[Permission::Lend]),
        ("/console/migration", messages.loan_servicing.migration, NEEDS_READ_CUSTOMERS),
        ("/console/portfolio", staff_pages.portfolio, NEEDS_READ_AGGREGATES),
        ("/console/reports", reports.portfolio_reports, NEEDS_READ_AGGREGATES),
        ("/console/products", staff_pages.products, NEEDS_READ_AGGREGATES),
    ];
    let accounting = vec![
        ("/console/balance-sheet", reports.balance_sheet, NEEDS_READ_LEDGER),
        ("/console/income-statement", reports.income_statement, NEEDS_READ_LEDGER),
        ("/console/trial-balance", staff_pages.trial_balance, NEEDS_READ_AGGREGATES),
        ("/console/journal", reports.journal, NEEDS_READ_LEDGER),
        ("/console/vouchers", reports.vouchers, NEEDS_READ_CUSTOMERS),
        ("/console/bank-accounts", messages.customer_pages.bank_accounts, NEEDS_READ_CUSTOMERS),
        ("/console/day-end", staff_pages.day_end, NEEDS_VIEW_PERMISSION),
    ];
    let controls = vec![
        ("/console/proposals", staff_pages.proposals, NEEDS_VIEW_PERMISSION),
        ("/console/roles", staff_pages.roles, NEEDS_READ_ACCESS),
        ("/console/audit", staff_pages.audit, NEEDS_READ_ACCESS),
    ];
    let operations = vec![
        ("/console/cluster", operator_pages.overview, NEEDS_RUN_NODES),
        ("/console/nodes", operator_pages.nodes, NEEDS_RUN_NODES),
        ("/console/readiness", operator_pages.readiness, NEEDS_RUN_NODES),
        ("/console/events", operator_pages.events, NEEDS_RUN_NODES),
    ];
    [
        ("", start),
        (page_layout.customers, customers),
        (page_layout.lending, lending),
        (page_layout.books, accounting),
        (page_layout.control, controls),
        (page_layout.operations, operations),
    ]
}

pub(crate) fn render_menu(session: &Session) -> Html {
    let messages = session.messages();
    let mut groups = menu_groups(messages);
    for (_, entries) in &mut groups {
        entries.retain(|(path, _, permissions)| {
            (session.cluster_client.is_some() || !CLUSTER_ONLY_PATHS.contains(path))
                && permissions.iter().all(|permission| session.has_permission(*permission))
        });
    }
    html! {
        nav #menu aria-label=(messages.page_layout.menu) {
            @for (heading, entries) in groups.iter().filter(|(_, entries)| !entries.is_empty()) {
                div {
                    @if !heading.is_empty() { p { (heading) } }
                    ul { @for (path, name, _) in entries {
                        li { a href=(path) aria-current=[is_current_menu_entry(path, &session.request_path).then_some("page")] { (name) } }
                    } }
                }
            }
            (render_interbank_menu(session))
            a.close href="#main" { (messages.page_layout.close_menu) }
        }
    }
}

/// Renders the links to the pages of `fen-interbank`, which checks its own roles.
fn render_interbank_menu(session: &Session) -> Html {
    let (settings, frame) = (BankSettings::current(), &session.messages().page_layout);
    let entries = [
        ("/", frame.interbank_payments),
        ("/new", frame.interbank_pay),
        ("/lists/in_doubt", frame.interbank_in_doubt),
    ];
    html! {
        @if let Some(url) = settings.interbank_url().filter(|_| session.has_permission(Permission::ReadCustomers)) {
            div {
                p { (frame.interbank) }
                ul { @for (path, name) in entries { li { a href=(format!("{url}{path}")) { (name) } } } }
            }
        }
    }
}

/// Returns whether `path` is the entry's page or one of its subpages.
fn is_current_menu_entry(entry: &str, path: &str) -> bool {
    let suffix = path.strip_prefix(entry);
    suffix.is_some_and(|rest| rest.is_empty() || (entry != "/console/" && rest.starts_with('/')))
}
