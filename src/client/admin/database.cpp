#include "client/admin/database.hpp"

#include <chrono>
#include <memory>
#include <optional>
#include <utility>
#include <variant>

#include "base/try.hpp"

namespace dexlock {
namespace {

// Each call gets this long, or longer once the database has proved to be slow.
constexpr std::chrono::milliseconds kDatabaseCallLimit{10'000};

Result<void> database_outcome(const Told& told) {
  const auto* fault = std::get_if<Fault>(&told);
  if (fault == nullptr) {
    return {};
  }
  return fail(fault->kind == FaultKind::denied ? Errc::not_permitted : Errc::no_quorum,
              fault->text);
}

// A mistyped URL must not make the operator think that a declaration has been withdrawn.
bool is_wrong_table(const Question& change, const std::optional<std::string>& group,
                    const std::optional<std::string>& remembered) {
  const auto* settings = std::get_if<ChangeDatabase>(&change);
  return settings != nullptr &&
         (remembered ? remembered != group : !group && settings->lossless_failover == false);
}

}  // namespace

Result<void> check_database_change(const Config& config, const std::string& command,
                                   const Question& change) {
  const Restore method = config.servers.front().capabilities.restore;
  const bool restores_bucket =
      method == Restore::waits_out_known_leases && std::holds_alternative<DeclareRestored>(change);
  if (method != Restore::waits_out_leases && !restores_bucket) {
    return fail(
        Errc::bad_config,
        "dex-lock " + command +
            " is only for a PostgreSQL database; for other lock servers, see docs/operations.md");
  }
  return {};
}

Result<void> send_to_database(Runtime& runtime, const ClientContext& context,
                              const std::string& command, const Question& change) {
  TRY(check_database_change(context.config, command, change));
  std::optional<Result<void>> outcome;
  std::unique_ptr<Link> link;
  const auto send = [&](const LinkGreeting& greeting) {
    if (greeting.identity.has_lost_root && std::holds_alternative<ChangeDatabase>(change)) {
      outcome =
          fail(Errc::bad_config,
               "the table has locks, but its root key was lost or replaced; run dex-lock doctor "
               "for the steps to recover");
      return;
    }
    if (is_wrong_table(change, greeting.identity.active, context.memory.group())) {
      outcome = fail(Errc::bad_config,
                     "the table at this URL has no locks, or not the ones that this host has used; "
                     "check the URL with dex-lock doctor");
      return;
    }
    link->ask(change, [&outcome](const Told& told) { outcome = database_outcome(told); });
  };
  const auto give_up = [&outcome](Error why) { outcome = std::unexpected(std::move(why)); };
  link = runtime.make_link(
      context.config, 0,
      {.on_greeting = send,
       .on_down = give_up,
       .on_silent = give_up,
       .call_delay = std::make_shared<ReplyDelay>(kDatabaseCallLimit / ReplyDelay::kTolerance)},
      {});
  link->open();
  runtime.run_until([&outcome] { return outcome.has_value(); });
  return outcome.value_or(fail(Errc::no_quorum, "the command was interrupted; run it again"));
}

}  // namespace dexlock
