#include "drivers/processes/supervised_exec.h"

#include <gtest/gtest.h>

#include <fstream>
#include <future>

namespace nl::drivers {
namespace {

TEST(SupervisedExec, ASlowClientGetsAllThatTheProgramWrote) {
    const std::string written(60'000, 'x');
    std::string received;
    std::promise<void> end;
    const std::shared_future<void> has_ended = end.get_future().share();
    client::ExecHandlers handlers;
    handlers.on_output = [&](client::ExecOutput, const Bytes& data) {
        // This client is slower than the limit for output that follows the exit.
        has_ended.wait_for(
            std::chrono::nanoseconds(received.empty() ? kExecDrain.ns + 1'000'000 : 0)
        );
        received += data;
    };
    handlers.on_end = [&](const Result<std::int64_t>&) { end.set_value(); };
    supervisor::SpawnSpec spec;
    const auto exec = SupervisedExec::make({}, handlers, spec);
    ASSERT_TRUE(exec);
    std::ofstream(spec.stdout_path) << written;
    (*exec)->exited(0);
    (*exec)->begin([] {});
    has_ended.wait();
    EXPECT_EQ(received.size(), written.size());
}

}  // namespace
}  // namespace nl::drivers
