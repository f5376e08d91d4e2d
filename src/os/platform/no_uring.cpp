// CMake compiles this file instead of uring.cpp in a build without liburing. open() always fails,
// so no Uring exists on which the other functions could be called.
#include <cstdlib>

#include "os/platform/uring.hpp"

struct io_uring {};

namespace dexlock {

Result<std::unique_ptr<Uring>> Uring::open() {
  return fail(Errc::io, "this program was built without liburing");
}

Uring::~Uring() = default;

bool Uring::Completion::last() const { std::abort(); }
bool Uring::Completion::has_buffer() const { std::abort(); }
bool Uring::has_room(unsigned /*requests*/) const { std::abort(); }
void Uring::receive(int /*fd*/, std::uint64_t /*tag*/) { std::abort(); }
void Uring::send(int /*fd*/, std::string_view /*bytes*/, std::uint64_t /*tag*/) { std::abort(); }
void Uring::cancel(std::uint64_t /*tag*/) { std::abort(); }
int Uring::descriptor() const { std::abort(); }
bool Uring::has_work() const { std::abort(); }
bool Uring::exchange(std::vector<Completion>& /*done*/) { std::abort(); }
std::string_view Uring::received(const Completion& /*completion*/) const { std::abort(); }
void Uring::give_back(const Completion& /*completion*/) { std::abort(); }

}  // namespace dexlock
