#include "server/vote_problem.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

namespace dexlock {

std::string vote_problem(const ServerIdentity& identity, const std::optional<Where>& expected) {
  if (!identity.proposed) {
    if (identity.active) {
      return "no vote in the quorum: the store has lost the record of its group; replace this "
             "server with "
             "dex-lock reconfigure";
    }
    return !expected ? ""
                     : fmt::format(
                           "no vote in the quorum: the store is empty, but clients list this "
                           "server in group {}; "
                           "mount its original store, or add it with dex-lock reconfigure",
                           std::string_view(expected->group));
  }
  const Group& group = *identity.proposed;
  if (is_retirement_marker(group)) {
    return "no vote in the quorum: this server was retired with dex-lock retire";
  }
  if (expected && expected->group == group.id && expected->epoch > group.epoch) {
    return "no vote in the quorum: this server missed a membership change; add it again with "
           "dex-lock "
           "reconfigure, or shut it down";
  }
  if (std::ranges::find(group.members, identity.incarnation) == group.members.end()) {
    return fmt::format(
        "no vote in the quorum: this server is no longer a member of group {}; add it again with "
        "dex-lock reconfigure, or shut it down",
        group.id);
  }
  if (!identity.active && group.epoch > Epoch{1}) {
    return "no vote in the quorum: a membership change has not finished; if this persists, run "
           "dex-lock "
           "reconfigure again";
  }
  return "";
}

}  // namespace dexlock
