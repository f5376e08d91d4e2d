#include "protocol/wire/request_line.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "base/escape.hpp"
#include "base/fields.hpp"
#include "base/invariant.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/record/part_reader.hpp"
#include "protocol/record/record_text.hpp"
#include "protocol/wire/group_text.hpp"
#include "protocol/wire/line_fields.hpp"
#include "protocol/wire/parse_cache.hpp"
#include "protocol/wire/sealed_text.hpp"

namespace dexlock {
namespace {

constexpr EnumWords<Intent, 4> kIntents({"plain", "acquire", "evict", "force"});
constexpr EnumWords<bool, 2> kOpen({"closed", "open"});
enum class ReadMode { shown, durable, long_queue };
constexpr EnumWords<ReadMode, 3> kReadModes({"shown", "durable", "long"});
enum class PostMode { set, remove, wait };
constexpr EnumWords<PostMode, 3> kPostModes({"set", "remove", "wait"});
constexpr std::string_view kBrief = "brief ";
constexpr EnumWords<bool, 2> kAll({"more", "end"});

// Writing.

void append_claim(std::string& out, const Claim& claim) {
  append(out, claim.client.text, ':', kModeWords[claim.mode], ':', claim.weight, ':',
         claim.capacity);
}

void append_boots(std::string& out, const std::vector<BootId>& boots) {
  for (std::size_t i = 0; i < boots.size(); ++i) {
    append(out, i == 0 ? "" : ",", boots[i].text);
  }
  append(out, boots.empty() ? "-" : "");
}

// What comes behind the name of the lock.
void append_rest(std::string& out, const Prepare& prepare) {
  append_ballot(out, prepare.ballot);
  append(out, ' ', kIntents[prepare.intent]);
  switch (prepare.intent) {
    case Intent::plain:
      break;
    case Intent::acquire:
      append(out, ' ');
      append_claim(out, prepare.claim);
      break;
    case Intent::evict:
      append(out, ' ', prepare.victim.value, ' ', prepare.beat, ' ');
      append_boots(out, prepare.boots);
      break;
    case Intent::force:
      append(out, ' ', prepare.victim.value);
      break;
  }
}

void append_rest(std::string& out, const Accept& accept) {
  append_ballot(out, accept.ballot);
  append(out, ' ');
  if (accept.next) {
    append_ballot(out, *accept.next);
  } else {
    append(out, '-');
  }
  append(out, ' ', kOpen[accept.open], ' ');
  append_record(out, accept.value);
}

void append_rest(std::string& out, const Heartbeat& heartbeat) {
  append(out, heartbeat.token.value, ' ', heartbeat.beat, ' ');
  append_ballot(out, heartbeat.granted);
}

void append_rest(std::string& out, const Read& read, bool brief = false) {
  const ReadMode shown = read.long_queue && brief ? ReadMode::long_queue : ReadMode::shown;
  append(out, kReadModes[read.durable ? ReadMode::durable : shown]);
}

void append_rest(std::string& out, const Post& post, bool may_wait = false) {
  const PostMode kept = post.connected && may_wait ? PostMode::wait : PostMode::set;
  append(out, kPostModes[post.remove ? PostMode::remove : kept], ' ');
  append_ticket(out, post.ticket);
}

void append_rest(std::string& out, const Fast& fast) {
  append(out, fast.op.text, ' ');
  append_ticket(out, fast.asker);
}

void append_asked(std::string& out, const ProposeGroup& asked) {
  append(out, "propose ", asked.group, ' ', asked.epoch.value, ' ', members_text(asked.members));
}

void append_asked(std::string& out, const ActivateGroup& asked) {
  append(out, "activate ", asked.group, ' ', asked.epoch.value);
}

void append_asked(std::string& out, const ListKeys& asked) {
  append(out, "keys ", where_text(asked.where));
}

void append_asked(std::string& out, const Ping&) { append(out, "ping"); }

void append_asked(std::string& out, const Watch& asked) {
  append(out, asked.brief ? kBrief : "", "watch ", where_text(asked.where), ' ', asked.key, ' ',
         asked.client.text);
}

void append_asked(std::string& out, const Unwatch& asked) { append(out, "unwatch ", asked.watch); }

void append_asked(std::string& out, const ListHolds& asked) {
  append(out, asked.with_outcomes ? "outcomes " : "history ", where_text(asked.where), ' ',
         asked.key);
}

void append_asked(std::string& out, const AskFacts&) { append(out, "facts"); }

void append_asked(std::string& out, const AskQuiet& asked) {
  append(out, "quiet ", where_text(asked.where), ' ', asked.key);
}

void append_asked(std::string& out, const CloseToNewNames& asked) {
  const std::string text = escape_text(asked.where_to);
  append(out, asked.handles_floor ? "close-pruned " : "close ", where_text(asked.where), ' ',
         text.empty() ? "-" : text);
}

void append_asked(std::string& out, const EnterGroup& asked) {
  append(out, "enter ", group_text(asked.group));
}

void append_asked(std::string& out, const BeginEpoch& asked) {
  append(out, "begin ", asked.group, ' ', asked.epoch.value);
}

void append_asked(std::string& out, const ReadSealed& asked) {
  append(out, "sealed ", asked.group, ' ', asked.epoch.value, ' ',
         asked.after.empty() ? "-" : asked.after);
}

void append_load(std::string& out, const Where& where, bool all, std::string_view records) {
  append(out, "load ", where_text(where), ' ', kAll[all], ' ', records);
}

void append_asked(std::string& out, const LoadRecords& asked) {
  append_load(out, asked.where, asked.all, sealed_text(asked.records));
}

void append_asked(std::string& out, const BriefBeats& asked) {
  append(out, "beats ", where_text(asked.where), ' ', asked.list);
}

void append_asked(std::string& out, const PruneRequest& asked) {
  append(out, "prune ", where_text(asked.where), ' ', prune_step_text(asked.step));
}

// Reading.

std::optional<std::string> parse_name(std::string_view text) {
  auto name = LockName::parse(text);
  return name ? std::optional(std::move(*name).text()) : std::nullopt;
}

// Of a lock, or that of what follows the present epoch.
std::optional<std::string> parse_key(std::string_view text) {
  return text == kSuccessorKey ? std::optional(std::string(text)) : parse_name(text);
}

std::optional<std::string> parse_after(std::string_view text) {
  return text == "-" ? std::optional<std::string>(std::in_place) : parse_name(text);
}

std::optional<std::string> parse_where_to(std::string_view text) {
  if (text.empty() || text.size() > kNoteBytesMax) {
    return std::nullopt;
  }
  return text == "-" ? std::optional<std::string>(std::in_place) : unescape_text(text);
}

std::optional<Claim> parse_claim(std::string_view text) {
  PartReader parts(text, ':');
  const Claim claim{{parts.id()}, parts.next(kModeWords), parts.small(), parts.small()};
  return parts.is_done() ? std::optional(claim) : std::nullopt;
}

std::optional<std::vector<BootId>> parse_boots(std::string_view text) {
  return parse_list(text, kBootsMax, parse_boot);
}

std::optional<std::optional<Ballot>> parse_next(std::string_view text) {
  if (text == "-") {
    return std::optional<std::optional<Ballot>>(std::in_place, std::nullopt);
  }
  if (const auto ballot = parse_ballot(text)) {
    return std::optional<std::optional<Ballot>>(std::in_place, *ballot);
  }
  return std::nullopt;
}

std::optional<Value> parse_register_value(std::string_view text) {
  auto record = parse_record(text);
  return record ? std::optional<Value>(std::in_place, std::move(*record)) : std::nullopt;
}

Request read_prepare(LineFields& fields) {
  Prepare prepare{.ballot = fields.next("ballot", parse_ballot),
                  .intent = fields.next("intent", kIntents)};
  switch (prepare.intent) {
    case Intent::plain:
      break;
    case Intent::acquire:
      prepare.claim = fields.next("claim", parse_claim);
      break;
    case Intent::evict:
      prepare.victim = fields.next("token", parse_token);
      prepare.beat = fields.next("beat", parse_small);
      prepare.boots = fields.next("list of boot ids", parse_boots);
      break;
    case Intent::force:
      prepare.victim = fields.next("token", parse_token);
      break;
  }
  return prepare;
}

Request read_accept(LineFields& fields) {
  Accept accept{.ballot = fields.next("ballot", parse_ballot)};
  accept.next = fields.next("next ballot", parse_next);
  accept.open = fields.next("openness", kOpen);
  accept.value = fields.next("record", parse_register_value);
  return accept;
}

Request read_beat(LineFields& fields) {
  Heartbeat heartbeat{.token = fields.next("token", parse_token)};
  heartbeat.beat = fields.next("beat", parse_small);
  heartbeat.granted = fields.next("ballot", parse_ballot);
  return heartbeat;
}

Request read_read(LineFields& fields) {
  const ReadMode mode = fields.next("read mode", kReadModes);
  return Read{mode == ReadMode::durable, mode == ReadMode::long_queue};
}

Request read_post(LineFields& fields) {
  const PostMode mode = fields.next("post mode", kPostModes);
  return Post{fields.next("ticket", parse_ticket), mode == PostMode::remove,
              mode == PostMode::wait};
}

Request read_fast(LineFields& fields) {
  OpId op{fields.next("operation", parse_id)};
  return Fast{fields.next("ticket", parse_ticket), op};
}

struct KeyVerb {
  std::string_view verb;
  Request (*read)(LineFields&);
  std::optional<std::string> (*parse_name)(std::string_view);
};
// In the order of Request.
constexpr std::array<KeyVerb, 6> kKeyVerbs{{{"prepare", read_prepare, parse_key},
                                            {"accept", read_accept, parse_key},
                                            {"beat", read_beat, parse_name},
                                            {"read", read_read, parse_key},
                                            {"post", read_post, parse_name},
                                            {"fast", read_fast, parse_name}}};

EnterGroup read_enter(LineFields& fields) {
  const std::string_view text = fields.remainder("group");
  auto group = parse_group(text);
  if (!group || group->epoch == Epoch{1}) {
    fields.refuse("group", text);
  }
  return {std::move(group).value_or(Group{})};
}

LoadRecords read_load(LineFields& fields) {
  LoadRecords asked{.where = fields.next("place", parse_where), .records = {}};
  asked.all = fields.next("end marker", kAll);
  const std::string_view text = fields.remainder("list of records");
  auto records = parse_sealed(text);
  if (!records) {
    fields.refuse("list of records", text);
  }
  asked.records = std::move(records).value_or(std::vector<SealedRecord>{});
  return asked;
}

PruneRequest read_prune(LineFields& fields) {
  const Where where = fields.next("place", parse_where);
  const std::string_view text = fields.remainder("step");
  auto step = parse_prune_step(text);
  if (!step) {
    fields.refuse("step", text);
  }
  return {where, std::move(step).value_or(ReadFloor{})};
}

CloseToNewNames read_close(std::string_view verb, LineFields& fields) {
  CloseToNewNames asked{.where = fields.next("place", parse_where)};
  asked.where_to = fields.next("text", parse_where_to);
  asked.handles_floor = verb == "close-pruned";
  return asked;
}

ClientLine read_line(std::string_view verb, LineFields& fields) {
  if (const auto known = std::ranges::find(kKeyVerbs, verb, &KeyVerb::verb);
      known != kKeyVerbs.end()) {
    // All of a server's requests name the same place.
    return KeyRequest{.where = fields.next("place", ParseCache<Where, parse_where>::read),
                      .key = fields.next("lock name", known->parse_name),
                      .request = known->read(fields)};
  }
  if (verb == "beats") {
    return BriefBeats{fields.next("place", parse_where),
                      std::string(fields.remainder("list of heartbeats"))};
  }
  if (verb == "propose") {
    ProposeGroup asked{.group = fields.next("group", parse_id)};
    asked.epoch = fields.next("epoch", parse_epoch);
    asked.members = fields.next("list of members", parse_members);
    return asked;
  }
  if (verb == "activate") {
    ActivateGroup asked{.group = fields.next("group", parse_id)};
    asked.epoch = fields.next("epoch", parse_epoch);
    return asked;
  }
  if (verb == "enter") {
    return read_enter(fields);
  }
  if (verb == "begin") {
    BeginEpoch asked{.group = fields.next("group", parse_id)};
    asked.epoch = fields.next("epoch", parse_epoch);
    return asked;
  }
  if (verb == "sealed") {
    ReadSealed asked{.group = fields.next("group", parse_id)};
    asked.epoch = fields.next("epoch", parse_epoch);
    asked.after = fields.next("lock name", parse_after);
    return asked;
  }
  if (verb == "load") {
    return read_load(fields);
  }
  if (verb == "keys") {
    return ListKeys{fields.next("place", parse_where)};
  }
  if (verb == "prune") {
    return read_prune(fields);
  }
  if (verb == "watch") {
    Watch asked{.where = fields.next("place", parse_where),
                .key = fields.next("lock name", parse_name)};
    asked.client.text = fields.next("client", parse_id);
    return asked;
  }
  if (verb == "unwatch") {
    return Unwatch{fields.next("watch number", parse_line_number)};
  }
  if (verb == "history" || verb == "outcomes") {
    ListHolds asked{.where = fields.next("place", parse_where), .with_outcomes = verb != "history"};
    asked.key = fields.next("lock name", parse_name);
    return asked;
  }
  if (verb == "facts") {
    return AskFacts{};
  }
  if (verb == "quiet") {
    AskQuiet asked{.where = fields.next("place", parse_where)};
    asked.key = fields.next("lock name", parse_name);
    return asked;
  }
  if (verb == "close" || verb == "close-pruned") {
    return read_close(verb, fields);
  }
  if (verb != "ping") {
    fields.refuse("verb", verb);
  }
  return Ping{};
}

void append_asked(std::string& out, const KeyRequest& asked) {
  append(out, asked.brief ? kBrief : "", kKeyVerbs[asked.request.index()].verb, ' ');
  append_where(out, asked.where);
  append(out, ' ', asked.key, ' ');
  append_arguments(out, asked.request, asked.brief);
}

// Returns false if the request must not be marked in this way.
bool set_brief(ClientLine& line, bool brief) {
  if (auto* asked = std::get_if<KeyRequest>(&line)) {
    asked->brief = brief;
    const auto* post = std::get_if<Post>(&asked->request);
    const auto* read = std::get_if<Read>(&asked->request);
    return brief ||
           ((post == nullptr || !post->connected) && (read == nullptr || !read->long_queue));
  }
  auto* watch = std::get_if<Watch>(&line);
  if (watch != nullptr) {
    watch->brief = brief;
  }
  return watch != nullptr || !brief;
}

std::string numbered(std::uint32_t id) {
  std::string line;
  line.reserve(kUsualLineBytes);
  append(line, id, ' ');
  return line;
}

}  // namespace

std::string_view verb_of(const ClientLine& line) {
  constexpr std::array<std::string_view, std::variant_size_v<ClientLine>> kVerbs{
      "",      "propose", "activate", "keys",  "ping",   "watch", "unwatch", "history", "facts",
      "quiet", "close",   "enter",    "begin", "sealed", "load",  "beats",   "prune"};
  const auto* one = std::get_if<KeyRequest>(&line);
  return one != nullptr ? kKeyVerbs[one->request.index()].verb : kVerbs[line.index()];
}

const std::string* lock_of(const ClientLine& line) {
  if (const auto* one = std::get_if<KeyRequest>(&line)) {
    return &one->key;
  }
  if (const auto* listed = std::get_if<ListHolds>(&line)) {
    return &listed->key;
  }
  if (const auto* quiet = std::get_if<AskQuiet>(&line)) {
    return &quiet->key;
  }
  const auto* watched = std::get_if<Watch>(&line);
  return watched != nullptr ? &watched->key : nullptr;
}

bool is_about_all_locks(const ClientLine& line) {
  return std::holds_alternative<ListKeys>(line) || std::holds_alternative<CloseToNewNames>(line) ||
         std::holds_alternative<EnterGroup>(line) || std::holds_alternative<BeginEpoch>(line) ||
         std::holds_alternative<ReadSealed>(line) || std::holds_alternative<LoadRecords>(line) ||
         std::holds_alternative<PruneRequest>(line);
}

std::string request_line(const NumberedRequest& request) {
  std::string line = numbered(request.id);
  std::visit([&](const auto& asked) { append_asked(line, asked); }, request.line);
  INVARIANT(line.size() <= kLineBytesMax);
  return line;
}

void append_arguments(std::string& out, const Request& request, bool brief) {
  if (const auto* post = std::get_if<Post>(&request)) {
    append_rest(out, *post, brief);
  } else if (const auto* read = std::get_if<Read>(&request)) {
    append_rest(out, *read, brief);
  } else {
    std::visit([&](const auto& other) { append_rest(out, other); }, request);
  }
}

void set_request_line(std::string& line, std::uint32_t id, std::string_view where,
                      std::string_view key, const Request& request, std::string_view arguments) {
  line.clear();
  append(line, id, ' ', kBrief, kKeyVerbs[request.index()].verb, ' ', where, ' ', key, ' ',
         arguments);
  if (arguments.empty()) {
    append_arguments(line, request, /*brief=*/true);
  }
  INVARIANT(line.size() <= kLineBytesMax);
}

std::vector<std::string> request_lines(const Where& where, const std::vector<SealedRecord>& records,
                                       const std::function<std::uint32_t()>& number) {
  std::vector<std::string> parts;
  for (const SealedRecord& record : records) {
    add_sealed(parts, record);
  }
  if (parts.empty()) {
    parts.emplace_back("-");
  }
  for (std::string& part : parts) {
    std::string line = numbered(number());
    append_load(line, where, false, part);
    INVARIANT(line.size() <= kLineBytesMax);
    part = std::move(line);
  }
  return parts;
}

std::expected<NumberedRequest, WireError> parse_request_line(std::string_view line) {
  LineFields fields(line);
  const std::uint32_t id = fields.next("request number", parse_line_number);
  const auto refuse = [id](const std::string& why) {
    return std::unexpected(
        WireError{id, "request refused: " + why +
                          "; if the client and server versions differ, upgrade the older one"});
  };
  if (auto why = trouble_with_line(line)) {
    return refuse(*why);
  }
  const auto any = [](std::string_view text) { return std::optional(text); };
  std::string_view verb = fields.next("verb", any);
  const bool brief = verb == "brief";
  if (brief) {
    verb = fields.next("verb", any);
  }
  NumberedRequest request{id, read_line(verb, fields)};
  if (!set_brief(request.line, brief)) {
    fields.refuse("verb", verb);
  }
  if (!fields.finish()) {
    return refuse(fields.problem());
  }
  return request;
}

}  // namespace dexlock
