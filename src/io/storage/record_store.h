#pragma once
// A small sorted key-value store on RocksDB, for data that may be lost. Writes are atomic, and
// survive a crash of the process but not always one of the machine. Calls block. Not thread-safe.
//
// Errors: Corruption only if the stored data is damaged, ResourceExhausted if the disk is full, and
// otherwise Unavailable. After an error, the store must be opened again.

#include "base/bytes.h"
#include "base/error.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace nl::io {

class RecordStore {
public:
    /// Returns false to end the scan.
    using Visitor = std::function<bool(BytesView key, BytesView value)>;

    /// Creates the store if the directory has none.
    static Result<std::unique_ptr<RecordStore>> open(const std::string& directory);
    RecordStore(const RecordStore&) = delete;
    RecordStore& operator=(const RecordStore&) = delete;
    ~RecordStore();

    Result<void> put(const std::vector<std::pair<std::string, Bytes>>& records);
    /// Visits the records from `first` up to but not including `end`, in order.
    Result<void> scan(const std::string& first, const std::string& end, const Visitor& visit) const;
    /// The space stays in use until compact().
    Result<void> erase(const std::string& first, const std::string& end);
    /// Rewrites the store, which needs as much free space as its records take.
    Result<void> compact();
    /// Returns the size of all its files.
    std::uint64_t disk_bytes() const;

private:
    struct Database;
    explicit RecordStore(std::unique_ptr<Database> database);

    std::unique_ptr<Database> database_;
};

}  // namespace nl::io
