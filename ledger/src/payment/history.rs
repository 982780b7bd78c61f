//! Reads a payment from its transfers, by their derived ids.

use super::{Leg, NewPayment, PaymentBooks, STEPS_MAX};
use fen_book::home::home;
use fen_book::mark::{Mark, Role, head_id, imported_expiry_id, member_id, payment_id_of};
use fen_book::{AccountId, Amount, Timestamp, Transfer, TransferFlags, TransferId};

/// The number of heads in the first lookup, which is enough for most payments.
pub(super) const FIRST_HEAD_COUNT: usize = 6;
/// How often the members of a step are looked up while another shard is posting them.
const MEMBER_LOOKUPS_MAX: usize = 20;

fen_terms::named! {
    /// The state of a payment.
    PaymentState {
        /// All of it is reserved.
        Pending = 0, "pending";
        /// A part is captured, and the rest is still reserved.
        PartlyCaptured = 1, "partly_captured";
        /// It was paid or captured, nothing is reserved, and not all of it was refunded.
        Posted = 2, "posted";
        /// It was voided before anything was captured.
        Voided = 3, "voided";
        /// It expired before anything was captured.
        Expired = 4, "expired";
        /// All that was paid or captured was refunded, and nothing is reserved.
        Refunded = 5, "refunded";
    }
}

fen_terms::named! {
    /// What a step does.
    StepKind {
        /// Pays a part of what is reserved. The rest stays reserved.
        Capture = 0, "capture";
        /// Releases all that is reserved.
        Void = 1, "void";
        /// Returns a part of what was paid.
        Refund = 2, "refund";
    }
}

/// A capture, void or refund that was posted.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Step {
    /// The id that the caller gave it.
    pub id: TransferId,
    /// What it did.
    pub kind: StepKind,
    /// When it was posted.
    pub timestamp: Timestamp,
    /// What it captured, released or refunded of each leg.
    pub amounts: Vec<Amount>,
}

impl Step {
    /// Returns the sum of its amounts.
    pub fn amount(&self) -> Amount {
        total(&self.amounts)
    }
}

/// A payment and all that has happened to it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Payment {
    /// The terms with which it was created. They have the currency.
    pub terms: NewPayment,
    /// When it was created.
    pub timestamp: Timestamp,
    /// The state when it was read.
    pub state: PaymentState,
    /// What was paid or captured of each leg.
    pub captured: Vec<Amount>,
    /// What was refunded of each leg.
    pub refunded: Vec<Amount>,
    /// The steps, oldest first.
    pub steps: Vec<Step>,
    /// The reservations that no step has ended. They may have expired.
    pub(super) reservations: Vec<Transfer>,
    /// The transfers of the legs that exchange currencies, with their marks.
    exchanges: Vec<(Mark, Transfer)>,
}

/// Returns a sum of parts of a payment's legs, whose total fits.
pub(super) fn total(amounts: &[Amount]) -> Amount {
    amounts.iter().fold(Amount::ZERO, |sum, amount| sum.saturating_add(*amount))
}

fn end_of(reservation: &Transfer) -> Option<Timestamp> {
    reservation.timestamp.checked_after(reservation.timeout).filter(|_| !reservation.timeout.is_zero())
}

/// Returns the account whose shard has the heads of a payment with this first leg.
pub(super) fn anchor_of(payer: AccountId, payee: AccountId) -> AccountId {
    if home(payer).slot().is_none() && home(payee).slot().is_some() { payee } else { payer }
}

impl Payment {
    /// Returns the sum of the legs.
    pub fn amount(&self) -> Amount {
        total(&self.terms.legs.iter().map(|leg| leg.amount).collect::<Vec<_>>())
    }

    /// Returns the sum of what was paid or captured.
    pub fn captured_amount(&self) -> Amount {
        total(&self.captured)
    }

    /// Returns the sum of the refunds.
    pub fn refunded_amount(&self) -> Amount {
        total(&self.refunded)
    }

    /// Returns what can still be captured.
    pub fn reserved_amount(&self) -> Amount {
        let is_open = matches!(self.state, PaymentState::Pending | PaymentState::PartlyCaptured);
        if is_open { total(&self.uncaptured()) } else { Amount::ZERO }
    }

    /// Returns the time at which the reservation ends, if it has a timeout.
    pub fn expires_at(&self) -> Option<Timestamp> {
        let timeout = self.terms.reserved_for.filter(|timeout| !timeout.is_zero());
        // After an import, only an open reservation has its timeout.
        timeout.map_or_else(
            || end_of(self.reservations.first()?),
            |timeout| self.timestamp.checked_after(timeout),
        )
    }

    /// Returns the transfers of a leg that exchanges currencies, each with its role, or none for another leg.
    pub(super) fn exchange_of(&self, leg: usize) -> impl Iterator<Item = (Role, &Transfer)> {
        let of_leg = self.exchanges.iter().filter(move |(mark, _)| usize::from(mark.leg) == leg);
        of_leg.map(|(mark, transfer)| (mark.role, transfer))
    }

    /// Returns the transfer that has paid the payee of a leg that exchanges currencies.
    pub fn proceeds_of(&self, leg: usize) -> Option<&Transfer> {
        self.exchange_of(leg).find_map(|(role, transfer)| (role == Role::Proceeds).then_some(transfer))
    }

    pub(super) fn uncaptured(&self) -> Vec<Amount> {
        self.terms
            .legs
            .iter()
            .zip(&self.captured)
            .map(|(leg, paid)| leg.amount.saturating_sub(*paid))
            .collect()
    }

    pub(super) fn refundable(&self) -> Vec<Amount> {
        self.captured.iter().zip(&self.refunded).map(|(paid, back)| paid.saturating_sub(*back)).collect()
    }

    /// Creates a payment from the members of its first step, and the head that has its details.
    fn new(members: &[Transfer], details: Option<&Transfer>) -> Self {
        let first = &members[0];
        let is_reserved = Mark::of(first).is_some_and(|mark| mark.role == Role::Reservation);
        let marked: Vec<(Mark, Transfer)> =
            members.iter().filter_map(|one| Some((Mark::of(one)?, *one))).collect();
        let proceeds =
            |leg: u8| marked.iter().find(|(mark, _)| (mark.role, mark.leg) == (Role::Proceeds, leg));
        let to_leg = |(mark, one): &(Mark, Transfer)| {
            let paid = proceeds(mark.leg).map(|(_, paid)| paid);
            let payee = if is_reserved {
                AccountId::new(one.user_data_128)
            } else {
                paid.unwrap_or(one).credit_account_id
            };
            Leg {
                received: paid.map(|paid| paid.amount),
                ..Leg::new(one.debit_account_id, payee, one.amount)
            }
        };
        let legs = marked.iter().filter(|(mark, _)| matches!(mark.role, Role::Leg | Role::Reservation));
        let terms = NewPayment {
            ledger: Some(first.ledger),
            code: first.code,
            reserved_for: is_reserved.then_some(first.timeout),
            reference: details.map(|head| head.user_data_128),
            ..NewPayment::new(first.id, legs.map(to_leg).collect())
        };
        Self {
            timestamp: details.unwrap_or(first).timestamp,
            state: PaymentState::Pending,
            captured: terms
                .legs
                .iter()
                .map(|leg| if is_reserved { Amount::ZERO } else { leg.amount })
                .collect(),
            refunded: vec![Amount::ZERO; terms.legs.len()],
            steps: Vec::new(),
            reservations: if is_reserved { members.to_vec() } else { Vec::new() },
            exchanges: marked.iter().filter(|(mark, _)| proceeds(mark.leg).is_some()).copied().collect(),
            terms,
        }
    }

    fn add_step(&mut self, head: &Transfer, kind: StepKind, members: &[Transfer]) {
        let has_role =
            |one: &Transfer, roles: &[Role]| Mark::of(one).filter(|mark| roles.contains(&mark.role));
        let mut amounts = vec![Amount::ZERO; self.terms.legs.len()];
        for member in members {
            let mark = has_role(member, &[Role::Capture, Role::Refund]);
            if let Some(amount) = mark.and_then(|mark| amounts.get_mut(usize::from(mark.leg))) {
                *amount = member.amount;
            }
        }
        let sums = if kind == StepKind::Refund { &mut self.refunded } else { &mut self.captured };
        for (sum, amount) in sums.iter_mut().zip(&amounts) {
            *sum = sum.saturating_add(*amount);
        }
        if kind != StepKind::Refund {
            let remainder = members.iter().filter(|one| has_role(one, &[Role::Remainder]).is_some());
            self.reservations = remainder.copied().collect();
        }
        let amounts = if kind == StepKind::Void { self.uncaptured() } else { amounts };
        self.steps.push(Step {
            id: TransferId::new(head.user_data_128),
            kind,
            timestamp: head.timestamp,
            amounts,
        });
    }

    fn state_at(&self, now: Timestamp, has_imported_expiry: bool) -> PaymentState {
        let has_expired = |one: &Transfer| has_imported_expiry || end_of(one).is_some_and(|end| end <= now);
        let has_expired = self.reservations.first().map(has_expired);
        match (has_expired, self.captured_amount().is_zero()) {
            (Some(false), true) => PaymentState::Pending,
            (Some(false), false) => PaymentState::PartlyCaptured,
            (Some(true), true) => PaymentState::Expired,
            (None, true) => PaymentState::Voided,
            (_, false) if self.captured == self.refunded => PaymentState::Refunded,
            (_, false) => PaymentState::Posted,
        }
    }
}

/// Returns the ids of the members of a step.
fn member_ids(step: TransferId, mark: Mark) -> impl Iterator<Item = TransferId> {
    (0..mark.member_count).map(move |index| member_id(step, index))
}

/// Returns the kind and the mark of the step that a transfer starts.
fn step_of(head: &Transfer) -> Option<(StepKind, Mark)> {
    let mark = Mark::of(head)?;
    match mark.role {
        Role::CaptureHead => Some((StepKind::Capture, mark)),
        Role::VoidHead => Some((StepKind::Void, mark)),
        Role::RefundHead => Some((StepKind::Refund, mark)),
        Role::Leg
        | Role::Reservation
        | Role::Details
        | Role::Label
        | Role::LabelKey
        | Role::Release
        | Role::Capture
        | Role::Remainder
        | Role::Void
        | Role::Refund
        | Role::Condition
        | Role::Exchange
        | Role::Proceeds
        | Role::ReturnedProceeds => None,
    }
}

/// Returns the payment with this id. It has every step that was acknowledged before the call.
///
/// # Errors
/// Returns the error of a request to the books.
pub async fn read_payment<B: PaymentBooks + ?Sized>(
    books: &B,
    id: TransferId,
) -> Result<Option<Payment>, B::Error> {
    let Some(first) = books.lookup_near(&[id], None).await?.pop().flatten() else { return Ok(None) };
    let is_first = |mark: &Mark| {
        matches!(mark.role, Role::Leg | Role::Reservation) && mark.index == 0 && mark.member_count > 0
    };
    let Some(mark) = Mark::of(&first).filter(is_first) else { return Ok(None) };
    let anchor = anchor_of(first.debit_account_id, first.credit_account_id);
    let (details, heads) = read_heads(books, id, anchor).await?;
    let steps: Vec<_> = heads.iter().filter_map(|head| Some((head, step_of(head)?))).collect();
    let mut ids: Vec<TransferId> = member_ids(id, mark).collect();
    for (head, (_, mark)) in &steps {
        ids.extend(member_ids(TransferId::new(head.user_data_128), *mark));
    }
    let members = read_members(books, &ids, first, anchor).await?;
    let (own, mut rest) = members.split_at(mark.member_count.into());
    let mut payment = Payment::new(own, details.as_ref());
    for (head, (kind, mark)) in steps {
        let own;
        (own, rest) = rest.split_at(mark.member_count.into());
        payment.add_step(head, kind, own);
    }
    // An import drops the timeout of a reservation that has expired, and voids it instead.
    let imported = payment.reservations.first().filter(|one| one.flags.contains(TransferFlags::IMPORTED));
    let has_imported_expiry = match imported.map(|one| imported_expiry_id(one.id)) {
        Some(expiry) => books.lookup_near(&[expiry], Some(anchor)).await?[0].is_some(),
        None => false,
    };
    payment.state = payment.state_at(books.now(), has_imported_expiry);
    Ok(Some(payment))
}

/// Returns the head that has a payment's details, and those of its steps. A step exists only if all earlier ones do.
async fn read_heads<B: PaymentBooks + ?Sized>(
    books: &B,
    id: TransferId,
    anchor: AccountId,
) -> Result<(Option<Transfer>, Vec<Transfer>), B::Error> {
    let (mut details, mut heads) = (None, Vec::new());
    // One head has the details, and the void does not count towards the limit.
    for count in [FIRST_HEAD_COUNT, STEPS_MAX + 2] {
        let ids: Vec<TransferId> = (0..=u8::MAX).take(count).map(|number| head_id(id, number)).collect();
        let found = books.lookup_near(&ids, Some(anchor)).await?;
        let mut found = found.into_iter().map(|head| head.filter(|head| payment_id_of(head) == Some(id)));
        details = found.next().flatten();
        heads = found.map_while(|head| head.filter(|head| step_of(head).is_some())).collect();
        if heads.len() + 1 < count {
            break;
        }
    }
    Ok((details, heads))
}

/// Returns the transfers with these ids, of which the first is known.
async fn read_members<B: PaymentBooks + ?Sized>(
    books: &B,
    ids: &[TransferId],
    first: Transfer,
    anchor: AccountId,
) -> Result<Vec<Transfer>, B::Error> {
    let mut members = vec![None; ids.len()];
    members[0] = Some(first);
    for lookup in 0..MEMBER_LOOKUPS_MAX {
        let missing: Vec<usize> = (0..ids.len()).filter(|index| members[*index].is_none()).collect();
        if missing.is_empty() {
            return Ok(members.into_iter().flatten().collect());
        }
        let missing_ids: Vec<TransferId> = missing.iter().map(|index| ids[*index]).collect();
        let found = books.lookup_near(&missing_ids, (lookup == 0).then_some(anchor)).await?;
        for (index, member) in missing.into_iter().zip(found) {
            members[index] = member.filter(|member| payment_id_of(member) == Some(first.id));
        }
    }
    Err(books.incomplete_error())
}
