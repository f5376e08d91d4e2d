#include <chrono>
#include <optional>

#include "cas/cas_root.hpp"
#include "client/admin/admin.hpp"
#include "client/admin/blocking_queries.hpp"

namespace dexlock {

Result<void> declare_restored(Runtime& runtime, const ClientContext& context, std::uint64_t above) {
  // Half of all generations remain for later failovers.
  constexpr std::uint64_t kAboveMax = kGenerationGap * (kGenerationMax / 2);
  constexpr std::chrono::seconds kLimit{15};
  if (!has_server(context.config, ServerEntry::Kind::postgresql)) {
    return fail(Errc::bad_config,
                "dex-lock restored is only for a PostgreSQL database; for other lock servers, see "
                "docs/operations.md");
  }
  if (above > kAboveMax) {
    return fail(Errc::bad_argument, "--above must be at most " + std::to_string(kAboveMax) +
                                        "; give the highest token that has been granted");
  }
  // The backup may be older than the table, so the group that this host remembers does not count.
  BlockingQueries queries(runtime, context.config, std::nullopt,
                          {.answer = kLimit, .connect = kLimit});
  queries.connect();
  std::optional<Told> told;
  if (queries.server(0).connected) {
    queries.ask(0, DeclareRestored{{above}}, [&told](const Told& reply) { told = reply; });
    queries.settle();
  }
  if (told && std::holds_alternative<Pong>(*told)) {
    return {};
  }
  if (const auto* fault = told ? std::get_if<Fault>(&*told) : nullptr) {
    return fail(fault->kind == FaultKind::denied ? Errc::not_permitted : Errc::no_quorum,
                fault->text);
  }
  return std::unexpected(queries.server(0).down.value_or(
      Error{Errc::no_quorum, queries.server(0).shown + ": no answer; run the command again"}));
}

}  // namespace dexlock
