### Messages of `ops/fen/src/account`.

cli-account-latest-entries-newest-first = latest entries, newest first
cli-account-no-entries = no entries
cli-account-opened-by-requester = opened by: { $requester }
cli-account-account-in-code = account { $account } in { $currency }, code { $code }{ $closed }
cli-account-closed = , closed
cli-account-other-account = other account
cli-account-open-reservations = open reservations
cli-account-overdraft-limit = overdraft limit
cli-account-credits-reserved = credits reserved
cli-account-debits-reserved = debits reserved
cli-account-credits-posted = credits posted
cli-account-debits-posted = debits posted
cli-account-account-may-be-overdrawn-by =
    Account { $account } may be overdrawn by { $amount }.
    { $next_step }
cli-account-opened-account-in =
    Opened account { $account } in { $currency }{ $limit }.
    { $next_step }
cli-account-may-be-overdrawn-by-change-this = , may be overdrawn by { $current_limit }: change this with `fen account limit`
cli-account-may-be-overdrawn-by = , may be overdrawn by { $overdraft }
cli-account-limit-applies-to-each-shard = note: an account with this id has a part on every shard, and its balance limit applies to each part. With several shards, a payment can be rejected although the total balance covers it. For a funded payout account, use an ordinary account id.
cli-account-was-replaced-by = { $currency } was replaced by { $successor }: existing accounts remain, but new ones must use { $currency_to_use }
cli-account-is-not-iso-4217-code-such = '{ $code }' is not an ISO 4217 code such as CNY, as of { $listed_on }
