//! A user's job at the bank, inferred from their permissions. It determines what the start page shows.

use crate::components::render_tabs;
use crate::i18n::MessageCatalog;
use crate::named::Named;
use crate::session::Session;
use fen_access::role::Permission;
use maud::{Html, html};

/// A job at the bank. See the module documentation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum StaffJobFunction {
    ClusterOperator,
    PaymentFileClerk,
    Teller,
    CreditOfficer,
    Accountant,
    Auditor,
    Supervisor,
}

impl Named for StaffJobFunction {
    fn entries() -> Vec<(Self, &'static str, &'static str)> {
        // A user with several jobs starts on the first, unless they have all permissions.
        let strings = &MessageCatalog::current().customer_pages;
        vec![
            (Self::ClusterOperator, "operator", strings.job_operator),
            (Self::PaymentFileClerk, "files", strings.job_files),
            (Self::Teller, "teller", strings.job_teller),
            (Self::CreditOfficer, "credit", strings.job_credit),
            (Self::Accountant, "accounts", strings.job_accounts),
            (Self::Auditor, "audit", strings.job_audit),
            (Self::Supervisor, "supervision", strings.job_supervision),
        ]
    }
}

impl StaffJobFunction {
    fn applies_to(self, session: &Session) -> bool {
        let may = |permission| session.has_permission(permission);
        match self {
            Self::ClusterOperator => session.cluster_client.is_some() && may(Permission::OperateCluster),
            Self::PaymentFileClerk => {
                may(Permission::SubmitPaymentFiles) || may(Permission::ApprovePaymentFiles)
            }
            Self::Teller => may(Permission::Pay),
            Self::CreditOfficer => may(Permission::Lend),
            Self::Accountant => may(Permission::ReadAggregates) && may(Permission::ReadCustomers),
            Self::Auditor => session.cluster_client.is_some() && may(Permission::ReadGrantsAndAuditLog),
            Self::Supervisor => may(Permission::ReadAggregates) && !may(Permission::ReadCustomers),
        }
    }

    /// Returns all of the user's jobs.
    fn all_for_user(session: &Session) -> Vec<Self> {
        Self::all().filter(|job| job.applies_to(session)).collect()
    }

    /// Returns the job requested by name, or the user's default job. Returns `None` for a user without a
    /// role.
    pub(crate) fn requested_or_default_job(session: &Session, name: &str) -> Option<Self> {
        let all = Self::all_for_user(session);
        let named = all.iter().copied().find(|job| job.name() == name);
        // An unrestricted user of an embedded ledger starts on the teller page.
        let is_unrestricted = all.contains(&Self::PaymentFileClerk) && all.contains(&Self::CreditOfficer);
        let prefers_teller =
            is_unrestricted && session.cluster_client.is_none() && all.contains(&Self::Teller);
        named.or(prefers_teller.then_some(Self::Teller)).or(all.first().copied())
    }

    /// Renders links to the start pages of the user's other jobs.
    pub(crate) fn render_job_function_switcher(session: &Session, current: Self) -> Html {
        let all = Self::all_for_user(session);
        let messages = session.messages();
        let tab = |job: &Self| (format!("/console/?as={}", job.name()), job.title(), *job == current);
        html! { @if all.len() > 1 { (render_tabs(messages.customer_pages.jobs, &all.iter().map(tab).collect::<Vec<_>>())) } }
    }
}
