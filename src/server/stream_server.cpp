#include "server/stream_server.hpp"

#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "os/write_all.hpp"
#include "protocol/wire/line_fields.hpp"
#include "server/line_server.hpp"
#include "server/wake_fifos.hpp"
#include "server/watches.hpp"
#include "store/embedded_store.hpp"
#include "store/overflow_access.hpp"

namespace dexlock {
namespace {

constexpr int kEnded = 0;
constexpr int kFailed = 74;

// What one read takes at most; requests that came together are answered together.
constexpr std::size_t kReadBytes = 64 * 1024;

constexpr std::size_t kStreamWatchesMax = 4096;

// The watches of the one connection. Other processes change the locks, so a FIFO reports when.
class StreamWatches {
 public:
  StreamWatches(std::filesystem::path store, EmbeddedAcceptor& acceptor)
      : store_(std::move(store)), acceptor_(acceptor) {}

  // Call this before the request is answered, so that no later change is missed.
  void note(const NumberedRequest& request) {
    const auto* watch = std::get_if<Watch>(&request.line);
    if (watch != nullptr && watches_.add({0, request.id}, *watch)) {
      fifos_[wake_fifo(store_, watch->key)].watches.insert_or_assign(request.id, *watch);
    } else if (const auto* unwatch = std::get_if<Unwatch>(&request.line)) {
      watches_.remove({0, unwatch->watch});
      for (auto& [path, fifo] : fifos_) {
        fifo.watches.erase(unwatch->watch);
      }
      std::erase_if(fifos_, [](const auto& entry) { return entry.second.watches.empty(); });
    }
    for (auto& [path, fifo] : fifos_) {
      if (fifo.reader.get() < 0) {
        fifo.reader = await_wake(path);
      }
    }
  }

  // Call this after the request is answered.
  void announce(const NumberedRequest& request) const {
    const auto* one = std::get_if<KeyRequest>(&request.line);
    if (one != nullptr && (std::holds_alternative<Accept>(one->request) ||
                           std::holds_alternative<Fast>(one->request))) {
      wake_readers(wake_fifo(store_, one->key));
    }
  }

  // Waits until `in` is readable or a lock has changed. Appends the notifications to `lines`, and
  // returns true if `in` is readable.
  bool wait(int in, std::string& lines) {
    std::vector<pollfd> ready{{.fd = in, .events = POLLIN, .revents = 0}};
    for (const auto& [path, fifo] : fifos_) {
      ready.push_back({.fd = fifo.reader.get(), .events = POLLIN, .revents = 0});
    }
    ::poll(ready.data(), ready.size(), -1);
    for (auto at = ready.begin(); auto& [path, fifo] : fifos_) {
      if ((++at)->revents != 0) {
        fifo.reader = await_wake(path);
        lines += notifications(fifo);
      }
    }
    return ready.front().revents != 0;
  }

 private:
  struct Fifo {
    UniqueFd reader;
    std::map<std::uint32_t, Watch> watches;
  };

  std::string notifications(const Fifo& fifo) {
    std::string lines;
    std::set<std::string_view> read;
    for (const auto& [id, watch] : fifo.watches) {
      if (!read.insert(watch.key).second) {
        continue;
      }
      const Reply reply = serve_with_overflow(acceptor_, watch.where, watch.key, Read{});
      if (const auto* answer = std::get_if<Answer>(&reply)) {
        for (const Watches::Id& told : watches_.concerned(watch.key, answer->state, no_queues_)) {
          lines += reply_line({told.second, *answer}) + '\n';
        }
      }
    }
    return lines;
  }

  std::filesystem::path store_;
  EmbeddedAcceptor& acceptor_;
  Watches watches_{kStreamWatchesMax, kStreamWatchesMax};
  WaitQueues no_queues_{{}};
  std::map<std::filesystem::path, Fifo> fifos_;
};

std::string answer_line(LineServer& server, StreamWatches& watches, std::string_view line) {
  const auto request = parse_request_line(line);
  if (!request) {
    return reply_line(refusal(request.error())) + '\n';
  }
  watches.note(*request);
  std::string reply = server.answer(*request);
  watches.announce(*request);
  return reply;
}

int serve_lines(LineServer& server, StreamWatches& watches, int in, int out) {
  std::string buffer;
  std::string chunk(kReadBytes, '\0');
  bool skipping = false;  // the rest of a line that is too long
  for (std::string replies; write_all(out, std::exchange(replies, {}));) {
    if (!watches.wait(in, replies)) {
      continue;
    }
    const ssize_t got = ::read(in, chunk.data(), chunk.size());
    if (got < 0 && (errno == EINTR || errno == EAGAIN)) {
      continue;
    }
    if (got <= 0) {
      return got == 0 ? kEnded : kFailed;
    }
    buffer.append(chunk, 0, static_cast<std::size_t>(got));
    std::size_t from = 0;
    for (std::size_t end = 0; (end = buffer.find('\n', from)) != std::string::npos;
         from = end + 1) {
      if (!std::exchange(skipping, false)) {
        replies += answer_line(server, watches, std::string_view(buffer).substr(from, end - from));
      }
    }
    buffer.erase(0, from);
    if (buffer.size() > kLineBytesMax) {
      replies += skipping ? "" : server.answer(buffer);
      skipping = true;
      buffer.clear();
    }
  }
  return kEnded;  // The client has closed the connection.
}

}  // namespace

int serve_streams(const std::filesystem::path& path, int in, int out) {
  auto store = EmbeddedStore::open({.path = path});
  if (!store) {
    write_all(out, trouble_line(store.error()));
    return kFailed;
  }
  EmbeddedAcceptor acceptor(*store, false);
  LineServer server(acceptor);
  const LineServer::Greeted greeted = server.greet(path);
  if (!write_all(out, greeted.line)) {
    return kEnded;
  }
  StreamWatches watches(path, acceptor);
  return greeted.usable ? serve_lines(server, watches, in, out) : kFailed;
}

}  // namespace dexlock
