#include <cstdint>
#include <string>

#include "client/admin/admin.hpp"
#include "client/admin/database.hpp"
#include "client/admin/restored_epoch.hpp"
#include "protocol/wire/where.hpp"

namespace dexlock {

Result<void> declare_restored(Runtime& runtime, const ClientContext& context, std::uint64_t above) {
  const Restore method = context.config.servers.front().capabilities.restore;
  if (method == Restore::raises_epoch) {
    return raise_restored_epoch(runtime, context, above);
  }
  if (method == Restore::unsupported) {
    return fail(Errc::bad_config,
                "dex-lock restored is only for a PostgreSQL database, an etcd cluster or an S3 "
                "bucket; for other lock servers, see docs/operations.md");
  }
  // Half of all epochs remain for later changes.
  constexpr std::uint64_t kAboveMax = make_token(Epoch{kEpochMax / 2}, 0).value;
  if (above > kAboveMax) {
    return fail(Errc::bad_argument, "--above must be at most " + std::to_string(kAboveMax) +
                                        "; give the highest token that has been granted");
  }
  // If the backup is older than the table, the group continues under the ID that hosts remember.
  const std::string group = context.memory.group().value_or("");
  return send_to_database(runtime, context, "restored",
                          DeclareRestored{{above}, is_id_text(group) ? group : ""});
}

}  // namespace dexlock
