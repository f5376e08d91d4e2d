// How the members of one epoch are sealed, those of the next are loaded, and clients follow.
#include <algorithm>

#include "protocol/record/quorum.hpp"
#include "sim/exhaust/exhaust_register.hpp"

namespace dexlock::sim {

std::size_t RegisterSpace::groups() const {
  if (setup_.next_servers == 0) {
    return 1;
  }
  return mistake_ == Mistake::two_successors ? 3 : 2;
}

std::size_t RegisterSpace::count(const World& world, std::size_t group, Phase phase) const {
  const auto begin = world.columns.begin() + static_cast<std::ptrdiff_t>(first_of(group));
  return static_cast<std::size_t>(
      std::count_if(begin, begin + static_cast<std::ptrdiff_t>(members(group)),
                    [&](const Column& column) { return column.phase == phase; }));
}

std::uint32_t RegisterSpace::observed_group(const World& world) const {
  const auto evictor = std::ranges::find_if(world.clients, [&](std::uint32_t client) {
    return clients_.plan(client).victim.token.value != 0;
  });
  return evictor == world.clients.end() ? 0 : clients_.node(*evictor).group;
}

// From each set of former members that is just a majority. Whoever is read is sealed by then; to be
// so earlier is the same as to get all messages late.
void RegisterSpace::load_moves(const World& world) {
  const std::size_t needed = mistake_ == Mistake::loaded_from_one ? 1 : majority(setup_.servers);
  for (std::size_t server = setup_.servers; server < world.columns.size(); ++server) {
    if (world.columns[server].phase != Phase::not_begun) {
      continue;
    }
    for (std::uint32_t set = 1; set < (1U << setup_.servers); ++set) {
      std::vector<std::size_t> from;
      for (std::size_t member = 0; member < setup_.servers; ++member) {
        if ((set & (1U << member)) != 0) {
          from.push_back(member);
        }
      }
      if (from.size() == needed) {
        load(world, server, from);
      }
    }
  }
}

void RegisterSpace::load(World world, std::size_t server, const std::vector<std::size_t>& from) {
  Column& column = world.columns[server];
  std::vector<std::uint32_t> read;
  std::string names;
  for (const std::size_t member : from) {
    const bool overlooked = mistake_ == Mistake::loaded_unsealed && member == from.back();
    if (!overlooked) {
      world.columns[member].phase = Phase::sealed;
    }
    read.push_back(world.columns[member].server);
    names += (names.empty() ? "" : " and ") + std::to_string(member + 1);
  }
  column.server = servers_.loaded(read, setup_.servers);
  column.phase = Phase::serving;
  if (mistake_ == Mistake::boot_outlives_epoch) {  // what a host has seen of it seems to go on
    column.sight = world.columns[from.front()].sight;
  }
  emit(std::move(world), "",
       [&] { return "server " + std::to_string(server + 1) + " begins, loaded from " + names; });
}

void RegisterSpace::follow_moves(const World& world) {
  for (std::uint32_t group = 1; group < groups(); ++group) {
    if (count(world, group, Phase::serving) < majority(members(group))) {
      continue;
    }
    for (std::uint32_t client = 0; client < world.clients.size(); ++client) {
      if (clients_.node(world.clients[client]).group == 0) {
        follow(world, client, group);
      }
    }
  }
}

void RegisterSpace::follow(World world, std::uint32_t client, std::uint32_t group) {
  for (std::size_t member = 0; member < setup_.servers; ++member) {
    Column& column = world.columns[member];
    std::erase_if(column.entries, [&](Entry& entry) {
      if (entry.client == client && entry.kind == Kind::request) {
        entry.kind = Kind::stray;
      }
      return entry.client == client && entry.kind != Kind::stray &&
             mistake_ != Mistake::old_vote_counted;
    });
  }
  world.clients[client] = clients_.follow(world.clients[client], group);
  emit(std::move(world), "", [&] {
    return setup_.clients[client].name + " follows into the next epoch" +
           (group > 1 ? " of another successor" : "");
  });
}

}  // namespace dexlock::sim
