name: Free disk space
description: >-
  Deletes the runner's SDKs that no job uses. A runner may start with 54 of 72 GB used, and the Kubernetes cases refuse a disk
  above 82 %. Every job that compiles runs this after its checkout.

runs:
  using: composite
  steps:
    # A self-hosted runner keeps its files.
    - if: runner.environment == 'github-hosted'
      shell: bash
      run: |
        printf '%s\n' /opt/hostedtoolcache /usr/local/.ghcup /usr/local/lib/android /usr/share/dotnet /usr/share/swift |
          sudo xargs --max-args=1 --max-procs=0 rm -rf
        df -h /
