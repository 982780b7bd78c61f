//! Localisation for customers and staff: dates, spelled-out amounts and translations of the ledger's terms.

use fen_messages::{Language, message};
use fen_terms::Day;
use fen_terms::shown::currency;

/// Formats a date: `2 March 2026`, `2026年3月2日`.
pub fn format_day(language: Language, date: Day) -> String {
    let (year, month, day) = date.ymd();
    message!("format-date", year, month, day).render(language, str::to_owned)
}

/// Spells out an amount as on receipts, so that it cannot be altered with a pen stroke.
pub fn spell_amount(language: Language, ledger: u32, minor: u128) -> String {
    let decimals = fen_terms::Currency::from_number(ledger).map_or(0, fen_terms::Currency::decimals);
    let unit = 10_u128.pow(u32::from(decimals));
    let (units, fraction) = (minor / unit, minor % unit);
    match language {
        Language::English => {
            let fraction = if decimals == 0 { String::new() } else { format!(" and {fraction}/{unit}") };
            format!("{}{fraction} {}", spell_english_number(units), currency(ledger))
        }
        Language::Chinese => spell_chinese_amount(ledger, decimals, units, fraction),
    }
}

/// Spells out a number in English: `one thousand two hundred and five`.
fn spell_english_number(number: u128) -> String {
    const BELOW_TWENTY: [&str; 20] = [
        "zero",
        "one",
        "two",
        "three",
        "four",
        "five",
        "six",
        "seven",
        "eight",
        "nine",
        "ten",
        "eleven",
        "twelve",
        "thirteen",
        "fourteen",
        "fifteen",
        "sixteen",
        "seventeen",
        "eighteen",
        "nineteen",
    ];
    const TENS_WORDS: [&str; 10] =
        ["", "", "twenty", "thirty", "forty", "fifty", "sixty", "seventy", "eighty", "ninety"];
    const SCALE_WORDS: [(u128, &str); 5] = [
        (1_000_000_000_000, "trillion"),
        (1_000_000_000, "billion"),
        (1_000_000, "million"),
        (1_000, "thousand"),
        (100, "hundred"),
    ];
    let word = |table: &[&'static str], index: u128| {
        usize::try_from(index).ok().and_then(|index| table.get(index)).copied().unwrap_or_default()
    };
    if number < 20 {
        return word(&BELOW_TWENTY, number).to_owned();
    }
    if number < 100 {
        let (tens, ones) = (word(&TENS_WORDS, number / 10), number % 10);
        return if ones == 0 { tens.to_owned() } else { format!("{tens}-{}", word(&BELOW_TWENTY, ones)) };
    }
    let (size, name) = SCALE_WORDS.into_iter().find(|(size, _)| number >= *size).unwrap_or((100, "hundred"));
    let rest = number % size;
    let rest = if rest == 0 { String::new() } else { format!(" {}", spell_english_number(rest)) };
    format!("{} {name}{rest}", spell_english_number(number / size))
}

/// Spells out an amount in the financial numerals used on cheques: `人民币壹仟贰佰元伍角整`.
fn spell_chinese_amount(ledger: u32, decimals: u8, units: u128, fraction: u128) -> String {
    let name = match currency(ledger).as_str() {
        "CNY" => "人民币".to_owned(),
        other => other.to_owned(),
    };
    let mut out = name + &spell_chinese_number(units) + "元";
    if decimals != 2 {
        return if fraction == 0 {
            out + "整"
        } else {
            format!("{out}零{}", spell_chinese_number(fraction))
        };
    }
    let (tenths, hundredths) = (fraction / 10, fraction % 10);
    if tenths > 0 {
        out += &spell_chinese_number(tenths);
        out.push('角');
    }
    match hundredths {
        0 => out + "整",
        _ if tenths == 0 => format!("{out}零{}分", spell_chinese_number(hundredths)),
        _ => format!("{out}{}分", spell_chinese_number(hundredths)),
    }
}

/// Spells out an integer in the financial numerals used on cheques.
fn spell_chinese_number(number: u128) -> String {
    const CHINESE_FINANCIAL_NUMERALS: [char; 10] =
        ['零', '壹', '贰', '叁', '肆', '伍', '陆', '柒', '捌', '玖'];
    const CHINESE_PLACE_UNITS: [&str; 4] = ["", "拾", "佰", "仟"];
    const CHINESE_GROUP_UNITS: [&str; 10] =
        ["", "万", "亿", "万亿", "兆", "万兆", "亿兆", "万亿兆", "兆兆", "万兆兆"];
    if number == 0 {
        return CHINESE_FINANCIAL_NUMERALS[0].to_string();
    }
    let digits: Vec<usize> = number.to_string().bytes().map(|digit| usize::from(digit - b'0')).collect();
    let (mut out, mut has_pending_zero, mut has_group) = (String::new(), false, false);
    for (index, digit) in digits.iter().enumerate() {
        let power = digits.len() - 1 - index;
        if *digit == 0 {
            has_pending_zero = true;
        } else {
            if has_pending_zero && !out.is_empty() {
                out.push(CHINESE_FINANCIAL_NUMERALS[0]);
            }
            out.push(CHINESE_FINANCIAL_NUMERALS[*digit]);
            out.push_str(CHINESE_PLACE_UNITS[power % 4]);
            (has_pending_zero, has_group) = (false, true);
        }
        if power.is_multiple_of(4) {
            if has_group {
                out.push_str(CHINESE_GROUP_UNITS.get(power / 4).copied().unwrap_or_default());
            }
            has_group = false;
        }
    }
    out
}

/// Returns the display name of a ledger term such as `special_mention` or `written off`.
pub fn localize_term(language: Language, name: &str) -> String {
    language.message_for_code("term", name).map_or_else(|| name.replace('_', " "), str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_are_written_as_on_a_cheque() {
        for (minor, english, chinese) in [
            (120_050, "one thousand two hundred and 50/100 CNY", "人民币壹仟贰佰元伍角整"),
            (1_000_000_005, "ten million and 5/100 CNY", "人民币壹仟万元零伍分"),
            (10_000_301, "one hundred thousand three and 1/100 CNY", "人民币壹拾万零叁元零壹分"),
            (0, "zero and 0/100 CNY", "人民币零元整"),
            (2_178, "twenty-one and 78/100 CNY", "人民币贰拾壹元柒角捌分"),
        ] {
            let spelled =
                [Language::English, Language::Chinese].map(|language| spell_amount(language, 156, minor));
            assert_eq!(spelled, [english, chinese], "{minor}");
        }
        assert_eq!(spell_amount(Language::English, 392, 1_015), "one thousand fifteen JPY");
    }

    #[test]
    fn dates_and_terms_are_localized() {
        let day = Day::parse("2026-03-02").expect("a day");
        assert_eq!(format_day(Language::English, day), "2 March 2026");
        assert_eq!(format_day(Language::Chinese, day), "2026年3月2日");
        assert_eq!(localize_term(Language::English, "special_mention"), "special mention");
        assert_eq!(localize_term(Language::Chinese, "special_mention"), "关注");
        assert_eq!(localize_term(Language::Chinese, "act/365"), "act/365");
    }
}
