//! A message that is created before the reader's language is known.

use crate::catalogue::MessageArguments;
use crate::language::Language;
use std::fmt;
use std::ops::Deref;

/// The English text of an error or a remedy, with the id and the arguments that render it in another language.
///
/// A message made from a string has no id. Messages are equal if their English texts are, because only the text
/// is stored in files.
#[derive(Clone, Debug)]
pub struct LocalizableMessage {
    english: Box<str>,
    id_and_arguments: Option<Box<MessageIdAndArguments>>,
}

#[derive(Clone, Debug)]
struct MessageIdAndArguments {
    id: &'static str,
    arguments: Vec<(String, LocalizableMessage)>,
}

impl MessageIdAndArguments {
    fn format(&self, language: Language, argument_text: impl Fn(&LocalizableMessage) -> String) -> String {
        let texts: Vec<String> = self.arguments.iter().map(|(_, value)| argument_text(value)).collect();
        let pairs = self.arguments.iter().zip(&texts);
        let arguments: Vec<_> =
            pairs.map(|((name, _), text)| (name.as_str(), text as &dyn fmt::Display)).collect();
        language.format(self.id, &arguments)
    }
}

impl LocalizableMessage {
    /// Creates a message. [`message!`](crate::message!) is the usual way to call this.
    pub fn new(id: &'static str, arguments: &MessageArguments<'_>) -> Self {
        Self::with_nested_arguments(
            id,
            arguments.iter().map(|(name, value)| (*name, value.to_string().into())),
        )
    }

    /// Creates a message whose arguments are messages themselves, such as the cause of an error.
    pub fn with_nested_arguments<'a>(
        id: &'static str,
        arguments: impl IntoIterator<Item = (&'a str, Self)>,
    ) -> Self {
        let arguments = arguments.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
        let source = MessageIdAndArguments { id, arguments };
        let english = source.format(Language::English, Self::to_string).into();
        Self { english, id_and_arguments: Some(Box::new(source)) }
    }

    /// Returns the English text.
    pub fn as_str(&self) -> &str {
        &self.english
    }

    /// Returns the English text of the argument with this name, if the message has one.
    pub fn argument(&self, name: &str) -> Option<&str> {
        let (_, value) = self.id_and_arguments.as_ref()?.arguments.iter().find(|(key, _)| key == name)?;
        Some(value.as_str())
    }

    /// Returns the text in a language. `without_id` renders a message or an argument that has no id.
    pub fn render(&self, language: Language, without_id: fn(&str) -> String) -> String {
        match &self.id_and_arguments {
            Some(source) => source.format(language, |argument| argument.render(language, without_id)),
            None => without_id(&self.english),
        }
    }
}

impl From<String> for LocalizableMessage {
    fn from(text: String) -> Self {
        Self { english: text.into(), id_and_arguments: None }
    }
}

impl From<&str> for LocalizableMessage {
    fn from(text: &str) -> Self {
        Self { english: text.into(), id_and_arguments: None }
    }
}

impl From<&String> for LocalizableMessage {
    fn from(text: &String) -> Self {
        text.as_str().into()
    }
}

impl From<LocalizableMessage> for String {
    fn from(message: LocalizableMessage) -> Self {
        message.english.into()
    }
}

impl Deref for LocalizableMessage {
    type Target = str;

    fn deref(&self) -> &str {
        &self.english
    }
}

impl PartialEq for LocalizableMessage {
    fn eq(&self, other: &Self) -> bool {
        self.english == other.english
    }
}

impl Eq for LocalizableMessage {}

impl PartialEq<&str> for LocalizableMessage {
    fn eq(&self, other: &&str) -> bool {
        self.as_str() == *other
    }
}

impl fmt::Display for LocalizableMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.english)
    }
}
