#include "protocol/record/extra_texts.hpp"

#include <algorithm>
#include <cstddef>
#include <tuple>
#include <type_traits>

namespace dexlock {
namespace {

constexpr auto extra_members(std::type_identity<Record> /*owner*/) {
  return std::tuple(&Record::older_jobs, &Record::schedule, &Record::repeated,
                    &Record::hidden_departure, &Record::logged_runs);
}

constexpr auto extra_members(std::type_identity<Holder> /*owner*/) {
  return std::tuple(&Holder::boots, &Holder::reserved_as, &Holder::since);
}

constexpr auto extra_members(std::type_identity<Plea> /*owner*/) {
  return std::tuple(&Plea::started, &Plea::age, &Plea::order);
}

template <class Owner, class Visitor>
void for_each_extra(Owner& owner, Visitor visit) {
  std::apply([&](auto... members) { (visit(owner.*members), ...); },
             extra_members(std::type_identity<std::remove_const_t<Owner>>()));
}

std::vector<std::string> merge_extra_texts(std::vector<const PlacedText*> known,
                                           const std::vector<std::string>& later) {
  std::ranges::sort(known, {}, &PlacedText::position);
  std::vector<std::string> texts;
  texts.reserve(known.size() + later.size());
  auto unknown = later.begin();
  for (const PlacedText* entry : known) {
    while (texts.size() < entry->position && unknown != later.end()) {
      texts.push_back(*unknown++);
    }
    texts.push_back(entry->text);
  }
  texts.insert(texts.end(), unknown, later.end());
  return texts;
}

}  // namespace

template <class Owner>
std::vector<std::string> extra_texts(const Owner& owner) {
  std::vector<const PlacedText*> known;
  for_each_extra(owner, [&](const auto& field) {
    for (const PlacedText& entry : field.entries()) {
      known.push_back(&entry);
    }
  });
  return known.empty() ? owner.later_fields
                       : merge_extra_texts(std::move(known), owner.later_fields);
}

template <class Owner>
void set_extra_texts(Owner& owner, std::vector<std::string> texts) {
  for_each_extra(owner, [](auto& field) { field = {}; });
  owner.later_fields.clear();
  for (std::size_t position = 0; position < texts.size(); ++position) {
    bool is_known = false;
    for_each_extra(owner, [&](auto& field) {
      if (!is_known && texts[position].starts_with(field.kName)) {
        is_known = true;
        field.add_entry({position, std::move(texts[position])});
      }
    });
    if (!is_known) {
      owner.later_fields.push_back(std::move(texts[position]));
    }
  }
}

template std::vector<std::string> extra_texts(const Record&);
template std::vector<std::string> extra_texts(const Holder&);
template std::vector<std::string> extra_texts(const Plea&);
template void set_extra_texts(Record&, std::vector<std::string>);
template void set_extra_texts(Holder&, std::vector<std::string>);
template void set_extra_texts(Plea&, std::vector<std::string>);

}  // namespace dexlock
