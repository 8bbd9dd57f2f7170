#include "bench/cluster.h"

#include "bench/support.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <fstream>

namespace nl::bench {
namespace {

/// A cluster is idle if it uses less than this share of a core for 100 ms.
constexpr double kQuietCores = 0.1;
constexpr int kSettleRoundsMax = 100;
constexpr int kNodePollsMax = 600;

}  // namespace

Servers::Servers(
    std::string binary, int count, const std::string& settings, const std::string& log_level
)
    : binary_(std::move(binary)) {
    std::string pattern = "/var/tmp/nomad-lite-bench.XXXXXX";
    if (mkdtemp(pattern.data()) == nullptr) {
        give_up("cannot create a directory in /var/tmp");
    }
    directory_ = pattern;
    std::string join;
    for (int i = 0; i < count; ++i) {
        all_.push_back(
            {.rpc = free_port(),
             .serf = free_port(),
             .http = fmt::format("127.0.0.1:{}", free_port())}
        );
        join += fmt::format("{}\"127.0.0.1:{}\"", i > 0 ? ", " : "", all_.back().serf);
    }
    for (int i = 0; i < count; ++i) {
        std::ofstream config(path(i) + ".hcl");
        config << "log_level = \"" << log_level << "\"\n";
        config << fmt::format(
            "data_dir = \"{0}\"\nname = \"s{1}\"\nbind_addr = \"127.0.0.1\"\n"
            "ports {{\n  http = {2}\n  rpc = {3}\n  serf = {4}\n}}\nserver {{\n  enabled = true\n"
            "  bootstrap_expect = {5}\n  server_join {{\n    retry_join = [{6}]\n  }}\n{7}}}\n"
            // Every client of the load has the same address; 100 are allowed by default.
            "limits {{\n  http_max_conns_per_client = 0\n}}\ndisable_update_check = true\n"
            "advertise {{\n  http = \"127.0.0.1\"\n  rpc = \"127.0.0.1\"\n  serf = "
            "\"127.0.0.1\"\n}}\n",
            path(i),
            i,
            at(i).http.substr(at(i).http.find(':') + 1),
            at(i).rpc,
            at(i).serf,
            count,
            join,
            settings
        );
    }
    for (int i = 0; i < count; ++i) {
        start(i);
    }
    leader();
}

Servers::~Servers() {
    if (nodes_pid_ > 0) {
        kill(nodes_pid_, SIGKILL);
        waitpid(nodes_pid_, nullptr, 0);
    }
    for (int i = 0; i < count(); ++i) {
        end(i);
    }
    const std::string command = "rm -rf '" + directory_ + "'";
    if (std::system(command.c_str()) != 0) {  // NOLINT(concurrency-mt-unsafe)
        std::fprintf(stderr, "bench: %s could not be removed\n", directory_.c_str());
    }
}

std::string Servers::path(int i) const {
    return fmt::format("{}/s{}", directory_, i);
}

void Servers::start(int i) {
    at(i).pid = start_program({binary_, "agent", "-config", path(i) + ".hcl"}, path(i) + ".log");
}

void Servers::end(int i) {
    if (at(i).pid > 0) {
        kill(at(i).pid, SIGKILL);
        waitpid(at(i).pid, nullptr, 0);
        at(i).pid = -1;
    }
}

std::unique_ptr<io::http::HttpClient> Servers::connect(int i) const {
    auto client = io::http::HttpClient::open({.address = "http://" + http(i)});
    if (!client) {
        give_up(client.error().message);
    }
    return std::move(*client);
}

int Servers::leader() {
    for (int n = 0; n < 20'000; ++n) {
        for (int i = 0; i < count(); ++i) {
            if (!is_up(i)) {
                continue;
            }
            const auto client = io::http::HttpClient::open({.address = "http://" + http(i)});
            if (!client) {
                continue;
            }
            const auto response =
                (*client)->send({.method = "GET", .target = "/v1/status/leader?stale"});
            for (int l = 0; response && l < count(); ++l) {
                const std::string place = fmt::format("\"127.0.0.1:{}\"", at(l).rpc);
                if (is_up(l) && response->body.find(place) != std::string::npos) {
                    return l;
                }
            }
        }
        pause_ms(5);
    }
    give_up("there is no leader:\n" + file_text(path(0) + ".log"));
}

void Servers::settle() const {
    double before = cpu();
    for (int n = 0; n < kSettleRoundsMax; ++n) {
        pause_ms(100);
        const double after = cpu();
        if (after - before < kQuietCores * 0.1) {
            return;
        }
        before = after;
    }
}

void Servers::add_nodes(int nodes) {
    const std::string log = directory_ + "/nodes.log";
    std::vector<std::string> arguments{binary_, "bench", "nodes", fmt::format("-count={}", nodes)};
    for (const Server& server : all_) {
        arguments.push_back(fmt::format("-servers=127.0.0.1:{}", server.rpc));
    }
    nodes_pid_ = start_program(arguments, log);
    for (int n = 0; n < kNodePollsMax; ++n) {
        if (file_text(log).contains("nodes are registered")) {
            return;
        }
        pause_ms(100);
    }
    give_up("the simulated nodes did not register:\n" + file_text(log));
}

std::int64_t Servers::allocations() {
    const Value nodes = request(*connect(leader()), "GET", "/v1/nodes?usage=true");
    std::int64_t sum = 0;
    for (const Value& node : *nodes.as_list()) {
        sum += *node.as_map()->at("Usage").as_map()->at("Allocs").as_int();
    }
    return sum;
}

bool Servers::has_snapshot() {
    for (int i = 0; i < count(); ++i) {
        const Value self = request(*connect(i), "GET", "/v1/agent/self");
        const Value& raft = self.as_map()->at("stats").as_map()->at("raft");
        if (*raft.as_map()->at("last_snapshot_index").as_string() == "0") {
            return false;
        }
    }
    return true;
}

int Servers::elections() const {
    int found = 0;
    for (int i = 0; i < count(); ++i) {
        const std::string log = file_text(path(i) + ".log");
        for (std::size_t p = 0; (p = log.find("this server is the leader", p)) != std::string::npos;
             ++p) {
            ++found;
        }
    }
    return found;
}

double Servers::cpu() const {
    double sum = 0;
    for (int i = 0; i < count(); ++i) {
        sum += is_up(i) ? cpu_seconds(at(i).pid) : 0;
    }
    return sum;
}

std::int64_t Servers::waits() const {
    std::int64_t sum = 0;
    for (int i = 0; i < count(); ++i) {
        sum += is_up(i) ? waits_of(at(i).pid) : 0;
    }
    return sum;
}

std::int64_t Servers::rss_kb(int i) const {
    return memory_of(at(i).pid).rss_kb;
}

}  // namespace nl::bench
