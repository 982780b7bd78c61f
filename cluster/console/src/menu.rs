//! The menu, which lists the pages that the user may open.

use crate::i18n::MessageCatalog;
use crate::session::Session;
use fen_access::role::Permission;
use maud::{Markup, html};

/// A menu entry.
struct MenuEntry {
    /// The group that contains the entry.
    group: MenuGroup,
    path: &'static str,
    name: fn(&MessageCatalog) -> &'static str,
    /// The permission required to see the entry.
    permission: Permission,
}

impl MenuEntry {
    const fn new(
        group: MenuGroup,
        path: &'static str,
        name: fn(&MessageCatalog) -> &'static str,
        permission: Permission,
    ) -> Self {
        Self { group, path, name, permission }
    }
}

/// The groups of the menu.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum MenuGroup {
    /// Shown without a heading.
    Start,
    Operations,
    Customers,
    Books,
    Control,
}

impl MenuGroup {
    const ALL: [Self; 5] = [Self::Start, Self::Operations, Self::Customers, Self::Books, Self::Control];

    fn name(self, messages: &MessageCatalog) -> &'static str {
        match self {
            Self::Start => "",
            Self::Operations => messages.frame.operations,
            Self::Customers => messages.frame.customers,
            Self::Books => messages.frame.books,
            Self::Control => messages.frame.control,
        }
    }
}

/// Pages that are not available for an embedded ledger.
const CLUSTER_ONLY_PATHS: [&str; 5] =
    ["/console/cluster", "/console/nodes", "/console/events", "/console/proposals", "/console/audit"];

/// All menu entries, in display order.
const ENTRIES: [MenuEntry; 12] = [
    MenuEntry::new(MenuGroup::Start, "/console/", |messages| messages.frame.home, Permission::Anyone),
    MenuEntry::new(
        MenuGroup::Operations,
        "/console/cluster",
        |messages| messages.operators.overview,
        Permission::RunNodes,
    ),
    MenuEntry::new(
        MenuGroup::Operations,
        "/console/nodes",
        |messages| messages.operators.nodes,
        Permission::RunNodes,
    ),
    MenuEntry::new(
        MenuGroup::Operations,
        "/console/events",
        |messages| messages.operators.events,
        Permission::RunNodes,
    ),
    MenuEntry::new(
        MenuGroup::Customers,
        "/console/customers",
        |messages| messages.staff.customers,
        Permission::ReadCustomers,
    ),
    MenuEntry::new(
        MenuGroup::Customers,
        "/console/files",
        |messages| messages.staff.files,
        Permission::ReadFiles,
    ),
    MenuEntry::new(
        MenuGroup::Customers,
        "/console/day-end",
        |messages| messages.staff.day_end,
        Permission::View,
    ),
    MenuEntry::new(
        MenuGroup::Books,
        "/console/portfolio",
        |messages| messages.staff.portfolio,
        Permission::ReadAggregates,
    ),
    MenuEntry::new(
        MenuGroup::Books,
        "/console/products",
        |messages| messages.staff.products,
        Permission::ReadAggregates,
    ),
    MenuEntry::new(
        MenuGroup::Books,
        "/console/trial-balance",
        |messages| messages.staff.trial_balance,
        Permission::ReadAggregates,
    ),
    MenuEntry::new(
        MenuGroup::Control,
        "/console/proposals",
        |messages| messages.staff.proposals,
        Permission::View,
    ),
    MenuEntry::new(
        MenuGroup::Control,
        "/console/audit",
        |messages| messages.staff.audit,
        Permission::ReadAccess,
    ),
];

pub(crate) fn menu(session: &Session) -> Markup {
    let messages = session.messages();
    let is_visible = |entry: &&MenuEntry| {
        (session.cluster.is_some() || !CLUSTER_ONLY_PATHS.contains(&entry.path))
            && session.may(entry.permission)
    };
    let entries: Vec<&MenuEntry> = ENTRIES.iter().filter(is_visible).collect();
    let entries_in = |group: MenuGroup| entries.iter().filter(move |entry| entry.group == group);
    html! {
        nav #menu aria-label=(messages.frame.menu) {
            @for group in MenuGroup::ALL {
                @if entries_in(group).next().is_some() {
                    div {
                        @if group != MenuGroup::Start { p { (group.name(messages)) } }
                        ul { @for entry in entries_in(group) {
                            li { a href=(entry.path) aria-current=[is_current(entry, &session.path).then_some("page")] {
                                ((entry.name)(messages))
                            } }
                        } }
                    }
                }
            }
            a.close href="#main" { (messages.frame.close_menu) }
        }
    }
}

/// Returns whether `path` is the entry's page or one of its subpages.
fn is_current(entry: &MenuEntry, path: &str) -> bool {
    let suffix = path.strip_prefix(entry.path);
    suffix.is_some_and(|rest| rest.is_empty() || (entry.path != "/console/" && rest.starts_with('/')))
}
