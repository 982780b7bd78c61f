//! The types that describe a cluster problem.

/// A cluster problem that needs an operator's attention.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Problem {
    /// A description of the problem.
    pub what: String,
    /// The action that the operator should take to fix the problem.
    pub help: &'static str,
}

/// A cluster problem with a stable code, on which programs can branch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Diagnosis {
    /// The kind of problem, such as `cannot_commit`. `docs/reference/error-codes.md` lists the codes.
    pub code: &'static str,
    /// The problem's description and its remedy.
    pub problem: Problem,
}

impl Diagnosis {
    pub(super) fn new(code: &'static str, description: String, remedy: &'static str) -> Self {
        Self { code, problem: Problem { what: description, help: remedy } }
    }
}
