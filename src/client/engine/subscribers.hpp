// A set of objects that are notified in the order in which they were added. The order does not
// depend on their addresses, so a simulated run can be repeated.
//
// Threads: one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>

namespace dexlock {

class Subscriber {
 public:
  Subscriber() = default;
  Subscriber(const Subscriber&) = delete;
  Subscriber& operator=(const Subscriber&) = delete;
  virtual ~Subscriber() = default;

 private:
  template <class>
  friend class Subscribers;
  std::uint64_t number_ = 0;
};

template <class Kind>
class Subscribers {
 public:
  void add(Kind& subscriber) {
    remove(subscriber);
    subscriber.number_ = ++added_;
    all_.emplace_hint(all_.end(), added_, &subscriber);
  }

  void remove(Kind& subscriber) {
    if (subscriber.number_ != 0) {
      all_.erase(subscriber.number_);
      subscriber.number_ = 0;
    }
  }

  [[nodiscard]] std::size_t size() const { return all_.size(); }

  // `notify` may add and remove subscribers. The ones that it adds are not notified.
  template <class Notify>
  void notify_all(const Notify& notify) {
    const std::uint64_t last = added_;
    for (auto at = all_.begin(); at != all_.end() && at->first <= last;) {
      const std::uint64_t number = at->first;
      notify(*at->second);
      at = all_.upper_bound(number);
    }
  }

 private:
  std::map<std::uint64_t, Kind*> all_;
  std::uint64_t added_ = 0;
};

}  // namespace dexlock
