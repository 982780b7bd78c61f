//! Generates Rust code and a plain list of names from `proto/fen.proto`.
//!
//! `fen-api` includes the checked-in generated code, so building it needs no protobuf compiler. [`write()`]
//! regenerates the code (`cargo xtask proto`), and a test checks it against the protocol. The generated file
//! contains a hash of the protocol that `fen-api` verifies at compile time, so changing only the protocol
//! fails the build with an explanation.

mod message_names;

use prost::Message as _;
use prost_types::field_descriptor_proto::Label;
use prost_types::{DescriptorProto, EnumDescriptorProto, FileDescriptorSet};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

/// A code generation error. The message names the line in the protocol file.
pub type GenerateError = Box<dyn std::error::Error>;

fn api_crate_directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Returns the path of the protocol file.
pub fn proto_file_path() -> PathBuf {
    api_crate_directory().join("proto/fen.proto")
}

/// Returns the path of the checked-in generated code.
pub fn generated_path() -> PathBuf {
    api_crate_directory().join("src/wire.generated.rs")
}

/// Computes FNV-1a, the same way as `fen-api`.
fn fnv1a_hash(bytes: &[u8]) -> u64 {
    let step = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, step)
}

fn compile_proto_file(protocol: &Path) -> Result<FileDescriptorSet, GenerateError> {
    let directory = protocol.parent().ok_or("protocol path has no parent directory")?;
    Ok(protox::compile([protocol], [directory])?)
}

/// Generates the Rust code for the protocol.
///
/// # Errors
/// Returns an error if the protocol is malformed or the temporary directory is not writable.
pub fn generate_rust_code() -> Result<String, GenerateError> {
    let directory = std::env::temp_dir().join(format!("fen-api-{}", std::process::id()));
    std::fs::create_dir_all(&directory)?;
    let compiled = tonic_prost_build::configure()
        .bytes(".fen.v1.PackedBatch")
        .bytes(".fen.v1.PackedResults")
        .out_dir(&directory)
        .compile_fds(compile_proto_file(&proto_file_path())?);
    let text = compiled.and_then(|()| std::fs::read_to_string(directory.join("fen.v1.rs")));
    std::fs::remove_dir_all(&directory)?;
    let hash = fnv1a_hash(&std::fs::read(proto_file_path())?);
    Ok(format!(
        "// Generated from `proto/fen.proto` by `cargo xtask proto`. Do not edit.\n\
         /// The hash of the protocol file from which this code was generated.\n\
         pub(super) const PROTO_FILE_HASH: u64 = {hash:#018x};\n{}",
        message_names::rename_oneofs(message_names::rename_messages(&text?)?)?
    ))
}

/// Returns the path of the checked-in `FileDescriptorSet`, which nodes serve through gRPC reflection.
pub fn descriptors_path() -> PathBuf {
    api_crate_directory().join("src/descriptors.bin")
}

/// Returns the protocol's descriptors, without comments.
///
/// # Errors
/// Returns an error if the protocol is malformed.
pub fn compile_descriptors() -> Result<FileDescriptorSet, GenerateError> {
    let mut set = compile_proto_file(&proto_file_path())?;
    set.file.iter_mut().for_each(|file| file.source_code_info = None);
    Ok(set)
}

/// Regenerates the checked-in files.
///
/// # Errors
/// Returns an error in the same cases as [`generate_rust_code`], or if a file cannot be written.
pub fn write() -> Result<(), GenerateError> {
    std::fs::write(descriptors_path(), compile_descriptors()?.encode_to_vec())?;
    Ok(std::fs::write(generated_path(), generate_rust_code()?)?)
}

/// Lists every name that a client may have compiled in, one per line: message fields with number and type,
/// enum values, and service methods with their request and response types.
///
/// # Errors
/// Returns an error if the protocol is malformed.
pub fn list_protocol_names(protocol: &Path) -> Result<Vec<String>, GenerateError> {
    Ok(list_descriptor_names(&compile_proto_file(protocol)?))
}

/// Lists the same names from a descriptor set.
pub fn list_descriptor_names(protocol: &FileDescriptorSet) -> Vec<String> {
    let mut names = Vec::new();
    for file in &protocol.file {
        let package = file.package().to_owned();
        for message in &file.message_type {
            list_message(&package, message, &mut names);
        }
        for kind in &file.enum_type {
            list_enum(&package, kind, &mut names);
        }
        for service in &file.service {
            for method in &service.method {
                let stream = |is_streaming: bool| if is_streaming { "stream " } else { "" };
                names.push(format!(
                    "rpc {package}.{}/{} {}{} -> {}{}",
                    service.name(),
                    method.name(),
                    stream(method.client_streaming()),
                    method.input_type(),
                    stream(method.server_streaming()),
                    method.output_type(),
                ));
            }
        }
    }
    names.sort();
    names
}

fn list_message(scope: &str, message: &DescriptorProto, names: &mut Vec<String>) {
    let scope = format!("{scope}.{}", message.name());
    for field in &message.field {
        let mut line = format!("field {scope}.{} = {}", field.name(), field.number());
        if field.label() == Label::Repeated {
            line.push_str(" repeated");
        }
        // Field presence is part of what a client has compiled in.
        if field.proto3_optional() {
            line.push_str(" optional");
        }
        let kind = field.r#type().as_str_name().trim_start_matches("TYPE_").to_lowercase();
        let _ = write!(line, " {kind}{}", field.type_name());
        names.push(line);
    }
    message.nested_type.iter().for_each(|nested| list_message(&scope, nested, names));
    message.enum_type.iter().for_each(|nested| list_enum(&scope, nested, names));
}

fn list_enum(scope: &str, kind: &EnumDescriptorProto, names: &mut Vec<String>) {
    for value in &kind.value {
        names.push(format!("value {scope}.{}.{} = {}", kind.name(), value.name(), value.number()));
    }
}
