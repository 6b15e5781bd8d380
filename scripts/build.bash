# Finds cargo, and builds and finds this project's programs. Scripts that need them load this file.

say() { echo "scripts/${0##*/}: $*" >&2; }

# require_cargo: finds it also for a user whose shell does not have it in PATH.
require_cargo() {
    if ! command -v cargo >/dev/null && [[ -x $HOME/.cargo/bin/cargo ]]; then
        PATH=$HOME/.cargo/bin:$PATH
    fi
    command -v cargo >/dev/null || { say "cargo not found. Install the Rust toolchain from https://rustup.rs"; exit 1; }
}

# share_builds: what all builds for development have in common, so that they share what they compile. Release builds don't call this.
# - scripts/rustc-wrapper compiles the workspace's own crates, if clippy is installed.
# - scripts/rustc-sdk-wrapper compiles the AWS SDK, unless you have a RUSTC_WRAPPER of your own. An empty one turns it off.
# - Only with `tokio_unstable` can the simulation set the seed of tokio's random choices. None of our other code uses this flag.
# - Only with `planted` can tests leave out guards (crates/arbiter-core/src/planted.rs).
# - Each crate is compiled whole, as one unit of code. That takes a third less time for an optimised crate. If you change code and build
#   again and again, set CARGO_INCREMENTAL=1.
# - The compiler's allocator uses huge pages where the kernel has them, which makes it faster.
share_builds() {
    local scripts
    scripts=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
    ! clippy-driver --version >/dev/null 2>&1 || export RUSTC_WORKSPACE_WRAPPER=$scripts/rustc-wrapper
    export RUSTC_WRAPPER=${RUSTC_WRAPPER-$scripts/rustc-sdk-wrapper}
    [[ ${CARGO_INCREMENTAL:-0} != 0 ]] || export CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_CODEGEN_UNITS=1
    export MALLOC_CONF=${MALLOC_CONF:-thp:always,metadata_thp:always}
    # A script can call another one that also calls this.
    [[ ${RUSTFLAGS:-} == *'--cfg planted'* ]] || export RUSTFLAGS="${RUSTFLAGS:-} --cfg tokio_unstable --cfg planted"
}

# build_programs NAME...: with the features of the whole workspace, like the tests, so that nothing is built twice.
build_programs() {
    require_cargo
    share_builds
    say "building (this takes some minutes the first time)"
    cargo build --locked --workspace "${@/#/--bin=}"
}

# target_folder: asks cargo, because CARGO_TARGET_DIR and cargo's configuration can change it.
target_folder() {
    require_cargo
    cargo metadata --locked --no-deps --format-version 1 | sed -n 's/.*"target_directory":"\([^"]*\)".*/\1/p'
}

# require_programs FOLDER NAME...: for scripts that can be told not to build.
require_programs() {
    local folder=$1 program
    shift
    for program in "$@"; do
        [[ -x $folder/$program ]] || { say "$folder/$program is not there; without --built this script builds it"; exit 1; }
    done
}
