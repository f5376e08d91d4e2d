// How an embedded acceptor joins a group, and goes from one epoch of it to the next.
#include <algorithm>
#include <chrono>
#include <utility>

#include "protocol/paxos/abandonment.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/wire/durable_text.hpp"
#include "protocol/wire/group_text.hpp"
#include "protocol/wire/sealed_text.hpp"
#include "protocol/wire/soft_lists.hpp"
#include "store/embedded_acceptor.hpp"
#include "store/kept_record.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kProposed = "group";
constexpr std::string_view kActive = "active";
constexpr std::string_view kLoaded = "loaded";  // with all that the epoch begins with

Result<Group> read_group(std::string_view text) {
  auto group = parse_group(text);
  return group ? Result<Group>(std::move(*group))
               : fail(Errc::store_damaged,
                      "the list of lock servers saved in this store is damaged; check the disk, "
                      "then replace this server with dex-lock reconfigure");
}

// Tickets only order the queue, so damaged ones are dropped.
std::string_view readable_tickets(const std::optional<std::string>& soft) {
  constexpr std::string_view kTickets = ";t=";
  const auto at = soft ? soft->find(kTickets) : std::string::npos;
  if (at == std::string::npos) {
    return "-";
  }
  const std::string_view tickets = std::string_view(*soft).substr(at + kTickets.size());
  return parse_tickets(tickets) ? tickets : "-";
}

}  // namespace

Result<ServerIdentity> EmbeddedAcceptor::identity() {
  auto known = read_identity();
  return !known && known.error().code == Errc::store_gone && follow() ? read_identity() : known;
}

Result<ServerIdentity> EmbeddedAcceptor::read_identity() {
  ServerIdentity identity{.incarnation = store_->incarnation()};
  const auto proposed = store_->meta(kProposed);
  const auto active = store_->meta(kActive);
  if (!proposed || !active) {
    return std::unexpected(proposed ? active.error() : proposed.error());
  }
  if (*proposed) {
    const auto group = read_group(**proposed);
    if (!group) {
      return std::unexpected(group.error());
    }
    identity.proposed = *group;
  }
  identity.active = *active;
  if (identity.proposed && identity.proposed->epoch > Epoch{1}) {
    const auto sealed = sealed_store();
    const auto before = sealed ? (*sealed)->meta(kProposed) : std::unexpected(sealed.error());
    const auto voted = sealed ? (*sealed)->meta(kActive) : std::unexpected(sealed.error());
    const auto group = before && *before ? parse_group(**before) : std::nullopt;
    if (group && voted && *voted) {  // else it only knew where the group had gone
      identity.sealed = group->epoch;
    }
  }
  return identity;
}

// To the store that has followed when the records were sealed, by whatever process.
bool EmbeddedAcceptor::follow() {
  auto next = store_->open_again();
  if (!next || *next == store_) {
    return false;
  }
  store_ = std::move(*next);
  sealed_.reset();
  place_.reset();
  return true;
}

Result<Group> EmbeddedAcceptor::change_group(const GroupStep& step) {
  if (step.kind == GroupStep::Kind::enter) {
    return enter(step.group);
  }
  if (step.kind == GroupStep::Kind::begin) {
    return begin(step.group);
  }
  if (step.group.epoch > Epoch{1}) {  // it would vote without knowing what was decided before
    return fail(Errc::bad_config,
                "this server cannot be used until the locks have been copied to it; run dex-lock "
                "reconfigure again");
  }
  if (step.kind == GroupStep::Kind::propose) {
    const auto stands = store_->set_meta_once(kProposed, group_text(step.group));
    return stands ? read_group(*stands) : std::unexpected(stands.error());
  }
  const auto known = identity();
  if (!known) {
    return std::unexpected(known.error());
  }
  if (known->proposed != step.group) {
    return fail(Errc::bad_config,
                "this store is reserved for another group of lock servers; check that all clients "
                "have the same lock_servers list");
  }
  const auto stands = store_->set_meta_once(kActive, step.group.id);
  if (!stands) {
    return std::unexpected(stands.error());
  }
  return step.group;
}

Result<Group> EmbeddedAcceptor::enter(const Group& group) {
  const bool member =
      std::ranges::find(group.members, store_->incarnation()) != group.members.end();
  const auto next =
      [&](const std::optional<std::string>& standing) -> Result<std::optional<std::string>> {
    const auto stands = standing ? read_group(*standing) : Result<Group>();
    if (!stands) {
      return std::unexpected(stands.error());
    }
    if (standing && stands->id != group.id) {
      return fail(Errc::bad_config,
                  "this store already belongs to another group of lock servers (" + stands->id +
                      "); use a server with an empty store");
    }
    if (standing && same_change(*stands, group)) {
      return std::nullopt;
    }
    if (standing && !may_enter(*stands, group)) {
      return fail(Errc::bad_config,
                  "this server has already accepted a different reconfiguration (number " +
                      std::to_string(stands->epoch.value) +
                      "); run dex-lock status to see the current servers");
    }
    if (!standing && !member) {
      return fail(Errc::bad_config,
                  "this server is not a member of the group; run dex-lock status to see the "
                  "current servers");
    }
    return group_text(group);
  };
  auto sealed = store_->seal(kProposed, kActive, next);
  if (!sealed && sealed.error().code == Errc::store_gone && follow()) {
    sealed = store_->seal(kProposed, kActive, next);
  }
  if (sealed && *sealed) {
    static_cast<void>(follow());  // or whoever asks next does
  }
  return sealed ? Result<Group>(group) : std::unexpected(sealed.error());
}

Result<Group> EmbeddedAcceptor::begin(const Group& group) {
  const auto known = identity();
  if (!known) {
    return std::unexpected(known.error());
  }
  if (!known->proposed || known->proposed->id != group.id ||
      known->proposed->epoch != group.epoch) {
    return fail(
        Errc::bad_config,
        "this server is not part of the current reconfiguration; run dex-lock reconfigure again");
  }
  const auto loaded =
      known->active ? Result<std::optional<std::string>>("") : store_->meta(kLoaded);
  if (!loaded) {
    return std::unexpected(loaded.error());
  }
  if (!*loaded) {
    return fail(
        Errc::bad_config,
        "the locks have not been copied to this server yet; run dex-lock reconfigure again");
  }
  const auto stands = store_->set_meta_once(kActive, group.id);
  return stands ? Result<Group>(*known->proposed) : std::unexpected(stands.error());
}

Result<SealedStorage*> EmbeddedAcceptor::sealed_store() {
  if (!sealed_) {
    auto opened = store_->open_sealed();
    if (!opened || !*opened) {
      return opened ? fail(Errc::store_gone,
                           "cannot copy the locks from this server, because its lock files from "
                           "before the reconfiguration are missing; run dex-lock doctor")
                    : std::unexpected(opened.error());
    }
    sealed_ = std::move(*opened);
  }
  return sealed_.get();
}

Result<EmbeddedAcceptor::Sealed> EmbeddedAcceptor::read_sealed(const ReadSealed& asked) {
  const auto known = identity();
  if (!known) {
    return std::unexpected(known.error());
  }
  if (known->proposed && known->proposed->epoch == asked.epoch && !known->active &&
      store_->was_touched_within(std::chrono::seconds(1))) {
    return fail(Errc::store_busy, "another client is copying the locks");
  }
  if (!known->sealed || known->proposed->id != asked.group || *known->sealed != asked.epoch) {
    return fail(
        Errc::store_gone,
        "this server has no locks to copy for the current reconfiguration; run dex-lock status "
        "to check the servers, then run dex-lock reconfigure again");
  }
  Sealed found;
  const auto each = [&](std::string_view name, std::string_view kept,
                        const std::optional<std::string>& soft) {
    if (name == kSuccessorKey) {
      return true;
    }
    const std::string_view durable = kept.substr(0, kept.find('~'));
    add_sealed(found.parts, name, parse_durable(durable) ? durable : kDamagedRecord,
               readable_tickets(soft));
    found.more = found.parts.size() > kSealedPartsMax;
    return !found.more;
  };
  const auto sealed = sealed_store();
  const auto done =
      sealed ? (*sealed)->walk_after(asked.after, each) : std::unexpected(sealed.error());
  if (!done) {
    return std::unexpected(done.error());
  }
  if (found.more) {
    found.parts.pop_back();  // the one record that was too much
  }
  return found;
}

Result<void> EmbeddedAcceptor::load_records(std::span<const LoadRecords* const> loads) {
  const auto known = identity();
  if (!known) {
    return std::unexpected(known.error());
  }
  const Where& where = loads.front()->where;
  const auto& group = known->proposed;
  if (!group || where != Where{group->id, known->incarnation, group->epoch} ||
      group->epoch == Epoch{1} ||
      std::ranges::find(group->members, known->incarnation) == group->members.end()) {
    return fail(Errc::store_gone,
                "cannot copy the locks to this server, because it is not part of the current "
                "reconfiguration; run dex-lock reconfigure again");
  }
  std::vector<Storage::Put> puts;
  bool all = false;
  for (const LoadRecords* load : loads) {
    all |= load->all;
    for (const auto& [name, durable, tickets, damaged] : load->records) {
      if (damaged || durable.promised.epoch != where.epoch.value ||
          (durable.value && !durable.copied)) {
        return fail(Errc::bad_argument,
                    "internal error: the client sent invalid data while copying lock " + name +
                        " to this server; run dex-lock reconfigure again");
      }
      puts.push_back(
          {name, kept_text(durable, 0),
           tickets.empty() ? "" : soft_text(SoftState{.beats = {}, .tickets = tickets})});
    }
  }
  const auto done = store_->put_all(puts, kActive);
  if (done && !known->active) {
    store_->touch();  // This hint saves other clients from repeating the work.
  }
  // The mark is the time of the load. quiet() counts the silence of copied holders from there.
  const auto loaded_at = store_->wall_now();
  const auto marked = done && all
                          ? store_->set_meta_once(kLoaded, std::to_string(loaded_at.count()))
                          : Result<std::string>();
  return done && !marked ? std::unexpected(marked.error()) : done;
}

}  // namespace dexlock
