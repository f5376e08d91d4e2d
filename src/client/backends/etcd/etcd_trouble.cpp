#include "client/backends/etcd/etcd_trouble.hpp"

#include <utility>

namespace dexlock {
namespace {

constexpr std::size_t kReasonBytesMax = 200;

std::string text_of(const EtcdTrouble& trouble, const EtcdSaid& of) {
  const std::string reason = printable(trouble.text);
  switch (trouble.kind) {
    case EtcdTrouble::Kind::denied:
    case EtcdTrouble::Kind::signed_out:
      return "permission denied (" + reason + "); the etcd user needs read and write access to " +
             of.prefix;
    case EtcdTrouble::Kind::untrusted:
      return "certificate verification failed (" + reason +
             "); check the client and server certificates";
    case EtcdTrouble::Kind::full:
      return "out of space (" + reason + "); compact and defragment etcd, then disarm its alarm";
    case EtcdTrouble::Kind::refused:
      return "rejected the request (" + reason + "); " +
             (reason.contains("too many operations")
                  ? "start etcd with --max-txn-ops 128, which is its default"
                  : "etcd 3.4 or later is required");
    case EtcdTrouble::Kind::no_lease:
      return "did not complete the request in time (" + reason + "); try again";
    case EtcdTrouble::Kind::went_back:
      return "was restored from a snapshot (" + reason + "); " + kEtcdRestoreAdvice +
             "; if it was reset on purpose, as in development or a test, no program still uses its "
             "locks, and tokens may start again, run this instead: " +
             of.new_group_command;
    case EtcdTrouble::Kind::stranger:
      return reason + "; correct lock_servers, or if the cluster was rebuilt, " +
             kEtcdRestoreAdvice;
    case EtcdTrouble::Kind::unknown:
      break;
  }
  // TLS 1.3 has no better word for a certificate that the server does not take.
  return (of.tls ? "no endpoint responds, or none accepts this client's certificate ("
                 : "no endpoint responds (") +
         reason + ")";
}

std::pair<FaultKind, Errc> codes_of(const EtcdTrouble& trouble) {
  switch (trouble.kind) {
    case EtcdTrouble::Kind::denied:
    case EtcdTrouble::Kind::signed_out:
    case EtcdTrouble::Kind::untrusted:
      return {FaultKind::denied, Errc::not_permitted};
    case EtcdTrouble::Kind::full:
      return {FaultKind::full, Errc::store_full};
    case EtcdTrouble::Kind::refused:
      return {FaultKind::refused, Errc::bad_config};
    case EtcdTrouble::Kind::went_back:
    case EtcdTrouble::Kind::stranger:
      return {FaultKind::not_member, Errc::bad_config};
    case EtcdTrouble::Kind::no_lease:
    case EtcdTrouble::Kind::unknown:
      break;
  }
  return {FaultKind::unreachable, Errc::no_quorum};
}

}  // namespace

std::string printable(const std::string& text) {
  std::string out;
  for (const char c : text.substr(0, kReasonBytesMax)) {
    out += c >= ' ' && c <= '~' ? c : '?';
  }
  return out;
}

Fault fault_of(const EtcdTrouble& trouble, const EtcdSaid& of) {
  return {codes_of(trouble).first, of.shown + ": " + text_of(trouble, of)};
}

Error error_of(const EtcdTrouble& trouble, const EtcdSaid& of) {
  return {codes_of(trouble).second, of.shown + ": " + text_of(trouble, of)};
}

}  // namespace dexlock
