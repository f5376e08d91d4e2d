#include "protocol/record/job_client.hpp"

#include <algorithm>
#include <string>

#include "base/digest.hpp"

namespace dexlock {
namespace {

// The rest of an ID is hexadecimal, apart from the "z" that marks a call of `reserve`.
constexpr char kJobMark = 'y';
constexpr std::size_t kJobHashDigits = 7;

std::string job_id_suffix(std::string_view key) { return kJobMark + job_tag(key); }

}  // namespace

std::string job_tag(std::string_view key) { return sha256_hex(key).substr(0, kJobHashDigits); }

std::string job_tag_of(const ClientId& client) {
  const std::string_view id(client.text);
  return is_job_client(client) ? std::string(id.substr(id.size() - kJobHashDigits)) : "";
}

ClientId job_client(const ClientId& client, std::string_view key) {
  return key.empty() ? client : ClientId{std::string(client.text) + job_id_suffix(key)};
}

bool is_job_client(const ClientId& client) {
  const std::string_view id(client.text);
  return id.size() > kJobHashDigits && id[id.size() - kJobHashDigits - 1] == kJobMark;
}

bool has_job_key(const ClientId& client, std::string_view key) {
  return std::string_view(client.text).ends_with(job_id_suffix(key));
}

bool has_done_job(const ClientId& client, const std::vector<DoneJob>& done) {
  return is_job_client(client) && std::ranges::any_of(done, [&](const DoneJob& job) {
           return has_job_key(client, job.key);
         });
}

std::vector<Ticket> without_done_jobs(std::vector<Ticket> waiting,
                                      const std::vector<DoneJob>& done) {
  if (std::ranges::none_of(waiting,
                           [](const Ticket& one) { return is_job_client(one.claim.client); })) {
    return waiting;
  }
  for (const DoneJob& job : done) {
    std::erase_if(waiting, [suffix = job_id_suffix(job.key)](const Ticket& one) {
      return std::string_view(one.claim.client.text).ends_with(suffix);
    });
  }
  return waiting;
}

}  // namespace dexlock
