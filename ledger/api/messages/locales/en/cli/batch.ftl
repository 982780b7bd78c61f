### Messages of `ops/fen/src/batch`.

cli-batch-payment-file-was-skipped = payment file '{ $message_id }' was skipped: { $failure }
cli-batch-due-standing-instructions-were-skipped = due standing instructions were skipped: { $error }
cli-batch-submitted-but-not-executed-yet = submitted but not executed yet: { $error }
cli-batch-message-id-is-used-by-both-and = message id '{ $id }' is used by both '{ $initiator }' and '{ $file }'
cli-batch-result-cannot-be-written = the result cannot be written: { $error }
cli-batch-name-was-interrupted-error = '{ $name }' was interrupted: { $error }
cli-batch-not-executed-status = not executed: { $status }
cli-batch-path-rejected-reason = { $path }: rejected: { $reason }
cli-batch-cannot-be-read = { $path }: cannot be read: { $error }
cli-batch-no-file-with-message-id-was-submitted = no file with the message id '{ $id }' was submitted
cli-batch-must-be-1-to-35-characters = must be 1 to 35 characters, the limit of the pain.002 status report
cli-batch-user-with-releaser-role-can-execute-them = a user with the releaser role can execute them: fen batch run
cli-batch-user-with-releaser-role-can-execute-it = a user with the releaser role can execute it where the file is stored: fen batch run, or fen day-end run
cli-batch-payment-files = payment files
cli-batch-specify-its-directory-with-files = specify its directory with --files, or run `fen batch run` where it is stored
cli-batch-file-is-not-stored-here = the file is not stored here
cli-batch-items = items
cli-batch-specify-initiator-full-name-with-initiator = specify the initiator's full name with --initiator
cli-batch-file-is-stored-where-it-was-submitted = a file is stored where it was submitted: specify its directory with --files, or submit the file again from here
cli-batch-completed-work-is-saved = completed work is saved; submit the file again or run `fen batch run` to resume it
cli-batch-completed-work-is-saved-run = completed work is saved; run the same command again
cli-batch-fen-batch-status-shows-file-state = `fen batch status` shows the file's state
cli-batch-maker-checker-rule = maker-checker rule: the file must be approved by someone other than its submitter
cli-batch-specify-your-name-with-by = specify your name with --by
cli-batch-nothing-was-executed = nothing was executed; correct the file and submit it again
cli-batch-ops-examples-batch-toml-explains-every-key = ops/examples/batch.toml explains every key
cli-batch-check-path-of-rules-file = check the path of the rules file
cli-batch-fen-batch-status-lists-submitted-files = `fen batch status` lists the submitted files
cli-batch-items-for-will-be-rejected = { $items } items for { $specified } will be rejected: { $reason }
cli-batch-item-for-will-be-rejected = { $items } item for { $specified } will be rejected: { $reason }
cli-batch-items-for-will-be-booked-on-instead = { $items } items for { $specified } will be booked on { $day } instead: { $reason }
cli-batch-item-for-will-be-booked-on-instead = { $items } item for { $specified } will be booked on { $day } instead: { $reason }
cli-batch-ledger-has-no-business-date-yet = the ledger has no business date yet: it will start on { $day }, the date of the first loan
cli-batch-and-rest-more = {"    "}and { $rest } more
cli-batch-item-item-id-amount-currency = {"    "}item { $item } '{ $id }': { $amount } { $currency }
cli-batch-total-new = { $total } { COUNT($total) ->
        [one] item is
       *[other] items are
    } new:
cli-batch-item-is-to-be-paid = {"    "}item { $item } '{ $id }': { $before } { $currency } is to be paid by '{ $earlier }', but this file has { $amount }
cli-batch-item-was-paid-by-but-this-file = {"    "}item { $item } '{ $id }': { $before } { $currency } was paid by '{ $earlier }', but this file has { $amount }
cli-batch-file-has-no-new-items = the file has no new items
cli-batch-item-item-repeat-amount-currency-payment-state = {"    "}item { $item } '{ $repeat }': { $amount } { $currency }, { $payment_state } '{ $earlier_message_id }'
cli-batch-paid-by-earlier-file-same-party = { $repeats } { COUNT($repeats) ->
        [one] item is
       *[other] items are
    } paid by an earlier file (same party, id and payee):
cli-batch-item-item-id-reason = {"  "}item { $item } '{ $id }': { $reason }
cli-batch-counted-heading = { $total } { $heading }:
cli-batch-ids-occur-more-than-once = { $duplicates } ids occur more than once; only the first item with each would be executed
cli-batch-its-first-items-are-due-on = its first items are due on { $day }{ $reason }
cli-batch-it-was-already-submitted = it was already submitted and is { $state }: submitting it again resumes it
cli-batch-message-id-transfers-disbursements-repayments =
    { $path }: { $format }, message id '{ $message_id }'
    {"  "}{ $items } { COUNT($items) ->
        [one] item
       *[other] items
    } ({ $transfers } transfers, { $disbursements } disbursements, { $repayments } repayments), { $sums }
cli-batch-to-correct-amount = to correct an amount, pay the difference in an item with a new id, or reverse the first payment and confirm this one
cli-batch-to-be-paid-by = to be paid by
cli-batch-paid-by = paid by
cli-batch-no-problems-found = no problems found
cli-batch-fen-batch-submit-holds-file = `fen batch submit` holds the file; with --only-new it pays what is new, with --confirm-repeats all of it
cli-batch-cut-off-has-passed-or-today = : the cut-off has passed, or today is not a business day
cli-batch-it-needs-approval-by-second-person = it needs approval by a second person
cli-batch-that-day-is-not-business-day = that day is not a business day
cli-batch-cut-off-of-that-day-has-passed = the cut-off of that day has passed
cli-batch-that-day-is-in-past = that day is in the past
cli-batch-items-are-skipped = items are skipped: earlier files have paid them
cli-batch-item-is-skipped = item is skipped: an earlier file has paid it
cli-batch-would-be-rejected-by-ledger = would be rejected by the ledger
cli-batch-would-be-rejected-as-invalid = would be rejected as invalid
cli-batch-payment-in-encrypted = { $total } payment { COUNT($total) ->
        [one] file
       *[other] files
    } in { $directory } { COUNT($total) ->
        [one] is
       *[other] are
    } encrypted, { $newly_encrypted } of them by this command; future files will be encrypted too
cli-batch-check-that-this-is-key-they-were = check that this is the key they were encrypted with; older keys go on the lines below the new one
cli-batch-erased = erased
cli-batch-is-not-finished = '{ $message_id }' is not finished: some items are still to be executed
cli-batch-file-has-no-such-payment = the file has no such payment
cli-batch-erase-it-once-fen-batch-status-shows = erase it once `fen batch status` shows it as done, or cancel it first
cli-batch-from-to-timestamp = { $sum } { $currency } from { $from } to { $to }, timestamp { $timestamp }
cli-batch-nothing-was-booked-for-this-item = nothing was booked for this item; the file is { $state }: `fen batch result { $message_id }` shows each item's result
cli-batch-transferred-transfer =
    transferred
    { $transfer }
cli-batch-event-loan-loan-transfer =
    { $event }, loan { $loan }
    { $transfer }
cli-batch-end-to-end-id-does-not-identify = END_TO_END_ID does not identify an item: specify the item's end-to-end id or instruction id
cli-batch-to-see-why = {"  "}to see why: fen batch result { $message_id }{ $books }
cli-batch-someone-other-than-must-approve-it = {"  "}someone other than { $by } must approve it: fen batch release { $id }{ $books } --by NAME
cli-batch-in-seconds-s = {"  "}in { $seconds } s
cli-batch-of-items-done = {"  "}{ $taken } of { $items } items done, { $amount }; { $refused } rejected, { $open } open
cli-batch-cancelled-at-position = cancelled at { $position }
cli-batch-done = done
cli-batch-scheduled-for-day = scheduled for { $day }
cli-batch-no-total = no total in a single currency
cli-batch-waits = waits
cli-batch-voided-up-to = voided up to { $position }
cli-batch-reserved-posted-up-to = reserved, posted up to { $position }
cli-batch-stopped-at-position = stopped at { $position }
cli-batch-at-position-of-items-rate = at { $position } of { $items }{ $rate }
cli-batch-rate-second = , { $rate } per second
cli-batch-awaiting-approval = awaiting approval
cli-batch-no-files-have-been-submitted-yet = no files have been submitted yet
cli-batch-by = by
cli-batch-sum = sum
cli-batch-format = format
cli-batch-message-id = message id
cli-batch-loan-loan = loan { $loan }
cli-batch-loan-account = the loan's account
cli-batch-there-are-no-standing-instructions = there are no standing instructions
cli-batch-created-already-existed-rejected = { $created } created, { $existing } already existed, { $rejected } rejected
cli-batch-name-cancelled = { $name }: cancelled
cli-batch-was-not-cancelled = '{ $name }' was not cancelled: { $status }
cli-batch-every-months = { $every } months
cli-batch-every-weeks = { $every } weeks
cli-batch-every-days = { $every } days
cli-batch-expected-day-week-or-month-or-multiple = expected day, week or month, or a multiple such as 2weeks
cli-batch-due-of-loan = due
cli-batch-cancelled = cancelled
cli-batch-ended = ended
cli-batch-month-each = month
cli-batch-week-each = week
cli-batch-day-each = day
cli-batch-for = for
cli-batch-next = next
cli-batch-every = every
cli-batch-no-texts-are-stored-for-such-instruction = no texts are stored for such an instruction
cli-batch-fen-batch-standing-list-shows-existing-instructions = `fen batch standing list` shows the existing instructions
cli-batch-statement-cannot-be-written = the statement cannot be written: { $error }
cli-batch-from-has-not-come-bank-day-is = --from: { $from } has not come, the bank's day is { $today }
cli-batch-account-is-not-id = ACCOUNT: '{ $account }' is not an id
cli-batch-cannot-compare-with-earlier-files = cannot compare with earlier files: { $error }
cli-batch-nothing-was-executed-run = nothing was executed; run the same command again, or add --confirm-repeats to skip the comparison
cli-batch-nothing-was-executed-resubmit = nothing was executed: resubmit the file with --only-new to pay the new items, or with --confirm-repeats to pay all items
cli-batch-nothing-was-executed-to = nothing was executed: to pay every item again, resubmit the file with --confirm-repeats
cli-batch-receipts-assigned = Receipts assigned: { $count }.
cli-batch-receipt-assigned = Assigned to loan { $loan }, with the value date { $on }.
cli-batch-receipt-returned = Paid to account { $account }.
cli-batch-receipts-have-this-id = { $count } receipts in suspense have the id '{ $name }': use a payment id that `fen suspense` lists
cli-batch-payment-id = payment id
cli-batch-sender-id = sender's id
cli-batch-suggested-loans = suggested loans
cli-batch-nothing-is-in-suspense = Nothing is in suspense.
cli-batch-texts-were-not-stored = payer names and remittance information are not stored yet; the next fen batch command with this directory stores them: { $reason }
