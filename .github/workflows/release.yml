# Makes the files of a release for a tag, and keeps them as an artifact. It publishes nothing: see docs/internals/releasing.md.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  release:
    runs-on: ubuntu-latest
    # Whoever wants to reproduce the files needs the same versions of Rust, dpkg and rpm.
    container: rust:1.100.1-bookworm
    environment: release
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      # In a container, the checkout belongs to another user.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: scripts/lab packages --release
      - run: printenv SIGNING_KEY | gpg --batch --import
        env:
          SIGNING_KEY: ${{ secrets.SIGNING_KEY }}
      - run: scripts/release --version "${GITHUB_REF_NAME#v}" --key "$FINGERPRINT" --out target/publish
        env:
          FINGERPRINT: ${{ vars.SIGNING_KEY_FINGERPRINT }}
      - uses: actions/upload-artifact@v6
        with:
          name: route-arbiter-${{ github.ref_name }}
          path: target/publish
          if-no-files-found: error
