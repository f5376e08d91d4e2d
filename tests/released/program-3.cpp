// A program that was written against the additions of 0.8.0: a schema, a named group and inspect().
// It must keep compiling and working, so never adapt it to a change of the API.
//
// Usage: program-3 POSTGRESQL-URL GROUP. client.bats runs it.
#include <chrono>
#include <dexlock/client.hpp>
#include <iostream>

int main(int argc, char** argv) {
  const auto failed = [](const dexlock::Error& error) {
    std::cerr << error.text << '\n';
    return 1;
  };
  if (argc != 3) {
    return 64;
  }
  const auto client =
      dexlock::Client::connect({.servers = argv[1]}, {.lock_schema = "locks", .group = argv[2]});
  if (!client) {
    return failed(client.error());
  }
  const auto lease = client->acquire({.name = "report", .timeout = std::chrono::minutes(4)});
  if (!lease) {
    return failed(lease.error());
  }
  const auto lock = client->inspect("report", std::chrono::minutes(2));
  if (!lock) {
    return failed(lock.error());
  }
  for (const dexlock::HolderInfo& holder : lock->holders) {
    std::cout << "token " << holder.token << ", " << lock->waiter_count << " waiters\n";
  }
}
