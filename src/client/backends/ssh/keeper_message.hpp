// What a link and the keeper say to each other over a Unix socket. A message is one line `=VALUE`
// for each value, followed by a line with its verb.
//
//   link                                keeper
//   open  KeeperRequest, LoginCaller
//   wait  LoginCaller                   wait     KeeperProgress
//                                       session  KeeperOffer
//                                       direct                  The link has to log in itself.
//                                       end      SessionEnd     The login or session has failed.
//   retire                                                      The session takes no more links.
//   overdue                                                     The session seems to be silent.
//   seen  TEXT                                                  See Conversation::seen().
//
// After `session`, the lines that start with a digit are the server's requests and replies.
//
// Threads: plain values.
#pragma once

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <vector>

#include "base/escape.hpp"
#include "client/backends/connection_purpose.hpp"
#include "client/backends/ssh/ssh_session.hpp"

namespace dexlock {

struct KeeperRequest {
  std::string protocol;  // See keeper_protocol().
  SshCall call;
  std::string key;  // Requests with the same key run the same command with the same credentials.
  ConnectionPurpose purpose;
  std::int64_t given_up = 0;     // The link has had this session before, so it is retired.
  std::chrono::seconds idle{};   // The keeper stays at least this long after its last caller.
  bool is_one_shot = false;      // A later call is likely to renew or release what this one gets.
  bool needs_directory = false;  // The login works only in the caller's working directory.
};

struct KeeperProgress {
  bool has_started = false;
  std::string text;  // See Link::instead_of_greeting().
};

struct KeeperOffer {
  std::int64_t id = 0;
  std::string greeting;
  std::string seen;
  bool is_reused = false;    // The greeting is older than the request.
  bool has_replied = false;  // The server has sent a line since the request.
};

// Lists the values of each type, in their order in a message.
template <class T>
auto keeper_values(T& of) {
  if constexpr (std::is_same_v<T, KeeperRequest>) {
    return std::tie(of.protocol, of.call, of.key, of.purpose.kind, of.purpose.group, of.given_up,
                    of.idle, of.is_one_shot, of.needs_directory);
  } else if constexpr (std::is_same_v<T, SshCall>) {
    return std::tie(of.target.user_host, of.target.port, of.target.shown, of.target.program,
                    of.options, of.store.root, of.store.unsynced, of.store.literal,
                    of.store.misread, of.store.looks, of.store.must_exist, of.place.directory,
                    of.place.settings, of.ledger, of.keys, of.credentials, of.connect_limit,
                    of.silence_limit);
  } else if constexpr (std::is_same_v<T, LoginCaller>) {
    return std::tie(of.need, of.waited, of.time_left, of.is_holder, of.has_open_login,
                    of.was_refused);
  } else if constexpr (std::is_same_v<T, KeeperProgress>) {
    return std::tie(of.has_started, of.text);
  } else if constexpr (std::is_same_v<T, KeeperOffer>) {
    return std::tie(of.id, of.greeting, of.seen, of.is_reused, of.has_replied);
  } else {
    static_assert(std::is_same_v<T, SessionEnd>);
    return std::tie(of.why.code, of.why.text, of.was_reset, of.was_refused);
  }
}

// Returns the lines of a message, each with its newline.
template <class... Values>
[[nodiscard]] std::string keeper_message(std::string_view verb, Values... values) {
  std::string text;
  const auto put = [&text]<class T>(const auto& self, T& value) -> void {
    if constexpr (std::is_same_v<T, std::string>) {
      text += '=' + escape_text(value) + '\n';
    } else if constexpr (std::is_scalar_v<T>) {
      text += '=' + std::to_string(static_cast<std::int64_t>(value)) + '\n';
    } else if constexpr (requires { value.count(); }) {
      text += '=' + std::to_string(value.count()) + '\n';
    } else if constexpr (std::is_same_v<T, std::optional<int>>) {
      text += '=' + std::to_string(value.value_or(0)) + '\n';
    } else if constexpr (std::is_same_v<T, std::vector<std::string>>) {
      text += '=' + std::to_string(value.size()) + '\n';
      std::ranges::for_each(value, [&](std::string& one) { self(self, one); });
    } else {
      std::apply([&](auto&... parts) { (self(self, parts), ...); }, keeper_values(value));
    }
  };
  (put(put, values), ...);
  return text.append(verb) + '\n';
}

// Collects the values of a message until its verb arrives.
class KeeperMessageReader {
 public:
  // Returns false if the line is not a value.
  bool add(std::string_view line) {
    if (line.starts_with('=')) {
      texts_.push_back(unescape_text(line.substr(1)).value_or(""));
    }
    return line.starts_with('=');
  }

  // Takes the collected values. Returns false if there are too few or too many.
  template <class... Values>
  bool take(Values&... values) {
    (get(values), ...);
    return std::exchange(next_, 0) == std::exchange(texts_, {}).size();
  }

 private:
  template <class T>
  void get(T& value) {
    if constexpr (std::is_same_v<T, std::string>) {
      value = ++next_ <= texts_.size() ? texts_[next_ - 1] : "";
    } else if constexpr (std::is_scalar_v<T> || requires { value.count(); }) {
      value = static_cast<T>(number());
    } else if constexpr (std::is_same_v<T, std::optional<int>>) {
      const auto port = static_cast<int>(number());
      value = port == 0 ? std::nullopt : std::optional(port);
    } else if constexpr (std::is_same_v<T, std::vector<std::string>>) {
      value.resize(std::min(static_cast<std::size_t>(number()), texts_.size()));
      std::ranges::for_each(value, [this](std::string& one) { get(one); });
    } else {
      std::apply([this](auto&... parts) { (this->get(parts), ...); }, keeper_values(value));
    }
  }

  std::int64_t number() {
    std::string text;
    get(text);
    return std::strtoll(text.c_str(), nullptr, 10);
  }

  std::vector<std::string> texts_;
  std::size_t next_ = 0;
};

}  // namespace dexlock
