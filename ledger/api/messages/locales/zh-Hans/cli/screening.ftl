### Messages of `ops/fen/src/screening`.

cli-screening-screened = 筛查对象
cli-screening-result = 结果
cli-screening-score = 得分
cli-screening-listed-name = 名单中的名称
cli-screening-entry = 条目
cli-screening-list = 名单
cli-screening-words = 词语对应
cli-screening-loaded = 已读取 { $file }。条目：{ $entries }。名称：{ $names }。
cli-screening-clear = 通过
cli-screening-review = 待复核
cli-screening-block = 拦截
cli-screening-outcome = 结果：{ $outcome }
cli-screening-no-letters = 请复核客户 { $customer }：名称中没有文字。
cli-screening-summary = 已筛查客户：{ $customers }。未通过的名称：{ $alerts }。
cli-screening-missing-column = 缺少 `{ $column }` 列
