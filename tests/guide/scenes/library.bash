# shellcheck shell=bash

varies '"version":"[^"]+"'
varies '"(?:token|nightly)":\d'
varies '"(?:pid|remaining_ms|deadline_ms|valid_ms)":\d+'
varies '"in_container":(?:true|false)'

# The agent exits once the page has closed its input.
finish() {
  local input=${COPROC[1]-}
  if [[ $input == [0-9]* ]]; then exec {input}>&-; fi
  wait
}
