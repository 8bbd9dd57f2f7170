#pragma once
// Why an operation failed, where callers must tell failures with the same code apart. The code that
// detects a failure sets the reason, so that no decision depends on the wording of a message.

#include "base/error.h"

namespace nl {

enum class ErrorReason : unsigned char {
    None,

    // Reasons that cross HTTP and RPC. request/remote_errors.cc has their names.
    AclDisabled,
    /// Another running machine has this node's identity.
    ClonedNode,
    /// The job's modify index is not the one that the request has named.
    JobIndexConflict,
    /// The request's body has no job.
    JobMissing,
    /// The allocation is gone, and its retained logs were deleted to free disk space.
    LogsDeleted,
    /// An ID, or the prefix of one, is not hexadecimal or has the wrong length.
    MalformedId,
    NoBackupStore,
    NodeNotConnected,
    NoLeader,
    NoSuchFile,
    NotADirectory,
    /// The only nodes that have a job's outputs do not respond.
    OutputsUnreachable,
    /// The node has stopped waiting for a restart, which it has not cancelled.
    RestartContinues,
    /// The load balancer has no service for the host and path.
    SiteNotPublished,
    UnknownAllocation,
    UnknownRegion,
    /// A CSI plugin, or its node, lacks the capability.
    Unsupported,
    VariableLocked,

    // Failures to connect.
    CannotConnect,
    ClientCertificateRequired,
    NoResponse,
    UntrustedAuthority,
    WrongServerName,

    // Failures of other programs. Each program has one file that translates its messages.
    CommandNotFound,
    CommandNotStarted,
    DirectoryNotEntered,
    DuplicateMount,
    JwksUnreachable,
    LoginRefused,
    NameTaken,
    OutputClosed,
    RepositoryLocked,
    RepositoryMissing,
    /// The repository may exist, but its store did not say.
    RepositoryUnreachable,
    SparseFilesUnsupported,
    /// A registry's token service has failed, so the registry has not judged the login.
    TokenServiceFailed,
    UnknownHostKey,
    WrongKey,

    // Failures of conversions.
    /// A Compose project has several ports that could be its site's.
    PortChoiceNeeded,
    /// A string does not spell the number or bool that is required.
    UnparsableString,
};

}  // namespace nl
