// Who owns what a one-shot get-lock takes: a name that was given, or the program that called.
//
// That program is the nearest ancestor that was started by exec (subshells and $(...) belong to
// their script, a script started by a script does not) and is no wrapper (sudo, timeout). init, a
// service manager and a parent that died meanwhile own nothing: under them unrelated callers would
// be one owner and all be told that they hold the lock.
//
// A script without a #! line is an owner too, even without an exec (see forked_script.hpp).
// The subshells of one owner are kept apart by the rules in job_claim.hpp.
//
// A shell may run its last command in its own place (bash -c 'get-lock x && work; release-lock x').
// Then the process that calls is the owner itself. So an owner that is known already is looked for
// from this very process on, through all that is passed over on the way to the calling program.
//
// Invariants:  two owners never have one key: it holds boot, pid namespace, pid and start time, or
//              boot, pid namespace, user and the given name.
// Limits:      an orphan that a subreaper adopted is recognised by its foreign session, or where
//              the subreaper is a known service manager; there is no other trace of it in /proc.
// Threads:     any; reads /proc.
#pragma once

#include <sys/types.h>

#include <functional>
#include <optional>
#include <string>

#include "base/instant.hpp"
#include "client/host/job_claim.hpp"
#include "client/host/process_proof.hpp"
#include "dexlock/error.hpp"

namespace dexlock {

inline constexpr std::size_t kOwnerNameBytesMax = 100;

struct OwnerIdentity {
  std::string key;      // a file name of printable bytes, below 180 of them
  std::string shown;    // for messages, one line
  std::string command;  // of pid, for people; any bytes
  pid_t pid{};          // the owner; for a given name: the caller
  // When the calling program began, on the boot clock. Nothing: it is not known.
  std::optional<Nanoseconds> began;
  bool ends_with_call = false;  // it is a shell that was started for this call alone
  bool is_named = false;        // It comes from --owner or DEXLOCK_OWNER.
  CallPath call{};              // This is empty for a given name.
};

// Whether an owner with this key has been seen with the lock at hand.
using IsKnownOwner = std::function<bool(const std::string& key)>;

// `given`: the value of --owner or DEXLOCK_OWNER where there is one. bad_argument: the name is
// malformed, or no program can be the owner; the text says what to do.
Result<OwnerIdentity> find_owner(const std::optional<std::string>& given,
                                 const IsKnownOwner& is_known);

// True if `key` names a program that has ended: nobody can be this owner any more.
[[nodiscard]] bool has_ended(const std::string& key, const ProcessView& view);

}  // namespace dexlock
