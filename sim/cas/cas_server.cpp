#include "sim/cas/cas_server.hpp"

#include <algorithm>

#include "client/backends/cas/rules/cas_root.hpp"
#include "client/backends/cas/rules/recovery.hpp"

namespace dexlock::sim {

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
  return seen;
}

CasWritten CasServer::write(const CasWrite& change) {
  const CasRead present = read(change.key);
  const bool ignores_version = sim_.planted(Plant::cas_version_ignored) &&
                               change.key.starts_with(kCasLockPrefix) && !change.version.empty();
  if ((present.version != change.version && !ignores_version) || change.lineage != lineage_) {
    sim_.counts.add(Seen::cas_races_lost);
    return std::nullopt;
  }
  sim_.counts.add(Seen::cas_writes);
  sim_.counts.add(Seen::records_pruned,
                  !change.text && change.key.starts_with(kCasLockPrefix) ? 1 : 0);
  put(change.key, change.text);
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
void CasServer::lose_writes() {
  const std::size_t most = happens(sim_.random, 700'000) ? 12 : undo_.size();
  const std::size_t lost =
      standby_delays_ > 0 ? undo_.size() : sim_.random.below(std::min(most, undo_.size()) + 1);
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

void CasServer::fail_over() {
  sim_.counts.add(Seen::cas_failovers);
  if (const auto root = parse_root(read(std::string(kCasRootKey)).text); root && root->lossless) {
    undo_.clear();
  }
  const auto span = longest_renewed_span();
  lose_writes();
  if (span > failover_wait()) {
    sim_.findings.add(sim_.now(), "failover-wait",
                      "the new primary waits " + std::to_string(failover_wait().count()) +
                          " ms, but a holder may work for " + std::to_string(span.count()) + " ms");
  }
  lineage_.timeline += sim_.planted(Plant::cas_timeline_ignored) ? 0U : 1U;
  sim_.trace([&] { return "store: is on timeline " + std::to_string(lineage_.timeline); });
  disconnect_listeners();
}

void CasServer::change_root(const std::function<CasRoot(CasRoot)>& change) {
  const CasRead seen = read(std::string(kCasRootKey));
  if (const auto root = parse_root(seen.text); root && root->active) {
    put(std::string(kCasRootKey), root_text(change(root_for(*root, seen.lineage))));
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
  lose_writes();
  if (failover_wait() < wait) {  // The operator's URL has the highest max_timeout of any client.
    change_root([wait](CasRoot root) { return covering(std::move(root), wait); });
  }
  declare_restored();
}

void CasServer::declare_restored() {
  const CasRead seen = read(std::string(kCasRootKey));
  if (const auto root = parse_root(seen.text)) {
    sim_.counts.add(Seen::cas_restores);
    const CasRoot next = after_restore(root_for(*root, seen.lineage), effects_.highest_token());
    put(std::string(kCasRootKey), root_text(next));
    undo_.clear();  // The guarantees do not cover the loss of this command.
  }
}

}  // namespace dexlock::sim
