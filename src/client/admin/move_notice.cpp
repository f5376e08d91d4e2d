#include "client/admin/move_notice.hpp"

#include <string>
#include <utility>

#include "client/admin/migration_side.hpp"

namespace dexlock {

Result<void> publish_move(Runtime& runtime, const ClientContext& source,
                          const ClientContext& target) {
  const std::string id = source.config.expected_group(source.memory.group()).value_or("");
  // A value protects the lock from prune. A closed gate means that the lock exists already, and
  // is moving back with all others.
  const auto give_value = [&id](const Record& base, const ReleaseSpec& spec) {
    Record next = base;
    if (base.version > kRecordVersion || is_notice_of_move(base)) {
      return Change::decline(Declined::gate_closed);
    }
    next.data = id;
    next.data_token = make_token(spec.epoch, ++next.count);
    next.op = spec.op;
    return Change::write(std::move(next));
  };
  Remarks unused;
  MigrationSide side(runtime, target, unused);
  side.switch_to(moved_from_lock(id));
  const auto outcome = side.alter(give_value);
  if (!outcome) {
    return fail(outcome.error().code,
                "clients will refuse the new configuration, because " + moved_from_lock(id) +
                    " could not be written there: " + outcome.error().text +
                    " | run the command again, or run dex-lock init-lock --new-group on each "
                    "client after you have switched it");
  }
  return {};
}

}  // namespace dexlock
