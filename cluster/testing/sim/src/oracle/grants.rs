//! Nobody ever does what the grants at that place of the shard's log forbid, and nobody is kept from what they allow.
//!
//! The log's own words are read here once more, without the shipped code that judges by them. And a payer who had lost his
//! role everywhere, and then asked and was answered before it was given back, was not let do it.

use crate::clients::{CNY, History, status_of};
use crate::story::Story;
use fen_book::command::kind;
use fen_cluster::shard::books::{ELSEWHERE, refusal_in};
use fen_cluster::shard::crossing::orders;
use serde_json::Value;
use std::collections::BTreeMap;

/// The roles that pay.
const PAYING: [&str; 2] = ["teller", "releaser"];

/// Who may pay in one shard's log, as far as it has been read.
#[derive(Default)]
pub struct GrantReader {
    is_closed: bool,
    may_pay: BTreeMap<String, bool>,
    asks: String,
    /// What was let through, or refused, and should not have been.
    pub wrong: Vec<String>,
    /// How often somebody was refused.
    pub refused: u64,
}

impl GrantReader {
    /// Reads the next command, with what the books answered.
    pub fn read(&mut self, number: u16, body: &[u8], answer: &[u8]) {
        match number {
            orders::kind::CALLER => {
                self.asks = String::from_utf8_lossy(body.get(4..).unwrap_or_default()).into_owned();
            }
            orders::kind::GRANTS if answer != ELSEWHERE => self.grant(body),
            kind::CREATE_TRANSFERS | orders::kind::OUT => {
                let may_pay = !self.is_closed || self.may_pay.get(&self.asks).copied().unwrap_or(false);
                let refusal = refusal_in(answer);
                self.refused += u64::from(refusal.is_some());
                if !may_pay && refusal.is_none() && answer != ELSEWHERE {
                    self.wrong.push(format!("{} paid, and had no role that reaches so far", self.asks));
                }
                if let Some(refusal) = refusal.filter(|_| may_pay) {
                    self.wrong.push(format!("{} may pay, and was refused: {refusal}", self.asks));
                }
            }
            _other => {}
        }
    }

    fn grant(&mut self, body: &[u8]) {
        let update: Value = serde_json::from_slice(body).unwrap_or_default();
        self.is_closed |= update["is_closed"] == true;
        let reaches = |role: &Value| {
            let ledgers = role["scope"]["ledgers"].as_array();
            let is_here = ledgers.is_none_or(|ledgers| ledgers.iter().any(|ledger| *ledger == CNY.get()));
            is_here && PAYING.iter().any(|paying| role["role"] == *paying)
        };
        for changed in update["changed"].as_array().into_iter().flatten() {
            let may_pay = changed["roles"].as_array().is_some_and(|roles| roles.iter().any(reaches));
            self.may_pay.insert(changed["who"].as_str().unwrap_or_default().to_owned(), may_pay);
        }
    }
}

/// What payers heard while they were barred.
pub fn judge_barred(story: &Story, history: &History) {
    for barred in &history.barred {
        let of_payer =
            history.orders.iter().filter(|order| order.transfer.id.get() >> 64 == u128::from(barred.payer));
        for order in of_payer.filter(|order| order.asked_ms > barred.from_ms) {
            let Some((answered_ms, result)) = order.answer else { continue };
            if answered_ms < barred.until_ms {
                story.fail(&format!(
                    "payer {} had lost his role and was answered {:?} to {}",
                    barred.payer,
                    status_of(result),
                    order.transfer.id
                ));
            }
        }
    }
}
