#include "store/overflow_access.hpp"

#include <algorithm>
#include <string_view>
#include <variant>

#include "protocol/record/record.hpp"
#include "protocol/record/ticket_lists.hpp"
#include "store/overflow_queue.hpp"

namespace dexlock {
namespace {

// An entry that cannot be read only costs the order of the queue.
std::string read_overflow(EmbeddedAcceptor& acceptor, const std::string& name) {
  return acceptor.store().aside(overflow_key(name)).value_or("");
}

// Returns the new text.
Result<std::string> post_to_overflow(EmbeddedAcceptor& acceptor, const std::string& name,
                                     const Post& post) {
  std::string text;
  const auto done = acceptor.store().transact(overflow_key(name), [&](const auto&, auto) {
    Storage::Change change;
    change.aside = [&](std::string_view before) {
      text = OverflowQueue(before, acceptor.store().wall_now()).after(post);
      return text;
    };
    return change;
  });
  return done ? Result<std::string>(text) : std::unexpected(done.error());
}

// The table can be empty while others still wait, because a waiter only enters it with its next
// post. The lock has then been passed on by a ticket, or the client is polling or has been refused.
bool may_have_overflow(const Request& request, const Answer& answer) {
  const Record& record = record_of(answer.state);
  const auto* read = std::get_if<Read>(&request);
  return !answer.state.tickets.empty() || answer.verdict == Verdict::held ||
         (read != nullptr && !(read->long_queue && record.is_free())) ||
         std::ranges::any_of(record.holders,
                             [](const Holder& holder) { return holder.ticket.has_value(); });
}

// A ticket that enters the table stays in the overflow queue until it expires or is removed. A
// client that reads one after the other therefore never misses it.
Reply serve_post(EmbeddedAcceptor& acceptor, const Where& where, const std::string& name,
                 const Post& post) {
  std::string text = read_overflow(acceptor, name);
  OverflowQueue queue(text, acceptor.store().wall_now());
  const bool reads_first = !post.remove && !queue.empty();
  Reply reply = acceptor.serve(where, name, reads_first ? Request(Read{}) : Request(post));
  if (const auto* read = std::get_if<Answer>(&reply);
      reads_first && read != nullptr && queue.belongs_in(read->state.tickets, post.ticket)) {
    reply = acceptor.serve(where, name, post);
  }
  auto* answer = std::get_if<Answer>(&reply);
  if (answer == nullptr) {
    return reply;
  }
  const ClientId& client = post.ticket.claim.client;
  const bool overflows = !post.remove && !shows(answer->state.tickets, post.ticket);
  const bool has_expired = queue.empty() && !text.empty();
  if (overflows || (post.remove && queue.has(client)) || has_expired) {
    const auto next = post_to_overflow(acceptor, name, {post.ticket, /*remove=*/!overflows});
    if (!next) {
      return fault_of(next.error());
    }
    text = *next;
    queue = OverflowQueue(text, acceptor.store().wall_now());
  }
  if (overflows && !queue.has(client)) {
    return Fault{FaultKind::busy, "the queue of lock " + name +
                                      " has reached the size limit of this store; this request "
                                      "will join the queue when there is room"};
  }
  queue.show(answer->state, post.remove ? nullptr : &post.ticket);
  return reply;
}

}  // namespace

Reply serve_with_overflow(EmbeddedAcceptor& acceptor, const Where& where, const std::string& name,
                          const Request& request) {
  if (const auto* post = std::get_if<Post>(&request)) {
    return serve_post(acceptor, where, name, *post);
  }
  Reply reply = acceptor.serve(where, name, request);
  if (auto* answer = std::get_if<Answer>(&reply);
      answer != nullptr && may_have_overflow(request, *answer)) {
    const std::string text = read_overflow(acceptor, name);
    OverflowQueue(text, acceptor.store().wall_now()).show(answer->state);
  }
  return reply;
}

}  // namespace dexlock
