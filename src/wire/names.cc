#include "wire/names.h"

#include <algorithm>
#include <array>
#include <utility>

namespace nl::wire {
namespace {

struct Word {
    std::string_view plain;
    std::string_view written;
};

constexpr auto kAcronyms = std::to_array<Word>({
    {"id", "ID"},           {"ids", "IDs"},   {"cpu", "CPU"},   {"mb", "MB"},
    {"dns", "DNS"},         {"cidr", "CIDR"}, {"ip", "IP"},     {"mbits", "MBits"},
    {"numa", "NUMA"},       {"cni", "CNI"},   {"iops", "IOPS"}, {"ui", "UI"},
    {"ttl", "TTL"},         {"tls", "TLS"},   {"csi", "CSI"},   {"grpc", "GRPC"},
    {"http", "HTTP"},       {"fs", "FS"},     {"rpc", "RPC"},   {"acl", "ACL"},
    {"jwks", "JWKS"},       {"oidc", "OIDC"}, {"pkce", "PKCE"}, {"url", "URL"},
    {"sni", "SNI"},         {"sds", "SDS"},   {"uid", "UID"},   {"uids", "UIDs"},
    {"dc", "DC"},           {"jwt", "JWT"},   {"json", "JSON"}, {"rss", "RSS"},
    {"selinux", "SELinux"}, {"tcp", "TCP"},   {"ca", "CA"},     {"uris", "URIs"},
    {"cidrs", "CIDRs"},     {"tg", "TG"},     {"gc", "GC"},     {"ipv6", "IPv6"},
    {"rtt", "RTT"},
});

struct Exception {
    std::string_view type;
    std::string_view field;
    std::string_view written;
};

constexpr auto kIrregular = std::to_array<Exception>({
    {"JobUILink", "url", "Url"},
    {"JobRun", "gpu_seconds", "GPUSeconds"},
    {"QueuedJob", "gpus", "GPUs"},
    {"RunningOnNode", "gpus", "GPUs"},
    {"ListedSubmission", "gpus", "GPUs"},
    {"SubmitterNode", "gpus", "GPUs"},
    {"SubmitterNode", "gpu_models", "GPUModels"},
    {"SubmitterNode", "used_gpus", "UsedGPUs"},
    {"SubmitterNode", "exclusive_gpus", "ExclusiveGPUs"},
    {"PublishedPorts", "https", "HTTPS"},
    {"ServicePublish", "hsts", "HSTS"},
    {"ServicePublish", "allow_ips", "AllowIPs"},
    {"Template", "uid", "Uid"},
    {"LegacyNodeCpuResources", "cpu_shares", "CpuShares"},
    {"LegacyNodeCpuResources", "total_cpu_cores", "TotalCpuCores"},
    {"LegacyNodeCpuResources", "reservable_cpu_cores", "ReservableCpuCores"},
    {"NodeResources", "cpu", "Cpu"},
    {"NodeReservedCpuResources", "cpu_shares", "CpuShares"},
    {"NodeReservedCpuResources", "reserved_cpu_cores", "ReservedCpuCores"},
    {"NodeReservedResources", "cpu", "Cpu"},
    {"AllocatedCpuResources", "cpu_shares", "CpuShares"},
    {"AllocatedTaskResources", "cpu", "Cpu"},
    {"ACLAuthMethodConfig", "jwksurl", "JWKSURL"},
    {"ACLAuthMethodConfig", "discovery_ca_pem", "DiscoveryCaPem"},
    {"ResourceUsage", "cpu_stats", "CpuStats"},
    {"Allocation", "failed_tg_allocs", "FailedTGAllocs"},
    {"Secret", "secrets_mb", "SecretsMB"},
    {"OIDCClientAssertionKey", "pem_key", "PemKey"},
});

// Spelt otherwise in a job as written: Nomad's client types have the regular name. They do not have
// what has no name here.
constexpr auto kAsWritten = std::to_array<Exception>({
    {"JobUILink", "url", "URL"},
    {"Service", "namespace_", ""},
});

using Field = std::pair<std::string_view, std::string_view>;

// A whole type that leaves out every zero field has an empty field name here.
constexpr auto kOmitEmpty = std::to_array<Field>({
    {"Allocation", ""},
    {"AllocRollout", ""},
    {"AllocReplacement", ""},
    {"Evaluation", ""},
    {"NetworkResource", ""},
    {"Port", ""},
    {"AllocatedPortMapping", ""},
    {"StatValue", ""},
    {"Attribute", ""},
    {"JobListStub", "namespace_"},
    {"JobListStub", "meta"},
    {"NodeListStub", "attributes"},
    {"NodeListStub", "node_resources"},
    {"NodeListStub", "reserved_resources"},
    {"CSIInfo", "controller_info"},
    {"CSIInfo", "node_info"},
    {"AllocListStub", "allocated_resources"},
    {"VariableMetadata", "lock"},
    {"VariableDecrypted", "lock"},
    {"VariableDecrypted", "items"},
    {"CheckQueryResult", "status_code"},
    {"CheckQueryResult", "task"},
    {"HostVolume", "constraints"},
    {"HostVolume", "parameters"},
    {"HostVolume", "allocations"},
    {"OperatorHealthReply", "read_replicas"},
    {"OperatorHealthReply", "redundancy_zones"},
    {"OperatorHealthReply", "upgrade"},
    {"OperatorHealthReply", "optimistic_failure_tolerance"},
    {"FuzzyMatch", "scope"},
    {"AllocFileInfo", "content_type"},
    {"StreamFrame", ""},
    {"EventPayload", ""},
    {"JobEvent", "deleted"},
    {"ExecFrame", ""},
    {"ExecStream", ""},
    {"ExecResult", ""},
    {"SeedJob", "image"},
    {"Dependency", ""},
});

// What Nomad does not have; left out while it has no value, so that Nomad's clients see what they
// know.
constexpr auto kAddition = std::to_array<Field>({
    {"HostVolume", "move_node_id"},
    {"HostVolume", "stale_node_id"},
    {"HostVolume", "superseded_node_ids"},
    {"ClientHostVolumeConfig", "restoring"},
    {"Node", "planned_drain"},
    {"TaskGroupHostVolumeClaim", "node_id"},
    {"TaskGroupHostVolumeClaim", "node_name"},
    {"VolumeRequest", "create"},
    {"Multiregion", "failover"},
    {"PeriodicConfig", "missed"},
    {"TaskState", "cpu_time"},
    {"TaskState", "peak_memory_bytes"},
    {"ParameterizedJobConfig", "max_parallel"},
    {"Job", "retain"},
    {"Job", "ttl"},
    {"Job", "max_run_duration"},
    {"Job", "scheduler_algorithm"},
    {"Task", "max_run_duration"},
    {"Job", "after"},
    {"Job", "on_failure"},
    {"Job", "backfill_parallel"},
    {"Job", "gang"},
    {"JobSummary", "paused"},
    {"JobSummary", "node_faults"},
    {"Resources", "millicores"},
    {"AllocatedCpuResources", "item_cores"},
    {"TaskGroup", "after"},
    {"TaskGroup", "type"},
    {"TaskGroup", "when"},
    {"TaskGroup", "each"},
    {"TaskGroup", "max_parallel"},
    {"TaskGroup", "max_failed"},
    {"TaskGroup", "output"},
    {"TaskGroup", "reuse"},
    {"Task", "after"},
    {"PeriodicConfig", "after"},
    {"MigrateStrategy", "rebalance"},
    {"ServiceRegistration", "unhealthy"},
    {"Service", "publish"},
    {"ServicePublish", "redirect_from"},
    {"ServicePublish", "compress"},
    {"ServicePublish", "headers"},
    {"ServicePublish", "hsts"},
    {"ServicePublish", "basic_auth"},
    {"ServicePublish", "allow_ips"},
    {"ServicePublish", "rate_limit"},
    {"ServicePublish", "max_body_size"},
    {"ServicePublish", "response_timeout"},
    {"ServicePublish", "drain_timeout"},
    {"ServicePublish", "sticky"},
    {"ServicePublish", "maintenance"},
    {"ServicePublish", "access_log"},
    {"ServicePublish", "buffer_requests"},
    {"ServicePublish", "allow_preflight"},
    {"ServicePublish", "rewrite_redirects"},
    {"Service", "allow"},
    {"ServiceRegistration", "private_address"},
    {"ServiceRegistration", "private_port"},
    {"AllocNetworkStatus", "private_address"},
    {"JobStatusesJob", "counts"},
    {"JobStatusesJob", "verdict"},
    {"NodeListStub", "usage"},
    {"NodeListStub", "verdict"},
    {"CheckQueryResult", "history"},
    {"Allocation", "rollout"},
    {"AllocListStub", "rollout"},
    {"DisconnectStrategy", "spare"},
    {"DesiredTransition", "abandon_disk"},
    {"Allocation", "replacement"},
    {"AllocListStub", "replacement"},
    {"JobRegisterResponse", "number"},
    {"RunningJob", "number"},
});

constexpr auto kInternal = std::to_array<Field>({
    {"Allocation", "gang_env"},
    {"Allocation", "item_restarts"},
    {"Allocation", "sequence"},
    {"CSIVolume", "kept"},
    {"Deployment", "may_recover"},
    {"DeploymentStatusUpdate", "may_recover"},
    {"Evaluation", "restart"},
    {"TaskState", "trouble"},
    {"TaskState", "handover"},
    {"ServiceRegistration", "routing"},
    {"ServiceRegistration", "consul_details"},
});

constexpr auto kOnlyAsWritten = std::to_array<Field>({
    {"Job", "reschedule"},
    {"Job", "migrate"},
    {"Vault", "policies"},
    {"LogConfig", "enabled"},
    {"ScalingPolicy", "namespace_"},
    {"ServiceCheck", "advertise"},
    {"Service", "check_restart"},
});

constexpr auto kDurationText = std::to_array<Field>({
    {"ACLToken", "expiration_ttl"},
    {"ACLAuthMethod", "max_token_ttl"},
    {"ACLAuthMethodConfig", "expiration_leeway"},
    {"ACLAuthMethodConfig", "not_before_leeway"},
    {"ACLAuthMethodConfig", "clock_skew_leeway"},
    {"VariableLock", "ttl"},
    {"VariableLock", "lock_delay"},
    {"AutopilotConfiguration", "last_contact_threshold"},
    {"AutopilotConfiguration", "server_stabilization_time"},
    {"ServerHealth", "last_contact"},
});

constexpr auto kNumberAsBool = std::to_array<Field>({
    {"TopologyCore", "grade"},
});

// Where Nomad's servers and nodes make the list or map before they know what comes into it. A whole
// type that writes every empty one so has an empty field name here; a field that holds a struct
// stands for the lists and maps of that.
constexpr auto kEmptyNotNull = std::to_array<Field>({
    {"AllocMetric", "nodes_available"},
    {"AllocResourceUsage", "resource_usage"},
    {"DriverInfo", "attributes"},
    {"ServiceRegistration", "tags"},
    {"ServiceRegistrationStub", "tags"},
    {"ChangeScript", "args"},
    {"MultiregionRegion", "datacenters"},
    {"MultiregionRegion", "meta"},
    {"RaftConfigurationResponse", "servers"},
    {"ServerMembersResponse", "members"},
    {"JobVersionsResponse", "versions"},
    {"JobSummary", "summary"},
    {"JobListStub", "datacenters"},
    {"ServiceRegistrationListStub", "services"},
    {"ACLRole", "policies"},
    {"JobScaleStatus", "task_groups"},
    {"PeriodicConfig", "specs"},
    {"Node", "attributes"},
    {"Node", "meta"},
    {"Node", "drivers"},
    {"Node", "links"},
    {"Node", "host_volumes"},
    {"Node", "csi_controller_plugins"},
    {"Node", "csi_node_plugins"},
    {"NodeListStub", "drivers"},
    {"NodeListStub", "host_volumes"},
    {"TaskEvent", "details"},
    {"NodeMetaResponse", "dynamic"},
    {"JobCounts", ""},
    {"JobRun", ""},
    {"JobItems", ""},
    {"SubmitterNode", "gpu_models"},
    {"SubmitterNode", "used_gpus"},
    {"SubmitterNode", "exclusive_gpus"},
    {"SubmitterInfo", "nodes"},
    {"TeamSettings", ""},
    {"NodeUsage", ""},
    {"NodeUsageSums", ""},
    {"VariableRights", ""},
    {"NamespaceRights", ""},
    {"ACLRights", ""},
    {"AllocUsage", ""},
    {"UsageHistory", ""},
    {"PublishedPorts", ""},
    {"Explanation", ""},
    {"CSIVolume", "read_allocs"},
    {"CSIVolume", "write_allocs"},
    {"Overview", ""},
    {"RunStrip", ""},
    {"ClusterUsage", ""},
});

template <std::size_t N>
bool contains(const std::array<Field, N>& list, std::string_view type, std::string_view field) {
    return std::any_of(list.begin(), list.end(), [&](const Field& f) {
        return f.first == type && f.second == field;
    });
}

std::string capitalised(std::string_view word) {
    for (const Word& w : kAcronyms) {
        if (w.plain == word) {
            return std::string(w.written);
        }
    }
    std::string out(word);
    if (!out.empty() && out[0] >= 'a' && out[0] <= 'z') {
        out[0] = static_cast<char>(out[0] - 'a' + 'A');
    }
    return out;
}

}  // namespace

std::string json_name(std::string_view type, std::string_view field) {
    for (const Exception& e : kIrregular) {
        if (e.type == type && e.field == field) {
            return std::string(e.written);
        }
    }
    // A trailing underscore only keeps a field's name apart from a C++ keyword.
    while (field.ends_with('_')) {
        field.remove_suffix(1);
    }
    std::string out;
    while (!field.empty()) {
        const std::size_t end = std::min(field.find('_'), field.size());
        out += capitalised(field.substr(0, end));
        field.remove_prefix(std::min(end + 1, field.size()));
    }
    return out;
}

std::string written_name(std::string_view type, std::string_view field) {
    for (const Exception& e : kAsWritten) {
        if (e.type == type && e.field == field) {
            return std::string(e.written);
        }
    }
    return json_name(type, field);
}

bool omits_empty(std::string_view type, std::string_view field) {
    return contains(kOmitEmpty, type, "") || contains(kOmitEmpty, type, field);
}
bool is_addition(std::string_view type, std::string_view field) {
    return contains(kAddition, type, field);
}
bool is_internal(std::string_view type, std::string_view field) {
    return contains(kInternal, type, field);
}
bool only_as_written(std::string_view type, std::string_view field) {
    return contains(kOnlyAsWritten, type, field);
}
bool duration_as_text(std::string_view type, std::string_view field) {
    return contains(kDurationText, type, field);
}
bool number_as_bool(std::string_view type, std::string_view field) {
    return contains(kNumberAsBool, type, field);
}
bool empty_not_null(std::string_view type, std::string_view field) {
    return contains(kEmptyNotNull, type, "") || contains(kEmptyNotNull, type, field);
}

}  // namespace nl::wire
