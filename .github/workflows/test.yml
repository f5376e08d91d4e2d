# Runs .ci/run for every change, and .ci/nightly every night or on request.
name: test

on:
  push:
  pull_request:
  schedule:
    - cron: "17 2 * * *"  # This is UTC. GitHub often delays runs that start on the hour.
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ (github.event_name == 'push' || github.event_name == 'pull_request') && 60 || 330 }}
    container:
      image: debian:12
      # The tests mount file systems and create namespaces and cgroups, which takes a privileged container.
      # They also kill parent processes, so the container needs an init process that reaps the orphans.
      options: --privileged --init
    steps:
      # Without Git, the checkout has no history, which clang-tidy and the upgrade tests need.
      - name: Install Git
        run: |
          apt-get -q update
          apt-get -q install -y --no-install-recommends ca-certificates git
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Test the change
        if: github.event_name == 'push' || github.event_name == 'pull_request'
        run: .ci/run
      - name: Run the long tests and new simulator seeds
        if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: .ci/nightly
