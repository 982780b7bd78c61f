### Messages of `ops/fen/src/transfer`.

cli-transfer-paid-back-from =
    Paid { $formatted_amount } back from { $credit_account_id } to { $debit_account_id }.
      payment { $payment }
cli-transfer-release-it-fen-void-if-it-has = release it: fen void { $name }{ $books }. If it has been posted, reverse the resulting payment, which `fen statement` lists
cli-transfer-no-payment-from-account = there is no payment { $name } from account { $account }
cli-transfer-search-incomplete = warning: another transfer may have the id { $name }: { $warning }
cli-transfer-is-reservation = { $name } is a reservation
cli-transfer-reversed-as-of-its-original-date = Reversed { $name }, as of its original date.
cli-transfer-there-is-no-payment-or-loan-event = there is no payment or loan event { $event }
cli-transfer-released-formatted-amount-of-from = Released { $formatted_amount } of { $from }.
cli-transfer-paid-from-to =
    Paid { $amount } from { $debit_account_id } to { $credit_account_id }.{ $released }
      payment { $payment }
    { $next_step }
cli-transfer-released-remainder = {" "}Released { $remainder }.
cli-transfer-there-is-no-reservation = there is no reservation { $reservation }
cli-transfer-reserved-of-for =
    Reserved { $formatted_amount } of { $id } for { $to }.
      reservation { $reservation }
    { $next_step }
    { $books }
cli-transfer-paid-from-to-payment =
    Paid { $formatted_amount } from { $id } to { $to }.
      payment { $payment }
    { $next_step }
cli-transfer-fen-statement-account-and-fen-statement-loan = `fen statement ACCOUNT` and `fen statement --loan LOAN` list them with their ids
cli-transfer-fen-void-releases-reservation = `fen void` releases a reservation
cli-transfer-amount-is-zero = the amount is zero
cli-transfer-fen-search-transfers-flag-pending-lists-reservations = `fen search transfers --flag pending` lists reservations
cli-transfer-specify-amount-greater-than-zero = specify an amount greater than zero
cli-transfer-to-release-it = to release it
cli-transfer-to-pay-it = to pay it
