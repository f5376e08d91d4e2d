// Visits every state of the shell client's direct mode on three servers, and checks its three
// promises. docs/internals/direct.md explains why the model needs no messages.
//
// Usage: direct_model CLIENTS TICKS TOKENS. It also requires that each injected bug is found.
#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <deque>
#include <iostream>
#include <string>
#include <string_view>
#include <unordered_set>
#include <utility>

namespace {

constexpr std::size_t kClientsMax = 3;
constexpr int kMajority = 2;
constexpr std::uint8_t kNobody = 7;
constexpr std::uint8_t kUnseen = 7;

enum class Bug {
  none,
  lease_from_reply,
  wait_survives_write,
  wait_one_tick_less,
  empty_server_votes,
  claim_at_equal_token,
  renewal_over_higher_token,
  unsynced_renewal,
  old_attempt_frees_new,
  one_server_suffices,
  claim_does_not_wait,
  rejoin_without_round,
  rejoin_after_earlier_round,
  rejoin_over_live_claim,
  rejoin_survives_write,
  late_claim_renews,
};

constexpr std::array<std::pair<Bug, std::string_view>, 15> kBugs{{
    {Bug::lease_from_reply, "a lease counts from the reply"},
    {Bug::wait_survives_write, "a new pointer does not restart the wait"},
    {Bug::wait_one_tick_less, "the wait is one tick shorter"},
    {Bug::empty_server_votes, "a server that lost its store still votes"},
    {Bug::claim_at_equal_token, "a claim need not raise the server's token"},
    {Bug::renewal_over_higher_token, "a renewal may replace a higher token"},
    {Bug::unsynced_renewal, "a crash can undo a confirmed renewal"},
    {Bug::old_attempt_frees_new, "a leftover process may free a later attempt"},
    {Bug::one_server_suffices, "one server counts as a majority"},
    {Bug::claim_does_not_wait, "a claim replaces a lower token as early as a renewal does"},
    {Bug::rejoin_without_round, "a holder rejoins an available server immediately"},
    {Bug::rejoin_after_earlier_round, "a round that began earlier allows a holder to rejoin"},
    {Bug::rejoin_over_live_claim, "a holder rejoins a server that was not available"},
    {Bug::rejoin_survives_write, "a holder rejoins a server whose pointer has changed"},
    {Bug::late_claim_renews, "a claim that was confirmed too late may be renewed"},
}};

struct Server {
  std::uint8_t holder = kNobody;
  bool is_current = false;  // The value belongs to the holder's current attempt.
  std::uint8_t token = 0;
  // Each client must watch the pointer for this many more ticks.
  std::array<std::uint8_t, kClientsMax> wait{kUnseen, kUnseen, kUnseen};
  std::array<bool, kClientsMax> has_confirmed{};  // This applies to each client's current round.
  // Only one write can replace a pointer, so the model follows one holder that wants to rejoin.
  std::uint8_t noted_by = kNobody;  // This holder found the pointer available before its round.
  std::uint8_t rejoin_token = 0;    // A renewal with this lower token may replace the pointer.
  friend auto operator<=>(const Server&, const Server&) = default;
};

struct Client {
  std::uint8_t token = 0;  // This is 0 between attempts.
  bool is_granted = false;
  std::uint8_t round_left = 0;  // This much would remain of a lease from the current round.
  std::uint8_t lease_left = 0;
};

struct State {
  std::array<Server, 3> servers{};
  std::array<Client, kClientsMax> clients{};
  std::uint8_t latest_grant = 0;
};

using Key = std::pair<std::uint64_t, std::uint64_t>;

// The servers are interchangeable, so their order does not count.
Key key_of(State state) {
  std::ranges::sort(state.servers);
  Key key{0, state.latest_grant};
  const auto add = [](std::uint64_t& word, unsigned value, unsigned bits) {
    word = (word << bits) | value;
  };
  for (const Server& server : state.servers) {
    add(key.first, server.holder, 3);
    add(key.first, server.is_current ? 1 : 0, 1);
    add(key.first, server.token, 3);
    add(key.second, server.noted_by, 3);
    add(key.second, server.rejoin_token, 3);
    for (std::size_t client = 0; client < kClientsMax; ++client) {
      add(key.first, server.wait.at(client), 3);
      add(key.first, server.has_confirmed.at(client) ? 1 : 0, 1);
    }
  }
  for (const Client& client : state.clients) {
    add(key.second, client.token, 3);
    add(key.second, client.is_granted ? 1 : 0, 1);
    add(key.second, client.round_left, 3);
    add(key.second, client.lease_left, 3);
  }
  return key;
}

struct KeyHash {
  std::size_t operator()(const Key& key) const noexcept {
    return (key.first ^ (key.second * 0x9e3779b97f4a7c15U)) * 0xbf58476d1ce4e5b9U;
  }
};

struct Scope {
  std::uint8_t clients;
  std::uint8_t ticks;  // This stands for TIMEOUT plus TIMEOUT2.
  std::uint8_t tokens;
};

class Search {
 public:
  Search(Scope scope, Bug bug) : scope_(scope), bug_(bug) {}

  // Returns the promise that can be broken, or an empty string.
  std::string_view run() {
    visit({});
    for (; !queue_.empty() && violation_.empty(); queue_.pop_front()) {
      const State state = queue_.front();
      tick(state);
      for (std::uint8_t client = 0; client < scope_.clients; ++client) {
        step_client(state, client);
        for (std::size_t server = 0; server < state.servers.size(); ++server) {
          step_server(state, client, server);
        }
      }
    }
    return violation_;
  }

  [[nodiscard]] std::size_t states() const { return seen_.size(); }

 private:
  void visit(const State& state) {
    if (seen_.insert(key_of(state)).second) {
      queue_.push_back(state);
    }
  }

  void tick(State state) {
    const auto count_down = [](std::uint8_t& left) {
      left = left == 0 || left == kUnseen ? left : static_cast<std::uint8_t>(left - 1);
    };
    for (Server& server : state.servers) {
      std::ranges::for_each(server.wait, count_down);
    }
    for (Client& client : state.clients) {
      count_down(client.round_left);
      count_down(client.lease_left);
    }
    visit(state);
  }

  static State with_new_round(State state, std::uint8_t client, std::uint8_t length) {
    state.clients.at(client).round_left = length;
    for (Server& server : state.servers) {
      server.has_confirmed.at(client) = false;
    }
    return state;
  }

  // A client may choose any token, because its view of the servers may be outdated. It may renew at
  // any time, because its clock may have hidden the end of its lease.
  void step_client(const State& state, std::uint8_t client) {
    if (state.clients.at(client).token == 0) {
      for (std::uint8_t token = 1; token <= scope_.tokens; ++token) {
        State next = with_new_round(state, client, scope_.ticks);
        next.clients.at(client).token = token;
        visit(next);
      }
      return;
    }
    if (state.clients.at(client).is_granted) {
      visit(with_new_round(state, client, scope_.ticks));
    }
    State ended = with_new_round(state, client, 0);
    ended.clients.at(client) = {};
    for (Server& server : ended.servers) {
      server.is_current = server.is_current && server.holder != client;
      server.noted_by = server.noted_by == client ? kNobody : server.noted_by;
    }
    visit(ended);
    count_confirmations(state, client);
  }

  static std::ptrdiff_t confirmations_of(const State& state, std::uint8_t client) {
    return std::ranges::count_if(
        state.servers, [client](const Server& server) { return server.has_confirmed.at(client); });
  }

  void count_confirmations(const State& state, std::uint8_t index) {
    const auto confirmations = confirmations_of(state, index);
    const std::uint8_t left =
        bug_ == Bug::lease_from_reply ? scope_.ticks : state.clients.at(index).round_left;
    if (bug_ == Bug::late_claim_renews && confirmations >= kMajority && left == 0) {
      State late = with_new_round(state, index, 0);
      late.clients.at(index).is_granted = true;
      late.latest_grant = std::max(late.latest_grant, late.clients.at(index).token);
      visit(late);
    }
    if (confirmations < (bug_ == Bug::one_server_suffices ? 1 : kMajority) || left == 0) {
      return;
    }
    State next = with_new_round(state, index, 0);
    Client& client = next.clients.at(index);
    client.lease_left = left;
    if (std::ranges::count(next.clients, 0, &Client::lease_left) + 1 < std::ssize(next.clients)) {
      violation_ = "two holders";
    } else if (client.is_granted && client.token != next.latest_grant) {
      violation_ = "a renewal hides another holder";
    } else if (!client.is_granted && client.token <= next.latest_grant) {
      violation_ = "a token does not rise";
    }
    client.is_granted = true;
    next.latest_grant = client.token;
    visit(next);
  }

  [[nodiscard]] State with_write(State state, std::size_t index, const Server& value) const {
    Server& server = state.servers.at(index);
    server.holder = value.holder;
    server.is_current = value.is_current;
    server.token = value.token;
    server.noted_by = kNobody;
    if (bug_ != Bug::rejoin_survives_write) {
      server.rejoin_token = 0;
    }
    if (bug_ != Bug::wait_survives_write) {
      server.wait.fill(kUnseen);
    }
    return state;
  }

  // The round counts even if it is confirmed too late for a lease.
  void prepare_rejoin(State state, std::uint8_t client, std::size_t index) {
    const Client& holder = state.clients.at(client);
    Server& server = state.servers.at(index);
    if (!holder.is_granted || server.token <= holder.token || server.rejoin_token != 0) {
      return;
    }
    if (server.noted_by == client) {
      if (confirmations_of(state, client) >= kMajority || bug_ == Bug::rejoin_without_round) {
        server.noted_by = kNobody;
        server.rejoin_token = holder.token;
        visit(state);
      }
    } else if (server.holder == kNobody || server.holder == client || server.wait.at(client) == 0 ||
               bug_ == Bug::rejoin_over_live_claim) {
      server.noted_by = client;
      visit(bug_ == Bug::rejoin_after_earlier_round ? state
                                                    : with_new_round(state, client, scope_.ticks));
    }
  }

  void step_server(const State& state, std::uint8_t client, std::size_t index) {
    const Server& server = state.servers.at(index);
    const bool is_own = server.holder == client;
    if (server.holder != kNobody && !is_own && server.wait.at(client) == kUnseen) {
      State next = state;
      next.servers.at(index).wait.at(client) =
          static_cast<std::uint8_t>(scope_.ticks - (bug_ == Bug::wait_one_tick_less ? 1 : 0));
      visit(next);
    }
    if (bug_ == Bug::empty_server_votes) {
      visit(with_write(state, index, {}));
    }
    prepare_rejoin(state, client, index);
    renew_after_end(state, client, index);
    if (server.holder != kNobody && !is_own && server.wait.at(client) != 0) {
      if (state.clients.at(client).is_granted || bug_ == Bug::claim_does_not_wait) {
        write_for_attempt(state, client, index);
      }
      return;
    }
    // These are the delayed requests of attempts that have ended, and of their leftover processes.
    if (!is_own || !server.is_current || bug_ == Bug::old_attempt_frees_new) {
      if (is_own) {
        visit(with_write(state, index, {.token = server.token}));
      }
      for (auto token = std::max<std::uint8_t>(server.token, 1); token <= scope_.tokens; ++token) {
        visit(with_write(state, index, {.holder = client, .token = token}));
      }
    }
    write_for_attempt(state, client, index);
  }

  // A delayed renewal may have any token that has been granted, except that of a current attempt.
  void renew_after_end(const State& state, std::uint8_t client, std::size_t index) {
    const Server& server = state.servers.at(index);
    for (std::uint8_t token = 1; token <= state.latest_grant; ++token) {
      if ((token >= server.token || token == server.rejoin_token) &&
          std::ranges::none_of(state.clients, [token](const Client& other) {
            return other.is_granted && other.token == token;
          })) {
        visit(with_write(state, index, {.holder = client, .token = token}));
      }
    }
  }

  void write_for_attempt(const State& state, std::uint8_t client, std::size_t index) {
    const Client& writer = state.clients.at(client);
    const Server& server = state.servers.at(index);
    const bool allows_equal = writer.is_granted || bug_ == Bug::claim_at_equal_token;
    const bool rejoins = writer.is_granted && server.rejoin_token == writer.token;
    const bool allows_higher =
        rejoins || (writer.is_granted && bug_ == Bug::renewal_over_higher_token);
    if (writer.token == 0 || !(server.token < writer.token ||
                               (allows_equal && server.token == writer.token) || allows_higher)) {
      return;
    }
    State next =
        with_write(state, index,
                   {.holder = client,
                    .is_current = true,
                    .token = rejoins ? writer.token : std::max(server.token, writer.token)});
    visit(next);  // The reply is lost, or the request is from an earlier round.
    if (bug_ == Bug::unsynced_renewal && writer.is_granted) {
      next = state;
    }
    next.servers.at(index).has_confirmed.at(client) = true;
    visit(next);
  }

  Scope scope_;
  Bug bug_;
  std::unordered_set<Key, KeyHash> seen_;
  std::deque<State> queue_;
  std::string_view violation_;
};

}  // namespace

int main(int argc, char** argv) {
  const auto number = [&](int at, long largest) {
    const long value = argc == 4 ? std::strtol(argv[at], nullptr, 10) : 0;
    return static_cast<std::uint8_t>(value <= largest ? std::max(value, 0L) : 0);
  };
  const Scope scope{
      .clients = number(1, kClientsMax), .ticks = number(2, 6), .tokens = number(3, 6)};
  if (scope.clients < 2 || scope.ticks == 0 || scope.tokens < 2) {
    std::cerr
        << "usage: direct_model CLIENTS TICKS TOKENS, with 2 or 3 clients, 1 to 6 ticks and 2 "
           "to 6 tokens\n";
    return 64;
  }
  Search correct(scope, Bug::none);
  const std::string_view violation = correct.run();
  std::cout << "the protocol: " << (violation.empty() ? "holds" : violation) << ", "
            << correct.states() << " states" << std::endl;
  bool has_passed = violation.empty();
  for (const auto& [bug, text] : kBugs) {
    const std::string_view found = Search({2, 1, 2}, bug).run();
    std::cout << text << ": " << (found.empty() ? "NOT FOUND" : found) << std::endl;
    has_passed = has_passed && !found.empty();
  }
  return has_passed ? 0 : 1;
}
