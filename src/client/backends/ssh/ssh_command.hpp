// The command line that reaches a lock server through the system's ssh, and what its end means.
//
// The user's own ssh set-up stays in force: ~/.ssh/config, agents, jump hosts, known_hosts. Only
// what would break a connection without a terminal is fixed, see ssh_argv.
//
// Threads: plain functions. They also read $DEXLOCK_SSH and the local user's name.
// Never does: start a process, or resolve a host name.
#pragma once

#include <chrono>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "dexlock/error.hpp"
#include "net/line_process.hpp"

namespace dexlock {

struct SshTarget {
  std::string user_host;                  // "host" or "user@host", as ssh takes it
  std::optional<int> port;                // wins over a port in sshopt
  std::string shown;                      // what messages call this server; user_host if empty
  std::vector<std::string> program = {};  // If this is empty, ssh_program() is used.
};

// Returns the words of $DEXLOCK_SSH, or "ssh".
[[nodiscard]] std::vector<std::string> ssh_program();
// Returns the absolute path of a program that PATH leads to, or an empty string.
[[nodiscard]] std::string find_ssh_program(const std::string& name);

// bad_config for words that are no options or would break the connection. A stray word would be
// taken for the host, and another host would be locked without a word. Some options end the
// connection before it begins, or leave stdin to nobody.
Result<void> check_sshopt(const std::vector<std::string>& sshopt);

// Returns the key files that `sshopt` names with -i.
[[nodiscard]] std::vector<std::filesystem::path> key_files(const std::vector<std::string>& sshopt);

// The words to run. `remote_command` is one word for ssh, read by the login shell of the other
// side.
//
// ssh takes the first value it sees of an -o option, and the last of a plain flag, so the order is:
//   fixed  -o BatchMode=yes -o ClearAllForwardings=yes [-p PORT]
//   sshopt
//   defaults, unless sshopt said otherwise
//          -o ConnectTimeout -o ServerAliveInterval=5 -o ServerAliveCountMax=3
//          -o LogLevel=VERBOSE
//          -o ControlMaster=no
//   fixed  -T -a -x -- USER_HOST REMOTE_COMMAND
// ClearAllForwardings: a LocalForward for this host in the user's configuration would fail the
// second connection. It does not reach ProxyJump or ProxyCommand, which run an ssh of their own.
// LogLevel=VERBOSE: at a lower level, a failure of a jump host looks like one of the server, or the
// server's banner looks like an error message.
// ControlMaster=no: a running master is used, but this connection, which may be killed any time,
// never becomes the master of the user's other sessions.
//
// ssh ends a connection that is silent for `silence_limit`, or for 15 s if that is longer.
//
// Errors: bad_config for a host that ssh could take for an option or that has blanks or control
// bytes, for a port out of range, and for what check_sshopt refuses; bad_argument for an empty
// remote command.
Result<std::vector<std::string>> ssh_argv(const SshTarget& target,
                                          const std::vector<std::string>& sshopt,
                                          std::string_view remote_command,
                                          std::chrono::seconds connect_timeout,
                                          std::chrono::seconds silence_limit = {});

// These two take the result of ssh_argv(). The options go last, because the last -S counts.
[[nodiscard]] std::vector<std::string> with_ssh_options(std::vector<std::string> argv,
                                                        const std::vector<std::string>& options);
// This command logs in to the last jump host as ssh would. `jumps` is ProxyJump from `ssh -G`.
[[nodiscard]] std::vector<std::string> ssh_jump_argv(const std::vector<std::string>& argv,
                                                     std::string jumps);

// Returns true if ssh's error output says that the server itself has accepted the login.
[[nodiscard]] bool has_logged_in(std::string_view error_text);

// Returns true if ssh's error output says that one of its time limits has passed.
[[nodiscard]] bool is_ssh_timeout(std::string_view error_text);

// Returns true if ssh has ended because its connection to the server was closed or reset.
[[nodiscard]] bool is_ssh_reset(const ProcessEnd& end, bool has_output);

// One line that names the server, the reason and the remedy. bad_config: somebody has to change
// something first (host key, login, name, options, no shell). no_quorum: this server cannot be
// reached or does not serve now, another try may succeed. `printed`: the last line that came from
// there in place of a greeting.
Error explain_ssh_end(const SshTarget& target, const ProcessEnd& end,
                      std::string_view printed = {});

// The stage at which a login was refused, judging by ssh's raw error output. `none` covers all
// other failures, such as a server that cannot be reached.
enum class LoginRefusal { none, handshake, credentials };
[[nodiscard]] LoginRefusal login_refusal(std::string_view error_text);

// The error for a login that is not attempted because of an earlier refusal.
[[nodiscard]] Error explain_login_pause(const SshTarget& target, std::string_view error_text,
                                        std::chrono::seconds pause);

// Returns what to add to a message about a silent server if the login has not been started yet.
[[nodiscard]] std::string explain_login_wait(const SshTarget& target);
// Returns what to add to that message if the login has started late.
[[nodiscard]] std::string explain_login_delay(std::chrono::seconds delay);

// What to add to a message that says that nothing has greeted yet: what came instead, and where to
// look. `error_text`: of ssh, raw.
std::string explain_silence(const SshTarget& target, std::string_view printed,
                            std::string_view error_text);

}  // namespace dexlock
