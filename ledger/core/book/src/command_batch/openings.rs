//! The `open_accounts` command: accounts with limits and opening balances.

use super::accounts::check_envelope;
use super::{Batch, EventPosition};
use crate::account::AccountFlags;
use crate::bank_ids::Originator;
use crate::book::Book;
use crate::opening::{AccountOpening, next_timestamp};
use crate::outcome::{OpeningStatus, Outcome};
use crate::plan::{AccountPlan, AccountRequest, Overlay, TransferPlan, TransferRequest, View, reject};
use crate::quantity::Timestamp;
use crate::status::{CreateAccountStatus, CreateTransferStatus};

/// The plan for an account and its opening balance transfer.
pub(crate) struct OpeningPlan {
    account: AccountPlan,
    transfer: Option<TransferPlan>,
}

/// See [`Batch`].
pub(crate) struct OpeningBatch;

const fn account_only(account: CreateAccountStatus) -> OpeningStatus {
    OpeningStatus { account, transfer: None }
}

impl Batch for OpeningBatch {
    type Event = AccountOpening;
    type Plan = OpeningPlan;
    type Status = OpeningStatus;
    type Output = Outcome<OpeningStatus>;

    const TIMESTAMPS_PER_EVENT: u64 = 2;
    const LINKED_EVENT_FAILED: OpeningStatus = account_only(CreateAccountStatus::LinkedEventFailed);
    const LINKED_EVENT_CHAIN_OPEN: OpeningStatus = account_only(CreateAccountStatus::LinkedEventChainOpen);

    fn is_linked(event: &AccountOpening) -> bool {
        event.account.flags.contains(AccountFlags::LINKED)
    }

    fn plan(
        view: View<'_>,
        events: &[AccountOpening],
        position: EventPosition,
    ) -> Result<OpeningPlan, Outcome<OpeningStatus>> {
        let event = &events[position.index];
        let timestamp = position.timestamp();
        if let Some(status) = check_envelope(&events[0].account, &event.account, position.timestamps) {
            return Err(reject(account_only(status), timestamp));
        }
        let request = AccountRequest { account: &event.account, opening: Some(event), timestamp };
        let account = view.plan_account(request).map_err(|rejection| Outcome {
            timestamp: rejection.timestamp,
            status: account_only(rejection.status),
        })?;
        if !event.has_balance() {
            return Ok(OpeningPlan { account, transfer: None });
        }
        plan_balance(view, event, account, timestamp)
    }

    fn preview(overlay: &mut Overlay, book: &Book, plan: &OpeningPlan) {
        overlay.open(book, &plan.account);
        if let Some(transfer) = &plan.transfer {
            overlay.post(book, transfer);
        }
    }

    fn timestamp(plan: &OpeningPlan) -> Timestamp {
        plan.account.account.timestamp
    }

    fn post(book: &mut Book, plan: &OpeningPlan) -> Outcome<OpeningStatus> {
        book.open(&plan.account);
        if let Some(transfer) = &plan.transfer {
            book.post_for_client(transfer);
        }
        Outcome {
            timestamp: plan.account.account.timestamp,
            status: account_only(CreateAccountStatus::Created),
        }
    }

    fn record_rejection(book: &mut Book, event: &AccountOpening, status: OpeningStatus) {
        if status.transfer.is_some_and(CreateTransferStatus::burns_id) {
            book.burn(event.transfer_id);
        }
    }

    fn rejected(outcome: Outcome<OpeningStatus>) -> Outcome<OpeningStatus> {
        outcome
    }
}

/// Plans the opening balance transfer as if the account were already open.
fn plan_balance(
    view: View<'_>,
    event: &AccountOpening,
    account: AccountPlan,
    timestamp: Timestamp,
) -> Result<OpeningPlan, Outcome<OpeningStatus>> {
    let transfer = event.transfer(&account.account);
    let mut overlay = view.overlay.cloned().unwrap_or_default();
    overlay.open(view.book, &account);
    let view = View { overlay: Some(&overlay), ..view };
    let (timestamp_after, chain, originator) =
        (next_timestamp(timestamp), Timestamp::ZERO, Originator::Client);
    let request =
        TransferRequest { transfer: &transfer, timestamp: timestamp_after, chain, initiator: originator };
    match view.plan_in_command(request, (&[], 0)) {
        Ok(plan) => Ok(OpeningPlan { transfer: Some(plan), account }),
        Err(rejection) => {
            let status = OpeningStatus {
                account: CreateAccountStatus::OpeningBalanceRefused,
                transfer: Some(rejection.status),
            };
            Err(reject(status, timestamp))
        }
    }
}
