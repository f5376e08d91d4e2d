# What native lock servers on TCP, and their clients, need.
#
#   free_port                  prints a port of this machine
#   authority NAME             $PLACE/NAME.pem and .key sign certificates
#   certificate NAME CA [SUBJECT-ALTERNATIVE-NAME]
#                              $PLACE/NAME.pem and .key, signed by CA
#   shown NAME                 what clients show from now on
#
# Must be sourced by a bats file (bash), after place.bash.

# RSA keys are slow to generate, so only serve.bats uses them.
NEW_KEY=(-newkey ec -pkeyopt ec_paramgen_curve:P-256)

free_port() {
  "${BASH_SOURCE[0]%/*}/free-port"
}

certificate() {
  openssl req "${NEW_KEY[@]}" -nodes -subj "/CN=$1" -keyout "$PLACE/$1.key" -out "$PLACE/$1.csr" 2>/dev/null
  openssl x509 -req -in "$PLACE/$1.csr" -CA "$PLACE/$2.pem" -CAkey "$PLACE/$2.key" -CAcreateserial \
    -days "${DAYS-365}" -out "$PLACE/$1.pem" -extfile <(echo "subjectAltName=${3-DNS:$1}") 2>/dev/null
}

authority() {
  openssl req -x509 "${NEW_KEY[@]}" -nodes -days "${AUTHORITY_DAYS-365}" -subj "/CN=$1" -keyout "$PLACE/$1.key" \
    -out "$PLACE/$1.pem" 2>/dev/null
}

shown() {
  printf 'tls_certificate %s\ntls_key %s\ntls_authority %s\n' "$PLACE/$1.pem" "$PLACE/$1.key" \
    "$PLACE/ca.pem" >"$PLACE/conf/options"
}
