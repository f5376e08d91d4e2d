// The life of a simulated server: its connections, its group and its faults.
#include "sim/runtime/server.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "protocol/record/quorum.hpp"
#include "sim/runtime/server_plants.hpp"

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
    : sim_(sim),
      index_(index),
      kind_(kind),
      name_("s" + std::to_string(index)),
      disk_(sim),
      observer_(sim, index),
      plants_(sim.plant != Plant::none ? std::make_unique<ServerPlants>(sim, *this) : nullptr),
      resume_(sim.schedule, [this] { run_ready_tasks(); }) {
  address_ = add_address(name_);
  start();
}

Server::~Server() { disk_.kill_processes(); }

std::string Server::add_address(const std::string& host_name) {
  std::string address = kind_ == ServerType::ssh     ? host_name
                        : kind_ == ServerType::local ? "dir:/" + host_name
                                                     : "tcp://" + host_name + ":7000";
  sim_.network.addresses[address].push_back(this);
  return address;
}

void Server::create_store() {
  if (identity_.incarnation.empty()) {
    // The random part decides the order of the members.
    const std::string random_part = std::to_string(sim_.random.below(1000));
    disk_.create('i' + random_part + name_ + 'n' + std::to_string(sim_.next_number()));
    sim_.checkers.forming.on_store(index_, disk_.contents().incarnation);
    read_identity();
  }
}

void Server::read_identity() {
  if (std::exchange(identity_version_, disk_.metadata_version()) == disk_.metadata_version()) {
    return;
  }
  const ServerIdentity before =
      std::exchange(identity_, SshProcess(disk_).acceptor.identity().value_or(ServerIdentity()));
  observer_.on_identity(before, identity_);
  if (identity_.active && !before.active) {
    is_impaired_ = is_lost_;
  }
}

bool Server::is_closed_to_new_names() {
  return !SshProcess(disk_).acceptor.migration_target().empty();
}

Result<Group> Server::change_group(const GroupStep& step) {
  auto group = SshProcess(disk_).acceptor.change_group(step);
  read_identity();
  return group;
}

std::optional<Nanoseconds> Server::run_turn(const Action& work, const Action& report) {
  disk_.begin_turn();
  work();
  const ServerDisk::Activity activity = disk_.end_turn();
  read_identity();
  for (const auto& [name, durable] : activity.removed) {
    observer_.on_removed(name, durable);
  }
  report();
  if (!activity.has_lost_power && !activity.has_failed) {
    return activity.took;
  }
  tear(activity.torn);
  is_lost_ = is_lost_ || (!activity.torn.empty() && is_impaired_ &&
                          sim_.scenario.tear_record != 0 && happens(sim_.random, 500'000));
  activity.has_lost_power ? crash() : stop();
  sim_.repair_later(sim_.scenario.down_max, [this] { start(); });
  return std::nullopt;
}

void Server::tear(const std::string& name) {
  if (name.empty() || !happens(sim_.random, sim_.scenario.tear_record) || !is_dispensable()) {
    return;
  }
  sim_.counts.add(Seen::records_torn);
  if (sim_.planted(Plant::torn_record_blank)) {
    disk_.edit().records.entries.erase(name);
    return;
  }
  damage(name);
}

void Server::start() {
  is_up_ = !is_lost_;
  if (is_up_ && kind_ == ServerType::native && !native_) {
    create_store();
    native_ = std::make_shared<NativeProcess>(*this);
  }
}

void Server::end_processes() {
  native_.reset();
  ssh_processes_.clear();
  ready_.clear();
  busy_until_ = {};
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
  if (disk_.is_full || happens(sim_.random, 500'000)) {
    disk_.kill_processes();  // Otherwise a native server syncs its promises.
  }
  end_processes();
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
  const std::string boot = disk_.contents().boot;
  sim_.counts.add(Seen::promises_lost,
                  generation_of(disk_.edit().records, boot).value().unsynced ? 1 : 0);
  disk_.reboot();
  if (sim_.fault(500'000)) {
    disk_.edit().history.clear();  // The history is never synced.
  }
  end_processes();
  if (plants_) {
    plants_->after_crash(boot);
    read_identity();
  }
}

void Server::remount() {
  sim_.trace([&] { return name_ + " has its disk mounted again"; });
  disk_.remount();
  if (sim_.planted(Plant::remount_unnoticed)) {
    disk_.edit().is_soft_of_earlier_mount = false;
  }
  stop();
  read_identity();
}

void Server::lose() {
  sim_.counts.add(Seen::members_lost);
  is_lost_ = is_impaired_ = true;
  crash();
}

void Server::come_back() {
  sim_.trace([&] { return name_ + " comes back"; });
  is_lost_ = false;
  start();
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
  disk_.kill_processes();
  end_processes();
  const DiskContents former = std::exchange(disk_.edit(), {});
  if (sim_.planted(Plant::wiped_member_votes)) {
    disk_.create(former.incarnation);
    disk_.edit().records.own = former.records.own;
  }
  read_identity();
  sim_.checkers.forming.on_store(index_, identity_.incarnation);
  if (is_up_) {
    start();
  }
  if (!sim_.planted(Plant::incarnation_ignored)) {
    reset_connections();
  }
}

void Server::damage(const std::string& name) {
  sim_.trace([&] { return name_ + " has a damaged record of " + name; });
  disk_.edit().records.entries[name].text = kDamagedText;
  is_impaired_ = true;
}

void Server::damage_somewhere() {
  const auto& records = disk_.contents().records.entries;
  if (records.empty()) {
    return;
  }
  if (happens(sim_.random, 800'000)) {
    sim_.trace([&] { return name_ + " replaces its damaged volatile table"; });
    disk_.lose_volatile_table();
  } else {
    const auto skipped = static_cast<std::ptrdiff_t>(sim_.random.below(records.size()));
    tear(std::string(std::next(records.begin(), skipped)->first));
  }
}

bool Server::is_dispensable() const {
  return std::ranges::all_of(sim_.servers, [&](const auto& witness) {
    const auto& group = witness->identity_.proposed;
    if (!group || !std::ranges::binary_search(group->members, identity_.incarnation)) {
      return true;
    }
    const auto others = std::ranges::count_if(sim_.servers, [&](const auto& other) {
      return other.get() != this && !other->is_impaired_ &&
             std::ranges::binary_search(group->members, other->identity_.incarnation);
    });
    return static_cast<std::size_t>(others) >= majority(group->members.size());
  });
}

}  // namespace dexlock::sim
