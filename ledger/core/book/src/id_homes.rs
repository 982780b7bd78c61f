//! Keeps the id of a transfer, loan event or assignment from being used on two shards.
//!
//! Every id has a [home slot](crate::home::transfer_id_home). An event that runs on its home's shard needs nothing more.
//! Any other first *registers* its id there:
//!
//! ```text
//! the home has                result
//! a marker                    the marker's owner
//! an event with the id        nobody: the id belongs to an event that ran here
//! neither                     the sender's owner, in a new marker
//! ```
//! A sender that loses copies the result to its own shard as a marker, and submits its event as usual. So the book makes
//! every decision, by one rule: an event is rejected if its id is new here and a marker names another owner.
//!
//! **Markers** are journal records in the form of a burned id, under an id of their own, because the home can also be the
//! payee's shard. They are permanent, and need no memory once they are sealed. A split copies them with the history.
//!
//! **Cost.** A book remembers the highest id that has a marker, and looks for markers only up to it.

use crate::agreement::command::{AgreementCommand, AgreementOperation};
use crate::command::Command;
use crate::home::{Slot, home, owning_slot};
use crate::journal::NO_SLOT;
use crate::journal::tail::rejected_id_record;
use crate::loan::order::LoanOperation;
use crate::payment::reversal::reversed_bank_payment_id;
use crate::prefetch::Prefetch;
use crate::quantity::TransferId;
use crate::receivables::order::ReceivableOperation;
use crate::transfer::{Transfer, TransferFlags};
use crate::{Book, bank_ids};
use sha2::{Digest, Sha256};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The `user_data_32` of a marker. That of a burned id is a status.
const MARKER_TAG: u32 = u32::MAX;

/// Arbitrary 80-bit masks that derive a marker's id, by the top bit of the id. They must never change.
const TRANSFER_MASKS: [u128; 2] = [0x9e37_79b9_7f4a_7c15_f39c, 0xc060_5ced_c834_1082_276b];
/// Like [`TRANSFER_MASKS`]. Assignments have ids of their own.
const ASSIGNMENT_MASKS: [u128; 2] = [0xf3a2_7251_f86c_6a11_d0c1, 0x8e95_2767_f0b1_53d2_7b7f];

/// Returns whether a journal record is a marker, which no reader of the history should see.
pub fn is_id_marker(record: &Transfer) -> bool {
    record.flags.contains(TransferFlags::BURNED) && record.user_data_32 == MARKER_TAG
}

/// What determines the shard of an event, and is the same for its retries. The values must never change.
#[derive(Clone, Copy, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(transparent)]
pub struct IdOwner(u64);

impl IdOwner {
    /// The owner of an id that an event has used without a marker. No event has this owner.
    pub const NOBODY: Self = Self(u64::MAX);

    fn of_slot(slot: Slot) -> Self {
        Self(slot.number().into())
    }

    /// Returns the owner of the events that follow an object, such as a loan.
    fn of_object(kind: &str, id: u128) -> Self {
        let digest = Sha256::new().chain_update(kind).chain_update(id.to_le_bytes()).finalize();
        Self(digest.iter().take(8).fold(0, |hash, byte| hash << 8 | u64::from(*byte)))
    }

    /// Returns the payer's slot, unless the event follows an object.
    pub fn slot(self) -> Option<Slot> {
        u16::try_from(self.0).ok().and_then(Slot::from_number)
    }
}

/// A request to bind an id to an owner, as it is logged.
#[derive(Clone, Copy, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct IdRegistration {
    /// The event's id.
    pub id: u128,
    /// The event's owner.
    pub owner: IdOwner,
    is_assignment: u32,
    is_copy: u32,
}

impl IdRegistration {
    fn new(id: u128, owner: IdOwner) -> Self {
        Self { id, owner, is_assignment: 0, is_copy: 0 }
    }

    /// Returns the registration of a transfer. A post or void need not name its payer, so it follows its reservation.
    pub fn of_transfer(transfer: &Transfer) -> Self {
        let resolves = TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER);
        let payment = reversed_bank_payment_id(transfer);
        let owner = match owning_slot(transfer) {
            Some(slot) if payment.is_none() && !transfer.flags.intersects(resolves) => IdOwner::of_slot(slot),
            Some(_) | None => IdOwner::of_object("transfer", payment.unwrap_or(transfer.pending_id).get()),
        };
        Self::new(transfer.id.get(), owner)
    }

    /// Returns the registration of a loan event. A retry may add the loan to a reversal, or give a new loan another number.
    pub fn of_loan_event(operation: &LoanOperation) -> Self {
        let borrower = operation.act.opening().and_then(|_| home(operation.act.account()?).slot());
        let owner = match (borrower, operation.act.referenced_event_id().filter(|event| *event != 0)) {
            (Some(slot), _) => IdOwner::of_slot(slot),
            (None, Some(event)) => IdOwner::of_object("event", event),
            (None, None) => IdOwner::of_object("loan", operation.loan_id.get()),
        };
        Self::new(operation.id, owner)
    }

    /// Returns the registration of an assignment or a sale.
    fn of_assignment(operation: &ReceivableOperation) -> Option<Self> {
        let owner = IdOwner::of_object("receivable", operation.receivable_id);
        Some(Self { is_assignment: 1, ..Self::new(operation.act.assignment()?.id, owner) })
    }

    /// Returns the registrations of an agreement: that of an assignment, and that of a sale's payment.
    pub fn of_agreement(operation: &AgreementOperation) -> impl Iterator<Item = Self> + use<> {
        let receivable = operation.act.receivable();
        let payment = receivable.and_then(|receivable| {
            let (id, sale) = (receivable.act.sale_id()?, receivable.act.assignment()?);
            let (id, debit_account_id, credit_account_id) = (TransferId::new(id), sale.to, sale.from);
            let payment = Transfer { id, debit_account_id, credit_account_id, ..Transfer::default() };
            Some(Self::of_transfer(&payment))
        });
        receivable.and_then(Self::of_assignment).into_iter().chain(payment)
    }

    /// Returns whether a client may use the id. Every book rejects any other.
    pub fn has_valid_id(&self) -> bool {
        ![0, u128::MAX].contains(&self.id) && !bank_ids::is_bank_generated_id(self.id)
    }

    /// Returns the registration that tells the sender's shard who owns the id.
    #[must_use]
    pub fn to_copy(self, owner: IdOwner) -> Self {
        Self { owner, is_copy: 1, ..self }
    }

    /// Returns whether this is the result of [`Self::to_copy`], which is not for the id's home.
    pub fn is_copy(&self) -> bool {
        self.is_copy != 0
    }

    /// Returns the ids of the records that decide the registration: the event's and the marker's.
    pub fn record_ids(&self) -> [TransferId; 2] {
        [TransferId::new(self.id), self.marker_id()]
    }

    /// Returns the id of the marker. It keeps the id's time bits, and is never one of the bank's ids.
    pub fn marker_id(&self) -> TransferId {
        let [low, high] = if self.is_assignment == 0 { TRANSFER_MASKS } else { ASSIGNMENT_MASKS };
        let mask = if self.id >> 127 == 0 { low } else { high };
        TransferId::new(((self.id & (u128::MAX >> 1)) ^ mask).max(1))
    }
}

impl Book {
    /// Registers an id, and returns its owner. `prefetch` must have the sealed [records](IdRegistration::record_ids).
    pub fn register_id(&mut self, registration: &IdRegistration, prefetch: &Prefetch) -> IdOwner {
        if let Some(owner) = self.marked_owner(registration, prefetch) {
            return owner;
        }
        if self.has_event_with_id(registration, prefetch) {
            return IdOwner::NOBODY;
        }
        self.push_marker(registration.marker_id(), registration.owner.0);
        self.highest_registered_id = self.highest_registered_id.max(registration.id);
        registration.owner
    }

    /// Stores a value permanently under an unused id, in the `user_data_128` of a marker. Like that of a rejected id, its
    /// `user_data_64` is the time that places it in the change feed.
    pub fn push_marker(&mut self, id: TransferId, value: u64) {
        self.journal_tail.reserve_record_space();
        let record = rejected_id_record(id, self.journal_tail.last_transfer_timestamp());
        let (user_data_128, user_data_64) = (u128::from(value), self.clock.get());
        let marker = Transfer { user_data_128, user_data_64, user_data_32: MARKER_TAG, ..record };
        self.journal_tail.push(&marker, [NO_SLOT, NO_SLOT]);
    }

    /// Returns the markers that storage must prefetch for a command that refers to these ids.
    pub fn referenced_id_markers(&self, command: &Command<'_>, ids: &[TransferId]) -> Vec<TransferId> {
        if self.highest_registered_id == 0 {
            return Vec::new();
        }
        let ids = ids.iter().map(|id| id.get()).filter(|id| *id <= self.highest_registered_id);
        let mut registrations: Vec<_> = ids.map(|id| IdRegistration::new(id, IdOwner::NOBODY)).collect();
        if let Command::Agreements(body) = command
            && let Ok(AgreementCommand::Orders(operations)) = AgreementCommand::decode(body)
        {
            registrations.extend(operations.iter().flat_map(IdRegistration::of_agreement));
        }
        registrations.iter().map(IdRegistration::marker_id).collect()
    }

    /// Returns whether a marker rejects a client's transfer. The payee's side of a payment has passed this check on the
    /// payer's shard. The void of a missing reservation is the way to consume an id, whoever owns it.
    #[inline]
    pub(crate) fn is_transfer_id_taken(&self, transfer: &Transfer, prefetch: &Prefetch) -> bool {
        let voids_nothing = || {
            transfer.flags.contains(TransferFlags::VOID_PENDING_TRANSFER)
                && self.pendings.get(transfer.pending_id).is_none()
        };
        transfer.id.get() <= self.highest_registered_id
            && !transfer.flags.contains(TransferFlags::FROM_OTHER_SHARD)
            && !voids_nothing()
            && self.is_id_taken(&IdRegistration::of_transfer(transfer), prefetch)
    }

    /// Returns whether a marker rejects a client's loan event.
    #[inline]
    pub(crate) fn is_loan_event_id_taken(&self, operation: &LoanOperation, prefetch: &Prefetch) -> bool {
        operation.id <= self.highest_registered_id
            && self.is_id_taken(&IdRegistration::of_loan_event(operation), prefetch)
    }

    /// Returns whether a marker rejects an assignment or a sale.
    pub(crate) fn is_assignment_id_taken(
        &self,
        operation: &ReceivableOperation,
        prefetch: &Prefetch,
    ) -> bool {
        IdRegistration::of_assignment(operation).is_some_and(|asked| self.is_id_taken(&asked, prefetch))
    }

    fn is_id_taken(&self, asked: &IdRegistration, prefetch: &Prefetch) -> bool {
        self.marked_owner(asked, prefetch).is_some_and(|owner| owner != asked.owner)
            && !self.has_event_with_id(asked, prefetch)
    }

    fn marked_owner(&self, asked: &IdRegistration, prefetch: &Prefetch) -> Option<IdOwner> {
        let id = asked.marker_id();
        let record = self.journal_tail.find(id).or_else(|| prefetch.find_record(id))?;
        // A client that has used the marker's id leaves no room for a marker.
        let owner = u64::try_from(record.user_data_128).ok().filter(|_| is_id_marker(record));
        Some(owner.map_or(IdOwner::NOBODY, IdOwner))
    }

    /// Returns whether an event on this shard has used the id, or is using it.
    fn has_event_with_id(&self, asked: &IdRegistration, prefetch: &Prefetch) -> bool {
        if asked.is_assignment != 0 {
            return self.receivables.find_assignment(asked.id).is_some();
        }
        let id = TransferId::new(asked.id);
        self.journal_tail.find(id).or_else(|| prefetch.find_record(id)).is_some()
            || self.pendings.find_in_flight_payment(id).is_some()
            || self.applied_loan_operation(asked.id).is_some()
    }
}
