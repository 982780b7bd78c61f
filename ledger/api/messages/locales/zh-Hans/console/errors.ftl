### Error pages.

console-errors-title = 操作未执行
console-errors-not-found = 未找到
console-errors-no-page = 没有这个页面。
console-errors-hint-correct = 请返回，更正后重新提交：什么都没有执行。
console-errors-hint-retry = 请稍后重新加载页面。同一次提交无论发送几次，只执行一次。
console-errors-hint-check-outcome = 此操作可能已经全部或部分生效。请先核实，再重新录入。
console-errors-hint-save-texts-again = 账户或付款已受理，但其文字信息未保存。请勿重新录入；刷新本页即可保存。
console-errors-hint-check-address = 请检查地址或号码是否正确。
console-errors-hint-reload = 请返回，重新加载页面，再从那里提交。
console-errors-hint-grants = 此操作需要您没有的角色，可请安全员授予。
console-errors-awaiting-approval-title = 等待第二人审批
console-errors-awaiting-approval = 尚未执行。需要另一人审批：
console-errors-proposal = 申请
console-errors-foreign-form = 此表单不是来自您在这里打开的页面。
console-errors-cursor = 列表的这一页已失效；请从第一页开始。
console-errors-ledger-unavailable = 账务系统暂时没有应答。
console-errors-shutting-down = 该节点正在停止；其他节点会应答。
console-errors-no-id = 表单没有编号，可能会重复执行：请重新加载页面。
console-errors-stale-form = 此页面早于节点上次启动，无法确定该表单是否已经提交过。
console-errors-expired-form = 此页面已加载超过一小时，无法确定该表单是否已经提交过。
console-errors-edited-form = 该表单此前已用不同的内容提交过，本次填写的内容未生效。
console-errors-customer-conflict = 客户记录的当前状态不允许此更改。该记录可能已在此页面加载后被修改或删除。
console-errors-rejected-with-status = 账务系统拒绝了此操作：{ $status }。
console-errors-detail = 技术细节（英文）
console-errors-outcome-unknown = 尚不知道结果
console-errors-invalid-input = 输入无效。
