// Gives a group of lock servers other members, while its locks are held and waited for: replaces a
// lost server, retires one, adds some. Who holds a lock keeps it, with its token; who waits keeps
// the place in line; values, gates and notes stay. The list that there shall be is the configured
// one (lock_servers); all servers of it must answer.
//
// Threads: a Reconfiguration is used by one thread at a time.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "dexlock/api.hpp"
#include "dexlock/error.hpp"

namespace dexlock {

struct ReconfigurationProgress {
  // checking: the locks are being read, and nothing has changed yet. copying: this client is
  // copying them, and they are unavailable. waiting: only versions before 0.8.0 report this stage.
  enum class Stage { checking, waiting, copying };
  Stage stage{};
  std::size_t done = 0;   // locks
  std::size_t total = 0;  // locks; 0 if unknown
};

struct ReconfigurationOptions {
  // The present list, as lock_servers has it: where neither this host remembers it nor the servers
  // tell it.
  std::optional<std::string> from;
  // A majority of the present servers is lost for good: go on with what is left. The id of the
  // group, as a sign that this is meant; `status` and ReconfigurationPlan tell it. What only the
  // lost servers knew is forgotten: a holder, a value, a gate.
  std::optional<std::string> from_minority;
  // With from_minority: the longest timeout plus stop timeout that any client uses. The remaining
  // servers may not know every holder, so the change waits this long. The default is 60 seconds.
  std::optional<std::chrono::milliseconds> longest_timeout{};
  // This function is called often, on the caller's thread, and must return quickly.
  std::function<void(const ReconfigurationProgress&)> on_progress{};
};

struct PlannedMember {
  enum class Part { stays, joins, leaves };
  std::string address;  // as in lock_servers
  Part part{};
  std::string trouble;  // why it does not answer, one line; or empty
};

struct Reconfigured {
  std::uint64_t epoch = 0;
  std::size_t locks = 0;
  std::chrono::milliseconds pause{};  // that it took
  std::vector<std::string> troubles;  // servers that have to be brought there later, each one line
  std::vector<std::string> frozen{};  // These damaged locks stay frozen until you unfreeze them.
  std::vector<std::string> lost{};    // These damaged locks, named by their files, were not copied.
};

struct ReconfigurationPlan {
  std::string group;
  std::uint64_t epoch = 0;  // the present one; each change begins another
  std::vector<PlannedMember> members;
  bool changes = true;             // false: the group has just these members
  std::size_t may_fail_now = 0;    // so many more servers may fail, and locks can still be had
  std::size_t may_fail_after = 0;  // once it is done
  std::size_t locks = 0;           // ever used
  std::size_t held = 0;
  std::chrono::milliseconds pause{};  // no lock answers for so long, at most, as far as can be told
  std::vector<std::string> too_brief;  // held locks whose lease may end in that time
  // From a minority: so long every lease that may be held is waited out first, and of these locks
  // the latest may be forgotten.
  std::chrono::milliseconds wait{};
  std::vector<std::string> doubtful;
  // These locks are damaged on so many servers that their holder and value are uncertain. They will
  // be frozen, and the other locks are not affected.
  std::vector<std::string> to_freeze{};
  std::vector<std::string>
      notes{};  // Each is a line that the operator should read before going on.
  // prepare() found these changes unfinished, and has completed them.
  std::vector<Reconfigured> completed{};
};

class DEXLOCK_API Reconfiguration {
 public:
  // Looks, and changes nothing but this: a change that somebody has left half-way is completed.
  // Errors: bad_config (the list cannot be had, or from_minority is another id; the text says why),
  // no_quorum, io.
  [[nodiscard]] static Result<std::unique_ptr<Reconfiguration>> prepare(
      const ReconfigurationOptions& options);

  virtual ~Reconfiguration() = default;
  [[nodiscard]] virtual const ReconfigurationPlan& plan() const = 0;

  // Does it. May be killed at any moment: whoever asks for a lock then completes it, or nothing has
  // begun. Errors: as prepare(); bad_config also if somebody else was faster; outcome_unknown: do
  // it again.
  [[nodiscard]] virtual Result<Reconfigured> run() = 0;
};

}  // namespace dexlock
