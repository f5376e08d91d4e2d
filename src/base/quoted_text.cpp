#include "base/quoted_text.hpp"

namespace dexlock {
namespace {

void append_shown(std::string& out, char c) {
  const auto byte = static_cast<unsigned char>(c);
  if (c == '\n') {
    out += "\\n";
  } else if (c == '\t') {
    out += "\\t";
  } else if (c == '"' || c == '\\') {
    out += '\\';
    out += c;
  } else if (byte < 0x20 || byte >= 0x7f) {
    out += "\\x" + hex_text(std::string_view(&c, 1));
  } else {
    out += c;
  }
}

}  // namespace

std::string quoted_text(std::string_view raw, std::size_t bytes_max) {
  std::string out = "\"";
  for (const char c : raw.substr(0, bytes_max)) {
    append_shown(out, c);
  }
  out += raw.size() > bytes_max ? "\"..." : "\"";
  return out;
}

}  // namespace dexlock
