// Stores the delay that an owner's next call assumes of the lock servers.
//
// Released versions reject an owner's file that has more fields, so the delays are kept next to the
// turn file, which also serializes the writers. Each line is "MILLISECONDS owner OWNER of LOCK".
#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "base/fields.hpp"
#include "client/host/owner_state.hpp"
#include "client/host/state_file.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kOwnerDelaysMax = 16;

// Each line includes its newline.
std::vector<std::string> owner_delay_lines(const StatePath& file) {
  const std::string text = read_state_file(file).value_or("");
  std::vector<std::string> lines;
  std::size_t begin = 0;
  for (auto end = text.find('\n'); end != std::string::npos; end = text.find('\n', begin)) {
    lines.push_back(text.substr(begin, end + 1 - begin));
    begin = end + 1;
  }
  return lines;
}

}  // namespace

StatePath OwnerState::delays_file() const {
  return StatePath(file_.host(), turn_file_).with_suffix(".delays");
}

std::chrono::milliseconds OwnerState::assumed_delay() const {
  for (const std::string& line : owner_delay_lines(delays_file())) {
    if (line.ends_with(' ' + whose_)) {
      return std::chrono::milliseconds(
          parse_number(line.substr(0, line.find(' ')), kSmallNumberMax).value_or(0));
    }
  }
  return {};
}

void OwnerState::set_assumed_delay(std::chrono::milliseconds delay) const {
  auto others = owner_delay_lines(delays_file());
  std::erase_if(others, [this](const std::string& line) { return line.ends_with(' ' + whose_); });
  others.resize(std::min(others.size(), kOwnerDelaysMax - 1));
  std::string text = delay.count() > 0 ? std::to_string(delay.count()) + ' ' + whose_ : "";
  for (const std::string& line : others) {
    text += line;
  }
  if (text.empty()) {
    delays_file().remove();
  } else {
    static_cast<void>(write_state_file(delays_file(), text));
  }
}

}  // namespace dexlock
