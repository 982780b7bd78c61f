//! The three settings that have no default, except in a trial: each must be set, or turned off by name.

use super::{InterbankConfig, normalize_bank_id};
use crate::error::{InterbankError, Invalid};
use crate::screening::ScreeningConfig;
use fen_payments::values;
use fen_terms::Currency;
use std::net::SocketAddr;

const OFF: &str = "off";
/// The fictitious bank and clearing house with which the test clearing house works, as BICs and as routing numbers.
const TRIAL_IDS: [[&str; 2]; 2] = [["FENBDEFF", "CLRHDEFF"], ["123456780", "000000013"]];
const ADVICE: [&str; 3] = [
    r#"position_limit: how far the position may be negative. Set an amount such as "0.00", or position_limit = "off"."#,
    r#"approve_above: a larger order needs a second user. Set an amount such as "10000.00", or approve_above = "off"."#,
    r#"screening: checks payments against sanctions lists. Add the table [screening] at the end, or screening = "off"."#,
];

/// The checks that stand between an order and the clearing house. `None` means turned off.
#[derive(Debug)]
pub(crate) struct Safeguards {
    pub(crate) position_limit: Option<u128>,
    pub(crate) approval_threshold: Option<u128>,
    pub(crate) screening: Option<ScreeningConfig>,
}

impl InterbankConfig {
    /// Returns whether neither side is real: the ledger is a plaintext cluster on this machine, which is open to every
    /// caller, and each message names a bank and a clearing house that no scheme has.
    pub(super) fn is_trial(&self) -> bool {
        let is_local = |address: &String| address.parse().is_ok_and(|at: SocketAddr| at.ip().is_loopback());
        self.certificates.is_none()
            && self.cluster_addresses.iter().all(is_local)
            && TRIAL_IDS.contains(&[&self.own_bank_id, &self.clearing_house].map(|id| normalize_bank_id(id)))
    }

    pub(super) fn parse_safeguards(&self, currency: Currency) -> Result<Safeguards, InterbankError> {
        let is_set = [self.position_limit.is_some(), self.approve_above.is_some(), self.screening.is_some()];
        if is_set.contains(&false) && !self.is_trial() {
            let advice =
                ADVICE.into_iter().zip(is_set).filter_map(|(advice, is_set)| (!is_set).then_some(advice));
            return Err(Invalid::MissingSafeguards(advice.collect()).into());
        }
        let amount = |key: &str, text: Option<&str>| {
            let minor = text
                .filter(|text| *text != OFF)
                .map(|text| values::parse_scaled_decimal(text, currency.decimals()));
            minor
                .transpose()
                .map_err(|cause| InterbankError::invalid(format!("{key}, an amount or \"{OFF}\""), cause))
        };
        let screening = self.screening.clone().filter(|value| value.as_str() != Some(OFF));
        let screening = screening.map(toml::Value::try_into).transpose();
        Ok(Safeguards {
            position_limit: amount("position_limit", self.position_limit.as_deref())?,
            approval_threshold: amount("approve_above", self.approve_above.as_deref())?,
            screening: screening
                .map_err(|cause| InterbankError::invalid("screening, a table or \"off\"", cause))?,
        })
    }
}
