#include "client/api/enclosing_holds.hpp"

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <limits>
#include <map>

#include "base/fields.hpp"
#include "os/mutex.hpp"
#include "os/of_this_process.hpp"

namespace dexlock {
namespace {

struct HoldsByThread {
  Mutex mutex;
  std::multimap<std::pair<std::uint64_t, std::string>, std::uint64_t> tokens GUARDED_BY(mutex);
};

// The system gives the ID of a finished thread to a new one, but this number is never reused.
std::uint64_t serial_of_this_thread() {
  static std::atomic<std::uint64_t> latest = 0;
  thread_local const std::uint64_t kSerial = ++latest;
  return kSerial;
}

}  // namespace

NamedTokens parse_named_tokens(std::string_view text) {
  NamedTokens tokens;
  while (!text.empty()) {
    const std::string_view word = text.substr(0, text.find(' '));
    text.remove_prefix(std::min(word.size() + 1, text.size()));
    const auto equals = word.find('=');
    const auto token =
        parse_number(word.substr(equals + 1), std::numeric_limits<std::int64_t>::max());
    if (equals != std::string_view::npos && token) {
      tokens.emplace_back(word.substr(0, equals), *token);
    }
  }
  return tokens;
}

std::string tokens_of_enclosing_runs() {
  std::string tokens;
  for (const char* variable : {"DEXLOCK_TOKENS", "DEXLOCK_OUTER_TOKENS"}) {
    if (const char* value = std::getenv(variable); value != nullptr && *value != '\0') {
      tokens += (tokens.empty() ? "" : " ") + std::string(value);
    }
  }
  return tokens;
}

ThreadHolds::ThreadHolds(NamedTokens tokens)
    : thread_(serial_of_this_thread()), tokens_(std::move(tokens)) {
  auto& holds = of_this_process<HoldsByThread>();
  const MutexLock lock(holds.mutex);
  for (const auto& [name, token] : tokens_) {
    holds.tokens.emplace(std::pair(thread_, name), token);
  }
}

// After a fork, the child has this object but not its entries.
ThreadHolds::~ThreadHolds() {
  auto& holds = of_this_process<HoldsByThread>();
  const MutexLock lock(holds.mutex);
  for (auto& hold : tokens_) {
    const auto [first, last] = holds.tokens.equal_range({thread_, std::move(hold.first)});
    const auto entry =
        std::find_if(first, last, [&](const auto& one) { return one.second == hold.second; });
    if (entry != last) {
      holds.tokens.erase(entry);
    }
  }
}

std::vector<std::uint64_t> enclosing_holds(const std::string& name) {
  std::vector<std::uint64_t> tokens;
  for (const auto& [held, token] : parse_named_tokens(tokens_of_enclosing_runs())) {
    if (held == name) {
      tokens.push_back(token);
    }
  }
  auto& holds = of_this_process<HoldsByThread>();
  const MutexLock lock(holds.mutex);
  const auto [first, last] = holds.tokens.equal_range({serial_of_this_thread(), name});
  std::for_each(first, last, [&](const auto& entry) { tokens.push_back(entry.second); });
  return tokens;
}

}  // namespace dexlock
