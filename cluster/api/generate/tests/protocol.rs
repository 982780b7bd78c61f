//! What `fen-api` keeps is what its protocol says.

#![allow(clippy::unwrap_used, reason = "a panic in a test is its report")]

#[test]
fn the_kept_rust_is_made_from_the_protocol() {
    let kept = std::fs::read_to_string(fen_api_generate::kept()).unwrap();
    let is_current = kept == fen_api_generate::rust().unwrap();
    assert!(is_current, "fen.proto or its compiler has changed: run `cargo xtask proto`");
}

#[test]
fn nodes_tell_the_protocol_that_there_is() {
    let kept = std::fs::read(fen_api_generate::kept_descriptors()).unwrap();
    let kept: prost_types::FileDescriptorSet = prost::Message::decode(&kept[..]).unwrap();
    let now = fen_api_generate::descriptors().unwrap();
    let [kept, now] = [kept, now].map(|protocol| fen_api_generate::names_in(&protocol));
    assert_eq!(kept, now, "fen.proto has changed: run `cargo xtask proto`");
}

#[test]
fn no_name_of_a_released_protocol_is_gone() {
    let now = fen_api_generate::names(&fen_api_generate::protocol()).unwrap();
    let kept = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../compat");
    let releases = std::fs::read_dir(kept).unwrap().map(|entry| entry.unwrap().path().join("fen.proto"));
    let releases: Vec<_> = releases.filter(|path| path.is_file()).collect();
    assert!(!releases.is_empty());
    for release in releases {
        let names = fen_api_generate::names(&release).unwrap();
        let gone: Vec<&String> = names.iter().filter(|name| !now.contains(name)).collect();
        assert!(gone.is_empty(), "{} has these, and fen.proto has not: {gone:#?}", release.display());
    }
}
