#include "client/host/state_file.hpp"

#include <system_error>

namespace dexlock {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kStateBytesMax = 256 * 1024;
constexpr std::string_view kStateFormat = "dex-lock-state 1 ";
constexpr std::string_view kEnd = "end\n";
constexpr int kStaleLooksMax = 64;

// Longer than the longest lease there can be (2^31 ms).
constexpr std::chrono::hours kStaleAge{26 * 24};

std::string header(const HostState& host) {
  return std::string(kStateFormat) + host.boot_id() + '\n';
}

}  // namespace

std::optional<std::string> read_state_file(const StatePath& file) {
  const auto text = file.read(kStateBytesMax);
  const std::string head = header(file.host());
  if (!text || !text->starts_with(head) || !text->ends_with(kEnd) ||
      text->size() < head.size() + kEnd.size()) {
    return std::nullopt;
  }
  return text->substr(head.size(), text->size() - head.size() - kEnd.size());
}

std::optional<InspectedState> inspect_state_file(const StatePath& file) {
  const auto text = file.read(kStateBytesMax);
  if (!text || !text->starts_with(kStateFormat) || !text->ends_with(kEnd)) {
    return std::nullopt;
  }
  const std::size_t begin = text->find('\n') + 1;
  if (begin + kEnd.size() > text->size()) {
    return std::nullopt;
  }
  const std::string& boot = file.host().boot_id();
  return InspectedState{
      text->substr(begin, text->size() - begin - kEnd.size()),
      text->starts_with(std::string(kStateFormat) + boot.substr(0, boot.find(' ')))};
}

Result<void> write_state_file(const StatePath& file, std::string_view content) {
  std::string text = header(file.host());
  text += content;
  text += kEnd;
  return file.host().replace(file.path(), text, HostState::Lifetime::until_reboot);
}

void remove_stale_state_files(const fs::path& directory, const IsVoid& is_void) {
  std::error_code error;
  int looks = 0;
  for (fs::directory_iterator at(directory, error); !error && at != fs::directory_iterator();
       at.increment(error)) {
    if (++looks > kStaleLooksMax) {
      return;
    }
    std::error_code ignored;
    const auto age = fs::file_time_type::clock::now() - at->last_write_time(ignored);
    if (ignored || !at->is_regular_file(ignored)) {
      continue;
    }
    const auto text = system_host_state().read(at->path(), kStateBytesMax);
    const bool whole = text && text->ends_with(kEnd);
    const bool foreign = whole && !text->starts_with(header(system_host_state()));
    if (foreign || age > kStaleAge ||
        is_void(at->path(), std::chrono::duration_cast<std::chrono::seconds>(age))) {
      fs::remove(at->path(), ignored);
    }
  }
}

}  // namespace dexlock
