### Messages of `ops/fen/src/trial_balance`.

cli-trial-balance-there-are-no-accounts = 还没有账户。
cli-trial-balance-loans-role = 贷款：{ $role }
cli-trial-balance-current-trial-balance = 试算平衡表，当前余额，{ $date_label } { $today }
cli-trial-balance-trial-balance-at-end-of = 试算平衡表，{ $day } 日终
cli-trial-balance-specify-date-up = 请指定不晚于 { $today } 的日子，或省略 --as-of
cli-trial-balance-is-in-future = { $requested } 尚未到来：{ $date_label }为 { $today }
cli-trial-balance-debits-do-not-equal-credits = 借贷不平衡！
cli-trial-balance-debits-equal-credits = 借贷平衡。
cli-trial-balance-calendar-date = 日历日期
cli-trial-balance-business-date = 营业日期
cli-trial-balance-credit-balances = 贷方余额
cli-trial-balance-debit-balances = 借方余额
cli-trial-balance-count = 数量
cli-trial-balance-accounts = 账户
