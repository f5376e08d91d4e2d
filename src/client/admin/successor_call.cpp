#include "client/admin/successor_call.hpp"

#include <string>
#include <variant>

#include "client/admin/remote_lock.hpp"
#include "lock/lock_name.hpp"
#include "register/abandonment.hpp"
#include "register/successor.hpp"

namespace dexlock {
namespace {

using SuccessorRule = Change (*)(const Record&, const Group&, Epoch, const OpId&);

Result<Group> change_successor(Runtime& runtime, const ClientContext& present, const Group& next,
                               SuccessorRule rule) {
  RemoteLock record(runtime, present, std::string(kSuccessorKey));
  const auto outcome =
      record.amend(Alter{.change = [&next, rule](const Record& base, const ReleaseSpec& spec) {
        return rule(base, next, spec.epoch, spec.op);
      }});
  if (!outcome) {
    return std::unexpected(outcome.error());
  }
  if (const auto* declined = std::get_if<NotAmended>(&*outcome);
      declined != nullptr && declined->declined == Declined::gate_closed) {
    return std::unexpected(changed_meanwhile());
  }
  const auto* amended = std::get_if<Amended>(&*outcome);
  const auto decided = amended != nullptr ? parse_successor(amended->record.data) : std::nullopt;
  if (!decided) {
    return fail(Errc::bad_config,
                amended != nullptr
                    ? "cannot read the membership change that is recorded on the lock servers; "
                      "upgrade dex-lock on this host"
                    : "the addresses of the lock servers are too long; use shorter names");
  }
  return *decided;
}

}  // namespace

Result<Group> propose_successor(Runtime& runtime, const ClientContext& present, const Group& next) {
  return change_successor(runtime, present, next, decide_successor);
}

Result<Group> propose_replacement(Runtime& runtime, const ClientContext& present,
                                  const Group& replacement) {
  return change_successor(runtime, present, replacement, replace_successor);
}

std::optional<Group> pending_successor(BlockingQueries& present) {
  std::optional<Group> pending;
  for (std::size_t server = 0; server < present.size(); ++server) {
    if (!present.voter(server)) {
      continue;
    }
    present.read(server, std::string(kSuccessorKey), [&pending](const Reply& reply) {
      if (const auto* answer = std::get_if<Answer>(&reply); answer != nullptr && !pending) {
        pending = parse_successor(record_of(answer->state).data);
      }
    });
  }
  present.settle();
  return pending;
}

Error changed_meanwhile() {
  return Error{
      Errc::bad_config,
      "another client has just changed the group of lock servers, or an earlier change had to be "
      "completed first; check the group with dex-lock status, then run the command again"};
}

}  // namespace dexlock
