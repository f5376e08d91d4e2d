# The Debian build fails if an installed file belongs to no package. This test finds such files without that build.

bats_require_minimum_version 1.5.0

@test "every installed program and document is in a Debian package, or is listed as left out" {
  local debian=$BATS_TEST_DIRNAME/../../packaging/debian pattern
  cd "$BATS_TEST_TMPDIR"
  cmake --install "${DEXLOCK_BIN%/bin}" --prefix "$PWD/usr" >/dev/null
  [ -x usr/bin/dex-lock ]
  # lintian rejects Git's files, and the builder's own configuration may contain passwords.
  run -0 find usr/share/doc -name '.git*' -o -path '*/dex-lock/conf/*' ! -name '*.sample'
  [ -z "$output" ]
  while read -r pattern _; do
    # shellcheck disable=SC2086  # The shell expands the pattern.
    if [[ $pattern == usr/* ]]; then rm -rf $pattern; fi
  done < <(cat "$debian"/*.install "$debian/not-installed")
  # The libraries are not checked, because their names depend on the options of the build.
  run -0 find usr/bin usr/libexec usr/share ! -type d
  echo "not listed in packaging/debian: $output"
  [ -z "$output" ]
}
