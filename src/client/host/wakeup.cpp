#include "client/host/wakeup.hpp"

#include <boost/asio/steady_timer.hpp>
#include <boost/intrusive/set.hpp>
#include <utility>

namespace dexlock {

// Its timer runs out at the first moment or before: it is never put off.
class Wakeup::Queue final : public boost::asio::execution_context::service {
 public:
  static inline boost::asio::execution_context::id id;  // as Boost.Asio wants it

  explicit Queue(boost::asio::io_context& loop)
      : service(loop), timer_(loop, Clock::time_point::max()) {}

  void set(Wakeup& wakeup, Clock::time_point at) {
    if (wakeup.is_linked()) {
      all_.erase(all_.iterator_to(wakeup));
    }
    wakeup.at_ = at;
    all_.insert(all_.end(), wakeup);
    wake_by(at);
  }

  void remove(Wakeup& wakeup) {
    all_.erase(all_.iterator_to(wakeup));
    if (all_.empty()) {  // nothing of this keeps the loop running
      timer_.expires_at(Clock::time_point::max());
    }
  }

 private:
  struct Sooner {
    bool operator()(const Wakeup& a, const Wakeup& b) const { return a.at_ < b.at_; }
  };

  void shutdown() override { all_.clear(); }

  void wake_by(Clock::time_point at) {
    if (at < timer_.expiry()) {
      timer_.expires_at(at);
      timer_.async_wait([this](const boost::system::error_code& error) {
        if (!error) {
          on_timer();
        }
      });
    }
  }

  // What is set from here for the present comes behind all else that is ready in the loop.
  void on_timer() {
    for (const auto now = Clock::now(); !all_.empty() && all_.begin()->at_ < now;) {
      const auto due = all_.begin()->due_;  // it may end its Wakeup
      all_.erase(all_.begin());
      due();
    }
    timer_.expires_at(Clock::time_point::max());
    if (!all_.empty()) {
      wake_by(all_.begin()->at_);
    }
  }

  boost::asio::steady_timer timer_;
  boost::intrusive::multiset<Wakeup, boost::intrusive::compare<Sooner>> all_;
};

Wakeup::Wakeup(boost::asio::io_context& loop, std::function<void()> due)
    : queue_(boost::asio::use_service<Queue>(loop)), due_(std::move(due)) {}

void Wakeup::set(Clock::time_point at) { queue_.set(*this, at); }

void Wakeup::cancel() {
  if (is_linked()) {
    queue_.remove(*this);
  }
}

}  // namespace dexlock
