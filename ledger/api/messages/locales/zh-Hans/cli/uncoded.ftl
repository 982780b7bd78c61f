### Errors that arrive only as English text, matched in this order. The English must equal the sender's.

cli-uncoded-file-is-empty = 文件是空的
cli-uncoded-no-account-is-specified = 没有写明账户
cli-uncoded-is-not-uuid = 不是 UUID
cli-uncoded-must-not-be-negative = 不能为负数
cli-uncoded-must-be-integer = 应为整数，不能为空
cli-uncoded-number-too-large-to-fit-in-target = 数字过大
cli-uncoded-cannot-parse-integer-from-empty-string = 请输入整数
cli-uncoded-invalid-digit-found-in-string = 不是有效的整数
cli-uncoded-cannot-open-ledger = { $path }：无法打开账务：{ $reason }
cli-uncoded-cannot-open-ledger-reason = 无法打开账务：{ $reason }
cli-uncoded-is-in-use-by-process = { $path } 正由进程 { $process } 使用：请先停止它，或换一个目录
cli-uncoded-is-not-directory = { $path } 不是目录：请指定一个目录，新建或已有均可
cli-uncoded-no-node-of-responded-within-s = { $nodes } 的节点在 { $seconds } 秒内都没有应答；最后的原因：{ $reason }
cli-uncoded-history-cannot-be-read = 无法读取历史：{ $reason }
cli-uncoded-invalid-cursor-reason = 游标无效：{ $reason }
cli-uncoded-disk-is-full = 磁盘已满：{ $reason }；请腾出空间后再次执行同一命令
cli-uncoded-loan-does-not-exist = 没有贷款 { $loan }
cli-uncoded-rejected-reason = 未执行：{ $reason }
cli-uncoded-refused-reason = 未执行：{ $reason }
cli-uncoded-must-be-decimal-integer = 应为十进制整数，而不是 { $value }
cli-uncoded-line-line-reason = 第 { $line } 行：{ $reason }
cli-uncoded-invalid-amount-it-is-not-number-write = 金额“{ $amount }”无效：不是数字，请按 { $example } 的格式填写
cli-uncoded-amount-has-more-decimal-places-than = 金额“{ $amount }”的小数位多于币种规定，不会舍入
cli-uncoded-duplicate-field-field = “{ $field }”重复出现
cli-uncoded-not-well-formed-xml = XML 格式有误：{ $reason }
