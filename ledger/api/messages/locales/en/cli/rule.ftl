### Messages of `ops/fen/src/rule`.

cli-rule-account-account-in-currency = account { $account } in { $currency }
cli-rule-hold-reference = hold { $reference }
cli-rule-awaiting-agreement-of = , awaiting agreement of { $names }
cli-rule-everything = everything
cli-rule-account-has-no-spending-rule-and-no = Account { $account } has no spending rule and no holds.
cli-rule-released-all-funds = { $held }: released all funds{ $exception }.
cli-rule-agrees-to-release-all-funds-they-become = { $held }: { $agrees } agrees to release all funds{ $exception }. They become available once all named parties have agreed.
cli-rule-hold-of-account = Hold { $reference } of account { $account }
cli-rule-except-left = {" "}except { $left }
cli-rule-everything-label = Everything
cli-rule-in-account-is-on-hold = { $formatted_amount } in account { $account } is on hold.
cli-rule-spending-rule-now-applies-to-account =
    The spending rule now applies to account { $account }.
    { $next }
cli-rule-removed-spending-rule-of-account = Removed the spending rule of account { $account }.
cli-rule-from-date = from
cli-rule-payments = payments
cli-rule-spent = spent
cli-rule-remainder-goes-to = remainder goes to
cli-rule-maximum-payments = maximum payments
cli-rule-total-limit = total limit
cli-rule-limit-per-day = limit per day
cli-rule-limit-per-payment = limit per payment
cli-rule-until = until
cli-rule-allowed-payee-codes = allowed payee codes
cli-rule-allowed-payees = allowed payees
cli-rule-to-list-holds = to list the holds
