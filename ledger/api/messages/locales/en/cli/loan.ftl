### Messages of `ops/fen/src/loan`.

cli-loan-state-written-off-days-past-due-days = { $state }{ $written_off }: { $days_past_due } { $days }, { $class }, stage { $stage }{ $accrual }{ $watch_list }
cli-loan-on-watch-list-until-after-rescheduling = , on the watch list until { $until } after rescheduling
cli-loan-written-off-on = , written off on { $on }
cli-loan-on-on = {" "}on { $on }
cli-loan-rate-per-period = { $rate } % a { $per }
cli-loan-annualised-cost-cost = ; annualised cost { $cost } %
cli-loan-status-amounts-in-currency-price =
    { $status }; amounts in { $currency }
    { $price }
cli-loan-loan-of-product-version = loan { $loan } of product { $product } (version { $version }), account { $account }, as of { $as_of }
cli-loan-account-has-no-loans = Account { $account } has no loans.
cli-loan-paid-on-loan = paid
cli-loan-days-past-due-then = days past due then
cli-loan-non-accrual = , non-accrual
cli-loan-paid-late = paid late
cli-loan-paid-early = paid early
cli-loan-waived = waived
cli-loan-subsidised = subsidised
cli-loan-recovered-since = recovered since
cli-loan-penalties-written-off = penalties written off
cli-loan-fees-written-off = fees written off
cli-loan-interest-written-off = interest written off
cli-loan-future-interest-and-fees = future interest and fees
cli-loan-settlement-amount-today = settlement amount today
cli-loan-interest-paid-in-advance = interest paid in advance
cli-loan-owed-to-customer = owed to the customer
cli-loan-penalties-owed = penalties owed
cli-loan-fees-owed = fees owed
cli-loan-interest-owed = interest owed
cli-loan-line = line
cli-loan-fen-customer-lists-loans-of-customer = `fen customer` lists the loans of a customer, `fen loan list` those of an account
cli-loan-sold-loan-to = Sold loan { $loan } to { $buyer }
cli-loan-rescheduled-loan-fen-loan-lists-its-instalments = Rescheduled loan { $loan }: `fen loan { $name }` lists its instalments
cli-loan-waived-of-on-loan = Waived a { $kind } of { $sum } on loan { $loan }
cli-loan-charged-of-on-loan = Charged a { $kind } of { $sum } on loan { $loan }
cli-loan-repaid-of-loan-early = Repaid { $sum } of loan { $loan } early
cli-loan-message-event-event-reverse-hint =
    { $message }.
    {"  "}event { $event }
    { $reverse_hint }
cli-loan-refunded-of-loan-to = Refunded { $amount } of loan { $loan } to { $account_id }
cli-loan-loan-was-not-overpaid = loan { $loan } was not overpaid: there is nothing to refund
cli-loan-recovered-on-loan = Recovered { $sum } on loan { $loan }
cli-loan-wrote-off-loan =
    Wrote off loan { $loan }: principal { $principal }, interest { $interest }, in { $currency }.
      event { $event }
    { $next_step }
cli-loan-nothing-new = nothing new
cli-loan-repaid-of-loan =
    Repaid { $total } of loan { $loan }: { $breakdown }.
      settlement amount today: { $payoff }
      event { $event }
    { $next_step }{ $refund_hint }
cli-loan-is-owed-to-customer = { $sum } is owed to the customer; to refund it
cli-loan-fen-loan-shows-next-instalments = `fen loan { $loan }{ $books }` shows the next instalments; use `all` instead of `due` to settle the loan
cli-loan-nothing-is-due-on-loan = nothing is due on loan { $loan }
cli-loan-disbursed-to-loan-event =
    Disbursed { $amount } to { $account }: loan { $loan }, { $price }.
      event { $event }
    { $next_step }
    { $books }
cli-loan-check-year-if-it-is-correct-set = check the year; if it is correct, set the business date first: fen day-end run --through { $before }
cli-loan-specify-date-with-on-date = specify the date with --on DATE
cli-loan-waived-debt = Waived { $sum } of { $kind } on loan { $loan }
cli-loan-settled = Settled loan { $loan } for { $sum }, and waived the rest
cli-loan-quote = { $amount } { $currency } settles loan { $loan } on { $on }, if nothing is paid before then.
cli-loan-preview = Preview: nothing was changed.
cli-loan-repriced = The open loans of product { $product } get the new rate from { $from }. The day-end of that date applies it, or the next one if the date is past. A higher rate changes no instalment that has fallen due.
cli-loan-correction-affects-nothing = The correction affects no loan.
cli-loan-correction-previewed = Preview: nothing was changed. To post the correction, add --approve with a new number.
cli-loan-correction-posted = Correction { $number } is posted.
cli-loan-correction-incomplete = Correction { $number } is incomplete. Loans not corrected: { $left }. Repeat the command after an approval or a remedy.
cli-loan-correction-exists = posted earlier
cli-loan-correction-total = total
cli-loan-correction-charges = fees and penalties
cli-loan-correction-refund = refund
cli-loan-product-rate-is-fixed = the product has no floating rate; use --annual-rate or --daily-rate
cli-loan-product-rate-floats = the product has a floating rate; use --reference
cli-loan-reference-and-margin = {" "}(reference { $reference } %, margin { $margin })
cli-loan-unearned-fee = fee not earned yet
cli-loan-sale-price = sale price
cli-loan-sale-gain = gain or loss on the sale
