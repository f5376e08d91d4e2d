// The tables and sections that the dashboard's page is made of.
//
// Invariants:  titles, column heads and cells are escaped. IDs and marks must be constants.
// Threads:     pure functions.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace dexlock {

struct PageCell {
  std::string text;
  std::string mark;  // This is good, busy, bad or plain, and selects a symbol and a color.
  std::optional<std::chrono::milliseconds> moment;  // The script shows it in the reader's zone.
};
using PageRow = std::vector<PageCell>;

struct PageTable {
  std::string id;
  std::string title;
  std::vector<std::string> heads;
  std::vector<PageRow> rows;
  bool counts_names = false;  // The heading counts rows with the same first cell only once.
};

// Escapes a text for use as content or as the value of an attribute.
[[nodiscard]] std::string html_text(std::string_view raw);

[[nodiscard]] PageCell moment_cell(const std::optional<std::chrono::milliseconds>& moment);
[[nodiscard]] std::string moment_html(std::chrono::milliseconds moment);

// Returns a title with a count, and with a hint if only some of the entries are shown.
[[nodiscard]] std::string heading_html(std::string_view title, std::size_t shown,
                                       std::size_t total);
[[nodiscard]] std::string table_html(const PageTable& table);

// Both return an empty text for an empty table. The first shows a few rows and folds the others
// away, and the second folds the whole table.
[[nodiscard]] std::string section_html(const PageTable& table);
[[nodiscard]] std::string folded_section_html(const PageTable& table);

}  // namespace dexlock
