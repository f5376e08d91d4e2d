#include "client/engine/runtime.hpp"

#include <fmt/compile.h>

#include <algorithm>
#include <array>

#include "os/longest_wait.hpp"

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

// An ID starts with the time, because the ID decides between waiters that draw the same number.
// Two IDs are equal only if they have the same microsecond and the same 52 random bits.
ClientId Runtime::new_client_id() {
  constexpr unsigned kTimeBits = 44;
  constexpr unsigned kRandomBits = 52;
  const auto since_1970 =
      std::chrono::floor<std::chrono::microseconds>(wall_now().time_since_epoch());
  auto time = static_cast<std::uint64_t>(since_1970.count());
  for (std::uint64_t last = last_id_time_;
       !last_id_time_.compare_exchange_weak(last, time = std::max(time, last + 1));) {
  }
  std::array<char, 24> text{};
  fmt::format_to(text.data(), FMT_COMPILE("{:011x}{:013x}"),
                 time & ((std::uint64_t{1} << kTimeBits) - 1),
                 random_number() >> (64U - kRandomBits));
  return {std::string_view(text.data(), text.size())};
}

}  // namespace dexlock
