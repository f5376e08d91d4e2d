// Flips bits throughout every file of a native store. The server must answer correctly or refuse.
// With DEXLOCK_LONG set, the test flips about 2,500 bits, including some in every header byte.
#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "protocol/record/record.hpp"
#include "protocol/wire/durable_text.hpp"
#include "store/embedded_acceptor.hpp"
#include "unit/embedded_store_fixture.hpp"
#include "unit/stored_files.hpp"

namespace dexlock::embedded_store_fixture::lmdb_flips_test {
namespace {

class LmdbFlipsTest : public ::testing::Test {
 protected:
  // There are enough locks for a branch page, and one of them needs an overflow page.
  static constexpr int kLocks = 24;
  static constexpr std::uint32_t kBeat = 77;
  static constexpr std::uint32_t kPromisedRound = 5;

  [[nodiscard]] fs::path path() const { return scratch_.path() / "store"; }
  static std::string lock(int number) { return "lock" + std::to_string(number); }
  static Ballot ballot(std::uint32_t round) { return Ballot{1, round, {1, 7}, 0}; }

  static Record record(int number, std::uint32_t round) {
    Record held{.count = 50, .op = {"op" + std::to_string(round)}};
    for (std::uint64_t token = 1; token <= (number == 0 ? 40U : 1U); ++token) {
      held.holders.push_back({.token = {token},
                              .client = {"client" + std::to_string(token)},
                              .op = {"op"},
                              .mode = Mode::shared,
                              .terms = {30s, {}, {}, 1},
                              .who = "ann" + std::to_string(number)});
    }
    return held;
  }

  static bool accepts(EmbeddedAcceptor& server, int number, std::uint32_t round) {
    const Accept accept{.ballot = ballot(round), .value = record(number, round)};
    const auto place = server.place();
    return place && std::holds_alternative<Answer>(server.serve(*place, lock(number), accept));
  }

  [[nodiscard]] Result<Store> open_as_server() const {
    return EmbeddedStore::open({.path = path(), .lock_wait = kPatience, .keeps_lock = true});
  }

  // The second round of changes is only in the log if the server is killed.
  void write_store(bool killed) {
    Child writer([&](int out) {
      const Store store = open_as_server().value();
      EmbeddedAcceptor server(store, false);
      const Group group{"g1", Epoch{1}, {store->incarnation()}};
      bool done = server.change_group({.kind = GroupStep::Kind::propose, .group = group}) &&
                  server.change_group({.kind = GroupStep::Kind::activate, .group = group});
      for (int i = 0; i < kLocks; ++i) {
        done = done && accepts(server, i, 1);
      }
      done = done && store->try_commit();
      for (int i = 0; done && i < kLocks; i += 6) {
        const Where place = server.place().value();
        done = accepts(server, i, 2);
        static_cast<void>(server.serve(place, lock(i), Heartbeat{{1}, kBeat, ballot(2)}));
        static_cast<void>(server.serve(place, lock(i), Prepare{.ballot = ballot(kPromisedRound)}));
      }
      return done && (killed || server.sync_promises()) && tell(out, store->boot()) &&
             (!killed || ::raise(SIGKILL) == 0);
    });
    boot_ = writer.read_text(24);
    ASSERT_NE(boot_, "");
    ASSERT_EQ(writer.ended_well(), !killed);
  }

  [[nodiscard]] bool is_correct(int number, const State& state) const {
    const bool changed = number % 6 == 0;
    const std::uint32_t round = changed ? 2 : 1;
    const Beats beats = changed && state.boot == BootId{boot_} ? Beats{{{1}, kBeat}} : Beats{};
    return state.accepted == ballot(round) && state.value == Value(record(number, round)) &&
           state.promised >= ballot(changed ? kPromisedRound : 1) && state.beats == beats;
  }

  // Returns 'a' if all answers are correct, 'l' if some locks are refused, 's' if the whole store
  // is refused, and 'w' after a wrong answer.
  [[nodiscard]] char serve_and_check() const {
    const auto store = open_as_server();
    if (!store) {
      return 's';
    }
    EmbeddedAcceptor server(*store, false);
    const auto place = server.place();
    if (!place) {
      return place.error().code == Errc::store_damaged ? 's' : 'w';
    }
    const auto names = server.names(*place);
    char outcome = 'a';
    for (int i = 0; i < kLocks; ++i) {
      const Reply reply = server.serve(*place, lock(i), Read{});
      const auto* answer = std::get_if<Answer>(&reply);
      if ((answer != nullptr && !is_correct(i, answer->state)) ||
          (names && std::ranges::count(*names, lock(i)) != 1)) {
        return 'w';
      }
      outcome = answer == nullptr ? 'l' : outcome;
    }
    // Some damage to a page would only crash LMDB when it writes there.
    for (int i = 1; i < kLocks + 6; i += 6) {
      static_cast<void>(accepts(server, i, 100));
    }
    return outcome;
  }

  // Returns 'c' if the server crashed.
  [[nodiscard]] char outcome_in_new_process() const {
    Child server([&](int out) { return tell(out, std::string(1, serve_and_check())); });
    const std::string outcome = server.read_text(1);
    return server.ended_well() ? outcome.front() : 'c';
  }

  void flip_throughout(bool killed) {
    ASSERT_NO_FATAL_FAILURE(write_store(killed));
    const SavedFiles saved(path(), scratch_.path() / "saved");
    ASSERT_EQ(outcome_in_new_process(), 'a') << "without damage";
    const bool thorough = std::getenv("DEXLOCK_LONG") != nullptr;
    std::map<char, int> outcomes;
    const auto flip = [&](const SavedFiles::File& file, std::size_t offset, std::size_t bit) {
      saved.restore_with_flip(file, offset, bit);
      const char outcome = outcome_in_new_process();
      ++outcomes[outcome];
      EXPECT_TRUE(outcome != 'w' && outcome != 'c')
          << (outcome == 'w' ? "wrong answer: " : "crash: ") << file.path << ", byte " << offset
          << ", bit " << bit % 8;
    };
    for (const auto& file : saved.files()) {
      const bool main = file.path.filename() == "data.mdb" || file.path.filename() == "log";
      const std::size_t most = (main ? 12U : 1U) * (thorough ? 30U : 1U);
      std::size_t bit = 0;
      for (const std::size_t offset : offsets_to_flip(file.bytes, most)) {
        flip(file, offset, bit++);
      }
      if (thorough && file.path == path() / "records" / "data.mdb") {
        const auto page = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
        for (std::size_t offset = 0; offset < file.bytes.size(); ++offset) {
          const bool header = offset % page < (offset < 2 * page ? 152U : 20U);
          for (bit = 0; header && bit < (offset % 8 == 0 || offset % page == 12 ? 8U : 1U); ++bit) {
            flip(file, offset, bit);
          }
        }
      }
    }
    std::cout << "correct: " << outcomes['a'] << ", locks refused: " << outcomes['l']
              << ", store refused: " << outcomes['s'] << '\n';
    EXPECT_GT(outcomes['l'] + outcomes['s'], 0);
  }

  ScratchDirectory scratch_;
  std::string boot_;
};

TEST_F(LmdbFlipsTest, AnswersCorrectlyOrRefusesAfterACleanStop) { flip_throughout(false); }

TEST_F(LmdbFlipsTest, AnswersCorrectlyOrRefusesAfterAKill) { flip_throughout(true); }

}  // namespace
}  // namespace dexlock::embedded_store_fixture::lmdb_flips_test
