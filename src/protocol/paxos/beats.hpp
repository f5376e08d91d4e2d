// The highest heartbeat number of each token, in the order of the tokens. Every answer carries
// them and is copied several times, so they lie in one piece of memory.
//
// Invariants:  as a std::map, but that an insertion or erasure ends all iterators and references.
// Threads:     plain values.
#pragma once

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <utility>
#include <vector>

#include "base/invariant.hpp"
#include "protocol/record/ids.hpp"

namespace dexlock {

class Beats : private std::vector<std::pair<FencingToken, std::uint32_t>> {
 public:
  using vector::begin, vector::end, vector::rbegin, vector::rend, vector::size, vector::empty;
  using vector::clear, vector::erase, vector::reserve;
  using vector::const_iterator, vector::value_type;

  Beats() = default;
  Beats(std::initializer_list<value_type> beats) {
    for (const auto& [token, beat] : beats) {
      (*this)[token] = beat;
    }
  }

  [[nodiscard]] const_iterator find(FencingToken token) const {
    const auto found = place_of(token);
    return found != end() && found->first == token ? found : end();
  }
  [[nodiscard]] bool contains(FencingToken token) const { return find(token) != end(); }
  [[nodiscard]] std::uint32_t at(FencingToken token) const {
    INVARIANT(contains(token));
    return find(token)->second;
  }

  std::uint32_t& operator[](FencingToken token) {
    const auto found = empty() || back().first < token ? cend() : place_of(token);
    return found != end() && found->first == token ? begin()[found - cbegin()].second
                                                   : emplace(found, token, 0)->second;
  }
  void erase(FencingToken token) {
    if (const auto found = find(token); found != end()) {
      erase(found);
    }
  }
  template <class Predicate>
  void erase_if(Predicate gone) {
    std::erase_if(static_cast<vector&>(*this), gone);
  }

  friend bool operator==(const Beats& a, const Beats& b) { return std::ranges::equal(a, b); }

 private:
  [[nodiscard]] const_iterator place_of(FencingToken token) const {
    return std::ranges::lower_bound(*this, token, {}, &value_type::first);
  }
};

}  // namespace dexlock
