### Messages of `ops/fen/src/microfinance`.

cli-microfinance-invalid-percent = “{ $text }”不是百分数，如 12.5
cli-microfinance-invalid-kind = “{ $text }”不是 property、vehicle、equipment、inventory、other 之一
cli-microfinance-unknown-loan = 没有编号为 { $loan } 的此类贷款
cli-microfinance-no-loans = 账户 { $account } 没有流水贷款。
cli-microfinance-takings-loan =
    账户 { $account } 的流水贷款 { $loan }：{ $state }
    已发放 { $amount } { $currency }，固定费用 { $fee }。每笔销售的 { $share } % 用于还款；余额于 { $final_on } 到期。
    已还 { $repaid }，尚欠 { $owed }。本金 { $principal }，已确认费用收入 { $earned }。
cli-microfinance-overdue = 逾期 { $overdue }，逾期 { $days } 天，分类：{ $class }。
cli-microfinance-next-due = 截至 { $on } 还需偿还 { $amount }。
cli-microfinance-expected-cost = 按预期还款速度的实际年化成本：{ $cost } %。
cli-microfinance-actual-cost = 按实际还款速度的实际年化成本：{ $cost } %。
cli-microfinance-security =
    贷款 { $loan }：本金 { $principal } { $currency }，逾期 { $overdue }。
    担保金额 { $secured }，覆盖率 { $coverage } %。已抵减的拨备：{ $relief }。
cli-microfinance-group-is-liable = 账户 { $leader } 的联保小组承担连带责任，已代偿 { $called }。
cli-microfinance-group-members = 账户 { $account } 所在联保小组的成员：{ $members }。
cli-microfinance-no-group = 账户 { $account } 不属于任何联保小组。
cli-microfinance-group-too-large = 联保小组最多 { $count } 名成员，含组长
cli-microfinance-collateral = 押品 { $item }（{ $kind }）：价值 { $value } { $currency }，已抵押 { $pledged }。
cli-microfinance-valuation = { $on } 估值 { $value }。
cli-microfinance-no-collateral = 账户 { $account } 没有押品。
cli-microfinance-policy = 产品 { $product } 的担保抵减规则自下次日结起生效。
cli-microfinance-loan = 贷款
cli-microfinance-guarantor = 保证人
cli-microfinance-held = 冻结
cli-microfinance-called = 已代偿
cli-microfinance-owner = 所有人
cli-microfinance-item = 押品
cli-microfinance-pledged = 抵押金额
cli-microfinance-cover = 覆盖金额
