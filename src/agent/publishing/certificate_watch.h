#pragma once
// Keeps the certificates of published names as they are in files and in the cluster's variables: a
// changed one is in use within seconds. A variable holds one certificate, with the items
// `certificate` and `key`. One thread; it asks the servers as any client does, with the token it
// was given. The answers to challenges of authorities (acme/variables.h) come the same way; a node
// without HTTPS reads only those.

#include "agent/http/api_pump.h"
#include "agent/publishing/publish_settings.h"
#include "io/proxy/certificates.h"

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
    /// Certificates in variables; further ones are not read.
    static constexpr std::size_t kVariablesMax = 10'000;

    /// How the source of a certificate begins that is in no file.
    static constexpr std::string_view kFromVariable = "variable ";

    using Ask = std::function<void(api::Request, std::shared_ptr<AnswerSink>)>;

    /// `certificates` outlives it.
    CertificateWatch(
        const PublishSettings& settings, Ask ask, io::proxy::Certificates& certificates
    );
    /// Stops.
    ~CertificateWatch();
    CertificateWatch(const CertificateWatch&) = delete;
    CertificateWatch& operator=(const CertificateWatch&) = delete;

    /// `files_changed` is called, on any thread, when other certificates are in the files.
    void start(std::function<void()> files_changed = {});

private:
    struct Known {
        std::int64_t modify_index{};
        StringMap items;
    };

    void run();
    void read_files();
    /// Waits for a change of the variables. One that cannot be read keeps no other
    /// from being used; the error is about the first such.
    Result<void> read_variables();
    Result<api::Response> get(
        const std::string& path, std::vector<api::NameValue> query, Duration waits = {}
    );
    Result<StringMap> read_variable(const std::string& path);
    void use();
    void use_certificates(std::vector<io::proxy::CertificateText> all);
    void complain(const std::string& problem);
    void wait(Duration time);

    std::vector<CertificateFile> files_;
    bool only_answers_;
    std::string variables_;
    std::string namespace_;
    std::string token_file_;
    Ask ask_;
    std::function<void()> files_changed_;
    io::proxy::Certificates& certificates_;
    std::vector<io::proxy::CertificateText> from_files_;
    std::map<std::string, Known> from_variables_;
    std::vector<io::proxy::CertificateText> in_use_;
    std::string index_{"0"};
    /// Told in this round and in the one before: each is told once while it lasts.
    std::set<std::string> problems_;
    std::set<std::string> last_problems_;
    std::atomic<bool> is_stopping_{false};
    std::thread thread_;
};

}  // namespace nl::agent
