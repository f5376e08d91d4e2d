# Runs the steps of the release workflow that make a decision. A script stands in for GitHub's gh command.
# shellcheck disable=SC2016

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  TOP=$BATS_TEST_DIRNAME/../..
}

teardown() {
  place_teardown
}

step() { # NAME TAG
  local script
  script=$(sed -n "/- name: $1/,/^      - / s/^ \{10\}//p" "$TOP"/.github/workflows/release{-files,}.yml)
  GITHUB_REF_NAME=$2 sh -ec "${script:?}"
}

@test "the tag must be the version of the program" {
  cd "$TOP"
  step 'Check the tag' "v$(dex-lock --version | cut -d' ' -f2)"
  run -1 step 'Check the tag' v0.0.1
  [[ $output == 'The tag is v0.0.1, but '* ]]
}

@test "intact files are attached to a new or an existing release" {
  write_script gh <<<'if [ "$2" = view ]; then test -e ../exists; else echo "gh $*"; fi'
  "$TOP/packaging/release" --shell-only --output dist
  cd dist
  run -0 step 'Attach the files' v1.2.3
  [[ $output == *'gh release create v1.2.3 '*./dex-lock-sh-* && $output == *./SHA256SUMS* ]]
  touch ../exists
  run -0 step 'Attach the files' v1.2.3
  [[ $output == *'gh release upload v1.2.3 '*./dex-lock-sh-* ]]
  truncate -s 1 ./*.tar
  run -1 step 'Attach the files' v1.2.3
  [[ $output != *'gh release'* ]]
}
