// The life of a simulated server: its connections, its group and its faults.
#include "sim/runtime/server.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "protocol/record/quorum.hpp"
#include "protocol/wire/greeting_line.hpp"
#include "sim/runtime/host.hpp"

namespace dexlock::sim {
namespace {

// A client notices a dead peer after this long, even if it sends nothing.
constexpr std::chrono::seconds kKeepAliveLimit{15};

}  // namespace

std::vector<std::string> addresses_of(const std::vector<Server*>& servers) {
  std::vector<std::string> addresses(servers.size());
  std::ranges::transform(servers, addresses.begin(), &Server::address);
  return addresses;
}

Server::Server(Simulation& sim, std::size_t index, ServerType kind)
    : sim_(sim), index_(index), kind_(kind), name_("s" + std::to_string(index)) {
  address_ = add_address(name_);
  draw_boot_id();
  if (kind == ServerType::native) {
    create_store();
  }
}

std::string Server::add_address(const std::string& host_name) {
  std::string address = kind_ == ServerType::ssh ? host_name : "tcp://" + host_name + ":7000";
  sim_.network.addresses[address].push_back(this);
  return address;
}

void Server::draw_boot_id() { boot_ = BootId{name_ + 'b' + std::to_string(sim_.next_number())}; }

std::chrono::milliseconds Server::wall_time() const { return true_wall_time(sim_.now()); }

Nanoseconds Server::sync_time() {
  return between(sim_.random, std::chrono::microseconds(1), std::chrono::milliseconds(2));
}

void Server::create_store() {
  if (store_.identity.incarnation.empty()) {
    // The random part decides the order of the members.
    const std::string random_part = std::to_string(sim_.random.below(1000));
    store_.identity.incarnation =
        'i' + random_part + name_ + 'n' + std::to_string(sim_.next_number());
    sim_.checkers.forming.on_store(index_, store_.identity.incarnation);
  }
}

Result<Group> Server::change_group(const GroupStep& step) {
  const ServerIdentity before = store_.identity;
  if (sim_.planted(Plant::proposal_replaced) && step.kind == GroupStep::Kind::propose) {
    store_.identity.proposed.reset();
  }
  if (step.kind == GroupStep::Kind::enter) {
    plant_before_entering(step.group);
  }
  auto stands = store_.change_group(step);
  if (!stands) {
    return stands;
  }
  const Group& group = *store_.identity.proposed;
  if (step.kind == GroupStep::Kind::propose) {
    sim_.checkers.forming.on_proposal(index_, group, sim_.now());
    if (sim_.planted(Plant::vote_while_proposed)) {
      store_.identity.active = group.id;
    }
  } else if (step.kind == GroupStep::Kind::activate && !before.active) {
    sim_.checkers.forming.on_active(index_, group, sim_.now());
  } else if (step.kind == GroupStep::Kind::enter && before.proposed != group) {
    if (!sim_.planted(Plant::boot_outlives_epoch)) {
      draw_boot_id();
    }
    if (sim_.planted(Plant::begun_unloaded) && !before.proposed) {
      store_.identity.active = group.id;
    }
    watches_.clear();
    for (const std::uint64_t number : queues_.connections_with_tickets()) {
      if (const auto connection = connections_.extract(number)) {
        connection.mapped()->reset("closed the connection");
      }
    }
    queues_.clear();
  }
  if (store_.identity.active && !before.active) {
    is_impaired_ = false;
    sim_.checkers.on_epoch(group);
    member_ = sim_.checkers.peer_at({group.id, before.incarnation, group.epoch}).member;
  }
  return stands;
}

void Server::accept(const std::shared_ptr<Connection>& connection, bool creates) {
  if (creates) {
    create_store();
  }
  connections_[connection->number()] = connection;
  const ServerIdentity& identity = store_.identity;
  Greeting greeting{.format = kind_ == ServerType::ssh ? "files" : "lmdb",
                    .incarnation = identity.incarnation,
                    .boot = boot_,
                    .sync = "file",
                    .proposed = identity.proposed,
                    .active = std::nullopt,
                    .sealed = identity.sealed,
                    .directory = "/store",
                    .queue = kind_ == ServerType::native && !is_released_version_};
  if (identity.proposed && identity.active) {
    greeting.active = Where{*identity.active, identity.incarnation, identity.proposed->epoch};
  }
  connection->write_back(greeting_line(greeting) + '\n', {});
}

void Server::forget(std::uint64_t connection) {
  watches_.remove_all(connection);
  queues_.disconnect(connection);
  push_queue_changes();
  // The client has closed it, but its requests may still arrive until the server resets it.
  std::erase_if(connections_, [](const auto& one) { return one.second.use_count() == 1; });
}

void Server::reset_connections() {
  for (const auto& [_, connection] : std::exchange(connections_, {})) {
    connection->reset("closed the connection");
  }
}

void Server::stop() {
  sim_.trace([&] { return name_ + " stops"; });
  sim_.counts.add(Seen::process_restarts);
  is_up_ = false;
  refuses_connections_ = true;
  reset_connections();
}

void Server::crash() {
  sim_.trace([&] { return name_ + " loses power"; });
  sim_.counts.add(Seen::machine_crashes);
  is_up_ = false;
  refuses_connections_ = happens(sim_.random, sim_.scenario.told_unreachable);
  for (const auto& [_, connection] : std::exchange(connections_, {})) {
    connection->reset("connection timed out",
                      refuses_connections_ ? Nanoseconds(0) : kKeepAliveLimit);
  }
  lose_volatile_state();
}

void Server::crash_while_writing() {
  crash();
  sim_.repair_later(sim_.scenario.down_max, [this] { start(); });
}

void Server::lose() {
  sim_.counts.add(Seen::members_lost);
  is_lost_ = is_impaired_ = true;
  crash();
}

void Server::set_hung(bool is_hung) {
  sim_.trace([&] { return name_ + (is_hung ? " hangs" : " continues"); });
  is_hung_ = is_hung;
  if (!is_hung) {
    sim_.network.unblock();
  }
}

void Server::wipe() {
  sim_.trace([&] { return name_ + " is wiped"; });
  sim_.counts.add(Seen::stores_wiped);
  is_impaired_ = true;
  if (!sim_.planted(Plant::incarnation_ignored)) {
    reset_connections();
  }
  const ServerIdentity former = std::exchange(store_, {}).identity;
  draw_boot_id();
  if (sim_.planted(Plant::wiped_member_votes)) {
    store_.identity = former;
    sim_.checkers.forming.on_store(index_, former.incarnation);
  } else if (kind_ == ServerType::native) {
    create_store();
  } else {
    sim_.checkers.forming.on_store(index_, "");
  }
}

void Server::damage(const std::string& name) {
  sim_.trace([&] { return name_ + " has a damaged record of " + name; });
  StoredLock& lock = lock_named(name);
  lock.is_written = lock.is_damaged = is_impaired_ = true;
}

bool Server::is_dispensable() const {
  return std::ranges::all_of(sim_.servers, [&](const auto& witness) {
    const auto& group = witness->store_.identity.proposed;
    if (!group || !std::ranges::binary_search(group->members, store_.identity.incarnation)) {
      return true;
    }
    const auto others = std::ranges::count_if(sim_.servers, [&](const auto& other) {
      return other.get() != this && !other->is_impaired_ &&
             std::ranges::binary_search(group->members, other->store_.identity.incarnation);
    });
    return static_cast<std::size_t>(others) >= majority(group->members.size());
  });
}

}  // namespace dexlock::sim
