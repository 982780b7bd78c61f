### The texts that clap generates, which are replaced in this order. The English must equal clap's.

cli-clap-help-command = Print this message or the help of the given subcommand(s)
cli-clap-help-more = Print help (see more with '--help')
cli-clap-help-summary = Print help (see a summary with '-h')
cli-clap-help = Print help
cli-clap-version = Print version
cli-clap-possible-values-heading = Possible values:
cli-clap-possible-values = [possible values:{" "}
cli-clap-default = [default:{" "}
cli-clap-usage = Usage:
cli-clap-commands = Commands:
cli-clap-arguments = Arguments:
cli-clap-options = Options:
cli-clap-options-placeholder = [OPTIONS]
cli-clap-command-placeholder = COMMAND
cli-clap-examples = Examples:
cli-clap-example = Example:
