# The commands of docs/tutorial.md print what the page shows.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
}

teardown() {
  place_teardown
}

@test "the tutorial works as it is written, and leaves nothing behind" {
  local page=$BATS_TEST_DIRNAME/../../docs/tutorial.md
  run "$BATS_TEST_DIRNAME/follow-page" "$page" "$PATIENCE"
  echo "$output"
  [ "$output" = "$(grep -c '^\$ ' "$page") commands" ]
  [ -z "$(ls -A "$HOME")" ]
}
