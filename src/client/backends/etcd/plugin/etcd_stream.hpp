// The stream of changes of one endpoint: EtcdStream over gRPC.
//
// Threads: as EtcdStream.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "client/backends/etcd/plugin/grpc_channel.hpp"
#include "client/backends/etcd/rules/service.hpp"

namespace dexlock {

// `fields`: of the header.
[[nodiscard]] std::unique_ptr<EtcdStream> open_etcd_stream(
    GrpcChannel& channel, const std::map<std::string, std::string>& fields,
    std::function<void(EtcdNews)> handler);

}  // namespace dexlock
