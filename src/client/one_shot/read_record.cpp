#include "client/one_shot/read_record.hpp"

#include <optional>
#include <utility>

#include "client/client_context.hpp"
#include "client/one_shot/one_shot_call.hpp"
#include "client/record_reader.hpp"
#include "lock/lock_name.hpp"

namespace dexlock {

Result<Record> read_record(const std::string& name, std::chrono::milliseconds limit) {
  const auto parsed = LockName::parse(name);
  if (!parsed) {
    return std::unexpected(parsed.error());
  }
  const auto context = ClientContext::load_for(parsed->text());
  if (!context) {
    return std::unexpected(context.error());
  }
  OneShotCall call(*context, parsed->text(), std::nullopt, OneShotCall::Aim::look);
  std::optional<RecordReader> reader;
  std::optional<Record> found;
  const auto on_read = [&](const std::optional<Record>& record) {
    if (record) {
      found = record;
      call.finish();
    }
  };
  const auto on_change = [&] {
    if (call.finds_nothing()) {
      on_read(Record{});
    }
    if (call.hopeless()) {
      call.fail_with(call.why_no_quorum());
    }
  };
  call.run(limit, {.on_ready =
                       [&] {
                         reader.emplace(call.loop(), call.cluster(), parsed->text(), on_read);
                         reader->read();
                       },
                   .on_event = [](const Event&) {},
                   .on_change = on_change});
  if (!found) {
    return std::unexpected(call.error() ? *call.error() : call.why_no_quorum());
  }
  return std::move(*found);
}

}  // namespace dexlock
