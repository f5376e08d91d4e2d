// The options for an engine that serves one blocking call on the calling thread.
#pragma once

#include "client/engine/engine.hpp"
#include "client/ops/membership_change.hpp"
#include "dexlock/one_shot.hpp"

namespace dexlock {

// `remarks` receives the warnings about the group, unless it is null. It must outlive the engine.
[[nodiscard]] inline EngineOptions blocking_call_options(bool forms_group, Remarks* remarks) {
  EngineOptions options{.forms_group = forms_group, .may_block = true};
  if (forms_group) {
    options.complete_change = start_change_completion;
  }
  if (remarks != nullptr) {
    options.on_warning = [remarks](const std::string& text) { remarks->warnings.push_back(text); };
    options.reports_changes = true;
  }
  return options;
}

}  // namespace dexlock
