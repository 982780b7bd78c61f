//! The digits of an amount and what stands between them: which sign groups, which one stands before the decimals.

use super::{AmountForm, AmountWrong, MINOR_MAX, SignName};

/// Digits and signs of an amount, without minus and currency.
#[derive(Debug)]
pub(super) struct WrittenFigure<'t> {
    text: &'t str,
    /// For each sign between digits, what it is and how many digits stand behind it, up to the next.
    signs: Vec<(char, usize)>,
    /// Digits before the first sign.
    head: usize,
}

/// Every space and every apostrophe as one of its kind.
fn kind(letter: char) -> Option<char> {
    match letter {
        '.' | ',' => Some(letter),
        ' ' | '\u{a0}' | '\u{202f}' | '\u{2009}' | '\u{2007}' | '\u{2008}' | '\u{3000}' => Some(' '),
        '\'' | '\u{2019}' | '\u{2018}' | '\u{2bc}' | '\u{b4}' | '`' => Some('\''),
        _ => None,
    }
}

impl<'t> WrittenFigure<'t> {
    pub(super) fn of(text: &'t str) -> Result<Self, AmountWrong> {
        let mut figure = Self { text, signs: Vec::new(), head: 0 };
        for letter in text.chars() {
            if letter.is_ascii_digit() {
                *figure.signs.last_mut().map_or(&mut figure.head, |(_, digits)| digits) += 1;
            } else {
                let sign = kind(letter).ok_or(if is_scientific(text) {
                    AmountWrong::Scientific
                } else {
                    AmountWrong::NotANumber
                })?;
                figure.signs.push((sign, 0));
            }
        }
        // Digits may be missing on one side only: `.75`, `5.`
        let is_bare = |(index, (sign, digits)): (usize, &(char, usize))| {
            *digits == 0 && (index + 1 < figure.signs.len() || !matches!(sign, '.' | ','))
        };
        let digits: usize = figure.head + figure.signs.iter().map(|(_, digits)| digits).sum::<usize>();
        let begins_bare = figure.head == 0 && (figure.signs.len() > 1 || text.starts_with([' ', '\'']));
        if digits == 0 || begins_bare || figure.signs.iter().enumerate().any(is_bare) {
            return Err(AmountWrong::NotANumber);
        }
        Ok(figure)
    }

    /// The decimal sign that the text gives away: that of `1,50`, and of `1.234.567` although it is not there.
    pub(super) fn decimal_seen(&self) -> Option<char> {
        let (last, digits) = self.signs.last().copied().filter(|(last, _)| matches!(last, '.' | ','))?;
        let is_repeated = self.signs.iter().filter(|(sign, _)| *sign == last).count() > 1;
        match is_repeated {
            true => Some(if last == '.' { ',' } else { '.' }),
            false if self.signs.len() == 1 && digits == 3 && self.may_begin_a_group() => None,
            false => Some(last),
        }
    }

    /// In a number with thousands signs one to three digits stand before the first, and no zero before them.
    fn may_begin_a_group(&self) -> bool {
        (1..=3).contains(&self.head) && !self.text.starts_with('0')
    }

    pub(super) fn minor(&self, form: &AmountForm) -> Result<i128, AmountWrong> {
        let decimal = self.decimal_sign(form)?;
        let (groups, decimals) = match (decimal, self.signs.split_last()) {
            (Some(decimal), Some(((last, digits), before))) if *last == decimal => (before, *digits),
            _ => (&self.signs[..], 0),
        };
        if let Some(decimal) = decimal.filter(|decimal| groups.iter().any(|(sign, _)| sign == decimal)) {
            return Err(AmountWrong::DecimalSign(SignName(decimal)));
        }
        self.check_groups(groups)?;
        self.value(decimals, form.decimals)
    }

    /// Which sign stands before the decimals, as stated or told, unless another reading is as good.
    fn decimal_sign(&self, form: &AmountForm) -> Result<Option<char>, AmountWrong> {
        let [(sign @ ('.' | ','), 3)] = self.signs[..] else {
            return Ok(form
                .decimal
                .or_else(|| self.decimal_seen().filter(|seen| Some(*seen) != form.thousands)));
        };
        // One sign before three digits: `1.250`.
        let has_no_decimals = form.decimals == 0 && form.decimal != Some(sign);
        if form.thousands == Some(sign) || (has_no_decimals && self.may_begin_a_group()) {
            return Ok(None);
        }
        let is_decimal = form.decimal == Some(sign) && form.decimals >= 3;
        if is_decimal || !self.may_begin_a_group() {
            return Ok(Some(form.decimal.unwrap_or(sign)));
        }
        Err(AmountWrong::Doubtful(SignName(sign)))
    }

    /// Groups of three; or, as in India, of two before the last.
    fn check_groups(&self, groups: &[(char, usize)]) -> Result<(), AmountWrong> {
        let Some(((sign, last), before)) = groups.split_last() else { return Ok(()) };
        let is_one_kind = before.iter().all(|(other, _)| other == sign);
        let in_threes = before.iter().all(|(_, digits)| *digits == 3);
        let in_twos = self.head <= 2 && before.iter().all(|(_, digits)| *digits == 2);
        if is_one_kind && *last == 3 && self.may_begin_a_group() && (in_threes || in_twos) {
            return Ok(());
        }
        Err(AmountWrong::Grouping(SignName(*sign)))
    }

    /// The digits as a number of minor units; `written` of them are decimals.
    fn value(&self, written: usize, decimals: u8) -> Result<i128, AmountWrong> {
        let decimals = usize::from(decimals);
        let digits = self.text.bytes().filter(u8::is_ascii_digit);
        let count = self.head + self.signs.iter().map(|(_, digits)| digits).sum::<usize>();
        let surplus = written.saturating_sub(decimals);
        let mut minor = 0_i128;
        let mut push = |digit: u8| {
            minor = minor * 10 + i128::from(digit);
            if minor > MINOR_MAX { Err(AmountWrong::TooLarge) } else { Ok(()) }
        };
        for (place, digit) in digits.enumerate() {
            if place < count - surplus {
                push(digit - b'0')?;
            } else if digit != b'0' {
                return Err(AmountWrong::MoreDecimals);
            }
        }
        for _ in written..decimals {
            push(0)?;
        }
        Ok(minor)
    }
}

/// `1.23E+05`, as spreadsheets show what is long.
fn is_scientific(text: &str) -> bool {
    let parts = text.split_once(['e', 'E']);
    let is_number = |text: &str| {
        !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit() || b".,".contains(&byte))
    };
    parts.is_some_and(|(digits, power)| {
        is_number(digits) && is_number(power.strip_prefix(['+', '-']).unwrap_or(power))
    })
}
