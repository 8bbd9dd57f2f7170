#pragma once
// The http driver: one request to a server, tried again where that can do no harm. A small program
// under the supervisor sends it (programs/http_main.cc), so that neither an agent that ends nor one
// that starts repeats anything. Secrets in the request reach neither arguments nor events.

#include "client/driver.h"
#include "drivers/processes/supervised.h"
#include "drivers/processes/users.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::drivers {

struct HttpOptions {
    /// Where the program is kept, and what came of requests until the end of their tasks is told.
    std::string directory;
    /// As in ArtifactOptions.
    std::vector<std::string> egress_allow;
    std::vector<std::string> egress_deny_ports;
    std::int64_t response_max{};
    UserPolicy users;
};

class HttpDriver final : public client::Driver {
public:
    HttpDriver(HttpOptions options, Supervised& tasks);

    std::string_view name() const override { return "http"; }
    void fingerprint(Ticket ticket) override;
    void start(const client::TaskSpec& spec, Ticket ticket) override;
    void recover(const client::TaskHandle& handle, Ticket ticket) override {
        tasks_.recover(handle, ticket);
    }
    void stop(const client::TaskId& id, int signal, Duration timeout, Ticket ticket) override {
        tasks_.stop(id, signal, timeout, ticket);
    }
    void signal(const client::TaskId& id, int signal, Ticket ticket) override {
        tasks_.signal(id, signal, ticket);
    }
    void stats(const client::TaskId& id, Ticket ticket) override;
    Result<model::TaskResourceUsage> usage(const client::TaskId& id) override {
        return tasks_.usage(id);
    }
    void destroy(const client::TaskId& id, Ticket ticket) override;

    /// Adds to the end of one of its tasks what was answered; looks at nothing that another
    /// driver's task could have written. Any thread.
    void note_exit(const client::TaskId& id, client::ExitResult& result) const;

private:
    Result<supervisor::SpawnSpec> make_spec(const client::TaskSpec& task) const;
    std::string result_file(const client::TaskId& id) const;

    HttpOptions options_;
    Supervised& tasks_;
};

/// The same for every attempt at one piece of work, wherever it runs, and for no other.
std::string idempotency_key(const client::TaskSpec& task);

}  // namespace nl::drivers
