#include "client/backends/ssh/background_login.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <string>
#include <utility>

#include "client/backends/ssh/login_ledger.hpp"
#include "net/child_process.hpp"
#include "os/platform/processes.hpp"
#include "os/start_child.hpp"

namespace dexlock {
namespace {

// Descriptors: 0 is ssh's output, 1 the report, 3 ssh's error output, 4 ssh's process. After a
// login, the rest of the process group is spared, because it may be the proxy of a master.
std::string finish_login_script() {
  return "timeout \"$2\" /bin/sh -c 'read -r line'\nstatus=$?\n" + find_pid_script(4) + R"(
if [ "$status" = 0 ]; then
  printf %s "$1"
  [ "$pid" -gt 1 ] && kill -KILL "$pid"
else
  [ "$pid" -gt 1 ] && kill -KILL "-$pid"
  timeout 1 head -c 4096 <&3
fi
)";
}

void make_blocking(const UniqueFd& fd) {
  ::fcntl(fd.get(), F_SETFL, ::fcntl(fd.get(), F_GETFL) & ~O_NONBLOCK);
}

}  // namespace

void finish_login_in_background(DetachedProcess ssh, const UniqueFd& report,
                                std::chrono::seconds limit) {
  make_blocking(ssh.stdout_pipe);
  make_blocking(ssh.stderr_pipe);
  const std::array<std::string, 6> words{"/bin/sh",
                                         "-c",
                                         finish_login_script(),
                                         "dex-lock-login",
                                         std::string(kLoggedInReport),
                                         std::to_string(limit.count())};
  const auto script = start_child({.words = words,
                                   .descriptors = {ssh.stdout_pipe.get(), report.get(), kNothing,
                                                   ssh.stderr_pipe.get(), ssh.pidfd.get()},
                                   .apart = true,
                                   .ready = [] { return ::chdir("/") == 0; }});
  ChildProcess process = ChildProcess::adopted(std::move(ssh.pidfd));
  if (script) {
    reap_later(*script);
  } else {
    process.kill_group();
  }
  reap_later(process.let_go());
}

}  // namespace dexlock
