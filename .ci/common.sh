# shellcheck shell=bash
# What the scripts of this folder share. Sourcing it goes to the top of the repository, and finds what .ci/install brings.
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit

tools=${TMPDIR:-/tmp}/reprise-ci-peers
export host
host=$(rustc -vV | sed -n 's/^host: //p')
# At the end: tests that need any Redis take Debian's, which is the oldest that is supported.
for tool in redis-server valkey-server kubernetes-helm docker-compose cargo-audit actionlint python usr; do
    PATH=$PATH:$tools/$tool/bin
done
export REPRISE_PYTHON=$tools/python/bin/python NODE_PATH=$tools/node/node_modules
export REPRISE_PYTHON_SEARCH=$tools/python-search/bin/python REPRISE_PYTHON_LLAMA_INDEX=$tools/python-llama-index/bin/python

# skip WHAT: a check is left out for want of WHAT. Fails unless .ci/allowed-skips lists it.
skip() {
    if ! grep "^$1: " .ci/allowed-skips | sed 's/^/skipped: what needs /' | grep .; then
        echo "this needs $1: CI skips only what .ci/allowed-skips lists" >&2
        return 1
    fi
}

# without_c TARGET COMMAND...: runs Cargo without compiling C, which takes long, and which a check does not need.
without_c() {
    local target=${1//-/_}
    env "CC_$target=true" "CXX_$target=true" "AR_$target=$PWD/.ci/empty-ar" "${@:2}"
}

# package_crates [OPTION]...: `cargo package` for each crate that may be published.
package_crates() {
    local options=(--quiet --locked --workspace --target-dir target/crates) manifest
    for manifest in $(git grep -l '^publish = false' -- '*Cargo.toml'); do
        options+=(--exclude "$(sed -n '/^name = /{s/.*"\(.*\)"/\1/p;q}' "$manifest")")
    done
    cargo package "${options[@]}" "$@"
}
