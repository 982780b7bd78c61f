//! The `create_accounts` command.

use crate::Book;
use crate::account::{Account, AccountFlags};
use crate::account_opening::plan::AccountRequest;
use crate::context::CommandContext;
use crate::outcome::TimestampedStatus;
use crate::payment::batch::envelope::{ImportCheckStatuses, ImportFlagsAndTimestamp};
use crate::payment::batch::{BatchProcessor, BatchTimestamps, EventPosition, run};
use crate::payment::plan::{AccountPlan, PlannedChainChanges, PlanningView, reject};
use crate::quantity::Timestamp;
use crate::status::CreateAccountStatus as Status;

const IMPORT_CHECK_REJECTIONS: ImportCheckStatuses<Status> = ImportCheckStatuses {
    imported_expected: Status::ImportedEventExpected,
    imported_not_expected: Status::ImportedEventNotExpected,
    timestamp_must_be_zero: Status::TimestampMustBeZero,
    timestamp_out_of_range: Status::ImportedEventTimestampOutOfRange,
    timestamp_must_not_advance: Status::ImportedEventTimestampMustNotAdvance,
};

/// The [`BatchProcessor`] for `create_accounts`.
pub(crate) struct AccountBatch;

/// Returns the first rule on the import flag or timestamp that an account violates.
pub(crate) fn check_import_flag_and_timestamp(
    first: &Account,
    account: &Account,
    timestamps: BatchTimestamps,
) -> Option<Status> {
    let origin = ImportFlagsAndTimestamp {
        batch_imported: first.flags.contains(AccountFlags::IMPORTED),
        event_imported: account.flags.contains(AccountFlags::IMPORTED),
        timestamp: account.timestamp,
    };
    origin.first_violation(timestamps, &IMPORT_CHECK_REJECTIONS)
}

impl BatchProcessor for AccountBatch {
    type Event = Account;
    type Plan = AccountPlan;
    type Status = Status;
    type Output = TimestampedStatus<Status>;

    const LINKED_EVENT_FAILED: Status = Status::LinkedEventFailed;
    const LINKED_EVENT_CHAIN_OPEN: Status = Status::LinkedEventChainOpen;

    fn is_linked(event: &Account) -> bool {
        event.flags.contains(AccountFlags::LINKED)
    }

    fn plan(
        view: PlanningView<'_>,
        events: &[Account],
        position: EventPosition,
    ) -> Result<AccountPlan, TimestampedStatus<Status>> {
        let account = &events[position.index];
        let timestamp = position.timestamp();
        match check_import_flag_and_timestamp(&events[0], account, position.timestamps) {
            Some(status) => Err(reject(status, timestamp)),
            None => view.plan_account(AccountRequest { account, opening: None, timestamp }),
        }
    }

    fn preview(overlay: &mut PlannedChainChanges, book: &Book, plan: &AccountPlan) {
        overlay.add_planned_account(book, plan);
    }

    fn timestamp(plan: &AccountPlan) -> Timestamp {
        plan.account.timestamp
    }

    fn post(book: &mut Book, plan: &AccountPlan) -> TimestampedStatus<Status> {
        book.open_planned_account(plan);
        TimestampedStatus { timestamp: plan.account.timestamp, status: Status::Created }
    }

    fn record_rejection(_book: &mut Book, _event: &Account, _status: Status) {}

    fn rejected(outcome: TimestampedStatus<Status>) -> TimestampedStatus<Status> {
        outcome
    }
}

impl Book {
    /// Creates accounts. Their timestamps end at `last`.
    pub(crate) fn create_accounts(
        &mut self,
        accounts: &[Account],
        last: Timestamp,
        context: &CommandContext<'_>,
    ) -> Vec<TimestampedStatus<Status>> {
        run::<AccountBatch>(self, accounts, last, context)
    }
}
