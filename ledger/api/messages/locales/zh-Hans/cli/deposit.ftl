### Messages of `ops/fen/src/deposit`.

cli-deposit-account-in-product-version = 账户 { $account }，币种 { $currency }，产品 { $product }（版本 { $version }）
cli-deposit-account-is-not-deposit-account = 账户 { $account } 不是计息账户
cli-deposit-file-is-active = { $file } 已生效
cli-deposit-account-is-active-again = 账户 { $account } 已激活，可以付款。
cli-deposit-now-has-value-date = { $transfer } 的起息日改为 { $on }。
cli-deposit-account-no-longer-earns-interest =
    账户 { $account } 已停止计息。
    { $next }
cli-deposit-account-earns-interest-from-today =
    账户 { $account } 从今日起计息。
    { $next }
cli-deposit-at-end-of-each-day = 账户 { $account } 每日日终：{ $message_parts }。
cli-deposit-balance-below-is-topped-up-from-account = 不足 { $floor } 时从账户 { $account } 补足
cli-deposit-balance-above-is-moved-to-account = 超出 { $ceiling } 的部分转入账户 { $account }
cli-deposit-account-is-no-longer-swept = 账户 { $account } 不再自动划转。
cli-deposit-sweep-is-suspended = 账户 { $account } 的自动划转已暂停，因为分片拆分后两个账户不在同一分片。请终止自动划转，或改为划转到同一客户的账户。
cli-deposit-funded-from = 不足时补自
cli-deposit-topped-up-to = 下限
cli-deposit-swept-to = 超出部分转入
cli-deposit-above = 上限
cli-deposit-dormant-since = 休眠起始日
cli-deposit-next-posting-on = 下次结息日
cli-deposit-tax-withheld = 代扣税款
cli-deposit-closed-on = 停止计息日
cli-deposit-opened-on = 起存日
cli-deposit-to-see-what-was-posted = 查看入账
