//! The script file format: sections of input lines and expected (blessed) output.
//!
//! ```text
//! # Comments go on separate lines.
//! open Bank:Cash CNY overdraft=yes
//! balance Bank:Cash
//! ---
//! Bank:Cash  posted 0.00  pending 0.00
//! audit: CNY debits 0.00 = credits 0.00
//! ===
//! # the next block, on the same ledger
//! ```

/// One section of a script: input lines and their expected output.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ScriptSection {
    /// The input lines as written, including comments.
    pub(crate) input_lines: Vec<String>,
    /// The 1-based line number of the first input line.
    pub(crate) first_line_number: usize,
    /// The expected output.
    pub(crate) expected_output: Vec<String>,
}

/// Splits a file into its sections.
pub(crate) fn read(text: &str) -> Vec<ScriptSection> {
    let mut sections = Vec::new();
    let mut section =
        ScriptSection { input_lines: Vec::new(), first_line_number: 1, expected_output: Vec::new() };
    let mut in_output = false;
    for (index, line) in text.lines().enumerate() {
        match line.trim_end() {
            "===" => {
                let next = ScriptSection {
                    input_lines: Vec::new(),
                    first_line_number: index + 2,
                    expected_output: Vec::new(),
                };
                sections.push(std::mem::replace(&mut section, next));
                in_output = false;
            }
            "---" => in_output = true,
            line if in_output => section.expected_output.push(line.to_owned()),
            line => section.input_lines.push(line.to_owned()),
        }
    }
    sections.push(section);
    sections
}

/// Reassembles a file with the given output.
pub(crate) fn write(sections: &[ScriptSection], output: &[Vec<String>]) -> String {
    let blocks: Vec<String> = sections
        .iter()
        .zip(output)
        .map(|(section, output)| {
            let mut lines = section.input_lines.clone();
            lines.push("---".to_owned());
            lines.extend_from_slice(output);
            lines.join("\n")
        })
        .collect();
    format!("{}\n", blocks.join("\n===\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn script_file_round_trips() {
        let text = "# one\nday 2026-01-01\n---\nyes\n===\nwait 5s\n---\nno\nmaybe\n";
        let sections = read(text);
        assert_eq!(sections.iter().map(|section| section.first_line_number).collect::<Vec<_>>(), [1, 6]);
        let output: Vec<_> = sections.iter().map(|section| section.expected_output.clone()).collect();
        assert_eq!(write(&sections, &output), text);
    }
}
