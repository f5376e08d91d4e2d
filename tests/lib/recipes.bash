# Reads docs/recipes.md, so that the tests run what the page shows.

TOP=${BASH_SOURCE[0]%/*}/../..

# Prints the section whose heading contains TEXT.
recipe() { # TEXT
  awk -v text="$1" '/^## / { inside = index($0, text) } inside' "$TOP/docs/recipes.md"
}

# Prints the Nth code block of that section, and fails if there is none.
recipe_block() { # TEXT N
  recipe "$1" | awk -v n="$2" '/^```/ { fences++; next } fences == 2 * n - 1 { print; found = 1 } END { exit !found }'
}
