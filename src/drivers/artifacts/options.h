#pragma once
// What the agent's configuration lets artifacts be: how long and how large they may get, where they
// may come from. Read once (the client's artifact block) and owned by the fetcher; everything in
// this folder is handed a reference.

#include "base/time.h"
#include "base/value.h"
#include "drivers/artifacts/extract.h"
#include "env/task_files.h"

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace nl::drivers {

/// The client option that lets downloads use the credentials of add_node_logins.
inline constexpr const char* kNodeCredentialsOption = "artifact.node_credentials";

struct ArtifactOptions {
    Duration http_read_timeout{minutes(30)};
    std::uint64_t http_max_bytes{100ULL << 30};
    Duration gcs_timeout{minutes(30)};
    Duration git_timeout{minutes(30)};
    Duration hg_timeout{minutes(30)};
    Duration s3_timeout{minutes(30)};
    ExtractLimits extract;
    /// Files of the node may be copied.
    bool allow_file{};
    /// Addresses ("127.0.0.0/8", "10.1.2.3") that may be reached although they are loopback,
    /// link-local, multicast or unspecified.
    std::vector<std::string> egress_allow;
    /// "address:port" that is never reached: the agent's own interfaces.
    std::vector<std::string> egress_deny_ports;
    /// Variables of the agent that set_environment_variables names: proxies, keys of stores.
    StringMap environment;
    /// Set by add_node_logins.
    bool has_node_logins{};
    /// Keys that git logs in with where the job has none ("/root/.ssh"); "" for none.
    std::string ssh_folder;
    /// Files with the keys of hosts that git and hg may reach over ssh, beside the system's.
    std::vector<std::string> known_hosts;
    /// Where the node's cloud gives it the keys of its role, as "http://address"; "" where it is in
    /// no such cloud. The agent's own question, which no job can turn elsewhere.
    std::string aws_metadata;
    std::string google_metadata;
    /// Fetches what an earlier step has kept ("from::STEP/PATTERN") into a folder that is made.
    std::function<Result<void>(
        const env::FetchArtifact& work,
        const std::string& tree,
        const std::function<std::optional<Error>()>& stop
    )>
        fetch_outputs{};
    /// Hands over the layers of an image on the servers ("image::NAME"), as files in `folder`.
    /// With the option "configuration", the first file is the image's configuration.
    std::function<Result<void>(
        const env::FetchArtifact& work,
        const std::string& folder,
        const std::function<std::optional<Error>()>& stop,
        const std::function<Result<void>(const std::string& file)>& take
    )>
        fetch_image{};
};

/// The agent's own files of known hosts: where ssh looks for them, whatever HOME says, and where
/// HOME leads.
std::vector<std::string> known_hosts_of_agent(const StringMap& environment);

/// Adds what the node itself may log in with: its cloud's role, the agent's ssh keys. `environment`
/// is the agent's; `denied` are fingerprints that the owner has turned off ("env_aws"), whose
/// clouds are not asked. Told by the firmware's words or by the variables of the clouds' own tools.
void add_node_logins(
    ArtifactOptions& options, const StringMap& environment, const std::string& denied
);

}  // namespace nl::drivers
