// Sends the same random requests to acceptors on LMDB and in memory, and compares every reply.
// A failure prints its seed. DEXLOCK_SEED=N runs only that seed.
#include <gtest/gtest.h>

#include <array>
#include <cstdlib>
#include <set>

#include "base/random.hpp"
#include "protocol/record/record.hpp"
#include "protocol/wire/brief_beats.hpp"
#include "server/line_server.hpp"
#include "storage_homes.hpp"
#include "store/embedded_acceptor.hpp"

namespace dexlock::sim::storage_differential_test {
namespace {

constexpr int kSteps = 200;

// After an unsynced promise, a pruned lock shows its floor record only while it stays in the cache.
// The cache in memory has just eight slots, so the locks of this test must not share one.
std::string name_in_cache_slot(std::size_t slot) {
  std::string name = "a";
  while (std::hash<std::string_view>()(name) % 8 != slot) {
    name += 'a';
  }
  return name;
}

// Each home has two of these, so that one often finds its records replaced by the other.
struct Instance {
  Instance(StorageHome& home, bool forms_batches, bool is_sole)
      : acceptor(home.open(forms_batches), is_sole) {}

  std::string answer(const std::vector<NumberedRequest>& requests) {
    std::string text;
    for (const std::string& line : lines.answer(requests)) {
      text += line;
    }
    const std::string path = acceptor.store().path().native();
    while (text.contains(path)) {
      text.replace(text.find(path), path.size(), "PATH");
    }
    return text;
  }

  EmbeddedAcceptor acceptor;
  LineServer lines{acceptor};
};

class Comparison {
 public:
  Comparison(std::uint64_t seed, bool forms_batches, bool is_sole, std::set<std::string>& outcomes)
      : random_(seed), forms_batches_(forms_batches), is_sole_(is_sole), outcomes_(outcomes) {
    group_.members = {lmdb_.open(forms_batches)->incarnation()};
    memory_.create(group_.members.front());
    restart(/*reboots=*/false);
    send({ProposeGroup{group_.id, group_.epoch, group_.members}});
    send({ActivateGroup{group_.id, group_.epoch}});
  }

  void step() {
    if (below(4) == 0) {
      switch_to(1 - current_);
    }
    const std::string name = name_in_cache_slot(below(3));
    const std::uint32_t draw = below(100);
    if (draw < 2) {
      restart(/*reboots=*/below(2) == 0);
    } else if (draw < 4) {
      change_epoch();
    } else if (draw < 5) {
      EXPECT_EQ(real().acceptor.store().compact().has_value(),
                simulated().acceptor.store().compact().has_value());
      compare_boots();
    } else if (draw < 7) {
      EXPECT_EQ(real().acceptor.sync_promises().has_value(),
                simulated().acceptor.sync_promises().has_value());
    } else if (draw < 12) {
      send({CloseToNewNames{where(), below(4) == 0 ? "elsewhere" : "", below(4) != 0}});
    } else if (draw < 20) {
      prune(name);
    } else {
      use_lock(name);
    }
  }

 private:
  std::uint32_t below(std::uint32_t bound) {
    return static_cast<std::uint32_t>(random_.below(bound));
  }
  Instance& real() { return *real_.at(current_); }
  Instance& simulated() { return *simulated_.at(current_); }
  [[nodiscard]] Where where() const { return {group_.id, group_.members.front(), group_.epoch}; }

  // Unlike two processes, the instances on LMDB share a thread and a cache. A direct commit ends
  // the batch, which the other instance would wait for, and empties the cache.
  void switch_to(std::size_t next) {
    const std::string name = "switch" + std::to_string(number_);
    EXPECT_EQ(real().acceptor.store().set_meta_once(name, "").has_value(),
              simulated().acceptor.store().set_meta_once(name, "").has_value());
    current_ = next;
  }

  void restart(bool reboots) {
    real_ = {};
    simulated_ = {};
    if (reboots) {
      lmdb_.reboot();
      memory_.reboot();
    }
    for (std::size_t at = 0; at < real_.size(); ++at) {
      real_.at(at) = std::make_unique<Instance>(lmdb_, forms_batches_, is_sole_);
      simulated_.at(at) = std::make_unique<Instance>(memory_, forms_batches_, is_sole_);
    }
    compare_boots();
  }

  // Boot IDs are random and appear in replies. When both have changed, the memory takes LMDB's.
  void compare_boots() {
    const std::string boot = lmdb_.open(forms_batches_)->boot();
    EXPECT_EQ(memory_.contents().boot == boot_, boot == boot_);
    if (boot != boot_) {
      memory_.edit().boot = boot_ = boot;
    }
  }

  // Returns the first reply.
  ServerReply send(const std::vector<ClientLine>& lines) {
    std::vector<NumberedRequest> requests;
    std::string shown;
    for (const ClientLine& line : lines) {
      requests.push_back({++number_, line});
      shown += request_line(requests.back()) + '\n';
    }
    const std::string replies = real().answer(requests);
    EXPECT_EQ(simulated().answer(requests), replies) << shown;
    compare_boots();
    const std::string first = replies.substr(0, replies.find('\n'));
    outcomes_.emplace(outcome_of(first));
    const auto parsed = parse_reply_line(first);
    return parsed ? parsed->reply : Fault{};
  }

  State read(const std::string& name) {
    const ServerReply reply = send({KeyRequest{where(), name, Read{}}});
    return std::holds_alternative<Answer>(reply) ? std::get<Answer>(reply).state : State{};
  }

  void use_lock(const std::string& name) {
    const State state = read(name);
    Ballot ballot = absent_record(group_.epoch).promised;
    ballot.round = state.promised.round + below(3);
    ballot.proposer = {1 + below(2), 7};
    const ClientId client{std::string(1, "xyz"[below(3)])};
    Record value{.count = 1 + below(2), .op = {"op"}};
    const FencingToken token = make_token(group_.epoch, value.count);
    if (below(2) == 0) {
      value.holders.push_back({.token = token,
                               .client = client,
                               .op = value.op,
                               .terms = {std::chrono::seconds(30), {}, {}, 1000},
                               .who = "holder"});
    }
    const Ticket ticket{.number = 1 + below(3),
                        .claim = {.client = client},
                        .ttl = std::chrono::hours(1),
                        .who = "waiter"};
    const std::vector<Request> requests{
        Fast{.asker = {.claim = {.client = client}, .proposer = ballot.proposer}, .op = value.op},
        Prepare{.ballot = ballot}, Accept{.ballot = ballot, .value = value, .open = below(2) == 0},
        Heartbeat{token, number_, ballot}, Post{.ticket = ticket, .remove = below(8) != 0}};
    std::vector<ClientLine> batch;
    for (const Request& request : requests) {
      if (below(3) != 0) {
        batch.emplace_back(KeyRequest{where(), name, request});
      }
      if (!batch.empty() && below(2) == 0) {
        send(std::exchange(batch, {}));
      }
    }
    BriefBeats beats{where(), ""};
    append_brief_beat(beats.list, name, {token, number_, value.op});
    batch.emplace_back(beats);
    send(batch);
  }

  void prune(const std::string& name) {
    const State state = read(name);
    if (below(4) != 0) {
      send({PruneRequest{where(), RaiseFloor{floor_for(state)}}});
    }
    const ServerReply reply =
        send({PruneRequest{where(), RemoveRecords{{{name, state.accepted}}}}});
    if (const auto* pruned = std::get_if<PruneReply>(&reply);
        pruned && pruned->numbers.at(0) == 1) {
      outcomes_.emplace("removed");
    }
    send({PruneRequest{where(), below(4) == 0 ? PruneStep(DropSealed{}) : PruneStep(ReadFloor{})}});
  }

  // Some epochs are entered and never begun, so their records are dropped.
  void change_epoch() {
    const Epoch last = group_.epoch;
    for (std::uint32_t left = 1 + below(2); left > 0; --left) {
      const Group next{group_.id, {group_.epoch.value + 1}, group_.members, {"host"}, {"host"}};
      if (std::holds_alternative<Fault>(send({EnterGroup{next}}))) {
        return;
      }
      group_ = next;
    }
    switch_to(below(2));
    LoadRecords load{.where = where(), .all = true};
    const ServerReply reply = send({ReadSealed{group_.id, last, ""}});
    for (const SealedRecord& record : std::get<SealedRecords>(reply).records) {
      load.records.push_back(carried_over({record}, 1, group_.epoch));
    }
    send({load});
    send({BeginEpoch{group_.id, group_.epoch}});
    use_lock(name_in_cache_slot(0));
    send({load});
  }

  Random random_;
  bool forms_batches_;
  bool is_sole_;
  std::set<std::string>& outcomes_;
  LmdbHome lmdb_;
  MemoryHome memory_;
  std::array<std::unique_ptr<Instance>, 2> real_;
  std::array<std::unique_ptr<Instance>, 2> simulated_;
  std::size_t current_ = 0;
  Group group_{.id = std::string(24, 'c')};
  std::string boot_;
  std::uint32_t number_ = 0;
};

std::set<std::string> compare(std::uint64_t seed, bool forms_batches, bool is_sole) {
  std::set<std::string> outcomes;
  Comparison comparison(seed, forms_batches, is_sole, outcomes);
  for (int step = 0; step < kSteps && !::testing::Test::HasFailure(); ++step) {
    SCOPED_TRACE("seed " + std::to_string(seed) + ", step " + std::to_string(step));
    comparison.step();
  }
  return outcomes;
}

void expect_same_replies(std::uint64_t seed, bool forms_batches, bool is_sole) {
  if (const char* chosen = std::getenv("DEXLOCK_SEED")) {
    compare(std::strtoull(chosen, nullptr, 10), forms_batches, is_sole);
    return;
  }
  const auto outcomes = compare(seed, forms_batches, is_sole);
  for (const char* wanted : {"promise", "accepted", "beating", "low", "sealed", "removed"}) {
    EXPECT_TRUE(outcomes.contains(wanted)) << "no request had the outcome " << wanted;
  }
}

TEST(StorageDifferential, NativeServer) {
  expect_same_replies(1, /*forms_batches=*/true, /*is_sole=*/false);
}

TEST(StorageDifferential, SshServer) {
  expect_same_replies(2, /*forms_batches=*/false, /*is_sole=*/false);
}

TEST(StorageDifferential, LocalStore) {
  expect_same_replies(3, /*forms_batches=*/false, /*is_sole=*/true);
}

}  // namespace
}  // namespace dexlock::sim::storage_differential_test
