//! Logic common to all batches: timestamps, linked chains, and the rule that the first event determines
//! whether all events or none are imported.

use crate::Model;
use fen_book::clearing::is_clearing;
use fen_book::{
    Account, AccountFlags, AccountOpening, CreateAccountStatus, CreateTransferStatus, OpeningStatus,
    Timestamp, TimestampedStatus, Transfer, TransferFlags,
};

/// The statuses shared by every kind of event.
pub(crate) trait ModelStatus: Copy + PartialEq {
    const CREATED: Self;
    const LINKED_EVENT_FAILED: Self;
    const LINKED_EVENT_CHAIN_OPEN: Self;
    const IMPORTED_EVENT_EXPECTED: Self;
    const IMPORTED_EVENT_NOT_EXPECTED: Self;
    const TIMESTAMP_MUST_BE_ZERO: Self;
    const IMPORTED_EVENT_TIMESTAMP_OUT_OF_RANGE: Self;
    const IMPORTED_EVENT_TIMESTAMP_MUST_NOT_ADVANCE: Self;
}

macro_rules! shared_statuses {
    ($name:ty, $from:expr, $status:ident) => {
        impl ModelStatus for $name {
            const CREATED: Self = $from($status::Created);
            const LINKED_EVENT_FAILED: Self = $from($status::LinkedEventFailed);
            const LINKED_EVENT_CHAIN_OPEN: Self = $from($status::LinkedEventChainOpen);
            const IMPORTED_EVENT_EXPECTED: Self = $from($status::ImportedEventExpected);
            const IMPORTED_EVENT_NOT_EXPECTED: Self = $from($status::ImportedEventNotExpected);
            const TIMESTAMP_MUST_BE_ZERO: Self = $from($status::TimestampMustBeZero);
            const IMPORTED_EVENT_TIMESTAMP_OUT_OF_RANGE: Self =
                $from($status::ImportedEventTimestampOutOfRange);
            const IMPORTED_EVENT_TIMESTAMP_MUST_NOT_ADVANCE: Self =
                $from($status::ImportedEventTimestampMustNotAdvance);
        }
    };
}

const fn from_account_status(status: CreateAccountStatus) -> CreateAccountStatus {
    status
}

const fn from_transfer_status(status: CreateTransferStatus) -> CreateTransferStatus {
    status
}

const fn to_opening_status(account: CreateAccountStatus) -> OpeningStatus {
    OpeningStatus { account, transfer: None }
}

shared_statuses!(CreateAccountStatus, from_account_status, CreateAccountStatus);
shared_statuses!(CreateTransferStatus, from_transfer_status, CreateTransferStatus);
shared_statuses!(OpeningStatus, to_opening_status, CreateAccountStatus);

/// An event in a batch: an account to open or a transfer to post.
pub(crate) trait BatchEvent: Copy {
    type Status: ModelStatus;

    /// The number of timestamps that the event takes.
    const TIMESTAMPS_PER_EVENT: u64 = 1;

    fn is_linked(&self) -> bool;
    fn is_imported(&self) -> bool;
    fn supplied_timestamp(&self) -> Timestamp;
    /// Applies the event, or rejects it without changing anything. `timestamp` is the event's timestamp on
    /// the ledger's clock.
    fn create(&self, model: &mut Model, timestamp: Timestamp) -> TimestampedStatus<Self::Status>;
    /// Permanently consumes the id if the rejection was transient.
    fn consume_id_on_rejection(&self, model: &mut Model, rejection: Self::Status);
    /// Records that these events were created as one chain.
    fn record_chain(_model: &mut Model, _chain: &[Self]) {}
}

impl BatchEvent for Account {
    type Status = CreateAccountStatus;

    fn is_linked(&self) -> bool {
        self.flags.contains(AccountFlags::LINKED)
    }
    fn is_imported(&self) -> bool {
        self.flags.contains(AccountFlags::IMPORTED)
    }
    fn supplied_timestamp(&self) -> Timestamp {
        self.timestamp
    }
    fn create(&self, model: &mut Model, timestamp: Timestamp) -> TimestampedStatus<CreateAccountStatus> {
        model.create_account(self, timestamp)
    }
    fn consume_id_on_rejection(&self, _model: &mut Model, _rejection: CreateAccountStatus) {}
}

impl BatchEvent for Transfer {
    type Status = CreateTransferStatus;

    fn is_linked(&self) -> bool {
        self.flags.contains(TransferFlags::LINKED)
    }
    fn is_imported(&self) -> bool {
        self.flags.contains(TransferFlags::IMPORTED)
    }
    fn supplied_timestamp(&self) -> Timestamp {
        self.timestamp
    }
    fn create(&self, model: &mut Model, timestamp: Timestamp) -> TimestampedStatus<CreateTransferStatus> {
        model.create_transfer(self, timestamp)
    }
    fn consume_id_on_rejection(&self, model: &mut Model, rejection: CreateTransferStatus) {
        let is_leg = is_clearing(self.debit_account_id);
        if is_transient(rejection) || (is_leg && rejection.is_checked_after_id()) {
            model.rejected_transfer_ids.insert(self.id);
        }
    }
    fn record_chain(model: &mut Model, chain: &[Transfer]) {
        model.linked_chains.push(chain.iter().map(|transfer| transfer.id).collect());
    }
}

impl BatchEvent for AccountOpening {
    type Status = OpeningStatus;

    /// One for the account and one for the transfer of its opening balance.
    const TIMESTAMPS_PER_EVENT: u64 = 2;

    fn is_linked(&self) -> bool {
        self.account.is_linked()
    }
    fn is_imported(&self) -> bool {
        self.account.is_imported()
    }
    fn supplied_timestamp(&self) -> Timestamp {
        self.account.timestamp
    }
    fn create(&self, model: &mut Model, timestamp: Timestamp) -> TimestampedStatus<OpeningStatus> {
        model.open_account(self, timestamp)
    }
    fn consume_id_on_rejection(&self, model: &mut Model, rejection: OpeningStatus) {
        if rejection.transfer.is_some_and(is_transient) {
            model.rejected_transfer_ids.insert(self.transfer_id);
        }
    }
}

/// Returns whether a rejection is transient, so that the same transfer might have been accepted at another
/// time.
pub(crate) fn is_transient(rejection: CreateTransferStatus) -> bool {
    [
        CreateTransferStatus::DebitAccountNotFound,
        CreateTransferStatus::CreditAccountNotFound,
        CreateTransferStatus::PendingTransferNotFound,
        CreateTransferStatus::ExceedsCredits,
        CreateTransferStatus::ExceedsDebits,
        CreateTransferStatus::DebitAccountAlreadyClosed,
        CreateTransferStatus::CreditAccountAlreadyClosed,
    ]
    .contains(&rejection)
}

/// Runs a batch whose last event has the timestamp `timestamp`.
pub(crate) fn apply_batch<E: BatchEvent>(
    model: &mut Model,
    events: &[E],
    timestamp: Timestamp,
) -> Vec<TimestampedStatus<E::Status>> {
    let mut outcomes = Vec::new();
    let mut first = 0;
    while first < events.len() {
        let last = linked_chain_end_index(events, first);
        run_chain(model, events, first, last, timestamp, &mut outcomes);
        first = last + 1;
    }
    outcomes
}

/// Returns the end of a chain, which extends through the linked events and includes the first unlinked one.
fn linked_chain_end_index<E: BatchEvent>(events: &[E], first: usize) -> usize {
    let mut last = first;
    while events[last].is_linked() && last + 1 < events.len() {
        last += 1;
    }
    last
}

/// Runs one chain, usually of a single event, atomically.
fn run_chain<E: BatchEvent>(
    model: &mut Model,
    events: &[E],
    first: usize,
    last: usize,
    timestamp: Timestamp,
    outcomes: &mut Vec<TimestampedStatus<E::Status>>,
) {
    let snapshot = (last > first).then(|| model.clone());
    let mut has_failed = false;
    for index in first..=last {
        let clock = event_timestamp(events.len(), index, E::TIMESTAMPS_PER_EVENT, timestamp);
        let outcome = if events[index].is_linked() && index + 1 == events.len() {
            TimestampedStatus { timestamp: clock, status: E::Status::LINKED_EVENT_CHAIN_OPEN }
        } else if has_failed {
            TimestampedStatus { timestamp: clock, status: E::Status::LINKED_EVENT_FAILED }
        } else if let Some(status) = check_timestamp(&events[index], events[0].is_imported(), timestamp) {
            TimestampedStatus { timestamp: clock, status }
        } else {
            events[index].create(model, clock)
        };
        if outcome.status != E::Status::CREATED && !has_failed {
            has_failed = true;
            if let Some(snapshot) = &snapshot {
                *model = snapshot.clone();
            }
            for earlier in &mut outcomes[first..] {
                earlier.status = E::Status::LINKED_EVENT_FAILED;
            }
        }
        if outcome.status != E::Status::CREATED {
            events[index].consume_id_on_rejection(model, outcome.status);
        }
        outcomes.push(outcome);
    }
    if last > first && !has_failed {
        E::record_chain(model, &events[first..=last]);
    }
}

/// Validates an event's own timestamp against whether the batch's first event is imported.
fn check_timestamp<E: BatchEvent>(
    event: &E,
    batch_is_imported: bool,
    timestamp: Timestamp,
) -> Option<E::Status> {
    if batch_is_imported && !event.is_imported() {
        return Some(E::Status::IMPORTED_EVENT_EXPECTED);
    }
    if !batch_is_imported && event.is_imported() {
        return Some(E::Status::IMPORTED_EVENT_NOT_EXPECTED);
    }
    if !event.is_imported() {
        return (!event.supplied_timestamp().is_zero()).then_some(E::Status::TIMESTAMP_MUST_BE_ZERO);
    }
    if !event.supplied_timestamp().is_in_range() {
        return Some(E::Status::IMPORTED_EVENT_TIMESTAMP_OUT_OF_RANGE);
    }
    if event.supplied_timestamp() >= timestamp {
        return Some(E::Status::IMPORTED_EVENT_TIMESTAMP_MUST_NOT_ADVANCE);
    }
    None
}

/// Returns the first timestamp of event `index` out of `count`, if every event takes `per_event` timestamps
/// and the very last is `timestamp`.
pub(crate) fn event_timestamp(count: usize, index: usize, per_event: u64, timestamp: Timestamp) -> Timestamp {
    let remaining = u64::try_from(count - index).expect("a batch is far smaller than 2^64");
    Timestamp::new(timestamp.get() - remaining * per_event + 1)
}
