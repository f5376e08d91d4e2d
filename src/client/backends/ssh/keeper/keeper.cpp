#include "client/backends/ssh/keeper/keeper.hpp"

#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/post.hpp>
#include <cstdlib>
#include <list>
#include <utility>

#include "client/backends/ssh/keeper/session_finder.hpp"
#include "client/backends/ssh/keeper_place.hpp"
#include "net/line_socket.hpp"
#include "os/platform/clock.hpp"
#include "os/platform/descriptors.hpp"
#include "os/platform/processes.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kKeeperBusyTick{50};
constexpr std::chrono::milliseconds kKeeperQuietTick{1000};
// A caller that leaves this many bytes unread is disconnected.
constexpr std::size_t kUnreadRepliesMax = std::size_t{4} * 1024 * 1024;
// Sessions and lookups need descriptors too. Further callers log in themselves.
constexpr rlim_t kKeeperSpareDescriptors = 256;

ino_t inode_of_socket(const std::filesystem::path& path) {
  struct stat status {};
  return ::lstat(path.c_str(), &status) == 0 ? status.st_ino : 0;
}

class Keeper {
 public:
  Keeper(UniqueFd listener, std::filesystem::path socket, std::chrono::seconds idle)
      : listener_(loop_, listener.release()),
        path_(std::move(socket)),
        idle_(idle),
        finder_(loop_, path_.parent_path(), [this] { advance_soon(); }) {
    ::getrlimit(RLIMIT_NOFILE, &files_);
    files_.rlim_cur = std::min<rlim_t>(files_.rlim_max, std::max<rlim_t>(files_.rlim_cur, 8192));
    ::setrlimit(RLIMIT_NOFILE, &files_);
  }

  void run() {
    advance();
    loop_.run();
    if (inode_of_socket(path_) == inode_) {
      ::unlink(path_.c_str());
    }
  }

 private:
  struct Caller {
    std::unique_ptr<LineSocket> socket;  // This is null once the caller has left.
    KeeperMessageReader reader;
    std::shared_ptr<SessionSearch> search;
    std::shared_ptr<KeptSession> session;
    KeptSession::Client client;
  };

  void advance_soon() {
    if (!std::exchange(is_advance_due_, true)) {
      boost::asio::post(loop_, [this] { advance(); });
    }
  }

  void advance() {
    is_advance_due_ = false;
    await_callers();
    finder_.advance(idle_);
    std::erase_if(callers_, [this](Caller& caller) {
      if (caller.socket && caller.session && caller.session->end) {
        caller.socket->write(keeper_message("end", *caller.session->end));
        drop(caller);
      } else if (caller.socket && caller.socket->unsent() > kUnreadRepliesMax) {
        drop(caller);
      }
      return !caller.socket;
    });
    if (callers_.empty() &&
        (boot_time() >= last_use_ + idle_ || inode_of_socket(path_) != inode_)) {
      loop_.stop();
    }
    timer_.expires_after(finder_.is_searching() ? kKeeperBusyTick : kKeeperQuietTick);
    timer_.async_wait([this](const auto& error) {
      if (!error) {
        advance();
      }
    });
  }

  // If no connection can be accepted, the next attempt comes with the next tick.
  void await_callers() {
    if (std::exchange(is_listening_, true)) {
      return;
    }
    listener_.async_wait(boost::asio::posix::descriptor_base::wait_read, [this](const auto&) {
      is_listening_ = false;
      for (UniqueFd fd;
           (fd = accept_connection(listener_.native_handle(), Blocking::no)).get() >= 0;) {
        add_caller(std::move(fd));
      }
      if (errno == EAGAIN) {
        await_callers();
      }
    });
  }

  void add_caller(UniqueFd fd) {
    boost::asio::generic::stream_protocol::socket socket(loop_);
    boost::system::error_code error;
    if (callers_.size() + kKeeperSpareDescriptors >= files_.rlim_cur || !may_use_keeper(fd.get()) ||
        socket.assign({AF_UNIX, 0}, fd.get(), error)) {
      return;
    }
    std::ignore = fd.release();
    Caller& caller = callers_.emplace_back();
    const auto on_line = [this, &caller](std::string_view line) {
      if (!caller.reader.add(line) && !take(caller, line)) {
        drop(caller);
      }
    };
    caller.socket =
        LineSocket::adopt(loop_, std::move(socket), nullptr,
                          {.on_open = {},
                           .on_line = on_line,
                           .on_sent = {},
                           .on_end = [this, &caller](const auto& /*why*/) { drop(caller); }});
  }

  // Returns false if the caller has to be disconnected.
  bool take(Caller& caller, std::string_view line) {
    if (!caller.search) {
      return line == "open" && open(caller);
    }
    if (line == "wait") {
      if (!caller.session) {
        caller.socket->write(keeper_message("wait", caller.search->progress()));
      }
      return caller.reader.take(caller.search->caller);
    }
    if (!caller.session) {
      return false;
    }
    if (line == "retire" || line == "overdue") {
      (line == "retire" ? caller.session->is_retired : caller.session->is_overdue) = true;
      return true;
    }
    return line == "seen" ? caller.reader.take(caller.session->seen)
                          : caller.session->send(caller.client, line);
  }

  bool open(Caller& caller) {
    const auto search = std::make_shared<SessionSearch>();
    const SshCall& call = search->request.call;
    if (!caller.reader.take(search->request, search->caller) ||
        search->request.protocol != keeper_protocol() ||
        !ssh_argv(call.target, call.options, "true", {})) {
      return false;
    }
    idle_ = std::max(idle_, search->request.idle);
    search->on_found = [this, &caller](const auto& session) { serve(caller, session); };
    finder_.add(caller.search = search);
    advance_soon();
    return true;
  }

  void serve(Caller& caller, const std::shared_ptr<KeptSession>& session) {
    if (!session || !session->has_greeted()) {
      caller.socket->write(session ? keeper_message("end", *session->end) : "direct\n");
      drop(caller);
      return;
    }
    caller.socket->write(keeper_message("session", session->offer(caller.search->began)));
    caller.session = session;
    caller.client =
        session->join([&caller](const std::string& line) { caller.socket->write_line(line); });
  }

  void drop(Caller& caller) {
    if (caller.search) {
      caller.search->on_found = nullptr;
      last_use_ = boot_time();
    }
    if (caller.session) {
      caller.session->leave(caller.client);
    }
    caller.socket.reset();
    advance_soon();
  }

  boost::asio::io_context loop_{1};
  boost::asio::posix::stream_descriptor listener_;
  boost::asio::steady_timer timer_{loop_};
  std::filesystem::path path_;
  ino_t inode_ = inode_of_socket(path_);
  std::chrono::seconds idle_;
  std::chrono::nanoseconds last_use_ = boot_time();
  rlimit files_{};
  bool is_advance_due_ = false;
  bool is_listening_ = false;
  SessionFinder finder_;
  std::list<Caller> callers_;
};

}  // namespace

void serve_as_keeper(UniqueFd listener, const std::filesystem::path& socket,
                     std::chrono::seconds idle) {
  const std::filesystem::path path = std::filesystem::absolute(socket);
  std::ignore = ::chdir("/");
  const char* const programs = std::getenv("PATH");
  own_environment()[0] = nullptr;
  if (programs != nullptr) {
    ::setenv("PATH", programs, 1);  // The script that finishes a login needs this.
  }
  Keeper(std::move(listener), path, idle).run();
}

}  // namespace dexlock
