### Messages of `ops/fen/src/account`.

cli-account-latest-entries-newest-first = 最近的分录，最新的在前
cli-account-no-entries = 没有分录
cli-account-opened-by-requester = 开户人：{ $requester }
cli-account-account-in-code = 账户 { $account }，币种 { $currency }，代码 { $code }{ $closed }
cli-account-closed = ，已销户
cli-account-other-account = 对方账户
cli-account-open-reservations = 未结预留笔数
cli-account-overdraft-limit = 透支额度
cli-account-credits-reserved = 贷方预留
cli-account-debits-reserved = 借方预留
cli-account-credits-posted = 贷方发生额
cli-account-debits-posted = 借方发生额
cli-account-account-may-be-overdrawn-by =
    账户 { $account } 的透支额度为 { $amount }。
    { $next_step }
cli-account-opened-account-in =
    已开立账户 { $account }，币种 { $currency }{ $limit }。
    { $next_step }
cli-account-may-be-overdrawn-by-change-this = ，透支额度 { $current_limit }：可用 `fen account limit` 更改
cli-account-may-be-overdrawn-by = ，透支额度 { $overdraft }
cli-account-limit-applies-to-each-shard = 注意：使用此编号的账户在每个分片上各有一部分，余额限制分别适用于各部分。有多个分片时，即使总余额充足，付款也可能被拒绝。预先注资的付款账户请使用普通账户编号。
cli-account-was-replaced-by = { $currency } 已由 { $successor } 取代：原有账户保留，新账户请用 { $currency_to_use }
cli-account-is-not-iso-4217-code-such = “{ $code }”不是 ISO 4217 币种代码（如 CNY），依据 { $listed_on } 的清单
