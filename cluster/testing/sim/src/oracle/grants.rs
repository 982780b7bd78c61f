//! Checks that no command is accepted if the grants at its position in the shard's log forbid it, and that
//! none is rejected if they allow it.
//!
//! The log is parsed here independently of the production authorisation code. The oracle also checks that a
//! payer whose role was revoked on all shards was denied every request that was sent and completed before the
//! role was restored.

use crate::clients::{CNY_LEDGER, ClientHistory, decode_transfer_status};
use crate::trace::RunTrace;
use fen_cluster::ServeError;
use fen_cluster::peer_request::CommandOutcome;
use fen_cluster::shard::kind;
use serde_json::Value;
use std::collections::BTreeMap;

/// The roles that may make payments.
const PAYMENT_ROLES: [&str; 3] = ["teller", "releaser", "payment_service"];

/// Tracks which principals may make payments, from the part of one shard's log read so far.
#[derive(Default)]
pub struct PaymentGrantChecker {
    are_grants_enforced: bool,
    may_pay_by_principal: BTreeMap<String, bool>,
    current_principal: String,
    /// Commands that were wrongly allowed or wrongly rejected.
    pub violations: Vec<String>,
    /// The number of rejected commands.
    pub rejected_command_count: u64,
}

impl PaymentGrantChecker {
    /// Reads the next command and its outcome.
    pub fn read(&mut self, command_kind: u16, body: &[u8], outcome: &CommandOutcome) {
        match command_kind {
            kind::SET_CALLER => {
                self.current_principal =
                    String::from_utf8_lossy(body.get(4..).unwrap_or_default()).into_owned();
            }
            kind::REPLACE_GRANTS if outcome.is_ok() => self.apply_grants_update(body),
            kind::CREATE_TRANSFERS | kind::RESERVE_ON_SOURCE => {
                let may_pay = !self.are_grants_enforced
                    || self.may_pay_by_principal.get(&self.current_principal).copied().unwrap_or(false);
                let rejection = outcome.as_ref().err().filter(|error| **error != ServeError::Busy);
                self.rejected_command_count += u64::from(rejection.is_some());
                if !may_pay && outcome.is_ok() {
                    self.violations.push(format!(
                        "{} made a payment without a role that covers it",
                        self.current_principal
                    ));
                }
                if let Some(rejection) = rejection.filter(|_| may_pay) {
                    self.violations.push(format!(
                        "{} is authorised to pay but was rejected: {rejection}",
                        self.current_principal
                    ));
                }
            }
            _other => {}
        }
    }

    fn apply_grants_update(&mut self, body: &[u8]) {
        let update: Value = serde_json::from_slice(body).unwrap_or_default();
        self.are_grants_enforced |= update["is_closed"] == true;
        let permits_payment = |role: &Value| {
            let ledgers = role["scope"]["ledgers"].as_array();
            let is_in_scope =
                ledgers.is_none_or(|ledgers| ledgers.iter().any(|ledger| *ledger == CNY_LEDGER.get()));
            is_in_scope && PAYMENT_ROLES.iter().any(|payment_role| role["role"] == *payment_role)
        };
        for changed in update["changed"].as_array().into_iter().flatten() {
            let may_pay = changed["roles"].as_array().is_some_and(|roles| roles.iter().any(permits_payment));
            self.may_pay_by_principal.insert(changed["who"].as_str().unwrap_or_default().to_owned(), may_pay);
        }
    }
}

/// Checks the responses that payers received while their role was revoked.
pub fn check_revoked_payers(trace: &RunTrace, history: &ClientHistory) {
    for revocation in &history.role_revocation_periods {
        let payer_requests = history
            .transfers
            .iter()
            .filter(|request| request.transfer.id.get() >> 64 == u128::from(revocation.payer_client_number));
        for request in payer_requests.filter(|request| request.requested_at_ms > revocation.from_ms) {
            let Some((responded_ms, result)) = request.response else { continue };
            if responded_ms < revocation.until_ms {
                trace.record_failure(&format!(
                    "payer {} had no role but received {:?} for {}",
                    revocation.payer_client_number,
                    decode_transfer_status(result),
                    request.transfer.id
                ));
            }
        }
    }
}
