//! Tests of the matcher, the index and the list readers. All names are fictitious.

use crate::spelling::Spelling;
use crate::{
    ListError, ListFormat, MATCH_SCORE_MIN, PayeeMatch, PreparedName, SanctionsList, Screener,
    ScreeningOutcome, match_score, verify_payee,
};
use fen_tabular::{TableConfig, TableReader};

const SAMPLE_UN_LIST: &str = r#"<?xml version="1.0" encoding="UTF-8"?>
<CONSOLIDATED_LIST dateGenerated="2026-01-01T00:00:00Z"><INDIVIDUALS><INDIVIDUAL>
  <DATAID>1</DATAID><FIRST_NAME>TARIQ</FIRST_NAME><SECOND_NAME>SALIM</SECOND_NAME><THIRD_NAME/>
  <REFERENCE_NUMBER>XXi.001</REFERENCE_NUMBER><NAME_ORIGINAL_SCRIPT>طارق سليم</NAME_ORIGINAL_SCRIPT>
  <INDIVIDUAL_ALIAS><QUALITY>Low</QUALITY><ALIAS_NAME>Abu Nadir</ALIAS_NAME></INDIVIDUAL_ALIAS>
  <INDIVIDUAL_ALIAS><QUALITY/><ALIAS_NAME/></INDIVIDUAL_ALIAS>
</INDIVIDUAL></INDIVIDUALS><ENTITIES><ENTITY>
  <DATAID>2</DATAID><FIRST_NAME>ZEPHYR &amp; BOREAS SHIPPING</FIRST_NAME>
  <ENTITY_ALIAS><QUALITY>a.k.a.</QUALITY><ALIAS_NAME>Notos Lines; Euros Lines</ALIAS_NAME></ENTITY_ALIAS>
</ENTITY></ENTITIES></CONSOLIDATED_LIST>"#;

const SAMPLE_OFAC_LIST: &str = r#"<sdnList xmlns="urn:example"><publshInformation><Record_Count>1</Record_Count></publshInformation>
<sdnEntry><uid>7</uid><firstName>Boris</firstName><lastName>VETROV</lastName><akaList>
  <aka><uid>8</uid><category>strong</category><lastName>WINDMANN</lastName><firstName>Bernd</firstName></aka>
</akaList><idList><id><uid>9</uid></id></idList></sdnEntry></sdnList>"#;

/// Returns the model-labelled pairs that state the matcher's rules. It must classify all of them correctly.
fn labelled_pairs() -> Vec<(String, String, bool)> {
    read_pairs(include_bytes!("../pairs.csv"))
}

fn read_pairs(file: &'static [u8]) -> Vec<(String, String, bool)> {
    let mut table = TableReader::open(file, &TableConfig::default()).unwrap();
    let mut pairs = Vec::new();
    while let Some(row) = table.next_row().unwrap() {
        pairs.push((row.cell(0).to_owned(), row.cell(1).to_owned(), row.cell(2) == "true"));
    }
    pairs
}

fn test_screener(files: &[&str]) -> Screener {
    Screener::new(files.iter().map(|file| SanctionsList::parse(file.as_bytes()).unwrap()).collect()).unwrap()
}

#[test]
fn labelled_pairs_are_classified_in_both_directions() {
    let mut wrong = Vec::new();
    for (query, candidate, is_match) in labelled_pairs() {
        let (one, other) = (PreparedName::new(&query), PreparedName::new(&candidate));
        assert_eq!(match_score(&one, &other), match_score(&other, &one), "{query} / {candidate}");
        assert_eq!(match_score(&one, &one), 1_000, "{query}");
        if (match_score(&one, &other) >= MATCH_SCORE_MIN) != is_match {
            wrong.push((query, candidate, match_score(&one, &other)));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// The model-labelled pairs with which the matcher was tuned, and those that were written afterwards. Never tune with the latter.
const EVALUATION_SETS: [(&str, &[u8]); 2] = [
    ("development", include_bytes!("../evaluation/development.csv")),
    ("held-out", include_bytes!("../evaluation/held-out.csv")),
];

#[test]
fn accuracy_on_the_evaluation_pairs() {
    for (name, file) in EVALUATION_SETS {
        let (mut found, mut missed, mut false_alarms) = (0.0, 0.0, 0.0);
        for (query, candidate, is_match) in read_pairs(file) {
            match (
                is_match,
                match_score(&PreparedName::new(&query), &PreparedName::new(&candidate)) >= MATCH_SCORE_MIN,
            ) {
                (true, true) => found += 1.0,
                (true, false) => missed += 1.0,
                (false, true) => false_alarms += 1.0,
                (false, false) => {}
            }
        }
        let (precision, recall): (f64, f64) = (found / (found + false_alarms), found / (found + missed));
        let f1 = 2.0 * precision * recall / (precision + recall);
        println!("{name}: precision {precision:.3}, recall {recall:.3}, F1 {f1:.3}");
        assert!(f1 >= 0.80, "{name}");
    }
}

/// Returns the CPU time of this thread, in nanoseconds.
fn thread_cpu_time_ns() -> usize {
    std::fs::read_to_string("/proc/thread-self/schedstat")
        .unwrap()
        .split(' ')
        .next()
        .unwrap()
        .parse()
        .unwrap()
}

/// Prints the cost of screening the names in `directory/names.txt` against `directory/list.csv`, and how many are not
/// clear. Returns the screener and some of the names.
fn benchmark_screening(directory: &str) -> (Screener, Vec<String>) {
    let read = |file: &str| std::fs::read_to_string(format!("{directory}/{file}")).unwrap();
    let (screener, names) = (test_screener(&[&read("list.csv")]), read("names.txt"));
    let (count, start) = (names.lines().count(), thread_cpu_time_ns());
    let alerts =
        screener.screen_all(names.lines()).filter(|result| result.outcome != ScreeningOutcome::Clear).count();
    println!(
        "{alerts} of {count} names are not clear; {} ns a name in a batch",
        (thread_cpu_time_ns() - start) / count
    );
    let start = thread_cpu_time_ns();
    let count = count.min(5_000);
    for name in names.lines().take(count) {
        std::hint::black_box(screener.screen(name));
    }
    println!("{} ns for a single name", (thread_cpu_time_ns() - start) / count);
    (screener, names.lines().take(200).map(str::to_owned).collect())
}

fn screener_from_labelled_pairs() -> (Screener, Vec<String>) {
    let matches = read_pairs(EVALUATION_SETS[0].1).into_iter().filter(|(.., is_match)| *is_match);
    let pairs: Vec<_> = labelled_pairs().into_iter().chain(matches.step_by(3)).collect();
    let add_row = |list, (_, candidate, _): &(String, String, bool)| {
        format!("{list}\"{}\"\n", candidate.replace('"', ""))
    };
    let list = pairs.iter().fold("name\n".to_owned(), add_row);
    (test_screener(&[&list]), pairs.into_iter().map(|(query, ..)| query).collect())
}

/// With `FEN_SCREENING_DATA`, this test uses the files in that directory and also measures the index.
#[test]
fn index_search_matches_exhaustive_search() {
    let (screener, mut queries) = std::env::var("FEN_SCREENING_DATA")
        .map_or_else(|_| screener_from_labelled_pairs(), |directory| benchmark_screening(&directory));
    // Also without the first word, and with the first word as an initial.
    for (first, rest) in queries.clone().iter().step_by(3).filter_map(|query| query.split_once(' ')) {
        queries.extend([rest.to_owned(), format!("{} {rest}", first.chars().next().unwrap())]);
    }
    for (query, result) in queries.iter().zip(screener.screen_all(queries.iter().map(String::as_str))) {
        assert_eq!(result, screener.screen_exhaustively(query), "{query}");
    }
}

#[test]
fn phonetic_prefilter_never_rules_out_similar_words() {
    let words: Vec<_> = labelled_pairs()
        .iter()
        .flat_map(|(one, other, _)| [one, other])
        .flat_map(|name| PreparedName::new(name).spans)
        .collect();
    let mut seed = 1_usize;
    let mut below = |bound: usize| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (seed >> 33) % bound
    };
    let mut similar = 0;
    for word in words.iter().cycle().take(10_000) {
        let mut text = word.spelling.text.clone();
        for _ in 0..=below(3) {
            let (at, letter) = (below(text.len() + 1), below(26));
            let removed = at..text.len().min(at + below(2));
            text.replace_range(removed, &"abcdefghijklmnopqrstuvwxyz"[letter..letter + below(2)]);
        }
        let edited = Spelling::new(text, below(8) == 0, false);
        if word.spelling.similarity(&edited, true).is_some() {
            similar += 1;
            let mut common_keys = word.spelling.keys().iter().filter(|key| edited.keys().contains(key));
            assert!(
                common_keys.any(|key| word.spelling.may_be_similar(*key, &edited.phonetic_prefilter())),
                "{} / {}",
                word.spelling.text,
                edited.text
            );
        }
    }
    assert!(similar > 3_000, "{similar}");
}

#[test]
fn outcome_depends_on_the_score_and_the_quality_of_the_alias() {
    let screener = test_screener(&[SAMPLE_UN_LIST, SAMPLE_OFAC_LIST]);
    for (name, outcome, entry) in [
        ("Salim, Tariq", ScreeningOutcome::Block, Some("XXi.001")),
        ("طارق سليم", ScreeningOutcome::Block, Some("XXi.001")),
        ("Tarek Saleem", ScreeningOutcome::Review, Some("XXi.001")),
        ("Abu Nadir", ScreeningOutcome::Review, Some("XXi.001")),
        ("Abu Nader", ScreeningOutcome::Clear, None),
        ("Euros Lines", ScreeningOutcome::Block, Some("2")),
        ("Zephyr and Boreas Shipping Ltd", ScreeningOutcome::Review, Some("2")),
        ("Борис Ветров", ScreeningOutcome::Block, Some("7")),
        ("Bernd Windman", ScreeningOutcome::Review, Some("7")),
        ("Boris Petrov", ScreeningOutcome::Clear, None),
        ("???", ScreeningOutcome::Review, None),
    ] {
        let result = screener.screen(name);
        assert_eq!(
            (result.outcome, result.hits.first().map(|hit| hit.entry_id.as_str())),
            (outcome, entry),
            "{name}"
        );
    }
}

#[test]
fn invisible_and_wide_characters_do_not_hide_a_name() {
    let screener = test_screener(&[SAMPLE_OFAC_LIST]);
    for name in [
        "Bo\u{200b}ris Vet\u{ad}rov",
        "Ｂｏｒｉｓ　Ｖｅｔｒｏｖ",
        "Bo\u{301}ris\u{a0}VETROV",
        "Mr. B\u{43e}ris V\u{435}trov",
    ] {
        assert_eq!(screener.screen(name).outcome, ScreeningOutcome::Block, "{name}");
    }
}

#[test]
fn csv_lists_are_read() {
    let nulls = ",-0- ".repeat(10);
    let entries = format!("36,\"VETROV, Boris\"{nulls}\r\n37,\"NOTOS LINES\"{nulls}\r\n\x1a");
    let aliases = "36,12,\"aka\",\"WINDMANN, Bernd\",-0- \r\n\x1a";
    let own = "\u{feff}ID;Name;Aliases\nK-1;Boris Vetrov;\"Bernd Windmann; B. Wind\"\n";
    for (file, format, id, names) in [
        (entries.as_str(), ListFormat::OfacCsv, "36", vec!["VETROV, Boris", "NOTOS LINES"]),
        (aliases, ListFormat::OfacCsv, "36", vec!["WINDMANN, Bernd"]),
        (own, ListFormat::BankCsv, "K-1", vec!["Boris Vetrov", "Bernd Windmann", "B. Wind"]),
    ] {
        let list = SanctionsList::parse(file.as_bytes()).unwrap();
        let found: Vec<&str> =
            list.entries.iter().flat_map(|entry| &entry.names).map(|name| name.text.as_str()).collect();
        assert_eq!((list.format, list.entries[0].id.as_str(), found), (format, id, names));
    }
}

#[test]
fn incomplete_lists_are_rejected() {
    for file in [SAMPLE_UN_LIST, SAMPLE_OFAC_LIST] {
        for length in 0..file.len() {
            assert!(SanctionsList::parse(&file.as_bytes()[..length]).is_err(), "{length} bytes");
        }
    }
    let parse = |file: &str| SanctionsList::parse(file.as_bytes()).unwrap_err();
    assert!(matches!(
        parse(&SAMPLE_OFAC_LIST.replace("Count>1", "Count>2")),
        ListError::EntryCountMismatch { found: 1, .. }
    ));
    assert!(matches!(parse("<html></html>"), ListError::UnknownFormat(_)));
    assert!(matches!(parse("surname\nVetrov\n"), ListError::UnknownFormat(_)));
    assert_eq!(parse("id,name\n4,\n"), ListError::EntryWithoutName("4".to_owned()));
    assert_eq!(parse("name\n"), ListError::Empty);
    assert!(Screener::new(Vec::new()).is_err());
}

#[test]
fn payee_is_verified() {
    assert_eq!(verify_payee("MULLER zoe", "Ms Zoë Müller"), PayeeMatch::Match);
    assert_eq!(verify_payee("Z. Mueller", "Zoë Müller"), PayeeMatch::CloseMatch);
    assert_eq!(verify_payee("Northwind Trading", "Northwind Trading Ltd"), PayeeMatch::CloseMatch);
    assert_eq!(verify_payee("Max Müller", "Zoë Müller"), PayeeMatch::NoMatch);
    assert_eq!(verify_payee("王伟", "王薇"), PayeeMatch::CloseMatch);
    assert_eq!(verify_payee("", ""), PayeeMatch::NoMatch);
}

#[test]
fn very_long_names_are_compared_by_their_first_words() {
    let long = PreparedName::new(&"lorem ipsum ".repeat(100_000));
    assert_eq!(match_score(&long, &PreparedName::new(&"lorem ipsum ".repeat(12))), 1_000);
}
