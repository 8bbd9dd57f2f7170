#include "cli/program.h"
#include "cli/requests/json.h"
#include "cli/testing/fake_environment.h"

#include <gtest/gtest.h>

namespace nl::cli {

namespace {

using testing::FakeWorld;

constexpr const char* kId = "0bd24a3c-8f4c-4d9a-b1d5-2f6f4c3b9a10";

// Knows one finished job, counts to three nodes, and remembers what it was asked.
class FakeBatchQueue final : public io::BatchQueueClient {
public:
    explicit FakeBatchQueue(std::vector<std::string>& asked) : asked_(asked) {}

    Result<io::batch_queue::SubmitJobResponse> submit_job(
        const io::batch_queue::SubmitJobRequest& request
    ) override {
        asked_.push_back("submit " + request.command + " " + request.image.value_or("-"));
        if (request.command.empty()) {
            return fail(ErrorCode::InvalidArgument, "command must not be empty");
        }
        return io::batch_queue::SubmitJobResponse{.job_id = kId, .created_at_ms = 1000};
    }
    Result<io::batch_queue::CancelJobResponse> cancel_job(
        const io::batch_queue::CancelJobRequest& request
    ) override {
        asked_.push_back("cancel " + request.job_id);
        return fail(ErrorCode::FailedPrecondition, "job is already completed");
    }
    Result<io::batch_queue::GetJobStatusResponse> get_job_status(
        const io::batch_queue::GetJobStatusRequest& request
    ) override {
        asked_.push_back("status " + request.job_id);
        if (request.job_id != kId) {
            return fail(ErrorCode::NotFound, "job not found");
        }
        io::batch_queue::GetJobStatusResponse job;
        job.job_id = kId;
        job.status = io::batch_queue::JobStatus::Completed;
        job.output = "hello\nworld\n";
        job.assigned_worker = 2;
        job.executed_by = 2;
        job.exit_code = 0;
        job.created_at_ms = 1000;
        return job;
    }
    Result<io::batch_queue::ListJobsResponse> list_jobs(
        const io::batch_queue::ListJobsRequest& request
    ) override {
        asked_.push_back(fmt::format(
            "list {} {} {}", request.page_size, to_string(request.status_filter), request.page_token
        ));
        io::batch_queue::ListJobsResponse page;
        io::batch_queue::JobInfo job;
        job.job_id = kId;
        job.command = "echo äöü\nnext " + std::string(80, 'x');
        job.status = io::batch_queue::JobStatus::Pending;
        page.jobs.push_back(job);
        page.total_count = 2;
        page.next_page_token = request.page_token.empty() ? "more" : "";
        return page;
    }
    Result<void> stream_jobs(
        const io::batch_queue::StreamJobsRequest& request,
        const std::function<void(const io::batch_queue::JobInfo&)>& take
    ) override {
        asked_.push_back(fmt::format("stream {}", to_string(request.status_filter)));
        for (const char* command : {"echo one", "echo two"}) {
            if (request.status_filter != io::batch_queue::JobStatus::Failed) {
                take(
                    {.job_id = kId,
                     .command = command,
                     .status = io::batch_queue::JobStatus::Completed}
                );
            }
        }
        return {};
    }
    Result<io::batch_queue::GetClusterStatusResponse> get_cluster_status() override {
        io::batch_queue::GetClusterStatusResponse cluster;
        cluster.current_term = 4;
        cluster.leader_id = 2;
        cluster.nodes = {
            {.node_id = 1, .address = "127.0.0.1:50051", .is_alive = true},
            {.node_id = 2, .address = "127.0.0.1:50052", .is_alive = true},
            {.node_id = 3, .address = "127.0.0.1:50053", .is_alive = false}
        };
        return cluster;
    }
    Result<io::batch_queue::GetRaftLogEntriesResponse>
    get_raft_log_entries(const io::batch_queue::GetRaftLogEntriesRequest&) override {
        io::batch_queue::GetRaftLogEntriesResponse log;
        io::batch_queue::RaftLogEntryInfo entry;
        entry.index = 11;
        entry.term = 4;
        entry.is_committed = true;
        io::batch_queue::Command command;
        command.submit_job = io::batch_queue::SubmitJobCommand{
            .job_id = kId, .command = "echo hi", .created_at_ms = 1, .image = std::nullopt
        };
        entry.command = command;
        log.entries.push_back(entry);
        entry.index = 12;
        entry.command = {};
        entry.is_committed = false;
        log.entries.push_back(entry);
        log.commit_index = 11;
        log.last_log_index = 12;
        log.first_available_index = 11;
        return log;
    }
    Result<io::batch_queue::TransferLeadershipResponse> transfer_leadership(
        const io::batch_queue::TransferLeadershipRequest& request
    ) override {
        return io::batch_queue::TransferLeadershipResponse{
            .success = true,
            .message = "Leadership transferred",
            .new_leader_id = request.target_node_id
        };
    }
    Result<io::batch_queue::DrainNodeResponse> drain_node() override {
        return io::batch_queue::DrainNodeResponse{.success = true, .message = "node 1 is drained"};
    }
    Result<io::batch_queue::GetJobOutputResponse>
    get_job_output(const io::batch_queue::GetJobOutputRequest&) override {
        return io::batch_queue::GetJobOutputResponse{};
    }
    const std::string& address() const override { return address_; }

private:
    std::vector<std::string>& asked_;
    std::string address_{"127.0.0.1:50051"};
};

class BatchQueue : public ::testing::Test {
protected:
    BatchQueue() {
        world_.batch_queue = [this] { return std::make_unique<FakeBatchQueue>(asked_); };
    }

    int call(std::vector<std::string> words) {
        words.insert(words.begin(), "nomad-lite");
        world_.out.clear();
        world_.err.clear();
        return run(words, fake_environment(world_));
    }

    FakeWorld world_;
    std::vector<std::string> asked_;
};

TEST_F(BatchQueue, SubmitAndStatus) {
    EXPECT_EQ(call({"job", "submit", "echo hi", "--image", "alpine:3"}), 0);
    EXPECT_EQ(world_.out, fmt::format("Job submitted successfully!\nJob ID: {}\n", kId));
    EXPECT_EQ(asked_.back(), "submit echo hi alpine:3");
    for (const std::vector<std::string>& words :
         {std::vector<std::string>{"job", "status", kId},
          {"job", "-a", "http://10.0.0.1:50051", "status", kId},
          {"job", "status", "-o", "table", kId}}) {
        EXPECT_EQ(call(words), 0);
        EXPECT_EQ(
            world_.out,
            fmt::format(
                "Job ID:          {}\nStatus:          COMPLETED\nExit Code:       0\n"
                "Assigned Worker: 2\nExecuted By:     2\nOutput:\n  hello\n  world\n",
                kId
            )
        );
    }
    EXPECT_EQ(call({"job", "-o", "json", "status", kId}), 0);
    EXPECT_NE(world_.out.find("\"status\": \"COMPLETED\""), std::string::npos);
    EXPECT_NE(world_.out.find("\"exit_code\": 0"), std::string::npos);
}

TEST_F(BatchQueue, RefusalsAre1AndWrongUsage2) {
    EXPECT_EQ(call({"job", "submit", ""}), 1);
    EXPECT_EQ(world_.err, "Error: command must not be empty\n");
    EXPECT_EQ(call({"job", "cancel", kId}), 1);
    EXPECT_EQ(world_.err, "Error: job is already completed\n");
    EXPECT_EQ(call({"job", "submit"}), 2);
    EXPECT_EQ(call({"job", "list", "--staus", "x"}), 2);
    EXPECT_NE(world_.err.find("did you mean -status?"), std::string::npos);
    EXPECT_EQ(call({"job", "list", "--worker", "-1"}), 2);
    EXPECT_EQ(call({"job", "list", "-o", "xml"}), 2);
    EXPECT_EQ(call({"cluster", "nonsense"}), 2);
    EXPECT_EQ(call({"cluster"}), 2);
    EXPECT_EQ(call({"job", "-a", "http://127.0.0.1:50051"}), 2);
    // A word that only its command understands is refused by the command.
    EXPECT_EQ(call({"job", "list", "--status", "gone"}), 1);
    EXPECT_NE(world_.err.find("not \"gone\""), std::string::npos);
    // More than a server tells at once is no mistake.
    EXPECT_EQ(call({"job", "list", "--page-size", "5000"}), 0);
    EXPECT_EQ(asked_.back(), "list 1000 UNSPECIFIED ");
    EXPECT_EQ(call({"log", "list", "--limit", "200000"}), 0);
    // Nomad's own commands keep its exit codes.
    EXPECT_EQ(call({"job"}), 1);
    EXPECT_EQ(call({"job", "run"}), 1);
}

TEST_F(BatchQueue, ListsPagesAndCutsBetweenCharacters) {
    EXPECT_EQ(call({"job", "list", "--status", "pending", "--page-size", "1"}), 0);
    EXPECT_EQ(asked_.back(), "list 1 PENDING ");
    EXPECT_NE(world_.out.find("JOB ID  "), std::string::npos);
    EXPECT_NE(world_.out.find("echo äöü next xxx"), std::string::npos);
    EXPECT_NE(world_.out.find("…\n"), std::string::npos);
    EXPECT_NE(world_.out.find("\nShowing 1 of 2 jobs\n"), std::string::npos);
    EXPECT_EQ(call({"job", "list", "--all"}), 0);
    EXPECT_EQ(asked_.back(), "list 1000 UNSPECIFIED more");
    EXPECT_NE(world_.out.find("Showing 2 of 2 jobs"), std::string::npos);
    EXPECT_EQ(call({"job", "-ojson", "list"}), 0);
    EXPECT_NE(world_.out.find("\"has_more\": true"), std::string::npos);
}

TEST_F(BatchQueue, AStreamedListLooksAsTheOther) {
    EXPECT_EQ(call({"job", "list", "--stream"}), 0);
    EXPECT_TRUE(world_.out.starts_with("JOB ID  ")) << world_.out;
    EXPECT_NE(world_.out.find("echo two\n"), std::string::npos);
    EXPECT_TRUE(world_.out.ends_with("\nShowing 2 of 2 jobs\n")) << world_.out;
    EXPECT_EQ(call({"job", "list", "-s", "--status", "failed"}), 0);
    EXPECT_EQ(world_.out, "No jobs found.\n");
    EXPECT_EQ(asked_.back(), "stream FAILED");
    EXPECT_EQ(call({"job", "-o", "json", "list", "--stream"}), 0);
    const auto listed = parse_json(world_.out);
    ASSERT_TRUE(listed.has_value());
    EXPECT_EQ(Doc(*listed)["total_count"].integer(), 2);
    EXPECT_EQ(Doc(*listed)["jobs"].list().size(), 2U);
    // What a stream cannot do is said.
    EXPECT_EQ(call({"job", "list", "--stream", "--worker", "2"}), 0);
    EXPECT_EQ(world_.err, "With -stream, flag -worker is ignored\n");
}

TEST_F(BatchQueue, ClusterAndLog) {
    EXPECT_EQ(call({"cluster", "-a", "127.0.0.1:50051", "status"}), 0);
    EXPECT_EQ(
        world_.out,
        "Term:   4\nLeader: 2\n\nNODE  ADDRESS          STATUS\n1     127.0.0.1:50051  alive\n"
        "2     127.0.0.1:50052  alive (leader)\n3     127.0.0.1:50053  dead\n"
    );
    EXPECT_EQ(call({"cluster", "transfer-leader", "--to", "3"}), 0);
    EXPECT_EQ(world_.out, "Leadership transferred\nNew leader: 3\n");
    EXPECT_EQ(call({"cluster", "drain"}), 0);
    EXPECT_EQ(world_.out, "node 1 is drained\n");
    EXPECT_EQ(call({"log", "list", "--limit", "5"}), 0);
    EXPECT_EQ(
        world_.out,
        fmt::format(
            "Entries 1 to 10 are compacted into a snapshot.\n"
            "INDEX  TERM  COMMITTED  COMMAND\n"
            "11     4     yes        SubmitJob job_id={}, cmd=echo hi\n"
            "12     4     no         Noop\n\nCommit index: 11  Last index: 12\n",
            kId
        )
    );
}

TEST_F(BatchQueue, AnUnknownUuidIsAskedOfTheHttpApi) {
    const std::string other = "11111111-2222-3333-4444-555555555555";
    world_.replies["GET /v1/jobs?prefix=" + other + "&per_page=20"] = {
        {.status = 200, .body = "[]", .headers = {}}
    };
    EXPECT_EQ(call({"job", "status", other}), 1);
    EXPECT_EQ(world_.err, fmt::format("No job(s) with prefix or ID \"{}\" found\n", other));
}

TEST_F(BatchQueue, ServerFlags) {
    EXPECT_EQ(
        call(
            {"server",
             "--node-id",
             "2",
             "--port",
             "50052",
             "--dashboard-port",
             "8081",
             "--peers",
             "1:127.0.0.1:50051",
             "--data-dir",
             "/d",
             "--tls",
             "--allow-insecure"}
        ),
        0
    );
    const agent::ServerArgs& args = world_.server_args;
    EXPECT_EQ(args.node_id, 2U);
    EXPECT_EQ(args.port, 50052);
    EXPECT_EQ(args.dashboard_port, 8081);
    EXPECT_EQ(args.peers, "1:127.0.0.1:50051");
    EXPECT_EQ(args.image, "alpine:latest");
    EXPECT_EQ(args.data_dir, "/d");
    EXPECT_TRUE(args.tls);
    EXPECT_TRUE(args.allow_insecure);
    EXPECT_EQ(call({"server", "--dashboard-port", "0"}), 0);
    EXPECT_EQ(world_.server_args.dashboard_port, -1);
    EXPECT_EQ(call({"server", "--port", "50051"}), 0);
    EXPECT_EQ(world_.server_args.dashboard_port, 0);
    // The word alone is a question, not a server.
    world_.server_args.node_id = 99;
    EXPECT_EQ(call({"server"}), 1);
    EXPECT_NE(world_.out.find("force-leave"), std::string::npos);
    EXPECT_EQ(world_.server_args.node_id, 99U) << "none was started";
}

TEST_F(BatchQueue, AgentFlags) {
    EXPECT_EQ(
        call(
            {"agent",
             "-config",
             "a.hcl",
             "-config=b.d",
             "-server",
             "-bootstrap-expect=3",
             "-retry-join",
             "x:4648",
             "-meta",
             "rack=r1",
             "-client=false",
             "-servers",
             "a:1,b:2",
             "-log-level",
             "DEBUG"}
        ),
        0
    );
    const agent::AgentArgs& args = world_.agent_args;
    EXPECT_EQ(args.config_paths, (std::vector<std::string>{"a.hcl", "b.d"}));
    EXPECT_FALSE(args.dev);
    ASSERT_TRUE(args.flags.server.has_value());
    EXPECT_EQ(args.flags.server->enabled, true);
    EXPECT_EQ(args.flags.server->bootstrap_expect, 3);
    ASSERT_TRUE(args.flags.server->server_join.has_value());
    EXPECT_EQ(args.flags.server->server_join->retry_join, std::vector<std::string>{"x:4648"});
    ASSERT_TRUE(args.flags.client.has_value());
    EXPECT_EQ(args.flags.client->enabled, false);
    EXPECT_EQ(args.flags.client->servers, (std::vector<std::string>{"a:1", "b:2"}));
    EXPECT_EQ(args.flags.client->meta.at("rack"), "r1");
    EXPECT_EQ(args.flags.log_level, "DEBUG");
    EXPECT_FALSE(args.flags.region.has_value());
    EXPECT_EQ(call({"agent", "-meta", "rack"}), 1);
    EXPECT_EQ(call({"agent", "-dev"}), 0);
    EXPECT_TRUE(world_.agent_args.dev);
}

}  // namespace

}  // namespace nl::cli
