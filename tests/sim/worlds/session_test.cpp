// Three servers and three or four clients under random loss, repetition, reordering, restarts,
// kills and pauses; then everything heals. Judged by true time and by what majorities have voted
// for.
#include <gtest/gtest.h>

#include <cstdlib>
#include <iostream>

#include "base/random.hpp"
#include "unit/cluster.hpp"

namespace dexlock::session_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::uint32_t kDrift = 20'000;  // promised by all clients, in parts per million

enum class Planted { nothing, slow_clock, lost_disk };

class World {
 public:
  World(std::uint64_t seed, Planted planted) : planted_(planted), random_(seed) {
    losses_ = random_.below(3) == 0 ? 0 : random_.below(20);
    repeats_ = random_.below(2) == 0 ? 0 : random_.below(15);
    slow_ = random_.below(15);
    readers_ = random_.below(4) == 0;
    cluster_.fast_ballots = random_.below(2) == 0;
    cluster_.post = [this](FakeCluster::Message message) { send(std::move(message)); };
    cluster_.on_event = [this](std::size_t client, const Event& event) { judge(client, event); };
    const std::size_t clients = 3 + random_.below(2);
    for (std::size_t client = 0; client < clients; ++client) {
      add(client);
    }
  }

  void run() {
    while (violations.empty() && cluster_.now() < kHealed) {
      step();
    }
    heal();
    const Nanoseconds end = cluster_.now() + seconds(60);
    while (violations.empty() && !all_served()) {
      if (cluster_.now() > end) {
        violations.push_back("no progress after everything has healed");
      }
      step();
    }
    judge_chain();
  }

  std::vector<std::string> violations;
  std::uint64_t trace = 0;
  std::size_t grants = 0;
  std::size_t evictions = 0;
  std::size_t values_stored = 0;

 private:
  enum class Doing { nothing, acquiring, holding, releasing };
  struct Life {
    Doing doing = Doing::nothing;
    bool once = false;
    Nanoseconds next_act{};
    bool served = false;
  };
  static constexpr Nanoseconds kHealed = seconds(8);
  static constexpr std::size_t kStepsMax = 200'000;

  Nanoseconds up_to(milliseconds longest) {
    return Nanoseconds(random_.below(static_cast<std::uint64_t>(Nanoseconds(longest).count())) + 1);
  }
  bool percent(std::uint64_t share) { return random_.below(100) < share; }

  void add(std::size_t at) {
    const auto lease = milliseconds(700 + 100 * random_.below(8));
    const bool reads = readers_ && percent(60);
    cluster_.add("c" + std::to_string(at), lease,
                 Claim{.mode = reads ? Mode::shared : Mode::exclusive});
    auto& client = cluster_.client(at);
    client.setup.drift_ppm = client.setup.terms.drift_ppm = kDrift;
    client.setup.attempt_limit = milliseconds(250);
    client.setup.poll_max = milliseconds(100);
    client.fast_ppm = static_cast<std::int64_t>(random_.below(2 * kDrift)) - kDrift;
    if (planted_ == Planted::slow_clock) {
      client.fast_ppm = at == 0 ? -500'000 : 0;
    }
    cluster_.start(at);
    lives_.push_back(Life{.next_act = up_to(milliseconds(500))});
  }

  void send(FakeCluster::Message message) {
    if (percent(faulty() ? losses_ : 0)) {
      return;
    }
    const bool late = percent(faulty() ? slow_ : 0);
    message.due = cluster_.now() + up_to(milliseconds(late ? 1500 : 8));
    cluster_.wire.push_back(message);
    if (percent(faulty() ? repeats_ : 0)) {
      message.due += up_to(milliseconds(late ? 1500 : 20));
      cluster_.wire.push_back(std::move(message));
    }
  }

  // The next message, timer, deed or fault, whichever is first.
  void step() {
    if (++steps_ > kStepsMax) {
      violations.push_back("it never comes to rest");
      return;
    }
    const auto message = std::ranges::min_element(cluster_.wire, {}, &FakeCluster::Message::due);
    const Nanoseconds arrives = message == cluster_.wire.end() ? Nanoseconds::max() : message->due;
    const auto [rings, client] = cluster_.next_timer();
    const auto acts = std::ranges::min_element(lives_, {}, &Life::next_act);
    const Nanoseconds first =
        std::min({arrives, rings, acts->next_act, faulty() ? next_fault_ : Nanoseconds::max()});
    cluster_.pass(std::max(first - cluster_.now(), Nanoseconds(0)));
    trace = (trace ^ static_cast<std::uint64_t>(cluster_.now().count())) * 1099511628211U;
    if (first == arrives) {
      arrive(static_cast<std::size_t>(message - cluster_.wire.begin()));
    } else if (first == rings) {
      cluster_.fire(client);
    } else if (first == acts->next_act) {
      act(static_cast<std::size_t>(acts - lives_.begin()));
    } else {
      next_fault_ = cluster_.now() + up_to(milliseconds(500));
      fault();
    }
    judge_holders();
  }

  void arrive(std::size_t at) {
    auto& message = cluster_.wire[at];
    const auto& client = cluster_.client(message.client);
    if (message.reply && cluster_.now() < client.paused_until) {
      message.due = client.paused_until;
      return;
    }
    cluster_.deliver(at);
  }

  void act(std::size_t at) {
    Life& life = lives_[at];
    life.next_act =
        std::max(cluster_.now() + up_to(milliseconds(900)), cluster_.client(at).paused_until);
    if (cluster_.client(at).session == nullptr) {
      cluster_.start(at);
      life.doing = cluster_.holds(at) ? Doing::holding : Doing::nothing;
    } else if (life.doing == Doing::holding && percent(30) &&
               cluster_.client(at).setup.claim.mode == Mode::exclusive) {
      cluster_.store(at, std::to_string(++values_));
    } else if (life.doing == Doing::holding) {
      life.doing = Doing::releasing;
      cluster_.release(at);
    } else if (life.doing == Doing::nothing) {
      life.doing = Doing::acquiring;
      life.once = faulty() && percent(40);
      cluster_.acquire(at, life.once ? Patience::once : Patience::wait);
    } else if (life.doing == Doing::acquiring && faulty() && percent(10)) {
      life.doing = Doing::releasing;
      cluster_.release(at);
    }
  }

  void fault() {
    const std::size_t server = random_.below(3);
    std::size_t client = random_.below(lives_.size());
    while (percent(70) && !cluster_.holds(client)) {  // faults of holders are worth most
      client = random_.below(lives_.size());
    }
    switch (random_.below(7)) {
      case 0:
        cluster_.reboot(server);
        if (planted_ == Planted::lost_disk) {
          cluster_.server(server).durable = absent_record(Epoch{1});
        }
        break;
      case 1:
        cluster_.server(server).up = false;
        cluster_.server(server).refuses = percent(50);
        break;
      case 2:
      case 3:
        cluster_.server(server).up = true;
        break;
      case 4:
        cluster_.kill(client);
        lives_[client].doing = Doing::nothing;
        lives_[client].next_act = cluster_.now() + up_to(milliseconds(percent(50) ? 300 : 4000));
        break;
      default:
        pause(client);
    }
  }

  void pause(std::size_t client) {
    const Nanoseconds until = cluster_.now() + up_to(milliseconds(percent(50) ? 300 : 4000));
    cluster_.client(client).paused_until = until;
    lives_[client].next_act = std::max(lives_[client].next_act, until);
  }

  void heal() {
    healed_ = true;
    for (std::size_t server = 0; server < 3; ++server) {
      cluster_.server(server).up = true;
    }
  }
  [[nodiscard]] bool faulty() const { return !healed_; }
  [[nodiscard]] bool all_served() const { return std::ranges::all_of(lives_, &Life::served); }

  void judge(std::size_t client, const Event& event) {
    Life& life = lives_[client];
    if (const auto* granted = std::get_if<Granted>(&event)) {
      life.doing = Doing::holding;
      life.next_act = cluster_.now() + up_to(milliseconds(900));
      life.served = life.served || healed_;
      auto& holder = cluster_.client(client);
      holder.renew_at = cluster_.now() + renewal_period(holder.setup.terms);
      judge_grant(client, granted->token);
    } else if (std::holds_alternative<Released>(event)) {
      life.doing = Doing::nothing;
      judge_release(client);
    } else if (std::holds_alternative<Lost>(event)) {
      life.doing = Doing::holding;  // to be given up at the next occasion
      life.next_act = cluster_.now() + up_to(milliseconds(50));
    } else if (std::holds_alternative<AlarmRaised>(event)) {
      violations.push_back("an alarm without a reason");
    } else if (life.once && life.doing == Doing::acquiring &&
               !std::holds_alternative<Renewed>(event)) {
      life.doing = Doing::nothing;
    }
  }

  void judge_grant(std::size_t client, FencingToken token) {
    ++grants;
    const bool stands = std::ranges::any_of(cluster_.chosen, [&](const auto& at) {
      const Holder* holder = at.second.find(token);
      return holder != nullptr && holder->client == cluster_.client(client).setup.claim.client;
    });
    if (!stands) {
      violations.push_back("granted without a majority");
    }
    if (!readers_ && token <= newest_token_) {
      violations.push_back("a token that is not above all earlier ones");
    }
    newest_token_ = std::max(newest_token_, token);
  }

  void judge_release(std::size_t client) {
    if (!cluster_.chosen.empty() && cluster_.chosen.rbegin()->second.find(
                                        cluster_.client(client).setup.claim.client) != nullptr) {
      violations.push_back("released, but a majority still lists the client");
    }
  }

  // True time: nobody believes while another client with an incompatible claim does.
  void judge_holders() {
    std::size_t writers = 0;
    std::size_t holders = 0;
    for (std::size_t client = 0; client < lives_.size(); ++client) {
      if (cluster_.holds(client)) {
        ++holders;
        writers += cluster_.client(client).setup.claim.mode == Mode::exclusive ? 1U : 0U;
      }
    }
    if (writers > 0 && holders > 1) {
      violations.push_back("two holders at " + std::to_string(cluster_.now().count()));
    }
  }

  // Chosen values in the order of their ballots: counts and tokens only go up, what is gone is
  // gone.
  void judge_chain() {
    std::map<FencingToken, OpId> owners;
    const Record* before = nullptr;
    for (const auto& [ballot, record] : cluster_.chosen) {
      if (before != nullptr && record.count < before->count) {
        violations.push_back("the count went down");
      }
      for (const Holder& holder : record.holders) {
        if (owners.try_emplace(holder.token, holder.op).first->second != holder.op) {
          violations.push_back("one token for two grants");
        }
        if (before != nullptr && before->find(holder.token) == nullptr &&
            holder.token.value <= before->count) {
          violations.push_back("what had ended was undone");
        }
      }
      if (before != nullptr && record.data != before->data) {
        judge_value(*before, record);
      }
      evictions += record.last && record.last->how == EndKind::expired ? 1U : 0U;
      before = &record;
    }
  }

  // The later a value was asked for, the higher it is.
  void judge_value(const Record& before, const Record& record) {
    ++values_stored;
    if (before.find(record.data_token) == nullptr) {
      violations.push_back("a value was stored by somebody who does not hold the lock");
    }
    const auto number = [](const Record& r) { return r.data.empty() ? 0 : std::stoul(r.data); };
    if (number(record) <= number(before)) {
      violations.push_back("a value of the past came back");
    }
  }

  Planted planted_;
  Random random_;
  FakeCluster cluster_{3};
  std::vector<Life> lives_;
  std::uint64_t values_ = 0;  // were to be stored
  std::uint64_t losses_ = 0;  // percent of the messages
  std::uint64_t repeats_ = 0;
  std::uint64_t slow_ = 0;
  bool readers_ = false;
  bool healed_ = false;
  std::size_t steps_ = 0;
  Nanoseconds next_fault_{};
  FencingToken newest_token_;
};

// DEXLOCK_SEED=N runs just that one.
TEST(SessionRandom, KeepsEveryPromiseUnderFaultsAndGoesOnAfterThem) {
  const char* one = std::getenv("DEXLOCK_SEED");
  const std::uint64_t first = one != nullptr ? std::strtoull(one, nullptr, 10) : 1;
  const std::uint64_t last = one != nullptr ? first : 3'000;
  std::size_t grants = 0;
  std::size_t evictions = 0;
  std::size_t values_stored = 0;
  int failures = 0;
  for (std::uint64_t seed = first; seed <= last && failures < 5; ++seed) {
    World world(seed, Planted::nothing);
    world.run();
    grants += world.grants;
    evictions += world.evictions;
    values_stored += world.values_stored;
    for (const std::string& violation : world.violations) {
      ADD_FAILURE() << violation << "; again: DEXLOCK_SEED=" << seed << " unit_tests "
                    << "--gtest_filter=SessionRandom.Keeps*";
      ++failures;
    }
  }
  std::cout << grants << " grants, " << evictions << " evictions, " << values_stored
            << " values stored\n";
  EXPECT_GT(grants, 3 * (last - first));
  EXPECT_TRUE(one != nullptr || evictions > last / 10);
  EXPECT_TRUE(one != nullptr || values_stored > last);
}

TEST(SessionRandom, RunsTheSameWayEachTime) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    World first(seed, Planted::nothing);
    first.run();
    World second(seed, Planted::nothing);
    second.run();
    EXPECT_EQ(first.trace, second.trace) << seed;
  }
}

// The judge is trusted because it sees what it must see.
TEST(SessionRandom, SeesTwoHoldersWhenAClockBreaksItsPromise) {
  std::size_t seen = 0;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    World world(seed, Planted::slow_clock);
    world.run();
    seen += !world.violations.empty() && world.violations.front().starts_with("two holders");
  }
  EXPECT_GT(seen, 5U);
}

TEST(SessionRandom, SeesTokensRepeatWhenServersLoseTheirDisks) {
  std::size_t seen = 0;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    World world(seed, Planted::lost_disk);
    world.run();
    seen += world.violations.empty() ? 0U : 1U;
  }
  EXPECT_GT(seen, 50U);
}

}  // namespace
}  // namespace dexlock::session_test
