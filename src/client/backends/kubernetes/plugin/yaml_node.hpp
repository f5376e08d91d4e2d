// Reads YAML the way kubectl does: the last of several equal keys wins, merge keys (<<) are
// followed, and !!binary is decoded. No error quotes the file's contents.
//
// Threads: any. A node is immutable, and keeps its document alive.
#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "dexlock/error.hpp"

namespace dexlock {

// A missing node, or one of another type than expected, reads as empty.
class YamlNode {
 public:
  // Returns the root of the first document in `text`, which was read from `file`.
  [[nodiscard]] static Result<YamlNode> parse(const std::filesystem::path& file,
                                              const std::string& text);

  [[nodiscard]] std::string text() const;
  [[nodiscard]] bool is_true() const;
  [[nodiscard]] bool has_children() const;
  [[nodiscard]] YamlNode operator[](std::string_view key) const;
  [[nodiscard]] std::vector<YamlNode> items() const;

  [[nodiscard]] std::string file() const;
  [[nodiscard]] std::string file_and_line() const;
  // Returns the text as a path. A relative path starts at the directory of the file.
  [[nodiscard]] std::filesystem::path path() const;

 private:
  struct Document;

  YamlNode() = default;
  [[nodiscard]] YamlNode numbered(int index) const;
  [[nodiscard]] bool is_merge_key() const;

  std::shared_ptr<Document> document_;
  int index_ = 0;  // The root is 1, and a missing node is 0.
};

}  // namespace dexlock
