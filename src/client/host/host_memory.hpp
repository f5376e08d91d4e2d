// What all calls of this user on this host share about a group of servers: which group a list of
// servers led to, and per lock its highest token, and what was seen of its holders and since when.
// So a job that tries once a minute does take over from a dead holder, although each try is another
// process.
//
// Invariants:  each sighting is complete (server, heartbeat, boot, instant); a text that is
//              damaged, of another boot or of another group counts as nothing seen.
// Threads:     any; the last writer wins, whole.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/host/group_members.hpp"
#include "client/host/host_state.hpp"
#include "client/host/known_tokens.hpp"
#include "dexlock/error.hpp"
#include "protocol/lease/observer.hpp"
#include "protocol/lease/queue_view.hpp"

namespace dexlock {

struct SeenLock {
  std::string group;
  std::uint64_t round = 0;  // highest ballot round seen: where to begin
  struct Sight {
    GrantId grant;
    std::string incarnation;
    Sighting sighting;
  };
  std::vector<Sight> sights;
  std::vector<TicketSighting> tickets;
  KnownToken token{};  // unlike the rest kept over a reboot

  // Only a lock with holders or waiters has a file of its own.
  [[nodiscard]] bool has_observations() const { return !sights.empty() || !tickets.empty(); }
};

// The text omits the token, which has a file of its own.
[[nodiscard]] std::string seen_text(const SeenLock& seen);
[[nodiscard]] std::optional<SeenLock> parse_seen(std::string_view text);

class HostMemory {
 public:
  // `servers`: the configured list as text, whatever the order of its entries. `formerly`: as which
  // older versions may have remembered the same. `listed`, `source`: as GroupMembers.
  HostMemory(StatePath state_dir, const std::string& servers,
             const std::vector<std::string>& formerly = {},
             const std::vector<std::string>& listed = {}, const std::string& source = {});

  // Adapts this memory to a Client that names its servers. Such programs use several groups on
  // purpose, so each group gets its own sightings. The group, its members and its tokens stay
  // shared with commands, which can therefore repair them.
  void use_for_client();

  // Older versions saved the state of several stores under the list `servers`. The group that they
  // saved proves nothing, but their tokens still count for the group that each token names.
  void inherit_tokens(const std::string& servers);

  // Where the group that such a list led to is noted.
  [[nodiscard]] static StatePath group_file(const StatePath& state_dir, const std::string& servers);
  // Returns the group ID that such a file contains.
  [[nodiscard]] static std::optional<std::string> group_in(const StatePath& file);

  [[nodiscard]] const StatePath& file() const { return group_file_; }
  [[nodiscard]] std::optional<std::string> group() const;
  // `moved`: it has other members than the list that led to it.
  [[nodiscard]] Result<void> remember_group(const Group& group, bool moved = false) const;
  [[nodiscard]] const GroupMembers& members() const { return members_; }
  // All but the present group, when that is a new one.
  void forget_former() const;
  // Returns a line for people, once, if the list of servers is outdated.
  [[nodiscard]] std::optional<std::string> news() const { return members_.news(); }
  // A link may save what it knows about an external store in this file.
  [[nodiscard]] StatePath link_state() const;

  [[nodiscard]] std::optional<SeenLock> seen(const std::string& lock_file) const;
  void remember_seen(const std::string& lock_file, const SeenLock& seen) const;
  void remember_token(const std::string& lock_file, const KnownToken& token) const {
    tokens_.note(lock_file, token);
  }

 private:
  [[nodiscard]] StatePath seen_file(const std::string& lock_file) const;
  [[nodiscard]] std::optional<KnownToken> known_token(const std::string& lock_file) const;

  StatePath state_dir_;
  StatePath group_file_;
  std::vector<StatePath> former_files_;
  KnownTokens tokens_;
  std::optional<KnownTokens> inherited_tokens_;
  GroupMembers members_;
  bool of_client_ = false;
};

}  // namespace dexlock
