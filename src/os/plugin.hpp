// Our libraries that are loaded only where they are needed, so that a command that does not need
// them starts without. They belong to one version of the program and are looked for where the
// loader finds libraries of this program, then in the installed tree.
//
// Threads: any.
#pragma once

#include "dexlock/error.hpp"

namespace dexlock {

struct Plugin {
  const char* name;     // The file is libdexlock_NAME-VERSION.so.
  const char* purpose;  // "TLS"
  const char* remedy;   // where it is not installed
};

// What every plugin has besides its own functions: const char* dexlock_plugin_version().
constexpr const char* kPluginVersion = "dexlock_plugin_version";

// The plugin's function of this name. bad_config: it is not there, or of another version.
[[nodiscard]] Result<void*> plugin_function(const Plugin& plugin, const char* function);

}  // namespace dexlock
