#include "os/signal_names.hpp"

#include <gtest/gtest.h>
#include <signal.h>
#include <string.h>

namespace dexlock::signal_names_test {
namespace {

TEST(SignalNames, AreThoseOfTheSystem) {
  for (int signal = 1; signal < NSIG; ++signal) {
    const char* const name = ::sigabbrev_np(signal);
    EXPECT_EQ(signal_name(signal), name != nullptr ? name : "signal " + std::to_string(signal));
    EXPECT_EQ(signal_number(name != nullptr ? name : std::to_string(signal)), signal);
  }
}

TEST(SignalNames, AreReadWithSigAsWell) {
  EXPECT_EQ(signal_number("SIGTERM"), SIGTERM);
  EXPECT_EQ(signal_number("TERMS"), std::nullopt);
  EXPECT_EQ(signal_number("0"), std::nullopt);
  EXPECT_EQ(signal_number(""), std::nullopt);
}

}  // namespace
}  // namespace dexlock::signal_names_test
