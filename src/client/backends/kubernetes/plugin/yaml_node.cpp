#include "client/backends/kubernetes/plugin/yaml_node.hpp"

#include <yaml.h>

#include <algorithm>
#include <cstddef>
#include <set>
#include <span>

#include "client/backends/kubernetes/plugin/yaml_limits.hpp"
#include "net/http/base64.hpp"

namespace dexlock {
namespace {

bool has_yaml_tag(const yaml_node_t& node, const std::string& name) {
  return reinterpret_cast<const char*>(node.tag) == "tag:yaml.org,2002:" + name;
}

// libyaml's descriptions are fixed texts, so they cannot contain a secret.
std::string yaml_problem(const yaml_parser_t& parser, std::string_view text) {
  const bool is_encoding = parser.error == YAML_READER_ERROR;
  const std::size_t line = is_encoding ? static_cast<std::size_t>(std::ranges::count(
                                             text.substr(0, parser.problem_offset), '\n'))
                                       : parser.problem_mark.line;
  return std::to_string(line + 1) + ": this is not valid YAML (" +
         (parser.problem != nullptr ? parser.problem : "out of memory") + "); " +
         (is_encoding ? "save the kubeconfig as plain text in UTF-8"
                      : "correct the kubeconfig, and indent it with spaces only");
}

}  // namespace

struct YamlNode::Document {
  Document() = default;
  Document(const Document&) = delete;
  Document& operator=(const Document&) = delete;
  ~Document() { yaml_document_delete(&nodes); }

  const yaml_node_t* find(int index, yaml_node_type_t type) {
    const yaml_node_t* node = yaml_document_get_node(&nodes, index);
    return node != nullptr && node->type == type ? node : nullptr;
  }

  std::span<const yaml_node_pair_t> pairs(int index) {
    const yaml_node_t* node = find(index, YAML_MAPPING_NODE);
    return node != nullptr ? std::span(node->data.mapping.pairs.start, node->data.mapping.pairs.top)
                           : std::span<yaml_node_pair_t>();
  }

  std::filesystem::path file;
  yaml_document_t nodes{};
};

Result<YamlNode> YamlNode::parse(const std::filesystem::path& file, const std::string& text) {
  if (const std::string limit = exceeded_yaml_limit(text); !limit.empty()) {
    return fail(Errc::bad_config, file.string() + ':' + limit);
  }
  YamlNode root;
  root.document_ = std::make_shared<Document>();
  root.document_->file = file;
  root.index_ = 1;
  yaml_parser_t parser;
  if (yaml_parser_initialize(&parser) == 0) {
    return fail(Errc::io, "out of memory while reading the kubeconfig");
  }
  yaml_parser_set_input_string(&parser, reinterpret_cast<const unsigned char*>(text.data()),
                               text.size());
  const std::string problem =
      yaml_parser_load(&parser, &root.document_->nodes) != 0 ? "" : yaml_problem(parser, text);
  yaml_parser_delete(&parser);
  if (!problem.empty()) {
    return fail(Errc::bad_config, file.string() + ':' + problem);
  }
  return root;
}

YamlNode YamlNode::numbered(int index) const {
  YamlNode other = *this;
  other.index_ = index;
  return other;
}

std::string YamlNode::text() const {
  const yaml_node_t* node = document_->find(index_, YAML_SCALAR_NODE);
  if (node == nullptr) {
    return {};
  }
  const auto& scalar = node->data.scalar;
  std::string value(scalar.value, scalar.value + scalar.length);
  if (has_yaml_tag(*node, "binary")) {
    return from_base64(value).value_or(value);
  }
  const bool is_null = value == "null" || value == "~" || value == "Null" || value == "NULL";
  return is_null && scalar.style == YAML_PLAIN_SCALAR_STYLE ? std::string() : value;
}

bool YamlNode::is_true() const {
  const std::string value = text();
  return value == "true" || value == "True" || value == "TRUE" || value == "yes";
}

bool YamlNode::has_children() const {
  return !document_->pairs(index_).empty() || !items().empty();
}

bool YamlNode::is_merge_key() const {
  const yaml_node_t* node = document_->find(index_, YAML_SCALAR_NODE);
  return node != nullptr && text() == "<<" &&
         (node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE || has_yaml_tag(*node, "merge"));
}

// In kubectl, unlike in the YAML standard, a merge key also overrides the keys before it.
YamlNode YamlNode::operator[](std::string_view key) const {
  const auto own = document_->pairs(index_);
  std::vector<yaml_node_pair_t> candidates(own.begin(), own.end());  // The last one wins.
  std::set<int> merged;                                              // Aliases can form a cycle.
  while (!candidates.empty()) {
    const YamlNode name = numbered(candidates.back().key);
    YamlNode value = numbered(candidates.back().value);
    candidates.pop_back();
    if (name.text() == key) {
      return value;
    }
    if (name.is_merge_key() && merged.insert(value.index_).second) {
      // The value is a mapping, or a list of mappings in which the first one wins.
      const auto pairs = document_->pairs(value.index_);
      candidates.insert(candidates.end(), pairs.begin(), pairs.end());
      for (auto list = value.items(); !list.empty(); list.pop_back()) {
        candidates.push_back({name.index_, list.back().index_});
      }
    }
  }
  return numbered(0);
}

std::vector<YamlNode> YamlNode::items() const {
  std::vector<YamlNode> all;
  if (const yaml_node_t* node = document_->find(index_, YAML_SEQUENCE_NODE)) {
    const auto& indexes = node->data.sequence.items;
    for (const int index : std::span(indexes.start, indexes.top)) {
      all.push_back(numbered(index));
    }
  }
  return all;
}

std::string YamlNode::file() const { return document_->file.string(); }

std::string YamlNode::file_and_line() const {
  const yaml_node_t* node = yaml_document_get_node(&document_->nodes, index_);
  return node == nullptr ? file() : file() + ':' + std::to_string(node->start_mark.line + 1);
}

std::filesystem::path YamlNode::path() const { return document_->file.parent_path() / text(); }

}  // namespace dexlock
