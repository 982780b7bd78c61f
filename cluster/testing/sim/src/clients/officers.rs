//! Two security officers who grant and revoke roles while other clients pay. They record each period in which
//! a payer had no access: a payment requested and completed within it must not have been allowed.

use super::{CNY_LEDGER, GatewayCalls, SimClient, lock_ignoring_poison};
use fen_access::access::{AccessCommand, Scope};
use fen_access::request::{AccessControlRequest, AccessReply};
use fen_access::{Principal, Role};
use fen_api::wire;
use std::collections::BTreeMap;

/// A ledger in which no payments are made.
const USD: u32 = 840;

/// A period in which a payer's role did not cover their payments.
#[derive(Clone, Copy, Debug)]
pub struct RoleRevocationPeriod {
    /// The payer's client number.
    pub payer_client_number: u64,
    /// The time at which the revocation had taken effect on all nodes, in virtual milliseconds.
    pub from_ms: u64,
    /// The time at which restoring the role was requested.
    pub until_ms: u64,
}

/// Returns the principal under which a client pays.
pub fn payer_principal(payer: u64) -> Principal {
    format!("service/payer-{payer}").parse().expect("the name consists of valid characters")
}

/// The security officers' client. See the module documentation.
pub struct SecurityOfficers {
    client: SimClient,
    payer_count: u64,
    /// The time at which each currently barred payer lost access.
    revoked_at_ms_by_payer: BTreeMap<u64, u64>,
}

impl SecurityOfficers {
    /// Creates the officers for `payer_count` payers, whose grants are enforced when this returns.
    pub async fn set_up(client: SimClient, payer_count: u64) -> Self {
        let mut officers = Self {
            client: client.no_retry_on_denial(),
            payer_count,
            revoked_at_ms_by_payer: BTreeMap::new(),
        };
        for officer in ["sun", "wu"] {
            let principal = officer.parse().expect("a name");
            officers.change(grant(principal, Role::SecurityOfficer, Scope::default())).await;
        }
        for payer in 1..=payer_count {
            officers.change(grant(payer_principal(payer), Role::PaymentService, Scope::default())).await;
        }
        if let Err(reason) = officers.send_as_officer("sun", &AccessControlRequest::EnforceGrants).await {
            officers.client.context.trace.record_failure(&format!("failed to enforce grants: {reason}"));
        }
        officers
    }

    /// Makes the given number of role changes, then restores every payer's access.
    pub async fn run(mut self, changes: u64) {
        for _change in 0..changes {
            tokio::time::sleep(self.client.rng.random_duration(100, 1_500)).await;
            let payer = self.client.rng.between(1, self.payer_count);
            let ledger = |ledger| Scope { ledgers: [ledger].into(), ..Scope::default() };
            let (command, may_pay) = match self.client.rng.below(4) {
                0 => (grant(payer_principal(payer), Role::PaymentService, Scope::default()), true),
                1 => (grant(payer_principal(payer), Role::PaymentService, ledger(CNY_LEDGER.get())), true),
                2 => (grant(payer_principal(payer), Role::PaymentService, ledger(USD)), false),
                _revoke => (AccessCommand::Revoke { principal: payer_principal(payer), role: None }, false),
            };
            self.change_role_and_record_period(payer, command, may_pay).await;
        }
        for payer in 1..=self.payer_count {
            self.change_role_and_record_period(
                payer,
                grant(payer_principal(payer), Role::PaymentService, Scope::default()),
                true,
            )
            .await;
        }
    }

    /// Applies a role change and records the period in which it bars the payer.
    async fn change_role_and_record_period(
        &mut self,
        payer_client_number: u64,
        command: AccessCommand,
        may_pay: bool,
    ) {
        let trace = self.client.context.trace.clone();
        if may_pay && let Some(from_ms) = self.revoked_at_ms_by_payer.remove(&payer_client_number) {
            let period = RoleRevocationPeriod { payer_client_number, from_ms, until_ms: trace.elapsed_ms() };
            lock_ignoring_poison(&self.client.context.history).role_revocation_periods.push(period);
        }
        self.change(command).await;
        if !may_pay {
            trace.record_coverage("payer's role revoked");
            self.revoked_at_ms_by_payer.entry(payer_client_number).or_insert_with(|| trace.elapsed_ms());
        }
    }

    /// Submits a change as one officer. Once grants are enforced, the other officer approves it.
    async fn change(&mut self, command: AccessCommand) {
        let Err(pending_message) =
            self.send_as_officer("sun", &AccessControlRequest::GrantOrRevokeRole(command)).await
        else {
            return;
        };
        let id = pending_message.rsplit(' ').next().and_then(|id| id.parse::<u64>().ok());
        let Ok(AccessReply::Proposals(proposals)) =
            self.send_as_officer("wu", &AccessControlRequest::ListProposals).await
        else {
            return;
        };
        let proposal =
            proposals.into_iter().map(|view| view.proposal).find(|candidate| Some(candidate.id) == id);
        let Some(proposal) = proposal else {
            return self.client.context.trace.record_failure(&format!(
                "the role change was neither applied nor proposed: {pending_message}"
            ));
        };
        let approval =
            AccessControlRequest::ApproveProposal { id: proposal.id, hash: proposal.approval_hash() };
        if let Err(reason) = self.send_as_officer("wu", &approval).await {
            self.client
                .context
                .trace
                .record_failure(&format!("failed to approve proposal {}: {reason}", proposal.id));
        }
    }

    async fn send_as_officer(
        &mut self,
        officer: &str,
        request: &AccessControlRequest,
    ) -> Result<AccessReply, String> {
        self.client.principal = officer.parse().ok();
        let json = serde_json::to_string(request).map_err(|error| error.to_string())?;
        let reply = self.client.try_call_with_retry(|endpoint| {
            let message = wire::AccessCommandRequest { json: json.clone() };
            async move { endpoint.gateway.request_access(message).await }
        });
        serde_json::from_str(&reply.await?.json).map_err(|error| error.to_string())
    }
}

fn grant(principal: Principal, role: Role, scope: Scope) -> AccessCommand {
    AccessCommand::Grant { principal, role, scope, person: None }
}
