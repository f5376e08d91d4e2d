#include "client/host/owner_note.hpp"

#include <algorithm>
#include <vector>

#include "client/host/state_file.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kOwnerNotesMax = 16;
constexpr std::size_t kOwnerNoteSizeMax = 2'000;

// Each line includes its newline.
std::vector<std::string> owner_note_lines(const StatePath& file) {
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

std::string OwnerNote::read() const {
  for (const std::string& line : owner_note_lines(file_)) {
    if (line.ends_with(suffix_)) {
      return line.substr(0, line.size() - suffix_.size());
    }
  }
  return {};
}

void OwnerNote::write(std::string text) const {
  auto others = owner_note_lines(file_);
  std::erase_if(others, [this](const std::string& line) { return line.ends_with(suffix_); });
  others.resize(std::min(others.size(), kOwnerNotesMax - 1));
  if (!text.empty()) {
    std::ranges::replace(text, '\n', ' ');
    text = text.substr(0, kOwnerNoteSizeMax) + suffix_;
  }
  for (const std::string& line : others) {
    text += line;
  }
  if (text.empty()) {
    file_.remove();
  } else {
    static_cast<void>(write_state_file(file_, text));
  }
}

}  // namespace dexlock
