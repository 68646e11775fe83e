# Runs all checks. For a tag such as v0.1.0 it then makes the release's files, and attaches them to a draft.
name: CI

"on":
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: rust:1.100-bookworm
      # The tests make namespaces for networks and mounts, and need a first process that reaps orphans.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Install what .ci/install needs
        run: |
          git config --global --add safe.directory "$PWD"
          rustup component add clippy rustfmt
          apt-get update -qq
          apt-get install -y -qq python3-venv
      - run: .ci/run

  release:
    if: startsWith(github.ref, 'refs/tags/v')
    needs: check
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install 1.100 --profile minimal --component llvm-tools && rustup default 1.100
      - run: deploy/release
      - name: Attach the files to a draft
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          # The tag must name the version that was built.
          test -e "target/packages/reprise-${GITHUB_REF_NAME#v}-source.tar.gz"
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes target/packages/*
