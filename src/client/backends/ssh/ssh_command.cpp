#include "client/backends/ssh/ssh_command.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <span>
#include <utility>

#include "base/fields.hpp"
#include "base/quoted_text.hpp"
#include "base/text.hpp"
#include "client/host/who_text.hpp"
#include "net/host_port.hpp"
#include "net/printable_line.hpp"
#include "os/signal_names.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kBlanks = " \t\r\n";
constexpr std::string_view kOptionsWithValue = "bceilmopBDEFIJLPQORSwW";  // of OpenSSH 9
constexpr int kSshOwnFailure = 255;  // ssh's status for its own failures; else the remote command's
constexpr int kShellCannotExec = 126;  // of a shell: found but may not be run
constexpr int kShellNotFound = 127;
constexpr std::ptrdiff_t kFinalWords = 3;  // They are: -- USER_HOST REMOTE_COMMAND
constexpr std::size_t kQuotedMax = 200;    // bytes of ssh's own words in a message
constexpr std::chrono::seconds kConnectTimeoutMax{3600};

std::string printable_ssh_text(std::string_view text) { return printable_line(text, kQuotedMax); }

std::string_view host_of(std::string_view user_host) {
  const std::size_t at = user_host.rfind('@');
  return at == std::string_view::npos ? user_host : user_host.substr(at + 1);
}

Result<void> check_target(const SshTarget& target) {
  const std::string_view whole = target.user_host;
  const std::string_view host = host_of(whole);
  const bool strange = std::ranges::any_of(whole, [](char c) { return is_control(c) || c == ' '; });
  if (host.empty() || strange || whole.starts_with('-') || host.starts_with('-') ||
      whole.starts_with('@')) {
    return fail(
        Errc::bad_config,
        fmt::format("lock server '{}' is not a valid host name for ssh; correct it in lock_servers",
                    printable_ssh_text(whole)));
  }
  if (target.port && (*target.port < 1 || *target.port > kPortMax)) {
    return fail(Errc::bad_config,
                fmt::format("lock server '{}' has port {}; use a port from 1 to {}",
                            printable_ssh_text(whole), *target.port, kPortMax));
  }
  return {};
}

std::unexpected<Error> bad_sshopt(std::string_view word, std::string_view reason) {
  return fail(Errc::bad_config,
              fmt::format("sshopt contains '{}', {}; remove it", printable_ssh_text(word), reason));
}

// One kind of failure of ssh itself. The first row one of whose texts is in ssh's stderr explains
// it, so what ssh says in addition to another message stands below that one.
struct Row {
  std::array<std::string_view, 5> texts;
  Errc code;
  std::string_view what;
  std::string_view remedy;  // {by_hand}, {forget_key}, {host}, {port}, {user}
};

constexpr std::array<std::string_view, 5> kClosedTexts{
    "Connection closed by", "Connection reset by", "closed by remote host", "Broken pipe",
    "kex_exchange_identification"};

constexpr Row kRows[] = {
    {{"HOST IDENTIFICATION HAS CHANGED", "has changed and you have requested strict"},
     Errc::bad_config,
     "its host key has changed, or a different machine is responding at its address",
     "find out why; if the new key is correct, run `{forget_key}` and then `{by_hand}` once as "
     "{user}"},
    {{"REVOKED HOST KEY"},
     Errc::bad_config,
     "its host key is marked as revoked",
     "give the server a new host key, then run `{by_hand}` once as {user}"},
    {{"Host key verification failed", "host key is known for"},
     Errc::bad_config,
     "its host key is not known on this machine",
     "run `{by_hand}` once as {user}, verify the fingerprint, and answer yes"},
    {{"UNPROTECTED PRIVATE KEY FILE"},
     Errc::bad_config,
     "ssh refuses a private key that other users can read",
     "run `chmod 600` on that key file"},
    {{"Too many authentication failures"},
     Errc::bad_config,
     "it refused the login: too many keys were offered",
     "select one key with `-o IdentitiesOnly=yes -i KEYFILE` in the sshopt file"},
    {{"Permission denied ("},
     Errc::bad_config,
     "it refused the login",
     "add the public key of {user} to authorized_keys on the server (ssh-copy-id), and check as "
     "that user that `{by_hand}` logs in without any prompt"},
    {{"Temporary failure in name resolution"},
     Errc::no_quorum,
     "its host name cannot be resolved at the moment",
     "check this machine's network and DNS"},
    {{"Could not resolve hostname"},
     Errc::bad_config,
     "its host name cannot be resolved",
     "correct it in lock_servers, or add it to DNS, /etc/hosts or ~/.ssh/config"},
    {{"Cannot execute command-line and remote command"},
     Errc::bad_config,
     "the ssh configuration sets RemoteCommand for this host",
     "add `-o RemoteCommand=none` to the sshopt file"},
    {{"onfiguration option", "unknown option", "usage: ssh", "Bad owner or permissions on",
      "command-line line "},
     Errc::bad_config,
     "ssh rejected its options",
     "correct the sshopt file or ~/.ssh/config"},
    {{"No user exists for uid"},
     Errc::bad_config,
     "ssh does not run for a user ID that has no account",
     "add this user ID to /etc/passwd, or run as a user that is listed there"},
    {{"Unable to negotiate"},
     Errc::bad_config,
     "the server and the local ssh client have no algorithm in common",
     "upgrade the older of the two, or enable an algorithm with -o in the sshopt file"},
    {{"Connection refused"},
     Errc::no_quorum,
     "no ssh server accepts connections on port {port}",
     "start sshd on {host}, or correct the port"},
    {{"timed out during banner"},
     Errc::no_quorum,
     "it does not respond to SSH",
     "if it is a native server, write tcp:// before its address; otherwise check sshd on {host}"},
    {{"Connection timed out", "Operation timed out", "Timeout, server"},
     Errc::no_quorum,
     "it does not respond",
     "check that {host} is up and that no firewall blocks port {port}"},
    {{"No route to host", "Network is unreachable", "Host is down"},
     Errc::no_quorum,
     "there is no network route to it",
     "check this machine's network and routes, and that {host} is up"},
    {kClosedTexts, Errc::no_quorum, "it closed the connection",
     "check the sshd log on {host}; common causes are MaxStartups, PerSourcePenalties, a reboot, "
     "or a firewall"},
};

// Without the control bytes and the blanks around it.
std::string clean_line(std::string_view line) {
  std::string out = printable_ssh_text(line);
  out.erase(0, std::min(out.find_first_not_of(' '), out.size()));
  while (out.ends_with(' ')) {
    out.pop_back();
  }
  return out;
}

bool is_chatter(std::string_view line) {
  constexpr std::string_view starts[] = {"debug1:",
                                         "debug2:",
                                         "debug3:",
                                         "Pseudo-terminal will not",
                                         "Warning: Permanently added",
                                         "Transferred: ",
                                         "Bytes per second",
                                         "** WARNING: connection is not using a post-quantum",
                                         "** This session may be vulnerable",
                                         "** The server may need to be upgraded"};
  return line.empty() || std::ranges::all_of(line, [](char c) { return c == '@' || c == '*'; }) ||
         std::ranges::any_of(starts,
                             [&](std::string_view start) { return line.starts_with(start); });
}

// The last line of `text` that has `needle` in it (any line if empty) and says something.
std::string last_line(std::string_view text, std::string_view needle) {
  while (!text.empty()) {
    const std::size_t newline = text.rfind('\n');
    const std::size_t begin = newline == std::string_view::npos ? 0 : newline + 1;
    const std::string_view line = text.substr(begin);
    if (line.find(needle) != std::string_view::npos) {
      std::string cleaned = clean_line(line);
      if (!is_chatter(cleaned)) {
        return cleaned;
      }
    }
    text = text.substr(0, newline == std::string_view::npos ? 0 : newline);
  }
  return {};
}

std::string fill_in(std::string_view remedy, const SshTarget& target) {
  const std::string user_host = printable_ssh_text(target.user_host);
  const std::string host = printable_ssh_text(host_of(target.user_host));
  const int port = target.port.value_or(22);
  const std::string by_hand =
      port == 22 ? fmt::format("ssh {}", user_host) : fmt::format("ssh -p {} {}", port, user_host);
  const std::string forget_key = port == 22 ? fmt::format("ssh-keygen -R {}", host)
                                            : fmt::format("ssh-keygen -R '[{}]:{}'", host, port);
  const std::string port_text =
      target.port ? fmt::format("{}", port) : "22 (or the port in ~/.ssh/config)";
  // Keys and known hosts belong to one account, which under sudo or cron is not the reader's.
  const std::string user =
      remedy.contains("{user}") ? "the local user " + printable_ssh_text(who_here(0, "").user) : "";
  return fmt::format(fmt::runtime(remedy), fmt::arg("user", user), fmt::arg("by_hand", by_hand),
                     fmt::arg("forget_key", forget_key), fmt::arg("host", host),
                     fmt::arg("port", port_text));
}

std::string in_brackets(std::string_view quoted) {
  return quoted.empty() ? std::string() : fmt::format(" ({})", quoted);
}

// What precedes a successful login is only the server's banner.
std::string_view after_login(std::string_view error_text) {
  const std::size_t login = error_text.rfind("Authenticated to ");
  return login == std::string_view::npos
             ? error_text
             : error_text.substr(std::min(error_text.find('\n', login), error_text.size()));
}

// The last words on both streams: a login gives its reason on either.
std::string last_words(std::string_view printed, std::string_view error_text) {
  const std::string error = last_line(after_login(error_text), "");
  return printable_ssh_text(printed) + (printed.empty() || error.empty() ? "" : "; ") + error;
}

// A jump host has an ssh of its own, whose errors come before the report of a closed connection.
// That report has no address, because the outer ssh has only a pipe.
std::optional<Error> explain_jump_failure(const SshTarget& target, std::string_view server,
                                          std::string_view text) {
  if (!text.contains("Connection closed by UNKNOWN port 65535")) {
    return std::nullopt;
  }
  if (const std::string line = last_line(text, "open failed: "); !line.empty()) {
    const std::string_view remedy =
        line.contains("prohibited")
            ? "allow TCP forwarding on the jump host (AllowTcpForwarding, PermitOpen)"
            : "check that the jump host can resolve {host} and reach its port {port}";
    return Error{Errc::no_quorum, fmt::format("{}: the jump host cannot connect to it ({}); {}",
                                              server, line, fill_in(remedy, target))};
  }
  // The last row would match the outer ssh's own report.
  for (const Row& row : std::span(kRows).first(std::size(kRows) - 1)) {
    for (const std::string_view needle : row.texts) {
      if (!needle.empty() && text.contains(needle)) {
        const bool is_refusal = login_refusal(text) == LoginRefusal::credentials;
        return Error{
            row.code,
            fmt::format(
                "{}: {} ({}); check that ssh logs in to the jump host without a prompt, and "
                "put its user, port and key into ~/.ssh/config, because sshopt does not "
                "apply to it",
                server,
                is_refusal ? "its jump host refused the login"
                           : "the connection to its jump host failed",
                last_line(text, needle))};
      }
    }
  }
  return std::nullopt;
}

std::optional<Error> explain_own_failure(const SshTarget& target, std::string_view server,
                                         std::string_view text) {
  if (auto jump = explain_jump_failure(target, server, text)) {
    return jump;
  }
  // The first text is about the key file itself, and the second about a directory above it.
  for (const char* denied : {"\": Permission denied", " not accessible: Permission denied"}) {
    if (text.contains("Permission denied (") && text.contains(denied)) {
      return Error{
          Errc::bad_config,
          fmt::format("{}: {} cannot read the SSH key{}; run as the key's owner, or name a key of "
                      "this user in sshopt or ~/.ssh/config",
                      server, fill_in("{user}", target), in_brackets(last_line(text, denied)))};
    }
  }
  constexpr std::string_view kNoKey = "Identity file ";
  if (text.contains("Permission denied (") && text.contains(kNoKey)) {
    return Error{Errc::bad_config,
                 fmt::format("{}: it refused the login{}; correct the sshopt file", server,
                             in_brackets(last_line(text, kNoKey)))};
  }
  for (const Row& row : kRows) {
    for (const std::string_view needle : row.texts) {
      if (needle.empty() || text.find(needle) == std::string_view::npos) {
        continue;
      }
      return Error{row.code,
                   fmt::format("{}: {}{}; {}", server, fill_in(row.what, target),
                               in_brackets(last_line(text, needle)), fill_in(row.remedy, target))};
    }
  }
  return std::nullopt;
}

}  // namespace

std::vector<std::string> ssh_program() {
  const char* const named = std::getenv("DEXLOCK_SSH");
  const auto parts = split_words(named == nullptr ? "" : named, kBlanks);
  std::vector<std::string> words(parts.begin(), parts.end());
  if (words.empty()) {
    words.emplace_back("ssh");
  }
  return words;
}

std::string find_ssh_program(const std::string& name) {
  const char* const path = name.contains('/') ? "" : std::getenv("PATH");
  const auto directories = split_fields(path == nullptr ? "/usr/bin:/bin" : path, ':', SIZE_MAX);
  for (const std::string_view directory : *directories) {
    std::error_code ignored;
    const auto file = std::filesystem::absolute(std::filesystem::path(directory) / name, ignored);
    if (::access(file.c_str(), X_OK) == 0 && !std::filesystem::is_directory(file, ignored)) {
      return file;
    }
  }
  return {};
}

Result<void> check_sshopt(const std::vector<std::string>& sshopt) {
  constexpr std::string_view unusable = "fnsGNOQVW";
  for (std::size_t i = 0; i < sshopt.size(); ++i) {
    const std::string& word = sshopt[i];
    if (std::ranges::any_of(word, is_control)) {
      return bad_sshopt(word, "which includes control characters");
    }
    if (word.size() < 2 || word[0] != '-' || word == "--") {
      return bad_sshopt(word, "which is not an ssh option");
    }
    for (std::size_t letter = 1; letter < word.size(); ++letter) {
      if (unusable.contains(word[letter])) {
        return bad_sshopt(word, "which prevents dex-lock from using the ssh connection");
      }
      if (!kOptionsWithValue.contains(word[letter])) {
        continue;
      }
      if (word[letter] != 'o' && word.substr(letter + 1).starts_with(' ')) {
        return bad_sshopt(word,
                          "which quotes an option and its value as one argument, although ssh "
                          "needs two (write them without quotes)");
      }
      if (letter + 1 == word.size() && ++i == sshopt.size()) {
        return bad_sshopt(word, "an option that is missing its value");
      }
      break;
    }
  }
  return {};
}

std::vector<std::filesystem::path> key_files(const std::vector<std::string>& sshopt) {
  std::vector<std::filesystem::path> files;
  const char* const home = std::getenv("HOME");
  for (std::size_t i = 0; i < sshopt.size(); ++i) {
    if (!sshopt[i].starts_with("-i")) {
      continue;
    }
    const bool is_separate = sshopt[i] == "-i" && i + 1 < sshopt.size();
    const std::string file = is_separate ? sshopt[++i] : sshopt[i].substr(2);
    files.emplace_back(file.starts_with("~/") && home != nullptr ? home + file.substr(1) : file);
  }
  return files;
}

Result<std::vector<std::string>> ssh_argv(const SshTarget& target,
                                          const std::vector<std::string>& sshopt,
                                          std::string_view remote_command,
                                          std::chrono::seconds connect_timeout,
                                          std::chrono::seconds silence_limit) {
  if (auto checked = check_target(target); !checked) {
    return std::unexpected(std::move(checked.error()));
  }
  if (auto checked = check_sshopt(sshopt); !checked) {
    return std::unexpected(std::move(checked.error()));
  }
  if (remote_command.empty()) {
    return fail(Errc::bad_argument,
                "internal error: no remote command was specified for ssh; please report this bug");
  }
  std::vector<std::string> argv = target.program.empty() ? ssh_program() : target.program;
  const auto option = [&argv](std::string value) {
    argv.emplace_back("-o");
    argv.push_back(std::move(value));
  };
  option("BatchMode=yes");
  option("ClearAllForwardings=yes");
  if (target.port) {
    argv.emplace_back("-p");
    argv.push_back(fmt::format("{}", *target.port));
  }
  argv.insert(argv.end(), sshopt.begin(), sshopt.end());
  const auto timeout = std::clamp(connect_timeout, std::chrono::seconds{1}, kConnectTimeoutMax);
  option(fmt::format("ConnectTimeout={}", timeout.count()));
  option("ServerAliveInterval=5");
  option(fmt::format(
      "ServerAliveCountMax={}",
      std::max<std::int64_t>(3, std::min(silence_limit, kConnectTimeoutMax).count() / 5)));
  option("LogLevel=VERBOSE");
  option("ControlMaster=no");
  for (const char* const word : {"-T", "-a", "-x", "--"}) {
    argv.emplace_back(word);
  }
  argv.push_back(target.user_host);
  argv.emplace_back(remote_command);
  return argv;
}

std::vector<std::string> with_ssh_options(std::vector<std::string> argv,
                                          const std::vector<std::string>& options) {
  argv.insert(argv.end() - kFinalWords, options.begin(), options.end());
  return argv;
}

// Of its own options, ssh passes only -F on to the ssh for a jump host.
std::vector<std::string> ssh_jump_argv(const std::vector<std::string>& argv, std::string jumps) {
  std::vector<std::string> jump{argv.front()};
  for (auto word = argv.begin() + 1; word < argv.end() - kFinalWords; ++word) {
    if (const auto at = word->find_first_of(kOptionsWithValue); at != std::string::npos) {
      const char letter = (*word)[at];
      const std::string value = at + 1 == word->size() ? *++word : word->substr(at + 1);
      if (letter == 'F') {
        jump.insert(jump.end(), {"-F", value});
      }
    }
  }
  if (const auto comma = jumps.rfind(','); comma != std::string::npos) {
    jump.insert(jump.end(), {"-J", jumps.substr(0, comma)});
    jumps.erase(0, comma + 1);
  }
  if (const auto last = jumps.find_last_of(":]@");
      last != std::string::npos && jumps[last] == ':') {
    jump.insert(jump.end(), {"-p", jumps.substr(last + 1)});
    jumps.erase(last);
  }
  std::erase_if(jumps, [](char c) { return c == '[' || c == ']'; });
  jump.insert(jump.end(), {"--", jumps, argv.back()});
  return jump;
}

// The ssh of a jump host prints the same line, so an error after it belongs to the server's login.
bool has_logged_in(std::string_view error_text) {
  return error_text.contains("Authenticated to ") &&
         login_refusal(after_login(error_text)) == LoginRefusal::none &&
         !error_text.contains("UNKNOWN port 65535");
}

Error explain_ssh_end(const SshTarget& target, const ProcessEnd& end, std::string_view printed) {
  const std::string server = fmt::format(
      "lock server {}", printable_ssh_text(target.shown.empty() ? target.user_host : target.shown));
  const std::string said = in_brackets(last_words(printed, end.error_text));
  const std::string by_hand = fill_in("`{by_hand}`", target);
  if (!end.why.empty()) {
    return {Errc::no_quorum, fmt::format("{}: the connection was dropped: {}{}; check with {}",
                                         server, printable_ssh_text(end.why), said, by_hand)};
  }
  if (end.signal != 0) {
    return {Errc::no_quorum,
            fmt::format("{}: ssh was killed by signal {} (SIG{}); find out what sent the signal",
                        server, end.signal, signal_name(end.signal))};
  }
  if (end.exit_status == kSshOwnFailure) {
    if (auto explained = explain_own_failure(target, server, after_login(end.error_text))) {
      return *std::move(explained);
    }
    return {Errc::no_quorum,
            fmt::format("{}: ssh failed{}; check the output of {}", server, said, by_hand)};
  }
  if (end.exit_status == kShellCannotExec || end.exit_status == kShellNotFound) {
    return {Errc::bad_config, fmt::format("{}: a required program is missing on the server{}; the "
                                          "account needs a plain shell and /bin/sh",
                                          server, said)};
  }
  if (end.exit_status == 0) {
    return {Errc::no_quorum,
            fmt::format("{}: the server closed the connection{}; check the output of {}", server,
                        said, by_hand)};
  }
  if (end.exit_status < 0) {
    return {Errc::no_quorum,
            fmt::format("{}: ssh exited with an unknown status{}; make sure that this program does "
                        "not ignore SIGCHLD or reap child processes elsewhere",
                        server, said)};
  }
  return {Errc::no_quorum,
          fmt::format("{}: the remote command exited with status {}{}; check the output of {}",
                      server, end.exit_status, said, by_hand)};
}

bool is_ssh_timeout(std::string_view error_text) {
  return error_text.contains("timed out") || error_text.contains("Timeout, server");
}

// A session on a master ends silently. A proxy may close its pipe after a timeout of its own.
bool is_ssh_reset(const ProcessEnd& end, bool has_output) {
  const std::string_view text = after_login(end.error_text);
  const auto has = [text](std::string_view words) { return text.contains(words); };
  return end.exit_status == kSshOwnFailure && !is_ssh_timeout(text) &&
         (has_output || (std::ranges::any_of(kClosedTexts, has) && !has("UNKNOWN port 65535")));
}

LoginRefusal login_refusal(std::string_view error_text) {
  const auto has = [error_text](std::string_view words) { return error_text.contains(words); };
  if (has("Permission denied (") || has("Too many authentication failures")) {
    return LoginRefusal::credentials;
  }
  if (has("Host key verification failed") || has("Unable to negotiate")) {
    return LoginRefusal::handshake;
  }
  return LoginRefusal::none;
}

Error explain_login_pause(const SshTarget& target, std::string_view error_text,
                          std::chrono::seconds pause) {
  Error error = explain_ssh_end(
      target, {.exit_status = kSshOwnFailure, .error_text = std::string(error_text), .why = {}});
  error.text +=
      fmt::format(" (dex-lock waits {} s between attempts, so that sshd does not ban this host)",
                  pause.count());
  return error;
}

std::string explain_login_wait(const SshTarget& target) {
  return fmt::format(
      "; other logins of this user are still under way or have failed, so dex-lock is delaying the "
      "next one to avoid a ban by sshd; check {}",
      fill_in("`{by_hand} true`", target));
}

std::string explain_login_delay(std::chrono::seconds delay) {
  constexpr std::chrono::seconds kNoticeable{3};
  return delay < kNoticeable
             ? ""
             : fmt::format(
                   "; this login first waited {} s for other logins of this user, so allow more "
                   "time if many jobs start together",
                   delay.count());
}

std::string explain_silence(const SshTarget& target, std::string_view printed,
                            std::string_view error_text) {
  const std::string words = last_words(printed, error_text);
  const bool is_in_shell = !printed.empty() || has_logged_in(error_text);
  return fmt::format(
      "{}; check where {} hangs{}",
      words.empty() ? "" : fmt::format(" (its last output was '{}')", words),
      fill_in("`{by_hand} true`", target),
      is_in_shell ? ", because a login script on the server may be starting another program" : "");
}

}  // namespace dexlock
