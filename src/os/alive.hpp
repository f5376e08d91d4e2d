// Lets a callback find out whether what it belongs to is still there.
//
// Threads: one, that of the event loop.
#pragma once

#include <memory>
#include <utility>

namespace dexlock {

class Alive {
 public:
  Alive() = default;
  ~Alive() { *here_ = false; }
  Alive(const Alive&) = delete;
  Alive& operator=(const Alive&) = delete;

  // `function`, which does nothing once this is gone.
  template <class Function>
  [[nodiscard]] auto only(Function function) const {
    return [here = here_, function = std::move(function)](auto&&... arguments) mutable {
      if (*here) {
        function(std::forward<decltype(arguments)>(arguments)...);
      }
    };
  }
  // From here on what was given out before finds nobody there any more.
  void forget() { *std::exchange(here_, std::make_shared<bool>(true)) = false; }
  // For who calls something that may be its own end.
  [[nodiscard]] std::shared_ptr<const bool> watch() const { return here_; }

 private:
  std::shared_ptr<bool> here_ = std::make_shared<bool>(true);
};

}  // namespace dexlock
