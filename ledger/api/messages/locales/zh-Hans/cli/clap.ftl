### The texts that clap generates, which are replaced in this order. The English must equal clap's.

cli-clap-help-command = 显示此帮助，或指定子命令的帮助
cli-clap-help-more = 显示帮助（用“--help”查看详细说明）
cli-clap-help-summary = 显示帮助（用“-h”查看摘要）
cli-clap-help = 显示帮助
cli-clap-version = 显示版本
cli-clap-possible-values-heading = 可选值：
cli-clap-possible-values = [可选值：
cli-clap-default = [默认：
cli-clap-usage = 用法：
cli-clap-commands = 命令：
cli-clap-arguments = 参数：
cli-clap-options = 选项：
cli-clap-options-placeholder = [选项]
cli-clap-command-placeholder = 命令
cli-clap-examples = 示例：
cli-clap-example = 示例：
