### Messages of `ops/fen/src/interest_breakdown`.

cli-interest-breakdown-from-to-last-status = { $from } 至 { $last }：{ $status }
cli-interest-breakdown-interest-so-far = 目前 { $interest }
cli-interest-breakdown-to-be-posted-on = { $interest }，将于 { $on } 入账
cli-interest-breakdown-nothing-to-post = 没有要入账的利息
cli-interest-breakdown-amount-posted-on-was-because-different-terms = { $interest }；{ $on } 实际入账 { $posted }，因当时的条款或起息日不同
cli-interest-breakdown-posted-posted-on-on = { $posted }，已于 { $on } 入账
cli-interest-breakdown-nothing-was-earned-on-these-days = 这些日子没有利息。
cli-interest-breakdown-account-in-product-day-count = 账户 { $account }，币种 { $currency }，产品 { $product }，计息天数规则 { $day_count }
cli-interest-breakdown-rate = 利率 %
cli-interest-breakdown-days = 天数
cli-interest-breakdown-last-day = 末日
cli-interest-breakdown-first-day = 首日
