#include "os/platform/uring.hpp"

#include <liburing.h>
#include <sys/mman.h>

#include <array>
#include <cstring>

namespace dexlock {
namespace {

constexpr unsigned kRequests = 256;
constexpr unsigned kCompletions = 4'096;  // beyond that the kernel keeps them on a list of its own
constexpr unsigned kBuffers = 512;
constexpr std::size_t kBufferBytes = 2'048;
constexpr std::uint16_t kGroup = 0;   // of buffers
constexpr std::uint64_t kNobody = 0;  // whose completions are passed over

std::unexpected<Error> refused(int error) { return fail(Errc::io, std::strerror(error)); }

}  // namespace

// Shared with the kernel, and not copied by fork().
struct Uring::Memory {
  std::array<io_uring_buf, kBuffers> offered;  // its first one holds the tail, too
  std::array<std::array<char, kBufferBytes>, kBuffers> buffers;

  [[nodiscard]] io_uring_buf_ring* ring() {
    return reinterpret_cast<io_uring_buf_ring*>(offered.data());
  }
  void offer(unsigned number) {
    io_uring_buf_ring_add(ring(), buffers[number].data(), kBufferBytes,
                          static_cast<unsigned short>(number), io_uring_buf_ring_mask(kBuffers), 0);
    io_uring_buf_ring_advance(ring(), 1);
  }
};

// What has come is taken in at the next system call of any kind, so that most of it costs none of
// its own. (With IORING_SETUP_DEFER_TASKRUN the descriptor would not tell of it.)
Result<std::unique_ptr<Uring>> Uring::open() {
  std::unique_ptr<Uring> made(new Uring);
  io_uring_params params{};
  params.flags = IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_COOP_TASKRUN |
                 IORING_SETUP_TASKRUN_FLAG | IORING_SETUP_CQSIZE;
  params.cq_entries = kCompletions;
  if (const int done = io_uring_queue_init_params(kRequests, made->ring_.get(), &params);
      done < 0) {
    return refused(-done);
  }
  made->made_ = true;
  void* memory =
      ::mmap(nullptr, sizeof(Memory), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) {
    return refused(errno);
  }
  made->memory_ = static_cast<Memory*>(memory);
  io_uring_buf_reg group{};
  group.ring_addr = reinterpret_cast<std::uint64_t>(made->memory_->ring());
  group.ring_entries = kBuffers;
  group.bgid = kGroup;
  if (const int done = io_uring_register_buf_ring(made->ring_.get(), &group, 0); done < 0) {
    return refused(-done);
  }
  for (unsigned i = 0; i < kBuffers; ++i) {
    made->memory_->offer(i);
  }
  return made;
}

Uring::Uring() : ring_(std::make_unique<io_uring>()) {}

Uring::~Uring() {
  if (made_) {
    io_uring_queue_exit(ring_.get());
  }
  if (memory_ != nullptr) {
    ::munmap(memory_, sizeof(Memory));
  }
}

bool Uring::Completion::last() const { return (flags & IORING_CQE_F_MORE) == 0; }

bool Uring::Completion::has_buffer() const { return (flags & IORING_CQE_F_BUFFER) != 0; }

int Uring::descriptor() const { return ring_->ring_fd; }

bool Uring::has_room(unsigned requests) const {
  return io_uring_sq_space_left(ring_.get()) >= requests;
}

void Uring::receive(int fd, std::uint64_t tag) {
  io_uring_sqe* request = io_uring_get_sqe(ring_.get());
  io_uring_prep_recv_multishot(request, fd, nullptr, 0, 0);
  request->flags |= IOSQE_BUFFER_SELECT;
  request->buf_group = kGroup;
  request->user_data = tag;
}

void Uring::send(int fd, std::string_view bytes, std::uint64_t tag) {
  io_uring_sqe* request = io_uring_get_sqe(ring_.get());
  io_uring_prep_send(request, fd, bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_WAITALL);
  request->user_data = tag;
}

void Uring::cancel(std::uint64_t tag) {
  io_uring_sqe* request = io_uring_get_sqe(ring_.get());
  io_uring_prep_cancel64(request, tag, 0);
  request->user_data = kNobody;
}

bool Uring::has_work() const {
  constexpr unsigned kToBeFetched = IORING_SQ_TASKRUN | IORING_SQ_CQ_OVERFLOW;
  return io_uring_sq_ready(ring_.get()) > 0 || io_uring_cq_ready(ring_.get()) > 0 ||
         (IO_URING_READ_ONCE(*ring_->sq.kflags) & kToBeFetched) != 0;
}

bool Uring::exchange(std::vector<Completion>& done) {
  do {
    const int submitted = io_uring_submit(ring_.get());
    if (submitted < 0 && submitted != -EINTR && submitted != -EAGAIN && submitted != -EBUSY) {
      return false;
    }
    unsigned head = 0;
    unsigned taken = 0;
    io_uring_cqe* one = nullptr;
    io_uring_for_each_cqe(ring_.get(), head, one) {
      ++taken;
      if (one->user_data != kNobody) {
        done.push_back({one->user_data, one->res, one->flags});
      }
    }
    io_uring_cq_advance(ring_.get(), taken);
  } while (io_uring_sq_ready(ring_.get()) > 0 || io_uring_cq_has_overflow(ring_.get()));
  return true;
}

std::string_view Uring::received(const Completion& completion) const {
  const unsigned number = completion.flags >> IORING_CQE_BUFFER_SHIFT;
  return {memory_->buffers[number].data(), static_cast<std::size_t>(completion.result)};
}

void Uring::give_back(const Completion& completion) {
  memory_->offer(completion.flags >> IORING_CQE_BUFFER_SHIFT);
}

}  // namespace dexlock
