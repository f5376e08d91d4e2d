for port in 7411 7412 7413; do
  stands_for "127.0.0.1:$port" "127.0.0.1:$("$TOP/tests/lib/free-port")"
done
