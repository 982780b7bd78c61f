//! When a claim's due day is closed: the debtor pays everyone who holds a part, as far as its account goes and each in proportion;
//! who answers for a part pays what the debtor does not.

use crate::account::AccountFlags;
use crate::bank_ids::{Asker, bank_id};
use crate::book::Book;
use crate::command_batch::{PostingBatch, run};
use crate::customer::free;
use crate::day_end_item::DayEndItem;
use crate::home::{Home, home};
use crate::loan::command::STAMPS_PER_EVENT;
use crate::loan::control::ROLES;
use crate::loan::order::{LoanAct, LoanOrder, Opening};
use crate::loan::product::StatedTerms;
use crate::loan::status::LoanStatus;
use crate::prefetch::Prefetch;
use crate::purpose::register::Standing;
use crate::quantity::{AccountId, Amount, BusinessDate, Code, Stamp, TransferId};
use crate::receivables::order::LateTerms;
use crate::receivables::register::day;
use crate::receivables::tables::{Claim, Hand, Handover, Part, UNDER_WAY};
use crate::receivables::{DUE_CODE, RECOURSE_CODE};
use crate::status::CreateTransferStatus;
use crate::transfer::Transfer;
use fen_terms::Day;
use sha2::{Digest, Sha256};

/// How many stamps a unit of a day-end's room has for this.
const STAMPS_A_UNIT: u64 = 64;

/// What is to be paid for a part.
struct Payment {
    claim: u32,
    hand: Hand,
    holder: AccountId,
    payer: AccountId,
    backer: u32,
    amount: u128,
    /// What is paid for it: penalty interest comes on top.
    price: u128,
}

/// A claim's penalty interest on the day of payment.
#[derive(Clone, Copy)]
struct Late {
    terms: LateTerms,
    days: u32,
}

impl Late {
    fn penalty(self, amount: u128) -> u128 {
        self.terms.penalty(amount, self.days)
    }

    /// The most of an amount that some money pays, with its penalty interest.
    fn affordable(self, money: u128, amount: u128) -> u128 {
        let costs = |amount: u128| amount.saturating_add(self.penalty(amount));
        if costs(amount) <= money {
            return amount;
        }
        // Where not all can be paid, both are far below 2^64; then up or down by what was rounded.
        let over = LateTerms::WHOLE.saturating_add(self.terms.rate_for(self.days));
        let mut most = money.saturating_mul(LateTerms::WHOLE).checked_div(over).unwrap_or(0).min(amount);
        while costs(most) > money {
            most = most.saturating_sub(1);
        }
        while costs(most.saturating_add(1)) <= money {
            most = most.saturating_add(1);
        }
        most
    }
}

/// The id of a payment to or from another shard, which no client would choose: the time in milliseconds, as in a UUID of version 7,
/// and below it a hash of the claim, the holder and the stamp.
fn id_over_shards(claim: u128, holder: AccountId, stamp: Stamp) -> u128 {
    let mut hasher = Sha256::new();
    hasher.update(b"fen receivable");
    hasher.update(claim.to_le_bytes());
    hasher.update(holder.get().to_le_bytes());
    hasher.update(stamp.get().to_le_bytes());
    let digest: [u8; 32] = hasher.finalize().into();
    let mut own = [0; 16];
    own.iter_mut().zip(digest).take(10).for_each(|(place, byte)| *place = byte);
    u128::from(stamp.get() / 1_000_000) << 80 | u128::from_le_bytes(own)
}

impl Book {
    /// Pays claims whose due day is over, as long as a day-end's room and stamps last; says how much of the room that took.
    pub(crate) fn collect_receivables(
        &mut self,
        begins: Day,
        room: usize,
        (stamp, last): (&mut Stamp, Stamp),
        prefetch: &Prefetch,
    ) -> usize {
        let Some(yesterday) = begins.plus_days(-1) else { return 0 };
        let mut used = 0_usize;
        while used < room {
            let Some(at) = self.receivables.next_due(begins) else { break };
            self.day_end_item = Some(DayEndItem::Receivable(at));
            let parts = self.receivables.claim(at).parts;
            // Two payments a part at most, and those of the bank once more behind a loan; what all loans of a product earned is
            // posted behind them.
            let needs = u64::from(parts).saturating_mul(3).saturating_add(STAMPS_PER_EVENT);
            let reserve =
                u64::try_from(crate::loan::product::PRODUCTS_MAX.saturating_add(ROLES)).unwrap_or(u64::MAX);
            let left = last.get().saturating_sub(stamp.get()).saturating_sub(reserve);
            if needs > left {
                return room;
            }
            let before = *stamp;
            self.loans.business_date = Some(yesterday.max(self.loans.today()));
            let next =
                if self.collect_receivable(at, yesterday, stamp, prefetch) { Some(begins) } else { None };
            self.receivables.wake_on(at, next.and_then(|next| next.plus_days(1)));
            let stamps = stamp.get().saturating_sub(before.get()) / STAMPS_A_UNIT;
            used = used.saturating_add(1).saturating_add(usize::try_from(stamps).unwrap_or(usize::MAX));
        }
        used
    }

    /// Pays one claim; says whether something is left to do.
    fn collect_receivable(&mut self, at: u32, on: Day, stamp: &mut Stamp, prefetch: &Prefetch) -> bool {
        let claim = *self.receivables.claim(at);
        if self.accounts.slot_of(claim.debtor).is_none() {
            // Another shard has it now.
            return false;
        }
        let parts: Vec<(AccountId, u32, u128)> = (self.receivables.parts_of(at))
            .filter(|part| part.aside == 0)
            .map(|part| (part.holder, part.backer, part.amount))
            .collect();
        let total = parts.iter().fold(0_u128, |sum, (_, _, amount)| sum.saturating_add(*amount));
        let late =
            Late { terms: claim.late(), days: u32::try_from(day(claim.due_on).days_until(on)).unwrap_or(0) };
        let payable = late.affordable(self.can_pay_claim(&claim), total);
        // Each share is what the sum up to it comes to, less what the shares before it got: nothing is lost to rounding.
        let upto = |sum: u128| payable.saturating_mul(sum).checked_div(total).unwrap_or(0);
        let mut before = 0_u128;
        for (holder, backer, amount) in parts {
            let behind = before.saturating_add(amount);
            let share = upto(behind).saturating_sub(upto(before));
            let penalty = late.penalty(upto(behind)).saturating_sub(late.penalty(upto(before)));
            before = behind;
            let due = Payment {
                claim: at,
                hand: Hand::Paid,
                holder,
                payer: claim.debtor,
                backer,
                amount: share,
                price: share.saturating_add(penalty),
            };
            let is_taken = self.pay_part(&due, on, stamp, prefetch);
            let rest = if is_taken { amount.saturating_sub(share) } else { amount };
            let payer = self.receivables.backers_of(backer).next();
            if let Some(payer) = payer {
                let amount = late.affordable(self.can_pay(payer), rest);
                let price = amount.saturating_add(late.penalty(amount));
                let recourse =
                    Payment { claim: at, hand: Hand::Returned, holder, payer, backer, amount, price };
                self.pay_part(&recourse, on, stamp, prefetch);
            }
        }
        self.lend_what_is_due(at, on, stamp, prefetch);
        self.receivables.claim(at).outstanding > 0
    }

    /// What the bank holds and is not paid, the debtor owes from now on as a loan that is due the next day: so it bears interest,
    /// ages, is classed, provided for and collected as every other one.
    fn lend_what_is_due(&mut self, at: u32, on: Day, stamp: &mut Stamp, prefetch: &Prefetch) {
        let claim = *self.receivables.claim(at);
        let Some(product) = self.loans.product(claim.product) else { return };
        let periods = (product.terms.periods.is_none() && product.terms.due_dates.is_none()).then_some(1);
        let terms = StatedTerms { periods, first_due_on: on.plus_days(1), ..StatedTerms::default() };
        let parts: Vec<Part> = self.receivables.parts_of(at).copied().collect();
        let owned = parts.into_iter().filter(|part| part.aside == 0 && self.is_the_banks(part.holder));
        let owned: Vec<Part> = owned.collect();
        let amount = owned.iter().fold(0_u128, |sum, part| sum.saturating_add(part.amount));
        if amount == 0 {
            return;
        }
        let id = bank_id(Stamp::new(stamp.get().saturating_add(1))).get();
        *stamp = Stamp::new(stamp.get().saturating_add(STAMPS_PER_EVENT));
        // People find the loan by the receivable's id, unless there is another one.
        let is_free = self.loans.loan(claim.id, &self.accounts).is_none();
        let mut order = LoanOrder {
            id,
            loan_id: if is_free { claim.id } else { id },
            effective_on: BusinessDate::new(on.number()),
            act: LoanAct::Disburse(Box::new(Opening {
                product_id: claim.product,
                account_id: claim.debtor,
                amount: Amount::new(amount),
                terms,
                ..Opening::default()
            })),
        };
        if self.take_order(&mut order, Asker::Bank, *stamp, prefetch).status != LoanStatus::Created {
            // The claim is overdue as it is, and the next day-end asks again.
            return;
        }
        for Part { holder, backer, amount, .. } in owned {
            let payer = claim.debtor;
            let due = Payment { claim: at, hand: Hand::Paid, holder, payer, backer, amount, price: amount };
            self.pay_part(&due, on, stamp, prefetch);
        }
    }

    /// Whether an account is the bank's: one of its own, or here one that may go below zero without a limit.
    pub(super) fn is_the_banks(&self, account: AccountId) -> bool {
        let Some(slot) = self.accounts.slot_of(account) else { return false };
        home(account) == Home::Everywhere
            || !self.accounts.get(slot).flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)
    }

    /// How much a debtor can pay of a claim. What was held when he confirmed it stays where it is, as long as it is held.
    fn can_pay_claim(&self, claim: &Claim) -> u128 {
        let most = self.can_pay(claim.debtor);
        let slot = self.accounts.slot_of(claim.debtor).filter(|_| claim.held() > 0);
        let held = slot.and_then(|slot| self.purposes.get(slot)).map_or(0, Standing::held);
        let (Some(slot), true) = (slot, held > 0) else { return most };
        let free = free(self.accounts.get(slot)).saturating_sub_unsigned(held.min(u128::from(claim.held())));
        most.min(u128::try_from(free).unwrap_or(0))
    }

    /// How far an account can be debited; one on another shard is asked for everything.
    fn can_pay(&self, account: AccountId) -> u128 {
        self.accounts.slot_of(account).map_or(u128::MAX, |slot| self.can_be_debited(slot))
    }

    /// Pays for a part, or sets it aside until the gateway has paid over shards. False where the payment is refused.
    fn pay_part(&mut self, due: &Payment, on: Day, stamp: &mut Stamp, prefetch: &Prefetch) -> bool {
        if due.amount == 0 {
            return false;
        }
        *stamp = Stamp::new(stamp.get().saturating_add(1));
        let claim = *self.receivables.claim(due.claim);
        let is_here = |account| self.accounts.slot_of(account).is_some();
        let within = is_here(due.holder) && is_here(due.payer);
        let id = if within { bank_id(*stamp).get() } else { id_over_shards(claim.id, due.holder, *stamp) };
        if within {
            let payment = Transfer {
                id: TransferId::new(id),
                debit_account_id: due.payer,
                credit_account_id: due.holder,
                amount: Amount::new(due.price),
                user_data_128: claim.id,
                ledger: claim.ledger,
                code: Code::new(if due.hand == Hand::Paid { DUE_CODE } else { RECOURSE_CODE }),
                ..Transfer::default()
            };
            let paid = run::<PostingBatch>(self, &[payment], *stamp, prefetch);
            if paid.first().is_none_or(|outcome| outcome.status != CreateTransferStatus::Created) {
                return false;
            }
        }
        let handover = self.receivables.hand_over(Handover {
            id,
            from: due.holder,
            to: due.payer,
            amount: due.amount,
            price: due.price,
            claim: due.claim,
            on: on.number(),
            hand: u16::from(due.hand.number()),
            state: if within { 0 } else { UNDER_WAY },
            ..Handover::default()
        });
        self.set_aside(handover, Some(due.backer));
        if within {
            self.complete(handover, true);
            self.follow_discounts(handover);
        }
        true
    }
}
