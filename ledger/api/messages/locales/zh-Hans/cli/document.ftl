### Messages of `ops/fen/src/document`.

cli-document-written-in-folder-sent = { $written } 份对账单已存入 { $folder }{ $sent }
cli-document-no-statement-for-account = 账户 { $account } 的对账单未生成：{ $reason }
cli-document-of-them-sent = ，其中已发送 { $mailed } 份
cli-document-is-not-closed-yet = { $last } 尚未结束，而对账单只发送一次
cli-document-output-file-must-end-in-pdf = 只能生成 .pdf 或 .csv，不能生成 .{ $extension }
cli-document-document-cannot-be-written = 无法写入文件：{ $error }
cli-document-is-not-supported-document-language = “{ $text }”不是可用的语言：en 或 zh
cli-document-is-not-month-like-2026-11 = “{ $text }”不是月份，请按 2026-11 的格式输入
cli-document-fen-day-end-status-shows-business-date = `fen day-end status` 显示营业日期；不带 --mail 则只生成、不发送
