#include "net/tcp_connector.hpp"

#include <fcntl.h>

#include <algorithm>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <cstddef>
#include <list>
#include <system_error>
#include <utility>

#include "net/side_thread.hpp"
#include "os/mutex.hpp"
#include "os/of_this_process.hpp"

namespace dexlock {
namespace {

namespace asio = boost::asio;
using boost::system::error_code;
using TcpAddresses = std::vector<TcpConnector::Address>;

constexpr std::chrono::milliseconds kNextAddressDelay{250};
constexpr std::chrono::seconds kStalledAddressDelay{1};
constexpr std::size_t kUnansweredAddressesMax = 256;

class UnansweredAddresses {
 public:
  void add(const TcpConnector::Address& address) {
    const MutexLock lock(mutex_);
    oldest_first_.remove(address);
    oldest_first_.push_back(address);
    if (oldest_first_.size() > kUnansweredAddressesMax) {
      oldest_first_.pop_front();
    }
  }
  void remove(const TcpConnector::Address& address) {
    const MutexLock lock(mutex_);
    oldest_first_.remove(address);
  }
  bool contains(const TcpConnector::Address& address) {
    const MutexLock lock(mutex_);
    return std::ranges::find(oldest_first_, address) != oldest_first_.end();
  }
  void move_to_end(TcpAddresses& addresses) {
    const MutexLock lock(mutex_);
    for (const TcpConnector::Address& address : oldest_first_) {
      if (std::erase(addresses, address) > 0) {
        addresses.push_back(address);
      }
    }
  }

 private:
  Mutex mutex_;
  std::list<TcpConnector::Address> oldest_first_ GUARDED_BY(mutex_);
};

// Alternates between IPv6 and IPv4, because one of them may be broken as a whole.
void alternate_families(TcpAddresses& addresses) {
  for (auto at = addresses.begin(); at != addresses.end(); ++at) {
    const auto other = std::find_if(
        at + 1, addresses.end(), [&](const auto& one) { return one.protocol() != at->protocol(); });
    if (other != addresses.end()) {
      std::rotate(at + 1, other, other + 1);
    }
  }
}

std::unexpected<Error> cannot_resolve(const std::string& why) {
  return fail(Errc::io, "cannot resolve the host name: " + why);
}

}  // namespace

Result<TcpAddresses> resolve_host(const std::string& host, std::uint16_t port) {
  asio::io_context unused(1);
  error_code error;
  TcpAddresses addresses;
  for (const auto& entry : asio::ip::tcp::resolver(unused).resolve(
           host, std::to_string(port), asio::ip::resolver_base::numeric_service, error)) {
    addresses.push_back(entry.endpoint());
  }
  if (error) {
    return cannot_resolve(error.message());
  }
  return addresses;
}

// A race is kept alive by its pending operations.
class TcpConnector::Race : public std::enable_shared_from_this<Race> {
 public:
  Race(asio::io_context& loop, CommonAddress common, Handler handler)
      : loop_(loop), common_(std::move(common)), handler_(std::move(handler)), timer_(loop) {}

  // Asio resolves all names on one thread, where a slow lookup would delay the other servers.
  void resolve(const std::string& host, std::uint16_t port) {
    try {
      resolver_.emplace(loop_);
    } catch (const std::system_error& error) {
      start(cannot_resolve(error.code().message()));
      return;
    }
    // This wait keeps the race and the loop alive during the lookup.
    timer_.expires_at(asio::steady_timer::time_point::max());
    timer_.async_wait([self = shared_from_this()](const error_code&) {});
    resolver_->put([race = weak_from_this(), host, port] {
      return [race, found = resolve_host(host, port)] {
        if (const auto self = race.lock(); self && self->handler_) {
          self->start(found);
        }
      };
    });
  }

  void start(Result<TcpAddresses> found) {
    resolver_.reset();
    if (!found || found->empty()) {
      const Error why = found ? cannot_resolve("it has no address").error() : found.error();
      asio::post(loop_, [self = shared_from_this(), why] { self->finish(std::unexpected(why)); });
      return;
    }
    addresses_ = std::move(*found);
    alternate_families(addresses_);
    of_this_process<UnansweredAddresses>().move_to_end(addresses_);
    if (common_) {
      if (*common_ && std::erase(addresses_, **common_) > 0) {
        addresses_.insert(addresses_.begin(), **common_);
      }
      *common_ = addresses_.front();
    }
    try_next();
  }

  [[nodiscard]] bool has_untried_address() const {
    return std::ranges::any_of(addresses_, [](const Address& address) {
      return !of_this_process<UnansweredAddresses>().contains(address);
    });
  }

  Handler stop() {
    resolver_.reset();
    timer_.cancel();
    attempts_.clear();
    return std::exchange(handler_, nullptr);
  }

 private:
  void try_next() {
    if (!handler_ || next_ == addresses_.size()) {
      return;
    }
    const Address& address = addresses_[next_++];
    of_this_process<UnansweredAddresses>().add(address);
    const auto attempt = attempts_.emplace(attempts_.end(), loop_);
    attempt->async_connect(address, [self = shared_from_this(), attempt](const error_code& error) {
      if (self->handler_) {
        Socket socket = std::move(*attempt);
        self->attempts_.erase(attempt);
        error ? self->on_failed(error) : self->finish(std::move(socket));
      }
    });
    ::fcntl(attempt->native_handle(), F_SETFD, FD_CLOEXEC);
    if (next_ < addresses_.size()) {
      timer_.expires_after(kNextAddressDelay);
      timer_.async_wait([self = shared_from_this()](const error_code& cancelled) {
        if (!cancelled) {
          self->try_next();
        }
      });
    }
  }

  // A refusal says more about the server than a missing route to another of its addresses.
  void on_failed(const error_code& error) {
    if (error_ != asio::error::connection_refused) {
      error_ = error;
    }
    try_next();
    if (attempts_.empty()) {
      finish(fail(Errc::io, "cannot be reached: " + error_.message()));
    }
  }

  void finish(Result<Socket> result) {
    if (const Handler handler = stop()) {
      handler(std::move(result));
    }
  }

  asio::io_context& loop_;
  CommonAddress common_;
  Handler handler_;  // This is empty after the end.
  asio::steady_timer timer_;
  std::optional<SideThread> resolver_;
  TcpAddresses addresses_;
  std::size_t next_ = 0;
  std::list<Socket> attempts_;
  error_code error_;
};

std::shared_ptr<TcpConnector::Race> TcpConnector::make_race(Handler handler) {
  auto race = std::make_shared<Race>(loop_, common_,
                                     [this, handler = std::move(handler)](Result<Socket> socket) {
                                       if (socket) {
                                         error_code ignored;
                                         unanswered_ = socket->remote_endpoint(ignored);
                                         if (common_) {
                                           *common_ = unanswered_;
                                         }
                                         watch_for_stall();
                                       }
                                       handler(std::move(socket));
                                     });
  race_ = race;
  return race;
}

void TcpConnector::watch_for_stall() {
  if (const auto race = race_.lock(); !on_stalled_ || !race || !race->has_untried_address()) {
    return;
  }
  stall_ = std::make_shared<asio::steady_timer>(loop_, kStalledAddressDelay);
  stall_->async_wait([this, alive = std::weak_ptr(stall_)](const error_code& cancelled) {
    if (!cancelled && !alive.expired()) {
      on_stalled_();
    }
  });
}

void TcpConnector::connect(const std::string& host, std::uint16_t port, Handler handler) {
  error_code is_name;
  if (const auto address = asio::ip::make_address(host, is_name); !is_name) {
    connect({Address(address, port)}, std::move(handler));
  } else {
    make_race(std::move(handler))->resolve(host, port);
  }
}

void TcpConnector::connect(std::vector<Address> addresses, Handler handler) {
  make_race(std::move(handler))->start(std::move(addresses));
}

void TcpConnector::note_answer() {
  if (unanswered_) {
    of_this_process<UnansweredAddresses>().remove(*unanswered_);
    unanswered_.reset();
    stall_.reset();
  }
}

void TcpConnector::cancel() {
  stall_.reset();
  if (const auto race = race_.lock()) {
    race->stop();
  }
}

}  // namespace dexlock
