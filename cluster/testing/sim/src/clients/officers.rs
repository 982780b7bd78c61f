//! Two security officers who give and take roles while others pay. They note from when until when a payer was barred: what he
//! asked and heard in between, he must not have been let do.

use super::{CNY, Calls, SimClient, lock};
use fen_access::access::{AccessOrder, Scope};
use fen_access::request::{AccessReply, Request};
use fen_access::{Principal, Role};
use fen_api::wire;
use std::collections::BTreeMap;

/// A ledger in which nobody pays.
const USD: u32 = 840;

/// A payer's role did not reach his payments.
#[derive(Clone, Copy, Debug)]
pub struct Barred {
    /// The client's number.
    pub payer: u64,
    /// Since he had lost it everywhere, in virtual milliseconds.
    pub from_ms: u64,
    /// Until somebody asked that he have it again.
    pub until_ms: u64,
}

/// Under which name a client pays.
pub fn name(payer: u64) -> Principal {
    format!("service/payer-{payer}").parse().expect("a name of letters and digits")
}

/// See the module.
pub struct Officers {
    client: SimClient,
    payers: u64,
    /// Since when who is barred.
    barred: BTreeMap<u64, u64>,
}

impl Officers {
    /// They look after so many payers, whose grants are in force when this is done.
    pub async fn begin(client: SimClient, payers: u64) -> Self {
        let mut officers = Self { client: client.hears_refusals(), payers, barred: BTreeMap::new() };
        for officer in ["sun", "wu"] {
            let principal = officer.parse().expect("a name");
            officers.change(grant(principal, Role::SecurityOfficer, Scope::default())).await;
        }
        for payer in 1..=payers {
            officers.change(grant(name(payer), Role::Teller, Scope::default())).await;
        }
        if let Err(reason) = officers.ask("sun", &Request::Close).await {
            officers.client.street.story.fail(&format!("grants are not put in force: {reason}"));
        }
        officers
    }

    /// So many changes; at last everybody may pay.
    pub async fn live(mut self, changes: u64) {
        for _change in 0..changes {
            tokio::time::sleep(self.client.dice.pause(100, 1_500)).await;
            let payer = self.client.dice.within(1, self.payers);
            let ledger = |ledger| Scope { ledgers: [ledger].into(), ..Scope::default() };
            let (order, may_pay) = match self.client.dice.below(4) {
                0 => (grant(name(payer), Role::Teller, Scope::default()), true),
                1 => (grant(name(payer), Role::Teller, ledger(CNY.get())), true),
                2 => (grant(name(payer), Role::Teller, ledger(USD)), false),
                _takes => (AccessOrder::Revoke { principal: name(payer), role: None }, false),
            };
            self.settle(payer, order, may_pay).await;
        }
        for payer in 1..=self.payers {
            self.settle(payer, grant(name(payer), Role::Teller, Scope::default()), true).await;
        }
    }

    /// Makes a change, and notes whom it bars.
    async fn settle(&mut self, payer: u64, order: AccessOrder, may_pay: bool) {
        let story = self.client.street.story.clone();
        if may_pay && let Some(from_ms) = self.barred.remove(&payer) {
            let barred = Barred { payer, from_ms, until_ms: story.milliseconds() };
            lock(&self.client.street.history).barred.push(barred);
        }
        self.change(order).await;
        if !may_pay {
            story.mark("a payer lost his role");
            self.barred.entry(payer).or_insert_with(|| story.milliseconds());
        }
    }

    /// One asks for it; once grants are in force, the other releases it.
    async fn change(&mut self, order: AccessOrder) {
        let Err(waits) = self.ask("sun", &Request::Order(order)).await else { return };
        let id = waits.rsplit(' ').next().and_then(|id| id.parse::<u64>().ok());
        let Ok(AccessReply::Proposals(proposals)) = self.ask("wu", &Request::Proposals).await else { return };
        let proposal = proposals.into_iter().map(|shown| shown.proposal).find(|known| Some(known.id) == id);
        let Some(proposal) = proposal else {
            return self.client.street.story.fail(&format!("a role is neither given nor proposed: {waits}"));
        };
        let release = Request::Release { id: proposal.id, hash: proposal.hash() };
        if let Err(reason) = self.ask("wu", &release).await {
            self.client.street.story.fail(&format!("proposal {} is not released: {reason}", proposal.id));
        }
    }

    async fn ask(&mut self, officer: &str, request: &Request) -> Result<AccessReply, String> {
        self.client.who = officer.parse().ok();
        let json = serde_json::to_string(request).map_err(|error| error.to_string())?;
        let reply = self.client.ask_plainly(|counter| {
            let message = wire::AccessRequest { json: json.clone() };
            async move { counter.gateway.ask_about_access(message).await }
        });
        serde_json::from_str(&reply.await?.json).map_err(|error| error.to_string())
    }
}

fn grant(principal: Principal, role: Role, scope: Scope) -> AccessOrder {
    AccessOrder::Grant { principal, role, scope, person: None }
}
