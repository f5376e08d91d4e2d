#include "os/signal_names.hpp"

#include <signal.h>

#include <algorithm>
#include <charconv>
#include <utility>

namespace dexlock {
namespace {

// sigabbrev_np() knows them too, but not in every C library.
constexpr std::pair<int, std::string_view> kNames[] = {
    {SIGHUP, "HUP"},       {SIGINT, "INT"},   {SIGQUIT, "QUIT"},   {SIGILL, "ILL"},
    {SIGTRAP, "TRAP"},     {SIGABRT, "ABRT"}, {SIGBUS, "BUS"},     {SIGFPE, "FPE"},
    {SIGKILL, "KILL"},     {SIGUSR1, "USR1"}, {SIGSEGV, "SEGV"},   {SIGUSR2, "USR2"},
    {SIGPIPE, "PIPE"},     {SIGALRM, "ALRM"}, {SIGTERM, "TERM"},   {SIGCHLD, "CHLD"},
    {SIGCONT, "CONT"},     {SIGSTOP, "STOP"}, {SIGTSTP, "TSTP"},   {SIGTTIN, "TTIN"},
    {SIGTTOU, "TTOU"},     {SIGURG, "URG"},   {SIGXCPU, "XCPU"},   {SIGXFSZ, "XFSZ"},
    {SIGVTALRM, "VTALRM"}, {SIGPROF, "PROF"}, {SIGWINCH, "WINCH"}, {SIGSYS, "SYS"},
#if defined(SIGSTKFLT) && defined(SIGPOLL) && defined(SIGPWR)
    {SIGSTKFLT, "STKFLT"}, {SIGPOLL, "POLL"}, {SIGPWR, "PWR"},
#endif
};

}  // namespace

std::optional<int> signal_number(std::string_view text) {
  int number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error == std::errc{} && end == text.data() + text.size()) {
    return number > 0 && number < NSIG ? std::optional(number) : std::nullopt;
  }
  if (text.starts_with("SIG")) {
    text.remove_prefix(3);
  }
  const auto* const found =
      std::ranges::find(kNames, text, [](auto& named) { return named.second; });
  return found != std::end(kNames) ? std::optional(found->first) : std::nullopt;
}

std::string signal_name(int signal) {
  const auto* const found =
      std::ranges::find(kNames, signal, [](auto& named) { return named.first; });
  return found != std::end(kNames) ? std::string(found->second)
                                   : "signal " + std::to_string(signal);
}

}  // namespace dexlock
