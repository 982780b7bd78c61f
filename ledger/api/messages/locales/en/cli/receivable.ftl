### Messages of `ops/fen/src/receivable`.

cli-receivable-account-neither-owes-nor-holds-any-receivable = Account { $account } neither owes nor holds any receivable.
cli-receivable-outstanding-overdue-days-class = { $outstanding } overdue: { $days } { COUNT($days) ->
        [one] day
       *[other] days
    }, { $class }
cli-receivable-to-be-paid = { $outstanding } to be paid
cli-receivable-paid = paid
cli-receivable-receivable-owes-due-on =
    receivable { $receivable }: { $debtor_account_id } owes { $amount } { $currency }, due on { $due_on }{ $penalty }
    { $document }
cli-receivable-year-on-late-payments = ; { $rate } % a year on late payments
cli-receivable-paid-to-for-of-receivable = { $part } paid { $price } to { $id } for { $amount } of receivable { $receivable }.
cli-receivable-holds-of-receivable-now = { $part } holds { $amount } of receivable { $receivable } now.
cli-receivable-receivable-does-not-exist = receivable { $receivable } does not exist
cli-receivable-receivable-owes-to-due-on =
    Receivable { $receivable }: { $debtor } owes { $amount } to { $supplier }, due on { $due }.
    { $next_step }
cli-receivable-is-not-rate-like-3-6 = '{ $text }' is not a rate like 3.6
cli-receivable-payment-in-flight = payment in flight
cli-receivable-holds = holds
cli-receivable-owes = owes
cli-receivable-due-on = due on
cli-receivable-debtor = debtor
cli-receivable-receivable = receivable
cli-receivable-how = how
cli-receivable-recourse-to = recourse to
cli-receivable-holder = holder
cli-receivable-specify-lower-rate = specify a lower --rate, or --price
cli-receivable-discount-leaves-nothing-to-pay = the discount leaves nothing to pay
cli-receivable-specify-price-or-close-day = specify --price, or close a day with `fen day-end run`
cli-receivable-ledger-has-no-business-date-yet = the ledger has no business date yet from which to calculate the discount
cli-receivable-fen-receivable-list-account-lists-what-account = `fen receivable list ACCOUNT` lists what an account owes and holds
