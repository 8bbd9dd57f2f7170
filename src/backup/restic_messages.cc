#include "backup/restic_messages.h"

namespace nl::backup {

ErrorReason reason_of_restic_errors(std::string_view errors) {
    if (errors.contains("already locked")) {
        return ErrorReason::RepositoryLocked;
    }
    if (errors.contains("wrong password")) {
        return ErrorReason::WrongKey;
    }
    if (errors.contains("unable to open config file")) {
        const bool is_missing =
            errors.contains("no such file or directory") || errors.contains("does not exist");
        return is_missing ? ErrorReason::RepositoryMissing : ErrorReason::RepositoryUnreachable;
    }
    if (errors.contains("unknown flag: --sparse")) {
        return ErrorReason::SparseFilesUnsupported;
    }
    return errors.contains("/dev/stdout") ? ErrorReason::OutputClosed : ErrorReason::None;
}

bool is_restic_retrying(std::string_view errors) {
    return errors.contains("returned error, retrying");
}

bool is_vanished_file_message(std::string_view message) {
    return message.contains("no such file or directory");
}

ResticFindings restic_findings(std::string_view output) {
    return {
        .has_missing_packs =
            output.contains(": does not exist") || output.contains(": unexpected file size"),
        .has_unlisted_packs =
            output.contains("not referenced in any index") || output.contains("additional files"),
        .has_damage = output.contains("repository contains errors"),
        .has_dropped_packs =
            output.contains("not found pack file") || output.contains("with unexpected size")
    };
}

bool reports_full_disk(std::string_view message) {
    // Go writes the first letter in lower case, and C in upper case.
    return message.contains("o space left on device");
}

}  // namespace nl::backup
