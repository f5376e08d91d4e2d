#include "protocol/paxos/assembly.hpp"

#include <algorithm>
#include <utility>

#include "base/invariant.hpp"
#include "base/plural.hpp"
#include "protocol/record/quorum.hpp"

namespace dexlock {
namespace {

std::string retired_server_text(const std::string& server) {
  return server +
         " was retired with dex-lock retire, so this list of lock servers is outdated. Copy the "
         "current list from another client";
}

}  // namespace

std::optional<Epoch> ServerIdentity::voted_before(const Group& next) const {
  if (!proposed || proposed->id != next.id) {
    return std::nullopt;
  }
  return active && proposed->epoch < next.epoch ? std::optional(proposed->epoch) : sealed;
}

bool is_retirement_marker(const Group& proposed) {
  return proposed.members.size() == 1 && proposed.members.front() == kRetiredMember;
}

std::string start_over_advice(std::string_view steps) {
  return "stop every program that uses the locks, " + std::string(steps) +
         ". Fencing tokens then start over, so reset the tokens that your resources have saved, "
         "or raise the new ones with dex-lock restored --above";
}

Assembly::Assembly(std::vector<std::string> names, std::optional<std::string> remembered,
                   Digest digest)
    : names_(std::move(names)),
      remembered_(std::move(remembered)),
      digest_(std::move(digest)),
      servers_(names_.size()) {
  INVARIANT(!names_.empty());
}

Assembly::Assembly(Group group, Digest digest)
    : Assembly(group.addresses, group.id, std::move(digest)) {
  group_ = std::move(group);
}

void Assembly::set_loss_advice(std::string advice, std::string new_group) {
  loss_advice_ = std::move(advice);
  new_group_command_ = std::move(new_group);
}

void Assembly::report(bool fatal, std::string text, std::optional<std::size_t> server) {
  const auto known = std::ranges::find(problems_, text, &AssemblyProblem::text);
  if (known == problems_.end()) {
    problems_.push_back({fatal, std::move(text), server});
  }
}

void Assembly::report_no_vote(std::size_t index, const std::string& why) {
  report(false, names_[index] + ": " + why, index);
}

const AssemblyProblem* Assembly::fatal_problem() const {
  const auto at = std::ranges::find(problems_, true, &AssemblyProblem::fatal);
  return at == problems_.end() ? nullptr : &*at;
}

std::vector<GroupStep> Assembly::on_identity(std::size_t index, ServerIdentity identity) {
  Server& server = servers_.at(index);
  const bool replaced = server.identity && server.identity->incarnation != identity.incarnation;
  if (replaced) {
    server.active = false;  // it was wiped or changed between two connections
    server.asked_for_store = false;
    server.asked_to_activate = false;
    server.asked_to_propose = false;
  }
  server.identity = std::move(identity);
  server.greeted_late = group_.has_value();
  server.down.clear();
  check_same_store(index);
  return advance();
}

std::vector<GroupStep> Assembly::on_proposed(std::size_t index, const Group& stands) {
  Server& server = servers_.at(index);
  if (server.identity) {
    server.identity->proposed = stands;
  }
  return advance();
}

std::vector<GroupStep> Assembly::on_activated(std::size_t index) {
  Server& server = servers_.at(index);
  if (server.identity && !server.identity->proposed) {
    server.identity->proposed = group_;  // it greeted before the proposal was made
  }
  if (server.identity && server.identity->proposed) {
    server.identity->active = server.identity->proposed->id;
  }
  return advance();
}

void Assembly::on_down(std::size_t index, std::string why) {
  servers_.at(index).down = std::move(why);
  servers_.at(index).asked_for_store = false;
  servers_.at(index).asked_to_activate = false;
  servers_.at(index).asked_to_propose = false;
  check_list_length();
}

void Assembly::on_new_address(std::size_t index, std::string name) {
  std::erase_if(problems_, [index](const AssemblyProblem& one) { return one.server == index; });
  names_.at(index) = std::move(name);
  servers_.at(index) = {};
}

// A server that missed a membership change still reports the size of the first epoch. The list is
// only wrong if no listed server knows of a later epoch.
void Assembly::check_list_length() {
  if (wrong_length_.empty() || group_ || elsewhere_) {
    return;
  }
  std::size_t confirming = 0;
  std::size_t members = 0;
  for (const Server& server : servers_) {
    if (!server.identity) {
      if (server.down.empty()) {
        return;
      }
    } else if (const auto& proposed = server.identity->proposed;
               proposed && proposed->epoch.value > 1) {
      return;
    } else if (proposed && server.identity->active) {
      ++confirming;
      members = proposed->members.size();
    }
  }
  if (complete() || confirming >= majority(members)) {
    report(true, wrong_length_);
  }
}

void Assembly::check_same_store(std::size_t index) {
  if (servers_[index].identity->incarnation.empty()) {
    return;
  }
  for (std::size_t other = 0; other < servers_.size(); ++other) {
    if (other != index && servers_[other].identity &&
        servers_[other].identity->incarnation == servers_[index].identity->incarnation) {
      report(true,
             names_[std::min(other, index)] + " and " + names_[std::max(other, index)] +
                 " are the same store; list each server once in lock_servers, and if hosts share "
                 "a home directory, set remote_path to a directory on their local disks");
    }
  }
}

std::vector<GroupStep> Assembly::advance() {
  wrong_length_.clear();
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    Server& server = servers_[index];
    if (is_between(index)) {
      server.active = false;
    } else if (server.identity && server.identity->active) {
      if (!server.identity->proposed || server.identity->proposed->id != *server.identity->active) {
        report_no_vote(index,
                       "its store has lost the record of its group, so it has no vote; "
                       "replace it with dex-lock reconfigure");
        continue;
      }
      if (is_up_to_date(*server.identity->proposed)) {
        adopt(index, *server.identity->proposed);
      } else {
        server.active = false;
      }
    }
  }
  check_list_length();
  if (fatal_problem() != nullptr || (!group_ && !wrong_length_.empty())) {
    return {};
  }
  return group_ ? complete_activation() : form();
}

bool Assembly::is_up_to_date(const Group& group) const {
  return (!group_ || group_->id != group.id || group_->epoch <= group.epoch) &&
         std::ranges::none_of(servers_, [&](const Server& server) {
           return server.identity && server.identity->active == group.id &&
                  server.identity->proposed && server.identity->proposed->epoch > group.epoch;
         });
}

std::vector<GroupStep> Assembly::complete_activation() {
  std::vector<GroupStep> steps;
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    Server& server = servers_[index];
    if (may_have_store(server)) {
      ask_for_store(index, GroupStep::Kind::look, steps);
      continue;
    }
    check_membership(index);
    // One active mark proves that the proposal once stood on all members, also on one that greeted
    // as blank before. The store refuses if it does not stand there.
    const bool member = server.identity &&
                        std::ranges::binary_search(group_->members, server.identity->incarnation);
    const bool may_activate = member && group_->epoch == Epoch{1} &&
                              server.identity->proposed.value_or(*group_) == *group_ &&
                              !server.identity->active && server.down.empty();
    if (may_activate && !std::exchange(server.asked_to_activate, true)) {
      steps.push_back({index, GroupStep::Kind::activate, *group_});
    }
  }
  return steps;
}

void Assembly::report_other_group(const std::string& found, const std::string& used) {
  report(
      true,
      "the listed servers now belong to group " + found +
          ", but this host last used them as group " + used +
          ", which other hosts may still use | check whether an address or SSH alias now leads to "
          "other servers | if the data was lost and has not been "
          "recovered yet, " +
          loss_advice_ +
          " | once the new group is the right one and no job holds a lock of the old "
          "one, run this on this host: " +
          new_group_command_);
}

std::string Assembly::named_group_problem(const std::string& found) const {
  return origin_ + " names group " + remembered_.value_or("") + ", but " + found + " | check " +
         (hides_group_ ? "that the address and the login lead to the right store"
                       : "the addresses, mounts, SSH user and remote_path") +
         " | if the ID is mistyped, abbreviated, outdated or copied from another configuration, "
         "remove it, and run dex-lock doctor to see the right one | only if that group's data was "
         "lost and has not been recovered yet, " +
         (hides_group_ ? loss_advice_ : "follow \"Backups and clones\" in docs/operations.md");
}

std::string Assembly::external_loss(const std::string& used) const {
  if (const auto& identity = servers_.front().identity; identity && identity->has_lost_root) {
    return names_.front() +
           " has locks, but its root key was lost or replaced, so they are not safe to use | " +
           loss_advice_;
  }
  if (!origin_.empty()) {
    return named_group_problem(names_.front() + " is empty or was reset");
  }
  return "this host last used " + names_.front() + " as group " + used +
         ", but it is now empty or was reset; check that the address still leads to the same place "
         "| if the data is permanently lost, " +
         loss_advice_ +
         " | if it was reset on purpose, as in development or a test, no program still uses its "
         "locks, and tokens may start again at 1, run this instead: " +
         new_group_command_;
}

void Assembly::adopt(std::size_t index, const Group& group) {
  const auto& incarnation = servers_[index].identity->incarnation;
  if (!std::ranges::binary_search(group.members, incarnation)) {
    report_no_vote(index, "its store is a copy of another store in group " + group.id +
                              ", so it has no vote; empty its store directory");
    return;
  }
  if (!origin_.empty() && remembered_ != group.id) {
    report(true, named_group_problem(names_[index] + " belongs to group " + group.id));
    return;
  }
  if (hides_group_ && group_ && group_->id != group.id) {
    report_other_group(group.id, group_->id);
    return;
  }
  if (group_ && group_->id != group.id) {
    report(true, names_[index] + " belongs to a different group (" + group.id +
                     ") than the other listed servers (" + group_->id + "); correct lock_servers");
    return;
  }
  if (remembered_ && *remembered_ != group.id) {
    report_other_group(group.id, *remembered_);
    return;
  }
  const bool fits = group.members.size() == servers_.size();
  if (!fits && group.epoch == Epoch{1}) {
    wrong_length_ = names_[index] + " belongs to a group of " +
                    plural(group.members.size(), "server") + ", but lock_servers lists " +
                    std::to_string(servers_.size()) + "; use the same list on every client";
    return;
  }
  if (!fits || (group_ && group_->epoch < group.epoch)) {
    for (Server& server : servers_) {
      server.active = false;  // until it is seen in this epoch
    }
    elsewhere_ = fits ? std::nullopt : std::optional(group);
  }
  if (fits) {
    group_ = group;
    servers_[index].active = true;
  }
}

void Assembly::check_membership(std::size_t index) {
  const Server& server = servers_[index];
  // It may have been away while the others went on, or be a copy that has forgotten its votes.
  if (server.identity && server.identity->proposed && server.identity->proposed->id == group_->id &&
      server.identity->proposed->epoch < group_->epoch) {
    report_no_vote(index,
                   "this server missed a membership change, so it has no vote; add it again "
                   "with dex-lock reconfigure, or remove it from lock_servers");
    return;
  }
  if (!server.identity ||
      std::ranges::binary_search(group_->members, server.identity->incarnation)) {
    return;
  }
  if (hides_group_) {
    report_no_vote(index, "it no longer has group " + group_->id);
    return;
  }
  if (group_->epoch.value > 1 ||
      (server.identity->proposed && server.identity->proposed->id == group_->id)) {
    report_no_vote(index,
                   "this server is not a member of the group, so it has no vote; add it with "
                   "dex-lock reconfigure, or remove it from lock_servers");
    return;
  }
  if (server.identity->proposed && is_retirement_marker(*server.identity->proposed)) {
    report(true, retired_server_text(names_[index]));
    return;
  }
  if (server.identity->proposed) {
    report(true, names_[index] + " is about to join a different group (" +
                     server.identity->proposed->id + ") than the other listed servers (" +
                     group_->id + "); correct lock_servers");
    return;
  }
  report_no_vote(index,
                 "its store is empty and is not part of group " + group_->id +
                     ", so it has no vote; check whether its directory was removed or remote_path "
                     "has changed");
}

std::size_t Assembly::unheard() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      servers_, [](const Server& server) { return !server.identity && server.down.empty(); }));
}

bool Assembly::may_follow(const Group& group) const {
  const auto agreeing = std::ranges::count_if(servers_, [&](const Server& server) {
    return server.identity &&
           (!server.identity->proposed || server.identity->proposed->id == group.id);
  });
  return group_ || remembered_ || unheard() == 0 ||
         static_cast<std::size_t>(agreeing) >= majority(servers_.size());
}

std::optional<Group> Assembly::moved_to() const {
  if (elsewhere_) {
    return may_follow(*elsewhere_) ? std::optional(with_listed_names(*elsewhere_)) : std::nullopt;
  }
  // Those who have left know where the others are.
  const auto votes = static_cast<std::size_t>(std::ranges::count_if(servers_, &Server::active));
  if (const Group* left_for = latest_of_retired(); left_for != nullptr && may_follow(*left_for) &&
                                                   votes + unheard() < majority(servers_.size())) {
    return with_listed_names(*left_for);
  }
  const std::size_t unlisted = unlisted_members();
  std::size_t former = 0;
  for (std::size_t index = 0; unlisted > 0 && index < servers_.size(); ++index) {
    former += is_former_member(index) ? 1U : 0U;
  }
  return unlisted > 0 && former >= unlisted ? std::optional(with_listed_names(*group_))
                                            : std::nullopt;
}

std::optional<std::size_t> Assembly::index_of(const std::string& incarnation) const {
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    if (servers_[index].identity && servers_[index].identity->incarnation == incarnation) {
      return index;
    }
  }
  return std::nullopt;
}

Group Assembly::with_listed_names(Group group) const {
  std::vector<std::string> names = group.addresses;
  for (std::size_t member = 0; member < names.size(); ++member) {
    if (const auto index = index_of(group.members[member])) {
      names[member] = names_[*index];
    }
  }
  // A member may have taken over the recorded address of another one.
  if (std::ranges::all_of(names,
                          [&](const auto& name) { return std::ranges::count(names, name) == 1; })) {
    group.addresses = std::move(names);
  }
  return group;
}

std::size_t Assembly::unlisted_members() const {
  std::size_t unlisted = 0;
  for (std::size_t member = 0; group_ && member < group_->addresses.size(); ++member) {
    const bool listed = index_of(group_->members[member]) ||
                        std::ranges::find(names_, group_->addresses[member]) != names_.end();
    unlisted += listed ? 0U : 1U;
  }
  return unlisted;
}

// A name that the group has never recorded may be this host's own name for a current member.
bool Assembly::is_former_member(std::size_t index) const {
  const Server& server = servers_[index];
  const auto has_name = [&](const std::vector<std::string>& addresses) {
    return std::ranges::find(addresses, names_[index]) != addresses.end();
  };
  if (has_name(group_->addresses)) {
    return false;
  }
  if (!server.identity) {
    return !server.down.empty() && has_name(group_->before);
  }
  const auto& proposed = server.identity->proposed;
  return !std::ranges::binary_search(group_->members, server.identity->incarnation) &&
         (has_name(group_->before) || (proposed && proposed->id == group_->id));
}

// The latest epoch that one of these servers has entered as no member.
const Group* Assembly::latest_of_retired() const {
  const Group* latest = nullptr;
  for (const Server& server : servers_) {
    const auto* group = server.identity && server.identity->proposed && !server.identity->active
                            ? &*server.identity->proposed
                            : nullptr;
    if (group != nullptr && group->epoch.value > 1 &&
        !std::ranges::binary_search(group->members, server.identity->incarnation) &&
        (!remembered_ || *remembered_ == group->id) &&
        (!group_ || (group_->id == group->id && group_->epoch < group->epoch)) &&
        (latest == nullptr || latest->epoch < group->epoch)) {
      latest = group;
    }
  }
  return latest;
}

bool Assembly::is_between(std::size_t index) const {
  const auto& identity = servers_.at(index).identity;
  if (!identity || !identity->proposed || identity->active ||
      identity->proposed->epoch.value == 1) {
    return false;
  }
  const auto& begun = elsewhere_ ? elsewhere_ : group_;
  return std::ranges::binary_search(identity->proposed->members, identity->incarnation) || !begun ||
         begun->epoch < identity->proposed->epoch;
}

std::optional<Group> Assembly::half_entered() const {
  const Group* latest = nullptr;
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    if (is_between(index) &&
        (latest == nullptr || latest->epoch < servers_[index].identity->proposed->epoch)) {
      latest = &*servers_[index].identity->proposed;
    }
  }
  if (latest != nullptr) {
    return *latest;
  }
  // A retired server may have announced a change that none of its members has entered yet.
  const auto is_earlier = [this](const Server& server) {
    return server.identity && server.identity->active == group_->id && server.identity->proposed &&
           server.identity->proposed->epoch < group_->epoch;
  };
  return group_ && std::ranges::none_of(servers_, &Server::active) &&
                 std::ranges::any_of(servers_, is_earlier)
             ? group_
             : std::nullopt;
}

bool Assembly::may_have_store(const Server& server) {
  return server.identity && server.identity->incarnation.empty() && !server.greeted_late;
}

void Assembly::ask_for_store(std::size_t index, GroupStep::Kind kind,
                             std::vector<GroupStep>& steps) {
  Server& server = servers_[index];
  if (server.down.empty() && !std::exchange(server.asked_for_store, true)) {
    steps.push_back({index, kind, {}});
  }
}

bool Assembly::complete() const {
  return std::ranges::all_of(servers_,
                             [](const Server& server) { return server.identity.has_value(); });
}

// Nobody is in a group yet: propose it to all, and once it stands on all, activate it on all.
std::vector<GroupStep> Assembly::form() {
  if (!complete() || elsewhere_ || half_entered()) {
    return {};
  }
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    if (const auto& proposed = servers_[index].identity->proposed;
        proposed && is_retirement_marker(*proposed)) {
      report(true, retired_server_text(names_[index]));
      return {};
    }
  }
  if (servers_.front().identity->has_lost_root || (hides_group_ && remembered_)) {
    report(true, external_loss(remembered_.value_or("")));
    return {};
  }
  if (!origin_.empty()) {
    report(true, named_group_problem("none of the listed servers has a store of that group"));
    return {};
  }
  if (remembered_) {
    report(true, "this host last used the listed servers as group " + *remembered_ +
                     ", but all of their stores are now empty; check for a missing mount, or a "
                     "changed address, remote_path or user | if the data is permanently lost, " +
                     loss_advice_);
    return {};
  }
  if (!forming_refusal_.empty()) {
    report(true, forming_refusal_);
    return {};
  }
  std::vector<GroupStep> creations;
  bool has_all_stores = true;
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    if (servers_[index].identity->incarnation.empty()) {
      has_all_stores = false;
      ask_for_store(index, GroupStep::Kind::create, creations);
    }
  }
  return has_all_stores ? form_of_stores() : creations;
}

std::vector<GroupStep> Assembly::form_of_stores() {
  Group group;
  for (const Server& server : servers_) {
    group.members.push_back(server.identity->incarnation);
  }
  std::ranges::sort(group.members);
  std::string text;
  for (const std::string& member : group.members) {
    text += member + '\n';
  }
  group.id = digest_(text);

  std::vector<GroupStep> proposals;
  std::vector<GroupStep> activations;
  bool stands_on_all = true;
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    Server& server = servers_[index];
    if (server.identity->proposed && *server.identity->proposed != group) {
      report(true, names_[index] + " was reserved for another group (" +
                       server.identity->proposed->id +
                       ") by a client that lists different servers. Use the same lock_servers file "
                       "on every client. Then empty the store directory on " +
                       names_[index] + " if it has never granted a lock");
      return {};
    }
    const bool stands = server.identity->proposed == group;
    stands_on_all = stands_on_all && stands;
    if (!stands && server.down.empty() && !std::exchange(server.asked_to_propose, true)) {
      proposals.push_back({index, GroupStep::Kind::propose, group});
    }
    if (stands && server.down.empty()) {
      activations.push_back({index, GroupStep::Kind::activate, group});
    }
  }
  if (!stands_on_all) {
    return proposals;
  }
  std::erase_if(activations, [this](const GroupStep& step) {
    return std::exchange(servers_[step.server].asked_to_activate, true);
  });
  return activations;
}

// It answers, and not as a member of the group.
bool Assembly::has_lost_store(const Server& server) const {
  if (!server.identity || !server.down.empty() || (group_ && may_have_store(server))) {
    return false;
  }
  const ServerIdentity& found = *server.identity;
  return group_ ? !std::ranges::binary_search(group_->members, found.incarnation) ||
                      (found.active && !found.proposed)
                : remembered_ && !found.proposed;
}

std::string Assembly::lost_majority() const {
  std::string names;
  std::size_t lost = 0;
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    const Server& server = servers_[index];
    if (!group_ && !server.identity && server.down.empty()) {
      return "";  // it may tell more
    }
    if (has_lost_store(server)) {
      ++lost;
      names += (names.empty() ? "" : ", ") + names_[index];
    }
  }
  if (servers_.size() - lost >= majority(servers_.size()) || fatal_problem() != nullptr ||
      moved_to() || unlisted_members() > 0) {
    return "";
  }
  if (hides_group_) {
    return external_loss(group_ ? group_->id : remembered_.value_or(""));
  }
  if (!group_ && !origin_.empty()) {
    return named_group_problem("most of the listed servers are empty (" + names + ")");
  }
  return std::to_string(lost) + " of " + std::to_string(servers_.size()) +
         " lock servers have lost their stores (" + names +
         "), so no lock can be acquired. If you just changed lock_servers, run dex-lock "
         "reconfigure. Otherwise, check for a missing mount or a changed remote_path or SSH user. "
         "If the stores are permanently lost, " +
         (lost < servers_.size()
              ? "run dex-lock reconfigure --from-minority GROUP_ID to continue with the "
                "other servers. To start over instead, "
              : "") +
         loss_advice_;
}

std::string Assembly::waiting_for() const {
  if (std::string lost = lost_majority(); group_ || !lost.empty()) {
    return group_ ? "" : lost;
  }
  if (half_entered()) {
    return "a change of the lock servers is in progress; if it does not finish, run dex-lock "
           "status, and check that lock_servers lists the current servers";
  }
  std::string missing;
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    if (!servers_[index].identity) {
      missing += " | " + (servers_[index].down.empty() ? names_[index] + ": no answer yet"
                                                       : servers_[index].down);
    }
  }
  if (!wrong_length_.empty()) {
    return wrong_length_ + (missing.empty()
                                ? ""
                                : " (or the server may have missed a membership change)" + missing);
  }
  // A client without saved state cannot tell whether silent servers have formed a group.
  const bool has_answer =
      std::ranges::any_of(servers_, [](const auto& server) { return server.identity.has_value(); });
  if ((remembered_ || !has_answer) && !missing.empty()) {
    return "too few lock servers are reachable (" + std::to_string(majority(servers_.size())) +
           " of " + std::to_string(servers_.size()) + " needed)" + missing;
  }
  return missing.empty() ? "the listed servers are still forming their group"
                         : "the lock servers have not formed a group yet, and all of them must be "
                           "reachable to form it" +
                               missing;
}

}  // namespace dexlock
