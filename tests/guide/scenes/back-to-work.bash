# shellcheck shell=bash
# The node has its own conf and temp directories, and links to the commands.

three_servers
mkdir -p dex-lock/temp
ln -s "$DEXLOCK_CONF" dex-lock/conf
ln -s "$(cd "$DEXLOCK_BIN/../libexec/dex-lock/compat" && pwd)"/dex-* dex-lock/
eventually dex-lock run --try warm-up -- true 2>/dev/null

# A grant that is confirmed too late is released, and repeated with the next token.
varies 'token \d\b'
varies 'term \d, seq \d, previous \S+'

# An SSH lock server has its store in the home directory.
before_try_the_commands_by_hand_4() {
  mkdir server-conf
  echo "dir:$HOME/.dex-lock" >server-conf/lock_servers
  DEXLOCK_CONF=$PWD/server-conf on_host server dex-lock run first-use -- true
  stands_for /home/locks "$HOME"
}
