#include "drivers/artifacts/options.h"

#include "drivers/users.h"
#include "io/files.h"

#include <unistd.h>

#include <string_view>

namespace nl::drivers {
namespace {

bool is_made_by(std::string_view maker) {
    for (const char* file : {"sys_vendor", "product_name", "product_version"}) {
        const auto text = io::read_file(std::string("/sys/class/dmi/id/") + file);
        if (text && text->find(maker) != std::string::npos) {
            return true;
        }
    }
    return false;
}

std::string without_end(std::string address) {
    while (address.ends_with('/')) {
        address.pop_back();
    }
    return address.find("://") == std::string::npos && !address.empty() ? "http://" + address
                                                                        : address;
}

/// Returns $HOME, followed by the home directory from the user database.
std::vector<std::string> homes_of_agent(const StringMap& environment) {
    std::vector<std::string> out;
    if (const auto at = environment.find("HOME"); at != environment.end() && !at->second.empty()) {
        out.push_back(at->second);
    }
    const auto user = find_user(std::to_string(::geteuid()));
    if (user && (out.empty() || out.front() != user->home)) {
        out.push_back(user->home);
    }
    return out;
}

}  // namespace

std::vector<std::string> known_hosts_of_agent(const StringMap& environment) {
    std::vector<std::string> out;
    for (const std::string& home : homes_of_agent(environment)) {
        out.push_back(home + "/.ssh/known_hosts");
    }
    return out;
}

void add_node_logins(
    ArtifactOptions& options, const StringMap& environment, const std::string& denied
) {
    const auto variable = [&](const char* name) {
        const auto at = environment.find(name);
        return at == environment.end() ? "" : at->second;
    };
    options.has_node_logins = true;
    const auto may_ask = [&](const char* name) { return denied.find(name) == std::string::npos; };
    for (const char* name : {"AWS_METADATA_URL", "AWS_EC2_METADATA_SERVICE_ENDPOINT"}) {
        if (options.aws_metadata.empty()) {
            options.aws_metadata = without_end(variable(name));
        }
    }
    if (options.aws_metadata.empty() && may_ask("env_aws") && is_made_by("Amazon")) {
        options.aws_metadata = "http://169.254.169.254";
    }
    if (variable("AWS_EC2_METADATA_DISABLED") == "true") {
        options.aws_metadata.clear();
    }
    options.google_metadata = without_end(variable("GCE_METADATA_HOST"));
    if (options.google_metadata.empty() && may_ask("env_gce") && is_made_by("Google")) {
        options.google_metadata = "http://169.254.169.254";
    }
    if (const auto homes = homes_of_agent(environment); !homes.empty()) {
        options.ssh_folder = homes.front() + "/.ssh";
    }
}

}  // namespace nl::drivers
