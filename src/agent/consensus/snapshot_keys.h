#pragma once
// The root keys that travel with a saved state. In the state itself they are wrapped for the
// servers that saved it, which no other cluster can open. So the archive's meta.json has them once
// more
// ("RootKeys"), wrapped for a key pair made for this one archive. Its private half is not in the
// archive: whoever saves it gets it apart, and gives it back when the archive is restored. A
// snapshot alone shows nothing (ADR 50).

#include "base/bytes.h"
#include "base/error.h"
#include "base/value.h"
#include "policy/keyring.h"

#include <string>
#include <vector>

namespace nl::agent {

struct ArchiveKeys {
    /// The field of meta.json.
    Value wrapped;
    /// What opens it, in base64.
    std::string opener;
};

ArchiveKeys archive_keys(const policy::Keyring& keyring);
/// The archive's root keys; none without an opener, or for an archive without keys. Errors:
/// InvalidArgument for an opener that is none or of another archive; Corruption.
Result<std::vector<policy::RootKey>> keys_of_archive(BytesView meta, const std::string& opener);
/// meta.json with the field, and without it. Errors: Corruption.
inline constexpr const char* kArchiveKeys = "RootKeys";
Result<Bytes> meta_without_keys(BytesView meta);

}  // namespace nl::agent
