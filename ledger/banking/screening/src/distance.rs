//! The edit distance between two words' phonetic forms, in which the edits that transliteration explains are cheap.

/// The cost of an edit that no transliteration convention explains.
pub(crate) const TYPO_COST: u32 = 100;
/// The cost of swapping two adjacent letters.
pub(crate) const TRANSPOSITION_COST: u32 = 60;
/// The further cost of a wrong first letter. Typing errors are rare there, and different names often differ only there.
const FIRST_LETTER_MISMATCH_COST: u32 = 50;
/// The lowest cost of inserting a letter.
const INSERTION_COST_MIN: u32 = 30;
/// The highest edit distance that a comparison of two words may allow.
pub(crate) const EDIT_COST_MAX: u32 = 170;
/// The largest offset between corresponding letters of two words: the number of insertions that fit within
/// [`EDIT_COST_MAX`].
const ALIGNMENT_OFFSET_MAX: usize = (EDIT_COST_MAX / INSERTION_COST_MIN) as usize;

pub(crate) const fn is_vowel(letter: u8) -> bool {
    matches!(letter, b'a' | b'e' | b'i' | b'o' | b'u')
}

/// The cost of replacing one ASCII letter with another.
static SUBSTITUTION_COSTS: [[u8; 128]; 128] = {
    let (mut table, mut one) = ([[0; 128]; 128], 0_u8);
    while one < 128 {
        let mut other = one + 1;
        while other < 128 {
            let cost = match &[one, other] {
                b"ou" | b"ei" | b"fv" | b"sz" | b"CS" | b"Zz" | b"Zd" => 20,
                b"ae" | b"ij" | b"Ss" | b"gk" | b"gj" | b"Ch" | b"Ck" => 30,
                b"bp" | b"dt" | b"gh" | b"uv" | b"jz" | b"kz" | b"Cj" | b"Cz" => 55,
                _ if is_vowel(one) && is_vowel(other) => 60,
                _ => TYPO_COST.to_le_bytes()[0],
            };
            table[one as usize][other as usize] = cost;
            table[other as usize][one as usize] = cost;
            other += 1;
        }
        one += 1;
    }
    table
};

pub(crate) fn substitution_cost(one: u8, other: u8) -> u32 {
    SUBSTITUTION_COSTS[usize::from(one % 128)][usize::from(other % 128)].into()
}

/// Returns the cost of inserting the letter at `index`. A vowel next to another, or an "h", is often left out.
fn insertion_cost(sound: &[u8], index: usize) -> u32 {
    let is_vowel_at = |index: usize| sound.get(index).is_some_and(|letter| is_vowel(*letter));
    match sound[index] {
        vowel if is_vowel(vowel) && (is_vowel_at(index.wrapping_sub(1)) || is_vowel_at(index + 1)) => {
            INSERTION_COST_MIN
        }
        b'e' => 45,
        letter if is_vowel(letter) || letter == b'h' => 60,
        _ => TYPO_COST,
    }
}

/// Returns the weighted Damerau-Levenshtein distance, unless it exceeds `cost_max`.
pub(crate) fn weighted_edit_distance(one: &[u8], other: &[u8], cost_max: u32) -> Option<u32> {
    let is_first_wrong =
        one.first().zip(other.first()).is_some_and(|(a, b)| substitution_cost(*a, *b) == TYPO_COST);
    let surcharge = if is_first_wrong { FIRST_LETTER_MISMATCH_COST } else { 0 };
    Some(bounded_edit_distance(one, other, cost_max.checked_sub(surcharge)?)? + surcharge)
}

/// The cells near the diagonal in one row of the edit distance matrix. Only cells within the cost limit are stored.
#[derive(Clone, Copy, Default)]
struct CostRow {
    costs: [u8; 2 * ALIGNMENT_OFFSET_MAX + 1],
    /// One bit for each stored cell.
    stored_cells_mask: u16,
}

impl CostRow {
    fn store_min_cost(&mut self, cell: usize, cost: u32, cost_max: u32) {
        let (Ok(cost), true) = (u8::try_from(cost), cost <= cost_max) else { return };
        let Some(known) = self.costs.get_mut(cell) else { return };
        *known = if self.stored_cells_mask >> cell & 1 == 1 { cost.min(*known) } else { cost };
        self.stored_cells_mask |= 1 << cell;
    }
}

/// Returns the edit distance, unless it exceeds `cost_max`. Each alignment within that limit is extended by every
/// edit; for most pairs of words, none is left after three rows.
fn bounded_edit_distance(one: &[u8], other: &[u8], cost_max: u32) -> Option<u32> {
    let [mut current, mut next, mut after_next] = [CostRow::default(); 3];
    current.store_min_cost(ALIGNMENT_OFFSET_MAX, 0, cost_max);
    for row in 0..=one.len() {
        let letter = one.get(row).map(|letter| (*letter, insertion_cost(one, row)));
        while current.stored_cells_mask != 0 {
            let cell = current.stored_cells_mask.trailing_zeros() as usize;
            current.stored_cells_mask &= current.stored_cells_mask - 1;
            let (column, cost) = (row + cell - ALIGNMENT_OFFSET_MAX, u32::from(current.costs[cell]));
            if let Some((_, deletion)) = letter {
                next.store_min_cost(cell.wrapping_sub(1), cost + deletion, cost_max);
            }
            let Some(&other_letter) = other.get(column) else {
                if letter.is_none() {
                    return Some(cost);
                }
                continue;
            };
            if cost + INSERTION_COST_MIN <= cost_max {
                current.store_min_cost(cell + 1, cost + insertion_cost(other, column), cost_max);
            }
            let Some((letter, _)) = letter else { continue };
            next.store_min_cost(cell, cost + substitution_cost(letter, other_letter), cost_max);
            if one.get(row + 1) == Some(&other_letter) && other.get(column + 1) == Some(&letter) {
                after_next.store_min_cost(cell, cost + TRANSPOSITION_COST, cost_max);
            }
        }
        if next.stored_cells_mask | after_next.stored_cells_mask == 0 {
            return None;
        }
        (current, next, after_next) = (next, after_next, CostRow::default());
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The textbook recurrence, on the whole matrix.
    fn reference_edit_distance(one: &[u8], other: &[u8]) -> u32 {
        let mut costs = vec![vec![0; other.len() + 1]; one.len() + 1];
        for (i, j) in (0..=one.len()).flat_map(|i| (0..=other.len()).map(move |j| (i, j))).skip(1) {
            let is_swap = i > 1 && j > 1 && (one[i - 1], one[i - 2]) == (other[j - 2], other[j - 1]);
            let edits = [
                (i > 0).then(|| costs[i - 1][j] + insertion_cost(one, i - 1)),
                (j > 0).then(|| costs[i][j - 1] + insertion_cost(other, j - 1)),
                (i > 0 && j > 0).then(|| costs[i - 1][j - 1] + substitution_cost(one[i - 1], other[j - 1])),
                is_swap.then(|| costs[i - 2][j - 2] + TRANSPOSITION_COST),
            ];
            costs[i][j] = edits.into_iter().flatten().min().unwrap();
        }
        costs[one.len()][other.len()]
    }

    #[test]
    fn pruning_does_not_change_a_distance() {
        let word = |seed: usize| -> Vec<u8> {
            (0..seed % 7).map(|at| b"aeikg"[((seed * 7_919) >> (2 * at)) % 5]).collect()
        };
        for (one, other) in (0..90).flat_map(|one| (0..90).map(move |other| (word(one), word(other + 45)))) {
            let cost = reference_edit_distance(&one, &other);
            for cost_max in [45, EDIT_COST_MAX] {
                assert_eq!(
                    bounded_edit_distance(&one, &other, cost_max),
                    Some(cost).filter(|cost| *cost <= cost_max)
                );
            }
        }
    }
}
