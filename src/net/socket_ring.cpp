#include "net/socket_ring.hpp"

#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <boost/asio/error.hpp>
#include <boost/asio/post.hpp>
#include <cerrno>
#include <cstring>
#include <utility>

namespace dexlock {
namespace {

namespace asio = boost::asio;
using boost::system::error_code;

error_code system_error(int number) { return {number, boost::system::system_category()}; }

}  // namespace

// Its tags are its address, which is even; that of what it sends is odd.
class SocketRing::Stream final : public SocketStream {
 public:
  static constexpr std::uint64_t kSends = 1;
  static constexpr unsigned kRequestsMax = 2;  // of one begin()

  Stream(SocketRing& ring, int fd, User& user) : ring_(ring), user_(user), fd_(fd) {}
  ~Stream() override {
    close({});
    ring_.streams_.erase(this);
  }

  static Stream& of(std::uint64_t tag) { return *reinterpret_cast<Stream*>(tag & ~kSends); }

  void read() override {
    reads_ = true;
    if (!receiving_) {
      ring_.ask(*this);
    }
  }

  void rest() override {
    reads_ = false;
    if (receiving_) {
      ring_.ask(*this);
    }
  }

  void ask_to_write() override {
    writes_ = true;
    ring_.ask(*this);
  }

  bool write(std::string& bytes) override {
    sending_.swap(bytes);
    return false;
  }

  [[nodiscard]] std::size_t unsent() const override { return sending_.size(); }

  // What is under way would keep the connection open; shutdown() ends it. In a forked child that
  // would be the parent's connection.
  void close(std::string_view last) override {
    const int fd = std::exchange(fd_, -1);
    if (fd < 0) {
      return;
    }
    if (sending_.empty() && !last.empty()) {
      ::send(fd, last.data(), last.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    }
    if ((receiving_ || sends_) && ring_.process_ == ::getpid()) {
      ::shutdown(fd, SHUT_RDWR);
    }
    ::close(fd);
  }

  // Something that will call: the ring, or the kernel.
  void hold() {
    if (held_++ == 0) {
      alive_ = user_.shared_from_this();
      ++ring_.busy_;
    }
  }

  void let_go() {
    if (--held_ == 0) {
      if (--ring_.busy_ == 0 && ring_.watching_) {
        ring_.news_->cancel();  // nothing keeps the loop running any more
      }
      const auto last = std::move(alive_);  // with this
    }
  }

  bool ask() { return !std::exchange(asking_, true); }

  // Gives the ring what there is to do.
  void begin(Uring& uring) {
    asking_ = false;
    if (fd_ >= 0 && std::exchange(writes_, false) && sending_.empty()) {
      user_.on_write_turn();
    }
    if (fd_ >= 0 && !sends_ && !sending_.empty()) {
      sends_ = true;
      hold();
      uring.send(fd_, sending_, tag() | kSends);
    }
    if (fd_ >= 0 && reads_ && !receiving_) {
      receiving_ = true;
      hold();
      uring.receive(fd_, tag());
    } else if (fd_ >= 0 && !reads_ && receiving_) {
      uring.cancel(tag());
    }
    let_go();
  }

  void note_sent(int result) {
    sends_ = false;
    failed_ = result < 0 ? -result : 0;
    sending_.erase(0, failed_ != 0 ? std::string::npos : static_cast<std::size_t>(result));
    if (sending_.empty()) {
      sending_.shrink_to_fit();  // Most connections of a server are idle, and need no buffer.
    }
  }

  void tell_sent() {
    if (fd_ >= 0 && !sending_.empty()) {
      ring_.ask(*this);  // the rest
    } else if (fd_ >= 0) {
      user_.on_written(system_error(failed_));
    }
    let_go();
  }

  void tell_received(const Uring::Completion& done) {
    if (done.last()) {
      receiving_ = false;
    }
    if (done.result > 0) {
      if (fd_ >= 0) {
        user_.on_read({}, ring_.uring_->received(done));
      }
    } else if (done.result == 0) {
      fail(asio::error::eof);
    } else if (done.result != -ENOBUFS && done.result != -ECANCELED) {
      fail(system_error(-done.result));
    }
    if (done.has_buffer()) {
      ring_.uring_->give_back(done);
    }
    if (done.last()) {
      if (fd_ >= 0 && reads_) {
        ring_.ask(*this);
      }
      let_go();
    }
  }

  void fail(const error_code& ec) {
    reads_ = false;
    if (fd_ >= 0) {
      user_.on_read(ec, {});
    }
  }

  [[nodiscard]] std::shared_ptr<User> user() const { return user_.shared_from_this(); }

  // Nothing will call any more.
  void forget() {
    held_ = 0;
    const auto last = std::move(alive_);
  }

 private:
  [[nodiscard]] std::uint64_t tag() const { return reinterpret_cast<std::uint64_t>(this); }

  SocketRing& ring_;
  User& user_;
  int fd_;
  std::shared_ptr<User> alive_;  // while it is held
  unsigned held_ = 0;
  bool asking_ = false;
  bool reads_ = false;      // the user wants bytes
  bool receiving_ = false;  // the kernel does
  bool writes_ = false;     // the user wants a turn
  bool sends_ = false;      // the kernel does
  int failed_ = 0;
  std::string sending_;
};

asio::execution_context::id SocketRing::id;

SocketRing& SocketRing::of(asio::io_context& loop) { return asio::use_service<SocketRing>(loop); }

SocketRing::SocketRing(asio::io_context& loop)
    : asio::execution_context::service(loop), loop_(loop) {}

SocketRing::~SocketRing() = default;

Result<void> SocketRing::begin() {
  if (uring_) {
    return {};
  }
  auto uring = Uring::open();
  if (!uring) {
    return std::unexpected(uring.error());
  }
  const int news = ::fcntl((*uring)->descriptor(), F_DUPFD_CLOEXEC, 0);
  if (news < 0) {
    return fail(Errc::io, std::strerror(errno));
  }
  uring_ = std::move(*uring);
  news_.emplace(loop_, news);
  process_ = ::getpid();
  return {};
}

std::unique_ptr<SocketStream> SocketRing::take(Socket& socket, SocketStream::User& user) {
  if (!uring_) {
    return nullptr;
  }
  error_code ignored;
  socket.native_non_blocking(false, ignored);  // the ring waits instead of being refused
  auto stream = std::make_unique<Stream>(*this, socket.release(ignored), user);
  streams_.insert(stream.get());
  return stream;
}

void SocketRing::ask(Stream& stream) {
  if (uring_ && stream.ask()) {
    stream.hold();
    asking_.push_back(&stream);
    look_soon();
  }
}

void SocketRing::look_soon() {
  if (!std::exchange(looking_, true)) {
    asio::post(loop_, [this] {
      looking_ = false;
      look();
    });
  }
}

void SocketRing::look() {
  if (!uring_) {
    return;
  }
  asked_.swap(asking_);
  bool works = true;
  for (Stream* stream : asked_) {
    works = works && (uring_->has_room(Stream::kRequestsMax) || exchange());
    if (works) {
      stream->begin(*uring_);
    }
  }
  asked_.clear();
  if (!works || (uring_->has_work() && !exchange())) {
    break_off();
    return;
  }
  const bool received = std::ranges::any_of(
      done_, [](const Uring::Completion& done) { return (done.tag & Stream::kSends) == 0; });
  tell();
  if (received || uring_->has_work()) {
    look_soon();
  } else {
    watch();
  }
}

// Who is told of something may close any connection, whose last words leave only if all before them
// is known to have left.
bool SocketRing::exchange() {
  const std::size_t known = done_.size();
  const bool works = uring_->exchange(done_);
  for (std::size_t i = known; i < done_.size(); ++i) {
    if ((done_[i].tag & Stream::kSends) != 0) {
      Stream::of(done_[i].tag).note_sent(done_[i].result);
    }
  }
  return works;
}

void SocketRing::tell() {
  for (const Uring::Completion& done : done_) {
    if ((done.tag & Stream::kSends) != 0) {
      Stream::of(done.tag).tell_sent();
    } else {
      Stream::of(done.tag).tell_received(done);
    }
  }
  done_.clear();
}

void SocketRing::watch() {
  if (busy_ > 0 && !std::exchange(watching_, true)) {
    news_->async_wait(asio::posix::stream_descriptor::wait_read, [this](const error_code&) {
      watching_ = false;
      look();
    });
  }
}

// The kernel has refused the ring itself: its connections are lost, those that come go by the
// reactor.
void SocketRing::break_off() {
  news_.reset();  // it would keep the loop running
  const auto broken = std::move(uring_);
  for (const auto& [stream, user] : all()) {
    stream->fail(asio::error::connection_aborted);
    stream->close({});
    stream->forget();
  }
  done_.clear();
}

// The loop is being destroyed. What is under way ends with the connections, and is waited for.
void SocketRing::shutdown() {
  const auto streams = all();
  for (const auto& [stream, user] : streams) {
    stream->close({});
  }
  if (uring_ && process_ == ::getpid() && exchange()) {
    tell();
  }
  uring_.reset();
  news_.reset();
  for (const auto& [stream, user] : streams) {
    stream->forget();
  }
}

std::vector<std::pair<SocketRing::Stream*, std::shared_ptr<SocketStream::User>>> SocketRing::all()
    const {
  std::vector<std::pair<Stream*, std::shared_ptr<SocketStream::User>>> streams;
  for (Stream* stream : streams_) {
    streams.emplace_back(stream, stream->user());
  }
  return streams;
}

}  // namespace dexlock
