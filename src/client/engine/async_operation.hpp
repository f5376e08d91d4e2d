// The conventions for asynchronous operations. A function that starts one returns its handle.
//
// Invariants:  the completion is called once, from the event loop, and never from inside the call
//              that started the operation. It may destroy the handle. Destroying the handle any
//              earlier cancels the operation, although requests that were sent may take effect.
// Threads:     the event loop's.
#pragma once

#include <functional>
#include <memory>
#include <type_traits>
#include <utility>

#include "dexlock/error.hpp"

namespace dexlock {

class AsyncOperation {
 public:
  AsyncOperation() = default;
  AsyncOperation(const AsyncOperation&) = delete;
  AsyncOperation& operator=(const AsyncOperation&) = delete;
  virtual ~AsyncOperation() = default;
};

using OperationHandle = std::unique_ptr<AsyncOperation>;

template <class T>
using Completion = std::function<void(Result<T>)>;

// Creates an operation of the class `Kind` and calls its start().
template <class Kind, class... Arguments>
[[nodiscard]] OperationHandle start_operation(Arguments&&... arguments) {
  auto operation = std::make_unique<Kind>(std::forward<Arguments>(arguments)...);
  operation->start();
  return operation;
}

// Passes `result` to `done`, which may destroy the operation that owns it.
template <class T>
void complete(Completion<T>& done, std::type_identity_t<Result<T>> result) {
  std::exchange(done, nullptr)(std::move(result));
}

}  // namespace dexlock
