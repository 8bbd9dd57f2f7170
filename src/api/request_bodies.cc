#include "api/request_bodies.h"

#include <string>

namespace nl::api {
namespace {

struct DescribedBody {
    /// The route's pattern without `*`.
    std::string_view path;
    std::string_view type;
    Methods method = kPut;
};

constexpr std::string_view kRegistrationBody =
    "{Job Submission:JobSubmission Region:string Namespace:string EnforceIndex:boolean "
    "JobModifyIndex:integer EvalPriority:integer PolicyOverride:boolean Environment:string "
    "Hold:boolean KeepResults:boolean Values:object "
    "PreserveCounts:boolean PreserveResources:boolean Resume:boolean}";

constexpr DescribedBody kDescribedBodies[] = {
    {"/api/jobs", "{command:string image:string}"},
    {"/v1/acl/auth-method", "ACLAuthMethod"},
    {"/v1/acl/auth-method/{name}", "ACLAuthMethod"},
    {"/v1/acl/binding-rule", "ACLBindingRule"},
    {"/v1/acl/binding-rule/{id}", "ACLBindingRule"},
    {"/v1/acl/bootstrap", "?{BootstrapSecret:string}"},
    {"/v1/acl/identity/client-introduction-token", "{NodeName:string NodePool:string TTL:duration}"
    },
    {"/v1/acl/login", "{AuthMethodName:string LoginToken:string}"},
    {"/v1/acl/oidc/auth-url", "{AuthMethodName:string RedirectURI:string ClientNonce:string}"},
    {"/v1/acl/oidc/complete-auth",
     "{AuthMethodName:string RedirectURI:string ClientNonce:string State:string Code:string "
     "Iss:string}"},
    {"/v1/acl/policy/{name}", "ACLPolicy"},
    {"/v1/acl/role", "ACLRole"},
    {"/v1/acl/role/{id}", "ACLRole"},
    {"/v1/acl/token/onetime", kNoBody},
    {"/v1/acl/token/onetime/exchange", "{OneTimeSecretID:string}"},
    {"/v1/acl/token/{accessor}", "ACLToken"},
    {"/v1/agent/force-leave", kNoBody},
    {"/v1/agent/join", kNoBody},
    {"/v1/agent/keyring/install", "{Key:string}"},
    {"/v1/agent/keyring/remove", "{Key:string}"},
    {"/v1/agent/keyring/use", "{Key:string}"},
    {"/v1/agent/reload", kNoBody},
    {"/v1/agent/schedulers/config", "{num_schedulers:integer enabled_schedulers:[]string}"},
    {"/v1/agent/servers", kNoBody},
    {"/v1/allocation/{id}/stop", kNoBody},
    {"/v1/client/allocation/{alloc}/gc", kNoBody},
    {"/v1/client/allocation/{alloc}/keep", kNoBody},
    {"/v1/client/allocation/{alloc}/pause", "{Task:string ScheduleState:string}"},
    {"/v1/client/allocation/{alloc}/restart",
     "?{TaskName:string AllTasks:boolean NoShutdownDelay:boolean}"},
    {"/v1/client/allocation/{alloc}/signal", "{Task:string Signal:string}"},
    {"/v1/client/gc", kNoBody},
    {"/v1/client/identity/renew", "?{NodeID:string}"},
    {"/v1/client/metadata", "{NodeID:string Meta:object}"},
    {"/v1/cluster/certificate",
     "{NodeID:string SecretID:string PublicKey:string Certificate:string Signature:string}"},
    {"/v1/cluster/invitation", "?{TTL:duration Server:boolean}"},
    {"/v1/cluster/join", "{Token:string Name:string PublicKey:string NodeID:string ServerID:string}"
    },
    {"/v1/deployment/allocation-health/{id}",
     "{DeploymentID:string HealthyAllocationIDs:[]string UnhealthyAllocationIDs:[]string}"},
    {"/v1/deployment/fail/{id}", kNoBody},
    {"/v1/deployment/pause/{id}", "{DeploymentID:string Pause:boolean}"},
    {"/v1/deployment/promote/{id}", "{DeploymentID:string All:boolean Groups:[]string}"},
    {"/v1/deployment/unblock/{id}", "{DeploymentID:string}"},
    {"/v1/image/content/{digest}", "bytes"},
    {"/v1/image/manifest/{reference}", "object"},
    {"/v1/image/upload", kNoBody},
    {"/v1/job/{id}", kRegistrationBody},
    {"/v1/job/{id}/backfill", "{From:string To:string MaxParallel:integer DryRun:boolean}"},
    {"/v1/job/{id}/dispatch",
     "{JobID:string Payload:string Meta:strings IdPrefixTemplate:string Priority:integer "
     "PolicyOverride:boolean}"},
    {"/v1/job/{id}/dispatch/payload", "?bytes"},
    {"/v1/job/{id}/evaluate", "?{JobID:string EvalOptions:{ForceReschedule:boolean}}"},
    {"/v1/job/{id}/periodic/force", "?{PolicyOverride:boolean}"},
    {"/v1/job/{id}/plan", "{Job Diff:boolean PolicyOverride:boolean Resume:boolean}"},
    {"/v1/job/{id}/restart", kNoBody},
    {"/v1/job/{id}/revert",
     "{JobID:string JobVersion:integer EnforcePriorVersion:integer PolicyOverride:boolean "
     "RestoreValues:boolean KeepSecrets:boolean}"},
    {"/v1/job/{id}/run/again",
     "?{Steps:[]string All:boolean Only:boolean DryRun:boolean KeepSucceeded:boolean}"},
    {"/v1/job/{id}/run/cancel", kNoBody},
    {"/v1/job/{id}/run/pause", "?{End:boolean}"},
    {"/v1/job/{id}/scale",
     "{Count:integer Target:{Job:string Group:string} Error:boolean Message:string Meta:object"
     " JobModifyIndex:integer PolicyOverride:boolean}"},
    {"/v1/job/{id}/stable", "{JobID:string JobVersion:integer Stable:boolean}"},
    {"/v1/job/{id}/versions/{name}/tag", "{Version:integer Description:string}"},
    {"/v1/jobs", kRegistrationBody},
    {"/v1/jobs/batch",
     "{Jobs:[]{Job EnforceIndex:boolean JobModifyIndex:integer PolicyOverride:boolean}}"},
    {"/v1/jobs/parse", "{JobHCL:string Variables:string Canonicalize:boolean}"},
    {"/v1/jobs/statuses", "{Jobs:[]{ID:string Namespace:string} IncludeChildren:boolean}"},
    {"/v1/network/disable", kNoBody},
    {"/v1/network/enable", "?{Range:string Port:integer MTU:integer}"},
    {"/v1/network/peer/{name}", "{PublicKey:string Namespace:string TTL:integer}"},
    {"/v1/node/{id}/drain",
     "{DrainSpec:{Deadline:integer IgnoreSystemJobs:boolean} MarkEligible:boolean "
     "Meta:strings}"},
    {"/v1/node/{id}/drain/plan",
     "{DrainSpec:{Deadline:integer IgnoreSystemJobs:boolean} Meta:strings StartAt:string}"},
    {"/v1/node/{id}/eligibility", "{NodeID:string Eligibility:string Reason:string}"},
    {"/v1/node/{id}/evaluate", kNoBody},
    {"/v1/node/{id}/purge", kNoBody},
    {"/v1/node/{node}/outputs", "bytes"},
    {"/v1/node/{node}/outputs/keep", "bytes"},
    {"/v1/operator/autopilot/configuration", "AutopilotConfiguration"},
    {"/v1/operator/keyring/rotate", kNoBody},
    {"/v1/operator/license", kNoBody},
    {"/v1/operator/notifications/test", kNoBody},
    {"/v1/operator/publishing",
     "{Domain:string Certificates:{Email:string Agree:boolean Challenge:string "
     "DNSCommand:[]string Resolvers:[]string HTTPPort:integer TLSPort:integer "
     "Authorities:[]{Name:string Directory:string CA:string KeyID:string MACKey:string "
     "Profile:string}}}"},
    {"/v1/operator/publishing/renew", kNoBody},
    {"/v1/operator/raft/transfer-leadership", kNoBody},
    {"/v1/operator/rebalance", "?{MaxMoves:integer}"},
    {"/v1/operator/snapshot", "bytes"},
    {"/v1/operator/store",
     "{Kind:string Volume:string Endpoint:string Bucket:string Region:string Prefix:string "
     "AccessKeyID:string SecretAccessKey:string SessionToken:string Addressing:string "
     "Force:boolean}"},
    {"/v1/operator/store/key", "?{Import:[]string}"},
    {"/v1/operator/store/test", kNoBody},
    {"/v1/operator/utilization", kNoBody},
    {"/v1/quota", "QuotaSpec"},
    {"/v1/quota/{name}", "QuotaSpec"},
    {"/v1/recommendation", kNoBody},
    {"/v1/recommendations/apply", kNoBody},
    {"/v1/search", "{Prefix:string Context:string}"},
    {"/v1/search/fuzzy", "{Text:string Context:string}"},
    {"/v1/system/gc", kNoBody},
    {"/v1/system/reconcile/summaries", kNoBody},
    {"/v1/var/", kNoBody},
    {"/v1/var/{path}", "{Namespace:string Path:string Items:strings Lock:VariableLock}"},
    {"/v1/volume/backup-task/report",
     "{Error:string Series:string BackupID:string SizeBytes:integer AddedBytes:integer "
     "Listed:boolean Backups:[]object Warning:string Restored:object Archive:object}"},
    {"/v1/volume/backup/{name}",
     "?{Schedule:string TimeZone:string Keep:integer Before:[]string After:[]string "
     "Task:string Timeout:integer MaxPause:integer Database:string}"},
    {"/v1/volume/backup/{name}/list", kNoBody},
    {"/v1/volume/backup/{name}/schedule",
     "{Schedule:string TimeZone:string Keep:integer Before:[]string After:[]string Task:string"
     " Timeout:integer MaxPause:integer Database:string TestSchedule:string Check:[]string}"},
    {"/v1/volume/backup/{name}/test", "?{Schedule:string Check:[]string}"},
    {"/v1/volume/backup/{name}/verify", kNoBody},
    {"/v1/volume/csi/{id}", "{Volumes:[]CSIVolume PolicyOverride:boolean}"},
    {"/v1/volume/csi/{id}/create", "{Volumes:[]CSIVolume PolicyOverride:boolean}"},
    {"/v1/volume/host/create", "{Volume:HostVolume PolicyOverride:boolean ForRestore:boolean}"},
    {"/v1/volume/host/register", "{Volume:HostVolume PolicyOverride:boolean}"},
    {"/v1/volume/restore/{name}",
     "?{From:string FromType:string BackupID:string Replace:boolean TargetTime:integer "
     "AsIs:boolean Force:boolean}"},
    {"/v1/volumes", "{Volumes:[]CSIVolume PolicyOverride:boolean}"},
    {"/v1/volumes/snapshot",
     "{Snapshots:[]{SourceVolumeID:string PluginID:string Name:string Secrets:strings "
     "Parameters:strings}}"},
    {"/v1/evaluations", "{EvalIDs:[]string Filter:string}", kDelete},
};

}  // namespace

std::string_view request_body(const Route& route, Methods method) {
    std::string path(route.pattern);
    std::erase(path, '*');
    for (const DescribedBody& body : kDescribedBodies) {
        if (body.path == path && body.method == method) {
            return body.type;
        }
    }
    return method == kPut ? route.body : std::string_view();
}

}  // namespace nl::api
