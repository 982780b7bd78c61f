### Messages of `ops/fen/src/gl`.

cli-gl-specify-chart-of-accounts-with-chart-file = specify the chart of accounts with --chart FILE; ops/examples/gl has two examples
cli-gl-debited-and-credited =
    Debited { $debit } and credited { $credit } { $amount }, effective { $date }.
      entry { $id }
cli-gl-everything-in-ledger-maps-to-exactly-one = Everything in the ledger maps to exactly one account.
cli-gl-no-code-or-role-is-mapped-twice = No code or role is mapped twice. Add --data or --endpoint to check the chart against the ledger.
cli-gl-no-account-in-ledger-has-code-yet = No account in the ledger has code { $code } yet.
cli-gl-chart-in-currency-table =
    { $chart }, in { $currency }

    { $table }
cli-gl-of-products = {" "}(of { COUNT($count) ->
        [one] product
       *[other] products
    } { $products })
cli-gl-is-not-mapped-to-chart = { $missing } is not mapped to the chart: { $accounts } { COUNT($accounts) ->
        [one] account
       *[other] accounts
    }
cli-gl-account-of-chart = account
cli-gl-add-codes-and-roles-to-accounts = add the codes and roles to accounts in the chart, or add these lines with your own number and name
cli-gl-codes-and-control-roles = codes and control roles
cli-gl-branch = branch
cli-gl-closed-year-to-retained-posted = Closed { $year } to { $retained }: { $posted } { COUNT($posted) ->
        [one] transfer
       *[other] transfers
    }.
cli-gl-was-already-closed = { $year } was already closed; nothing was posted again.
cli-gl-nothing-was-posted = Nothing was posted: this is a preview.
cli-gl-label-of-year-amount-currency = { $label } of { $year }: { $amount } { $currency }
cli-gl-has-no-income-and-no-expense = { $year } has no income and no expense: there is nothing to close.
cli-gl-positions-need-rates = the bank had currency positions on { $last }, which must be valued before the period is closed
cli-gl-pass-rates-to-revalue = pass --rates FILE; a missing revaluation is then posted
cli-gl-reopen-to-revalue = a revaluation on { $last } is missing; if the period is closed, run `fen gl reopen { $period }` and then this command again
cli-gl-positions-were-revalued = Posted the missing revaluation of { $last }.
cli-gl-possibly-missed = Possibly missed:
cli-gl-closed-to-value-dates-up =
    Closed { $first } to { $last }: value dates up to { $through } are no longer accepted.
    { $notes }
cli-gl-value-dates-up-to-would-no-longer =
    Value dates up to { $last } would no longer be accepted; nothing is posted.
    { $notes }
cli-gl-loss-of-year = loss
cli-gl-profit = profit
cli-gl-ledger-account = ledger account
cli-gl-journal-cannot-be-written = the journal cannot be written: { $error }
cli-gl-exchanged-of-for =
    Exchanged { $paid } of { $payer } for { $received }, paid to { $payee }.
    { $margin }  exchange { $id }
cli-gl-would-be-exchanged-for =
    { $paid } would be exchanged for { $received }.
    { $margin }
cli-gl-bank-margin = {"  "}the bank's margin { $margin }
cli-gl-posted-posted = Posted { $posted } { COUNT($posted) ->
        [one] entry
       *[other] entries
    }.
cli-gl-every-position-is-already-at-its-current = Every position is already at its current value; nothing was posted.
cli-gl-costs-in-base-currency-table =
    costs in { $base_currency }

    { $table }
cli-gl-bank-has-no-position-in-foreign-currency = The bank has no position in a foreign currency.
cli-gl-not-included-run-fen-gl-chart-file = not included: { $omitted }; run `fen gl chart FILE` against the ledger to list the lines to add
cli-gl-invalid-margin-use-percentage-like-0-5 = invalid margin '{ $text }': use a percentage like 0.5, below 100, with at most four decimals
cli-gl-gain = gain
cli-gl-worth = worth
cli-gl-cost = cost
cli-gl-position = position
cli-gl-result-not-closed-yet = result not closed yet
cli-gl-value-dates-from-onwards-are-accepted-again = Value dates from { $first } onwards are accepted again.
cli-gl-invalid-period-use-2026-2026-11-2026 = invalid period '{ $text }': use 2026, 2026-11, 2026-Q4 or 2026-04..2027-03
cli-gl-there-are-no-open-entries = There are no open entries.
cli-gl-open-before-this-period = open before this period
cli-gl-their-balance = their balance
cli-gl-booked-here-later = booked here later
cli-gl-our-balance = our balance
cli-gl-skipped-these-are-listed-in-files = skipped: these are listed in the files, but the other bank has not booked them
cli-gl-only-in-our-ledger = only in our ledger; the other bank has not booked them yet, or never will
cli-gl-only-on-other-bank-statement = only on the other bank's statement; book them here, or query them with that bank
cli-gl-from-to-in = from { $first } to { $last }, in { $currency }: { $matched } { COUNT($matched) ->
        [one] entry matches
       *[other] entries match
    }
cli-gl-transfer-transfer = transfer { $transfer }
cli-gl-statements-are-for = the statements are for { $names }
cli-gl-files-have-no-entries = the files contain no statement entries
cli-gl-there-is-no-statement-for-account = there is no statement for account { $account }
cli-gl-select-one-statement-of = select one: --statement-of { $last }
cli-gl-statements-are-for-several-accounts = the statements are for several accounts: { $names }
cli-gl-statement-is-in = the statement is in { $currency }, but account { $account } is in { $ledger }
cli-gl-text = text
cli-gl-why = why
cli-gl-in-interim-report = in an interim report
cli-gl-expected-or-pending = expected or pending, not booked
cli-gl-for-csv-add-map-map-toml = for a CSV add --map MAP.toml; `fen import --guess FILE` proposes the mapping
cli-gl-specify-nostro-account-for-that-currency = specify the nostro account for that currency
cli-gl-there-are-more-accounts = There are more accounts: raise --limit to list more, or use `fen search accounts` to list all.
cli-gl-year-was-closed-in-this-period = A year was closed in this period: account statements show the closing transfer, but these balances exclude it.
cli-gl-from-first-to-last = from { $first } to { $last }
cli-gl-at-end-of = at the end of { $last }
cli-gl-to-break-down-amount = To break down an amount: fen gl income { $from } { $to } --detail ACCOUNT{ $charted }
cli-gl-there-was-no-income-and-no-expense = There was no income and no expense.
cli-gl-income-statement-from-to = income statement from { $from } to { $to }, { $chart }
cli-gl-from-is-after-to = { $from } is after { $to }
cli-gl-they-differ-by = They differ by { $net_total }, due to unposted revaluations and rounding.
cli-gl-assets-equal-liabilities-and-equity = Assets equal liabilities and equity.
cli-gl-to-break-down-amount-fen = To break down an amount: fen gl balance-sheet { $date } --detail ACCOUNT{ $charted }
cli-gl-nothing-is-booked = Nothing is booked.
cli-gl-balance-sheet-of = balance sheet of { $date }, { $chart }
cli-gl-its-transfers = its transfers
cli-gl-profit-heading = PROFIT
cli-gl-loss = LOSS
cli-gl-expense = EXPENSE
cli-gl-income = INCOME
cli-gl-specify-first-day = specify the first day, then the last
cli-gl-liabilities-and-equity = LIABILITIES AND EQUITY
cli-gl-equity = EQUITY
cli-gl-liabilities = LIABILITIES
cli-gl-assets = ASSETS
cli-gl-funder-heading = funder's account { $account } from { $first } to { $last }, in { $currency }
cli-gl-funder-claim = due from the funder
cli-gl-funder-debt = due to the funder
cli-gl-funder-opening = opening balance
cli-gl-funder-whole-product = day-end, for all loans
cli-gl-funder-loan = loan { $loan }
cli-gl-funder-payments = payments
cli-gl-funder-servicing-fee = servicing fee
cli-gl-funder-closing = closing balance
cli-gl-no-rates = The ledger has no exchange rates. Store some with `fen gl rates FILE`.
cli-gl-rate = rate
cli-gl-rate-from = from
cli-gl-rate-per = per
cli-gl-rate-margin = margin
cli-gl-rate-needs-date = every rate needs a date: add the column `date`
