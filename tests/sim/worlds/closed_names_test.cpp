// A lock that was never used, while the old lock servers are closed to new names and two clients
// ask for it: once the one who closes them finds it on none, or on too few, nobody is ever granted
// it there.
// Every order of messages to three servers, any of them lost.
#include <gtest/gtest.h>

#include <array>
#include <deque>
#include <unordered_set>

#include "protocol/paxos/acceptor.hpp"
#include "protocol/paxos/choose.hpp"
#include "protocol/record/migration.hpp"

namespace dexlock::closed_names_test {
namespace {

constexpr std::size_t kServers = 3;
constexpr Epoch kEpoch{1};

// `planted` leaves a part of the rule out.
enum class Planted { nothing, listed_first, few_closed, promises_given, open_ones_forgotten };

struct Server {
  Durable durable = absent_record(kEpoch);
  bool closed = false;
  std::optional<bool> told;  // to who closes it: whether it knows the lock

  [[nodiscard]] bool knows() const { return durable != absent_record(kEpoch); }
};

struct Client {
  std::array<std::optional<Durable>, kServers> promises;
  std::array<bool, kServers> asked{};
  std::optional<Record> value;  // proposed
  std::array<bool, kServers> sent{};
};

struct World {
  std::array<Server, kServers> servers;
  std::array<Client, 2> clients;
  bool had_elsewhere = false;  // the new lock servers may grant it

  // Each client has one ballot and one value, so rounds tell all.
  [[nodiscard]] std::string key() const {
    std::string text(1, had_elsewhere ? '+' : '-');
    const auto add = [&](const Durable& durable) {
      text += static_cast<char>('0' + durable.promised.round);
      text += static_cast<char>('0' + durable.accepted.round);
    };
    for (const Server& server : servers) {
      add(server.durable);
      text += server.closed ? 'c' : 'o';
      text += !server.told ? '-' : *server.told ? 'k' : 'n';
    }
    for (const Client& client : clients) {
      for (std::size_t i = 0; i < kServers; ++i) {
        add(client.promises[i].value_or(Durable{}));
        text += client.asked[i] ? 'a' : '-';
        text += client.sent[i] ? 's' : '-';
      }
      text += client.value ? 'v' : '-';
    }
    return text;
  }
};

class Explorer {
 public:
  explicit Explorer(Planted planted) : planted_(planted) {}

  // True if it was ever held on the old lock servers although the new ones might grant it.
  bool finds_two_holders() {
    reach({});
    while (!todo_.empty() && !found_) {
      const World world = std::move(todo_.front());
      todo_.pop_front();
      for (std::size_t server = 0; server < kServers; ++server) {
        close(world, server);
        for (std::size_t client = 0; client < world.clients.size(); ++client) {
          prepare(world, client, server);
          accept(world, client, server);
        }
      }
      for (std::size_t client = 0; client < world.clients.size(); ++client) {
        propose(world, client);
      }
      decide(world);
    }
    return found_;
  }
  [[nodiscard]] std::size_t states() const { return seen_.size(); }
  [[nodiscard]] bool was_granted() const { return was_granted_; }

 private:
  static Ballot ballot_of(std::size_t client) {
    return {1, static_cast<std::uint32_t>(client + 1), {1, static_cast<std::uint32_t>(client)}, 0};
  }

  void reach(const World& world) {
    for (std::size_t client = 0; client < world.clients.size(); ++client) {
      const auto votes = std::ranges::count_if(world.servers, [&](const Server& server) {
        return server.durable.accepted == ballot_of(client);
      });
      if (static_cast<std::size_t>(votes) >= majority(kServers)) {
        was_granted_ = true;
        found_ = found_ || world.had_elsewhere;
      }
    }
    if (seen_.insert(world.key()).second) {
      todo_.push_back(world);
    }
  }

  void close(const World& world, std::size_t at) {
    World next = world;
    Server& server = next.servers[at];
    if (!server.told || planted_ == Planted::listed_first) {
      server.closed = planted_ != Planted::listed_first || server.told;
      server.told = server.told.value_or(server.knows());
      reach(next);
    }
  }

  void decide(const World& world) {
    const auto count = [&](const auto& fits) {
      return static_cast<std::size_t>(std::ranges::count_if(world.servers, fits));
    };
    const std::size_t closed = count([](const Server& one) { return one.told.has_value(); });
    const std::size_t known = count([](const Server& one) { return one.told == true; });
    bool may = may_be_had(known, closed, kServers);
    if (planted_ == Planted::few_closed) {
      may = closed == 0 || known > 0;
    } else if (planted_ == Planted::open_ones_forgotten) {
      may = closed < majority(kServers) || known >= majority(kServers);
    }
    if (!may) {
      World next = world;
      next.had_elsewhere = true;
      reach(next);
    }
  }

  [[nodiscard]] static bool refuses(const Server& server) {
    return server.closed && !server.knows();
  }

  void prepare(const World& world, std::size_t client, std::size_t at) {
    if (world.clients[client].asked[at]) {
      return;
    }
    World next = world;
    next.clients[client].asked[at] = true;
    Server& server = next.servers[at];
    SoftState soft;
    const bool promises = !refuses(server) || planted_ == Planted::promises_given;
    if (promises && apply(server.durable, soft, {"b"},
                          Prepare{.ballot = ballot_of(client), .intent = Intent::acquire})
                            .verdict == Verdict::promise) {
      next.clients[client].promises[at] = server.durable;
    }
    reach(next);
  }

  void propose(const World& world, std::size_t client) {
    std::vector<State> promises;
    for (const auto& promise : world.clients[client].promises) {
      if (promise) {
        promises.push_back(state_of(*promise, {}, {"b"}));
      }
    }
    if (world.clients[client].value || promises.size() < majority(kServers)) {
      return;
    }
    const std::string name = "c" + std::to_string(client);
    const Change change = acquire(choose(promises, kServers, {name}),
                                  AcquireSpec{.claim = {.client = {name}},
                                              .op = {name},
                                              .epoch = kEpoch,
                                              .terms = {.lease = std::chrono::milliseconds(9000)},
                                              .who = {}});
    if (change.next) {
      World next = world;
      next.clients[client].value = change.next;
      reach(next);
    }
  }

  void accept(const World& world, std::size_t client, std::size_t at) {
    const Client& from = world.clients[client];
    if (!from.value || from.sent[at]) {
      return;
    }
    World next = world;
    next.clients[client].sent[at] = true;
    Server& server = next.servers[at];
    if (!refuses(server)) {
      SoftState soft;
      static_cast<void>(
          apply(server.durable, soft, {"b"}, Accept{ballot_of(client), *from.value, {}, false}));
    }
    reach(next);
  }

  Planted planted_;
  std::unordered_set<std::string> seen_;
  std::deque<World> todo_;
  bool found_ = false;
  bool was_granted_ = false;
};

TEST(ClosedNames, NobodyIsGrantedOnTheOldServersWhatTheNewOnesMayGrant) {
  Explorer explorer(Planted::nothing);
  EXPECT_FALSE(explorer.finds_two_holders());
  EXPECT_GT(explorer.states(), 10'000U);
  EXPECT_TRUE(explorer.was_granted());
}

TEST(ClosedNames, EachPartOfTheRuleThatIsLeftOutIsMissed) {
  for (const Planted planted : {Planted::listed_first, Planted::few_closed, Planted::promises_given,
                                Planted::open_ones_forgotten}) {
    EXPECT_TRUE(Explorer(planted).finds_two_holders()) << static_cast<int>(planted);
  }
}

}  // namespace
}  // namespace dexlock::closed_names_test
