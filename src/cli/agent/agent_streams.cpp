#include "cli/agent/agent_streams.hpp"

#include <limits.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

namespace dexlock {
namespace {

// Room for the answers to some ten thousand requests that are written before any is read.
constexpr std::size_t kOutputMax = 8 * 1024 * 1024;
// A line that goes ahead waits for about this many bytes of other lines.
constexpr std::size_t kPartBytes = 4 * 1024;

}  // namespace

void AgentInput::add(std::string_view part) {
  too_long_ = too_long_ || line_.size() + part.size() > kAgentLineMax;
  if (too_long_) {
    line_.clear();
  } else {
    line_ += part;
  }
}

bool AgentInput::read(const Take& take) {
  std::array<char, kAgentLineMax> bytes;
  const ssize_t got = ::read(fd_, bytes.data(), bytes.size());
  if (got <= 0) {
    return got < 0 && (errno == EINTR || errno == EAGAIN);
  }
  std::string_view left(bytes.data(), static_cast<std::size_t>(got));
  for (auto end = left.find('\n'); end != std::string_view::npos; end = left.find('\n')) {
    add(left.substr(0, end));
    left.remove_prefix(end + 1);
    take(number_, too_long_ ? nullptr : &line_);
    ++number_;
    line_.clear();
    too_long_ = false;
  }
  add(left);
  return true;
}

void AgentOutput::put(std::string_view line, Refresh refresh) {
  if (closed_) {
    return;
  }
  backlog_bytes_ += line.size() + 1;
  if (refresh || backlog_.empty() || backlog_.back().refresh ||
      backlog_.back().text.size() >= kPartBytes) {
    backlog_.push_back({std::string(line), std::move(refresh)});
  } else {
    backlog_.back().text.append(1, '\n').append(line);
  }
}

void AgentOutput::put_ahead(std::string_view line) {
  if (!closed_) {
    ahead_.append(line).append(1, '\n');
  }
}

bool AgentOutput::has_room_ahead() const { return ahead_.size() < kPartBytes; }

bool AgentOutput::full() const { return backlog_bytes_ > kOutputMax; }

// Both queues get a share, so neither can keep the other from being written.
void AgentOutput::take_next_parts() {
  writing_.swap(ahead_);
  const std::size_t enough = writing_.size() + kPartBytes;
  while (!backlog_.empty() && writing_.size() < enough) {
    Part part = std::move(backlog_.front());
    backlog_.pop_front();
    backlog_bytes_ -= part.text.size() + 1;
    if (part.refresh) {
      part.refresh(part.text);
    }
    writing_.append(part.text).append(1, '\n');
  }
}

void AgentOutput::write() {
  while (!empty()) {
    pollfd to{.fd = fd_, .events = POLLOUT, .revents = 0};
    if (::poll(&to, 1, 0) <= 0) {
      break;
    }
    if (writing_.empty()) {
      take_next_parts();
    }
    // Where poll() sees room, so much fits for sure.
    const std::size_t size = std::min<std::size_t>(writing_.size() - written_, PIPE_BUF);
    const ssize_t done = ::write(fd_, writing_.data() + written_, size);
    if (done < 0 && errno != EINTR && errno != EAGAIN) {
      closed_ = true;
      ahead_.clear();
      backlog_.clear();
      backlog_bytes_ = 0;
    }
    written_ += done < 0 ? 0 : static_cast<std::size_t>(done);
    if (closed_ || written_ == writing_.size()) {
      writing_.clear();
      written_ = 0;
    }
  }
}

}  // namespace dexlock
