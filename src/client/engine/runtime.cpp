#include "client/engine/runtime.hpp"

#include <array>
#include <string_view>

#include "system/longest_wait.hpp"

namespace dexlock {

void Timer::set(SteadyTime expiry) {
  cancel();
  if (expiry != SteadyTime::max()) {
    expiry_ = expiry;
    runtime_.add(*this);
  }
}

void Timer::set_after(std::chrono::milliseconds delay) {
  set(runtime_.steady_now() + countable(delay));
}

void Timer::cancel() {
  if (is_linked()) {
    runtime_.remove(*this);
  }
}

void Runtime::add(Timer& timer) {
  timer.order_ = ++timers_set_;
  timers_.insert(timers_.end(), timer);
  wake_by(timer.expiry_);
}

void Runtime::wake_by(SteadyTime time) {
  if (time < wake_) {
    wake_ = time;
    wake_at(time);
  }
}

// A timer that a handler sets for the present waits until the loop has run everything else that is
// ready.
void Runtime::run_due_timers() {
  const SteadyTime present = steady_now();
  const std::uint64_t last = timers_set_;
  while (!timers_.empty() && timers_.begin()->expiry_ <= present &&
         timers_.begin()->order_ <= last) {
    const Task on_expiry = timers_.begin()->on_expiry_;  // It may destroy its timer.
    timers_.erase(timers_.begin());
    on_expiry();
  }
  wake_ = SteadyTime::max();
  if (!timers_.empty()) {
    wake_by(timers_.begin()->expiry_);
  }
}

std::uint64_t Runtime::random_number() {
  std::uint64_t number = 0;
  random_bytes(std::as_writable_bytes(std::span(&number, 1)));
  return number;
}

ProposerId Runtime::new_proposer_id() {
  constexpr std::uint32_t kThirtyBits = (1U << 30U) - 1;
  const std::uint64_t bits = random_number();
  return {static_cast<std::uint32_t>(bits) & kThirtyBits, static_cast<std::uint32_t>(bits >> 34U)};
}

ClientId Runtime::new_client_id() {
  constexpr std::size_t kBytes = 12;
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::array<std::byte, kBytes> bytes{};
  random_bytes(bytes);
  std::array<char, 2 * kBytes> text{};
  for (std::size_t at = 0; at < kBytes; ++at) {
    text[2 * at] = kDigits[std::to_integer<std::size_t>(bytes[at] >> 4U)];
    text[2 * at + 1] = kDigits[std::to_integer<std::size_t>(bytes[at]) & 15U];
  }
  return {std::string_view(text.data(), text.size())};
}

}  // namespace dexlock
