// Assembly: finding out whether the listed servers are one group, and forming the group at first
// use.
//
// A group is a set of stores, each named by the incarnation id drawn when its directory was made.
// Forming: when all listed servers are reachable and none is in a group, the same proposal (members
// = the sorted incarnations, id = their digest) is set, once and for ever, on each; only when it
// stands on all of them is the group marked active, and only an active member votes. So two
// overlapping lists never both become groups, and whoever finds an interrupted forming completes
// it.
//
// The group may have gone on to a later epoch with other members (sealed_record.hpp). Then its
// servers tell of which addresses: moved_to().
//
// Invariants:  a store outside the group is never a voter, however it answers, nor is one that has
//              not begun the epoch;
//              a store is made only where a group can be formed;
//              conflicting proposals are reported, never resolved by a guess.
// Threads:     none; the owner serialises calls.       Never does: I/O.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/paxos/group.hpp"

namespace dexlock {

// What a server says of itself when it greets.
struct ServerIdentity {
  std::string incarnation;  // empty: it has no store yet
  std::optional<Group> proposed;
  std::optional<std::string> active;  // the id of the group it votes in, in the epoch of `proposed`
  std::optional<Epoch> sealed;        // it keeps what it had when this epoch ended here
  bool has_lost_root = false;         // It has locks, but no longer the key that names their group.

  // The latest epoch of the group before `next` in which it has voted.
  [[nodiscard]] std::optional<Epoch> voted_before(const Group& next) const;
};

// `dex-lock retire` proposes a group with only this member to an empty store. No store has this
// ID, so that group never becomes active, and no version can form another group with the store.
inline constexpr std::string_view kRetiredMember = "retired";

[[nodiscard]] bool is_retirement_marker(const Group& proposed);

// Returns the advice to create a new group with `steps`, and the precautions that make it safe.
[[nodiscard]] std::string start_over_advice(
    std::string_view steps =
        "remove the store directory on every lock server, then run init-lock --new-group on every "
        "client host");

struct GroupStep {  // to be sent to one server
  // look: greet again; create: make a blank store, and greet again. Both only where there was none.
  // enter: leave every earlier epoch for that of `group`, which is the one decided to follow: from
  // now on nothing is voted for in those, and what was there is kept as it is (sealed). begin: all
  // records are loaded, so vote in the epoch that was entered.
  enum class Kind { look, create, propose, activate, enter, begin };
  std::size_t server = 0;
  Kind kind = Kind::propose;
  Group group;
};

struct AssemblyProblem {
  bool fatal = false;                   // nothing may be done with this list of servers
  std::string text;                     // one line: the servers, what is wrong, what to do
  std::optional<std::size_t> server{};  // This is set if the problem costs one server its vote.
};

class Assembly {
 public:
  using Digest = std::function<std::string(std::string_view)>;  // [a-z0-9]{1,32}

  // `names`: what messages call the servers. `remembered`: the group this list led to before on
  // this host.
  Assembly(std::vector<std::string> names, std::optional<std::string> remembered, Digest digest);
  // For the members of a later epoch, which is known.
  Assembly(Group group, Digest digest);

  // Sets the steps that problems recommend when the data is lost, instead of start_over_advice().
  // `new_group` is the command that makes this host accept another group.
  void set_loss_advice(std::string advice, std::string new_group);
  // Words the problems for a `remembered` group that the setting `origin` names.
  void set_origin(const std::string& origin) { origin_ = origin; }
  // Makes servers without a group a fatal problem with this text. An empty text changes nothing.
  void forbid_forming(const std::string& why) {
    forming_refusal_ = why.empty() ? forming_refusal_ : why;
  }
  // Words the problems for a single external store, which has no directory or membership changes.
  void hide_group() { hides_group_ = true; }

  [[nodiscard]] std::vector<GroupStep> on_identity(std::size_t index, ServerIdentity identity);
  [[nodiscard]] std::vector<GroupStep> on_proposed(std::size_t index, const Group& stands);
  [[nodiscard]] std::vector<GroupStep> on_activated(std::size_t index);
  void on_down(std::size_t index, std::string why);
  // From now on `index` stands for another address. What was known about the old one is dropped.
  void on_new_address(std::size_t index, std::string name);

  // The group of this list, once it is known to be active.
  [[nodiscard]] const std::optional<Group>& group() const { return group_; }
  // True once `server` is an active member: its answers count.
  [[nodiscard]] bool votes(std::size_t index) const { return group_ && servers_[index].active; }
  // Returns the group if this list is certainly outdated. Its addresses are those to connect to
  // instead: the listed name of each member that has answered, and the recorded address of every
  // other member. A server that is merely down never makes a list outdated.
  [[nodiscard]] std::optional<Group> moved_to() const;
  // An epoch that was entered here and has not begun anywhere, as far as these servers tell: if
  // whoever brings the group there has gone, anybody may complete it.
  [[nodiscard]] std::optional<Group> half_entered() const;
  // Returns true if the client may follow `group`. A listed server may belong to another group by
  // now. A client that knows no group therefore waits until all servers have answered or failed,
  // or until a majority of them are in that group or in none.
  [[nodiscard]] bool may_follow(const Group& group) const;
  // True if `server` has entered a later epoch than that of group(), and not begun it.
  [[nodiscard]] bool is_between(std::size_t index) const;
  [[nodiscard]] const std::vector<AssemblyProblem>& problems() const { return problems_; }
  [[nodiscard]] const AssemblyProblem* fatal_problem() const;
  // Why there is no group yet, for people; empty when there is one.
  [[nodiscard]] std::string waiting_for() const;
  // Which stores of a known group are gone, and what to do, if no majority is left without them;
  // else empty.
  [[nodiscard]] std::string lost_majority() const;

 private:
  struct Server {
    std::optional<ServerIdentity> identity;
    std::string down;
    bool active = false;
    bool greeted_late = false;  // when the group was known
    bool asked_for_store = false;
    bool asked_to_activate = false;
    bool asked_to_propose = false;
  };

  [[nodiscard]] std::vector<GroupStep> advance();
  void adopt(std::size_t index, const Group& group);
  // False: its group has gone on to a later epoch without it.
  [[nodiscard]] bool is_up_to_date(const Group& group) const;
  void check_same_store(std::size_t index);
  void check_membership(std::size_t index);
  void check_list_length();
  void report_other_group(const std::string& found, const std::string& used);
  [[nodiscard]] std::string named_group_problem(const std::string& found) const;
  [[nodiscard]] std::string external_loss(const std::string& used) const;
  [[nodiscard]] std::optional<std::size_t> index_of(const std::string& incarnation) const;
  [[nodiscard]] Group with_listed_names(Group group) const;
  // Counts the members that have not answered and whose recorded address is not listed.
  [[nodiscard]] std::size_t unlisted_members() const;
  [[nodiscard]] bool is_former_member(std::size_t index) const;
  void report(bool fatal, std::string text, std::optional<std::size_t> server = {});
  void report_no_vote(std::size_t index, const std::string& why);
  [[nodiscard]] const Group* latest_of_retired() const;
  [[nodiscard]] std::size_t unheard() const;
  [[nodiscard]] bool complete() const;
  // There was none when it greeted, but others have formed the group since.
  [[nodiscard]] static bool may_have_store(const Server& server);
  [[nodiscard]] bool has_lost_store(const Server& server) const;
  void ask_for_store(std::size_t index, GroupStep::Kind kind, std::vector<GroupStep>& steps);
  [[nodiscard]] std::vector<GroupStep> complete_activation();
  [[nodiscard]] std::vector<GroupStep> form();
  [[nodiscard]] std::vector<GroupStep> form_of_stores();

  std::vector<std::string> names_;
  std::optional<std::string> remembered_;
  Digest digest_;
  std::vector<Server> servers_;
  std::optional<Group> group_;
  std::optional<Group> elsewhere_;  // a later epoch, of another number of members than are listed
  std::string wrong_length_;        // Set while a server is in a first epoch of another size.
  std::vector<AssemblyProblem> problems_;
  std::string loss_advice_ = start_over_advice();
  std::string new_group_command_ = "init-lock --new-group";
  std::string origin_;
  std::string forming_refusal_;
  bool hides_group_ = false;
};

}  // namespace dexlock
