#include "store/page_check.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <vector>

#include "os/platform/unique_fd.hpp"
#include "os/small_file.hpp"
#include "store/unusable_store.hpp"

namespace dexlock {
namespace {

// These structures describe version 1 of LMDB's file format, which all 0.9 releases use. Numbers
// have the word size and byte order of the machine.
struct PageHeader {
  std::size_t number;
  std::uint16_t unused;
  std::uint16_t kind;
  // The free space between the node offsets and the nodes. In an overflow page, the two fields
  // together are the number of pages.
  std::uint16_t lower;
  std::uint16_t upper;
};

struct NodeHeader {
  std::uint32_t size;   // In a branch page, this is the low part of the child's page number.
  std::uint16_t flags;  // In a branch page, this is the high part.
  std::uint16_t key_size;
};

struct TreeHeader {
  std::uint32_t page_size;  // This is only set for the free list.
  std::uint16_t flags;
  std::uint16_t depth;
  std::array<std::size_t, 3> page_counts;
  std::size_t entries;
  std::size_t root;
};

struct MetaPage {
  PageHeader header;
  std::uint32_t magic;
  std::uint32_t version;
  std::array<std::size_t, 2> map;
  TreeHeader free_list;
  TreeHeader table;
  std::size_t last_page;
  std::size_t commit;
};

constexpr std::uint16_t kBranchPage = 1;
constexpr std::uint16_t kLeafPage = 2;
constexpr std::uint16_t kOverflowPage = 4;
constexpr std::uint16_t kOverflowNode = 1;
constexpr std::uint16_t kIntegerKeys = 8;
constexpr std::uint32_t kLmdbMagic = 0xBEEFC0DE;
constexpr std::size_t kMetaPages = 2;
constexpr std::size_t kTreeDepthMax = 32;
constexpr std::size_t kPageBytesMin = 512;
constexpr std::size_t kPageBytesMax = 65536;
// A page that one transaction allocates and frees is never written, so the file may be a little
// shorter than its last page number says.
constexpr std::size_t kUnwrittenPagesMax = 16;
// Every command opens a local store, so its check must not take much more than a millisecond.
constexpr std::size_t kQuickCheckBytesMax = std::size_t{2} << 20U;

// Requires that `bytes` is long enough.
template <class T>
T decode(std::string_view bytes, std::size_t offset = 0) {
  T value{};
  std::memcpy(&value, bytes.data() + offset, sizeof value);
  return value;
}

bool read_exactly(int fd, std::size_t offset, std::size_t size, std::string& bytes) {
  bytes.resize(size);
  ssize_t got = 0;
  do {
    got = ::pread(fd, bytes.data(), size, static_cast<off_t>(offset));
  } while (got < 0 && errno == EINTR);
  return got == static_cast<ssize_t>(size);
}

// Walks the trees of one commit. Every page may be used once, by a tree or as a free page.
class TreeWalk {
 public:
  TreeWalk(int fd, const MetaPage& meta)
      : fd_(fd), meta_(meta), page_size_(meta.free_list.page_size), used_(meta.last_page + 1) {}

  bool check_free_list() { return check_tree(meta_.free_list, true); }
  bool check_table() { return check_tree(meta_.table, false); }

  // The free list has an entry for each recent commit. This returns the newest of them, or 0.
  [[nodiscard]] std::size_t newest_commit() const { return newest_commit_; }
  [[nodiscard]] std::size_t last_page_read() const { return last_page_read_; }

 private:
  bool check_tree(const TreeHeader& tree, bool is_free_list) {
    is_free_list_ = is_free_list;
    entries_ = 0;
    last_key_.clear();
    after_separator_ = false;
    if (tree.root == SIZE_MAX) {
      return tree.entries == 0 && tree.depth == 0;
    }
    return tree.depth > 0 && tree.depth <= kTreeDepthMax && check_page(tree.root, tree.depth) &&
           entries_ == tree.entries;
  }

  bool claim(std::size_t page) {
    if (page < kMetaPages || page >= used_.size() || used_[page]) {
      return false;
    }
    used_[page] = true;
    return true;
  }

  bool read_page(std::size_t number, std::size_t size, std::uint16_t kind, std::string& page) {
    last_page_read_ = number;
    return claim(number) && read_exactly(fd_, number * page_size_, size, page) &&
           decode<PageHeader>(page).number == number && decode<PageHeader>(page).kind == kind;
  }

  bool check_page(std::size_t number, std::size_t depth) {
    std::string page;
    if (!read_page(number, page_size_, depth > 1 ? kBranchPage : kLeafPage, page)) {
      return false;
    }
    const auto header = decode<PageHeader>(page);
    const std::size_t nodes_min = depth > 1 && !is_free_list_ ? 2 : 1;
    if (header.lower < sizeof header + 2 * nodes_min || header.lower % 2 != 0 ||
        header.lower > header.upper || header.upper > page_size_) {
      return false;
    }
    std::size_t node_bytes = 0;
    for (std::size_t slot = sizeof header; slot < header.lower; slot += 2) {
      const std::size_t offset = decode<std::uint16_t>(page, slot);
      if (offset < header.upper || offset + sizeof(NodeHeader) > page_size_) {
        return false;
      }
      const auto node = decode<NodeHeader>(page, offset);
      const std::size_t data_size = depth > 1                     ? 0
                                    : node.flags == kOverflowNode ? sizeof(std::size_t)
                                                                  : node.size;
      const std::string_view rest = std::string_view(page).substr(offset + sizeof node);
      if (node.key_size > rest.size() || data_size > rest.size() - node.key_size) {
        return false;
      }
      const std::string_view key = rest.substr(0, node.key_size);
      if (depth > 1 ? !check_child(node, key, slot == sizeof header, depth)
                    : !check_entry(node, key, rest.substr(node.key_size, data_size))) {
        return false;
      }
      node_bytes += (sizeof node + node.key_size + data_size + 1) / 2 * 2;
    }
    return node_bytes == page_size_ - header.upper;
  }

  bool check_child(const NodeHeader& node, std::string_view key, bool is_first, std::size_t depth) {
    const std::uint64_t high = sizeof(std::size_t) > 4 ? std::uint64_t{node.flags} << 32U : 0;
    return (is_first || check_order(key, true)) && check_page(high | node.size, depth - 1);
  }

  // Keys increase strictly, except that an entry's key may repeat the separator before it.
  bool check_order(std::string_view key, bool is_separator) {
    std::string digits;
    if (is_free_list_) {
      if (key.size() != sizeof(std::size_t)) {
        return false;
      }
      newest_commit_ = decode<std::size_t>(key);
      digits = fmt::format("{:020}", newest_commit_);
      key = digits;
    }
    const bool ordered = key > last_key_ || (key == last_key_ && after_separator_);
    last_key_ = key;
    after_separator_ = is_separator;
    return ordered;
  }

  bool check_entry(const NodeHeader& node, std::string_view key, std::string_view data) {
    ++entries_;
    if (!check_order(key, false) || node.flags > kOverflowNode) {
      return false;
    }
    std::string overflow;
    if (node.flags == kOverflowNode) {
      if (!check_overflow(decode<std::size_t>(data), node.size, overflow)) {
        return false;
      }
      data = std::string_view(overflow).substr(sizeof(PageHeader));
    }
    return !is_free_list_ || claim_free_pages(data);
  }

  bool check_overflow(std::size_t first, std::size_t size, std::string& bytes) {
    if (!read_page(first, sizeof(PageHeader), kOverflowPage, bytes)) {
      return false;
    }
    const std::size_t pages = decode<std::uint32_t>(bytes, offsetof(PageHeader, lower));
    for (std::size_t i = 1; i < pages; ++i) {
      if (!claim(first + i)) {
        return false;
      }
    }
    return pages > 0 && size <= pages * page_size_ - sizeof(PageHeader) &&
           read_exactly(fd_, first * page_size_, sizeof(PageHeader) + size, bytes);
  }

  // `list` holds a count, followed by that many page numbers.
  bool claim_free_pages(std::string_view list) {
    const std::size_t words = list.size() / sizeof(std::size_t);
    if (words == 0 || decode<std::size_t>(list) >= words) {
      return false;
    }
    for (std::size_t i = decode<std::size_t>(list); i > 0; --i) {
      if (!claim(decode<std::size_t>(list, i * sizeof(std::size_t)))) {
        return false;
      }
    }
    return true;
  }

  int fd_;
  MetaPage meta_;
  std::size_t page_size_;
  std::vector<bool> used_;
  bool is_free_list_ = false;
  std::size_t entries_ = 0;
  std::string last_key_;
  bool after_separator_ = false;
  std::size_t newest_commit_ = 0;
  std::size_t last_page_read_ = 0;
};

bool read_meta_page(int fd, std::size_t offset, MetaPage& meta) {
  std::string bytes;
  if (!read_exactly(fd, offset, sizeof meta, bytes)) {
    return false;
  }
  meta = decode<MetaPage>(bytes);
  const std::size_t page_size = meta.free_list.page_size;
  return meta.magic == kLmdbMagic && meta.version == 1 && std::has_single_bit(page_size) &&
         page_size >= kPageBytesMin && page_size <= kPageBytesMax &&
         meta.free_list.flags == kIntegerKeys && meta.table.flags == 0 && meta.last_page > 0;
}

// Returns what is wrong with the file, or an empty string.
std::string find_page_damage(int fd, std::size_t file_size, PageCheck extent) {
  MetaPage even{};
  MetaPage odd{};
  if (!read_meta_page(fd, 0, even) || !read_meta_page(fd, even.free_list.page_size, odd) ||
      even.free_list.page_size != odd.free_list.page_size) {
    return "its header is invalid";
  }
  const MetaPage& newer = even.commit >= odd.commit ? even : odd;
  const MetaPage& older = even.commit >= odd.commit ? odd : even;
  const std::size_t page_size = newer.free_list.page_size;
  const std::size_t pages = file_size / page_size;
  if (std::max(newer.last_page, older.last_page) >= pages + kUnwrittenPagesMax) {
    return fmt::format("it is truncated after {} of {} pages", pages, newer.last_page + 1);
  }
  TreeWalk walk(fd, newer);
  const bool whole =
      extent == PageCheck::full || newer.last_page <= kQuickCheckBytesMax / page_size;
  if (!walk.check_free_list() || (whole && !walk.check_table())) {
    return fmt::format("its structure is invalid near page {}", walk.last_page_read());
  }
  // A wrong commit number would make LMDB use the older commit. The free lists show the real
  // numbers, because every commit except the first frees a page.
  TreeWalk older_walk(fd, older);
  const bool consecutive =
      newer.commit == 0 || (even.commit % 2 == 0 && newer.commit - older.commit == 1);
  if (!consecutive || walk.newest_commit() != (newer.commit > 1 ? newer.commit : 0) ||
      (older_walk.check_free_list() && older_walk.newest_commit() > newer.commit)) {
    return "its transaction IDs are inconsistent";
  }
  return "";
}

}  // namespace

Result<void> check_pages(const std::filesystem::path& data_file, PageCheck extent) {
  const UniqueFd fd(::open(data_file.c_str(), O_RDONLY | O_CLOEXEC));
  struct stat status {};
  if (fd.get() < 0 || ::fstat(fd.get(), &status) != 0) {
    return errno == ENOENT ? Result<void>()
                           : std::unexpected(os_error(data_file, "cannot open it", errno));
  }
  const std::string damage =
      status.st_size == 0
          ? ""
          : find_page_damage(fd.get(), static_cast<std::size_t>(status.st_size), extent);
  if (damage.empty()) {
    return {};
  }
  return unusable_store(fmt::format("{} is damaged: {}", data_file.native(), damage));
}

}  // namespace dexlock
