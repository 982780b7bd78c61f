//! `open_accounts`: accounts with limits and opening balances.

use super::accounts::check_envelope;
use super::{Batch, EventPosition};
use crate::account::AccountFlags;
use crate::bank_ids::Asker;
use crate::book::Book;
use crate::opening::{AccountOpening, after};
use crate::outcome::{OpeningStatus, Outcome};
use crate::plan::{AccountOrder, AccountPlan, Overlay, TransferOrder, TransferPlan, View, refuse};
use crate::quantity::Stamp;
use crate::status::{CreateAccountStatus, CreateTransferStatus};

/// An account, and the transfer of its opening balance.
pub(crate) struct OpeningPlan {
    account: AccountPlan,
    transfer: Option<TransferPlan>,
}

/// See [`Batch`].
pub(crate) struct OpeningBatch;

const fn only(account: CreateAccountStatus) -> OpeningStatus {
    OpeningStatus { account, transfer: None }
}

impl Batch for OpeningBatch {
    type Event = AccountOpening;
    type Plan = OpeningPlan;
    type Status = OpeningStatus;
    type Answer = Outcome<OpeningStatus>;

    const STAMPS_EACH: u64 = 2;
    const LINKED_EVENT_FAILED: OpeningStatus = only(CreateAccountStatus::LinkedEventFailed);
    const LINKED_EVENT_CHAIN_OPEN: OpeningStatus = only(CreateAccountStatus::LinkedEventChainOpen);

    fn is_linked(event: &AccountOpening) -> bool {
        event.account.flags.contains(AccountFlags::LINKED)
    }

    fn plan(
        view: View<'_>,
        events: &[AccountOpening],
        place: EventPosition,
    ) -> Result<OpeningPlan, Outcome<OpeningStatus>> {
        let event = &events[place.index];
        let stamp = place.stamp();
        if let Some(status) = check_envelope(&events[0].account, &event.account, place.stamps) {
            return Err(refuse(only(status), stamp));
        }
        let order = AccountOrder { account: &event.account, opening: Some(event), stamp };
        let account = view
            .plan_account(order)
            .map_err(|no| Outcome { timestamp: no.timestamp, status: only(no.status) })?;
        if !event.has_balance() {
            return Ok(OpeningPlan { account, transfer: None });
        }
        plan_balance(view, event, account, stamp)
    }

    fn preview(overlay: &mut Overlay, book: &Book, plan: &OpeningPlan) {
        overlay.open(book, &plan.account);
        if let Some(transfer) = &plan.transfer {
            overlay.post(book, transfer);
        }
    }

    fn stamp(plan: &OpeningPlan) -> Stamp {
        plan.account.account.timestamp
    }

    fn post(book: &mut Book, plan: &OpeningPlan) -> Outcome<OpeningStatus> {
        book.open(&plan.account);
        if let Some(transfer) = &plan.transfer {
            book.post_for_client(transfer);
        }
        Outcome { timestamp: plan.account.account.timestamp, status: only(CreateAccountStatus::Created) }
    }

    fn note_refusal(book: &mut Book, event: &AccountOpening, status: OpeningStatus) {
        if status.transfer.is_some_and(CreateTransferStatus::burns_id) {
            book.burn(event.transfer_id);
        }
    }

    fn refused(outcome: Outcome<OpeningStatus>) -> Outcome<OpeningStatus> {
        outcome
    }
}

/// Plans the opening balance's transfer as if the account were open already.
fn plan_balance(
    view: View<'_>,
    event: &AccountOpening,
    account: AccountPlan,
    stamp: Stamp,
) -> Result<OpeningPlan, Outcome<OpeningStatus>> {
    let transfer = event.transfer(&account.account);
    let mut overlay = view.overlay.cloned().unwrap_or_default();
    overlay.open(view.book, &account);
    let view = View { overlay: Some(&overlay), ..view };
    let (stamp_after, chain, asker) = (after(stamp), Stamp::ZERO, Asker::Client);
    let order = TransferOrder { transfer: &transfer, stamp: stamp_after, chain, asker };
    match view.plan_among(order, (&[], 0)) {
        Ok(plan) => Ok(OpeningPlan { transfer: Some(plan), account }),
        Err(no) => {
            let status = OpeningStatus {
                account: CreateAccountStatus::OpeningBalanceRefused,
                transfer: Some(no.status),
            };
            Err(refuse(status, stamp))
        }
    }
}
