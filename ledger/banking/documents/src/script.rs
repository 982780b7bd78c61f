//! Properties of writing systems that affect the layout.

/// Returns whether a character's script is written right to left or reorders and joins its letters. The layout
/// does neither, so such text would be wrong in any font.
pub(crate) fn needs_shaping(character: char) -> bool {
    matches!(
        character,
        '\u{590}'..='\u{dff}'
            | '\u{f00}'..='\u{109f}'
            | '\u{1780}'..='\u{18af}'
            | '\u{fb1d}'..='\u{fdff}'
            | '\u{fe70}'..='\u{fefc}'
    )
}

/// Returns whether a line may break before and after a character, as in Chinese and Japanese.
pub(crate) fn is_ideographic(character: char) -> bool {
    matches!(character, '\u{2e80}'..='\u{9fff}' | '\u{f900}'..='\u{faff}' | '\u{ff00}'..='\u{ffef}' | '\u{20000}'..)
}
