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
          # Under sanitizers, process tests run one at a time. Together they could exceed a job's six hours.
          - sanitize TEST_SEED= QUARTER=1
          - sanitize TEST_SEED= QUARTER=2
          - sanitize TEST_SEED= QUARTER=3
          - sanitize TEST_SEED= QUARTER=4
          - tsan
          - faults
          - chaos MINUTES=30
          - fuzz FUZZ_SECONDS=600
          - s3-test-deps kube-tools image kind-up e2e
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/free-disk
      - run: .github/in-debian bash -c "PATH=$PWD/build/tools:\$PATH make ${{ matrix.targets }}"
