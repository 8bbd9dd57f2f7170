#include "drivers/containerd/api.h"

#include "base/letters.h"
#include "io/clock.h"

#include <unistd.h>

#include <atomic>
#include <cctype>

namespace nl::drivers {

std::string containerd_method(std::string_view short_name) {
    const std::string_view service = short_name.substr(0, short_name.find('/'));
    return fmt::format("/containerd.services.{}.v1.{}", lower_case(service), short_name);
}

Result<std::unique_ptr<ContainerdLease>> ContainerdLease::create(ContainerdApi& api) {
    static std::atomic<std::uint64_t> count{0};
    const WallTime now = io::wall_now();
    ctr::CreateLease request;
    request.set_id(fmt::format("nomad-lite-{}-{}-{}", ::getpid(), now.unix_ns, ++count));
    (*request.mutable_labels())["containerd.io/gc.expire"] =
        to_rfc3339(WallTime{now.unix_ns + hours(1).ns});
    NL_TRY_VOID(api.tell("Leases/Create", request));
    return std::make_unique<ContainerdLease>(api, request.id());
}

ContainerdLease::~ContainerdLease() {
    ctr::DeleteLease request;
    request.set_id(id_);
    static_cast<void>(api_.tell("Leases/Delete", request));
}

}  // namespace nl::drivers
