// What the public functions need to start an operation on the shared engine of the process.
//
// Threads: any.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "client/api/default_client.hpp"
#include "client/api/lease_source.hpp"
#include "client/api/shared_engine.hpp"

namespace dexlock {

[[nodiscard]] Result<LeaseSource> shared_source(const Client& client = default_client(),
                                                EngineUse use = EngineUse::any);

// Checks everything except the name.
[[nodiscard]] Result<void> check_lease_options(const LeaseOptions& options);

// The result is shared, because an executor may copy the function that it is given.
template <class T, class Handler>
Completion<T> through(Executor executor, Handler done) {
  return [executor = std::move(executor), done = std::move(done)](Result<T> result) {
    executor([done, shared = std::make_shared<Result<T>>(std::move(result))] {
      done(std::move(*shared));
    });
  };
}

}  // namespace dexlock
