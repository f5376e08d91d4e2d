#include "cli/run/unnoticed_expiry.hpp"

#include <algorithm>
#include <chrono>

#include "cli/text/complain.hpp"
#include "client/api/server_condition.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::seconds kExpiryCheckPatience{5};

std::string unnoticed_expiry_text(const std::string& name, ExpiryEvidence evidence) {
  if (evidence == ExpiryEvidence::expired) {
    return "the lease on lock " + name +
           " had already expired, so the command may have overlapped with the next holder | this "
           "machine's clock missed that time, as it does in a paused virtual machine | check the "
           "command's results, and protect them with fencing tokens";
  }
  return "a later holder of lock " + name +
         " has already finished, so the command may have overlapped with it | the lock was broken, "
         "or it expired while this machine was paused | check the command's results, and protect "
         "them with fencing tokens";
}

}  // namespace

ExpiryEvidence expiry_evidence(const std::vector<HoldStatus>& history, std::uint64_t token) {
  const auto own = std::ranges::find(history, token, &HoldStatus::token);
  if (own != history.end() && own->how != "ended") {
    return own->how == "expired" ? ExpiryEvidence::expired : ExpiryEvidence::none;
  }
  // A holder that is still listed may only stand in for those that a database has forgotten.
  const bool is_overtaken = std::ranges::any_of(history, [token](const HoldStatus& hold) {
    return hold.token > token && hold.how != "holding";
  });
  return is_overtaken ? ExpiryEvidence::overtaken : ExpiryEvidence::none;
}

bool report_unnoticed_expiry(const std::map<std::string, std::uint64_t>& tokens) {
  const auto inspector = Inspector::open(
      {.patience = limit_for_servers(kExpiryCheckPatience), .majority_is_enough = true});
  for (const auto& [name, token] : tokens) {
    const auto history =
        inspector ? (*inspector)->history(name) : std::unexpected(inspector.error());
    const auto evidence = history ? expiry_evidence(history->holds, token) : ExpiryEvidence::none;
    if (evidence != ExpiryEvidence::none) {
      complain_at_once(unnoticed_expiry_text(name, evidence));
      return true;
    }
    if (!history || !history->servers.has_majority()) {
      complain_at_once("warning: cannot check whether the lease on lock " + name +
                       " had already expired, because the lock servers did not show its history; "
                       "run dex-lock history " +
                       name + " later");
      return false;
    }
  }
  return false;
}

}  // namespace dexlock
