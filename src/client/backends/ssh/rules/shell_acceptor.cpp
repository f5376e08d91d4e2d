#include "client/backends/ssh/rules/shell_acceptor.hpp"

#include <algorithm>
#include <utility>

#include "base/escape.hpp"
#include "base/fields.hpp"
#include "base/invariant.hpp"
#include "base/text.hpp"
#include "client/backends/ssh/rules/content_checksum.hpp"
#include "client/backends/ssh/rules/files_floor.hpp"
#include "client/backends/ssh/rules/refused_tools.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/record/record.hpp"
#include "protocol/wire/closed_store.hpp"
#include "protocol/wire/durable_text.hpp"
#include "protocol/wire/line_fields.hpp"

namespace dexlock {
namespace {

// So many lost races in a row mean that something else is wrong.
constexpr std::uint32_t kLostMax = 100;

// Longer is no file name.
constexpr std::size_t kPointerBytesMax = 255;

// Heartbeats of tokens that the value no longer lists follow the record in the content.
constexpr char kPastMark = '~';

std::string beats_of_holders(const Durable& durable, const SoftState& soft) {
  std::string out;
  if (durable.value) {
    for (const Holder& holder : durable.value->holders) {
      const auto at = soft.beats.find(holder.token);
      out += (out.empty() ? "" : "_") + std::to_string(at == soft.beats.end() ? 0 : at->second);
    }
  }
  return out.empty() ? "0" : out;
}

std::string past_beats(const Durable& durable, const SoftState& soft) {
  std::string out;
  for (const auto& [token, beat] : soft.beats) {
    if (!durable.value || durable.value->find(token) == nullptr) {
      out += kPastMark + std::to_string(token.value) + ':' + std::to_string(beat);
    }
  }
  return out;
}

// VERSION.CONTENT.BEATS of the bytes that the store itself allows: it goes into the next line.
std::optional<Fields> parse_pointer(std::string_view text) {
  const auto fits = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_' || c == '-';
  };
  auto parts = split_fields(text, '.', 3);
  if (!parts || parts->size() != 3 || text.size() > kPointerBytesMax ||
      !std::ranges::all_of(*parts, [&](std::string_view part) {
        return !part.empty() && std::ranges::all_of(part, fits);
      })) {
    return std::nullopt;
  }
  return parts;
}

bool read_past_beats(std::string_view text, SoftState& soft) {
  const auto parts = split_fields(text, kPastMark, kPastBeatsMax + 1);
  if (!parts) {
    return false;
  }
  for (std::string_view part : *parts) {
    const auto token = parse_token(take_until(part, ':'));
    const auto beat = parse_number(part, kSmallNumberMax);
    if (!token || !beat) {
      return false;
    }
    soft.beats[*token] = static_cast<std::uint32_t>(*beat);
  }
  return true;
}

bool read_holder_beats(std::string_view text, const Durable& durable, SoftState& soft) {
  const std::size_t holders = durable.value ? durable.value->holders.size() : 0;
  if (text == "0") {  // none has shown life in this epoch
    return true;
  }
  const auto parts = split_fields(text, '_', kFilesHoldersMax);
  if (!parts || (holders > 0 && parts->size() != holders)) {
    return false;
  }
  for (std::size_t i = 0; i < holders; ++i) {
    const auto beat = parse_number((*parts)[i], kSmallNumberMax);
    if (!beat) {
      return false;
    }
    if (*beat > 0) {
      soft.beats[durable.value->holders[i].token] = static_cast<std::uint32_t>(*beat);
    }
  }
  return true;
}

// Returns true if `result` is `= POINTER NAME CONTENT` with a checksum that does not match.
bool fails_checksum(std::string_view result) {
  const auto parts = split_fields(result, ' ', 4);
  const auto pointer = parts && parts->size() == 4 ? parse_pointer((*parts)[1]) : std::nullopt;
  return pointer && !content_is_intact((*pointer)[1], (*parts)[2], (*parts)[3]);
}

}  // namespace

bool asks_for_tickets(const Request& request) {
  const auto* read = std::get_if<Read>(&request);
  const auto* fast = std::get_if<Fast>(&request);
  const auto* prepare = std::get_if<Prepare>(&request);
  const auto* accept = std::get_if<Accept>(&request);
  return (read != nullptr && read->long_queue) || (fast != nullptr && fast->lists_tickets) ||
         (prepare != nullptr && prepare->lists_tickets) ||
         (accept != nullptr && accept->lists_tickets);
}

// Tickets affect only the order, so a damaged one is skipped, and an error is an empty list.
void ShellAcceptor::on_tickets(std::string_view result) {
  tickets_.clear();
  const auto entries = result.starts_with("= ")
                           ? split_fields(result.substr(2), ' ', kTicketsPerReplyMax)
                           : std::nullopt;
  for (std::string_view entry : entries.value_or(Fields())) {
    const ClientId owner{take_until(entry, ':')};
    if (auto ticket = parse_ticket(entry); ticket && ticket->claim.client == owner) {
      tickets_.push_back(std::move(*ticket));
    }
  }
  std::ranges::sort(tickets_, senior);
}

ShellAcceptor::Output ShellAcceptor::start(const Request& request) {
  INVARIANT(asked_ == Asked::nothing);
  request_ = request;
  lost_ = 0;
  has_fresh_floor_ = false;
  has_read_again_ = false;
  if (const auto* post = std::get_if<Post>(&request)) {
    return ask(Asked::post, "T " + place_.key + ' ' + post->ticket.claim.client.text + ' ' +
                                (post->remove ? "-" : ticket_text(post->ticket)));
  }
  if (const auto* read = std::get_if<Read>(&request); read != nullptr || !known_) {
    const bool durable = read != nullptr && read->durable;
    return ask(durable ? Asked::durable_get : Asked::get, (durable ? "D " : "G ") + place_.key);
  }
  return evaluate(false, false);
}

// `fresh`: the known state was told by the store within this request; `durable`: after syncing it.
ShellAcceptor::Output ShellAcceptor::evaluate(bool fresh, bool durable) {
  INVARIANT(known_.has_value());
  Known next = *known_;
  if (auto* fast = std::get_if<Fast>(&*request_); fast != nullptr && fast->lists_tickets) {
    fast->others_wait = !tickets_.empty();
  }
  const Step step = apply(next.durable, next.soft, place_.boot, *request_, floor_);
  verdict_ = step.verdict;
  if (step.durable_changed) {
    const std::size_t holders = next.durable.value ? next.durable.value->holders.size() : 0;
    if (holders > kFilesHoldersMax) {
      return fault(FaultKind::refused, "a plain-file store cannot record more than " +
                                           std::to_string(kFilesHoldersMax) +
                                           " holders of one lock");
    }
    proposed_ = std::move(next);
    return ask(Asked::swap, swap_line());
  }
  if (step.soft_changed) {
    proposed_ = std::move(next);
    return ask(Asked::beat, beat_line());
  }
  if (!fresh) {
    return ask(Asked::get, "G " + place_.key);
  }
  if (step.verdict == Verdict::far && !std::exchange(has_fresh_floor_, true)) {
    asked_ = Asked::floor;  // A higher floor may permit the round.
    return Output{.line = "V " + where_text(place_.where), .reply = std::nullopt};
  }
  const bool acknowledges = step.verdict == Verdict::accepted || step.verdict == Verdict::beating;
  if (acknowledges && !durable) {  // it was there already: is it durable?
    return ask(Asked::durable_get, "D " + place_.key);
  }
  return answer(step.verdict);
}

std::optional<State> ShellAcceptor::listed_state(std::string_view pointer,
                                                 std::string_view content) {
  const std::string result = "= " + std::string(pointer) + ' ' + std::string(content);
  if (fails_checksum(result) || !learn(result)) {
    return std::nullopt;
  }
  return state_of(known_->durable, known_->soft, place_.boot);
}

std::optional<std::string> ShellAcceptor::seen() const {
  // If there are waiters, the next process has to read before it votes, so that it sees them.
  if (!known_ || known_->pointer.starts_with('-') || !tickets_.empty()) {
    return std::nullopt;
  }
  return place_.name + '|' + known_->pointer + '|' + durable_text(known_->durable) +
         past_beats(known_->durable, known_->soft);
}

void ShellAcceptor::recall(std::string_view name, std::string_view seen) {
  const auto parts = split_fields(seen, '|', 3);
  if (parts && parts->size() == 3 && (*parts)[0] == name && asked_ == Asked::nothing) {
    static_cast<void>(learn("= " + std::string((*parts)[1]) + ' ' + place_.name + ' ' +
                            std::string((*parts)[2])));
  }
}

ShellAcceptor::Output ShellAcceptor::on_result(std::string_view result) {
  const Asked asked = std::exchange(asked_, Asked::nothing);
  if (asked == Asked::nothing) {
    return {};
  }
  // A store that has no room for a ticket can still vote.
  if (asked == Asked::post && result.starts_with("! write") &&
      !result.contains("Permission denied")) {
    return ask(Asked::get, "G " + place_.key);
  }
  if (result.starts_with("! ")) {
    return on_trouble(result.substr(2));
  }
  if (asked == Asked::floor) {
    return on_floor(result);
  }
  if (result.starts_with("ok")) {
    if (asked == Asked::swap || asked == Asked::beat) {
      return on_swapped(result.size() > 3 ? result.substr(3) : "");
    }
    if (asked == Asked::post) {
      return ask(Asked::get, "G " + place_.key);
    }
  }
  // A lock that does not exist has no place for a ticket.
  if (asked == Asked::post && result.starts_with('-') && learn(result)) {
    return answer(Verdict::state);
  }
  if (fails_checksum(result) || asked == Asked::post || !learn(result)) {
    return on_invalid_reply(asked, result);
  }
  if (std::holds_alternative<Read>(*request_) || std::holds_alternative<Post>(*request_)) {
    return answer(Verdict::state);
  }
  if (++lost_ > kLostMax) {
    return fault(FaultKind::busy,
                 "too many clients are updating this lock concurrently; try again");
  }
  return evaluate(true, asked == Asked::durable_get);
}

// Other output of the login can garble a reply, so only a repeated read proves damage.
ShellAcceptor::Output ShellAcceptor::on_invalid_reply(Asked asked, std::string_view result) {
  known_.reset();
  const bool was_read = asked == Asked::get || asked == Asked::durable_get;
  if (was_read && !std::exchange(has_read_again_, true)) {
    return ask(asked, (asked == Asked::get ? "G " : "D ") + place_.key);
  }
  if (was_read && fails_checksum(result)) {
    return on_trouble("corrupt fails its checksum");
  }
  return fault(
      was_read ? FaultKind::corrupt : FaultKind::unreachable,
      "its store returned an invalid reply; check " + place_.key + " in the store's directory");
}

ShellAcceptor::Output ShellAcceptor::on_floor(std::string_view result) {
  const auto floor = result.starts_with("= ")
                         ? parse_files_floor(result.substr(2), place_.where.epoch)
                         : std::nullopt;
  floor_ = highest_of(floor_, floor.value_or(floor_));
  return evaluate(true, false);
}

ShellAcceptor::Output ShellAcceptor::on_swapped(std::string_view pointer) {
  INVARIANT(proposed_.has_value());
  known_ = std::exchange(proposed_, std::nullopt);
  known_->pointer = pointer;
  if (!parse_pointer(pointer)) {
    known_.reset();
    return fault(FaultKind::unreachable,
                 "its store returned an invalid acknowledgment; run dex-lock doctor");
  }
  return answer(verdict_);
}

// Takes over `= POINTER NAME CONTENT` or the floor. False for anything else.
bool ShellAcceptor::learn(std::string_view result) {
  known_.reset();
  proposed_.reset();
  if (const auto floor = parse_files_floor(result, place_.where.epoch)) {
    floor_ = *floor;
    known_ = Known{std::string(result), absent_record(place_.where.epoch, floor_), {}};
    return true;
  }
  const auto parts = split_fields(result, ' ', 4);
  if (!parts || parts->size() != 4 || (*parts)[0] != "=" || (*parts)[2] != place_.name) {
    return false;
  }
  const auto pointer = parse_pointer((*parts)[1]);
  const std::string_view content = (*parts)[3];
  const auto mark = content.find(kPastMark);
  const auto durable = parse_durable(content.substr(0, mark));
  if (!pointer || !durable || durable->promised.epoch != place_.where.epoch.value) {
    return false;
  }
  Known known{std::string((*parts)[1]), *durable, {}};
  const bool past_fine =
      mark == std::string_view::npos || read_past_beats(content.substr(mark + 1), known.soft);
  if (!past_fine || !read_holder_beats((*pointer)[2], known.durable, known.soft)) {
    return false;
  }
  known_ = std::move(known);
  return true;
}

std::string ShellAcceptor::swap_line() {
  const std::string content =
      durable_text(proposed_->durable) + past_beats(proposed_->durable, proposed_->soft);
  return "C " + place_.key + ' ' + known_->pointer + ' ' + place_.writer + 'x' +
         std::to_string(++place_.writes) + content_checksum(place_.name, content) + ' ' +
         beats_of_holders(proposed_->durable, proposed_->soft) + ' ' + place_.name + ' ' + content;
}

std::string ShellAcceptor::beat_line() const {
  return "H " + place_.key + ' ' + known_->pointer + ' ' +
         beats_of_holders(proposed_->durable, proposed_->soft);
}

ShellAcceptor::Output ShellAcceptor::ask(Asked asked, std::string line) {
  asked_ = asked;
  line.insert(2, where_text(place_.where) + ' ');
  return Output{.line = std::move(line), .reply = std::nullopt};
}

ShellAcceptor::Output ShellAcceptor::answer(Verdict verdict) {
  State state = state_of(known_->durable, known_->soft, place_.boot);
  state.lists_tickets = asks_for_tickets(*request_);
  if (state.lists_tickets) {
    state.tickets = tickets_;
  }
  return Output{.line = std::nullopt, .reply = Answer{verdict, std::move(state)}};
}

ShellAcceptor::Output ShellAcceptor::fault(FaultKind kind, std::string text) {
  return Output{.line = std::nullopt, .reply = Fault{kind, place_.server + ": " + text}};
}

ShellAcceptor::Output ShellAcceptor::on_trouble(std::string_view reason) {
  known_.reset();
  proposed_.reset();
  const std::string_view word = reason.substr(0, reason.find(' '));
  std::string detail;
  for (const char c : reason.substr(word.size(), 200)) {
    detail += c >= ' ' && c <= '~' ? c : '?';
  }
  if (word == "corrupt") {
    return fault(FaultKind::corrupt, "the files of this lock are damaged (" + place_.key + detail +
                                         "), so this server cannot grant it; do not edit them; " +
                                         "check the disk, then run dex-lock reconfigure");
  }
  if (word == "write" && reason.contains("Permission denied")) {  // The shell uses the C locale.
    return fault(FaultKind::denied,
                 "cannot write its store: permission denied; log in as the user who owns the "
                 "store, or give this user write permission");
  }
  if (word == "write" || word == "sync") {
    return fault(FaultKind::full, "cannot write its store (disk full, or no permission?)" +
                                      (detail == " " ? "" : detail));
  }
  if (auto refusal = refusal_in_reply("! " + std::string(reason))) {
    return fault(FaultKind::denied, *std::move(refusal));
  }
  if (word == "mutex") {
    return fault(FaultKind::busy,
                 "another process has held the file .mutex in its store for 3 seconds; resume or "
                 "end that process on the server");
  }
  if (word == "closed") {
    const std::string_view text = reason.substr(std::min(word.size() + 1, reason.size()));
    Fault closed = closed_to_new_names(unescape_text(text).value_or("elsewhere"));
    return fault(closed.kind, std::move(closed.text));
  }
  if (word == "sealed") {
    return fault(
        FaultKind::not_member,
        "the group's servers have changed since this client connected; run the command again");
  }
  if (word == "worn") {
    return fault(FaultKind::refused,
                 "this lock has been changed two billion times, and the server's shell cannot "
                 "count higher; make its sh a shell with 64-bit arithmetic, such as dash, or "
                 "replace the server with dex-lock reconfigure");
  }
  if (word == "gone") {
    return fault(FaultKind::not_member, "its store was removed or replaced");
  }
  return fault(FaultKind::refused, "its store refused the request:" + detail);
}

}  // namespace dexlock
