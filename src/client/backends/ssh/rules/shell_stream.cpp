#include "client/backends/ssh/rules/shell_stream.hpp"

namespace dexlock {
namespace {

// With fewer, a write to a distant server would often wait for the round trip of another.
constexpr std::size_t kBatchesInFlight = 4;

}  // namespace

void ShellStream::send(std::string line) {
  const std::string_view verb = std::string_view(line).substr(line.find(' ') + 1, 2);
  if (verb != "C " && verb != "c ") {
    write_(line);
    return;
  }
  held_.push_back(std::move(line));
  send_batch();
}

// The verb `c` tells the shell that another write follows.
void ShellStream::send_batch() {
  if (held_.empty() || batches_.size() >= kBatchesInFlight) {
    return;
  }
  auto& ids = batches_.emplace_back();
  std::string text;
  for (std::string& line : held_) {
    const std::size_t space = line.find(' ');
    const bool is_last = &line == &held_.back();
    line[space + 1] = is_last ? 'C' : 'c';
    ids.insert(line.substr(0, space));
    text.append(line).append(is_last ? "" : "\n");
  }
  held_.clear();
  write_(text);
}

// A subshell writes each notification in one piece, but the shell may write a reply in several.
std::string ShellStream::receive(std::string_view line) {
  if (const std::size_t wake = line.rfind(kWakeLine); wake != std::string_view::npos) {
    interrupted_ += line.substr(0, wake);
    return std::string(line.substr(wake));
  }
  std::string reply = std::exchange(interrupted_, {}).append(line);
  for (auto& ids : batches_) {
    ids.erase(reply.substr(0, reply.find(' ')));
  }
  std::erase_if(batches_, [](const auto& ids) { return ids.empty(); });
  send_batch();
  return reply;
}

}  // namespace dexlock
