// The border of the plugin for TLS: both sides of it are of one build.
#pragma once

#include "net/tls_context.hpp"
#include "os/plugin.hpp"

namespace dexlock {

constexpr Plugin kTlsPlugin{
    .name = "tls",
    .purpose = "TLS",
    .remedy = "install the dex-lock package, or install all files of the build"};
constexpr const char* kTlsPluginMake = "dexlock_tls_make";

using TlsMakeFunction = void (*)(TlsSide side, const TlsFiles& files, Result<TlsContext>& made);

}  // namespace dexlock
