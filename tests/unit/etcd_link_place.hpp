// A link to an etcd that does what it is told to do wrong, for the tests of either half of it.
#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "client/backends/etcd/etcd_link.hpp"
#include "protocol/record/record.hpp"
#include "unit/fake_etcd.hpp"
#include "unit/scratch_directory.hpp"
#include "unit/virtual_runtime.hpp"

namespace dexlock::testing {

using Kind = EtcdTrouble::Kind;
inline const std::string kGroupId = "g";

class EtcdLinkTest : public ::testing::Test {
 protected:
  EtcdLinkTest() { make(); }

  void make(std::string user = {}) {
    link_.reset();
    greeting_.reset();
    down_.reset();
    access_ = {.service = {.endpoints = {"a:1", "b:1", "c:1"}},
               .user = std::move(user),
               .password = "secret"};
    link_ = make_etcd_link(runtime_,
                           {.access = [this] { return Result<EtcdAccess>(access_); },
                            .prefix = "/p/",
                            .shown = "etcd://a:1",
                            .remembered_file = scratch_.path() / "revision",
                            .make_service =
                                [this](const EtcdService::Options& options) {
                                  certificate_ = options.certificate;
                                  return Result<std::unique_ptr<EtcdService>>(etcd_.service());
                                },
                            .looks = looks_},
                           {.on_greeting = [this](const auto& got) { greeting_ = got; },
                            .on_down =
                                [this](Error why) {
                                  down_ = std::move(why);
                                  link_->close();
                                },
                            .on_silent = [this](const Error&) { ++silences_; },
                            .time_left = [this] { return time_left(); }});
  }

  [[nodiscard]] Link::TimeLeft time_left() const {
    const auto left = needed_by_ - runtime_.steady_now();
    return left.count() > 0 ? Link::TimeLeft{.of_holder = left} : Link::TimeLeft();
  }

  void run_until(const std::function<bool()>& done) { ASSERT_TRUE(runtime_.run_until(done)); }

  // Runs everything that is ready, without advancing the clock.
  void turn() { runtime_.run_for({}); }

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
  VirtualRuntime runtime_;
  std::optional<LinkGreeting> greeting_;
  std::optional<Error> down_;
  SteadyTime needed_by_;  // A holder has to renew its lease by this time.
  int silences_ = 0;
  bool looks_ = false;
  Where where_;
  std::unique_ptr<Link> link_;  // the first to go
};

}  // namespace dexlock::testing
