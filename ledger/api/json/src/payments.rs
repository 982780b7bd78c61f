//! The JSON form of payments with legs, and the texts that are stored beside their transfers.

use crate::descriptions::{DESCRIPTION_BYTES_MAX, Description, read_descriptions};
use crate::labels::LabelResponse;
use crate::read::Object;
use crate::reply::{JsonResponse, to_json};
use crate::responses::{Id, MinorUnits, responses};
use crate::values::{ExactMoney, List, Percentage, SignedMoney, not_null};
use crate::{FieldError, Json};
use fen_book::mark::{Mark, Role, head_id};
use fen_book::{Amount, Code, TimeoutSeconds, Transfer, TransferId};
use fen_ledger::payment::{
    Condition, LEGS_MAX, Leg, NewPayment, NewStep, Payment, PaymentCommand, PaymentOutcome, Portion, Step,
    StepKind, divide, reference_number,
};
use fen_terms::Percent;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt::Write as _;

/// The maximum number of payments in one lookup.
pub const LOOKUP_PAYMENTS_MAX: usize = 100;

/// A payment with one or more legs, which are posted all or none.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct CreatePayment {
    /// The idempotency key, and the payment's id.
    id: Id,
    /// Who pays whom. All payers have one currency.
    legs: List<NewLeg, LEGS_MAX>,
    /// The total, which is required if a leg has a share.
    #[serde(default, deserialize_with = "not_null")]
    amount: Option<ExactMoney>,
    /// With false, the amount is only reserved until it is captured or voided; defaults to true.
    #[serde(default, deserialize_with = "not_null")]
    capture: Option<bool>,
    /// The seconds after which a reserved payment expires; by default it never does.
    #[serde(default)]
    timeout: u32,
    /// The application's own text, such as an order number, by which the payment can be found.
    #[serde(default)]
    reference: String,
    /// What the payment is for. The statements of all parties show it.
    #[serde(default)]
    description: String,
    /// The application's own texts by name.
    #[serde(default)]
    metadata: BTreeMap<String, String>,
    /// The currency; defaults to that of the first payer's account, which then has to be read.
    #[serde(default, deserialize_with = "not_null")]
    ledger: Option<u32>,
    /// The bank's code for the kind of payment; defaults to 1.
    #[serde(default, deserialize_with = "not_null")]
    code: Option<u16>,
    #[serde(default, deserialize_with = "not_null")]
    condition: Option<PaymentCondition>,
}

/// What must be true of an account just before the payment, which is otherwise rejected.
#[derive(Deserialize, JsonSchema)]
struct PaymentCondition {
    /// A customer's account in one of the legs; defaults to the first payer's.
    #[serde(default, deserialize_with = "not_null")]
    account_id: Option<Id>,
    /// The lowest balance: posted credits less posted debits.
    #[serde(default, deserialize_with = "not_null")]
    balance_min: Option<SignedMoney>,
    #[serde(default, deserialize_with = "not_null")]
    balance_max: Option<SignedMoney>,
    /// The lowest available balance: the balance less reserved debits.
    #[serde(default, deserialize_with = "not_null")]
    available_min: Option<SignedMoney>,
    #[serde(default, deserialize_with = "not_null")]
    available_max: Option<SignedMoney>,
    /// The `version` that a lookup of the account has returned.
    #[serde(default, deserialize_with = "not_null")]
    version: Option<u64>,
}

impl PaymentCondition {
    fn to_condition(&self) -> Result<Condition, FieldError> {
        let [balance_min, balance_max, available_min, available_max] =
            [self.balance_min, self.balance_max, self.available_min, self.available_max]
                .map(|bound| Some(bound?.0));
        let (account_id, version) = (self.account_id.unwrap_or_default().into(), self.version);
        let condition =
            Condition { account_id, balance_min, balance_max, available_min, available_max, version };
        condition
            .heads()
            .next()
            .map(|_| condition)
            .ok_or_else(|| FieldError::new("condition", "has nothing to check"))
    }
}

/// What one account pays to another: an amount or a share.
#[derive(Deserialize, JsonSchema)]
struct NewLeg {
    debit_account_id: Id,
    credit_account_id: Id,
    #[serde(default, deserialize_with = "not_null")]
    amount: Option<ExactMoney>,
    /// A percentage of what the legs with an amount leave of the total. The shares add up to 100.
    #[serde(default, deserialize_with = "not_null")]
    share: Option<Percentage>,
    /// For a payee with another currency: the `received` of today's quote for this leg's amount.
    #[serde(default, deserialize_with = "not_null")]
    received: Option<ExactMoney>,
}

/// A capture or a refund. Without an amount, it takes all that is left.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct PartOfPayment {
    /// The idempotency key.
    id: Id,
    /// A total, which is divided among the legs in proportion to what each has left.
    #[serde(default, deserialize_with = "not_null")]
    amount: Option<ExactMoney>,
    /// Instead of a total: an amount for each of the payment's legs.
    #[serde(default, deserialize_with = "not_null")]
    leg_amounts: Option<List<ExactMoney, LEGS_MAX>>,
}

/// The void of all that a payment still reserves.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct VoidPayment {
    /// The idempotency key.
    id: Id,
}

/// The field that REST takes from the path.
#[derive(Deserialize, JsonSchema)]
struct PaymentId {
    payment_id: Id,
}

impl CreatePayment {
    /// Returns the amount of each leg.
    fn leg_amounts(&self) -> Result<Vec<Amount>, FieldError> {
        let legs = &self.legs.0;
        if let Some(index) = legs.iter().position(|leg| leg.amount.is_some() == leg.share.is_some()) {
            return Err(FieldError::new(&format!("legs[{index}]"), "needs either an amount or a share"));
        }
        let fixed: Vec<Amount> = legs.iter().map(|leg| leg.amount.unwrap_or_default().0).collect();
        let has_shares = legs.iter().any(|leg| leg.share.is_some());
        let Some(ExactMoney(total)) = self.amount else {
            return if has_shares {
                Err(FieldError::new("amount", "is required if a leg has a share"))
            } else {
                Ok(fixed)
            };
        };
        let rest = fixed.iter().try_fold(total, |rest, amount| rest.checked_sub(*amount));
        let Some(rest) = rest.filter(|rest| has_shares || rest.is_zero()) else {
            return Err(FieldError::new("amount", "differs from the sum of the legs"));
        };
        // The denominator of a decimal number is a divisor of the largest one.
        let weight = |share: Percent| {
            u128::from(share.numerator()) * u128::from(Percent::DENOMINATOR_MAX / share.denominator())
        };
        let weights: Vec<u128> =
            legs.iter().map(|leg| leg.share.map_or(0, |share| weight(share.0))).collect();
        if has_shares && weights.iter().sum::<u128>() != 100 * u128::from(Percent::DENOMINATOR_MAX) {
            return Err(FieldError::new("legs", "have shares that do not add up to 100"));
        }
        Ok(fixed
            .into_iter()
            .zip(divide(rest, &weights))
            .map(|(fixed, part)| fixed.saturating_add(part))
            .collect())
    }

    pub(crate) fn into_command(self) -> Result<(PaymentCommand, PaymentTexts), FieldError> {
        let is_reserved = self.capture == Some(false);
        if self.timeout != 0 && !is_reserved {
            return Err(FieldError::new("timeout", "is only for a payment with `capture` false"));
        }
        let legs = self.legs.0.iter().zip(self.leg_amounts()?);
        let legs = legs.map(|(leg, amount)| Leg {
            received: leg.received.map(|received| received.0),
            ..Leg::new(leg.debit_account_id.into(), leg.credit_account_id.into(), amount)
        });
        let mut payment = NewPayment::new(self.id.into(), legs.collect());
        let details = Details { reference: self.reference, metadata: self.metadata };
        let texts = PaymentTexts::new(self.description, &details)?;
        payment.condition = self.condition.map_or(Ok(Condition::default()), |one| one.to_condition())?;
        payment.ledger = self.ledger.map(Into::into);
        payment.code = self.code.map_or(payment.code, Code::new);
        payment.reserved_for = is_reserved.then_some(TimeoutSeconds::new(self.timeout));
        payment.reference = (!texts.details.is_empty()).then(|| reference_number(&details.reference));
        Ok((PaymentCommand::Create(payment), texts))
    }
}

/// Reads a line with a capture, a void or a refund.
pub(crate) fn read_step_line(kind: StepKind, line: Object) -> Result<PaymentCommand, FieldError> {
    read_step(kind, line.read_part::<PaymentId>()?.payment_id.into(), line)
}

/// Reads a capture, a void or a refund from a request that does not name the payment.
///
/// # Errors
/// Returns the first invalid field.
pub fn parse_step(
    kind: StepKind,
    payment_id: TransferId,
    request: &Json,
) -> Result<PaymentCommand, FieldError> {
    read_step(kind, payment_id, Object::new(request)?)
}

fn read_step(kind: StepKind, payment_id: TransferId, line: Object) -> Result<PaymentCommand, FieldError> {
    let part = match kind {
        StepKind::Void => {
            PartOfPayment { id: line.read::<VoidPayment>()?.id, amount: None, leg_amounts: None }
        }
        StepKind::Capture | StepKind::Refund => line.read()?,
    };
    let portion = match (part.amount, part.leg_amounts) {
        (None, None) => Portion::All,
        (Some(amount), None) => Portion::Amount(amount.0),
        (None, Some(amounts)) => Portion::Legs(amounts.0.into_iter().map(|amount| amount.0).collect()),
        (Some(_), Some(_)) => {
            return Err(FieldError::new("leg_amounts", "cannot be combined with an amount"));
        }
    };
    Ok(NewStep::command(part.id.into(), payment_id, kind, portion))
}

/// The texts that are stored together, as the description of a payment's first head or of a label.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Details {
    pub(crate) reference: String,
    pub(crate) metadata: BTreeMap<String, String>,
}

impl Details {
    pub(crate) fn from_text(text: Option<&str>) -> Self {
        text.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
    }

    /// Returns JSON, or nothing if there are no details. Marks and invisible characters are escaped, because a stored
    /// description is normalised.
    fn to_text(&self) -> String {
        let mut text = String::new();
        if !self.reference.is_empty() || !self.metadata.is_empty() {
            for character in to_json(self).chars() {
                if character.is_alphanumeric() || (' '..='~').contains(&character) {
                    text.push(character);
                } else {
                    for unit in character.encode_utf16(&mut [0; 2]) {
                        write!(text, "\\u{unit:04x}").expect("writing to a string cannot fail");
                    }
                }
            }
        }
        text
    }
}

/// The texts of a new payment or label, as they are stored. Either may be empty.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct PaymentTexts {
    description: String,
    details: String,
}

/// Omits the texts, so that personal data never reaches the logs.
impl std::fmt::Debug for PaymentTexts {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("texts of a payment")
    }
}

impl PaymentTexts {
    pub(crate) fn new(description: String, details: &Details) -> Result<Self, FieldError> {
        let details = details.to_text();
        let limited =
            [("description", "is", &description), ("metadata", "and the reference are, as JSON,", &details)];
        if let Some((field, verb, _)) = limited.iter().find(|(.., text)| text.len() > DESCRIPTION_BYTES_MAX) {
            return Err(FieldError::new(field, format!("{verb} longer than {DESCRIPTION_BYTES_MAX} bytes")));
        }
        Ok(Self { description, details })
    }

    /// Returns whether there is nothing to store.
    pub fn is_empty(&self) -> bool {
        self.description.is_empty() && self.details.is_empty()
    }

    /// Returns the ids of the transfers that have a payment's description and its details.
    pub fn transfer_ids(payment: TransferId) -> [u128; 2] {
        [payment.get(), head_id(payment, 0).get()]
    }

    /// Returns the descriptions of the chain that creates the payment.
    ///
    /// # Errors
    /// Returns an error if a text is beyond the limits of descriptions.
    pub fn descriptions(&self, chain: &[Transfer]) -> Result<Vec<Description>, FieldError> {
        let text_of = |transfer| match Mark::of(transfer) {
            Some(Mark { role: Role::Details | Role::Label, .. }) => &self.details[..],
            Some(Mark { index: 0, .. }) => &self.description,
            Some(_) | None => "",
        };
        read_descriptions(chain, chain.iter().map(text_of))
    }
}

fn minor_units(amount: Amount) -> MinorUnits<u128> {
    MinorUnits(amount.get())
}

responses! {
    /// The result of a write to a payment or a label.
    struct PaymentResult of |outcome: &PaymentOutcome| {
        /// Nanoseconds since 1970
        timestamp: u64,
        status: String as PaymentStatus = outcome.status.name().to_owned(),
        /// The index of the leg that was rejected
        leg: Option<u32> = outcome.leg.and_then(|leg| u32::try_from(leg).ok()),
    }

    /// A leg of a payment.
    struct PaymentLeg {
        debit_account_id: Id,
        credit_account_id: Id,
        amount: MinorUnits<u128>,
        /// What was paid or captured
        captured: MinorUnits<u128>,
        refunded: MinorUnits<u128>,
        /// For an exchange: what the payee has received, before refunds
        received: Option<MinorUnits<u128>>,
        received_ledger: Option<u32>,
    }

    /// A capture or a refund.
    struct PaymentPart of |step: &Step| {
        id: Id = Id(step.id.get()),
        /// Nanoseconds since 1970
        timestamp: u64,
        amount: MinorUnits<u128> = minor_units(step.amount()),
        leg_amounts: Vec<MinorUnits<u128>> = step.amounts.iter().copied().map(minor_units).collect(),
    }

    /// A payment and all that has happened to it. Its texts are empty if they were erased or the caller may not read them.
    struct PaymentResponse {
        id: Id,
        state: String as PaymentState,
        /// Nanoseconds since 1970
        timestamp: u64,
        ledger: u32,
        code: u16,
        /// The sum of the legs
        amount: MinorUnits<u128>,
        /// What can still be captured
        reserved: MinorUnits<u128>,
        /// What was paid or captured
        captured: MinorUnits<u128>,
        refunded: MinorUnits<u128>,
        /// Whether it was paid at once
        capture: bool,
        /// When its reservation ends, in nanoseconds since 1970
        expires_at: Option<u64>,
        reference: String,
        description: String,
        metadata: BTreeMap<String, String>,
        legs: Vec<PaymentLeg>,
        captures: Vec<PaymentPart>,
        refunds: Vec<PaymentPart>,
    }

    /// The payments and the labels with a reference, oldest first.
    struct PaymentPage {
        payments: Vec<PaymentResponse>,
        labels: Vec<LabelResponse>,
        /// The cursor of the next page
        next: Option<String>,
    }
}

impl PaymentResponse {
    /// Describes a payment. `texts` are the descriptions of its [`PaymentTexts::transfer_ids`].
    pub fn new(payment: &Payment, texts: &[Option<String>]) -> Self {
        let text = |index: usize| texts.get(index)?.as_deref();
        let Details { reference, metadata } = Details::from_text(text(1));
        let parts = |kind| payment.steps.iter().filter(|step| step.kind == kind).map(Into::into).collect();
        let legs = payment.terms.legs.iter().zip(payment.captured.iter().zip(&payment.refunded));
        let legs = legs.enumerate().map(|(index, (leg, (captured, refunded)))| PaymentLeg {
            debit_account_id: Id(leg.debit_account_id.get()),
            credit_account_id: Id(leg.credit_account_id.get()),
            amount: minor_units(leg.amount),
            captured: minor_units(*captured),
            refunded: minor_units(*refunded),
            received: leg.received.map(minor_units),
            received_ledger: payment.proceeds_of(index).map(|proceeds| proceeds.ledger.get()),
        });
        Self {
            id: Id(payment.terms.id.get()),
            state: payment.state.name().to_owned(),
            timestamp: payment.timestamp.get(),
            ledger: payment.terms.ledger.unwrap_or_default().get(),
            code: payment.terms.code.get(),
            amount: minor_units(payment.amount()),
            reserved: minor_units(payment.reserved_amount()),
            captured: minor_units(payment.captured_amount()),
            refunded: minor_units(payment.refunded_amount()),
            capture: payment.terms.reserved_for.is_none(),
            expires_at: payment.expires_at().map(fen_book::Timestamp::get),
            reference,
            description: text(0).unwrap_or_default().to_owned(),
            metadata,
            legs: legs.collect(),
            captures: parts(StepKind::Capture),
            refunds: parts(StepKind::Refund),
        }
    }
}

impl JsonResponse for PaymentResponse {
    fn append_json(&self, out: &mut String) {
        out.push_str(&to_json(self));
    }
}
