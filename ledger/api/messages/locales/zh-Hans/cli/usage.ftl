### Command-line usage errors.

cli-usage-reason-suffix = ：{ $message }
cli-usage-is-not-in = { $value } 不在 { $range } 范围内
cli-usage-for-more-information = 详细说明请用“--help”查看。
cli-usage-tip-there-is = {"  "}提示：有类似的“{ $similar }”
cli-usage-argument-cannot-be-used-with = 参数“{ $argument }”不能与以下参数同时使用：{ $prior_arg }
cli-usage-argument-cannot-be-used-multiple-times = 参数“{ $argument }”不能重复使用
cli-usage-requires-subcommand-but-one-was-not-provided = “{ $command }”须指定子命令
cli-usage-following-required-arguments-were-not-provided = 缺少以下必填参数：{ $argument }
cli-usage-unrecognized-subcommand-invalid-subcommand = 没有命令“{ $invalid_subcommand }”
cli-usage-unexpected-argument-found = 没有参数“{ $argument }”
cli-usage-invalid-value-for = “{ $argument }”的值“{ $value }”无效
cli-usage-value-is-required-for-but-none-was = “{ $argument }”需要一个值
cli-usage-error = 错误：
cli-usage-integer-is-empty = 请输入整数
cli-usage-integer-is-too-large = 数字过大
cli-usage-integer-is-invalid = 不是有效的整数
