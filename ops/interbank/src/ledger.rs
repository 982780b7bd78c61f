//! A payment's transfers in the ledger, and what their statuses mean for the payment.
//!
//! Each transfer is sent in a call of its own. The client merges concurrent calls into batches, and an
//! unavailable shard delays only the payments that need it.

use crate::config::SchemeAccounts;
use crate::customer_account::{is_customer_account, is_customer_account_id};
use crate::error::{InterbankError, Invalid, Unavailable};
use crate::ids::{ConsumedTransferIdCounts, PaymentId};
use crate::iso::reason;
use crate::ledger_client::LedgerClient;
use crate::machine::{CreditTarget, PaymentEvent, PaymentPhase, PaymentPosting};
use crate::merged_lookup::MergedLookup;
use crate::payment::{PaymentKind, PaymentReason, PaymentRecord, saturating_to_i128};
use crate::record_log::account_customer_number;
use fen_api::ClientError;
use fen_book::{
    Account, AccountFilter, AccountFlags, AccountId, Amount, Code, CreateTransferStatus, LedgerCode,
    LoanNumber, QueryFilter, Timestamp, Transfer, TransferFlags,
};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The first of the payments' transfer codes, which follow the order of `PaymentKind`. The next two constants are the
/// codes for transfers between a customer and the bank's own accounts.
const FIRST_PAYMENT_TRANSFER_CODE: u16 = 9_730;
const IN_DOUBT_TRANSFER_CODE: u16 = 9_734;
const SUSPENSE_TO_CUSTOMER_CODE: u16 = 9_735;
/// The code of the transfer of zero that records the time in a payment's message id.
const MESSAGE_TIME_CODE: u16 = 9_736;
/// The code of the settlement account, if the program opens it. The other two accounts have the next two codes.
const FIRST_SCHEME_ACCOUNT_CODE: u16 = 9_730;

/// The facts about a loan that payments need.
#[derive(Debug)]
pub(crate) struct LoanPaymentDetails {
    pub(crate) account: AccountId,
    pub(crate) disbursed_amount: u128,
    pub(crate) is_repayable: bool,
}

/// The bank's money at the clearing house, according to the ledger.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct SettlementPosition {
    pub(crate) posted_balance: i128,
    /// The sum reserved for outgoing payments.
    pub(crate) reserved_for_outgoing: i128,
}

/// The ledger records of a posted incoming payment or return.
#[derive(Debug)]
pub(crate) struct RecordedCredit {
    /// The account that the settlement account paid.
    pub(crate) account: AccountId,
    pub(crate) movements: CreditMovements,
}

/// The transfers that moved the money of an incoming payment or return after it was credited.
#[derive(Debug)]
pub(crate) struct CreditMovements {
    /// The attempt that moved the money out of the suspense account, and the account that received it.
    pub(crate) assignment: Option<(u32, AccountId)>,
    /// The last attempt to return the payment that has a reservation, and that reservation.
    pub(crate) latest_return: Option<(u32, Transfer)>,
}

/// The result of a posting: the event for the state machine, and the reason if the ledger rejected it.
pub(crate) type PostingResult = (PaymentEvent, Option<PaymentReason>);

/// The ledger of one scheme's currency.
pub(crate) struct SchemeLedger {
    client: Box<dyn LedgerClient>,
    currency: LedgerCode,
    accounts: SchemeAccounts,
    account_lookups: MergedLookup<AccountId, Account>,
    name_lookups: MergedLookup<u64, String>,
}

impl SchemeLedger {
    pub(crate) fn new(client: Box<dyn LedgerClient>, currency: LedgerCode, accounts: SchemeAccounts) -> Self {
        Self {
            client,
            currency,
            accounts,
            account_lookups: MergedLookup::default(),
            name_lookups: MergedLookup::default(),
        }
    }

    /// Opens the scheme's accounts where they are missing, and checks that they can take every posting.
    pub(crate) async fn ensure_scheme_accounts(&self) -> Result<(), InterbankError> {
        let ids = [self.accounts.settlement, self.accounts.in_doubt, self.accounts.suspense];
        let found = self.client.lookup_accounts(&ids).await?;
        let limits =
            AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS.with(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS);
        for ((id, found), code) in ids.into_iter().zip(found).zip(FIRST_SCHEME_ACCOUNT_CODE..) {
            if let Some(account) = found {
                if account.ledger != self.currency || account.flags.intersects(limits) {
                    return Err(Invalid::SchemeAccount(id).into());
                }
                // Only log the error: a standby instance must still take over, so that the other payments continue.
                if account.flags.contains(AccountFlags::CLOSED) {
                    tracing::error!(%id, "the account is closed; payments that need it stall or are rejected");
                }
                continue;
            }
            let account = Account { id, ledger: self.currency, code: Code::new(code), ..Account::default() };
            for outcome in self.client.create_accounts(&[account]).await? {
                use fen_book::CreateAccountStatus::{Created, Exists};
                if !matches!(outcome.status, Created | Exists) {
                    return Err(Unavailable::AccountNotOpened(id, outcome.status).into());
                }
            }
        }
        Ok(())
    }

    pub(crate) async fn fetch_settlement_position(&self) -> Result<SettlementPosition, InterbankError> {
        let account = self.client.lookup_accounts(&[self.accounts.settlement]).await?.pop().flatten();
        let account = account.ok_or(Unavailable::MissingAccount(self.accounts.settlement))?;
        Ok(SettlementPosition {
            posted_balance: saturating_to_i128(account.debits_posted.get())
                - saturating_to_i128(account.credits_posted.get()),
            reserved_for_outgoing: saturating_to_i128(account.credits_pending.get()),
        })
    }

    /// Returns whether an account exists and is a customer's. This needs only its shard.
    pub(crate) async fn has_customer_account(&self, id: AccountId) -> Result<bool, InterbankError> {
        if !is_customer_account_id(id) {
            return Ok(false);
        }
        let account = self
            .account_lookups
            .get(id, |ids| Box::pin(async move { self.client.lookup_accounts(&ids).await }));
        Ok(account.await?.as_ref().is_some_and(is_customer_account))
    }

    /// Returns the name in the record of an account's holder.
    pub(crate) async fn fetch_holder_name(&self, id: AccountId) -> Result<Option<String>, InterbankError> {
        let customer = account_customer_number(id.get());
        self.name_lookups.get(customer, |customers| self.client.lookup_customer_names(customers)).await
    }

    pub(crate) async fn fetch_loan_payment_details(
        &self,
        id: u128,
    ) -> Result<Option<LoanPaymentDetails>, InterbankError> {
        #[derive(Deserialize)]
        struct LoanResponseFields {
            account_id: String,
            drawn: String,
            payoff: String,
        }
        if id == 0 || id == u128::MAX {
            return Ok(None);
        }
        let Some(text) = self.client.lookup_loans(&[LoanNumber(id)]).await?.pop().flatten() else {
            return Ok(None);
        };
        let facts = serde_json::from_str(&text).ok().and_then(|loan: LoanResponseFields| {
            let (account, disbursed_amount) = (loan.account_id.parse().ok()?, loan.drawn.parse().ok()?);
            Some(LoanPaymentDetails { account, disbursed_amount, is_repayable: loan.payoff != "0" })
        });
        facts.map(Some).ok_or(ClientError::Garbled("the loan is malformed").into())
    }

    fn build_transfer(&self, payment: &PaymentRecord, posting: PaymentPosting) -> Transfer {
        use {PaymentPosting as P, TransferFlags as F};
        let SchemeAccounts { settlement, in_doubt, suspense } = self.accounts;
        let customer = AccountId::new(payment.account);
        let reserved = match (payment.kind.is_outgoing(), payment.state.credit_target) {
            (true, _) => (customer, settlement),
            (false, CreditTarget::Suspense) => (settlement, suspense),
            (false, CreditTarget::Account | CreditTarget::Loan) => (settlement, customer),
        };
        let code = FIRST_PAYMENT_TRANSFER_CODE + payment.kind as u16;
        let ((debit, credit), flags, pending, code) = match posting {
            P::Reserve => (reserved, F::PENDING, None, code),
            P::Post => (reserved, F::POST_PENDING_TRANSFER, Some(P::Reserve), code),
            P::Void => (reserved, F::VOID_PENDING_TRANSFER, Some(P::Reserve), code),
            P::ReserveBankCover => ((in_doubt, settlement), F::PENDING, None, code),
            P::PostBankCover => {
                ((in_doubt, settlement), F::POST_PENDING_TRANSFER, Some(P::ReserveBankCover), code)
            }
            P::VoidBankCover => {
                ((in_doubt, settlement), F::VOID_PENDING_TRANSFER, Some(P::ReserveBankCover), code)
            }
            P::PayFromInDoubtAccount => ((in_doubt, settlement), F::NONE, None, code),
            P::RecoverFromPayer(_) => ((customer, in_doubt), F::NONE, None, IN_DOUBT_TRANSFER_CODE),
            P::CreditSuspense => ((settlement, suspense), F::NONE, None, code),
            P::AssignFromSuspense(_) | P::RepayLoan => {
                ((suspense, customer), F::NONE, None, SUSPENSE_TO_CUSTOMER_CODE)
            }
        };
        Transfer {
            id: payment.transfer_id(posting),
            debit_account_id: debit,
            credit_account_id: credit,
            amount: Amount::new(payment.terms.amount),
            pending_id: pending.map_or_default(|pending| payment.transfer_id(pending)),
            // Links a return with its payment in the customer's statement.
            user_data_128: payment.follow_up.original_payment_id.unwrap_or(payment.id).get(),
            ledger: self.currency,
            code: Code::new(code),
            flags,
            ..Transfer::default()
        }
    }

    /// Makes a posting, or finds that it was made before. After an error the outcome is unknown.
    pub(crate) async fn submit_posting(
        &self,
        payment: &mut PaymentRecord,
        posting: PaymentPosting,
    ) -> Result<PostingResult, InterbankError> {
        use {CreateTransferStatus as S, PaymentPosting as P};
        if posting == P::RepayLoan {
            return self.submit_loan_repayment(payment).await;
        }
        let status = loop {
            let outcomes = self.client.create_transfers(&[self.build_transfer(payment, posting)]).await?;
            let outcome = outcomes.first().ok_or(ClientError::Garbled("the response has no result"))?;
            if posting == P::Reserve && payment.kind.is_outgoing() && outcome.timestamp != Timestamp::ZERO {
                payment.created_ms = i64::try_from(outcome.timestamp.get() / 1_000_000).unwrap_or(i64::MAX);
            }
            if outcome.status != S::IdAlreadyFailed
                || !payment.follow_up.consumed_ids.try_advance_transfer_id(posting)
            {
                break outcome.status;
            }
        };
        let exists = status.means_id_is_used() && status != S::IdAlreadyFailed;
        let event = match (posting, status) {
            // An order with other details must not adopt the reservation of an earlier one.
            (P::Reserve, _) if exists && (status == S::Exists || !payment.kind.is_outgoing()) => {
                // The user data of a return depends on whether the journal has the returned payment. The ledger compares
                // it after the accounts and the amount.
                let is_same_return = payment.kind == PaymentKind::IncomingReturn
                    && status == S::ExistsWithDifferentUserData128;
                let open = if status == S::Exists || is_same_return {
                    PaymentEvent::ActionSucceeded
                } else {
                    PaymentEvent::ActionRejected
                };
                payment.follow_up.may_predate_journal |= payment.kind.is_outgoing();
                self.find_reservation_outcome(payment).await?.unwrap_or(open)
            }
            (_, S::Created)
            | (P::Post | P::PostBankCover, S::PendingTransferAlreadyPosted)
            | (P::Void | P::VoidBankCover, S::PendingTransferAlreadyVoided | S::PendingTransferExpired) => {
                PaymentEvent::ActionSucceeded
            }
            // Only the service's own post proves a settlement. If another client posted the reservation, the payment stalls.
            (P::Void, S::PendingTransferAlreadyPosted)
                if payment.state.phase == PaymentPhase::ReleasingPayerFunds =>
            {
                let own_post = self.find_transfer(payment, P::Post).await?;
                if own_post.is_some() { PaymentEvent::AlreadyPosted } else { PaymentEvent::HoldRequired }
            }
            (P::Void | P::VoidBankCover, S::PendingTransferAlreadyPosted) => PaymentEvent::AlreadyPosted,
            (P::RecoverFromPayer(_), S::IdAlreadyFailed) => PaymentEvent::IdAlreadyConsumed,
            (P::CreditSuspense, _) if exists && payment.follow_up.may_predate_journal => {
                PaymentEvent::AlreadyPosted
            }
            // The money has gone to another account. A rejection would allow another attempt, so the payment stalls.
            (P::AssignFromSuspense(_), S::ExistsWithDifferentCreditAccountId) => PaymentEvent::HoldRequired,
            // The other event may or may not have been posted.
            (_, S::IdUsedByAnotherPayer) if posting != P::Reserve => PaymentEvent::HoldRequired,
            _ if exists && posting != P::Reserve => PaymentEvent::ActionSucceeded,
            // The cover (the bank's own reservation) may still be open. A direct transfer in its place would leave it
            // reserved forever.
            (P::PostBankCover, _)
                if ![S::PendingTransferAlreadyVoided, S::PendingTransferNotFound].contains(&status) =>
            {
                PaymentEvent::HoldRequired
            }
            _ => PaymentEvent::ActionRejected,
        };
        // A void follows a stored state, so a reservation that is found voided proves that the journal lost that state.
        if !payment.kind.is_outgoing() && event == PaymentEvent::AlreadyVoided {
            payment.follow_up.may_predate_journal = true;
        }
        // A payment without a usable reservation can have settled into the suspense account all the same.
        if payment.kind == PaymentKind::Incoming
            && payment.follow_up.may_predate_journal
            && posting == P::Reserve
            && (event == PaymentEvent::AlreadyVoided || status == S::IdAlreadyFailed)
        {
            payment.state.is_presettled = self.has_suspense_credit(payment).await?;
        }
        // If the closed account is the bank's own, do not report to the other bank that the customer's account is
        // closed.
        let own_account_closed = if payment.kind.is_outgoing() {
            S::CreditAccountAlreadyClosed
        } else {
            S::DebitAccountAlreadyClosed
        };
        let code =
            if status == own_account_closed { reason::REASON_NOT_SPECIFIED } else { reason_code(status) };
        let reason = PaymentReason::new(code, format!("the ledger returned {status}"));
        Ok((event, (event != PaymentEvent::ActionSucceeded).then_some(reason)))
    }

    /// Records the time in an outgoing payment's message id, unless the ledger has one, and returns the recorded time. If
    /// the ledger rejects the record, it does so for good.
    pub(crate) async fn record_message_time(
        &self,
        id: PaymentId,
        time_ms: i64,
    ) -> Result<Option<i64>, InterbankError> {
        let (id, SchemeAccounts { in_doubt, suspense, .. }) = (id.message_time_record_id(), self.accounts);
        let record = Transfer {
            user_data_64: time_ms.cast_unsigned(),
            code: Code::new(MESSAGE_TIME_CODE),
            ..Transfer::payment(id, in_doubt, suspense, Amount::ZERO, self.currency)
        };
        self.client.create_transfers(&[record]).await?;
        let recorded = self.client.lookup_transfers(&[id]).await?.pop().flatten();
        Ok(recorded.map(|record| record.user_data_64.cast_signed()))
    }

    /// Returns one of the payment's transfers. A reservation is returned in any state. If the transfer does not exist,
    /// this needs every shard.
    pub(crate) async fn find_transfer(
        &self,
        payment: &PaymentRecord,
        posting: PaymentPosting,
    ) -> Result<Option<Transfer>, InterbankError> {
        Ok(self.client.lookup_transfers(&[payment.transfer_id(posting)]).await?.pop().flatten())
    }

    /// Returns whether an account has a transfer of a payment at or after `since_ms`. This needs only the account's
    /// shard, and reads the account's entries since that time.
    pub(crate) async fn has_linked_transfer(
        &self,
        payment: &PaymentRecord,
        account: AccountId,
        since_ms: i64,
    ) -> Result<bool, InterbankError> {
        self.has_linked_entry(payment, AccountFilter::of(account), since_ms).await
    }

    /// Returns whether an assignment or a return at or after `since_ms` may have taken the money of a credited payment
    /// from the account where its record has it. This needs only that account's shard.
    pub(crate) async fn may_have_credit_movements(
        &self,
        payment: &PaymentRecord,
        since_ms: i64,
    ) -> Result<bool, InterbankError> {
        let mut holder = AccountId::new(payment.account);
        if payment.state.phase == PaymentPhase::Suspense {
            holder = self.accounts.suspense;
            // A cross-shard assignment is reserved without an entry until the payee's shard decides. The balance is read
            // before the entries, so that an assignment that completes in between is in one of them.
            let suspense = self.client.lookup_accounts(&[holder]).await?.pop().flatten();
            if suspense.is_none_or(|account| !account.debits_pending.is_zero()) {
                return Ok(true);
            }
        }
        let debits = AccountFilter { credits: false, ..AccountFilter::of(holder) };
        self.has_linked_entry(payment, debits, since_ms).await
    }

    async fn has_linked_entry(
        &self,
        payment: &PaymentRecord,
        entries: AccountFilter,
        since_ms: i64,
    ) -> Result<bool, InterbankError> {
        let timestamp_min = Timestamp::new(u64::try_from(since_ms).unwrap_or(0).saturating_mul(1_000_000));
        for user_data_128 in payment.ledger_links() {
            let filter = AccountFilter { user_data_128, timestamp_min, limit: 1, ..entries };
            if !self.client.account_transfers(&filter).await?.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the transfers of a payment and of its returns. This needs every shard.
    async fn query_linked_transfers(&self, user_data_128: u128) -> Result<Vec<Transfer>, InterbankError> {
        let limit = u32::try_from(fen_book::EVENTS_MAX).unwrap_or(u32::MAX);
        let filter = QueryFilter { user_data_128, limit, ..QueryFilter::default() };
        // A query returns each leg of a cross-shard transfer, even of a rejected one. The first leg has the transfer's
        // id, and a lookup of that id returns the transfer as it was sent, or nothing if it was rejected.
        let legs = self.client.query_transfers(&filter).await?;
        let ids: Vec<_> = legs
            .iter()
            .filter(|leg| !fen_book::clearing::is_clearing(leg.debit_account_id))
            .map(|leg| leg.id)
            .collect();
        if ids.is_empty() {
            return Ok(Vec::new());
        }
        Ok(self.client.lookup_transfers(&ids).await?.into_iter().flatten().collect())
    }

    /// Returns whether an incoming payment was credited to the suspense account without a reservation.
    async fn has_suspense_credit(&self, payment: &PaymentRecord) -> Result<bool, InterbankError> {
        let transfers = self.query_linked_transfers(payment.id.get()).await?;
        Ok(transfers.iter().any(|transfer| {
            transfer.debit_account_id == self.accounts.settlement
                && transfer.credit_account_id == self.accounts.suspense
                && !transfer
                    .flags
                    .intersects(TransferFlags::PENDING.with(TransferFlags::VOID_PENDING_TRANSFER))
        }))
    }

    /// Finds where the money of an incoming payment or return went, if the result of a posting shows that the ledger
    /// had credited it before.
    pub(crate) async fn find_recorded_credit(
        &self,
        payment: &PaymentRecord,
        posting: PaymentPosting,
        event: PaymentEvent,
    ) -> Result<Option<RecordedCredit>, InterbankError> {
        use PaymentPosting as P;
        if event != PaymentEvent::AlreadyPosted
            || payment.kind.is_outgoing()
            || !matches!(posting, P::Reserve | P::CreditSuspense)
        {
            return Ok(None);
        }
        let credit = self.find_transfer(payment, posting).await?;
        let credit = credit.ok_or(ClientError::Garbled("the earlier credit is missing"))?;
        // The transfers of an incoming return have the id of its payment only if the journal had that payment.
        let mut links = payment.ledger_links();
        links.insert(credit.user_data_128);
        let movements = self.find_credit_movements(payment, links).await?;
        Ok(Some(RecordedCredit { account: credit.credit_account_id, movements }))
    }

    /// Finds a payment's assignment and return among the transfers with one of `links` as their user data. This needs
    /// every shard.
    pub(crate) async fn find_credit_movements(
        &self,
        payment: &PaymentRecord,
        links: BTreeSet<u128>,
    ) -> Result<CreditMovements, InterbankError> {
        let mut transfers = Vec::new();
        for user_data_128 in links {
            transfers.append(&mut self.query_linked_transfers(user_data_128).await?);
        }
        let assignment = transfers
            .iter()
            .filter(|transfer| transfer.code == Code::new(SUSPENSE_TO_CUSTOMER_CODE))
            .find_map(|transfer| {
                let (_, attempt) = payment.id.identify_transfer(transfer.id)?;
                Some((attempt, transfer.credit_account_id))
            });
        let return_code = Code::new(FIRST_PAYMENT_TRANSFER_CODE + PaymentKind::OutgoingReturn as u16);
        let latest_return = transfers
            .iter()
            .filter(|transfer| {
                transfer.code == return_code && transfer.flags.contains(TransferFlags::PENDING)
            })
            .filter_map(|transfer| Some((payment.id.identify_return(transfer.id)?, *transfer)))
            .max_by_key(|(attempt, _)| *attempt);
        Ok(CreditMovements { assignment, latest_return })
    }

    /// Finds out whether a reservation that already exists has been posted, voided or taken over by the bank.
    async fn find_reservation_outcome(
        &self,
        payment: &mut PaymentRecord,
    ) -> Result<Option<PaymentEvent>, InterbankError> {
        let ids = [PaymentPosting::Post, PaymentPosting::Void].map(|posting| payment.transfer_id(posting));
        let found = self.client.lookup_transfers(&ids).await?;
        let events = [PaymentEvent::AlreadyPosted, PaymentEvent::AlreadyVoided];
        let outcome =
            found.iter().zip(events).find(|(transfer, _)| transfer.is_some()).map(|(_, event)| event);
        if outcome == Some(PaymentEvent::AlreadyPosted) || !payment.kind.is_outgoing() {
            return Ok(outcome);
        }
        // A void does not imply a rejection: the payer is also released while the payment is in doubt.
        Ok(self.find_in_doubt_outcome(payment).await?.or(outcome))
    }

    /// Finds an outgoing payment's transfers on the account for payments in doubt, and restores their attempt numbers,
    /// so that repeating them posts nothing.
    ///
    /// A lookup by id is not enough, because it cannot distinguish an id that a rejection consumed from an unused one.
    async fn find_in_doubt_outcome(
        &self,
        payment: &mut PaymentRecord,
    ) -> Result<Option<PaymentEvent>, InterbankError> {
        use PaymentPosting as P;
        let transfers =
            self.query_linked_transfers(self.build_transfer(payment, P::Reserve).user_data_128).await?;
        // Returns of the payment have the same user data, so only the derived id identifies a transfer.
        let found: Vec<(PaymentPosting, u32)> = transfers
            .iter()
            .filter(|transfer| {
                transfer.debit_account_id == self.accounts.in_doubt
                    || (transfer.debit_account_id == AccountId::new(payment.account)
                        && transfer.code == Code::new(IN_DOUBT_TRANSFER_CODE))
            })
            .filter_map(|transfer| payment.id.identify_transfer(transfer.id))
            .collect();
        let last_attempt = |is_wanted: fn(PaymentPosting) -> bool| {
            found.iter().filter(|(posting, _)| is_wanted(*posting)).map(|(_, attempt)| *attempt).max()
        };
        let cover = last_attempt(|posting| posting == P::ReserveBankCover);
        let is_cover_voided = last_attempt(|posting| posting == P::VoidBankCover).is_some();
        let paid = last_attempt(|posting| posting == P::PayFromInDoubtAccount);
        let collection = last_attempt(|posting| matches!(posting, P::RecoverFromPayer(_)));
        payment.follow_up.consumed_ids =
            ConsumedTransferIdCounts::after_attempts(cover.unwrap_or(0), paid.unwrap_or(0));
        payment.state.rejected_attempts = collection.unwrap_or(0);
        Ok(match (cover.is_some() && !is_cover_voided, paid.is_some()) {
            (true, true) => Some(PaymentEvent::CoverAlreadyPosted),
            (true, false) => Some(PaymentEvent::AlreadyCovered),
            (false, true) => Some(PaymentEvent::AlreadyPaidByBank),
            (false, false) => None,
        })
    }

    async fn submit_loan_repayment(&self, payment: &PaymentRecord) -> Result<PostingResult, InterbankError> {
        let event = json!({
            "id": payment.transfer_id(PaymentPosting::RepayLoan).to_string(),
            "loan_id": payment.loan.unwrap_or_default().to_string(),
            "amount": payment.terms.amount.to_string(),
        });
        let response = self.client.execute(&json!({"op": "repay", "events": [event]}).to_string()).await?;
        let result: Value = serde_json::from_str(&response).unwrap_or_default();
        match result["results"][0]["status"].as_str() {
            Some("created" | "exists") => Ok((PaymentEvent::ActionSucceeded, None)),
            Some(status) => {
                let text = format!("the loan returned {status}; the money stays in the borrower's account");
                Ok((
                    PaymentEvent::ActionRejected,
                    Some(PaymentReason::new(reason::REASON_NOT_SPECIFIED, text)),
                ))
            }
            None => Err(Unavailable::UnexpectedResponse { response }.into()),
        }
    }
}

/// Returns the ISO 20022 reason code for a rejection by the ledger.
fn reason_code(status: CreateTransferStatus) -> &'static str {
    use CreateTransferStatus as S;
    let table: [(&[S], &str); 7] = [
        (&[S::ExceedsCredits, S::ExceedsHolds], reason::INSUFFICIENT_FUNDS),
        (
            &[
                S::DebitAccountNotFound,
                S::CreditAccountNotFound,
                S::DebitAccountIdMustNotBeZero,
                S::CreditAccountIdMustNotBeZero,
                S::DebitAccountIsAControlAccount,
                S::CreditAccountIsAControlAccount,
            ],
            reason::INCORRECT_ACCOUNT,
        ),
        (
            &[S::DebitAccountAlreadyClosed, S::CreditAccountAlreadyClosed, S::CustomerIsClosed],
            reason::CLOSED_ACCOUNT,
        ),
        (&[S::DebitAccountIsDormant, S::CustomerMayNotPay], reason::BLOCKED_ACCOUNT),
        (
            &[S::AccountsMustHaveTheSameLedger, S::TransferMustHaveTheSameLedgerAsAccounts],
            reason::CURRENCY_NOT_ALLOWED,
        ),
        (&[S::PayeeNotAllowed, S::OutsideDatesOfRule], reason::TRANSACTION_FORBIDDEN),
        (&[S::IdAlreadyFailed], reason::REASON_NOT_SPECIFIED),
    ];
    match table.into_iter().find(|(statuses, _)| statuses.contains(&status)) {
        Some((_, code)) => code,
        None if status.means_id_is_used() => reason::DUPLICATE_TRANSACTION,
        None if S::RESTRICTION_REJECTIONS.contains(&status) || status == S::ExceedsDebits => {
            reason::AMOUNT_NOT_ALLOWED
        }
        None => reason::REASON_NOT_SPECIFIED,
    }
}
