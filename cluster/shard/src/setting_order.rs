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
//! **Fairness.** Nearer nodes could overtake every retry. For `CONTENTION_PERIOD` after a setting was overtaken, settings therefore
//! proceed in token order: each waits until every lower token has been released or is older than `TOKEN_WAIT_MAX`. A token is
//! released when its setting is admitted or its request ends. Outside that period nothing waits, so a distant node or a lost token
//! delays no other setting. Time decides only who waits; the invariants do not depend on it.
//!
//! **Limits.** Nothing here orders the copies that a client sends to different nodes; see `setting_requests.rs`.
//! A token does not name its subjects, so contention for one subject makes all settings of the group wait. A sender whose round
//! trip exceeds `TOKEN_WAIT_MAX` can still be overtaken until it times out.

use super::new_ids::OwningCustomer;
use super::{kind, slot_check};
use crate::command_subjects::iter_packed_records;
use fen_base::entry_batch::PackedCommand;
use fen_book::LimitChange;
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::microfinance::MicrofinanceAction;
use fen_raft::GroupId;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::future::Future;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;
use uuid::Uuid;

/// The subject of the settings that concern a whole group. No account, customer or payment file has this id.
pub const GROUP_SUBJECT: u128 = u128::MAX;
/// The number of subjects above which all are forgotten. It holds several full batches.
const SUBJECTS_MAX: usize = 1 << 15;
/// The age at which a token stops delaying later settings. It leaves time to commit within the one-second timeout of a
/// forwarded directory change.
const TOKEN_WAIT_MAX: Duration = Duration::from_millis(750);
/// How long settings proceed in token order after one was overtaken.
const CONTENTION_PERIOD: Duration = Duration::from_secs(10);
/// The number of outstanding tokens above which the oldest is released.
const OUTSTANDING_TOKENS_MAX: usize = 1 << 12;

tokio::task_local! {
    /// The token of the forwarded request that this task serves, and the group that the request addresses.
    static FORWARDED_TOKEN: (GroupId, OrderingToken);
}

/// The position of one attempt among a group's settings. See the module documentation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OrderingToken {
    issuer: u64,
    /// Zero if the issuer was not the leader.
    term: u64,
    number: u64,
}

impl OrderingToken {
    /// Encodes the value for a peer.
    pub fn encode(self) -> Vec<u8> {
        [self.issuer, self.term, self.number].map(u64::to_le_bytes).concat()
    }

    /// Decodes the token at the start of `bytes`, and returns it with the remaining bytes.
    pub fn decode(bytes: &[u8]) -> Option<(Self, &[u8])> {
        let (issuer, rest) = bytes.split_first_chunk::<8>()?;
        let (term, rest) = rest.split_first_chunk::<8>()?;
        let (number, rest) = rest.split_first_chunk::<8>()?;
        let [issuer, term, number] = [*issuer, *term, *number].map(u64::from_le_bytes);
        Some((Self { issuer, term, number }, rest))
    }

    /// Returns the token with which the current task's request to this group was forwarded, if any.
    pub fn current(group: GroupId) -> Option<Self> {
        let (addressed, token) = FORWARDED_TOKEN.try_with(|forwarded| *forwarded).ok()?;
        (addressed == group).then_some(token)
    }

    /// Serves a request that was forwarded to a group with this token.
    pub async fn run_in_scope<T>(self, group: GroupId, work: impl Future<Output = T>) -> T {
        FORWARDED_TOKEN.scope((group, self), work).await
    }
}

/// Issues and checks the tokens of one group on this node. See the module documentation.
pub struct SettingOrder {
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
    outstanding: BTreeMap<u64, OutstandingToken>,
    last_overtaken_at: Option<Instant>,
}

/// A token that has been issued and not released.
struct OutstandingToken {
    wait_deadline: Instant,
    /// Never sends. Dropping it wakes the settings that wait for this token.
    release_signal: watch::Sender<()>,
}

/// Releases a token when dropped, so that later settings stop waiting for it. The token remains valid.
#[must_use]
pub struct TokenGuard<'a> {
    order: &'a SettingOrder,
    token: OrderingToken,
}

impl Drop for TokenGuard<'_> {
    fn drop(&mut self) {
        if self.token.issuer == self.order.issuer {
            self.order.lock().outstanding.remove(&self.token.number);
        }
    }
}

impl TokenNumbers {
    fn issue(&mut self) -> u64 {
        self.last_issued += 1;
        self.last_issued
    }

    fn add_outstanding(&mut self, number: u64) {
        let token = OutstandingToken {
            wait_deadline: Instant::now() + TOKEN_WAIT_MAX,
            release_signal: watch::channel(()).0,
        };
        self.outstanding.insert(number, token);
        if self.outstanding.len() > OUTSTANDING_TOKENS_MAX {
            self.outstanding.pop_first();
        }
    }

    fn is_contended(&self) -> bool {
        self.last_overtaken_at.is_some_and(|overtaken_at| overtaken_at.elapsed() < CONTENTION_PERIOD)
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
    pub fn issue_token(&self, leader_term: Option<u64>) -> OrderingToken {
        let mut numbers = self.lock();
        let number = numbers.issue();
        if leader_term.is_some() {
            numbers.add_outstanding(number);
        }
        OrderingToken { issuer: self.issuer, term: leader_term.unwrap_or(0), number }
    }

    /// Returns a guard that releases a token.
    pub fn release_on_drop(&self, token: OrderingToken) -> TokenGuard<'_> {
        TokenGuard { order: self, token }
    }

    /// Waits for the lower tokens, if the group is contended. Later settings wait until the guard or this future is dropped.
    pub async fn wait_for_turn(&self, token: OrderingToken) -> TokenGuard<'_> {
        let guard = self.release_on_drop(token);
        while let Some((deadline, mut release_signal)) = self.preceding_token(token) {
            let _released_or_elapsed = tokio::time::timeout_at(deadline, release_signal.changed()).await;
        }
        guard
    }

    /// Returns the deadline and release signal of the nearest token for which this one must wait. Lower ones have earlier deadlines.
    fn preceding_token(&self, token: OrderingToken) -> Option<(Instant, watch::Receiver<()>)> {
        let numbers = self.lock();
        let (_, preceding) = numbers.outstanding.range(..token.number).next_back()?;
        let must_wait =
            token.issuer == self.issuer && numbers.is_contended() && Instant::now() < preceding.wait_deadline;
        must_wait.then(|| (preceding.wait_deadline, preceding.release_signal.subscribe()))
    }

    /// Like `Self::admit`, but first waits for the setting's turn. A setting from this node has no token.
    pub async fn admit_in_turn<T>(
        &self,
        token: Option<OrderingToken>,
        leader_term: Option<u64>,
        subjects: &[u128],
        enqueue: impl FnOnce() -> T,
    ) -> Option<T> {
        let needs_turn = leader_term.is_some() && self.lock().is_contended();
        let token = token.or_else(|| needs_turn.then(|| self.issue_token(leader_term)));
        let _turn = match token {
            Some(token) => Some(self.wait_for_turn(token).await),
            None => None,
        };
        self.admit(token, leader_term, subjects, enqueue)
    }

    /// Admits a setting and returns the result of `enqueue`, or returns `None` if its token is invalid or superseded. Calls of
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
            numbers.last_overtaken_at = Some(Instant::now());
            return None;
        }
        numbers.record(number, subjects);
        Some(enqueue())
    }

    fn lock(&self) -> MutexGuard<'_, TokenNumbers> {
        self.numbers.lock()
    }
}

/// Returns the subjects whose settings a command can overwrite. There are none for a command with ids, or a malformed one.
pub fn setting_subjects(command: &PackedCommand) -> Vec<u128> {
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
pub fn has_idempotency_key(operation: &AgreementOperation) -> bool {
    let has_id =
        |action: &MicrofinanceAction| action.new_loan_id().is_some() || action.payment_id().is_some();
    matches!(operation.act, AgreementAction::Receivable(_))
        || operation.act.as_microfinance().is_some_and(has_id)
}

/// Returns whether an encoded request about customer records changes them; see `node/customers/protocol.rs`.
pub fn is_customer_change(request: &[u8]) -> bool {
    request.get(1..).is_some_and(|json| json.starts_with(br#"{"Change":"#))
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::customer::{CustomerRecord, CustomerState};
    use fen_book::{AccountId, Amount, BusinessDate, LedgerCode};
    use futures_util::FutureExt as _;
    use futures_util::future::{join, join3};
    use tokio::time::sleep;
    use zerocopy::IntoBytes;

    const TERM: Option<u64> = Some(3);
    const ROUND_TRIP: Duration = Duration::from_millis(200);

    fn admits(order: &SettingOrder, token: Option<OrderingToken>, subjects: &[u128]) -> bool {
        order.admit(token, TERM, subjects, || ()).is_some()
    }

    async fn admits_in_turn(order: &SettingOrder, token: Option<OrderingToken>) -> bool {
        order.admit_in_turn(token, TERM, &[1], || ()).await.is_some()
    }

    /// Returns the order of a group in which a setting has just been overtaken.
    async fn contended_order() -> SettingOrder {
        let order = SettingOrder::default();
        let overtaken = Some(order.issue_token(TERM));
        assert_eq!(
            admits_in_turn(&order, None).now_or_never(),
            Some(true),
            "nothing waits without contention"
        );
        assert!(!admits_in_turn(&order, overtaken).await);
        order
    }

    #[tokio::test(start_paused = true)]
    async fn retry_from_a_distant_node_is_not_overtaken() {
        let (order, started_at) = (contended_order().await, Instant::now());
        let [distant, near] = [(); 2].map(|()| Some(order.issue_token(TERM)));
        let retry = async {
            sleep(ROUND_TRIP).await;
            admits_in_turn(&order, distant).await
        };
        let admitted = join3(admits_in_turn(&order, None), admits_in_turn(&order, near), retry).await;
        assert_eq!(admitted, (true, true, true));
        assert_eq!(started_at.elapsed(), ROUND_TRIP);
        assert!(order.lock().outstanding.is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn lost_tokens_delay_settings_for_a_limited_time_and_only_under_contention() {
        let (order, started_at) = (contended_order().await, Instant::now());
        let lost = [(); 3].map(|()| Some(order.issue_token(TERM)));
        assert!(admits_in_turn(&order, None).await);
        assert_eq!(started_at.elapsed(), TOKEN_WAIT_MAX);
        assert!(!admits_in_turn(&order, lost[0]).await, "a late copy is still rejected");
        sleep(CONTENTION_PERIOD).await;
        order.issue_token(TERM);
        assert_eq!(admits_in_turn(&order, None).now_or_never(), Some(true));
    }

    #[tokio::test(start_paused = true)]
    async fn failed_or_cancelled_request_releases_only_its_own_token() {
        let (order, started_at) = (contended_order().await, Instant::now());
        let token = order.issue_token(TERM);
        drop(order.release_on_drop(OrderingToken { issuer: !token.issuer, ..token }));
        assert_eq!(admits_in_turn(&order, None).now_or_never(), None, "cancelled while it waits");
        let failing_request = async {
            let _guard = order.release_on_drop(token);
            sleep(ROUND_TRIP).await;
        };
        assert!(join(admits_in_turn(&order, None), failing_request).await.0);
        assert_eq!(started_at.elapsed(), ROUND_TRIP);
    }

    #[test]
    fn outstanding_tokens_are_bounded() {
        let order = SettingOrder::default();
        for _ in 0..=OUTSTANDING_TOKENS_MAX {
            order.issue_token(TERM);
        }
        assert_eq!(order.lock().outstanding.len(), OUTSTANDING_TOKENS_MAX);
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
