### The work list, contact notes and promises to pay.

console-collections-title = 催收
console-collections-overdue = 已逾期
console-collections-falling-due = 即将到期
console-collections-open-work-list = 打开催收清单
console-collections-all = 全部
console-collections-officer = 客户经理
console-collections-branch = 网点
console-collections-borrower = 借款人
console-collections-days-ahead = 未来天数
console-collections-sort-by = 排序方式
console-collections-follow-up = 跟进情况
console-collections-none-match = 没有符合条件的贷款。
console-collections-matching-loans = 符合条件的贷款：{ $loans } 笔

## Reminders.

console-collections-select = 选择 { $name }
console-collections-select-loans = 请选择 1 至 { $loans_max } 笔贷款。
console-collections-remind-selected = 向所选借款人发送催收通知
console-collections-reminded = 已登记 { $loans } 份催收通知，可在各笔贷款处打印通知书。
console-collections-not-reminded = 已跳过 { $loans } 笔贷款。{ $reason }
console-collections-reminded-on = { $day } 催收通知书
console-collections-print-letters = 打印刚才所催收贷款的催款函（PDF）
console-collections-last-reminder = 最近催收通知

## The case of one loan.

console-collections-case-of = 贷款 { $loan } 的催收记录
console-collections-open-case = 催收记录
console-collections-open-loan = 查看贷款
console-collections-notes = 联系记录
console-collections-note = 记录内容
console-collections-add-note = 添加联系记录
console-collections-note-help = 联系记录属于个人信息，将随客户资料一并删除。
console-collections-note-missing = 请输入不超过 1,800 字节（约 600 个汉字）的记录。
console-collections-note-added = 已添加联系记录。
console-collections-promises = 还款承诺
console-collections-record-promise = 登记还款承诺
console-collections-promise-help = 日终处理会将承诺标记为已兑现或已违约。新承诺将取代待兑现的承诺。
console-collections-promise-recorded = 已登记还款承诺：{ $day } 前归还 { $amount }。
console-collections-promised-on = 承诺日期
console-collections-pay-by = 承诺还款日
console-collections-promise-open = 承诺待兑现
console-collections-promise-kept = 承诺已兑现
console-collections-promise-broken = 承诺已违约
console-collections-promise-replaced = 承诺已变更
console-collections-assign = 分配贷款
console-collections-assigned = 已保存分配结果。
console-collections-suspense = 挂账来款
console-collections-suspense-help = 尚未归属任何贷款的来款。认领后，按收款日计入还款。
console-collections-suggested-loans = 可能的贷款
console-collections-assign-receipt = 认领
console-collections-return-receipt = 原路退回
console-collections-receipt-assigned = 来款已计入贷款 { $loan }。
console-collections-receipt-returned = 来款已退回。
console-collections-not-in-suspense = 这笔来款已认领或已退回。
