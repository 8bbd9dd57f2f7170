#pragma once
// Answers protocol::kEngineCall. It has its own threads, so that it never delays a task.

#include "drivers/engine/container_data.h"
#include "drivers/engine/images.h"
#include "drivers/workers.h"

#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>

namespace nl::drivers {

class EngineInspector {
public:
    /// The arguments outlive this object. Cancel `stop` before destroying it.
    EngineInspector(
        const EngineClient& engine,
        const EnginePolicy& policy,
        Images& images,
        const EngineCancel& stop
    );

    /// Thread-safe. Calls `done` on another thread.
    void inspect(Value query, std::function<void(Result<Value>)> done);

private:
    Result<Value> answer(const Value& query);
    Result<Value> get(const std::string& target) const;
    Result<Value::List> containers(const Value& query) const;
    Result<Value::Map> volumes(const Value& query) const;
    Result<Value::Map> images(const Value& query) const;
    Result<Value::Map> pulls(const Value& query);
    void pull(const std::string& key, const std::string& image);

    const EngineClient& engine_;
    const EnginePolicy& policy_;
    Images& images_;
    const EngineCancel& stop_;
    std::mutex mutex_;
    /// The error of each pull, which is empty after a success; nullopt while it runs.
    std::map<std::string, std::optional<std::string>> pulls_;
    Workers pullers_;
    Workers workers_;
};

}  // namespace nl::drivers
