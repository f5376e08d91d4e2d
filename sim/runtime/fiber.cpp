#include "sim/runtime/fiber.hpp"

#include <utility>

#include "base/invariant.hpp"

namespace dexlock::sim {

std::vector<std::unique_ptr<Fiber::Stack>>& Fiber::spare_stacks() {
  thread_local std::vector<std::unique_ptr<Stack>> stacks;
  return stacks;
}

// makecontext() cannot pass a pointer portably.
Fiber*& Fiber::starting() {
  thread_local Fiber* fiber = nullptr;
  return fiber;
}

Fiber::Fiber(Action body) : body_(std::move(body)) {
  if (spare_stacks().empty()) {
    stack_ = std::make_unique_for_overwrite<Stack>();
  } else {
    stack_ = std::move(spare_stacks().back());
    spare_stacks().pop_back();
  }
}

Fiber::~Fiber() {
  INVARIANT(has_finished_ || !has_started_);
  spare_stacks().push_back(std::move(stack_));
}

void Fiber::enter() {
  Fiber& fiber = *std::exchange(starting(), nullptr);
  std::exchange(fiber.body_, nullptr)();
  fiber.has_finished_ = true;
}

void Fiber::resume() {
  INVARIANT(!has_finished_);
  if (!std::exchange(has_started_, true)) {
    INVARIANT(::getcontext(&own_) == 0);
    own_.uc_stack.ss_sp = stack_->data();
    own_.uc_stack.ss_size = stack_->size();
    own_.uc_link = &caller_;
    ::makecontext(&own_, enter, 0);
    starting() = this;
  }
  INVARIANT(::swapcontext(&caller_, &own_) == 0);
}

void Fiber::yield() { INVARIANT(::swapcontext(&own_, &caller_) == 0); }

}  // namespace dexlock::sim
