### Quotes, rescheduling, settlements, security and loans repaid from takings.

console-servicing-payoff-quote = 结清试算
console-servicing-payoff-date = 结清日期
console-servicing-calculate-quote = 计算结清金额
console-servicing-payoff-on = { $day } 的结清金额
console-servicing-paid-in-advance = 预付利息
console-servicing-quote-help = 试算假设在该日期之前没有任何还款。

## Rescheduling.

console-servicing-move-due-date = 调整到期日
console-servicing-change-terms = 调整利率或期限
console-servicing-preview = 预览新还款计划
console-servicing-preview-title = 核对新还款计划
console-servicing-preview-help = 这只是预览，确认后才会变更贷款。
console-servicing-new-schedule = 新还款计划
console-servicing-open-instalments = 剩余期数
console-servicing-last-due-on = 最后还款日
console-servicing-interest-to-pay = 待还利息
console-servicing-total-to-pay = 待还总额

## Waivers, settlements and sales.

console-servicing-waive-debt = 减免利息或本金
console-servicing-waive-debt-help = 只能减免已出账且未还的利息。启用审批时，减免须经另一位用户复核。
console-servicing-settle = 协商结清
console-servicing-settle-help = 借款人支付约定金额，{ $payoff } 中的其余部分予以减免，贷款随即结清。启用审批时，须经另一位用户复核。
console-servicing-agreed-amount = 约定金额
console-servicing-sale-price = 转让价格
console-servicing-sale-gain = 转让损益
console-servicing-reference-rate = 基准利率
console-servicing-margin = 加点
console-servicing-unearned-fee = 未摊销手续费
