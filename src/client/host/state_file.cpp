#include "client/host/state_file.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kStateBytesMax = 256 * 1024;
constexpr std::string_view kStateFormat = "dex-lock-state 1 ";
constexpr std::string_view kEnd = "end\n";

std::string header(const std::string& clocks) { return std::string(kStateFormat) + clocks + '\n'; }

}  // namespace

std::optional<std::string> read_state_file(const StatePath& file) {
  const auto text = file.read(kStateBytesMax);
  const std::string head = text ? header(file.host().boot_id()) : "";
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
  std::string text = header(file.host().boot_id());
  text += content;
  text += kEnd;
  return file.host().replace(file.path(), text, HostState::Lifetime::until_reboot);
}

}  // namespace dexlock
