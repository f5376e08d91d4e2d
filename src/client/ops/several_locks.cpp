#include "client/ops/several_locks.hpp"

#include <algorithm>

#include "base/try.hpp"
#include "protocol/record/lock_name.hpp"

namespace dexlock {

using std::chrono::milliseconds;

Result<void> check_names(std::vector<std::string> names) {
  for (const std::string& name : names) {
    TRY(LockName::parse(name));
  }
  std::ranges::sort(names);
  if (std::ranges::adjacent_find(names) != names.end()) {
    return fail(Errc::bad_argument, "the same lock name was given twice");
  }
  return {};
}

LeaseOptions SeveralLocks::options_for(std::size_t index, Nanoseconds waited) const {
  LeaseOptions one = options;
  one.name = names[index];
  if (options.wait) {
    const auto left = *options.wait - std::chrono::duration_cast<milliseconds>(waited);
    one.wait = left;
    if (left.count() <= 0) {
      one.wait.reset();
      one.try_once = true;
    }
  }
  if (options.on_wait) {
    one.on_wait = [told = options.on_wait, name = one.name](Waiting waiting) {
      waiting.why = "lock " + name + ": " + waiting.why;
      told(waiting);
    };
  }
  return one;
}

}  // namespace dexlock
