#include "store/embedded_acceptor.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/fields.hpp"
#include "base/try.hpp"
#include "protocol/paxos/promise_ceiling.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/record/record.hpp"
#include "protocol/wire/beat_origins.hpp"
#include "protocol/wire/brief_beats.hpp"
#include "protocol/wire/closed_store.hpp"
#include "protocol/wire/durable_text.hpp"
#include "protocol/wire/soft_lists.hpp"
#include "store/cell_access.hpp"
#include "store/kept_record.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kSingleAcceptorsMax = 65536;

struct Loaded {
  Durable durable;
  SoftState soft;
  PromiseCeiling ceiling;
  // Of `durable`, and of the two lists of `soft`; empty: not made yet.
  std::string text{};
  std::string beats{};
  std::string tickets{};
};

StateTexts texts_of(Loaded& loaded, std::string_view boot) {
  if (loaded.text.empty()) {
    append_durable(loaded.text, loaded.durable);
  }
  if (loaded.beats.empty()) {
    loaded.beats = beats_text(loaded.soft.beats);
  }
  if (loaded.tickets.empty()) {
    loaded.tickets = tickets_text(loaded.soft.tickets);
  }
  return {loaded.text, boot, loaded.beats, loaded.tickets};
}

// Nothing if the texts are not what this program wrote.
std::optional<Loaded> load(const Storage::Cell& cell, Epoch epoch) {
  Loaded loaded{absent_record(epoch, cell.floor), {}, {.lost = cell.generation > 0}};
  if (cell.durable) {
    auto kept = parse_kept(*cell.durable);
    if (!kept || kept->durable.promised.epoch != epoch.value ||
        kept->generation > cell.generation) {
      return std::nullopt;
    }
    loaded.durable = std::move(kept->durable);
    loaded.text = kept->text;
    loaded.ceiling.lost = kept->generation < cell.generation;
  }
  if (cell.soft) {
    const auto soft = parse_soft(*cell.soft);
    if (!soft) {
      return std::nullopt;
    }
    loaded.soft = *soft;
  }
  return loaded;
}

// Serves a Prepare or an Accept in a group of one. The store may also have been used by a server,
// whose unsynced promises count as stored.
Step apply_alone(SingleAcceptor& acceptor, Loaded& loaded, const BootId& boot,
                 const Request& request, const TokenFloor& floor) {
  loaded.durable.promised = promised_in_effect(loaded.durable, loaded.soft, loaded.ceiling);
  loaded.soft.promised.reset();
  loaded.ceiling.lost = false;
  loaded.text.clear();
  return acceptor.apply(loaded.durable, loaded.soft, boot, request, {.floor = floor});
}

FaultKind fault_kind(Errc code) {
  switch (code) {
    case Errc::store_busy:
      return FaultKind::busy;
    case Errc::store_full:
      return FaultKind::full;
    case Errc::store_damaged:
      return FaultKind::corrupt;
    case Errc::store_gone:
      return FaultKind::not_member;
    default:
      return FaultKind::refused;
  }
}

const Heartbeat* first_beat_in(const Request& request, const SoftState& soft) {
  const auto* heartbeat = std::get_if<Heartbeat>(&request);
  return heartbeat != nullptr && !soft.beats.contains(heartbeat->token) ? heartbeat : nullptr;
}

// Adds that of `heartbeat`, which comes now, and drops those of who has left.
std::function<std::string(std::string_view)> with_origin(const Heartbeat& heartbeat,
                                                         const Durable& durable,
                                                         std::chrono::milliseconds now) {
  return [heartbeat, now, value = durable.value](std::string_view kept) {
    Moments origins = parse_moments(kept);
    std::erase_if(origins, [&](const auto& one) { return value->find(one.first) == nullptr; });
    origins[heartbeat.token] = beat_origin(heartbeat, now);
    return moments_text(origins);
  };
}

// Such a key is not listed. Its checksum lists the lock under its real name.
bool is_damaged_key(const std::string& key) {
  return key != kSuccessorKey && !LockName::parse(key);
}

Fault corrupt(const std::string& name) {
  return Fault{FaultKind::corrupt,
               "the record of lock " + name +
                   " is damaged on this server, which can no longer grant that lock; check the "
                   "disk, then replace this server with dex-lock reconfigure"};
}

}  // namespace

Reply EmbeddedAcceptor::serve(const Where& where, const std::string& name, const Request& request) {
  const Asked asked{where, name, request};
  return std::move(serve(std::span(&asked, 1)).front());
}

std::optional<State> EmbeddedAcceptor::state_in(const Storage::Cell& cell, Epoch epoch) {
  const auto loaded = load(cell, epoch);
  return loaded ? std::optional(state_of(loaded->durable, loaded->soft, {}, loaded->ceiling))
                : std::nullopt;
}

// Another process may have compacted the store. Repeating a request is always safe.
std::vector<Reply> EmbeddedAcceptor::serve(std::span<const Asked> asked) {
  std::vector<Reply> replies = serve_once(asked);
  const auto is_gone = [](const Reply& reply) {
    const auto* fault = std::get_if<Fault>(&reply);
    return fault != nullptr && fault->kind == FaultKind::not_member;
  };
  if (std::ranges::none_of(replies, is_gone) || !follow()) {
    return replies;
  }
  for (const Asked& one : asked) {
    if (one.line != nullptr) {
      one.line->clear();
    }
  }
  return serve_once(asked);
}

std::vector<Reply> EmbeddedAcceptor::serve_once(std::span<const Asked> asked) {
  std::vector<Reply> replies(asked.size(), Fault{FaultKind::refused, "not run"});
  std::vector<Storage::Item> items;
  std::vector<std::size_t> changing;
  Transaction transaction;
  items.reserve(asked.size());
  changing.reserve(asked.size());
  const auto change = [&](std::size_t at, const Storage::Cell& cell, std::string_view boot) {
    return change_of(asked[at], cell, boot, replies[at], transaction);
  };
  const auto here = place();
  for (std::size_t at = 0; at < asked.size(); ++at) {
    const auto& [where, name, request, line, number] = asked[at];
    if (!here) {
      replies[at] = fault_of(here.error());
    } else if (*here != where) {
      replies[at] =
          Fault{FaultKind::not_member,
                "the client and this server disagree about which servers are in the group; run "
                "dex-lock status to see the current servers (this server's membership ID is " +
                    where_text(*here) + ", but the client expected " + where_text(where) + ")"};
    } else if ((std::holds_alternative<Read>(request) && !store_->in_batch()) ||
               (alone_ && std::holds_alternative<Prepare>(request))) {
      replies[at] = look(name, where.epoch, request);
    } else {
      items.push_back(
          {name, [&change, at](const auto& cell, auto boot) { return change(at, cell, boot); }});
      changing.push_back(at);
    }
  }
  if (items.empty()) {
    return replies;
  }
  transaction.accepted.reserve(items.size());
  const auto begun = store_->steady_now();
  const auto done = store_->transact(items);
  if (!done) {
    // What was asked may or may not have been made durable: nothing is claimed about it.
    for (const std::size_t at : changing) {
      replies[at] = fault_of(done.error());
      if (asked[at].line != nullptr) {
        asked[at].line->clear();
      }
    }
    transaction.failed = done.error();
    transaction.accepted.clear();
  }
  transaction.took = store_->steady_now() - begun;
  const auto now = store_->wall_now();
  for (const Accepted& accepted : transaction.accepted) {
    holds_.note(accepted.name, accepted.before, record_of(accepted.after), now);
  }
  if (on_transaction_) {
    on_transaction_(std::move(transaction));
  } else {
    holds_.flush();  // not a server: it may end at any moment
  }
  return replies;
}

std::variant<Fault, BeatsNoted> EmbeddedAcceptor::note(const BriefBeats& asked) {
  static_assert(kBriefBeatsMax <= Storage::kItemsMax);
  const auto beats = parse_brief_beats(asked.list);
  if (!beats) {
    return Fault{FaultKind::refused,
                 "request refused: cannot parse the list of heartbeats; expected NAME TOKEN BEAT "
                 "OPERATION for up to " +
                     std::to_string(kBriefBeatsMax) + " locks"};
  }
  if (const auto here = check_place(asked.where); !here) {
    return fault_of(here.error());
  }
  std::vector<std::string_view> names(beats->size());
  std::ranges::transform(*beats, names.begin(), &ListedBeat::name);
  BeatsNoted noted{std::string(names.size(), BeatsNoted::kNo)};
  std::string next;
  const auto done = store_->edit_soft(
      names, [&](std::size_t number, std::string_view durable, std::string_view soft) {
        if (!note_brief_beat((*beats)[number], durable, soft, next)) {
          return std::string_view();
        }
        noted.marks[number] = BeatsNoted::kYes;
        return std::string_view(next);
      });
  if (!done) {
    if (on_transaction_) {
      on_transaction_({.failed = done.error(), .accepted = {}});
    }
    // The whole heartbeats tell the fault. Here `refused` would mean that the request is unknown.
    noted.marks.assign(names.size(), BeatsNoted::kNo);
  }
  return noted;
}

// Answers a Read, or a Prepare in a group of one, without writing.
Reply EmbeddedAcceptor::look(const std::string& name, Epoch epoch, const Request& request) {
  auto cell = store_->read(name);
  if (!cell) {
    return fault_of(cell.error());
  }
  if (cell->closed && !std::holds_alternative<Read>(request)) {
    return closed_to_new_names(*cell->closed);
  }
  auto loaded = load(*cell, epoch);
  if (!loaded) {
    return corrupt(name);
  }
  const BootId boot{cell->boot};
  Step step;
  if (std::holds_alternative<Prepare>(request)) {
    if (single_acceptors_.size() >= kSingleAcceptorsMax) {
      single_acceptors_.clear();  // Their proposers are refused once, and start over.
    }
    step = apply_alone(single_acceptors_[name], *loaded, boot, request, cell->floor);
  }
  return Answer{step.verdict, state_of(loaded->durable, loaded->soft, boot, loaded->ceiling)};
}

Storage::Change EmbeddedAcceptor::change_of(const Asked& asked, const Storage::Cell& cell,
                                            std::string_view boot_text, Reply& reply,
                                            Transaction& transaction) {
  Storage::Change change;
  if (cell.closed && !std::holds_alternative<Read>(asked.request)) {
    reply = closed_to_new_names(*cell.closed);
    return change;
  }
  auto loaded = std::static_pointer_cast<Loaded>(cell.parsed);
  if (!loaded) {
    auto read = load(cell, asked.where.epoch);
    if (!read) {
      reply = corrupt(asked.name);
      return change;
    }
    loaded = std::make_shared<Loaded>(std::move(*read));
  }
  // apply_alone() makes `loaded` differ from the texts, and a closed store must be asked each time.
  change.parsed = alone_ || cell.closed ? nullptr : loaded;
  const BootId boot{boot_text};
  auto& [durable, soft, ceiling, text, beats, tickets] = *loaded;
  const bool is_accept = std::holds_alternative<Accept>(asked.request);
  const bool told = is_accept || std::holds_alternative<Fast>(asked.request);
  Value before = told ? durable.value : Value();
  const Heartbeat* first_beat = first_beat_in(asked.request, soft);
  const auto promised = single_acceptors_.find(asked.name);
  SingleAcceptor without_promises;
  SingleAcceptor& single =
      promised != single_acceptors_.end() ? promised->second : without_promises;
  const CeilingStep step =
      alone_ && is_accept
          ? CeilingStep{apply_alone(single, *loaded, boot, asked.request, cell.floor)}
          : apply(durable, soft, boot, asked.request, ceiling, cell.floor);
  if (step.durable_changed || (step.unsynced && cell.floor.is_set())) {
    text.clear();
  }
  if (step.soft_changed) {  // a post changes tickets alone, and nothing else does
    (std::holds_alternative<Post>(asked.request) ? tickets : beats).clear();
  }
  const StateTexts texts = texts_of(*loaded, boot_text);
  if (step.durable_changed) {
    change.durable = kept_text(text, cell.generation);
    ++transaction.changes;
    single_acceptors_.erase(asked.name);  // Its promises were made on the previous record.
  }
  if (step.soft_changed) {
    change.soft = soft_text(beats, soft.promised, tickets);
  }
  if (first_beat != nullptr && step.verdict == Verdict::beating) {
    change.aside = with_origin(*first_beat, durable, store_->wall_now());
  }
  change.unsynced = step.unsynced;
  if (told && step.durable_changed) {
    transaction.accepted.push_back(
        {asked.name, std::move(before), state_of(durable, soft, boot, ceiling)});
  }
  if (asked.line != nullptr && promised_in_effect(durable, soft, ceiling) == durable.promised) {
    *asked.line = answer_line(asked.number, step.verdict, texts);
  }
  if (asked.line == nullptr || asked.line->empty()) {
    reply = Answer{step.verdict, state_of(durable, soft, boot, ceiling)};
  }
  return change;
}

bool EmbeddedAcceptor::rest() {
  const bool is_busy = store_->rest();
  is_busy ? holds_.flush_if_due(store_->wall_now()) : holds_.flush();
  return is_busy;
}

Result<void> EmbeddedAcceptor::sync_promises() {
  const auto here = place();
  if (!here) {
    return here.error().code == Errc::store_gone ? Result<void>() : std::unexpected(here.error());
  }
  return store_->sync_all([&](const Storage::Cell& cell, std::string_view) {
    Storage::Change change;
    auto loaded = load(cell, here->epoch);
    change.unsynced = !loaded;
    if (loaded && loaded->soft.promised > loaded->durable.promised) {
      loaded->durable.promised = promised_in_effect(loaded->durable, loaded->soft, loaded->ceiling);
      change.durable = kept_text(loaded->durable, cell.generation);
    }
    return change;
  });
}

Result<std::vector<std::string>> EmbeddedAcceptor::names(const Where& where) {
  static_cast<void>(identity());  // This follows records that another process has replaced.
  TRY(check_place(where));
  TRY_ASSIGN(auto keys, store_->keys());
  std::erase_if(keys, [](const auto& key) { return key == kSuccessorKey || is_damaged_key(key); });
  return keys;
}

Result<std::vector<std::string>> EmbeddedAcceptor::names_after(const Where& where,
                                                               std::string_view after,
                                                               std::size_t most) {
  static_cast<void>(identity());
  TRY(check_place(where));
  std::vector<std::string> names;
  for (std::string last(after); names.size() < most;) {
    const std::size_t wanted = most - names.size();
    TRY_ASSIGN(const auto keys, store_->keys_after(last, wanted));
    std::ranges::remove_copy_if(keys, std::back_inserter(names), is_damaged_key);
    if (keys.size() < wanted) {
      break;
    }
    last = keys.back();
  }
  return names;
}

Result<std::vector<std::string>> EmbeddedAcceptor::close_to_new_names(
    const CloseToNewNames& asked) {
  const auto check_floor = [&]() -> Result<void> {
    TRY_ASSIGN(const auto floor, store_->floor());
    return !floor.is_set() || asked.handles_floor || asked.where_to.empty()
               ? Result<void>()
               : fail(Errc::bad_config,
                      "this server has been pruned, and your version of dex-lock would repeat the "
                      "tokens of pruned locks on the new servers; upgrade dex-lock on the host "
                      "that runs migrate");
  };
  TRY(names(asked.where));
  TRY(check_floor());
  TRY(store_->close_to_new_keys(asked.where_to));
  TRY(check_floor());  // Another process may have raised the floor just before the store closed.
  return names(asked.where);  // whatever came to be known until it was closed
}

Result<std::vector<PastHold>> EmbeddedAcceptor::holds(const Where& where, const std::string& name) {
  TRY(check_place(where));
  return holds_.holds_of(name);
}

std::string EmbeddedAcceptor::migration_target() {
  return store_->meta(kClosedName).value_or(std::nullopt).value_or("");
}

Fault fault_of(const Error& error) { return Fault{fault_kind(error.code), error.text}; }

ServerFacts EmbeddedAcceptor::facts() const {
  ServerFacts facts = store_->facts();
  add_closed_fact(facts, store_->meta(kClosedName).value_or(std::nullopt).value_or(""));
  return facts;
}

Result<EmbeddedAcceptor::Tally> EmbeddedAcceptor::tally(std::string_view after, std::size_t most) {
  const auto here = place();
  if (!here) {
    return here.error().code == Errc::store_gone ? Result<Tally>() : std::unexpected(here.error());
  }
  TRY_ASSIGN(auto cells, store_->cells_after(after, most));
  Tally tally;
  for (const auto& [key, cell] : cells) {
    if (key == kSuccessorKey) {
      continue;
    }
    ++tally.records;
    if (const auto loaded = load(cell, here->epoch)) {
      tally.held += loaded->durable.value && !loaded->durable.value->is_free() ? 1U : 0U;
      tally.tickets += loaded->soft.tickets.size();
    }
  }
  if (cells.size() == most) {
    tally.next = std::move(cells.back().key);
  }
  return tally;
}

Result<void> EmbeddedAcceptor::check_place(const Where& where) {
  TRY_ASSIGN(const Where here, place());
  if (here != where) {
    return fail(Errc::store_gone,
                "the client and this server disagree about which servers are in the group; run "
                "dex-lock status to see the current servers (this server's membership ID is " +
                    where_text(here) + ")");
  }
  return {};
}

Result<Where> EmbeddedAcceptor::place() {
  if (!place_) {
    TRY_ASSIGN(const auto known, identity());
    if (!known.active) {
      return fail(Errc::store_gone,
                  "this server does not belong to a group yet; run dex-lock status to see the "
                  "current servers");
    }
    place_ = Where{known.proposed->id, known.incarnation, known.proposed->epoch};
    alone_ = sole_ && known.proposed->members.size() == 1;
  }
  return *place_;
}

}  // namespace dexlock
