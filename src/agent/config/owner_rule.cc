#include "agent/config/owner_rule.h"

#include "agent/config/client_options.h"
#include "api/task_api.h"
#include "drivers/files/task_paths.h"
#include "io/tcp_sockets.h"

#include <unistd.h>

#include <algorithm>

namespace nl::agent {

bool OwnerRule::serves(int socket) const {
    const auto account = io::peer_account(socket);
    return account && std::ranges::count(accounts, *account) > 0;
}

bool needs_owner_rule(const Config& config) {
    const bool checks_certificates = config.tls && config.tls->http.value_or(false) &&
                                     config.tls->verify_https_client.value_or(false);
    return !(config.acl && config.acl->enabled) && !checks_certificates;
}

std::optional<OwnerRule> owner_rule(const Config& config, bool dev) {
    if (!needs_owner_rule(config)) {
        return std::nullopt;
    }
    OwnerRule out{{0, ::geteuid()}};
    if (const auto caller = drivers::user_ids(host_environment()["SUDO_UID"]);
        dev && caller && caller->uid > 0) {
        out.accounts.push_back(static_cast<std::uint32_t>(caller->uid));
    }
    return out;
}

Error stranger_error() {
    return {
        ErrorCode::PermissionDenied,
        fmt::format(
            "Permission denied. Without access control, an agent serves only root and its own "
            "user, "
            "on its own machine. {}",
            api::kAccessControlChoice
        )
    };
}

}  // namespace nl::agent
