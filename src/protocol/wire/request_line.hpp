// What a client asks a native lock server, one line for one request. Replies (reply_line.hpp) are
// paired with requests by number and may come in any order.
//
//   NUMBER ping
//   NUMBER watch WHERE NAME CLIENT                 an answer at once, and another with the same
//                                                 number whenever CLIENT may care for a change
//   NUMBER unwatch WATCH                           no more of those; WATCH is the number it had
//   NUMBER propose GROUP EPOCH MEMBERS             set once: what this store's group is to be
//   NUMBER activate GROUP EPOCH                    it stands on all members: vote from now on, in
//                                                 the first epoch
//   NUMBER enter GROUP EPOCH MEMBERS ADDRESSES BEFORE
//                                                 leave all earlier epochs for this one for good
//   NUMBER sealed GROUP EPOCH NAME                 what it had when it left that epoch, behind NAME
//   NUMBER load WHERE more|end RECORDS             what locks begin with in the epoch it entered
//   NUMBER begin GROUP EPOCH                       all is loaded: vote there from now on
//   NUMBER keys WHERE                              the names of all locks
//   NUMBER close WHERE TEXT                        no part in locks never heard of, and why;
//                                                 answered like keys. TEXT -: it takes part again
//   NUMBER close-pruned WHERE TEXT                 the same, from a client that handles the floor
//   NUMBER prune WHERE STEP                        as in prune_text.hpp
//   NUMBER history WHERE NAME                      who had it, as far as it is kept
//   NUMBER outcomes WHERE NAME                     the same, with the outcomes of the runs
//   NUMBER facts                                   of the machine
//   NUMBER quiet WHERE NAME                        how long its holders have shown no life
//   NUMBER prepare WHERE NAME BALLOT plain
//   NUMBER prepare WHERE NAME BALLOT acquire CLAIM
//   NUMBER prepare WHERE NAME BALLOT evict TOKEN BEAT BOOTS
//   NUMBER prepare WHERE NAME BALLOT force TOKEN
//   NUMBER accept WHERE NAME BALLOT NEXT open|closed RECORD
//   NUMBER beat WHERE NAME TOKEN BEAT BALLOT
//   NUMBER beats WHERE LIST                        of many locks, as in brief_beats.hpp
//   NUMBER read WHERE NAME shown|durable|long      long: list 64 tickets, although it is brief
//   NUMBER post WHERE NAME set|wait|remove TICKET    wait: it lasts as long as the connection
//   NUMBER fast WHERE NAME OPERATION TICKET
//   NUMBER brief REQUEST                          a watch or a request about one lock, whose
//                                                 answers may list only the head of the queue
//
// Clients always send `brief`, because a 0.8.0 server lists up to 64 tickets without it. `wait` and
// `long` require it.
//
//   NUMBER   1 to 2^31 - 1, chosen by the client       WHERE   group.incarnation.eEPOCH
//   MEMBERS, ADDRESSES, BEFORE  as in group_text.hpp   RECORDS as in sealed_text.hpp
//   NAME     of the lock; in prepare, accept and read also kSuccessorKey
//   CLAIM    client:mode:weight:capacity               BOOTS   a,b,c or -
//   NEXT     a ballot to promise on top, or -          RECORD, TICKET, BALLOT as in their headers
//
// Fields that an intent has no use for are not sent and come back as defaults.
// Threads:     pure functions. Every line is hostile until parse_request_line has accepted it.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "protocol/paxos/group.hpp"
#include "protocol/paxos/message.hpp"
#include "protocol/paxos/sealed_record.hpp"
#include "protocol/record/ids.hpp"
#include "protocol/wire/prune_text.hpp"
#include "protocol/wire/where.hpp"

namespace dexlock {

struct ProposeGroup {
  std::string group;
  Epoch epoch{1};
  std::vector<std::string> members;
};

struct ActivateGroup {
  std::string group;
  Epoch epoch{1};
};

// GroupStep::Kind::enter and begin.
struct EnterGroup {
  Group group;
};

struct BeginEpoch {
  std::string group;
  Epoch epoch{1};
};

struct ListKeys {
  Where where;
};

// From now on the server takes part in nothing about a lock that it has never heard of. Answered
// with the names of all that it has heard of.
struct CloseToNewNames {
  Where where;
  std::string where_to;  // for who comes with another name; empty: open again
  // A store with a token floor refuses to close unless the client will keep tokens above it.
  bool handles_floor = false;
};

struct ListHolds {
  Where where;
  std::string key;  // the name of the lock
  bool with_outcomes = false;
};

// What a member had when it was sealed, in the order of names; answered with some of it.
struct ReadSealed {
  std::string group;
  Epoch epoch{1};     // that has ended
  std::string after;  // only what comes behind this name; empty: from the beginning
};

// Stores what locks begin with in an epoch that this server has entered and not begun.
struct LoadRecords {
  Where where;
  std::vector<SealedRecord> records;
  // With these the server has all, and may begin: those before were answered with success.
  bool all = false;
};

struct AskFacts {};

struct AskQuiet {
  Where where;
  std::string key;  // the name of the lock
};

struct BriefBeats {
  Where where;
  std::string list;  // printable, and else hostile until parse_brief_beats() has accepted it
};

struct Ping {};

// Only a hint: what is not told is found out by reading.
struct Watch {
  Where where;
  std::string key;  // the name of the lock
  ClientId client;
  bool brief = false;
};

struct Unwatch {
  std::uint32_t watch = 0;
};

struct KeyRequest {
  Where where;
  std::string key;  // the name of the lock
  Request request;
  bool brief = false;
};

using ClientLine = std::variant<KeyRequest, ProposeGroup, ActivateGroup, ListKeys, Ping, Watch,
                                Unwatch, ListHolds, AskFacts, AskQuiet, CloseToNewNames, EnterGroup,
                                BeginEpoch, ReadSealed, LoadRecords, BriefBeats, PruneRequest>;

struct NumberedRequest {
  std::uint32_t id = 0;
  ClientLine line;
};

// Why a line was not understood. A server answers it as FaultKind::refused and goes on.
struct WireError {
  std::uint32_t id = 0;  // 0: not even the number could be read
  std::string text;      // one line
};

// The word of the line: "accept".
[[nodiscard]] std::string_view verb_of(const ClientLine& line);
// The name of the lock that it is about; null where it is about none.
[[nodiscard]] const std::string* lock_of(const ClientLine& line);
// It tells the names of all locks, or changes what becomes of all.
[[nodiscard]] bool is_about_all_locks(const ClientLine& line);

// Without the newline.
[[nodiscard]] std::string request_line(const NumberedRequest& request);
// Appends the fields that follow the lock's name.
void append_arguments(std::string& out, const Request& request, bool brief);
// Replaces `line` with the line of a brief KeyRequest, without copying the request. `arguments` may
// be empty, or else comes from append_arguments().
void set_request_line(std::string& line, std::uint32_t id, std::string_view where,
                      std::string_view key, const Request& request, std::string_view arguments);
// To load these, in as many lines as hold them, at least one, each with the next `number`. None
// says that this is all.
[[nodiscard]] std::vector<std::string> request_lines(const Where& where,
                                                     const std::vector<SealedRecord>& records,
                                                     const std::function<std::uint32_t()>& number);
[[nodiscard]] std::expected<NumberedRequest, WireError> parse_request_line(std::string_view line);

}  // namespace dexlock
