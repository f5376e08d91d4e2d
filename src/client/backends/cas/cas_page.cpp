#include "client/backends/cas/cas_page.hpp"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "client/backends/cas/rules/recovery.hpp"
#include "os/name_pattern.hpp"
#include "protocol/record/lock_name.hpp"

namespace dexlock {
namespace {

// A page that combines many listings keeps the states of this much text, and then only names.
constexpr std::size_t kCasPageBytes = 32'000'000;

class CasPageReader : public std::enable_shared_from_this<CasPageReader> {
 public:
  CasPageReader(const CasPlace& place, ListLocks asked, Link::ToldHandler handler)
      : place_(place), asked_(std::move(asked)), handler_(std::move(handler)) {}

  // Without a usable root, the page has only names, and the read of each lock reports the problem.
  void start() {
    place_.catalog.refresh(CasCatalog::Use::read, place_.catalog.some_calls_ago(),
                           [this, self = shared_from_this()](const Result<void>& done) {
                             if (done && place_.is_member(asked_.where) &&
                                 place_.catalog.root()->epoch == place_.epoch) {
                               root_ = place_.catalog.root();
                             }
                             list(asked_.after);
                           });
  }

 private:
  void list(const std::string& cursor) {
    place_.store.list({.prefix = std::string(kCasLockPrefix) + name_pattern_prefix(asked_.pattern),
                       .cursor = cursor,
                       .with_values = root_.has_value()},
                      [this, self = shared_from_this()](const Result<CasStore::Page>& listed) {
                        listed ? on_listed(*listed) : handler_(place_.fault_of(listed.error()));
                      });
  }

  void on_listed(const CasStore::Page& listed) {
    for (std::size_t at = 0; at < listed.keys.size(); ++at) {
      add(listed.keys[at], at < listed.values.size() ? &listed.values[at] : nullptr);
    }
    if (place_.store.takes_batches()) {
      page_.next = listed.next;
    } else {
      page_.names_at_once += listed.keys.size();
      if (page_.names_at_once > kNamesToldMax) {
        handler_(too_many_names(place_.shown));
        return;
      }
      if (!listed.next.empty()) {
        list(listed.next);
        return;
      }
      auto& locks = page_.locks;
      std::ranges::sort(locks, {}, &ListedLock::name);
      locks.erase(std::ranges::unique(locks, {}, &ListedLock::name).begin(), locks.end());
    }
    handler_(std::move(page_));
  }

  void add(const std::string& key, const CasRead* value) {
    std::string name = key.substr(std::min(kCasLockPrefix.size(), key.size()));
    if (key.starts_with(kCasLockPrefix) && matches_name_pattern(asked_.pattern, name) &&
        LockName::parse(name)) {
      page_.locks.push_back({std::move(name), value != nullptr ? state_in(*value) : nullptr});
    }
  }

  // Returns null wherever CasLock would read the root or the registry, or would report damage.
  std::shared_ptr<const State> state_in(const CasRead& value) {
    if (!root_ || value.lineage != root_->lineage || bytes_ >= kCasPageBytes) {
      return nullptr;
    }
    auto lock = parse_stored_lock(value.text);
    if (!lock || lock->generation > root_->generation || stands_in_for_mark(*lock)) {
      return nullptr;
    }
    // All listings of Kubernetes show the moment of the first one. If that was long ago, a live
    // holder would seem to have stopped renewing.
    if (!place_.store.takes_batches() && !lock->durable.value->is_free()) {
      return nullptr;
    }
    bytes_ += value.text.size();
    return std::make_shared<const State>(shown_state(lock_in(*root_, std::move(*lock)), true));
  }

  const CasPlace& place_;
  const ListLocks asked_;
  const Link::ToldHandler handler_;
  std::optional<CasRoot> root_;
  LockPage page_;
  std::size_t bytes_ = 0;
};

}  // namespace

void read_cas_page(const CasPlace& place, const ListLocks& asked, Link::ToldHandler handler) {
  std::make_shared<CasPageReader>(place, asked, std::move(handler))->start();
}

}  // namespace dexlock
