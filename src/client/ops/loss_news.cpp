#include "client/ops/loss_news.hpp"

namespace dexlock {

bool LossNews::arm() {
  const MutexLock lock(mutex_);
  armed_ = !lost_;
  return armed_;
}

void LossNews::lost(const std::string& why) {
  bool tell = false;
  {
    const MutexLock lock(mutex_);
    tell = armed_ && !lost_ && told_;
    lost_ = true;
  }
  source_.request_stop();
  if (tell) {
    told_(why);
  }
}

}  // namespace dexlock
