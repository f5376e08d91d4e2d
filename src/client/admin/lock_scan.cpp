#include "client/admin/lock_scan.hpp"

#include <fnmatch.h>

#include <algorithm>
#include <iterator>
#include <utility>
#include <variant>

namespace dexlock {
namespace {

constexpr std::size_t kScanBatch = 2048;
constexpr std::size_t kScanFaultsMax = 100;

class LockScan {
 public:
  explicit LockScan(BlockingQueries& queries)
      : queries_(queries),
        results_(queries.size()),
        names_(queries.size()),
        next_(queries.size()) {}

  std::vector<ServerScan> run(const std::string& pattern, const LockVisitor& visit) {
    list(pattern);
    batch_.reserve(kScanBatch);
    do {
      batch_.clear();
      while (batch_.size() < kScanBatch && read_next()) {
      }
      queries_.settle();
      for (const auto& [name, shown] : batch_) {
        if (!shown.empty()) {
          visit(name, shown);
        }
      }
    } while (batch_.size() == kScanBatch && !queries_.stopped());
    return std::move(results_);
  }

 private:
  void list(const std::string& pattern) {
    const auto matches = [&pattern](const std::string& name) {
      return ::fnmatch(pattern.c_str(), name.c_str(), 0) == 0;
    };
    for (const std::size_t server : queries_.voters()) {
      queries_.ask(server, ListKeys{queries_.place(server)}, [&, server](const Told& told) {
        if (const auto* keys = std::get_if<Keys>(&told)) {
          std::ranges::copy_if(keys->names, std::back_inserter(names_[server]), matches);
          results_[server].listed = true;
        } else if (const auto* fault = std::get_if<Fault>(&told)) {
          note(server, *fault);
        }
      });
    }
    queries_.settle();
    for (std::size_t server = 0; server < queries_.size(); ++server) {
      std::vector<std::string>& names = names_[server];
      if (!std::ranges::is_sorted(names)) {
        std::ranges::sort(names);
      }
      names.erase(std::ranges::unique(names).begin(), names.end());
      results_[server].names = names.size();
    }
  }

  [[nodiscard]] const std::string* next_of(std::size_t server) const {
    return next_[server] < names_[server].size() ? &names_[server][next_[server]] : nullptr;
  }

  // Requests the lock with the lowest remaining name. Returns false if there is none.
  bool read_next() {
    const std::string* lowest = nullptr;
    for (std::size_t server = 0; server < names_.size(); ++server) {
      if (const std::string* name = next_of(server);
          name != nullptr && (lowest == nullptr || *name < *lowest)) {
        lowest = name;
      }
    }
    if (lowest == nullptr) {
      return false;
    }
    batch_.emplace_back(*lowest, std::vector<ShownState>());
    for (std::size_t server = 0; server < names_.size(); ++server) {
      if (const std::string* name = next_of(server); name != nullptr && *name == *lowest) {
        ++next_[server];
        read(server, batch_.size() - 1);
      }
    }
    return true;
  }

  void read(std::size_t server, std::size_t slot) {
    if (!queries_.voter(server)) {
      results_[server].listed = false;
      return;
    }
    queries_.read(server, batch_[slot].first, [this, server, slot](const Reply& reply) {
      if (const auto* answer = std::get_if<Answer>(&reply)) {
        const bool local = queries_.config().servers[server].capabilities.is_local;
        batch_[slot].second.push_back({answer->state, local, server, queries_.runtime().now()});
      } else {
        note(server, std::get<Fault>(reply));
      }
    });
  }

  void note(std::size_t server, const Fault& fault) {
    ServerScan& result = results_[server];
    if (++result.failures <= kScanFaultsMax) {
      result.faults.push_back(fault);
    }
    result.only_denied = result.only_denied && fault.kind == FaultKind::denied;
  }

  BlockingQueries& queries_;
  std::vector<ServerScan> results_;
  std::vector<std::vector<std::string>> names_;  // by server, sorted
  std::vector<std::size_t> next_;                // by server, the index of its next name
  std::vector<std::pair<std::string, std::vector<ShownState>>> batch_;
};

}  // namespace

std::vector<ServerScan> scan_locks(BlockingQueries& queries, const std::string& pattern,
                                   const LockVisitor& visit) {
  return LockScan(queries).run(pattern, visit);
}

}  // namespace dexlock
