// A link to an etcd that does what it is told to do wrong, for the tests of either half of it.
#pragma once

#include <gtest/gtest.h>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <optional>
#include <string>

#include "client/link/etcd/etcd_link.hpp"
#include "transport/side_thread.hpp"
#include "unit/fake_etcd.hpp"
#include "unit/scratch_directory.hpp"

namespace dexlock::testing {

using Kind = EtcdTrouble::Kind;
inline constexpr std::chrono::seconds kPatience{60};
inline const std::string kGroupId = "g";

class EtcdLinkTest : public ::testing::Test {
 protected:
  EtcdLinkTest() { make(); }

  void make(std::string user = {}) {
    link_.reset();
    bool written = false;  // what the one before remembers
    on_file_thread(loop_, [&] { return [&] { written = true; }; });
    run_until([&] { return written; });
    greeting_.reset();
    down_.reset();
    access_ = {.service = {.endpoints = {"a:1", "b:1", "c:1"}},
               .user = std::move(user),
               .password = "secret"};
    link_ = make_etcd_link(loop_,
                           {.access = [this] { return Result<EtcdAccess>(access_); },
                            .prefix = "/p/",
                            .shown = "etcd://a:1",
                            .remembered_file = scratch_.path() / "revision",
                            .make_service =
                                [this](auto&, const EtcdService::Options& options) {
                                  certificate_ = options.certificate;
                                  return Result<std::unique_ptr<EtcdService>>(etcd_.service());
                                }},
                           {.on_greeting = [this](const auto& got) { greeting_ = got; },
                            .on_down =
                                [this](Error why) {
                                  down_ = std::move(why);
                                  link_->close();
                                }});
  }

  template <class Done>
  void run_until(Done done) {
    const auto deadline = std::chrono::steady_clock::now() + kPatience;
    while (!done()) {
      loop_.restart();
      const auto work = boost::asio::make_work_guard(loop_);
      ASSERT_NE(loop_.run_one_until(deadline), 0U) << "nothing has come";
    }
  }

  // What is under way at this moment; timers that are not due are left alone.
  void turn() {
    loop_.restart();
    loop_.poll();
  }

  // What is under way, and what that has asked of files.
  void finish_files() {
    turn();
    bool done = false;
    on_file_thread(loop_, [&]() -> SideThread::Answer { return [&] { done = true; }; });
    run_until([&] { return done; });
  }

  void open() {
    greeting_.reset();
    link_->open();
    run_until([&] { return greeting_ || down_; });
    if (down_) {
      return;
    }
    const Group group{kGroupId, Epoch{1}, {greeting_->identity.incarnation}};
    for (const auto kind : {GroupStep::Kind::propose, GroupStep::Kind::activate}) {
      std::optional<Result<Group>> stands;
      link_->change_group({.kind = kind, .group = group}, [&](auto got) { stands = got; });
      run_until([&] { return stands.has_value(); });
    }
    where_ = Where{kGroupId, group.members.front(), Epoch{1}};
  }

  Reply ask(const std::string& name, const Request& request) {
    std::optional<Reply> reply;
    link_->request(where_, name, request, [&](Reply got) { reply = std::move(got); });
    run_until([&] { return reply || down_; });
    return reply.value_or(Fault{});
  }

  // Token of the grant.
  FencingToken take(const std::string& name) {
    const Reply reply =
        ask(name, Fast{.asker = {.claim = {.client = {"c"}}, .proposer = {1, 1}}, .op = {"o"}});
    const auto* answer = std::get_if<Answer>(&reply);
    if (answer == nullptr || answer->verdict != Verdict::accepted) {
      ADD_FAILURE() << "not granted";
      return {};
    }
    return answer->state.value->holders.at(0).token;
  }

  static Post post(std::uint32_t refresh, bool remove) {
    return {.ticket = {.number = 1,
                       .claim = {.client = {"abc"}},
                       .refresh = refresh,
                       .ttl = std::chrono::seconds(5),
                       .who = "me"},
            .remove = remove};
  }

  FakeEtcd etcd_;
  EtcdAccess access_;        // what is in the files
  std::string certificate_;  // with which it has connected
  ScratchDirectory scratch_;
  boost::asio::io_context loop_;
  std::optional<LinkGreeting> greeting_;
  std::optional<Error> down_;
  Where where_;
  std::unique_ptr<Link> link_;  // the first to go
};

}  // namespace dexlock::testing
