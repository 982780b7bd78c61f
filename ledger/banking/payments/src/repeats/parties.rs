//! Compares the names of the parties that send files.

use fen_tabular::canonical_name;

/// Legal form suffixes of company names, which some files include and others omit.
const LEGAL_FORMS: [&str; 28] = [
    "ltd",
    "limited",
    "inc",
    "incorporated",
    "corp",
    "corporation",
    "co",
    "company",
    "llc",
    "llp",
    "plc",
    "pty",
    "pte",
    "gmbh",
    "mbh",
    "ag",
    "kg",
    "kgaa",
    "ohg",
    "ug",
    "se",
    "sa",
    "sas",
    "sarl",
    "srl",
    "spa",
    "bv",
    "nv",
];

/// Chinese legal form suffixes, longest first.
const CHINESE_LEGAL_FORMS: [&str; 4] = ["有限责任公司", "股份有限公司", "有限公司", "公司"];

/// Compares two party names, ignoring spacing, case and legal form.
pub(super) fn is_same_party(one: &str, other: &str) -> bool {
    one == other || !one.is_empty() && !other.is_empty() && party_words(one) == party_words(other)
}

fn party_words(name: &str) -> Vec<String> {
    let name = canonical_name(name).replace('.', "");
    let name = CHINESE_LEGAL_FORMS.iter().find_map(|ending| name.strip_suffix(ending)).unwrap_or(&name);
    let words = name.split(|character: char| !character.is_alphanumeric()).filter(|word| !word.is_empty());
    let mut words: Vec<String> = words.map(str::to_owned).collect();
    while words.len() > 1 && words.last().is_some_and(|word| LEGAL_FORMS.contains(&word.as_str())) {
        words.pop();
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn party_matches_with_or_without_legal_form() {
        for name in [
            "harbour  machines",
            "Harbour Machines Ltd.",
            "HARBOUR MACHINES CO., LTD",
            "Harbour Machines S.A.",
        ] {
            assert!(is_same_party("Harbour Machines", name), "{name}");
        }
        assert!(is_same_party("海港机械有限公司", "海港机械"));
        for (one, other) in [("Harbour Machines", "Harbour"), ("", "Ltd."), ("Ltd.", "Inc.")] {
            assert!(!is_same_party(one, other), "{one} {other}");
        }
    }
}
