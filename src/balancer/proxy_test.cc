// Tests the proxy with real clients and upstream servers on loopback.
#include "balancer/proxy.h"

#include "io/certificates.h"
#include "io/clock.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <linux/filter.h>
#include <netinet/in.h>
#include <openssl/bn.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <functional>
#include <future>
#include <list>
#include <mutex>
#include <thread>
#include <utility>

namespace nl::balancer {
namespace {

using ::testing::AllOf;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::StartsWith;

sockaddr_in loopback(int port) {
    sockaddr_in out{};
    out.sin_family = AF_INET;
    out.sin_port = htons(static_cast<std::uint16_t>(port));
    out.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    return out;
}

/// A socket that blocks, for at most ten seconds.
class Wire {
public:
    explicit Wire(int fd) : fd_(fd) {
        const timeval timeout{.tv_sec = 20, .tv_usec = 0};
        ::setsockopt(fd_, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    }
    static Wire to(int port) {
        const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        const sockaddr_in at = loopback(port);
        EXPECT_EQ(::connect(fd, reinterpret_cast<const sockaddr*>(&at), sizeof at), 0);
        return Wire(fd);
    }
    Wire(Wire&& other) noexcept
        : fd_(std::exchange(other.fd_, -1)), seen_(std::move(other.seen_)) {}
    Wire& operator=(Wire&&) = delete;
    ~Wire() {
        if (fd_ >= 0) {
            ::close(fd_);
        }
    }

    /// False if the other side did not take all.
    bool send(std::string_view text) const {
        while (!text.empty()) {
            const ssize_t sent = ::send(fd_, text.data(), text.size(), MSG_NOSIGNAL);
            if (sent <= 0) {
                return false;
            }
            text.remove_prefix(static_cast<std::size_t>(sent));
        }
        return true;
    }
    /// Resets the connection, like a program that closes it with unread data.
    void reset() const {
        const sockaddr nobody{.sa_family = AF_UNSPEC, .sa_data = {}};
        ::connect(fd_, &nobody, sizeof nobody);
    }
    /// Reads up to and including `end`, or until the peer closes.
    std::string read_to(std::string_view end) {
        std::size_t at = seen_.find(end);
        while (at == std::string::npos && read_some()) {
            at = seen_.find(end);
        }
        return take(at == std::string::npos ? seen_.size() : at + end.size());
    }
    std::string read(std::size_t count) {
        while (seen_.size() < count && read_some()) {
        }
        return take(std::min(count, seen_.size()));
    }
    std::string read_all() {
        while (read_some()) {
        }
        return take(seen_.size());
    }
    /// One message with a Content-Length or without a body.
    std::string read_message() {
        std::string head = read_to("\r\n\r\n");
        const std::size_t at = head.find("Content-Length: ");
        return at == std::string::npos ? head : head + read(std::stoul(head.substr(at + 16)));
    }
    int fd() const { return fd_; }

private:
    bool read_some() {
        std::array<char, 65'536> buffer{};
        const ssize_t count = ::recv(fd_, buffer.data(), buffer.size(), 0);
        if (count > 0) {
            seen_.append(buffer.data(), static_cast<std::size_t>(count));
        }
        return count > 0;
    }
    std::string take(std::size_t count) {
        std::string out = seen_.substr(0, count);
        seen_.erase(0, count);
        return out;
    }

    int fd_;
    std::string seen_;
};

/// Runs `serve` on a separate thread for each connection.
class Instance {
public:
    using Serve = std::function<void(Wire&)>;

    explicit Instance(Serve serve)
        : serve_(std::move(serve)), fd_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
        sockaddr_in at = loopback(0);
        socklen_t size = sizeof at;
        EXPECT_EQ(::bind(fd_, reinterpret_cast<const sockaddr*>(&at), size), 0);
        EXPECT_EQ(::listen(fd_, 64), 0);
        ::getsockname(fd_, reinterpret_cast<sockaddr*>(&at), &size);
        port_ = ntohs(at.sin_port);
        accepting_ = std::thread([this] {
            while (true) {
                const int fd = ::accept4(fd_, nullptr, nullptr, SOCK_CLOEXEC);
                if (fd < 0) {
                    return;
                }
                ++connections;
                const std::lock_guard lock(mutex_);
                open_.push_back(fd);
                threads_.emplace_back([this, fd] {
                    Wire wire(::dup(fd));
                    serve_(wire);
                    ::shutdown(fd, SHUT_WR);
                });
            }
        });
    }
    Instance(const Instance&) = delete;
    Instance& operator=(const Instance&) = delete;
    ~Instance() {
        ::shutdown(fd_, SHUT_RDWR);
        accepting_.join();
        ::close(fd_);
        for (const int fd : open_) {
            ::shutdown(fd, SHUT_RDWR);
        }
        for (std::thread& thread : threads_) {
            thread.join();
        }
        for (const int fd : open_) {
            ::close(fd);
        }
    }
    int port() const { return port_; }
    /// Makes the kernel drop every packet to the instance, as if its machine had no power.
    void set_silent(bool is_silent) {
        const std::lock_guard lock(mutex_);
        sock_filter verdict{BPF_RET | BPF_K, 0, 0, is_silent ? 0U : UINT32_MAX};
        const sock_fprog program{1, &verdict};
        std::list<int> all = open_;
        all.push_back(fd_);
        for (const int fd : all) {
            EXPECT_EQ(::setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program), 0);
        }
    }

    std::atomic<int> connections{0};

private:
    Serve serve_;
    int fd_;
    int port_{0};
    std::mutex mutex_;
    std::list<int> open_;
    std::list<std::thread> threads_;
    std::thread accepting_;
};

/// Responds to every request with `name` and the request itself.
Instance::Serve echo(std::string name) {
    return [name = std::move(name)](Wire& wire) {
        for (std::string request = wire.read_message(); !request.empty();
             request = wire.read_message()) {
            const std::string body = name + "\n" + request;
            wire.send(
                fmt::format("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{}", body.size(), body)
            );
        }
    };
}

/// Returns a port with no listener.
int closed_port() {
    const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockaddr_in at = loopback(0);
    socklen_t size = sizeof at;
    ::bind(fd, reinterpret_cast<const sockaddr*>(&at), size);
    ::getsockname(fd, reinterpret_cast<sockaddr*>(&at), &size);
    ::close(fd);
    return ntohs(at.sin_port);
}

std::string get(std::string_view path, std::string_view fields = {}) {
    return fmt::format("GET {} HTTP/1.1\r\nHost: www.example.org\r\n{}\r\n", path, fields);
}

class ProxyTest : public ::testing::Test {
protected:
    void start(ProxyLimits limits = {}, std::vector<Network> trusted = {}) {
        ProxyOptions options;
        options.trusted = std::move(trusted);
        options.http = {"127.0.0.1:0"};
        options.https = {"127.0.0.1:0"};
        options.tcp = {"127.0.0.1:0"};
        options.limits = limits;
        options.spool_directory = ::testing::TempDir();
        auto started = Proxy::start(std::move(options));
        ASSERT_TRUE(started) << started.error().message;
        proxy_ = std::move(*started);
        for (const std::string& address : proxy_->addresses()) {
            ports_.push_back(std::stoi(address.substr(address.rfind(':') + 1)));
        }
    }
    void publish(
        const std::vector<int>& instances, std::string tag = "urlprefix-www.example.org/"
    ) {
        std::vector<routing::Instance> all;
        for (const int port : instances) {
            all.push_back({"default", "web", {"127.0.0.1", port, is_local_}, {tag}, 1});
        }
        proxy_->publish(routes_.update(all, io::now()));
    }
    void publish_with(int port, const std::string& tag, const routing::Options& options) {
        auto route = routing::read_tag(tag).value().value();
        route.options = 1;
        routing::Instance one{
            "default", "web", {"127.0.0.1", port, true}, {routing::write_tag(route)}, 1
        };
        one.info = std::make_shared<const routing::InstanceInfo>(
            routing::InstanceInfo{.options = {options}}
        );
        proxy_->publish(routes_.update({one}, io::now()));
    }
    int http() const { return ports_[0]; }
    int https() const { return ports_[1]; }
    int tcp() const { return ports_[2]; }

    std::unique_ptr<Proxy> proxy_;
    std::vector<int> ports_;
    routing::Routes routes_{{}};
    bool is_local_{true};
};

TEST_F(ProxyTest, PassesRequestsOnOneAfterAnother) {
    Instance web(echo("one"));
    start();
    publish({web.port()});
    Wire client = Wire::to(http());
    for (int i = 0; i < 3; ++i) {
        client.send(get(fmt::format("/{}", i)));
        EXPECT_THAT(
            client.read_message(),
            AllOf(
                StartsWith("HTTP/1.1 200 OK\r\n"),
                HasSubstr(fmt::format("one\nGET /{} HTTP/1.1", i))
            )
        );
    }
    // Two at once, and a body in between.
    client.send("POST /a HTTP/1.1\r\nHost: www.example.org\r\nContent-Length: 5\r\n\r\n");
    client.send("hello" + get("/b"));
    EXPECT_THAT(client.read_message(), EndsWith("\r\n\r\nhello"));
    EXPECT_THAT(client.read_message(), HasSubstr("GET /b"));
    EXPECT_EQ(web.connections, 1);
}

TEST_F(ProxyTest, SpreadsRequestsAndPassesOverClosedInstances) {
    Instance one(echo("one"));
    Instance two(echo("two"));
    start();
    publish({one.port(), closed_port(), two.port()});
    int from_one = 0;
    for (int i = 0; i < 20; ++i) {
        Wire client = Wire::to(http());
        client.send(get("/", "Connection: close\r\n"));
        const std::string response = client.read_all();
        EXPECT_THAT(response, AllOf(StartsWith("HTTP/1.1 200"), HasSubstr("Connection: close")));
        from_one += response.find("\r\n\r\none") != std::string::npos ? 1 : 0;
    }
    EXPECT_GT(from_one, 5);
    EXPECT_LT(from_one, 15);
}

TEST_F(ProxyTest, RepeatsWhatAnEndingInstanceDidNotAnswer) {
    // Both close the connection without notice after one response, like an exiting program.
    const auto once = [](Wire& wire) {
        wire.read_message();
        wire.send("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok");
        wire.read_to("\r\n");
    };
    Instance one(once);
    start();
    publish({one.port()});
    Wire client = Wire::to(http());
    for (int i = 0; i < 10; ++i) {
        client.send(get("/"));
        EXPECT_THAT(client.read_message(), EndsWith("ok"));
    }
}

constexpr std::string_view kEmptyPost =
    "POST / HTTP/1.1\r\nHost: www.example.org\r\nContent-Length: 0\r\n\r\n";
constexpr std::string_view kChunkedPost =
    "POST / HTTP/1.1\r\nHost: www.example.org\r\nTransfer-Encoding: chunked\r\n";

/// Waits for `span`, or until the peer sends something. Returns true if it has stayed quiet.
bool stays_quiet(const Wire& wire, Duration span) {
    pollfd input{.fd = wire.fd(), .events = POLLIN, .revents = 0};
    return ::poll(&input, 1, static_cast<int>(span.ms())) == 0;
}

TEST_F(ProxyTest, AvoidsASilentInstanceOnPooledAndNewConnections) {
    for (const bool is_pooled : {true, false}) {
        Instance dead(echo("dead"));
        Instance live(echo("live"));
        ports_.clear();
        // Neither timeout can be what ends the wait.
        start({.connect_timeout = minutes(1)});
        publish({dead.port(), live.port()});
        Wire client = Wire::to(http());
        for (int i = 0; is_pooled && i < 2; ++i) {
            client.send(get("/"));
            client.read_message();
        }
        dead.set_silent(true);
        for (int i = 0; i < 4; ++i) {
            client.send(is_pooled ? get("/") : std::string(kEmptyPost));
            ASSERT_THAT(client.read_message(), HasSubstr("\r\n\r\nlive\n"));
        }
    }
}

TEST_F(ProxyTest, RepeatsAGetButNoPostThatASilentInstanceMayHaveReceived) {
    for (const bool is_post : {true, false}) {
        std::promise<void> received;
        Instance dead([&](Wire& wire) {
            wire.read_message();
            received.set_value();
            wire.read_all();
        });
        Instance live(echo("live"));
        ports_.clear();
        start();
        publish({dead.port()});
        Wire client = Wire::to(http());
        client.send(is_post ? std::string(kEmptyPost) : get("/"));
        received.get_future().wait();
        dead.set_silent(true);
        publish({dead.port(), live.port()});
        EXPECT_TRUE(!is_post || stays_quiet(client, seconds(6))) << "a POST outlasts a short fault";
        EXPECT_THAT(client.read_message(), StartsWith(is_post ? "HTTP/1.1 502 " : "HTTP/1.1 200 "));
        EXPECT_EQ(live.connections, is_post ? 0 : 1);
    }
}

TEST_F(ProxyTest, WaitsForASlowInstanceAndForTheLastOne) {
    const auto slow = [](Wire& wire) {
        wire.read_message();
        stays_quiet(wire, seconds(4));
        wire.send("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok");
    };
    Instance one(slow);
    Instance two(slow);
    start();
    publish({one.port(), two.port()});
    Wire client = Wire::to(http());
    client.send(get("/"));
    EXPECT_THAT(client.read_message(), EndsWith("ok"));
    EXPECT_EQ(one.connections + two.connections, 1);

    Instance last(echo("last"));
    publish({last.port()});
    Wire other = Wire::to(http());
    other.send(kEmptyPost);
    other.read_message();
    last.set_silent(true);
    other.send(kEmptyPost);
    EXPECT_TRUE(stays_quiet(other, seconds(4)));
    last.set_silent(false);
    EXPECT_THAT(other.read_message(), HasSubstr("\r\n\r\nlast\n"));
}

TEST_F(ProxyTest, GivesAChunkedBodyALength) {
    Instance web(echo("one"));
    start();
    publish({web.port()});
    Wire client = Wire::to(http());
    for (const std::size_t size : {std::size_t{0}, std::size_t{5}, std::size_t{3} << 20}) {
        std::string body;
        std::string chunks;
        while (body.size() < size) {
            const std::string part = fmt::format("{:05}", body.size());
            body += part;
            chunks += fmt::format("{:x}\r\n{}\r\n", part.size(), part);
        }
        client.send(fmt::format(
            "{}Content-Type: application/json\r\nExpect: 100-continue\r\n\r\n", kChunkedPost
        ));
        EXPECT_THAT(client.read_message(), StartsWith("HTTP/1.1 100 "));
        client.send(chunks);
        EXPECT_TRUE(size != 5 || stays_quiet(client, seconds(2))) << "a document is not a stream";
        client.send("0\r\n\r\n");
        const std::string seen = client.read_message();
        EXPECT_TRUE(seen.ends_with("\r\n\r\n" + body));
        EXPECT_TRUE(seen.contains(fmt::format("Content-Length: {}\r\n", body.size())));
        EXPECT_FALSE(seen.contains("chunked") || seen.contains("Expect"));
    }
}

TEST_F(ProxyTest, ForwardsAStreamBeforeItsEnd) {
    Instance web([](Wire& wire) {
        wire.read_to("ping\r\n");
        wire.send("HTTP/1.1 200 OK\r\nContent-Length: 8\r\n\r\npong");
        wire.send(wire.read_to("0\r\n\r\n") == "4\r\nmore\r\n0\r\n\r\n" ? "done" : "lost");
    });
    start();
    publish({web.port()});
    Wire client = Wire::to(http());
    client.send(fmt::format("{}\r\n4\r\nping\r\n", kChunkedPost));
    EXPECT_THAT(client.read_to("pong"), EndsWith("pong"));
    client.send("4\r\nmore\r\n0\r\n\r\n");
    EXPECT_EQ(client.read(4), "done");
}

TEST_F(ProxyTest, StreamsToAiohttpAlthoughItIsPython) {
    Instance web([](Wire& wire) {
        wire.read_to("ping\r\n");
        wire.send(
            "HTTP/1.1 200 OK\r\nServer: Python/3.12 aiohttp/3.9\r\nConnection: close\r\n"
            "Content-Length: 4\r\n\r\npong"
        );
    });
    start();
    publish({web.port()});
    // The first response identifies the server.
    for (int request = 0; request < 2; ++request) {
        Wire client = Wire::to(http());
        client.send(fmt::format("{}\r\n4\r\nping\r\n", kChunkedPost));
        EXPECT_THAT(client.read_to("pong"), EndsWith("pong"));
    }
}

TEST_F(ProxyTest, NeverSendsChunksToAServerThatCannotReadThem) {
    Instance web([](Wire& wire) { wire.send("HTTP/1.0 200 OK\r\n\r\n" + wire.read_message()); });
    start();
    publish({web.port()});
    Wire first = Wire::to(http());
    first.send(get("/", "Connection: close\r\n"));
    first.read_all();
    Wire client = Wire::to(http());
    client.send(fmt::format("{}Connection: close\r\n\r\n2\r\nab\r\n", kChunkedPost));
    EXPECT_TRUE(stays_quiet(client, seconds(2)));
    client.send("2\r\ncd\r\n0\r\n\r\n");
    EXPECT_THAT(client.read_all(), HasSubstr("\r\n\r\nabcd"));
}

TEST_F(ProxyTest, LetsOnlyPreflightsPassWithoutAPassword) {
    Instance web(echo("one"));
    start();
    const auto status = [&](std::string_view method, std::string_view fields) {
        Wire client = Wire::to(http());
        client.send(fmt::format("{} / HTTP/1.1\r\nHost: www.example.org\r\n{}\r\n", method, fields)
        );
        return client.read_message().substr(9, 3);
    };
    const std::string asks = "Origin: https://a.test\r\nAccess-Control-Request-Method: PUT\r\n";
    routing::Options options{.users = {{"ann", "hash"}}};
    publish_with(web.port(), "urlprefix-www.example.org/", options);
    EXPECT_EQ(status("OPTIONS", asks), "401");
    options.allow_preflight = true;
    publish_with(web.port(), "urlprefix-www.example.org/", options);
    EXPECT_EQ(status("OPTIONS", asks), "200");
    EXPECT_EQ(status("OPTIONS", ""), "401");
    EXPECT_EQ(status("GET", asks), "401");
}

TEST_F(ProxyTest, RestoresTheStrippedPathInRedirects) {
    Instance web([](Wire& wire) {
        const std::string request = wire.read_message();
        const std::size_t at = request.find("Go: ") + 4;
        wire.send(fmt::format(
            "HTTP/1.1 302 Found\r\nConnection: close\r\nContent-Length: 0\r\nLocation: {}\r\n\r\n",
            request.substr(at, request.find('\r', at) - at)
        ));
    });
    start();
    const auto redirect = [&](std::string_view location) {
        Wire client = Wire::to(http());
        client.send(get("/shop/docs", fmt::format("Go: {}\r\n", location)));
        client.read_to("Location: ");
        const std::string line = client.read_to("\r\n");
        return line.substr(0, line.find('\r'));
    };
    const std::string shop = "urlprefix-www.example.org/shop strip=/shop";
    publish({web.port()}, shop);
    EXPECT_EQ(redirect("/login?to=/"), "/shop/login?to=/");
    EXPECT_EQ(redirect("http://www.example.org/"), "http://www.example.org/shop/");
    for (const char* same : {"/shop/cart", "cart", "//other.test/", "https://other.test/login"}) {
        EXPECT_EQ(redirect(same), same);
    }
    const routing::Target target{"127.0.0.1", web.port(), true};
    proxy_->publish(routes_.update(
        {{"default", "web", target, {shop}, 1},
         {"default", "home", target, {"urlprefix-www.example.org/"}, 2}},
        io::now()
    ));
    EXPECT_EQ(redirect("/login"), "/login") << "it may be meant for the service at /";
    EXPECT_EQ(redirect("/docs/"), "/shop/docs/");
    publish_with(web.port(), shop, {.rewrite_redirects = true});
    EXPECT_EQ(redirect("/login"), "/shop/login");
    publish_with(web.port(), shop, {.rewrite_redirects = false});
    EXPECT_EQ(redirect("/docs/"), "/docs/");
}

TEST_F(ProxyTest, WaitsForAnInstance) {
    start();
    publish({closed_port()});
    Wire client = Wire::to(http());
    client.send(get("/"));
    Instance web(echo("late"));
    publish({});
    publish({web.port()});
    EXPECT_THAT(client.read_message(), HasSubstr("late"));
}

TEST_F(ProxyTest, SaysWhatIsMissing) {
    start({.instance_wait = milliseconds(1)});
    publish({closed_port()});
    Wire client = Wire::to(http());
    client.send(get("/"));
    EXPECT_THAT(
        client.read_message(),
        AllOf(
            StartsWith("HTTP/1.1 503 "),
            HasSubstr("Retry-After"),
            HasSubstr("www.example.org has no")
        )
    );
    client.send("GET /x HTTP/1.1\r\nHost: other.example.org\r\n\r\n");
    EXPECT_THAT(
        client.read_message(),
        AllOf(
            StartsWith("HTTP/1.1 404 "), HasSubstr("no service is published at other.example.org/x")
        )
    );
    client.send("GET / HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n");
    EXPECT_THAT(client.read_all(), StartsWith("HTTP/1.1 400 "));
}

TEST_F(ProxyTest, LeadsNobodyToThisMachineForAnotherNode) {
    Instance own(echo("own"));
    start({.instance_wait = milliseconds(1)});
    is_local_ = false;
    publish({own.port()});
    Wire client = Wire::to(http());
    client.send(get("/"));
    EXPECT_THAT(client.read_message(), StartsWith("HTTP/1.1 503 "));
    EXPECT_EQ(own.connections, 0);
}

TEST_F(ProxyTest, PassesLongBodiesThroughAsTheyCome) {
    const std::string piece(100'000, 'x');
    constexpr int kPieces = 100;
    Instance web([&](Wire& wire) {
        const std::string head = wire.read_to("\r\n\r\n");
        std::size_t seen = 0;
        if (head.starts_with("PUT")) {
            seen = wire.read(piece.size() * kPieces).size();
        }
        wire.send("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n");
        wire.send(fmt::format("{:x}\r\n{}\r\n", std::to_string(seen).size(), seen));
        // The rest comes when the client has this.
        if (head.starts_with("GET")) {
            wire.read_to("never");
        }
        for (int i = 0; i < kPieces; ++i) {
            wire.send(fmt::format("{:x}\r\n{}\r\n", piece.size(), piece));
        }
        wire.send("0\r\n\r\n");
    });
    start();
    publish({web.port()});
    Wire client = Wire::to(http());
    client.send(fmt::format(
        "PUT / HTTP/1.1\r\nHost: www.example.org\r\nContent-Length: {}\r\n\r\n",
        piece.size() * kPieces
    ));
    for (int i = 0; i < kPieces; ++i) {
        client.send(piece);
    }
    EXPECT_THAT(client.read_to("10000000\r\n"), EndsWith("10000000\r\n"));
    EXPECT_GT(client.read_to("\r\n0\r\n\r\n").size(), piece.size() * kPieces);
    // Data is streamed before the response is complete.
    Wire waiting = Wire::to(http());
    waiting.send(get("/"));
    EXPECT_THAT(waiting.read_to("1\r\n0\r\n"), EndsWith("1\r\n0\r\n"));
}

TEST_F(ProxyTest, AnswersReachClientsThatSendAllOfTheirBodyFirst) {
    // Far more than the sockets between them hold.
    const std::string body(std::size_t{40} << 20, 'x');
    const std::string rejection = "HTTP/1.1 413 Too Large\r\nContent-Length: 3\r\n\r\nno\n";
    const std::string page(std::size_t{1} << 20, 'p');
    Instance web([&](Wire& wire) {
        const std::string head = wire.read_to("\r\n\r\n");
        if (head.starts_with("POST /continue ")) {
            wire.send("HTTP/1.1 100 Continue\r\n\r\n");
        }
        if (head.starts_with("POST /page ")) {
            wire.send(fmt::format(
                "HTTP/1.1 401 Unauthorized\r\nContent-Length: {}\r\n\r\n{}", page.size(), page
            ));
            return;
        }
        wire.send(rejection);
        if (head.starts_with("POST /closes ")) {
            wire.reset();
        }
    });
    start();
    publish({web.port()});
    const auto ask = [&](std::string_view path, std::string_view host, bool in_chunks) {
        Wire client = Wire::to(http());
        const std::string length = in_chunks ? std::string("Transfer-Encoding: chunked")
                                             : fmt::format("Content-Length: {}", body.size());
        client.send(fmt::format("POST {} HTTP/1.1\r\nHost: {}\r\n{}\r\n\r\n", path, host, length));
        const bool is_sent = in_chunks ? client.send(fmt::format("{:x}\r\n", body.size())) &&
                                             client.send(body) && client.send("\r\n0\r\n\r\n")
                                       : client.send(body);
        EXPECT_TRUE(is_sent) << path;
        return client.read_all();
    };
    for (const bool in_chunks : {false, true}) {
        for (const char* path : {"/", "/closes", "/continue"}) {
            EXPECT_THAT(
                ask(path, "www.example.org", in_chunks),
                AllOf(HasSubstr("HTTP/1.1 413 "), HasSubstr("Connection: close"), EndsWith("no\n"))
            ) << path;
        }
        EXPECT_TRUE(ask("/page", "www.example.org", in_chunks).ends_with(page));
        EXPECT_THAT(ask("/", "other.example.org", in_chunks), StartsWith("HTTP/1.1 404 "));
        EXPECT_THAT(ask("/..%2f", "www.example.org", in_chunks), StartsWith("HTTP/1.1 400 "));
    }
}

TEST_F(ProxyTest, PublishesNothingBesideThePath) {
    Instance web(echo("one"));
    start();
    publish({web.port()}, "urlprefix-www.example.org/shop proto=http");
    Wire client = Wire::to(http());
    const auto status = [&](std::string_view path) {
        client.send(get(path));
        return client.read_message().substr(9, 3);
    };
    EXPECT_EQ(status("/shop/cart"), "200");
    EXPECT_EQ(status("/%73hop/x/../cart"), "200");
    for (const char* path : {"/admin", "/shopping", "/shop/../admin", "/shop/%2e%2e/admin"}) {
        EXPECT_EQ(status(path), "404") << path;
    }
    for (const char* path : {"/shop/..%2fadmin", "/shop/..\\admin", "/shop/%252e%252e/admin"}) {
        EXPECT_EQ(status(path), "400") << path;
    }
}

TEST_F(ProxyTest, LetsOtherProtocolsThrough) {
    Instance web([](Wire& wire) {
        EXPECT_THAT(wire.read_to("\r\n\r\n"), HasSubstr("Upgrade: websocket\r\n"));
        wire.send(
            "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: "
            "Upgrade\r\n\r\nhi"
        );
        wire.send(wire.read(4));
    });
    start();
    publish({web.port()});
    Wire client = Wire::to(http());
    client.send(get("/", "Connection: Upgrade\r\nUpgrade: websocket\r\n"));
    EXPECT_THAT(
        client.read_to("\r\n\r\n"),
        AllOf(StartsWith("HTTP/1.1 101 "), HasSubstr("Upgrade: websocket"))
    );
    EXPECT_EQ(client.read(2), "hi");
    client.send("ping");
    EXPECT_EQ(client.read_all(), "ping");
}

TEST_F(ProxyTest, LeavesChallengesToAServiceThatPublishesTheirPath) {
    Instance web(echo("web"));
    start();
    proxy_->certificates().challenges().replace("thumbprint", {});
    publish({web.port()}, "urlprefix-www.example.org/.well-known/acme-challenge");
    Wire client = Wire::to(http());
    client.send(get("/.well-known/acme-challenge/token"));
    EXPECT_THAT(client.read_message(), HasSubstr("web\nGET /.well-known"));
}

TEST_F(ProxyTest, PassesTcpOn) {
    Instance db([](Wire& wire) { wire.send("you said " + wire.read_all()); });
    start();
    publish({closed_port(), db.port()}, fmt::format("urlprefix-:{} proto=tcp", tcp()));
    Wire client = Wire::to(tcp());
    client.send("hello");
    ::shutdown(client.fd(), SHUT_WR);
    EXPECT_EQ(client.read_all(), "you said hello");
}

TEST_F(ProxyTest, EndsWhatTakesTooLong) {
    Instance silent([](Wire& wire) { wire.read_all(); });
    start({.head_timeout = milliseconds(300), .answer_timeout = milliseconds(300)});
    publish({silent.port()});
    Wire slow = Wire::to(http());
    slow.send("GET / HTTP/1.1\r\nHo");
    EXPECT_THAT(slow.read_all(), StartsWith("HTTP/1.1 408 "));
    Wire client = Wire::to(http());
    client.send(get("/"));
    EXPECT_THAT(client.read_all(), StartsWith("HTTP/1.1 504 "));
}

TEST_F(ProxyTest, BoundsConnectionsOfOneClient) {
    Instance web(echo("one"));
    start({.connections_per_client_max = 2});
    publish({web.port()});
    Wire one = Wire::to(http());
    Wire two = Wire::to(http());
    one.send(get("/"));
    two.send(get("/"));
    EXPECT_THAT(one.read_message(), StartsWith("HTTP/1.1 200"));
    EXPECT_THAT(two.read_message(), StartsWith("HTTP/1.1 200"));
    EXPECT_EQ(Wire::to(http()).read_all(), "");
    EXPECT_EQ(proxy_->stats().connections_refused, 1U);
}

TEST_F(ProxyTest, TakesAllConnectionsOfAProxyInFront) {
    Instance web(echo("one"));
    start({.connections_per_client_max = 1}, {*Network::parse("127.0.0.0/8")});
    publish({web.port()});
    Wire one = Wire::to(http());
    Wire two = Wire::to(http());
    one.send(get("/"));
    two.send(get("/"));
    EXPECT_THAT(one.read_message(), StartsWith("HTTP/1.1 200"));
    EXPECT_THAT(two.read_message(), StartsWith("HTTP/1.1 200"));
}

std::string serial_of(const X509* certificate) {
    BIGNUM* number = ASN1_INTEGER_to_BN(X509_get0_serialNumber(certificate), nullptr);
    char* text = BN_bn2hex(number);
    std::string out = text;
    OPENSSL_free(text);
    BN_free(number);
    return out;
}

/// A TLS client that sends `name` in SNI. `protocols` is in ALPN wire format.
class TlsClient {
public:
    TlsClient(int port, const std::string& name, std::string_view protocols = {})
        : wire_(Wire::to(port)),
          context_(SSL_CTX_new(TLS_client_method())),
          ssl_(SSL_new(context_)) {
        SSL_ctrl(
            ssl_,
            SSL_CTRL_SET_TLSEXT_HOSTNAME,
            TLSEXT_NAMETYPE_host_name,
            const_cast<char*>(name.c_str())
        );
        SSL_set_alpn_protos(
            ssl_,
            reinterpret_cast<const unsigned char*>(protocols.data()),
            static_cast<unsigned>(protocols.size())
        );
        SSL_set_fd(ssl_, wire_.fd());
        is_open_ = SSL_connect(ssl_) == 1;
        alert_ = is_open_ ? 0 : ERR_GET_REASON(ERR_get_error());
    }
    TlsClient(const TlsClient&) = delete;
    TlsClient& operator=(const TlsClient&) = delete;
    ~TlsClient() {
        SSL_free(ssl_);
        SSL_CTX_free(context_);
    }
    bool is_open() const { return is_open_; }
    /// Returns the alert with which the server rejected the handshake.
    int alert() const { return alert_; }
    std::string protocol() const {
        const unsigned char* chosen = nullptr;
        unsigned size = 0;
        SSL_get0_alpn_selected(ssl_, &chosen, &size);
        return {reinterpret_cast<const char*>(chosen), size};
    }
    std::string serial() const {
        X509* certificate = SSL_get1_peer_certificate(ssl_);
        std::string out = serial_of(certificate);
        X509_free(certificate);
        return out;
    }
    std::string ask(const std::string& request, std::string_view until) {
        SSL_write(ssl_, request.data(), static_cast<int>(request.size()));
        std::string out;
        std::array<char, 4'096> buffer{};
        while (out.find(until) == std::string::npos) {
            const int count = SSL_read(ssl_, buffer.data(), buffer.size());
            if (count <= 0) {
                break;
            }
            out.append(buffer.data(), static_cast<std::size_t>(count));
        }
        return out;
    }

private:
    Wire wire_;
    SSL_CTX* context_;
    SSL* ssl_;
    bool is_open_{false};
    int alert_{0};
};

CertificateText certificate(
    const std::string& source, const std::string& name, std::int64_t days = 365
) {
    const auto authority = io::make_authority({.name = {.common_name = "test"}});
    const auto leaf = io::make_leaf(
        {.name = {.common_name = name}, .days = days, .dns_names = {name}}, *authority
    );
    return {source, leaf->certificate, leaf->key};
}

/// Calls `use` with the certificate, and returns the modified PEM.
template <class Use>
std::string with_certificate(const std::string& pem, Use use) {
    BIO* in = BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size()));
    X509* certificate = PEM_read_bio_X509(in, nullptr, nullptr, nullptr);
    use(certificate);
    BIO* out = BIO_new(BIO_s_mem());
    PEM_write_bio_X509(out, certificate);
    char* text = nullptr;
    const long size = BIO_get_mem_data(out, &text);
    std::string written(text, static_cast<std::size_t>(size));
    X509_free(certificate);
    BIO_free(in);
    BIO_free(out);
    return written;
}

std::string serial_of(const CertificateText& certificate) {
    std::string out;
    with_certificate(certificate.certificate, [&](const X509* one) { out = serial_of(one); });
    return out;
}

CertificateText expired_certificate(const std::string& name) {
    CertificateText out = certificate("expired", name);
    out.certificate = with_certificate(out.certificate, [](X509* one) {
        ASN1_TIME* past = X509_gmtime_adj(nullptr, -1);
        X509_set1_notAfter(one, past);
        ASN1_TIME_free(past);
        // Otherwise OpenSSL would write the cached encoding.
        i2d_re_X509_tbs(one, nullptr);
    });
    return out;
}

TEST_F(ProxyTest, PrefersValidCertificatesAndThenTheOneThatEndsLast) {
    start();
    publish({});
    const CertificateText expired = expired_certificate("www.example.org");
    const CertificateText brief = certificate("brief", "www.example.org", 10);
    const CertificateText lasting = certificate("lasting", "www.example.org", 20);
    const CertificateText wild = certificate("wild", "*.example.org", 300);
    const auto serial = [&](const std::vector<CertificateText>& all, const char* name) {
        EXPECT_TRUE(proxy_->certificates().replace(all).empty());
        const TlsClient client(https(), name);
        EXPECT_TRUE(client.is_open());
        return client.serial();
    };
    const char* www = "www.example.org";
    EXPECT_EQ(serial({lasting, brief, expired}, www), serial_of(lasting));
    EXPECT_EQ(serial({expired, brief, lasting}, www), serial_of(lasting));
    EXPECT_EQ(serial({wild, brief, expired}, www), serial_of(brief));
    EXPECT_EQ(serial({wild, expired}, www), serial_of(wild));
    EXPECT_EQ(serial({expired}, www), serial_of(expired));
    EXPECT_EQ(serial({expired, brief}, ""), serial_of(brief));
}

TEST_F(ProxyTest, TellsClientsThatSpeakNoProtocolOfItsOwn) {
    start();
    publish({});
    EXPECT_TRUE(proxy_->certificates().replace({certificate("a", "www.example.org")}).empty());
    const auto chosen = [&](std::string_view protocols) {
        return TlsClient(https(), "www.example.org", protocols).protocol();
    };
    EXPECT_EQ(chosen("\x02h2\x08http/1.1"), "h2");
    EXPECT_EQ(chosen("\x08http/1.0"), "http/1.0");
    EXPECT_TRUE(TlsClient(https(), "www.example.org").is_open());
    const TlsClient other(https(), "www.example.org", "\x04imap");
    EXPECT_FALSE(other.is_open());
    EXPECT_EQ(other.alert(), SSL_R_TLSV1_ALERT_NO_APPLICATION_PROTOCOL);
}

TEST_F(ProxyTest, AnswersReachTlsClientsThatSendAllFirst) {
    start();
    publish({closed_port()});
    const std::string name = "other.example.org";
    EXPECT_TRUE(proxy_->certificates().replace({certificate("a", name)}).empty());
    const std::string body(std::size_t{40} << 20, 'x');
    TlsClient client(https(), name);
    const std::string request =
        fmt::format("POST / HTTP/1.1\r\nHost: {}\r\nContent-Length: {}\r\n\r\n", name, body.size());
    EXPECT_THAT(client.ask(request + body, "published at"), StartsWith("HTTP/1.1 404 "));
}

TEST_F(ProxyTest, SendsNobodyToHttpsWhoCameOverIt) {
    Instance web(echo("one"));
    start({}, {*Network::parse("127.0.0.0/8")});
    publish({web.port()});
    EXPECT_TRUE(proxy_->certificates().replace({certificate("a", "www.example.org")}).empty());
    Wire client = Wire::to(http());
    client.send(get("/", "X-Forwarded-Proto: https\r\n"));
    EXPECT_THAT(
        client.read_message(),
        AllOf(StartsWith("HTTP/1.1 200 "), HasSubstr("X-Forwarded-Proto: https\r\n"))
    );
    client.send(get("/"));
    EXPECT_THAT(client.read_message(), StartsWith("HTTP/1.1 301 "));
}

TEST_F(ProxyTest, HasACertificateForEachNameAndTakesChangesOver) {
    Instance web(echo("one"));
    start();
    publish({web.port()}, "urlprefix-/");
    const CertificateText www = certificate("www", "www.example.org");
    CertificateText other = certificate("other", "*.example.net");
    EXPECT_TRUE(proxy_->certificates().replace({www, other}).empty());

    TlsClient first(https(), "www.example.org");
    ASSERT_TRUE(first.is_open());
    EXPECT_THAT(first.ask(get("/1"), "Proto: https"), HasSubstr("X-Forwarded-Proto: https"));
    TlsClient second(https(), "a.example.net");
    ASSERT_TRUE(second.is_open());
    EXPECT_NE(first.serial(), second.serial());
    EXPECT_FALSE(TlsClient(https(), "example.com").is_open());

    // Over HTTP, a name with a certificate is sent to HTTPS.
    Wire plain = Wire::to(http());
    plain.send(get("/a?b=c"));
    EXPECT_THAT(
        plain.read_message(),
        AllOf(
            StartsWith("HTTP/1.1 301 "),
            HasSubstr(fmt::format("Location: https://www.example.org:{}/a?b=c\r\n", https()))
        )
    );
    plain.send("GET / HTTP/1.1\r\nHost: example.com\r\n\r\n");
    EXPECT_THAT(plain.read_message(), StartsWith("HTTP/1.1 200 "));

    // Open connections stay, new ones have the new certificate.
    other.key = www.key;
    const auto problems =
        proxy_->certificates().replace({certificate("www", "www.example.org"), other});
    ASSERT_EQ(problems.size(), 1U);
    EXPECT_THAT(problems[0], HasSubstr("ignoring the certificate from other"));
    EXPECT_THAT(first.ask(get("/2"), "Proto: https"), HasSubstr("GET /2"));
    TlsClient third(https(), "www.example.org");
    ASSERT_TRUE(third.is_open());
    EXPECT_NE(third.serial(), first.serial());
}

TEST_F(ProxyTest, LosesNothingWhileInstancesAreReplaced) {
    auto web = std::make_unique<Instance>(echo("one"));
    start();
    publish({web->port()});
    std::atomic<bool> is_over{false};
    std::atomic<int> answered{0};
    std::atomic<int> lost{0};
    std::vector<std::thread> clients;
    for (int i = 0; i < 4; ++i) {
        clients.emplace_back([&] {
            Wire client = Wire::to(http());
            while (!is_over) {
                client.send(get("/"));
                (client.read_message().starts_with("HTTP/1.1 200") ? answered : lost)++;
            }
        });
    }
    for (int i = 0; i < 20; ++i) {
        const int before = answered;
        while (answered < before + 50 && lost == 0) {
            std::this_thread::yield();
        }
        // Start the new instance first, and stop the old one once it gets no requests.
        auto next = std::make_unique<Instance>(echo("next"));
        publish({next->port()});
        const int now_answered = answered;
        while (answered < now_answered + 50 && lost == 0) {
            std::this_thread::yield();
        }
        web = std::move(next);
    }
    is_over = true;
    for (std::thread& client : clients) {
        client.join();
    }
    EXPECT_EQ(lost, 0);
}

TEST_F(ProxyTest, LetsRequestsEndWhenItStops) {
    std::atomic<bool> is_asked{false};
    std::atomic<bool> may_answer{false};
    Instance web([&](Wire& wire) {
        wire.read_message();
        is_asked = true;
        while (!may_answer) {
            std::this_thread::yield();
        }
        wire.send("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok");
    });
    start();
    publish({web.port()});
    Wire client = Wire::to(http());
    client.send(get("/"));
    while (!is_asked) {
        std::this_thread::yield();
    }
    std::thread stopping([&] { proxy_->stop(seconds(10)); });
    may_answer = true;
    EXPECT_THAT(client.read_all(), EndsWith("ok"));
    stopping.join();
}

}  // namespace
}  // namespace nl::balancer
