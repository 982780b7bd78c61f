### Messages of `ops/fen/src/interest_breakdown`.

cli-interest-breakdown-from-to-last-status = { $from } to { $last }: { $status }
cli-interest-breakdown-interest-so-far = { $interest } so far
cli-interest-breakdown-to-be-posted-on = { $interest }, to be posted on { $on }
cli-interest-breakdown-nothing-to-post = nothing to post
cli-interest-breakdown-amount-posted-on-was-because-different-terms = { $interest }; the amount posted on { $on } was { $posted }, because different terms or value dates applied then
cli-interest-breakdown-posted-posted-on-on = { $posted }, posted on { $on }
cli-interest-breakdown-nothing-was-earned-on-these-days = Nothing was earned on these days.
cli-interest-breakdown-account-in-product-day-count = account { $account } in { $currency }, product { $product }, day count { $day_count }
cli-interest-breakdown-rate = rate %
cli-interest-breakdown-days = days
cli-interest-breakdown-last-day = last day
cli-interest-breakdown-first-day = first day
