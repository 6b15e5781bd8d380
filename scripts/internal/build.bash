# Finds cargo, and builds and finds this project's programs. Scripts that need them load this file.

say() { echo "scripts/${0##*scripts/}: $*" >&2; }

# require_cargo: finds it also for a user whose shell does not have it in PATH.
require_cargo() {
    if ! command -v cargo >/dev/null && [[ -x $HOME/.cargo/bin/cargo ]]; then
        PATH=$HOME/.cargo/bin:$PATH
    fi
    command -v cargo >/dev/null || { say "cargo not found. Install the Rust toolchain from https://rustup.rs"; exit 1; }
}

# build_programs NAME...: with the features of the whole workspace, like the tests, so that nothing is built twice.
# The variable `cargo_profile` can name another profile than that of the tests.
build_programs() {
    require_cargo
    say "building (this takes some minutes the first time)"
    cargo build --locked --workspace --profile "${cargo_profile:-dev}" "${@/#/--bin=}"
}

# build_release: the optimised programs that the benchmarks and the release gate share.
build_release() {
    cargo build --locked --release --workspace --bin arbiterd --bin arbiterctl --bin arbiter-lab --bin arbiter-bench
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
