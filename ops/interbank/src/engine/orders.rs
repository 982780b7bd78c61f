//! Orders for outgoing payments.
//!
//! **Invariant.** Every order passes through here. Its payer is a customer, and has the name in that customer's record.

use super::{EngineFuture, PaymentEdit, PaymentEngine};
use crate::error::{Conflict, InterbankError, Invalid};
use crate::ids::{self, PaymentId};
use crate::iso::{NOT_PROVIDED, reason};
use crate::machine::{PaymentEvent, PaymentPosting, PaymentState};
use crate::payment::{PaymentKind, PaymentParty, PaymentReason, PaymentRecord, PaymentTerms};
use crate::store::StoreTable;
use fen_book::AccountId;
use fen_payments::values;
use serde::Deserialize;

const ORDER_ID_BYTES_MAX: usize = 256;

/// An order, as the API receives it.
#[derive(Clone, Default, Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct OrderRequest {
    /// The idempotency key. With `loan`, the default is `loan-` and the loan's id.
    pub(crate) id: Option<String>,
    /// The amount to pay. With `loan`, the default is the amount disbursed.
    pub(crate) amount: Option<String>,
    pub(crate) currency: Option<String>,
    /// The payer. Its name is replaced by the one in the customer's record.
    pub(crate) debtor: PaymentParty,
    pub(crate) creditor: PaymentParty,
    pub(crate) remittance: Option<String>,
    pub(crate) reference: Option<String>,
    pub(crate) end_to_end_id: Option<String>,
    /// The disbursed loan that this order pays out.
    pub(crate) loan: Option<String>,
    /// The name of a file's initiating party. It is screened, but not sent.
    #[serde(skip)]
    pub(crate) initiator: Option<String>,
}

/// Normalises an IBAN as people write it: removes spaces and converts it to upper case.
pub(super) fn normalize_account_number(text: &str) -> String {
    let compact = text.split_whitespace().collect::<String>().to_ascii_uppercase();
    if values::account_id_from_iban(&compact).is_ok() { compact } else { text.trim().to_owned() }
}

const PAYER_IS_NO_CUSTOMER: InterbankError = InterbankError::field(
    "debtor.account",
    "no customer has this account; the bank's own accounts, which have no balance limit, cannot pay",
);

impl PaymentEngine {
    /// Accepts an order, or returns the payment that an earlier order with its id created.
    pub(crate) fn submit_order<'a>(
        &'a self,
        order: OrderRequest,
        user: &'a str,
    ) -> EngineFuture<'a, PaymentRecord> {
        Box::pin(async move {
            let mut payment = self.build_outgoing_payment(order, user).await?;
            let lock = self.lock_payment(payment.id).await;
            if let Some(earlier) = self.load(payment.id)? {
                // A retry gets the first outcome, even if the customer has been renamed or erased since.
                payment.terms.debtor.name.clone_from(&earlier.terms.debtor.name);
                let is_same = earlier.terms.is_repeated_by(&payment.terms) && earlier.loan == payment.loan;
                return if is_same { Ok(earlier) } else { Err(Conflict::OrderId(earlier.id).into()) };
            }
            payment.terms.debtor.name = self.fetch_payer_name(&payment).await?;
            let transfer = self.build_credit_transfer(&payment);
            self.rules.scheme_profile.check_outgoing_transfer(&transfer).map_err(Invalid::SchemeRule)?;
            let mut edit = lock.into_edit(payment);
            self.admit_within_position_limit(&mut edit).await?;
            self.save(&mut edit).await?;
            // The order is durable, so a timer completes it if the ledger is unavailable now.
            if self.run(&mut edit).await.is_ok() {
                Ok(edit.payment)
            } else {
                self.require_payment(edit.payment.id)
            }
        })
    }

    /// Returns the name in the payer's customer record. In a trial, the order's name stands in for a missing one.
    async fn fetch_payer_name(&self, payment: &PaymentRecord) -> Result<String, InterbankError> {
        let account = AccountId::new(payment.account);
        if !self.ledger.has_customer_account(account).await? {
            return Err(PAYER_IS_NO_CUSTOMER);
        }
        let ordered = self.rules.is_trial.then(|| payment.terms.debtor.name.clone());
        let mut names = self.ledger.fetch_holder_name(account).await?.into_iter().chain(ordered);
        Ok(names.find(|name| !name.is_empty()).ok_or(Invalid::PayerWithoutName(account))?)
    }

    /// Stores a payment file, unless another file has used its id.
    pub(crate) async fn register_payment_file(&self, id: &str, content: &[u8]) -> Result<(), InterbankError> {
        let (key, hash) = (format!("file {id}"), ids::sha256_hex(content));
        let _lock = self.lock_payment(PaymentId::for_order(&key)).await;
        if self.store.get(StoreTable::Settings, key.as_bytes())?.is_some_and(|known| known != hash.as_bytes())
        {
            return Err(Conflict::FileId.into());
        }
        let message = StoreTable::Messages.build_put(hash.as_bytes(), content.to_vec());
        self.store
            .commit(vec![message, StoreTable::Settings.build_put(key.as_bytes(), hash.into_bytes())])
            .wait_until_durable()
            .await
    }

    /// Rejects a new outgoing payment that would exceed the position limit. A payment that the ledger has already
    /// reserved is not new, even if the journal has lost it.
    pub(super) async fn admit_within_position_limit(
        &self,
        edit: &mut PaymentEdit<'_>,
    ) -> Result<(), InterbankError> {
        let Some(limit) = self.rules.safeguards.position_limit else { return Ok(()) };
        if !self
            .position_limit
            .try_admit_payment(&self.ledger, edit.payment.id, edit.payment.terms.amount, limit)
            .await?
            && self.ledger.find_transfer(&edit.payment, PaymentPosting::Reserve).await?.is_none()
        {
            let text = "the settlement position would exceed its limit";
            edit.payment.reason = Some(PaymentReason::new(reason::SETTLEMENT_LIMIT_EXCEEDED, text));
            edit.payment.add_history_line(format!("Rejected: {text}"));
            self.apply(edit, PaymentEvent::ActionRejected);
        }
        Ok(())
    }

    async fn build_outgoing_payment(
        &self,
        mut order: OrderRequest,
        user: &str,
    ) -> Result<PaymentRecord, InterbankError> {
        let (rules, invalid) = (&self.rules, InterbankError::field);
        for party in [&mut order.debtor, &mut order.creditor] {
            party.account = normalize_account_number(&party.account);
            let has_more =
                |it: &PaymentParty| !it.account.is_empty() || !it.bank.is_empty() || it.ultimate.is_some();
            if party.ultimate.as_deref().is_some_and(has_more) {
                return Err(invalid("ultimate", "an ultimate party has only a name and an address"));
            }
        }
        let account = rules.resolve_account_number(&order.debtor.account).ok_or(PAYER_IS_NO_CUSTOMER)?;
        if !order.debtor.bank.is_empty() && !rules.is_own_bank(&order.debtor.bank) {
            return Err(invalid("debtor.bank", "the debtor must be a customer of this bank"));
        }
        order.debtor.bank.clone_from(&rules.own_bank_id);
        if rules.is_own_bank(&order.creditor.bank) {
            return Err(invalid("creditor.bank", "this is the bank itself; use `fen pay`"));
        }
        let amount =
            order.amount.as_deref().map(|text| values::parse_scaled_decimal(text, rules.currency.decimals()));
        let mut amount = amount.transpose().map_err(|cause| InterbankError::invalid("amount", cause))?;
        let loan = order
            .loan
            .as_deref()
            .map(|text| values::parse_id(text).ok_or_else(|| invalid("loan", "not an id")));
        let loan = loan.transpose()?;
        if let Some(loan) = loan {
            let facts =
                self.ledger.fetch_loan_payment_details(loan).await?.filter(|facts| facts.account == account);
            let facts =
                facts.ok_or_else(|| invalid("loan", "no such loan was disbursed to the debtor's account"))?;
            if *amount.get_or_insert(facts.disbursed_amount) > facts.disbursed_amount {
                return Err(invalid("amount", "it exceeds the amount disbursed"));
            }
        }
        let order_id = order.id.or_else(|| loan.map(|loan| format!("loan-{loan}")));
        let order_id = order_id.filter(|id| (1..=ORDER_ID_BYTES_MAX).contains(&id.len()));
        let order_id = order_id.ok_or_else(|| invalid("id", "an order needs an id of 1 to 256 bytes"))?;
        let terms = PaymentTerms {
            amount: amount.ok_or_else(|| invalid("amount", "it is missing"))?,
            currency: order.currency.unwrap_or_else(|| rules.scheme_profile.currency.clone()),
            debtor: order.debtor,
            creditor: order.creditor,
            end_to_end_id: order.end_to_end_id.unwrap_or_else(|| NOT_PROVIDED.to_owned()),
            remittance: order.remittance,
            reference: order.reference,
            initiator: order.initiator,
        };
        let id = PaymentId::for_order(&order_id);
        let mut payment =
            PaymentRecord::new(id, PaymentKind::Outgoing, PaymentState::initial_outgoing(), terms);
        (payment.account, payment.loan) = (account.get(), loan);
        (payment.order_id, payment.ordered_by) = (Some(order_id), Some(user.to_owned()));
        payment.add_history_line(format!("Ordered by {user}"));
        Ok(payment)
    }
}
