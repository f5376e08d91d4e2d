#include "cli/back_to_work/compat_place.hpp"

#include <cstdlib>
#include <system_error>

#include "os/platform/machine.hpp"

namespace dexlock {

using std::filesystem::path;

CompatPlace CompatPlace::of_this_call(const std::string& called_as) {
  // What exec was given. argv[0] is the bare name when a shell has found the command on PATH.
  const path executed = executed_path();
  const path file = executed.empty() ? path(called_as) : executed;
  std::error_code error;
  const path whole = std::filesystem::absolute(file, error);
  return {.command = file.filename(), .directory = (error ? file : whole).parent_path()};
}

Result<void> CompatPlace::use() const {
  std::error_code ignored;
  if (!std::filesystem::is_directory(conf(), ignored)) {
    return fail(
        Errc::bad_config,
        conf().native() +
            " is not a directory; create it next to the command and put a lock_servers file in it");
  }
  ::setenv("DEXLOCK_CONF", conf().c_str(), 1);
  return {};
}

path CompatPlace::main_program() {
  const path self = own_program();
  return self.empty() ? path() : (self.parent_path() / DEXLOCK_MAIN_PROGRAM).lexically_normal();
}

}  // namespace dexlock
