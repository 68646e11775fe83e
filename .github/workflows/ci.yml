# Runs the checks of each change. For a tag such as v1.2.3 it also runs the nightly ones, and then makes the release's files
# and attaches them to a draft.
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
      - uses: ./.github/actions/prepare
      - run: .ci/run

  version:
    if: startsWith(github.ref, 'refs/tags/v')
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
      - run: .ci/check-version "$GITHUB_REF_NAME"

  nightly:
    needs: version
    uses: ./.github/workflows/nightly.yml

  release:
    needs: [check, nightly]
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
        run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes target/packages/*
