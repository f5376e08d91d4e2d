# The manual is complete: it shows every command, its generated pages are current, and its site has no dead link.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/missing.bash

setup() {
  TOP=$BATS_TEST_DIRNAME/../..
  place_setup
}

teardown() {
  place_teardown
}

@test "every page with a console block is followed by pages.bats" {
  local page name
  while read -r page; do
    name=$(basename "${page,,}" .md)
    grep -qxE "  follow ($name|$name ${page#"$TOP"/})" "$BATS_TEST_DIRNAME/pages.bats" || {
      echo "pages.bats does not follow $page"
      false
    }
  done < <(grep -rlE '^ *```console' "$TOP/README.md" "$TOP/docs" --exclude-dir=internals)
}

# Fails unless a console block of the guide has each command. Standard input lists them, one on each line.
guide_shows() {
  local command
  sed -n '/^ *```console/,/^ *```$/s/^ *\$ / /p' "$TOP"/docs/*.md >typed
  while read -r command; do
    grep -qE "$(if [[ $command != *lock* ]]; then echo dex-lock; fi) $command( |$)" typed || {
      echo "no page of the guide shows $command"
      return 1
    }
  done
}

@test "the guide shows every command in a console block" {
  dex-lock --help --all | sed -nE '/^examples:/q; s/^  ([a-z-]+)  .*/\1/p' >commands
  [ "$(wc -l <commands)" -ge 38 ]
  guide_shows <commands
}

@test "the guide shows every action of failover in a console block" {
  dex-lock failover --help | sed -nE '/^actions:/,/^$/ { /same as/d; s/^  ([a-z-]+) .*/failover \1/p }' >actions
  [ "$(wc -l <actions)" -ge 11 ]
  guide_shows <actions
}

@test "the pages of the commands are what the program writes" {
  mkdir commands
  dex-lock manual --markdown commands
  diff -r "$TOP/docs/reference/commands" commands || {
    echo "To update them, run: dex-lock manual --markdown docs/reference/commands"
    false
  }
}

@test "the page of time limits agrees with the constants in the source" {
  "$BATS_TEST_DIRNAME/time-limits"
  sed 's/Its next write test | /&1/' "$TOP/docs/reference/time-limits.md" >wrong.md
  run -1 "$BATS_TEST_DIRNAME/time-limits" wrong.md
  [[ $output == kLiveWriteInterval* ]]
}

@test "the site builds, its links lead somewhere, and it loads nothing from other hosts" {
  python3 -c 'import mkdocs' 2>/dev/null || skip_missing "mkdocs is not installed"
  "$TOP/packaging/site" site
  "$BATS_TEST_DIRNAME/site-links" site
  grep -q 'Rerun last night' site/search/search_index.json
}

@test "the site is not built over other files" {
  mkdir other
  touch other/precious
  run -1 "$TOP/packaging/site" other
  [[ $output == *'has other files'* && -e other/precious ]]
}
