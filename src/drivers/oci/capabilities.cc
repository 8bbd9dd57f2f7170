#include "drivers/oci/capabilities.h"

#include "base/letters.h"
#include "jobspec/capabilities.h"

#include <sys/prctl.h>

#include <algorithm>
#include <array>
#include <set>
#include <string_view>

namespace nl::drivers {
namespace {

/// In the order of their numbers.
constexpr std::array<std::string_view, 41> kAll{
    "chown",
    "dac_override",
    "dac_read_search",
    "fowner",
    "fsetid",
    "kill",
    "setgid",
    "setuid",
    "setpcap",
    "linux_immutable",
    "net_bind_service",
    "net_broadcast",
    "net_admin",
    "net_raw",
    "ipc_lock",
    "ipc_owner",
    "sys_module",
    "sys_rawio",
    "sys_chroot",
    "sys_ptrace",
    "sys_pacct",
    "sys_admin",
    "sys_boot",
    "sys_nice",
    "sys_resource",
    "sys_time",
    "sys_tty_config",
    "mknod",
    "lease",
    "audit_write",
    "audit_control",
    "setfcap",
    "mac_override",
    "mac_admin",
    "syslog",
    "wake_alarm",
    "block_suspend",
    "audit_read",
    "perfmon",
    "bpf",
    "checkpoint_restore"
};

/// The number of capabilities that Linux had before 5.8.
constexpr std::size_t kBeforePerfmon = 38;

std::set<std::string> names(const std::vector<std::string>& list) {
    std::set<std::string> out;
    for (const std::string& one : list) {
        out.insert(capability_name(one));
    }
    if (out.erase("all") > 0) {
        out.insert(kAll.begin(), kAll.end());
    }
    return out;
}

}  // namespace

std::vector<std::string> default_capabilities() {
    return {jobspec::kDefaultTaskCapabilities.begin(), jobspec::kDefaultTaskCapabilities.end()};
}

std::vector<std::string> capabilities_of_root() {
    std::vector<std::string> out;
    for (std::size_t i = 0; i < kBeforePerfmon; ++i) {
        // In a container the agent may lack some, and can give none of those.
        if (::prctl(PR_CAPBSET_READ, i, 0, 0, 0) == 1) {
            out.emplace_back(kAll[i]);
        }
    }
    return out;
}

std::string capability_name(const std::string& text) {
    std::string out = text;
    out.erase(0, out.find_first_not_of(" \t"));
    out.erase(out.find_last_not_of(" \t") + 1);
    out = lower_case(out);
    return out.starts_with("cap_") ? out.substr(4) : out;
}

Result<std::vector<std::string>> resolve_capabilities(
    const std::vector<std::string>& base,
    const std::vector<std::string>& allowed,
    const std::vector<std::string>& add,
    const std::vector<std::string>& drop
) {
    for (const auto* list : {&add, &drop}) {
        for (const std::string& one : *list) {
            const std::string name = capability_name(one);
            if (name != "all" && std::ranges::find(kAll, name) == kAll.end()) {
                return fail(ErrorCode::InvalidArgument, "unknown Linux capability \"{}\"", one);
            }
        }
    }
    const std::set<std::string> may = names(allowed);
    std::set<std::string> have = names(base);
    std::erase_if(have, [&](const std::string& one) { return !may.contains(one); });
    for (const std::string& one : drop) {
        if (const std::string name = capability_name(one); name == "all") {
            have.clear();
        } else {
            have.erase(name);
        }
    }
    std::string refused;
    for (const std::string& one : add) {
        if (capability_name(one) == "all") {
            have.insert(may.begin(), may.end());
        } else if (const std::string name = capability_name(one); may.contains(name)) {
            have.insert(name);
        } else {
            refused += (refused.empty() ? "" : ", ") + name;
        }
    }
    if (!refused.empty()) {
        return fail(
            ErrorCode::PermissionDenied,
            "driver does not allow the following capabilities: {} (add them to allow_caps in the driver's plugin block)",
            refused
        );
    }
    std::vector<std::string> out;
    for (const std::string& one : have) {
        out.push_back("CAP_" + upper_case(one));
    }
    return out;
}

std::vector<std::string> requested_capabilities(
    const std::vector<std::string>& resolved, const std::vector<std::string>& add
) {
    const std::set<std::string> requested = names(add);
    std::vector<std::string> out = resolved;
    std::erase_if(out, [&](const std::string& one) {
        return !requested.contains(capability_name(one));
    });
    return out;
}

std::vector<std::string> withheld_capabilities(const std::vector<std::string>& resolved) {
    const std::set<std::string> granted = names(resolved);
    std::vector<std::string> out;
    for (std::size_t i = 0; i < kBeforePerfmon; ++i) {
        if (!granted.contains(std::string(kAll[i]))) {
            out.push_back("CAP_" + upper_case(kAll[i]));
        }
    }
    return out;
}

TaskRights task_rights(const std::optional<std::vector<std::string>>& allow_caps, bool strict) {
    TaskRights out;
    // A server on port 80 needs no root.
    out.others = strict ? std::vector<std::string>{} : std::vector<std::string>{"net_bind_service"};
    out.root = allow_caps || strict ? default_capabilities() : capabilities_of_root();
    if (allow_caps) {
        out.allowed = *allow_caps;
        out.owner_wrote = true;
        return out;
    }
    out.allowed = default_capabilities();
    std::erase_if(out.allowed, [](const std::string& one) {
        return one == "setuid" || one == "setgid" || one == "dac_override";
    });
    return out;
}

}  // namespace nl::drivers
