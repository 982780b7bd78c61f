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

fn screener_from_labelled_pairs() -> (Screener, Vec<String>) {
    let matches = read_pairs(EVALUATION_SETS[0].1).into_iter().filter(|(.., is_match)| *is_match);
    let pairs: Vec<_> = labelled_pairs().into_iter().chain(matches.step_by(3)).collect();
    let add_row = |list, (_, candidate, _): &(String, String, bool)| {
        format!("{list}\"{}\"\n", candidate.replace('"', ""))
    };
    let list = pairs.iter().fold("name\n".to_owned(), add_row);
    (test_screener(&[&list]), pairs.into_iter().map(|(query, ..)| query).collect())
}

#[test]
fn index_search_matches_exhaustive_search() {
    let (screener, mut queries) = screener_from_labelled_pairs();
    // Also without the first word, and with the first word as an initial.
    for (first, rest) in queries.clone().iter().step_by(3).filter_map(|query| query.split_once(' ')) {
        queries.extend([rest.to_owned(), format!("{} {rest}", first.chars().next().unwrap())]);
    }
    let results = queries.iter().zip(screener.screen_all(queries.iter().map(String::as_str)));
    let differences: Vec<_> = results
        .map(|(query, found)| (query, found, screener.screen_exhaustively(query)))
        .filter(|(_, found, expected)| found != expected)
        .collect();
    assert!(differences.is_empty(), "{differences:?}");
}

#[test]
fn similar_words_share_an_index_key() {
    let words: Vec<_> = labelled_pairs()
        .iter()
        .flat_map(|(one, other, _)| [one, other])
        .flat_map(|name| PreparedName::new(name).terms)
        .collect();
    let mut random = fastrand::Rng::with_seed(1);
    let mut below = |bound: usize| random.usize(..bound);
    let mut similar = 0;
    for word in words.iter().cycle().take(10_000) {
        let mut text = word.spelling.text.clone();
        for _ in 0..=below(3) {
            let (at, letter) = (below(text.len() + 1), below(26));
            let removed = at..text.len().min(at + below(2));
            text.replace_range(removed, &"abcdefghijklmnopqrstuvwxyz"[letter..letter + below(2)]);
        }
        if text.is_empty() {
            continue;
        }
        let edited = Spelling::new(text, below(8) == 0, false);
        if word.spelling.similarity(&edited, true).is_some() {
            similar += 1;
            assert!(
                word.spelling.keys().iter().any(|key| edited.keys().contains(key)),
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

/// Asserts that each of the `stopped` names has a hit, and that each of the `clear` ones has none.
fn assert_screening(list: &str, stopped: &[&str], clear: &[&str]) {
    let screener = test_screener(&[list]);
    let is_clear = |name: &&&str| screener.screen(name).hits.is_empty();
    let missed: Vec<_> = stopped.iter().filter(is_clear).collect();
    let false_alarms: Vec<_> = clear.iter().filter(|name| !is_clear(name)).collect();
    assert!(missed.is_empty() && false_alarms.is_empty(), "missed {missed:?}, false alarms {false_alarms:?}");
}

#[test]
fn listed_name_is_blocked_in_any_word_order() {
    let mut random = fastrand::Rng::with_seed(1);
    for name in [
        "ZORMULLAH, Haji",
        "RYOM, Dol Se",
        "XIONG, Na",
        "KYAWZIN, Tun Tun",
        "Dr Keldar bin Ali al Qarvani Jr",
        "Limited Liability Company Orlan Vektor 2 (OV)",
        "Zornika S.A. de C.V.",
    ] {
        let screener = test_screener(&[&format!("id,name\n1,\"{name}\"\n")]);
        let mut words: Vec<&str> = name.split(' ').collect();
        for _ in 0..30 {
            random.shuffle(&mut words);
            assert_eq!(screener.screen(&words.join(" ")).outcome, ScreeningOutcome::Block, "{words:?}");
        }
    }
}

#[test]
fn joined_words_are_stopped() {
    assert_screening(
        "id,name\n1,JSC ZORNIKA\n2,\"VETROV, Boris\"\n3,Notos Shipping Ltd\n4,\"AL QARVANI, Abd al Karim Musa\"\n",
        &[
            "VETROVBORIS",
            "BORISVETROV",
            "JSCZORNIKA",
            "ZORNIKAJSC",
            "NOTOSSHIPPINGLTD",
            "ABDALKARIMMUSAALQARVANI",
            "Bor is Vetrov",
        ],
        &["ANNALINDQVIST", "BORISLINDQVIST"],
    );
}

#[test]
fn abbreviated_words_are_stopped() {
    assert_screening(
        "name\nVeltran Oil Company\nNingbo Haite Communication Group Co. Ltd.\nTarvand National Bank\n\
         Orlan Vektor Telecommunications JSC\nZornika International Trading Company\n",
        &[
            "VELTRAN OIL COMP",
            "NINGBO HAITE COMM GRP",
            "TARVAND NATL BK",
            "ORLAN VEKTOR TELECOM",
            "ZORNIKA INTL TRDG CO",
        ],
        &["Lindqvist Oil Company", "LINDQVIST INTL TRDG CO"],
    );
}

#[test]
fn names_that_a_field_has_cut_are_stopped() {
    for name in [
        "Kovrel Electromechanical Instrument Making Plant",
        "Tarvand Maritime and Shipping Enterprises Limited",
        "Abdulrahman Muhammad Mustafa Al Qarvani",
        "Tarvand Mines and Mining Industries Development and Renovation Organization",
    ] {
        let starts: Vec<&str> = (22..name.len()).map(|length| &name[..length]).collect();
        assert_screening(&format!("name\n{name}\n"), &starts, &["Lindqvist Electromechanical Instrum"]);
    }
}

#[test]
fn listed_name_with_added_words_is_stopped() {
    assert_screening(
        "id,name\n1,Bank Tarvand\n2,Notos Shipping Ltd\n3,\"VETROV, Boris\"\n4,Orlan-Vektor Corp\n5,Maria\n",
        &[
            "Boris Vetrov and Anna Lindqvist",
            "Bank Tarvand Hamburg Branch",
            "Notos Shipping Dubai Branch",
            "Orlan Vektor Telecom",
            "Boris Vetrov c/o Alpen Treuhand AG",
            "Boris Wetrow dba Northwind Marine",
            "Boris Vetrov 12 Harbour Road Limassol",
            "Northwind Shipping c/o Notos Shipping Ltd",
            "Maria c/o Alpen Treuhand AG",
        ],
        &["Anna Lindqvist c/o Alpen Treuhand AG", "Bank Lindqvist Hamburg Branch"],
    );
    // Verification of Payee must not disclose a name to someone who lists many.
    assert_eq!(verify_payee("Boris Vetrov c/o Alpen Treuhand AG", "Boris Vetrov"), PayeeMatch::NoMatch);
}

/// Among thousands of entries, a short word and a legal form are little evidence.
#[test]
fn variations_with_little_evidence_are_stopped_in_a_long_list() {
    let others = (0..4_000).map(|number| format!("Limited Liability Company Shipping {number}\n"));
    let list = format!(
        "name\nLimited Liability Company Trading Port Kovrel\nTVK Shipping\nLLC Orla\nZornika\n{}",
        others.collect::<Vec<_>>().concat()
    );
    assert_screening(
        &list,
        &[
            "LIMITED LIABILITY COMPANY TRADING P",
            "TVK SHPG",
            "LLC Orla Rotterdam",
            "Zornika and Anna Lindqvist",
        ],
        &["LIMITED LIABILITY COMPANY TRADING Q", "TVK Bakery", "Orla Finch"],
    );
}

#[test]
fn words_that_many_listed_parties_share_are_weak_evidence() {
    let list = |count: usize| {
        let others = (0..count).map(|number| format!("Temur {number}\nQodirzad {number}\n"));
        format!("name\nTemur Olimbek Qodirzad\n{}", others.collect::<Vec<_>>().concat())
    };
    assert_screening(&list(0), &["Temur Qodirzad"], &[]);
    assert_screening(&list(300), &["Olimbek Qodirzad", "Qodirzad Olimbek Temur"], &["Temur Qodirzad"]);
}

#[test]
fn hit_explains_itself() {
    let result = test_screener(&["name\nNotos Shipping Ltd\n"]).screen("Nottos Shipping Dubai Branch");
    assert_eq!(result.hits[0].explanation, "nottos ~ notos, shipping = shipping, +dubai, +branch, -ltd");
}

#[test]
fn names_in_annotated_texts_are_found() {
    let person = |alias: &str, note: &str| {
        format!(
            "<INDIVIDUAL><FIRST_NAME>NURIA DALMAZI</FIRST_NAME><INDIVIDUAL_ALIAS><ALIAS_NAME>{alias}</ALIAS_NAME>\
             <NOTE>{note}</NOTE></INDIVIDUAL_ALIAS></INDIVIDUAL>"
        )
    };
    for (alias, note, names) in [
        ("Temur Olimbek born in 1971", "", ["Temur Olimbek"].as_slice()),
        ("Salwa Tarfash, born 3 Feb. 1960 (passport no.00112233, expiry 2030.)", "", &["Salwa Tarfash"]),
        ("Lian Shihuan (廉石焕)", "", &["Lian Shihuan", "廉石焕"]),
        ("HAUT MORAVO (HMO) ; UPPER TIMBER (UT)", "", &["Haut Moravo", "Upper Timber"]),
        ("KARVESH CENTRE (KC) AND DORVAN CENTRE (DC)", "", &["Karvesh Centre", "Dorvan Centre"]),
        ("طارق سليم (Boris Vetrov; Bernd Windmann)", "", &["Boris Vetrov", "Bernd Windmann"]),
        ("Keldar", "original script: Северный", &["Северный"]),
    ] {
        let screener =
            test_screener(&[&format!("<CONSOLIDATED_LIST>{}</CONSOLIDATED_LIST>", person(alias, note))]);
        for name in names {
            assert_eq!(screener.screen(name).outcome, ScreeningOutcome::Block, "{name}");
        }
    }
}

#[test]
fn no_column_that_may_hold_a_name_is_dropped() {
    for list in [
        "Name,Surname\nBoris,Vetrov\n",
        "Vorname;Name\nBoris;Vetrov\n",
        "id,First name,Last name\n1,Boris,Vetrov\n",
        "name,Nazwisko,reason\nBoris,Vetrov,fraud\n",
        "id,name,AKA\n1,Bernd Windmann,Boris Vetrov\n",
        "name,Alias 1,Alias 2\nBernd Windmann,,Boris Vetrov\n",
        "name,Deckname\nBernd Windmann,Boris Vetrov\n",
        "source,entity_number,name,alt_names\nTest,1,Bernd Windmann,B. Wind; Boris Vetrov\n",
        "name,remarks\nBernd Windmann,\"DOB 1970; a.k.a. 'VETROV, Boris'.\"\n",
    ] {
        assert_screening(list, &["Boris Vetrov"], &["Anna Lindqvist"]);
    }
}

#[test]
fn ofac_csv_is_read_after_a_spreadsheet_has_saved_it() {
    let row = |delimiter: &str, quote: &str| {
        let nulls = format!("{delimiter}{quote}-0- {quote}").repeat(9);
        let end = delimiter.repeat(11);
        format!(
            "{quote}36{quote}{delimiter}\"VETROV, Boris\"{nulls}{delimiter}\"a.k.a. 'SA'ID'; f.k.a. 'WIND'.\"\r\n\
             {quote}\x1a{quote}{end}\r\n"
        )
    };
    let utf_16 = format!("\u{feff}{}", row("\t", "")).encode_utf16().flat_map(u16::to_le_bytes).collect();
    let texts = [row(",", ""), format!("\u{feff}{}", row(",", "")), row(",", "\""), row(";", "")];
    for file in texts.map(String::into_bytes).into_iter().chain([utf_16]) {
        let list = SanctionsList::parse(&file).unwrap();
        let names: Vec<_> =
            list.entries[0].names.iter().map(|name| (&*name.text, name.is_weak_alias)).collect();
        assert_eq!(names, [("VETROV, Boris", false), ("SA'ID", true), ("WIND", true)]);
        assert_eq!((list.format, list.entries.len(), list.name_count()), (ListFormat::OfacCsv, 1, 3));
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
    assert!(matches!(parse("<html></html>"), ListError::UnknownRoot(root) if root == "html"));
    assert!(matches!(parse("<sdnList>"), ListError::UnclosedElement(_)));
    assert!(matches!(parse("<sdnList/><sdnList/>"), ListError::ContentOutsideRoot));
    assert!(matches!(parse("surname\nVetrov\n"), ListError::NoNameColumn(_)));
    assert!(matches!(parse("id,name\n4,\n"), ListError::EntryWithoutName(id) if id == "4"));
    assert!(matches!(parse("name\n"), ListError::Empty));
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
    assert_eq!(match_score(&long, &PreparedName::new(&"lorem ipsum ".repeat(32))), 1_000);
}
