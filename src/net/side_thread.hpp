// A thread beside an event loop, for what may hang as a disk may: the loop must go on, or leases
// end unrenewed and losses untold. It does what it is given in order, and hands back what is to be
// done on the loop.
//
// Invariants:  nothing is handed back once this is destroyed. What hangs then is left to itself.
// Threads:     the loop's.
#pragma once

#include <boost/asio/execution_context.hpp>
#include <boost/asio/io_context.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <string>

namespace dexlock {

class SideThread {
 public:
  using Answer = std::function<void()>;  // for the loop; may be empty
  using Task = std::function<Answer()>;  // for the thread

  // Throws std::system_error if there is no thread to be had.
  explicit SideThread(boost::asio::io_context& loop);
  ~SideThread();  // what has not been begun is not done any more
  SideThread(const SideThread&) = delete;
  SideThread& operator=(const SideThread&) = delete;

  void put(Task task);
  // In place of what was put under the same `key` and has not been begun. Of too many keys the new
  // ones are passed over.
  void put_latest(const std::string& key, Task task);
  // Hands nothing back from here on. True once all that was put is done, false after `limit`.
  bool finish(std::chrono::milliseconds limit);

 private:
  struct Mailbox;
  static void serve(const std::shared_ptr<Mailbox>& mailbox);

  std::shared_ptr<Mailbox> mailbox_;
};

// The one of this loop for the files of this user and this host. It begins with the first call,
// which may throw as above. The end of the loop waits for it, half a second at most.
[[nodiscard]] SideThread& file_thread(boost::asio::io_context& loop);
// Gives `task` to it; where there is no thread to be had, it is done at once.
void on_file_thread(boost::asio::io_context& loop, SideThread::Task task);

}  // namespace dexlock
