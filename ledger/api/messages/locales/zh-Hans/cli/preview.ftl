### The option --preview.

cli-preview-nothing-changed = 预览：未作任何更改。
cli-preview-balance-afterwards = 入账后余额
cli-preview-several-writes = 该命令分多步写入，无法预览；未作任何更改
cli-preview-unsupported = 该命令不支持 --preview；`fen exec` 的输入行可加 "preview": true
cli-preview-file-is-due = 批量文件 { $file } 已到期并将先行执行，无法预览本次日终
cli-preview-needs-approval = 此操作须经他人审批后方可入账。
