//! Checks that programs written against a release's libraries still compile and run.

#[allow(clippy::wildcard_enum_match_arm, unreachable_pub, reason = "the program is frozen as released")]
#[path = "../0.1.0/program.rs"]
mod release_0_1_0;
#[allow(clippy::wildcard_enum_match_arm, unreachable_pub, reason = "the program is frozen as released")]
#[path = "../0.2.0/program.rs"]
mod release_0_2_0;
#[allow(clippy::wildcard_enum_match_arm, unreachable_pub, reason = "the program is frozen as released")]
#[path = "../0.3.0/program.rs"]
mod release_0_3_0;

#[test]
fn release_0_1_0_program_runs() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    release_0_1_0::run(directory.path()).expect("the program runs to completion");
}

#[test]
fn release_0_2_0_program_runs() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    release_0_2_0::run(directory.path()).expect("the program runs to completion");
}

#[test]
fn release_0_3_0_program_runs() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    release_0_3_0::run(directory.path()).expect("the program runs to completion");
}
