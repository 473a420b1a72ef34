name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    runs-on: ubuntu-24.04
    # Each run starts without caches, and the runners of a private repository have two cores.
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/free-disk
      - run: .github/in-debian .ci/run
        env:
          # A push has no base, so it runs all stages.
          CI_BASE: ${{ github.event.pull_request.base.sha }}
          CI_MINUTES: 280
