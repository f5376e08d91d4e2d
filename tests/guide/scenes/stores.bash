# shellcheck shell=bash
# What the scenes of etcd, PostgreSQL, Kubernetes and S3 share.

export no_proxy='*' NO_PROXY='*'

# On a busy machine, a server may need longer to answer than status and doctor wait by default.
dex-lock() {
  case $1 in
    status | doctor) command dex-lock "$@" --patience "$PATIENCE" ;;
    *) command dex-lock "$@" ;;
  esac
}
