//! Stores the steps of a card transaction in the ledger, each atomically with the money that it moves.
//!
//! A transaction is a [record log](crate::record_log) on the cardholder's shard. The record of a step is a transfer
//! between the suspense account and the settlement account:
//!
//! | field | content |
//! |---|---|
//! | `amount` | the part that goes to suspense, usually zero |
//! | `user_data_128` | the hash of the message's id in the upper half, and its amount in the lower |
//! | `user_data_64` | the amount of the reservation after the step |
//! | `user_data_32` | from the highest byte: the decline reason; the type, plus 128 if final; the category in two bytes |

use super::config::CardsConfig;
use super::message::{CardMessage, CardMessageKind};
use super::registry::{BankCardAccounts, CardState, WRITE_CONFLICT_ATTEMPTS_MAX};
use super::transaction::{CardPostingPlan, CardStep, CardTransaction, DeclineReason};
use crate::error::{Conflict, InterbankError, Unavailable};
use crate::record_log::{
    AppendOutcome, RecordLog, RecordLogLedger, account_customer_number, hash_fields, split_high_low,
};
use crate::request::check_identifier;
use fen_book::{Amount, CreateTransferStatus as Status, TimeoutSeconds, Transfer, TransferFlags, TransferId};

const CARD_STEP_RECORD_CODE: u16 = 9_701;
const PURCHASE_CODE: u16 = 9_702;
const REFUND_CODE: u16 = 9_703;
const FINAL_MESSAGE_BIT: u8 = 128;
const NO_MERCHANT_CATEGORY: u16 = u16::MAX;

fn swap_debit_and_credit(transfer: &Transfer) -> Transfer {
    Transfer {
        debit_account_id: transfer.credit_account_id,
        credit_account_id: transfer.debit_account_id,
        ..*transfer
    }
}

fn encode(card: &CardState, step: &CardStep) -> Transfer {
    let message = step.message;
    let [high, low] = message.merchant_category.unwrap_or(NO_MERCHANT_CATEGORY).to_be_bytes();
    let kind = message.kind as u8 | if message.is_final { FINAL_MESSAGE_BIT } else { 0 };
    let record = Transfer {
        amount: Amount::new(step.suspense_amount),
        user_data_128: u128::from(message.message_id_hash) << 64 | message.amount,
        user_data_64: split_high_low(step.reserved_amount_after).1,
        user_data_32: u32::from_be_bytes([
            step.decline_reason.map_or(0, DeclineReason::number),
            kind,
            high,
            low,
        ]),
        ..card.zero_amount_transfer(CARD_STEP_RECORD_CODE)
    };
    if message.kind.is_credit() { swap_debit_and_credit(&record) } else { record }
}

fn decode(record: &Transfer) -> Option<CardStep> {
    let [decline_reason, kind, high, low] = record.user_data_32.to_be_bytes();
    let (message_id_hash, amount) = split_high_low(record.user_data_128);
    let message = CardMessage {
        message_id_hash,
        kind: CardMessageKind::ALL.into_iter().find(|known| *known as u8 == kind & !FINAL_MESSAGE_BIT)?,
        amount: amount.into(),
        merchant_category: Some(u16::from_be_bytes([high, low]))
            .filter(|category| *category != NO_MERCHANT_CATEGORY),
        is_final: kind & FINAL_MESSAGE_BIT != 0,
    };
    let decline_reason = match decline_reason {
        0 => None,
        number => Some(DeclineReason::from_number(number)?),
    };
    Some(CardStep {
        message,
        decline_reason,
        reserved_amount_after: record.user_data_64.into(),
        suspense_amount: record.amount.get(),
    })
}

/// A step and the state that it led to.
pub(super) type CardStepAndState = (CardStep, CardTransaction);

/// The events of one card transaction that have been read from or written to the ledger so far.
pub(super) struct CardTransactionHistory<'a> {
    ledger: &'a dyn RecordLogLedger,
    card: CardState,
    /// The hash of the card and the transaction's id. It is the `user_data_128` of the cardholder's transfers.
    pub(super) transaction_hash: u128,
    log: RecordLog,
    pub(super) entries: Vec<CardStepAndState>,
    /// The id of the latest reservation.
    pub(super) latest_reservation_id: TransferId,
}

impl<'a> CardTransactionHistory<'a> {
    pub(super) fn load(
        ledger: &'a dyn RecordLogLedger,
        card: CardState,
        transaction: &str,
    ) -> Result<Self, InterbankError> {
        check_identifier("transaction", transaction)?;
        let transaction_hash =
            hash_fields(&[b"transaction", &card.token.0.to_be_bytes(), transaction.as_bytes()]);
        let log = RecordLog::new(transaction_hash, account_customer_number(card.account.get()));
        let mut history = Self {
            ledger,
            card,
            transaction_hash,
            log,
            entries: Vec::new(),
            latest_reservation_id: TransferId::ZERO,
        };
        history.read_new_records()?;
        Ok(history)
    }

    pub(super) fn current_state(&self) -> CardTransaction {
        self.entries.last().map_or_default(|(_, state)| *state)
    }

    fn read_new_records(&mut self) -> Result<(), InterbankError> {
        for record in self.log.read_from_single_shard(self.ledger)? {
            self.push(decode(&record).ok_or(Unavailable::UnreadableRecord(record.id))?);
        }
        Ok(())
    }

    fn push(&mut self, step: CardStep) {
        let state = self.current_state();
        if step.reserved_amount_after != state.reserved_amount {
            self.latest_reservation_id = self.next_transfer_id(&step, b"reserve");
        }
        self.entries.push((step, state.apply_card_step(&step)));
    }

    /// Returns the id of a transfer of the next step. A rejection consumes the id, so each plan has ids of its own.
    fn next_transfer_id(&self, step: &CardStep, purpose: &[u8]) -> TransferId {
        let numbers = [
            self.transaction_hash,
            self.entries.len() as u128,
            step.message.message_id_hash.into(),
            step.reserved_amount_after,
            step.suspense_amount,
        ];
        TransferId::new(hash_fields(&[purpose, &numbers.map(u128::to_be_bytes).concat()]))
    }

    /// Returns the transfers on the cardholder's account. A reservation cannot change, so it is resolved and replaced.
    fn build_cardholder_transfers(&self, plan: &CardPostingPlan, expiry_seconds: u32) -> Vec<Transfer> {
        let (step, reserved) = (&plan.step, self.current_state().reserved_amount);
        let kind = step.message.kind;
        let has_refund_code = kind.is_credit() || kind == CardMessageKind::ReverseRefund;
        let transfer = |purpose: &[u8], amount: u128, flags: TransferFlags| Transfer {
            id: self.next_transfer_id(step, purpose),
            debit_account_id: self.card.account,
            credit_account_id: BankCardAccounts::for_currency(self.card.currency).settlement,
            amount: Amount::new(amount),
            user_data_128: self.transaction_hash,
            user_data_32: step
                .message
                .merchant_category
                .or(self.current_state().merchant_category)
                .unwrap_or_default()
                .into(),
            flags,
            ..self.card.zero_amount_transfer(if has_refund_code { REFUND_CODE } else { PURCHASE_CODE })
        };
        let mut transfers = Vec::new();
        if step.reserved_amount_after != reserved && reserved > 0 {
            let flags = match plan.posted_from_reservation {
                0 => TransferFlags::VOID_PENDING_TRANSFER,
                _ => TransferFlags::POST_PENDING_TRANSFER,
            };
            transfers.push(Transfer {
                pending_id: self.latest_reservation_id,
                ..transfer(b"resolve", plan.posted_from_reservation, flags)
            });
        }
        if step.reserved_amount_after != reserved && step.reserved_amount_after > 0 {
            let timeout = TimeoutSeconds::new(expiry_seconds);
            transfers.push(Transfer {
                timeout,
                ..transfer(b"reserve", step.reserved_amount_after, TransferFlags::PENDING)
            });
        }
        if plan.posted_without_reservation > 0 {
            let debit = transfer(b"direct", plan.posted_without_reservation, TransferFlags::NONE);
            transfers.push(if kind.is_credit() { swap_debit_and_credit(&debit) } else { debit });
        }
        transfers
    }

    fn append(&mut self, step: CardStep, transfers: &[Transfer]) -> Result<AppendOutcome, InterbankError> {
        let appended = self.log.append(self.ledger, &encode(&self.card, &step), transfers)?;
        match appended {
            AppendOutcome::Appended(_) => self.push(step),
            AppendOutcome::PositionTaken => self.read_new_records()?,
            AppendOutcome::LinkedTransferRejected(_) => {}
        }
        Ok(appended)
    }

    /// Tries to add a step for a message. Returns `false` if another step was added instead.
    fn try_append_step(
        &mut self,
        message: CardMessage,
        config: &CardsConfig,
    ) -> Result<bool, InterbankError> {
        let state = self.current_state();
        let terms = config
            .terms_for_category(self.card.programme, message.merchant_category.or(state.merchant_category));
        for plan in state.candidate_posting_plans(message, terms, self.card.is_blocked) {
            let mut appended =
                self.append(plan.step, &self.build_cardholder_transfers(&plan, terms.auth_expiry_seconds))?;
            if let AppendOutcome::LinkedTransferRejected(status) = appended {
                if matches!(
                    status,
                    Status::PendingTransferExpired
                        | Status::PendingTransferAlreadyVoided
                        | Status::PendingTransferAlreadyPosted
                ) {
                    let step = state.plan_without_postings(CardMessage::RESERVATION_TIMED_OUT, None).step;
                    self.append(CardStep { reserved_amount_after: 0, ..step }, &[])?;
                    return Ok(false);
                }
                if !message.kind.is_declinable() {
                    continue;
                }
                let reason = DeclineReason::from_transfer_status(status);
                appended = self.append(state.plan_without_postings(message, Some(reason)).step, &[])?;
            }
            return Ok(appended != AppendOutcome::PositionTaken);
        }
        Err(Unavailable::Unbookable.into())
    }

    /// Executes a message unless a step for it is already recorded. Returns the step with the resulting state, and
    /// whether the message is a duplicate.
    pub(super) fn execute(
        &mut self,
        message: CardMessage,
        config: &CardsConfig,
    ) -> Result<(CardStepAndState, bool), InterbankError> {
        let mut is_new = false;
        for _ in 0..WRITE_CONFLICT_ATTEMPTS_MAX {
            // An adjustment precedes any response and any other step, even if its message came before a crash.
            if let Some(adjustment) = self.current_state().due_adjustment() {
                self.try_append_step(adjustment, config)?;
                continue;
            }
            let mut entries = self
                .entries
                .iter()
                .skip_while(|(step, _)| step.message.message_id_hash != message.message_id_hash);
            match entries.next() {
                Some((step, state)) if step.message == message => {
                    let adjusted = entries.take_while(|(step, _)| step.message.is_adjustment()).last();
                    return Ok(((*step, adjusted.map_or(*state, |(_, state)| *state)), !is_new));
                }
                Some(_) => return Err(Conflict::MessageIdTaken.into()),
                None if self.current_state().is_ambiguous_reversal(message) => {
                    return Err(Conflict::NothingToRelease.into());
                }
                None => is_new = self.try_append_step(message, config)?,
            }
        }
        Err(Unavailable::Contention.into())
    }
}
