// Carries out its arguments in order, for library_warnings.bats. NAME=VALUE sets a variable, and
// any other word is a lock to hold until the end.
#include <cstdlib>
#include <dexlock/lease.hpp>
#include <iostream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

int main(int argc, char** argv) {
  std::vector<std::unique_ptr<dexlock::Lease>> held;
  for (const std::string& step : std::vector<std::string>(argv + 1, argv + argc)) {
    if (const auto equals = step.find('='); equals != std::string::npos) {
      ::setenv(step.substr(0, equals).c_str(), step.substr(equals + 1).c_str(), 1);
    } else if (auto lease = dexlock::Lease::acquire({.name = step})) {
      held.push_back(std::move(*lease));
    } else {
      std::cerr << lease.error().text << '\n';
      return 1;
    }
  }
  return 0;
}
