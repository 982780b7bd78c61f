//! Localised help and usage errors. `clap` generates both in English, and that output is left unchanged. For
//! another language, the texts are replaced before parsing, and the few that `clap` adds itself are replaced
//! afterwards.

use super::{IS_ENGLISH_FORCED, output_language};
use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, ErrorFormatter, ErrorKind};
use clap::{Arg, Command, Parser};
use fen_json::abbreviate;
use fen_messages::{Language, message_ids};
use std::error::Error;
use std::num::{IntErrorKind, ParseIntError};
use std::sync::atomic::Ordering;

/// The commands used by bank staff, which are translated. All others stay in English, because their output is
/// mostly read by programs.
pub(super) const STAFF_COMMANDS: [&str; 32] = [
    "account",
    "approve",
    "batch",
    "collateral",
    "collections",
    "customer",
    "day-end",
    "deposit",
    "document",
    "gl",
    "guarantee",
    "hold",
    "interest",
    "loan",
    "pay",
    "payment",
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
    "suspense",
    "takings",
    "trial-balance",
    "turnover",
    "void",
];

/// Parses the command line, like [`Parser::parse`].
pub(crate) fn parse<T: Parser>() -> T {
    let language = output_language();
    if language == Language::English {
        return T::try_parse().unwrap_or_else(|error| {
            let is_usage_error =
                error.use_stderr() && error.kind() != ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand;
            if !is_usage_error {
                error.exit()
            }
            print_text_and_exit(&error, &abbreviate(&error.render().ansi().to_string()), &T::command())
        });
    }
    let mut command = translate_command(T::command(), "help", &mut |id, _english| language.find_message(id));
    let parsed = command.try_get_matches_from_mut(std::env::args_os());
    let parsed = parsed.and_then(|mut matches| {
        let is_for_staff = matches.subcommand_name().is_some_and(|name| STAFF_COMMANDS.contains(&name));
        let arguments = T::from_arg_matches_mut(&mut matches)?;
        IS_ENGLISH_FORCED.store(!is_for_staff, Ordering::Relaxed);
        Ok(arguments)
    });
    parsed.unwrap_or_else(|error| print_clap_error_and_exit(&error, &command))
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
fn print_clap_error_and_exit(error: &clap::Error, command: &Command) -> ! {
    let is_help = [ErrorKind::DisplayHelp, ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand];
    let text = if error.kind() == ErrorKind::DisplayVersion {
        error.exit()
    } else if is_help.contains(&error.kind()) {
        translate_value_help(translate_clap_texts(&error.render().ansi().to_string()), command)
    } else {
        let style = command.get_styles().get_error();
        format!("{style}{}{style:#}{}", text!("cli-usage-error"), abbreviate(&format_usage_error(error)))
    };
    print_text_and_exit(error, &text, command)
}

/// Prints a text in place of the error's own, then exits.
fn print_text_and_exit(error: &clap::Error, text: &str, command: &Command) -> ! {
    let mut translated_error = clap::error::Error::<TranslatedFormatter>::new(error.kind()).with_cmd(command);
    translated_error.insert(ContextKind::Custom, ContextValue::StyledStr(text.to_owned().into()));
    translated_error.exit()
}

/// Translates the texts that `clap` generates itself.
fn translate_clap_texts(text: &str) -> String {
    message_ids(Language::English, "cli-clap").iter().fold(text.to_owned(), |text, id| {
        match (Language::English.find_message(id), output_language().find_message(id)) {
            (Some(english), Some(translation)) => text.replace(english, translation),
            _ => text,
        }
    })
}

/// Translates the help of option values in the rendered text, since it cannot be replaced beforehand.
fn translate_value_help(text: String, command: &Command) -> String {
    value_help(command, "help").into_iter().fold(text, |text, (id, english)| {
        match output_language().find_message(&id) {
            Some(translation) => text.replace(&english, translation),
            None => text,
        }
    })
}

/// Returns the id and the English help of each possible value, in a command and its subcommands.
pub(super) fn value_help(command: &Command, parent: &str) -> Vec<(String, String)> {
    let id = format!("{parent}-{}", command.get_name());
    let mut found = Vec::new();
    for argument in command.get_arguments() {
        for value in argument.get_possible_values() {
            let id = format!(
                "{id}.value-{}-{}",
                argument_message_id_segment(argument),
                to_message_id_segment(value.get_name())
            );
            found.extend(value.get_help().map(|help| (id, help.to_string())));
        }
    }
    found.extend(command.get_subcommands().flat_map(|subcommand| value_help(subcommand, &id)));
    found
}

/// Formats a translated usage error with its suggestions.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "clap may add error kinds; all others fall back to English"
)]
fn format_usage_error(error: &clap::Error) -> String {
    let context = |kind| error.get(kind).map_or_default(ToString::to_string);
    let (argument, value) = (context(ContextKind::InvalidArg), context(ContextKind::InvalidValue));
    let mut out = match error.kind() {
        ErrorKind::InvalidValue if value.is_empty() => {
            translate!("cli-usage-value-is-required-for-but-none-was", argument)
        }
        ErrorKind::InvalidValue | ErrorKind::ValueValidation => {
            translate!("cli-usage-invalid-value-for", value, argument)
        }
        ErrorKind::UnknownArgument => translate!("cli-usage-unexpected-argument-found", argument),
        ErrorKind::InvalidSubcommand => {
            translate!(
                "cli-usage-unrecognized-subcommand-invalid-subcommand",
                invalid_subcommand = context(ContextKind::InvalidSubcommand)
            )
        }
        ErrorKind::MissingRequiredArgument => {
            translate!("cli-usage-following-required-arguments-were-not-provided", argument)
        }
        ErrorKind::MissingSubcommand => {
            let command = context(ContextKind::InvalidSubcommand);
            translate!("cli-usage-requires-subcommand-but-one-was-not-provided", command)
        }
        ErrorKind::ArgumentConflict if argument == context(ContextKind::PriorArg) => {
            translate!("cli-usage-argument-cannot-be-used-multiple-times", argument)
        }
        ErrorKind::ArgumentConflict => {
            translate!(
                "cli-usage-argument-cannot-be-used-with",
                argument,
                prior_arg = context(ContextKind::PriorArg)
            )
        }
        _ => {
            let text = error.render().to_string();
            let message = text.lines().next().unwrap_or_default();
            message.trim_start_matches("error: ").to_owned()
        }
    };
    if let Some(reason) = error.source() {
        out += &translate!("cli-usage-reason-suffix", message = translate_invalid_value_reason(reason));
    }
    let choices = [ContextKind::ValidValue, ContextKind::ValidSubcommand].map(context).concat();
    if !choices.is_empty() {
        out += &["\n  ", text!("cli-clap-possible-values"), &choices, "]"].concat();
    }
    let similar = [ContextKind::SuggestedSubcommand, ContextKind::SuggestedArg, ContextKind::SuggestedValue];
    let similar = similar.map(context).concat();
    if !similar.is_empty() {
        out += &["\n", &translate_on_new_line!("cli-usage-tip-there-is", similar)].concat();
    }
    let usage = match error.get(ContextKind::Usage) {
        Some(ContextValue::StyledStr(usage)) => {
            format!("\n\n{}", translate_clap_texts(&usage.ansi().to_string()))
        }
        _ => String::new(),
    };
    out + &usage + &["\n", &translate_paragraph!("cli-usage-for-more-information")].concat()
}

/// Translates the reason that a value is invalid. This program's parsers translate their own errors, but `clap`
/// parses numbers, and reports a range only as text.
fn translate_invalid_value_reason(reason: &(dyn Error + 'static)) -> String {
    if let Some(kind) = reason.downcast_ref::<ParseIntError>().map(ParseIntError::kind) {
        let message = if *kind == IntErrorKind::Empty {
            text!("cli-usage-integer-is-empty")
        } else if *kind == IntErrorKind::PosOverflow {
            text!("cli-usage-integer-is-too-large")
        } else {
            text!("cli-usage-integer-is-invalid")
        };
        return message.to_owned();
    }
    let message = reason.to_string();
    if let Some((value, range)) = message.split_once(" is not in ") {
        return translate!("cli-usage-is-not-in", value, range);
    }
    message
}

/// A function that returns the translation of a help text, given its id and the English text.
pub(super) type HelpTranslator<'d> = &'d mut dyn FnMut(&str, &StyledStr) -> Option<&'static str>;

/// Translates a command and all its subcommands. A command's id is its parent's id followed by its name.
pub(super) fn translate_command(mut command: Command, parent: &str, look_up: HelpTranslator<'_>) -> Command {
    let id = format!("{parent}-{}", command.get_name());
    let mut find =
        |attribute: &str, english: Option<&StyledStr>| look_up(&format!("{id}{attribute}"), english?);
    if let Some(about) = find("", command.get_about()) {
        command = command.about(about);
    }
    if let Some(about) = find(".long-about", command.get_long_about()) {
        command = command.long_about(about);
    }
    if let Some(after) = find(".after-help", command.get_after_help()) {
        command = command.after_help(after);
    }
    let command = command.mut_args(|mut argument| {
        let key = argument_message_id_segment(&argument);
        if let Some(help) = find(&format!(".arg-{key}"), argument.get_help()) {
            argument = argument.help(help);
        }
        if let Some(help) = find(&format!(".long-arg-{key}"), argument.get_long_help()) {
            argument = argument.long_help(help);
        }
        argument
    });
    command.mut_subcommands(|subcommand| translate_command(subcommand, &id, look_up))
}

/// Returns the name that the help shows for an argument: the long option, or else the value name.
fn argument_message_id_segment(argument: &Arg) -> String {
    let value_name = || Some(argument.get_value_names()?.first()?.as_str());
    to_message_id_segment(argument.get_long().or_else(value_name).unwrap_or(argument.get_id().as_str()))
}

/// Replaces the characters that an id cannot contain.
fn to_message_id_segment(name: &str) -> String {
    name.replace(|character: char| !character.is_ascii_alphanumeric(), "-")
}
