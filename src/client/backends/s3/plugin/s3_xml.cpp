#include "client/backends/s3/plugin/s3_xml.hpp"

#include <boost/property_tree/xml_parser.hpp>
#include <sstream>

#include "base/text.hpp"

namespace dexlock {
namespace {

constexpr int kS3XmlDepthMax = 32;

bool has_open_quote(std::string_view tag) {
  char quote = 0;
  for (const char c : tag) {
    if (quote == 0 ? c == '"' || c == '\'' : c == quote) {
      quote = quote == 0 ? c : '\0';
    }
  }
  return quote != 0;
}

// The parser is recursive, and has no limit of its own. S3 sends no comments and no `>` in quotes,
// either of which could hide the depth.
bool is_nested_too_deeply(std::string_view rest) {
  int depth = 0;
  for (take_until(rest, '<'); !rest.empty() && depth <= kS3XmlDepthMax; take_until(rest, '<')) {
    const std::string_view tag = take_until(rest, '>');
    if (tag.starts_with('!') || has_open_quote(tag) || tag.starts_with('?') != tag.ends_with('?')) {
      return true;
    }
    depth += tag.starts_with('/') ? -1 : tag.ends_with('/') ? 0 : 1;
  }
  return depth > kS3XmlDepthMax;
}

}  // namespace

S3Xml parse_s3_xml(const std::string& text) {
  S3Xml xml;
  if (is_nested_too_deeply(text)) {
    return xml;
  }
  try {
    std::istringstream stream(text);
    boost::property_tree::read_xml(stream, xml);
  } catch (const boost::property_tree::xml_parser_error&) {
    xml.clear();
  }
  return xml;
}

std::vector<const S3Xml*> s3_elements(const S3Xml& xml, const std::string& name) {
  std::vector<const S3Xml*> found;
  for (const auto& [tag, child] : xml) {
    const auto matches = tag == name ? std::vector{&child} : s3_elements(child, name);
    found.insert(found.end(), matches.begin(), matches.end());
  }
  return found;
}

std::string s3_field(const S3Xml& xml, const std::string& name) {
  const auto found = s3_elements(xml, name);
  return found.empty() ? "" : found.front()->data();
}

}  // namespace dexlock
