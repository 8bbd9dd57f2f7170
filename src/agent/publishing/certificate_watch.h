#pragma once
// Reloads the certificates of published names from files and variables within seconds of a change.
// Each variable has the items `certificate` and `key`. ACME challenge responses (acme/variables.h)
// are read the same way, and are all that a node without HTTPS reads. It uses one thread and the
// ordinary API with the configured token.

#include "acme/variables.h"
#include "agent/config/features/publish_settings.h"
#include "agent/http/api_pump.h"
#include "agent/publishing/balancer_protocol.h"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <vector>

namespace nl::agent {

class CertificateWatch {
public:
    /// The maximum number of certificates read from variables.
    static constexpr std::size_t kVariablesMax = 10'000;

    /// The source prefix of certificates that come from variables.
    static constexpr std::string_view kFromVariable = "variable ";

    using Ask = std::function<void(api::Request, std::shared_ptr<ResponseSink>)>;
    using Uses = std::vector<balancer::Certificates::Use>;
    /// Updates the load balancer's certificates, and returns the usable ones of the update.
    using Install = std::function<Uses(const CertificateSet&)>;

    /// Creates the certificate watcher. The `inherited` certificates stay in use until their
    /// sources can be read.
    CertificateWatch(
        const PublishSettings& settings, Ask ask, Install install, CertificateSet inherited
    );
    /// Calls stop().
    ~CertificateWatch();
    CertificateWatch(const CertificateWatch&) = delete;
    CertificateWatch& operator=(const CertificateWatch&) = delete;

    /// Starts watching. Calls `files_changed` on any thread when the certificate files change.
    void start(std::function<void()> files_changed = {});

private:
    using Text = std::shared_ptr<const balancer::CertificateText>;
    struct Known {
        std::int64_t modify_index{};
        /// Null for the variable that holds the challenge responses.
        Text text;
        acme::Answers answers;
    };

    void run();
    void read_files();
    /// Blocks until the variables change. Unreadable ones are skipped, and the first error is
    /// returned.
    Result<void> read_variables();
    Result<api::Response> get(
        const std::string& path, std::vector<api::NameValue> query, Duration waits = {}
    );
    Result<void> read_variable(const std::string& path, std::int64_t modify_index);
    void use();
    void use_certificates(const CertificateSet& update);
    void complain(const std::string& problem);
    void wait(Duration time);

    std::vector<CertificateFile> files_;
    bool only_challenges_;
    std::string variables_;
    std::string namespace_;
    std::string token_file_;
    Ask ask_;
    std::function<void()> files_changed_;
    Install install_;
    std::vector<balancer::CertificateText> from_files_;
    std::map<std::string, Known> from_variables_;
    std::vector<Text> in_use_;
    std::vector<balancer::CertificateText> files_in_use_;
    acme::Answers answers_in_use_;
    std::string index_{"0"};
    /// The errors of this round and the last, so that each is logged only once.
    std::set<std::string> problems_;
    std::set<std::string> last_problems_;
    std::atomic<bool> is_stopping_{false};
    std::thread thread_;
};

}  // namespace nl::agent
