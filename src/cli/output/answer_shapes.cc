// Made by tools/answer_shapes: do not edit.
#include "cli/output/response_shape.h"

namespace nl::cli {

std::string_view answer_shapes() {
    return R"(
ACLAuthMethod Name:s Type:s TokenLocality:s TokenNameFormat:s MaxTokenTTL:s Default:b
  Config:?ACLAuthMethodConfig CreateTime:t ModifyTime:t CreateIndex:i ModifyIndex:i
ACLAuthMethodConfig JWTValidationPubKeys:[]s JWKSURL:s OIDCDiscoveryURL:s OIDCClientID:s
  OIDCClientSecret:s OIDCClientAssertion:?OIDCClientAssertion OIDCEnablePKCE:b
  OIDCDisableUserInfo:b OIDCScopes:[]s BoundAudiences:[]s BoundIssuer:[]s AllowedRedirectURIs:[]s
  DiscoveryCaPem:[]s JWKSCACert:s SigningAlgs:[]s ExpirationLeeway:s NotBeforeLeeway:s
  ClockSkewLeeway:s ClaimMappings:{}s ListClaimMappings:{}s VerboseLogging:b
ACLAuthMethodListStub Name:s Type:s Default:b CreateIndex:i ModifyIndex:i
ACLBindingRule ID:s Description:s AuthMethod:s Selector:s BindType:s BindName:s CreateTime:t
  ModifyTime:t CreateIndex:i ModifyIndex:i
ACLBindingRuleListStub ID:s Description:s AuthMethod:s CreateIndex:i ModifyIndex:i
ACLPolicy Name:s Description:s Rules:s JobACL:?JobACL CreateIndex:i ModifyIndex:i
ACLPolicyListStub Name:s Description:s JobACL:?JobACL CreateIndex:i ModifyIndex:i
ACLRole ID:s Name:s Description:s Policies:[]?ACLRolePolicyLink CreateIndex:i ModifyIndex:i
ACLRoleListStub ID:s Name:s Description:s Policies:[]?ACLRolePolicyLink CreateIndex:i ModifyIndex:i
ACLRolePolicyLink Name:s
ACLToken AccessorID:s SecretID:s Name:s Type:s Policies:[]s Roles:[]?ACLTokenRoleLink Global:b
  CreateTime:t ExpirationTime:-?t ExpirationTTL:-s CreateIndex:i ModifyIndex:i
ACLTokenListStub AccessorID:s Name:s Type:s Policies:[]s Roles:[]?ACLTokenRoleLink Global:b
  CreateTime:t ExpirationTime:-?t CreateIndex:i ModifyIndex:i
ACLTokenRoleLink ID:s Name:s
Action Name:s Command:s Args:[]s
Affinity LTarget:s RTarget:s Operand:s Weight:?i
AgentMember Name:s Addr:s Port:i Tags:{}s Status:s ProtocolMin:i ProtocolMax:i ProtocolCur:i
  DelegateMin:i DelegateMax:i DelegateCur:i
AgentSelf Config=config:{}? Member=member:AgentMember Stats=stats:{}{}s
AllocCheckStatus ID:s Check:s Group:s Mode:s Output:s Service:s Task:s Status:s StatusCode:i
  Timestamp:i
AllocDeploymentStatus Healthy:?b Timestamp:t Canary:b ModifyIndex:i
AllocNetworkStatus InterfaceName:s Address:s AddressIPv6:s DNS:?DNSConfig
AllocatedCpuResources CpuShares:i
AllocatedDeviceResource Vendor:s Type:s Name:s DeviceIDs:[]s
AllocatedMemoryResources MemoryMB:i MemoryMaxMB:i
AllocatedResources Tasks:{}?AllocatedTaskResources Shared:AllocatedSharedResources
AllocatedSharedResources DiskMB:i Networks:[]?NetworkResource Ports:[]PortMapping
AllocatedTaskResources Cpu:AllocatedCpuResources Memory:AllocatedMemoryResources
  Networks:[]?NetworkResource Devices:[]?AllocatedDeviceResource
Allocation ID:s Namespace:s EvalID:s Name:s NodeID:s NodeName:s JobID:s Job:?Job TaskGroup:s
  Resources:?Resources TaskResources:{}?Resources AllocatedResources:?AllocatedResources
  Services:{}s Metrics:?AllocationMetric DesiredStatus:s DesiredDescription:s
  DesiredTransition:DesiredTransition ClientStatus:s ClientDescription:s TaskStates:{}?TaskState
  DeploymentID:s DeploymentStatus:?AllocDeploymentStatus FollowupEvalID:s PreviousAllocation:s
  NextAllocation:s RescheduleTracker:?RescheduleTracker NetworkStatus:?AllocNetworkStatus
  PreemptedAllocations:[]s PreemptedByAllocation:s CreateIndex:i ModifyIndex:i AllocModifyIndex:i
  CreateTime:i ModifyTime:i
AllocationListStub ID:s EvalID:s Name:s Namespace:s NodeID:s NodeName:s JobID:s JobType:s
  JobVersion:i TaskGroup:s AllocatedResources:-?AllocatedResources DesiredStatus:s
  DesiredDescription:s ClientStatus:s ClientDescription:s TaskStates:{}?TaskState
  DeploymentStatus:?AllocDeploymentStatus FollowupEvalID:s NextAllocation:s
  RescheduleTracker:?RescheduleTracker PreemptedAllocations:[]s PreemptedByAllocation:s
  CreateIndex:i ModifyIndex:i CreateTime:i ModifyTime:i
AllocationMetric NodesEvaluated:i NodesFiltered:i NodesInPool:i NodePool:s NodesAvailable:{}i
  ClassFiltered:{}i ConstraintFiltered:{}i NodesExhausted:i ClassExhausted:{}i
  DimensionExhausted:{}i QuotaExhausted:[]s ResourcesExhausted:{}?Resources Scores:{}f
  AllocationTime:i CoalescedFailures:i ScoreMetaData:[]?NodeScoreMeta
Attribute FloatVal=Float:-?f IntVal=Int:-?i StringVal=String:-?s BoolVal=Bool:-?b Unit:s
AutopilotConfiguration CleanupDeadServers:b LastContactThreshold:s MaxTrailingLogs:i MinQuorum:i
  ServerStabilizationTime:s EnableRedundancyZones:b DisableUpgradeMigration:b
  EnableCustomUpgrades:b CreateIndex:i ModifyIndex:i
AutopilotUpgrade Status:s TargetVersion:s TargetVersionVoters:[]s TargetVersionNonVoters:[]s
  TargetVersionReadReplicas:[]s OtherVersionVoters:[]s OtherVersionNonVoters:[]s
  OtherVersionReadReplicas:[]s RedundancyZones:{}AutopilotZoneUpgradeVersions
AutopilotZone Servers:[]s Voters:[]s FailureTolerance:i
AutopilotZoneUpgradeVersions TargetVersionVoters:[]s TargetVersionNonVoters:[]s
  OtherVersionVoters:[]s OtherVersionNonVoters:[]s
CNIConfig Args:{}s
CSIControllerInfo SupportsCreateDelete:b SupportsAttachDetach:b SupportsListVolumes:b
  SupportsGetCapacity:b SupportsCreateDeleteSnapshot:b SupportsListSnapshots:b SupportsClone:b
  SupportsReadOnlyAttach:b SupportsExpand:b SupportsListVolumesAttachedNodes:b SupportsCondition:b
  SupportsGet:b
CSIInfo PluginID:s AllocID:s Healthy:b HealthDescription:s UpdateTime:t RequiresControllerPlugin:b
  RequiresTopologies:b ControllerInfo:-?CSIControllerInfo NodeInfo:-?CSINodeInfo
CSIMountOptions FSType:s MountFlags:[]s
CSINodeInfo ID:s MaxVolumes:i AccessibleTopology:?CSITopology RequiresNodeStageVolume:b
  SupportsStats:b SupportsExpand:b SupportsCondition:b
CSIPlugin ID:s Provider:s Version:s ControllerRequired:b Controllers:{}?CSIInfo Nodes:{}?CSIInfo
  Allocations:[]?AllocationListStub ControllersHealthy:i ControllersExpected:i NodesHealthy:i
  NodesExpected:i CreateIndex:i ModifyIndex:i CreateTime:i ModifyTime:i
CSIPluginListStub ID:s Provider:s ControllerRequired:b ControllersHealthy:i ControllersExpected:i
  NodesHealthy:i NodesExpected:i CreateIndex:i ModifyIndex:i
CSITopology Segments:{}s
CSITopologyRequest Required:[]?CSITopology Preferred:[]?CSITopology
CSIVolume ID:s Name:s ExternalID:s Namespace:s RequestedTopologies:?CSITopologyRequest
  Topologies:[]?CSITopology AccessMode:s AttachmentMode:s MountOptions:?CSIMountOptions Secrets:{}s
  Parameters:{}s Context:{}s Capacity:i RequestedCapacityMin:i RequestedCapacityMax:i
  RequestedCapabilities:[]?CSIVolumeCapability CloneID:s SnapshotID:s ReadAllocs:{}?Allocation
  WriteAllocs:{}?Allocation Allocations:[]?AllocationListStub Schedulable:b PluginID:s Provider:s
  ProviderVersion:s ControllerRequired:b ControllersHealthy:i ControllersExpected:i NodesHealthy:i
  NodesExpected:i ResourceExhausted:t CreateIndex:i ModifyIndex:i CreateTime:i ModifyTime:i
CSIVolumeCapability AccessMode:s AttachmentMode:s
CSIVolumeListStub ID:s Namespace:s Name:s ExternalID:s Topologies:[]?CSITopology AccessMode:s
  AttachmentMode:s CurrentReaders:i CurrentWriters:i Schedulable:b PluginID:s Provider:s
  ControllerRequired:b ControllersHealthy:i ControllersExpected:i NodesHealthy:i NodesExpected:i
  ResourceExhausted:t CreateIndex:i ModifyIndex:i CreateTime:i ModifyTime:i
ChangeScript Command:?s Args:[]s Timeout:?i FailOnError:?b RunOnFirstRender:?b
CheckRestart Limit:i Grace:?i IgnoreWarnings:b
Constraint LTarget:s RTarget:s Operand:s
Consul Namespace:s Cluster:s Partition:s
ConsulConnect Native:b Gateway:?ConsulGateway SidecarService:?ConsulSidecarService
  SidecarTask:?SidecarTask
ConsulExposeConfig Paths:[]?ConsulExposePath Path:[]?ConsulExposePath
ConsulExposePath Path:s Protocol:s LocalPathPort:i ListenerPort:s
ConsulGateway Proxy:?ConsulGatewayProxy Ingress:?ConsulIngressConfigEntry
  Terminating:?ConsulTerminatingConfigEntry Mesh:?ConsulMeshConfigEntry
ConsulGatewayBindAddress Name:s Address:s Port:i
ConsulGatewayProxy ConnectTimeout:?i EnvoyGatewayBindTaggedAddresses:b
  EnvoyGatewayBindAddresses:{}?ConsulGatewayBindAddress EnvoyGatewayNoDefaultBind:b
  EnvoyDNSDiscoveryType:s Config:{}?
ConsulGatewayTLSConfig Enabled:b TLSMinVersion:s TLSMaxVersion:s CipherSuites:[]s
  SDS:?ConsulGatewayTLSSDSConfig
ConsulGatewayTLSSDSConfig ClusterName:s CertResource:s
ConsulHTTPHeaderModifiers Add:{}s Set:{}s Remove:[]s
ConsulIngressConfigEntry TLS:?ConsulGatewayTLSConfig Listeners:[]?ConsulIngressListener
ConsulIngressListener Port:i Protocol:s Services:[]?ConsulIngressService
ConsulIngressService Name:s Hosts:[]s TLS:?ConsulGatewayTLSConfig
  RequestHeaders:?ConsulHTTPHeaderModifiers ResponseHeaders:?ConsulHTTPHeaderModifiers
  MaxConnections:?i MaxPendingRequests:?i MaxConcurrentRequests:?i
ConsulLinkedService Name:s CAFile:s CertFile:s KeyFile:s SNI:s
ConsulMeshConfigEntry
ConsulMeshGateway Mode:s
ConsulProxy LocalServiceAddress:s LocalServicePort:i Expose:?ConsulExposeConfig
  ExposeConfig:?ConsulExposeConfig Upstreams:[]?ConsulUpstream
  TransparentProxy:?ConsulTransparentProxy Config:{}?
ConsulSidecarService Tags:[]s Port:s Proxy:?ConsulProxy DisableDefaultTCPCheck:b Meta:{}s
ConsulTerminatingConfigEntry Services:[]?ConsulLinkedService
ConsulTransparentProxy UID:s OutboundPort:i ExcludeInboundPorts:[]s ExcludeOutboundPorts:[]i
  ExcludeOutboundCIDRs:[]s ExcludeUIDs:[]s NoDNS:b
ConsulUpstream DestinationName:s DestinationNamespace:s DestinationPeer:s DestinationPartition:s
  DestinationType:s LocalBindPort:i Datacenter:s LocalBindAddress:s LocalBindSocketPath:s
  LocalBindSocketMode:s MeshGateway:?ConsulMeshGateway Config:{}?
DNSConfig Servers:[]s Searches:[]s Options:[]s
Deployment ID:s Namespace:s JobID:s JobVersion:i JobModifyIndex:i JobSpecModifyIndex:i
  JobCreateIndex:i IsMultiregion:b TaskGroups:{}?DeploymentState Status:s StatusDescription:s
  CreateIndex:i ModifyIndex:i CreateTime:i ModifyTime:i
DeploymentState PlacedCanaries:[]s AutoRevert:b ProgressDeadline:i RequireProgressBy:t Promoted:b
  DesiredCanaries:i DesiredTotal:i PlacedAllocs:i HealthyAllocs:i UnhealthyAllocs:i
DesiredTransition Migrate:?b Reschedule:?b ForceReschedule:?b NoShutdownDelay:?b
  MigrateDisablePlacement:?b
DesiredUpdates Ignore:i Place:i Migrate:i Stop:i InPlaceUpdate:i DestructiveUpdate:i Canary:i
  Preemptions:i Disconnect:i Reconnect:i RescheduleNow:i RescheduleLater:i
DisconnectStrategy LostAfter:?i StopOnClientAfter:?i Replace:?b Reconcile:?s
DispatchPayloadConfig File:s
DrainMetadata StartedAt:t UpdatedAt:t Status:s AccessorID:s Meta:{}s
DrainStrategy Deadline:i IgnoreSystemJobs:b ForceDeadline:t StartedAt:t
DriverInfo Attributes:{}s Detected:b Healthy:b HealthDescription:s UpdateTime:t
EphemeralDisk Sticky:?b Migrate:?b SizeMB:?i
Evaluation ID:s Priority:i Type:s TriggeredBy:s Namespace:s JobID:s JobModifyIndex:i NodeID:s
  NodeModifyIndex:i DeploymentID:s Status:s StatusDescription:s Wait:i WaitUntil:t NextEval:s
  PreviousEval:s BlockedEval:s RelatedEvals:[]?EvaluationStub FailedTGAllocs:{}?AllocationMetric
  PlanAnnotations:?PlanAnnotations ClassEligibility:{}b EscapedComputedClass:b QuotaLimitReached:s
  MissingNonNodeResources:[]s AnnotatePlan:b QueuedAllocations:{}i SnapshotIndex:i CreateIndex:i
  ModifyIndex:i CreateTime:i ModifyTime:i
EvaluationStub ID:s Priority:i Type:s TriggeredBy:s Namespace:s JobID:s NodeID:s DeploymentID:s
  Status:s StatusDescription:s WaitUntil:t NextEval:s PreviousEval:s BlockedEval:s CreateIndex:i
  ModifyIndex:i CreateTime:i ModifyTime:i
FieldDiff Type:s Name:s Old:s New:s Annotations:[]s
GaugeValue Name:s Value:f DisplayLabels=Labels:{}s
HostNetworkInfo Name:s CIDR:s Interface:s ReservedPorts:s
HostVolume Namespace:s ID:s Name:s PluginID:s NodePool:s NodeID:s Constraints:-[]?Constraint
  RequestedCapacityMinBytes:i RequestedCapacityMaxBytes:i CapacityBytes:i
  RequestedCapabilities:[]?HostVolumeCapability Parameters:-{}s HostPath:s State:s CreateIndex:i
  CreateTime:i ModifyIndex:i ModifyTime:i Allocations:-[]?AllocationListStub
HostVolumeCapability AttachmentMode:s AccessMode:s
HostVolumeInfo Path:s ReadOnly:b ID:s
HostVolumeStub Namespace:s ID:s Name:s PluginID:s NodePool:s NodeID:s CapacityBytes:i State:s
  CreateIndex:i CreateTime:i ModifyIndex:i ModifyTime:i
Job Region:?s Namespace:?s ID:?s Name:?s Type:?s Priority:?i AllAtOnce:?b Datacenters:[]s
  NodePool:?s Constraints:[]?Constraint Affinities:[]?Affinity TaskGroups:[]?TaskGroup
  Update:?UpdateStrategy Multiregion:?Multiregion Spreads:[]?Spread Periodic:?PeriodicConfig
  ParameterizedJob:?ParameterizedJobConfig Reschedule:?ReschedulePolicy Migrate:?MigrateStrategy
  Meta:{}s UI:?JobUIConfig Stop:?b ParentID:?s Dispatched:b DispatchIdempotencyToken:?s Payload:?s
  ConsulNamespace:?s VaultNamespace:?s NomadTokenID:?s Status:?s StatusDescription:?s Stable:?b
  Version:?i SubmitTime:?i CreateIndex:?i ModifyIndex:?i JobModifyIndex:?i
  VersionTag:?JobVersionTag
JobACL Namespace:s JobID:s Group:s Task:s
JobChildrenSummary Pending:i Running:i Dead:i
JobDiff Type:s ID:s Fields:[]?FieldDiff Objects:[]?ObjectDiff TaskGroups:[]?TaskGroupDiff
JobListStub ID:s ParentID:s Name:s Namespace:-s Datacenters:[]s Type:s Priority:i Periodic:b
  ParameterizedJob:b Stop:b Status:s StatusDescription:s JobSummary:?JobSummary CreateIndex:i
  ModifyIndex:i JobModifyIndex:i SubmitTime:i Meta:-{}s
JobPlanResponse JobModifyIndex:i CreatedEvals:[]?Evaluation Diff:?JobDiff
  Annotations:?PlanAnnotations FailedTGAllocs:{}?AllocationMetric NextPeriodicLaunch:t Warnings:s
JobStatus Summary:?JobSummary Allocations:[]?AllocationListStub LatestDeployment:?Deployment
  Evaluations:[]?Evaluation
JobSummary JobID:s Namespace:s Summary:{}TaskGroupSummary Children:?JobChildrenSummary
  CreateIndex:i ModifyIndex:i
JobUIConfig Description:s Links:[]?JobUILink
JobUILink Label:s URL:s
JobVersionTag Name:s Description:s TaggedTime:i
LogConfig MaxFiles:?i MaxFileSizeMB:?i Enabled:?b Disabled:?b
MetricsSummary Timestamp:s Gauges:[]GaugeValue Points:[]PointValue Counters:[]SampledValue
  Samples:[]SampledValue
MigrateStrategy MaxParallel:?i HealthCheck:?s MinHealthyTime:?i HealthyDeadline:?i
Multiregion Strategy:?MultiregionStrategy Regions:[]?MultiregionRegion
MultiregionRegion Name:s Count:?i Datacenters:[]s NodePool:s Meta:{}s
MultiregionStrategy MaxParallel:?i OnFailure:?s
NUMAResource Affinity:s Devices:[]s
Namespace Name:s Description:s Quota:s Capabilities:?NamespaceCapabilities
  NodePoolConfiguration:?NamespaceNodePoolConfiguration
  VaultConfiguration:?NamespaceVaultConfiguration ConsulConfiguration:?NamespaceConsulConfiguration
  Meta:{}s CreateIndex:i ModifyIndex:i RequiredExtraClaims:{}s OptionalExtraClaims:{}s
NamespaceCapabilities EnabledTaskDrivers:[]s DisabledTaskDrivers:[]s EnabledNetworkModes:[]s
  DisabledNetworkModes:[]s
NamespaceConsulConfiguration Default:s Allowed:[]s Denied:[]s
NamespaceNodePoolConfiguration Default:s Allowed:[]s Denied:[]s
NamespaceVaultConfiguration Default:s Allowed:[]s Denied:[]s
NetworkResource Mode:s Device:s CIDR:s IP:s DNS:?DNSConfig ReservedPorts:[]Port DynamicPorts:[]Port
  Hostname:s MBits:?i CNI:?CNIConfig
Node ID:s Datacenter:s Name:s HTTPAddr:s TLSEnabled:b Attributes:{}s Resources:?Resources
  Reserved:?Resources NodeResources:?NodeResources ReservedResources:?NodeReservedResources
  Links:{}s Meta:{}s NodeClass:s NodePool:s CgroupParent:s Drain:b DrainStrategy:?DrainStrategy
  SchedulingEligibility:s Status:s StatusDescription:s StatusUpdatedAt:i Events:[]?NodeEvent
  Drivers:{}?DriverInfo HostVolumes:{}?HostVolumeInfo GCVolumesOnNodeGC:b
  HostNetworks:{}?HostNetworkInfo CSIControllerPlugins:{}?CSIInfo CSINodePlugins:{}?CSIInfo
  LastDrain:?DrainMetadata CreateIndex:i ModifyIndex:i NodeMaxAllocs:i
NodeCpuResources CpuShares:i TotalCpuCores:i ReservableCpuCores:[]i
NodeDevice ID:s Healthy:b HealthDescription:s Locality:?NodeDeviceLocality
NodeDeviceLocality PciBusID:s
NodeDeviceResource Vendor:s Type:s Name:s Instances:[]?NodeDevice Attributes:{}?Attribute
NodeDiskResources DiskMB:i
NodeEvent Message:s Subsystem:s Details:{}s Timestamp:t CreateIndex:i
NodeListStub Address:s ID:s Attributes:-{}s Datacenter:s Name:s NodeClass:s NodePool:s Version:s
  Drain:b SchedulingEligibility:s Status:s StatusDescription:s Drivers:{}?DriverInfo
  NodeResources:-?NodeResources ReservedResources:-?NodeReservedResources LastDrain:?DrainMetadata
  CreateIndex:i ModifyIndex:i
NodeMemoryResources MemoryMB:i
NodeMetaResponse Meta:{}s Dynamic:{}?s Static:{}s
NodePool Name:s Description:s Meta:{}s NodeIdentityTTL:s
  SchedulerConfiguration:?NodePoolSchedulerConfiguration CreateIndex:i ModifyIndex:i
NodePoolLimit NodePool:s CPU:?i Cores:?i MemoryMB:?i MemoryMaxMB:?i Devices:[]?RequestedDevice
  NUMA:?NUMAResource SecretsMB:?i Storage:?QuotaStorageResources
NodePoolSchedulerConfiguration SchedulerAlgorithm:s MemoryOversubscriptionEnabled:?b
NodeReservedCpuResources CpuShares:i
NodeReservedDiskResources DiskMB:i
NodeReservedMemoryResources MemoryMB:i
NodeReservedNetworkResources ReservedHostPorts:s
NodeReservedResources Cpu:NodeReservedCpuResources Memory:NodeReservedMemoryResources
  Disk:NodeReservedDiskResources Networks:NodeReservedNetworkResources
NodeResources Cpu:NodeCpuResources Memory:NodeMemoryResources Disk:NodeDiskResources
  Networks:[]?NetworkResource Devices:[]?NodeDeviceResource MinDynamicPort:i MaxDynamicPort:i
NodeScoreMeta NodeID:s Scores:{}f NormScore:f
OIDCClientAssertion Audience:[]s KeySource:s KeyAlgorithm:s PrivateKey:?OIDCClientAssertionKey
  ExtraHeaders:{}s
OIDCClientAssertionKey PemKey:s PemKeyFile:s KeyIDHeader:s KeyID:s PemCert:s PemCertFile:s
ObjectDiff Type:s Name:s Fields:[]?FieldDiff Objects:[]?ObjectDiff
OperatorHealthReply Healthy:b FailureTolerance:i Servers:[]ServerHealth Leader:s Voters:[]s
  ReadReplicas:-[]s RedundancyZones:-{}AutopilotZone Upgrade:-?AutopilotUpgrade
  OptimisticFailureTolerance:-i
ParameterizedJobConfig Payload:s MetaRequired:[]s MetaOptional:[]s
PeriodicConfig Enabled:?b Spec:?s Specs:[]s SpecType:?s ProhibitOverlap:?b TimeZone:?s
PlanAnnotations DesiredTGUpdates:{}?DesiredUpdates PreemptedAllocs:[]?AllocationListStub
PointValue Name:s Points:[]f
Port Label:s Value:i To:i HostNetwork:s IgnoreCollision:b
PortMapping Label:s Value:i To:i HostIP:s
PreemptionConfig SystemSchedulerEnabled:b SysBatchSchedulerEnabled:b BatchSchedulerEnabled:b
  ServiceSchedulerEnabled:b
QuotaLimit Region:s RegionLimit:?QuotaResources VariablesLimit:?i Hash:?s
QuotaResources CPU:?i Cores:?i MemoryMB:?i MemoryMaxMB:?i Devices:[]?RequestedDevice
  NUMA:?NUMAResource SecretsMB:?i Storage:?QuotaStorageResources NodePools:[]?NodePoolLimit
QuotaSpec Name:s Description:s Limits:[]?QuotaLimit CreateIndex:i ModifyIndex:i
QuotaStorageResources VariablesMB:i HostVolumesMB:i
QuotaUsage Name:s Used:{}?QuotaLimit CreateIndex:i ModifyIndex:i
RequestedDevice Name:s Count:?i Constraints:[]?Constraint Affinities:[]?Affinity
RescheduleEvent RescheduleTime:i PrevAllocID:s PrevNodeID:s
ReschedulePolicy Attempts:?i Interval:?i Delay:?i DelayFunction:?s MaxDelay:?i Unlimited:?b
RescheduleTracker Events:[]?RescheduleEvent LastReschedule:s
Resources CPU:?i Cores:?i MemoryMB:?i MemoryMaxMB:?i DiskMB:?i Networks:[]?NetworkResource
  Devices:[]?RequestedDevice NUMA:?NUMAResource SecretsMB:?i IOPS:?i
RestartPolicy Interval:?i Attempts:?i Delay:?i Mode:?s RenderTemplates:?b
SampledValue Name:s Count:i Rate:f Sum:f Min:f Max:f Mean:f Stddev:f DisplayLabels=Labels:{}s
ScalingPolicy Min:?i Max:?i Policy:{}? Enabled:?b Type:s ID:s Namespace:s Target:{}s CreateIndex:i
  ModifyIndex:i
ScalingPolicyListStub ID:s Enabled:b Type:s Target:{}s CreateIndex:i ModifyIndex:i
SchedulerConfiguration SchedulerAlgorithm:s PreemptionConfig:PreemptionConfig
  MemoryOversubscriptionEnabled:b RejectJobRegistration:b PauseEvalBroker:b
  NodeLimitForFeasibilityChecks:i CreateIndex:i ModifyIndex:i
SchedulerConfigurationResponse SchedulerConfig:?SchedulerConfiguration LastIndex:i LastContact:i
  KnownLeader:b RequestTime:i NextToken:s
Secret Name:s Provider:s Path:s Config:{}? Env:{}s
ServerHealth ID:s Name:s Address:s SerfStatus:s Version:s Leader:b LastContact:s LastTerm:i
  LastIndex:i Healthy:b Voter:b StableSince:t
Service Name:s Tags:[]s CanaryTags:[]s EnableTagOverride:b PortLabel:s AddressMode:s Address:s
  Checks:[]ServiceCheck CheckRestart:?CheckRestart Connect:?ConsulConnect Meta:{}s CanaryMeta:{}s
  TaggedAddresses:{}s TaskName:s OnUpdate:s Identity:?WorkloadIdentity Weights:?ServiceWeights
  Provider:s Cluster:s Kind:s
ServiceCheck Name:s Type:s Command:s Args:[]s Path:s Protocol:s PortLabel:s Expose:b AddressMode:s
  Advertise:s Interval:i Timeout:i InitialStatus:s Notes:s TLSServerName:s TLSSkipVerify:b
  Header:{}[]s Method:s CheckRestart:?CheckRestart GRPCService:s GRPCUseTLS:b TaskName:s
  SuccessBeforePassing:i FailuresBeforeCritical:i FailuresBeforeWarning:i Body:s OnUpdate:s
ServiceRegistration ID:s ServiceName:s Namespace:s NodeID:s Datacenter:s JobID:s AllocID:s Tags:[]s
  Address:s Port:i CreateIndex:i ModifyIndex:i
ServiceRegistrationListStub Namespace:s Services:[]?ServiceRegistrationStub
ServiceRegistrationStub ServiceName:s Tags:[]s
ServiceWeights Passing:i Warning:i
SidecarTask Name:s Driver:s User:s Config:{}? Env:{}s Resources:?Resources Meta:{}s KillTimeout:?i
  LogConfig:?LogConfig ShutdownDelay:?i KillSignal:s VolumeMounts:[]?VolumeMount
  Identities:[]?WorkloadIdentity
Spread Attribute:s Weight:?i SpreadTarget:[]?SpreadTarget
SpreadTarget Value:s Percent:i
Task Name:s Driver:s User:s Lifecycle:?TaskLifecycle Config:{}? Constraints:[]?Constraint
  Affinities:[]?Affinity Env:{}s Services:[]?Service Resources:?Resources
  RestartPolicy:?RestartPolicy Meta:{}s KillTimeout:?i LogConfig:?LogConfig
  Artifacts:[]?TaskArtifact Vault:?Vault Consul:?Consul Templates:[]?Template
  DispatchPayload:?DispatchPayloadConfig VolumeMounts:[]?VolumeMount
  CSIPluginConfig:-?TaskCSIPluginConfig Leader:b ShutdownDelay:i KillSignal:s Kind:s
  ScalingPolicies:[]?ScalingPolicy Secrets:[]?Secret Identity:?WorkloadIdentity
  Identities:[]?WorkloadIdentity Actions:[]?Action Schedule:?TaskSchedule
TaskArtifact GetterSource:?s GetterOptions:{}s GetterHeaders:{}s GetterMode:?s GetterInsecure:?b
  RelativeDest:?s Chown:b
TaskCSIPluginConfig ID:s Type:s MountDir:s StagePublishBaseDir:s HealthTimeout:i
TaskDiff Type:s Name:s Fields:[]?FieldDiff Objects:[]?ObjectDiff Annotations:[]s
TaskEvent Type:s Time:i DisplayMessage:s Details:{}s Message:s FailsTask:b RestartReason:s
  SetupError:s DriverError:s DriverMessage:s ExitCode:i Signal:i KillReason:s KillTimeout:i
  KillError:s StartDelay:i DownloadError:s ValidationError:s DiskLimit:i DiskSize:i FailedSibling:s
  VaultError:s TaskSignalReason:s TaskSignal:s GenericSource:s
TaskGroup Name:?s Count:?i Constraints:[]?Constraint Affinities:[]?Affinity Tasks:[]?Task
  Spreads:[]?Spread Volumes:{}?VolumeRequest RestartPolicy:?RestartPolicy
  Disconnect:?DisconnectStrategy ReschedulePolicy:?ReschedulePolicy EphemeralDisk:?EphemeralDisk
  Update:?UpdateStrategy Migrate:?MigrateStrategy Networks:[]?NetworkResource Meta:{}s
  Services:[]?Service ShutdownDelay:?i MaxRunDuration:?i StopAfterClientDisconnect:?i
  MaxClientDisconnect:?i Scaling:?ScalingPolicy Consul:?Consul PreventRescheduleOnLost:?b
TaskGroupDiff Type:s Name:s Fields:[]?FieldDiff Objects:[]?ObjectDiff Tasks:[]?TaskDiff Updates:{}i
TaskGroupHostVolumeClaim ID:s Namespace:s JobID:s TaskGroupName:s AllocID:s VolumeID:s VolumeName:s
  CreateIndex:i ModifyIndex:i
TaskGroupSummary Queued:i Complete:i Failed:i Running:i Starting:i Lost:i Unknown:i
TaskLifecycle Hook:s Sidecar:b
TaskSchedule Cron:?TaskScheduleCron
TaskScheduleCron Start:s End:s Timezone:s
TaskState State:s Failed:b Restarts:i LastRestart:t StartedAt:t FinishedAt:t Events:[]?TaskEvent
Template SourcePath:?s DestPath:?s EmbeddedTmpl:?s ChangeMode:?s ChangeScript:?ChangeScript
  ChangeSignal:?s Once:?b Splay:?i Perms:?s Uid:?i Gid:?i LeftDelim:?s RightDelim:?s Envvars:?b
  VaultGrace:?i Wait:?WaitConfig ErrMissingKey:?b
UpdateStrategy Stagger:?i MaxParallel:?i HealthCheck:?s MinHealthyTime:?i HealthyDeadline:?i
  ProgressDeadline:?i Canary:?i AutoRevert:?b AutoPromote:?b
Variable Namespace:s Path:s CreateIndex:i ModifyIndex:i CreateTime:i ModifyTime:i Items:{}s
  Lock:-?VariableLock
VariableLock ID:s TTL:s LockDelay:s
VariableMetadata Namespace:s Path:s CreateIndex:i ModifyIndex:i CreateTime:i ModifyTime:i
  Lock:-?VariableLock
Vault Policies:[]s Role:s Namespace:?s Cluster:s Env:?b DisableFile:?b ChangeMode:?s
  ChangeSignal:?s AllowTokenExpiration:?b
VaultAccessor AllocID:s Task:s NodeID:s Accessor:s CreationTTL:i CreateIndex:i
VaultWorkloadIdentityUpgradeCheck JobsWithoutVaultIdentity:[]?JobListStub
  OutdatedNodes:[]?NodeListStub VaultTokens:[]?VaultAccessor
VolumeMount Volume:?s Destination:?s ReadOnly:?b PropagationMode:?s SELinuxLabel:?s
VolumeRequest Name:s Type:s Source:s ReadOnly:b Sticky:b AccessMode:s AttachmentMode:s
  MountOptions:?CSIMountOptions PerAlloc:b
WaitConfig Min:?i Max:?i
WorkloadIdentity Name:s Audience:[]s ChangeMode:s ChangeSignal:s Env:b File:b Filepath:s
  ServiceName:s TTL:i ExtraClaims:[]s
)";
}

}  // namespace nl::cli
