//! Tests of digest and proof files: rejections and their reasons, every single-bit flip, and arbitrary input.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use fen_proof::digest::origin;
use fen_proof::tree::{PerfectTree, Subtrees, TreeHead, consistency, inclusion, neighbours, root};
use fen_proof::{
    Consistency, DecimalSum, Digest, DigestTotals, Excerpt, Inclusion, ProofError, PublicKey, RECORD_BYTES,
    SigningKey, TreeHash, VerifiedClaim, check, note,
};
use proptest::prelude::*;

const NAME: &str = "ledger.bank.example/retail";

fn key() -> SigningKey {
    SigningKey::from_seed(NAME, [7; 32]).unwrap()
}

fn record(number: u64) -> [u8; RECORD_BYTES] {
    let mut bytes = [0; RECORD_BYTES];
    bytes[..8].copy_from_slice(&number.to_le_bytes());
    bytes
}

struct History(Vec<TreeHash>);

impl History {
    fn of(records: u64) -> Self {
        Self((0..records).map(|number| TreeHash::leaf(&record(number))).collect())
    }
}

impl Subtrees for History {
    type Fault = std::convert::Infallible;

    fn whole(&mut self, level: u32, index: u64) -> Result<TreeHash, Self::Fault> {
        let first = usize::try_from(index).unwrap() << level;
        Ok(PerfectTree::new(self.0[first..first + (1 << level)].to_vec()).root())
    }
}

fn total(ledger: u32, posted: &str) -> DigestTotals {
    let sum = |text| DecimalSum::parse(text).unwrap();
    DigestTotals {
        ledger,
        accounts: 12,
        debits_posted: sum(posted),
        credits_posted: sum(posted),
        debits_pending: sum("0"),
        credits_pending: sum("0"),
    }
}

fn digest(size: u64) -> Digest {
    Digest {
        origin: origin(NAME, 0),
        head: TreeHead { size, root: root(&mut History::of(size), size).unwrap() },
        identity: 0x17f3,
        date: Some("2026-03-02".to_owned()),
        clock: 1_000 + size,
        books: Some([0xab; 32]),
        totals: vec![total(156, "680564733841876926926749214863536422912"), total(840, "5")],
    }
}

fn inclusion_file(index: u64, size: u64) -> Inclusion {
    let path = inclusion(&mut History::of(size), index, size).unwrap();
    Inclusion { record: record(index), index, path, note: digest(size).sign(&key()) }
}

fn consistency_file(older: u64, newer: u64) -> Consistency {
    let path = consistency(&mut History::of(newer), older, newer).unwrap();
    Consistency { path, older: digest(older).sign(&key()), newer: digest(newer).sign(&key()) }
}

fn excerpt_file(first: u64, count: u64, size: u64) -> Excerpt {
    let path = neighbours(&mut History::of(size), &(first..first + count), size).unwrap();
    let records = (first..first + count).map(record).collect();
    Excerpt { first, records, path, note: digest(size).sign(&key()) }
}

/// Returns whether a file of any kind is accepted.
fn is_accepted(text: &str) -> bool {
    if Excerpt::is_excerpt(text) {
        Excerpt::check(text, key().public()).is_ok()
    } else {
        check(text, key().public()).is_ok()
    }
}

fn rejection(text: &str) -> ProofError {
    check(text, key().public()).unwrap_err()
}

#[test]
fn valid_files_are_accepted() {
    let public = key().public().clone();
    let text = digest(9).sign(&key());
    assert_eq!(check(&text, &public), Ok(VerifiedClaim::Digest(digest(9))));
    assert_eq!(Digest::read_unchecked(&text), Ok(digest(9)));
    let proved = check(&inclusion_file(5, 9).to_text(), &public).unwrap();
    let expected = VerifiedClaim::Inclusion { record: Box::new(record(5)), index: 5, digest: digest(9) };
    assert_eq!(proved, expected);
    let excerpt = excerpt_file(3, 4, 9);
    assert_eq!(Excerpt::check(&excerpt.to_text(), &public), Ok((excerpt, digest(9))));
    for (older, newer) in [(0, 0), (0, 4), (3, 9), (8, 9), (9, 9)] {
        let proved = check(&consistency_file(older, newer).to_text(), &public).unwrap();
        assert_eq!(proved, VerifiedClaim::Consistency { older: digest(older), newer: digest(newer) });
    }
}

#[test]
fn note_from_the_reference_implementation_round_trips() {
    let public = "PeterNeumann+c74f20a3+ARpc2QcUPDhMQegwxbzhKqiBfsVkmqq/LDE4izWy10TW";
    let secret = "PRIVATE+KEY+PeterNeumann+c74f20a3+AYEKFALVFGyNhPJEMzD1QIDr+Y7hfZx09iUvxdXHKDFz";
    let text = "If you think cryptography is the answer to your problem,\nthen you don't know what your problem is.\n";
    let signed = format!(
        "{text}\n— PeterNeumann x08go/ZJkuBS9UG/SffcvIAQxVBtiFupLLr8pAcElZInNIuGUgYN1FFYC2pZSNXgKvqfqdngotpRZb6KE6RyyBwJnAM=\n"
    );
    let key = SigningKey::parse(secret).unwrap();
    assert_eq!(key.public().to_string(), public);
    assert_eq!(key.to_secret_text(), secret);
    assert_eq!(key.sign(text), signed);
    assert_eq!(note::open(&signed, 1, &PublicKey::parse(public).unwrap()), Ok(text));
}

#[test]
fn invalid_keys_are_rejected() {
    let generated = SigningKey::generate(NAME).unwrap();
    assert_eq!(SigningKey::parse(&generated.to_secret_text()).unwrap().public(), generated.public());
    let text = generated.public().to_string();
    assert_eq!(PublicKey::parse(&format!("{text}\n")).unwrap(), *generated.public());
    for invalid in ["", "a+b", &text.replace("retail", "corporate"), &generated.to_secret_text(), &text[..50]]
    {
        assert!(matches!(PublicKey::parse(invalid), Err(ProofError::Key { .. })), "{invalid}");
    }
    for name in ["", "two words", "a+b", "a\nb"] {
        assert!(matches!(SigningKey::generate(name), Err(ProofError::Key { .. })), "{name}");
    }
}

#[test]
fn signature_by_another_key_is_reported() {
    let other = SigningKey::from_seed(NAME, [8; 32]).unwrap();
    let unrelated_key = SigningKey::from_seed("other.example", [7; 32]).unwrap();
    for other in [other, unrelated_key] {
        let error = check(&inclusion_file(5, 9).to_text(), other.public()).unwrap_err();
        assert!(matches!(error, ProofError::OtherKey { .. }), "{error}");
    }
    // A key is valid only for its own ledger.
    let unrelated_key = SigningKey::from_seed("other.example", [7; 32]).unwrap();
    let error = check(&digest(3).sign(&unrelated_key), unrelated_key.public()).unwrap_err();
    assert!(matches!(error, ProofError::Origin { .. }), "{error}");
}

#[test]
fn witness_cosignature_is_accepted() {
    let witness = SigningKey::from_seed("witness.example", [9; 32]).unwrap();
    let text = digest(9).to_text();
    let line = witness.sign(&text).rsplit_once("\n\n").unwrap().1.to_owned();
    let both = digest(9).sign(&key()) + &line;
    assert_eq!(check(&both, key().public()), Ok(VerifiedClaim::Digest(digest(9))));
    let signed = digest(9).sign(&key());
    let twice = format!("{signed}{}", signed.rsplit_once("\n\n").unwrap().1);
    assert!(matches!(rejection(&twice), ProofError::Malformed { .. }));
}

#[test]
fn each_forgery_has_a_specific_error() {
    let record_changed = Inclusion { record: record(6), ..inclusion_file(5, 9) };
    assert!(matches!(rejection(&record_changed.to_text()), ProofError::RecordNotInTree { .. }));
    let wrong_index = Inclusion { index: 4, ..inclusion_file(5, 9) };
    assert!(matches!(rejection(&wrong_index.to_text()), ProofError::RecordNotInTree { .. }));
    let beyond = Inclusion { index: 9, ..inclusion_file(5, 9) };
    assert_eq!(rejection(&beyond.to_text()), ProofError::IndexBeyondTree { index: 9, size: 9 });
    let other_note = Inclusion { note: digest(10).sign(&key()), ..inclusion_file(5, 9) };
    assert!(check(&other_note.to_text(), key().public()).is_err());
    let edited = inclusion_file(5, 9).to_text().replace("date 2026-03-02", "date 2026-03-03");
    assert_eq!(rejection(&edited), ProofError::Signature { name: NAME.to_owned() });
    let backwards = consistency_file(3, 9);
    let backwards = Consistency { older: backwards.newer, newer: backwards.older, ..backwards };
    assert_eq!(rejection(&backwards.to_text()), ProofError::OlderIsLarger { older: 9, newer: 3 });
    let mut rewritten = digest(9);
    rewritten.head.root = root(&mut History::of(7), 7).unwrap();
    let rewritten = Consistency { newer: rewritten.sign(&key()), ..consistency_file(3, 9) };
    assert_eq!(rejection(&rewritten.to_text()), ProofError::NotAnExtension { older: 3, newer: 9 });
    let foreign = Digest { identity: 1, ..digest(9) };
    let foreign = Consistency { newer: foreign.sign(&key()), ..consistency_file(3, 9) };
    assert!(matches!(rejection(&foreign.to_text()), ProofError::TwoLedgers { .. }));
    for (earlier, field) in [
        (Digest { clock: 7, ..digest(9) }, "clock"),
        (Digest { date: Some("2026-03-01".to_owned()), ..digest(9) }, "business date"),
        (Digest { date: None, ..digest(9) }, "business date"),
    ] {
        let earlier = Consistency { newer: earlier.sign(&key()), ..consistency_file(3, 9) };
        assert_eq!(rejection(&earlier.to_text()), ProofError::GoesBack { what: field });
    }
    let mut unbalanced = digest(9);
    unbalanced.totals[1].debits_posted = DecimalSum::parse("6").unwrap();
    assert_eq!(rejection(&unbalanced.sign(&key())), ProofError::Unbalanced { ledger: 840 });
    assert_eq!(rejection(""), ProofError::UnknownKind);
    assert_eq!(rejection("hello\n"), ProofError::UnknownKind);
}

#[test]
fn signed_malformed_digest_reports_its_line() {
    let text = digest(9).to_text();
    for (from, to, line) in [
        ("\n9\n", "\n09\n", 2),
        ("\n9\n", "\n9223372036854775808\n", 2),
        ("identity 0", "identity x", 4),
        ("date 2026-03-02", "date 2026/03/02", 5),
        ("clock 1009", "clock +1009", 6),
        ("books ab", "books zz", 7),
        ("total 840", "total 155", 9),
        ("total 840 12 5 5 0 0", "total 840 12 5 5 0 0 0", 9),
    ] {
        let malformed = text.replacen(from, to, 1);
        assert_ne!(malformed, text);
        let error = rejection(&key().sign(&malformed));
        assert!(
            matches!(error, ProofError::Malformed { line: found, .. } if found == line),
            "{from}: {error}"
        );
    }
    let capital = text.replace("books ab", "books AB");
    assert_eq!(rejection(&key().sign(&capital)), ProofError::Spelling);
}

/// Flipping any single bit causes rejection, because the digest has one signature and every text has one
/// canonical encoding.
#[test]
fn every_bit_flip_is_detected() {
    let files =
        [inclusion_file(5, 9).to_text(), consistency_file(3, 9).to_text(), excerpt_file(5, 2, 9).to_text()];
    for text in files.into_iter().chain([digest(9).sign(&key())]) {
        let mut bytes = text.into_bytes();
        for bit in 0..bytes.len() * 8 {
            bytes[bit / 8] ^= 1 << (bit % 8);
            if let Ok(text) = std::str::from_utf8(&bytes) {
                assert!(!is_accepted(text), "bit {bit}: {text}");
            }
            bytes[bit / 8] ^= 1 << (bit % 8);
        }
        assert!(is_accepted(std::str::from_utf8(&bytes).unwrap()));
    }
}

proptest! {
    #[test]
    fn any_file_with_any_bit_changed_is_rejected(size in 1u64..200, index: u64, offset: usize, bit in 0u8..8, kind in 0..3) {
        let index = index % size;
        let text = match kind {
            0 => digest(size).sign(&key()),
            1 => inclusion_file(index, size).to_text(),
            _ => consistency_file(index, size).to_text(),
        };
        prop_assert!(check(&text, key().public()).is_ok());
        let mut bytes = text.into_bytes();
        let offset = offset % bytes.len();
        bytes[offset] ^= 1 << bit;
        if let Ok(text) = std::str::from_utf8(&bytes) {
            prop_assert!(check(text, key().public()).is_err(), "{}", text);
        }
    }

    #[test]
    fn truncated_files_are_rejected(offset: usize, kind in 0..3) {
        let text = match kind {
            0 => digest(9).sign(&key()),
            1 => inclusion_file(4, 9).to_text(),
            _ => consistency_file(4, 9).to_text(),
        };
        let cut = offset % text.len();
        if let Some(text) = text.get(..cut) {
            prop_assert!(check(text, key().public()).is_err());
        }
    }

    #[test]
    fn arbitrary_text_never_panics(text in "[ -~\n—]{0,400}", head in 0usize..5) {
        let kinds =
            ["", "c2sp.org/tlog-proof@v1\n", "fen/consistency-proof@v1\n", "a/shard/0\n", "fen/excerpt@v1\nfirst 0\n"];
        let file = format!("{}{text}", kinds[head]);
        prop_assert!(!is_accepted(&file));
        let _ = PublicKey::parse(&text);
        let _ = SigningKey::parse(&text);
    }
}
