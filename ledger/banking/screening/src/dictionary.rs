//! The words that have a special role in names. All are in lower-case ASCII, as `name.rs` produces them.

use crate::spelling::sound_of;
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
        "co, company, cie, compagnie, cia, compania, kompaniya, companies, companhia, kompania, gongsi, gong si, shrkh, shrkt, sharikat, sirketi",
    ),
    (
        LegalForm::Limited,
        "ltd, limited, pte, pty, pvt, private limited, bhd, berhad, sdn, oy, ab, you xian gong si, \
         you xian ze ren gong si, gu fen you xian gong si, fze, fzco, fzc, fz, dmcc, pt, tbk, sendirian, pvt ltd, aktiebolag, osakeyhtio, yu han hoe sa",
    ),
    (
        LegalForm::PrivateLimited,
        "llc, limited liability company, limited liability co, ooo, tov, too, osoo, gmbh, mbh, sarl, srl, sl, bv, ltda, \
         limitada, lda, kft, doo, sro, ood, eood, sia, uab, aps, wll, sp z oo, sp zoo, spzoo, de rl, ltd sti, \
         limited sirketi, gesellschaft mit beschrankter haftung, societe a responsabilite limitee, \
         besloten vennootschap, obshchestvo s ogranichennoy otvetstvennostyu, obshchestvo s ogranichennoi otvetstvennostyu, \
         tovarystvo z obmezhenoyu vidpovidalnistyu, \
         sabiedriba ar ierobezotu atbildibu, sociedad limitada, sociedad de responsabilidad limitada, s de rl, s de rl de cv, \
         societa a responsabilita limitata, spolka z ograniczona odpowiedzialnoscia, sp z o o, spol s ro, spol sro, \
         gesellschaft mit beschraenkter haftung, gesmbh, ug, eurl, sprl, bvba, slu, pllc, tnhh, limited liability, \
         obshchestvo s ogranichennoj otvetstvennostyu, tovarystvo z obmezhenoiu vidpovidalnistiu, godo kaisha",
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
         private joint stock company, aktsionerne tovarystvo, publichne aktsionerne tovarystvo",
    ),
    (
        LegalForm::Partnership,
        "llp, lp, limited partnership, limited liability partnership, lllp, kg, ohg, gbr, snc, scs, scsp, vof, spk, sp k, sp j, kommanditgesellschaft",
    ),
];

/// Legal forms that are also personal names or syllables, and so count only at the end of a name.
const TRAILING_FORMS: &str = "ab as asa pat prat sa sae sal sasu se sia spa too doo lda gongsi";

/// Spellings of the words of long legal forms. Each group starts with the spelling in [`LEGAL_FORMS`].
const FORM_SPELLINGS: &str = "obshchestvo obschestvo obshestvo obshhestvo obchtchestvo, \
    aktsionernoe aktsionernoye akcionernoe akcionernoye aktsionernoje, otkrytoe otkrytoye otkritoe, \
    zakrytoe zakrytoye zakritoe, publichnoe publichnoye, otvetstvennostyu otvetstvennostju otvetstvennostiu";

const TITLES: &str = "mr mrs ms miss mx dr prof professor doctor sir dame madam madame mme mlle herr frau sra srta rev hon \
    sheikh shaykh haji hajji mullah maulavi president senator colonel col capt captain lt mister monsieur senor senora \
    lady lord honourable honorable reverend rabbi ayatollah mawlawi maulana minister governor ambassador judge gen \
    lieutenant brigadier brig maj sgt admiral dipl ing univ mag dott shri smt";

/// Qualifications that follow a person's name.
const SUFFIXES: &str = "phd esq esquire dds dvm mba bsc msc obe mbe cbe qc";

const PARTICLES: &str = "al el ul ad ar as ash az bin bint ibn ben binti van von de del der den da dos du la le di the of and \
                         und et y for no nr des das ter ten zu bt bte binte";

/// Words that mark an organisation. Each group holds a word and its abbreviations or spellings.
const BUSINESS_WORDS: &str = "international intl internationale internacional internazionale, holding holdings hldg hldgs, group grp gruppe groupe grupo gruppa, \
    enterprise enterprises, industry industries industrial ind industrie industria industrias, service services svc svcs servicios, trading trade, \
    manufacturing mfg, brothers bros, national natl nationale nacional, association assn assoc, technology technologies tech, \
    investment investments, management mgmt, development dev, engineering eng, department dept, university universidad universite universitat, \
    institute inst institut instituto, center centre ctr, organization organisation org, laboratory laboratories lab labs, system systems, \
    solution solutions, partner partners, bank banco banque banca, fund funds, foundation, trust, capital, finance financial, \
    insurance, shipping, logistics, airlines airways, energy, petroleum, oil, construction, consulting, electronics, \
    ministry, bureau, agency, council, committee, factory, plant, motors motor, global, properties property, \
    communications communication, pharmaceuticals pharmaceutical pharma, defense defence, \
    product products, resource resources, venture ventures, associate associates, government govt, commercial, \
    chemical chemicals, equipment equip, transport transportation, export exports, import imports, securities";

/// Business words that are often left out of an organisation's name.
const OPTIONAL_WORDS: &str = "group holding international enterprise";

/// Groups of personal names that denote the same person but differ by more than their spelling.
const NAME_VARIANTS: &str = "william bill billy will wilhelm, robert bob bobby rob, richard dick rick rich, james jim jimmy, \
    john johnny jack jon dzhon, joseph joe josef yusuf youssef yousef, michael mike mikhail mykhailo, thomas tom tommy, \
    charles charlie chuck, edward ed eddie ted, anthony tony, andrew andy andrei andrey andriy andrii, daniel dan danny, \
    david dave, matthew matt, christopher chris, nicholas nick nikolai nikolay mykola, benjamin benny, samuel sam, \
    stephen steven steve, peter pete petr pyotr piotr petro, timothy tim, gregory greg, jeffrey geoffrey jeff, \
    kenneth ken, ronald ron, donald don, lawrence larry, frederick fred, henry harry hank, bernard bernie, \
    alexander alex sasha aleksandr oleksandr alexandre, alexei aleksey aleksei oleksiy oleksii, \
    vladimir volodymyr vova uladzimir, sergei sergey serhiy serhii siarhei, dmitry dmitri dmitriy dima dmytro, \
    evgeny yevgeny yevgeniy evgeniy yevhen eugene, igor ihor, oleg oleh, olga olha, pavel pavlo, elena yelena olena, \
    elizabeth liz beth betty, katherine catherine kathryn kate kathy, margaret maggie peggy, jennifer jen jenny, \
    susan sue, deborah debbie, patricia patty, rebecca becky, victoria vicky, francisco paco, jose pepe, \
    philip phillip phil, patrick paddy, douglas doug, raymond ray, gerald gerry jerry, jonathan jonny, joshua josh, \
    jacob jake, zachary zach zack, nathaniel nathan nate, leonard len lenny, albert bert, walter walt, vincent vince, \
    russell russ, theodore theo, abraham abe, francis frank, randolph randall randy, bradley brad, mitchell mitch, \
    barbara barb, pamela pam, cynthia cindy, jessica jess, amanda mandy, abigail abby, dorothy dottie, judith judy, \
    ekaterina yekaterina katerina kateryna katya, natalia natalya nataliya natasha, tatiana tatyana tetiana tanya, \
    yuri yury yuriy iurii, grigory grigori hryhoriy, gennady gennadiy hennadiy, konstantin kostiantyn kostyantyn, \
    usama osama oussama, ahmed ahmad ahmet, hussein husain husayn hossein huseyin, uthman usman osman othman, \
    suleiman sulayman suleyman soliman, abdullah abdallah abdulla, ibrahim ebrahim brahim, \
    muhammad mohammed mohamed mohammad muhammed mohd md mehmet magomed, saint st, mount mt, \
    kim gim, lee li yi ri rhee, park pak bak bag, choi choe, zhang chang cheung, wang wong, chen chan, zhou chou chow, \
    xu hsu, liu lau, huang hwang, wu ng, lin lam lim, jung jeong chung, mao mau, zedong tsetung, deng teng, xie hsieh, cai tsai, jiang chiang, zhao chao, guo kuo kwok, gaddafi qaddafi qadhafi kadafi gadhafi khadafy";

/// Common Chinese surnames in pinyin.
const CHINESE_SURNAMES: &str = "wang li zhang liu chen yang huang zhao wu zhou xu sun ma zhu hu guo he gao lin luo zheng liang \
    xie song tang han feng deng cao peng zeng xiao tian dong yuan pan yu jiang cai du ye cheng su wei lu ding ren shen yao \
    cui zhong tan fan jin shi liao jia xia fu fang bai zou meng xiong qin qiu yin xue yan duan lei hou long tao gu mao hao \
    gong shao wan qian dai mo kong xiang chang wen kang yi qiao lai niu hong xi ji qi zhan zhuang nie xing pang lan geng guan";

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

fn contains(words: &Groups, word: &str) -> bool {
    words.contains_key(word)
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
    static TRAILING: Groups = LazyLock::new(|| groups(TRAILING_FORMS));
    let phrases = BY_FIRST_WORD.get(words.first()?)?.iter().filter(|(_, phrase)| words.starts_with(phrase));
    let (form, phrase) = phrases.max_by_key(|(_, phrase)| phrase.len())?;
    let is_misplaced = phrase.len() == 1 && words.len() > 1 && contains(&TRAILING, phrase[0]);
    (!is_misplaced).then_some((*form, phrase.len()))
}

/// Returns the spelling of a word that [`legal_form`] expects.
pub(crate) fn form_spelling(word: &str) -> &str {
    static WORDS: Groups = LazyLock::new(|| groups(FORM_SPELLINGS));
    WORDS.get(word).copied().unwrap_or(word)
}

pub(crate) fn is_title(word: &str) -> bool {
    static WORDS: Groups = LazyLock::new(|| groups(TITLES));
    contains(&WORDS, word)
}

pub(crate) fn is_chinese_surname(word: &str) -> bool {
    static WORDS: Groups = LazyLock::new(|| groups(CHINESE_SURNAMES));
    contains(&WORDS, word)
}

pub(crate) fn is_suffix(word: &str) -> bool {
    static WORDS: Groups = LazyLock::new(|| groups(SUFFIXES));
    contains(&WORDS, word)
}

pub(crate) fn is_particle(word: &str) -> bool {
    static WORDS: Groups = LazyLock::new(|| groups(PARTICLES));
    contains(&WORDS, word)
}

/// Returns the full form of a business word.
pub(crate) fn business_word(word: &str) -> Option<&'static str> {
    static WORDS: Groups = LazyLock::new(|| groups(BUSINESS_WORDS));
    WORDS.get(word).copied()
}

pub(crate) fn is_optional(business_word: &str) -> bool {
    static WORDS: Groups = LazyLock::new(|| groups(OPTIONAL_WORDS));
    contains(&WORDS, business_word)
}

/// Returns the name that represents the group of variants to which a name belongs. Other transliterations of a listed
/// name are found by their sound, unless it is so short that different names share it.
pub(crate) fn variant_group(word: &str, sound: &[u8]) -> Option<&'static str> {
    static VARIANTS: Groups = LazyLock::new(|| groups(NAME_VARIANTS));
    static BY_SOUND: LazyLock<HashMap<Vec<u8>, &'static str>> = LazyLock::new(|| {
        // The table's order decides between groups with a common sound.
        let words = NAME_VARIANTS.split([' ', ',']).filter_map(|word| VARIANTS.get_key_value(word));
        words
            .map(|(word, group)| (sound_of(word, false), *group))
            .filter(|(sound, _)| sound.len() >= 5)
            .collect()
    });
    VARIANTS.get(word).or_else(|| BY_SOUND.get(sound)).copied()
}

/// Returns the digits of a number that is written as a word or in Roman numerals.
pub(crate) fn number(word: &str, is_organisation: bool) -> Option<&'static str> {
    static CLEAR: Groups = LazyLock::new(|| groups(NUMBERS));
    static AMBIGUOUS: Groups = LazyLock::new(|| groups(AMBIGUOUS_NUMBERS));
    CLEAR.get(word).or_else(|| AMBIGUOUS.get(word).filter(|_| is_organisation)).copied()
}
