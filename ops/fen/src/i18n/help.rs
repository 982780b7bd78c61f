//! Localised help and usage errors. `clap` generates both in English, and that output is left unchanged. For
//! another language, the texts are replaced before parsing, and the few that `clap` adds itself are replaced
//! afterwards.

use super::{IN_ENGLISH, active_dictionary, translate, translate_error};
use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, ErrorFormatter, ErrorKind};
use clap::{Arg, Command, Parser};
use std::error::Error as _;
use std::sync::atomic::Ordering;

/// The texts that `clap` generates itself. Longer ones come first, because some are substrings of others.
pub(super) const CLAP_TEXTS: [&str; 14] = [
    "Print this message or the help of the given subcommand(s)",
    "Print help (see more with '--help')",
    "Print help (see a summary with '-h')",
    "Print help",
    "Print version",
    "Possible values:",
    "[possible values: ",
    "[default: ",
    "Usage:",
    "Commands:",
    "Arguments:",
    "Options:",
    "[OPTIONS]",
    "COMMAND",
];

/// The commands used by bank staff, which are translated. All others stay in English, because their output is
/// mostly read by programs.
pub(super) const STAFF_COMMANDS: [&str; 26] = [
    "account",
    "approve",
    "batch",
    "customer",
    "day-end",
    "deposit",
    "gl",
    "hold",
    "interest",
    "loan",
    "paper",
    "pay",
    "portfolio",
    "post",
    "product",
    "proposals",
    "receivable",
    "reserve",
    "reverse",
    "rule",
    "schedule",
    "search",
    "statement",
    "trial-balance",
    "turnover",
    "void",
];

/// Parses the command line, like [`Parser::parse`].
pub(crate) fn parse<T: Parser>() -> T {
    let Some(dictionary) = active_dictionary() else { return T::parse() };
    let mut look_up = |english: &str| dictionary.get(english);
    let mut command = translate_command(T::command(), &mut look_up);
    let parsed = command.try_get_matches_from_mut(std::env::args_os());
    let parsed = parsed.and_then(|mut matches| {
        let is_for_staff = matches.subcommand_name().is_some_and(|name| STAFF_COMMANDS.contains(&name));
        let arguments = T::from_arg_matches_mut(&mut matches)?;
        IN_ENGLISH.store(!is_for_staff, Ordering::Relaxed);
        Ok(arguments)
    });
    parsed.unwrap_or_else(|error| exit_with(&error, &command))
}

/// An error formatter that prints a translated `clap` message.
struct TranslatedFormatter;

impl ErrorFormatter for TranslatedFormatter {
    fn format_error(error: &clap::error::Error<Self>) -> StyledStr {
        match error.get(ContextKind::Custom) {
            Some(ContextValue::StyledStr(text)) => text.clone(),
            _ => StyledStr::new(),
        }
    }
}

/// Prints help or a usage error to the same stream and in the same style as `clap`, then exits.
fn exit_with(error: &clap::Error, command: &Command) -> ! {
    let is_help = [ErrorKind::DisplayHelp, ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand];
    let text = if error.kind() == ErrorKind::DisplayVersion {
        error.exit()
    } else if is_help.contains(&error.kind()) {
        translate_value_help(translate_clap_texts(&error.render().ansi().to_string()), command)
    } else {
        let style = command.get_styles().get_error();
        format!("{style}{}{style:#}{}", translate("error: "), format_usage_error(error))
    };
    let mut translated_error = clap::error::Error::<TranslatedFormatter>::new(error.kind()).with_cmd(command);
    translated_error.insert(ContextKind::Custom, ContextValue::StyledStr(text.into()));
    translated_error.exit()
}

fn translate_clap_texts(text: &str) -> String {
    CLAP_TEXTS.iter().fold(text.to_owned(), |text, english| text.replace(english, translate(english)))
}

/// Translates the help of option values in the rendered text, since it cannot be replaced beforehand.
fn translate_value_help(text: String, command: &Command) -> String {
    let text = command.get_arguments().flat_map(value_help_texts).fold(text, |text, english| {
        let translation = translate(&english);
        text.replace(&english, translation)
    });
    command.get_subcommands().fold(text, translate_value_help)
}

/// Returns the help texts of an option's possible values.
pub(super) fn value_help_texts(argument: &Arg) -> Vec<String> {
    let values = argument.get_possible_values();
    values.iter().filter_map(|value| Some(value.get_help()?.to_string())).collect()
}

/// Formats a translated usage error with its suggestions.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "clap may add error kinds; all others fall back to English"
)]
fn format_usage_error(error: &clap::Error) -> String {
    let context = |kind| error.get(kind).map(ToString::to_string).unwrap_or_default();
    let (argument, value) = (context(ContextKind::InvalidArg), context(ContextKind::InvalidValue));
    let mut out = match error.kind() {
        ErrorKind::InvalidValue if value.is_empty() => {
            translate!("a value is required for '{}' but none was supplied", argument)
        }
        ErrorKind::InvalidValue | ErrorKind::ValueValidation => {
            translate!("invalid value '{}' for '{}'", value, argument)
        }
        ErrorKind::UnknownArgument => translate!("unexpected argument '{}' found", argument),
        ErrorKind::InvalidSubcommand => {
            translate!("unrecognized subcommand '{}'", context(ContextKind::InvalidSubcommand))
        }
        ErrorKind::MissingRequiredArgument => {
            translate!("the following required arguments were not provided: {}", argument)
        }
        ErrorKind::MissingSubcommand => {
            let command = context(ContextKind::InvalidSubcommand);
            translate!("'{}' requires a subcommand but one was not provided", command)
        }
        ErrorKind::ArgumentConflict if argument == context(ContextKind::PriorArg) => {
            translate!("the argument '{}' cannot be used multiple times", argument)
        }
        ErrorKind::ArgumentConflict => {
            translate!("the argument '{}' cannot be used with: {}", argument, context(ContextKind::PriorArg))
        }
        _ => {
            let text = error.render().to_string();
            let message = text.lines().next().unwrap_or_default();
            message.trim_start_matches("error: ").to_owned()
        }
    };
    if let Some(reason) = error.source() {
        out += &translate!(": {}", translate_reason(&reason.to_string()));
    }
    let choices = [ContextKind::ValidValue, ContextKind::ValidSubcommand].map(context).concat();
    if !choices.is_empty() {
        out += &["\n  ", translate("[possible values: "), &choices, "]"].concat();
    }
    let similar = [ContextKind::SuggestedSubcommand, ContextKind::SuggestedArg, ContextKind::SuggestedValue];
    let similar = similar.map(context).concat();
    if !similar.is_empty() {
        out += &translate!("\n\n  tip: there is '{}'", similar);
    }
    let usage = match error.get(ContextKind::Usage) {
        Some(ContextValue::StyledStr(usage)) => {
            format!("\n\n{}", translate_clap_texts(&usage.ansi().to_string()))
        }
        _ => String::new(),
    };
    out + &usage + &translate!("\n\nFor more information, try '--help'.\n")
}

/// Translates the reason that a value is invalid. Most come from this program, but `clap` parses numbers.
fn translate_reason(english: &str) -> String {
    match english.split_once(" is not in ") {
        Some((value, range)) => translate!("{} is not in {}", value, range),
        None => translate_error(english),
    }
}

/// A function that returns the translation of an English text.
pub(super) type LookUp<'d> = &'d mut dyn FnMut(&str) -> Option<&'static str>;

/// Translates a command and all its subcommands.
pub(super) fn translate_command(mut command: Command, look_up: LookUp<'_>) -> Command {
    if let Some(about) = command.get_about().map(|text| help_text(text, look_up)) {
        command = command.about(about);
    }
    if let Some(about) = command.get_long_about().map(|text| help_text(text, look_up)) {
        command = command.long_about(about);
    }
    if let Some(after) = command.get_after_help().map(|text| help_text(text, look_up)) {
        command = command.after_help(after);
    }
    let command = command.mut_args(|mut argument| {
        if let Some(help) = argument.get_help().map(|text| help_text(text, look_up)) {
            argument = argument.help(help);
        }
        if let Some(help) = argument.get_long_help().map(|text| help_text(text, look_up)) {
            argument = argument.long_help(help);
        }
        argument
    });
    command.mut_subcommands(|subcommand| translate_command(subcommand, look_up))
}

/// Translates each paragraph separately, leaving unknown ones unchanged.
fn help_text(text: &StyledStr, look_up: LookUp<'_>) -> String {
    let text = text.to_string();
    text.split("\n\n").map(|text| paragraph(text, look_up)).collect::<Vec<_>>().join("\n\n")
}

/// Translates a paragraph, with the exit codes on a separate line. English line breaks are arbitrary, so
/// lines are joined before the lookup.
fn paragraph(text: &str, look_up: LookUp<'_>) -> String {
    if let Some((head @ ("Example:" | "Examples:"), lines)) = text.split_once('\n') {
        let head = look_up(head).unwrap_or(head).to_owned();
        return lines.lines().fold(head, |out, line| out + "\n" + &example(line, look_up));
    }
    let (message, codes) = text.split_at(text.find("Exit codes:").unwrap_or(text.len()));
    let translations: Vec<String> = [message, codes]
        .into_iter()
        .map(str::trim)
        .filter(|context| !context.is_empty())
        .map(|context| look_up(&context.replace('\n', " ")).unwrap_or(context).to_owned())
        .collect();
    translations.join("\n")
}

/// Translates an example line: the command is unchanged, and an optional remark follows it after several
/// spaces.
fn example(line: &str, look_up: LookUp<'_>) -> String {
    let command = line.trim_start();
    match command.split_once("   ") {
        Some((_, remark)) if !remark.trim().is_empty() => {
            let remark = remark.trim_start();
            let before = &line[..line.len() - remark.len()];
            before.to_owned() + look_up(remark).unwrap_or(remark)
        }
        _ => line.to_owned(),
    }
}
