// With DEXLOCK_SMALL: what stands in for the link to etcd, which this build leaves out.
#include <utility>

#include "client/engine/timer.hpp"
#include "client/link/etcd/etcd_library.hpp"
#include "client/link/etcd/etcd_link.hpp"

namespace dexlock {
namespace {

// This link never connects, so it never receives a request.
class LeftOutLink final : public Link {
 public:
  LeftOutLink(Runtime& runtime, Handlers handlers)
      : report_(runtime, [on_down = std::move(handlers.on_down)] {
          on_down({Errc::bad_config,
                   "etcd: this small build has no etcd support; create a full build with: cmake "
                   "-S . -B build/release -DDEXLOCK_ETCD=ON && cmake --build build/release"});
        }) {}

  void open() override { report_.set_after({}); }
  void close() override { report_.cancel(); }
  void request(const Where&, const std::string&, const Request&, ReplyHandler) override {}
  void change_group(const GroupStep&, GroupHandler) override {}
  void ask(const Question&, ToldHandler) override {}

 private:
  Timer report_;
};

}  // namespace

std::unique_ptr<Link> make_etcd_link(Runtime& runtime, EtcdLinkOptions /*options*/,
                                     Link::Handlers handlers) {
  return std::make_unique<LeftOutLink>(runtime, std::move(handlers));
}

Result<EtcdAccess> read_etcd_access(std::vector<std::string> /*endpoints*/,
                                    const TlsFiles* /*files*/,
                                    const std::filesystem::path& /*user_file*/) {
  return EtcdAccess{};
}

Result<std::unique_ptr<EtcdService>> make_etcd_service(boost::asio::io_context& /*loop*/,
                                                       const EtcdService::Options& /*options*/) {
  return nullptr;
}

}  // namespace dexlock
