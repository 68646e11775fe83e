# The checks that take hours. They run each night, and before each release.
name: Nightly

"on":
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  long:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container: &container
      image: rust:1.100-bookworm
      # The tests make namespaces for networks and mounts, and need a first process that reaps orphans.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/prepare
      - run: .ci/run-long

  nightly:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container: *container
    steps:
      - uses: actions/checkout@v7
      - uses: actions/checkout@v7
        with:
          repository: redis/redis
          # .ci/run-nightly says how many tests of this commit must pass.
          ref: 4f8cdc2a1ea53e42955af758aabffee67cb455dd
          path: target/redis
      - uses: ./.github/actions/prepare
      - run: .ci/run-nightly target/redis
