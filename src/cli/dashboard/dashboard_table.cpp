#include "cli/dashboard/dashboard_table.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "cli/text/shown_text.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kUnfoldedRowsMax = 10;
constexpr std::size_t kPageRowsMax = 500;

std::size_t entries_in_rows(const PageTable& table, std::size_t rows) {
  std::size_t entries = rows;
  for (std::size_t row = 1; table.counts_names && row < rows; ++row) {
    if (table.rows[row].front().text == table.rows[row - 1].front().text) {
      --entries;
    }
  }
  return entries;
}

std::string table_rows_html(const PageTable& table, std::size_t first, std::size_t end) {
  std::string html = "<table><thead><tr>";
  for (const std::string& head : table.heads) {
    html += "<th scope=\"col\">" + html_text(head) + "</th>";
  }
  html += "</tr></thead><tbody>\n";
  for (std::size_t row = first; row < std::min(end, table.rows.size()); ++row) {
    html += "<tr>";
    for (std::size_t column = 0; column < table.rows[row].size(); ++column) {
      const PageCell& cell = table.rows[row][column];
      html += fmt::format(R"(<td data-head="{}" class="{}"{}>{}</td>)",
                          html_text(table.heads[column]), cell.mark,
                          cell.moment ? fmt::format(" data-ms=\"{}\"", cell.moment->count()) : "",
                          html_text(cell.moment ? shown_moment(cell.moment) : cell.text));
    }
    html += "</tr>\n";
  }
  return html + "</tbody></table>";
}

}  // namespace

std::string html_text(std::string_view raw) {
  std::string html;
  for (const char c : shown_text(raw, true)) {
    switch (c) {
      case '&':
        html += "&amp;";
        break;
      case '<':
        html += "&lt;";
        break;
      case '>':
        html += "&gt;";
        break;
      case '"':
        html += "&quot;";
        break;
      case '\'':
        html += "&#39;";
        break;
      default:
        html += c;
    }
  }
  return html;
}

PageCell moment_cell(const std::optional<std::chrono::milliseconds>& moment) {
  return {.moment = moment};
}

std::string moment_html(std::chrono::milliseconds moment) {
  return fmt::format(R"(<span data-ms="{}">{}</span>)", moment.count(),
                     html_text(shown_moment(moment)));
}

std::string heading_html(std::string_view title, std::size_t shown, std::size_t total) {
  return fmt::format("<h2>{} <small>{}</small></h2>", html_text(title),
                     shown < total
                         ? fmt::format("{} of {}; use the filter to find the others", shown, total)
                         : std::to_string(total));
}

std::string table_html(const PageTable& table) { return table_rows_html(table, 0, kPageRowsMax); }

std::string section_html(const PageTable& table) {
  if (table.rows.empty()) {
    return "";
  }
  const std::size_t shown = std::min(table.rows.size(), kPageRowsMax);
  std::string html = table_rows_html(table, 0, kUnfoldedRowsMax);
  if (shown > kUnfoldedRowsMax) {
    html += fmt::format(R"(<details id="{}-rest"><summary>{} more</summary>{}</details>)", table.id,
                        shown - kUnfoldedRowsMax, table_rows_html(table, kUnfoldedRowsMax, shown));
  }
  return fmt::format("<section id=\"{}\">{}{}</section>\n", table.id,
                     heading_html(table.title, entries_in_rows(table, shown),
                                  entries_in_rows(table, table.rows.size())),
                     html);
}

std::string folded_section_html(const PageTable& table) {
  if (table.rows.empty()) {
    return "";
  }
  return fmt::format(
      "<section id=\"{0}\"><details id=\"{0}-all\"><summary>{1}</summary>{2}</details></section>\n",
      table.id, heading_html(table.title, kPageRowsMax, table.rows.size()), table_html(table));
}

}  // namespace dexlock
