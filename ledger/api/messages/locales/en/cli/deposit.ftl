### Messages of `ops/fen/src/deposit`.

cli-deposit-account-in-product-version = account { $account } in { $currency }, product { $product } (version { $version })
cli-deposit-account-is-not-deposit-account = account { $account } is not a deposit account
cli-deposit-file-is-active = { $file } is active
cli-deposit-account-is-active-again = Account { $account } is active again.
cli-deposit-now-has-value-date = { $transfer } now has the value date { $on }.
cli-deposit-account-no-longer-earns-interest =
    Account { $account } no longer earns interest.
    { $next }
cli-deposit-account-earns-interest-from-today =
    Account { $account } earns interest from today.
    { $next }
cli-deposit-at-end-of-each-day = At the end of each day, for account { $account }: { $message_parts }.
cli-deposit-balance-below-is-topped-up-from-account = a balance below { $floor } is topped up from account { $account }
cli-deposit-balance-above-is-moved-to-account = the balance above { $ceiling } is moved to account { $account }
cli-deposit-account-is-no-longer-swept = Account { $account } is no longer swept.
cli-deposit-sweep-is-suspended = The sweep of account { $account } is suspended, because a shard split has separated its two accounts. End it, or sweep to an account of the same customer.
cli-deposit-funded-from = funded from
cli-deposit-topped-up-to = topped up to
cli-deposit-swept-to = swept to
cli-deposit-above = above
cli-deposit-dormant-since = dormant since
cli-deposit-next-posting-on = next posting on
cli-deposit-tax-withheld = tax withheld
cli-deposit-closed-on = closed on
cli-deposit-opened-on = opened on
cli-deposit-to-see-what-was-posted = to see what was posted
