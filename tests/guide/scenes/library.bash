# shellcheck shell=bash

varies '"version":"[^"]+"'
varies '"(?:token|nightly)":\d'
varies '"(?:pid|remaining_ms|deadline_ms)":\d+'

# The agent exits once the page has closed its input.
finish() {
  local input=${COPROC[1]-}
  if [[ $input == [0-9]* ]]; then exec {input}>&-; fi
  wait
}
