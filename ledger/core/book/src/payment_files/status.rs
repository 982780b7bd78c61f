//! Registry statuses and file states. The numeric values must never change.

use fen_terms::named;

named! {
    /// The result of a registry command, listed in the order of validation.
    BatchStatus: u16 {
        /// The key is zero or the message id is empty.
        KeyMustNotBeZero = 10, "key_must_not_be_zero";
        /// The message id was used for another file, or the same file was registered with a different item
        /// count, total or currency.
        ExistsWithDifferentContent = 20, "exists_with_different_content";
        /// The same file is already registered.
        Exists = 30, "exists";
        /// The file has no items.
        ItemsMustNotBeZero = 40, "items_must_not_be_zero";
        /// A standing instruction must specify the payer, another payee, the amount and the frequency, and must
        /// not end before it starts.
        InstructionIncomplete = 42, "instruction_incomplete";
        /// The instructions for that day are already fixed. A standing instruction must start on a later day.
        DayHasBegun = 44, "day_has_begun";
        /// A file that needs approval must name its submitter.
        SubmitterMustBeNamed = 50, "submitter_must_be_named";
        /// The registry is full.
        TooManyBatches = 60, "too_many_batches";
        /// No such file.
        NotFound = 70, "not_found";
        /// The file is already approved, needs no approval, or has finished.
        DoesNotAwaitRelease = 80, "does_not_await_release";
        /// An approval must name the approver.
        ReleaserMustBeNamed = 90, "releaser_must_be_named";
        /// Maker-checker rule: the submitter cannot approve the file.
        ReleaserMustNotBeSubmitter = 100, "releaser_must_not_be_submitter";
        /// The file cannot be executed until it is approved.
        AwaitsRelease = 110, "awaits_release";
        /// The command is a post-or-void decision, which applies only to a file whose items are all reserved first.
        NotHeld = 114, "not_held";
        /// The file is being posted or voided in full, and can no longer be cancelled.
        AlreadyDecided = 116, "already_decided";
        /// The file is already done or cancelled.
        AlreadyEnded = 120, "already_ended";
        /// The report has more outcomes than the file has items.
        MoreThanItsItems = 130, "more_than_its_items";
        /// A string exceeds the maximum length.
        TextTooLong = 140, "text_too_long";
        /// Success.
        Created = 0, "created";
    }
}

named! {
    /// The state of a file.
    BatchState: u16 {
        /// The file is awaiting approval by a user other than the submitter.
        AwaitsRelease = 1, "awaits_release";
        /// The file is executing, or was interrupted and is waiting to be resumed.
        GoesOn = 2, "goes_on";
        /// The file's remaining items are due on a later date.
        Waits = 3, "waits";
        /// Every item has an outcome.
        Done = 4, "done";
        /// The file is permanently stopped.
        Cancelled = 5, "cancelled";
        /// All items are reserved and are being posted.
        Posts = 6, "posts";
        /// Some items could not be reserved or the file was cancelled, and the reservations are being voided.
        Voids = 7, "voids";
    }
}

impl BatchState {
    /// Returns whether the state is final.
    pub const fn has_ended(self) -> bool {
        matches!(self, Self::Done | Self::Cancelled)
    }

    /// Returns whether the decision on all of the file's reservations has been made.
    pub const fn is_decided(self) -> bool {
        matches!(self, Self::Posts | Self::Voids)
    }
}
