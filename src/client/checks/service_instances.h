#pragma once
// From a group's or task's service blocks to the instances that are registered and the checks that
// are run, for those that the built-in catalogue serves. Pure.

#include "client/driver.h"
#include "client/environment/task_env.h"
#include "model/allocation/allocation.h"
#include "model/node.h"
#include "model/service_registration.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::client {

struct CheckSpec {
    /// Stable within the allocation: what a client sees as the check's id.
    std::string id;
    std::string service_id;
    std::string group;
    std::string task;
    std::string service;
    std::string name;
    std::string type;
    std::string address;
    std::int64_t port{};
    std::string path;
    std::string protocol;
    std::string method;
    std::string body;
    Map<std::vector<std::string>> headers;
    std::string grpc_service;
    bool tls{};
    bool tls_skip_verify{};
    std::string tls_server_name;
    std::string command;
    std::vector<std::string> args;
    Duration interval;
    Duration timeout;
    std::string initial_status;
    /// on_update = "ignore": says whether it is ready, decides no deployment.
    bool readiness{};
    std::int64_t restart_limit{};
    Duration restart_grace;
    /// The task that check_restart restarts; "" is every task of the group.
    std::string restart_task;
    /// A warning is Consul's: HTTP status 429, or a script's exit code 1. It is a failure but for
    /// these two.
    bool restart_ignores_warnings{};
    bool update_ignores_warnings{};
    /// Results in a row that change the status; the first result of all counts at once.
    std::int64_t success_before_passing{};
    std::int64_t failures_before_critical{};
    /// `address` is the allocation's own on the private network.
    bool is_private{};
    /// The same port on the private network, if the check goes through a mapped host port.
    std::string private_address;
    std::int64_t private_port{};

    friend bool operator==(const CheckSpec&, const CheckSpec&) = default;
};

struct ServiceInputs {
    const model::Allocation& alloc;
    const model::TaskGroup& group;
    const model::Node& node;
    const model::AllocNetworkStatus* network;
    const TaskEnv& env;
    /// "" for the group's own services.
    std::string task;
    const std::vector<model::Service>& services;
    /// What the task's driver gave it.
    const DriverNetwork& driver_network;
};

struct ServiceInstances {
    std::vector<model::ServiceRegistration> registrations;
    std::vector<CheckSpec> checks;
    /// What could not be offered, one sentence each.
    std::vector<std::string> problems;
};

ServiceInstances service_instances(const ServiceInputs& inputs);

}  // namespace nl::client
