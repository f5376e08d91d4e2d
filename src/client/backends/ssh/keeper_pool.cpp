#include "client/backends/ssh/keeper_pool.hpp"

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <chrono>

#include "client/backends/ssh/keeper/keeper_place.hpp"
#include "os/platform/descriptors.hpp"
#include "os/start_child.hpp"

namespace dexlock {
namespace {

// A keeper answers within microseconds. One that was stopped is not waited for.
constexpr std::chrono::milliseconds kPatience{200};

// Counts the time in short waits, so that a signal or a pause of the whole host uses up only one.
bool has_keeper_answered(int socket) {
  constexpr std::chrono::milliseconds kOneWait{10};
  pollfd watched{.fd = socket, .events = POLLIN, .revents = 0};
  for (auto left = kPatience; left.count() > 0; left -= kOneWait) {
    if (::poll(&watched, 1, static_cast<int>(kOneWait.count())) == 1) {
      return true;
    }
  }
  return false;
}

}  // namespace

KeeperPool::KeeperPool(KeeperUse use, std::filesystem::path directory)
    : use_(std::move(use)), directory_(std::move(directory)) {}

KeeperPool::~KeeperPool() {
  if (state_ == State::absent && !left_.empty() && !use_.program.empty()) {
    start_keeper();
  }
}

std::optional<KeptConnection> KeeperPool::take(const std::string& pattern, std::uint64_t since) {
  call();
  if (!is_greeted() ||
      !send_message(socket_.get(), "take " + pattern + ' ' + std::to_string(since))) {
    return std::nullopt;
  }
  auto message = hear();
  auto kept = message ? parse_kept("kept", std::move(*message)) : std::nullopt;
  return kept ? std::optional(std::move(kept->connection)) : std::nullopt;
}

void KeeperPool::keep(const std::string& key, KeptConnection connection) {
  call();
  if (state_ == State::absent) {
    left_.emplace_back(key, std::move(connection));
  } else if (is_greeted() && send_kept(socket_.get(), "keep", key, connection)) {
    connection.process.reset();  // the keeper's to end
  }
}

void KeeperPool::call() {
  if (state_ != State::untried) {
    return;
  }
  socket_ = call_keeper(directory_);
  state_ = socket_.get() < 0 ? State::absent : State::asked;
  if (state_ == State::asked &&
      !send_message(socket_.get(), std::string(kKeeperHello) + use_.version)) {
    give_up("the connection keeper is at capacity; continuing without it");
  }
}

bool KeeperPool::is_greeted() {
  if (const auto message = state_ == State::asked ? hear() : std::nullopt) {
    state_ = State::in_use;
    if (message->text != std::string(kKeeperHello) + use_.version) {
      give_up(
          "the running connection keeper has a different version; it was asked to exit and is "
          "not used");
    }
  }
  return state_ == State::in_use;
}

std::optional<KeeperMessage> KeeperPool::hear() {
  if (!has_keeper_answered(socket_.get())) {
    give_up("the connection keeper is not responding; continuing without it");
    return std::nullopt;
  }
  KeeperMessage message;
  if (receive_message(socket_.get(), message) != Received::message) {
    give_up("the connection keeper has exited; continuing without it");
    return std::nullopt;
  }
  return message;
}

void KeeperPool::give_up(std::string why) {
  state_ = State::unfit;
  note_ = std::move(why);
  socket_.reset();
}

// It may come second to another one that was started at the same moment: then it ends, and what it
// was given as well.
void KeeperPool::start_keeper() {
  const auto ends = open_socket_pair(SOCK_SEQPACKET, Blocking::no);
  if (!ends) {
    return;
  }
  const auto& [ours, theirs] = *ends;
  if (!send_message(ours.get(), std::string(kKeeperHello) + use_.version)) {
    return;
  }
  for (auto& [key, connection] : left_) {
    if (send_kept(ours.get(), "keep", key, connection)) {
      connection.process.reset();
    }
  }
  // It looks for the command that has started it at descriptor 3.
  const std::array<std::string, 3> words{use_.program, "keeper", "--started"};
  static_cast<void>(start_child({.words = words,
                                 .descriptors = {kNothing, kNothing, kNothing, theirs.get()},
                                 .apart = true,
                                 .ready = [] { return ::chdir("/") == 0; }}));
}

}  // namespace dexlock
