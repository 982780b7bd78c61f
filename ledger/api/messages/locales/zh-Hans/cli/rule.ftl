### Messages of `ops/fen/src/rule`.

cli-rule-account-account-in-currency = 账户 { $account }，币种 { $currency }
cli-rule-hold-reference = 冻结 { $reference }
cli-rule-awaiting-agreement-of = ，待 { $names } 同意
cli-rule-everything = 全部
cli-rule-account-has-no-spending-rule-and-no = 账户 { $account } 没有用途限制，也没有冻结资金。
cli-rule-released-all-funds = { $held }：已全部解除{ $exception }，资金可以使用。
cli-rule-agrees-to-release-all-funds-they-become = { $held }：{ $agrees } 同意全部解除{ $exception }。所列各方都同意后，资金即可使用。
cli-rule-hold-of-account = 冻结 { $reference }（账户 { $account }）
cli-rule-except-left = （{ $left } 除外）
cli-rule-everything-label = 全部资金
cli-rule-in-account-is-on-hold = 已冻结：{ $formatted_amount }，账户 { $account }。
cli-rule-spending-rule-now-applies-to-account =
    账户 { $account } 的用途限制已生效。
    { $next }
cli-rule-removed-spending-rule-of-account = 账户 { $account } 的资金恢复任意使用。
cli-rule-from-date = 首日
cli-rule-payments = 付款笔数
cli-rule-spent = 已用
cli-rule-remainder-goes-to = 余款转入
cli-rule-maximum-payments = 最多付款笔数
cli-rule-total-limit = 总限额
cli-rule-limit-per-day = 每日限额
cli-rule-limit-per-payment = 单笔限额
cli-rule-until = 末日
cli-rule-allowed-payee-codes = 可付给账户代码
cli-rule-allowed-payees = 可付给账户
cli-rule-to-list-holds = 查看冻结资金
