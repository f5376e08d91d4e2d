// An observer of an election that also reports the errors that waiting cannot cure.
//
// Threads: as for Election.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "dexlock/election.hpp"

namespace dexlock {

// Works like Election::observe(). `on_refusal` is called at most once.
[[nodiscard]] Result<std::unique_ptr<Election>> observe_leader(
    std::string name, Election::OnChange on_change, std::function<void(const Error&)> on_refusal);

}  // namespace dexlock
