# Checks the workflows of docs/recipes.md with actionlint, and runs them with act.
# shellcheck disable=SC2016,SC2154

bats_require_minimum_version 1.5.0
load ci_services.bash
load ../lib/missing.bash

setup() {
  PATH=$PATH:${DEXLOCK_TOOLS:-$TOP/build/tools}/actions/bin
  hash act actionlint 2>/dev/null || skip_missing "act or actionlint is not installed"
  ci_setup
  git init -q repository
  cd repository || return
  mkdir -p .github/workflows action/packaging
  cp "$TOP/action.yml" action
  cp -r "$TOP/packaging/github-action" action/packaging
  recipe_block 'GitHub Actions' 2 >.github/workflows/job.yml
  sed -i 's|s3://.*|${{ vars.DEXLOCK_SERVERS }}|' .github/workflows/job.yml
  { sed '/^jobs:/,$d' .github/workflows/job.yml && recipe_block 'GitHub Actions' 3; } >.github/workflows/run.yml
  for steps in 1:install 4:container; do
    {
      sed '/checkout/q' .github/workflows/job.yml
      recipe_block 'GitHub Actions' "${steps%:*}" | sed 's/^/      /'
    } >".github/workflows/${steps#*:}.yml"
  done
  sed -i 's|OWNER/dex-lock@.*|./action|; /archive:/d; /sha256:/d; s/ubuntu-latest/self-hosted/' .github/workflows/*
  # Unlike the published action, a local copy needs a checkout in every job.
  sed -i '/^  cleanup:/,$ s|steps:|&\n      - uses: actions/checkout@v4|' .github/workflows/run.yml
  for script in deploy.sh smoke-test.sh; do
    write_script "$script" <<<"echo \"\$DEXLOCK_AS\" >>'$PLACE/journal'; env >'$PLACE/env'; [ ! -e '$PLACE/broken-$script' ]"
    cp "$PLACE/bin/$script" .
  done
}

teardown() {
  place_teardown
}

needs_namespace() {
  unshare --net true 2>/dev/null || skip "act runs only in a network namespace, which needs root"
}

# act looks for the host's external address even in offline mode, so it gets no network.
run_workflow() { # NAME
  # This stands in for Amazon's login action, and uses the role as the key.
  mkdir -p login
  cat >login/action.yml <<'END'
inputs: {role-to-assume: {}, aws-region: {}, role-duration-seconds: {}}
runs:
  using: composite
  steps:
    - shell: sh
      run: printf 'AWS_%s=${{ inputs.role-to-assume }}\n' ACCESS_KEY_ID SECRET_ACCESS_KEY SESSION_TOKEN >>"$GITHUB_ENV"
END
  sed -i 's|aws-actions/.*|./login|' .github/workflows/*
  ACT_DISABLE_VERSION_CHECK=1 XDG_CACHE_HOME=$PLACE/cache within "$PATIENCE" unshare --net \
    act -W ".github/workflows/$1.yml" -P self-hosted=-self-hosted --action-offline-mode --no-cache-server \
    --container-daemon-socket - --env GITHUB_REPOSITORY=acme/shop --var "DEXLOCK_SERVERS=unix:$PLACE/a.sock"
}

@test "actionlint accepts the action and the workflows, and knows the inputs" {
  actionlint
  (cd "$TOP" && actionlint .github/workflows/*.yml)
  sed -i 's/wait:/wiat:/' .github/workflows/job.yml
  run -1 actionlint
  [[ $output == *'input "wiat" is not defined'* ]]
}

@test "act: each job of a matrix has its own key, and releases the lock after a failure" {
  needs_namespace
  sed -i 's/^  deploy:/&\n    strategy: {fail-fast: false, matrix: {part: [1, 2]}}/' .github/workflows/job.yml
  touch "$PLACE/broken-deploy.sh"
  run -1 run_workflow job
  echo "$output"
  [ "$(sort -u "$PLACE/journal" | grep -c ^github-)" = 2 ]
  [ "$(grep -c '^DEXLOCK_AWS_.*role/locks$' "$PLACE/env") $(grep -c '^AWS_.*role/deploy$' "$PLACE/env")" = '3 3' ]
  is_free
}

@test "act: the action installs the program for a single command" {
  needs_namespace
  cd "$PLACE"
  serve_archive
  cd repository
  sed -i "s|^\\( *\\)mode: install|&\\n\\1archive: $PLACE/release.tar.gz\\n\\1sha256: $checksum|" .github/workflows/install.yml
  run_workflow install
  [ "$(xargs <"$PLACE/calls")" = '--version run' ]
  [ -e "$PLACE/journal" ]
}

@test "act: the jobs of a run share one key, and the last job releases the lock after a failure" {
  needs_namespace
  touch "$PLACE/broken-smoke-test.sh"
  run -1 run_workflow run
  echo "$output"
  [[ $(uniq -c "$PLACE/journal") == *' 2 github-'* ]]
  is_free
}
