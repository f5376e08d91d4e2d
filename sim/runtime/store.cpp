#include "sim/runtime/store.hpp"

#include <algorithm>
#include <utility>

#include "protocol/paxos/abandonment.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/wire/sealed_text.hpp"
#include "store/embedded_acceptor.hpp"

namespace dexlock::sim {

bool Store::is_at(const Where& where) const {
  return identity.active && identity.proposed && where.epoch == identity.proposed->epoch &&
         where.group == *identity.active && where.incarnation == identity.incarnation;
}

bool Store::is_member_of(const Group& group) const {
  return std::ranges::find(group.members, identity.incarnation) != group.members.end();
}

Result<Group> Store::change_group(const GroupStep& step) {
  const Group& group = step.group;
  if (identity.incarnation.empty()) {
    return fail(Errc::store_gone, "this server has no store");
  }
  if (step.kind == GroupStep::Kind::enter) {
    return enter(group);
  }
  if (step.kind == GroupStep::Kind::begin) {
    return begin(group);
  }
  if (group.epoch > Epoch{1}) {
    return fail(Errc::bad_config, "the locks have not been copied to this server");
  }
  if (step.kind == GroupStep::Kind::propose) {
    identity.proposed = identity.proposed.value_or(group);
  } else if (identity.proposed && identity.proposed->id == group.id &&
             identity.proposed->epoch == group.epoch) {
    identity.active = group.id;
  } else {
    return fail(Errc::bad_config, "this store is reserved for another group of lock servers");
  }
  return *identity.proposed;
}

Result<Group> Store::enter(const Group& group) {
  const auto& standing = identity.proposed;
  if (standing && same_change(*standing, group)) {
    return group;
  }
  if (standing && standing->id != group.id) {
    return fail(Errc::bad_config, "this store already belongs to another group of lock servers");
  }
  if (standing && !may_enter(*standing, group)) {
    return fail(Errc::bad_config, "this server has already accepted a different reconfiguration");
  }
  if (!standing && !is_member_of(group)) {
    return fail(Errc::bad_config, "this server is not a member of the group");
  }
  if (standing && identity.active) {
    sealed = std::move(records);
    identity.sealed = standing->epoch;
  }
  records = {};
  identity.active.reset();
  identity.proposed = group;
  loading_at.reset();
  loaded_at.reset();
  closed_to.clear();
  floor = {};
  generation = 0;
  has_unsynced = false;
  return group;
}

Result<Group> Store::begin(const Group& group) {
  if (!identity.proposed || identity.proposed->id != group.id ||
      identity.proposed->epoch != group.epoch) {
    return fail(Errc::bad_config, "this server is not part of the current reconfiguration");
  }
  if (!identity.active && !loaded_at) {
    return fail(Errc::bad_config, "the locks have not been copied to this server yet");
  }
  identity.active = group.id;
  return *identity.proposed;
}

Result<Store::Page> Store::read_sealed(const ReadSealed& asked,
                                       std::chrono::milliseconds now) const {
  const auto& group = identity.proposed;
  if (group && group->epoch == asked.epoch && !identity.active && loading_at &&
      now - *loading_at < std::chrono::seconds(1)) {
    return fail(Errc::store_busy, "another client is copying the locks");
  }
  if (!group || group->id != asked.group || identity.sealed != asked.epoch) {
    return fail(Errc::store_gone, "this server has no locks to copy for this reconfiguration");
  }
  Page page;
  for (auto at = sealed.upper_bound(asked.after); at != sealed.end() && !page.more; ++at) {
    const auto& [name, lock] = *at;
    if (lock.is_written && name != kSuccessorKey) {
      add_sealed(page.parts, {name, lock.durable, lock.soft.tickets, lock.is_damaged});
      page.more = page.parts.size() > kSealedPartsMax;
    }
  }
  if (page.more) {
    page.parts.pop_back();
  }
  return page;
}

Result<void> Store::load(const LoadRecords& asked, std::chrono::milliseconds now) {
  const auto& group = identity.proposed;
  if (!group || asked.where != Where{group->id, identity.incarnation, group->epoch} ||
      group->epoch == Epoch{1} || !is_member_of(*group)) {
    return fail(Errc::store_gone, "this server is not part of the current reconfiguration");
  }
  for (const auto& [name, durable, tickets, damaged] : asked.records) {
    if (damaged || durable.promised.epoch != group->epoch.value ||
        (durable.value && !durable.copied)) {
      return fail(Errc::bad_argument, "the client sent invalid data for lock " + name);
    }
  }
  if (identity.active) {
    return {};  // Another client has already loaded this server.
  }
  for (const SealedRecord& record : asked.records) {
    records.insert_or_assign(
        record.name,
        StoredLock{record.durable, {.beats = {}, .tickets = record.tickets, .promised = {}}});
  }
  loading_at = now;
  if (asked.all && !loaded_at) {
    loaded_at = now;
  }
  return {};
}

std::vector<std::string> Store::names() const {
  std::vector<std::string> found;
  for (const auto& [name, lock] : records) {
    if (lock.is_written && name != kSuccessorKey) {
      found.push_back(name);
    }
  }
  return found;
}

}  // namespace dexlock::sim
