#include "client/backends/kubernetes/plugin/yaml_limits.hpp"

#include <yaml.h>

#include <algorithm>
#include <cstddef>
#include <map>
#include <utility>
#include <vector>

namespace dexlock {
namespace {

constexpr std::size_t kYamlDepthMax = 100;
constexpr std::size_t kYamlReferencesMax = 20'000;  // This counts both anchors and aliases.
constexpr std::size_t kYamlAliasedNodesMax = 1'000'000;
constexpr std::size_t kYamlAliasedNodesPerByte = 10;
constexpr std::size_t kYamlBytesPerNode = 256;       // A long text counts as several nodes.
constexpr std::size_t kYamlTaggedBytesPerNode = 16;  // Every lookup decodes !!binary again.

// Measures a document as if its aliases were expanded.
class YamlSize {
 public:
  explicit YamlSize(std::size_t bytes) : bytes_(bytes) {}

  void add(const yaml_event_t& event) {
    if (event.type == YAML_MAPPING_START_EVENT) {
      enter(event.data.mapping_start.anchor);
    } else if (event.type == YAML_SEQUENCE_START_EVENT) {
      enter(event.data.sequence_start.anchor);
    } else if (event.type == YAML_MAPPING_END_EVENT || event.type == YAML_SEQUENCE_END_EVENT) {
      leave();
    } else if (event.type == YAML_SCALAR_EVENT) {
      enter(event.data.scalar.anchor);
      nodes_ += event.data.scalar.length /
                (event.data.scalar.tag != nullptr ? kYamlTaggedBytesPerNode : kYamlBytesPerNode);
      leave();
    } else if (event.type == YAML_ALIAS_EVENT) {
      const std::size_t size = anchors_[reinterpret_cast<const char*>(event.data.alias.anchor)];
      nodes_ += size;
      aliased_nodes_ += size;
      ++references_;
    }
  }

  // Returns null while all limits hold.
  [[nodiscard]] const char* problem() const {
    if (open_.size() > kYamlDepthMax) {
      return "the YAML is nested too deeply; check that this file is a kubeconfig";
    }
    if (references_ > kYamlReferencesMax ||
        aliased_nodes_ > std::min(bytes_ * kYamlAliasedNodesPerByte, kYamlAliasedNodesMax)) {
      return "the YAML has too many anchors or aliases; remove the entries that you do not use";
    }
    return nullptr;
  }

 private:
  struct OpenNode {
    std::size_t nodes_before = 0;
    std::size_t* anchor_size = nullptr;
  };

  void enter(const yaml_char_t* anchor) {
    OpenNode node{.nodes_before = nodes_++};
    if (anchor != nullptr) {
      node.anchor_size = &anchors_[reinterpret_cast<const char*>(anchor)];
      *node.anchor_size = bytes_;  // An alias inside its own anchor counts as the whole file.
      ++references_;
    }
    open_.push_back(node);
  }

  void leave() {
    if (const OpenNode& node = open_.back(); node.anchor_size != nullptr) {
      *node.anchor_size = nodes_ - node.nodes_before;
    }
    open_.pop_back();
  }

  std::size_t bytes_;
  std::size_t nodes_ = 0;
  std::size_t aliased_nodes_ = 0;
  std::size_t references_ = 0;
  std::vector<OpenNode> open_;
  std::map<std::string, std::size_t> anchors_;
};

}  // namespace

std::string exceeded_yaml_limit(std::string_view text) {
  // A usual kubeconfig has no anchors and few brackets, and need not be parsed twice.
  const auto brackets = std::ranges::count_if(text, [](char c) { return c == '[' || c == '{'; });
  if (!text.contains('&') && std::cmp_less_equal(brackets, kYamlDepthMax)) {
    return {};
  }
  yaml_parser_t parser;
  if (yaml_parser_initialize(&parser) == 0) {
    return {};
  }
  yaml_parser_set_input_string(&parser, reinterpret_cast<const unsigned char*>(text.data()),
                               text.size());
  YamlSize size(text.size());
  std::size_t line = 0;
  bool has_ended = false;
  yaml_event_t event;
  while (!has_ended && size.problem() == nullptr && yaml_parser_parse(&parser, &event) != 0) {
    size.add(event);
    line = event.start_mark.line + 1;
    has_ended = event.type == YAML_DOCUMENT_END_EVENT || event.type == YAML_STREAM_END_EVENT;
    yaml_event_delete(&event);
  }
  yaml_parser_delete(&parser);
  const char* problem = size.problem();
  return problem == nullptr ? "" : std::to_string(line) + ": " + problem;
}

}  // namespace dexlock
