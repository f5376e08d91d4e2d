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
  # Each part has its own job, so that they run side by side.
  plan:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - id: list
        run: |
          case $GITHUB_EVENT_NAME in
            push | pull_request) parts=$(./test --ci --list) ;;
            *) parts=$(.ci/nightly --list) ;;
          esac
          echo "parts=$(jq -cRn '[inputs]' <<<"$parts")" >>"$GITHUB_OUTPUT"

  test:
    needs: plan
    runs-on: ubuntu-latest
    timeout-minutes: ${{ (github.event_name == 'push' || github.event_name == 'pull_request') && 60 || 355 }}
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.plan.outputs.parts) }}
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
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Test the change
        if: github.event_name == 'push' || github.event_name == 'pull_request'
        run: .ci/run ${{ matrix.part }}
      - name: Run the long tests and new simulator seeds
        if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: .ci/nightly ${{ matrix.part }}

  platforms:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    uses: ./.github/workflows/platforms.yml

  release-files:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    uses: ./.github/workflows/release-files.yml

  # The macOS program is built on Linux, with the same script as the programs that are released.
  build-macos:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container: debian:12
    steps:
      - name: Install Git
        run: apt-get -q update && apt-get -q install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Build the program
        run: packaging/install-packages cross && packaging/cross-build aarch64-macos
      - uses: actions/upload-artifact@v4
        with:
          name: macos-program
          path: build/cross/aarch64-macos/bin/dex-lock
          retention-days: 1

  macos:
    needs: build-macos
    runs-on: macos-15
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          name: macos-program
      - name: Verify the port
        run: chmod +x dex-lock && tests/verify-port ./dex-lock
