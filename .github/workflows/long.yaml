# The runs that are too long for every change. They draw new seeds.
name: Long runs

on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  run:
    strategy:
      fail-fast: false
      matrix:
        targets:
          - test-full TEST_SEED=
          - sim
          - mutants
          - sanitize TEST_SEED=
          - tsan
          - faults
          - chaos MINUTES=30
          - fuzz FUZZ_SECONDS=600
          - kube-tools image kind-up e2e
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: .github/in-debian bash -c "PATH=$PWD/build/tools:\$PATH make ${{ matrix.targets }}"
