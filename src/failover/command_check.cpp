#include "failover/command_check.hpp"

#include <algorithm>
#include <map>
#include <sstream>
#include <utility>

#include "failover/command_needs.hpp"
#include "failover/program_output.hpp"
#include "failover/saying.hpp"
#include "failover/unit_query.hpp"
#include "os/environment.hpp"
#include "os/platform/clock.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::seconds kCommandCheckPause{30};
constexpr std::chrono::seconds kCommandCheckLimit{20};
constexpr JobOutput kCommandCheckOutput{.bytes_max = 16'384, .complaints = false};

// Only the shell knows its own syntax and builtins. A child process also keeps a hung file system
// from blocking the supervisor. The arguments are pairs of a function and its value.
constexpr const char* kCommandCheckScript = R"sh(
set -f
warn() { printf '%s\n' "the $key command may fail, because $*"; }
use_key() { key=$1; }
check_syntax() {
  case $1 in
    *'&>'*) warn "sh may take &> as & and not wait for the program; write >FILE 2>&1" ;;
  esac
  error=$(/bin/sh -n -c "$1" 2>&1) && return
  set -- $error
  warn "the shell rejects it ($*); correct it"
}
check_file() { [ -e "$1" ] || warn "$1 was not found; install it or correct the path"; }
check_output() {
  case $1 in
    /dev/shm/* | /dev/fd/*) ;;
    /dev/* | /proc/* | /sys/*) [ -e "$1" ] || { check_file "$1"; return; } ;;
  esac
  { [ -w "$1" ] && [ ! -d "$1" ]; } || { [ ! -e "$1" ] && [ -w "${1%/*}/" ]; } ||
    warn "this user cannot write to $1; correct the path or its permissions"
}
is_program() { [ -f "$1" ] && [ -x "$1" ]; }
check_program() {
  case $1 in */*) file=$1; [ -e "$1" ] ;; *) file=$(command -v -- "$1") ;; esac || {
    case $1 in
      *' '*) warn "the shell takes \"$1\" as the name of one program, which was not found;" \
        "remove the quotes around the command, or correct the path" ;;
      */*) check_file "$1" ;;
      *) warn "\"$1\" is not a program in PATH; install it or use its absolute path" ;;
    esac
    return
  }
  case $file in
    /*) if is_program "$file"; then check_first_line; return; fi
      warn "$file is not an executable file; correct the path, or run chmod +x on it" ;;
    */*) warn "$file depends on the working directory; use an absolute path" ;;
  esac
}
check_first_line() {
  read -r line <"$file"
  case $line in '#!'*) set -- ${line#??} ;; *) return ;; esac
  case $line in *"$(printf '\r')") warn "$file has Windows line endings; convert it"; return ;; esac
  if is_program "$1"; then
    case $1:$2 in *:-* | *:*=*) return ;; */env:?*) shift ;; *) return ;; esac
    command -v "$1" >/dev/null && return
  fi
  warn "the #! line of $file names $1, which is missing or not executable;" \
    "install it or correct the line"
}
while [ $# -gt 0 ]; do "$1" "$2"; shift 2; done
)sh";

std::map<std::string, std::string> configured_commands(const PackageSettings& settings) {
  std::map<std::string, std::string> commands{{"fence", settings.fence},
                                              {"on_event", settings.on_event}};
  std::erase_if(commands, [](const auto& command) { return command.second.empty(); });
  return commands;
}

PackageStep command_check_step(const PackageSettings& settings) {
  std::vector<std::string> words = shell_words(kCommandCheckScript);
  words.emplace_back("sh");
  const auto add = [&words](const char* function, const std::vector<std::string>& values) {
    for (const std::string& value : values) {
      words.insert(words.end(), {function, value});
    }
  };
  for (const auto& [key, command] : configured_commands(settings)) {
    const CommandNeeds needs = command_needs(command);
    add("use_key", {key});
    add("check_syntax", {command});
    add("check_program", needs.programs);
    add("check_file", needs.files);
    add("check_output", needs.outputs);
  }
  return {.label = "check", .words = std::move(words), .settings = {}, .limit = kCommandCheckLimit};
}

std::vector<std::string> command_warnings_in(const StepEnd& end) {
  if (end.status != 0) {
    return {"the check of the fence and on_event commands " + trouble_of(end) +
            "; make sure that /bin/sh and the file systems of their programs work"};
  }
  std::vector<std::string> warnings;
  std::istringstream lines(end.output);
  for (std::string line; std::getline(lines, line);) {
    warnings.push_back(line);
  }
  return warnings;
}

}  // namespace

std::vector<std::string> command_warnings(const PackageSettings& settings) {
  if (configured_commands(settings).empty()) {
    return {};
  }
  return command_warnings_in(output_of(command_check_step(settings), kCommandCheckOutput));
}

std::vector<std::string> partly_checked_commands(const PackageSettings& settings) {
  std::vector<std::string> notes;
  for (const auto& [key, command] : configured_commands(settings)) {
    if (!command_needs(command).is_complete) {
      notes.push_back("the " + key +
                      " command was checked only in part, because some of its programs are known "
                      "only when it runs; make sure that they are installed");
    }
  }
  return notes;
}

void CommandCheck::advance(const PackageSettings& settings) {
  if (!job_ && boot_time() >= check_at_ && !configured_commands(settings).empty()) {
    job_.emplace(command_check_step(settings), question_tree(), std::vector<std::string>{},
                 children_, kCommandCheckOutput);
  }
  const auto end = job_ ? job_->ended() : std::nullopt;
  if (!end) {
    return;
  }
  job_.reset();
  check_at_ = boot_time() + kCommandCheckPause;
  const auto before = std::exchange(warnings_, command_warnings_in(*end));
  for (const std::string& warning : warnings_) {
    if (std::ranges::count(before, warning) == 0) {
      say(settings.name + ": warning: " + warning);
    }
  }
}

std::vector<int> CommandCheck::fds() const {
  return job_ ? std::vector<int>{job_->end_fd(), job_->output_fd()} : std::vector<int>{};
}

void CommandCheck::reset() {
  check_at_ = {};
  job_.reset();
  warnings_.clear();
}

}  // namespace dexlock
