# Builds the release files for a tag such as v1.2.3, and attaches them to the GitHub release of that tag.
name: release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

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
          dex-lock run --try release -- true
      - uses: actions/upload-artifact@v4
        with:
          name: release-files
          path: build/dist
          if-no-files-found: error

  # Only this job may write to the repository, and it runs nothing from the build.
  publish:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release-files
      # The release already exists if the tag was created on GitHub's release page. Published files are never replaced.
      - name: Attach the files
        run: |
          sha256sum --check SHA256SUMS
          if gh release view "$GITHUB_REF_NAME" >/dev/null; then
            gh release upload "$GITHUB_REF_NAME" ./*
          else
            gh release create "$GITHUB_REF_NAME" ./* --verify-tag --title "dex-lock ${GITHUB_REF_NAME#v}" \
              --notes "See the [changelog]($GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md)."
          fi
