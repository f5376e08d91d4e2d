#include "client/admin/move_notice.hpp"

#include <cstddef>
#include <string>
#include <utility>

#include "client/admin/migration_side.hpp"
#include "client/config/data_loss_advice.hpp"

namespace dexlock {
namespace {

std::string source_group_id(const ClientContext& source) {
  return source.config.expected_group(source.memory.group()).value_or("");
}

StatePath move_directory_file(const ClientContext& source) {
  return source.memory.file().parent() / (source_group_id(source) + ".moved-to");
}

Result<void> clear_notice(Runtime& runtime, const ClientContext& target, const std::string& name) {
  const Alter clear{.change = [](const Record& base, const ReleaseSpec& spec) {
    if (base.version > kRecordVersion || base.data.empty()) {
      return Change::decline(Declined::gate_closed);
    }
    Record next = base;
    next.data.clear();
    next.data_token = {};
    next.op = spec.op;
    return Change::write(std::move(next));
  }};
  DrivenEngine handle(runtime, target, blocking_call_options(false, nullptr));
  LockEditor editor(handle.engine(), name);
  TRY_ASSIGN(const auto outcome,
             handle.result_of<AmendOutcome>([&](auto done) { editor.amend(clear, done); }));
  return is_notice_of_move(record_after(outcome))
             ? fail(Errc::bad_config, "it is frozen or has moved on")
             : Result<void>();
}

}  // namespace

Result<void> publish_move(const ClientContext& source, MigrationSide& target) {
  const std::string id = source_group_id(source);
  TRY(move_directory_file(source).replace(target.context().config.source + '\n'));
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
  target.switch_to(moved_from_lock(id));
  const auto outcome = target.alter(give_value);
  if (!outcome) {
    return fail(outcome.error().code,
                "clients will refuse the new configuration, because " + moved_from_lock(id) +
                    " could not be written there: " + outcome.error().text +
                    " | run the command again, or run dex-lock init-lock --new-group on each "
                    "client after you have switched it");
  }
  return {};
}

std::optional<std::string> directory_of_move(const ClientContext& source) {
  constexpr std::size_t kDirectoryBytesMax = 8192;
  return move_directory_file(source).read_terminated(kDirectoryBytesMax);
}

Result<void> withdraw_move(Runtime& runtime, const ClientContext& source,
                           const Result<ClientContext>& target) {
  const std::string name = moved_from_lock(source_group_id(source));
  const Result<void> cleared =
      target ? clear_notice(runtime, *target, name) : std::unexpected(target.error());
  if (!cleared) {
    return fail(
        cleared.error().code,
        fmt::format(
            "clients still accept the new lock servers, because the value of {0} could not be "
            "cleared there: {1} | unless those servers are permanently lost, run: DEXLOCK_CONF={2} "
            "dex-lock run {0} -- dex-lock value {0} --set canceled",
            name, cleared.error().text, pasteable_word(directory_of_move(source).value_or("DIR"))));
  }
  move_directory_file(source).remove();
  return {};
}

}  // namespace dexlock
