//! Splits a script line into positional arguments and `key=value` options. Every argument and option must be
//! consumed, so that a misspelling is an error rather than silently ignored.

/// The arguments of one script line.
#[derive(Debug)]
pub(crate) struct ScriptArgs<'a> {
    positional: Vec<&'a str>,
    next_positional: usize,
    options: Vec<(&'a str, &'a str, bool)>,
}

impl<'a> ScriptArgs<'a> {
    pub(crate) fn from_line(line: &'a str) -> Self {
        let mut positional = Vec::new();
        let mut options = Vec::new();
        for argument in line.split_whitespace() {
            match argument.split_once('=') {
                Some((key, value)) => options.push((key, value, false)),
                None => positional.push(argument),
            }
        }
        Self { positional, next_positional: 0, options }
    }

    /// Returns the next positional argument, or an error that names what is missing.
    pub(crate) fn next_required(&mut self, description: &str) -> Result<&'a str, String> {
        self.next_optional().ok_or_else(|| format!("{description} is missing"))
    }

    /// Returns the next positional argument, if any.
    pub(crate) fn next_optional(&mut self) -> Option<&'a str> {
        let argument = self.positional.get(self.next_positional).copied();
        self.next_positional += usize::from(argument.is_some());
        argument
    }

    /// Returns the next positional argument if it is one of the given values.
    pub(crate) fn next_if_one_of(&mut self, choices: &[&str]) -> Option<&'a str> {
        let argument =
            self.positional.get(self.next_positional).copied().filter(|argument| choices.contains(argument));
        self.next_positional += usize::from(argument.is_some());
        argument
    }

    /// Consumes and returns the unused options in their original order.
    pub(crate) fn take_remaining_options(&mut self) -> Vec<(&'a str, &'a str)> {
        let unused = self.options.iter_mut().filter(|(_, _, used)| !*used);
        unused
            .map(|option| {
                option.2 = true;
                (option.0, option.1)
            })
            .collect()
    }

    /// Consumes the next positional argument if it equals this value.
    pub(crate) fn consume_next_if(&mut self, argument: &str) -> bool {
        let found = self.positional.get(self.next_positional) == Some(&argument);
        self.next_positional += usize::from(found);
        found
    }

    /// Returns all remaining positional arguments as one name: "card-1 post".
    pub(crate) fn take_rest_joined(&mut self) -> String {
        let rest = self.positional[self.next_positional..].join(" ");
        self.next_positional = self.positional.len();
        rest
    }

    /// Returns the value of an option, if present.
    pub(crate) fn take_option(&mut self, key: &str) -> Option<&'a str> {
        let option = self.options.iter_mut().find(|(name, _, _)| *name == key)?;
        option.2 = true;
        Some(option.1)
    }

    /// Returns the value of an option as a number, if present.
    pub(crate) fn take_number_option<T: std::str::FromStr>(
        &mut self,
        key: &str,
    ) -> Result<Option<T>, String> {
        self.take_option(key)
            .map(|text| text.parse().map_err(|_| format!("{key}={text} is not a number in range")))
            .transpose()
    }

    /// Returns whether the option is set to `yes`.
    pub(crate) fn take_flag_option(&mut self, key: &str) -> Result<bool, String> {
        match self.take_option(key) {
            None | Some("no") => Ok(false),
            Some("yes") => Ok(true),
            Some(other) => Err(format!("{key}={other} is neither yes nor no")),
        }
    }

    /// Consumes and returns all options in their original order.
    pub(crate) fn take_all_options(&mut self) -> Vec<(&'a str, &'a str)> {
        for option in &mut self.options {
            option.2 = true;
        }
        self.options.iter().map(|(key, value, _)| (*key, *value)).collect()
    }

    /// Returns an error if any argument or option was not consumed.
    pub(crate) fn finish(self) -> Result<(), String> {
        if let Some(argument) = self.positional.get(self.next_positional) {
            return Err(format!("unexpected argument `{argument}`"));
        }
        match self.options.iter().find(|(_, _, used)| !used) {
            Some((key, value, _)) => Err(format!("unexpected option `{key}={value}`")),
            None => Ok(()),
        }
    }
}
