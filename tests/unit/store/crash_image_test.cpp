// What a crash of the machine leaves of an embedded store, at any moment and however it falls: what
// this process writes is recorded, and what of it is certain to be on the disk.
#include <fcntl.h>
#include <sys/syscall.h>
#include <sys/uio.h>

#include <algorithm>
#include <iterator>
#include <limits>
#include <map>
#include <random>

#include "embedded_store_fixture.hpp"

namespace dexlock::embedded_store_fixture::crash_image_test {
namespace {

constexpr std::size_t kSector = 512;  // what a disk writes whole or not at all
constexpr std::size_t kNever = std::numeric_limits<std::size_t>::max();

// Records what pwrite() and writev() write below `root` until it ends, and what fdatasync() and
// O_DSYNC make certain. What is there at the beginning is certain.
class DiskRecord {
 public:
  explicit DiskRecord(const fs::path& root) : root_(fs::canonical(root)) {
    for (const auto& entry : fs::recursive_directory_iterator(root_)) {
      if (entry.is_regular_file()) {
        std::ifstream file(entry.path(), std::ios::binary);
        before_[fs::relative(entry.path(), root_)] = {std::istreambuf_iterator<char>(file), {}};
      }
    }
    recording = this;
  }
  ~DiskRecord() { recording = nullptr; }
  DiskRecord(const DiskRecord&) = delete;
  DiskRecord& operator=(const DiskRecord&) = delete;

  [[nodiscard]] std::size_t now() const { return moment_; }

  // A directory as a crash at that moment leaves it: with all that was certain by then, and of the
  // rest some, whole or in part.
  void leave_image(std::size_t moment, std::mt19937& chance, const fs::path& image) const {
    auto files = before_;
    for (const auto& [file, offset, bytes, at, certain_from] : writes_) {
      const bool certain = certain_from <= moment;
      const bool whole = certain || chance() % 2 == 0;
      for (std::size_t from = 0; at <= moment && from < bytes.size();) {
        const std::size_t size = std::min(kSector - (offset + from) % kSector, bytes.size() - from);
        if (whole || chance() % 3 == 0) {
          put(files[file], offset + from, std::string_view(bytes).substr(from, size));
        }
        from += size;
      }
    }
    for (const auto& [file, bytes] : files) {
      fs::create_directories((image / file).parent_path());
      std::ofstream(image / file, std::ios::binary) << bytes;
    }
  }

  void on_write(int fd, off_t offset, std::string bytes) {
    const std::string file = file_of(fd);
    if (file.empty()) {
      return;
    }
    writes_.push_back(
        {file, static_cast<std::size_t>(offset), std::move(bytes), ++moment_, kNever});
    if ((::fcntl(fd, F_GETFL) & O_DSYNC) != 0) {
      writes_.back().certain_from = ++moment_;
    }
  }

  void on_sync(int fd) {
    ++moment_;
    const std::string file = file_of(fd);
    for (Write& write : writes_) {
      if (write.file == file && write.certain_from == kNever) {
        write.certain_from = moment_;
      }
    }
  }

  static inline DiskRecord* recording = nullptr;

 private:
  struct Write {
    std::string file;  // relative to the root
    std::size_t offset;
    std::string bytes;
    std::size_t at;
    std::size_t certain_from;
  };

  static void put(std::string& file, std::size_t offset, std::string_view bytes) {
    if (file.size() < offset + bytes.size()) {
      file.resize(offset + bytes.size(), '\0');
    }
    std::ranges::copy(bytes, file.begin() + static_cast<std::ptrdiff_t>(offset));
  }

  [[nodiscard]] std::string file_of(int fd) const {
    std::error_code gone;
    const fs::path file = fs::read_symlink("/proc/self/fd/" + std::to_string(fd), gone);
    const fs::path inside = file.lexically_relative(root_);
    return gone || inside.empty() || *inside.begin() == ".." ? "" : inside.native();
  }

  fs::path root_;
  std::map<std::string, std::string> before_;
  std::vector<Write> writes_;
  std::size_t moment_ = 0;
};

// One process changes three numbers, and hands the turn over now and then.
void survives_every_crash(const fs::path& path, bool keeps_lock) {
  struct Step {
    std::size_t begun;
    std::size_t told;
    std::size_t key;
    std::uint64_t number;
  };
  std::vector<Step> steps;
  const auto key = [](std::size_t number) { return "n" + std::to_string(number); };
  constexpr std::size_t kKeys = 3;
  constexpr std::size_t kSteps = 60;
  constexpr int kImages = 150;
  std::mt19937 chance(42);  // NOLINT: every run the same
  const auto opened = EmbeddedStore::open({.path = path, .keeps_lock = keeps_lock});
  ASSERT_TRUE(opened) << error_text(opened);
  Store store = *opened;
  const DiskRecord disk(path);
  for (std::size_t i = 0; i < kSteps; ++i) {
    const std::size_t which = chance() % kKeys;
    const std::size_t begun = disk.now();
    ASSERT_TRUE(increment(*store, key(which), Part::soft));
    const auto number = increment(*store, key(which), Part::durable);
    ASSERT_TRUE(number) << error_text(number);
    steps.push_back({begun, disk.now(), which, *number});
    if (chance() % 10 == 0) {
      ASSERT_TRUE(store->set_meta_once("fact" + std::to_string(i), "there"));  // a turn of its own
    }
  }
  for (int i = 0; i < kImages; ++i) {
    const std::size_t moment = chance() % (disk.now() + 1);
    const ScratchDirectory image;
    disk.leave_image(moment, chance, image.path() / "store");
    const auto found = try_open(image.path() / "store");
    ASSERT_TRUE(found) << error_text(found) << " at " << moment;
    for (std::size_t which = 0; which < kKeys; ++which) {
      std::uint64_t least = 0;
      std::uint64_t most = 0;
      for (const Step& step : steps) {
        if (step.key == which) {
          least = step.told <= moment ? step.number : least;
          most = step.begun <= moment ? step.number : most;
        }
      }
      const auto cell = (*found)->read(key(which));
      ASSERT_TRUE(cell) << error_text(cell);
      EXPECT_GE(number_of(cell->durable), least) << "forgotten at " << moment;
      EXPECT_LE(number_of(cell->durable), most) << "from nowhere at " << moment;
      EXPECT_FALSE(cell->soft) << "a volatile table of before the crash";
    }
  }
}

TEST_F(EmbeddedStoreTest, KeepsWhatItToldInEveryCrashOfTheMachine) {
  survives_every_crash(path(), false);
}

TEST_F(EmbeddedStoreTest, KeepsWhatItToldInAKeptTurnInEveryCrashOfTheMachine) {
  survives_every_crash(path(), true);
}

}  // namespace

extern "C" [[gnu::visibility("default")]] ssize_t pwrite(int fd, const void* bytes, size_t size,
                                                         off_t offset) {
  const ssize_t wrote = ::syscall(SYS_pwrite64, fd, bytes, size, offset);
  if (DiskRecord::recording != nullptr && wrote > 0) {
    DiskRecord::recording->on_write(fd, offset,
                                    {static_cast<const char*>(bytes), static_cast<size_t>(wrote)});
  }
  return wrote;
}

extern "C" [[gnu::visibility("default")]] ssize_t writev(int fd, const iovec* parts, int count) {
  const off_t offset = DiskRecord::recording != nullptr ? ::lseek(fd, 0, SEEK_CUR) : 0;
  const ssize_t wrote = ::syscall(SYS_writev, fd, parts, count);
  if (DiskRecord::recording != nullptr && wrote > 0) {
    std::string bytes;
    for (int i = 0; i < count; ++i) {
      bytes.append(static_cast<const char*>(parts[i].iov_base), parts[i].iov_len);
    }
    bytes.resize(static_cast<size_t>(wrote));
    DiskRecord::recording->on_write(fd, offset, std::move(bytes));
  }
  return wrote;
}

}  // namespace dexlock::embedded_store_fixture::crash_image_test

void dexlock::embedded_store_fixture::disk_was_synced(int fd) {
  if (auto* recording = crash_image_test::DiskRecord::recording) {
    recording->on_sync(fd);
  }
}
