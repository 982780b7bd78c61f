//! The words that have a special role in names. All are in lower-case ASCII, as `name.rs` produces them.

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
        "co, company, cie, compagnie, cia, compania, kompaniya, gongsi, gong si, shrkh, shrkt",
    ),
    (
        LegalForm::Limited,
        "ltd, limited, pte, pty, pvt, private limited, bhd, berhad, sdn, oy, ab, you xian gong si, \
         you xian ze ren gong si, gu fen you xian gong si, fze, fzco, fzc, dmcc, pt",
    ),
    (
        LegalForm::PrivateLimited,
        "llc, limited liability company, limited liability co, ooo, tov, too, osoo, gmbh, mbh, sarl, srl, sl, bv, ltda, \
         limitada, lda, kft, doo, sro, ood, eood, sia, uab, aps, wll, sp z oo, sp zoo, spzoo, de rl, ltd sti, \
         limited sirketi, gesellschaft mit beschrankter haftung, societe a responsabilite limitee, \
         besloten vennootschap, obshchestvo s ogranichennoy otvetstvennostyu, obshchestvo s ogranichennoi otvetstvennostyu, \
         obshchestvo s ogranichennoi otvetstvennostiu, tovarystvo z obmezhenoyu vidpovidalnistyu, \
         sabiedriba ar ierobezotu atbildibu, sociedad limitada",
    ),
    (
        LegalForm::JointStock,
        "inc, incorporated, corp, corporation, plc, public limited company, jsc, ojsc, cjsc, pjsc, joint stock company, \
         joint stock co, open joint stock company, closed joint stock company, public joint stock company, ao, oao, zao, \
         pao, pat, aktsionernoe obshchestvo, otkrytoe aktsionernoe obshchestvo, zakrytoe aktsionernoe obshchestvo, \
         publichnoe aktsionernoe obshchestvo, ag, aktiengesellschaft, sa, sa de cv, sas, sal, spa, nv, se, as, asa, oyj, \
         kk, kabushiki kaisha, zhu shi hui she, societe anonyme, sociedad anonima, anonim sirketi, naamloze vennootschap",
    ),
    (
        LegalForm::Partnership,
        "llp, lp, limited partnership, limited liability partnership, kg, ohg, kommanditgesellschaft",
    ),
];

/// Legal forms that are also personal names or syllables, and so count only at the end of a name.
const TRAILING_FORMS: &str = "ab as asa pat sa sal se sia spa too doo lda gongsi";

const TITLES: &str = "mr mrs ms miss mx dr prof professor doctor sir dame madam madame mme mlle herr frau sra srta rev hon \
                      sheikh shaykh haji hajji mullah maulavi president senator colonel col capt captain lt";

const PARTICLES: &str = "al el ul ad ar as ash az bin bint ibn ben binti van von de del der den da dos du la le di the of and \
                         und et y for";

/// Words that mark an organisation. Each group holds a word and its abbreviations or spellings.
const BUSINESS_WORDS: &str = "international intl, holding holdings hldg hldgs, group grp gruppe groupe grupo gruppa, \
    enterprise enterprises, industry industries industrial ind, service services svc svcs, trading trade, \
    manufacturing mfg, brothers bros, national natl, association assn assoc, technology technologies tech, \
    investment investments, management mgmt, development dev, engineering eng, department dept, university univ, \
    institute inst, center centre ctr, organization organisation org, laboratory laboratories lab labs, system systems, \
    solution solutions, partner partners, bank banco banque banca, fund funds, foundation, trust, capital, finance financial, \
    insurance, shipping, logistics, airlines airways, energy, petroleum, oil, construction, consulting, electronics, \
    ministry, bureau, agency, council, committee, factory, plant, motors motor, global, properties property, \
    communications communication, pharmaceuticals pharmaceutical pharma, defense defence";

/// Business words that are often left out of an organisation's name.
const OPTIONAL_WORDS: &str = "group holding international enterprise";

/// Groups of personal names that denote the same person but differ by more than their spelling.
const NAME_VARIANTS: &str = "william bill billy will wilhelm, robert bob bobby rob, richard dick rick rich, james jim jimmy, \
    john johnny jack jon, joseph joe josef yusuf youssef yousef, michael mike mikhail mykhailo, thomas tom tommy, \
    charles charlie chuck, edward ed eddie ted, anthony tony, andrew andy andrei andrey andriy andrii, daniel dan danny, \
    david dave, matthew matt, christopher chris, nicholas nick nikolai nikolay mykola, benjamin benny, samuel sam, \
    stephen steven steve, peter pete petr pyotr piotr petro, timothy tim, gregory greg, jeffrey geoffrey jeff, \
    kenneth ken, ronald ron, donald don, lawrence larry, frederick fred, henry harry hank, bernard bernie, \
    alexander alex sasha aleksandr oleksandr alexandre, alexei aleksey aleksei oleksiy oleksii, \
    vladimir volodymyr vova uladzimir, sergei sergey serhiy serhii siarhei, dmitry dmitri dmitriy dima dmytro, \
    evgeny yevgeny yevgeniy evgeniy yevhen eugene, igor ihor, oleg oleh, olga olha, pavel pavlo, elena yelena olena, \
    elizabeth liz beth betty, katherine catherine kathryn kate kathy, margaret maggie peggy, jennifer jen jenny, \
    susan sue, deborah debbie, patricia patty, rebecca becky, victoria vicky, francisco paco, jose pepe, \
    muhammad mohammed mohamed mohammad muhammed mohd md mehmet, saint st, \
    kim gim, lee li yi ri rhee, park pak bak bag, choi choe, zhang chang cheung, wang wong, chen chan, zhou chou chow, \
    xu hsu, xie hsieh, cai tsai, jiang chiang, zhao chao, guo kuo kwok, gaddafi qaddafi qadhafi kadafi gadhafi khadafy";

/// Each group holds the spellings of a number, starting with its digits. Generations count as numbers.
const NUMBERS: &str = "1 one first 1st, 2 ii two second 2nd, 3 iii three third 3rd, 4 iv four fourth 4th, 5 five fifth 5th, \
    6 six sixth 6th, 7 vii seven seventh 7th, 8 viii eight eighth 8th, 9 ix nine ninth 9th, 10 tenth 10th, 12 xii, 13 xiii, \
    14 xiv, 15 xv, 16 xvi, 17 xvii, 18 xviii, 19 xix, 20 xx, jr junior jnr, sr senior snr";

/// Roman numerals that are also initials or syllables, and so count only in the name of an organisation.
const AMBIGUOUS_NUMBERS: &str = "1 i, 5 v, 6 vi, 10 x, 11 xi";

/// A map from each word of a group to the group's first word.
type Groups = LazyLock<HashMap<&'static str, &'static str>>;

fn groups(table: &'static str) -> HashMap<&'static str, &'static str> {
    let members = |group: &'static str| {
        let first = group.split_whitespace().next().unwrap_or_default();
        group.split_whitespace().map(move |word| (word, first))
    };
    table.split(',').flat_map(members).collect()
}

fn contains(table: &str, word: &str) -> bool {
    table.split_whitespace().any(|listed| listed == word)
}

/// Returns the longest legal form with which `words` begin, and its number of words.
pub(crate) fn legal_form(words: &[&str]) -> Option<(LegalForm, usize)> {
    type Phrases = HashMap<&'static str, Vec<(LegalForm, Vec<&'static str>)>>;
    static BY_FIRST_WORD: LazyLock<Phrases> = LazyLock::new(|| {
        let mut phrases = Phrases::new();
        for (form, table) in LEGAL_FORMS {
            for phrase in table.split(',').map(|phrase| phrase.split_whitespace().collect::<Vec<_>>()) {
                phrases.entry(phrase[0]).or_default().push((form, phrase));
            }
        }
        phrases
    });
    let phrases = BY_FIRST_WORD.get(words.first()?)?.iter().filter(|(_, phrase)| words.starts_with(phrase));
    let (form, phrase) = phrases.max_by_key(|(_, phrase)| phrase.len())?;
    let is_misplaced = phrase.len() == 1 && words.len() > 1 && contains(TRAILING_FORMS, phrase[0]);
    (!is_misplaced).then_some((*form, phrase.len()))
}

pub(crate) fn is_title(word: &str) -> bool {
    contains(TITLES, word)
}

pub(crate) fn is_particle(word: &str) -> bool {
    word.len() <= 5 && contains(PARTICLES, word)
}

/// Returns the full form of a business word.
pub(crate) fn business_word(word: &str) -> Option<&'static str> {
    static WORDS: Groups = LazyLock::new(|| groups(BUSINESS_WORDS));
    WORDS.get(word).copied()
}

pub(crate) fn is_optional(business_word: &str) -> bool {
    contains(OPTIONAL_WORDS, business_word)
}

/// Returns the name that represents the group of variants to which a name belongs.
pub(crate) fn variant_group(word: &str) -> Option<&'static str> {
    static VARIANTS: Groups = LazyLock::new(|| groups(NAME_VARIANTS));
    VARIANTS.get(word).copied()
}

/// Returns the digits of a number that is written as a word or in Roman numerals.
pub(crate) fn number(word: &str, is_organisation: bool) -> Option<&'static str> {
    static CLEAR: Groups = LazyLock::new(|| groups(NUMBERS));
    static AMBIGUOUS: Groups = LazyLock::new(|| groups(AMBIGUOUS_NUMBERS));
    CLEAR.get(word).or_else(|| AMBIGUOUS.get(word).filter(|_| is_organisation)).copied()
}
