// Directed schedules in which a server acknowledges a successor's claim and loses it in a reboot.
// Real sessions send every request. Each schedule is safe, but ends with two holders if an injected
// bug defeats one rule of "Servers that have lost no heartbeat" in docs/internals/protocol.md.
#include <gtest/gtest.h>

#include <chrono>
#include <set>
#include <string>
#include <utility>
#include <variant>

#include "protocol/record/extra_texts.hpp"
#include "unit/cluster.hpp"

namespace dexlock::lost_claim_test {
namespace {

using Message = FakeCluster::Message;

constexpr std::chrono::seconds kLease{10};

enum class Bug {
  none,
  claim_on_unchosen_grant,    // The successor counts a server that lacks the chosen grant.
  boots_from_unchosen_grant,  // The observer trusts the boot IDs in an unchosen record.
};

enum class Ending { no_takeover, safe_takeover, two_holders };

class Schedule {
 public:
  explicit Schedule(Bug bug) {
    cluster_.post = [this, bug](Message message) {
      if (message.reply) {
        inject(bug, message, std::get<Answer>(*message.reply).state);
      }
      cluster_.wire.push_back(std::move(message));
    };
    for (const std::size_t client : {holder_, successor_}) {
      cluster_.acquire(client);
      cluster_.run_for({});
    }
    first_token_ = cluster_.session(holder_).token();
    cluster_.renew(holder_);  // The replies show the successor's ticket.
    cluster_.view(rival_);
    cluster_.run_for({});
  }

  Ending delayed_value_erases_the_grant() {
    // The holder's handover reaches only server 0.
    cluster_.release(holder_);
    exchange<Accept>(holder_, {0});
    // The rival misses that handover, and proposes a value without it. Its accepts are delayed.
    cluster_.amend(rival_, PutOnHold{"maintenance"});
    exchange<Prepare>(rival_, {1, 2});
    choose_handover_without_server_0();
    claim_on({0, 2});

    exchange<Accept>(rival_, {0});
    EXPECT_EQ(successor_on(0), nullptr);
    cluster_.reboot(0);
    return take_over();
  }

  Ending slow_rival_repeats_the_grant() {
    // Servers 0 and 2 promise the rival's ballot, but their replies are delayed.
    cluster_.amend(rival_, BreakHolder{first_token_});
    cluster_.deliver_all([](const Message& one) { return !one.reply && one.server != 1; });
    choose_handover_without_server_0();
    claim_on({1, 2});

    // The rival receives the new boot ID in a refusal, and names it in its own handover.
    cluster_.reboot(1);
    exchange<Prepare>(rival_, {1});
    exchange<Prepare>(rival_, {0, 2});
    exchange<Accept>(rival_, {0});
    EXPECT_NE(successor_on(0), nullptr);
    return take_over();
  }

 private:
  // A bug alters the replies to one client, which then acts as if it lacked the rule.
  void inject(Bug bug, const Message& message, State& shown) {
    if (bug == Bug::claim_on_unchosen_grant && message.client == successor_) {
      const auto* beat = std::get_if<Heartbeat>(&message.request);
      if (beat != nullptr && shown.accepted < beat->granted) {
        shown.accepted = beat->granted;
      }
    } else if (bug == Bug::boots_from_unchosen_grant && message.client == observer_) {
      const Holder* unchosen = successor_on(0);
      for (Holder& holder : shown.value.edit().holders) {
        if (unchosen != nullptr && holder.op == unchosen->op) {
          set_extra_texts(holder, extra_texts(*unchosen));
        }
      }
    }
  }

  std::size_t add(const std::string& name) {
    const std::size_t client = cluster_.add(name, kLease);
    cluster_.client(client).setup.queues = true;
    cluster_.start(client);
    return client;
  }

  const Holder* successor_on(std::size_t server) {
    return cluster_.server(server).durable.value->find(ClientId{"successor"});
  }

  // Delivers one kind of request and its replies. All other messages stay on the wire.
  template <class Kind>
  void exchange(std::size_t client, const std::set<std::size_t>& servers) {
    cluster_.deliver_all([&](const Message& one) {
      return one.client == client && servers.contains(one.server) &&
             std::holds_alternative<Kind>(one.request);
    });
  }

  void choose_handover_without_server_0() {
    cluster_.kill(holder_);
    cluster_.view(breaker_);
    exchange<Read>(breaker_, {1, 2});
    cluster_.amend(breaker_, BreakHolder{first_token_});
    exchange<Prepare>(breaker_, {1, 2});
    exchange<Accept>(breaker_, {1, 2});
    cluster_.tell(successor_, 1);
    cluster_.tell(successor_, 2);
  }

  void claim_on(const std::set<std::size_t>& servers) {
    exchange<Heartbeat>(successor_, servers);
    EXPECT_TRUE(cluster_.holds(successor_));
    const FencingToken token = cluster_.session(successor_).token();
    for (const std::size_t server : servers) {
      EXPECT_TRUE(cluster_.server(server).soft.beats.contains(token)) << "server " << server;
    }
  }

  // Cuts off all clients except the observer, and checks for two holders when it gets the lock.
  Ending take_over() {
    Ending ending = Ending::no_takeover;
    cluster_.on_event = [&](std::size_t, const Event& event) {
      if (ending == Ending::no_takeover && std::holds_alternative<Granted>(event) &&
          cluster_.holds(observer_)) {
        ending = cluster_.holds(successor_) ? Ending::two_holders : Ending::safe_takeover;
      }
    };
    cluster_.acquire(observer_);
    cluster_.run_for(2 * kLease, FakeCluster::of(observer_));
    cluster_.on_event = nullptr;
    return ending;
  }

  FakeCluster cluster_{3};
  std::size_t holder_ = add("holder");
  std::size_t successor_ = add("successor");
  std::size_t rival_ = add("rival");
  std::size_t breaker_ = add("breaker");
  std::size_t observer_ = add("observer");
  FencingToken first_token_;
};

TEST(LostClaim, CountingAServerWithoutTheChosenGrantGivesTwoHolders) {
  EXPECT_EQ(Schedule(Bug::none).delayed_value_erases_the_grant(), Ending::safe_takeover);
  EXPECT_EQ(Schedule(Bug::claim_on_unchosen_grant).delayed_value_erases_the_grant(),
            Ending::two_holders);
}

TEST(LostClaim, TrustingTheBootsOfAnUnchosenGrantGivesTwoHolders) {
  EXPECT_EQ(Schedule(Bug::none).slow_rival_repeats_the_grant(), Ending::safe_takeover);
  EXPECT_EQ(Schedule(Bug::boots_from_unchosen_grant).slow_rival_repeats_the_grant(),
            Ending::two_holders);
}

}  // namespace
}  // namespace dexlock::lost_claim_test
