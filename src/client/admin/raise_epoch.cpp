// Raises the epoch of a group, and with it all of its fencing tokens, on any kind of server.
#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <variant>

#include "client/admin/admin.hpp"
#include "client/admin/blocking_queries.hpp"
#include "client/admin/member_change.hpp"
#include "client/admin/restored_epoch.hpp"

namespace dexlock {
namespace {

// A store may have to wait until other clients have noticed the new epoch.
constexpr QueryLimits kRaiseLimits{.answer = std::chrono::seconds(60),
                                   .connect = std::chrono::seconds(15)};

Errc raise_error_code(const Fault& fault) {
  switch (fault.kind) {
    case FaultKind::denied:
      return Errc::not_permitted;
    case FaultKind::full:
      return Errc::store_full;
    case FaultKind::refused:
      return Errc::bad_config;
    default:
      return Errc::no_quorum;
  }
}

// The store is the only member of its group, so there is nothing to agree on or to copy.
Result<void> request_epoch(BlockingQueries& store, const std::optional<Where>& where, Epoch least) {
  std::optional<Told> told;
  if (where) {
    store.ask(0, RaiseEpoch{*where, least}, [&told](const Told& reply) { told = reply; });
    store.settle();
  }
  if (told && std::holds_alternative<Pong>(*told)) {
    return {};
  }
  if (const auto* fault = told ? std::get_if<Fault>(&*told) : nullptr) {
    return fail(raise_error_code(*fault), fault->text);
  }
  return std::unexpected(store.server(0).down.value_or(
      Error{Errc::no_quorum, store.server(0).shown + ": no answer; run the command again"}));
}

Result<void> raise_store_epoch(Runtime& runtime, const ClientContext& context, Epoch least) {
  BlockingQueries store(runtime, context.config, context.memory, kRaiseLimits);
  store.connect();
  if (const AssemblyProblem* problem = store.assembly().fatal_problem()) {
    return fail(Errc::bad_config, problem->text);
  }
  return request_epoch(store, store.voter(0) ? std::optional(store.place(0)) : std::nullopt, least);
}

}  // namespace

Result<void> raise_restored_epoch(Runtime& runtime, const ClientContext& context,
                                  std::uint64_t above) {
  // This host may have saved a revision that the restored cluster has not reached.
  BlockingQueries store(runtime, context.config, std::nullopt, kRaiseLimits);
  store.connect();
  const auto& group = store.assembly().group();
  if (store.server(0).connected && above == 0) {
    return fail(Errc::bad_config, store.server(0).shown +
                                      ": a restored cluster does not know its latest tokens; pass "
                                      "--above with the highest token that may have been granted");
  }
  const std::uint64_t used =
      std::max((above >> kTokenCountBits) + 1, group ? group->epoch.value : 1);
  if (used >= kEpochMax) {
    return fail(Errc::bad_argument,
                "the tokens cannot be raised that high; check the value of --above");
  }
  return request_epoch(store, store.server(0).connected ? std::optional(Where{}) : std::nullopt,
                       Epoch{used + 1});
}

Result<void> raise_epoch(Runtime& runtime, const ClientContext& context, Epoch least) {
  if (least.value > kEpochMax) {
    return fail(Errc::bad_config,
                "the fencing tokens have reached their highest range and cannot be raised further; "
                "keep the locks on their current servers");
  }
  return !is_external(context.config) ? change_to_epoch(runtime, context, least)
                                      : raise_store_epoch(runtime, context, least);
}

}  // namespace dexlock
