#include "net/side_thread.hpp"

#include <boost/asio/post.hpp>
#include <condition_variable>
#include <deque>
#include <map>
#include <system_error>
#include <utility>

#include "os/mutex.hpp"
#include "os/platform/quiet_thread.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kLastFiles{500};
constexpr std::size_t kKeysMax = 4096;
// After its last task, the thread collects those of put_latest() for this long. A program that
// takes one lock after another would otherwise pay for waking it each time.
constexpr std::chrono::milliseconds kCollectingTime{1};

class FileThread final : public boost::asio::execution_context::service {
 public:
  static inline boost::asio::execution_context::id id;

  explicit FileThread(boost::asio::io_context& loop) : service(loop), thread(loop) {}

  SideThread thread;

 private:
  void shutdown() override { thread.finish(kLastFiles); }
};

}  // namespace

// Outlives both threads.
struct SideThread::Mailbox {
  explicit Mailbox(boost::asio::io_context& of) : loop(of) {}

  boost::asio::io_context& loop;
  Mutex mutex;
  std::condition_variable changed;
  std::deque<Task> tasks GUARDED_BY(mutex);
  std::map<std::string, Task> latest GUARDED_BY(mutex);  // each has a task that does it
  bool busy GUARDED_BY(mutex) = false;
  bool collects GUARDED_BY(mutex) = false;
  bool answers GUARDED_BY(mutex) = true;  // else the loop may be gone
  bool closed GUARDED_BY(mutex) = false;
};

SideThread::SideThread(boost::asio::io_context& loop) : mailbox_(std::make_shared<Mailbox>(loop)) {
  start_quiet_thread([mailbox = mailbox_] { serve(mailbox); }).detach();
}

SideThread::~SideThread() {
  const MutexLock lock(mailbox_->mutex);
  mailbox_->answers = false;
  mailbox_->closed = true;
  mailbox_->tasks.clear();
  mailbox_->changed.notify_all();
}

void SideThread::put(Task task) {
  const MutexLock lock(mailbox_->mutex);
  mailbox_->tasks.push_back(std::move(task));
  mailbox_->changed.notify_all();
}

void SideThread::put_latest(const std::string& key, Task task) {
  MutexLock lock(mailbox_->mutex);
  auto& latest = mailbox_->latest;
  if (latest.size() >= kKeysMax && !latest.contains(key)) {
    return;
  }
  if (const auto [entry, is_new] = latest.insert_or_assign(key, std::move(task)); is_new) {
    mailbox_->tasks.emplace_back([mailbox = mailbox_.get(), at = entry] {
      MutexLock taking(mailbox->mutex);
      const Task newest = std::move(mailbox->latest.extract(at).mapped());
      taking.unlock();
      return newest();
    });
    if (!mailbox_->collects) {
      lock.unlock();
      mailbox_->changed.notify_all();
    }
  }
}

bool SideThread::finish(std::chrono::milliseconds limit) {
  MutexLock lock(mailbox_->mutex);
  mailbox_->answers = false;
  mailbox_->changed.notify_all();
  return mailbox_->changed.wait_for(lock, limit, [this]() REQUIRES(mailbox_->mutex) {
    return mailbox_->tasks.empty() && !mailbox_->busy;
  });
}

void SideThread::serve(const std::shared_ptr<Mailbox>& mailbox) {
  while (true) {
    Task task;
    {
      MutexLock lock(mailbox->mutex);
      mailbox->collects = std::exchange(mailbox->busy, false) && mailbox->tasks.empty();
      mailbox->changed.notify_all();
      if (mailbox->collects && !mailbox->closed) {
        mailbox->changed.wait_for(lock, kCollectingTime);
      }
      mailbox->collects = false;
      mailbox->changed.wait(lock, [&]() REQUIRES(mailbox->mutex) {
        return mailbox->closed || !mailbox->tasks.empty();
      });
      if (mailbox->closed) {
        return;
      }
      mailbox->busy = true;
      task = std::move(mailbox->tasks.front());
      mailbox->tasks.pop_front();
    }
    Answer answer = task();
    const MutexLock lock(mailbox->mutex);
    if (answer && mailbox->answers) {
      boost::asio::post(mailbox->loop, std::move(answer));
    }
  }
}

SideThread& file_thread(boost::asio::io_context& loop) {
  return boost::asio::use_service<FileThread>(loop).thread;
}

void on_file_thread(boost::asio::io_context& loop, SideThread::Task task) {
  try {
    file_thread(loop).put(std::move(task));
  } catch (const std::system_error&) {
    if (auto answer = task()) {
      boost::asio::post(loop, std::move(answer));
    }
  }
}

}  // namespace dexlock
