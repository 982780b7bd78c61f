//! Checks that the generated files in `fen-api` match its protocol.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

#[test]
fn generated_code_is_up_to_date() {
    let checked_in = std::fs::read_to_string(fen_api_generate::generated_path()).unwrap();
    let is_current = checked_in == fen_api_generate::generate_rust_code().unwrap();
    assert!(is_current, "fen.proto or its compiler has changed: run `cargo xtask proto`");
}

#[test]
fn reflection_descriptors_are_up_to_date() {
    let checked_in = std::fs::read(fen_api_generate::descriptors_path()).unwrap();
    let checked_in: prost_types::FileDescriptorSet = prost::Message::decode(&checked_in[..]).unwrap();
    let current = fen_api_generate::compile_descriptors().unwrap();
    let [checked_in, current] =
        [checked_in, current].map(|protocol| fen_api_generate::list_descriptor_names(&protocol));
    assert_eq!(checked_in, current, "fen.proto has changed: run `cargo xtask proto`");
}

/// The calls that stored the texts of payment files on every node. Only `fen` knew the format of their bytes.
fn is_retired(name: &str) -> bool {
    ["KeepTexts", "ReadTexts", "ListTexts", "EraseTexts", "TextsPiece", "TextsQuery", "TextsNodes"]
        .iter()
        .any(|retired| name.contains(retired))
}

#[test]
fn no_released_protocol_name_is_removed() {
    let current = fen_api_generate::list_protocol_names(&fen_api_generate::proto_file_path()).unwrap();
    let compat_directory = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../compat");
    let releases =
        std::fs::read_dir(compat_directory).unwrap().map(|entry| entry.unwrap().path().join("fen.proto"));
    let releases: Vec<_> = releases.filter(|path| path.is_file()).collect();
    assert!(!releases.is_empty());
    for release in releases {
        let names = fen_api_generate::list_protocol_names(&release).unwrap();
        let removed: Vec<&String> =
            names.iter().filter(|name| !current.contains(name) && !is_retired(name)).collect();
        assert!(
            removed.is_empty(),
            "names in {} are missing from fen.proto: {removed:#?}",
            release.display()
        );
    }
}
