#include "protocol/record/handover_boots.hpp"

#include <algorithm>
#include <string>
#include <string_view>

#include "protocol/record/extra_texts.hpp"
#include "protocol/record/older_keys.hpp"
#include "protocol/record/record_text.hpp"

namespace dexlock {
namespace {

// The boot IDs only save time, so they must not take the room of further holders.
constexpr std::size_t kBytesWithBootsMax = kRecordBytesMax / 4 * 3;

std::vector<std::string> boot_hashes(const std::vector<BootId>& boots) {
  std::vector<std::string> hashes;
  for (const BootId& boot : boots) {
    if (!boot.text.empty()) {
      hashes.push_back(job_key_hash(boot.text));
    }
  }
  return hashes;
}

}  // namespace

std::optional<std::vector<std::string>> HandoverBootsFormat::parse(std::string_view text) {
  return split_key_hashes(text);
}

std::string HandoverBootsFormat::print(const std::vector<std::string>& value) {
  return join_key_hashes(value);
}

void note_handover_boots(const Record& base, Record& next, const std::vector<BootId>& boots) {
  if (next.count == base.count) {
    return;
  }
  bool has_boots = false;
  for (Holder& holder : next.holders) {
    if (holder.ticket && !boots.empty() && base.find(holder.token) == nullptr) {
      set_extra(holder, &Holder::boots, boot_hashes(boots));
    }
    has_boots = has_boots || holder.boots.is_present();
  }
  if (has_boots && record_text(next).size() > kBytesWithBootsMax) {
    for (Holder& holder : next.holders) {
      erase_extra(holder, &Holder::boots);
    }
  }
}

bool names_handover_boot(const Holder& holder, const BootId& boot) {
  const auto hashes = holder.boots.value();
  return hashes && std::ranges::count(*hashes, job_key_hash(boot.text)) > 0;
}

}  // namespace dexlock
