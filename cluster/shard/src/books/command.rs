//! The commands in a shard's log. [`ShardCommand::decode`] maps a kind number to a command, both for the leader's check
//! (`proposer/check.rs`) and for every replica ([`super::ShardLedger::apply`]).
//!
//! **Invariant.** A body that `decode` rejects stops the replica, whatever its state. The other bodies stay encoded,
//! because a shard may reject their command before it reads them, and the book accepts a malformed command as one
//! without effect.

use super::products::ConditionalProduct;
use super::split_command::{SplitCommand, SplitStep};
use crate::conversion_ids::DayEndWithLoanIds;
use crate::customer_records::{CustomerRecordsCommand, DescribedBody};
use crate::kind;
use crate::setting_requests::IdentifiedSetting;
use crate::slot_check::SlotCheckedBody;
use zerocopy::FromBytes as _;

/// A command in a shard's log. [`kind`] describes each one.
pub(crate) enum ShardCommand<'a> {
    // The first five wrap another command.
    Described(DescribedBody<'a>),
    SlotChecked(SlotCheckedBody<'a>),
    IdentifiedSetting(IdentifiedSetting<'a>),
    DayEndWithLoanIds(DayEndWithLoanIds<'a>),
    ConditionalProduct(ConditionalProduct<'a>),
    Split(SplitStep, Box<SplitCommand>),
    CustomerRecords(Box<CustomerRecordsCommand>),
    RecoveredReceivablePayment,
    RecoveredReservation,
    RecoveredAccounts,
    SetCaller,
    ChangeForwardingRecords,
    AdvanceBackfillStage,
    RegisterIds,
    LendingQuota,
    Ledger(LedgerCommand),
}

/// A command that reaches the ledger only after the checks of ownership, access and quotas.
#[derive(Clone, Copy)]
pub(crate) enum LedgerCommand {
    CrossShard(CrossShardStep),
    Transactions,
    ActivateBehaviour,
    ReplaceGrants,
    DailyAllowance,
    /// Any other kind. The book decodes it, and rejects a kind that it does not know.
    Book,
}

/// A step of a cross-shard transfer.
#[derive(Clone, Copy)]
pub(crate) enum CrossShardStep {
    Reserve,
    /// Like `Reserve`, for a step that a lost shard had taken, and that cannot wait.
    RepeatReserve,
    ApplyLeg,
    AbandonLeg,
    Decide,
    AcceptRanges,
    EndLeg,
    RecordLegEnd,
}

/// A body that does not match its kind. The field names the part that is malformed.
#[derive(Debug, thiserror::Error)]
#[error("malformed {0}")]
pub(crate) struct MalformedCommand(&'static str);

impl<'a> ShardCommand<'a> {
    #[inline]
    pub(crate) fn decode(number: u16, body: &'a [u8]) -> Result<Self, MalformedCommand> {
        let cross_shard = |step| Self::Ledger(LedgerCommand::CrossShard(step));
        Ok(match number {
            kind::DESCRIBED_TRANSFERS => {
                Self::Described(DescribedBody::decode(body).ok_or(MalformedCommand("descriptions"))?)
            }
            kind::SLOT_CHECKED => {
                Self::SlotChecked(SlotCheckedBody::decode(body).ok_or(MalformedCommand("slot check"))?)
            }
            kind::IDENTIFIED_SETTING => Self::IdentifiedSetting(
                IdentifiedSetting::decode(body).ok_or(MalformedCommand("request id"))?,
            ),
            kind::DAY_END_WITH_LOAN_IDS => {
                Self::DayEndWithLoanIds(DayEndWithLoanIds::decode(body).ok_or(MalformedCommand("loan ids"))?)
            }
            kind::CONDITIONAL_PRODUCT => Self::ConditionalProduct(
                ConditionalProduct::decode(body).ok_or(MalformedCommand("conditional product command"))?,
            ),
            kind::SPLIT_RELEASE_SLOTS => Self::decode_split(SplitStep::ReleaseSlots, body)?,
            kind::SPLIT_TAKE_OVER => Self::decode_split(SplitStep::TakeOver, body)?,
            kind::SPLIT_STOP_SERVING => Self::decode_split(SplitStep::StopServing, body)?,
            kind::SPLIT_RESUME => Self::decode_split(SplitStep::Resume, body)?,
            kind::CUSTOMER_RECORDS => Self::CustomerRecords(Box::new(
                CustomerRecordsCommand::decode(body).ok_or(MalformedCommand("customer command"))?,
            )),
            kind::RECOVERED_RECEIVABLE_PAYMENT => Self::RecoveredReceivablePayment,
            kind::RECOVERED_RESERVATION => Self::RecoveredReservation,
            kind::RECOVERED_ACCOUNTS => Self::RecoveredAccounts,
            kind::SET_CALLER => Self::SetCaller,
            kind::CHANGE_FORWARDING_RECORDS => Self::ChangeForwardingRecords,
            kind::ADVANCE_BACKFILL_STAGE => Self::AdvanceBackfillStage,
            kind::REGISTER_IDS => Self::RegisterIds,
            kind::LENDING_QUOTA => Self::LendingQuota,
            kind::RESERVE_ON_SOURCE => cross_shard(CrossShardStep::Reserve),
            kind::APPLY_LEG_ON_TARGET => cross_shard(CrossShardStep::ApplyLeg),
            kind::ABANDON_LEG_ON_TARGET => cross_shard(CrossShardStep::AbandonLeg),
            kind::DECIDE_ON_SOURCE => cross_shard(CrossShardStep::Decide),
            kind::ACCEPT_RANGES_ON_SOURCE => cross_shard(CrossShardStep::AcceptRanges),
            kind::END_LEG_ON_TARGET => cross_shard(CrossShardStep::EndLeg),
            kind::RECORD_LEG_END_ON_SOURCE => cross_shard(CrossShardStep::RecordLegEnd),
            kind::START_TRANSACTIONS | kind::TRANSACTION_STEPS => Self::Ledger(LedgerCommand::Transactions),
            kind::ACTIVATE_BEHAVIOUR => Self::Ledger(LedgerCommand::ActivateBehaviour),
            kind::REPLACE_GRANTS => Self::Ledger(LedgerCommand::ReplaceGrants),
            kind::DAILY_ALLOWANCE => Self::Ledger(LedgerCommand::DailyAllowance),
            _book => Self::Ledger(LedgerCommand::Book),
        })
    }

    fn decode_split(step: SplitStep, body: &[u8]) -> Result<Self, MalformedCommand> {
        let command =
            SplitCommand::read_from_bytes(body).map_err(|_| MalformedCommand("shard split command"))?;
        Ok(Self::Split(step, Box::new(command)))
    }
}
