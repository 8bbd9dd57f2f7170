#pragma once
// The wasm driver: a WebAssembly module on the node's wasmtime, in a container like that of java.
// The module reaches the folders that the job names and nothing else of the container; its work can
// be bounded by fuel. wasmtime's version is asked for once, on a thread of its own.

#include "client/driver.h"
#include "drivers/oci/oci_driver.h"
#include "drivers/workers.h"

#include <mutex>
#include <string>
#include <string_view>

namespace nl::drivers {

struct WasmOptions {
    /// "": wherever the agent's PATH has it.
    std::string program;
    std::string alloc_dir;
};

class WasmDriver final : public client::Driver {
public:
    WasmDriver(WasmOptions options, OciTasks& tasks);

    std::string_view name() const override { return "wasm"; }
    void fingerprint(Ticket ticket) override;
    void start(const client::TaskSpec& spec, Ticket ticket) override;
    void recover(const client::TaskHandle& handle, Ticket ticket) override {
        tasks_.supervised().recover(handle, ticket);
    }
    void stop(const client::TaskId& id, int signal, Duration timeout, Ticket ticket) override {
        tasks_.stop(id, signal, timeout, ticket);
    }
    void signal(const client::TaskId& id, int signal, Ticket ticket) override {
        tasks_.signal(id, signal, ticket);
    }
    void stats(const client::TaskId& id, Ticket ticket) override;
    Result<model::TaskResourceUsage> usage(const client::TaskId& id) override {
        return tasks_.supervised().usage(id);
    }
    void destroy(const client::TaskId& id, Ticket ticket) override { tasks_.destroy(id, ticket); }
    Result<std::unique_ptr<client::ExecProcess>> exec(
        const client::TaskId& id, const client::ExecSpec& spec, client::ExecHandlers handlers
    ) override {
        return tasks_.exec(id, spec, std::move(handlers));
    }

    /// Adds to the end of one of its tasks why the module failed; leaves those of others alone. Any
    /// thread.
    void note_exit(const client::TaskId& id, client::ExitResult& result) const;

private:
    /// wasmtime's path. Errors: NotFound, PermissionDenied.
    Result<std::string> program() const;
    void tell(Ticket ticket);

    WasmOptions options_;
    OciTasks& tasks_;
    std::mutex mutex_;
    bool asked_{false};
    /// What wasmtime said, or why it said nothing.
    std::string version_;
    std::string trouble_;
    /// Last: its thread uses the rest.
    Workers workers_;
};

/// wasmtime's arguments for a task, behind its name. Errors: InvalidArgument.
Result<std::vector<std::string>> wasmtime_arguments(const client::TaskSpec& task);

/// Why a module failed, from what wasmtime wrote to standard error; "" if it doesn't say.
std::string wasm_failure(std::string_view text);

}  // namespace nl::drivers
