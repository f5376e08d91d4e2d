// Upgrades a PostgreSQL table, so that it takes any number of lock names.
//
// Threads: the one that drives the runtime. The call blocks.
#pragma once

#include "client/engine/external_admin.hpp"
#include "dexlock/error.hpp"

namespace dexlock {

class Runtime;
struct ClientContext;

struct TableUpgrade : StoreUpgrade {
  bool is_unused = false;  // No client has used the table, so the URL may be wrong.
};

[[nodiscard]] Result<TableUpgrade> upgrade_table(Runtime& runtime, const ClientContext& context);

}  // namespace dexlock
