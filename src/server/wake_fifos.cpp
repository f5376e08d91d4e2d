#include "server/wake_fifos.hpp"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>

#include <numeric>
#include <string>

#include "store/store_directory.hpp"

namespace dexlock {
namespace {

constexpr unsigned kWakeFifos = 16;
constexpr int kFifoFlags = O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC;

}  // namespace

std::filesystem::path wake_fifo(const std::filesystem::path& store, std::string_view lock) {
  return store /
         ("wake." + std::to_string(std::accumulate(lock.begin(), lock.end(), 0U) % kWakeFifos));
}

UniqueFd await_wake(const std::filesystem::path& fifo) {
  if (::mkfifo(fifo.c_str(), S_IRUSR | S_IWUSR) == 0) {
    static_cast<void>(share(fifo.parent_path(), fifo));
  }
  UniqueFd reader(::open(fifo.c_str(), O_RDONLY | kFifoFlags));
  // Some systems report a hangup although there has been no writer. The caller would then spin.
  pollfd now{.fd = reader.get(), .events = POLLIN, .revents = 0};
  return ::poll(&now, 1, 0) == 0 ? std::move(reader) : UniqueFd();
}

void wake_readers(const std::filesystem::path& fifo) {
  const UniqueFd writer(::open(fifo.c_str(), O_WRONLY | kFifoFlags));
}

}  // namespace dexlock
