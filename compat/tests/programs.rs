//! Programs that were written against the libraries of a release compile and run.

#[allow(clippy::wildcard_enum_match_arm, unreachable_pub, reason = "it stays as it was written")]
#[path = "../0.1.0/program.rs"]
mod release_0_1_0;
#[allow(clippy::wildcard_enum_match_arm, unreachable_pub, reason = "it stays as it was written")]
#[path = "../0.2.0/program.rs"]
mod release_0_2_0;
#[allow(clippy::wildcard_enum_match_arm, unreachable_pub, reason = "the program is frozen")]
#[path = "../0.3.0/program.rs"]
mod release_0_3_0;

#[test]
fn a_program_of_release_0_1_0_runs() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    release_0_1_0::run(directory.path()).expect("it runs to its end");
}

#[test]
fn a_program_of_release_0_2_0_runs() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    release_0_2_0::run(directory.path()).expect("it runs to its end");
}

#[test]
fn a_program_of_release_0_3_0_runs() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    release_0_3_0::run(directory.path()).expect("the program succeeds");
}
