#include "client/backends/ssh/files_page.hpp"

#include <algorithm>
#include <memory>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "base/text.hpp"
#include "client/backends/ssh/rules/shell_acceptor.hpp"
#include "os/name_pattern.hpp"

namespace dexlock {
namespace {

// The store accepts no request above 16 KB. That limits a record, and so a page has at most 16 MB.
constexpr std::size_t kFilesPageLocks = 1000;
constexpr std::size_t kFilesPageRequestBytes = 4000;

class FilesPageReader {
 public:
  FilesPageReader(const Where& where, BootId boot, LockPage page)
      : where_(where), boot_(std::move(boot)), page_(std::move(page)) {}

  // Returns the keys of the page in groups that each fit into a request.
  std::vector<std::string> key_lists() {
    std::vector<std::string> lists;
    for (ListedLock& lock : page_.locks) {
      if (lists.empty() || lists.back().size() > kFilesPageRequestBytes) {
        lists.emplace_back();
      }
      std::string key = key_file_name(lock.name);
      lists.back() += ' ' + key;
      by_name_[lock.name] = &(by_key_[std::move(key)] = {&lock});
    }
    return lists;
  }

  // Any other line leaves its lock without a state, so the read of that lock reports the problem.
  void on_result(std::string_view result) {
    const std::string_view kind = take_until(result, ' ');
    if (kind == "k") {
      if (const auto found = by_key_.find(std::string(take_until(result, '/')));
          found != by_key_.end() && result.starts_with("p.")) {
        found->second.pointer = result.substr(2);
      }
    } else if (constexpr std::string_view kEnd = " end"; kind == "v" && result.ends_with(kEnd)) {
      result.remove_suffix(kEnd.size());
      if (const auto found = by_name_.find(result.substr(0, result.find(' ')));
          found != by_name_.end()) {
        add_content(*found->second, result);
      }
    }
  }

  LockPage take_page() { return std::move(page_); }

 private:
  struct Entry {
    ListedLock* lock = nullptr;
    std::string pointer = {};
  };

  // A second file with the lock's name finds no pointer, and makes the first one suspect too.
  void add_content(Entry& entry, std::string_view content) const {
    ShellAcceptor reader({.where = where_,
                          .name = entry.lock->name,
                          .key = {},
                          .boot = boot_,
                          .writer = {},
                          .server = {}});
    auto state = reader.listed_state(std::exchange(entry.pointer, {}), content);
    entry.lock->state = state ? std::make_shared<const State>(std::move(*state)) : nullptr;
  }

  const Where where_;
  const BootId boot_;
  LockPage page_;
  std::unordered_map<std::string, Entry> by_key_;
  std::unordered_map<std::string_view, Entry*> by_name_;
};

}  // namespace

void read_files_page(const FilesChannel& channel, const ListLocks& asked, const BootId& boot,
                     const std::vector<std::string>& names, Link::ToldHandler handler) {
  LockPage page{.names_at_once = names.size()};
  auto name = std::ranges::upper_bound(names, asked.after);
  for (; name != names.end() && page.locks.size() < kFilesPageLocks; ++name) {
    if (matches_name_pattern(asked.pattern, *name)) {
      page.locks.push_back({*name});
    }
  }
  page.next = name == names.end() ? "" : page.locks.back().name;
  const auto reader = std::make_shared<FilesPageReader>(asked.where, boot, std::move(page));
  for (const std::string& keys : reader->key_lists()) {
    channel.send("P tell_states " + where_text(asked.where) + keys,
                 [reader](std::string_view result) { reader->on_result(result); });
  }
  // The store replies in order.
  channel.send("N", [reader, handler = std::move(handler)](std::string_view) {
    handler(reader->take_page());
  });
}

}  // namespace dexlock
