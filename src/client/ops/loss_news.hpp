// The news that a lease is lost: a stop token and the holder's function.
//
// Invariants:  each tells once; the function not before arm(), and on the thread that calls lost().
// Threads:     any.
#pragma once

#include <functional>
#include <stop_token>
#include <string>
#include <utility>

#include "system/mutex.hpp"

namespace dexlock {

class LossNews {
 public:
  explicit LossNews(std::function<void(const std::string&)> told) : told_(std::move(told)) {}

  // The holder has its lease. False: what it would hold is lost already.
  [[nodiscard]] bool arm();

  void lost(const std::string& why);

  [[nodiscard]] std::stop_token token() const { return source_.get_token(); }

 private:
  std::function<void(const std::string&)> told_;
  std::stop_source source_;
  Mutex mutex_;
  bool armed_ GUARDED_BY(mutex_) = false;
  bool lost_ GUARDED_BY(mutex_) = false;
};

}  // namespace dexlock
