// Saves, damages and restores the files of a store, for the tests of damage detection.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace dexlock {

inline std::string bytes_of_file(const std::filesystem::path& file) {
  std::string bytes(std::filesystem::file_size(file), '\0');
  std::ifstream(file, std::ios::binary).read(bytes.data(), std::ssize(bytes));
  return bytes;
}

inline void overwrite_bytes(const std::filesystem::path& file, std::size_t offset,
                            std::string_view bytes) {
  std::fstream(file, std::ios::in | std::ios::out | std::ios::binary)
      .seekp(static_cast<std::streamoff>(offset))
      .write(bytes.data(), std::ssize(bytes));
}

// Replaces every copy of `text`, including those in unused pages. Returns how many there were.
inline std::size_t replace_bytes(const std::filesystem::path& file, std::string_view text,
                                 std::string_view replacement) {
  const std::string bytes = bytes_of_file(file);
  std::size_t count = 0;
  for (auto at = bytes.find(text); at != std::string::npos; at = bytes.find(text, at + 1)) {
    overwrite_bytes(file, at, replacement);
    ++count;
  }
  return count;
}

// Restored files keep their inodes, because a store takes a copied volatile table for a reboot.
class SavedFiles {
 public:
  struct File {
    std::filesystem::path path;
    std::filesystem::path link;
    std::string bytes;  // This excludes the zeros at the end.
    std::uintmax_t size = 0;
  };

  // `links` is a new directory on the same file system.
  SavedFiles(std::filesystem::path store, const std::filesystem::path& links)
      : store_(std::move(store)) {
    std::filesystem::create_directories(links);
    for (const auto& entry : std::filesystem::recursive_directory_iterator(store_)) {
      if (entry.is_directory()) {
        directories_.push_back(entry.path());
        continue;
      }
      File file{entry.path(), links / std::to_string(files_.size()), bytes_of_file(entry.path()),
                entry.file_size()};
      file.bytes.resize(file.bytes.find_last_not_of('\0') + 1);
      std::filesystem::create_hard_link(file.path, file.link);
      files_.push_back(std::move(file));
    }
  }

  [[nodiscard]] const std::vector<File>& files() const { return files_; }

  void restore() const {
    std::filesystem::remove_all(store_);
    for (const auto& directory : directories_) {
      std::filesystem::create_directories(directory);
    }
    for (const File& file : files_) {
      std::filesystem::create_hard_link(file.link, file.path);
      std::filesystem::resize_file(file.path, file.bytes.size());
      overwrite_bytes(file.path, 0, file.bytes);
      std::filesystem::resize_file(file.path, file.size);
    }
  }

  // Restores the store, and then inverts one bit of the byte at `offset`.
  void restore_with_flip(const File& file, std::size_t offset, std::size_t bit) const {
    restore();
    const auto byte = static_cast<unsigned char>(file.bytes[offset]);
    overwrite_bytes(file.path, offset, std::string(1, static_cast<char>(byte ^ (1U << (bit % 8)))));
  }

 private:
  std::filesystem::path store_;
  std::vector<std::filesystem::path> directories_;
  std::vector<File> files_;
};

// Returns about `most` offsets, spread evenly over the parts of `bytes` that are not just zeros.
inline std::vector<std::size_t> offsets_to_flip(std::string_view bytes, std::size_t most) {
  constexpr std::size_t kZerosMax = 16;
  std::vector<std::size_t> used;
  std::size_t zeros = 0;
  std::size_t offset = 0;
  for (const char byte : bytes) {
    zeros = byte == '\0' ? zeros + 1 : 0;
    if (zeros < kZerosMax) {
      used.push_back(offset);
    }
    ++offset;
  }
  std::vector<std::size_t> offsets;
  const std::size_t count = std::min(most, used.size());
  for (std::size_t i = 0; i < count; ++i) {
    offsets.push_back(used[i * used.size() / count]);
  }
  return offsets;
}

}  // namespace dexlock
