### Messages of `ops/fen/src/statement`.

cli-statement-loan-account-on =
    loan { $loan }, account { $account }, { $state } on { $as_of }
    { $price }
cli-statement-more-after-next = more: --after { $next }
cli-statement-account-account-currency = account { $account }, { $currency }
cli-statement-cannot-be-read = cannot be read
cli-statement-bank-account = the bank's account { $account }
cli-statement-bank = the bank
cli-statement-bank-loans = the bank's loans
cli-statement-payment = payment
cli-statement-reference-reference = , reference { $reference }
cli-statement-receivable-receivable-event = receivable { $receivable } { $event }
cli-statement-refunds-payment = refund of { $reference }
cli-statement-reverses-reference = reverses { $reference }
cli-statement-loan-loan-event-part = loan { $loan } { $event }{ $part }
cli-statement-loans-event-part = loans' { $event }{ $part }
cli-statement-released-pending-id = released { $pending_id }
cli-statement-posts-reservation-reservation = posts reservation { $reservation }
cli-statement-anonymous = anonymous
cli-statement-not-recorded = not recorded
cli-statement-recovery = recovery
cli-statement-event = event
cli-statement-value = value
cli-statement-closing-balance = closing balance
cli-statement-opening-balance = opening balance
cli-statement-counterparty = counterparty
cli-statement-booked = booked
cli-statement-texts-are-missing = the statement lacks some descriptions: { $reason }
