//! Tests the tree against the definition in RFC 6962 and against the test vectors common to all
//! implementations.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use fen_proof::tree::{
    PerfectTree, Subtrees, TreeHead, check_consistency, check_inclusion, check_neighbours, consistency,
    inclusion, neighbours, root,
};
use fen_proof::{ProofError, TreeHash};
use proptest::prelude::*;

/// Leaves whose perfect subtrees are recomputed on every request.
struct Leaves(Vec<TreeHash>);

impl Subtrees for Leaves {
    type Fault = std::convert::Infallible;

    fn whole(&mut self, level: u32, index: u64) -> Result<TreeHash, Self::Fault> {
        let length = 1usize << level;
        let first = usize::try_from(index).unwrap() * length;
        Ok(PerfectTree::new(self.0[first..first + length].to_vec()).root())
    }
}

fn leaves(count: u64) -> Leaves {
    Leaves((0..count).map(|number| TreeHash::leaf(&number.to_le_bytes())).collect())
}

/// A literal implementation of section 2.1.
fn reference_root(leaves: &[TreeHash]) -> TreeHash {
    match leaves {
        [] => TreeHash::empty(),
        [one] => *one,
        more => {
            let mut split = 1;
            while split * 2 < more.len() {
                split *= 2;
            }
            TreeHash::node(&reference_root(&more[..split]), &reference_root(&more[split..]))
        }
    }
}

fn root_of(count: u64) -> TreeHash {
    root(&mut leaves(count), count).unwrap()
}

#[test]
fn roots_match_the_standard_test_vectors() {
    let inputs: [&[u8]; 8] = [
        b"",
        b"\x00",
        b"\x10",
        b"\x20\x21",
        b"\x30\x31",
        b"\x40\x41\x42\x43",
        b"\x50\x51\x52\x53\x54\x55\x56\x57",
        b"\x60\x61\x62\x63\x64\x65\x66\x67\x68\x69\x6a\x6b\x6c\x6d\x6e\x6f",
    ];
    let roots = [
        "6e340b9cffb37a989ca544e6bb780a2c78901d3fb33738768511a30617afa01d",
        "fac54203e7cc696cf0dfcb42c92a1d9dbaf70ad9e621f4bd8d98662f00e3c125",
        "aeb6bcfe274b70a14fb067a5e5578264db0fa9b51af5e0ba159158f329e06e77",
        "d37ee418976dd95753c1c73862b9398fa2a2cf9b4ff0fdfe8b30cd95209614b7",
        "4e3bbb1f7b478dcfe71fb631631519a3bca12c9aefca1612bfce4c13a86264d4",
        "76e67dadbcdf1e10e1b74ddc608abd2f98dfb16fbce75277b5232a127f2087ef",
        "ddb89be403809e325750d3d263cd78929c2942b7942a34b77e122c9594a74c8c",
        "5dc9da79a70659a9ad559cb701ded9a2ab9d823aad2f4960cfe370eff4604328",
    ];
    let mut leaves = Leaves(inputs.iter().map(|data| TreeHash::leaf(data)).collect());
    for (size, expected) in (1..).zip(roots) {
        let actual = root(&mut leaves, size).unwrap();
        let bytes = (0..32)
            .map(|position| u8::from_str_radix(&expected[2 * position..2 * position + 2], 16).unwrap());
        assert!(bytes.eq(actual.bytes().iter().copied()), "{expected}");
    }
}

#[test]
fn inclusion_proofs_verify_for_all_small_trees() {
    for size in 0..70 {
        let mut tree = leaves(size);
        let root_hash = root(&mut tree, size).unwrap();
        assert_eq!(root_hash, reference_root(&tree.0));
        for index in 0..size {
            let leaf = tree.0[usize::try_from(index).unwrap()];
            let path = inclusion(&mut tree, index, size).unwrap();
            check_inclusion(&leaf, index, size, &path, &root_hash).unwrap();
            for other in (0..size).filter(|other| *other != index) {
                assert!(
                    check_inclusion(&leaf, other, size, &path, &root_hash).is_err(),
                    "{index} is not {other}"
                );
            }
        }
    }
}

#[test]
fn range_proofs_verify_for_all_small_trees() {
    for size in 1..20 {
        let mut tree = leaves(size);
        let root_hash = root(&mut tree, size).unwrap();
        let run = |first: u64, end: u64| {
            leaves(size).0[usize::try_from(first).unwrap()..usize::try_from(end).unwrap()].to_vec()
        };
        for first in 0..size {
            assert_eq!(
                neighbours(&mut tree, &(first..first + 1), size).unwrap(),
                inclusion(&mut tree, first, size).unwrap()
            );
            for end in first + 1..=size {
                let path = neighbours(&mut tree, &(first..end), size).unwrap();
                check_neighbours(run(first, end), first, size, &path, &root_hash).unwrap();
                for other in (0..size).filter(|other| *other != first) {
                    assert!(check_neighbours(run(first, end), other, size, &path, &root_hash).is_err());
                }
                let mut incomplete = run(first, end);
                incomplete.remove(incomplete.len() / 2);
                assert!(
                    check_neighbours(incomplete, first, size, &path, &root_hash).is_err(),
                    "a range with a missing leaf must be rejected"
                );
                let longer = [&path[..], &[root_hash]].concat();
                let error = check_neighbours(run(first, end), first, size, &longer, &root_hash);
                assert_eq!(error, Err(ProofError::PathLength));
            }
        }
    }
}

#[test]
fn consistency_proofs_verify_only_for_true_prefixes() {
    let roots: Vec<TreeHash> = (0..40).map(root_of).collect();
    let head = |size: u64| TreeHead { size, root: roots[usize::try_from(size).unwrap()] };
    for newer in 0..40 {
        for older in 0..=newer {
            let path = consistency(&mut leaves(newer), older, newer).unwrap();
            check_consistency(&head(older), &head(newer), &path).unwrap();
            for other in (0..40).filter(|other| *other != older) {
                let forged = TreeHead { size: older, root: head(other).root };
                assert!(check_consistency(&forged, &head(newer), &path).is_err(), "{older} {newer} {other}");
            }
            for other in (older..40).filter(|other| *other != newer && older != 0) {
                let forged = TreeHead { size: newer, root: head(other).root };
                assert!(check_consistency(&head(older), &forged, &path).is_err(), "{older} {newer} {other}");
            }
        }
    }
}

#[test]
fn impossible_proofs_have_specific_errors() {
    let (three, four) = (TreeHead { size: 3, root: root_of(3) }, TreeHead { size: 4, root: root_of(4) });
    assert_eq!(check_consistency(&four, &three, &[]), Err(ProofError::OlderIsLarger { older: 4, newer: 3 }));
    let other = TreeHead { size: 4, root: root_of(5) };
    assert_eq!(check_consistency(&four, &other, &[]), Err(ProofError::TwoHistories { size: 4 }));
    assert_eq!(check_consistency(&three, &four, &[]), Err(ProofError::PathLength));
    let leaf = TreeHash::leaf(b"");
    let beyond = Err(ProofError::IndexBeyondTree { index: 4, size: 4 });
    assert_eq!(check_inclusion(&leaf, 4, 4, &[], &four.root), beyond);
    assert_eq!(check_inclusion(&leaf, 0, 4, &[leaf], &four.root), Err(ProofError::PathLength));
    assert_eq!(check_inclusion(&leaf, 0, 4, &[leaf; 3], &four.root), Err(ProofError::PathLength));
}

proptest! {
    #[test]
    fn inclusion_proof_verifies_and_detects_tampering(size in 1u64..3_000, position: u64, step: usize, bit in 0usize..256) {
        let index = position % size;
        let mut tree = leaves(size);
        let root_hash = root(&mut tree, size).unwrap();
        prop_assert_eq!(root_hash, reference_root(&tree.0));
        let leaf = tree.0[usize::try_from(index).unwrap()];
        let mut path = inclusion(&mut tree, index, size).unwrap();
        check_inclusion(&leaf, index, size, &path, &root_hash).unwrap();
        if let Some(hash) = step.checked_rem(path.len()).and_then(|step| path.get_mut(step)) {
            let mut bytes = *hash.bytes();
            bytes[bit / 8] ^= 1 << (bit % 8);
            *hash = TreeHash::new(bytes);
            prop_assert!(check_inclusion(&leaf, index, size, &path, &root_hash).is_err());
        }
    }

    #[test]
    fn consistency_proof_verifies_and_detects_tampering(newer in 1u64..3_000, position: u64, step: usize, bit in 0usize..256) {
        let older = position % (newer + 1);
        let mut tree = leaves(newer);
        let heads = [older, newer].map(|size| TreeHead { size, root: root(&mut tree, size).unwrap() });
        let mut path = consistency(&mut tree, older, newer).unwrap();
        check_consistency(&heads[0], &heads[1], &path).unwrap();
        if let Some(hash) = step.checked_rem(path.len()).and_then(|step| path.get_mut(step)) {
            let mut bytes = *hash.bytes();
            bytes[bit / 8] ^= 1 << (bit % 8);
            *hash = TreeHash::new(bytes);
            prop_assert!(check_consistency(&heads[0], &heads[1], &path).is_err());
        }
    }
}
