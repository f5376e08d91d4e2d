#include "cli/agent/agent_request.hpp"

#include <algorithm>
#include <limits>
#include <map>
#include <nlohmann/json.hpp>
#include <utility>

namespace dexlock {
namespace {

using std::chrono::milliseconds;

constexpr std::uint64_t kIdMax = std::uint64_t{1} << 53U;  // every language can count so far
constexpr std::uint64_t kMillisecondsMax = kIdMax;
constexpr std::uint64_t kPermitCountMax = (std::uint64_t{1} << 31U) - 1;
constexpr std::uint64_t kExitStatusMax = 255;
constexpr milliseconds kUsualReleaseLimit{5'000};
constexpr milliseconds kUsualValueLimit{10'000};

// The keys of one request. What is wrong is noted, the first of it, and read as if it were missing.
class RequestKeys {
 public:
  explicit RequestKeys(const nlohmann::json::object_t& object) {
    constexpr std::size_t kKeysOfAcquire = 32;
    read_.reserve(kKeysOfAcquire);
    unread_.reserve(object.size());
    for (const auto& [key, value] : object) {
      if (!value.is_null()) {
        unread_.emplace_back(key, &value);
      }
    }
  }

  // Call this last. A misspelled key is reported before the absence of the right one.
  void refuse_unread_keys(const std::string& request) {
    for (const auto& [key, value] : unread_) {
      if (key != "lock" && key != "limit_ms") {
        wrong_ = "unknown key \"" + std::string(key) + "\"; " + request + " accepts ";
        for (const std::string_view& known : read_) {
          wrong_.append(known).append(&known == &read_.back() ? "" : ", ");
        }
        return;
      }
    }
  }

  [[nodiscard]] std::optional<std::uint64_t> number(const char* key, std::uint64_t max) {
    const auto* value = find(key);
    if (value == nullptr) {
      return std::nullopt;
    }
    if (!value->is_number_unsigned() || value->get<std::uint64_t>() > max) {
      note(key, "must be a whole number from 0 to " + std::to_string(max));
      return std::nullopt;
    }
    return value->get<std::uint64_t>();
  }

  [[nodiscard]] std::optional<milliseconds> time(const char* key) {
    const auto read = number(key, kMillisecondsMax);
    return read ? std::optional(milliseconds(*read)) : std::nullopt;
  }

  [[nodiscard]] std::optional<std::string> text(const char* key) {
    const auto* value = find(key);
    if (value != nullptr && !value->is_string()) {
      note(key, "must be a string");
    }
    return value != nullptr && value->is_string() ? std::optional(value->get<std::string>())
                                                  : std::nullopt;
  }

  [[nodiscard]] std::vector<std::string> texts(const char* key) {
    std::vector<std::string> all;
    const auto* value = find(key);
    if (value != nullptr && !value->is_array()) {
      note(key, "must be a list of strings");
    } else if (value != nullptr) {
      for (const auto& one : *value) {
        if (!one.is_string()) {
          note(key, "must be a list of strings");
          break;
        }
        all.push_back(one.get<std::string>());
      }
    }
    return all;
  }

  [[nodiscard]] bool flag(const char* key) {
    const auto* value = find(key);
    if (value != nullptr && !value->is_boolean()) {
      note(key, "must be true or false");
    }
    return value != nullptr && value->is_boolean() && value->get<bool>();
  }

  template <class Value>
  [[nodiscard]] Value needed(const char* key, std::optional<Value> value) {
    if (!value) {
      note(key, "is missing");
    }
    return value.value_or(Value{});
  }
  [[nodiscard]] AgentId id(const char* key) { return needed(key, number(key, kIdMax)); }

  void note(const char* key, const std::string& what) {
    if (wrong_.empty()) {
      wrong_ = std::string(key) + ' ' + what;
    }
  }
  [[nodiscard]] const std::string& wrong() const { return wrong_; }

 private:
  using Member = std::pair<std::string_view, const nlohmann::json*>;

  // Each key can be read only once.
  [[nodiscard]] const nlohmann::json* find(std::string_view key) {
    read_.push_back(key);
    const auto found = std::ranges::find(unread_, key, &Member::first);
    if (found == unread_.end()) {
      return nullptr;
    }
    const nlohmann::json* const value = found->second;
    unread_.erase(found);
    return value;
  }

  std::vector<Member> unread_;
  std::vector<std::string_view> read_;
  std::string wrong_;
};

Sharing sharing_in(RequestKeys& keys) {
  const bool shared = keys.flag("shared");
  const auto permits = keys.number("permits", kPermitCountMax);
  const auto of = keys.number("of", kPermitCountMax);
  if (shared && (permits || of)) {
    keys.note("shared", "cannot be combined with permits or of");
  }
  if (permits && !of) {
    keys.note("permits", "requires \"of\", the total number of permits");
  }
  if (of) {
    return {.mode = Sharing::Mode::permits,
            .permits = static_cast<std::uint32_t>(permits.value_or(1)),
            .of = static_cast<std::uint32_t>(*of)};
  }
  return {.mode = shared ? Sharing::Mode::shared : Sharing::Mode::exclusive};
}

JobOptions job_in(RequestKeys& keys) {
  constexpr std::uint64_t kMany = 1'000'000;
  const auto waiting_max = keys.number("waiting_max", kMany);
  const auto once = keys.text("once");
  if (once && once->empty()) {
    keys.note("once", "must not be empty");
  }
  return {.once = once.value_or(""),
          .waiting_max = waiting_max,
          .replace = keys.flag("replace"),
          .replaceable = keys.flag("replaceable"),
          .order = keys.number("order", std::numeric_limits<std::uint64_t>::max()),
          .latest = keys.flag("latest")};
}

template <class Options>
void read_wait(RequestKeys& keys, Options& options) {
  options.wait = keys.time("wait_ms");
  options.try_once = keys.flag("try");
  if (options.wait == milliseconds(0)) {  // A single attempt has no time limit.
    options.wait.reset();
    options.try_once = true;
  }
}

AcquireRequest acquire_in(RequestKeys& keys) {
  AcquireRequest request{
      .lease = {}, .job = job_in(keys), .also = keys.texts("also"), .any = keys.texts("any")};
  const JobOptions& job = request.job;
  request.listens = keys.flag("listen") || job.replace || job.replaceable;
  const bool is_job = !job.once.empty() || job.waiting_max || job.order || request.listens;
  if (is_job && !(request.also.empty() && request.any.empty())) {
    keys.note("once, waiting_max, replace, replaceable and listen",
              "cannot be combined with also or any");
  }
  if (job.latest && !(request.also.empty() && request.any.empty())) {
    keys.note("latest", "cannot be combined with also or any");
  }
  LeaseOptions& lease = request.lease;
  const auto name = keys.text("name");
  if (request.any.empty()) {
    lease.name = keys.needed("name", name);
  } else if (!request.also.empty()) {
    keys.note("also", "cannot be combined with any");
  } else if (name) {
    request.any.insert(request.any.begin(), *name);
  }
  lease.timeout = keys.time("timeout_ms").value_or(lease.timeout);
  lease.stop_timeout = keys.time("stop_timeout_ms").value_or(lease.stop_timeout);
  lease.sharing = sharing_in(keys);
  request.reports_exit = keys.flag("reports_exit");
  request.inside = keys.text("inside").value_or("");
  lease.fifo = keys.flag("fifo");
  lease.fences = keys.flag("fences");
  lease.command = keys.text("command").value_or("");
  read_wait(keys, lease);
  const auto key = keys.text("reservation_key");
  if (key && key->empty()) {
    keys.note("reservation_key", "must not be empty");
  }
  lease.reservation_key = key.value_or("");
  return request;
}

TimeLimit time_limit_in(RequestKeys& keys, milliseconds usual) {
  const auto given = keys.time("limit_ms");
  return given ? TimeLimit(*given) : TimeLimit::at_least(usual);
}

ReleaseRequest release_in(RequestKeys& keys) {
  const AgentId lock = keys.id("lock");
  const auto limit = time_limit_in(keys, kUsualReleaseLimit);
  const auto status = keys.number("exit_status", kExitStatusMax);
  return {.lock = lock,
          .limit = limit,
          .done = keys.flag("done"),
          .unless_children = keys.flag("unless_children"),
          .after_children = keys.flag("after_children"),
          .exit_status = status ? std::optional(static_cast<int>(*status)) : std::nullopt};
}

ReserveLockRequest reserve_in(RequestKeys& keys) {
  ReserveOptions options{.key = keys.needed("key", keys.text("key")),
                         .duration = keys.time("duration_ms"),
                         .note = keys.text("note").value_or(""),
                         .sharing = sharing_in(keys),
                         .any = keys.texts("any")};
  if (const auto name = keys.text("name"); name || options.any.empty()) {
    options.name = keys.needed("name", name);
  } else {
    options.name = options.any.front();
    options.any.erase(options.any.begin());
  }
  read_wait(keys, options);
  return {std::move(options)};
}

UnreserveRequest unreserve_in(RequestKeys& keys) {
  UnreserveRequest request{.name = keys.needed("name", keys.text("name")), .key = keys.text("key")};
  const bool by_force = keys.flag("force");
  if (by_force && request.key) {
    keys.note("force", "cannot be combined with key");
  } else if (!by_force && !request.key) {
    keys.note("key", "is missing; to end all reservations of the lock, set force");
  }
  return request;
}

template <class Request>
Request reading_in(RequestKeys& keys) {
  return {keys.needed("name", keys.text("name")), time_limit_in(keys, kUsualValueLimit)};
}

using What = decltype(AgentRequest::what);

const std::map<std::string, What (*)(RequestKeys&), std::less<>>& readers() {
  static const std::map<std::string, What (*)(RequestKeys&), std::less<>> kReaders{
      {"acquire", [](RequestKeys& keys) -> What { return acquire_in(keys); }},
      {"acquire_ordered", [](RequestKeys& keys) -> What { return acquire_in(keys); }},
      {"acquire_extended", [](RequestKeys& keys) -> What { return acquire_in(keys); }},
      {"release", [](RequestKeys& keys) -> What { return release_in(keys); }},
      {"reserve", [](RequestKeys& keys) -> What { return reserve_in(keys); }},
      {"unreserve", [](RequestKeys& keys) -> What { return unreserve_in(keys); }},
      {"list_reservations",
       [](RequestKeys& keys) -> What { return reading_in<ListReservationsRequest>(keys); }},
      {"last_job", [](RequestKeys& keys) -> What { return reading_in<LastJobRequest>(keys); }},
      {"inspect", [](RequestKeys& keys) -> What { return reading_in<InspectRequest>(keys); }},
      {"answer",
       [](RequestKeys& keys) -> What {
         return AnswerRequest{keys.id("lock"), keys.needed("text", keys.text("text")),
                              time_limit_in(keys, kUsualValueLimit)};
       }},
      {"abandon", [](RequestKeys& keys) -> What { return AbandonRequest{keys.id("lock")}; }},
      {"follow",
       [](RequestKeys& keys) -> What {
         return FollowRequest{keys.id("lock"), keys.needed("path", keys.text("path"))};
       }},
      {"exiting", [](RequestKeys&) -> What { return ExitingRequest{}; }},
      {"cancel", [](RequestKeys& keys) -> What { return CancelRequest{keys.id("request")}; }},
      {"remaining", [](RequestKeys& keys) -> What { return RemainingRequest{keys.id("lock")}; }},
      {"store_value",
       [](RequestKeys& keys) -> What {
         return StoreValueRequest{keys.id("lock"), keys.needed("value", keys.text("value")),
                                  time_limit_in(keys, kUsualValueLimit)};
       }},
      {"read_value", [](RequestKeys& keys) -> What { return reading_in<ReadValueRequest>(keys); }},
      {"fenced",
       [](RequestKeys& keys) -> What {
         return FencedRequest{keys.id("lock"), time_limit_in(keys, kUsualValueLimit)};
       }},
      {"observe",
       [](RequestKeys& keys) -> What {
         return ObserveRequest{keys.needed("name", keys.text("name"))};
       }},
  };
  return kReaders;
}

}  // namespace

std::expected<AgentRequest, BadAgentRequest> parse_agent_request(std::string_view line) {
  const auto bad = [](std::optional<AgentId> id, std::string why) {
    return std::unexpected(BadAgentRequest{id, std::move(why)});
  };
  nlohmann::json object;
  try {
    object = nlohmann::json::parse(line);
  } catch (const nlohmann::json::parse_error& error) {
    return bad(std::nullopt, "invalid JSON: syntax error at byte " + std::to_string(error.byte));
  } catch (const nlohmann::json::exception&) {
    return bad(std::nullopt, "invalid JSON: a number is too large");
  }
  if (!object.is_object()) {
    return bad(std::nullopt, "not a JSON object; a request has the form {\"id\":...,\"do\":...}");
  }
  RequestKeys keys(object.get_ref<const nlohmann::json::object_t&>());
  const AgentId id = keys.id("id");
  if (!keys.wrong().empty()) {
    return bad(std::nullopt, keys.wrong());
  }
  const std::string word = keys.needed("do", keys.text("do"));
  if (!keys.wrong().empty()) {
    return bad(id, keys.wrong());
  }
  const auto reader = readers().find(word);
  if (reader == readers().end()) {
    return bad(id, "unknown request \"" + word + '"');
  }
  AgentRequest request{.id = id, .what = reader->second(keys)};
  request.warns_if_local = keys.flag("warn_local");
  keys.refuse_unread_keys(word);
  if (!keys.wrong().empty()) {
    return bad(id, keys.wrong());
  }
  return request;
}

}  // namespace dexlock
