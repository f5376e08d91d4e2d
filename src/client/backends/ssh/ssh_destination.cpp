#include "client/backends/ssh/ssh_destination.hpp"

#include <filesystem>
#include <fstream>
#include <utility>

#include "base/digest.hpp"
#include "base/text.hpp"
#include "client/backends/ssh/ssh_command.hpp"

namespace dexlock {
namespace {

// Jump hosts can be configured in a cycle.
constexpr std::size_t kRouteHostsMax = 8;

// An entry in /etc/hosts is an alias too. A line that matches by accident does no harm.
std::string hosts_file_entries(const std::string& host) {
  const std::string name = ascii_lowercase(host);
  std::string entries;
  std::ifstream file("/etc/hosts");
  for (std::string line; std::getline(file, line);) {
    if (ascii_lowercase(line).contains(name)) {
      entries += line + '\n';
    }
  }
  return entries;
}

}  // namespace

SshDestinationQuery::SshDestinationQuery(boost::asio::io_context& loop,
                                         std::vector<std::string> command, ProcessPlace place,
                                         std::function<void()> done)
    : loop_(loop), command_(std::move(command)), place_(std::move(place)), done_(std::move(done)) {}

void SshDestinationQuery::start() {
  if (std::filesystem::path(command_.front()).filename() != "ssh") {
    finish();  // Another program may ignore -G, and log in.
    return;
  }
  // Dropbear's client is often installed as ssh. It ignores -G, but rejects this value for -I.
  query(with_ssh_options(command_, {"-I", "none"}));
}

void SshDestinationQuery::query(std::vector<std::string> command) {
  queries_.push_back(SshSettings::query(loop_, std::move(command), place_,
                                        [this](const SshSettings& found) { add_host(found); }));
  if (!queries_.back()) {
    finish();
  }
}

void SshDestinationQuery::finish() {
  is_done_ = true;
  done_();
}

void SshDestinationQuery::add_host(const SshSettings& settings) {
  if (queries_.size() == 1) {
    destination_.settings = settings;
  }
  destination_.depends_on_caller |= settings.depends_on_caller();
  route_ += settings.text();
  const std::string host = settings.value("hostname");
  const std::string jumps = settings.value("proxyjump");
  if (!jumps.empty() && queries_.size() < kRouteHostsMax) {
    query(ssh_jump_argv(command_, jumps));
    return;
  }
  if (!host.empty() && !settings.has_proxy()) {
    destination_.digest = sha256_hex(route_ + hosts_file_entries(host));
  }
  finish();
}

}  // namespace dexlock
