// A client of a store that is the only member of its group. It uses the store's real link.
//
// Threads: a client belongs to one thread. Every wait ends after kPatience, with a failed test.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/runtime/system_runtime.hpp"
#include "stores/conformance/acceptor_port.hpp"

namespace dexlock::testing {

inline std::string plugin_path(const std::string& name) {
  const char* programs = ::getenv("DEXLOCK_BIN");
  return std::string(programs == nullptr ? "." : programs) + "/../lib/dex-lock/libdexlock_" + name +
         "-" DEXLOCK_VERSION ".so";
}

class LinkClient {
 public:
  using MakeLink = std::function<std::unique_ptr<Link>(SystemRuntime&, Link::Handlers)>;

  explicit LinkClient(const MakeLink& make)
      : link_(make(runtime_, {.on_greeting = [this](const auto& got) { greeting_ = got; },
                              .on_down = [this](const Error& why) { down_ = why.text; }})) {
    open();
  }

  Reply ask(const std::string& name, const Request& request) {
    std::optional<Reply> reply;
    link_->request(where_, name, request, [&](Reply got) { reply = std::move(got); });
    return run_until([&] { return reply.has_value(); }) ? *reply : Reply{Fault{}};
  }

  // Each in turn; all are asked at one moment.
  std::vector<Reply> ask_all(const std::vector<std::pair<std::string, Request>>& asked) {
    std::vector<Reply> replies(asked.size());
    std::size_t left = asked.size();
    for (std::size_t at = 0; at < asked.size(); ++at) {
      link_->request(where_, asked[at].first, asked[at].second, [&, at](Reply got) {
        replies[at] = std::move(got);
        --left;
      });
    }
    run_until([&] { return left == 0; });
    return replies;
  }

  void watch(const std::string& name) {
    link_->watch(where_, name, {"watcher"},
                 [this](const Answer& answer) { news_.push_back(answer.state); });
  }
  // What is told until `done`; nothing is asked for meanwhile.
  template <class Done>
  bool hears(Done done) {
    const bool heard = run_until([&] { return std::ranges::any_of(news_, done); });
    news_.clear();
    return heard;
  }

  Answer answer(const std::string& name, const Request& request) {
    const Reply reply = ask(name, request);
    if (const auto* fault = std::get_if<Fault>(&reply)) {
      ADD_FAILURE() << fault->text;
      return {};
    }
    return std::get<Answer>(reply);
  }

 private:
  void open() {
    const auto deadline = std::chrono::steady_clock::now() + kPatience;
    while (!greeting_) {  // the member may be just starting
      ASSERT_LT(std::chrono::steady_clock::now(), deadline) << down_.value_or("");
      down_.reset();
      link_->open();
      ASSERT_TRUE(run_until([&] { return greeting_ || down_; }));
    }
    Group group{std::string(kGroup), Epoch{1}, {greeting_->identity.incarnation}};
    for (const auto kind : {GroupStep::Kind::propose, GroupStep::Kind::activate}) {
      std::optional<Result<Group>> stands;
      link_->change_group({.kind = kind, .group = group}, [&](auto got) { stands = got; });
      ASSERT_TRUE(run_until([&] { return stands.has_value(); }));
      ASSERT_TRUE(*stands) << stands->error().text;
    }
    where_ = Where{group.id, group.members.front(), Epoch{1}};
  }

  template <class Done>
  bool run_until(Done done) {
    const auto deadline = std::chrono::steady_clock::now() + kPatience;
    while (!done()) {
      if (runtime_.loop().run_one_until(deadline) == 0) {
        ADD_FAILURE() << "no answer within the test's patience";
        return false;
      }
    }
    return true;
  }

  SystemRuntime runtime_;
  std::optional<LinkGreeting> greeting_;
  std::optional<std::string> down_;
  std::vector<State> news_;
  Where where_;
  std::unique_ptr<Link> link_;  // the first to go
};

}  // namespace dexlock::testing
