#include "client/host/holder_marks.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fstream>
#include <optional>
#include <system_error>
#include <utility>

#include "client/host/process_proof.hpp"
#include "os/platform/process_table.hpp"
#include "os/platform/unique_fd.hpp"

namespace dexlock {
namespace {

constexpr const char* kFormat = "dex-lock-holder 1";

// `own`: of this process.
std::optional<ProcessMark> mark_of(pid_t pid, const ProcessMark& own) {
  const auto stat = read_process_stat(pid);
  if (!stat) {
    return std::nullopt;
  }
  ProcessMark mark = own;
  mark.pid = pid;
  mark.start = stat->start;
  return mark;
}

// Also below it.
bool is_empty(const std::string& cgroup) {
  std::ifstream events(cgroup + "/cgroup.events");
  for (std::string line; std::getline(events, line);) {
    if (line == "populated 0") {
      return true;
    }
  }
  return false;
}

struct HolderMark {
  ProcessMark holder;
  ProcessMark filler;
  std::string cgroup;
};

std::filesystem::path mark_file(const std::filesystem::path& state_dir, const ClientId& client) {
  return state_dir / "holders" / std::string_view(client.text);
}

std::optional<HolderMark> read_holder_mark(const std::filesystem::path& state_dir,
                                           const ClientId& client) {
  std::ifstream file(mark_file(state_dir, client));
  std::string format;
  std::string holder;
  std::string filler;
  std::string cgroup;
  if (!std::getline(file, format) || format != kFormat || !std::getline(file, holder) ||
      !std::getline(file, filler) || !std::getline(file, cgroup)) {
    return std::nullopt;
  }
  auto of_holder = parse_mark(holder);
  auto of_filler = parse_mark(filler);
  return of_holder && of_filler
             ? std::optional(
                   HolderMark{std::move(*of_holder), std::move(*of_filler), std::move(cgroup)})
             : std::nullopt;
}

}  // namespace

void write_holder_mark(const std::filesystem::path& state_dir, const ClientId& client,
                       const WorkPlace& work) {
  const auto holder = own_mark();
  const auto filler = holder ? mark_of(work.process, *holder) : std::nullopt;
  if (!filler || work.cgroup.empty() || work.cgroup.find('\n') != std::string::npos) {
    return;
  }
  const auto file_path = mark_file(state_dir, client);
  ::mkdir(file_path.parent_path().c_str(), 0700);
  // Nobody looks for it yet: this client holds nothing.
  const std::string text = std::string(kFormat) + '\n' + mark_text(*holder) + '\n' +
                           mark_text(*filler) + '\n' + work.cgroup + '\n';
  const UniqueFd file(::open(file_path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  if (::write(file.get(), text.data(), text.size()) != static_cast<ssize_t>(text.size())) {
    remove_holder_mark(state_dir, client);  // part of a name may be another one's
  }
}

void remove_holder_mark(const std::filesystem::path& state_dir, const ClientId& client) {
  std::error_code ignored;
  std::filesystem::remove(mark_file(state_dir, client), ignored);
}

bool is_holder_proven_dead(const std::filesystem::path& state_dir, const ClientId& client) {
  const auto mark = read_holder_mark(state_dir, client);
  return mark && is_proven_gone(mark->holder) && is_proven_gone(mark->filler) &&
         is_empty(mark->cgroup);
}

}  // namespace dexlock
