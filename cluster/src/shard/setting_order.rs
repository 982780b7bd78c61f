//! Keeps a forwarded setting from being logged after a later one, however long it was delayed.
//!
//! A setting, such as a limit or a hold, has no id by which the ledger could recognise a copy. Its sender therefore first obtains
//! an [`OrderingToken`] from the leader, which numbers them. The leader admits a setting unless one with a higher number
//! has been admitted for any of its *subjects*, such as its accounts. A setting from the leader's own node takes the next number.
//!
//! ```text
//! attempt, token 7  -------- waits on a broken link --------> rejected
//! retry, token 8        --> admitted
//! next change, token 9             --> admitted
//! ```
//!
//! **Invariants.** An attempt has its token before it is sent, so a retry or change that starts later has a higher number. A token
//! is valid only for the replica instance and the term in which it was issued, and its command is proposed only in that term. Every
//! setting that is logged in between passes through this instance, so the state needs no replication.
//!
//! A rejected sender that is still waiting retries with a new token. Concurrent settings conflict only if they share a subject
//! and overtake each other, and the one with the highest number is always admitted.
//!
//! **Limits.** Nothing here orders the copies that a client sends to different nodes; see `node/router/peers/late_commands.rs`.
//! Retries have no priority, so a setting can time out while nearer nodes change its subject more than once per round trip.

use super::new_ids::OwningCustomer;
use super::{kind, slot_check};
use crate::command_subjects::iter_packed_records;
use crate::entry_batch::PackedCommand;
use fen_book::LimitChange;
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::microfinance::MicrofinanceAction;
use fen_raft::GroupId;
use std::collections::BTreeMap;
use std::future::Future;
use std::sync::{Mutex, MutexGuard, PoisonError};
use uuid::Uuid;

/// The subject of the settings that concern a whole group. No account, customer or payment file has this id.
pub(crate) const GROUP_SUBJECT: u128 = u128::MAX;
/// The number of subjects above which all are forgotten. It holds several full batches.
const SUBJECTS_MAX: usize = 1 << 15;

tokio::task_local! {
    /// The token of the forwarded request that this task serves, and the group that the request addresses.
    static FORWARDED_TOKEN: (GroupId, OrderingToken);
}

/// The position of one attempt among a group's settings. See the module documentation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct OrderingToken {
    issuer: u64,
    /// Zero if the issuer was not the leader.
    term: u64,
    number: u64,
}

impl OrderingToken {
    pub(crate) fn encode(self) -> Vec<u8> {
        [self.issuer, self.term, self.number].map(u64::to_le_bytes).concat()
    }

    /// Decodes the token at the start of `bytes`, and returns it with the remaining bytes.
    pub(crate) fn decode(bytes: &[u8]) -> Option<(Self, &[u8])> {
        let (issuer, rest) = bytes.split_first_chunk::<8>()?;
        let (term, rest) = rest.split_first_chunk::<8>()?;
        let (number, rest) = rest.split_first_chunk::<8>()?;
        let [issuer, term, number] = [*issuer, *term, *number].map(u64::from_le_bytes);
        Some((Self { issuer, term, number }, rest))
    }

    /// Returns the token with which the current task's request to this group was forwarded, if any.
    pub(crate) fn current(group: GroupId) -> Option<Self> {
        let (addressed, token) = FORWARDED_TOKEN.try_with(|forwarded| *forwarded).ok()?;
        (addressed == group).then_some(token)
    }

    /// Serves a request that was forwarded to a group with this token.
    pub(crate) async fn run_in_scope<T>(self, group: GroupId, work: impl Future<Output = T>) -> T {
        FORWARDED_TOKEN.scope((group, self), work).await
    }
}

/// Issues and checks the tokens of one group on this node. See the module documentation.
pub(crate) struct SettingOrder {
    /// Random, because a replica that restarts can remain the leader in the same term.
    issuer: u64,
    numbers: Mutex<TokenNumbers>,
}

#[derive(Default)]
struct TokenNumbers {
    last_issued: u64,
    last_admitted_by_subject: BTreeMap<u128, u64>,
    /// The highest number of any subject that has been forgotten.
    forgotten_max: u64,
}

impl TokenNumbers {
    fn issue(&mut self) -> u64 {
        self.last_issued += 1;
        self.last_issued
    }

    fn is_superseded(&self, number: u64, subjects: &[u128]) -> bool {
        subjects.iter().any(|subject| {
            number < self.last_admitted_by_subject.get(subject).copied().unwrap_or(self.forgotten_max)
        })
    }

    fn record(&mut self, number: u64, subjects: &[u128]) {
        if self.last_admitted_by_subject.len() > SUBJECTS_MAX {
            let forgotten = std::mem::take(&mut self.last_admitted_by_subject);
            self.forgotten_max = forgotten.into_values().fold(self.forgotten_max, u64::max);
        }
        self.last_admitted_by_subject.extend(subjects.iter().map(|subject| (*subject, number)));
    }
}

impl Default for SettingOrder {
    fn default() -> Self {
        Self { issuer: Uuid::new_v4().as_u64_pair().1, numbers: Mutex::default() }
    }
}

impl SettingOrder {
    /// Issues a token. `leader_term` is the current term if this node is the group's leader.
    pub(crate) fn issue_token(&self, leader_term: Option<u64>) -> OrderingToken {
        OrderingToken { issuer: self.issuer, term: leader_term.unwrap_or(0), number: self.lock().issue() }
    }

    /// Admits a setting and returns the result of `enqueue`, or returns `None` if its token is no longer valid. Calls of
    /// `enqueue` are in the order of admission. The setting must be proposed only in `leader_term`, if there is one.
    pub(crate) fn admit<T>(
        &self,
        token: Option<OrderingToken>,
        leader_term: Option<u64>,
        subjects: &[u128],
        enqueue: impl FnOnce() -> T,
    ) -> Option<T> {
        if token.is_some_and(|token| token.issuer != self.issuer || Some(token.term) != leader_term) {
            return None;
        }
        let mut numbers = self.lock();
        let number = token.map_or_else(|| numbers.issue(), |token| token.number);
        if numbers.is_superseded(number, subjects) {
            return None;
        }
        numbers.record(number, subjects);
        Some(enqueue())
    }

    fn lock(&self) -> MutexGuard<'_, TokenNumbers> {
        self.numbers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the subjects whose settings a command can overwrite. There are none for a command with ids, or a malformed one.
pub(crate) fn setting_subjects(command: &PackedCommand) -> Vec<u128> {
    match slot_check::unwrap_command(command) {
        (kind::SET_LIMITS, body) => {
            iter_packed_records::<LimitChange>(body).map(|change| change.account_id.get()).collect()
        }
        (kind::AGREEMENTS, body) => match AgreementCommand::decode(body) {
            Ok(AgreementCommand::Orders(operations)) => operations
                .iter()
                .filter(|operation| !has_idempotency_key(operation))
                .map(operation_subject)
                .collect(),
            Ok(AgreementCommand::PutProduct(_)) => vec![GROUP_SUBJECT],
            Ok(AgreementCommand::Lend(_)) | Err(_) => Vec::new(),
        },
        _other => Vec::new(),
    }
}

/// Returns an operation's account, or its customer if any account of that customer addresses the same setting.
fn operation_subject(operation: &AgreementOperation) -> u128 {
    if matches!(operation.act, AgreementAction::SetCustomer(_)) {
        u128::from(OwningCustomer::from_account(operation.account_id).0)
    } else {
        operation.account_id.get()
    }
}

/// Returns whether the ledger recognises a copy of an operation by its id.
pub(crate) fn has_idempotency_key(operation: &AgreementOperation) -> bool {
    let has_id =
        |action: &MicrofinanceAction| action.new_loan_id().is_some() || action.payment_id().is_some();
    matches!(operation.act, AgreementAction::Receivable(_))
        || operation.act.as_microfinance().is_some_and(has_id)
}

/// Returns whether an encoded request about customer records changes them; see `node/customers/protocol.rs`.
pub(crate) fn is_customer_change(request: &[u8]) -> bool {
    request.get(1..).is_some_and(|json| json.starts_with(br#"{"Change":"#))
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::customer::{CustomerRecord, CustomerState};
    use fen_book::{AccountId, Amount, BusinessDate, LedgerCode};
    use zerocopy::IntoBytes;

    const TERM: Option<u64> = Some(3);

    fn admits(order: &SettingOrder, token: Option<OrderingToken>, subjects: &[u128]) -> bool {
        order.admit(token, TERM, subjects, || ()).is_some()
    }

    #[test]
    fn setting_is_rejected_only_after_a_later_one_for_the_same_subject() {
        let order = SettingOrder::default();
        let [first, second, third] = [(); 3].map(|()| Some(order.issue_token(TERM)));
        assert!(admits(&order, first, &[1]));
        assert!(admits(&order, third, &[1]), "concurrent settings that arrive in order");
        assert!(admits(&order, third, &[1]), "the leader submits a command again after a quota round");
        assert!(!admits(&order, second, &[2, 1]));
        assert!(admits(&order, first, &[2]), "a rejected setting supersedes nothing");
        assert!(admits(&order, None, &[2]));
        assert!(!admits(&order, third, &[2]), "a setting from the leader's own node is later");
    }

    #[test]
    fn token_is_valid_only_for_its_issuer_and_term() {
        let order = SettingOrder::default();
        assert!(!admits(&order, Some(order.issue_token(Some(2))), &[1]));
        assert!(!admits(&order, Some(order.issue_token(None)), &[1]));
        assert!(!admits(&order, Some(SettingOrder::default().issue_token(TERM)), &[1]));
        assert!(order.admit(Some(order.issue_token(None)), None, &[1], || ()).is_none());
    }

    #[test]
    fn forgotten_subjects_still_reject_earlier_tokens() {
        let order = SettingOrder::default();
        let delayed = Some(order.issue_token(TERM));
        let subjects: Vec<u128> = (0..).take(SUBJECTS_MAX + 1).collect();
        assert!(admits(&order, None, &subjects));
        assert!(admits(&order, None, &[GROUP_SUBJECT]));
        assert_eq!(order.lock().last_admitted_by_subject.len(), 1);
        assert!(!admits(&order, delayed, &[1]));
        assert!(admits(&order, Some(order.issue_token(TERM)), &[1]));
    }

    #[test]
    fn customer_record_is_one_subject_for_all_accounts_of_the_customer() {
        let record = CustomerRecord {
            state: CustomerState::Closed,
            level: 0,
            ledger: LedgerCode::default(),
            day_max: None,
            year_max: None,
            balance_max: None,
            owed_max: None,
            shares_facts: false,
            reference: 0,
        };
        for account in [7, (7 << 64) + 1, (7 << 64) + 2] {
            let operation = AgreementOperation {
                account_id: AccountId::new(account),
                effective_on: BusinessDate::new(1),
                act: AgreementAction::SetCustomer(Box::new(record.clone())),
            };
            assert_eq!(operation_subject(&operation), 7);
        }
    }

    #[test]
    fn settings_have_their_accounts_as_subjects_and_payments_have_none() {
        let account_id = AccountId::new(7);
        let limit = LimitChange { account_id, limit: Amount::ZERO }.as_bytes().to_vec();
        let operation = AgreementOperation {
            account_id,
            effective_on: BusinessDate::new(1),
            act: AgreementAction::EndRule,
        };
        let cases: [(u16, Vec<u8>, &[u128]); 3] = [
            (kind::SET_LIMITS, limit, &[7]),
            (kind::AGREEMENTS, AgreementCommand::Orders(vec![operation]).encode(), &[7]),
            (kind::CREATE_TRANSFERS, vec![7; 128], &[]),
        ];
        for (kind, body, expected) in cases {
            let command = PackedCommand { kind, body: body.into() };
            assert_eq!(setting_subjects(&command), expected);
            assert_eq!(setting_subjects(&slot_check::wrap_command(command, Some(8))), expected);
        }
    }
}
