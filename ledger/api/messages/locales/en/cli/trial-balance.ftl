### Messages of `ops/fen/src/trial_balance`.

cli-trial-balance-there-are-no-accounts = There are no accounts.
cli-trial-balance-loans-role = loans: { $role }
cli-trial-balance-current-trial-balance = current trial balance, { $date_label } { $today }
cli-trial-balance-trial-balance-at-end-of = trial balance at the end of { $day }
cli-trial-balance-specify-date-up = specify a date up to { $today }, or omit --as-of
cli-trial-balance-is-in-future = { $requested } is in the future: the { $date_label } is { $today }
cli-trial-balance-debits-do-not-equal-credits = DEBITS DO NOT EQUAL CREDITS.
cli-trial-balance-debits-equal-credits = Debits equal credits.
cli-trial-balance-calendar-date = calendar date
cli-trial-balance-business-date = business date
cli-trial-balance-credit-balances = credit balances
cli-trial-balance-debit-balances = debit balances
cli-trial-balance-count = count
cli-trial-balance-accounts = accounts
