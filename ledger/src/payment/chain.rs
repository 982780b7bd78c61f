//! Plans a command as one linked chain, or rejects it.

use super::exchange;
use super::history::{anchor_of, total};
use super::{
    LEGS_MAX, Leg, NewPayment, NewStep, Payment, PaymentBooks, PaymentCommand, PaymentOutcome,
    PaymentRejection as Rejection, PaymentStatus, Portion, Quote, QuoteRequest, STEPS_MAX, Step, StepKind,
    read_payment, repeated_outcome,
};
use fen_book::home::home;
use fen_book::mark::{Mark, Role, head_id, member_id, payments_account};
use fen_book::quantity::NANOSECONDS_PER_SECOND;
use fen_book::{
    Account, AccountFlags, AccountId, Amount, CreateTransferStatus as Status, LedgerCode, TimeoutSeconds,
    Timestamp, Transfer, TransferFlags, TransferId,
};
use num_bigint::BigUint;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// A rejection, and the leg that has caused it.
struct Rejected(PaymentStatus, Option<usize>);

impl From<Rejection> for Rejected {
    fn from(rejection: Rejection) -> Self {
        Self(PaymentStatus::Payment(rejection), None)
    }
}

/// A member of a step, with its role and its leg. It has no id yet.
type Member = (Role, usize, Transfer);

/// Divides an amount in proportion to weights. Each part is rounded down, and the minor units that remain go to the parts
/// with the largest fractions, the earlier ones first. No part exceeds its weight if the amount does not exceed their sum.
/// All parts are zero if all weights are.
pub fn divide(amount: Amount, weights: &[u128]) -> Vec<Amount> {
    let sum: BigUint = weights.iter().copied().map(BigUint::from).sum();
    if sum == BigUint::ZERO {
        return vec![Amount::ZERO; weights.len()];
    }
    let products: Vec<BigUint> = weights.iter().map(|weight| BigUint::from(*weight) * amount.get()).collect();
    let round_down = |product| u128::try_from(product / &sum).unwrap_or(u128::MAX);
    let mut parts: Vec<u128> = products.iter().map(round_down).collect();
    let mut order: Vec<usize> = (0..parts.len()).collect();
    order.sort_by_cached_key(|index| Reverse(&products[*index] % &sum));
    for (index, _unit) in order.into_iter().zip(parts.iter().sum::<u128>()..amount.get()) {
        parts[index] += 1;
    }
    parts.into_iter().map(Amount::new).collect()
}

/// Returns the chain to submit, or the command's outcome if there is none.
pub(super) async fn plan<B: PaymentBooks + ?Sized>(
    books: &B,
    command: &PaymentCommand,
) -> Result<Result<Vec<Transfer>, PaymentOutcome>, B::Error> {
    let planned = match command {
        PaymentCommand::Create(new) => match check_legs(new) {
            Ok(()) => {
                let parties = read_parties(books, new).await?;
                let quotes = read_quotes(books, new, &parties).await?;
                let planned = quotes.and_then(|quotes| plan_payment(new, &parties, &quotes));
                // What was read may have changed since the first request.
                if planned.is_err()
                    && let Some(outcome) = repeated_outcome(books, new).await?
                {
                    return Ok(Err(outcome));
                }
                planned
            }
            Err(rejected) => Err(rejected),
        },
        PaymentCommand::Step(new) => match read_payment(books, new.payment_id).await? {
            None => Err(Rejection::PaymentNotFound.into()),
            Some(payment) => match payment.steps.iter().find(|step| step.id == new.id) {
                Some(step) if is_retry(new, step) => return Ok(Err(PaymentOutcome::exists(step.timestamp))),
                Some(_) => Err(Rejection::ExistsWithDifferentRequest.into()),
                None => plan_step(&payment, new, books.now()),
            },
        },
    };
    Ok(planned.map_err(|Rejected(status, leg)| PaymentOutcome { timestamp: books.now(), status, leg }))
}

fn check_legs(new: &NewPayment) -> Result<(), Rejected> {
    let exchanges = || new.legs.iter().filter(|leg| leg.received.is_some());
    if !(1..=LEGS_MAX).contains(&(new.legs.len() + 3 * exchanges().count())) {
        return Err(Rejection::LegCountOutOfRange.into());
    }
    let sum = new.legs.iter().try_fold(Amount::ZERO, |sum, leg| sum.checked_add(leg.amount));
    if sum.ok_or(Rejected(PaymentStatus::Transfer(Status::OverflowsDebits), None))?.is_zero() {
        return Err(Rejection::AmountMustNotBeZero.into());
    }
    // One shard then has all reservations, whichever shards the payees are on.
    let payer = new.legs[0].debit_account_id;
    let has_one_payer =
        home(payer).slot().is_some() && new.legs.iter().all(|leg| leg.debit_account_id == payer);
    if new.reserved_for.is_some() && !has_one_payer {
        return Err(Rejection::ReservationNeedsOnePayer.into());
    }
    if exchanges().any(|leg| new.reserved_for.is_some() || home(leg.debit_account_id).slot().is_none()) {
        return Err(Rejection::ExchangeNeedsImmediatePayment.into());
    }
    // The account's shard decides the chain, and a reservation needs the payer's to do so. A head has the payers' currency.
    let account = new.checked_account();
    let is_party = |leg: &Leg| {
        let may_be_payee = new.reserved_for.is_none() && leg.received.is_none();
        leg.debit_account_id == account || (leg.credit_account_id == account && may_be_payee)
    };
    if new.condition.heads().next().is_some()
        && !(home(account).slot().is_some() && new.legs.iter().any(is_party))
    {
        return Err(Rejection::ConditionOnOtherAccount.into());
    }
    Ok(())
}

/// Reads the accounts that no transfer checks: the first payer's for the currency, and the payees' of a reservation or
/// an exchange.
async fn read_parties<B: PaymentBooks + ?Sized>(
    books: &B,
    new: &NewPayment,
) -> Result<Vec<Account>, B::Error> {
    let mut ids = Vec::from_iter(new.ledger.is_none().then_some(new.legs[0].debit_account_id));
    ids.extend(
        new.legs
            .iter()
            .filter(|leg| new.reserved_for.is_some() || leg.received.is_some())
            .map(|leg| leg.credit_account_id),
    );
    ids.retain(|id| !id.is_zero());
    if ids.is_empty() {
        return Ok(Vec::new());
    }
    Ok(books.lookup_parties(&ids).await?.into_iter().flatten().collect())
}

/// Returns today's quote for each leg that exchanges currencies, if it gives the payee what the leg states.
async fn read_quotes<B: PaymentBooks + ?Sized>(
    books: &B,
    new: &NewPayment,
    parties: &[Account],
) -> Result<Result<BTreeMap<usize, Quote>, Rejected>, B::Error> {
    let mut quotes = BTreeMap::new();
    for (index, leg) in new.legs.iter().enumerate() {
        let Some(received) = leg.received else { continue };
        let reject = |status| Ok(Err(Rejected(status, Some(index))));
        let Some(payee) = parties.iter().find(|account| account.id == leg.credit_account_id) else {
            return reject(PaymentStatus::Transfer(Status::CreditAccountNotFound));
        };
        let request =
            QuoteRequest { account_id: leg.debit_account_id, amount: leg.amount, to_ledger: payee.ledger };
        match books.quote(request).await? {
            Some(Ok(quote)) if quote.received == received => drop(quotes.insert(index, quote)),
            Some(Ok(_)) => return reject(PaymentStatus::Payment(Rejection::QuoteHasChanged)),
            Some(Err(status)) => return reject(PaymentStatus::Quote(status)),
            None => return reject(PaymentStatus::Transfer(Status::DebitAccountNotFound)),
        }
    }
    Ok(Ok(quotes))
}

fn plan_payment(
    new: &NewPayment,
    parties: &[Account],
    quotes: &BTreeMap<usize, Quote>,
) -> Result<Vec<Transfer>, Rejected> {
    let find = |id| parties.iter().find(|account| account.id == id);
    let reject = |status, leg| Rejected(PaymentStatus::Transfer(status), Some(leg));
    let ledger = new.ledger.or_else(|| Some(find(new.legs[0].debit_account_id)?.ledger));
    let terms =
        NewPayment { ledger: Some(ledger.ok_or(reject(Status::DebitAccountNotFound, 0))?), ..new.clone() };
    let mut members = Vec::new();
    for (index, leg) in new.legs.iter().enumerate() {
        if let Some(quote) = quotes.get(&index) {
            if Some(quote.ledger) != terms.ledger {
                return Err(reject(Status::TransferMustHaveTheSameLedgerAsAccounts, index));
            }
            members.extend(
                exchange::postings(quote, leg).map(|(role, one)| (role, index, of_payment(&terms, one))),
            );
            continue;
        }
        let Some(timeout) = new.reserved_for else {
            members.push((Role::Leg, index, transfer_of(&terms, *leg)));
            continue;
        };
        let payee = find(leg.credit_account_id).ok_or(reject(Status::CreditAccountNotFound, index))?;
        let checks = [
            (payee.id == leg.debit_account_id, Status::AccountsMustBeDifferent),
            (Some(payee.ledger) != terms.ledger, Status::AccountsMustHaveTheSameLedger),
            (payee.flags.contains(AccountFlags::CLOSED), Status::CreditAccountAlreadyClosed),
        ];
        if let Some((_, status)) = checks.into_iter().find(|(is_violated, _)| *is_violated) {
            return Err(reject(status, index));
        }
        let reservation = to_payments_account(&terms, leg.debit_account_id, leg.amount).reserved_for(timeout);
        members.push((Role::Reservation, index, Transfer { user_data_128: payee.id.get(), ..reservation }));
    }
    let details = new.reference.map(|reference| head_of(&terms, (Role::Details, 0), reference));
    let bounds = new.condition.heads().map(|(number, bound)| Transfer {
        debit_account_id: new.checked_account(),
        ..head_of(&terms, (Role::Condition, number.into()), bound)
    });
    Ok(link(new.id, details.into_iter().chain(bounds), members))
}

fn is_retry(new: &NewStep, step: &Step) -> bool {
    new.kind == step.kind
        && match &new.portion {
            Portion::All => true,
            Portion::Amount(amount) => *amount == step.amount(),
            Portion::Legs(amounts) => *amounts == step.amounts,
        }
}

/// Returns the amount that a portion takes of each leg, which has `left`.
fn take(portion: &Portion, left: &[Amount], excess: Rejection) -> Result<Vec<Amount>, Rejected> {
    let amounts = match portion {
        Portion::All if total(left).is_zero() => return Err(excess.into()),
        Portion::All => left.to_vec(),
        Portion::Amount(amount) if *amount > total(left) => return Err(excess.into()),
        Portion::Amount(amount) => divide(*amount, &left.iter().map(|left| left.get()).collect::<Vec<_>>()),
        Portion::Legs(amounts) if amounts.len() == left.len() => amounts.clone(),
        Portion::Legs(_) => return Err(Rejection::AmountsDoNotMatchLegs.into()),
    };
    if let Some(leg) = amounts.iter().zip(left).position(|(amount, left)| amount > left) {
        return Err(Rejected(PaymentStatus::Payment(excess), Some(leg)));
    }
    if total(&amounts).is_zero() { Err(Rejection::AmountMustNotBeZero.into()) } else { Ok(amounts) }
}

fn plan_step(payment: &Payment, new: &NewStep, now: Timestamp) -> Result<Vec<Transfer>, Rejected> {
    let terms = &payment.terms;
    if new.kind != StepKind::Refund && payment.reservations.is_empty() {
        return Err(Rejection::PaymentNotPending.into());
    }
    let counted = payment.steps.iter().filter(|step| step.kind != StepKind::Void).count();
    if new.kind != StepKind::Void && counted >= STEPS_MAX {
        return Err(Rejection::TooManySteps.into());
    }
    let legs = |amounts: Vec<Amount>| {
        terms.legs.iter().zip(amounts).enumerate().filter(|(_, (_, amount))| !amount.is_zero())
    };
    let releases = |role| {
        payment.reservations.iter().map(move |reservation| {
            let Transfer { id, debit_account_id, .. } = *reservation;
            let void = Transfer::void(TransferId::ZERO, id);
            (role, 0, Transfer { debit_account_id, user_data_128: terms.id.get(), ..void })
        })
    };
    let (role, members): (Role, Vec<Member>) = match new.kind {
        StepKind::Void => (Role::VoidHead, releases(Role::Void).collect()),
        StepKind::Refund => {
            let amounts = take(&new.portion, &payment.refundable(), Rejection::ExceedsRefundableAmount)?;
            let refunds = legs(amounts).flat_map(|(index, (_, amount))| refund_of(payment, index, amount));
            // A payee who has passed money on gets it back before returning it.
            (Role::RefundHead, refunds.collect::<Vec<_>>().into_iter().rev().collect())
        }
        StepKind::Capture => {
            let left = payment.uncaptured();
            let amounts = take(&new.portion, &left, Rejection::ExceedsReservedAmount)?;
            let rest = total(&left).saturating_sub(total(&amounts));
            let remainder = to_payments_account(terms, terms.legs[0].debit_account_id, rest);
            let remainder = remainder.reserved_for(remaining_time(payment, now));
            let remainder = (!rest.is_zero()).then_some((Role::Remainder, 0, remainder));
            let captures = legs(amounts).map(|(index, (leg, amount))| {
                (Role::Capture, index, transfer_of(terms, Leg { amount, ..*leg }))
            });
            (Role::CaptureHead, releases(Role::Release).chain(captures).chain(remainder).collect())
        }
    };
    Ok(link(new.id, [head_of(terms, (role, payment.steps.len() + 1), new.id.get())].into_iter(), members))
}

/// Returns the transfers that refund an amount of a leg, from the payer's to the payee's.
fn refund_of(payment: &Payment, index: usize, amount: Amount) -> Vec<Member> {
    let (terms, leg) = (&payment.terms, payment.terms.legs[index]);
    if leg.received.is_none() {
        let refund = Leg::new(leg.credit_account_id, leg.debit_account_id, amount);
        return vec![(Role::Refund, index, transfer_of(terms, refund))];
    }
    let refunds = exchange::refund(payment, index, amount).into_iter();
    refunds.map(|(role, refund)| (role, index, of_payment(terms, refund))).collect()
}

/// Returns the timeout that ends a remainder when the payment expires, rounded up to a second.
fn remaining_time(payment: &Payment, now: Timestamp) -> TimeoutSeconds {
    let Some(end) = payment.expires_at() else { return TimeoutSeconds::ZERO };
    let seconds = end.get().saturating_sub(now.get()).div_ceil(NANOSECONDS_PER_SECOND);
    TimeoutSeconds::new(u32::try_from(seconds).unwrap_or(u32::MAX).max(1))
}

fn ledger_of(terms: &NewPayment) -> LedgerCode {
    terms.ledger.unwrap_or_default()
}

fn transfer_of(terms: &NewPayment, leg: Leg) -> Transfer {
    let Leg { debit_account_id: payer, credit_account_id: payee, amount, .. } = leg;
    of_payment(terms, Transfer::payment(TransferId::ZERO, payer, payee, amount, ledger_of(terms)))
}

fn of_payment(terms: &NewPayment, transfer: Transfer) -> Transfer {
    Transfer { code: terms.code, user_data_128: terms.id.get(), ..transfer }
}

fn to_payments_account(terms: &NewPayment, payer: AccountId, amount: Amount) -> Transfer {
    transfer_of(terms, Leg::new(payer, payments_account(ledger_of(terms)).id, amount))
}

fn byte(number: usize) -> u8 {
    u8::try_from(number).expect("the numbers of legs and steps are limited")
}

/// Returns the payment's head with this role and number.
fn head_of(terms: &NewPayment, (role, number): (Role, usize), user_data_128: u128) -> Transfer {
    let anchor = anchor_of(terms.legs[0].debit_account_id, terms.legs[0].credit_account_id);
    let (id, head) = (head_id(terms.id, byte(number)), to_payments_account(terms, anchor, Amount::ZERO));
    Mark { role, index: byte(number), leg: 0, member_count: 0 }.put_on(Transfer { id, user_data_128, ..head })
}

/// Gives a step's members their ids and marks, and links them to its heads.
fn link(step: TransferId, heads: impl Iterator<Item = Transfer>, members: Vec<Member>) -> Vec<Transfer> {
    let member_count = byte(members.len());
    let heads = heads.filter_map(|head| Some(Mark { member_count, ..Mark::of(&head)? }.put_on(head)));
    // The step's own id goes to the first transfer that pays, so that a lookup of that id shows money moving.
    let first_paying = members.iter().position(|(role, ..)| *role != Role::Release).unwrap_or(0);
    let count = members.len();
    let members = members.into_iter().enumerate().map(|(position, (role, leg, member))| {
        let index = byte((position + count - first_paying) % count);
        Mark { role, index, leg: byte(leg), member_count }
            .put_on(Transfer { id: member_id(step, index), ..member })
    });
    let mut chain: Vec<Transfer> = heads.chain(members).map(Transfer::linked).collect();
    if let Some(last) = chain.last_mut() {
        last.flags = last.flags.without(TransferFlags::LINKED);
    }
    chain
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn division_is_exact_and_favours_the_largest_fractions() {
        let parts = |amount, weights: &[u128]| {
            divide(Amount::new(amount), weights).into_iter().map(Amount::get).collect::<Vec<_>>()
        };
        assert_eq!(parts(100, &[1, 1, 1]), [34, 33, 33]);
        // The exact parts are 4.7, 1.6, 1.58, 1.2, 0.61 and 0.31.
        assert_eq!(parts(10, &[47_000, 16_000, 15_800, 12_000, 6_100, 3_100]), [5, 2, 1, 1, 1, 0]);
        assert_eq!(parts(5, &[0, 3, 0, 2]), [0, 3, 0, 2]);
        assert_eq!(parts(u128::MAX, &[u128::MAX, u128::MAX]), [u128::MAX / 2 + 1, u128::MAX / 2]);
        assert_eq!(parts(7, &[0, 0]), [0, 0]);
    }
}
