// Finds the holds that a new request is nested in. Such a hold cannot end before the request has,
// so the request must not wait behind a client that waits for that hold.
//
// A token here is only a hint, and an outdated one has no effect. LockRequest::is_nested_in()
// compares it with the lock's holders.
//
// Threads: any. Some functions read the environment.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace dexlock {

using NamedTokens = std::vector<std::pair<std::string, std::uint64_t>>;

// Reads the form of DEXLOCK_TOKENS, such as "a=5 b=2". It skips words that have another form.
[[nodiscard]] NamedTokens parse_named_tokens(std::string_view text);

// Returns the tokens of all enclosing `dex-lock run` commands in that form, the innermost first.
[[nodiscard]] std::string tokens_of_enclosing_runs();

// While this object exists, the requests of the thread that created it are nested in these holds.
// Any thread may destroy it.
class ThreadHolds {
 public:
  explicit ThreadHolds(NamedTokens tokens);
  ThreadHolds(const ThreadHolds&) = delete;
  ThreadHolds& operator=(const ThreadHolds&) = delete;
  ~ThreadHolds();

 private:
  std::uint64_t thread_;
  NamedTokens tokens_;
};

// Returns the tokens with which the enclosing runs and the calling thread hold the lock `name`.
[[nodiscard]] std::vector<std::uint64_t> enclosing_holds(const std::string& name);

}  // namespace dexlock
