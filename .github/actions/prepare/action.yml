name: Prepare
description: Installs what .ci/install needs in the image of Rust.

runs:
  using: composite
  steps:
    - uses: actions/setup-node@v7
      with:
        node-version: 26
    - uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
    - shell: bash
      run: |
        git config --global --add safe.directory "$PWD"
        rustup component add clippy rustfmt
        apt-get update -qq
        apt-get install -y -qq python3-venv
