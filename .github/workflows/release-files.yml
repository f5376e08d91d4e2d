# Builds the release files and tries one of them. This runs for each release, and every night.
name: release-files

on:
  workflow_call:

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: debian:12
      options: --init
    steps:
      - name: Install Git and Python
        run: |
          apt-get -q update
          apt-get -q install -y --no-install-recommends ca-certificates git python3
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Check the tag
        if: github.ref_type == 'tag'
        run: |
          version=$(cd packaging && python3 -Bc 'from release_files import sources; print(sources.checked_version())')
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "The tag is $GITHUB_REF_NAME, but the sources have version $version. See the release checklist in HACKING.md." >&2
            exit 1
          fi
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Build the files
        run: |
          packaging/install-packages cross
          DEXLOCK_JOBS=$(nproc) packaging/release
      - name: Install the archive and take a lock
        run: |
          tar -xzf build/dist/dex-lock-*-linux-x86_64.tar.gz -C /usr/local --strip-components=1
          DEXLOCK_LOCAL=1 dex-lock run --try release -- true
      - uses: actions/upload-artifact@v4
        with:
          name: release-files
          path: build/dist
          if-no-files-found: error
