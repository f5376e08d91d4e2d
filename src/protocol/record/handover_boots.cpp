#include "protocol/record/handover_boots.hpp"

#include <algorithm>
#include <string>
#include <string_view>

#include "protocol/record/older_keys.hpp"
#include "protocol/record/record_text.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kBootsPart = "boots=";
// The boot IDs only save time, so they must not take the room of further holders.
constexpr std::size_t kBytesWithBootsMax = kRecordBytesMax / 4 * 3;

bool is_boots_part(const std::string& part) { return part.starts_with(kBootsPart); }

std::string boots_part(const std::vector<BootId>& boots) {
  std::string part(kBootsPart);
  for (const BootId& boot : boots) {
    if (!boot.text.empty()) {
      part += job_key_hash(boot.text);
    }
  }
  return part;
}

}  // namespace

void note_handover_boots(const Record& base, Record& next, const std::vector<BootId>& boots) {
  if (next.count == base.count) {
    return;
  }
  bool has_boots = false;
  for (Holder& holder : next.holders) {
    if (holder.ticket && !boots.empty() && base.find(holder.token) == nullptr) {
      holder.later_fields.push_back(boots_part(boots));
    }
    has_boots = has_boots || std::ranges::any_of(holder.later_fields, is_boots_part);
  }
  if (has_boots && record_text(next).size() > kBytesWithBootsMax) {
    for (Holder& holder : next.holders) {
      std::erase_if(holder.later_fields, is_boots_part);
    }
  }
}

bool names_handover_boot(const Holder& holder, const BootId& boot) {
  const auto part = std::ranges::find_if(holder.later_fields, is_boots_part);
  if (part == holder.later_fields.end()) {
    return false;
  }
  const std::string hash = job_key_hash(boot.text);
  for (std::size_t at = kBootsPart.size(); at < part->size(); at += hash.size()) {
    if (part->compare(at, hash.size(), hash) == 0) {
      return true;
    }
  }
  return false;
}

}  // namespace dexlock
