#include "server/server_metrics.hpp"

#include <fmt/format.h>

#include "server/metrics_writer.hpp"

namespace dexlock {
namespace {

using Kind = MetricKind;

void write_requests(MetricsWriter& out, const ServerMetrics& metrics) {
  out.begin("requests_total", Kind::counter, "Requests answered, by verb and outcome.");
  for (const auto& [kind, count] : metrics.requests) {
    out.sample("", metric_labels({{"verb", kind.first}, {"outcome", kind.second}}), count);
  }
  out.counts("requests_refused_total", Kind::counter, "reason",
             "Requests refused before they reached the store.", metrics.requests_refused);
  out.single("requests_waiting", Kind::gauge, "Requests received but not yet answered.",
             metrics.requests_waiting);
}

void write_store(MetricsWriter& out, const ServerMetrics& metrics) {
  out.single("healthy", Kind::gauge, "1 if GET /health would succeed.", metrics.healthy ? 1 : 0);
  out.single("voting", Kind::gauge, "1 if the store is an active member of a group.",
             metrics.voting ? 1 : 0);
  out.histogram("commit_seconds", "Duration of commits that were synced to disk, in seconds.",
                metrics.commit_seconds);
  out.histogram("commit_changes", "Number of record changes in each synced commit.",
                metrics.commit_changes);
  out.counts("commits_failed_total", Kind::counter, "reason", "Commits that failed.",
             metrics.commits_failed);
  out.single("records", Kind::gauge,
             "Number of records in the store, one for each lock that has ever been used.",
             metrics.records);
  out.single("locks_held", Kind::gauge, "Number of locks that have a holder.", metrics.held);
  out.single("tickets", Kind::gauge, "Number of queued waiters across all locks.", metrics.tickets);
  out.single("watches", Kind::gauge,
             "Number of waiters that are subscribed to change notifications.", metrics.watches);
}

void write_connections(MetricsWriter& out, const ServerMetrics& metrics) {
  out.counts("connections", Kind::gauge, "transport", "Connections that are currently open.",
             metrics.connections);
  out.counts("connections_total", Kind::counter, "transport", "Connections accepted.",
             metrics.connections_taken);
  out.counts("connections_refused_total", Kind::counter, "reason", "Connections refused.",
             metrics.connections_refused);
  out.single("connections_failed_total", Kind::counter,
             "Accepted connections that were closed because of an error.",
             metrics.connections_failed);
  out.single("connections_limit", Kind::gauge, "Maximum number of concurrent connections.",
             metrics.connections_limit);
  out.single("unsent_bytes", Kind::gauge, "Bytes of replies that clients have not read yet.",
             metrics.unsent_bytes);
}

}  // namespace

std::string metrics_text(const ServerMetrics& metrics) {
  MetricsWriter out;
  out.begin("build_info", Kind::gauge, "Always 1. The label contains the server's version.");
  out.sample("", metric_labels({{"version", metrics.version}}), 1);
  out.single("start_time_seconds", Kind::gauge,
             "Start time of the server, in seconds since the Unix epoch.",
             fmt::format("{:.3f}", metrics.started));
  out.single("reload_failed", Kind::gauge, "1 if the latest reload (SIGHUP) failed.",
             metrics.reload_failed ? 1 : 0);
  if (!metrics.certificate_expiry.empty()) {
    out.counts("certificate_expiry_time_seconds", Kind::gauge, "file",
               "Expiry time of the current certificate, in seconds since the Unix epoch.",
               metrics.certificate_expiry);
  }
  write_requests(out, metrics);
  write_store(out, metrics);
  write_connections(out, metrics);
  return out.take();
}

}  // namespace dexlock
