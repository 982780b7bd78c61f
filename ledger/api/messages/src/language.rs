//! The supported languages, and how one is selected.

/// A language of the catalogue.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Default, Debug)]
pub enum Language {
    /// English.
    #[default]
    English,
    /// Simplified Chinese.
    Chinese,
}

/// The environment variables that select a language, in order of precedence.
const LANGUAGE_ENV_VARIABLES: [&str; 4] = ["FEN_LANG", "LC_ALL", "LC_MESSAGES", "LANG"];

impl Language {
    /// All supported languages.
    pub const ALL: [Self; 2] = [Self::English, Self::Chinese];

    /// Returns the BCP 47 tag, which is also the name of the language's directory.
    pub const fn tag(self) -> &'static str {
        match self {
            Self::English => "en",
            Self::Chinese => "zh-Hans",
        }
    }

    /// Returns the name of the language in that language.
    pub const fn native_name(self) -> &'static str {
        match self {
            Self::English => "English",
            Self::Chinese => "中文",
        }
    }

    /// Parses a language tag or a locale name, such as `zh-Hans`, `zh` or `zh_CN.UTF-8`. Returns `None` for
    /// unsupported languages.
    pub fn from_tag(tag: &str) -> Option<Self> {
        let requested = primary_subtag(tag);
        Self::ALL.into_iter().find(|language| primary_subtag(language.tag()).eq_ignore_ascii_case(requested))
    }

    /// Returns the first supported language in an `Accept-Language` list (`zh-CN,zh;q=0.9,en;q=0.8`), or
    /// English. Browsers list the preferred language first.
    pub fn from_accept_language(accepted: &str) -> Self {
        accepted.split(',').find_map(Self::from_tag).unwrap_or_default()
    }

    /// Returns the language selected by the first non-empty one of `FEN_LANG`, `LC_ALL`, `LC_MESSAGES` and
    /// `LANG`, or English. `variable` returns the value of an environment variable.
    pub fn from_environment(variable: impl Fn(&str) -> Option<String>) -> Self {
        let locale = LANGUAGE_ENV_VARIABLES
            .into_iter()
            .find_map(|name| variable(name).filter(|value| !value.is_empty()));
        locale.and_then(|locale| Self::from_tag(&locale)).unwrap_or_default()
    }
}

fn primary_subtag(tag: &str) -> &str {
    tag.trim().split(|character: char| !character.is_ascii_alphabetic()).next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::Language::{self, Chinese, English};

    #[test]
    fn languages_are_parsed_from_tags() {
        for (tag, language) in [("zh-Hans", Some(Chinese)), ("EN", Some(English)), ("fr", None), ("", None)] {
            assert_eq!(Language::from_tag(tag), language, "{tag}");
        }
    }

    #[test]
    fn first_supported_language_is_negotiated() {
        for (accepted, language) in [
            ("zh-CN,zh;q=0.9,en;q=0.8", Chinese),
            ("de-DE, en;q=0.5, zh;q=0.3", English),
            ("de-DE, zh;q=0.3", Chinese),
            ("fr", English),
            ("", English),
            ("ZH", Chinese),
        ] {
            assert_eq!(Language::from_accept_language(accepted), language, "{accepted}");
        }
    }

    #[test]
    fn first_non_empty_variable_selects_the_language() {
        for (variables, language) in [
            (&[("LANG", "zh_CN.UTF-8")][..], Chinese),
            (&[("LANG", "zh_CN.UTF-8"), ("LC_MESSAGES", "en_GB.UTF-8")], English),
            (&[("LANG", "en_US.UTF-8"), ("LC_MESSAGES", "zh_CN"), ("LC_ALL", "")], Chinese),
            (&[("LANG", "zh_CN.UTF-8"), ("LC_ALL", "C")], English),
            (&[("LC_ALL", "de_DE.UTF-8"), ("FEN_LANG", "zh")], Chinese),
            (&[("LC_ALL", "zh_CN.UTF-8"), ("FEN_LANG", "en")], English),
            (&[], English),
        ] {
            let value = |name: &str| {
                variables.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned())
            };
            assert_eq!(Language::from_environment(value), language, "{variables:?}");
        }
    }
}
