one_store
write_script deploy.sh <<<'echo deploying to staging'
ln -s bin/deploy.sh .

before_reserve_any_free_environment() {
  dex-lock reserve test1 --as pipeline-79 --note "release 4.1"
}
