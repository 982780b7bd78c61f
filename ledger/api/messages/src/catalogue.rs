//! The embedded files, and the lookup of messages in them.
//!
//! A lookup never fails: a missing translation falls back to English, and an unknown id is returned as it is.
//! Both are bugs, which the tests and debug assertions report.

use crate::language::Language;
use fluent_bundle::concurrent::FluentBundle;
use fluent_bundle::{FluentArgs, FluentResource, FluentValue};
use fluent_syntax::ast::{Entry, Expression, InlineExpression, Pattern, PatternElement};
use std::collections::HashMap;
use std::fmt::Display;
use std::sync::{Arc, LazyLock, OnceLock};
use unic_langid::LanguageIdentifier;

/// The named arguments of a message; see [`arguments!`](crate::arguments).
pub type MessageArguments<'a> = [(&'a str, &'a dyn Display)];

/// Whether every message is replaced with its id and its arguments. Tests set the variable in a debug build to
/// show that no behaviour depends on the wording.
static SHOW_IDS_INSTEAD_OF_TEXT: LazyLock<bool> =
    LazyLock::new(|| cfg!(debug_assertions) && std::env::var_os("FEN_TEST_CODES_AS_MESSAGES").is_some());

/// One area in one language.
pub(crate) struct CatalogueFile {
    pub(crate) language_tag: &'static str,
    pub(crate) feature_area: &'static str,
    pub(crate) fluent_source: &'static str,
    parsed: OnceLock<ParsedFile>,
}

struct ParsedFile {
    resource: Arc<FluentResource>,
    bundle: FluentBundle<Arc<FluentResource>>,
    /// The messages without arguments, by id. An attribute's key is `id.attribute`.
    plain_messages_by_id: HashMap<String, String>,
}

include!(concat!(env!("OUT_DIR"), "/files.rs"));

#[cfg(test)]
pub(crate) fn catalogue_files() -> &'static [CatalogueFile] {
    &FILES
}

impl CatalogueFile {
    const fn new(
        language_tag: &'static str,
        feature_area: &'static str,
        fluent_source: &'static str,
    ) -> Self {
        Self { language_tag, feature_area, fluent_source, parsed: OnceLock::new() }
    }

    fn parsed(&self) -> &ParsedFile {
        self.parsed.get_or_init(|| {
            let resource = FluentResource::try_new(self.fluent_source.to_owned());
            let resource = Arc::new(resource.unwrap_or_else(|(valid_entries, _)| valid_entries));
            let locale: LanguageIdentifier = self.language_tag.parse().unwrap_or_default();
            let mut bundle = FluentBundle::new_concurrent(vec![locale]);
            bundle.set_use_isolating(false);
            bundle.add_function("COUNT", fluent_count_function).expect("the bundle is empty");
            bundle.add_resource_overriding(Arc::clone(&resource));
            let plain_messages_by_id = fluent_patterns_by_id(&resource)
                .into_iter()
                .filter(|(_, pattern)| pattern_variables(pattern).is_empty())
                .map(|(id, pattern)| {
                    let text = if *SHOW_IDS_INSTEAD_OF_TEXT {
                        id.clone()
                    } else {
                        render_pattern(&bundle, pattern, None)
                    };
                    (id, text)
                })
                .collect();
            ParsedFile { resource, bundle, plain_messages_by_id }
        })
    }

    /// Returns every message and attribute with its id, in file order.
    pub(crate) fn patterns(&self) -> Vec<(String, &Pattern<&str>)> {
        fluent_patterns_by_id(&self.parsed().resource)
    }
}

fn fluent_patterns_by_id(resource: &FluentResource) -> Vec<(String, &Pattern<&str>)> {
    let mut found = Vec::new();
    for entry in resource.entries() {
        let Entry::Message(message) = entry else { continue };
        let id = message.id.name;
        found.extend(message.value.iter().map(|value| (id.to_owned(), value)));
        let attributes = message.attributes.iter();
        found.extend(attributes.map(|attribute| (format!("{id}.{}", attribute.id.name), &attribute.value)));
    }
    found
}

/// The Fluent function `COUNT`: converts a formatted count, such as `1,200`, to a number that selects a variant.
fn fluent_count_function<'a>(positional: &[FluentValue<'a>], _named: &FluentArgs<'_>) -> FluentValue<'a> {
    let Some(FluentValue::String(text)) = positional.first() else { return FluentValue::Error };
    text.replace(',', "").parse::<u64>().map_or(FluentValue::None, FluentValue::from)
}

fn render_pattern(
    bundle: &FluentBundle<Arc<FluentResource>>,
    pattern: &Pattern<&str>,
    arguments: Option<&FluentArgs<'_>>,
) -> String {
    let mut errors = Vec::new();
    let text = bundle.format_pattern(pattern, arguments, &mut errors).into_owned();
    debug_assert!(errors.is_empty(), "{text}: {errors:?}");
    text
}

/// Returns the arguments that a pattern uses, in order of appearance.
pub(crate) fn pattern_variables<'s>(pattern: &Pattern<&'s str>) -> Vec<&'s str> {
    let mut found = Vec::new();
    for element in &pattern.elements {
        match element {
            PatternElement::TextElement { .. } => {}
            PatternElement::Placeable { expression: Expression::Inline(inline) } => {
                found.extend(inline_expression_variables(inline));
            }
            PatternElement::Placeable { expression: Expression::Select { selector, variants } } => {
                found.extend(inline_expression_variables(selector));
                found.extend(variants.iter().flat_map(|variant| pattern_variables(&variant.value)));
            }
        }
    }
    found
}

fn inline_expression_variables<'s>(inline: &InlineExpression<&'s str>) -> Vec<&'s str> {
    if let InlineExpression::VariableReference { id } = inline {
        vec![id.name]
    } else if let InlineExpression::FunctionReference { arguments, .. } = inline {
        arguments.positional.iter().flat_map(inline_expression_variables).collect()
    } else {
        Vec::new()
    }
}

/// Returns the file whose area is the longest prefix of the id.
pub(crate) fn file_for_message(language: Language, id: &str) -> Option<&'static CatalogueFile> {
    let has_id = |file: &&CatalogueFile| {
        file.language_tag == language.tag()
            && id.strip_prefix(file.feature_area).is_some_and(|rest| rest.starts_with('-'))
    };
    FILES.iter().filter(has_id).max_by_key(|file| file.feature_area.len())
}

/// Returns the id of the message for a code. Characters that an id cannot contain become hyphens.
pub(crate) fn message_id_for_code(area: &str, code: &str) -> String {
    let is_invalid = |character: char| !character.is_ascii_alphanumeric() && character != '_';
    format!("{area}-{}", code.replace(is_invalid, "-"))
}

/// Returns the ids of an area in a language, in file order. An attribute's id is `id.attribute`.
pub fn message_ids(language: Language, area: &str) -> Vec<String> {
    let files = FILES.iter().filter(|file| file.language_tag == language.tag() && file.feature_area == area);
    files.flat_map(CatalogueFile::patterns).map(|(id, _)| id).collect()
}

/// Returns the names of a message's arguments, in the order of the English text.
pub fn message_argument_names(id: &str) -> Vec<&'static str> {
    let message =
        file_for_message(Language::English, id).and_then(|file| file.parsed().bundle.get_message(id));
    message.and_then(|message| message.value()).map_or_default(pattern_variables)
}

impl Language {
    /// Returns a message without arguments, or an attribute (`id.attribute`), if this language has it.
    pub fn find_message(self, id: &str) -> Option<&'static str> {
        file_for_message(self, id)?.parsed().plain_messages_by_id.get(id).map(String::as_str)
    }

    /// Returns the message of an area for a code, such as a status, if this language has one.
    pub fn message_for_code(self, area: &str, code: &str) -> Option<&'static str> {
        self.find_message(&message_id_for_code(area, code))
    }

    /// Returns a message without arguments.
    pub fn text(self, id: &'static str) -> &'static str {
        let text = self.find_message(id).or_else(|| Self::English.find_message(id));
        debug_assert!(text.is_some(), "no message without arguments has the id {id}");
        text.unwrap_or(id)
    }

    /// Formats a message with its arguments.
    pub fn format(self, id: &str, arguments: &MessageArguments<'_>) -> String {
        if *SHOW_IDS_INSTEAD_OF_TEXT {
            let fields: Vec<String> =
                arguments.iter().map(|(name, value)| format!("{name}={value}")).collect();
            return format!("{id}({})", fields.join(", "));
        }
        let values: FluentArgs<'_> =
            arguments.iter().map(|(name, value)| (*name, value.to_string())).collect();
        let text = [self, Self::English].into_iter().find_map(|language| {
            let bundle = &file_for_message(language, id)?.parsed().bundle;
            Some(render_pattern(bundle, bundle.get_message(id)?.value()?, Some(&values)))
        });
        debug_assert!(text.is_some(), "no message has the id {id}");
        text.unwrap_or_else(|| id.to_owned())
    }
}
