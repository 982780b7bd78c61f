//! Parses spelled-out amounts of CNY into minor units. Panics on any word that is not part of an amount.

fn word_index(names: &str, word: &str) -> Option<i128> {
    names.split(' ').zip(0..).find_map(|(name, index)| (name == word).then_some(index))
}

/// Parses an amount such as `one thousand twenty-one and 50/100 CNY`.
pub(super) fn parse_english_amount(text: &str) -> i128 {
    const SMALL_NUMBER_WORDS: &str = "zero one two three four five six seven eight nine ten eleven twelve thirteen fourteen \
        fifteen sixteen seventeen eighteen nineteen";
    const TENS_WORDS: &str = "twenty thirty forty fifty sixty seventy eighty ninety";
    let (words, fraction) =
        text.strip_suffix("/100 CNY").and_then(|rest| rest.rsplit_once(" and ")).expect(text);
    let (mut total, mut group) = (0, 0);
    for word in words.split([' ', '-']) {
        match word {
            "hundred" => group *= 100,
            "thousand" => total += std::mem::take(&mut group) * 1_000,
            "million" => total += std::mem::take(&mut group) * 1_000_000,
            "billion" => total += std::mem::take(&mut group) * 1_000_000_000,
            _ => {
                let tens = || word_index(TENS_WORDS, word).map(|index| (index + 2) * 10);
                group += word_index(SMALL_NUMBER_WORDS, word).or_else(tens).expect(text);
            }
        }
    }
    (total + group) * 100 + fraction.parse::<i128>().expect(text)
}

/// Parses an amount such as `人民币壹仟零贰拾壹元伍角整`.
pub(super) fn parse_chinese_amount(text: &str) -> i128 {
    let (mut total, mut group, mut digit) = (0, 0, 0);
    for character in text.strip_prefix("人民币").expect(text).trim_end_matches('整').chars() {
        if let Some(value) = word_index("零 壹 贰 叁 肆 伍 陆 柒 捌 玖", &character.to_string()) {
            digit = value;
            continue;
        }
        let count = std::mem::take(&mut digit);
        match character {
            '拾' => group += count * 10,
            '佰' => group += count * 100,
            '仟' => group += count * 1_000,
            '亿' => total += (std::mem::take(&mut group) + count) * 100_000_000 * 100,
            '万' => total += (std::mem::take(&mut group) + count) * 10_000 * 100,
            '元' => total += (std::mem::take(&mut group) + count) * 100,
            '角' => total += count * 10,
            '分' => total += count,
            _ => panic!("unexpected {character} in {text}"),
        }
    }
    assert_eq!((group, digit), (0, 0), "{text} ends without a unit");
    total
}
