//! Compiles every file of `proto/arbiter/v1` in pure Rust, so `protoc` is not needed.

mod json;

use std::path::PathBuf;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let root = PathBuf::from(std::env::var("CARGO_MANIFEST_DIR")?).join("../../proto");
    let folder = root.join("arbiter/v1");
    println!("cargo::rerun-if-changed=build");
    // The directory itself is watched too, so that a new file triggers a build.
    println!("cargo::rerun-if-changed={}", folder.display());
    let mut files = Vec::new();
    for entry in std::fs::read_dir(&folder)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "proto") {
            println!("cargo::rerun-if-changed={}", path.display());
            files.push(path);
        }
    }
    // The order of a directory is arbitrary, but the generated code must always be the same.
    files.sort();
    let mut compiler = protox::Compiler::new([&root])?;
    compiler.include_imports(true).include_source_info(true).open_files(&files)?;
    let pool = compiler.descriptor_pool();
    let calls = pool.services().flat_map(|service| {
        let of = format!("/{}", service.full_name());
        service.methods().map(|method| format!("{of}/{}", method.name())).collect::<Vec<_>>()
    });
    let calls: Vec<String> = calls.collect();
    let out = PathBuf::from(std::env::var("OUT_DIR")?);
    std::fs::write(out.join("calls.rs"), format!("&{calls:#?}"))?;
    let (builder, items) = json::generate(&pool, tonic_prost_build::configure())?;
    std::fs::write(out.join("json.rs"), items)?;
    builder.compile_fds(compiler.file_descriptor_set())?;
    Ok(())
}
