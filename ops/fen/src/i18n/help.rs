//! The program's help, and what it says of a wrong call. `clap` makes both in English, and so they stay byte for byte; for another language
//! its texts are replaced before, and the few words that it adds by itself afterwards.

use super::{IN_ENGLISH, active_dictionary, translate, translate_error};
use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, ErrorFormatter, ErrorKind};
use clap::{Arg, Command, Parser};
use std::error::Error as _;
use std::sync::atomic::Ordering;

/// What `clap` writes by itself: the longer ones first, as some are parts of others.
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

/// The commands of clerks. All others speak English: programs read most of what they say.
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

/// Reads the command line, as [`Parser::parse`] does.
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

/// Something of `clap`'s that is said in other words.
struct TranslatedFormatter;

impl ErrorFormatter for TranslatedFormatter {
    fn format_error(error: &clap::error::Error<Self>) -> StyledStr {
        match error.get(ContextKind::Custom) {
            Some(ContextValue::StyledStr(text)) => text.clone(),
            _ => StyledStr::new(),
        }
    }
}

/// Prints help or what is wrong, where and how `clap` does, and ends the program.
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

/// The choices of an option cannot be given other texts beforehand.
fn translate_value_help(text: String, command: &Command) -> String {
    let text = command.get_arguments().flat_map(value_help_texts).fold(text, |text, english| {
        let translation = translate(&english);
        text.replace(&english, translation)
    });
    command.get_subcommands().fold(text, translate_value_help)
}

/// What an option's choices mean.
pub(super) fn value_help_texts(argument: &Arg) -> Vec<String> {
    let values = argument.get_possible_values();
    values.iter().filter_map(|value| Some(value.get_help()?.to_string())).collect()
}

/// What is wrong with a call, and what would be right.
#[expect(clippy::wildcard_enum_match_arm, reason = "clap may add kinds, and says all others in English")]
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
        Some(ContextValue::StyledStr(usage)) => format!("\n\n{}", translate_clap_texts(&usage.ansi().to_string())),
        _ => String::new(),
    };
    out + &usage + &translate!("\n\nFor more information, try '--help'.\n")
}

/// Why a value is wrong: mostly this program says so, numbers are read by `clap`.
fn translate_reason(english: &str) -> String {
    match english.split_once(" is not in ") {
        Some((value, range)) => translate!("{} is not in {}", value, range),
        None => translate_error(english),
    }
}

/// What is looked up, and what is said instead.
pub(super) type LookUp<'d> = &'d mut dyn FnMut(&str) -> Option<&'static str>;

/// A command and all below it, in another language.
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

/// Each paragraph by itself; those that are not known stay as they are.
fn help_text(text: &StyledStr, look_up: LookUp<'_>) -> String {
    let text = text.to_string();
    text.split("\n\n").map(|text| paragraph(text, look_up)).collect::<Vec<_>>().join("\n\n")
}

/// What the exit codes mean has a line of its own. English lines are broken anywhere, and looked up as one.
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

/// A command to be pasted; what it does may stand behind it, after some blanks.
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
