#include "sim/cas/cas_server.hpp"

#include <algorithm>

#include "client/backends/cas/rules/cas_root.hpp"
#include "client/backends/cas/rules/origin.hpp"
#include "client/backends/cas/rules/recovery.hpp"
#include "client/engine/cluster.hpp"
#include "protocol/record/stand_in.hpp"

namespace dexlock::sim {
namespace {

// Returns what the store would contain if the writer had the injected bug.
std::string as_written_with(Plant plant, const std::string& before, const std::string& text) {
  if (plant == Plant::cas_raise_not_delayed) {
    if (auto root = parse_root(text); root && root->spans && root->spans->wanted.count() > 0) {
      root->spans = {.longest = root->spans->wanted, .raised_at = root->spans->raised_at};
      return root_text(*root);
    }
  } else if (plant == Plant::cas_release_opens_lock) {
    const auto is_held = [](const std::optional<StoredLock>& lock) {
      return !std::ranges::all_of(lock->durable.value->holders, is_stand_in);
    };
    const auto old = parse_stored_lock(before);
    if (auto lock = parse_stored_lock(text);
        old && lock && old->generation == lock->generation && is_held(old) && !is_held(lock)) {
      Record record = lock->durable.value;
      record.holders.clear();
      record.capacity = 1;
      lock->durable.value = std::move(record);
      return stored_lock_text(*lock);
    }
  }
  return text;
}

// The checkers need the state that the writer derived from the registry, which it does not store.
std::string state_before_first_write(const CasWrite& change) {
  const StoredLock next = parse_stored_lock(change.text.value()).value();
  CasRoot root;
  root.generation = next.generation;
  root.epoch = Epoch{next.durable.promised.epoch};
  root.settled = true;
  return stored_lock_text(lock_without_key(root, parse_shard(change.creates->text).value(), ""));
}

}  // namespace

CasRead CasServer::read(const std::string& key) const {
  const auto found = rows_.find(key);
  const Row row = found == rows_.end() ? Row{} : found->second;
  CasRead seen{.version = row.version, .text = row.text, .lineage = lineage_};
  if (const auto safe = rows_.find(std::string(kCasSafeWaitKey));
      key == kCasRootKey && safe != rows_.end()) {
    seen.safe_wait_version = safe->second.version;
    seen.safe_wait_text = safe->second.text;
  }
  if (const auto origin = rows_.find(std::string(kCasOriginKey));
      key == kCasRootKey && origin != rows_.end()) {
    seen.origin_version = origin->second.version;
    seen.origin_text = origin->second.text;
  }
  seen.database_name = key == kCasRootKey && lineage_.timeline > 0 ? "617070" : "";
  seen.has_original_database = is_template_copy_;
  return seen;
}

CasWritten CasServer::write(const CasWrite& change) {
  const CasRead present = read(change.key);
  const bool ignores_version = sim_.planted(Plant::cas_version_ignored) &&
                               change.key.starts_with(kCasLockPrefix) && !change.version.empty();
  if ((present.version != change.version && !ignores_version) || change.lineage != lineage_ ||
      (change.creates && !read(change.creates->key).version.empty())) {
    sim_.counts.add(Seen::cas_races_lost);
    return std::nullopt;
  }
  sim_.counts.add(Seen::cas_writes);
  if (change.creates) {
    put(change.key, state_before_first_write(change));
    if (!sim_.planted(Plant::cas_first_entry_dropped)) {
      put(change.creates->key, change.creates->text);
    }
  }
  sim_.counts.add(Seen::records_pruned,
                  !change.text && change.key.starts_with(kCasLockPrefix) ? 1 : 0);
  put(change.key, change.text && sim_.plant != Plant::none
                      ? as_written_with(sim_.plant, present.text, *change.text)
                      : change.text);
  std::string version = read(change.key).version;
  notify(change);
  if (after_write) {
    after_write();
  }
  return version;
}

Result<BucketWrite> CasServer::put_object(const std::string& key, const std::string& if_match,
                                          const std::string& body) {
  if (read(key).text == kPlaceholderText && sim_.fault(sim_.scenario.loss_after_write)) {
    held_back_[key] = {if_match, body};
    return fail(Errc::no_quorum, "the connection was closed");
  }
  const BucketObject object{.etag = {}, .body = body};
  Result<BucketWrite> written = BucketWrite{.etag = "deleted"};
  if (object.is_tombstone() && sim_.planted(Plant::s3_real_delete)) {
    bucket.remove(key);
  } else {
    written = bucket.put(key, if_match, body);
  }
  if (written && written->etag) {
    static_cast<void>(write({key, read(key).version, lineage_,
                             object.is_tombstone() ? std::nullopt : std::optional(object.text())}));
    if (object.text() == kPlaceholderText && held_back_.contains(key)) {
      sim_.after({}, [this, key, late = held_back_.extract(key).mapped()] {
        static_cast<void>(put_object(key, late.etag, late.body));
      });
    }
  }
  return written;
}

void CasServer::put(const std::string& key, const std::optional<std::string>& text) {
  sim_.trace([&] { return "store: " + key + " = " + text.value_or("(deleted)"); });
  const Row before = rows_[key];
  // The guarantees begin when the group's formation has been replicated.
  if (const auto root = parse_root(read(std::string(kCasRootKey)).text); root && root->active) {
    undo_.emplace_back(key, before);
    ++log_size_;
  }
  rows_[key] = text ? Row{std::to_string(sim_.next_number()), *text} : Row{};
  if (text) {
    effects_.on_put(key, before.text, *text);
  }
}

CasStore::Page CasServer::list(const CasRange& range) const {
  constexpr std::size_t kPageKeys = 2;
  CasStore::Page page;
  const std::string_view prefix = takes_batches() ? range.prefix : kCasLockPrefix;
  for (auto at = rows_.upper_bound(range.cursor); at != rows_.end() && page.next.empty(); ++at) {
    if (at->first.starts_with(prefix) && !at->second.version.empty()) {
      page.keys.push_back(at->first);
      if (range.with_values && sim_.scenario.cas != CasFlavor::s3) {
        page.values.push_back(read(at->first));
      }
      page.next = page.keys.size() == kPageKeys ? at->first : "";
    }
  }
  return page;
}

std::uint64_t CasServer::listen(Mailbox mailbox) {
  const std::uint64_t id = ++listeners_;
  if (sim_.scenario.notifies) {
    sim_.after(4 * sim_.network.delay(mailbox.host, 0), [this, id] { set_listening(id, true); });
    mailboxes_.emplace(id, std::move(mailbox));
  }
  return id;
}

void CasServer::set_listening(std::uint64_t id, bool is_listening) {
  const auto found = mailboxes_.find(id);
  if (found != mailboxes_.end() &&
      std::exchange(found->second.is_listening, is_listening) != is_listening) {
    sim_.after({}, [on_listening = found->second.listener.on_listening, is_listening] {
      on_listening(is_listening);
    });
  }
}

void CasServer::notify(const CasWrite& change) {
  for (const auto& [id, mailbox] : mailboxes_) {
    if (!mailbox.is_listening || std::ranges::count(change.notified, mailbox.name) == 0) {
      continue;
    }
    if (sim_.network.fate(mailbox.host, 0, Direction::to_client) == Fate::arrives) {
      sim_.counts.add(Seen::pushes);
      sim_.after(sim_.network.delay(mailbox.host, 0),
                 [on_news = mailbox.listener.on_news, key = change.key, news = change.news] {
                   on_news(key, news);
                 });
    }
  }
}

void CasServer::disconnect_listeners() {
  sim_.counts.add(Seen::resets);
  for (const auto& mailbox : mailboxes_) {
    set_listening(mailbox.first, false);
    sim_.repair_later(sim_.scenario.down_max,
                      [this, id = mailbox.first] { set_listening(id, true); });
  }
}

void CasServer::begin_outage() {
  sim_.trace([] { return "store: goes down"; });
  sim_.counts.add(Seen::machine_crashes);
  ++outages_;
  disconnect_listeners();
  sim_.repair_later(sim_.scenario.down_max, [this] { --outages_; });
}

void CasServer::go_down_for(Nanoseconds span) {
  ++outages_;
  sim_.after(span, [this] { --outages_; });
}

void CasServer::hang() {
  sim_.trace([] { return "store: hangs"; });
  sim_.counts.add(Seen::hangs);
  ++hangs_;
  sim_.repair_later(2 * sim_.scenario.down_max, [this] {
    --hangs_;
    sim_.network.unblock();
  });
}

void CasServer::delete_lock(const std::string& name) {
  if (const std::string key = std::string(kCasLockPrefix) + name; !read(key).version.empty()) {
    sim_.counts.add(Seen::cas_deletions);
    bucket.remove(key);
    put(key, std::nullopt);
  }
}

// Usually only a few writes are lost, but a delayed standby lacks all that may be.
void CasServer::lose_writes(std::size_t most) {
  const std::size_t usual = happens(sim_.random, 700'000) ? 12 : most;
  const std::size_t lost =
      standby_delays_ > 0 ? most : sim_.random.below(std::min(usual, most) + 1);
  sim_.trace([&] { return "store: loses " + std::to_string(lost) + " writes"; });
  for (std::size_t left = lost; left > 0; --left) {
    rows_[undo_.back().first] = undo_.back().second;
    undo_.pop_back();
    --log_size_;
  }
}

std::chrono::milliseconds CasServer::longest_renewed_span() const {
  std::chrono::milliseconds longest{};
  for (const auto& [key, row] : rows_) {
    const auto lock = key.starts_with(kCasLockPrefix) ? parse_stored_lock(row.text) : std::nullopt;
    if (!lock) {
      continue;
    }
    for (const Holder& holder : lock->durable.value->holders) {
      if (lock->beats.find(holder.token) != lock->beats.end()) {
        longest = std::max(longest, span_of(holder.terms));
      }
    }
  }
  return longest;
}

std::chrono::milliseconds CasServer::failover_wait() const {
  return parse_root(read(std::string(kCasRootKey)).text).value_or(CasRoot{}).longest;
}

void CasServer::fail_over(Failover kind) {
  effects_.on_loss();
  sim_.counts.add(Seen::cas_failovers);
  if (const auto root = parse_root(read(std::string(kCasRootKey)).text); root && root->lossless) {
    undo_.clear();
  }
  const auto span = longest_renewed_span();
  lose_writes(kind == Failover::clean ? 0 : undo_.size());
  if (span > failover_wait()) {
    sim_.findings.add(sim_.now(), "failover-wait",
                      "the new primary waits " + std::to_string(failover_wait().count()) +
                          " ms, but a holder may work for " + std::to_string(span.count()) + " ms");
  }
  lineage_.timeline += sim_.planted(Plant::cas_timeline_ignored) ? 0U : 1U;
  sim_.trace([&] { return "store: is on timeline " + std::to_string(lineage_.timeline); });
  disconnect_listeners();
}

// The guarantees cover only a dump that has the origin, and the generation that was in use.
void CasServer::restore_dump(Failover kind) {
  const auto root = parse_root(read(std::string(kCasRootKey)).text);
  if (!root || !root->active || read(std::string(kCasOriginKey)).version.empty()) {
    return;
  }
  sim_.counts.add(Seen::cas_dumps);
  effects_.on_restore(root->generation);
  const auto kept = std::find_if(undo_.rbegin(), undo_.rend(), [](const auto& write) {
    return write.first == kCasRootKey || write.first == kCasOriginKey;
  });
  lose_writes(kind == Failover::clean ? 0 : static_cast<std::size_t>(kept - undo_.rbegin()));
  undo_.clear();
  lineage_.table += sim_.planted(Plant::cas_table_ignored) ? 0U : 1U;
  sim_.trace([&] { return "store: has the table " + std::to_string(lineage_.table); });
  disconnect_listeners();
}

void CasServer::move_to_other_system() {
  effects_.on_restore(current_root().value().generation);
  lineage_.system += '1';
}

void CasServer::copy_from_template() {
  ++lineage_.database;
  is_template_copy_ = true;
}

void CasServer::form_group(CasRoot root) {
  const std::string key(kCasRootKey);
  root.incarnation = "preformed";
  root.group = group_digest("preformed\n");
  root.active = true;
  root.lineage = lineage_;
  static_cast<void>(write({key, "", lineage_, root_text(root)}));
  bucket.objects[key] = {"preformed", root_text(root)};
}

std::optional<CasRoot> CasServer::current_root() const {
  const CasRead seen = read(std::string(kCasRootKey));
  const auto root = parse_root(seen.text);
  return root ? std::optional(locate_root(*root, seen, {}).value().root) : std::nullopt;
}

void CasServer::change_root(const std::function<CasRoot(CasRoot)>& change) {
  if (const auto root = current_root(); root && root->active) {
    put(std::string(kCasRootKey), root_text(change(*root)));
    undo_.clear();
  }
}

CasStore::Replication CasServer::await_standbys() {
  if (replication == CasStore::Replication::complete) {
    undo_.clear();
  }
  return replication;
}

CasStore::StandbySurvey CasServer::survey_standbys(const std::string& position) {
  using enum CasStore::Replication;
  const std::size_t goal =
      position.empty() ? log_size_ : std::min<std::size_t>(std::stoul(position), log_size_);
  const std::size_t missing = undo_.size() - std::min(undo_.size(), log_size_ - goal);
  CasStore::StandbySurvey survey{.position = std::to_string(goal), .connected = standbys};
  if (standbys == 0) {
    return survey;
  }
  if (replication == complete && standby_delays_ == 0) {
    undo_.erase(undo_.begin(), undo_.begin() + static_cast<std::ptrdiff_t>(missing));
  } else if (replication == unknown || missing > 0) {
    survey.progress = replication == unknown ? unknown : behind;
  }
  return survey;
}

void CasServer::delay_standbys() {
  sim_.trace([] { return "store: its standbys fall behind"; });
  ++standby_delays_;
  sim_.repair_later(8 * sim_.scenario.lease, [this] { --standby_delays_; });
}

void CasServer::restore_backup() {
  ++restores_;
  const auto wait = failover_wait();
  lose_writes(undo_.size());
  if (failover_wait() < wait) {  // The operator's URL has the highest max_timeout of any client.
    change_root([wait](CasRoot root) { return covering(std::move(root), wait); });
  }
  declare_restored();
}

void CasServer::declare_restored() {
  if (const auto root = current_root()) {
    sim_.counts.add(Seen::cas_restores);
    effects_.on_restore(root->generation);
    const CasRoot next = after_restore(*root, effects_.highest_token());
    put(std::string(kCasRootKey), root_text(next));
    undo_.clear();  // The guarantees do not cover the loss of this command.
  }
}

}  // namespace dexlock::sim
