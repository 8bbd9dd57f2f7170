// Made by `npm run types` from /v1/openapi.json: do not edit.

export interface ACLAuthMethod {
  Name: string;
  Type: string;
  TokenLocality: string;
  TokenNameFormat: string;
  MaxTokenTTL: string;
  Default: boolean;
  Config: ACLAuthMethodConfig | null;
  Hash: string | null;
  CreateTime: string | null;
  ModifyTime: string | null;
  CreateIndex: number;
  ModifyIndex: number;
}

export interface ACLAuthMethodConfig {
  JWTValidationPubKeys: string[] | null;
  JWKSURL: string;
  OIDCDiscoveryURL: string;
  OIDCClientID: string;
  OIDCClientSecret: string;
  OIDCClientAssertion: OIDCClientAssertion | null;
  OIDCEnablePKCE: boolean;
  OIDCDisableUserInfo: boolean;
  OIDCScopes: string[] | null;
  BoundAudiences: string[] | null;
  BoundIssuer: string[] | null;
  AllowedRedirectURIs: string[] | null;
  DiscoveryCaPem: string[] | null;
  JWKSCACert: string;
  SigningAlgs: string[] | null;
  ExpirationLeeway: string;
  NotBeforeLeeway: string;
  ClockSkewLeeway: string;
  ClaimMappings: Record<string, string> | null;
  ListClaimMappings: Record<string, string> | null;
  VerboseLogging: boolean;
}

export interface ACLBindingRule {
  ID: string;
  Description: string;
  AuthMethod: string;
  Selector: string;
  BindType: string;
  BindName: string;
  Hash: string | null;
  CreateTime: string | null;
  ModifyTime: string | null;
  CreateIndex: number;
  ModifyIndex: number;
}

export interface ACLPolicy {
  Name: string;
  Description: string;
  Rules: string;
  RulesJSON: unknown;
  JobACL: JobACL | null;
  Hash: string | null;
  CreateIndex: number;
  ModifyIndex: number;
}

export interface ACLPolicyListStub {
  Name: string;
  Description: string;
  JobACL: JobACL | null;
  Hash: string | null;
  CreateIndex: number;
  ModifyIndex: number;
}

export interface ACLRights {
  ACLEnabled: boolean;
  Management: boolean;
  Anonymous: boolean;
  AccessorID: string;
  Name: string;
  ExpirationTime: number;
  Namespaces: Record<string, NamespaceRights> | null;
  NodePools: Record<string, string[] | null> | null;
  Node: string;
  Agent: string;
  Operator: string;
  OperatorCapabilities: string[] | null;
  Quota: string;
  Plugin: string;
  OwnNamespace: string;
}

export interface ACLRole {
  ID: string;
  Name: string;
  Description: string;
  Policies: ACLRolePolicyLink[] | null;
  Hash: string | null;
  CreateIndex: number;
  ModifyIndex: number;
}

export interface ACLRolePolicyLink {
  Name: string;
}

export interface ACLToken {
  AccessorID: string;
  SecretID: string;
  Name: string;
  Type: string;
  Policies: string[] | null;
  Roles: ACLTokenRoleLink[] | null;
  Global: boolean;
  Hash: string | null;
  CreateTime: string | null;
  ExpirationTime: string | null | null;
  ExpirationTTL: string;
  CreateIndex: number;
  ModifyIndex: number;
}

export interface ACLTokenListStub {
  AccessorID: string;
  Name: string;
  Type: string;
  Policies: string[] | null;
  Roles: ACLTokenRoleLink[] | null;
  Global: boolean;
  Hash: string | null;
  CreateTime: string | null;
  ExpirationTime: string | null | null;
  CreateIndex: number;
  ModifyIndex: number;
}

export interface ACLTokenRoleLink {
  ID: string;
  Name: string;
}

export interface Action {
  Name: string;
  Command: string;
  Args: string[] | null;
}

export interface Affinity {
  LTarget: string;
  RTarget: string;
  Operand: string;
  Weight: number;
}

export interface AllocDeploymentStatus {
  Healthy: boolean | null;
  Timestamp: string | null;
  Canary: boolean;
  ModifyIndex: number;
}

export interface AllocFileInfo {
  Name: string;
  IsDir: boolean;
  Size: number;
  FileMode: string;
  ModTime: string | null;
  ContentType: string;
}

export interface AllocListStub {
  ID: string;
  EvalID: string;
  Name: string;
  Namespace: string;
  NodeID: string;
  NodeName: string;
  JobID: string;
  JobType: string;
  JobVersion: number;
  TaskGroup: string;
  AllocatedResources: AllocatedResources | null;
  DesiredStatus: string;
  DesiredDescription: string;
  ClientStatus: string;
  ClientDescription: string;
  DesiredTransition: DesiredTransition | null;
  TaskStates: Record<string, TaskState> | null;
  DeploymentStatus: AllocDeploymentStatus | null;
  FollowupEvalID: string;
  NextAllocation: string;
  RescheduleTracker: RescheduleTracker | null;
  PreemptedAllocations: string[] | null;
  PreemptedByAllocation: string;
  CreateIndex: number;
  ModifyIndex: number;
  CreateTime: number;
  ModifyTime: number;
  Rollout: AllocRollout | null;
  Replacement: AllocReplacement | null;
}

export interface AllocMetric {
  NodesEvaluated: number;
  NodesFiltered: number;
  NodesInPool: number;
  NodePool: string;
  NodesAvailable: Record<string, number> | null;
  ClassFiltered: Record<string, number> | null;
  ConstraintFiltered: Record<string, number> | null;
  NodesExhausted: number;
  ClassExhausted: Record<string, number> | null;
  DimensionExhausted: Record<string, number> | null;
  QuotaExhausted: string[] | null;
  ResourcesExhausted: Record<string, Resources> | null;
  Scores: Record<string, number> | null;
  ScoreMetaData: NodeScoreMeta[] | null;
  AllocationTime: number;
  CoalescedFailures: number;
}

export interface AllocMove {
  AllocID: string;
  NodeID: string;
  StartFirst: boolean;
}

export interface AllocNetworkStatus {
  InterfaceName: string;
  Address: string;
  AddressIPv6: string;
  DNS: DNSConfig | null;
  PrivateAddress: string;
}

export interface AllocReplacement {
  Pending: boolean;
  Content: string | null;
  Successor: string;
  Failure: string;
  FailedAt: string | null;
  FailedIndex: number;
  Owner: string;
  OwnerID: string;
  Order: string;
  Deadline: number;
  Result: string;
  CreateIndex: number;
}

export interface AllocResourceUsage {
  ResourceUsage: ResourceUsage | null;
  Tasks: Record<string, TaskResourceUsage> | null;
  Timestamp: number;
}

export interface AllocRollout {
  Waiting: string | null;
  Files: string[] | null;
  Taken: string | null;
  Healthy: boolean | null;
  Why: string;
  Turn: string | null;
  TurnedAt: string | null;
}

export interface AllocState {
  Field: number;
  Value: string;
  Time: string | null;
}

export interface AllocStopResponse {
  EvalID: string;
}

export interface AllocUsage {
  AllocID: string;
  NodeID: string;
  Namespace: string;
  JobID: string;
  Name: string;
  TaskGroup: string;
  Reserved: ResourceTotals;
  Times: number[] | null;
  CPUMhz: number[] | null;
  MemoryBytes: number[] | null;
}

export interface AllocatedCpuResources {
  CpuShares: number;
  ReservedCores: number[] | null;
  ItemCores: ItemCores | null;
}

export interface AllocatedDeviceResource {
  Vendor: string;
  Type: string;
  Name: string;
  DeviceIDs: string[] | null;
}

export interface AllocatedMemoryResources {
  MemoryMB: number;
  MemoryMaxMB: number;
}

export interface AllocatedPortMapping {
  Label: string;
  Value: number;
  To: number;
  HostIP: string;
  IgnoreCollision: boolean;
}

export interface AllocatedResources {
  Tasks: Record<string, AllocatedTaskResources> | null;
  TaskLifecycles: Record<string, TaskLifecycleConfig | null> | null;
  Shared: AllocatedSharedResources | null;
}

export interface AllocatedSharedResources {
  Networks: NetworkResource[] | null;
  DiskMB: number;
  Ports: AllocatedPortMapping[] | null;
}

export interface AllocatedTaskResources {
  Cpu: AllocatedCpuResources | null;
  Memory: AllocatedMemoryResources | null;
  Networks: NetworkResource[] | null;
  Devices: AllocatedDeviceResource[] | null;
}

export interface Allocation {
  ID: string;
  Namespace: string;
  EvalID: string;
  Name: string;
  NodeID: string;
  NodeName: string;
  JobID: string;
  Job: Job | null;
  TaskGroup: string;
  Resources: Resources | null;
  SharedResources: Resources | null;
  TaskResources: Record<string, Resources> | null;
  AllocatedResources: AllocatedResources | null;
  Metrics: AllocMetric | null;
  DesiredStatus: string;
  DesiredDescription: string;
  DesiredTransition: DesiredTransition | null;
  ClientStatus: string;
  ClientDescription: string;
  TaskStates: Record<string, TaskState> | null;
  AllocStates: AllocState[] | null;
  PreviousAllocation: string;
  NextAllocation: string;
  DeploymentID: string;
  DeploymentStatus: AllocDeploymentStatus | null;
  RescheduleTracker: RescheduleTracker | null;
  NetworkStatus: AllocNetworkStatus | null;
  FollowupEvalID: string;
  PreemptedAllocations: string[] | null;
  PreemptedByAllocation: string;
  SigningKeyID: string;
  CreateIndex: number;
  ModifyIndex: number;
  AllocModifyIndex: number;
  CreateTime: number;
  ModifyTime: number;
  RunValues: Record<string, unknown> | null;
  RunItem: unknown;
  Rollout: AllocRollout | null;
  RunOutputs: Record<string, string> | null;
  Replacement: AllocReplacement | null;
}

export interface Attribute {
  Float: number | null;
  Int: number | null;
  String: string | null;
  Bool: boolean | null;
  Unit: string;
}

export interface AutopilotConfiguration {
  CleanupDeadServers: boolean;
  LastContactThreshold: string;
  MaxTrailingLogs: number;
  MinQuorum: number;
  ServerStabilizationTime: string;
  EnableRedundancyZones: boolean;
  DisableUpgradeMigration: boolean;
  EnableCustomUpgrades: boolean;
  CreateIndex: number;
  ModifyIndex: number;
}

export interface CNIConfig {
  Args: Record<string, string> | null;
}

export interface CPUStats {
  CPU: string;
  User: number;
  System: number;
  Idle: number;
  TotalPercent: number;
  TotalTicks: number;
}

export interface CSIControllerInfo {
  SupportsCreateDelete: boolean;
  SupportsAttachDetach: boolean;
  SupportsListVolumes: boolean;
  SupportsGetCapacity: boolean;
  SupportsCreateDeleteSnapshot: boolean;
  SupportsListSnapshots: boolean;
  SupportsClone: boolean;
  SupportsReadOnlyAttach: boolean;
  SupportsExpand: boolean;
  SupportsListVolumesAttachedNodes: boolean;
  SupportsCondition: boolean;
  SupportsGet: boolean;
}

export interface CSIInfo {
  PluginID: string;
  AllocID: string;
  Healthy: boolean;
  HealthDescription: string;
  UpdateTime: string | null;
  Provider: string;
  ProviderVersion: string;
  RequiresControllerPlugin: boolean;
  RequiresTopologies: boolean;
  ControllerInfo: CSIControllerInfo | null;
  NodeInfo: CSINodeInfo | null;
}

export interface CSIMountOptions {
  FSType: string;
  MountFlags: string[] | null;
}

export interface CSINodeInfo {
  ID: string;
  MaxVolumes: number;
  AccessibleTopology: CSITopology | null;
  RequiresNodeStageVolume: boolean;
  SupportsStats: boolean;
  SupportsExpand: boolean;
  SupportsCondition: boolean;
}

export interface CSIPlugin {
  ID: string;
  Provider: string;
  Version: string;
  ControllerRequired: boolean;
  Controllers: Record<string, CSIInfo> | null;
  Nodes: Record<string, CSIInfo> | null;
  Allocations: AllocListStub[] | null;
  ControllerJobs: unknown;
  NodeJobs: unknown;
  ControllersHealthy: number;
  ControllersExpected: number;
  NodesHealthy: number;
  NodesExpected: number;
  CreateIndex: number;
  ModifyIndex: number;
  CreateTime: number;
  ModifyTime: number;
}

export interface CSIPluginListStub {
  ID: string;
  Provider: string;
  ControllerRequired: boolean;
  ControllersHealthy: number;
  ControllersExpected: number;
  NodesHealthy: number;
  NodesExpected: number;
  CreateIndex: number;
  ModifyIndex: number;
}

export interface CSITopology {
  Segments: Record<string, string> | null;
}

export interface CSITopologyRequest {
  Required: CSITopology[] | null;
  Preferred: CSITopology[] | null;
}

export interface CSIVolListStub {
  ID: string;
  Namespace: string;
  Name: string;
  ExternalID: string;
  Topologies: CSITopology[] | null;
  AccessMode: string;
  AttachmentMode: string;
  CurrentReaders: number;
  CurrentWriters: number;
  Schedulable: boolean;
  PluginID: string;
  Provider: string;
  ControllerRequired: boolean;
  ControllersHealthy: number;
  ControllersExpected: number;
  NodesHealthy: number;
  NodesExpected: number;
  ResourceExhausted: string | null;
  CreateIndex: number;
  ModifyIndex: number;
  CreateTime: number;
  ModifyTime: number;
}

export interface CSIVolume {
  ID: string;
  Name: string;
  ExternalID: string;
  Namespace: string;
  RequestedTopologies: CSITopologyRequest | null;
  Topologies: CSITopology[] | null;
  AccessMode: string;
  AttachmentMode: string;
  MountOptions: CSIMountOptions | null;
  Secrets: Record<string, string> | null;
  Parameters: Record<string, string> | null;
  Context: Record<string, string> | null;
  Capacity: number;
  RequestedCapacityMin: number;
  RequestedCapacityMax: number;
  RequestedCapabilities: CSIVolumeCapability[] | null;
  CloneID: string;
  SnapshotID: string;
  ReadAllocs: Record<string, Allocation> | null;
  WriteAllocs: Record<string, Allocation> | null;
  Schedulable: boolean;
  PluginID: string;
  Provider: string;
  ProviderVersion: string;
  ControllerRequired: boolean;
  ControllersHealthy: number;
  ControllersExpected: number;
  NodesHealthy: number;
  NodesExpected: number;
  ResourceExhausted: string | null;
  CreateIndex: number;
  ModifyIndex: number;
  CreateTime: number;
  ModifyTime: number;
}

export interface CSIVolumeCapability {
  AttachmentMode: string;
  AccessMode: string;
}

export interface ChangeScript {
  Command: string;
  Args: string[] | null;
  Timeout: number;
  FailOnError: boolean;
  RunOnFirstRender: boolean;
}

export interface CheckQueryResult {
  ID: string;
  Mode: string;
  Status: string;
  StatusCode: number;
  Output: string;
  Timestamp: number;
  Group: string;
  Task: string;
  Service: string;
  Check: string;
  History: string[] | null;
}

export interface CheckRestart {
  Limit: number;
  Grace: number;
  IgnoreWarnings: boolean;
}

export interface ClientHostNetworkConfig {
  Name: string;
  CIDR: string;
  Interface: string;
  ReservedPorts: string;
}

export interface ClientHostVolumeConfig {
  Name: string;
  Path: string;
  ReadOnly: boolean;
  ID: string;
  Restoring: boolean;
}

export interface ClusterUsage {
  Jobs: Use[] | null;
  Nodes: Use[] | null;
  Failures: Record<string, string> | null;
}

export interface Constraint {
  LTarget: string;
  RTarget: string;
  Operand: string;
}

export interface Consul {
  Namespace: string;
  Cluster: string;
  Partition: string;
}

export interface ConsulConnect {
  Native: boolean;
  SidecarService: ConsulSidecarService | null;
  SidecarTask: SidecarTask | null;
  Gateway: ConsulGateway | null;
}

export interface ConsulExposeConfig {
  Paths: ConsulExposePath[] | null;
}

export interface ConsulExposePath {
  Path: string;
  Protocol: string;
  LocalPathPort: number;
  ListenerPort: string;
}

export interface ConsulGateway {
  Proxy: ConsulGatewayProxy | null;
  Ingress: ConsulIngressConfigEntry | null;
  Terminating: ConsulTerminatingConfigEntry | null;
  Mesh: ConsulMeshConfigEntry | null;
}

export interface ConsulGatewayBindAddress {
  Name: string;
  Address: string;
  Port: number;
}

export interface ConsulGatewayProxy {
  ConnectTimeout: number;
  EnvoyGatewayBindTaggedAddresses: boolean;
  EnvoyGatewayBindAddresses: Record<string, ConsulGatewayBindAddress> | null;
  EnvoyGatewayNoDefaultBind: boolean;
  EnvoyDNSDiscoveryType: string;
  Config: Record<string, unknown> | null;
}

export interface ConsulGatewayTLSConfig {
  Enabled: boolean;
  TLSMinVersion: string;
  TLSMaxVersion: string;
  CipherSuites: string[] | null;
  SDS: ConsulGatewayTLSSDSConfig | null;
}

export interface ConsulGatewayTLSSDSConfig {
  ClusterName: string;
  CertResource: string;
}

export interface ConsulHTTPHeaderModifiers {
  Add: Record<string, string> | null;
  Set: Record<string, string> | null;
  Remove: string[] | null;
}

export interface ConsulIngressConfigEntry {
  TLS: ConsulGatewayTLSConfig | null;
  Listeners: ConsulIngressListener[] | null;
}

export interface ConsulIngressListener {
  Port: number;
  Protocol: string;
  Services: ConsulIngressService[] | null;
}

export interface ConsulIngressService {
  Name: string;
  Hosts: string[] | null;
  TLS: ConsulGatewayTLSConfig | null;
  RequestHeaders: ConsulHTTPHeaderModifiers | null;
  ResponseHeaders: ConsulHTTPHeaderModifiers | null;
  MaxConnections: number;
  MaxPendingRequests: number;
  MaxConcurrentRequests: number;
}

export interface ConsulLinkedService {
  Name: string;
  CAFile: string;
  CertFile: string;
  KeyFile: string;
  SNI: string;
}

export interface ConsulMeshConfigEntry {
}

export interface ConsulMeshGateway {
  Mode: string;
}

export interface ConsulProxy {
  LocalServiceAddress: string;
  LocalServicePort: number;
  Upstreams: ConsulUpstream[] | null;
  Expose: ConsulExposeConfig | null;
  TransparentProxy: ConsulTransparentProxy | null;
  Config: Record<string, unknown> | null;
}

export interface ConsulSidecarService {
  Tags: string[] | null;
  Port: string;
  Proxy: ConsulProxy | null;
  DisableDefaultTCPCheck: boolean;
  Meta: Record<string, string> | null;
}

export interface ConsulTerminatingConfigEntry {
  Services: ConsulLinkedService[] | null;
}

export interface ConsulTransparentProxy {
  UID: string;
  OutboundPort: number;
  ExcludeInboundPorts: string[] | null;
  ExcludeOutboundPorts: number[] | null;
  ExcludeOutboundCIDRs: string[] | null;
  ExcludeUIDs: string[] | null;
  NoDNS: boolean;
}

export interface ConsulUpstream {
  DestinationName: string;
  DestinationNamespace: string;
  DestinationPartition: string;
  DestinationPeer: string;
  DestinationType: string;
  LocalBindPort: number;
  Datacenter: string;
  LocalBindAddress: string;
  LocalBindSocketPath: string;
  LocalBindSocketMode: string;
  MeshGateway: ConsulMeshGateway | null;
  Config: Record<string, unknown> | null;
}

export interface CpuStats {
  SystemMode: number;
  UserMode: number;
  TotalTicks: number;
  ThrottledPeriods: number;
  ThrottledTime: number;
  Percent: number;
  Measured: string[] | null;
}

export interface DNSConfig {
  Servers: string[] | null;
  Searches: string[] | null;
  Options: string[] | null;
}

export interface Dependency {
  Name: string;
  Until: string;
}

export interface Deployment {
  ID: string;
  Namespace: string;
  JobID: string;
  JobVersion: number;
  JobModifyIndex: number;
  JobSpecModifyIndex: number;
  JobCreateIndex: number;
  IsMultiregion: boolean;
  TaskGroups: Record<string, DeploymentState> | null;
  Status: string;
  StatusDescription: string;
  EvalPriority: number;
  CreateIndex: number;
  ModifyIndex: number;
  CreateTime: number;
  ModifyTime: number;
}

export interface DeploymentState {
  AutoRevert: boolean;
  AutoPromote: boolean;
  ProgressDeadline: number;
  RequireProgressBy: string | null;
  Promoted: boolean;
  PlacedCanaries: string[] | null;
  DesiredCanaries: number;
  DesiredTotal: number;
  PlacedAllocs: number;
  HealthyAllocs: number;
  UnhealthyAllocs: number;
}

export interface DeploymentUpdateResponse {
  EvalID: string;
  EvalCreateIndex: number;
  DeploymentModifyIndex: number;
  RevertedJobVersion: number | null;
}

export interface DesiredTransition {
  Migrate: boolean | null;
  Reschedule: boolean | null;
  ForceReschedule: boolean | null;
  NoShutdownDelay: boolean | null;
  MigrateDisablePlacement: boolean | null;
  AbandonDisk: boolean | null;
}

export interface DesiredUpdates {
  Ignore: number;
  Place: number;
  Migrate: number;
  Stop: number;
  InPlaceUpdate: number;
  DestructiveUpdate: number;
  Canary: number;
  Preemptions: number;
  Disconnect: number;
  Reconnect: number;
  RescheduleNow: number;
  RescheduleLater: number;
}

export interface DeviceGroupStats {
  Vendor: string;
  Type: string;
  Name: string;
  InstanceStats: Record<string, DeviceStats> | null;
}

export interface DeviceStats {
  Summary: StatValue | null;
  Stats: unknown;
  Timestamp: string | null;
}

export interface DeviceTotals {
  Name: string;
  Total: number;
  Reserved: number;
}

export interface DisconnectStrategy {
  LostAfter: number;
  StopOnClientAfter: number | null;
  Replace: boolean | null;
  Reconcile: string;
  Spare: boolean | null;
}

export interface DiskStats {
  Device: string;
  Mountpoint: string;
  Size: number;
  Used: number;
  Available: number;
  UsedPercent: number;
  InodesUsedPercent: number;
}

export interface DispatchPayloadConfig {
  File: string;
}

export interface DrainMetadata {
  StartedAt: string | null;
  UpdatedAt: string | null;
  Status: string;
  AccessorID: string;
  Meta: Record<string, string> | null;
}

export interface DrainStrategy {
  Deadline: number;
  IgnoreSystemJobs: boolean;
  ForceDeadline: string | null;
  StartedAt: string | null;
}

export interface DriverInfo {
  Attributes: Record<string, string> | null;
  Detected: boolean;
  Healthy: boolean;
  HealthDescription: string;
  UpdateTime: string | null;
}

export interface EphemeralDisk {
  Sticky: boolean;
  SizeMB: number;
  Migrate: boolean;
}

export interface EvalDeleteResponse {
  Count: number;
}

export interface Evaluation {
  ID: string;
  Namespace: string;
  Priority: number;
  Type: string;
  TriggeredBy: string;
  JobID: string;
  JobModifyIndex: number;
  NodeID: string;
  NodeModifyIndex: number;
  DeploymentID: string;
  Status: string;
  StatusDescription: string;
  Wait: number;
  WaitUntil: string | null;
  NextEval: string;
  PreviousEval: string;
  BlockedEval: string;
  RelatedEvals: EvaluationStub[] | null;
  FailedTGAllocs: Record<string, AllocMetric> | null;
  PlanAnnotations: PlanAnnotations | null;
  ClassEligibility: Record<string, boolean> | null;
  QuotaLimitReached: string;
  MissingNonNodeResources: string[] | null;
  EscapedComputedClass: boolean;
  AnnotatePlan: boolean;
  QueuedAllocations: Record<string, number> | null;
  LeaderACL: string;
  SnapshotIndex: number;
  CreateIndex: number;
  ModifyIndex: number;
  CreateTime: number;
  ModifyTime: number;
  Moves: AllocMove[] | null;
}

export interface EvaluationStub {
  ID: string;
  Namespace: string;
  Priority: number;
  Type: string;
  TriggeredBy: string;
  JobID: string;
  NodeID: string;
  DeploymentID: string;
  Status: string;
  StatusDescription: string;
  WaitUntil: string | null;
  NextEval: string;
  PreviousEval: string;
  BlockedEval: string;
  CreateIndex: number;
  ModifyIndex: number;
  CreateTime: number;
  ModifyTime: number;
}

export interface Explanation {
  ID: string;
  Sentences: string[] | null;
}

export interface FieldDiff {
  Type: string;
  Name: string;
  Old: string;
  New: string;
  Annotations: string[] | null;
}

export interface HostMemoryStats {
  Total: number;
  Available: number;
  Used: number;
  Free: number;
}

export interface HostStats {
  Memory: HostMemoryStats | null;
  CPU: CPUStats[] | null;
  DiskStats: DiskStats[] | null;
  AllocDirStats: DiskStats | null;
  DeviceStats: DeviceGroupStats[] | null;
  Uptime: number;
  Timestamp: number;
  CPUTicksConsumed: number;
}

export interface HostVolume {
  Namespace: string;
  ID: string;
  Name: string;
  PluginID: string;
  NodePool: string;
  NodeID: string;
  Constraints: Constraint[] | null;
  RequestedCapacityMinBytes: number;
  RequestedCapacityMaxBytes: number;
  CapacityBytes: number;
  RequestedCapabilities: HostVolumeCapability[] | null;
  Parameters: Record<string, string> | null;
  HostPath: string;
  State: string;
  CreateIndex: number;
  CreateTime: number;
  ModifyIndex: number;
  ModifyTime: number;
  Allocations: AllocListStub[] | null;
  MoveNodeID: string;
  StaleNodeID: string;
  SupersededNodeIDs: string[] | null;
}

export interface HostVolumeCapability {
  AttachmentMode: string;
  AccessMode: string;
}

export interface HostVolumeStub {
  Namespace: string;
  ID: string;
  Name: string;
  PluginID: string;
  NodePool: string;
  NodeID: string;
  CapacityBytes: number;
  State: string;
  CreateIndex: number;
  CreateTime: number;
  ModifyIndex: number;
  ModifyTime: number;
}

export interface ItemCores {
  Cores: number[] | null;
  Millicores: number;
  CPUShares: number;
  Weight: number;
}

export interface Job {
  Stop: boolean;
  Region: string;
  Namespace: string;
  ID: string;
  ParentID: string;
  Name: string;
  Type: string;
  Priority: number;
  AllAtOnce: boolean;
  Datacenters: string[] | null;
  NodePool: string;
  Constraints: Constraint[] | null;
  Affinities: Affinity[] | null;
  Spreads: Spread[] | null;
  TaskGroups: TaskGroup[] | null;
  Update: UpdateStrategy | null;
  Multiregion: Multiregion | null;
  Periodic: PeriodicConfig | null;
  ParameterizedJob: ParameterizedJobConfig | null;
  Dispatched: boolean;
  DispatchIdempotencyToken: string;
  Payload: string | null;
  Meta: Record<string, string> | null;
  ConsulNamespace: string;
  VaultNamespace: string;
  NomadTokenID: string;
  Status: string;
  StatusDescription: string;
  Stable: boolean;
  Version: number;
  SubmitTime: number;
  CreateIndex: number;
  ModifyIndex: number;
  JobModifyIndex: number;
  UI: JobUIConfig | null;
  VersionTag: JobVersionTag | null;
  Reschedule: ReschedulePolicy | null;
  Migrate: MigrateStrategy | null;
  Retain: Retain | null;
  TTL: number | null;
  MaxRunDuration: number | null;
  SchedulerAlgorithm: string;
  After: Dependency[] | null;
  OnFailure: string;
  BackfillParallel: number;
  Gang: boolean;
}

export interface JobACL {
  Namespace: string;
  JobID: string;
  Group: string;
  Task: string;
}

export interface JobAction {
  Name: string;
  Command: string;
  Args: string[] | null;
  TaskName: string;
  TaskGroupName: string;
}

export interface JobAllocCount {
  ClientStatus: string;
  DesiredStatus: string;
  Healthy: boolean | null;
  Canary: boolean;
  Replaced: boolean;
  JobVersion: number;
  Count: number;
}

export interface JobChildrenSummary {
  Pending: number;
  Running: number;
  Dead: number;
}

export interface JobCounts {
  Allocs: JobAllocCount[] | null;
  Queued: number;
  Paused: number;
  Reserved: ResourceTotals;
  Periodic: boolean;
  Parameterized: boolean;
  Children: JobChildrenSummary | null;
  NextLaunch: number;
}

export interface JobDeregisterResponse {
  EvalID: string;
  EvalCreateIndex: number;
  JobModifyIndex: number;
  VolumeEvalID: string;
  VolumeEvalIndex: number;
}

export interface JobDiff {
  Type: string;
  ID: string;
  Fields: FieldDiff[] | null;
  Objects: ObjectDiff[] | null;
  TaskGroups: TaskGroupDiff[] | null;
}

export interface JobDispatchResponse {
  DispatchedJobID: string;
  EvalID: string;
  EvalCreateIndex: number;
  JobCreateIndex: number;
}

export interface JobListStub {
  ID: string;
  ParentID: string;
  Name: string;
  Namespace: string;
  Datacenters: string[] | null;
  NodePool: string;
  Multiregion: Multiregion | null;
  Type: string;
  Priority: number;
  Periodic: boolean;
  ParameterizedJob: boolean;
  Stop: boolean;
  Status: string;
  StatusDescription: string;
  JobSummary: JobSummary | null;
  CreateIndex: number;
  ModifyIndex: number;
  JobModifyIndex: number;
  SubmitTime: number;
  Meta: Record<string, string> | null;
}

export interface JobPlanResponse {
  Annotations: PlanAnnotations | null;
  FailedTGAllocs: Record<string, AllocMetric> | null;
  JobModifyIndex: number;
  CreatedEvals: Evaluation[] | null;
  Diff: JobDiff | null;
  NextPeriodicLaunch: string | null;
  Warnings: string;
}

export interface JobRegisterResponse {
  EvalID: string;
  EvalCreateIndex: number;
  JobModifyIndex: number;
  Warnings: string;
  Number: number;
}

export interface JobRestart {
  EvalID: string;
  Status: string;
  StatusDescription: string;
  Total: number;
  Left: number;
  BeginTime: number;
  Record: RestartRecord;
}

export interface JobRun {
  ID: string;
  Namespace: string;
  ParentID: string;
  JobVersion: number;
  Status: string;
  ExitCode: number | null;
  Trigger: string;
  SubmitTime: number;
  StartTime: number;
  EndTime: number;
  Submitter: string;
  SubmitterName: string;
  Meta: Record<string, string> | null;
  PayloadBytes: number;
  Allocs: number;
  FailedAllocs: number;
  AllocID: string;
  Reason: string;
  Verdict: Verdict;
  Outcome: string;
  CPUTime: number;
  PeakMemoryBytes: number;
  CoreSeconds: number;
  GPUSeconds: number;
}

export interface JobScaleStatus {
  JobID: string;
  Namespace: string;
  JobCreateIndex: number;
  JobModifyIndex: number;
  JobStopped: boolean;
  TaskGroups: Record<string, TaskGroupScaleStatus> | null;
}

export interface JobStatusesAlloc {
  ID: string;
  Group: string;
  ClientStatus: string;
  NodeID: string;
  DeploymentStatus: JobStatusesDeployment | null;
  JobVersion: number;
  FollowupEvalID: string;
  HasPausedTask: boolean;
}

export interface JobStatusesDeployment {
  Canary: boolean;
  Healthy: boolean | null;
}

export interface JobStatusesJob {
  ID: string;
  Namespace: string;
  Name: string;
  Type: string;
  NodePool: string;
  Datacenters: string[] | null;
  Priority: number;
  Version: number;
  SubmitTime: number;
  ModifyIndex: number;
  Allocs: JobStatusesAlloc[] | null;
  GroupCountSum: number;
  ChildStatuses: string[] | null;
  ParentID: string;
  LatestDeployment: JobStatusesLatestDeployment | null;
  Stop: boolean;
  IsPack: boolean;
  Status: string;
  Counts: JobCounts | null;
  Verdict: Verdict | null;
}

export interface JobStatusesLatestDeployment {
  ID: string;
  IsActive: boolean;
  JobVersion: number;
  Status: string;
  StatusDescription: string;
  AllAutoPromote: boolean;
  RequiresPromotion: boolean;
}

export interface JobSubmission {
  Source: string;
  Format: string;
  VariableFlags: Record<string, string> | null;
  Variables: string;
  Namespace: string;
  JobID: string;
  Version: number;
  JobModifyIndex: number;
}

export interface JobSummary {
  JobID: string;
  Namespace: string;
  Summary: Record<string, TaskGroupSummary> | null;
  Children: JobChildrenSummary | null;
  CreateIndex: number;
  ModifyIndex: number;
  Paused: boolean;
  NodeFaults: NodeFault[] | null;
}

export interface JobUIConfig {
  Description: string;
  Links: JobUILink[] | null;
}

export interface JobUILink {
  Label: string;
  Url: string;
}

export interface JobValidateResponse {
  DriverConfigValidated: boolean;
  ValidationErrors: string[] | null;
  Error: string;
  Warnings: string;
}

export interface JobVersionTag {
  Name: string;
  Description: string;
  TaggedTime: number;
}

export interface LegacyNodeCpuResources {
  CpuShares: number;
  TotalCpuCores: number;
  ReservableCpuCores: number[] | null;
}

export interface LogConfig {
  MaxFiles: number;
  MaxFileSizeMB: number;
  Disabled: boolean;
  Enabled: boolean;
}

export interface MemoryStats {
  RSS: number;
  Cache: number;
  Swap: number;
  MappedFile: number;
  Usage: number;
  MaxUsage: number;
  KernelUsage: number;
  KernelMaxUsage: number;
  Measured: string[] | null;
}

export interface MigrateStrategy {
  MaxParallel: number;
  HealthCheck: string;
  MinHealthyTime: number;
  HealthyDeadline: number;
  Rebalance: boolean | null;
}

export interface Multiregion {
  Strategy: MultiregionStrategy | null;
  Regions: MultiregionRegion[] | null;
  Failover: MultiregionFailover | null;
}

export interface MultiregionFailover {
  LostAfter: number;
  StopAfter: number;
}

export interface MultiregionRegion {
  Name: string;
  Count: number;
  Datacenters: string[] | null;
  NodePool: string;
  Meta: Record<string, string> | null;
}

export interface MultiregionStrategy {
  MaxParallel: number;
  OnFailure: string;
}

export interface NUMA {
  Affinity: string;
  Devices: string[] | null;
}

export interface Namespace {
  Name: string;
  Description: string;
  Quota: string;
  Capabilities: NamespaceCapabilities | null;
  NodePoolConfiguration: NamespaceNodePoolConfiguration | null;
  VaultConfiguration: NamespaceVaultConfiguration | null;
  ConsulConfiguration: NamespaceConsulConfiguration | null;
  Meta: Record<string, string> | null;
  Hash: string | null;
  CreateIndex: number;
  ModifyIndex: number;
  RequiredExtraClaims: Record<string, string> | null;
  OptionalExtraClaims: Record<string, string> | null;
}

export interface NamespaceCapabilities {
  EnabledTaskDrivers: string[] | null;
  DisabledTaskDrivers: string[] | null;
  EnabledNetworkModes: string[] | null;
  DisabledNetworkModes: string[] | null;
}

export interface NamespaceConsulConfiguration {
  Default: string;
  Allowed: string[] | null;
  Denied: string[] | null;
}

export interface NamespaceNodePoolConfiguration {
  Default: string;
  Allowed: string[] | null;
  Denied: string[] | null;
}

export interface NamespaceRights {
  Capabilities: string[] | null;
  Variables: VariableRights[] | null;
}

export interface NamespaceVaultConfiguration {
  Default: string;
  Allowed: string[] | null;
  Denied: string[] | null;
}

export interface NetworkResource {
  Mode: string;
  Device: string;
  CIDR: string;
  IP: string;
  Hostname: string;
  MBits: number;
  DNS: DNSConfig | null;
  ReservedPorts: Port[] | null;
  DynamicPorts: Port[] | null;
  CNI: CNIConfig | null;
}

export interface Node {
  ID: string;
  SecretID: string;
  Datacenter: string;
  Name: string;
  CgroupParent: string;
  HTTPAddr: string;
  TLSEnabled: boolean;
  Attributes: Record<string, string> | null;
  NodeResources: NodeResources | null;
  ReservedResources: NodeReservedResources | null;
  Links: Record<string, string> | null;
  Meta: Record<string, string> | null;
  NodeClass: string;
  NodePool: string;
  ComputedClass: string;
  DrainStrategy: DrainStrategy | null;
  SchedulingEligibility: string;
  Status: string;
  StatusDescription: string;
  IdentitySigningKeyID: string;
  StatusUpdatedAt: number;
  Events: NodeEvent[] | null;
  Drivers: Record<string, DriverInfo> | null;
  CSIControllerPlugins: Record<string, CSIInfo> | null;
  CSINodePlugins: Record<string, CSIInfo> | null;
  HostVolumes: Record<string, ClientHostVolumeConfig> | null;
  GCVolumesOnNodeGC: boolean;
  HostNetworks: Record<string, ClientHostNetworkConfig> | null;
  LastDrain: DrainMetadata | null;
  NodeMaxAllocs: number;
  LastMissedHeartbeatIndex: number;
  LastAllocUpdateIndex: number;
  CreateIndex: number;
  ModifyIndex: number;
  PlannedDrain: DrainStrategy | null;
}

export interface NodeDevice {
  ID: string;
  Healthy: boolean;
  HealthDescription: string;
  Locality: NodeDeviceLocality | null;
}

export interface NodeDeviceLocality {
  PciBusID: string;
}

export interface NodeDeviceResource {
  Vendor: string;
  Type: string;
  Name: string;
  Instances: NodeDevice[] | null;
  Attributes: Record<string, Attribute> | null;
}

export interface NodeDiskResources {
  DiskMB: number;
}

export interface NodeDrainUpdateResponse {
  NodeModifyIndex: number;
  EvalIDs: string[] | null;
  EvalCreateIndex: number;
}

export interface NodeEligibilityUpdateResponse {
  NodeModifyIndex: number;
  EvalIDs: string[] | null;
  EvalCreateIndex: number;
}

export interface NodeEvent {
  Message: string;
  Subsystem: string;
  Details: Record<string, string> | null;
  Timestamp: string | null;
  CreateIndex: number;
}

export interface NodeFault {
  NodeID: string;
  NodeName: string;
  Reason: string;
  FirstTime: string | null;
  LastTime: string | null;
  RetryTime: string | null;
}

export interface NodeListStub {
  Address: string;
  ID: string;
  Attributes: Record<string, string> | null;
  Datacenter: string;
  Name: string;
  NodePool: string;
  NodeClass: string;
  Version: string;
  Drain: boolean;
  SchedulingEligibility: string;
  Status: string;
  StatusDescription: string;
  Drivers: Record<string, DriverInfo> | null;
  HostVolumes: Record<string, ClientHostVolumeConfig> | null;
  NodeResources: NodeResources | null;
  ReservedResources: NodeReservedResources | null;
  LastDrain: DrainMetadata | null;
  CreateIndex: number;
  ModifyIndex: number;
  Usage: NodeUsage | null;
  Verdict: Verdict | null;
}

export interface NodeMemoryResources {
  MemoryMB: number;
}

export interface NodeMetaResponse {
  Meta: Record<string, string> | null;
  Dynamic: Record<string, string | null> | null;
  Static: Record<string, string> | null;
}

export interface NodeNetworkAddress {
  Family: string;
  Alias: string;
  Address: string;
  ReservedPorts: string;
  Gateway: string;
}

export interface NodeNetworkResource {
  Mode: string;
  Device: string;
  MacAddress: string;
  Speed: number;
  Addresses: NodeNetworkAddress[] | null;
}

export interface NodePool {
  Name: string;
  Description: string;
  Meta: Record<string, string> | null;
  SchedulerConfiguration: NodePoolSchedulerConfiguration | null;
  NodeIdentityTTL: number;
  Hash: string | null;
  CreateIndex: number;
  ModifyIndex: number;
}

export interface NodePoolLimit {
  NodePool: string;
  CPU: number | null;
  Cores: number | null;
  MemoryMB: number | null;
  MemoryMaxMB: number | null;
  Devices: RequestedDevice[] | null;
  SecretsMB: number | null;
  Storage: QuotaStorageResources | null;
  NUMA: NUMA | null;
}

export interface NodePoolSchedulerConfiguration {
  SchedulerAlgorithm: string;
  MemoryOversubscriptionEnabled: boolean | null;
}

export interface NodeProcessorResources {
  Topology: Topology | null;
}

export interface NodeReservedCpuResources {
  CpuShares: number;
  ReservedCpuCores: number[] | null;
}

export interface NodeReservedDiskResources {
  DiskMB: number;
}

export interface NodeReservedMemoryResources {
  MemoryMB: number;
}

export interface NodeReservedNetworkResources {
  ReservedHostPorts: string;
}

export interface NodeReservedResources {
  Cpu: NodeReservedCpuResources | null;
  Memory: NodeReservedMemoryResources | null;
  Disk: NodeReservedDiskResources | null;
  Networks: NodeReservedNetworkResources | null;
}

export interface NodeResources {
  Cpu: LegacyNodeCpuResources | null;
  Processors: NodeProcessorResources | null;
  Memory: NodeMemoryResources | null;
  Disk: NodeDiskResources | null;
  Devices: NodeDeviceResource[] | null;
  NodeNetworks: NodeNetworkResource[] | null;
  Networks: NetworkResource[] | null;
  MinDynamicPort: number;
  MaxDynamicPort: number;
}

export interface NodeScoreMeta {
  NodeID: string;
  Scores: Record<string, number> | null;
  NormScore: number;
}

export interface NodeServerInfo {
  RPCAdvertiseAddr: string;
  RPCMajorVersion: number;
  RPCMinorVersion: number;
  Datacenter: string;
}

export interface NodeUpdateResponse {
  HeartbeatTTL: number;
  EvalIDs: string[] | null;
  EvalCreateIndex: number;
  NodeModifyIndex: number;
  Features: number;
  LeaderRPCAddr: string;
  NumNodes: number;
  Servers: NodeServerInfo[] | null;
  SchedulingEligibility: string;
  SignedIdentity: string | null;
}

export interface NodeUsage {
  Allocs: number;
  Total: ResourceTotals;
  Reserved: ResourceTotals;
  Devices: DeviceTotals[] | null;
}

export interface NodeUsageGroup {
  Name: string;
  Nodes: number;
  Ready: number;
  Usage: NodeUsage;
}

export interface NodeUsageSums {
  All: NodeUsageGroup;
  Groups: NodeUsageGroup[] | null;
}

export interface OIDCClientAssertion {
  Audience: string[] | null;
  KeySource: string;
  KeyAlgorithm: string;
  PrivateKey: OIDCClientAssertionKey | null;
  ExtraHeaders: Record<string, string> | null;
}

export interface OIDCClientAssertionKey {
  PemKey: string;
  PemKeyFile: string;
  KeyIDHeader: string;
  KeyID: string;
  PemCert: string;
  PemCertFile: string;
}

export interface ObjectDiff {
  Type: string;
  Name: string;
  Fields: FieldDiff[] | null;
  Objects: ObjectDiff[] | null;
}

export interface OperatorHealthReply {
  Healthy: boolean;
  FailureTolerance: number;
  Servers: ServerHealth[] | null;
  Leader: string;
  Voters: string[] | null;
  ReadReplicas: string[] | null;
  RedundancyZones: unknown;
  Upgrade: unknown;
  OptimisticFailureTolerance: number;
}

export interface Overview {
  Problems: Subject[] | null;
  ProblemsTotal: number;
  Jobs: Record<string, number> | null;
  Nodes: Record<string, number> | null;
  Runs: RunStrip[] | null;
  Until: number;
}

export interface ParameterizedJobConfig {
  Payload: string;
  MetaRequired: string[] | null;
  MetaOptional: string[] | null;
  MaxParallel: number;
}

export interface PeriodicConfig {
  Enabled: boolean;
  Spec: string;
  Specs: string[] | null;
  SpecType: string;
  ProhibitOverlap: boolean;
  TimeZone: string;
  Missed: string;
  After: Dependency[] | null;
}

export interface PlanAnnotations {
  DesiredTGUpdates: Record<string, DesiredUpdates> | null;
  PreemptedAllocs: AllocListStub[] | null;
}

export interface Port {
  Label: string;
  Value: number;
  To: number;
  HostNetwork: string;
  IgnoreCollision: boolean;
}

export interface PreemptionConfig {
  SystemSchedulerEnabled: boolean;
  SysBatchSchedulerEnabled: boolean;
  BatchSchedulerEnabled: boolean;
  ServiceSchedulerEnabled: boolean;
}

export interface PublishedPorts {
  HTTP: number[] | null;
  HTTPS: number[] | null;
}

export interface QuotaLimit {
  Region: string;
  RegionLimit: QuotaResources | null;
  VariablesLimit: number | null;
  Hash: string | null;
}

export interface QuotaResources {
  CPU: number | null;
  Cores: number | null;
  MemoryMB: number | null;
  MemoryMaxMB: number | null;
  Devices: RequestedDevice[] | null;
  SecretsMB: number | null;
  Storage: QuotaStorageResources | null;
  NodePools: NodePoolLimit[] | null;
  NUMA: NUMA | null;
}

export interface QuotaSpec {
  Name: string;
  Description: string;
  Limits: QuotaLimit[] | null;
  CreateIndex: number;
  ModifyIndex: number;
}

export interface QuotaStorageResources {
  VariablesMB: number;
  HostVolumesMB: number;
}

export interface QuotaUsage {
  Name: string;
  Used: Record<string, QuotaLimit> | null;
  CreateIndex: number;
  ModifyIndex: number;
}

export interface RaftConfigurationResponse {
  Servers: RaftServer[] | null;
  Index: number;
}

export interface RaftServer {
  ID: string;
  Node: string;
  Address: string;
  Leader: boolean;
  Voter: boolean;
  RaftProtocol: string;
}

export interface RebalanceConfiguration {
  Enabled: boolean;
  Schedule: string;
  TimeZone: string;
  MovesPerHour: number;
  MovesAtOnce: number;
  CreateIndex: number;
  ModifyIndex: number;
  ModifyTime: number;
}

export interface RebalanceMove {
  AllocID: string;
  Namespace: string;
  JobID: string;
  TaskGroup: string;
  Name: string;
  FromNodeID: string;
  FromNodeName: string;
  ToNodeID: string;
  ToNodeName: string;
  ScoreBefore: number;
  ScoreAfter: number;
  Reason: string;
  StartFirst: boolean;
  LessCapacity: number;
  DiskMB: number;
}

export interface RebalancePlan {
  Moves: RebalanceMove[] | null;
  HasMore: boolean;
  Considered: number;
  Staying: Record<string, number> | null;
}

export interface RebalanceProgress {
  Run: RebalanceRun | null;
  Moves: RebalanceStep[] | null;
  NotBefore: string | null;
  ModifyIndex: number;
}

export interface RebalanceRun {
  ID: string;
  StartedBy: string;
  Status: string;
  StatusDescription: string;
  StartedAt: string | null;
  EndedAt: string | null;
  MaxMoves: number;
  Begun: number;
  Moved: number;
  Failed: number;
}

export interface RebalanceStep {
  Move: RebalanceMove;
  StartedAt: string | null;
  EvalID: string;
  IsEnding: boolean;
  AfterIndex: number;
}

export interface RegionJobStatus {
  Region: string;
  Status: string;
  Description: string;
  DeploymentID: string;
  RunsIn: string;
  MayRunIn: string[] | null;
  Regions: string[] | null;
}

export interface RequestedDevice {
  Name: string;
  Count: number;
  Constraints: Constraint[] | null;
  Affinities: Affinity[] | null;
}

export interface RescheduleEvent {
  RescheduleTime: number;
  PrevAllocID: string;
  PrevNodeID: string;
  Delay: number;
}

export interface ReschedulePolicy {
  Attempts: number;
  Interval: number;
  Delay: number;
  DelayFunction: string;
  MaxDelay: number;
  Unlimited: boolean;
}

export interface RescheduleTracker {
  Events: RescheduleEvent[] | null;
  LastReschedule: string;
}

export interface ResourceTotals {
  CPU: number;
  MemoryMB: number;
  MemoryMaxMB: number;
  DiskMB: number;
}

export interface ResourceUsage {
  MemoryStats: MemoryStats | null;
  CpuStats: CpuStats | null;
  DeviceStats: DeviceGroupStats[] | null;
}

export interface Resources {
  CPU: number;
  Cores: number;
  MemoryMB: number;
  MemoryMaxMB: number;
  DiskMB: number;
  IOPS: number;
  Networks: NetworkResource[] | null;
  Devices: RequestedDevice[] | null;
  NUMA: NUMA | null;
  SecretsMB: number;
  Millicores: number;
}

export interface RestartOptions {
  Method: string;
  Groups: string[] | null;
  Tasks: string[] | null;
  AllTasks: boolean;
  NoShutdownDelay: boolean;
  NoMinHealthyTime: boolean;
  BatchSize: number;
  IsPercentage: boolean;
  BatchWait: number;
  PauseAfterBatch: boolean;
  PauseOnError: boolean;
  ConcurrentGroups: boolean;
}

export interface RestartPolicy {
  Attempts: number;
  Interval: number;
  Delay: number;
  Mode: string;
  RenderTemplates: boolean;
}

export interface RestartRecord {
  Options: RestartOptions;
  Steps: RestartStep[] | null;
  Paused: boolean;
  ApprovedBatch: number;
  Problems: string[] | null;
}

export interface RestartStep {
  AllocID: string;
  Group: string;
  Batch: number;
  Stage: string;
  WasServing: boolean;
  MustServe: boolean;
  NodeTime: string | null;
  Successor: string;
  Problem: string;
}

export interface Retain {
  Runs: number;
  Age: number;
  Size: string;
}

export interface RunStrip {
  Namespace: string;
  ID: string;
  Name: string;
  Total: number;
  Failed: number;
  Runs: StripRun[] | null;
}

export interface ScalingEvent {
  Time: number;
  Count: number | null;
  PreviousCount: number;
  Message: string;
  Error: boolean;
  Meta: Record<string, unknown> | null;
  EvalID: string | null;
  CreateIndex: number;
}

export interface ScalingPolicy {
  ID: string;
  Type: string;
  Target: Record<string, string> | null;
  Policy: Record<string, unknown> | null;
  Min: number;
  Max: number;
  Enabled: boolean;
  CreateIndex: number;
  ModifyIndex: number;
  Namespace: string;
}

export interface ScalingPolicyListStub {
  ID: string;
  Enabled: boolean;
  Type: string;
  Target: Record<string, string> | null;
  CreateIndex: number;
  ModifyIndex: number;
}

export interface SchedulerConfiguration {
  SchedulerAlgorithm: string;
  PreemptionConfig: PreemptionConfig | null;
  MemoryOversubscriptionEnabled: boolean;
  RejectJobRegistration: boolean;
  PauseEvalBroker: boolean;
  NodeLimitForFeasibilityChecks: number;
  CreateIndex: number;
  ModifyIndex: number;
}

export interface Secret {
  Name: string;
  Provider: string;
  Path: string;
  Config: Record<string, unknown> | null;
  Env: Record<string, string> | null;
}

export interface SentinelPolicy {
  Name: string;
  Description: string;
  Scope: string;
  EnforcementLevel: string;
  Policy: string;
  Hash: string | null;
  CreateIndex: number;
  ModifyIndex: number;
}

export interface SentinelPolicyListStub {
  Name: string;
  Description: string;
  Scope: string;
  EnforcementLevel: string;
  Hash: string | null;
  CreateIndex: number;
  ModifyIndex: number;
}

export interface ServerHealth {
  ID: string;
  Name: string;
  Address: string;
  SerfStatus: string;
  Version: string;
  Leader: boolean;
  LastContact: string;
  LastTerm: number;
  LastIndex: number;
  Healthy: boolean;
  Voter: boolean;
  StableSince: string | null;
}

export interface ServerMember {
  Name: string;
  Addr: string;
  Port: number;
  Tags: Record<string, string> | null;
  Status: string;
  ProtocolMin: number;
  ProtocolMax: number;
  ProtocolCur: number;
  DelegateMin: number;
  DelegateMax: number;
  DelegateCur: number;
}

export interface ServerMembersResponse {
  ServerName: string;
  ServerRegion: string;
  ServerDC: string;
  Members: ServerMember[] | null;
}

export interface Service {
  Name: string;
  TaskName: string;
  PortLabel: string;
  AddressMode: string;
  Address: string;
  EnableTagOverride: boolean;
  Tags: string[] | null;
  CanaryTags: string[] | null;
  Checks: ServiceCheck[] | null;
  Connect: ConsulConnect | null;
  Meta: Record<string, string> | null;
  CanaryMeta: Record<string, string> | null;
  Weights: ServiceWeights | null;
  TaggedAddresses: Record<string, string> | null;
  Namespace: string;
  OnUpdate: string;
  Provider: string;
  Cluster: string;
  Identity: WorkloadIdentity | null;
  Kind: string;
  CheckRestart: CheckRestart | null;
  Publish: ServicePublish[] | null;
  Allow: string[] | null;
}

export interface ServiceCheck {
  Name: string;
  Type: string;
  Command: string;
  Args: string[] | null;
  Path: string;
  Protocol: string;
  PortLabel: string;
  Expose: boolean;
  AddressMode: string;
  Interval: number;
  Timeout: number;
  InitialStatus: string;
  Notes: string;
  TLSServerName: string;
  TLSSkipVerify: boolean;
  Method: string;
  Header: Record<string, string[] | null> | null;
  CheckRestart: CheckRestart | null;
  GRPCService: string;
  GRPCUseTLS: boolean;
  TaskName: string;
  SuccessBeforePassing: number;
  FailuresBeforeCritical: number;
  FailuresBeforeWarning: number;
  Body: string;
  OnUpdate: string;
  Advertise: string;
}

export interface ServicePublish {
  Hosts: string[] | null;
  Path: string;
  StripPath: boolean;
  Port: number;
  RedirectFrom: string[] | null;
  Compress: boolean;
  Headers: Record<string, string> | null;
  HSTS: number;
  BasicAuth: string[] | null;
  AllowIPs: string[] | null;
  RateLimit: string;
  MaxBodySize: string;
  ResponseTimeout: number;
  DrainTimeout: number | null;
  Sticky: boolean;
  Maintenance: string;
  AccessLog: boolean;
  BufferRequests: boolean | null;
  AllowPreflight: boolean;
  RewriteRedirects: boolean | null;
}

export interface ServiceRegistration {
  ID: string;
  ServiceName: string;
  Namespace: string;
  NodeID: string;
  Datacenter: string;
  JobID: string;
  AllocID: string;
  Tags: string[] | null;
  Address: string;
  Port: number;
  CreateIndex: number;
  ModifyIndex: number;
  Unhealthy: boolean;
  PrivateAddress: string;
  PrivatePort: number;
}

export interface ServiceRegistrationListStub {
  Namespace: string;
  Services: ServiceRegistrationStub[] | null;
}

export interface ServiceRegistrationStub {
  ServiceName: string;
  Tags: string[] | null;
}

export interface ServiceWeights {
  Passing: number;
  Warning: number;
}

export interface SidecarTask {
  Name: string;
  Driver: string;
  User: string;
  Config: Record<string, unknown> | null;
  Env: Record<string, string> | null;
  Resources: Resources | null;
  Meta: Record<string, string> | null;
  KillTimeout: number | null;
  LogConfig: LogConfig | null;
  ShutdownDelay: number | null;
  KillSignal: string;
  VolumeMounts: VolumeMount[] | null;
  Identities: WorkloadIdentity[] | null;
}

export interface SpecFinding {
  Severity: string;
  Summary: string;
  Detail: string;
  Line: number;
  Column: number;
  EndLine: number;
  EndColumn: number;
}

export interface Spread {
  Attribute: string;
  Weight: number;
  SpreadTarget: SpreadTarget[] | null;
}

export interface SpreadTarget {
  Value: string;
  Percent: number;
}

export interface StatValue {
  FloatNumeratorVal: number | null;
  FloatDenominatorVal: number | null;
  IntNumeratorVal: number | null;
  IntDenominatorVal: number | null;
  StringVal: string | null;
  BoolVal: boolean | null;
  Unit: string;
  Desc: string;
}

export interface StripRun {
  ID: string;
  Word: string;
  Tone: string;
  SubmitTime: number;
  StartTime: number;
  EndTime: number;
  Reason: string;
}

export interface Subject {
  Kind: string;
  Namespace: string;
  ID: string;
  Name: string;
  Verdict: Verdict;
}

export interface Task {
  Name: string;
  Driver: string;
  User: string;
  Config: Record<string, unknown> | null;
  Env: Record<string, string> | null;
  Services: Service[] | null;
  Vault: Vault | null;
  Secrets: Secret[] | null;
  Consul: Consul | null;
  Templates: Template[] | null;
  Constraints: Constraint[] | null;
  Affinities: Affinity[] | null;
  Resources: Resources | null;
  RestartPolicy: RestartPolicy | null;
  DispatchPayload: DispatchPayloadConfig | null;
  Lifecycle: TaskLifecycleConfig | null;
  Meta: Record<string, string> | null;
  KillTimeout: number;
  LogConfig: LogConfig | null;
  Artifacts: TaskArtifact[] | null;
  Leader: boolean;
  ShutdownDelay: number;
  VolumeMounts: VolumeMount[] | null;
  ScalingPolicies: ScalingPolicy[] | null;
  KillSignal: string;
  Kind: string;
  CSIPluginConfig: TaskCSIPluginConfig | null;
  Identity: WorkloadIdentity | null;
  Identities: WorkloadIdentity[] | null;
  Actions: Action[] | null;
  Schedule: TaskSchedule | null;
  MaxRunDuration: number | null;
  After: Dependency[] | null;
}

export interface TaskArtifact {
  GetterSource: string;
  GetterOptions: Record<string, string> | null;
  GetterHeaders: Record<string, string> | null;
  GetterMode: string;
  GetterInsecure: boolean;
  RelativeDest: string;
  Chown: boolean;
}

export interface TaskCSIPluginConfig {
  ID: string;
  Type: string;
  MountDir: string;
  StagePublishBaseDir: string;
  HealthTimeout: number;
}

export interface TaskDiff {
  Type: string;
  Name: string;
  Fields: FieldDiff[] | null;
  Objects: ObjectDiff[] | null;
  Annotations: string[] | null;
}

export interface TaskEvent {
  Type: string;
  Time: number;
  Message: string;
  DisplayMessage: string;
  Details: Record<string, string> | null;
  FailsTask: boolean;
  RestartReason: string;
  SetupError: string;
  DriverError: string;
  ExitCode: number;
  Signal: number;
  KillTimeout: number;
  KillError: string;
  KillReason: string;
  StartDelay: number;
  DownloadError: string;
  ValidationError: string;
  DiskLimit: number;
  FailedSibling: string;
  VaultError: string;
  TaskSignalReason: string;
  TaskSignal: string;
  DriverMessage: string;
  GenericSource: string;
}

export interface TaskGroup {
  Name: string;
  Count: number;
  Update: UpdateStrategy | null;
  Migrate: MigrateStrategy | null;
  Constraints: Constraint[] | null;
  Scaling: ScalingPolicy | null;
  RestartPolicy: RestartPolicy | null;
  Disconnect: DisconnectStrategy | null;
  Tasks: Task[] | null;
  EphemeralDisk: EphemeralDisk | null;
  Meta: Record<string, string> | null;
  ReschedulePolicy: ReschedulePolicy | null;
  Affinities: Affinity[] | null;
  Spreads: Spread[] | null;
  Networks: NetworkResource[] | null;
  Consul: Consul | null;
  Services: Service[] | null;
  Volumes: Record<string, VolumeRequest> | null;
  ShutdownDelay: number | null;
  MaxRunDuration: number | null;
  StopAfterClientDisconnect: number | null;
  MaxClientDisconnect: number | null;
  PreventRescheduleOnLost: boolean;
  After: Dependency[] | null;
  Type: string;
  When: string;
  Each: unknown;
  MaxParallel: number;
  MaxFailed: string;
  Output: string[] | null;
  Reuse: number;
}

export interface TaskGroupDiff {
  Type: string;
  Name: string;
  Fields: FieldDiff[] | null;
  Objects: ObjectDiff[] | null;
  Tasks: TaskDiff[] | null;
  Updates: Record<string, number> | null;
}

export interface TaskGroupScaleStatus {
  Desired: number;
  Placed: number;
  Running: number;
  Healthy: number;
  Unhealthy: number;
  Events: ScalingEvent[] | null;
}

export interface TaskGroupSummary {
  Queued: number;
  Complete: number;
  Failed: number;
  Running: number;
  Starting: number;
  Lost: number;
  Unknown: number;
}

export interface TaskLifecycleConfig {
  Hook: string;
  Sidecar: boolean;
}

export interface TaskResourceUsage {
  ResourceUsage: ResourceUsage | null;
  Timestamp: number;
  Pids: Record<string, ResourceUsage> | null;
}

export interface TaskSchedule {
  Cron: TaskScheduleCron | null;
}

export interface TaskScheduleCron {
  Start: string;
  End: string;
  Timezone: string;
}

export interface TaskState {
  State: string;
  Failed: boolean;
  Restarts: number;
  LastRestart: string | null;
  StartedAt: string | null;
  FinishedAt: string | null;
  Events: TaskEvent[] | null;
  Paused: string;
  CPUTime: number;
  PeakMemoryBytes: number;
}

export interface Template {
  SourcePath: string;
  DestPath: string;
  EmbeddedTmpl: string;
  ChangeMode: string;
  ChangeSignal: string;
  ChangeScript: ChangeScript | null;
  Once: boolean;
  Splay: number;
  Perms: string;
  Uid: number | null;
  Gid: number | null;
  LeftDelim: string;
  RightDelim: string;
  Envvars: boolean;
  VaultGrace: number;
  Wait: WaitConfig | null;
  ErrMissingKey: boolean;
}

export interface Topology {
  Nodes: number[] | null;
  Distances: (number[] | null)[] | null;
  Cores: TopologyCore[] | null;
  OverrideTotalCompute: number;
  OverrideWitholdCompute: number;
}

export interface TopologyCore {
  SocketID: number;
  NodeID: number;
  ID: number;
  Grade: boolean;
  Disable: boolean;
  BaseSpeed: number;
  MaxSpeed: number;
  GuessSpeed: number;
}

export interface UpdateStrategy {
  Stagger: number;
  MaxParallel: number;
  HealthCheck: string;
  MinHealthyTime: number;
  HealthyDeadline: number;
  ProgressDeadline: number;
  AutoRevert: boolean;
  AutoPromote: boolean;
  Canary: number;
}

export interface UsageHistory {
  Allocs: AllocUsage[] | null;
  Failures: Record<string, string> | null;
}

export interface Use {
  Namespace: string;
  ID: string;
  Name: string;
  Allocs: number;
  Used: ResourceTotals;
  Reserved: ResourceTotals;
  Total: ResourceTotals;
  Measured: boolean;
}

export interface VariableLock {
  ID: string;
  TTL: string;
  LockDelay: string;
}

export interface VariableMetadata {
  Namespace: string;
  Path: string;
  Lock: VariableLock | null;
  CreateIndex: number;
  CreateTime: number;
  ModifyIndex: number;
  ModifyTime: number;
}

export interface VariableRights {
  Path: string;
  Capabilities: string[] | null;
}

export interface Vault {
  Role: string;
  Namespace: string;
  Cluster: string;
  Env: boolean;
  DisableFile: boolean;
  ChangeMode: string;
  ChangeSignal: string;
  AllowTokenExpiration: boolean;
  Policies: string[] | null;
}

export interface Verdict {
  Word: string;
  Tone: string;
  Problem: boolean;
  Rank: number;
  Since: number;
  Until: number;
  Cause: string;
  Reason: string;
  LastError: string;
  Help: string;
  Action: string;
  AllocID: string;
  Task: string;
  JobVersion: number | null;
  RunID: string;
}

export interface VolumeMount {
  Volume: string;
  Destination: string;
  ReadOnly: boolean;
  PropagationMode: string;
  SELinuxLabel: string;
}

export interface VolumeRequest {
  Name: string;
  Type: string;
  Source: string;
  ReadOnly: boolean;
  Sticky: boolean;
  AccessMode: string;
  AttachmentMode: string;
  MountOptions: CSIMountOptions | null;
  PerAlloc: boolean;
  Create: boolean;
}

export interface WaitConfig {
  Min: number | null;
  Max: number | null;
}

export interface WorkloadIdentity {
  Name: string;
  Audience: string[] | null;
  ChangeMode: string;
  ChangeSignal: string;
  Env: boolean;
  File: boolean;
  Filepath: string;
  ServiceName: string;
  TTL: number;
  ExtraClaims: string[] | null;
}
