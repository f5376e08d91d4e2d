// Warns an application that its locks may not be the ones that its author expects. Commands do not
// print these warnings, because local locks are their usual way to work on one machine.
//
// Threads: any; reads the environment and files.
#pragma once

#include "client/config/client_context.hpp"

namespace dexlock {

// Warns once if the locks are local only because nothing is configured, or if the installation of
// the library selects other locks. `context` must come from the standard places.
void warn_application(const ClientContext& context);
// This is for a context that was loaded from `places`.
void warn_application(const ClientContext& context, const ConfigPlaces& places);

}  // namespace dexlock
