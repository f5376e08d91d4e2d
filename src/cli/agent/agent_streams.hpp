// The lines that go in and out of `dex-lock agent`.
//
// Threads:     one.
// Never does:  wait, but for a read() that poll() has called for; change the mode of a descriptor,
//              which others may use, too.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <string>
#include <string_view>

namespace dexlock {

inline constexpr std::size_t kAgentLineMax = 65'536;  // bytes, as docs/reference/agent.md says

class AgentInput {
 public:
  // A line without its newline, and its number; `text` is null if it was too long.
  using Take = std::function<void(std::size_t number, const std::string* text)>;

  explicit AgentInput(int fd) : fd_(fd) {}

  // Reads once. False: there will be no more.
  [[nodiscard]] bool read(const Take& take);

 private:
  void add(std::string_view part);

  int fd_;
  std::size_t number_ = 1;
  std::string line_;
  bool too_long_ = false;
};

class AgentOutput {
 public:
  explicit AgentOutput(int fd) : fd_(fd) {}

  // This is called just before a line is written, and may bring the line up to date.
  using Refresh = std::function<void(std::string& line)>;

  void put(std::string_view line, Refresh refresh = {});
  // The line goes ahead of those from put(). Call this only while has_room_ahead() is true.
  void put_ahead(std::string_view line);
  [[nodiscard]] bool has_room_ahead() const;
  // So much waits that only what must be said should be added.
  [[nodiscard]] bool full() const;
  [[nodiscard]] bool empty() const {
    return writing_.empty() && ahead_.empty() && backlog_.empty();
  }
  // As much as is taken at once.
  void write();
  // Nobody reads it any more: nothing is kept for them.
  [[nodiscard]] bool closed() const { return closed_; }

 private:
  struct Part {
    std::string text;  // These are whole lines, without the last newline.
    Refresh refresh;
  };

  void take_next_parts();

  int fd_;
  std::string writing_;
  std::size_t written_ = 0;  // of it
  std::string ahead_;
  std::deque<Part> backlog_;
  std::size_t backlog_bytes_ = 0;
  bool closed_ = false;
};

}  // namespace dexlock
