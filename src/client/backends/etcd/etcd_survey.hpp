// Queries every endpoint of an etcd cluster for its cluster ID, version, size and alarms.
//
// Threads: the event loop's. The handler is not called once `calls` has been destroyed.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "client/backends/etcd/etcd_calls.hpp"
#include "client/backends/etcd/etcd_endpoint.hpp"

namespace dexlock {

// The handler is called when all endpoints have replied or failed, or when the rest are overdue. If
// it returns false for an incomplete survey, it is called again after each further reply.
using EtcdSurveyHandler = std::function<bool(const std::vector<EtcdEndpoint>&, bool is_complete)>;

void survey_etcd_endpoints(EtcdCalls& calls, const std::vector<std::string>& names,
                           EtcdSurveyHandler handler);

}  // namespace dexlock
