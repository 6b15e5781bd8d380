# Makes a build depend on the commit and the tools only: not on the directory, the clone, the user or the clock.
# scripts/package and scripts/release load this file.

workspace_version() { sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml; }

# version_with_commit: what `--version` prints. Without Git, the programs have the version only.
version_with_commit() {
    local commit dirty=
    commit=$(git rev-parse --verify --quiet HEAD 2>/dev/null) || { workspace_version; return; }
    git diff --quiet HEAD || dirty=-dirty
    # Git's own abbreviation grows with the number of objects in the clone.
    echo "$(workspace_version) (${commit:0:12}$dirty)"
}

# fix_environment: the time that all files get, the order of sorted names, and modes with which everybody may read.
fix_environment() {
    SOURCE_DATE_EPOCH=$(git log -1 --no-show-signature --format=%ct 2>/dev/null) || SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(date +%s)}
    export SOURCE_DATE_EPOCH LC_ALL=C.UTF-8 TZ=UTC
    umask 022
}

# fix_times DIRECTORY: of everything in it.
fix_times() { find "$1" -exec touch --no-dereference --date="@$SOURCE_DATE_EPOCH" {} +; }

# path_mappings: a line FROM=TO for each directory whose name could get into a program, as the place of a panic. The last match counts.
path_mappings() {
    local registry
    echo "$(pwd -P)=."
    echo "$(target_folder)=target"
    # The name of such a directory depends on the mirror.
    for registry in "${CARGO_HOME:-$HOME/.cargo}"/registry/src/*; do
        echo "$registry=registry"
    done
    # With the component rust-src, rustc names these files in place of those that the standard library was built from.
    echo "$(rustc --print sysroot)/lib/rustlib/src/rust=/rustc/$(rustc -vV | sed -n 's/^commit-hash: //p')"
}

# build_reproducibly ARGUMENT...: `cargo zigbuild` with these arguments.
build_reproducibly() {
    local mapping zig flags=
    zig=$(scripts/internal/python-venv zig)
    # Unpacks the dependencies, so that their directory exists.
    cargo tree --quiet --locked --workspace >/dev/null
    while read -r mapping; do
        flags+="'''--remap-path-prefix=$mapping''',"
    done < <(path_mappings)

    # `--config` adds to the rustflags of .cargo/config.toml, whereas the two variables would replace them.
    env -u RUSTFLAGS -u CARGO_ENCODED_RUSTFLAGS PATH="$zig/bin:$PATH" ARBITER_VERSION="$(version_with_commit)" CARGO_INCREMENTAL=0 \
        cargo-zigbuild zigbuild --locked --release --config "build.rustflags=[$flags]" "$@"
}
