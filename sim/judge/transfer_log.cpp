#include "sim/judge/transfer_log.hpp"

namespace dexlock::sim {
namespace {

// Returns the hold ID and the generation of the only holder. Both are empty for other clients.
std::pair<std::string, std::string> listed_shell_hold(const Record& record) {
  constexpr std::size_t kMarkAt = 24;
  const std::string client =
      record.holders.size() == 1 ? std::string(record.holders.front().client.text) : "";
  if (client.rfind('g') != kMarkAt) {
    return {};
  }
  return {client.substr(0, kMarkAt), client.substr(kMarkAt + 1)};
}

}  // namespace

void TransferLog::on_vote(const Record& value) {
  if (const auto [id, generation] = listed_shell_hold(value); !id.empty() && generation != "0") {
    transfers_.emplace(id, value.count);
  }
}

bool TransferLog::explains(const Record& before, const Record& after) const {
  const std::string id = listed_shell_hold(before).first;
  std::uint64_t count = before.count;
  while (count < after.count && transfers_.contains({id, count + 1})) {
    ++count;
  }
  return count == after.count;
}

}  // namespace dexlock::sim
