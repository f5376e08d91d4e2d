// The XML documents of S3 and STS.
//
// Threads: pure functions.
#pragma once

#include <boost/property_tree/ptree.hpp>
#include <string>
#include <vector>

namespace dexlock {

using S3Xml = boost::property_tree::ptree;

// Returns an empty document if the text is not XML, or is nested too deeply.
[[nodiscard]] S3Xml parse_s3_xml(const std::string& text);
// Returns the elements with this name, at any depth.
[[nodiscard]] std::vector<const S3Xml*> s3_elements(const S3Xml& xml, const std::string& name);
// Returns the text of the first such element, or an empty text.
[[nodiscard]] std::string s3_field(const S3Xml& xml, const std::string& name);

}  // namespace dexlock
