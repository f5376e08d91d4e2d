#include "os/platform/spare_descriptors.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>

namespace dexlock {
namespace {

struct DescriptorReserve {
  std::array<int, kSpareDescriptorsMax> descriptors{};
  std::size_t size = 0;
  std::size_t wanted = 0;
};

thread_local DescriptorReserve descriptor_reserve;

// Unlike a duplicate, a file that is opened separately also counts against the system's limit.
int open_placeholder() {
  const int fd = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
  return fd >= 0 ? fd : ::open("/", O_RDONLY | O_CLOEXEC);
}

}  // namespace

bool reserve_descriptors(std::size_t count) {
  descriptor_reserve.wanted = std::clamp(count, descriptor_reserve.wanted, kSpareDescriptorsMax);
  return refill_spare_descriptors();
}

bool refill_spare_descriptors() {
  DescriptorReserve& reserve = descriptor_reserve;
  while (reserve.size < reserve.wanted) {
    const int fd = open_placeholder();
    if (fd < 0) {
      return false;
    }
    reserve.descriptors[reserve.size++] = fd;
  }
  return true;
}

DescriptorLoan::DescriptorLoan(std::size_t count) {
  DescriptorReserve& reserve = descriptor_reserve;
  for (; count > 0 && reserve.size > 0; --count) {
    ::close(reserve.descriptors[--reserve.size]);
  }
}

DescriptorLoan::~DescriptorLoan() {
  const int error = errno;
  refill_spare_descriptors();
  errno = error;
}

}  // namespace dexlock
