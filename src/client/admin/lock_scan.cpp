#include "client/admin/lock_scan.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <utility>
#include <variant>

#include "os/name_pattern.hpp"
#include "protocol/record/key_archive.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kScanBatch = 2048;
// A server's next page is requested before its last one is used up. Servers with nearly the same
// names are therefore asked together.
constexpr std::size_t kScanRefill = 256;
constexpr std::size_t kScanFaultsMax = 100;

class LockScan {
 public:
  LockScan(BlockingQueries& queries, const std::string& pattern, KeyRecords keys)
      : queries_(queries),
        pattern_(pattern),
        keys_(keys),
        results_(queries.size()),
        sources_(queries.size()) {
    for (const std::size_t server : queries_.voters()) {
      sources_[server].after = "";
    }
  }

  std::vector<ServerScan> run(const LockVisitor& visit) {
    batch_.reserve(kScanBatch);
    do {
      batch_.clear();
      while (batch_.size() < kScanBatch && take_next()) {
      }
      for (std::size_t server = 0; server < sources_.size(); ++server) {
        if (sources_[server].after && sources_[server].pending.size() < kScanRefill) {
          ask_for_page(server);
        }
      }
      queries_.settle();
      for (const auto& [name, shown] : batch_) {
        if (!shown.empty()) {
          visit(name, shown);
        }
      }
    } while (!std::ranges::all_of(sources_, &Source::is_done) && !queries_.stopped());
    return std::move(results_);
  }

 private:
  struct Pending {
    ListedLock lock;
    Instant received = {};
  };
  struct Source {
    [[nodiscard]] bool is_done() const { return pending.empty() && !after; }

    std::deque<Pending> pending;       // These are sorted by name.
    std::optional<std::string> after;  // This is set while another page can be requested.
    bool was_lost = false;
  };

  // If the server is given up before it answers, its listing stays incomplete.
  void ask_for_page(std::size_t server) {
    std::string after = *std::exchange(sources_[server].after, std::nullopt);
    if (!queries_.voter(server)) {
      return;
    }
    const ListLocks question{queries_.place(server), pattern_, std::move(after)};
    queries_.ask(server, question, [this, server](const Told& told) {
      if (const auto* page = std::get_if<LockPage>(&told)) {
        add_page(server, *page);
      } else if (const auto* keys = std::get_if<Keys>(&told)) {
        add_names(server, keys->names);
      } else if (const auto* fault = std::get_if<Fault>(&told)) {
        note(server, *fault);
      }
    });
  }

  void add_page(std::size_t server, const LockPage& page) {
    Source& source = sources_[server];
    ServerScan& result = results_[server];
    const Instant now = queries_.runtime().now();
    for (const ListedLock& lock : page.locks) {
      source.pending.push_back({lock, now});
    }
    result.names += page.locks.size();
    result.names_at_once = page.names_at_once;
    result.listed = page.next.empty() && !source.was_lost;
    if (!page.next.empty()) {
      source.after = page.next;
    }
  }

  void add_names(std::size_t server, const std::vector<std::string>& names) {
    std::deque<Pending>& pending = sources_[server].pending;
    for (const std::string& name : names) {
      if (matches_name_pattern(pattern_, name)) {
        pending.push_back({{name}});
      }
    }
    const auto name_of = [](const Pending& one) -> const std::string& { return one.lock.name; };
    if (!std::ranges::is_sorted(pending, {}, name_of)) {
      std::ranges::sort(pending, {}, name_of);
    }
    pending.erase(std::ranges::unique(pending, {}, name_of).begin(), pending.end());
    results_[server].names = pending.size();
    results_[server].names_at_once = names.size();
    results_[server].listed = true;
  }

  // Adds the lock with the lowest remaining name to the batch. Returns false if there is none, or
  // if a server's next page could have a lower name.
  bool take_next() {
    const std::string* lowest = nullptr;
    for (const Source& source : sources_) {
      if (!source.pending.empty()) {
        const std::string& name = source.pending.front().lock.name;
        lowest = lowest == nullptr || name < *lowest ? &name : lowest;
      } else if (source.after) {
        return false;
      }
    }
    if (lowest == nullptr) {
      return false;
    }
    const std::string& name = batch_.emplace_back(*lowest, std::vector<ShownState>()).first;
    for (std::size_t server = 0; server < sources_.size(); ++server) {
      std::deque<Pending>& pending = sources_[server].pending;
      if (!pending.empty() && pending.front().lock.name == name) {
        take(server, batch_.size() - 1, pending.front());
        pending.pop_front();
      }
    }
    return true;
  }

  void take(std::size_t server, std::size_t slot, const Pending& listed) {
    if (keys_ == KeyRecords::hidden && lock_of_archived_key(listed.lock.name)) {
      return;
    }
    if (listed.lock.state) {
      show(server, slot, *listed.lock.state, listed.received);
    } else if (!queries_.voter(server)) {
      sources_[server].was_lost = true;
      results_[server].listed = false;
    } else {
      queries_.read(server, listed.lock.name, [this, server, slot](const Reply& reply) {
        if (const auto* answer = std::get_if<Answer>(&reply)) {
          show(server, slot, answer->state, queries_.runtime().now());
        } else {
          note(server, std::get<Fault>(reply));
          if (std::get<Fault>(reply).kind != FaultKind::denied) {
            results_[server].unreadable.push_back(batch_[slot].first);
          }
        }
      });
    }
  }

  void show(std::size_t server, std::size_t slot, const State& state, const Instant& at) {
    const bool local = queries_.config().servers[server].capabilities.is_local;
    batch_[slot].second.push_back({state, local, server, at});
  }

  void note(std::size_t server, const Fault& fault) {
    ServerScan& result = results_[server];
    if (++result.failures <= kScanFaultsMax) {
      result.faults.push_back(fault);
    }
    result.only_denied = result.only_denied && fault.kind == FaultKind::denied;
  }

  BlockingQueries& queries_;
  const std::string& pattern_;
  KeyRecords keys_;
  std::vector<ServerScan> results_;
  std::vector<Source> sources_;
  std::vector<std::pair<std::string, std::vector<ShownState>>> batch_;
};

}  // namespace

std::optional<Diagnosis> ServerScan::limit_warning() const {
  if (names_at_once < kNamesToldMax / 2) {
    return std::nullopt;
  }
  return Diagnosis{.grade = Grade::warn,
                   .check = "locks",
                   .text = fmt::format("has {} lock names, and reports and prune fail above {}",
                                       names_at_once, kNamesToldMax),
                   .remedy = "remove unused locks with dex-lock prune"};
}

std::vector<ServerScan> scan_locks(BlockingQueries& queries, const std::string& pattern,
                                   const LockVisitor& visit, KeyRecords keys) {
  return LockScan(queries, pattern, keys).run(visit);
}

}  // namespace dexlock
