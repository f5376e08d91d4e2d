#include "protocol/wire/reply_line.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <tuple>
#include <utility>

#include "base/fields.hpp"
#include "base/invariant.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/wire/durable_text.hpp"
#include "protocol/wire/line_fields.hpp"
#include "protocol/wire/parse_cache.hpp"
#include "protocol/wire/sealed_text.hpp"
#include "protocol/wire/soft_lists.hpp"

namespace dexlock {
namespace {

constexpr EnumWords<Verdict, 12> kVerdicts({"promise", "accepted", "beating", "state", "low", "far",
                                            "held", "alive", "fenced", "behind", "gone",
                                            "two-values"});
constexpr EnumWords<FaultKind, 7> kFaults({"unreachable", "not-member", "corrupt", "full", "busy",
                                           "refused", "denied"});
constexpr EnumWords<bool, 2> kMore({"end", "more"});
enum class Follows { nothing, more, part };
constexpr EnumWords<Follows, 3> kFollows({"end", "more", "part"});

constexpr std::size_t kNumberBytesMax = 10;
// A name takes at least two bytes, so a line never has more of them.
constexpr std::size_t kNamesMax = kLineBytesMax / 2;
constexpr std::size_t kNamesBytesMax = kLineBytesMax - kNumberBytesMax - sizeof(" keys more");

// What stands in the line besides tickets, at the most.
static_assert(kNumberBytesMax + sizeof(" two-values ") + kDurableBytesMax + 1 + kBootIdBytesMax +
                  1 + kBeatsMax * sizeof("9223372036854775807:2147483647") + 2 <=
              kLineBytesMax);

// Writing.

// The replies about a contended lock mostly repeat the parts of the previous one, and comparing a
// part is much cheaper than formatting it. Each result is valid until the next call for that part.
class RecentStateTexts {
 public:
  std::string_view durable(const State& state) {
    // A record that several values share never changes, so its address identifies it.
    const auto key = [](const auto& one) {
      return std::tuple(one.promised, one.fence, one.accepted, one.open, one.copied, &*one.value);
    };
    if (durable_text_.empty() || key(state) != key(durable_)) {
      durable_ = {.promised = state.promised,
                  .fence = state.fence,
                  .accepted = state.accepted,
                  .open = state.open,
                  .copied = state.copied,
                  .value = state.value};
      durable_text_.clear();
      append_durable(durable_text_, state);
    }
    return durable_text_;
  }

  std::string_view beats(const Beats& beats) {
    if (beats != beats_) {
      beats_ = beats;
      beats_text_ = beats_text(beats);
    }
    return beats_text_;
  }

  std::string_view tickets(const std::vector<Ticket>& tickets) {
    if (tickets != tickets_) {
      tickets_ = tickets;
      tickets_text_ = tickets_text(tickets);
    }
    return tickets_text_;
  }

 private:
  Durable durable_;
  Beats beats_;
  std::vector<Ticket> tickets_;
  std::string durable_text_;
  std::string beats_text_ = "-";
  std::string tickets_text_ = "-";
};

// `out` is at most kLineBytesMax bytes long then.
void append_reply(std::string& out, const Answer& answer) {
  const State& state = answer.state;
  INVARIANT(!state.boot.text.empty());
  thread_local RecentStateTexts recent;
  append(out, kVerdicts[answer.verdict], ' ', recent.durable(state), ' ', state.boot.text, ' ',
         recent.beats(state.beats), ' ');
  INVARIANT(out.size() < kLineBytesMax);
  const std::string summary = state.queue ? ' ' + summary_text(*state.queue) : "";
  const std::size_t room = kLineBytesMax - std::min(kLineBytesMax, out.size() + summary.size());
  std::string_view tickets = recent.tickets(state.tickets);
  std::string shortened;
  if (tickets.size() > room) {
    shortened = tickets_text(state.tickets, room);
    tickets = shortened;
  }
  append(out, tickets, tickets == "-" ? "" : summary);
}

void append_reply(std::string& out, const Fault& fault) {
  std::string text = fault.text.substr(0, kFaultBytesMax);
  std::ranges::replace_if(
      text, [](char c) { return c < ' ' || c > '~'; }, '?');
  append(out, "fault ", kFaults[fault.kind], ' ', text.empty() ? "-" : text);
}

void append_reply(std::string& out, const GroupStands& stands) {
  append(out, "group ", stands.group, ' ', stands.epoch.value, ' ', members_text(stands.members));
}

void append_reply(std::string& out, const Activated& activated) {
  append(out, "active ", where_text(activated.where));
}

void append_reply(std::string& out, const Keys& keys) {
  append(out, "keys ", kMore[keys.more], ' ');
  for (std::size_t i = 0; i < keys.names.size(); ++i) {
    append(out, i == 0 ? "" : ",", keys.names[i]);
  }
  append(out, keys.names.empty() ? "-" : "");
}

void append_reply(std::string& out, const Pong&) { append(out, "pong"); }

void append_reply(std::string& out, const PastHolds& past) {
  append(out, "history ", past_holds_text(past.holds));
}

void append_reply(std::string& out, const ServerFacts& facts) {
  append(out, "facts ", facts_text(facts));
}

void append_reply(std::string& out, const Quiet& quiet) {
  append(out, "quiet ",
         std::clamp<std::int64_t>(quiet.time.count(), 0, std::int64_t{kSmallNumberMax}));
}

void append_reply(std::string& out, const SealedRecords& sealed) {
  const Follows follows = sealed.part   ? Follows::part
                          : sealed.more ? Follows::more
                                        : Follows::nothing;
  append(out, "sealed ", kFollows[follows], ' ', sealed_text(sealed.records));
}

void append_reply(std::string& out, const BeatsNoted& noted) { append(out, "noted ", noted.marks); }

void append_reply(std::string& out, const PruneReply& reply) {
  append(out, "pruned ", prune_reply_text(reply));
}

// Reading.

std::optional<std::string> parse_marks(std::string_view text) {
  const auto is_mark = [](char c) { return c == BeatsNoted::kYes || c == BeatsNoted::kNo; };
  return std::ranges::all_of(text, is_mark) ? parse_word(text) : std::nullopt;
}

std::optional<std::vector<std::string>> parse_names(std::string_view text) {
  const auto parse_name = [](std::string_view name) {
    return LockName::parse(name) ? std::optional<std::string>(name) : std::nullopt;
  };
  auto names =
      text.size() > kNamesBytesMax ? std::nullopt : parse_list(text, kNamesMax, parse_name);
  const bool is_sorted =
      names && std::ranges::adjacent_find(*names, std::greater_equal()) == names->end();
  return is_sorted ? std::move(names) : std::nullopt;
}

State read_state(LineFields& fields) {
  Durable durable = fields.next("record", ParseCache<Durable, parse_durable>::read);
  State state{.promised = durable.promised,
              .fence = durable.fence,
              .accepted = durable.accepted,
              .open = durable.open,
              .copied = durable.copied,
              .value = std::move(durable.value)};
  state.boot = fields.next("boot id", parse_boot);
  state.beats = fields.next("list of heartbeats", ParseCache<Beats, parse_beats>::read);
  state.tickets = fields.next("list of waiters",
                              ParseCache<std::vector<Ticket>, parse_tickets, kLineBytesMax>::read);
  if (fields.has_more() && !state.tickets.empty()) {
    state.queue = fields.next("queue summary", parse_summary);
  }
  return state;
}

Fault read_fault(LineFields& fields) {
  Fault fault{.kind = fields.next("error type", kFaults)};
  const std::string_view text = fields.remainder("error message");
  if (text.size() > kFaultBytesMax) {
    fields.refuse_too_long("the server's error message", kFaultBytesMax);
  }
  fault.text = text == "-" ? "" : text;
  return fault;
}

ServerFacts read_facts(LineFields& fields) {
  const std::string_view text = fields.remainder("facts");
  auto facts = parse_facts(text);
  if (!facts) {
    fields.refuse("list of facts", text);
  }
  return facts.value_or(ServerFacts{});
}

SealedRecords read_sealed(LineFields& fields) {
  const Follows follows = fields.next("end marker", kFollows);
  const std::string_view text = fields.remainder("list of records");
  auto records = parse_sealed(text);
  if (!records) {
    fields.refuse("list of records", text);
  }
  return {std::move(records).value_or(std::vector<SealedRecord>{}), follows == Follows::more,
          follows == Follows::part};
}

PruneReply read_pruned(LineFields& fields) {
  const std::string_view text = fields.remainder("result of pruning");
  auto reply = parse_prune_reply(text);
  if (!reply) {
    fields.refuse("result of pruning", text);
  }
  return std::move(reply).value_or(PruneReply{});
}

// Nothing for a word nobody knows.
std::optional<ServerReply> read_reply(std::string_view word, LineFields& fields) {
  if (const auto verdict = kVerdicts(word)) {
    return Answer{*verdict, read_state(fields)};
  }
  if (word == "fault") {
    return read_fault(fields);
  }
  if (word == "group") {
    GroupStands stands{.group = fields.next("group", parse_id)};
    stands.epoch = fields.next("epoch", parse_epoch);
    stands.members = fields.next("list of members", parse_members);
    return stands;
  }
  if (word == "active") {
    return Activated{fields.next("place", parse_where)};
  }
  if (word == "keys") {
    const bool more = fields.next("end marker", kMore);
    return Keys{fields.next("list of names", parse_names), more};
  }
  if (word == "sealed") {
    return read_sealed(fields);
  }
  if (word == "noted") {
    return BeatsNoted{fields.next("list of heartbeat results", parse_marks)};
  }
  if (word == "pruned") {
    return read_pruned(fields);
  }
  if (word == "pong") {
    return Pong{};
  }
  if (word == "history") {
    return PastHolds{fields.next("lock history", parse_past_holds)};
  }
  if (word == "facts") {
    return read_facts(fields);
  }
  if (word == "quiet") {
    return Quiet{std::chrono::milliseconds(fields.next("time", parse_small))};
  }
  return std::nullopt;
}

}  // namespace

std::string reply_line(const NumberedReply& reply) {
  std::string line;
  line.reserve(kUsualLineBytes);
  append(line, reply.id, ' ');
  std::visit([&](const auto& said) { append_reply(line, said); }, reply.reply);
  INVARIANT(line.size() <= kLineBytesMax);
  return line;
}

std::string answer_line(std::uint32_t id, Verdict verdict, const StateTexts& state) {
  std::string line;
  append(line, id, ' ', kVerdicts[verdict], ' ', state.durable, ' ', state.boot, ' ', state.beats,
         ' ', state.tickets, '\n');
  if (line.size() > kLineBytesMax) {
    line.clear();
  }
  return line;
}

std::string sealed_lines(std::uint32_t id, const std::vector<std::string>& parts, bool more) {
  std::string out;
  for (const std::string& part : parts) {
    const bool last = &part == &parts.back();
    append(out, id, " sealed ",
           kFollows[!last  ? Follows::part
                    : more ? Follows::more
                           : Follows::nothing],
           ' ', part, '\n');
  }
  return out.empty() ? reply_line({id, SealedRecords{}}) + '\n' : out;
}

std::expected<NumberedReply, WireError> parse_reply_line(std::string_view line) {
  LineFields fields(line);
  const std::uint32_t id = fields.next("number", parse_small);
  const auto refuse = [id](const std::string& why) {
    return std::unexpected(
        WireError{id, "invalid reply: " + why +
                          "; if the client and server versions differ, upgrade the older one"});
  };
  if (auto why = trouble_with_line(line)) {
    return refuse(*why);
  }
  const std::string word = fields.next("kind of reply", parse_word);
  auto said = read_reply(word, fields);
  if (!said) {
    fields.refuse("kind of reply", word);
  }
  if (!fields.finish()) {
    return refuse(fields.problem());
  }
  return NumberedReply{id, std::move(*said)};
}

std::string_view outcome_of(std::string_view reply_line) {
  constexpr std::string_view kFault = "fault ";
  std::string_view rest = reply_line.substr(std::min(reply_line.find(' ') + 1, reply_line.size()));
  if (rest.starts_with(kFault)) {
    rest.remove_prefix(kFault.size());
  }
  return {rest.begin(), std::ranges::find_if(rest, [](char c) { return c == ' ' || c == '\n'; })};
}

NumberedReply refusal(const WireError& error) {
  return NumberedReply{error.id, Fault{FaultKind::refused, error.text}};
}

std::vector<Keys> keys_in_lines(std::vector<std::string> names) {
  std::ranges::sort(names);
  const auto repeated = std::ranges::unique(names);
  names.erase(repeated.begin(), repeated.end());
  std::vector<Keys> lines(1);
  std::size_t bytes = 0;
  for (std::string& name : names) {
    const std::size_t more_bytes = name.size() + 1;  // with a comma
    if (bytes + more_bytes > kNamesBytesMax) {
      lines.back().more = true;
      lines.emplace_back();
      bytes = 0;
    }
    bytes += more_bytes;
    lines.back().names.push_back(std::move(name));
  }
  return lines;
}

}  // namespace dexlock
