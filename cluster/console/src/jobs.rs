//! What somebody does at the bank, as far as their permissions tell: it decides what the start page shows.

use crate::session::Session;
use crate::i18n::MessageCatalog;
use fen_access::role::Permission;
use maud::{Markup, html};

/// See the module.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum BankJob {
    Operator,
    Files,
    Teller,
    CreditOfficer,
    Accountant,
    Auditor,
    Supervisor,
}

impl BankJob {
    /// Of several, the first one is somebody's start page, unless they may do everything.
    const ALL: [Self; 7] = [
        Self::Operator,
        Self::Files,
        Self::Teller,
        Self::CreditOfficer,
        Self::Accountant,
        Self::Auditor,
        Self::Supervisor,
    ];

    /// In the address.
    const fn name(self) -> &'static str {
        match self {
            Self::Operator => "operator",
            Self::Files => "files",
            Self::Teller => "teller",
            Self::CreditOfficer => "credit",
            Self::Accountant => "accounts",
            Self::Auditor => "audit",
            Self::Supervisor => "supervision",
        }
    }

    fn title(self, messages: &MessageCatalog) -> &'static str {
        match self {
            Self::Operator => messages.people.job_operator,
            Self::Files => messages.people.job_files,
            Self::Teller => messages.people.job_teller,
            Self::CreditOfficer => messages.people.job_credit,
            Self::Accountant => messages.people.job_accounts,
            Self::Auditor => messages.people.job_audit,
            Self::Supervisor => messages.people.job_supervision,
        }
    }

    fn applies_to(self, session: &Session) -> bool {
        let may = |permission| session.may(permission);
        match self {
            Self::Operator => session.cluster.is_some() && may(Permission::RunNodes),
            Self::Files => may(Permission::SubmitFiles) || may(Permission::ReleaseFiles),
            Self::Teller => may(Permission::Pay),
            Self::CreditOfficer => may(Permission::Lend),
            Self::Accountant => may(Permission::ReadAggregates) && may(Permission::ReadCustomers),
            Self::Auditor => session.cluster.is_some() && may(Permission::ReadAccess),
            Self::Supervisor => may(Permission::ReadAggregates) && !may(Permission::ReadCustomers),
        }
    }

    /// All that somebody does.
    fn all_for(session: &Session) -> Vec<Self> {
        Self::ALL.into_iter().filter(|job| job.applies_to(session)).collect()
    }

    /// The one that is asked for by name, or that somebody begins with; none for who has no role.
    pub(crate) fn select(session: &Session, name: &str) -> Option<Self> {
        let all = Self::all_for(session);
        let named = all.iter().copied().find(|job| job.name() == name);
        // Who may do everything beside books of one machine stands at the counter.
        let is_unrestricted = all.contains(&Self::Files) && all.contains(&Self::CreditOfficer);
        named
            .or_else(|| {
                all.iter().copied().find(|job| *job == Self::Teller && is_unrestricted && session.cluster.is_none())
            })
            .or_else(|| all.first().copied())
    }

    /// The way to the start pages of what else somebody does.
    pub(crate) fn switcher(session: &Session, current: Self) -> Markup {
        let all = Self::all_for(session);
        let messages = session.messages();
        html! {
            @if all.len() > 1 {
                ul.jobs aria-label=(messages.people.jobs) { @for job in all {
                    li { a href=(format!("/console/?as={}", job.name())) aria-current=[(job == current).then_some("true")] {
                        (job.title(messages))
                    } }
                } }
            }
        }
    }
}
