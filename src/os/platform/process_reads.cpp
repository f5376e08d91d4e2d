#include "os/platform/process_reads.hpp"

#include <cerrno>
#include <cstring>
#include <utility>

#include "os/platform/files.hpp"
#include "os/platform/spare_descriptors.hpp"

namespace dexlock {
namespace {

thread_local std::uint64_t read_failure_count = 0;
thread_local int latest_read_error = 0;

}  // namespace

ReadFailures::ReadFailures() : earlier_failures_(read_failure_count) {}

bool ReadFailures::any() const { return read_failure_count != earlier_failures_; }

std::string ReadFailures::reason() { return std::strerror(latest_read_error); }

void record_read_failure(int error) {
  ++read_failure_count;
  latest_read_error = error;
}

// A control group that has been removed gives ENODEV.
bool means_gone_or_hidden(int error) {
  return error == ENOENT || error == ESRCH || error == ENODEV || error == EACCES || error == EPERM;
}

bool means_out_of_descriptors(int error) { return error == EMFILE || error == ENFILE; }

std::optional<std::string> read_process_file(const std::filesystem::path& path,
                                             std::size_t bytes_max) {
  auto text = read_small(path, bytes_max);
  if (!text && means_out_of_descriptors(text.error())) {
    const DescriptorLoan loan(1);
    text = read_small(path, bytes_max);
  }
  if (text) {
    return std::move(*text);
  }
  if (!means_gone_or_hidden(text.error())) {
    record_read_failure(text.error());
  }
  return std::nullopt;
}

}  // namespace dexlock
