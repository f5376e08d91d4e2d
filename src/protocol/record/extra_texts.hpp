// Converts between the ExtraField members of a Record, Holder or Plea and the stored list in which
// they are mixed with its later fields.
//
// Invariants:  a change keeps the text and the order of all other entries, and renumbers them, so
//              two owners are equal exactly if their lists are equal.
// Threads:     pure functions.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/invariant.hpp"
#include "protocol/record/later_fields.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {

// Returns the extra fields and the later fields in their stored order.
template <class Owner>
[[nodiscard]] std::vector<std::string> extra_texts(const Owner& owner);

// Replaces all of them. An entry with an unknown name goes into `later_fields`.
template <class Owner>
void set_extra_texts(Owner& owner, std::vector<std::string> texts);

// A field that is present keeps its position. A new field comes last.
template <class Owner, class Format>
void set_extra_text(Owner& owner, ExtraField<Format> Owner::*field, std::string_view text) {
  auto texts = extra_texts(owner);
  set_later_value(texts, Format::kName, text);
  set_extra_texts(owner, std::move(texts));
  INVARIANT((owner.*field).is_present());  // Otherwise extra_texts.cpp does not list the field.
}

template <class Owner, class Format>
void set_extra(Owner& owner, ExtraField<Format> Owner::*field,
               const typename Format::Value& value) {
  set_extra_text(owner, field, Format::print(value));
}

template <class Owner, class Format>
void erase_extra(Owner& owner, ExtraField<Format> Owner::*field) {
  if ((owner.*field).is_present()) {
    auto texts = extra_texts(owner);
    erase_later_value(texts, Format::kName);
    set_extra_texts(owner, std::move(texts));
  }
}

}  // namespace dexlock
