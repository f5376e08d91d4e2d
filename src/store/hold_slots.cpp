#include "store/hold_slots.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <utility>

#include "os/platform/unique_fd.hpp"

namespace dexlock {
namespace {

class FileHoldSlots final : public HoldSlots {
 public:
  explicit FileHoldSlots(std::filesystem::path path) : path_(std::move(path)) {}

  bool open(bool creates) override {
    const int flags = creates ? O_CREAT : 0;
    struct stat facts {};
    if (fd_.get() >= 0 && (::fstat(fd_.get(), &facts) != 0 || facts.st_nlink == 0)) {
      fd_.reset();  // it was removed
    }
    if (fd_.get() < 0) {
      fd_.reset(::open(path_.c_str(), O_RDWR | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | flags,
                       S_IRUSR | S_IWUSR));
      if (fd_.get() >= 0 && (::fstat(fd_.get(), &facts) != 0 || !S_ISREG(facts.st_mode))) {
        fd_.reset();
      }
    }
    return fd_.get() >= 0;
  }

  std::string read(std::size_t slot) const override {
    std::string text;
    text.resize_and_overwrite(kHoldSlotBytes, [&](char* bytes, std::size_t) {
      const ssize_t got =
          ::pread(fd_.get(), bytes, kHoldSlotBytes, static_cast<off_t>(slot * kHoldSlotBytes));
      return got > 0 ? static_cast<std::size_t>(got) : 0;
    });
    return text;
  }

  void write(std::size_t slot, std::string_view text) override {
    static_cast<void>(::pwrite(fd_.get(), text.data(), text.size(),
                               static_cast<off_t>(slot * kHoldSlotBytes)) < 0);
  }

 private:
  std::filesystem::path path_;
  UniqueFd fd_;
};

}  // namespace

std::unique_ptr<HoldSlots> hold_slots_in_file(std::filesystem::path path) {
  return std::make_unique<FileHoldSlots>(std::move(path));
}

}  // namespace dexlock
