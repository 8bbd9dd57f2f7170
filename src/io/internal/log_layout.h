#pragma once
// Keys, values and options of the log's database, for those who write it and those who salvage it
// (docs/formats/log_store.md).

#include "base/codec.h"
#include "base/error.h"
#include "base/strong.h"

#include <rocksdb/db.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace nl::io::log_layout {

inline const std::string kHardStateKey = "mhard_state";
inline const std::string kBaseKey = "mbase";
inline const std::string kDamageKey = "mdamage";

std::string entry_key(Index index);
std::string link_key(std::uint64_t sequence);
std::uint64_t number_of(BytesView key);

/// Four bytes of crc32c, then the content; the checksum covers the key too, so that a value under
/// another key is noticed.
Bytes seal(const std::string& key, BytesView content);
Result<BytesView> unseal(BytesView key, BytesView value);

/// Term and vote are stored behind the number of the batch that wrote them.
struct HardState {
    std::uint64_t sequence{0};
    Bytes bytes;
};

/// The value of `key`, or nothing when it is absent.
Result<std::optional<Bytes>> get_sealed(rocksdb::DB& db, const std::string& key);

template <class T>
Result<T> get_struct(rocksdb::DB& db, const std::string& key) {
    NL_TRY(const auto bytes, get_sealed(db, key));
    if (!bytes) {
        return T{};
    }
    return decode<T>(*bytes);
}

rocksdb::Options make_options(rocksdb::WALRecoveryMode mode, rocksdb::Env* env);
Error to_error(const rocksdb::Status& status, std::string_view what);
/// A server that does not know which terms it has promised itself to must take no part at all: it
/// could vote twice, or take entries from a leader that others have left.
std::unexpected<Error> vote_lost(const std::string& directory, std::string_view why);

}  // namespace nl::io::log_layout
