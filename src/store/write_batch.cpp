#include "store/write_batch.hpp"

#include <functional>

#include "base/fields.hpp"
#include "store/sequence.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kCheckpointName = "log";  // in the records

}  // namespace

Result<std::optional<std::uint64_t>> checkpoint_of(LmdbEnv::Txn& records) {
  const auto text = records.get_own(kCheckpointName);
  if (!text) {
    return std::unexpected(text.error());
  }
  if (!*text) {
    return std::nullopt;
  }
  const auto checkpoint = parse_number(**text, UINT64_MAX);
  return checkpoint ? Result<std::optional<std::uint64_t>>(*checkpoint)
                    : fail(Errc::store_damaged,
                           "the store's crash recovery data is damaged; check the disk, then "
                           "replace this server with dex-lock reconfigure");
}

std::pair<std::string, std::string> checkpoint_fact(std::uint64_t checkpoint) {
  return {std::string(kCheckpointName), std::to_string(checkpoint)};
}

Result<void> commit_checkpoint(LmdbEnv::Txn& records, std::uint64_t checkpoint) {
  return sequence([&] { return records.put_own(kCheckpointName, std::to_string(checkpoint)); },
                  [&] { return records.commit(); });
}

}  // namespace dexlock
