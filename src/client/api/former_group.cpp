#include "client/api/former_group.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/try.hpp"
#include "client/api/call_engine.hpp"
#include "client/config/remembered_servers.hpp"
#include "client/ops/read_record.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kGroupSearchMax{3'000};

// Returns the ID of the group that the current list leads to, or an empty text. It forms no group.
Result<std::string> find_current_group(const ClientContext& context, const FormerGroup& former,
                                       std::chrono::milliseconds limit) {
  const std::string name = moved_from_lock(former.id);
  CallEngine call(context, name, {.forms_group = false});
  const auto read = call.run<Record>(
      [&](Engine& engine, auto done) { return start_read(engine, name, limit, std::move(done)); });
  if (!read && read.error().text == former.refusal) {
    return std::unexpected(read.error());
  }
  const auto& group = call.engine().cluster().group();
  return group ? group->id : "";
}

}  // namespace

ClientContext former_context(ClientContext context, FormerGroup former) {
  HostMemory memory = memory_of_servers(context.paths.state(), former.config);
  if (memory.group() != former.id) {  // The address depends on variables that have changed too.
    return context;
  }
  return {std::move(former.config), std::move(context.paths), std::move(memory)};
}

Result<void> check_group_unchanged(const ClientContext& context, std::chrono::milliseconds limit) {
  if (const auto former = context.former_group()) {
    TRY(find_current_group(context, *former, limit));
  }
  return {};
}

ClientContext context_of_held_group(ClientContext context, const std::string& group,
                                    std::chrono::milliseconds limit) {
  auto former = context.former_group();
  if (!former || former->id != group ||
      find_current_group(context, *former, std::min(limit, kGroupSearchMax)).value_or("") ==
          group) {
    return context;
  }
  return former_context(std::move(context), std::move(*former));
}

ClientContext context_of_reservations(ClientContext context) {
  auto former = context.former_group();
  return former && !find_current_group(context, *former, kGroupSearchMax)
             ? former_context(std::move(context), std::move(*former))
             : std::move(context);
}

}  // namespace dexlock
