//! `fen exec OPERATION --FIELD VALUE ...`: the arguments of a write operation, derived from its request's schema.

use super::help::{SCHEMAS, request_schema};
use clap::builder::{PossibleValuesParser, StringValueParser, TypedValueParser as _};
use clap::{Arg, ArgAction, Command};
use fen_book::operations::WriteOperation;
use serde_json::{Value, json};

/// Converts an operation's name and arguments to a line of `fen exec`.
pub(super) fn to_line(words: &[String]) -> Result<String, clap::Error> {
    let operations = WriteOperation::ALL.iter().copied().map(describe_operation);
    let exec = Command::new("exec").bin_name("fen exec").no_binary_name(true).subcommand_required(true);
    let matches = exec.subcommands(operations).try_get_matches_from(words)?;
    let (op, arguments) = matches.subcommand().expect("a subcommand is required");
    let mut fields = vec![format!("\"op\":\"{op}\"")];
    for field in arguments.ids() {
        fields.extend(arguments.get_one::<String>(field.as_str()).map(|json| format!("\"{field}\":{json}")));
    }
    Ok(format!("{{{}}}\n", fields.join(",")))
}

fn describe_operation(operation: WriteOperation) -> Command {
    let request = request_schema(operation);
    let is_required =
        |name: &String| request["required"].as_array().is_some_and(|all| all.contains(&json!(name)));
    let fields = request["properties"].as_object().into_iter().flatten();
    let arguments = fields.map(|(name, field)| describe_field(name, field).required(is_required(name)));
    Command::new(operation.name()).about(description(request)).args(arguments)
}

/// Returns the option of a field. Its parsed value is JSON text, which keeps the digits of a number.
fn describe_field(name: &'static str, field: &'static Value) -> Arg {
    let option = Arg::new(name).long(&*name.replace('_', "-").leak()).help(description(field));
    let named = field["$ref"].as_str().and_then(|reference| SCHEMAS.get(reference.rsplit('/').next()?));
    let schema = named.unwrap_or(field);
    let quote = |text: String| json!(text).to_string();
    match (schema["type"].as_str(), schema["enum"].as_array()) {
        (Some("boolean"), _) => option.action(ArgAction::Set).num_args(0).default_missing_value("true"),
        (Some("array" | "object"), _) => option.value_name("JSON").value_parser(|text: &str| {
            fen_json::parse(text).map(|_| text.replace('\n', " ")).map_err(|error| error.to_string())
        }),
        (_, Some(names)) => {
            let names = names.iter().filter_map(Value::as_str);
            option.value_name("NAME").value_parser(PossibleValuesParser::new(names).map(quote))
        }
        (_, None) => {
            let format = schema["format"].as_str().unwrap_or("text");
            option
                .value_name(format)
                .allow_negative_numbers(true)
                .value_parser(StringValueParser::new().map(quote))
        }
    }
}

fn description(schema: &Value) -> String {
    schema["description"].as_str().unwrap_or_default().replace('\n', " ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::error::ErrorKind;
    use fen_json::command::{ExecCommand, parse_command};

    fn line_of(arguments: &str) -> Result<String, ErrorKind> {
        to_line(&arguments.split(' ').map(str::to_owned).collect::<Vec<_>>()).map_err(|error| error.kind())
    }

    fn command_of(line: &str) -> ExecCommand {
        parse_command(&fen_json::parse(line).unwrap()).unwrap()
    }

    #[test]
    fn every_example_can_be_given_as_arguments() {
        for operation in WriteOperation::ALL {
            let example: Value = serde_json::from_str(operation.spec().example).unwrap();
            let mut words = vec![operation.name().to_owned()];
            for (name, value) in example.as_object().unwrap().iter().filter(|(name, _)| *name != "op") {
                let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
                words.push(format!("--{} {value}", name.replace('_', "-")));
            }
            assert_eq!(command_of(&line_of(&words.join(" ")).unwrap()), command_of(operation.spec().example));
        }
    }

    #[test]
    fn flags_objects_and_negative_numbers_keep_their_types() {
        assert_eq!(
            line_of(r#"reschedule --id 1 --loan-id 2 --reamortise --period {"unit":"week"}"#).unwrap(),
            r#"{"op":"reschedule","id":"1","loan_id":"2","reamortise":true,"period":{"unit":"week"}}"#
                .to_owned()
                + "\n"
        );
        let line = line_of("value_transfer --account-id 1 --transfer-id 2 --value-on 2026-03-02 --tax -5");
        assert!(line.unwrap().contains(r#""tax":"-5""#));
    }

    #[test]
    fn invalid_arguments_are_usage_errors() {
        for (arguments, kind) in [
            ("repy", ErrorKind::InvalidSubcommand),
            ("repay --id 1 --loan-id 2", ErrorKind::MissingRequiredArgument),
            ("repay --amont 1", ErrorKind::UnknownArgument),
            ("charge --id 1 --loan-id 2 --amount 3 --kind tax", ErrorKind::InvalidValue),
            ("set_group --account-id 1 --members 2,3", ErrorKind::ValueValidation),
        ] {
            assert_eq!(line_of(arguments), Err(kind), "{arguments}");
        }
    }
}
