//! The `open_accounts` command: accounts with limits and opening balances.

use super::create::check_import_flag_and_timestamp;
use crate::Book;
use crate::account::AccountFlags;
use crate::account_opening::plan::AccountRequest;
use crate::account_opening::{AccountOpening, opening_transfer_timestamp};
use crate::bank_ids::Originator;
use crate::outcome::{OpeningStatus, TimestampedStatus};
use crate::payment::batch::{BatchProcessor, EventPosition};
use crate::payment::plan::{
    AccountPlan, PlannedChainChanges, PlanningView, TransferPlan, TransferRequest, reject,
};
use crate::quantity::Timestamp;
use crate::status::{CreateAccountStatus, CreateTransferStatus};

/// The plan for an account and its opening balance transfer.
pub(crate) struct AccountOpeningPlan {
    account: AccountPlan,
    transfer: Option<TransferPlan>,
}

/// The [`BatchProcessor`] for `open_accounts`.
pub(crate) struct AccountOpeningBatch;

const fn opening_status_without_transfer(account: CreateAccountStatus) -> OpeningStatus {
    OpeningStatus { account, transfer: None }
}

impl BatchProcessor for AccountOpeningBatch {
    type Event = AccountOpening;
    type Plan = AccountOpeningPlan;
    type Status = OpeningStatus;
    type Output = TimestampedStatus<OpeningStatus>;

    const TIMESTAMPS_PER_EVENT: u64 = 2;
    const LINKED_EVENT_FAILED: OpeningStatus =
        opening_status_without_transfer(CreateAccountStatus::LinkedEventFailed);
    const LINKED_EVENT_CHAIN_OPEN: OpeningStatus =
        opening_status_without_transfer(CreateAccountStatus::LinkedEventChainOpen);

    fn is_linked(event: &AccountOpening) -> bool {
        event.account.flags.contains(AccountFlags::LINKED)
    }

    fn plan(
        view: PlanningView<'_>,
        events: &[AccountOpening],
        position: EventPosition,
    ) -> Result<AccountOpeningPlan, TimestampedStatus<OpeningStatus>> {
        let event = &events[position.index];
        let timestamp = position.timestamp();
        if let Some(status) =
            check_import_flag_and_timestamp(&events[0].account, &event.account, position.timestamps)
        {
            return Err(reject(opening_status_without_transfer(status), timestamp));
        }
        let request = AccountRequest { account: &event.account, opening: Some(event), timestamp };
        let account = view.plan_account(request).map_err(|rejection| TimestampedStatus {
            timestamp: rejection.timestamp,
            status: opening_status_without_transfer(rejection.status),
        })?;
        if !event.has_balance() {
            return Ok(AccountOpeningPlan { account, transfer: None });
        }
        plan_opening_balance(view, event, account, timestamp)
    }

    fn preview(overlay: &mut PlannedChainChanges, book: &Book, plan: &AccountOpeningPlan) {
        overlay.add_planned_account(book, &plan.account);
        if let Some(transfer) = &plan.transfer {
            overlay.add_planned_transfer(book, transfer);
        }
    }

    fn timestamp(plan: &AccountOpeningPlan) -> Timestamp {
        plan.account.account.timestamp
    }

    fn post(book: &mut Book, plan: &AccountOpeningPlan) -> TimestampedStatus<OpeningStatus> {
        book.open_planned_account(&plan.account);
        if let Some(transfer) = &plan.transfer {
            book.post_client_transfer(transfer);
        }
        TimestampedStatus {
            timestamp: plan.account.account.timestamp,
            status: opening_status_without_transfer(CreateAccountStatus::Created),
        }
    }

    fn record_rejection(book: &mut Book, event: &AccountOpening, status: OpeningStatus) {
        if status.transfer.is_some_and(CreateTransferStatus::burns_id) {
            book.mark_id_permanently_rejected(event.transfer_id);
        }
    }

    fn rejected(outcome: TimestampedStatus<OpeningStatus>) -> TimestampedStatus<OpeningStatus> {
        outcome
    }
}

/// Plans the opening balance transfer as if the account were already open.
fn plan_opening_balance(
    view: PlanningView<'_>,
    event: &AccountOpening,
    account: AccountPlan,
    timestamp: Timestamp,
) -> Result<AccountOpeningPlan, TimestampedStatus<OpeningStatus>> {
    let transfer = event.opening_balance_transfer(&account.account);
    let mut overlay = view.planned_chain_changes.cloned().unwrap_or_default();
    overlay.add_planned_account(view.book, &account);
    let view = PlanningView { planned_chain_changes: Some(&overlay), ..view };
    let (timestamp_after, chain_start_timestamp, originator) =
        (opening_transfer_timestamp(timestamp), Timestamp::ZERO, Originator::Client);
    let request = TransferRequest {
        transfer: &transfer,
        timestamp: timestamp_after,
        chain_start_timestamp,
        initiator: originator,
    };
    match view.plan_transfer_in_command(request, &[], 0) {
        Ok(plan) => Ok(AccountOpeningPlan { transfer: Some(plan), account }),
        Err(rejection) => {
            let status = OpeningStatus {
                account: CreateAccountStatus::OpeningBalanceRefused,
                transfer: Some(rejection.status),
            };
            Err(reject(status, timestamp))
        }
    }
}
