#include "client/admin/present_group.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <utility>

#include "base/try.hpp"
#include "client/config/named_group.hpp"
#include "client/config/personal_address.hpp"
#include "client/host/used_groups.hpp"
#include "protocol/record/quorum.hpp"

namespace dexlock {
namespace {

using AddressList = std::vector<std::string>;
using AddressById = std::map<std::string, std::string>;

constexpr std::string_view kFromExample = "--from 'SERVER SERVER ...'";
// The search follows a group through at most this many outdated lists.
constexpr std::size_t kListsTriedMax = 12;

AddressList in_order(AddressList list) {
  std::ranges::sort(list);
  return list;
}

// Returns the group that the store belongs to. A first epoch that was only proposed is no group.
const Group* group_at(const BlockingQueries& servers, std::size_t index) {
  const auto& greeting = servers.server(index).greeting;
  if (!greeting || !greeting->identity.proposed) {
    return nullptr;
  }
  const Group& group = *greeting->identity.proposed;
  return greeting->identity.active || group.epoch.value > 1 ? &group : nullptr;
}

void learn_addresses(const BlockingQueries& servers, AddressById& reached) {
  for (std::size_t index = 0; index < servers.size(); ++index) {
    if (const ConnectionState& one = servers.server(index); one.connected) {
      reached.emplace(one.greeting->identity.incarnation, one.shown);
    }
  }
}

// A member that was not reached gets its recorded address, or else one of `spare`. The result is
// empty if there are too few addresses.
AddressList addresses_for(const Group& group, const AddressById& reached, AddressList spare) {
  AddressList list(group.members.size());
  const auto is_taken = [&list](const std::string& address) {
    return std::ranges::count(list, address) > 0;
  };
  for (std::size_t member = 0; member < list.size(); ++member) {
    if (const auto at = reached.find(group.members[member]); at != reached.end()) {
      list[member] = at->second;
    }
  }
  for (std::size_t member = 0; member < group.addresses.size(); ++member) {
    if (list[member].empty() && !is_taken(group.addresses[member])) {
      list[member] = group.addresses[member];
    }
  }
  spare.insert(spare.end(), group.addresses.begin(), group.addresses.end());
  for (std::string& address : list) {
    if (address.empty()) {
      const auto unused = std::ranges::find_if_not(spare, is_taken);
      if (unused == spare.end()) {
        return {};
      }
      address = *unused;
    }
  }
  return list;
}

constexpr std::string_view kSecondGroupHelp =
    "see \"If a second group has formed\" in docs/reference/servers.md";

Error two_groups(const std::string& from, const std::string& listed) {
  return Error{
      Errc::bad_config,
      fmt::format("cannot move the locks, because the lists lead to two separate groups, and each "
                  "can grant the same lock | servers in --from: {} | configured servers: {} | "
                  "check both lists | to merge the groups, run dex-lock migrate --all; {}",
                  from, listed, kSecondGroupHelp)};
}

std::string list_text(const AddressList& list) { return fmt::format("{}", fmt::join(list, " ")); }

// None of the new servers has ever had a lock, so only this host can know which group is meant.
Result<AddressList> list_in_use(const ClientContext& context, const AddressList& usual,
                                std::string& note) {
  std::set<AddressList> lists;
  bool local_used_last = false;
  for (const UsedGroup& group : other_groups(context.paths)) {
    local_used_last = local_used_last || (group.is_local && lists.empty());
    if (!group.is_local) {
      lists.insert(in_order(group.servers));
    }
  }
  if (!usual.empty() && in_order(usual) != in_order(shown_names(context.config))) {
    lists.insert(in_order(usual));
  }
  const std::string own = "dir:" + context.paths.store_dir.native();
  if (lists.empty() && StatePath(*context.paths.host, context.paths.store_dir).exists()) {
    note = fmt::format(
        "this moves the private local locks of this user, because this host has not used any lock "
        "servers; "
        "to move the locks of other servers instead, pass {}",
        kFromExample);
    return AddressList{own};
  }
  if (lists.empty()) {
    return fail(Errc::bad_config,
                fmt::format("the servers in the new list have never stored any locks | to move "
                            "existing locks to them, use {} to specify the current servers | if "
                            "there are no locks to move, just start using the new list",
                            kFromExample));
  }
  if (lists.size() == 1 && !local_used_last && !lists.begin()->empty()) {
    note = "this moves the locks of the servers that this host uses: " + list_text(*lists.begin());
    return *lists.begin();
  }
  std::string places;
  for (const AddressList& list : lists) {
    places += list.empty() ? " | they may be on servers whose addresses are not saved for this user"
                           : " | they may be on the servers '" + list_text(list) + "'";
  }
  if (local_used_last) {
    places += " | they may be in the local store '" + own + "'";
  }
  return fail(
      Errc::bad_config,
      fmt::format("cannot determine which locks to move; use {} to specify their current servers{}",
                  kFromExample, places));
}

// Tries one list after another until it has an address for each member of the newest epoch.
class GroupSearch {
 public:
  GroupSearch(Config config, const BlockingQueries& target)
      : runtime_(target.runtime()), config_(std::move(config)) {
    learn(target);
  }

  void add_list(const AddressList& list) {
    if (!list.empty()) {
      todo_.push_back(list);
      spare_.insert(spare_.end(), list.begin(), list.end());
    }
  }

  // Adds the lists that follow from what the servers have said so far.
  void add_derived_lists() {
    if (unfinished()) {
      add_list(entered_->before);
      add_list(entered_->addresses);
    }
    if (const AddressList exact = exact_list(); !exact.empty()) {
      todo_.push_front(exact);
    }
  }

  // Connects to the operator's list, and checks that it leads to the group of the new list.
  Result<void> start_from(const AddressList& from, const BlockingQueries& target) {
    add_list(from);
    TRY(connect(from));
    std::set<std::string> ids;
    for (std::size_t index = 0; index < servers_->size(); ++index) {
      if (const Group* group = group_at(*servers_, index)) {
        ids.insert(group->id);
      }
    }
    if (!ids.empty() && !ids.contains(id_)) {
      return std::unexpected(two_groups(list_text(from), list_text(shown_names(target.config()))));
    }
    return {};
  }

  Result<PresentGroup> run() {
    while (!is_found() && !todo_.empty() && tried_.size() < kListsTriedMax) {
      const AddressList list = std::move(todo_.front());
      todo_.pop_front();
      if (tried_.contains(in_order(list))) {
        continue;
      }
      TRY(connect(list));
      add_derived_lists();
    }
    if (const AddressList exact = exact_list(); !exact.empty() && !is_connected_to(exact)) {
      TRY(connect(exact));
    }
    if (!servers_) {
      return fail(Errc::bad_config,
                  fmt::format("this host has no record of the group's current servers; use {} to "
                              "specify the servers that were previously listed in lock_servers",
                              kFromExample));
    }
    return PresentGroup{.servers = std::move(servers_),
                        .unfinished = unfinished() ? entered_ : std::nullopt};
  }

 private:
  Result<void> connect(const AddressList& list) {
    TRY_ASSIGN(config_.servers, parse_server_entries(list));
    if (!all_servers(config_, &Capabilities::changes_members)) {
      const std::string store(store_wording(config_).product);
      return fail(Errc::bad_config,
                  "reconfigure cannot move locks out of " + store +
                      ", which is the only member of its group; run dex-lock migrate instead");
    }
    tried_.insert(in_order(list));
    servers_ = std::make_unique<BlockingQueries>(runtime_, config_, std::nullopt, kPlanningLimits);
    servers_->connect();
    learn(*servers_);
    return id_.empty() ? Result<void>() : check_named_group(config_, id_);
  }

  void learn(const BlockingQueries& servers) {
    learn_addresses(servers, reached_);
    for (std::size_t index = 0; index < servers.size(); ++index) {
      const Group* group = group_at(servers, index);
      if (group == nullptr || (!id_.empty() && group->id != id_)) {
        continue;
      }
      id_ = group->id;
      auto& newest = servers.server(index).greeting->identity.active ? begun_ : entered_;
      if (!newest || newest->epoch < group->epoch) {
        newest = *group;
      }
    }
  }

  [[nodiscard]] bool unfinished() const {
    return entered_ && (!begun_ || begun_->epoch < entered_->epoch);
  }
  [[nodiscard]] AddressList exact_list() const {
    return begun_ ? addresses_for(*begun_, reached_, spare_) : AddressList();
  }
  [[nodiscard]] bool is_connected_to(const AddressList& list) const {
    return servers_ && in_order(shown_names(servers_->config())) == in_order(list);
  }
  [[nodiscard]] bool is_found() const {
    return begun_ && is_connected_to(exact_list()) &&
           servers_->voters().size() >= majority(begun_->members.size());
  }

  Runtime& runtime_;
  Config config_;
  std::string id_;
  std::optional<Group> begun_;    // This is the newest epoch in which a server votes.
  std::optional<Group> entered_;  // This is the newest epoch that a server has only entered.
  AddressById reached_;           // The addresses of the new list take precedence.
  AddressList spare_;
  std::deque<AddressList> todo_;
  std::set<AddressList> tried_;
  std::unique_ptr<BlockingQueries> servers_;
};

}  // namespace

Result<std::optional<Group>> group_of_new_list(const BlockingQueries& target) {
  std::optional<Group> latest;
  std::string previous;
  for (std::size_t index = 0; index < target.size(); ++index) {
    const Group* group = group_at(target, index);
    if (group == nullptr) {
      continue;
    }
    if (latest && latest->id != group->id) {
      return fail(Errc::bad_config,
                  fmt::format("{} and {} belong to different groups; list only the servers of the "
                              "group that you want to change, and servers without locks",
                              previous, target.server(index).shown));
    }
    previous = target.server(index).shown;
    const bool votes = target.server(index).greeting->identity.active.has_value();
    if (!latest || latest->epoch < group->epoch || (latest->epoch == group->epoch && votes)) {
      latest = *group;
    }
  }
  return latest;
}

Result<PresentGroup> find_present_group(const ClientContext& context, const BlockingQueries& target,
                                        const std::optional<std::string>& from,
                                        const AddressList& usual_list) {
  TRY_ASSIGN(const auto latest, group_of_new_list(target));
  GroupSearch search(context.config, target);
  std::string note;
  if (from) {
    Config named;
    TRY_ASSIGN(named.servers, parse_servers("--from", *from));
    TRY(search.start_from(shown_names(named), target));
  } else if (latest) {
    search.add_list(context.memory.members().of(latest->id).value_or(AddressList()));
  } else {
    TRY_ASSIGN(const auto list, list_in_use(context, usual_list, note));
    search.add_list(list);
  }
  search.add_derived_lists();
  TRY_ASSIGN(auto present, search.run());
  present.note = std::move(note);
  return present;
}

std::optional<std::string> second_group_note(const ClientContext& context, const Group& group) {
  if (group.epoch.value > 1) {  // Its members were chosen by an earlier reconfigure.
    return std::nullopt;
  }
  for (const UsedGroup& other : other_groups(context.paths, group.id)) {
    if (!other.is_local && !other.servers.empty()) {
      return fmt::format(
          "this host has also used a separate group on {}, whose locks stay there | if you meant "
          "to move them, two clients can now hold the same lock; {}",
          list_text(other.servers), kSecondGroupHelp);
    }
  }
  return std::nullopt;
}

std::vector<std::string> member_addresses(const BlockingQueries& servers, const Group& group) {
  AddressById reached;
  learn_addresses(servers, reached);
  return addresses_for(group, reached, shown_names(servers.config()));
}

std::vector<std::size_t> latest_voters(const ServerQueries& queries, const Group& group) {
  const Group later{.id = group.id, .epoch = epoch_after_loss(group.epoch)};
  std::map<Epoch, std::vector<std::size_t>> by_epoch;
  std::set<std::string> known;  // one may be listed by two names
  for (std::size_t server = 0; server < queries.size(); ++server) {
    const ConnectionState& one = queries.server(server);
    const auto voted = one.connected ? one.greeting->identity.voted_before(later) : std::nullopt;
    if (voted && known.insert(one.greeting->identity.incarnation).second) {
      by_epoch[*voted].push_back(server);
    }
  }
  return by_epoch.empty() ? std::vector<std::size_t>() : by_epoch.rbegin()->second;
}

Result<void> check_no_survivor_is_missed(const ServerQueries& present, const ServerQueries& target,
                                         const Group& group) {
  const Group later{.id = group.id, .epoch = epoch_after_loss(group.epoch)};
  std::set<std::string> survivors;
  std::optional<Epoch> epoch;
  for (const std::size_t server : latest_voters(present, group)) {
    const ServerIdentity& identity = present.server(server).greeting->identity;
    survivors.insert(identity.incarnation);
    epoch = identity.voted_before(later);
  }
  // Every server of the new list has answered once, even if its connection has ended since.
  for (std::size_t server = 0; server < target.size(); ++server) {
    const ServerIdentity& identity = target.server(server).greeting->identity;
    if (identity.voted_before(later) >= epoch && !survivors.contains(identity.incarnation)) {
      return fail(Errc::no_quorum,
                  target.server(server).shown +
                      " has this group's locks, but did not answer when they were to be read; "
                      "check its connection, then run the command again");
    }
  }
  return {};
}

Result<void> check_stores_can_join(const BlockingQueries& target, const Group& group) {
  std::map<std::string, std::string> address_by_id;
  std::vector<ServerEntry> joining;
  for (std::size_t index = 0; index < target.size(); ++index) {
    const ConnectionState& one = target.server(index);
    const ServerIdentity& identity = one.greeting->identity;
    if (identity.proposed && identity.proposed->id != group.id) {
      return fail(Errc::bad_config,
                  one.shown +
                      " belongs to another group or has started to join one. Remove it from "
                      "lock_servers, or empty its store directory if no client needs its locks");
    }
    const auto [first, is_new] = address_by_id.emplace(identity.incarnation, one.shown);
    if (!is_new && !identity.incarnation.empty()) {
      return fail(Errc::bad_config,
                  fmt::format("{} and {} are the same store, or have the same store ID because a "
                              "directory was copied | if both addresses lead to one server, remove "
                              "one of them from lock_servers | if you copied a store directory to "
                              "a new server, empty that directory on the new server",
                              first->second, one.shown));
    }
    if (!std::ranges::binary_search(group.members, identity.incarnation)) {
      joining.push_back(target.config().servers[index]);
    }
  }
  const std::string refusal =
      personal_address_refusal("cannot add a server", target.config(), joining);
  return refusal.empty() ? Result<void>() : fail(Errc::bad_config, refusal);
}

}  // namespace dexlock
