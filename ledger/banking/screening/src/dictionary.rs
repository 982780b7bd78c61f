//! The words that have a special role in names. All are in lower-case ASCII, as `name.rs` produces them.

use crate::spelling::phonetic_form;
use std::collections::HashMap;
use std::sync::LazyLock;

/// The family of a legal form. Forms of one family translate each other.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LegalForm {
    /// A form that says nothing about liability or shares, such as "company".
    Unspecified,
    /// A limited company. "Limited" translates both private and joint-stock forms.
    Limited,
    PrivateLimited,
    JointStock,
    Partnership,
}

impl LegalForm {
    /// Returns whether one company can be described by both forms.
    pub(crate) fn is_compatible(self, other: Self) -> bool {
        let covers = |wide: Self, narrow: Self| {
            wide == Self::Unspecified || (wide == Self::Limited && narrow != Self::Partnership)
        };
        self == other || covers(self, other) || covers(other, self)
    }
}

const LEGAL_FORMS: [(LegalForm, &str); 5] = [
    (
        LegalForm::Unspecified,
        "co, company, cie, compagnie, cia, compania, kompaniya, companies, companhia, kompania, gongsi, gong si, shrkh, shrkt, sharikat, sirketi, \
         sherkat, sherkat e, sherkate, shirkat, sharika, cong ty, societe, ste, sociedad, sociedade, societa, gesellschaft, ets, \
         etablissements, establishment, est, sanayi ve ticaret, san ve tic, sanayi ticaret, ticaret ve sanayi, san tic, na, \
         fgup, gup, unitary enterprise, state unitary enterprise, federal state unitary enterprise, unitarnoe predpriyatie, \
         gosudarstvennoe unitarnoe predpriyatie, federalnoe gosudarstvennoe unitarnoe predpriyatie, npo, npp, npf, \
         ev, eg, coop, cooperative, mv, m v, nauchno proizvodstvennoe obedinenie, nauchno proizvodstvennoe predpriyatie, \
         scientific production association, scientific production enterprise, research and production association, \
         research and production enterprise, trading house, trade house, torgovyy dom, torgovyi dom, torgoviy dom, torgovy dom, sti",
    ),
    (
        LegalForm::Limited,
        "ltd, limited, pte, pty, pvt, private limited, bhd, berhad, sdn, oy, ab, you xian gong si, \
         you xian ze ren gong si, gu fen you xian gong si, fze, fzco, fzc, fz, dmcc, pt, tbk, sendirian, pvt ltd, aktiebolag, osakeyhtio, yu han hoe sa, \
         pty ltd, proprietary limited, fzllc, free zone company, free zone establishment, perseroan terbatas, ltee",
    ),
    (
        LegalForm::PrivateLimited,
        "llc, limited liability company, limited liability co, ooo, tov, too, osoo, gmbh, mbh, sarl, srl, sl, bv, ltda, \
         limitada, lda, kft, doo, sro, ood, eood, sia, uab, aps, wll, sp z oo, sp zoo, spzoo, de rl, ltd sti, \
         limited sirketi, gesellschaft mit beschrankter haftung, societe a responsabilite limitee, \
         besloten vennootschap, obshchestvo s ogranichennoy otvetstvennostyu, \
         tovarystvo z obmezhenoyu vidpovidalnistyu, \
         sabiedriba ar ierobezotu atbildibu, sociedad limitada, sociedad de responsabilidad limitada, s de rl, s de rl de cv, \
         societa a responsabilita limitata, spolka z ograniczona odpowiedzialnoscia, sp z o o, spol s ro, spol sro, \
         gesellschaft mit beschraenkter haftung, gesmbh, ug, eurl, sprl, bvba, slu, pllc, tnhh, limited liability, \
         tovarystvo z obmezhenoiu vidpovidalnistiu, godo kaisha, \
         eireli, ou, osauhing, epe, ike, mchj, shpk, dooel, sagl, scrl, srls, lc, trach nhiem huu han, \
         drustvo s ogranicenom odgovornoscu, spolecnost s rucenim omezenym, korlatolt felelossegu tarsasag, \
         societate cu raspundere limitata, uzdaroji akcine bendrove, tovarishchestvo s ogranichennoy otvetstvennostyu",
    ),
    (
        LegalForm::JointStock,
        "inc, incorporated, corp, corporation, plc, public limited company, jsc, ojsc, cjsc, pjsc, joint stock company, \
         joint stock co, open joint stock company, closed joint stock company, public joint stock company, ao, oao, zao, \
         pao, pat, aktsionernoe obshchestvo, otkrytoe aktsionernoe obshchestvo, zakrytoe aktsionernoe obshchestvo, \
         publichnoe aktsionernoe obshchestvo, ag, aktiengesellschaft, sa, sa de cv, sas, sal, spa, nv, se, as, asa, oyj, \
         kk, kabushiki kaisha, zhu shi hui she, societe anonyme, sociedad anonima, anonim sirketi, naamloze vennootschap, \
         societa per azioni, spolka akcyjna, akciju sabiedriba, akciova spolecnost, aktieselskab, aksjeselskap, sasu, sab de cv, \
         sae, saog, psc, pjs, zrt, nyrt, prat, kabushiki gaisha, kabushikigaisha, ju sik hoe sa, sociedade anonima, \
         private joint stock company, aktsionerne tovarystvo, publichne aktsionerne tovarystvo, \
         ae, ad, ead, dd, ca, sac, saa, saic, sapi, sapi de cv, de cv, bsc, qsc, ksc, kscc, saoc, jscb, akb, co phan, joint stock, \
         anonimi etaireia, sociedad por acciones simplificada, societe par actions simplifiee, chusik hoesa, korporatsiya",
    ),
    (
        LegalForm::Partnership,
        "llp, lp, limited partnership, limited liability partnership, lllp, kg, ohg, gbr, snc, scs, scsp, vof, spk, sp k, sp j, kommanditgesellschaft",
    ),
];

/// Legal forms that are also personal names or syllables, and so count only at the end of a name.
const TRAILING_LEGAL_FORMS: &str =
    "ab as asa pat prat sa sae sal sasu se sia spa too doo lda gongsi ad ae ca dd na ou ike est ev eg";

/// Transliterations of the words of long legal forms: the spelling in [`LEGAL_FORMS`], and the prefixes that
/// identify its other spellings.
const LEGAL_FORM_SPELLINGS: [(&str, &[&str]); 9] = [
    ("obshchestvo", &["obshch", "obsch", "obshest", "obshh", "obchtch", "obsest", "tavaryst"]),
    ("aktsionernoe", &["aktsionerno", "akcionerno", "aktsyyanern", "aktsyianern", "aktsyjanern"]),
    ("otkrytoe", &["otkryto", "otkrito", "adkryta"]),
    ("zakrytoe", &["zakryto", "zakrito", "zakryta"]),
    ("publichnoe", &["publichno", "publicno"]),
    ("otvetstvennostyu", &["otvetstvennost"]),
    ("ogranichennoy", &["ogranichenn", "ogranicenn"]),
    ("unitarnoe", &["unitarno"]),
    ("predpriyatie", &["predpri"]),
];

const PERSONAL_TITLES: &str = "mr mrs ms miss mx dr prof professor doctor sir dame madam madame mme mlle herr frau sra srta rev hon \
    sheikh shaykh haji hajji mullah maulavi president senator colonel col capt captain lt mister monsieur senor senora \
    lady lord honourable honorable reverend rabbi ayatollah mawlawi maulana minister governor ambassador judge gen \
    lieutenant brigadier brig maj sgt admiral dipl ing univ mag dott shri smt rt excellency messrs sheik shaikh
    haj alhaji hadji imam mufti maulvi qari daw datuk dato tun eng engr adv cdr cmdr commander sergeant pastor fr hc bayan sayin pani";

/// Titles that are also names or ordinary words.
const AMBIGUOUS_TITLES: &str =
    "major general father sister brother prince princess baron count chief pan bay don dona bishop";

/// Qualifications that follow a person's name.
const NAME_SUFFIXES: &str = "phd esq esquire dds dvm mba bsc msc obe mbe cbe qc kc mp mep cpa deceased";

const NAME_PARTICLES: &str = "al el ul ad ar as ash az bin bint ibn ben binti van von de del der den da dos du la le di the of and \
                         und et y for no nr des das ter ten zu bt bte binte ed ud ur us ve dei della delle do en fur im imeni named after pour voor";

/// Words that set a name apart from another party, a trade name, an address or a purpose in the same field. Each is written without
/// its spaces and punctuation: "co" is "c/o", and "ta" is "t/a".
const FIELD_SEPARATORS: &str = "co ta dba aka fka attn attention fbo fao obo ref via careof tradingas doingbusinessas formerly pobox and und to from";

/// Words that mark an organisation. Each group holds a word and its abbreviations, spellings and translations.
const BUSINESS_WORDS: &str = include_str!("dictionary/business_words.txt");

/// Business words that are often left out of an organisation's name.
const OPTIONAL_BUSINESS_WORDS: &str =
    "group holding international enterprise concern firm general republic branch";

/// Groups of personal names that denote the same person but differ by more than their spelling.
const NAME_VARIANTS: &str = include_str!("dictionary/name_variants.txt");

/// Frequent given names and surnames, each in one spelling. One is not a typing error for another.
const COMMON_NAMES: &str = include_str!("dictionary/common_names.txt");

/// Common Chinese surnames in pinyin.
const CHINESE_SURNAMES: &str = "wang li zhang liu chen yang huang zhao wu zhou xu sun ma zhu hu guo he gao lin luo zheng liang \
    xie song tang han feng deng cao peng zeng xiao tian dong yuan pan yu jiang cai du ye cheng su wei lu ding ren shen yao \
    cui zhong tan fan jin shi liao jia xia fu fang bai zou meng xiong qin qiu yin xue yan duan lei hou long tao gu mao hao \
    gong shao wan qian dai mo kong xiang chang wen kang yi qiao lai niu hong xi ji qi zhan zhuang nie xing pang lan geng guan";

/// The spellings of numbers, one group per number, starting with its digits. Generational suffixes such as "Jr"
/// count as numbers.
const NUMBER_SPELLINGS: &str = "1 one first 1st, 2 ii two second 2nd, 3 iii three third 3rd, 4 iv four fourth 4th, 5 five fifth 5th, \
    6 six sixth 6th, 7 vii seven seventh 7th, 8 viii eight eighth 8th, 9 ix nine ninth 9th, 10 tenth 10th, 11 11th, 12 xii, 13 xiii, \
    14 xiv, 15 xv, 16 xvi, 17 xvii, 18 xviii, 19 xix, 20 xx, jr junior jnr, sr senior snr";

/// Roman numerals that are also initials or syllables, and so count only in the name of an organisation.
const AMBIGUOUS_ROMAN_NUMERALS: &str = "1 i, 5 v, 6 vi, 10 x, 11 xi";

/// A map from each word of a group to the group's first word.
type WordGroups = LazyLock<HashMap<&'static str, &'static str>>;

fn parse_word_groups(table: &'static str) -> HashMap<&'static str, &'static str> {
    let members = |group: &'static str| {
        let first = group.split_whitespace().next().unwrap_or_default();
        group.split_whitespace().map(move |word| (word, first))
    };
    table.split(',').flat_map(members).collect()
}

fn contains(words: &WordGroups, word: &str) -> bool {
    words.contains_key(word)
}

/// Returns the longest legal form with which `words` begin, and its number of words.
pub(crate) fn match_leading_legal_form(words: &[&str]) -> Option<(LegalForm, usize)> {
    type LegalFormPhrases = HashMap<&'static str, Vec<(LegalForm, Vec<&'static str>)>>;
    static LEGAL_FORMS_BY_FIRST_WORD: LazyLock<LegalFormPhrases> = LazyLock::new(|| {
        let mut phrases = LegalFormPhrases::new();
        for (form, table) in LEGAL_FORMS {
            for phrase in table.split(',').map(|phrase| phrase.split_whitespace().collect::<Vec<_>>()) {
                phrases.entry(phrase[0]).or_default().push((form, phrase));
            }
        }
        phrases
    });
    static TRAILING_FORM_GROUPS: WordGroups = LazyLock::new(|| parse_word_groups(TRAILING_LEGAL_FORMS));
    let phrases =
        LEGAL_FORMS_BY_FIRST_WORD.get(words.first()?)?.iter().filter(|(_, phrase)| words.starts_with(phrase));
    let (form, phrase) = phrases.max_by_key(|(_, phrase)| phrase.len())?;
    let is_misplaced = phrase.len() == 1 && words.len() > 1 && contains(&TRAILING_FORM_GROUPS, phrase[0]);
    (!is_misplaced).then_some((*form, phrase.len()))
}

/// Normalises a word of a legal form to the spelling that [`match_leading_legal_form`] expects.
pub(crate) fn canonical_legal_form_word(word: &str) -> &str {
    let is_spelling =
        |beginnings: &[&str]| word.len() > 7 && beginnings.iter().any(|start| word.starts_with(start));
    LEGAL_FORM_SPELLINGS
        .iter()
        .find(|(_, beginnings)| is_spelling(beginnings))
        .map_or(word, |(spelling, _)| spelling)
}

pub(crate) fn is_common_name(word: &str) -> bool {
    static COMMON_NAME_SET: WordGroups = LazyLock::new(|| parse_word_groups(COMMON_NAMES));
    contains(&COMMON_NAME_SET, word)
}

/// Returns whether a word is a title if a full name follows it.
pub(crate) fn may_be_title(word: &str) -> bool {
    static AMBIGUOUS_TITLE_SET: WordGroups = LazyLock::new(|| parse_word_groups(AMBIGUOUS_TITLES));
    contains(&AMBIGUOUS_TITLE_SET, word)
}

pub(crate) fn is_title(word: &str) -> bool {
    static PERSONAL_TITLE_SET: WordGroups = LazyLock::new(|| parse_word_groups(PERSONAL_TITLES));
    contains(&PERSONAL_TITLE_SET, word)
}

pub(crate) fn is_chinese_surname(word: &str) -> bool {
    static CHINESE_SURNAME_SET: WordGroups = LazyLock::new(|| parse_word_groups(CHINESE_SURNAMES));
    contains(&CHINESE_SURNAME_SET, word)
}

pub(crate) fn is_name_suffix(word: &str) -> bool {
    static NAME_SUFFIX_SET: WordGroups = LazyLock::new(|| parse_word_groups(NAME_SUFFIXES));
    contains(&NAME_SUFFIX_SET, word)
}

pub(crate) fn is_field_separator(word: &str) -> bool {
    static FIELD_SEPARATOR_SET: WordGroups = LazyLock::new(|| parse_word_groups(FIELD_SEPARATORS));
    contains(&FIELD_SEPARATOR_SET, word)
}

pub(crate) fn is_particle(word: &str) -> bool {
    static NAME_PARTICLE_SET: WordGroups = LazyLock::new(|| parse_word_groups(NAME_PARTICLES));
    contains(&NAME_PARTICLE_SET, word)
}

/// Returns the full form of a business word, given its abbreviation, another spelling or a translation.
pub(crate) fn canonical_business_word(word: &str) -> Option<&'static str> {
    static CANONICAL_BUSINESS_WORDS: WordGroups = LazyLock::new(|| parse_word_groups(BUSINESS_WORDS));
    CANONICAL_BUSINESS_WORDS.get(word).copied()
}

pub(crate) fn is_optional_business_word(business_word: &str) -> bool {
    static OPTIONAL_BUSINESS_WORD_SET: WordGroups =
        LazyLock::new(|| parse_word_groups(OPTIONAL_BUSINESS_WORDS));
    contains(&OPTIONAL_BUSINESS_WORD_SET, business_word)
}

/// A set of words that can replace each other, named by its first word.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum SynonymGroup {
    PersonalName(&'static str),
    BusinessTerm(&'static str),
    Number(&'static str),
}

/// Returns the synonym group of a word. Other transliterations of a dictionary word are found by their phonetic
/// form, unless that form is so short that different words share it.
pub(crate) fn synonym_group(word: &str, sound: &str) -> Option<SynonymGroup> {
    static NAME_VARIANT_GROUPS: WordGroups = LazyLock::new(|| parse_word_groups(NAME_VARIANTS));
    fn synonym_group_of_exact_word(word: &str) -> Option<SynonymGroup> {
        let personal = || NAME_VARIANT_GROUPS.get(word).copied().map(SynonymGroup::PersonalName);
        canonical_business_word(word).map(SynonymGroup::BusinessTerm).or_else(personal)
    }
    static GROUPS_BY_PHONETIC_FORM: LazyLock<HashMap<String, SynonymGroup>> = LazyLock::new(|| {
        // The tables' order decides between groups with a common sound.
        let words =
            [BUSINESS_WORDS, NAME_VARIANTS].into_iter().flat_map(|table| table.split([' ', ',', '\n']));
        let sounds =
            words.filter_map(|word| Some((phonetic_form(word, false), synonym_group_of_exact_word(word)?)));
        sounds.filter(|(sound, _)| sound.len() >= 5).collect()
    });
    synonym_group_of_exact_word(word).or_else(|| GROUPS_BY_PHONETIC_FORM.get(sound).copied())
}

/// Returns the digits of a number that is written as a word or in Roman numerals.
pub(crate) fn number_word_digits(word: &str, is_organisation: bool) -> Option<&'static str> {
    static UNAMBIGUOUS_NUMBER_WORDS: WordGroups = LazyLock::new(|| parse_word_groups(NUMBER_SPELLINGS));
    static AMBIGUOUS_NUMBER_WORDS: WordGroups = LazyLock::new(|| parse_word_groups(AMBIGUOUS_ROMAN_NUMERALS));
    UNAMBIGUOUS_NUMBER_WORDS
        .get(word)
        .or_else(|| AMBIGUOUS_NUMBER_WORDS.get(word).filter(|_| is_organisation))
        .copied()
}
