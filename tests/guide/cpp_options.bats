# The C++ reference has a row for every member of the library's option structs.

bats_require_minimum_version 1.5.0

setup() {
  cd "$BATS_TEST_DIRNAME/../.." || return
  PAGE=docs/reference/cpp.md
}

# Prints "STRUCT MEMBER" for each data member of the option structs in these headers.
members() {
  python3 -S - "$@" <<'END'
import re, sys
STRUCT = r"^struct (?:DEXLOCK_API )?(\w+Options|\w+Settings|Waiting|Sharing|WorkPlace|KeeperUse) \{(.*?)^\};"
for path in sys.argv[1:]:
    with open(path, encoding="utf-8") as file:
        text = re.sub(r"//.*", "", file.read())
    for struct, body in re.findall(STRUCT, text, re.MULTILINE | re.DOTALL):
        body = re.sub(r"^  struct .*?^  \};", "", body, flags=re.MULTILINE | re.DOTALL)  # A nested type is no member.
        for declaration in map(str.strip, body.split(";")):
            if declaration and not declaration.startswith(("enum ", "friend ", "using ")):
                print(struct, re.split(r"[={]", declaration)[0].split()[-1])
END
}

# Prints "STRUCT MEMBER" for each table row under the heading STRUCT.
rows() { # PAGE
  awk -F'`' '/^#/ { heading = $0; sub(/^#+ /, "", heading) } /^\| `/ { print heading, $2 }' "$1"
}

check_page() { # PAGE HEADER...
  local found missing
  found=$(members "${@:2}") || return
  missing=$(grep -vxFf <(rows "$1") <<<"$found") || return 0
  echo "$1 has no row for:"
  echo "$missing"
  return 1
}

@test "every member of an option struct is documented" {
  check_page "$PAGE" include/dexlock/*.hpp
}

@test "the members are found in every form of declaration" {
  run -0 members include/dexlock/*.hpp
  for known in 'LeaseOptions timeout' 'LeaseOptions on_lost' 'JobOptions latest' 'Waiting outage' 'Sharing mode' \
    'HoldOptions name' 'PruneOptions on_progress' 'DatabaseSettings failover_wait'; do
    grep -qx "$known" <<<"$output"
  done
}

@test "a missing row is reported, even if another struct has a member of that name" {
  sed '/^### ReserveOptions/,/^### OneShotOptions/{/^| `wait`/d}' "$PAGE" >"$BATS_TEST_TMPDIR/page"
  run -1 check_page "$BATS_TEST_TMPDIR/page" include/dexlock/*.hpp
  [ "${lines[*]:1}" = 'ReserveOptions wait' ]
}

@test "a new option struct is reported" {
  printf 'struct NewOptions {\n  int size = 0;\n};\n' >"$BATS_TEST_TMPDIR/new.hpp"
  run -1 check_page "$PAGE" "$BATS_TEST_TMPDIR/new.hpp"
  [ "${lines[1]}" = 'NewOptions size' ]
}
