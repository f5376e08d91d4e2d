// Functions under the names that their types had before: programs that were linked with a shared
// libdexlock then ask for these. Compiled anew, a program asks for the present ones.
#include "dexlock/inspection.hpp"

namespace dexlock {

DEXLOCK_API std::size_t old_reachable(const ServersStatus& status) __asm__(
    "_ZNK7dexlock12ServersSight9reachableEv");
DEXLOCK_API std::size_t old_voting(const ServersStatus& status) __asm__(
    "_ZNK7dexlock12ServersSight6votingEv");
DEXLOCK_API bool old_has_majority(const ServersStatus& status) __asm__(
    "_ZNK7dexlock12ServersSight12has_majorityEv");
DEXLOCK_API std::string old_verdict(const ServersStatus& status) __asm__(
    "_ZNK7dexlock12ServersSight7verdictB5cxx11Ev");
DEXLOCK_API std::string old_lapse(const HolderStatus& status) __asm__(
    "_ZNK7dexlock11HolderSight5lapseB5cxx11Ev");

std::size_t old_reachable(const ServersStatus& status) { return status.reachable(); }
std::size_t old_voting(const ServersStatus& status) { return status.voting(); }
bool old_has_majority(const ServersStatus& status) { return status.has_majority(); }
std::string old_verdict(const ServersStatus& status) { return status.verdict(); }
std::string old_lapse(const HolderStatus& status) { return status.lapse(); }

}  // namespace dexlock
