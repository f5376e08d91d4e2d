#include "client/backends/etcd/etcd_page.hpp"

#include <algorithm>
#include <memory>
#include <optional>
#include <span>
#include <utility>

#include "client/backends/etcd/rules/etcd_sight.hpp"
#include "os/name_pattern.hpp"
#include "protocol/record/lock_name.hpp"

namespace dexlock {
namespace {

constexpr std::int64_t kEtcdPageNames = 1024;
// etcd cannot limit a range in bytes. With this many records, heartbeats and tickets of the largest
// size, a reply stays below the 4 MiB that the client accepts.
constexpr std::int64_t kEtcdPartRecords = 128;
constexpr std::int64_t kEtcdPartOthers = 512;

std::string etcd_range_end(const EtcdRange& range) {
  return range.end.empty() ? range.key + '\0' : range.end;
}

// Returns the ranges of sight_ranges(), widened to all locks from `first` to `last`. The `#` behind
// a name sorts before every character of a name, so each kind of key is in the order of the names.
std::vector<EtcdRange> widened_sight_ranges(const EtcdKeys& first, const EtcdKeys& last) {
  std::vector<EtcdRange> ranges = sight_ranges(first);
  const std::vector<EtcdRange> ends = sight_ranges(last);
  for (std::size_t at = 0; at < ranges.size(); ++at) {
    ranges[at].limit = ranges[at].end.empty() ? kEtcdPartRecords : kEtcdPartOthers;
    ranges[at].end = etcd_range_end(ends[at]);
  }
  return ranges;
}

// Returns what sight_ranges() would have read, or nothing if a limit may have cut off a key.
std::optional<EtcdOutcome> narrowed_to_lock(const EtcdKeys& keys,
                                            const std::vector<EtcdRange>& widened,
                                            const EtcdOutcome& outcome) {
  EtcdOutcome own{.revision = outcome.revision, .ranges = {}};
  for (const EtcdRange& range : sight_ranges(keys)) {
    const std::size_t at = own.ranges.size();
    const auto& all = outcome.ranges[at];
    const auto first = std::ranges::lower_bound(all, range.key, {}, &EtcdKeyValue::key);
    const auto end = std::ranges::lower_bound(all, etcd_range_end(range), {}, &EtcdKeyValue::key);
    const bool has_single_key = range.end.empty() && first != end;
    if ((end == all.end() && std::ssize(all) >= widened[at].limit && !has_single_key) ||
        (range.limit > 0 && end - first > range.limit)) {
      return std::nullopt;
    }
    own.ranges.emplace_back(first, end);
  }
  return own;
}

class EtcdPageReader : public std::enable_shared_from_this<EtcdPageReader> {
 public:
  EtcdPageReader(EtcdPageSource source, ListLocks asked, Link::ToldHandler handler)
      : source_(std::move(source)), asked_(std::move(asked)), handler_(std::move(handler)) {}

  void start() {
    EtcdRange names = range_of_prefix(keys_of(name_pattern_prefix(asked_.pattern)).record());
    names.key = asked_.after.empty() ? names.key : asked_.after + '\0';
    names.limit = kEtcdPageNames;
    names.keys_only = true;
    read({std::move(names)}, [this](const EtcdCalls::Outcome& outcome) {
      outcome ? on_names(outcome->ranges[0]) : handler_(fault_of(outcome.error(), source_.said));
    });
  }

 private:
  [[nodiscard]] EtcdKeys keys_of(const std::string& name) const {
    return {source_.said.prefix, name};
  }

  void read(std::vector<EtcdRange> ranges, EtcdCalls::OutcomeHandler then) {
    EtcdTxn txn;
    txn.ranges = std::move(ranges);
    source_.calls.transact(std::move(txn), source_.runtime.steady_now() + kEtcdAskLimit,
                           [self = shared_from_this(), then = std::move(then)](
                               const EtcdCalls::Outcome& outcome) { then(outcome); });
  }

  void on_names(const std::vector<EtcdKeyValue>& records) {
    page_.next = std::ssize(records) < kEtcdPageNames ? "" : records.back().key;
    page_.locks.reserve(records.size());  // The parts refer to the elements.
    const std::size_t skipped = keys_of("").record().size();
    std::size_t first = 0;
    std::int64_t seen = 0;
    for (const EtcdKeyValue& record : records) {
      std::string name = record.key.substr(std::min(skipped, record.key.size()));
      if (matches_name_pattern(asked_.pattern, name) && LockName::parse(name)) {
        page_.locks.push_back({std::move(name)});
      }
      if (++seen % kEtcdPartRecords == 0 || seen == std::ssize(records)) {
        read_part(std::span(page_.locks).subspan(std::exchange(first, page_.locks.size())));
      }
    }
    finish_if_complete();
  }

  // If this fails, the locks stay without states, and their own reads report the problem.
  void read_part(std::span<ListedLock> part) {
    if (part.empty()) {
      return;
    }
    auto ranges = widened_sight_ranges(keys_of(part.front().name), keys_of(part.back().name));
    ranges.push_back({.key = source_.group.key, .keys_only = true});
    ++unanswered_;
    read(ranges, [this, part, ranges](const EtcdCalls::Outcome& outcome) {
      if (outcome && outcome->ranges.size() == ranges.size() && is_of_group(*outcome)) {
        for (ListedLock& lock : part) {
          lock.state = state_in(keys_of(lock.name), ranges, *outcome);
        }
      }
      --unanswered_;
      finish_if_complete();
    });
  }

  [[nodiscard]] bool is_of_group(const EtcdOutcome& outcome) const {
    const auto& group = outcome.ranges.back();
    return outcome.cluster == source_.cluster && group.size() == 1 &&
           group.front().mod_revision == source_.group.revision;
  }

  [[nodiscard]] std::shared_ptr<const State> state_in(const EtcdKeys& keys,
                                                      const std::vector<EtcdRange>& ranges,
                                                      const EtcdOutcome& outcome) const {
    const auto own = narrowed_to_lock(keys, ranges, outcome);
    const auto seen = own ? sight_of(keys, asked_.where.epoch, *own) : std::nullopt;
    return seen && !seen->is_orphaned() ? std::make_shared<const State>(shown(*seen, true))
                                        : nullptr;
  }

  void finish_if_complete() {
    if (unanswered_ == 0) {
      handler_(std::move(page_));
    }
  }

  const EtcdPageSource source_;
  const ListLocks asked_;
  const Link::ToldHandler handler_;
  LockPage page_;
  std::size_t unanswered_ = 0;
};

}  // namespace

void read_etcd_page(EtcdPageSource source, const ListLocks& asked, Link::ToldHandler handler) {
  std::make_shared<EtcdPageReader>(std::move(source), asked, std::move(handler))->start();
}

}  // namespace dexlock
