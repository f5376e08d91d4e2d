one_store
mkdir srv
stands_for /srv/data "$PLACE/srv/data"
write_script make-report <<<'echo report written'
