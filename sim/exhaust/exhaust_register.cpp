#include "sim/exhaust/exhaust_register.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "base/invariant.hpp"
#include "protocol/record/quorum.hpp"
#include "sim/base/message_text.hpp"

namespace dexlock::sim {
namespace {

constexpr std::uint32_t kNobody = 15;
constexpr std::uint32_t kWhatBits = 26;
constexpr std::size_t kHeader = 6;
constexpr std::uint32_t kPhaseBits = 2;  // above them: how many entries

}  // namespace

RegisterSpace::RegisterSpace(RegisterCase setup, Mistake mistake)
    : setup_(std::move(setup)),
      mistake_(mistake),
      servers_(setup_.kind, mistake),
      clients_(setup_.clients, {setup_.servers, setup_.next_servers}, servers_, mistake),
      judge_(servers_, setup_.stay) {}

Packed RegisterSpace::initial() {
  World world;
  for (std::size_t i = 0; i < setup_.clients.size(); ++i) {
    world.clients.push_back(clients_.fresh(i));
  }
  world.columns.resize(setup_.servers, Column{.server = servers_.fresh(), .entries = {}});
  if (setup_.before) {
    const std::uint32_t request = servers_.request(*setup_.before);
    for (std::size_t i = 0; i < setup_.servers; ++i) {
      Column& column = world.columns[i];
      if (i < setup_.stands_on) {
        if (setup_.kind.single) {  // It accepts no value without a promise.
          const std::uint32_t prepare = servers_.request(Prepare{.ballot = setup_.before->ballot});
          column.server = servers_.serve(column.server, prepare).server;
        }
        const ServerStep& step = servers_.serve(column.server, request);
        INVARIANT(step.verdict == Verdict::accepted);
        column.server =
            setup_.kind.single ? servers_.without_promises(step.server, 0) : step.server;
      } else {
        column.entries.push_back({Kind::stray, kNobody, request});
      }
    }
  }
  for (std::size_t group = 1; group < groups(); ++group) {
    world.columns.resize(first_of(group) + members(group),
                         Column{.phase = Phase::not_begun, .entries = {}});
  }
  return pack(world);
}

RegisterSpace::World RegisterSpace::unpack(const Packed& state) const {
  World world{.complete = state[0],
              .beats = state[1],
              .late_from = state[2],
              .repeats = state[3],
              .restarts = state[4],
              .clean_stops = state[5],
              .clients = {},
              .columns = {}};
  std::size_t at = kHeader;
  for (std::size_t i = 0; i < setup_.clients.size(); ++i) {
    world.clients.push_back(state[at++]);
  }
  world.columns.resize(first_of(groups()));
  for (Column& column : world.columns) {
    column.phase = static_cast<Phase>(state[at] & ((1U << kPhaseBits) - 1));
    const std::uint32_t count = state[at++] >> kPhaseBits;
    column.server = state[at++];
    column.sight = state[at++];
    column.shown = state[at++];
    for (std::uint32_t i = 0; i < count; ++i, ++at) {
      column.entries.push_back({static_cast<Kind>(state[at] >> 30U), (state[at] >> kWhatBits) & 15U,
                                state[at] & ((1U << kWhatBits) - 1)});
    }
  }
  return world;
}

Packed RegisterSpace::pack(const World& world) {
  Packed state{world.complete, world.beats,    world.late_from,
               world.repeats,  world.restarts, world.clean_stops};
  state.reserve(64);
  state.insert(state.end(), world.clients.begin(), world.clients.end());
  for (const Column& column : world.columns) {
    state.push_back((static_cast<std::uint32_t>(column.entries.size()) << kPhaseBits) |
                    static_cast<std::uint32_t>(column.phase));
    state.push_back(column.server);
    state.push_back(column.sight);
    state.push_back(column.shown);
    for (const Entry& entry : column.entries) {
      INVARIANT(entry.what < (1U << kWhatBits));
      state.push_back((static_cast<std::uint32_t>(entry.kind) << 30U) |
                      (entry.client << kWhatBits) | entry.what);
    }
  }
  return state;
}

Packed RegisterSpace::canonical(const Packed& state) const {
  std::vector<std::pair<std::size_t, std::size_t>> columns;  // begin, length
  std::size_t at = kHeader + setup_.clients.size();
  const std::size_t first = at;
  for (std::size_t i = 0; i < first_of(groups()); ++i) {
    const std::size_t length = (state[at] >> kPhaseBits) + 4U;
    columns.emplace_back(at, length);
    at += length;
  }
  const auto span = [&](const auto& column) {
    const auto begin = state.begin() + static_cast<std::ptrdiff_t>(column.first);
    return std::ranges::subrange(begin, begin + static_cast<std::ptrdiff_t>(column.second));
  };
  for (std::size_t group = 0; group < groups(); ++group) {
    const auto begin = columns.begin() + static_cast<std::ptrdiff_t>(first_of(group));
    std::sort(begin, begin + static_cast<std::ptrdiff_t>(members(group)),
              [&](const auto& a, const auto& b) {
                return std::ranges::lexicographical_compare(span(a), span(b));
              });
  }
  Packed sorted(state.begin(), state.begin() + static_cast<std::ptrdiff_t>(first));
  sorted.reserve(state.size());
  for (const auto& column : columns) {
    const auto range = span(column);
    sorted.insert(sorted.end(), range.begin(), range.end());
  }
  return sorted;
}

// Drops what can change nothing any more, and orders what has no order.
void RegisterSpace::tidy(World& world) {
  const bool watched = std::ranges::any_of(
      world.clients, [&](std::uint32_t client) { return clients_.may_evict(client); });
  for (Column& column : world.columns) {
    column.sight = watched ? column.sight : 0;
    column.shown = watched ? column.shown : 0;
    std::erase_if(column.entries, [&](Entry& entry) {
      if (column.phase == Phase::not_begun) {
        return false;
      }
      const bool nobody = entry.client == kNobody;
      const bool done = nobody || !clients_.may_start_later(world.clients[entry.client]);
      if (entry.kind == Kind::notice) {
        return done ||
               entry.what <= clients_.node(world.clients[entry.client]).proposer.round_seen();
      }
      if (column.phase == Phase::sealed) {
        return entry.kind != Kind::reply;
      }
      if (entry.kind != Kind::stray || !done || setup_.kind.files || setup_.kind.single) {
        return false;
      }
      entry.client = kNobody;
      const Request& request = servers_.request_of(entry.what);
      if (std::holds_alternative<Heartbeat>(request)) {
        return false;
      }
      // Refused or repeated once, refused or repeated for ever.
      const ServerStep& step = servers_.serve(column.server, entry.what);
      return !step.changed && (step.verdict == Verdict::low || step.verdict == Verdict::accepted);
    });
    std::ranges::sort(column.entries);
    const auto repeated = std::ranges::unique(column.entries);
    column.entries.erase(repeated.begin(), repeated.end());
  }
}

void RegisterSpace::emit(World world, std::string finding, const Text& text) {
  tidy(world);
  moves_->push_back({pack(world), texts_ ? text() : "", std::move(finding)});
}

void RegisterSpace::expand(const Packed& state, bool texts, std::vector<Move>& moves) {
  moves_ = &moves;
  texts_ = texts;
  const World world = unpack(state);
  serve_moves(world);
  forget_moves(world);
  restart_moves(world);
  client_moves(world);
  beat_moves(world);
  observe_moves(world);
  learn_moves(world);
  load_moves(world);
  follow_moves(world);
}

std::string RegisterSpace::name_of(std::uint32_t client) const {
  return client == kNobody ? "" : "from " + setup_.clients[client].name + ' ';
}

void RegisterSpace::serve_moves(const World& world) {
  const bool has_second = setup_.kind.single && may_use_second_connection(mistake_);
  for (std::size_t server = 0; server < world.columns.size(); ++server) {
    if (world.columns[server].phase != Phase::serving) {
      continue;
    }
    const auto& entries = world.columns[server].entries;
    for (std::size_t i = 0; i < entries.size(); ++i) {
      if (entries[i].kind != Kind::request && entries[i].kind != Kind::stray) {
        continue;
      }
      for (const Delivery delivery :
           {Delivery::normal, Delivery::cut_off, Delivery::second_connection}) {
        if ((delivery == Delivery::cut_off && !setup_.kind.files) ||
            (delivery == Delivery::second_connection && !has_second)) {
          continue;
        }
        serve(world, server, i, entries[i].what, false, delivery);
        if (world.repeats < setup_.repeats) {
          serve(world, server, i, entries[i].what, true, delivery);
        }
      }
      if (const std::uint32_t shy = without_promise(entries[i].what);
          setup_.shy && shy != entries[i].what) {
        serve(world, server, i, shy, false, Delivery::normal);
      }
    }
  }
}

std::uint32_t RegisterSpace::without_promise(std::uint32_t request) {
  const auto* accept = std::get_if<Accept>(&servers_.request_of(request));
  if (accept == nullptr || !accept->next) {
    return request;
  }
  Accept shy = *accept;
  shy.next.reset();
  return servers_.request(shy);
}

void RegisterSpace::serve(const World& world, std::size_t server, std::size_t at,
                          std::uint32_t request, bool again, Delivery delivery) {
  const Entry entry = world.columns[server].entries[at];
  const ServerStep& step = servers_.serve(world.columns[server].server, request, delivery);
  if (delivery == Delivery::cut_off && !step.silent) {
    return;  // there was no rename to be cut off at
  }
  World next = world;
  Column& column = next.columns[server];
  column.server = step.server;
  next.repeats += again ? 1 : 0;
  if (!again) {
    column.entries.erase(column.entries.begin() + static_cast<std::ptrdiff_t>(at));
  }
  if (!step.silent && entry.kind == Kind::request) {
    column.entries.push_back({Kind::reply, entry.client, step.reply});
  } else if (!step.silent && entry.client != kNobody) {
    const auto round =
        static_cast<std::uint32_t>(servers_.reply_of(step.reply).state.promised.round);
    column.entries.push_back({Kind::notice, entry.client, round});
  }
  std::string finding;
  if (step.verdict == Verdict::two_values) {
    finding = "ballots: two values were proposed under one ballot";
  } else if (step.voted || step.acknowledged) {
    finding = check(next);
  }
  emit(std::move(next), std::move(finding), [&] {
    return "server " + std::to_string(server + 1) + " gets " + name_of(entry.client) +
           request_text(servers_.request_of(request)) + (again ? " (will come again)" : "") +
           (delivery == Delivery::second_connection ? " on the second connection" : "") +
           (step.silent ? ", cut off before the sync"
                        : " -> " + reply_text(servers_.reply_of(step.reply)));
  });
}

void RegisterSpace::forget_moves(const World& world) {
  if (!setup_.kind.single || !may_forget_promises(mistake_)) {
    return;
  }
  const std::uint32_t server = world.columns.front().server;
  const SingleConnections& connections = servers_.node(server).connections;
  for (std::size_t i = 0; i < connections.size(); ++i) {
    if (!connections[i].promises().empty()) {
      World next = world;
      next.columns.front().server = servers_.without_promises(server, i);
      emit(std::move(next), "",
           [&] { return "connection " + std::to_string(i + 1) + " forgets its promises"; });
    }
  }
}

void RegisterSpace::restart_moves(const World& world) {
  for (std::size_t server = 0; server < world.columns.size(); ++server) {
    if (world.columns[server].phase != Phase::serving) {
      continue;
    }
    if (world.restarts < setup_.restarts) {
      restart(world, server, Restart::power_cut);
    }
    if (world.clean_stops < setup_.clean_stops) {
      restart(world, server, Restart::clean_stop);
    }
  }
}

void RegisterSpace::restart(const World& world, std::size_t server, Restart how) {
  const bool clean = how == Restart::clean_stop;
  World next = world;
  next.columns[server].server = servers_.restarted(next.columns[server].server, how);
  ++(clean ? next.clean_stops : next.restarts);
  emit(std::move(next), "", [&] {
    return "server " + std::to_string(server + 1) + (clean ? " stops cleanly and" : "") +
           " restarts";
  });
}

Judged& RegisterSpace::judged(const World& world) {
  std::vector<std::vector<std::uint32_t>> lists(groups());
  for (std::size_t group = 0; group < groups(); ++group) {
    for (std::size_t i = 0; i < members(group); ++i) {
      lists[group].push_back(servers_.node(world.columns[first_of(group) + i].server).vote_list);
    }
  }
  return judge_.judged(std::move(lists));
}

// The votes, and: once an eviction is chosen, no heartbeat begun after its observation is ever
// acknowledged by a majority, before or after.
std::string RegisterSpace::check(const World& world) {
  const Judged& judged = this->judged(world);
  if (!judged.finding.empty() || !world.complete || !setup_.victim) {
    return judged.finding;
  }
  for (std::uint32_t beat = world.late_from + 1; beat <= world.beats; ++beat) {
    const auto kept_it = [&](std::size_t group) {
      const auto begin = world.columns.begin() + static_cast<std::ptrdiff_t>(first_of(group));
      const auto acks = std::count_if(
          begin, begin + static_cast<std::ptrdiff_t>(members(group)), [&](const Column& column) {
            return servers_.node(column.server).acks.contains({setup_.victim->token, beat});
          });
      return static_cast<std::size_t>(acks) >= majority(members(group));
    };
    if ((kept_it(0) || (groups() > 1 && kept_it(1))) && judged.expired(setup_.victim->token)) {
      return "evictions: token " + std::to_string(setup_.victim->token.value) +
             " was evicted, and heartbeat " + std::to_string(beat) +
             ", begun after the observation, is acknowledged by a majority";
    }
  }
  return "";
}

}  // namespace dexlock::sim
