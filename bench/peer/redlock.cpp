// Redlock over three independent Redis servers, with hiredis: each command goes to all three at
// once, then the answers are read. A client has its own connections, or uses shared ones.
#include <hiredis/hiredis.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <random>
#include <stdexcept>
#include <thread>
#include <utility>

#include "bench/peer/lock_client.hpp"
#include "protocol/record/quorum.hpp"

namespace dexlock::bench {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds kConnectAgain{100};
constexpr int kRetryMaxMs = 10;  // a waiter tries again after 1 to so many
constexpr std::size_t kPipelined = 256;

constexpr const char* kRelease =
    "if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) "
    "else return 0 end";
constexpr const char* kRenew =
    "if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('pexpire',KEYS[1],ARGV[2]) "
    "else return 0 end";

struct Free {
  void operator()(redisContext* context) const { redisFree(context); }
  void operator()(redisReply* reply) const { freeReplyObject(reply); }
};
using Reply = std::unique_ptr<redisReply, Free>;

// One of the servers; while it is away it counts as silent.
class Server {
 public:
  explicit Server(const std::string& address)
      : host_(address.substr(0, address.rfind(':'))),
        port_(std::stoi(address.substr(address.rfind(':') + 1))) {
    connect();
    if (!context_) {
      throw std::runtime_error("no connection to redis at " + address);
    }
  }

  void send(const std::vector<std::string>& words) {
    if (!context_ && Clock::now() >= again_) {
      connect();
    }
    if (!context_) {
      return;
    }
    std::vector<const char*> texts;
    std::vector<std::size_t> lengths;
    for (const std::string& word : words) {
      texts.push_back(word.data());
      lengths.push_back(word.size());
    }
    redisAppendCommandArgv(context_.get(), static_cast<int>(texts.size()), texts.data(),
                           lengths.data());
  }

  void flush() {
    int done = 0;
    while (context_ && done == 0) {
      if (redisBufferWrite(context_.get(), &done) != REDIS_OK) {
        lost();
      }
    }
  }

  Reply receive() {
    void* reply = nullptr;
    if (context_ && redisGetReply(context_.get(), &reply) != REDIS_OK) {
      lost();
    }
    return Reply(static_cast<redisReply*>(reply));
  }

 private:
  void connect() {
    context_.reset(redisConnect(host_.c_str(), port_));
    if (!context_ || context_->err != 0) {
      lost();
    }
  }

  void lost() {
    context_.reset();
    again_ = Clock::now() + kConnectAgain;
  }

  std::string host_;
  int port_;
  std::unique_ptr<redisContext, Free> context_;
  Clock::time_point again_{};
};

std::string random_value() {
  std::random_device source;
  std::string value;
  for (int i = 0; i < 4; ++i) {
    value += std::to_string(source());
  }
  return value;
}

using Command = std::vector<std::string>;

// One connection to each server.
class Group {
 public:
  explicit Group(const std::vector<std::string>& addresses) {
    for (const std::string& address : addresses) {
      servers_.push_back(std::make_unique<Server>(address));
    }
    release_ = load(kRelease);
    renew_ = load(kRenew);
  }

  [[nodiscard]] const std::string& release_script() const { return release_; }
  [[nodiscard]] const std::string& renew_script() const { return renew_; }

  void send(const Command& command) {
    for (const auto& server : servers_) {
      server->send(command);
    }
  }

  void flush() {
    for (const auto& server : servers_) {
      server->flush();
    }
  }

  // Reads the replies to the oldest command.
  bool receive_majority() {
    std::size_t agreed = 0;
    for (const auto& server : servers_) {
      const Reply reply = server->receive();
      agreed += reply && (reply->type == REDIS_REPLY_STATUS ||
                          (reply->type == REDIS_REPLY_INTEGER && reply->integer == 1))
                    ? 1U
                    : 0U;
    }
    return agreed >= majority(servers_.size());
  }

  bool has_majority(const Command& command) {
    send(command);
    flush();
    return receive_majority();
  }

 private:
  std::string load(const char* script) {
    send({"SCRIPT", "LOAD", script});
    flush();
    std::string name;
    for (const auto& server : servers_) {
      if (const Reply reply = server->receive(); reply && reply->type == REDIS_REPLY_STRING) {
        name = std::string(reply->str, reply->len);
      }
    }
    return name;
  }

  std::vector<std::unique_ptr<Server>> servers_;
  std::string release_;
  std::string renew_;
};

// The connections that all threads of a process share. Its own thread pipelines the commands that
// have arrived during the previous round trip.
class SharedGroup {
 public:
  explicit SharedGroup(const std::vector<std::string>& addresses) : group_(addresses) {
    std::thread([this] { serve(); }).detach();
  }

  [[nodiscard]] const std::string& release_script() const { return group_.release_script(); }
  [[nodiscard]] const std::string& renew_script() const { return group_.renew_script(); }

  bool has_majority(const Command& command) {
    const auto call = std::make_shared<Call>(&command);
    {
      const std::scoped_lock lock(mutex_);
      waiting_.push_back(call);
    }
    arrived_.notify_one();
    std::unique_lock lock(call->mutex);
    call->done.wait(lock, [&] { return call->agreed.has_value(); });
    return *call->agreed;
  }

 private:
  struct Call {
    explicit Call(const Command* words) : command(words) {}
    const Command* command;
    std::optional<bool> agreed;
    std::mutex mutex;
    std::condition_variable done;
  };

  [[noreturn]] void serve() {
    while (true) {
      std::unique_lock lock(mutex_);
      arrived_.wait(lock, [&] { return !waiting_.empty(); });
      const auto batch = std::exchange(waiting_, {});
      lock.unlock();
      for (const auto& call : batch) {
        group_.send(*call->command);
      }
      group_.flush();
      for (const auto& call : batch) {
        const bool agreed = group_.receive_majority();
        std::unique_lock call_lock(call->mutex);
        call->agreed = agreed;
        call_lock.unlock();
        call->done.notify_one();
      }
    }
  }

  Group group_;
  std::mutex mutex_;
  std::condition_variable arrived_;
  std::vector<std::shared_ptr<Call>> waiting_;
};

template <class Connections>
class Redlock final : public LockClient {
 public:
  Redlock(const ClientSetup& setup, std::shared_ptr<Connections> group)
      : lock_(setup.lock),
        timeout_(std::to_string(setup.timeout.count())),
        value_(random_value()),
        group_(std::move(group)) {}

  void acquire() override {
    while (!group_->has_majority({"SET", lock_, value_, "NX", "PX", timeout_})) {
      group_->has_majority({"EVALSHA", group_->release_script(), "1", lock_, value_});
      std::this_thread::sleep_for(std::chrono::milliseconds(1 + pause_(random_)));
    }
  }

  void release() override {
    if (!group_->has_majority({"EVALSHA", group_->release_script(), "1", lock_, value_})) {
      throw std::runtime_error("redis: the lock was lost");
    }
  }

  bool renew() override {
    if (!group_->has_majority({"EVALSHA", group_->renew_script(), "1", lock_, value_, timeout_})) {
      throw std::runtime_error("redis: the lock was lost");
    }
    return true;
  }

  void rename(const std::string& lock) override { lock_ = lock; }

 private:
  std::string lock_;
  std::string timeout_;
  std::string value_;
  std::shared_ptr<Connections> group_;
  std::minstd_rand random_{std::random_device{}()};
  std::uniform_int_distribution<int> pause_{0, kRetryMaxMs - 1};
};

// One thread serves all callers. It sends one command for each, and then reads all replies.
class AsyncRedlocks final : public AsyncCallers {
 public:
  AsyncRedlocks(const std::vector<std::string>& servers, std::vector<NameCycle> names,
                std::size_t groups)
      : names_(std::move(names)) {
    for (std::size_t i = 0; i < groups; ++i) {
      groups_.emplace_back(servers);
    }
    thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
  }

  [[nodiscard]] std::size_t cycles() const override { return cycles_; }

 private:
  void run(const std::stop_token& stop) {
    const std::string value = random_value();
    const std::string timeout = std::to_string(ClientSetup{}.timeout.count());
    const std::string& script = groups_.front().release_script();
    std::vector<std::string> locks(names_.size());
    while (!stop.stop_requested()) {
      std::ranges::transform(names_, locks.begin(), &NameCycle::next);
      for_all([&](std::size_t i) { return Command{"SET", locks[i], value, "NX", "PX", timeout}; });
      for_all([&](std::size_t i) { return Command{"EVALSHA", script, "1", locks[i], value}; });
      cycles_ += locks.size();
    }
  }

  void for_all(const std::function<Command(std::size_t)>& command_of) {
    for (std::size_t i = 0; i < names_.size(); ++i) {
      groups_[i % groups_.size()].send(command_of(i));
    }
    std::ranges::for_each(groups_, &Group::flush);
    for (std::size_t i = 0; i < names_.size(); ++i) {
      if (!groups_[i % groups_.size()].receive_majority()) {
        throw std::runtime_error("redis: a command was refused");
      }
    }
  }

  std::vector<NameCycle> names_;
  std::vector<Group> groups_;
  std::atomic<std::size_t> cycles_ = 0;
  std::jthread thread_;
};

void hold(const std::vector<std::string>& addresses, std::size_t locks) {
  constexpr const char* kForLong = "3600000";
  for (const std::string& address : addresses) {
    Server server(address);
    for (std::size_t from = 0; from < locks; from += kPipelined) {
      const std::size_t many = std::min(kPipelined, locks - from);
      for (std::size_t i = 0; i < many; ++i) {
        server.send({"SET", held_lock(from + i), random_value(), "NX", "PX", kForLong});
      }
      server.flush();
      for (std::size_t i = 0; i < many; ++i) {
        if (const Reply reply = server.receive(); !reply || reply->type != REDIS_REPLY_STATUS) {
          throw std::runtime_error("redis: a lock cannot be taken");
        }
      }
    }
  }
}

}  // namespace

Peer redlock_peer() {
  return {.name = "redlock",
          .connect =
              [](const ClientSetup& setup) {
                return std::make_unique<Redlock<Group>>(setup,
                                                        std::make_shared<Group>(setup.servers));
              },
          .hold = hold,
          .call_async =
              [](const auto& servers, const std::vector<NameCycle>& names) {
                return std::make_unique<AsyncRedlocks>(servers, names, names.size());
              }};
}

Peer shared_redlock_peer() {
  return {.name = "redlock-shared",
          .connect =
              [](const ClientSetup& setup) {
                // Its thread never ends, so it is never destroyed.
                static const auto& group = *new auto(std::make_shared<SharedGroup>(setup.servers));
                return std::make_unique<Redlock<SharedGroup>>(setup, group);
              },
          .call_async =
              [](const auto& servers, const std::vector<NameCycle>& names) {
                return std::make_unique<AsyncRedlocks>(servers, names, 1);
              }};
}

}  // namespace dexlock::bench
