### Messages of `ops/fen/src/receivable`.

cli-receivable-account-neither-owes-nor-holds-any-receivable = 账户 { $account } 没有欠付或持有的应收账款。
cli-receivable-outstanding-overdue-days-class = 逾期未付 { $outstanding }：{ $days } 天，{ $class }类
cli-receivable-to-be-paid = 待付 { $outstanding }
cli-receivable-paid = 已付
cli-receivable-receivable-owes-due-on =
    应收账款 { $receivable }：{ $debtor_account_id } 欠付 { $amount } { $currency }，{ $due_on } 到期{ $penalty }
    { $document }
cli-receivable-year-on-late-payments = ；逾期部分年利率 { $rate }%
cli-receivable-paid-to-for-of-receivable = { $part } 已付 { $price } 给 { $id }，受让应收账款 { $receivable } 中的 { $amount }。
cli-receivable-holds-of-receivable-now = { $part } 现持有应收账款 { $receivable } 中的 { $amount }。
cli-receivable-receivable-does-not-exist = 没有应收账款 { $receivable }
cli-receivable-receivable-owes-to-due-on =
    应收账款 { $receivable }：{ $debtor } 欠 { $supplier } { $amount }，{ $due } 到期。
    { $next_step }
cli-receivable-is-not-rate-like-3-6 = “{ $text }”不是利率，请按 3.6 的格式输入
cli-receivable-payment-in-flight = 付款进行中
cli-receivable-holds = 持有
cli-receivable-owes = 欠付
cli-receivable-due-on = 到期日
cli-receivable-debtor = 债务人
cli-receivable-receivable = 应收账款
cli-receivable-how = 方式
cli-receivable-recourse-to = 追索对象
cli-receivable-holder = 持有人
cli-receivable-specify-lower-rate = 请降低 --rate，或指定 --price
cli-receivable-discount-leaves-nothing-to-pay = 贴现后没有余额可付
cli-receivable-specify-price-or-close-day = 请指定 --price，或先用 `fen day-end run` 日结
cli-receivable-ledger-has-no-business-date-yet = 本行还没有营业日期，无法计算贴现
cli-receivable-fen-receivable-list-account-lists-what-account = `fen receivable list ACCOUNT` 列出账户欠付和持有的应收账款
