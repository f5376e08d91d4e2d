// Sits between numbered requests and the input and output of one shell store. It sends writes in
// batches, which share their syncs, and separates notifications from replies.
//
// Invariants:  a request waits only if it is a write, and only until an earlier batch is answered.
// Threads:     none; the owner serializes calls.      Never does: I/O.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace dexlock {

// A notification is this text, followed by the ID of the client that should read its lock.
inline constexpr std::string_view kWakeLine = "0 \"wake\" ";

class ShellStream {
 public:
  // `write` gets one or more lines, without the last newline.
  explicit ShellStream(std::function<void(const std::string&)> write) : write_(std::move(write)) {}

  // Takes `ID VERB ...`. The line may have passed through another stream.
  void send(std::string line);
  // Takes a line from the shell, and returns a notification or a complete line of a reply.
  [[nodiscard]] std::string receive(std::string_view line);

 private:
  void send_batch();

  std::function<void(const std::string&)> write_;
  std::vector<std::string> held_;
  std::vector<std::set<std::string>> batches_;  // These IDs have no reply yet.
  std::string interrupted_;  // A notification has arrived in the middle of this line.
};

}  // namespace dexlock
