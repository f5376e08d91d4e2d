# Reads "Set up a nightly job with an alert" in docs/jobs.md, so that the tests run what the page shows.

JOBS_PAGE=${BASH_SOURCE[0]%/*}/../../docs/jobs.md

# Prints the code block of the step with the given number. Of a console block, it prints only the commands.
printed_step() {
  awk -v step="$1." '
    /^## / { section = /Set up a nightly job with an alert/ }
    /^### / { current = $2 }
    /^```/ { code = !code; console = /console/; next }
    section && code && current == step && (!console || sub(/^\$ /, "")) { print }
  ' "$JOBS_PAGE"
}

# Prints a time zone in which it is about noon. There, the night's grace period is over and the next run is far away.
zone_at_noon() {
  printf 'Etc/GMT%+d\n' "$(($(date -u +%-H) - 12))"
}
